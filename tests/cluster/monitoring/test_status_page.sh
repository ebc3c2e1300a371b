# shellcheck shell=bash disable=SC2154
# The status page in Chromium, and the alert rules and the dashboard in a real Prometheus.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests alert_rules page_and_alerts

# A system whose first fault domain is markup, and would end a label of Prometheus.
setup() {
	start_system
	qs --stop
	sed -i "s|/local/rank0\$|'/<img src=x>\"\\\\/<b>ü'|" "$work/sys/etc/daos_server.yml"
	rm -r "$work"/sys/storage/engine*/*/*
	start_system
}

alert_rules() {
	cp "$prefix/share/daos/monitoring/alerts.yml" "$helpers/monitoring/alerts_test.yml" "$work"
	promtool check rules --lint-fatal "$work/alerts.yml"
	promtool test rules "$work/alerts_test.yml"
}

page_and_alerts() {
	local telemetry_port
	telemetry_port=$(sed -n 's/^telemetry_port: //p' "$work/sys/etc/daos_server.yml")
	no_rebuilds
	dmg telemetry config --output "$work/prometheus.yml" -p "$telemetry_port"
	promtool check config "$work/prometheus.yml"
	prometheus --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/tsdb" \
		--web.listen-address "127.0.0.1:$((port + 1))" 2>"$work/prometheus.log" &
	python3 -B "$helpers/monitoring/status_page.py" "$work/sys" "$mnt" "$prefix" "$telemetry_port" $((port + 1))
}

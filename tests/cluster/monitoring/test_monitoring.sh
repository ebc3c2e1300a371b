# shellcheck shell=bash disable=SC2154
# Metrics of servers and clients, and the commands of dmg for finding faults.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests server_metrics
full_tests service_requests marked_handles idle_connections client_metrics collect_log
full_tests collect_log_options system_commands log_masks
full_tests agent_metrics telemetry_settings page_stays_on_loopback corruption_is_counted
mountless_tests idle_connections collect_log

unset PORT ADDRESS # the functions below take them as options
conf=$work/sys/etc/daos_server.yml
sum() { # sum METRIC [LABEL=VALUE]...: of the samples with these labels; PORT chooses another port
	local rows label
	rows=$(dmg telemetry metrics query -p "${PORT:-$(telemetry_port)}" -m "$1" | grep -E '^ +(Counter|Gauge|Sample Count) ')
	for label in "${@:2}"; do rows=$(grep -E "[( ]${label}[,)]" <<<"$rows"); done
	awk 'NF > 0 { sum += $NF; n++ } END { if (n) printf "%.0f\n", sum; else print "no sample" }' <<<"$rows"
}
http_status() { # http_status METHOD PATH [HOST_HEADER]
	local fd status
	exec {fd}<>"/dev/tcp/${ADDRESS:-127.0.0.1}/$(telemetry_port)"
	printf '%s %s HTTP/1.0\r\nHost: %s\r\n\r\n' "$1" "$2" "${3:-localhost}" >&"$fd"
	read -r _ status _ <&"$fd"
	exec {fd}<&-
	echo "$status"
}
one_error() { # one_error TEXT COMMAND...: it fails with one line that has the text
	not "${@:2}" >/dev/null 2>"$work/err"
	cat "$work/err"
	[ "$(grep -c . "$work/err")" = 1 ]
	grep -qF -- "$1" "$work/err"
}
write_mib() { # write_mib N FILE [VARIABLE=VALUE]...: through libdaos in the process itself
	env "${@:3}" LD_PRELOAD="$prefix/lib64/libpil4dfs.so" dd if=/dev/zero of="$2" bs=1M count="$1" status=none
}
between() { echo "$1 <= $2 <= $3" && [ "$1" -le "$2" ] && [ "$2" -le "$3" ]; }
restart_with() { # restart_with FILE LINE...: added to that configuration
	qs --stop
	printf '%s\n' "${@:2}" >>"$1"
	start_system
}

every_update_is_timed() { # a delayed write of the mount may come between the two queries
	[ "$(sum daos_target_request_duration_seconds op=update)" = "$(sum daos_target_requests_total op=update)" ]
}
server_metrics() {
	local before bytes=$(((3 << 20) * 3 / 2)) # with parity
	before=$(sum daos_target_request_bytes_total pool=tank op=update)
	write_mib 3 "$mnt/counted"
	between $bytes $(($(sum daos_target_request_bytes_total pool=tank op=update) - before)) $((bytes + 4096))
	eventually every_update_is_timed
	[ "$(sum daos_target_request_errors_total) $(sum daos_engine_up) $(sum daos_rank_up)" = "0 4 4" ]
	[ "$(sum daos_device_written_bytes_total)" -ge $((3 << 20)) ]
	[ "$(dmg telemetry metrics list -p "$(telemetry_port)" | grep -c ^daos_backlog_)" = 8 ]
	dmg telemetry metrics list -p "$(telemetry_port)" | grep '^daos_target_free_bytes  *Gauge'
	[ "$(daos_metrics --port "$(telemetry_port)" -S 2 -p engine/up -C | grep -c 'engine=2)",1$')" = 1 ]
	one_error "no engine 4" daos_metrics --port "$(telemetry_port)" -S 4
	one_error "set telemetry_port" dmg telemetry metrics list -p $((port + 1))
	one_error "not found" dmg telemetry metrics query -p "$(telemetry_port)" -m nosuch
	[ "$(http_status GET /) $(http_status POST /) $(http_status GET /../etc/passwd)" = "200 405 404" ]
	[ "$(http_status GET /status.json site.invalid) $(http_status GET /metrics site.invalid)" = "403 200" ]
	python3 -c 'import sys, urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open(sys.argv[1]).read().decode())' \
		"http://127.0.0.1:$(telemetry_port)/status.json" | jq -e '.client_nodes == 1 and [.ranks[].drives[].state] == [range(4) | "normal"]'
}

service_requests() { # intercepted processes ask an engine, which asks the service once for all
	local i relayed asked dir=$mnt/${1:-made} make=(env LD_PRELOAD="$prefix/lib64/libpil4dfs.so" D_IL_NO_BYPASS=1 mkdir)
	"${make[@]}" "$dir"
	relayed=$(sum daos_engine_requests_total kind=client op=eng_relay)
	asked=$(sum daos_engine_requests_total kind=service op=ms_relayed)
	for i in $(seq 12); do "${make[@]}" "$dir/$i"; done
	between 12 $(($(sum daos_engine_requests_total kind=client op=eng_relay) - relayed)) 48
	between 0 $(($(sum daos_engine_requests_total kind=service op=ms_relayed) - asked)) 4
	between 1 "$(sum daos_engine_connections)" "$(sum daos_engine_connections_total)"
}

marked_handles() { # the agent marks a handle if its round falls between the hold and the open
	local pid hold holds
	pid=$(pgrep -f -- "^([^ ]*/)?dfuse .*$mnt( |\$)")
	holds=$(grep -o '/.*/daos_agent\..*' "/proc/$pid/maps")
	for hold in $holds; do printf '\1' 1<>"$hold"; done
	service_requests marked
}

idle_connections() { # many more than the port takes, of which some have sent half a request
	local i fd telemetry
	telemetry=$(telemetry_port)
	for i in $(seq 400); do
		exec {fd}<>"/dev/tcp/127.0.0.1/$telemetry"
		[ $((i % 2)) = 0 ] || printf 'GET /metrics HTTP/1.1\r\n' >&"$fd"
	done
	[ "$(http_status GET /metrics)" = 200 ]
}

client_metrics() {
	local job="a/b \"$$\", ü" pid
	write_mib 2 "$mnt/dumped" D_CLIENT_METRICS_DUMP_DIR="$work/dump" D_CLIENT_METRICS_RETAIN=1 DAOS_JOBID_ENV=MY_JOB MY_JOB="$job"
	pid=$(python3 -c 'import csv, sys
row, = (r for r in csv.DictReader(open(sys.argv[1], encoding="utf-8")) if r["op"] == "update")
assert row["jobid"] == sys.argv[2] and row["program"] == "dd" and row["errors"] == "0", row
assert 0 <= int(row["bytes"]) - (2 << 20) < 4096 and 0 < int(row["p50_ns"]) <= int(row["p99_ns"]), row
print(row["pid"])' "$work"/dump/a_b*.csv "$job")
	daos_metrics -j "$job" -p client/running -C | grep "pid=$pid)\",0$"
	daos_metrics -P "$pid" -p client/request_bytes | grep 'op=update)  *209'
	if [ -d "$home1" ]; then one_error "no such client" as_user daos_metrics -j "$job"; fi
	rm /dev/shm/daos_metrics."$pid".*
	write_mib 1 "$mnt/dumped" D_CLIENT_METRICS_ENABLE=1 DAOS_JOBID="$job"
	one_error "no such client" daos_metrics -j "$job"
	# a dump that cannot be written does not fail the program
	D_CLIENT_METRICS_DUMP_DIR=$work/no/such daos container query tank home 2>&1 >/dev/null | grep "cannot write to $work/no/such"
}

system_commands() {
	local line
	dmg system set-attr 'site:a\,b:c,room:7'
	dmg system del-attr room
	dmg -j system get-attr | tr -d ' \n' | grep -F '"response":{"attributes":{"site":"a,b:c"}}'
	dmg system get-prop daos_system | grep daos_server
	[ "$(dmg server-version | awk '{ print $NF }')" = "$(dmg version | awk '{ print $NF }')" ]
	[ "$(dmg system list-pools -n)" = "$(dmg pool list -n)" ]
	dmg system rebuild stop
	dmg pool query tank | grep 'Rebuild stopped'
	dmg system rebuild start
	not grep 'Rebuild stopped' <(dmg pool query tank)
	dmg pool upgrade tank
	dmg system self-heal eval
	dmg pool create --size=512MiB unused
	while read -r line; do
		# shellcheck disable=SC2086
		one_error "ERROR: dmg: " dmg $line
		not grep -i 'unknown' "$work/err"
	done <<TXT
check start -n -f on tank
system erase
system get-attr room
system set-attr novalue
system set-prop daos_version:1
system set-prop self_heal:none
storage led identify --timeout 1 x
storage nvme-rebind -a 0000:01:00.0
storage nvme-add-device -a 0000:01:00.0 -e 0
storage replace nvme -l localhost --old-uuid a --new-uuid b
storage set nvme-faulty -l localhost -u a -f
pool upgrade nosuch
server set-logmasks -m LOUD
support collect-log -D 13-45
support collect-log -t $work/sys
telemetry config -s nagios
telemetry config --output $conf
TXT
	one_error "name the machine" dmg system cleanup ""
	dmg system cleanup elsewhere | grep 'No handles'
	dmg system cleanup -v "$(hostname)" >"$work/cleanup" # the mount has one
	grep '^tank  *[1-9]' "$work/cleanup"
	grep '^unused  *0' "$work/cleanup"
	dmg pool destroy unused
	unmount "$mnt"
	start-dfuse.sh -m "$mnt" --pool tank --cont home
}

log_masks() {
	local log=$work/sys/log/engine1.log
	not grep -q ' DBUG ' "$log"
	dmg server set-logmasks -m DEBUG -s rpc
	eventually grep -q ' rpc DBUG ' "$log"
	dmg server set-logmasks
	[ "$(grep ' DBUG ' "$log" | grep -vc ' rpc DBUG ')" = 0 ]
	grep 'the log mask is now NOTE' "$log"
}

collect_log() {
	local all=$work/all/localhost
	mkdir "$work/extra"
	printf 'before\n-----BEGIN PRIVATE KEY-----\nHIDDEN\n-----END PRIVATE KEY-----\nafter\n' |
		tee "$work/extra/job.log" "$work/extra/admin.key" >>"$work/sys/log/engine2.log"
	echo HIDDEN >"$work/extra/system.key"
	ln -s system.key "$work/extra/link.log"
	echo '# fabric_auth_key: HIDDEN' >>"$conf"
	dmg support collect-log -t "$work/all" -c "$work/extra" -z
	not grep -r HIDDEN "$work/all"
	[ "$(ls "$work/all/extra")" = job.log ]
	grep -x after "$all/daos_engine.2.log"
	grep 'joined as rank' "$all/daos_server.log"
	grep '^daos_engine_up' "$all/metrics.txt"
	grep '"tank"' "$work/all/system/pool-list.json"
	tar -xzOf "$work/all.tar.gz" all/localhost/daos_server.yml | grep -x "port: $port"
}

collect_log_options() {
	dmg support collect-log -t "$work/keys" -c "$work/sys/etc/certs"
	find "$work/sys/etc" -name '*.key' -exec sed -n 2p {} \; | grep . >"$work/secrets"
	not grep -rFf "$work/secrets" "$work/keys"
	printf '01/02-03:04:05.00 old \xff\n  continued\n01/03-03:04:05.00 newer\n' >>"$work/sys/log/engine3.log"
	dmg support collect-log -t "$work/old" -e server -D 01-02 -F 01-02 -S 03:04:05 -E 03:04:05
	[ "$(cat "$work"/old/*/*)" = "$(printf '01/02-03:04:05.00 old \\xff\n  continued')" ]
	# a host that is down does not keep the others from being collected
	fails_with 'is incomplete' dmg support collect-log -l "localhost:$((port + 1)),localhost" -t "$work/some"
	[ -s "$work/some/localhost/daos_server.log" ]
	fails_with 'is incomplete' dmg support collect-log -l "localhost:$((port + 1)),localhost" -t "$work/none" -s
	[ ! -e "$work/none/localhost" ]
}

agent_metrics() {
	local agent_port=$((port + 1)) job=job$$ file
	need_users
	restart_with "$work/sys/etc/daos_agent.yml" "telemetry_port: $agent_port" "telemetry_retain: 1h"
	allow_users tank
	as_user daos container create --type=POSIX tank mine
	mkdir -p "$home1/mine" && chown "$user1" "$home1/mine"
	as_user env D_CLIENT_METRICS_REGISTER=1 SLURM_JOB_ID="$job" dfuse -m "$home1/mine" --pool tank --container mine
	as_user dd if=/dev/zero of="$home1/mine/file" bs=1M count=2 conv=fsync
	write_mib 1 "$mnt/private" D_CLIENT_METRICS_RETAIN=1 DAOS_JOBID="$job"
	[ "$(PORT=$agent_port sum daos_client_running jobid="$job" user="$user1" program=dfuse)" = 1 ]
	unmount "$home1/mine"
	[ "$(PORT=$agent_port sum daos_client_running jobid="$job")" = 0 ]
	between $((2 << 20)) "$(PORT=$agent_port sum daos_client_request_bytes_total jobid="$job" op=update)" $(((2 << 20) + 8192))
	grep -la "$job" /dev/shm/daos_metrics.* | while read -r file; do rm "$file"; done
}

telemetry_settings() {
	restart_with "$conf" "status_page: any"
	[ "$(http_status GET /status.json site.invalid)" = 200 ]
	sed -i '/^status_page/d' "$conf"
	restart_with "$conf" "status_page: off"
	[ "$(http_status GET /) $(http_status GET /status.json) $(http_status GET /metrics)" = "404 404 200" ]
	# a server whose telemetry port is taken still serves
	cp "$conf" "$work/saved.yml"
	sed -i '/^telemetry_port/d' "$conf"
	restart_with "$conf" "telemetry_port: $port"
	grep "key 'telemetry_port': cannot listen on port $port" "$work/sys/log/daos_server.log"
	cp "$work/saved.yml" "$conf"
	restart_with "$conf"
}

# A server without engines, in a network of its own with an address that is not loopback.
page_stays_on_loopback() {
	unshare --net true || skip "this machine does not allow a network namespace"
	printf 'port: %d\ntelemetry_port: %d\ntelemetry_iface: near\n' "$port" $((port + 1)) >"$work/alone.yml"
	mkdir -p "$work/alone/sys/etc"
	ln -s "$work/alone.yml" "$work/alone/sys/etc/daos_server.yml"
	export -f eventually http_status telemetry_port
	# shellcheck disable=SC2016
	conf=$work/alone.yml unshare --net env work="$work/alone" bash -euc '
		ip link add near type veth peer name far
		ip address add 192.0.2.1/24 dev near
		for link in lo near far; do ip link set $link up; done
		daos_server start -i -o "$conf" &
		eventually bash -c "http_status GET /metrics | grep 200"
		[ "$(http_status GET /status.json)" = 200 ]
		[ "$(ADDRESS=192.0.2.1 http_status GET /status.json) $(ADDRESS=192.0.2.1 http_status GET /metrics)" = "403 200" ]
		kill $!
		wait $!'
}

corruption_is_counted() {
	daos container create --type=POSIX --properties=rd_fac:0,cksum:crc32 --oclass=S1 tank summed
	python3 -c 'print("rots" * 100000, end="")' >"$work/rots"
	daos filesystem copy --src "$work/rots" --dst daos://tank/summed
	dmg system stop
	python3 - "$work"/sys/storage/engine*/nvme/*.data <<'PY'
import os, sys
changed = 0
for name in sys.argv[1:]:
    with open(name, "r+b") as file:
        while piece := file.read(4 << 20):
            if (at := piece.find(b"rots" * 4096)) >= 0:
                changed += os.pwrite(file.fileno(), b"ROTS", file.tell() - len(piece) + at)
assert changed
PY
	dmg system start
	fails_with 'Input/output error' daos filesystem copy --src daos://tank/summed/rots --dst "$work/back"
	[ "$(sum daos_checksum_errors_total)" -gt 0 ]
	[ "$(sum daos_target_request_errors_total op=fetch)" -gt 0 ]
}

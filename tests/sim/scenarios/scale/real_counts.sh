#!/usr/bin/env bash
# Checks the simulator's counts: the same calls from 8 nodes of 8 processes, on 22 real engines of 8 targets.
#
#   real_counts.sh PREFIX BUILD_DIR      as root; it needs 6 GB of memory, and cores that nothing else uses
set -euo pipefail
# The engines have a network namespace for their ports, and sparse files on a tmpfs.
[ -n "${OWN_NAMESPACES:-}" ] || OWN_NAMESPACES=1 exec unshare --net --mount "$0" "$@"
programs=$(realpath "$2")/tests/sim work=$(mktemp -d) pids=()
PATH=$(realpath "$1")/bin:$PATH
clean_up() {
	kill "${pids[@]}"
	wait
	umount -l "$work"
	rmdir "$work"
}
trap clean_up EXIT
ip link set lo up
mount -t tmpfs -o size=100g none "$work"
printf '#include <errno.h>\nint fallocate64(void) { errno = EOPNOTSUPP; return -1; }\n' | gcc -shared -fPIC -xc - -o "$work/sparse.so"
{
	printf 'telemetry_port: 9191\nsocket_dir: %s\nengines:\n' "$work"
	for i in {1..22}; do
		echo "- {targets: 8, fault_path: /n$i, fabric_iface: lo, fabric_iface_port: $((20000 + 20 * i)),"
		echo "   env_vars: [LD_PRELOAD=$work/sparse.so], storage: [{class: file, scm_mount: $work/engine$i}]}"
	done
} >"$work/server.yml"
daos_server start -i --auto-format -o "$work/server.yml" >"$work/server.log" 2>&1 &
pids+=($!)
for i in {0..7}; do
	mkdir "$work/agent$i"
	echo "runtime_dir: $work/agent$i" >"$work/agent$i.yml"
	daos_agent -i -o "$work/agent$i.yml" >"$work/agent$i.log" 2>&1 &
	pids+=($!)
done
until dmg -i system query 2>&1 | grep -F '0-21] Joined' >/dev/null; do
	[ $SECONDS -lt 90 ] || { tail "$work/server.log" && exit 1; }
	sleep 1
done
dmg -i pool create --scm-size=1GiB --ranks=0-21 --properties=rd_fac:0 tank >/dev/null

# Without what an idle system sends too.
cat >"$work/count" <<'END'
curl -sf --noproxy '*' http://127.0.0.1:9191/metrics | grep '^daos_engine_requests_total' |
	grep -Ev 'op="(ms_(heartbeat|usage_report|copy_get|node_renew)|raft_msg|eng_(echo|ping|copy_due|metrics))"' |
	awk '{ sum += $NF } END { printf "%.0f\n", sum }'
END
calls=(statfs create open stat read-eof rewrite fallocate unlink append lock stat-wide append-wide write-stripe write-record read-input
	import ls-l dataset)
"$programs/real_job" 8 8 "$work/agent" "sh $work/count" "${calls[@]}" | tee "$work/real" || { tail -n 30 "$work/server.log" && exit 1; }
"$programs/test_sim_counts" 22 8 8x8 "${calls[@]}" >"$work/simulated"
awk -F'\t' 'NR == FNR { real[$1] = $2; next }
	FNR == 1 { print "call\treal\tsimulated"; next }
	{ over = real[$1] > 1.5 * $3; failed += over; print $1 "\t" real[$1] "\t" $3 (over ? "\tover 1.5 times" : "") }
	END { exit failed > 0 }' "$work/real" "$work/simulated"

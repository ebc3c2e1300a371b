# shellcheck shell=bash
# What the tests of the model share. Their pools and containers have the default redundancy.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

keep_mount_logs() { # keep_mount_logs SCRATCH: the runner keeps sys/log after a failure
	local log
	for log in "$1"/*.log "$1"/node-*/mount.log; do
		[ ! -f "$log" ] || cp "$log" "$work/sys/log/$(tr / - <<<"${log#"$work"/}")"
	done
}

check_contract() { # check_contract CONTAINER OPTION...
	daos container create --type=POSIX tank "$1"
	kernel_is_at_least 6.6 || local -x CONTRACT_BEFORE_6_6=1
	CONTRACT_CONTAINER=tank/$1 PYTHONPATH=$(echo "$prefix"/lib64/python3*/site-packages) \
		python3 -B "$helpers/contract/main.py" tank "$1" --prefix "$prefix" --system "$work/sys" --scratch "$work/$1" \
		--seed "${DAOS_TEST_SEED:-1}" "${@:2}" || { keep_mount_logs "$work/$1"; return 1; }
	daos container destroy --force tank "$1"
}

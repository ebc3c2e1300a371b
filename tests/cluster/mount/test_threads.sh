# shellcheck shell=bash
# A dfuse with several threads, built with ThreadSanitizer, under 16 processes and a second node.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests threads_do_not_race threads_with_write_behind

setup() {
	tsan_build src/posix/fuse/dfuse
	qs --ranks 2 --size 2GiB --no-copy
}

other_node_mount() { # other_node_mount CONTAINER DIRECTORY: with an agent of its own
	mkdir "$2" "$2.agent"
	{ sed -E '/^(runtime_dir|log_file|telemetry)/d' "$work/sys/etc/daos_agent.yml" && echo "runtime_dir: $2.agent"; } >"$2.yml"
	daos_agent -o "$2.yml" &
	eventually test -S "$2.agent/daos_agent.sock"
	DAOS_AGENT_DRPC_DIR=$2.agent dfuse -m "$2" --pool tank --cont "$1"
}

busy_threads() { cat /proc/"$1"/task/*/io | awk '$1 == "rchar:" && $2 > 100000 { nr++ } END { print nr + 0 }'; }

check_crowd() { # check_crowd NAME OPTION-OF-DFUSE...
	local dir=$work/$1 pid
	daos container create --type=POSIX tank "$1"
	other_node_mount "$1" "$dir.other"
	mkdir "$dir"
	TSAN_OPTIONS=suppressions=$root/tools/tsan.supp \
		"$tsan/src/posix/fuse/dfuse" -m "$dir" --pool tank --cont "$1" --foreground --thread-count=4 "${@:2}" &
	pid=$!
	eventually mountpoint -q "$dir"
	python3 "$helpers/programs/crowd.py" "$dir" "$dir.other" "$prefix/lib64/libpil4dfs.so" 100 "${DAOS_TEST_SEED:-1}"
	[ "$(busy_threads $pid)" -gt 1 ]
	unmount "$dir.other"
	fusermount3 -u "$dir"
	wait $pid # the sanitizer changes the status after a report
}

threads_do_not_race() { check_crowd plain; }

threads_with_write_behind() {
	check_crowd files --write-behind=on --keeper
	check_crowd all --write-behind=all
}

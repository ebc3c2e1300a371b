# shellcheck shell=bash
# A server whose limits are too low for its work.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests few_descriptors

target_nr=2

for_each_pool() { # for_each_pool COMMAND: runs it for all pools at once
	local pids=() i pid
	for i in {1..24}; do
		"$1" "p$i" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
}
copy_in() { on c1 daos filesystem copy --src "$work/data" --dst "daos://$1/c"; }
copy_out() {
	mkdir "$work/$1"
	on c1 daos filesystem copy --src "daos://$1/c/data" --dst "$work/$1"
	cmp "$work/data" "$work/$1/data"
}

few_descriptors() { # the pools take turns, although their clients' connections need descriptors too
	local i
	start_cluster 1
	for i in {1..24}; do
		dmg pool create --scm-size=32MiB --nvme-size=32MiB "p$i"
		on c1 daos container create --type=POSIX "p$i" c
	done
	stop_server s1
	launch s1 prlimit --nofile=128:128 daos_server start
	cp "$nodes/s1.prlimit.pid" "$nodes/s1.daos_server.pid"
	eventually rank_is 0 joined
	head -c 1000000 /dev/urandom >"$work/data"
	for_each_pool copy_in
	for_each_pool copy_out
	dmg -j system query | jq -e .response.healthy
}

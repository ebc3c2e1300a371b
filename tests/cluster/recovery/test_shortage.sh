# shellcheck shell=bash disable=SC2016
# A server whose limits are too low for its work.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests few_descriptors drive_not_probed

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

drive_not_probed() { # a drive that daos_server cannot open for a shortage is neither missing nor in need of a format
	local a b tracer
	command -v strace >/dev/null || skip "strace is not installed"
	make_cluster 2
	make_device a 200M
	make_device b 200M
	on s2 sed -i '/^  - /,$d' /etc/daos/daos_server.yml
	on s2 tee -a /etc/daos/daos_server.yml <<-END
		  - {class: ram, scm_mount: /srv/daos0}
		  - {class: kdev, bdev_list: [$a, $b]}
	END
	format_cluster
	dmg system stop --ranks=1
	strace -f -o "$work/trace" -p "$(server_pid s2)" -P "$b" -e trace=openat -e inject=openat:error=ENFILE 2>"$work/attached" &
	tracer=$!
	eventually grep -q attached "$work/attached"
	dmg system start --ranks=1 || true
	eventually grep -q "$b was not read, because daos_server lacks" "$(log_of s2 daos_server)"
	not grep "without a device" "$(log_of s2 daos_server)"
	kill "$tracer"
	wait "$tracer" || true
	dmg system start --ranks=1
	eventually rank_is 1 joined
	omits device_failed dmg -j system query
}

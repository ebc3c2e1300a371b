# shellcheck shell=bash disable=SC2016
# A server whose limits are too low for its work.
. "$(dirname "${BASH_SOURCE[0]}")/../cluster.sh"

full_tests few_descriptors drive_not_probed key_not_read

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

need_strace() { command -v strace >/dev/null || skip "strace is not installed"; }
fail_opens() { # fail_opens PID PATH: as if the machine had no descriptor left
	strace -f -o "$work/trace" -p "$1" -P "$2" -e trace=openat -e inject=openat:error=ENFILE 2>"$work/attached" &
	tracer=$!
	eventually grep -qs attached "$work/attached"
}
end_failures() {
	kill "$tracer"
	wait "$tracer" || true
}

drive_not_probed() { # a drive that daos_server cannot open for a shortage is neither missing nor in need of a format
	local a b
	need_strace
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
	fail_opens "$(server_pid s2)" "$b"
	dmg system start --ranks=1 || true
	eventually grep -q "$b was not read, because daos_server lacks" "$(log_of s2 daos_server)"
	not grep "without a device" "$(log_of s2 daos_server)"
	end_failures
	dmg system start --ranks=1
	eventually rank_is 1 joined
	omits device_failed dmg -j system query
}

key_not_read() { # a master key that the engine cannot open for a shortage is not missing
	has_tried_twice() { dmg -j system query; [ "$(grep -c INJECTED "$work/trace")" -ge 2 ]; }
	need_strace
	make_cluster 1
	on s1 sh -ec 'umask 077; openssl rand -hex 32 >/srv/key'
	on s1 sed -i '1a encryption_key_file: /srv/key' /etc/daos/daos_server.yml
	format_cluster
	fail_opens "$(engine_pid s1)" /srv/key
	eventually has_tried_twice
	omits master_key_missing dmg -j system query
	end_failures
	on s1 rm /srv/key
	eventually says master_key_missing dmg -j system query
}

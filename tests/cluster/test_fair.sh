# shellcheck shell=bash disable=SC2154,SC2016
# The steps of docs/operation/sharing.md, with the jobs of three users.
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

full_tests greedy_job_is_slowed site_mount_charges_caller site_mount_charges_later_writes limit_holds_up_nobody_else \
	killed_writer_stays_dead killed_flusher_loses_nothing common_file_holds_up_nobody limit_refusals library_names_its_job

odd_job=$'<b>"\e[2J\xff'

start_job() { # start_job USER JOB BLOCK PAUSE: it writes under a lock until a write fails
	dmg pool update-acl tank -e "A::$1@:rw"
	run_as "$1" daos container create --type=POSIX tank "$1"
	run_as "$1" mkdir "$work/$1/m"
	run_as "$1" env SLURM_JOB_ID="$2" dfuse -m "$work/$1/m" --pool tank --cont "$1" --disable-caching
	run_as "$1" bash -c 'flock ~/m/lock sh -c "$0"; touch ~/ended' \
		"while [ ! -e ~/stop ] && dd if=/dev/zero of=\$HOME/m/f bs=$3 count=4 conv=notrunc,fsync status=none; do sleep $4; done" &
}

top_has() { dmg -j system top "${@:2}" | jq -e ".response.rows | $1"; }

greedy_job_is_slowed() {
	local user
	need_users
	start_job "$user1" 4711 512K 0.1
	start_job "$user2" 4712 1K 2
	start_job "$user3" "$odd_job" 1K 2
	eventually top_has ".[0].job == \"4711\" and .[0].user == \"$user1@\" and .[0].bytes_per_second > 1e6 and length >= 3"
	top_has ".[0].container == \"$user1\"" --by container
	top_has ".[0].user == \"$user1@\"" --by user
	top_has 'length == 1 and .[0].node != "" and .[0].name != null' --by node
	eventually eval 'dmg system top | grep -F "<b>\"\\x1b[2J\\xff"'
	[ "$(metric daos_job_bytes_per_second 4711)" -gt 0 ]

	dmg system set-limit --job 4711 --bytes 400kB
	dmg system set-limit --job 4711 --requests 1000
	dmg -j system list-limits | jq -e '.response.limits | map([.bytes_per_second, .requests_per_second]) == [[400000, 1000]]'
	eventually top_has 'any(.job == "4711" and .limited and .bytes_per_second < 6e5 and .wait_seconds > 0.1)'
	fails_with 'failed to get lock' run_as "$user1" flock --verbose -n "$work/$user1/m/lock" true
	dmg system del-limit --job 4711 | grep 'No user or job'
	eventually top_has '.[0].bytes_per_second > 1e6'

	dmg system evict --job '<b>"\x1b[2J\xff' | grep 'evicted: 1'
	eventually test -e "$work/$user3/ended"
	not test -e "$work/$user1/ended" -o -e "$work/$user2/ended"
	for user in "$user1" "$user2" "$user3"; do
		touch "$work/$user/stop"
		eventually test -e "$work/$user/ended"
		run_as "$user" fusermount3 -u "$work/$user/m"
	done
}

site_mount_charges_caller() {
	need_users
	daos container create --type=POSIX tank site
	mkdir "$work/site"
	dfuse -m "$work/site" --pool tank --cont site --multi-user
	chmod 777 "$work/site"
	dmg system set-limit --user "$user2" --bytes 2MB
	as_other_user sh -c 'while [ ! -e "$0/stop" ]; do dd if=/dev/zero of="$0/f" bs=128K count=16 conv=fsync status=none || exit; done' "$work/site" &
	eventually top_has "any(.user == \"$user2@\" and .limited and .bytes_per_second > 1e6 and .wait_seconds > 0.02)" --by user
	top_has 'all(.user != "root@" or .bytes_per_second < 1e6)'
	dmg system del-limit --user "$user2"
	touch "$work/site/stop"
	wait $!
	unmount "$work/site"
}

library_job() { # library_job USER JOB LIBRARY DIRECTORY BYTES: it rewrites one large file, or creates small ones
	run_as "$1" env SLURM_JOB_ID="$2" LD_PRELOAD="$prefix/lib64/lib$3.so" /usr/bin/python3 - "$4" "$5" <<-'END'
		import os, sys, time
		top, size = sys.argv[1], int(sys.argv[2])
		fd = os.open(f"{top}/{os.getpid()}", os.O_CREAT | os.O_WRONLY)
		while not os.path.exists(os.path.expanduser("~/enough")):
		    if size < 4096:
		        os.close(fd)
		        fd = os.open(f"{top}/{time.time_ns()}", os.O_CREAT | os.O_WRONLY)
		    os.pwrite(fd, b"x" * size, 0)
		    time.sleep(0.05)
	END
}

library_names_its_job() {
	local long pid pids=()
	long=$(printf '%070d' 7)
	site_mount jobs
	dmg pool update-acl tank -e "A::$user1@:rw"
	as_user daos container create --type=POSIX tank own
	as_user mkdir "$home1/own"
	as_user dfuse -m "$home1/own" --pool tank --cont own
	library_job "$user1" "$long" ioil "$home1/own" 1048576 & pids+=($!)
	library_job "$user1" "small$odd_job" pil4dfs "$home1/own" 100 & pids+=($!)
	library_job "$user2" guest pil4dfs "$work/jobs" 100 & pids+=($!)
	eventually dmg system set-limit --job "$long" --bytes 1MB
	eventually top_has "any(.job == \"${long:0:64}\" and .user == \"$user1@\" and .limited and .bytes_per_second > 5e5 and .wait_seconds > 0.1)"
	eventually top_has "any((.job | startswith(\"small<b>\")) and .user == \"$user1@\" and (.limited | not) and .requests_per_second > 5)"
	eventually top_has "any(.job == \"guest\" and .user == \"$user2@\" and .requests_per_second > 5)"
	eventually top_has 'all(.job != "" or .bytes_per_second < 1e4)'
	dmg system top
	refused 'has no handle' evict --job "$long"
	dmg system del-limit --job "$long"
	touch "$home1/enough" "$work/$user2/enough"
	for pid in "${pids[@]}"; do wait "$pid"; done
	as_user fusermount3 -u "$home1/own"
	unmount "$work/jobs" && unmount "$work/jobs.other"
}

site_mount_charges_later_writes() {
	local mode
	need_users
	daos container create --type=POSIX tank later
	mkdir "$work/later"
	for mode in "off $user1" "on $user2" "all $user3"; do
		dfuse -m "$work/later" --pool tank --cont later --multi-user --write-behind="${mode% *}"
		chmod 777 "$work/later"
		run_as "${mode#* }" /usr/bin/python3 - "$work/later/${mode% *}" <<-'END' &
			import mmap, os, sys, time
			os.mkdir(sys.argv[1])
			while not os.path.exists(sys.argv[1] + "/stop"):
			    with open(sys.argv[1] + "/f", "x+b", buffering=0) as f:
			        if sys.argv[1].endswith("off"):
			            f.truncate(1 << 18)
			            with mmap.mmap(f.fileno(), 0) as m:
			                m[:] = b"x" * len(m)
			        else:
			            f.writelines([b"x" * (1 << 14)] * 16)
			    time.sleep(0.1)
			    os.unlink(f.name)
		END
		eventually top_has "any(.user == \"${mode#* }@\" and .bytes_per_second > 5e5)" --by user
		top_has 'all(.user != "root@" or .bytes_per_second < 2e5)'
		touch "$work/later/${mode% *}/stop"
		wait $!
		unmount "$work/later"
	done
}

limit_holds_up_nobody_else() { # at this rate, whoever waited for the limited user would wait for many minutes
	local mode writer
	need_users
	daos container create --type=POSIX tank held
	mkdir "$work"/held{1,2}
	dfuse -m "$work/held2" --pool tank --cont held
	chmod 777 "$work/held2"
	head -c 200K /dev/zero >"$work/held2/f0"
	for mode in on all; do
		dfuse -m "$work/held1" --pool tank --cont held --multi-user --write-behind=$mode
		as_user sh -c 'exec >"$0"; until [ -e ~/"$1" ]; do sleep 0.1; done; dd if=/dev/zero bs=1M count=32' "$work/held1/$mode" $mode &
		writer=$!
		dmg system set-limit --user "$user1" --bytes 20kB
		sleep 3 # the mount's grants last 2 s
		touch "$home1/$mode"
		eventually top_has "any(.user == \"$user1@\" and .limited and .put_off_per_second > 0)"
		timeout 60 ls -l "$work/held2"
		as_other_user timeout 60 cp "$work/held1/f0" "$work/held1/copy"
		kill -0 $writer
		dmg system del-limit --user "$user1"
		wait $writer
		cmp -n 32M /dev/zero "$work/held2/$mode"
		unmount "$work/held1"
	done
	unmount "$work/held2"
}

killed_writer_stays_dead() {
	need_users
	daos container create --type=POSIX tank killed
	mkdir "$work/killed"
	dfuse -m "$work/killed" --pool tank --cont killed --multi-user --disable-caching
	chmod 777 "$work/killed"
	as_user dd if=/dev/zero of="$work/killed/f" bs=1M count=1
	dmg system set-limit --user "$user1" --bytes 12kB
	sleep 1 # the engines learn a limit with their next heartbeat, and tell nobody
	not as_user timeout -s KILL 8 sh -c 'tr "\0" o </dev/zero | while dd of="$0" bs=30K count=1 iflag=fullblock conv=notrunc status=none; do :; done' "$work/killed/f"
	printf new | dd of="$work/killed/f" conv=notrunc
	dmg system del-limit --user "$user1"
	sleep 2 # whatever waited for the limit goes on
	[ "$(head -c 4 "$work/killed/f")" = newo ]
	unmount "$work/killed"
}

site_mount() { # site_mount NAME OPTION...: a new container, also mounted as NAME.other
	need_users
	daos container create --type=POSIX tank "$1"
	mkdir "$work/$1"{,.other}
	dfuse -m "$work/$1" --pool tank --cont "$1" --multi-user "${@:2}"
	dfuse -m "$work/$1.other" --pool tank --cont "$1"
	head -c 8M /dev/zero >"$work/$1.other/f"
	chmod 777 "$work/$1"{,/f}
}
is_put_off() { top_has "any(.user == \"$1@\" and .limited and .put_off_per_second > 0)"; }

killed_flusher_loses_nothing() {
	site_mount flushed --hard
	as_other_user /usr/bin/python3 - "$work/flushed/f" <<-'END' &
		import mmap, os, signal, sys, time
		m = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
		m[:] = b"x" * len(m)
		os.mkdir(os.path.expanduser("~/dirty"))
		time.sleep(3)
		signal.alarm(2)
		m.flush()
	END
	eventually test -e "$work/$user2/dirty"
	dmg system set-limit --user "$user2" --bytes 50kB
	sleep 9 # the mount looks for callers that have ended every second
	dmg system del-limit --user "$user2"
	not wait $!
	eventually eval '[ "$(tr -dc x <"$work/flushed.other/f" | wc -c)" = $((8 << 20)) ]'
	unmount "$work/flushed" && unmount "$work/flushed.other"
}

common_file_holds_up_nobody() { # at this rate, the file would take hours
	site_mount common
	run_as "$user3" ls "$work/common"
	dmg system set-limit --user "$user3" --bytes 1kB
	sleep 1 # the engines learn a limit with their next heartbeat, and tell nobody
	run_as "$user3" cmp -n 8M /dev/zero "$work/common/f" &
	eventually is_put_off "$user3"
	as_user timeout 60 cmp -n 8M /dev/zero "$work/common/f"
	dmg system del-limit --user "$user3"
	wait $!
	unmount "$work/common" && unmount "$work/common.other"
}

refused() { # refused PATTERN ARGUMENT...
	not dmg system "${@:2}" 2>"$work/said"
	grep -- "$1" "$work/said"
}

limit_refusals() {
	refused 'give --user, --job or both' evict
	refused '--job is empty' evict --user root --job ''
	refused 'no job "0" is connected' set-limit --job 0 --bytes 1MB
	refused 'has no handle' evict --user ann
	refused 'nothing to set' set-limit --user ann
	refused 'size above 0' set-limit --user ann --bytes 0
	refused 'number from 1' set-limit --user ann --requests=-1
	refused 'from 1 to 99' set-limit --rebuild-share 100
	refused 'job, user, container or node' top --by color
	dmg system set-limit --rebuild-share 60%
	dmg -j system list-limits | jq -e '.response == {limits: [], rebuild_share: 60}'
}

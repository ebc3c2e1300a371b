# shellcheck shell=bash
# Replacing dfuse under running programs, and the keeper.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests takeover_locks takeover_libraries
full_tests takeover_open_files takeover_after_core_dump takeover_agent_restart
full_tests takeover_hidden_effects takeover_slow takeover_late_keeper takeover_overloaded takeover_contested_locks takeover_given_up_lock
full_tests takeover_once takeover_late takeover_losses takeover_fails takeover_volumes takeover_old_kernel takeover_programs
full_tests takeover_answered takeover_just_read takeover_failed_open takeover_read_only

setup() { start_system --insecure; } # dies_in looks for a text in messages, so TCP must be plain

mount_at() { # mount_at NAME [OPTION...]: a new container at $m
	m=$work/$1
	mkdir "$m"
	daos container create --type=POSIX tank "$1"
	dfuse -m "$m" --pool tank --cont "$@"
}
server() { pgrep -o -f -- "^([^ ]*/)?dfuse -m $m "; }
serves() { [ "$(server)" = "$1" ]; }
replace() { dfuse --replace "$m"; }
crash() {
	kill -KILL "$(server)"
	eventually stat -f -c '' "$m"
}
has_lines() { [ "$(wc -l <"$1")" -ge "$2" ] || [ -e stop ]; }
advance() { eventually has_lines "$1" $(($(wc -l <"$1") + 2)); }
is_blocked() { [ "$(cat "/proc/$1/wchan")" = request_wait_answer ]; }

locks_survive() { # locks_survive CONTAINER [ACTION]: $m is its mount
	local pid waiter other=$m.other
	mkdir -p "$other"
	dfuse -m "$other" --pool tank --cont "$1"
	pid=$(server)
	exec 7>"$m/locked"
	flock 7
	flock "$m/locked" cat "$m/locked" >waited 7>&- &
	waiter=$!
	eventually is_blocked "$waiter"
	"${2:-replace}"
	[ -n "${2:-}" ] || [ "$(server)" = "$pid" ]
	fails_with 'failed to get lock' flock --verbose -n "$other/locked" true
	fails_with 'failed to get lock' flock --verbose -n "$m/locked" true
	echo last >&7
	exec 7>&-
	wait "$waiter"
	[ "$(cat waited)" = last ]
	flock "$other/locked" true
	unmount "$other"
}

takeover_after_core_dump() {
	dump_core ABRT
	dump_core XCPU
}
dump_core() { # dump_core SIGNAL: while a thread of dfuse waits for a page, whose load waits for the servers
	local pid
	mount_at "dumped$1"
	head -c 1M /dev/urandom >"$m/file"
	pid=$(server)
	mkfifo dumped.go
	python3 -c 'import fcntl, mmap, os, sys, time
fd = os.open(sys.argv[1], os.O_RDWR)
fcntl.flock(fd, fcntl.LOCK_EX)
mapping = mmap.mmap(fd, 0)
open("dumped.ready", "w").close()
open("dumped.go").read()
if (child := os.fork()) == 0:
    os._exit(mapping[0] & 0)
while "State:\tD" not in open(f"/proc/{child}/status").read():
    time.sleep(0.05)
fcntl.flock(fd, fcntl.LOCK_UN)' "$m/file" &
	eventually test -e dumped.ready
	mount -t tmpfs cover "$m" # dfuse cannot open the file now, so the unlock sends a notification
	signal_engines STOP
	: >dumped.go
	eventually grep -qs '^State:.D' /proc/"$pid"/task/*/status
	umount "$m"
	kill "-$1" "$pid"
	signal_engines CONT
	eventually not test -e "/proc/$pid/exe"
	wait $!
	[ "$(wc -c <"$m/file")" = $((1 << 20)) ]
	rm dumped.go dumped.ready
	unmount "$m"
}

takeover_locks() { # locks and their waiters go on, and a replacement keeps the process id; the last dfuse closes the container
	mount_at locks
	locks_survive locks
	locks_survive locks crash
	unmount "$m"
	daos container destroy tank locks
}

slow_crash() { # slow_crash COMMAND...: it runs while the successor stands still. Then the holder of a lock writes.
	local keeper
	rm -f go
	(exec 7>"$m/locked" && flock 7 && mkfifo go && read -r <go && echo late >&7) &
	eventually test -p go
	signal_engines STOP
	for _ in $(seq "${deaths:-1}"); do
		keeper=$(eventually pgrep -P "$(server)" -x dfuse-keeper)
		kill -KILL "$(server)"
		eventually serves "$keeper"
	done
	kill -STOP "$keeper"
	signal_engines CONT
	"$@"
	kill -CONT "$keeper"
	echo >go
}
takeover_slow() { # locks wait for a successor for longer than the service keeps a session that nobody holds, but not for ever
	mount_at slow
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont slow
	slow_crash not flock -w 6 "$m.other/locked" true
	wait $!
	[ "$(cat "$m.other/locked")" = late ]
	deaths=2 slow_crash not flock -w 6 "$m.other/locked" true
	wait $!
	slow_crash flock -w 60 "$m.other/locked" true
	not wait $!
	[ ! -s "$m.other/locked" ]
	unmount "$m.other"
	unmount "$m"
}

late_keeper() { # late_keeper COMMAND...: it runs after a crash, before the keeper does
	local keeper
	keeper=$(pgrep -P "$(server)" -x dfuse-keeper)
	kill -STOP "$keeper"
	kill -KILL "$(server)"
	"$@" 7>&- 8>&-
	kill -CONT "$keeper"
	eventually stat -f -c '' "$m"
}
takeover_late_keeper() { # locks need no process that runs, also in a linked container
	mount_at unhurried
	daos container create --type=POSIX --path "$m/link" tank unhurried_link
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont unhurried
	mkfifo resume
	(exec 7>"$m/locked" 8>"$m/link/locked" && flock 7 && flock 8 && touch holding && read -r <resume && echo late >&7 && echo late >&8) &
	eventually test -e holding
	late_keeper not flock -w 6 "$m.other/locked" true
	replace
	late_keeper not flock -w 6 "$m.other/link/locked" true
	late_keeper not flock -w 6 "$m.other/link/locked" true
	echo >resume
	wait $!
	[ "$(flock -w 60 "$m.other/link/locked" cat "$m.other"/{,link/}locked | xargs)" = "late late" ]
	unmount "$m.other"
	unmount "$m"
	eventually daos container destroy tank unhurried_link
	rm resume holding
}

takeover_read_only() { # a read-only mount weakens its lock, also in the first call that a successor gets
	mount_at reading --read-only
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont reading
	echo text >"$m.other/locked"
	for _ in {1..4}; do
		python3 - "$m" "$(server)" <<-'PY'
			import fcntl, os, signal, sys
			own, other = open(sys.argv[1] + "/locked"), open(sys.argv[1] + ".other/locked")
			def is_free(kind):
			    try:
			        fcntl.flock(other, kind | fcntl.LOCK_NB)
			    except BlockingIOError:
			        return False
			    fcntl.flock(other, fcntl.LOCK_UN)
			    return True
			fcntl.flock(own, fcntl.LOCK_EX)
			assert not is_free(fcntl.LOCK_SH)
			os.kill(int(sys.argv[2]), signal.SIGKILL)
			fcntl.flock(own, fcntl.LOCK_SH | fcntl.LOCK_NB)
			assert is_free(fcntl.LOCK_SH) and not is_free(fcntl.LOCK_EX)
		PY
	done
	unmount "$m.other"
	unmount "$m"
}

takeover_overloaded() { # programs keep dfuse busy, and each of their requests takes seconds
	local i programs=()
	DAOS_JOBID=overloaded mount_at overloaded
	rm -f stop
	for i in 1 2 3 4; do
		python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY)
while not os.path.exists("stop"):
    os.pwrite(fd, bytes(1 << 20), 0)' "$m/$i" &
		programs+=($!)
		eventually test -s "$m/$i"
	done
	dmg system set-limit --user "$(id -un)" --job overloaded --bytes 1MB
	sleep 3 # until the limit is in effect, and its burst is used
	replace
	touch stop
	dmg system del-limit --user "$(id -un)" --job overloaded
	for i in "${programs[@]}"; do wait "$i"; done
	unmount "$m"
}

takeover_given_up_lock() { # the servers have carried out an unlock that dfuse has not answered, and another node has taken the lock
	mount_at given
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont given
	echo text >"$m/file"
	head -c 4096 /dev/zero >"$m/mapped"
	mkfifo steps.{unlock,dirty,lock,end}
	program() { python3 -c "import fcntl, mmap, os; os.chdir('$m'); f = open('file'); step = lambda name: open('$PWD/steps.' + name).read(); $1" & }
	program "fcntl.lockf(f, fcntl.LOCK_SH); open('$PWD/locked', 'w'); step('unlock'); fcntl.lockf(f, fcntl.LOCK_UN)"
	local first=$! second pid
	eventually test -e locked
	program "open('$PWD/opened', 'w'); step('lock'); fcntl.lockf(f, fcntl.LOCK_SH | fcntl.LOCK_NB)" 2>refused
	second=$!
	# The repeated unlock first stores this page, so the other request overtakes it.
	program "g = open('mapped', 'r+'); m = mmap.mmap(g.fileno(), 0); m[0] = 1; m.flush(); open('$PWD/flushed', 'w'); step('dirty'); m[0] = 2; step('end')"
	eventually test -e opened -a -e flushed
	pid=$(server)
	signal_engines STOP
	echo >steps.unlock
	eventually is_blocked "$first"
	sleep 1
	kill -STOP "$pid"
	signal_engines CONT
	python3 -c "import fcntl; f = open('$m.other/file', 'r+'); fcntl.lockf(f, fcntl.LOCK_EX); open('taken', 'w'); open('steps.end').read()" &
	eventually test -e taken
	echo >steps.dirty
	echo >steps.lock
	eventually is_blocked "$second"
	kill -KILL "$pid"
	not wait "$second"
	grep BlockingIOError refused
	wait "$first"
	echo >steps.end
	wait
	unmount "$m.other"
	unmount "$m"
}

takeover_contested_locks() { # two nodes count under locks of every kind, and one loses its dfuse again and again
	local kind dir programs=()
	mount_at contested
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont contested
	rm -f stop
	for kind in flock lockf sqlite; do
		for dir in "$m" "$m/." "$m.other"; do
			python3 "$root/tests/cluster/programs/counting.py" $kind "$dir/$kind" >>"counted.$kind" &
			programs+=($!)
		done
	done
	for _ in {1..8}; do
		for kind in flock lockf sqlite; do advance "counted.$kind"; done
		crash
	done
	touch stop
	for program in "${programs[@]}"; do wait "$program"; done
	for kind in flock lockf sqlite; do sort -n "counted.$kind" | cmp - <(seq "$(wc -l <"counted.$kind")"); done
	unmount "$m.other"
	unmount "$m"
}

takeover_libraries() { # the successor runs nothing of the installation that the mount's environment names
	local old=$work/old
	mkdir -p "$old/bin" "$old/lib64"
	cp "$prefix/bin/dfuse" "$old/bin"
	cp -P "$prefix"/lib64/*.so* "$old/lib64"
	PATH=$old/bin:$PATH LD_LIBRARY_PATH=$old/lib64 LD_PRELOAD=$old/lib64/libioil.so mount_at libraries
	grep -F "$old/lib64/libdfs.so" "/proc/$(server)/maps"
	replace
	not grep -F "$old/" "/proc/$(server)/maps"
	unmount "$m"
}

takeover_open_files() { # another node's removal frees the closed files, and the open ones after their close
	local action before other=$work/open.other
	mount_at open
	mkdir "$other"
	dfuse -m "$other" --pool tank --cont open
	# In MiB without the parity. df would follow the fullest target, but its call makes the mount look for files to free.
	stored() { df "$other" >/dev/null && daos -j container query tank open | jq '.response.usage.bytes / 1.5 / 1048576 | floor'; }
	has_lost() { [ "$(stored)" -gt $((before + $1)) ]; }
	head -c 32M /dev/urandom >data
	for action in replace crash; do
		before=$(stored)
		mkdir "$other/$action"
		echo text >"$other/$action/small"
		cp data "$other/$action/open"
		cp data "$other/$action/closed"
		eventually has_lost 48
		sleep 2 # the directory has to be quiet for a read delegation
		ls "$m/$action"
		exec 7<"$m/$action/small" 8<"$m/$action/open"
		"$action"
		rm "$other/$action"/*
		eventually not has_lost 48
		[ "$(cat <&7)" = text ]
		cmp data - <&8
		exec 7<&- 8<&-
		eventually not has_lost 16
	done
	unmount "$other"
	unmount "$m"
}

once_across() { # once_across ACTION TIMES [VARIABLE=VALUE]
	local program i
	rm -f stop
	: >rounds
	env "${@:3}" python3 "$root/tests/cluster/programs/once.py" "$m/$1$#" >rounds &
	program=$!
	for i in $(seq "$2"); do
		advance rounds
		[ -e stop ] || "$1"
	done
	touch stop
	wait "$program"
}

takeover_once() { # no call fails or is carried out twice
	local preload
	preload=LD_PRELOAD=$(dirname "$(command -v dfuse)")/../lib64/libpil4dfs.so
	mount_at once --thread-count=2
	once_across replace 3
	once_across crash 5
	once_across replace 2 "$preload"
	once_across crash 2 "$preload"
	unmount "$m"
	mount_at uncached --disable-caching # no lease has to end, so there is time for more
	# An append can wait for a dead holder's lock through many kills, and dfuse fails a call that has outlasted 32.
	once_across crash 20
	once_across crash 20 ROUND=2
	unmount "$m"
	mount_at delayed --write-behind=all
	once_across replace 3
	unmount "$m"
}

# dies_in TEXT CALL MEANWHILE: dfuse dies as it sends TEXT for the first command. The second one runs before the successor does.
dies_in() {
	local keeper call
	keeper=$(pgrep -P "$(server)" -x dfuse-keeper)
	kill -STOP "$keeper"
	echo -n "$1" >armed
	"$2" &
	call=$!
	eventually not test -e armed
	"$3"
	kill -CONT "$keeper"
	wait "$call"
}
deliver() {
	touch deliver
	eventually rm delivered
}

takeover_late() { # another node makes the same change as the dying dfuse, whose request arrives early or late
	local size other=$work/late.other
	append() { echo same-bytes >>"$m/$size"; }
	other_appends() { echo same-bytes >>"$other/$size"; }
	both_append() { deliver && other_appends; }
	overwrite() { echo "${1:-old-bytes}" 1<>"$m/$size"; }
	claim() { python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.owner", sys.argv[2].encode(), os.XATTR_CREATE)' "$@"; }
	claim_fails() { { claim "$m/$size" this-node 2>&1 || true; } | grep 'File exists'; }
	other_claims() { claim "$other/$size" other; }
	gcc -Wall -Werror -shared -fPIC -o dying.so "$root/tests/cluster/programs/dying.c"
	DYING=$PWD LD_PRELOAD=$PWD/dying.so mount_at late --disable-caching
	mkdir "$other"
	dfuse -m "$other" --pool tank --cont late --disable-caching
	# In the entry, in a chunk, and across two chunks. Each first call makes the target know the capability.
	for size in 0 100000 $((4 * 1024 * 1024 - 21)); do
		truncate -s "$size" "$m/$size"
		append
		dies_in same-bytes append other_appends
		deliver
		[ "$(grep -ac same-bytes "$other/$size")" = 3 ]
		truncate -s "$size" "$m/$size"
		append
		dies_in same-bytes append both_append
		[ "$(grep -ac same-bytes "$other/$size")" = 3 ]
		overwrite
		dies_in old-bytes overwrite true
		overwrite new-bytes
		deliver
		[ "$(head -n 1 "$other/$size")" = new-bytes ]
	done
	dies_in this-node claim_fails other_claims
	deliver
	unmount "$other"
	unmount "$m"
	touch no_session
	DYING_NO_SESSION=$PWD/no_session DYING=$PWD LD_PRELOAD=$PWD/dying.so mount_at unfenced --disable-caching
	append_fails() { { append 2>&1 || true; } | grep 'Input/output error'; }
	agent_returns() { rm no_session; } # no successor takes over without its holds
	dies_in same-bytes append_fails agent_returns
	deliver
	unmount "$m"
}

takeover_hidden_effects() { # another node changes the name again before the call is repeated
	local other=$work/hidden.other
	succeeds_or_gives_eio() { "$@" 2>said || grep 'Input/output error' said; }
	renames() { succeeds_or_gives_eio python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$m/source" "$m/name"; }
	makes_symlink() { succeeds_or_gives_eio ln -sT the-contents "$m/name"; }
	other_replaces() { deliver && stat "$other/name" && echo other >"$other/new" && mv "$other/new" "$other/name"; }
	gcc -Wall -Werror -shared -fPIC -o dying.so "$root/tests/cluster/programs/dying.c"
	DYING=$PWD LD_PRELOAD=$PWD/dying.so mount_at hidden --disable-caching
	mkdir "$other"
	dfuse -m "$other" --pool tank --cont hidden --disable-caching
	for call in renames makes_symlink; do
		# The first round makes the targets know the capability.
		echo the-contents >"$other/source"
		"$call"
		rm -f "$other"/*
		echo the-contents >"$other/source"
		dies_in the-contents "$call" other_replaces
		[ "$(cat "$m/name")" = other ]
		rm "$other"/*
	done
	unmount "$other"
	unmount "$m"
}

takeover_losses() { # after a crash with a late keeper, only descriptors that had locks or delayed writes fail
	mount_at losses --write-behind=on
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont losses
	python3 - "$m" "$(server)" "$(pgrep -P "$(server)" -x dfuse-keeper)" <<-'PY'
		import errno, fcntl, os, signal, sys
		os.chdir(sys.argv[1])
		synced, locked, delayed = (os.open(name, os.O_CREAT | os.O_RDWR) for name in ("synced", "locked", "delayed"))
		os.write(synced, b"one")
		os.fsync(synced)
		fcntl.lockf(locked, fcntl.LOCK_EX)
		os.pwrite(synced, b"one", 0)  # under the lock, and nobody else changes it
		os.fsync(synced)
		other = os.open(sys.argv[1] + ".other/locked", os.O_RDWR)
		os.write(delayed, b"lost")
		os.kill(int(sys.argv[3]), signal.SIGSTOP)
		os.kill(int(sys.argv[2]), 9)
		fcntl.lockf(other, fcntl.LOCK_EX)
		os.close(other)
		os.kill(int(sys.argv[3]), signal.SIGCONT)
		for fd in locked, delayed:
		    try:
		        os.fsync(fd)
		        assert fd == delayed and open("delayed").read() == "lost"
		    except OSError as e:
		        assert e.errno == errno.EIO, e
		try:
		    os.write(synced, b" late")
		    sys.exit("a process that has lost a lock has written")
		except OSError as e:
		    assert e.errno == errno.EIO, e
		os.close(locked)
		os.write(synced, b" two")
		os.fsync(synced)
		assert open("synced").read() == "one two"
		fcntl.lockf(os.open("locked", os.O_RDWR), fcntl.LOCK_EX)
	PY
	unmount "$m.other"
	kill_mount "$(server)"
	fails_with connect stat -f "$m" # aborted, or not connected
	fusermount3 -uz "$m"
}

replace_by() { # replace_by SCRIPT: prints why the mount has refused that program
	printf '#!/bin/sh\n%s\n' "$1" >"$home1/program"
	chmod 755 "$home1/program"
	as_user /usr/bin/python3 -c 'import fcntl, os, sys
text = bytearray(sys.argv[2].encode().ljust(4096, b"\0"))
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0xd000a380, text)
print(text.split(b"\0")[0].decode())' "$m" "$home1/program"
}

takeover_fails() { # the old dfuse goes on serving; as an ordinary user
	need_users
	allow_users tank
	m=$home1/fails
	as_user mkdir "$m"
	as_user daos container create --type=POSIX tank fails
	as_user dfuse -m "$m" --pool tank --cont fails
	rm -f stop
	as_user sh -c "exec 7>$m/file; flock 7; echo one >&7; until [ -e $home1/stop ]; do sleep 0.1; done; echo two >&7" &
	eventually as_user test -s "$m/file"
	not dfuse --replace "$work" 2>said
	grep 'no mount of dfuse' said
	replace_by 'exit 1' | grep 'does not start'
	# This one passes its trial, and then dies.
	replace_by "case \$DFUSE_TAKEOVER in 2,*) exec dfuse \"\$@\";; esac" | grep 'has died'
	as_user daos container set-attr tank fails dfuse-attr-time:never
	not as_user dfuse --replace "$m" 2>said
	grep 'dfuse-attr-time.*goes on serving' said
	as_user daos container del-attr tank fails dfuse-attr-time
	as_user dfuse --replace "$m"
	touch "$home1/stop"
	wait $!
	[ "$(as_user cat "$m/file")" = $'one\ntwo' ]
	kill -TERM "$(server)"
	eventually not grep -F " $m " /proc/mounts
}

takeover_volumes() { # files of further containers and of snapshots stay open
	local action line
	m=$work/pool
	mkdir "$m"
	daos container create --type=POSIX tank further
	dfuse -m "$m" --pool tank --disable-caching
	mkdir "$m/further/dir"
	printf '%s\n' replace crash replace >"$m/further/dir/file"
	daos container create-snap --snap old tank further
	exec 7<"$m/further/dir/.snapshots/old/file" 8>"$m/further/dir/file"
	for action in replace crash replace; do
		"$action"
		read -r line <&7
		[ "$line" = "$action" ]
		echo "$line" >&8
	done
	exec 7<&- 8>&-
	cmp "$m"/further/dir/{,.snapshots/old/}file
	unmount "$m"
}

takeover_agent_restart() { # the agent is away when the successor opens a linked container again
	local agent writer
	mkdir agent
	sed -E "s|^runtime_dir:.*|runtime_dir: $work/agent|; /^(log_file|telemetry)/d" sys/etc/daos_agent.yml >agent.yml
	daos_agent -o agent.yml &
	agent=$!
	eventually test -S agent/daos_agent.sock
	D_LOG_FILE=$work/restart.log mount_at restart --agent-dir="$work/agent"
	daos container create --type=POSIX --path "$m/link" tank linked
	(exec 7>"$m/link/file" && mkfifo is_open && read -r <is_open && echo late >&7) &
	writer=$!
	eventually test -p is_open
	signal_engines STOP
	kill -KILL "$(server)"
	sleep 1 # the successor gets its holds, and then waits for the servers
	kill "$agent"
	wait "$agent"
	signal_engines CONT
	eventually sh -c 'grep "cannot connect\|cannot take over" restart.log*'
	daos_agent -o agent.yml &
	agent=$!
	echo >is_open
	wait "$writer"
	[ "$(cat "$m/link/file")" = late ]
	unmount "$m"
	kill "$agent"
}

takeover_old_kernel() { # without resending, a replacement fails no call, and a crash leaves none waiting
	local i
	DAOS_TEST_KERNEL=6.8 mount_at unsent --disable-caching
	locks_survive unsent
	once_across replace 2
	rm stop
	until [ -e stop ]; do
		echo text >>"$m/file" || true
		echo
	done >rounds &
	for i in $(seq 10); do
		crash
		advance rounds
	done
	touch stop
	wait $!
	unmount "$m"
}

takeover_answered() { # without resending, a request that dfuse has answered just before its death is not served again
	local keeper
	gcc -Wall -Werror -shared -fPIC -o refusing.so "$root/tests/cluster/programs/last_refusal.c" -ldl
	DAOS_TEST_KERNEL=6.8 REFUSAL_ARMED=$PWD/refusal LD_PRELOAD=$PWD/refusing.so mount_at answered
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont answered
	keeper=$(pgrep -P "$(server)" -x dfuse-keeper)
	kill -STOP "$keeper"
	python3 - "$m" "$keeper" <<-'PY'
		import fcntl, os, signal, sys
		other = open(sys.argv[1] + ".other/locked", "w")
		fcntl.lockf(other, fcntl.LOCK_EX)
		own = open(sys.argv[1] + "/locked", "w")
		open("refusal", "w").close()
		try:
		    fcntl.lockf(own, fcntl.LOCK_EX | fcntl.LOCK_NB)
		    sys.exit("two nodes have the lock")
		except BlockingIOError:
		    fcntl.lockf(other, fcntl.LOCK_UN)
		os.kill(int(sys.argv[2]), signal.SIGCONT)
		for _ in range(20):
		    os.statvfs(sys.argv[1])
		    os.fsync(own)
		    fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
		    fcntl.lockf(other, fcntl.LOCK_UN)
	PY
	serves "$keeper"
	unmount "$m.other"
	unmount "$m"
}

takeover_just_read() { # without resending, a successor serves what dfuse has read as it died
	local setlkw=33 release=18 interrupt=36 status=0
	gcc -Wall -Werror -shared -fPIC -o reading.so "$root/tests/cluster/programs/last_request.c" -ldl
	DAOS_TEST_KERNEL=5.14 REQUEST_ARMED=$PWD/request LD_PRELOAD=$PWD/reading.so mount_at just_read
	mkdir "$m.other"
	dfuse -m "$m.other" --pool tank --cont just_read
	exec 7>"$m/locked"
	ln -s $setlkw request
	flock 7
	not test -L request
	not flock -n "$m.other/locked" true
	ln -s $release request
	exec 7>&-
	eventually not test -L request
	exec 7>"$m.other/locked"
	flock -w 60 7
	ln -s $interrupt request
	timeout -s KILL 60 flock -w 3 -E 9 "$m/locked" true 7>&- || status=$?
	[ $status = 9 ]
	not test -L request
	exec 7>&-
	unmount "$m.other"
	unmount "$m"
}

takeover_failed_open() { # without resending, an open that fails in a crash leaves no open file
	all_closed() { daos filesystem query "$m" | grep 'Open files: 0$'; }
	gcc -Wall -Werror -shared -fPIC -o opening.so "$root/tests/cluster/programs/last_open.c" -ldl
	DAOS_TEST_KERNEL=5.14 OPEN_ARMED=$PWD/open LD_PRELOAD=$PWD/opening.so mount_at unopened
	for _ in create open; do
		touch open
		fails_with 'Input/output error' dd if=/dev/null of="$m/file"
		eventually all_closed
	done
	touch open
	fails_with 'Input/output error' ls "$m"
	[ "$(ls "$m")" = file ]
	unmount "$m"
}

build_for_ever() {
	local i
	mkdir "$m/src"
	for i in $(seq 8); do echo "int f$i(void) { return $i; }" >"$m/src/f$i.c"; done
	echo 'int f8(void); int main(void) { return f8() - 8; }' >"$m/src/main.c"
	echo "main: main.o $(echo f{1..8}.o)" >"$m/src/Makefile"
	until [ -e stop ]; do
		make -s -j4 -C "$m/src"
		"$m/src/main"
		rm "$m"/src/*.o
	done
}
sql() { as_user "$pg/psql" -h "$home1" -Atc "$1" postgres; }
postgres_start() { as_user "$pg/pg_ctl" -D "$m/db" -l "$home1/pg.log" -t 300 -o "-k $home1 -c listen_addresses=" start; }

takeover_programs() { # PostgreSQL under pgbench, and a parallel make, across ten replacements and ten kills
	local pg action builder bench i
	need_users
	pg=$(find /usr/lib/postgresql -name pgbench -printf %h -quit) || skip "PostgreSQL is not installed"
	mount_at programs --multi-user
	chmod 777 "$m"
	as_user "$pg/initdb" --no-sync -D "$m/db"
	postgres_start
	trap 'as_user "$pg/pg_ctl" -D "$m/db" -m immediate stop' EXIT
	as_user "$pg/pgbench" -h "$home1" -i postgres
	rm -f stop
	: >commits
	build_for_ever &
	builder=$!
	until [ -e stop ]; do
		as_user "$pg/pgbench" -h "$home1" -n -c 4 -t 10 postgres | grep 'processed: 40/40'
	done >commits &
	bench=$!
	for action in replace crash; do
		for i in $(seq 10); do
			"$action"
			kill -0 "$builder"
			advance commits
		done
	done
	touch stop
	wait "$builder"
	wait "$bench"
	not grep -E 'ERROR|FATAL|PANIC' "$home1/pg.log"
	as_user "$pg/pg_ctl" -D "$m/db" -m immediate stop # it has to find its commits in the files
	mount -i -o remount "$m"
	postgres_start
	[ "$(sql 'select count(*) from pgbench_history')" = $((40 * $(wc -l <commits))) ]
	[ "$(sql 'select sum(delta) from pgbench_history')" = "$(sql 'select sum(abalance) from pgbench_accounts')" ]
	as_user "$pg/pg_ctl" -D "$m/db" stop
	trap - EXIT
	unmount "$m"
}

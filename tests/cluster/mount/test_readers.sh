# shellcheck shell=bash
# The locks of readers, and files that stay open through outages.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests reader_locks_hold
full_tests locks_leave_caches reader_fences_nobody reader_locks_without_room open_file_outlives_restart open_file_outlives_its_home

setup() {
	qs --ranks 3 --size 1GiB --no-copy
	eventually has_replicas 3
	no_rebuilds
}

mount_as() { # mount_as DIR CONTAINER [OPTION...]: sets $pid
	mkdir "$1"
	dfuse -f -m "$work/$1" --pool tank --cont "$2" "${@:3}" &
	pid=$!
	eventually mountpoint -q "$1"
}
pair() { # pair CONTAINER [OPTION-OF-CREATE...]: mounted at CONTAINER.w, and read-only at CONTAINER.r
	daos container create --type=POSIX "${@:2}" tank "$1"
	mount_as "$1.w" "$1"
	mount_as "$1.r" "$1" --read-only
}
keeps_out() { # keeps_out READERS-PATH WRITERS-PATH
	exec 7<"$1"
	flock -s 7
	fails_with 'failed to get lock' flock --verbose -n -x "$2" true
	flock -n -s "$2" true
	exec 7<&-
	flock -w 30 -x "$2" true
}

reader_locks_hold() {
	need_users
	daos container create --type=POSIX --properties=rd_fac:1 tank shared
	dmg pool update-acl tank -e "A::$user1@:r"
	daos container update-acl tank shared -e "A::$user1@:rt"
	mount_as owner shared
	chmod 755 owner
	echo data | install -m 644 /dev/stdin owner/f
	as_user mkdir "$home1/shared"
	as_user dfuse -m "$home1/shared" --pool tank --cont shared
	mkfifo -m 666 go
	as_user flock -s "$home1/shared/f" sh -c "echo >$work/go; read -r _ <$work/go" &
	read -r _ <go
	mv owner/f owner/g
	fails_with 'failed to get lock' flock --verbose -n -x owner/g true
	echo >go
	wait $!
	exec 7<owner/g
	flock -w 30 -x 7
	fails_with 'failed to get lock' as_user flock --verbose -n -s "$home1/shared/g" true
	as_user flock -s "$home1/shared/g" cat "$home1/shared/g" >got 7<&- &
	echo more >>owner/g
	exec 7<&-
	wait $!
	[ "$(xargs <got)" = "data more" ]
	as_user flock -x "$home1/shared/g" sh -c "echo >$work/go; read -r _ <$work/go" &
	read -r _ <go
	not flock -n -s owner/g true
	echo >go
	wait $!
	as_user python3 - "$home1/shared/g" <<'P'
import errno, fcntl, sys
file = open(sys.argv[1])
try:
    for n in range(1025):
        fcntl.lockf(file, fcntl.LOCK_SH, 1, 2 * n)
except OSError as error:
    assert (n, error.errno) == (1024, errno.ENOLCK), (n, error)
else:
    sys.exit("a reader's locks have no bound")
P
	unmount "$home1/shared"
	unmount "$work/owner"
	daos container check tank shared
	daos filesystem check tank shared
}

locks_leave_caches() { # a lock of another node recalls no directory, and is still seen
	local before
	pair cached --properties=rd_fac:1
	echo data >cached.w/f
	exec 7<cached.r/f
	flock -s 7 # the first lock changes the inode
	exec 7<&-
	is_cached() {
		flock cached.w/f true
		before=$(metric daos_target_requests_total fetch)
		for _ in {1..50}; do test -s cached.r/f; done
		[ $(($(metric daos_target_requests_total fetch) - before)) -lt 10 ]
	}
	eventually is_cached
	python3 - <<'P'
import fcntl, struct
with open("cached.w/f", "r+") as writer, open("cached.r/f") as reader:
    fcntl.lockf(writer, fcntl.LOCK_EX)
    found = fcntl.fcntl(reader, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, 0, 0, 0, 0))
    assert struct.unpack_from("h", found)[0] == fcntl.F_WRLCK
P
	unmount "$work/cached.r"
	unmount "$work/cached.w"
}

reader_fences_nobody() { # it waits for a silent writer, but not for a dead one
	local agent writer
	pair silent
	echo old >silent.w/f
	mkdir agent
	sed -E "s|^runtime_dir:.*|runtime_dir: $work/agent|; /^(log_file|telemetry)/d" sys/etc/daos_agent.yml >agent.yml
	daos_agent -o agent.yml &
	agent=$!
	eventually test -S agent/daos_agent.sock
	mount_as away silent --agent-dir="$work/agent"
	writer=$pid
	exec 9<>away/f
	flock 9
	kill -STOP $agent
	fails_with 'timeout while waiting' flock --verbose -w 11 -s silent.r/f true
	fails_with 'failed to get lock' flock --verbose -n -s silent.r/f true
	kill -CONT $agent
	echo new >&9
	kill -KILL $writer
	[ "$(flock -w 60 -s silent.r/f cat silent.r/f)" = new ]
	exec 9>&-
	fusermount3 -uz away
	unmount "$work/silent.r"
	unmount "$work/silent.w"
}

reader_locks_without_room() {
	pair tight --properties=rd_fac:1
	touch tight.w/{1,2,3,4}
	head -c 8M /dev/urandom >tight.w/data
	daos container set-prop tank tight quota:1MiB
	eventually fails_with 'quota exceeded' dd if=/dev/urandom of=tight.w/more bs=1M count=1
	keeps_out tight.r/1 tight.w/1
	keeps_out tight.w/2 tight.w/2
	daos container set-prop tank tight quota:none
	eventually dd if=/dev/urandom of=tight.w/more bs=1M count=1
	fails_with 'No space left' dd if=/dev/zero of=tight.w/more bs=4M
	[ -z "${DAOS_TEST_LONG:-}" ] || not python3 -c 'import itertools, pathlib
for n in itertools.count(): pathlib.Path(f"tight.w/small{n}").write_bytes(bytes(3900))' # the metadata tier too
	keeps_out tight.r/3 tight.w/3
	keeps_out tight.w/4 tight.w/4
	unmount "$work/tight.r"
	unmount "$work/tight.w"
	daos container destroy tank tight
}

files_open() { # files_open CONTAINER: the process $user has 16 files open at CONTAINER.r
	local i
	head -c 100000 /dev/urandom >data
	for i in {1..16}; do
		python3 -c 'import os, sys; [os.mknod(f"{sys.argv[1]}.{n}") for n in range(20)]' "$1.w/$i" # other homes
		cp data "$1.w/$i"
	done
	mkfifo "$1.go"
	python3 -c 'import sys
files = [open(f"{sys.argv[1]}.r/{i}", "rb") for i in range(1, 17)]
open(sys.argv[1] + ".go", "w").close()
open(sys.argv[1] + ".go").read()
assert all(file.read() == open("data", "rb").read() for file in files)' "$1" &
	user=$!
	cat "$1.go"
}
sweep_for() { # sweep_for SECONDS DIR
	local end=$((SECONDS + $1))
	while [ $SECONDS -lt $end ]; do
		timeout -s KILL 2 df "$2" >/dev/null || true # the root may be down
		sleep 2
	done
}
uses_little() { df "$1.w" >/dev/null && daos -j container query tank "$1" | jq -e '.response.usage.bytes < 1000000'; }
files_close() { # files_close CONTAINER: they are whole, and are freed afterwards
	: >"$1.go"
	wait "$user"
	eventually uses_little "$1"
	unmount "$work/$1.r"
	unmount "$work/$1.w"
}

open_file_outlives_restart() { # while its mount is paused
	pair paused --properties=rd_fac:1
	files_open paused
	rm paused.w/{1..8}
	kill -STOP $pid
	signal_engines KILL
	rm paused.w/{9..16}
	whole tank
	sweep_for 20 paused.w
	kill -CONT $pid
	files_close paused
}

open_file_outlives_its_home() { # without redundancy, while a rank is down
	pair single --properties=rd_fac:0
	files_open single
	rm single.w/{1..16}
	sleep 5 # the servers must not free the open files in this time
	dmg system stop --ranks 2
	sweep_for 30 single.w
	dmg system start
	whole tank
	files_close single
}

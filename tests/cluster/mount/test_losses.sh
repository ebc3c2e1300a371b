# shellcheck shell=bash
# A mount with write-behind all that has lost a change refuses further ones, until a user accepts the loss.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests loss_in_crash
full_tests loss_in_fence loss_of_users_mount

setup() {
	start_system
}

mount_delayed() { # mount_delayed DIR OPTION...: sets $pid, and logs to dfuse.log
	mkdir -p "$1"
	dfuse -f -m "$1" --write-behind=all "${@:2}" 2>dfuse.log &
	pid=$!
	eventually mountpoint -q "$1"
}

lose() { # lose FILE SIGNAL [OTHER-DIR]: dfuse gets the signal right after FILE is written, and another mount lists its directory
	python3 -c 'import os, signal, sys
with open(sys.argv[1], "w") as file:
    file.write("lost")
os.kill(int(sys.argv[2]), getattr(signal, "SIG" + sys.argv[3]))
for other in sys.argv[4:]:
    os.listdir(other)
    os.kill(int(sys.argv[2]), signal.SIGCONT)' "$1" "$pid" "${@:2}"
}

refuses() { # refuses DIR: it has the file old of over a chunk, and the directory empty
	local library
	for library in "" libpil4dfs.so libioil.so; do
		LD_PRELOAD=${library:+$prefix/lib64/$library} python3 -c 'import errno, fcntl, mmap, os, sys
os.chdir(sys.argv[1])
fd = os.open("old", os.O_RDWR)
def store():
    with mmap.mmap(os.open("old", os.O_RDWR), 0) as pages:
        pages[0] = 1
        pages.flush()
for call, *args in [(os.pwrite, fd, bytes(2 << 20), 0), (os.ftruncate, fd, 1), (os.posix_fallocate, fd, 0, 9 << 20), (os.open, "old", os.O_TRUNC),
                    (os.open, "new", os.O_CREAT), (os.mkdir, "new"), (os.mkfifo, "new"), (os.symlink, "old", "new"), (os.link, "old", "new"),
                    (os.unlink, "old"), (os.rmdir, "empty"), (os.rename, "old", "new"), (os.chmod, "old", 0o600), (os.utime, "."),
                    (os.setxattr, "old", "user.x", b"1"), (store,)]:
    try:
        call(*args)
        sys.exit(f"{call.__name__} has succeeded")
    except OSError as error:
        assert error.errno == errno.EROFS, (call, error)
fd = os.open("old", os.O_RDONLY)
fcntl.flock(fd, fcntl.LOCK_EX)
assert os.read(fd, 4) == b"1\n2\n"
fcntl.flock(fd, fcntl.LOCK_UN)
os.close(fd)' "$1"
	done
	fails_with 'Input/output error' sync "$1"
	fails_with 'Input/output error' sync "$1"
	seq 300000 | cmp - "$1/old"
}

prepare() { # prepare DIR
	mkdir -p "$1/empty"
	seq 300000 >"$1/old"
	sync "$1"
}

loss_in_crash() { # the successors inherit it, and the command that the log names ends it
	local m="$work/it's mine"
	mount_delayed "$m" --pool tank --cont home --keeper
	prepare "$m/crash"
	lose "$m/crash/result" KILL
	refuses "$m/crash"
	grep "a delayed change of '/crash/result' may be lost" dfuse.log
	dfuse --replace "$m"
	fails_with 'Read-only file system' touch "$m/done"
	daos -j filesystem query "$m" | jq -e '.response | .read_only and (.lost_paths | index("/crash/result"))'
	sh -c "$(sed -n 's/.*mount again or run: //p' dfuse.log | tail -n 1)" | grep 'takes changes again'
	echo again >"$m/crash/result"
	sync "$m/crash" "$m/crash/result"
	[ "$(cat "$mnt/crash/result")" = again ]
	daos -j filesystem accept-loss "$m" | jq -e '.response == {losses: 0, was_read_only: false}'
	fails_with 'not in a mount of dfuse' daos filesystem accept-loss /
	clean-dfuse.sh "$m"
}

loss_in_fence() { # only the container that has lost something refuses changes
	daos container create --type=POSIX tank beside
	mount_delayed "$work/pool" --pool tank
	prepare pool/home/fence
	prepare pool/beside/fence
	lose pool/home/fence/result STOP "$mnt/fence"
	refuses pool/home/fence
	touch pool/beside/fence/new
	daos filesystem query pool | grep 'Lost path: daos://tank/home/fence/result'
	not clean-dfuse.sh "$work/pool" 2>said
	grep "/fence/result.*daos filesystem accept-loss $work/pool" said
	[ "$(wc -l <said)" = 1 ]
	not mountpoint -q pool
}

loss_of_users_mount() { # the kernel keeps root out of it, but root can accept the loss
	local m=$home1/own
	need_users
	allow_users tank
	as_user daos container create --type=POSIX tank own
	as_user mkdir "$m"
	# shellcheck disable=SC2016
	as_user sh -c 'echo $$ >"$0.pid"; exec dfuse -f --write-behind=all --keeper -m "$0" --pool tank --cont own' "$m" &
	eventually as_user mountpoint -q "$m"
	# shellcheck disable=SC2016
	as_user sh -c 'echo lost >"$0/result" && kill -KILL "$1"' "$m" "$(cat "$m.pid")"
	fails_with 'Read-only file system' as_user touch "$m/done"
	daos filesystem query "$m" | grep 'Lost path: /result'
	not as_other_user daos filesystem accept-loss "$m"
	daos filesystem accept-loss "$m"
	as_user touch "$m/done"
	as_user clean-dfuse.sh "$m"
}

# shellcheck shell=bash
# Delegations of directories: what a mount caches, and what it delays with write-behind all.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

default_tests delegs_read_once
full_tests delegs_delayed_tree
default_tests delegs_stored_at_exit
full_tests delegs_two_mounts delegs_dead_reader delegs_dead_writer delegs_full_pool delegs_rollback delegs_server_restart
full_tests delegs_open_file_is_stored delegs_slow_rival delegs_library_keeps_order delegs_loss_is_known delegs_paused_mount
full_tests delegs_changed_while_replaced delegs_dead_remover delegs_descriptor_calls
full_tests delegs_set_id_bit delegs_read_only_lock delegs_delayed_holes delegs_starved_reader delegs_refused_write
full_tests delegs_removed_directory delegs_time_set_after_write delegs_regained delegs_renames_when_full delegs_removals_when_full
full_tests delegs_removals_beside_silent_mount
full_tests delegs_time_of_delayed_names delegs_size_at_close delegs_beside_open_files
full_tests delegs_new_names

mount_as() { # mount_as NAME POOL CONTAINER [OPTION...]: at $work/NAME; sets $pid, and logs to NAME.log
	mkdir -p "$work/$1"
	dfuse -f -m "$work/$1" --pool "$2" --cont "${@:3}" 2>"$1.log" &
	pid=$!
	eventually mountpoint -q "$work/$1"
}
requests() { metric daos_target_requests_total; }
replace_for_ever() { # replace_for_ever DIR: each version of DIR/file is a number, repeated up to a small or a large size
	python3 -c 'import itertools, os, sys
os.chdir(sys.argv[1])
for n in itertools.count(1):
    with open("new", "w") as f:
        f.write(f"{n:9}\n" * (10000 if n % 3 == 0 else 10))
    os.rename("new", "file")' "$1" 2>/dev/null || true
}

delegs_beside_open_files() {
	local fd
	gcc -shared -fPIC -o lock_count.so "$helpers/mount/programs/lock_count.c" -ldl
	truncate -s 8 lock_count
	mkdir "$mnt/beside"
	LOCK_COUNT=$PWD/lock_count LD_PRELOAD=$PWD/lock_count.so mount_as counted tank home --thread-count=4
	python3 "$helpers/mount/programs/open_files.py" counted/beside "$mnt/beside" lock_count
	# A request wakes one thread, because each waits for the device with EPOLLEXCLUSIVE.
	fd=$(find "/proc/$pid/fd" -lname '*/fuse' -printf '%f\n' | head -n 1)
	cat "/proc/$pid/fdinfo/"* | awk -v fd="$fd" '$1 == "tfd:" && $2 == fd { print $4 }' | sort -u | xargs | grep -x '1000001[19]'
	unmount "$work/counted"
}

delegs_new_names() {
	need_kernel 6.5
	mkdir "$mnt/made"
	mount_as maker tank home
	python3 "$helpers/mount/programs/new_names.py" maker/made "$mnt/made" "$pid"
	unmount "$work/maker"
}

delegs_read_once() { # later lookups and opens cost no request, and still see what libdfs changes
	local before i
	cp -r "$small_tree" "$mnt/software"
	echo old >"$mnt/software/version"
	mount_as reader tank home --read-only
	use() { diff -r --no-dereference -x version "$small_tree" reader/software && cat reader/software/version; }
	is_cached() {
		use
		before=$(requests)
		use
		for i in $(seq 300); do [ ! -e "reader/software/missing$i" ]; done
		[ $(($(requests) - before)) -lt 20 ]
	}
	eventually is_cached
	mkdir -p update
	echo new >update/version
	echo more >update/missing1
	daos filesystem copy --src="$work/update/version" --dst=daos://tank/home/software/
	daos filesystem copy --src="$work/update/missing1" --dst=daos://tank/home/software/
	[ "$(cat reader/software/version reader/software/missing1 | xargs)" = "new more" ]
	unmount "$work/reader"
}

delegs_delayed_tree() { # another mount and libdfs see everything at once, without any fsync
	local before
	[[ $(dfuse -m "$work" --write-behind=most 2>&1) = *"'most' is not off, on or all"* ]]
	mount_as all tank home --write-behind=all
	before=$(metric daos_target_requests_total 'update|punch')
	cp -a "$tree" all/copy
	head -c 3000000 /dev/urandom >large
	cp large all/copy/draft
	ln all/copy/draft all/copy/linked
	rm all/copy/draft
	mv all/copy/linked all/large
	daos filesystem copy --src=daos://tank/home/copy --dst="$work/fetched"
	diff -r --no-dereference "$tree" fetched/copy || diff -r --no-dereference "$tree" fetched
	diff <(cd "$tree" && find . -type f -printf '%p %s %m %T@\n' | sort) <(cd "$mnt/copy" && find . -type f -printf '%p %s %m %T@\n' | sort)
	cmp large "$mnt/large"
	[ $(($(metric daos_target_requests_total 'update|punch') - before)) -lt 400 ]
	rm -r all/copy all/large
	fails_with 'No such file' ls "$mnt/copy/"
	unmount "$work/all"
}

delegs_stored_at_exit() {
	daos container create --type=POSIX tank exits
	daos container set-attr tank exits dfuse-write-behind:all
	mount_as exits tank exits
	cp -r "$small_tree" exits/copy
	kill "$pid"
	wait "$pid"
	mount_as exits tank exits --read-only
	diff -r --no-dereference "$small_tree" exits/copy
	unmount "$work/exits"
	daos container destroy tank exits
}

delegs_two_mounts() {
	local i
	daos container create --type=POSIX --properties=rd_fac:1 tank both
	mount_as m1 tank both --write-behind=all --multi-user
	mount_as m2 tank both --write-behind=all --multi-user
	python3 "$helpers/mount/programs/consistency.py" "$work/m1" "$work/m2"
	for i in $(seq 20); do # the maker of a new directory sees what another node has delayed in it
		mkdir "m1/new$i"
		ls m2 "m2/new$i" >/dev/null
		: >"m2/new$i/file"
		[ "$(ls "m1/new$i")" = file ]
	done
	python3 "$helpers/mount/programs/posix.py" "$work/m1/posix"
	unmount "$work/m1"
	unmount "$work/m2"
	daos container destroy tank both
}

delegs_slow_rival() { # a create that loses to a slow mount gets the error of the winner's file, not ESTALE
	local first slow pauses i turn=0 rc=0
	mount_as m1 tank home --write-behind=all --multi-user
	first=$pid
	mount_as m2 tank home --write-behind=all --multi-user
	while [ ! -e enough ] && slow=$((++turn % 3 == 0 ? first : pid)) && kill -STOP "$slow"; do
		sleep 0.25
		kill -CONT "$slow"
		sleep 0.04
	done &
	pauses=$!
	for i in 1 2 3 4; do
		mkdir "m1/rival$i" && python3 "$helpers/mount/programs/consistency.py" "$work/m1/rival$i" "$work/m2/rival$i" \
			create_respects_the_{winner,acl} || rc=1
	done
	touch enough
	wait "$pauses"
	unmount "$work/m1"
	unmount "$work/m2"
	[ "$rc" = 0 ]
}

delegs_dead_reader() {
	mkdir "$mnt/read"
	echo old >"$mnt/read/file"
	mount_as frozen tank home
	for _ in $(seq 30); do cat frozen/read/file && sleep 0.1; done
	kill -STOP "$pid"
	timeout 10 sh -c "echo new >$mnt/read/file" || { kill -CONT "$pid" && false; }
	kill -CONT "$pid"
	[ "$(cat frozen/read/file)" = new ]
	unmount "$work/frozen"
}

delegs_paused_mount() { # a library that waits long for its dfuse reads the new data, and gets no error
	head -c 3000000 /dev/zero >"$mnt/paused_read"
	mount_as frozen tank home
	D_IL_NO_BYPASS=1 LD_PRELOAD=$prefix/lib64/libioil.so python3 -c 'import os, signal, subprocess, sys, time
there, dfuse = sys.argv[1], int(sys.argv[2])
fd = os.open("frozen/paused_read", os.O_RDONLY)
for _ in range(50):
    os.read(fd, 100)
waker = subprocess.Popen(f"sleep 1; printf %020000d 1 | dd of={there} conv=notrunc; sleep 14; kill -CONT {dfuse}", shell=True)
os.kill(dfuse, signal.SIGSTOP)
time.sleep(8)
assert os.read(fd, 100) == b"0" * 100
waker.wait()' "$mnt/paused_read" "$pid"
	unmount "$work/frozen"
}

delegs_changed_while_replaced() { # a call by a name that always exists never fails
	local replacer rc=0
	mkdir "$mnt/replaced"
	replace_for_ever "$mnt/replaced" &
	replacer=$!
	eventually test -e "$mnt/replaced/file"
	python3 -c 'import os, sys
for _ in range(300):
    os.chmod(sys.argv[1], 0o644)
    os.utime(sys.argv[1])
    os.truncate(sys.argv[1], 10)
    os.setxattr(sys.argv[1], "user.a", b"1")' "$mnt/replaced/file" || rc=1
	until rm -rf "$mnt/replaced" && [ ! -e "$mnt/replaced" ]; do :; done
	wait "$replacer"
	[ "$rc" = 0 ]
}

delegs_dead_remover() { # another mount frees what a killed one had removed and kept open
	local free_kib
	daos container create --type=POSIX tank left
	mount_as stays tank left
	mount_as dying tank left
	available() { df --output=avail stays | tail -n 1; }
	head -c 64M /dev/zero >dying/scratch
	exec 8<dying/scratch
	rm dying/scratch
	free_kib=$(available)
	kill -KILL "$pid"
	fusermount3 -uz dying
	exec 8<&- || true
	is_freed() { [ "$(available)" -gt $((free_kib + 32768)) ]; }
	eventually is_freed
	unmount "$work/stays"
	daos container destroy --force tank left
}

delegs_descriptor_calls() { # calls for which the kernel asks no attributes first
	mount_as m1 tank home --multi-user
	mount_as m2 tank home --multi-user
	mkdir -m 777 m1/described
	python3 -c 'import os, sys
here, there = sys.argv[1:]
for size in 1000, 200000:
    with open(f"{here}/{size}", "wb") as f:
        f.write(b"a" * size)
    fd, copy = os.open(f"{here}/{size}", os.O_RDONLY), os.open(f"{here}/copy{size}", os.O_RDWR | os.O_CREAT)
    os.read(fd, size)
    with open(f"{there}/{size}", "r+b") as f:
        f.write(b"b" * 2 * size)
    os.lseek(fd, 0, os.SEEK_SET)
    while os.copy_file_range(fd, copy, 1 << 20):
        pass
    assert os.pread(copy, 1 << 20, 0) == b"b" * 2 * size
os.fchown(fd, 1234, 1234)
os.seteuid(1234)
os.fchmod(fd, 0o600)
os.seteuid(0)
os.chown(f"{there}/{size}", 99, 99)
os.seteuid(1234)
try:
    os.fchmod(fd, 0o4777)
    sys.exit("the former owner has changed the mode")
except PermissionError:
    pass' "$work/m1/described" "$work/m2/described"
	unmount "$work/m1"
	unmount "$work/m2"
}

delegs_set_id_bit() { # the first write after another node has set the bit clears it
	local library
	need_users
	allow_users tank
	as_user daos container create --type=POSIX tank bits
	as_user start-dfuse.sh -m "$home1/here" --pool tank --cont bits
	as_user start-dfuse.sh -m "$home1/there" --pool tank --cont bits
	for library in "" "$prefix/lib64/libpil4dfs.so"; do
		as_user env -C "$home1" LD_PRELOAD="$library" python3 -c 'import os
for size, mode in (100, 0o4755), (100000, 0o2755):
    fd = os.open("here/file", os.O_WRONLY | os.O_CREAT)
    for _ in range(5):
        os.pwrite(fd, bytes(size), 0)
    os.chmod("there/file", mode)
    assert os.stat("there/file").st_mode & 0o7777 == mode
    os.pwrite(fd, bytes(size), 0)
    assert os.stat("there/file").st_mode & 0o7777 == 0o755
    os.close(fd)
    os.unlink("here/file")'
	done
	as_user fusermount3 -u "$home1/here"
	as_user fusermount3 -u "$home1/there"
}

delegs_read_only_lock() { # it brings a mapping up to date, and holds among the programs of that mount
	mount_as reader tank home --read-only
	python3 -c 'import fcntl, mmap, os, subprocess, sys
for size in 100, 100000:
    writer = os.open(f"{sys.argv[1]}/mapped{size}", os.O_WRONLY | os.O_CREAT)
    os.write(writer, bytes(size))
    fd = os.open(f"reader/mapped{size}", os.O_RDONLY)
    view = mmap.mmap(fd, size, prot=mmap.PROT_READ)
    for n, lock in enumerate([fcntl.flock, fcntl.lockf]):
        assert view[0] == n
        os.pwrite(writer, bytes([n + 1]), 0)
        lock(fd, fcntl.LOCK_SH)
        assert view[0] == n + 1
    rival = ["flock", "-n", f"reader/mapped{size}", "true"]
    assert subprocess.call(rival) == 1
    view.close()
    os.close(fd)
    assert subprocess.call(rival) == 0' "$mnt"
	unmount "$work/reader"
}

delegs_refused_write() { # it leaves no trace in times or pages, and renames and removals go on
	daos container create --type=POSIX --properties=rd_fac:1,quota:4MiB --file-oclass=EC_2P1G1 tank refusing
	mount_as refusing tank refusing
	head -c 100000 /dev/zero >refusing/file
	head -c 32768 /dev/zero >refusing/small
	mkdir refusing/{0..6}
	touch -d @5 refusing/file refusing/0/moved
	daos filesystem set-attr --path="$work/refusing/ballast" --oclass=RP_2G1 # EC aggregation would free some of the quota
	fails_with 'quota exceeded' dd if=/dev/zero of=refusing/ballast bs=64k
	fails_with 'quota exceeded' dd if=/dev/zero of=refusing/file bs=512k seek=1 count=1 conv=notrunc
	[ "$(stat -c '%s %Y' refusing/file)" = "100000 5" ]
	python3 -c 'import mmap, os
os.chdir("refusing")
for name in "small", "file":
    fd = os.open(name, os.O_RDWR)
    old = os.pread(fd, 1 << 20, 0)
    try:
        raise SystemExit(os.pwrite(fd, b"x" * 500000, 0))
    except OSError:
        assert os.pread(fd, 1 << 20, 0) == old == mmap.mmap(os.open(name, os.O_RDWR), 0)[:]
os.setxattr("0/moved", "user.a", b"1")
os.open("0/moved", os.O_RDONLY)
for n in range(200):
    os.rename(f"{n % 7}/moved", f"{(n + 1) % 7}/moved")
    if n % 2:
        os.chmod(f"{(n + 1) % 7}/moved", 0o600 + n % 64)'
	mount_as keeper tank refusing
	{
		rm refusing/small refusing/file
		cmp - <(head -c 32768 /dev/zero) <&7
		cmp - <(head -c 100000 /dev/zero) <&8
	} 7<keeper/small 8<keeper/file
	unmount "$work/keeper"
	unmount "$work/refusing"
	daos container destroy tank refusing
}

delegs_regained() { # a mount that has been idle confirms hard-linked files with less than a request for each directory
	local before i
	mkdir -p "$mnt"/packages/{1..100}
	for i in "$mnt"/packages/{1..100}/{a,b,c}; do echo old >"$i"; done
	cp -al "$mnt/packages" "$mnt/environment"
	mount_as reader tank home
	is_cheap() {
		sleep 6 # the files must be quiet for a delegation
		before=$(requests)
		cat reader/environment/{1..100}/{a,b,c} >/dev/null
		[ $(($(requests) - before)) -lt 100 ]
	}
	eventually is_cheap
	# One pair of changes comes before the delegations are regained, and one after.
	sleep 6 # the delegations lapse
	echo new >"$mnt/packages/70/a"
	rm "$mnt/environment/71/a"
	sleep 3 # the changed files become quiet again
	cat reader/environment/{1..30}/a >/dev/null
	echo new >"$mnt/packages/99/a"
	rm "$mnt/environment/98/a"
	[ "$(cat reader/environment/{70,99}/a | xargs)" = "new new" ]
	fails_with 'No such file' stat reader/environment/71/a
	fails_with 'No such file' stat reader/environment/98/a
	unmount "$work/reader"
}

delegs_delayed_holes() {
	mount_as all tank home --write-behind=all
	mkdir all/holes
	python3 -c 'import os
for name in "all/holes/open", "all/holes/closed":
    fd = os.open(name, os.O_RDWR | os.O_CREAT)
    os.pwrite(fd, b"end", 1 << 30)
    if name.endswith("closed"):
        os.close(fd)
        fd = os.open(name, os.O_RDONLY)
    assert 0 < os.fstat(fd).st_blocks * 512 <= 16 << 20
    assert os.lseek(fd, 0, os.SEEK_DATA) == 1 << 30 and os.lseek(fd, 0, os.SEEK_HOLE) == 0'
	unmount "$work/all"
}

delegs_starved_reader() { # an open of a name that always exists succeeds, however long the kernel takes between its requests
	local replacer processor hogs=() rc=0
	mkdir "$mnt/starved"
	mount_as reader tank home
	replace_for_ever "$mnt/starved" &
	replacer=$!
	eventually test -e reader/starved/file
	processor=$(python3 -c 'import os; print(min(os.sched_getaffinity(0)))')
	for _ in 1 2; do
		taskset -c "$processor" sh -c 'while :; do :; done' &
		hogs+=($!)
	done
	taskset -c "$processor" python3 -c 'import os, time
end = time.monotonic() + 20
os.nice(19)
while time.monotonic() < end:
    os.close(os.open("reader/starved/file", os.O_RDONLY))
os._exit(0)' || rc=1
	kill "${hogs[@]}"
	until rm -rf "$mnt/starved" && [ ! -e "$mnt/starved" ]; do :; done
	wait "$replacer"
	unmount "$work/reader"
	[ "$rc" = 0 ]
}

delegs_dead_writer() { # what was synced stays, a renamed file is whole, and the node that comes back is told
	local signal stored
	for signal in KILL STOP; do
		mount_as dying tank home --write-behind=all
		mkdir "dying/$signal"
		echo kept >"dying/$signal/synced"
		seq -f %9.0f 0 0 >"dying/$signal/file"
		sync "dying/$signal"
		replace_for_ever "dying/$signal" &
		eventually not grep -q ' 0$' "dying/$signal/file"
		sleep 1 # the signal meets a later replacement
		echo last >"dying/$signal/unsynced"
		kill -$signal "$pid"
		[ "$(timeout 15 cat "$mnt/$signal/synced")" = kept ] || { kill -CONT "$pid" && false; }
		cp "$mnt/$signal/file" seen
		stored=$(ls "$mnt/$signal")
		kill -CONT "$pid" || true
		[ "$(uniq seen | wc -l)" = 1 ]
		if [[ $signal = STOP && $stored != *unsynced* ]]; then
			fails_with 'Input/output error' sync "dying/$signal"
			grep "a delayed change of '/STOP/.*' is lost: this node was silent" dying.log
			daos filesystem accept-loss dying
			echo again >dying/again
			[ "$(cat "$mnt/again")" = again ]
		fi
		fusermount3 -uz dying
	done
}

delegs_open_file_is_stored() { # dfuse is killed right after a call that has to store the writes to an open file
	local call
	for call in unlock rename dsync direct; do
		mount_as dying tank home --write-behind=all
		mkdir "dying/$call"
		python3 -c 'import fcntl, os, sys
call, dfuse = sys.argv[1], int(sys.argv[2])
os.chdir(f"dying/{call}")
lock = open("lock", "w")
fcntl.flock(lock, fcntl.LOCK_EX)
home = "new" if call == "rename" else "dir"
os.mkdir(home)
fd = os.open(f"{home}/file", os.O_WRONLY | os.O_CREAT)
if call == "direct":
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
os.pwritev(fd, [b"written"], 0, os.RWF_DSYNC if call == "dsync" else 0)
if call == "unlock":
    fcntl.flock(lock, fcntl.LOCK_UN)
if call == "rename":
    os.rename("new", "dir")
    os.fsync(lock)
os.kill(dfuse, 9)
os._exit(0)' "$call" "$pid"
		fusermount3 -uz dying
		[ "$(cat "$mnt/$call/dir/file")" = written ]
	done
}

delegs_library_keeps_order() { # a write of libpil4dfs.so is not durable before a delayed file
	head -c 3000000 /dev/zero >"$mnt/progress"
	mount_as dying tank home --write-behind=all
	mkdir dying/ordered
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so python3 -c 'import os, sys
fd = os.open("dying/progress", os.O_WRONLY)
for _ in range(3):
    os.pwrite(fd, bytes(1 << 20), 1 << 20)
with open("dying/ordered/result", "w") as f:
    f.write("result")
os.pwrite(fd, b"done", 0)
os.kill(int(sys.argv[1]), 9)
os._exit(0)' "$pid"
	fusermount3 -uz dying
	[ "$(head -c 4 "$mnt/progress")" = "done" ]
	[ "$(cat "$mnt/ordered/result")" = result ]
}

delegs_loss_is_known() { # descriptors and locks stay failed, new ones work, and the mount remembers
	local mode
	for mode in on all; do
		mount_as paused tank home --write-behind=$mode
		mkdir "paused/$mode"
		python3 -c 'import errno, fcntl, os, signal, subprocess, sys
here, there, dfuse = sys.argv[1], sys.argv[2], int(sys.argv[3])
def fails(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno == errno.EIO
lock = os.open(f"{here}/lock", os.O_RDWR | os.O_CREAT)
fcntl.flock(lock, fcntl.LOCK_EX)
fd, directory = os.open(f"{here}/file", os.O_RDWR | os.O_CREAT), os.open(here, os.O_RDONLY)
os.fsync(directory)
os.write(fd, b"lost")
os.kill(dfuse, signal.SIGSTOP)
try:
    assert os.stat(f"{there}/file").st_size == 0
finally:
    os.kill(dfuse, signal.SIGCONT)
assert fails(os.write, lock, b"x") and fails(os.write, fd, b"x") and fails(os.fsync, fd) and fails(os.fsync, fd)
assert here.endswith("on") or (fails(os.fsync, directory) and fails(os.fsync, directory))
fcntl.flock(os.open(f"{there}/lock", os.O_RDWR), fcntl.LOCK_EX)
assert fails(os.close, fd)
os.close(lock)
assert b"Losses: 1" in subprocess.check_output(["daos", "filesystem", "query", here])
if here.endswith("all"):
    subprocess.check_call(["daos", "filesystem", "accept-loss", here])
fd = os.open(f"{here}/file", os.O_RDWR)
os.write(fd, b"new")
os.fsync(fd)
os.close(fd)
os.fsync(os.open(here, os.O_RDONLY))
assert open(f"{there}/file").read() == "new"' "paused/$mode" "$mnt/$mode" "$pid"
		grep "a delayed change of '/$mode/file' is lost" paused.log
		unmount "$work/paused"
	done
}

delegs_full_pool() { # the call gets the error, and nothing is lost
	local i
	dmg pool create --ranks=0 --scm-size=32MiB --nvme-size=64MiB small
	daos container create --type=POSIX small home
	mount_as small small home --write-behind=all
	head -c 500000 /dev/urandom >piece
	mkdir small/first small/more
	cp piece small/first
	sync small/first
	for i in $(seq 200); do cp piece "small/more/$i" 2>said || break; done
	grep 'No space left' said
	sync small
	not grep 'is lost' small.log
	cmp piece "small/more/$((i - 1))"
	sync small/first
	cmp piece small/first/piece
	rm -r small/more
	sync small
	unmount "$work/small"
	dmg pool destroy --recursive small
}

delegs_renames_when_full() { # the data of small files moves although its tier is full
	dmg pool create --ranks=0 --scm-size=64MiB --nvme-size=64MiB filled
	daos container create --type=POSIX filled home
	mount_as filled filled home
	head -c 30000 /dev/urandom | tee first >filled/first
	head -c 30000 /dev/urandom | tee second >filled/second
	fails_with 'No space left' dd if=/dev/zero of=filled/ballast bs=1M
	fails_with 'No space left' dd if=/dev/zero of=filled/rest bs=16k
	exec 7<filled/second
	mv filled/first filled/second
	cmp - second <&7
	exec 7<&-
	cmp first filled/second
	unmount "$work/filled"
	dmg pool destroy --recursive filled
}

delegs_removals_when_full() { # also right after a start, when the target takes every file for open
	local i=0
	dmg pool create --ranks=0 --scm-size=8MiB --nvme-size=0 packed
	daos container create --type=POSIX packed home
	mount_as packed packed home --write-behind=off
	while printf '%3000d' 0 >"packed/$i"; do i=$((i + 1)); done
	[ $i -gt 500 ]
	dmg system stop
	dmg system start
	find packed -type f -delete
	[ -z "$(ls packed)" ]
	eventually dd if=/dev/zero of=packed/again bs=100k count=1
	unmount "$work/packed"
	dmg pool destroy --recursive packed
}

delegs_removals_beside_silent_mount() { # in a full pool they cannot succeed, so only the first one waits
	local i=0 rc=0 holder
	dmg pool create --ranks=0 --scm-size=16MiB --nvme-size=0 crammed
	daos container create --type=POSIX crammed home
	D_LOG_FILE=$work/reasons mount_as crammed crammed home --write-behind=off
	mount_as silent crammed home --write-behind=off
	echo text >crammed/held
	mkdir crammed/dir
	python3 -c 'import os, time
f = open("silent/held"); os.mkdir("holding")
while not os.path.exists("resumed"): time.sleep(0.2)
assert f.read() == "text\n"' &
	holder=$!
	eventually test -e holding
	while printf '%3000d' 0 >"crammed/dir/$i"; do i=$((i + 1)); done
	kill -STOP "$pid"
	dmg system stop
	dmg system start
	timeout 200 find crammed/dir -type f -delete 2>refused || rc=$?
	kill -CONT "$pid"
	[ $rc = 1 ]
	[ "$(grep -c 'No space left' refused)" -gt 100 ]
	grep 'too full to remove' reasons
	eventually find crammed/dir -type f -delete
	touch resumed
	wait $holder
	unmount "$work/silent"
	unmount "$work/crammed"
	dmg pool destroy --recursive crammed
}

delegs_rollback() { # neither a cache nor a delayed change outlasts it
	daos container create --type=POSIX tank rolled
	mount_as rolled tank rolled --write-behind=all
	mkdir rolled/dir
	echo old >rolled/dir/file
	sync rolled
	daos container create-snap tank rolled --snap=before
	echo new >rolled/dir/file
	echo new >rolled/dir/other
	omits 'waits for' daos container rollback tank rolled --snap=before --force # the delegations run out first
	not cat rolled/dir/file
	unmount "$work/rolled"
	mount_as rolled tank rolled --write-behind=all
	[ "$(cat rolled/dir/file)" = old ]
	[ "$(ls rolled/dir)" = file ]
	unmount "$work/rolled"
	daos container destroy tank rolled
}

delegs_server_restart() { # the engines lose their tables while changes are delayed, and nothing is lost
	local copier
	mount_as steady tank home --write-behind=all
	(for i in 1 2 3 4 5 6; do cp -r "$small_tree" "steady/copy$i" && sleep 0.3; done) &
	copier=$!
	eventually test -d steady/copy2
	signal_engines KILL
	wait "$copier"
	for i in 1 2 3 4 5 6; do diff -r --no-dereference "$small_tree" "$mnt/copy$i"; done
	sync steady
	unmount "$work/steady"
}

delegs_removed_directory() { # its descriptor still takes attributes
	mount_as remover tank home
	python3 -c 'import os, sys
for remover in sys.argv[1:]:
    os.mkdir(sys.argv[1] + "/brief")
    fd = os.open(sys.argv[1] + "/brief", os.O_RDONLY)
    os.rmdir(remover + "/brief")
    os.fchown(fd, -1, 1917)
    os.fchmod(fd, 0o711)
    os.utime(fd, (5, 7))
    st = os.fstat(fd)
    assert (st.st_gid, st.st_mode & 0o777, st.st_mtime, st.st_nlink) == (1917, 0o711, 7, 0), st' "$mnt" remover
}

delegs_time_of_delayed_names() { # they follow a direct change, whose time the target remembers
	mount_as delayer tank home --write-behind=all
	mkdir delayer/{mixed,moved}
	mv delayer/moved delayer/mixed/
	touch delayer/mixed/{1..20}
	[ "$(stat -c %y delayer/mixed)" = "$(stat -c %y "$mnt/mixed")" ]
}

delegs_time_set_after_write() { # the library's stat shows a time that the mount has set, and not that of its own earlier write
	daos container create --type=POSIX --properties=rd_fac:1 tank dated
	mount_as creator tank dated
	mount_as dater tank dated
	{
		head -c 32769 /dev/zero
		D_IL_NO_BYPASS=1 LD_PRELOAD=$prefix/lib64/libpil4dfs.so python3 -c 'import os
reader, writer = os.open("dater/file", os.O_RDONLY), os.open("dater/file", os.O_RDWR)
os.write(writer, b"data")
os.utime(reader, (3542, 3542))
assert os.lstat("dater/file").st_mtime == 3542'
	} >creator/file
}

delegs_size_at_close() {
	daos container create --type=POSIX --properties=rd_fac:0 --file-oclass=SX tank closing
	mount_as closing tank closing --write-behind=all
	engines | xargs python3 "$helpers/mount/programs/watched_close.py" "$work/closing"
	unmount "$work/closing"
}

# shellcheck shell=bash
# Features of local file systems that few programs use.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests rare_calls unnamed_files protected_files protection_in_tools
full_tests protection_in_full_pool linked_environment linked_files_change linked_files_elsewhere waiting_mount unnamed_file_of_dead_node

pil4dfs=$prefix/lib64/libpil4dfs.so
no_mount() { D_IL_POOL=tank D_IL_CONTAINER=home D_IL_MOUNT_POINT=$work/nowhere LD_PRELOAD=$pil4dfs "$@"; }
preloaded() { LD_PRELOAD=$pil4dfs "$@"; }

setup() {
	qs --ranks 3 --size 1GiB --no-copy
	start-dfuse.sh -m "$work/other" --pool tank --cont home --multi-user
}

rare_calls() {
	LD_PRELOAD=$pil4dfs python3 - "$mnt/sized" <<-'END'
		import ctypes, errno, os, sys
		libc, answer = ctypes.CDLL(None, use_errno=True), (ctypes.c_uint64 * 32)()
		assert libc.utimes(None, None) == -1 and ctypes.get_errno() == errno.EFAULT
		fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
		for size, (flags, mask) in enumerate([(0, 0), (0x4000, 0x200)] * 2, 1):  # AT_STATX_DONT_SYNC, STATX_SIZE
		    os.write(fd, bytes(2 << 20))
		    assert libc.statx(fd, b"", 0x1000 | flags, mask, answer) == 0 and answer[5] == size << 21
		seen = os.fstat(fd).st_mtime_ns
		os.close(fd)
		assert os.stat(sys.argv[1]).st_mtime_ns == seen
	END
	need_users
	chmod 755 "$mnt"
	for change in 'fallocate -l 9' 'truncate -s 9' 'tee -a'; do
		install -m 2666 /dev/null "$work/other/marked"
		# shellcheck disable=SC2086
		echo x | as_user $change "$work/other/marked"
		[ "$(stat -c %a "$mnt/marked")" = 666 ]
	done
}

waiting_mount() { # one of the ranks has the superblock
	no_rebuilds
	daos container create --type=POSIX --oclass=S1 --dir-oclass=S1 --properties=rd_fac:0 tank frail
	for rank in 0 1 2; do
		dmg system stop --force --ranks=$rank
		mkdir "waits$rank"
		timeout 10 dfuse -f -m "waits$rank" --pool tank --cont frail 2>>said || true
		dmg system start --ranks=$rank
		whole tank
		if command grep -q waits said; then break; fi
	done
	grep "stopped or unreachable ranks: $rank; .daos health check" said
}

fetches() { metric daos_engine_requests_total 'op=obj_(fetch|multi_get)[,)]'; }
fetched() { # COMMAND...: sets n to the requests that have read objects meanwhile
	local before
	sleep 2.2 # for the metrics
	before=$(fetches)
	"$@"
	sleep 2.2
	n=$(($(fetches) - before))
}

linked_environment() { # as conda and uv make it
	local i n copied
	all_read() { cat "$1"/* | cmp - all; }
	mkdir "$mnt/cache"
	for i in {10..69}; do head -c 3000 /dev/urandom | tee "$mnt/cache/$i" >>all; done
	cp -r "$mnt/cache" "$mnt/copied"
	cp -al "$mnt/cache" "$mnt/linked"
	sleep 3 # the write delegations end
	fetched ls -l "$work"/other/copied
	copied=$n
	[ "$copied" -gt 0 ]
	fetched ls -l "$work"/other/linked
	[ "$n" -le $((copied + 6)) ] # a request for each target, not for each file
	fetched ls -l "$work"/other/linked
	[ "$n" -le "$copied" ]
	fetched all_read "$work"/other/linked
	[ "$n" -le 6 ]
	fetched cp -al "$mnt/cache" "$mnt/second"
	[ "$n" -le 90 ] # a link reads only its directory's entry
	fetched rm -r "$mnt/second"
	[ "$n" -le 20 ]
	[ "$(stat -c %h "$work"/other/linked/* | sort -u)" = 2 ]
}

linked_files_change() { # through other names on another node, right after a listing
	cat >change.py <<-'END'
		import concurrent.futures, os, sys, time
		here, there = sys.argv[1:]
		sizes = dict(enumerate([0, 1, 3000, 32768, 32768, 32768, 32768, 1 << 20] * 4))
		def state(top):
		    found = {entry.name: entry.stat() for entry in os.scandir(top)}
		    return {name: (st.st_ino, st.st_mode, st.st_nlink, st.st_size, st.st_mtime_ns) for name, st in found.items()}
		def write(path, data, mode="wb"):
		    with open(path, mode) as file:
		        file.write(data)
		changes = [lambda path: write(path, os.urandom(os.stat(path).st_size), "r+b"), lambda path: write(path, b"more", "ab"),
		           lambda path: os.chmod(path, 0o600), lambda path: os.truncate(path, 7), lambda path: os.utime(path, (1, 1)),
		           lambda path: os.link(path, f"{here}/extra/{os.path.basename(path)}"),
		           lambda path: os.unlink(f"{here}/third/{os.path.basename(path)}")]
		for folder in "store", "env", "third", "extra":
		    os.makedirs(f"{here}/{folder}")
		for name, size in sizes.items():
		    write(f"{here}/store/{name}", os.urandom(size))
		    os.link(f"{here}/store/{name}", f"{here}/env/{name}")
		    os.link(f"{here}/store/{name}", f"{here}/third/{name}")
		time.sleep(6)  # the write delegations end, so the listing is cached
		for name in sizes:
		    before = state(f"{there}/env")
		    changes[name % len(changes)](f"{here}/store/{name}")
		    st = os.stat(f"{here}/store/{name}")
		    before[str(name)] = (st.st_ino, st.st_mode, st.st_nlink, st.st_size, st.st_mtime_ns)
		    assert state(f"{there}/env") == before, name
		    assert open(f"{there}/env/{name}", "rb").read() == open(f"{here}/store/{name}", "rb").read(), name
		# Both nodes add and remove names at once, so each often remembers an outdated count.
		def churn(top, node):
		    for i in range(200):
		        os.link(f"{top}/store/0", f"{top}/{node}/new{i}")
		        if i % 2:
		            os.unlink(f"{top}/{node}/new{i}")
		nlink = os.stat(f"{here}/store/0").st_nlink
		with concurrent.futures.ThreadPoolExecutor() as pool:
		    list(pool.map(churn, (here, there), ("third", "extra")))
		assert os.stat(f"{here}/store/0").st_nlink == os.stat(f"{there}/env/0").st_nlink == nlink + 200
	END
	python3 change.py "$mnt/shared" "$work/other/shared"
}

linked_files_elsewhere() { # with another checksum, in a snapshot, and without a rank
	local i
	seen() { # SUBDIRECTORY: on a new mount, it has the files as they were made
		start-dfuse.sh -m "$work/fresh" --pool tank --cont summed
		find "$work/fresh/$1" -type f -printf '%f %s %n\n' | sort | cmp - listed
		cat "$work/fresh/$1"/* | cmp - whole
		unmount "$work/fresh"
	}
	daos container create --type=POSIX --properties=cksum:sha256 tank summed
	start-dfuse.sh -m "$work/summed" --pool tank --cont summed
	mkdir "$work/summed/cache"
	for i in {10..49}; do
		head -c $((i * 900)) /dev/urandom | tee "$work/summed/cache/$i" >>whole
		echo "$i $((i * 900)) 2" >>listed
	done
	cp -al "$work/summed/cache" "$work/summed/env"
	daos container create-snap --snap=made tank summed
	no_rebuilds
	dmg system stop --force --ranks=2
	seen env
	dmg system start --ranks=2
	whole tank
	truncate -s 1 "$work"/summed/cache/*
	seen env/.snapshots/made
	unmount "$work/summed"
}

unnamed_files() {
	cat >publish.py <<-'END'
		import os, sys
		here, there = sys.argv[1:]
		os.mkdir(here)
		folder = os.open(here, os.O_RDONLY)
		for size in 0, 9, 3 << 20:
		    data, name = os.urandom(size), str(size)
		    for flags in os.O_EXCL, 0:
		        fd = os.open(here, os.O_TMPFILE | os.O_RDWR | flags, 0o640)
		        assert os.write(fd, data) == size and os.fstat(fd).st_nlink == 0 and name not in os.listdir(there)
		        try:
		            os.link(f"/proc/self/fd/{fd}", name, dst_dir_fd=folder, follow_symlinks=True)
		            assert flags == 0
		        except FileNotFoundError:
		            assert flags != 0
		        assert os.write(fd, b"end") == 3 and os.pread(fd, size + 9, 0) == data + b"end"
		        os.close(fd)
		    st = os.stat(f"{there}/{name}")
		    assert (st.st_nlink, st.st_mode) == (1, 0o100640) and open(f"{there}/{name}", "rb").read() == data + b"end"
	END
	python3 publish.py "$mnt/plain" "$work/other/plain"
	preloaded python3 publish.py "$mnt/preloaded" "$work/other/preloaded"
	no_mount python3 publish.py "$work/nowhere/direct" "$work/other/direct"
}

unnamed_file_of_dead_node() {
	local free pid
	free_mib() { df -m --output=avail "$mnt" | tail -n 1; }
	is_back() { [ "$(free_mib)" -gt $((free - 16)) ]; }
	free=$(free_mib)
	mkdir dying
	dfuse -f -m dying --pool tank --cont home &
	pid=$!
	eventually mountpoint dying
	python3 -c 'import os, sys
fd = os.open("dying", os.O_TMPFILE | os.O_WRONLY)
assert os.write(fd, bytes(64 << 20)) == 64 << 20
os.kill(int(sys.argv[1]), 9)' $pid
	fusermount3 -uz dying
	eventually is_back
}

protected_files() { # every front end must refuse what the local disk refuses
	local top
	cat >try.py <<-'END'
		import errno, os, sys
		def opened(path, flags):
		    fd = os.open(path, os.O_WRONLY | flags)
		    os.write(fd, b"x")
		    os.close(fd)
		for flag in "ia":
		    top = f"{sys.argv[1]}/{flag}"
		    free, folder = f"{top}/free", f"{top}/folder"
		    calls = [(os.rmdir, f"{top}/empty"), (os.rename, folder, f"{top}/moved"), (os.chmod, folder, 0o700),
		             (os.unlink, f"{folder}/old"), (os.rename, f"{folder}/old", f"{top}/moved"), (os.rename, free, f"{folder}/old")]
		    allowed = [(opened, f"{folder}/{sys.argv[2]}", os.O_CREAT), (os.mkdir, f"{folder}/{sys.argv[2]}.d")]
		    for file in (f"{top}/{name}" for name in ("small", "large", "linked")):
		        calls += [(opened, file, 0), (opened, file, os.O_TRUNC | os.O_APPEND), (os.truncate, file, 1), (os.chmod, file, 0o600),
		                  (os.chown, file, 1, 1), (os.utime, file, (1, 1)), (os.unlink, file), (os.rename, file, free), (os.rename, free, file)]
		        if sys.argv[2] != "no_mount":
		            calls += [(os.link, file, f"{top}/moved"), (os.setxattr, file, "user.x", b"x")]
		        by_descriptor = f"/proc/self/fd/{os.open(file, os.O_RDONLY)}"
		        calls += [(opened, by_descriptor, 0), (opened, by_descriptor, os.O_TRUNC | os.O_APPEND)]
		        allowed += [(opened, file, os.O_APPEND), (opened, by_descriptor, os.O_APPEND), (os.utime, file)]
		        assert open(by_descriptor, "rb").read() == open(file, "rb").read()
		        if flag == "a":
		            data, fd = open(file, "rb").read(), os.open(file, os.O_WRONLY | os.O_APPEND)
		            try:
		                os.pwritev(fd, [b"y"], 0, 0x20)
		                sys.exit("a write with RWF_NOAPPEND was accepted")
		            except OSError as error:
		                assert error.errno in (errno.EPERM, errno.EOPNOTSUPP)
		            os.close(fd)
		            assert open(file, "rb").read() == data
		        assert open(file, "rb").read(1)
		    for call, *args in calls + allowed:
		        try:
		            got = call(*args)
		        except OSError as error:
		            got = error.errno
		        assert got == (None if flag == "a" and (call, *args) in allowed else errno.EPERM), (call, args, got)
		    opened(f"{folder}/old", os.O_CREAT)
	END
	for flag in i a; do
		top=$mnt/$flag
		mkdir -p "$top/folder" "$top/empty"
		echo data | tee "$top"/{small,linked,free,folder/old}
		head -c 1M /dev/urandom >"$top/large"
		ln "$top/linked" "$top/twin"
		ls -lR "$work/other/$flag"
		chattr "+$flag" "$top"/{small,large,twin,folder,empty}
		lsattr "$work/other/$flag/linked" | grep -- "^-*$flag-* "
	done
	python3 try.py "$work/other" plain
	preloaded python3 try.py "$work/other" preloaded
	no_mount python3 try.py "$work/nowhere" no_mount
	fails_with 'not supported' no_mount chattr -i "$work/nowhere/i/small"
	fails_with 'not supported' chattr +d "$mnt/i/free"
	if [ -d "$home1" ]; then
		chown "$user1" "$mnt/i/free"
		fails_with 'not permitted' as_user chattr +i "$work/other/i/free"
	fi
	chattr -R -ia "$work"/other/{i,a}
	rm -r "$mnt"/{i,a}
}

protection_in_tools() {
	mkdir "$mnt/raw"
	head -c 1M /dev/urandom | tee "$mnt"/raw/{kept,purged} >/dev/null
	chattr +i "$mnt/raw/kept"
	says "kept' is skipped" daos filesystem find daos://tank/home/raw -type f -delete
	[ "$(ls "$mnt/raw")" = kept ]
	{ daos filesystem migrate --oclass=RP_3G1 daos://tank/home/raw 2>&1 || true; } | grep 'skipped: it is immutable'
	daos filesystem copy --src daos://tank/home/raw --dst daos://tank/home/copy
	rm -r "$mnt/copy"
	daos container clone --src daos://tank/home --dst daos://tank/clone
	says "kept' is skipped" daos filesystem find daos://tank/clone/raw -type f -delete
	daos container destroy tank clone

	echo old >"$mnt/raw/changed"
	daos container create-snap tank home --snap=raw
	chattr +i "$mnt/raw"
	daos filesystem restore --snap=raw -p "$mnt/raw"
	chattr -i "$mnt/raw"
	echo newer >"$mnt/raw/changed"
	daos filesystem restore --snap=raw -p "$mnt/raw"
	[ "$(cat "$mnt/raw/changed")" = old ]
	chmod 600 "$mnt/raw/changed"
	chattr +i "$mnt/raw/changed"
	fails_with 'is immutable or append-only' daos filesystem restore --snap=raw -p "$mnt/raw"
	daos container destroy-snap tank home --snap=raw
	chattr -i "$mnt"/raw/{kept,changed}

	mkdir "$mnt/archive"
	chattr +a "$mnt/archive"
	for way in daos://tank/home "$mnt"; do
		fails_with append-only daos filesystem copy --src "$mnt/raw/kept" --dst "$way/archive"
		fails_with append-only daos filesystem copy --src "$mnt/raw" --dst "$way/archive/new"
	done
	[ -z "$(ls -A "$mnt/archive")" ]
	chattr -a "$mnt/archive"
}

protection_in_full_pool() {
	local i=0
	dmg pool create --ranks=0 --scm-size=8MiB --nvme-size=0 packed
	daos container create --type=POSIX packed home
	start-dfuse.sh -m "$work/packed" --pool packed --cont home --write-behind=off
	mkdir "$work"/packed/{raw,fill}
	printf '%3000d' 0 | tee "$work"/packed/raw/{fixed,log,linked} >/dev/null
	ln "$work"/packed/raw/{linked,twin}
	chattr +a "$work/packed/raw/log"
	chattr +i "$work"/packed/raw{/fixed,/linked,}
	while printf '%3000d' 0 >"$work/packed/fill/$i"; do i=$((i + 1)); done
	daos container create-snap packed home # it keeps the old inodes, so new ones fill the last holes
	fails_with 'No space left' chattr +i "$work"/packed/fill/*
	chattr -R -ia "$work/packed/raw"
	rm -r "$work/packed/raw"
	unmount "$work/packed"
	dmg pool destroy --recursive packed
}

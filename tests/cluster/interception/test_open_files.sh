# shellcheck shell=bash
# What other nodes and other calls see of a file that a library has open.
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

full_tests library_writes_move_the_time lazy_descriptor_opens_as_stream

setup() {
	qs --ranks 3 --size 2GiB --no-copy
	eventually has_replicas 3
	mkdir -p "$work/other"
	dfuse -m "$work/other" --pool tank --cont home
}

# Each of these calls makes the mount store the file's time, while the file stays open.
library_writes_move_the_time() {
	local library name
	for library in libioil.so libpil4dfs.so; do
		name=$(mktemp -d "$mnt/XXXXXX")
		LD_PRELOAD=$prefix/lib64/$library python3 - "$name" "$work/other/${name##*/}" <<-'END'
			import fcntl, os, subprocess, sys, time
			here, there = sys.argv[1:]
			block = os.urandom(1 << 20)
			calls = {
			    "set-time": lambda fd: os.utime(fd, (1000, 1000)),
			    "truncate": lambda fd: os.ftruncate(fd, 2 * len(block)),
			    "close-a-copy": lambda fd: os.close(os.dup(fd)),
			    "run-a-child": lambda fd: subprocess.run("true"),
			    "unlock": lambda fd: (fcntl.flock(fd, fcntl.LOCK_EX), fcntl.flock(fd, fcntl.LOCK_UN)),
			}
			stale = []
			for name, call in calls.items():
			    fd = os.open(f"{here}/{name}", os.O_RDWR | os.O_CREAT, 0o644)
			    for i in range(3):
			        os.pwrite(fd, block, i * len(block))
			    call(fd)
			    before = os.stat(f"{there}/{name}").st_mtime_ns
			    time.sleep(0.05)
			    os.pwrite(fd, block, 0)
			    if os.stat(f"{there}/{name}").st_mtime_ns <= before:
			        stale.append(name)
			    os.close(fd)
			assert not stale, f"a write has left the time unchanged after {stale}"
		END
	done
	daos filesystem get-attr --path "$name/set-time" | grep 'Object Class = EC_'
}

# The first files of a directory get real descriptors.
lazy_descriptor_opens_as_stream() {
	LD_PRELOAD=$prefix/lib64/libpil4dfs.so D_IL_LAZY_OPEN=1 python3 - "$(mktemp -d "$mnt/XXXXXX")" <<-'END'
		import ctypes, os, sys
		descriptors = os.open("/proc/self/fd", os.O_RDONLY)
		for i in range(1000):
		    fd = os.open(f"{sys.argv[1]}/{i}", os.O_CREAT | os.O_RDWR, 0o644)
		    os.write(fd, b"a")
		    if "lazy descriptor" in os.readlink(str(fd), dir_fd=descriptors):
		        break
		    os.close(fd)
		else:
		    sys.exit("no descriptor is lazy")
		libc = ctypes.CDLL(None)
		libc.fopen.restype = ctypes.c_void_p
		stream = libc.fopen(b"/dev/fd/%d" % fd, b"r")
		assert stream and libc.fgetc(ctypes.c_void_p(stream)) == ord("a")
	END
}

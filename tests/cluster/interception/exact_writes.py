"""What the libraries do that the mount cannot. Usage: CASE HERE THERE, where the directories are on two mounts of one container."""
import ctypes
import mmap
import os
import subprocess
import sys

RWF_NOAPPEND = 0x20
case, here, there = sys.argv[1:]


def appended(name, flags, write, record_bytes, record_nr=6):
    """Two nodes append at once. Each record must be whole, and at the position that its writer was told."""
    children = []
    for directory, letters in ((here, b"abcdefghijklmnopqrstuvwxyz"), (there, b"ABCDEFGHIJKLMNOPQRSTUVWXYZ")):
        if pid := os.fork():
            children.append(pid)
            continue
        fd = os.open(f"{directory}/{name}", flags | os.O_CREAT, 0o644)
        reader = os.open(f"{directory}/{name}", os.O_RDONLY)
        for letter in letters[:record_nr]:
            record = bytes([letter]) * record_bytes
            assert write(fd, record) == record_bytes
            assert os.pread(reader, record_bytes, os.lseek(fd, 0, os.SEEK_CUR) - record_bytes) == record
        os._exit(0)
    assert not any([os.waitpid(pid, 0)[1] for pid in children]), name
    for directory in (here, there):
        with open(f"{directory}/{name}", "rb") as file:
            records = list(iter(lambda: file.read(record_bytes), b""))
        assert len({record[0] for record in records if record == record[:1] * record_bytes}) == len(records) == 2 * record_nr, name


def appends():
    appended("large", os.O_WRONLY | os.O_APPEND, os.write, (3 << 20) + 17)
    appended("both", os.O_RDWR | os.O_APPEND, os.write, (1 << 20) + 1)
    appended("vector", os.O_WRONLY | os.O_APPEND, lambda fd, data: os.writev(fd, [data[:10]] * 600), 6000, 20)
    appended("flag", os.O_WRONLY, lambda fd, data: os.pwritev(fd, [data], -1, os.RWF_APPEND), 100, 20)

    fd = os.open(f"{here}/noappend", os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o644)
    os.write(fd, b"0123456789")
    assert os.pwritev(fd, [b"xy"], 2, RWF_NOAPPEND) == 2 and os.lseek(fd, 0, os.SEEK_CUR) == 10
    os.lseek(fd, 6, os.SEEK_SET)
    assert os.pwritev(fd, [b"z"], -1, RWF_NOAPPEND) == 1 and os.lseek(fd, 0, os.SEEK_CUR) == 7
    os.write(fd, b"!")
    assert os.pread(fd, 99, 0) == open(f"{there}/noappend", "rb").read() == b"01xy45z789!"


def beside_kernel_appends():
    """A process without a library appends on the same node. The kernel divides its records."""
    size, record_nr = (3 << 20) + 1, 12
    program = f"""import os, sys
fd, record = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT), sys.argv[2].encode() * {size}
print(flush=True); sys.stdin.read()
for _ in range({record_nr}): os.write(fd, record)"""
    jobs = [subprocess.Popen([sys.executable, "-c", program, f"{here}/mixed", letter], env=os.environ | environment,
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            for letter, environment in (("a", {}), ("b", {}), ("k", {"LD_PRELOAD": ""}))]
    for job in jobs:
        job.stdout.readline()
    for job in jobs:
        job.stdin.close()
    assert not any([job.wait() for job in jobs])
    with open(f"{there}/mixed", "rb") as file:
        whole = [record == record[:1] * size for record in iter(lambda: file.read(size), b"")]
    assert whole == [True] * record_nr * len(jobs), whole


def append_without_room():
    """The result of a write that does not fit is what it has stored."""
    fd, data = os.open(f"{here}/full", os.O_WRONLY | os.O_APPEND | os.O_CREAT), b"x" * (50 << 20)
    assert 0 < os.writev(fd, [data] * 4) == os.lseek(fd, 0, os.SEEK_CUR) == os.stat(f"{there}/full").st_size < 4 * len(data)
    os.close(fd)
    os.unlink(f"{there}/full")


def mapping():
    """The other node keeps changing the mapped file, so dfuse drops its pages during the reads."""
    size = 8 << 20
    with open(f"{here}/mapped", "wb") as file:
        file.write(bytes(size + 4096))
    fd = os.open(f"{here}/mapped", os.O_RDWR)
    view = mmap.mmap(fd, size)
    other = subprocess.Popen([sys.executable, "-c", "import os, sys\nwhile True:\n"
                              f" fd = os.open(sys.argv[1], os.O_WRONLY); os.pwrite(fd, b'x', {size}); os.close(fd)\n"
                              " open(sys.argv[2], 'rb').close()", f"{there}/mapped", f"{here}/mapped"], env={})
    try:
        for value in range(1, 9):
            with open(f"{there}/source", "wb") as file:
                file.write(bytes([value]) * size)
            source = os.open(f"{there}/source", os.O_RDONLY | os.O_DIRECT)
            kernel_user = os.open(f"{there}/source", os.O_WRONLY | os.O_APPEND)  # so the mount serves the read
            assert os.readv(source, [view]) == size == os.lseek(source, 0, os.SEEK_CUR)
            view.flush()
            assert open(f"{there}/mapped", "rb").read(size).count(value) == size, value
            os.close(source)
            os.close(kernel_user)
    finally:
        other.kill()


def children():
    """With lazy descriptors, which begin after 64 calls."""
    libc = ctypes.CDLL(None)
    libc.popen.restype = ctypes.c_void_p
    descriptors = os.open("/proc/self/fd", os.O_PATH)

    ways = [lambda fd: subprocess.run(["echo", "hello"], stdout=fd, check=True),
            lambda fd: os.system(f"bash -c 'echo hello >&{fd}'"),
            lambda fd: libc.pclose(ctypes.c_void_p(libc.popen(f"bash -c 'echo hello >&{fd}'".encode(), b"r")))]
    for n in range(100):
        fd = libc.open(f"{here}/out{n}".encode(), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)  # a child inherits it
        if n >= 91:
            assert "lazy descriptor" in os.readlink(str(fd), dir_fd=descriptors), "the descriptor is not lazy"
            ways[n % 3](fd)
        os.close(fd)
    assert [open(f"{there}/out{n}").read() for n in range(91, 100)] == ["hello\n"] * 9


globals()[case]()

"""failed_writes.py pointer|quota SETTING THAT-MOUNT ANOTHER-MOUNT: a failed write keeps the size that another node has given the file.

The kernel follows such a write with a truncation to its own size. A program's ftruncate() to that size still has to work.
"""
import ctypes
import errno
import fcntl
import itertools
import mmap
import os
import platform
import struct
import subprocess
import sys
import time

BLOCK, BAD_ADDRESS, AIO_WRITE = 1 << 16, 4096, 1
IO_SETUP, IO_SUBMIT, IO_GETEVENTS = {"x86_64": (206, 209, 208), "aarch64": (0, 2, 4)}[platform.machine()]
libc = ctypes.CDLL(None, use_errno=True)
failure, setting, *mounts = sys.argv[1:]
here, there = (f"{mount}/{failure}.{os.getpid()}" for mount in mounts)
block, context = mmap.mmap(-1, BLOCK), ctypes.c_ulong()
block[:] = b"a" * BLOCK
address = ctypes.addressof(ctypes.c_char.from_buffer(block))
assert libc.syscall(IO_SETUP, 1, ctypes.byref(context)) == 0


def write_at_once(fd: int, source: int, offset: int) -> int:
    """Returns the error, or 0."""
    return 0 if libc.pwrite(fd, ctypes.c_void_p(source), ctypes.c_size_t(BLOCK), ctypes.c_long(offset)) == BLOCK else ctypes.get_errno()


def write_with_aio(fd: int, source: int, offset: int) -> int:
    request = ctypes.create_string_buffer(struct.pack("=QIIHhIQQqQII", 0, 0, 0, AIO_WRITE, 0, fd, source, BLOCK, offset, 0, 0, 0))
    event = (ctypes.c_int64 * 4)()
    assert libc.syscall(IO_SUBMIT, context, ctypes.c_long(1), ctypes.byref(ctypes.c_void_p(ctypes.addressof(request)))) == 1
    assert libc.syscall(IO_GETEVENTS, context, ctypes.c_long(1), ctypes.c_long(1), event, None) == 1
    return max(-event[2], 0)


def quota(size: str) -> None:
    subprocess.run(["daos", "container", "set-prop", "tank", "home", "quota:" + size], check=True, stdout=subprocess.DEVNULL)


def outdated(name: str, flags: int, size: int) -> int:
    """Returns a descriptor whose kernel knows two blocks, of a file to which the other mount has since given that size."""
    with open(there + name, "wb") as file:
        file.write(b"a" * BLOCK)
    fd = os.open(here + name, flags)
    assert write_at_once(fd, address, BLOCK) == 0
    with open(there + name, "r+b") as file:
        file.write(b"b" * size)
        file.truncate()
    return fd


def stored(name: str) -> bytes:
    with open(there + name, "rb") as file:
        return file.read()


def await_refusal() -> None:
    give_up_at = time.monotonic() + 60
    while write_at_once(probe, address, os.fstat(probe).st_size) != errno.EDQUOT:
        assert time.monotonic() < give_up_at
        time.sleep(0.2)


MODES = [os.O_RDWR | os.O_DIRECT, os.O_WRONLY | os.O_DIRECT, os.O_WRONLY, os.O_WRONLY | os.O_TRUNC, os.O_RDWR]
# Without a trace or a request, nothing shows that a write has failed, and the file may get its former length back.
SIZES = [8 * BLOCK] + [BLOCK] * (failure == "quota" or setting == "traced")
cases = [(f".{n}", flags, write, size)
         for n, (flags, write, size) in enumerate(itertools.product(MODES, [write_at_once, write_with_aio], SIZES))]
fds = [outdated(name, flags, size) for name, flags, _, size in cases]
probe = os.open(here, os.O_WRONLY | os.O_CREAT)
if failure == "quota":
    quota("1KiB")
    await_refusal()
try:
    for fd, (name, flags, write, size) in zip(fds, cases):
        if flags == os.O_RDWR and (failure == "quota" or setting == "traced"):
            fcntl.fcntl(fd, fcntl.F_SETFL, os.O_DIRECT)
        for _ in range(3):
            error = write(fd, *((BAD_ADDRESS, 9 * BLOCK) if failure == "pointer" else (address, 9 * BLOCK)))
            assert error == (errno.EFAULT if failure == "pointer" else errno.EDQUOT), (flags, write, error)
            assert stored(name) == b"b" * size, (flags, write, size, len(stored(name)))
finally:
    if failure == "quota":
        quota("none")

for flags, size in itertools.product(MODES, [8 * BLOCK, 2 * BLOCK, BLOCK] * (failure == "pointer")):
    fd = outdated(".wanted", flags, size)
    if setting == "traced" or flags != os.O_RDWR | os.O_DIRECT:
        assert libc.ftruncate(fd, ctypes.c_long(2 * BLOCK)) == 0, (flags, size, ctypes.get_errno())
    else:
        os.ftruncate(fd, 2 * BLOCK)  # it repeats the call after EINTR
    assert stored(".wanted") == (b"b" * size).ljust(2 * BLOCK, b"\0")[:2 * BLOCK], (flags, size)
    os.close(fd)

while failure == "quota" and write_at_once(probe, address, os.fstat(probe).st_size) != 0:
    time.sleep(0.2)

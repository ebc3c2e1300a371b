"""long_writes.py CASE FILE THE-SAME-ON-ANOTHER-MOUNT: a long write that begins inside a chunk stores what it says, and nothing more."""
import ctypes
import mmap
import os
import random
import resource
import signal
import sys
import time
from pathlib import Path

MIB, PAGE = 1 << 20, mmap.PAGESIZE
HEADER, SKEW, CALL_BYTES = b"h" * 300704, 48, 16 * MIB
libc = ctypes.CDLL(None, use_errno=True)
case, here, there = sys.argv[1:]
data = random.Random(1).randbytes(CALL_BYTES)
room = mmap.mmap(-1, SKEW + CALL_BYTES, mmap.MAP_PRIVATE)
room[SKEW:] = data
address = ctypes.addressof(ctypes.c_char.from_buffer(room))
fd = os.open(here, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
os.write(fd, HEADER)


def write() -> int:
    return max(0, libc.pwrite(fd, ctypes.c_void_p(address + SKEW), CALL_BYTES, ctypes.c_long(len(HEADER))))


def check(*counts: int) -> None:
    stored = Path(there).read_bytes()
    assert len(stored) == os.fstat(fd).st_size == len(HEADER) + sum(counts), (len(stored), counts)
    assert stored == HEADER + b"".join(data[:count] for count in counts)


def whole():
    assert write() == CALL_BYTES == os.pwrite(fd, data, len(HEADER) + CALL_BYTES)
    check(CALL_BYTES, CALL_BYTES)


def bad_pointer():
    assert libc.mprotect(ctypes.c_void_p(address + 2 * MIB + 16 * PAGE), PAGE, 0) == 0
    count = write()
    assert 0 < count < 3 * MIB
    check(count)


def size_limit():
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    resource.setrlimit(resource.RLIMIT_FSIZE, (7 * MIB // 2,) * 2)
    assert write() == 7 * MIB // 2 - len(HEADER)
    check(7 * MIB // 2 - len(HEADER))


def killed():
    """The next write through a shared descriptor follows all that the dead process has stored."""
    child = os.fork()
    if child == 0:
        os.write(fd, data * 4)
        os._exit(0)
    while os.stat(there).st_size < 2 * MIB:
        time.sleep(0.002)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    os.write(fd, b"end")
    stored = Path(there).read_bytes()
    assert stored == HEADER + (data * 4)[:len(stored) - len(HEADER) - 3] + b"end"


def full_pool():
    """Prints the bytes that the file has beyond the result. A part with two chunks may fail after the first."""
    global CALL_BYTES, data, address
    CALL_BYTES = 256 * MIB
    data = data * 16
    address = ctypes.cast(data, ctypes.c_void_p).value - SKEW
    count = write()
    assert 2 * MIB < count < CALL_BYTES
    stored = Path(there).read_bytes()
    assert stored[:len(HEADER) + count] == HEADER + data[:count]
    print(len(stored) - len(HEADER) - count)


globals()[case]()

"""split_calls.py CASE MOUNT OTHER-MOUNT: what may come between the parts of one system call.

The second MiB of the caller's buffer is missing until the test supplies it, so the call stands still after its first part.
"""
import contextlib
import ctypes
import fcntl
import mmap
import os
import platform
import signal
import struct
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

MIB, PAGE = 1 << 20, mmap.PAGESIZE
USERFAULTFD = {"x86_64": 323, "aarch64": 282}[platform.machine()]
UFFDIO_API, UFFDIO_REGISTER, UFFDIO_COPY, UFFD_API, MODE_MISSING = 0xC018AA3F, 0xC020AA00, 0xC028AA03, 0xAA, 1
libc = ctypes.CDLL(None, use_errno=True)
case, *mounts = sys.argv[1:]
here, there = (Path(mount, f"{case}.{os.getpid()}") for mount in mounts)


def address_of(buffer) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(buffer))


class OtherSplit(AssertionError):
    """The call has stood still at another size."""


def write_around(fd: int, first_bytes: int, between, write=libc.write) -> int:
    """Write first_bytes and a page in one call. Run between() when the former are stored, and return the call's result."""
    room, last = mmap.mmap(-1, 2 * MIB + PAGE, mmap.MAP_PRIVATE), bytearray(b"w" * PAGE)
    room[:2 * MIB] = b"w" * 2 * MIB
    faults, missing = libc.syscall(USERFAULTFD, os.O_CLOEXEC), address_of(room) + 2 * MIB
    assert faults >= 0, os.strerror(ctypes.get_errno())
    fcntl.ioctl(faults, UFFDIO_API, struct.pack("3Q", UFFD_API, 0, 0))
    fcntl.ioctl(faults, UFFDIO_REGISTER, struct.pack("4Q", missing, PAGE, MODE_MISSING, 0))
    size = there.stat().st_size
    with ThreadPoolExecutor() as pool:
        call = pool.submit(write, fd, ctypes.c_void_p(missing - first_bytes), first_bytes + PAGE)
        try:
            os.read(faults, 32)
            if there.stat().st_size != size + first_bytes:
                raise OtherSplit
            between()
        finally:
            fcntl.ioctl(faults, UFFDIO_COPY, struct.pack("5Q", missing, address_of(last), PAGE, 0, 0))
        os.close(faults)
        return call.result()


def part_bytes() -> int:
    limit = Path("/proc/sys/fs/fuse/max_pages_limit")
    return min(int(limit.read_text()) * PAGE, 2 * MIB) if limit.exists() else 256 * PAGE


@contextlib.contextmanager
def opened(flags: int, size: int):
    there.write_bytes(b"w" * size)
    fd = os.open(here, flags)
    os.lseek(fd, size, os.SEEK_SET)
    yield fd
    os.close(fd)


def truncate_and_extend():
    os.truncate(there, 0)
    os.truncate(there, 3 * MIB)


def truncations():
    """The write ends at a truncation that has removed some of it, and goes on after any other."""
    splits = [(os.O_WRONLY, 0, part_bytes()), (os.O_WRONLY, 100, part_bytes()), (os.O_WRONLY, 2 * MIB + 100, part_bytes())]
    if os.environ.get("CACHES_WRITES"):  # it stays small, leaves its entry, and has an array
        splits += [(os.O_RDWR, size - 100, 100) for size in (PAGE, 32768, 65536, MIB)]
    for flags, size, first_bytes in splits:
        for kept in {0, size // 2, size + 50}:
            with opened(flags, size) as fd:
                result = write_around(fd, first_bytes, lambda: os.truncate(there, kept))
                assert (result, there.read_bytes()) == (first_bytes, b"w" * kept), (flags, size, kept, result)
        with opened(flags, size) as fd:
            assert write_around(fd, first_bytes, truncate_and_extend) == first_bytes and not any(there.read_bytes())
        with opened(flags, size) as fd:
            result = write_around(fd, first_bytes, lambda: [os.truncate(there, size + first_bytes + more) for more in (MIB, 1)])
            assert result == first_bytes + PAGE and there.read_bytes() == b"w" * (size + result)


def truncated_after_early_bytes(kept: int) -> tuple[int, bytes, int]:
    """The first part stores the rest of its chunk too, unless dfuse has missed the moment to see the call.

    The last result is the size before the truncation.
    """
    sizes = []

    def truncate():
        sizes.append(there.stat().st_size)
        os.truncate(there, kept)

    for _ in range(20):
        with contextlib.suppress(OtherSplit), opened(os.O_WRONLY, MIB // 2) as fd:
            count = write_around(fd, 3 * MIB // 2, truncate, lambda *args: libc.pwrite(*args, ctypes.c_long(MIB // 2)))
            return count, there.read_bytes(), sizes[-1]
    raise OtherSplit


def early_bytes():
    """What a truncation removes of the second part is stored again. A short write counts all that others have seen of it."""
    count, left, seen_bytes = truncated_after_early_bytes(MIB)
    assert (count, left) == (seen_bytes - MIB // 2, b"w" * MIB), (count, seen_bytes)
    for kept in 3 * MIB // 2, 7 * MIB // 4:
        assert truncated_after_early_bytes(kept)[:2] == (3 * MIB // 2 + PAGE, b"w" * (2 * MIB + PAGE))


def separate_calls():
    """A call that only follows another one leaves a hole. Where dfuse cannot know that, the program has to repeat it."""
    for size in 300, PAGE, part_bytes():
        with opened(os.O_WRONLY, 0) as fd:
            os.write(fd, b"a" * size)
            time.sleep(0.2)
            os.truncate(there, 0)
            result = libc.write(fd, b"b", 1)
            assert result == 1 or (os.environ.get("IS_PASSED") and size == part_bytes() and libc.write(fd, b"b", 1) == 1)
            assert there.read_bytes() == bytes(size) + b"b"


def append_there():
    with there.open("ab") as file:
        file.write(b"t")


def append_ends_at(between):
    with opened(os.O_WRONLY | os.O_APPEND, 0) as fd:
        assert write_around(fd, part_bytes(), lambda: (between(), append_there())) == part_bytes()
        assert os.write(fd, b"n") == 1 and there.read_bytes() == b"w" * part_bytes() + b"tn"


def stalled_append():
    """No record lands between the parts when the append lock has lapsed."""
    append_ends_at(lambda: None)


def crash():
    os.kill(int(subprocess.check_output(["pgrep", "--oldest", "-f", f"^([^ ]*/)?dfuse -m {mounts[0]} "])), signal.SIGKILL)
    os.statvfs(mounts[0])


def crashes():
    """A successor finishes a call that is alone, and no other."""
    for flags in os.O_WRONLY, os.O_WRONLY | os.O_APPEND:
        with opened(flags, 100) as fd:
            assert write_around(fd, part_bytes(), crash) == part_bytes() + PAGE
            assert there.read_bytes() == b"w" * (100 + part_bytes() + PAGE)
    append_ends_at(crash)
    with opened(os.O_WRONLY, 0) as fd:
        assert write_around(fd, part_bytes(), lambda: (crash(), os.truncate(there, 0))) == part_bytes() and there.read_bytes() == b""


globals()[case]()
there.unlink()

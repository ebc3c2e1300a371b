"""What programs can rely on when dfuse cannot inspect them: uninspected.py CASE THAT-MOUNT ANOTHER-MOUNT"""
import contextlib
import ctypes
import fcntl
import mmap
import os
import sys
import threading
import time

BYTES = 1 << 17
RENAME_NOREPLACE, AT_FDCWD = 1, -100
libc = ctypes.CDLL(None, use_errno=True)
case, *mounts = sys.argv[1:]
here, there = (f"{mount}/{case}.{os.getpid()}" for mount in mounts)


def make(data):
    with open(there, "wb") as file:
        file.write(data)


def is_cached(flags):
    """Whether a read leaves a page, once the writer's delegation has ended."""
    give_up_at = time.monotonic() + 3
    while time.monotonic() < give_up_at:
        with open(os.open(here, flags), "rb", buffering=0) as file, mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE) as mapping:
            file.read()
            resident, address = ctypes.c_ubyte(), ctypes.addressof(ctypes.c_char.from_buffer(mapping))
            assert libc.mincore(ctypes.c_void_p(address), 1, ctypes.byref(resident)) == 0
            if resident.value & 1:
                return True
        time.sleep(0.2)
    return False


def untraced():
    make(b"a" * BYTES)
    assert not is_cached(os.O_RDWR)
    assert is_cached(os.O_RDONLY)


def hidden():
    make(b"a" * BYTES)
    assert not is_cached(os.O_RDWR) and not is_cached(os.O_RDONLY)


def mapping_remedies():
    """O_RDWR stays mappable. A lock or another open refreshes the mapping, and a copy into it is stored."""
    make(b"a" * BYTES)
    fd, other = os.open(here, os.O_RDWR), os.open(there, os.O_RDWR)
    with mmap.mmap(fd, 0) as mapping:
        for byte, refresh in (b"b", lambda: fcntl.flock(fd, fcntl.LOCK_EX)), (b"c", lambda: os.close(os.open(here, os.O_RDONLY))):
            assert mapping[:1] != byte
            os.pwrite(other, byte, 0)
            refresh()
            assert mapping[:1] == byte
        mapping[1:2] = os.pread(fd, 1, 0)
        fcntl.flock(fd, fcntl.LOCK_UN)
        assert os.pread(other, 3, 0) == b"cca"


def shrunk_mapping():
    """The last page of a file that was rewritten can be mapped, and fstat() has the new size."""
    make(b"a" * BYTES)
    with open(here, "rb") as first:
        first.read()
        for size in range(BYTES - 1000, BYTES // 2, -5000):
            make(b"b" * size)
            with open(here, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapping:
                if size % 2000 < 1000:
                    mapping.madvise(mmap.MADV_RANDOM)
                assert len(mapping) == size and mapping[-1:] == b"b"


def claim_remedies():
    def exclusive(path, n):
        os.close(os.open(f"{path}.{n}.claimed", os.O_CREAT | os.O_EXCL))

    def no_replace(path, n):
        if libc.renameat2(AT_FDCWD, f"{path}.{n}".encode(), AT_FDCWD, f"{path}.{n}.running".encode(), RENAME_NOREPLACE) != 0:
            raise OSError(ctypes.get_errno(), "")

    def work(claim, path, won):
        for n in range(50):
            with contextlib.suppress(OSError):
                claim(path, n)
                won.append(n)

    for n in range(50):
        os.mknod(f"{there}.{n}")
    for claim in exclusive, no_replace:
        won = []
        workers = [threading.Thread(target=work, args=[claim, path, won]) for path in (here, there)]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        assert sorted(won) == [*range(50)], (claim.__name__, won)


globals()[case]()

"""pages.py CASE DIR DIR: the page cache and the size of a file, seen through two mounts."""
import contextlib
import ctypes
import errno
import fcntl
import itertools
import mmap
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

case = sys.argv[1]
here, there = (Path(top, case) for top in sys.argv[2:4])


def opened(path, flags=os.O_RDWR):
    return os.open(path, flags | os.O_CREAT)


def dirty_last_byte():
    for size in 5000, 300_001:
        reader = opened(here, os.O_RDONLY)
        there.write_bytes(b"-" * size)
        with mmap.mmap(opened(here), size) as mapping:
            mapping[-1] = ord("+")
            os.utime(there)  # the next read asks dfuse
            assert os.pread(reader, 1, 0) == b"-"
            mapping.flush()
        assert there.read_bytes()[-2:] == b"-+"


def seek_finds_mapped_stores():
    """No msync comes before cp and tar. The parts of the file that no page is near stay holes."""
    size, off, copy = 64 << 20, 20 << 20, Path(f"{case}.copy")
    fd = opened(here)
    os.ftruncate(fd, size)
    with mmap.mmap(fd, 0) as mapping:
        mapping[off:off + 5000] = b"x" * 5000
        mapping[-1] = 1
        data = os.lseek(fd, 0, os.SEEK_DATA)
        hole = os.lseek(fd, data, os.SEEK_HOLE)
        assert off - (4 << 20) < data <= off < off + 5000 <= hole < off + (4 << 20), (data, hole)
        assert os.lseek(fd, os.lseek(fd, hole, os.SEEK_DATA), os.SEEK_HOLE) == size
        archive = subprocess.check_output(["tar", "-cS", "-C", here.parent, case])
        unpacked = subprocess.check_output(["tar", "-xO"], input=archive)
        subprocess.run(["cp", "--reflink=never", here, copy], check=True)
        for content in unpacked, copy.read_bytes():
            assert len(content) == size and content[off:off + 5000] == b"x" * 5000 and content[-1] == 1


def lock_gives_size():
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    own, other = (opened(path, os.O_RDWR | os.O_APPEND) for path in (here, there))
    base = libc.mmap(None, ctypes.c_size_t(1 << 20), mmap.PROT_READ, mmap.MAP_SHARED, own, ctypes.c_long(0))
    for turn in range(1, 9):
        os.write(other, bytes([turn]) * 9999)
        fcntl.lockf(own, fcntl.LOCK_EX)
        assert ctypes.string_at(base + turn * 10000 - 2, 1)[0] == turn
        os.write(own, b"\n")
        assert os.lseek(own, 0, os.SEEK_CUR) == turn * 10000
        fcntl.lockf(own, fcntl.LOCK_UN)


def shows(mapping, byte):
    give_up_at = time.monotonic() + 60
    while mapping[:1] != byte and time.monotonic() < give_up_at:
        time.sleep(0.1)
    return mapping[:1] == byte


def reader_mapping_follows():
    """A read-only mapping sees every change of a file that was quiet at once."""
    for size in 300_000, 5000:
        path = Path(f"{there}.{size}")
        path.write_bytes(b"a" * size)
        time.sleep(9)  # a target that has started lately grants no delegation
        with open(f"{here}.{size}", "rb") as file:
            mapping = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
        assert mapping[:1] == b"a"
        time.sleep(5)  # an unused delegation would end
        other = opened(path, os.O_WRONLY)
        os.pwrite(other, b"b", 0)
        assert mapping[:1] == b"b"
        os.pwrite(other, b"c", 0)
        assert mapping[:1] == b"c"


def mappings_follow_a_writer() -> None:
    """So does any mapping of a file that another node was already writing, and it keeps its other pages."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    for size, flags in itertools.product((5000, 300_000), (os.O_RDONLY, os.O_RDWR)):
        other = opened(f"{there}.{size}.{flags}")
        os.pwrite(other, b"a" * size, 0)
        own = os.open(f"{here}.{size}.{flags}", flags)
        base = libc.mmap(None, ctypes.c_size_t(1 << 20), mmap.PROT_READ, mmap.MAP_SHARED, own, ctypes.c_long(0))
        assert ctypes.string_at(base, size) == b"a" * size
        for byte in b"b", b"c":
            os.pwrite(other, byte, 9)
            if size > 5000:
                resident = (ctypes.c_ubyte * 2)()
                assert libc.mincore(ctypes.c_void_p(base), ctypes.c_size_t(2 * mmap.PAGESIZE), resident) == 0
                assert [page & 1 for page in resident] == [0, 1]
            assert ctypes.string_at(base + 9, 1) == byte
        with mmap.mmap(other, size) as mapping:
            mapping[9:10] = b"d"
            mapping.flush()
        assert ctypes.string_at(base + 9, 1) == b"d"
        os.ftruncate(other, 5)
        os.ftruncate(other, size)
        assert ctypes.string_at(base + 9, 1) == b"\0"
        for end in 400_000, 500_000:
            os.pwrite(other, b"e", end)
            assert ctypes.string_at(base + 9, 1) == b"\0"  # a file that was small needs this load
            assert ctypes.string_at(base + end, 1) == b"e"


def mappings_follow_a_moved_file() -> None:
    """The same holds for a small file whose entry either node has just changed, before the first load or after it."""
    changes = {"unlink": os.unlink, "rename": lambda path: os.rename(path, f"{path}.new"),
               "link": lambda path: os.link(path, f"{path}.new"), "chmod": lambda path: os.chmod(path, 0o600),
               "utime": os.utime, "setxattr": lambda path: os.setxattr(path, "user.a", b"1")}
    for index, (name, top, flags, loads_first) in enumerate(
            itertools.product(changes, (there, here), (os.O_RDONLY, os.O_RDWR), (False, True, True))):
        other = opened(f"{there}.{index}", os.O_WRONLY)
        os.pwrite(other, b"a" * 5000, 0)
        mapping = mmap.mmap(os.open(f"{here}.{index}", flags), 0, prot=mmap.PROT_READ)
        assert not loads_first or mapping[:1] == b"a"
        changes[name](f"{top}.{index}")
        for byte in b"b", b"c", b"d":
            os.pwrite(other, byte, 0)
            assert mapping[:1] == byte, (name, top, flags, loads_first, byte)


def first_msyncs_meet() -> None:
    """Two nodes store a small file at once. They see each other's bytes, and do not wait until a lease ends."""
    context = multiprocessing.get_context("fork")
    barrier, rounds, lease_s = context.Barrier(2, timeout=60), [100, 16384, 32768] * 3, 3

    def store(top: Path, own: int) -> None:
        lapse_nr = 0
        for index, size in enumerate(rounds):
            mapping = mmap.mmap(os.open(f"{top}.{index}", os.O_RDWR), 0)
            assert mapping[:] == b"0" * size
            barrier.wait()
            for page in range(0, size, mmap.PAGESIZE):
                mapping[page + own] = ord("1")
            barrier.wait()
            began = time.monotonic()
            mapping.flush()
            lapse_nr += time.monotonic() - began > lease_s - 1
            barrier.wait()
            assert all(mapping[page:page + 3] == b"110" for page in range(0, size, mmap.PAGESIZE)), size
        assert lapse_nr <= 1, lapse_nr  # a busy machine may stall once

    for index, size in enumerate(rounds):
        Path(f"{there}.{index}").write_bytes(b"0" * size)
    other = context.Process(target=store, args=(there, 1), daemon=True)
    other.start()
    store(here, 0)
    other.join()
    assert other.exitcode == 0


def uncached_mapping_follows():
    """A mount without delegations finds the changes by itself."""
    for size in 300_000, 5000:
        path = Path(f"{there}.{size}")
        path.write_bytes(b"a" * size)
        with open(f"{here}.{size}", "rb") as file:
            mapping = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
        other = opened(path, os.O_WRONLY)
        for byte in b"b", b"c":
            assert mapping[:1] != byte
            os.pwrite(other, byte, 0)
            assert shows(mapping, byte)


def write_records(rank):
    fd, reader = (opened((here, there)[rank % 2], flags) for flags in (os.O_RDWR, os.O_RDONLY))
    for _ in range(150):
        with next_off.get_lock():
            off, next_off.value = next_off.value, next_off.value + 90
        os.pwrite(fd, b"r" * 90, off)
        assert os.pread(reader, 90, off) == b"r" * 90
        assert os.fstat(fd).st_size >= off + 90


def shared_last_page():
    with multiprocessing.get_context("fork").Pool(6) as ranks:
        ranks.map(write_records, range(6))
    assert here.read_bytes() == b"r" * next_off.value


def shrunk_beside_writers():
    def overwrite():
        while not done:
            os.pwrite(own, b"-", 0)

    own, reader, other, done = opened(here), opened(here, os.O_RDONLY), opened(there), False
    writers = [threading.Thread(target=overwrite, daemon=True) for _ in range(2)]
    for writer in writers:
        writer.start()
    for _ in range(15):
        os.pwrite(other, b"-" * 90000, 0)
        with mmap.mmap(own, 90000) as mapping:
            os.ftruncate(other, 50000)
            fcntl.flock(own, fcntl.LOCK_EX)
            mapping[49999] = ord("+")
            fcntl.flock(own, fcntl.LOCK_UN)
        assert os.fstat(other).st_size == 50000
        assert os.pread(reader, 9000, 49998) == b"-+"
    done = True
    for writer in writers:
        writer.join()


def rewritten_under_dirty_page():
    here.write_bytes(b"-" * 70000)
    with mmap.mmap(opened(here), 70000) as mapping:
        mapping[60000] = ord("+")
        there.write_bytes(b"short")
        mapping.flush()
    assert there.read_bytes() == b"short"


@contextlib.contextmanager
def beside(*steps):
    def repeat(step):
        fd = opened(here, os.O_RDONLY)
        while not done.value:
            step(fd)

    done = multiprocessing.Value("b")
    others = [multiprocessing.get_context("fork").Process(target=repeat, args=[step], daemon=True) for step in steps]
    for other in others:
        other.start()
    yield
    done.value = True
    for other in others:
        other.join()
        assert other.exitcode == 0


def read_into_mapping():
    def drop_pages(fd):
        fcntl.flock(fd, fcntl.LOCK_EX)
        fcntl.flock(fd, fcntl.LOCK_UN)
        time.sleep(0.005)

    size, source = 1_100_000, open(opened(f"{here}.source"), "r+b", 0)
    here.write_bytes(bytes(8192 + 7 + size))
    with beside(drop_pages):
        mapping = mmap.mmap(opened(here), 0, offset=8192)
        view = memoryview(mapping)[7:]
        for turn in range(4):
            data = os.urandom(size)
            os.pwrite(source.fileno(), data, 100)
            if turn % 2:
                source.seek(100)
                assert source.readinto(view) == size
            else:
                assert os.preadv(source.fileno(), [view[at:at + 11000] for at in range(0, size, 11000)], 100) == size
            mapping.flush()
            assert view == data and there.read_bytes() == bytes(8192 + 7) + data


def end_after_truncation():
    own, log, other = opened(here, os.O_RDONLY), opened(here, os.O_WRONLY | os.O_APPEND), opened(there)
    with beside(*[lambda fd: os.pread(fd, 10, 0)] * 3):
        for turn in range(30):
            os.pwrite(other, b"-", 899_999)
            assert os.lseek(own, 0, os.SEEK_END) == 900_000
            os.ftruncate(other, 500_000)
            if turn % 2:
                assert os.lseek(own, 0, os.SEEK_END) == 500_000
            fcntl.flock(log, fcntl.LOCK_EX)
            os.write(log, b"+")
            assert os.lseek(log, 0, os.SEEK_CUR) == 500_001
            fcntl.flock(log, fcntl.LOCK_UN)


def lockers_after_truncation():
    def send(fd):
        fcntl.flock(fd, fcntl.LOCK_SH)
        sent.append(os.sendfile(null, fd, 9000, 900))
        fcntl.flock(fd, fcntl.LOCK_UN)

    other, null = opened(there), opened(os.devnull)
    readers = [opened(here, os.O_RDONLY) for _ in range(4)]
    for _ in range(40):
        fcntl.flock(other, fcntl.LOCK_EX)
        os.pwrite(other, b"-" * 9100, 0)
        os.pread(readers[0], 9100, 0)
        sent, lockers = [], [threading.Thread(target=send, args=[fd]) for fd in readers]
        for locker in lockers:
            locker.start()
        os.ftruncate(other, 9050)
        fcntl.flock(other, fcntl.LOCK_UN)
        for locker in lockers:
            locker.join()
        assert sent == [50] * 4, sent


def stalled_write():
    """The second page of the buffer maps a file of a stopped mount, so the writer sleeps when it has copied the first."""
    page, dfuse = mmap.PAGESIZE, int(os.environ["SLOW_DFUSE"])
    source = opened(Path(os.environ["SLOW_MOUNT"], "source"))
    os.pwrite(source, b"+" * 2 * page, 0)
    here.write_bytes(b"-" * 3 * page)
    own, other = opened(here), opened(there)
    for sizes in [100], range(200, 100, -1):
        buffer = mmap.mmap(source, 2 * page, mmap.MAP_PRIVATE)
        buffer[0] = ord("+")
        buffer.madvise(mmap.MADV_DONTNEED, page, page)
        os.posix_fadvise(source, 0, 0, os.POSIX_FADV_DONTNEED)
        os.pread(own, 3 * page, 0)
        writer = threading.Thread(target=os.pwrite, args=(own, buffer, 0))
        os.kill(dfuse, signal.SIGSTOP)
        try:
            time.sleep(0.2)
            writer.start()
            writer.join(0.3)
            for size in sizes:
                os.ftruncate(other, size)
                assert os.fstat(own).st_size == size
            writer.join(1.5)
            assert writer.is_alive()
        finally:
            os.kill(dfuse, signal.SIGCONT)
        writer.join()
        buffer.close()
        assert there.read_bytes() == b"+" * 2 * page
    os.ftruncate(other, 100)
    os.fstat(own)
    time.sleep(1.5)
    assert ctypes.CDLL(None).pwrite(own, bytes(50), 50, ctypes.c_long(100)) == 50  # Python would hide EINTR


def forget_copies():
    """Load more pages for writing than dfuse keeps copies of."""
    Path(f"{here}.large").write_bytes(os.urandom(34 << 20))
    with mmap.mmap(opened(f"{here}.large"), 0) as mapping:
        assert len(mapping[::mmap.PAGESIZE]) > 0


def neighbours_share_a_page():
    for size, step in (9000, 3000), (200_000, 3000), (200_000, 8):
        expected = bytearray(os.urandom(size))
        here.write_bytes(expected)
        mappings = [mmap.mmap(opened(path), 0) for path in (here, there)]
        for index, off in enumerate(range(128, size - step, step)):
            mappings[index % 2][off:off + step] = expected[off:off + step] = os.urandom(step)
        expected[:5] = b"shape"
        os.pwrite(opened(there, os.O_WRONLY), b"shape", 0)
        for mapping in mappings:
            mapping.flush()
            mapping.close()
        assert here.read_bytes() == there.read_bytes() == expected


def mappings_take_turns():
    for size in 9000, 300_000:
        here.write_bytes(os.urandom(size))
        mappings = [mmap.mmap(opened(path), 0) for path in (here, there)]
        for turn in range(4):
            mappings[turn % 2][:] = data = os.urandom(size)
            mappings[turn % 2].flush()
        assert there.read_bytes() == data
        assert mappings[0][:] == data  # a turn that only reads
        mappings[0].flush()
        for mapping, contents in (mappings[1], bytes(size)), (mappings[0], data):
            mapping[:] = contents
            mapping.flush()
        assert there.read_bytes() == data
    mappings[0][:3] = b"---"
    mappings[0].flush()
    mappings[0][:3] = b"+-+"
    mappings[1][:3] = b"ooo"
    with contextlib.suppress(OSError):
        mappings[1].flush()
        mappings[0].flush()
    assert there.read_bytes()[:3] in (b"ooo", b"+-+")


def mapping_restores_old_bytes():
    """A byte counts as changed if it differs from what the node wrote last, in whatever way."""
    here.write_bytes(b"-" * 90000)
    own, other = opened(here), opened(there, os.O_WRONLY)
    mapping = mmap.mmap(own, 0)
    fallocate = ctypes.CDLL(None).fallocate

    def store():
        mapping[10:12] = b"++"
        mapping.flush()

    def punch():
        assert fallocate(own, 3, ctypes.c_long(10), ctypes.c_long(2)) == 0

    for change in store, punch, lambda: os.pwrite(own, b"++", 10):
        os.pwrite(other, b"-", 80000)
        assert mapping[10:12] == b"--"
        change()
        mapping[10:12] = b"--"
        mapping.flush()
        assert there.read_bytes() == b"-" * 90000


def mapping_without_copies():
    page = mmap.PAGESIZE
    here.write_bytes(b"-" * 20 * page)
    own, other = opened(here), opened(there, os.O_WRONLY)
    mapping = mmap.mmap(own, 0)
    expected = bytearray(mapping)
    forget_copies()
    for off in range(100, 9 * page, page):  # a page of its own, and one end of shared ones
        mapping[off] = expected[off] = ord("+")
    for off in range(page + 200, 9 * page, page):
        os.pwrite(other, b"o", off)
        expected[off] = ord("o")
    mapping.flush()
    assert there.read_bytes() == expected
    assert mapping[10 * page] == ord("-")
    forget_copies()
    mapping[10 * page + 100] = mapping[10 * page + 300] = ord("+")
    os.pwrite(other, b"o", 10 * page + 200)
    expected[10 * page + 200] = ord("o")
    for call in mapping.flush, lambda: os.close(own):
        try:
            call()
        except OSError as error:
            assert error.errno == errno.EIO
        else:
            raise AssertionError("the conflict was not reported")
    assert there.read_bytes() == expected


def mapping_beyond_the_hashes():
    """Each of these pages needs a record of its own, and the mount has room for fewer."""
    step, count = 64 * mmap.PAGESIZE, int(os.environ["PAGE_COUNT"])
    own, other = opened(here), opened(there, os.O_WRONLY)
    os.ftruncate(own, step * count)
    with mmap.mmap(own, 0) as mapping:
        mapping.madvise(mmap.MADV_RANDOM)
        assert mapping[step] == 0
        mapping[0] = ord("+")
        for off in 1, step + 1:
            os.pwrite(other, b"o", off)
        assert not any(mapping[2 * step::step])
        assert mapping[step + 1] == ord("o"), "the oldest pages are still there"
        mapping[step] = ord("+")
        mapping.flush()
    assert [os.pread(opened(there), 2, off) for off in (0, step)] == [b"+o"] * 2


def successor_keeps_dirty_pages():
    here.write_bytes(b"-" * 90000)
    with beside(*[lambda fd: os.lseek(fd, 0, os.SEEK_END)] * 3), mmap.mmap(opened(here), 0) as mapping:
        replacing, other = subprocess.Popen(["dfuse", "--replace", here.parent]), opened(there)
        count = mapping[80000]
        os.pwrite(other, b"o", 80001)
        while replacing.poll() is None:
            assert mapping[80000] == count
            mapping[80000] = count = (count + 1) % 256
            time.sleep(0.001)
        mapping.flush()
    assert replacing.returncode == 0 and there.read_bytes()[80000:80002] == bytes([count]) + b"o"


def scattered_changes_beside_writer():
    """An extent for each changed byte would fill the pool."""
    size = 1 << 20
    here.write_bytes(b"-" * size)
    other, free = opened(there, os.O_WRONLY), os.statvfs(here)
    with beside(lambda fd: os.pwrite(other, b"o", 500_001)), mmap.mmap(opened(here), 0) as mapping:
        mapping[::4] = b"+" * (size // 4)
        mapping.flush()
        time.sleep(1.1)  # the mount keeps the free space for a second
        assert (free.f_bfree - os.statvfs(here).f_bfree) * free.f_frsize < 100 << 20
    stored = there.read_bytes()
    assert stored[::4] == b"+" * (size // 4) and stored[500_001] == ord("o")


def turns_beside_dirty_pages():
    def store(fd):
        low[::page] = os.urandom(16)
        time.sleep(0.002)

    page = mmap.PAGESIZE
    here.write_bytes(b"-" * 256 * page)
    low = mmap.mmap(opened(here), 16 * page)
    mappings = [mmap.mmap(opened(path), page, offset=255 * page) for path in (here, there)]
    with beside(store):
        for turn in range(20):
            mappings[turn % 2][0] = turn % 2
            mappings[turn % 2].flush()
            assert there.read_bytes()[255 * page] == turn % 2


def rewritten_file_is_not_sparse():
    def rewrite(fd):
        there.write_bytes(b"-" * (9 << 20))

    own = opened(here, os.O_RDONLY)
    with beside(rewrite):
        for _ in range(400):
            status = os.fstat(own)
            assert status.st_blocks * 512 >= status.st_size
            try:
                assert os.lseek(own, 2 << 20, os.SEEK_DATA) == 2 << 20
            except OSError as error:
                assert error.errno == errno.ENXIO


def punch_beside_mapping():
    def store(fd):
        mapping[0] = (mapping[0] + 1) % 256

    here.write_bytes(b"-" * 90000)
    own, fallocate = opened(here), ctypes.CDLL(None).fallocate
    with mmap.mmap(own, 0) as mapping, beside(store):
        for off in range(100, 4000, 100):
            assert fallocate(own, 3, ctypes.c_long(off), ctypes.c_long(50)) == 0
            assert os.pread(own, 51, off) == bytes(50) + b"-"


def mapping_without_descriptor():
    """A page fault finds the truncation, in a process that has closed the file."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    there.write_bytes(b"-" * 20000)
    reader, other, done = opened(here, os.O_RDONLY), opened(there), multiprocessing.Value("b")

    def fault():
        base = libc.mmap(None, ctypes.c_size_t(20000), mmap.PROT_READ, mmap.MAP_SHARED, reader, ctypes.c_long(0))
        os.close(reader)
        while not done.value:
            ctypes.string_at(base + 8500, 1)

    def rewrite(fd):
        os.ftruncate(other, 9000)
        os.pwrite(other, b"-" * 11000, 9000)

    mapper = multiprocessing.get_context("fork").Process(target=fault, daemon=True)
    mapper.start()
    with beside(rewrite):
        for _ in range(1000):
            assert 0 not in os.pread(reader, 20000, 0)
    done.value = True
    mapper.join()
    assert mapper.exitcode == 0


def copy_into_mapping():
    """The manual's remedy for a direct read into a mapping of another mount."""
    def drop_pages(fd):
        os.pwrite(other, b"-", 0)
        os.close(opened(here, os.O_RDONLY))

    size, source, other = 1 << 20, opened(f"{there}.source"), opened(there)
    os.ftruncate(other, 8192 + size)
    with beside(drop_pages), mmap.mmap(opened(here), 0, offset=8192) as mapping:
        for _ in range(4):
            data = os.urandom(size)
            os.pwrite(source, data, 0)
            mapping[:] = os.pread(source, size, 0)
            mapping.flush()
            assert there.read_bytes()[8192:] == data


def fstat_refreshes_the_size():
    """The manual's remedy for calls that end at the size which the kernel has."""
    other = opened(there, os.O_WRONLY | os.O_APPEND)
    os.write(other, b"-" * 50000)
    own, copy = opened(here, os.O_RDONLY), opened(f"{here}.copy")
    for size in range(60000, 90000, 10000):
        os.write(other, b"-" * 10000)
        os.fstat(own)
        assert os.copy_file_range(own, copy, 20000, size - 10000, 0) == 10000


def signal_engines(number):
    for pid in os.environ["ENGINES"].split():
        os.kill(int(pid), number)


def writes_run_in_parallel():
    here.write_bytes(bytes(400_000))
    writers = [threading.Thread(target=os.pwrite, args=(opened(here), b"+" * 50000, i * 50000)) for i in range(8)]
    signal_engines(signal.SIGSTOP)
    for writer in writers:
        writer.start()
    for _ in range(500):
        places = {Path(f"/proc/self/task/{writer.native_id}/wchan").read_text() for writer in writers}
        if len(places) == 1 and places != {"0"}:
            break
        time.sleep(0.01)
    signal_engines(signal.SIGCONT)
    for writer in writers:
        writer.join()
    assert len(places) == 1, places
    assert there.read_bytes() == b"+" * 400_000


def mapped(path, size, flags=os.O_RDONLY):
    """Return the address of a shared mapping that has no descriptor."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    fd = os.open(path, flags)
    address = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    os.close(fd)
    return address


def is_resident(address, size):
    flags = (ctypes.c_ubyte * -(-size // mmap.PAGESIZE))()
    assert ctypes.CDLL(None).mincore(ctypes.c_void_p(address), ctypes.c_size_t(size), flags) == 0
    return all(flag & 1 for flag in flags)


def unchanged_pages_stay():
    """Other nodes change neighbours, names, links and modes; this one takes locks; a server restarts.

    The pages go only while all servers are away for longer than a lease, and those of a library stay even then.
    """
    kinds = {"large": (300_000, os.O_RDONLY), "small": (9000, os.O_RDONLY), "writable": (300_000, os.O_RDWR)}
    there.mkdir()
    for name, size in [(name, size) for name, (size, _) in kinds.items()] + [("log", 100_000)]:
        (there / name).write_bytes(b"a" * size)
    os.pwrite(writer := opened(there / "large", os.O_WRONLY), b"a", 0)  # the home now grants no delegation for 5 s
    os.close(os.dup(writer))  # An erasure-coded file gets its time at a close, also at that of a later child process.
    addresses = {name: mapped(here / name, size, flags) for name, (size, flags) in kinds.items()}
    for name, (size, _) in kinds.items():
        assert ctypes.string_at(addresses[name], size) == b"a" * size

    def append():
        (here / "log").read_bytes()
        os.write(opened(there / "log", os.O_WRONLY | os.O_APPEND), b"more")

    def lock():
        with open(here / "lock", "w") as file:
            fcntl.flock(file, fcntl.LOCK_EX)

    def rename():
        for name in kinds:
            os.rename(there / name, there / "moved")
            os.rename(there / "moved", there / name)

    def link():
        for name in kinds:
            os.link(there / name, there / f"{name}.link")
            os.chmod(there / name, 0o600)
            os.unlink(there / f"{name}.link")

    def restart():
        (there / "library").write_bytes(image := b"\x7fELF" + bytes(299_996))
        assert ctypes.string_at(library := mapped(here / "library", len(image)), len(image)) == image
        subprocess.run(["dmg", "-o", os.environ["CONTROL_FILE"], "system", "stop"], check=True)
        give_up_at = time.monotonic() + 20
        while kept := [name for name in ("large", "small") if is_resident(addresses[name], 1)]:
            assert time.monotonic() < give_up_at, kept
            time.sleep(0.1)
        subprocess.run(["dmg", "-o", os.environ["CONTROL_FILE"], "system", "start"], check=True)
        time.sleep(12)
        assert is_resident(library, len(image)) and is_resident(addresses["writable"], kinds["writable"][0])
        for name, (size, _) in kinds.items():
            assert os.read(opened(here / name, os.O_RDONLY), 1) == b"a"
            assert ctypes.string_at(addresses[name], size) == b"a" * size

    def absence():
        for verb in "stop", "start":
            subprocess.run(["dmg", "-o", os.environ["CONTROL_FILE"], "system", verb, "--ranks=1"], check=True)
            time.sleep(9)

    for step in append, lock, rename, link, lock, absence, lock, restart, lock:
        step()
        time.sleep(2)
        if step in (rename, link):  # a small file loses its pages with the delegation of its entry
            assert ctypes.string_at(addresses["small"], 9000) == b"a" * 9000
        for name, (size, _) in kinds.items():
            assert os.read(opened(here / name, os.O_RDONLY), 1) == b"a"
            assert is_resident(addresses[name], size), (step.__name__, name)
    for name in kinds:
        os.pwrite(opened(there / name, os.O_WRONLY), b"b", 0)
    lock()
    assert [ctypes.string_at(address, 1) for address in addresses.values()] == [b"b"] * len(kinds)


def pages_stay_after_own_change() -> None:
    """This node extends a mapped file that has no pages. The pages that it loads afterwards outlast the next check."""
    def lock() -> None:
        with open(here / "lock") as file:
            fcntl.flock(file, fcntl.LOCK_EX)

    changes = {"append": lambda fd, size: os.write(fd, b"a" * size), "truncate": os.ftruncate}
    cases = [(here / f"{name}.{size}", change, size) for name, change in changes.items() for size in (5000, 300_000)]
    there.mkdir()
    for name in "lock", *(path.name for path, _, _ in cases):
        (there / name).touch()
    time.sleep(9)  # a target that has started lately grants no delegation
    for path, change, size in cases:
        address = mapped(path, size)
        lock()
        fd = os.open(path, os.O_WRONLY | os.O_APPEND)
        change(fd, size)
        os.close(fd)
        assert path.stat().st_size == path.stat().st_size == size  # the kernel may ignore the first answer
        lock()
        assert ctypes.string_at(address, size) == (there / path.name).read_bytes()
        lock()
        assert is_resident(address, size), path.name
        os.pwrite(opened(there / path.name, os.O_WRONLY), b"b", 0)
        lock()
        assert ctypes.string_at(address, 1) == b"b", path.name


def lock_orders_other_mappings():
    """Each way to end a lock stores the changes in a mapping of another file."""
    def by_flock(fd, mode):
        fcntl.flock(fd, mode)
        yield
        fcntl.flock(fd, fcntl.LOCK_UN)

    def by_lockf(fd, mode):
        fcntl.lockf(fd, mode)
        yield
        fcntl.lockf(fd, fcntl.LOCK_UN)

    def by_close(fd, mode):
        fcntl.lockf(fd, mode)
        yield
        os.close(os.dup(fd))

    for size in 300_000, 5000:
        Path(f"{here}.{size}").write_bytes(bytes(size))
        nodes = [(opened(path), mmap.mmap(opened(f"{path}.{size}"), size)) for path in (here, there)]
        turn = 0
        for way in by_flock, by_lockf, by_close:
            for (fd, mapping), mode in zip(nodes * 2, [fcntl.LOCK_EX, fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_EX]):
                with contextlib.contextmanager(way)(fd, mode):
                    assert mapping[0] == turn, (size, way.__name__, turn)
                    mapping[0] = turn = turn + 1


def closed_lock_flushes_once():
    """dfuse opens no file of its mount after close() has returned, because that would make an unmount fail."""
    in_open, in_close, event_bytes = 0x20, 0x10, 16
    libc = ctypes.CDLL(None)
    data = Path(f"{here}.data")
    data.write_bytes(bytes(5000))
    with open(data, "r+b") as file:  # dfuse would keep its own descriptor beside one that was never closed
        mapping = mmap.mmap(file.fileno(), 5000)
    mapping[0] = 1
    lock = os.open(here, os.O_RDWR | os.O_CREAT, 0o600)
    fcntl.flock(lock, fcntl.LOCK_EX)
    events = libc.inotify_init1(os.O_NONBLOCK)
    assert libc.inotify_add_watch(events, bytes(data), in_open | in_close) >= 0
    os.close(lock)
    assert Path(f"{there}.data").read_bytes()[0] == 1
    fcntl.flock(opened(there), fcntl.LOCK_EX)
    assert len(os.read(events, 4096)) == 2 * event_bytes


def lock_gives_mappings_their_size():
    """A mapped file has no pages here when another node makes it longer again."""
    lock = opened(here)
    for size, is_read in itertools.product((300_000, 9000), (True, False)):
        name = f".{size}.{is_read}"
        Path(f"{there}{name}").write_bytes(b"a" * size)
        address, fd = mapped(f"{here}{name}", size), opened(f"{there}{name}")
        assert not is_read or ctypes.string_at(address, 1) == b"a"
        os.ftruncate(fd, 10)
        assert os.read(opened(f"{here}{name}", os.O_RDONLY), 0) == b"" and os.stat(f"{here}{name}").st_size == 10
        os.pwrite(fd, b"b", size - 1)
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert ctypes.string_at(address + size - 1, 1) == b"b"
        fcntl.flock(lock, fcntl.LOCK_UN)


def lock_gives_unread_mappings_their_size() -> None:
    """One file is mapped before the mount's first lock, and one after it. Each is mapped beyond its end."""
    for name, size in (".early", 300_000), (".late", 300_000), (".small", 9000):
        Path(f"{there}{name}").write_bytes(b"a" * size)
        address = mapped(f"{here}{name}", 2 * size)
        os.pwrite(opened(f"{there}{name}"), b"b", 2 * size - 1)
        with open(here, "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            assert ctypes.string_at(address + 2 * size - 1, 1) == b"b"


def open_files_cost_locks_no_request() -> None:
    """dfuse opens each cached file once, still finds a change in a new mapping, and keeps no file open after the program."""
    in_open, in_close_nowrite, event_bytes = 0x20, 0x10, 16
    libc, paths = ctypes.CDLL(None), [Path(f"{here}.{n}") for n in range(20)]
    for path in paths:
        path.write_bytes(bytes(5000))
    fds = [opened(path) for path in paths]
    for fd in fds:
        ctypes.string_at(libc_mmap(fd, 5000), 1)
    lock, events = os.open(here, os.O_RDWR | os.O_CREAT), libc.inotify_init1(os.O_NONBLOCK)
    for path in paths:
        assert libc.inotify_add_watch(events, bytes(path), in_open | in_close_nowrite) >= 0
    for turn in range(1, 6):
        fcntl.flock(lock, fcntl.LOCK_EX)
        ctypes.memset(libc_mmap(fds[turn], 5000), turn, 1)
        fcntl.flock(lock, fcntl.LOCK_UN)
        assert Path(f"{there}.{turn}").read_bytes()[0] == turn
    assert len(os.read(events, 4096)) == len(fds) * event_bytes
    for fd in fds:
        os.close(fd)
    assert len(os.read(events, 4096)) == len(fds) * event_bytes


def libc_mmap(fd: int, size: int) -> int:
    """Python's own mmap() would duplicate the descriptor."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    return libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))


def moved_directory_beside_renames() -> None:
    """The kernel still has the directory's former name, and cannot move it while any rename is under way."""
    for name in "from", "to", "x", "y":
        (there / name).mkdir(parents=True)
    (there / "x" / "file").touch()
    renamer = subprocess.Popen([sys.executable, "-c", """import os, time
while True:
    os.rename("x/file", "y/file")
    os.rename("y/file", "x/file")
    time.sleep(0.001)"""], cwd=here)
    try:
        for n in map(str, range(40)):
            (there / "from" / n).mkdir()
            held = os.open(here / "from" / n, os.O_RDONLY)
            os.rename(there / "from" / n, there / "to" / n)
            assert os.path.samestat(os.stat(here / "to" / n), os.fstat(held))
        assert renamer.poll() is None
    finally:
        renamer.kill()
        renamer.wait()


def is_busy(call, *args):
    try:
        call(*args)
    except OSError as error:
        assert error.errno == errno.ETXTBSY, error
        return True
    return False


def running_program_is_protected():
    here.mkdir()
    program, other = here / "program", there / "program"
    program.write_bytes(Path("/bin/cat").read_bytes())
    program.chmod(0o755)
    descriptor = opened(other, os.O_WRONLY)
    job = subprocess.Popen(["cat"], executable=program, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    for flags in os.O_WRONLY, os.O_RDWR, os.O_RDONLY | os.O_TRUNC, os.O_WRONLY | os.O_CREAT:
        assert is_busy(os.open, other, flags), flags
    assert is_busy(os.truncate, other, 0)
    os.ftruncate(descriptor, other.stat().st_size)
    shown = subprocess.check_output(["daos", "filesystem", "get-attr", f"--path={other}"], text=True)
    assert f"Running On = {os.uname().nodename.split('.')[0]}" in shown, shown
    for library in os.environ["LIBRARIES"].split():
        said = subprocess.run(["cp", "/bin/true", other], env={**os.environ, "LD_PRELOAD": library}, stderr=subprocess.PIPE)
        assert b"Text file busy" in said.stderr, said
    other = other.rename(there / "renamed")
    assert is_busy(os.open, other, os.O_WRONLY)
    assert job.communicate(b"alive")[0] == b"alive"
    give_up_at = time.monotonic() + 30
    while is_busy(os.open, other, os.O_WRONLY):
        assert time.monotonic() < give_up_at
        time.sleep(0.05)


next_off = multiprocessing.Value("l")
globals()[case]()

"""What programs can rely on when dfuse cannot inspect them: uninspected.py CASE THAT-MOUNT ANOTHER-MOUNT"""
import contextlib
import ctypes
import fcntl
import itertools
import mmap
import multiprocessing
import os
import shutil
import signal
import subprocess
import sys
import threading
import time

BYTES, LARGE_BYTES, RECORD = 1 << 17, 1_200_000, b"r" * 300
RENAME_NOREPLACE, AT_FDCWD, MEMFD_SECRET = 1, -100, 447
libc = ctypes.CDLL(None, use_errno=True)
case, *mounts = sys.argv[1:]
here, there = (f"{mount}/{case}.{os.getpid()}" for mount in mounts)


def make(data):
    with open(there, "wb") as file:
        file.write(data)


def is_cached(flags, seconds):
    """Whether a read leaves a page, once the writer's delegation has ended."""
    give_up_at = time.monotonic() + seconds
    while time.monotonic() < give_up_at:
        with open(os.open(here, flags), "rb", buffering=0) as file, mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE) as mapping:
            file.read()
            resident, address = ctypes.c_ubyte(), ctypes.addressof(ctypes.c_char.from_buffer(mapping))
            assert libc.mincore(ctypes.c_void_p(address), 1, ctypes.byref(resident)) == 0
            if resident.value & 1:
                return True
        time.sleep(0.2)
    return False


def at_once(*jobs):
    """Each job is a function and its arguments, and runs in a process of its own."""
    processes = [multiprocessing.get_context("fork").Process(target=job[0], args=job[1:]) for job in jobs]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    assert not any(process.exitcode for process in processes), [process.exitcode for process in processes]


def all_cache():
    make(b"a" * BYTES)
    assert is_cached(os.O_RDONLY, 60) and is_cached(os.O_RDWR, 60)


def execution():
    shutil.copy("/bin/true", there)
    subprocess.run([here], check=True)


def driver_buffer(modes=(os.O_RDONLY, os.O_RDWR)):
    """An input can be read into a buffer that the kernel cannot pin."""
    make(b"a" * BYTES)
    assert all(is_cached(flags, 60) for flags in modes)
    if (secret := libc.syscall(MEMFD_SECRET, 0)) >= 0:
        os.ftruncate(secret, 4096)
        with mmap.mmap(secret, 4096) as buffer:
            for flags in modes:
                assert os.preadv(os.open(here, flags), [buffer], 0) == 4096 and buffer[:] == b"a" * 4096


def input_as_before():
    """Workers can also read it into their slices of a shared mapping."""
    def work(n):
        with open(here + ".out", "r+b") as output, mmap.mmap(output.fileno(), 0) as mapping, open(here, "rb", buffering=0) as source:
            assert source.readinto(memoryview(mapping)[n * BYTES:][:BYTES]) == BYTES
            mapping.flush()

    driver_buffer([os.O_RDONLY])
    for _ in range(4):
        with open(here + ".out", "wb") as output:
            output.truncate(8 * BYTES)
        at_once(*[(work, n) for n in range(8)])
        with open(there + ".out", "rb") as output:
            assert output.read() == b"a" * 8 * BYTES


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
    """Several programs at once can map the last page of a file that was rewritten, and fstat() has the new size."""
    def use(size, advice):
        for _ in range(3):
            with open(here, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapping:
                mapping.madvise(advice)
                assert len(mapping) == size and mapping[-1:] == b"b"

    make(b"a" * BYTES)
    with open(here, "rb") as first:
        first.read()
        for size in range(BYTES - 1000, BYTES // 2, -3000):
            make(b"b" * size)
            at_once(*[(use, size, mmap.MADV_RANDOM if size % 2000 < 1000 else mmap.MADV_NORMAL)] * 4)


def trimmed_mapping():
    """Another node cuts bytes off a mapped file. The bytes that stay can be used all the time."""
    def use():
        with open(here, "rb") as file, mmap.mmap(file.fileno(), BYTES + 1, prot=mmap.PROT_READ) as mapping:
            mapping.madvise(mmap.MADV_RANDOM)
            while os.stat(here).st_size > BYTES + 100:
                os.close(os.open(here, os.O_RDONLY))
                assert mapping[BYTES:] == b"a"

    def trim():
        for size in range(BYTES + 4000, BYTES, -100):
            os.truncate(there, size)
            time.sleep(0.02)

    make(b"a" * (BYTES + 4000))
    at_once((use,), (use,), (use,), (trim,))


def size_after_truncation():
    make(b"a" * BYTES)
    fds = [os.open(here, flags) for flags in (os.O_RDONLY, os.O_RDWR)]
    for size in range(BYTES - 1000, BYTES // 2, -5000):
        os.truncate(there, size)
        assert os.fstat(fds[size % 2000 // 1000]).st_size == size


def copies():
    """sendfile() gives no zeros while another node rewrites the file. A copy may be short or fail."""
    def copy():
        with open(here, "rb") as kept:
            for n in itertools.count():
                with contextlib.suppress(InterruptedError), open(here, "rb") as new, open(os.memfd_create("copy"), "rb") as target:
                    while os.sendfile(target.fileno(), (kept if n % 2 else new).fileno(), target.tell(), 1 << 20):
                        pass
                    data = os.pread(target.fileno(), 1 << 20, 0)
                    assert 0 not in data
                    if data == b"end":
                        return
                time.sleep(0.002)

    def rewrite():
        time.sleep(0.5)
        for n in range(150):
            make(b"x" * (50000 + n * 7919 % 50000))
            time.sleep(0.01)
        make(b"end")

    make(b"a" * BYTES)
    is_cached(os.O_RDONLY, 3)
    at_once((copy,), (copy,), (copy,), (rewrite,))


def page_in_pipe():
    """A page that splice() has lent out keeps its bytes, while several requests find the file truncated within it."""
    page, dfuse = mmap.PAGESIZE, int(os.environ["DFUSE_PID"])
    (out, pipe), (_, other_pipe) = os.pipe(), os.pipe()

    def load_beyond(fd):
        with contextlib.suppress(InterruptedError):
            os.splice(fd, other_pipe, 1, 20 * page)

    def look_up(_):
        os.close(os.open(here, os.O_PATH))

    def seek(fd):
        os.lseek(fd, 0, os.SEEK_END)

    for calls in [*itertools.permutations((os.fstat, seek, load_beyond, look_up))] * 2:
        make(b"x" * 24 * page)
        with open(here, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
            assert os.splice(file.fileno(), pipe, page, 16 * page) == page
            os.truncate(there, 16 * page + 100)
            threads = [threading.Thread(target=call, args=[file.fileno()]) for call in calls]
            os.kill(dfuse, signal.SIGSTOP)
            for thread in threads:
                thread.start()
                time.sleep(0.002)
            os.kill(dfuse, signal.SIGCONT)
            for thread in threads:
                thread.join()
            assert os.read(out, page) == b"x" * page, [call.__name__ for call in calls]


def seeks():
    """SEEK_END gives the new size or an error, whatever other requests find the file truncated at the same moment."""
    page, dfuse = mmap.PAGESIZE, int(os.environ["DFUSE_PID"])

    def load_beyond(fd):
        with contextlib.suppress(InterruptedError):
            os.sendfile(sink, fd, 20 * page, 1)

    def read(fd):
        with contextlib.suppress(InterruptedError):
            os.pread(fd, 1, 0)

    def reopen(_):
        os.close(os.open(here, os.O_RDONLY))

    def seek(_):
        with contextlib.suppress(InterruptedError):
            found.append(os.lseek(seeker, 0, os.SEEK_END))

    sink = os.memfd_create("sink")
    others = os.fstat, load_beyond, read, reopen
    orders = [calls for pair in itertools.combinations(others, 2) for calls in itertools.permutations((seek, *pair))]
    for calls, size, flags in itertools.product(orders, (16 * page, 16 * page + 100), (os.O_RDONLY, os.O_WRONLY)):
        make(b"x" * 24 * page)
        fd, seeker, found = os.open(here, os.O_RDONLY), os.open(here, flags), []
        os.pread(fd, 1, 16 * page)
        os.truncate(there, size)
        threads = [threading.Thread(target=call, args=[fd]) for call in calls]
        os.kill(dfuse, signal.SIGSTOP)
        for thread in threads:
            thread.start()
            time.sleep(0.002)
        os.kill(dfuse, signal.SIGCONT)
        for thread in threads:
            thread.join()
        give_up_at = time.monotonic() + 10
        while not found and time.monotonic() < give_up_at:
            seek(fd)
        assert found == [size], (found, size, flags, [call.__name__ for call in calls])
        os.close(fd)
        os.close(seeker)


def extension_remedy(flags=os.O_WRONLY):
    """Nodes that extend a file never read zeros in place of a record whose write has returned."""
    def work(path):
        writer, reader = os.open(path, flags), os.open(path, os.O_RDONLY)
        opened.wait()
        for _ in range(40):
            with taken.get_lock():
                n = taken.value = taken.value + 1
            os.pwrite(writer, RECORD, BYTES + n * len(RECORD))
            done[n] = 1
            for k in [k for k in range(max(n - 8, 0), n + 8) if done[k]]:
                assert os.pread(reader, len(RECORD), BYTES + k * len(RECORD)) == RECORD

    make(b"a" * BYTES)
    is_cached(os.O_RDONLY, 3)
    taken, done, opened = multiprocessing.Value("i"), mmap.mmap(-1, 4096), multiprocessing.Barrier(5)
    at_once(*[(work, path) for path in (here, here, here, there, there)])


def extensions():
    extension_remedy(os.O_RDWR)


def append_remedies(modes=("ab",)):
    """Records stay whole, also beside truncations. Under a lock, so do large ones, and the position is right."""
    def append(path, mode, letter):  # open() would seek to the end, which may fail beside a truncation
        with open(os.open(path, os.O_APPEND | (os.O_RDWR if "+" in mode else os.O_WRONLY)), "wb", buffering=0) as file:
            for _ in range(30):
                file.write(letter * 3000)

    def truncate():
        for _ in range(5):
            os.truncate(there, 0)

    def append_locked(path, letter):
        with open(path, "ab", buffering=0) as file:
            for _ in range(3):
                fcntl.flock(file, fcntl.LOCK_EX)
                file.write(letter * LARGE_BYTES)
                assert file.tell() == os.fstat(file.fileno()).st_size
                fcntl.flock(file, fcntl.LOCK_UN)

    def check(record_bytes, numbers):
        with open(there, "rb") as file:
            records = list(iter(lambda: file.read(record_bytes), b""))
        assert len(records) in numbers and all(record in (b"h" * record_bytes, b"t" * record_bytes) for record in records)

    for mode in modes:
        for others, numbers in ([], [60]), ([(truncate,)], range(61)):
            make(b"")
            at_once((append, here, mode, b"h"), (append, there, "ab", b"t"), *others)
            check(3000, numbers)
    make(b"")
    at_once((append_locked, here, b"h"), (append_locked, there, b"t"))
    check(LARGE_BYTES, [6])


def appends_that_can_read():
    append_remedies(["ab+"])


def follower_remedy():
    make(b"a" * BYTES)
    fd, other = os.open(here, os.O_RDONLY), os.open(there, os.O_WRONLY | os.O_APPEND)
    target = os.open(here + ".copy", os.O_CREAT | os.O_WRONLY)
    os.lseek(fd, 0, os.SEEK_END)
    for _ in range(20):
        os.write(other, RECORD)
        os.fstat(fd)
        assert os.copy_file_range(fd, target, BYTES) == len(RECORD)


def claim_remedies():
    def exclusive(path, n):
        os.close(os.open(f"{path}.{n}.claimed", os.O_CREAT | os.O_EXCL))

    def no_replace(path, n):
        if libc.renameat2(AT_FDCWD, f"{path}.{n}".encode(), AT_FDCWD, f"{path}.{n}.running".encode(), RENAME_NOREPLACE) != 0:
            raise OSError(ctypes.get_errno(), "")

    def lock(path, n):
        fcntl.flock(os.open(f"{path}.{n}.running", os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)

    def work(claim, path, won):
        for n in range(50):
            with contextlib.suppress(OSError):
                claim(path, n)
                won.append(n)

    for n in range(50):
        os.mknod(f"{there}.{n}")
    for claim in exclusive, no_replace, lock:
        won = []
        workers = [threading.Thread(target=work, args=[claim, path, won]) for path in (here, there)]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        assert sorted(won) == [*range(50)], (claim.__name__, won)


globals()[case]()

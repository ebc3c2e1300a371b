"""consistency.py DIR_A DIR_B: one directory through two mounts with caching. Run as root on multi-user mounts.

Further arguments choose cases by name. The slow ones run only then.
"""
import ctypes
import errno
import fcntl
import mmap
import multiprocessing
import os
import random
import shutil
import signal
import socket
import stat
import struct
import sys
import time

libc = ctypes.CDLL(None, use_errno=True)


def write(path, text, mode="w"):
    with open(path, mode) as f:
        f.write(text)


def read(path):
    with open(path) as f:
        return f.read()


def as_user(uid, directory, work):
    """The errno of work(), done by that user."""
    pid = os.fork()
    if pid == 0:
        os.chdir(directory)
        os.setgroups([])
        os.setgid(uid)
        os.setuid(uid)
        try:
            work()
        except OSError as e:
            os._exit(e.errno)
        os._exit(0)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def on_both(a, b, work, rounds):
    """The results of work(directory, side, round, barrier) in two processes."""
    barrier, results = multiprocessing.Barrier(2), multiprocessing.Array("i", 2 * rounds)

    def side(k):
        for i in range(rounds):
            results[2 * i + k] = work((a, b)[k], k, i, barrier)

    processes = [multiprocessing.Process(target=side, args=(k,)) for k in (0, 1)]
    for p in processes:
        p.start()
    for p in processes:
        p.join()
        assert p.exitcode == 0
    return list(zip(results[::2], results[1::2]))


def open_sees_the_last_close(a, b):
    assert not os.path.exists(f"{b}/f")
    for text in ("one", "longer", "LONGER", "x"):
        write(f"{a}/f", text)
        os.utime(f"{a}/f", (1e9, 1e9))
        with open(f"{b}/f") as f:
            assert (os.fstat(f.fileno()).st_size, f.read()) == (len(text), text)


def open_follows_the_name(a, b):
    for i in range(5):
        write(f"{a}/new", f"version {i}")
        os.replace(f"{a}/new", f"{a}/f")
        assert read(f"{b}/f") == f"version {i}"
    os.unlink(f"{a}/f")
    write(f"{b}/f", "again")
    assert read(f"{a}/f") == "again"
    os.rename(f"{a}/f", f"{a}/moved")
    assert as_user(0, b, lambda: read("f")) == errno.ENOENT
    os.mkdir(f"{a}/d")
    write(f"{b}/d/old", "")
    shutil.rmtree(f"{a}/d")
    os.mkdir(f"{a}/d")
    write(f"{b}/d/new", "")
    assert os.listdir(f"{a}/d") == ["new"]


def paths_follow_a_replaced_directory(a, b):
    def fill(text):
        os.makedirs(f"{a}/d/sub")
        write(f"{a}/d/sub/{text}", text)
        write(f"{a}/d/sub/f", text)

    def read_later(_):
        time.sleep(1.1)  # the kernel's name of the file has expired, and those of the directories have not
        return read(f"{b}/d/sub/f")

    fill("0")
    for i, use in enumerate((lambda i: read(f"{b}/d/sub/{i}"), lambda i: read(f"{b}/d/sub/f"), lambda i: os.mkdir(f"{b}/d/sub/new"),
                             lambda i: os.symlink("x", f"{b}/d/sub/link"), lambda i: write(f"{b}/d/sub/{i - 1}", "", "x"),
                             read_later), 1):
        os.listdir(f"{b}/d/sub")
        os.rename(f"{a}/d", f"{a}/old{i}")
        fill(str(i))
        assert use(i) == str(i) or len(os.listdir(f"{a}/d/sub")) == 3


def removed_file_reopens_by_its_descriptor(a, b):
    write(f"{a}/f", "")
    with open(f"{b}/f") as f:
        os.unlink(f"{a}/f")
        assert read(f"/proc/self/fd/{f.fileno()}") == ""


def appends_in_turns(a, b):
    for i in range(10):
        write(f"{(a, b)[i % 2]}/log", str(i), "a")
    assert read(f"{a}/log") == read(f"{b}/log") == "0123456789"
    write(f"{a}/log", "s")
    write(f"{b}/log", "hort", "a")
    assert read(f"{a}/log") == read(f"{b}/log") == "short"


def open_checks_the_present_mode(a, b):
    os.chmod(a, 0o777)
    write(f"{a}/f", "public")
    for _ in range(2):
        os.chmod(f"{a}/f", 0o644)
        os.utime(f"{b}/f")
        assert as_user(4001, b, lambda: read("f")) == 0
        os.chmod(f"{a}/f", 0o600)
        assert as_user(4001, b, lambda: read("f")) == errno.EACCES


def create_respects_the_winner(a, b):
    os.chmod(a, 0o777)
    os.utime(b)

    def work(directory, side, i, barrier):
        def create():
            barrier.wait()
            os.close(os.open(str(i), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600))
        return as_user(4001 + side, directory, create)

    results = on_both(a, b, work, 30)
    assert all(sorted(pair) == [0, errno.EACCES] for pair in results), results


def create_respects_the_acl(a, b):
    os.chmod(a, 0o777)
    entries = ((1, 7, -1), (2, 6, 4001), (2, 4, 4002), (4, 0, -1), (16, 7, -1), (32, 0, -1))
    os.setxattr(a, "system.posix_acl_default", struct.pack("<i", 2) + b"".join(struct.pack("<hhi", *e) for e in entries))
    os.utime(b)

    def work(directory, side, i, barrier):
        def create():
            barrier.wait()
            os.close(os.open(str(i), os.O_WRONLY | os.O_CREAT, 0o660))
        return as_user(4001 + side, directory, create)

    results = [list(pair) for pair in on_both(a, b, work, 30)]
    assert results == [[0, 0 if os.stat(f"{a}/{i}").st_uid == 4002 else errno.EACCES] for i in range(30)], results


def one_rename_wins(a, b):
    def work(directory, side, i, barrier):
        write(f"{directory}/{side}", "")
        barrier.wait()
        return libc.renameat2(-100, f"{directory}/{side}".encode(), -100, f"{directory}/final{i}".encode(), 1)

    assert all(sorted(pair) == [-1, 0] for pair in on_both(a, b, work, 40))


def fallocate_keeps_data(a, b):
    def work(directory, side, i, barrier):
        fd = os.open(f"{directory}/{i}", os.O_RDWR | os.O_CREAT, 0o644)
        barrier.wait()
        os.posix_fallocate(fd, 0, 4) if side == 0 else os.pwrite(fd, b"datadata", 0)
        return os.close(fd) or 0

    on_both(a, b, work, 40)
    assert all(read(f"{a}/{i}") == "datadata" for i in range(40))
    with open(f"{a}/0", "r+") as f:
        assert libc.posix_fallocate(f.fileno(), ctypes.c_long(0), ctypes.c_long(1 << 50)) == errno.ENOSPC


def new_files_get_the_present_group(a, b):
    os.chown(a, 0, 4242)
    os.chmod(a, 0o2775)
    libc.statx(-100, b.encode(), 0x2000, 0x7ff, ctypes.create_string_buffer(256))  # AT_STATX_FORCE_SYNC
    os.mkdir(f"{b}/sub")
    assert (os.stat(f"{b}/sub").st_gid, os.stat(f"{b}/sub").st_mode & stat.S_ISGID) == (4242, stat.S_ISGID)


def links_and_directories_keep_their_identity(a, b):
    os.symlink("target", f"{a}/link")
    ino = os.lstat(f"{a}/link").st_ino
    os.rename(f"{a}/link", f"{a}/renamed")
    assert os.lstat(f"{a}/renamed").st_ino == os.lstat(f"{b}/renamed").st_ino == ino
    os.mkdir(f"{a}/d")
    fd, buf = os.open(f"{a}/d", os.O_RDONLY), ctypes.create_string_buffer(4096)
    assert libc.getdents64(fd, buf, 4096) == 48 and buf.raw[43:46] == b"..\0"
    assert int.from_bytes(buf.raw[24:32], sys.byteorder) == os.stat(a).st_ino
    os.rmdir(f"{a}/d")
    assert libc.statx(fd, b"", 0x3000, 0x7ff, buf) == 0  # AT_EMPTY_PATH | AT_STATX_FORCE_SYNC


def fails(work, *args):
    try:
        work(*args)
    except OSError as e:
        return e.errno
    return 0


def fresh_stat(path):
    libc.statx(-100, path.encode(), 0x2100, 0x7ff, ctypes.create_string_buffer(256))  # AT_STATX_FORCE_SYNC, no links
    return os.lstat(path)


def open_files_outlive_their_names(a, b):
    for size in (100, 3 << 20):
        for remove in (os.unlink, lambda path: os.rename(f"{a}/other", path), lambda path: os.rename(path, f"{a}/other")):
            old = os.urandom(size)
            fails(os.unlink, f"{a}/other")
            write(f"{a}/f", old, "wb")
            write(f"{a}/other", "other")
            with open(f"{b}/f", "r+b", buffering=0) as f:
                remove(f"{a}/f")
                write(f"{a}/f", "new")
                assert os.pwrite(f.fileno(), b"more", size) == 4
                os.fchmod(f.fileno(), 0o600)
                os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                assert f.read() == old + b"more"
                assert os.fstat(f.fileno()).st_mode & 0o777 == 0o600
            assert read(f"{b}/f") == "new" and fresh_stat(f"{a}/f").st_mode & 0o777 == 0o644


def appends_at_once(a, b):
    def work(directory, side, i, barrier):
        fd = os.open(f"{directory}/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        barrier.wait()
        for k in range(30):
            os.write(fd, f"{side} {k:>997}\n".encode())
        return os.close(fd) or 0

    on_both(a, b, work, 1)
    lines = [tuple(map(int, line.split())) for line in read(f"{b}/log").splitlines()]
    assert sorted(lines, key=lambda line: line[0]) == [(side, k) for side in (0, 1) for k in range(30)]


def ofd_lock(f, how):
    kind = fcntl.F_UNLCK if how == fcntl.LOCK_UN else fcntl.F_WRLCK
    fcntl.fcntl(f, fcntl.F_OFD_SETLK if how & fcntl.LOCK_NB else fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", kind, 0, 0, 0, 0))


def locks_guard_a_counter(a, b):
    for lock in (fcntl.flock, fcntl.lockf, ofd_lock):
        def work(directory, side, i, barrier, lock=lock):
            with open(f"{directory}/count", "r+b", buffering=0) as f:
                barrier.wait()
                for _ in range(10):
                    lock(f, fcntl.LOCK_EX)
                    os.pwrite(f.fileno(), str(int(os.pread(f.fileno(), 9, 0)) + 1).encode(), 0)
                    lock(f, fcntl.LOCK_UN)
            return 0

        write(f"{a}/count", "0")
        on_both(a, b, work, 1)
        assert read(f"{b}/count") == "20"


def waiting_for_a_lock_ends(a, b):
    def interrupt(*_):
        raise InterruptedError(errno.EINTR, "alarm")

    write(f"{a}/f", "")
    ready, told = os.pipe()
    pid = os.fork()
    if pid == 0:
        fcntl.lockf(os.open(f"{a}/f", os.O_RDWR), fcntl.LOCK_EX, 10, 10)
        os.write(told, b"x")
        signal.pause()
    os.read(ready, 1)
    with open(f"{b}/f", "r+") as f:
        fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB, 10, 0)
        found = fcntl.fcntl(f, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, 0, 0, 0, 0))
        assert struct.unpack("hhqqi4x", found)[:4] == (fcntl.F_WRLCK, 0, 10, 10)
        signal.signal(signal.SIGALRM, interrupt)
        signal.setitimer(signal.ITIMER_REAL, 0.2)
        assert fails(fcntl.lockf, f, fcntl.LOCK_EX) == errno.EINTR
        os.kill(pid, signal.SIGKILL)
        fcntl.lockf(f, fcntl.LOCK_EX)
    os.waitpid(pid, 0)


def hard_links_are_one_file(a, b):
    write(f"{a}/f", "one")
    os.link(f"{b}/f", f"{b}/g")
    write(f"{a}/g", "two")
    assert read(f"{b}/f") == "two" and fresh_stat(f"{a}/f").st_nlink == 2 and os.path.samefile(f"{a}/f", f"{a}/g")
    os.unlink(f"{a}/f")
    assert read(f"{b}/g") == "two" and fresh_stat(f"{b}/g").st_nlink == 1
    os.mkdir(f"{a}/d")
    assert os.stat(a).st_nlink == 3


def special_files(a, b):
    os.mkfifo(f"{a}/fifo")
    os.mknod(f"{a}/device", stat.S_IFCHR | 0o600, os.makedev(240, 7))
    with socket.socket(socket.AF_UNIX) as s:
        s.bind(f"/proc/self/fd/{os.open(a, os.O_PATH)}/socket")
    assert [stat.filemode(os.stat(f"{b}/{name}").st_mode)[0] for name in ("fifo", "device", "socket")] == list("pcs")
    assert os.stat(f"{b}/device").st_rdev == os.makedev(240, 7)


def acls_are_inherited_and_enforced(a, b):
    entries = ((1, 7, -1), (2, 6, 4001), (4, 0, -1), (16, 7, -1), (32, 0, -1))
    os.setxattr(a, "system.posix_acl_default", struct.pack("<i", 2) + b"".join(struct.pack("<hhi", *e) for e in entries))
    write(f"{a}/f", "shared")
    assert [as_user(uid, b, lambda: read("f")) for uid in (4001, 4002)] == [0, errno.EACCES]
    os.setxattr(f"{a}/f", "security.label", b"x")
    assert os.getxattr(f"{b}/f", "security.label") == b"x"
    os.removexattr(f"{a}/f", "system.posix_acl_access")
    assert as_user(4001, b, lambda: read("f")) == errno.EACCES


def times_stay(a, b):
    for name, size in (("small", 10), ("large", 1 << 20)):
        write(f"{a}/{name}", "x" * size)
        os.utime(f"{a}/{name}", ns=(1001, 2002))
    os.utime(a, ns=(3003, 4004))
    for name in ("small", "large"):
        os.chmod(f"{a}/{name}", 0o600)
        assert (fresh_stat(f"{b}/{name}").st_atime_ns, os.stat(f"{b}/{name}").st_mtime_ns) == (1001, 2002)
        read(f"{b}/{name}")
        assert fresh_stat(f"{b}/{name}").st_mtime_ns == 2002
    write(f"{a}/small", "y")
    assert fresh_stat(b).st_mtime_ns == 4004
    os.unlink(f"{b}/small")
    assert abs(fresh_stat(b).st_mtime - time.time()) < 600


def holes_are_found(a, b):
    with open(f"{a}/f", "wb") as f:
        os.pwrite(f.fileno(), b"x" * 4096, 1 << 30)
        f.truncate(2 << 30)
    with open(f"{b}/f", "rb") as f:
        assert os.lseek(f.fileno(), 0, os.SEEK_DATA) == 1 << 30
        assert os.lseek(f.fileno(), 1 << 30, os.SEEK_HOLE) == (1 << 30) + 4096
        assert 0 < os.fstat(f.fileno()).st_blocks * 512 <= 8 << 20


def ranks_share_a_new_file(a, b):
    def work(directory, side, i, barrier):
        if side == 1:
            barrier.wait()
        fd = os.open(f"{directory}/{i}", os.O_RDWR | os.O_CREAT, 0o644)
        for k in range(side, 40, 2):
            os.pwrite(fd, bytes([k]) * 1000, k * 1000)
            if k == 10:
                barrier.wait()
        barrier.wait()
        right = os.pread(fd, 40000, 0) == b"".join(bytes([k]) * 1000 for k in range(40))
        return os.close(fd) or right

    assert on_both(a, b, work, 2) == [(1, 1)] * 2


def large_and_small_writes_fill_a_new_file(a, b):
    rng, model, end = random.Random(1), bytearray(6 << 20), 0
    with open(f"{a}/f", "wb", buffering=0) as f:
        for _ in range(60):
            data = rng.randbytes(rng.choice((1, 5000, 70000, 700000, 1 << 20)))
            at = rng.choice((end, max(end - 3000, 0), rng.randrange(5) << 20, rng.randrange(5 << 20))) % (5 << 20)
            end = at + os.pwrite(f.fileno(), data, at)
            model[at:end] = data
        f.truncate(len(model))
    with open(f"{b}/f", "rb") as f:
        assert f.read() == model


def mappings_reach_the_other_node(a, b):
    write(f"{a}/f", "." * 5000)
    with open(f"{a}/f", "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
        m[4094:4098] = b"here"
        m.flush()
    assert read(f"{b}/f")[4093:4099] == ".here."


def writes_stand_beside_a_busy_mapping(a, b):
    """Another process keeps the page dirty that a write-only descriptor writes to."""
    for name, flags in (("placed", 0), ("appended", os.O_APPEND)):
        fd = os.open(f"{a}/{name}", os.O_WRONLY | os.O_CREAT | flags)
        os.write(fd, b"." if flags else b"." * 301)
        os.lseek(fd, 1, os.SEEK_SET)
        with open(f"{a}/{name}", "r+b", buffering=0) as f, mmap.mmap(f.fileno(), 0) as m:
            pid = os.fork()
            while pid == 0:
                m[0] = ord(".")
            try:
                for _ in range(300):
                    os.write(fd, b"x")
            finally:
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, 0)
            m.flush()
            assert f.read() == b"." + b"x" * 300
        os.close(fd)
        assert read(f"{b}/{name}") == "." + "x" * 300


def locks_carry_mapped_pages(a, b):
    def work(directory, side, i, barrier):
        with open(f"{directory}/count", "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
            barrier.wait()
            for _ in range(10):
                fcntl.flock(f, fcntl.LOCK_EX)
                m[0] += 1
                fcntl.flock(f, fcntl.LOCK_UN)
        return 0

    write(f"{a}/count", "\0")
    on_both(a, b, work, 1)
    assert read(f"{b}/count") == chr(20)


def locks_end_with_the_last_close(a, b):
    write(f"{a}/f", "")
    for lock in (fcntl.flock, ofd_lock) * 5:
        with open(f"{a}/f", "r+") as mine, open(f"{b}/f", "r+") as other:
            lock(mine, fcntl.LOCK_EX)
            mine.close()
            lock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
    with open(f"{a}/f") as mine, open(f"{b}/f") as other:
        fcntl.flock(mine, fcntl.LOCK_EX)
        os.close(os.dup(mine.fileno()))
        assert fails(fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB) == errno.EAGAIN


def lock_drops_the_cached_name(a, b):
    write(f"{a}/lock", "")
    with open(f"{b}/lock") as f:
        os.stat(f"{b}/lock")
        os.unlink(f"{a}/lock")
        fcntl.flock(f, fcntl.LOCK_EX)
        assert not os.path.exists(f"{b}/lock")


def small_open_file_grows_and_goes(a, b):
    more = os.urandom(1 << 20)
    write(f"{a}/f", "small")
    with open(f"{b}/f", "rb", buffering=0) as f:
        write(f"{a}/f", more, "ab")
        os.unlink(f"{a}/f")
        fcntl.flock(f, fcntl.LOCK_SH)
        assert f.read() == b"small" + more


def changes_of_a_new_file_stand(a, b):
    with open(f"{a}/f", "wb", buffering=0) as f:
        f.write(b"written")
        os.chmod(f"{b}/f", 0o600)
        os.truncate(f"{b}/f", 5)
        os.utime(f"{b}/f", (1e9, 1e9))
    st = fresh_stat(f"{b}/f")
    assert (st.st_mode & 0o777, st.st_mtime, read(f"{b}/f")) == (0o600, 1e9, "writt")
    with open(f"{a}/g", "wb", buffering=0) as f:
        f.write(b"written")
        written = time.time()
        time.sleep(0.2)
    assert fresh_stat(f"{b}/g").st_mtime < written + 0.1


SLOW = (writes_stand_beside_a_busy_mapping,)

for case in (open_sees_the_last_close, open_follows_the_name, paths_follow_a_replaced_directory,
             removed_file_reopens_by_its_descriptor, appends_in_turns,
             open_checks_the_present_mode, create_respects_the_winner, one_rename_wins, fallocate_keeps_data,
             new_files_get_the_present_group, links_and_directories_keep_their_identity, open_files_outlive_their_names,
             appends_at_once, locks_guard_a_counter, waiting_for_a_lock_ends, hard_links_are_one_file, special_files,
             acls_are_inherited_and_enforced, times_stay, holes_are_found, ranks_share_a_new_file,
             large_and_small_writes_fill_a_new_file, mappings_reach_the_other_node, locks_carry_mapped_pages,
             locks_end_with_the_last_close, lock_drops_the_cached_name, small_open_file_grows_and_goes,
             changes_of_a_new_file_stand, create_respects_the_acl, *SLOW):
    if case.__name__ not in sys.argv[3:] and (sys.argv[3:] or case in SLOW):
        continue
    print(case.__name__, flush=True)
    dirs = [f"{top}/{case.__name__}" for top in sys.argv[1:3]]
    os.mkdir(dirs[0])
    os.stat(dirs[1])
    case(*dirs)

"""consistency.py DIR_A DIR_B: one directory through two mounts with the default caching. Run as root on multi-user mounts."""
import ctypes
import errno
import multiprocessing
import os
import shutil
import stat
import sys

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

    assert all(sorted(pair) == [0, errno.EACCES] for pair in on_both(a, b, work, 30))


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


for case in (open_sees_the_last_close, open_follows_the_name, removed_file_reopens_by_its_descriptor, appends_in_turns,
             open_checks_the_present_mode, create_respects_the_winner, one_rename_wins, fallocate_keeps_data,
             new_files_get_the_present_group, links_and_directories_keep_their_identity):
    print(case.__name__, flush=True)
    dirs = [f"{top}/{case.__name__}" for top in sys.argv[1:3]]
    os.mkdir(dirs[0])
    os.stat(dirs[1])
    case(*dirs)

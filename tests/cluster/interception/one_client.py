"""one_client.py CASE HERE THERE: under libpil4dfs.so. The two are one directory on two mounts."""
import contextlib
import ctypes
import errno
import fcntl
import mmap
import multiprocessing
import os
import random
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

HERE, THERE = sys.argv[2:]
KERNEL_KEEPS_S = 0.25  # then the library may change a name that the kernel has known
CLAIM_S, MAILBOX_NR = 10, 1024  # as in posix/intercept.h
fork = multiprocessing.get_context("fork")
SERVER = """import os, sys
for line in sys.stdin:
    try: print(repr(eval(line)), flush=True)
    except OSError as e: print(-e.errno, flush=True)
"""
server = subprocess.Popen([sys.executable, "-c", SERVER], env={}, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def plain(code):
    """Evaluates it without the library."""
    print(code, file=server.stdin, flush=True)
    return eval(server.stdout.readline())


def own(code):
    try:
        return eval(code)
    except OSError as e:
        return -e.errno


def look(path):
    return f"[(*s[:2], *s[3:7], s.st_mtime_ns, s.st_ctime_ns, s.st_blocks, s.st_blksize) for s in [os.lstat({path!r})]]"


def agree(name):
    views = own(look(f"{HERE}/{name}")), plain(look(f"{HERE}/{name}")), plain(look(f"{THERE}/{name}"))
    assert views[0] == views[1] == views[2], (name, views)


def together(work, nr):
    ranks = [fork.Process(target=work, args=[rank]) for rank in range(nr)]
    for rank in ranks:
        rank.start()
    for rank in ranks:
        rank.join()
    assert not any(rank.exitcode for rank in ranks)


def views():
    """The library, the kernel and another node agree after every change, whoever has made it."""
    rng, nr = random.Random(1), 60
    for i in range(nr):
        Path(f"{HERE}/{i}").write_bytes(bytes(i))
    time.sleep(KERNEL_KEEPS_S)
    for i in range(nr):
        a, b = f"{HERE}/{i}", f"{HERE}/new{i}"
        os.stat(a)
        before = plain(look(HERE))
        rng.choice([lambda: os.unlink(a), lambda: os.rename(a, b), lambda: os.mkdir(b)])()
        assert plain(look(HERE)) != before
        for name in ".", str(i), f"new{i}":
            agree(name)
    assert sorted(os.listdir(HERE)) == sorted(plain(f"os.listdir({THERE!r})"))
    for top in HERE, THERE:
        for change in "open(p, 'w').write('ab')", "os.chmod(p, 0o600)", "os.link(p, p + '2')", "os.unlink(p + '2')", "os.unlink(p)":
            plain(f"[{change} for p in ['{top}/f']]")
            agree("f")
            agree("f")


def paths():
    """A path that the library knows stops working when an ancestor changes."""
    changes = {"os.rename(p, p + '2')": errno.ENOENT, "os.chmod(p, 0o600)": errno.EACCES,
               "os.rename(p + '/b', p + '/x'), os.makedirs(p + '/b/c')": errno.ENOENT}
    for idx, (top, change) in enumerate((top, change) for top in (HERE, THERE) for change in changes):
        path = f"{HERE}/{idx}/a/b/c/f"
        os.makedirs(os.path.dirname(path))
        Path(path).touch()
        for _ in range(50):
            os.stat(path)
        plain(f"[({change}) for p in ['{top}/{idx}/a']]")
        assert own(look(path)) == own(f"os.unlink({path!r})") == -changes[change], (top, change)


def threads():
    """Every thread notices a new mount on a name, and reads a whole block of one file while another thread replaces the descriptor."""
    libc, name, block = ctypes.CDLL(None), f"{HERE}/f", 4096
    Path(name).touch()
    files = [os.open(f"{HERE}/{letter}", os.O_RDWR | os.O_CREAT) for letter in "ab"]
    for fd, letter in zip(files, b"ab"):
        os.write(fd, bytes([letter]) * (1 << 20))
    shared_fd, turn, failures = os.dup(files[0]), 0, []

    def work():
        while turn < 60:  # it is odd during a change
            before, ino = turn, os.stat(name).st_ino
            if before == turn and before % 2 == 0 and (ino == os.fstat(files[0]).st_ino) != (before % 4 == 2):
                failures.append(f"stat in turn {before}")
            if before % 8 == 0 and os.pread(shared_fd, block, 0) not in (b"a" * block, b"b" * block):
                failures.append(f"read in turn {before}")

    workers = [threading.Thread(target=work, daemon=True) for _ in range(8)]
    for worker in workers:
        worker.start()
    while turn < 60:
        for i in range(20):
            os.dup2(files[i % 2], shared_fd)
            time.sleep(0.001)
        turn += 1
        ms_bind, mnt_detach = 4096, 2
        if turn % 4 == 1:
            assert libc.mount(f"{HERE}/a".encode(), name.encode(), None, ms_bind, None) == 0
        else:
            assert libc.umount2(name.encode(), mnt_detach) == 0
        turn += 1
    for worker in workers:
        worker.join()
    assert not failures, failures


def exclusive():
    """Of the processes of two nodes, exactly one creates each name."""
    def work(rank):
        for i in range(100):
            with contextlib.suppress(FileExistsError):
                fd = os.open(f"{(HERE, THERE)[rank % 2]}/{i}", os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_APPEND, 0o666)
                os.write(fd, b"x")
                os.close(fd)

    os.umask(0o027)
    together(work, 6)
    assert {(s.st_size, s.st_mode) for s in (os.stat(f"{HERE}/{i}") for i in range(100))} == {(1, 0o100640)}


def claimed(flags=0):
    """Of the processes that make the same rename, with and without the library, exactly one succeeds."""
    def work(rank):
        libc, top = ctypes.CDLL("libc.so.6" if rank % 2 else None), (HERE, THERE)[rank // 2]
        for i in range(len(wins)):
            step.wait(60)
            if libc.renameat2(-1, f"{top}/todo{i}".encode(), -1, f"{top}/doing{i}".encode(), flags) == 0:
                with wins.get_lock():
                    wins[i] += 1

    wins, step = fork.Array("i", 600), fork.Barrier(4)
    for i in range(len(wins)):
        (Path.mkdir if i % 3 == 0 else Path.touch)(Path(f"{HERE}/todo{i}"))
        if i % 3 == 1:
            os.link(f"{HERE}/todo{i}", f"{HERE}/link{i}")
    together(work, 4)
    assert set(wins) == {1}, list(wins)


def stalled():
    """A rename loses also if the kernel has taken the old name from its cache before dfuse stalled, and has seen a third link since."""
    def serves_here(pid):
        with contextlib.suppress(OSError):
            return f"\0-m\0{os.path.dirname(HERE)}\0" in Path(f"/proc/{pid}/cmdline").read_text()

    daemons = [int(pid) for pid in os.listdir("/proc") if pid.isdigit() and serves_here(pid)]
    assert daemons
    for i in range(4):
        plain(f"os.mkdir('{HERE}/{i}'), os.chdir('{HERE}/{i}'), os.mknod('a'), {i} % 2 and os.link('a', 'c'), os.listdir()")
        time.sleep(2 * KERNEL_KEEPS_S)
        print(f"[os.stat('.'), os.stat('a'), os.stat('a'), {i} % 2 and os.stat('c'), [os.kill(p, {signal.SIGSTOP:d}) for p in {daemons}],"
              "print(flush=True)] and os.rename('a', 'b')", file=server.stdin, flush=True)
        try:
            server.stdout.readline()
            result = own(f"os.rename('{THERE}/{i}/a', '{THERE}/{i}/b')")
        finally:
            for pid in daemons:
                os.kill(pid, signal.SIGCONT)
        assert {result, eval(server.stdout.readline())} == {None, -errno.ENOENT}


def exchanged():
    """An exchange that succeeds has happened, also while another node exchanges the same names."""
    def work(rank):
        libc, top = ctypes.CDLL("libc.so.6", use_errno=True), (HERE, THERE)[rank].encode()
        for _ in range(20):
            if libc.renameat2(-1, top + b"/0", -1, top + b"/1", 2) == 0:
                done[rank] += 1
            else:
                assert ctypes.get_errno() == errno.ESTALE

    done = fork.RawArray("i", 2)
    for name in "01":
        Path(f"{HERE}/{name}").write_text(name)
    for _ in range(20):
        together(work, 2)
        assert int(Path(f"{HERE}/0").read_text()) == sum(done) % 2
    assert min(done) > 0


def hidden():
    """A rename has one winner also if dfuse cannot see its callers."""
    claimed()


def token():
    """A file, a directory or a hard link that processes take by a rename is a mutex, and a loser gets only ENOENT."""
    def work(rank):
        libc, top = ctypes.CDLL("libc.so.6", use_errno=True), f"{(HERE, THERE)[rank % 2]}/{kind}".encode()
        for _ in range(1500 if kind == "file" else 600):
            libc.access(top + b"/held", os.F_OK)  # the kernel then has entries for both names
            libc.access(top + b"/../third", os.F_OK)
            if libc.rename(top + b"/free", top + b"/held") == 0:
                assert libc.rename(top + b"/held", top + b"/free") == 0, ctypes.get_errno()
            else:
                assert ctypes.get_errno() == errno.ENOENT

    Path(f"{HERE}/third").touch()
    for kind, make in {"file": Path.touch, "directory": Path.mkdir, "link": lambda path: os.link(f"{HERE}/third", path)}.items():
        print(kind, flush=True)
        os.mkdir(f"{HERE}/{kind}")
        make(Path(f"{HERE}/{kind}/free"))
        together(work, 4)


def moved():
    """A thread that has last seen a file under its old name gets the usual results at the new one."""
    calls = {"os.mkdir(b)": -errno.EEXIST, "os.symlink('x', b)": -errno.EEXIST, "os.mkfifo(b)": -errno.EEXIST, "os.rename(b, a)": [None],
             "os.link(b, a) or os.rename(a, b) or os.lstat(a).st_nlink": [2]}
    for i, (call, result) in enumerate(calls.items()):
        Path(f"{THERE}/a{i}").touch()
        plain(f"os.lstat('{HERE}/a{i}').st_ino")
        os.rename(f"{THERE}/a{i}", f"{THERE}/b{i}")
        assert plain(f"[{call} for a, b in [('{HERE}/a{i}', '{HERE}/b{i}')]]") == result, call
    plain(f"os.makedirs('{HERE}/x/x/x'), os.mknod('{HERE}/x/x/x/x'), [os.lstat('{HERE}/x/x/x/x').st_ino for _ in range(9)]")
    for depth in range(4):
        os.rename(f"{THERE}{'/y' * depth}/x", f"{THERE}{'/y' * depth}/y")
    assert plain(f"os.rename('{HERE}/y/y/y/y', '{HERE}/y/y/y/z')") is None


def recalled():
    """The library asks the servers itself as soon as another node has begun to change the directory."""
    for i in range(10):
        assert not os.path.lexists(f"{HERE}/absent{i}")
    for i in range(150):
        plain(f"os.mknod('{THERE}/{i}')")
        assert os.stat(f"{HERE}/{i}").st_size == 0


def delayed():
    """A node that delays the writes of a new file sees at once that the library has removed it."""
    for i in range(12):
        fd = plain(f"os.open('{THERE}/{i}', os.O_CREAT | os.O_RDWR)")
        plain(f"os.write({fd}, b'x')")
        os.unlink(f"{HERE}/{i}")
        assert plain(f"os.fstat({fd}).st_nlink, os.pread({fd}, 2, 0)") == (0, b"x")


def suspended():
    """A create that is suspended for longer than its claim of a mailbox still succeeds."""
    def work(name):
        for i in range(10**6):
            os.close(os.open(f"{HERE}/{name}.{i}", os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644))
            if done.value:
                return

    done = fork.RawValue("i", 0)
    victims = [fork.Process(target=work, args=[rank]) for rank in range(16)]
    for victim in victims:
        victim.start()
    time.sleep(1)
    for victim in victims:
        os.kill(victim.pid, signal.SIGSTOP)
    done.value = 1
    time.sleep(CLAIM_S + 1)
    for i in range(2 * MAILBOX_NR):  # each thread has another id
        thread = threading.Thread(target=work, args=[f"thread{i}"])
        thread.start()
        thread.join()
    for victim in victims:
        os.kill(victim.pid, signal.SIGCONT)
        victim.join()
    assert not any(victim.exitcode for victim in victims)


def signalled():
    """A process that stops or dies within a change holds up nobody, and leaves no wrong cache."""
    def work(top):
        for i in range(10**6):
            os.mkdir(f"{top}/{i}")
            started.set()
            os.rmdir(f"{top}/{i}")

    for turn in range(6):
        top, started = f"{HERE}/{turn}", fork.Event()
        os.mkdir(top)
        victim = fork.Process(target=work, args=[top])
        victim.start()
        started.wait()
        for sig in signal.SIGSTOP, signal.SIGKILL:
            os.kill(victim.pid, sig)
            os.waitid(os.P_PID, victim.pid, os.WSTOPPED if sig == signal.SIGSTOP else os.WEXITED | os.WNOWAIT)
            Path(f"{top}/file").touch()
            # Its last request may still be on its way.
            first, here, last = (sorted(plain(f"os.listdir('{side}/{turn}')")) for side in (THERE, HERE, THERE))
            assert here in (first, last)


def phases():
    """For counting requests."""
    def work(rank):
        names = [f"{HERE}/{rank}.{i}" for i in range(200)]
        for name in names:
            Path(name).write_bytes(bytes(100))
        assert all(os.stat(name).st_size == 100 for name in names)
        time.sleep(KERNEL_KEEPS_S)
        for name in names[::2]:
            os.unlink(name)
        assert all(len(Path(name).read_bytes()) == 100 for name in names[1::2])

    together(work, 4)


def lazy():
    """A lazy descriptor keeps its position and its file when it becomes the kernel's."""
    def child_writes(fd):
        together(lambda _: os.write(fd, b"!"), 1)
        os.lseek(fd, -1, os.SEEK_CUR)

    def is_placeholder(fd):
        return "lazy descriptor" in plain(f"os.readlink('/proc/{os.getpid()}/fd/{fd}')")

    calls = [os.dup, child_writes, lambda fd: mmap.mmap(fd, 0), lambda fd: fcntl.flock(fd, fcntl.LOCK_UN), lambda fd: os.fchmod(fd, 0o600),
             lambda fd: os.pwrite(fd, b"far", 1 << 20), lambda _: os.unlink(path), lambda fd: ctypes.CDLL(None).fdopen(fd, b"r"),
             lambda fd: ctypes.CDLL(None).dprintf(fd, b""), lambda fd: os.readlink(f"/proc/self/fd/{fd}"),
             lambda fd: os.stat(f"/dev/fd/{fd}")]
    for i, call in enumerate(calls):
        path = f"{HERE}/{i}"
        fd = os.open(path, os.O_CREAT | os.O_RDWR, 0o644)
        os.write(fd, b"ab")
        os.fsync(fd)
        assert is_placeholder(fd) and os.fstat(fd)[:7] == os.stat(path)[:7] and os.lseek(fd, 0, os.SEEK_END) == 2
        assert plain(f"open({path!r}).read()") == "ab"
        call(fd)
        assert not is_placeholder(fd) and os.write(fd, b"c") == 1 and os.pread(fd, 3, 0) == b"abc", i
    for top in HERE, THERE:
        fd = os.open(f"{HERE}/{len(top)}.old", os.O_CREAT | os.O_WRONLY, 0o644)
        assert plain(f"os.rename('{top}/{len(top)}.old', '{top}/moved') or open('{HERE}/moved').read()") == ""
        for data in b"a", bytes(100000):
            os.write(fd, data)
            agree("moved")
        assert own(f"os.read({fd}, 1)") == -errno.EBADF and Path(f"{HERE}/moved").read_bytes() == b"a" + bytes(100000)
    raw_calls_fail(os.open(f"{HERE}/raw", os.O_CREAT | os.O_RDWR, 0o644))


def raw_calls_fail(fd):
    """On a descriptor with O_PATH, the kernel would answer all but the last two."""
    libc, out, empty_path, dont_sync = ctypes.CDLL(None), ctypes.create_string_buffer(4096), 0x1000, 0x4000
    by_proc = b"/proc/self/fd/%d" % fd
    calls = [((332, 291), fd, b"", empty_path, 0xfff, out), ((332, 291), fd, b"", empty_path | dont_sync, 0, out),  # statx
             ((5, 80), fd, out), ((262, 79), fd, b"", out, empty_path), ((262, 79), -1, by_proc, out, 0),  # fstat, fstatat
             ((138, 44), fd, out), ((267, 78), fd, b"", out, 4096), ((257, 56), -1, by_proc, os.O_RDONLY),  # fstatfs, readlinkat, openat
             ((439, 439), fd, b"", os.R_OK, empty_path), ((260, 54), fd, b"", -1, -1, empty_path),  # faccessat2, fchownat
             ((0, 63), fd, out, 1), ((8, 62), fd, 0, os.SEEK_END)]  # read, lseek
    os.write(fd, b"ab")
    for numbers, *args in calls:
        assert libc.syscall(numbers[os.uname().machine == "aarch64"], *args) == -1, numbers
    assert os.fstat(fd).st_size == 2 and os.pread(fd, 3, 0) == b"ab"
    libc.syscall((3, 57)[os.uname().machine == "aarch64"], fd)  # close
    assert os.open(HERE, os.O_PATH | os.O_NOFOLLOW) == fd and os.path.samestat(os.fstat(fd), os.stat(HERE))


globals()[sys.argv[1]]()

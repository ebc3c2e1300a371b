"""Jobs under a library that are killed in a large write. Usage: CASE HERE THERE [ENGINE-PID...], with two mounts of one container."""
import contextlib
import errno
import fcntl
import os
import signal
import subprocess
import sys
import threading
import time

MIB, RWF_NOAPPEND = 1 << 20, 0x20
case, here, there, *engines = sys.argv[1:]


def hanging_write():
    """The test stops a rank between the two uses of the FIFO "step"."""
    fd = os.open(f"{here}/saved", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    os.write(fd, b"a" * 2 * MIB)
    os.ftruncate(fd, 1000)
    open("step", "w").close()
    open("step").read()
    os.pwrite(fd, b"k" * 16 * MIB, 1000)


def job_start(prepare, write=os.write):
    """Return a process that has written the first part to the descriptor from prepare(), and has stopped."""
    if pid := os.fork():
        assert os.WIFSTOPPED(os.waitpid(pid, os.WUNTRACED)[1])
        return pid
    fd, data = prepare(), b"k" * 12 * MIB
    for _ in range(2):
        os.write(fd, b"a" * 4 * MIB)
    os.kill(os.getpid(), signal.SIGSTOP)
    write(fd, data)
    os._exit(0)


@contextlib.contextmanager
def killed_beside(engine, pid, how=signal.SIGKILL):
    os.kill(int(engine), signal.SIGSTOP)
    try:
        os.kill(pid, signal.SIGCONT)
        time.sleep(0.7)
        os.kill(pid, how)
        yield
    finally:
        os.kill(int(engine), signal.SIGCONT)
    os.waitpid(pid, 0)


def resume(fd):
    os.pwrite(fd, b"s", os.fstat(fd).st_size)


def check(name):
    with open(f"{there}/{name}", "rb") as file, open(here + ".log") as log:
        data, said = file.read(), log.read()
    assert 0 not in data and data.endswith(b"s") and f"'{name}'" not in said, (data.find(0), len(data), said)


def next_step(how=signal.SIGKILL, flags=0, write=os.write):
    """The next job begins when the killed one has ended."""
    for name, engine in ((case + engine, engine) for engine in engines[:2]):
        fd = os.open(f"{there}/{name}", os.O_WRONLY | os.O_CREAT)
        with killed_beside(engine, job_start(lambda: os.open(f"{here}/{name}", os.O_WRONLY | flags), write), how):
            time.sleep(1)
        resume(fd)
        os.close(fd)
        check(name)


def terminated():
    next_step(signal.SIGTERM)


def not_appended():
    next_step(flags=os.O_APPEND, write=lambda fd, data: os.pwritev(fd, [data], 8 * MIB, RWF_NOAPPEND))


def two_threads():
    def write(fd, data):
        threading.Thread(target=os.write, args=(fd, data[:6 * MIB + 5])).start()
        os.write(fd, data[:6 * MIB + 5])

    next_step(write=write)


def handled():
    """The write fails after ten seconds. The job adds a last record at once, and the engine returns only then."""
    def write(fd, data):
        def fail(*_):
            raise TimeoutError

        signal.signal(signal.SIGTERM, fail)
        with contextlib.suppress(TimeoutError):
            os.write(fd, data)
        os.close(told)
        os.lseek(fd, 0, whence)
        os.write(fd, b"s")

    for whence, engine in zip((os.SEEK_END, os.SEEK_CUR), engines):
        heard, told = os.pipe()
        job = job_start(lambda: os.open(f"{here}/{case}{whence}", os.O_WRONLY | os.O_CREAT), write)
        os.close(told)
        with killed_beside(engine, job, signal.SIGTERM):
            os.read(heard, 1)
            time.sleep(0.3)
        check(f"{case}{whence}")
        assert os.stat(f"{there}/{case}{whence}").st_size == 8 * MIB + 1


def absent_server():
    """One engine misses the write, and another is away from after its chunks until the killed job has ended."""
    def resume_and_close():
        resume(fd)
        os.close(fd)

    for slow, absent in zip(engines[:2], engines[1:]):
        name = case + absent
        fd, successor = os.open(f"{there}/{name}", os.O_WRONLY | os.O_CREAT), threading.Thread(target=resume_and_close)
        job = job_start(lambda: os.open(f"{here}/{name}", os.O_WRONLY))
        try:
            os.kill(int(slow), signal.SIGSTOP)
            os.kill(job, signal.SIGCONT)
            time.sleep(0.7)
            os.kill(int(absent), signal.SIGSTOP)
            os.kill(job, signal.SIGKILL)
            os.kill(int(slow), signal.SIGCONT)
            os.waitpid(job, 0)
            successor.start()
            time.sleep(1)
        finally:
            for engine in slow, absent:
                os.kill(int(engine), signal.SIGCONT)
        successor.join()
        check(name)


def is_cut_or_logged(name):
    with open(f"{there}/{name}", "rb") as file, open(here + ".log") as log:
        return 0 not in file.read() or f"killed while it wrote '{name}'" in log.read()


def closed_meanwhile():
    """Another thread closes the descriptor during the write, so the kill closes nothing."""
    def write(fd, data):
        threading.Timer(0.3, os.close, [fd]).start()
        os.write(fd, data)

    with killed_beside(engines[0], job_start(lambda: os.open(f"{here}/{case}", os.O_WRONLY | os.O_CREAT), write)):
        time.sleep(0.3)
    assert any(is_cut_or_logged(case) for _ in range(6))  # each read of a gap waits for it


def replaced_meanwhile():
    """The write has outlasted its lease when dfuse is replaced."""
    job = job_start(lambda: os.open(f"{here}/{case}", os.O_WRONLY | os.O_CREAT))
    os.kill(int(engines[0]), signal.SIGSTOP)
    try:
        os.kill(job, signal.SIGCONT)
        time.sleep(0.7)
        os.kill(job, signal.SIGSTOP)
        os.waitpid(job, os.WUNTRACED)
    finally:
        os.kill(int(engines[0]), signal.SIGCONT)
    time.sleep(6)
    subprocess.run(["dfuse", "--replace", here], check=True, env=os.environ | {"LD_PRELOAD": ""})
    os.kill(job, signal.SIGKILL)
    os.waitpid(job, 0)
    assert is_cut_or_logged(case)


def lock_file(directory=there):
    """The next job waits for an fcntl lock on another file, and resumes at the size."""
    def prepare(directory, name):
        fds = [os.open(f"{directory}/{name}{suffix}", os.O_RDWR | os.O_CREAT) for suffix in (".lock", "")]
        fcntl.lockf(fds[0], fcntl.LOCK_EX)
        return fds[1]

    for engine in engines:
        job = job_start(lambda: prepare(here, engine))
        if not (successor := os.fork()):
            resume(prepare(directory, engine))
            os._exit(0)
        with killed_beside(engine, job):
            time.sleep(1)
        assert os.waitpid(successor, 0)[1] == 0
        check(engine)


def local_lock():
    """The same with the kernel's own locks, and the next job on the same mount."""
    lock_file(here)


def other_lock():
    """Another program's lock does not wait for the cut. Some engine has a chunk, and nothing that the lock needs."""
    def use():
        fcntl.flock(fd, fcntl.LOCK_EX)
        fcntl.flock(fd, fcntl.LOCK_UN)

    fd = os.open(f"{here}/other.lock", os.O_RDWR | os.O_CREAT)
    for engine in engines:
        use()
        job, user = job_start(lambda: os.open(f"{here}/other{engine}", os.O_WRONLY | os.O_CREAT)), threading.Thread(target=use)
        with killed_beside(engine, job):
            time.sleep(0.3)
            user.start()
            user.join(10)
            came_first = not user.is_alive() and os.waitid(os.P_PID, job, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None
        user.join()
        if came_first:
            return
    sys.exit("the lock has always waited for the killed writer")


def shared_descriptor():
    """The position is behind the killed write, so the parent's next write must fail rather than leave a gap."""
    refused_nr = 0
    for engine in engines:
        fd = os.open(f"{here}/shared{engine}", os.O_WRONLY | os.O_CREAT)
        with killed_beside(engine, job_start(lambda: fd)):
            time.sleep(0.3)
        try:
            os.write(fd, b"s")
        except OSError as error:
            assert error.errno == errno.EIO
            refused_nr += 1
            os.lseek(fd, 0, os.SEEK_END)
            os.write(fd, b"s")
        os.close(fd)
        with open(f"{there}/shared{engine}", "rb") as file:
            data = file.read()
            assert 0 not in data and data.endswith(b"s")
    assert refused_nr > 0


globals()[case]()

"""Jobs under a library that are killed in a large write. Usage: CASE HERE THERE [ENGINE-PID...], with two mounts of one container."""
import contextlib
import fcntl
import os
import signal
import sys
import time

MIB = 1 << 20
case, here, there, *engines = sys.argv[1:]


def hanging_write():
    """The test stops a rank between the two uses of the FIFO "step"."""
    fd = os.open(f"{here}/saved", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    os.write(fd, b"a" * 2 * MIB)
    os.ftruncate(fd, 1000)
    open("step", "w").close()
    open("step").read()
    os.pwrite(fd, b"k" * 16 * MIB, 1000)


def job_start(prepare):
    """Return a process that has written the first part to the descriptor from prepare(), and has stopped."""
    if pid := os.fork():
        assert os.WIFSTOPPED(os.waitpid(pid, os.WUNTRACED)[1])
        return pid
    fd, data = prepare(), b"k" * 12 * MIB
    for _ in range(2):
        os.write(fd, b"a" * 4 * MIB)
    os.kill(os.getpid(), signal.SIGSTOP)
    os.write(fd, data)
    os._exit(0)


@contextlib.contextmanager
def killed_beside(engine, pid):
    os.kill(int(engine), signal.SIGSTOP)
    try:
        os.kill(pid, signal.SIGCONT)
        time.sleep(0.7)
        os.kill(pid, signal.SIGKILL)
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


def next_step():
    """The next job begins when the killed one has ended."""
    for engine in engines:
        fd = os.open(f"{there}/step{engine}", os.O_WRONLY | os.O_CREAT)
        with killed_beside(engine, job_start(lambda: os.open(f"{here}/step{engine}", os.O_WRONLY))):
            time.sleep(0.3)
        resume(fd)
        os.close(fd)
        check(f"step{engine}")


def lock_file():
    """The next job waits for an fcntl lock on another file, and resumes at the size."""
    def prepare(directory, name):
        fds = [os.open(f"{directory}/{name}{suffix}", os.O_RDWR | os.O_CREAT) for suffix in (".lock", "")]
        fcntl.lockf(fds[0], fcntl.LOCK_EX)
        return fds[1]

    for engine in engines:
        job = job_start(lambda: prepare(here, engine))
        if not (successor := os.fork()):
            resume(prepare(there, engine))
            os._exit(0)
        with killed_beside(engine, job):
            time.sleep(1)
        assert os.waitpid(successor, 0)[1] == 0
        check(engine)


def shared_descriptor():
    """The position is behind the killed write, so the parent's next write leaves a gap. dfuse must log it."""
    gap_nr = 0
    for engine in engines:
        fd = os.open(f"{here}/shared{engine}", os.O_WRONLY | os.O_CREAT)
        with killed_beside(engine, job_start(lambda: fd)):
            time.sleep(0.3)
        os.write(fd, b"s")
        os.close(fd)
        with open(f"{there}/shared{engine}", "rb") as file, open(here + ".log") as log:
            has_gap = 0 in file.read()
            assert has_gap == (f"killed while it wrote 'shared{engine}'" in log.read()), has_gap
        gap_nr += has_gap
    assert gap_nr > 0


globals()[case]()

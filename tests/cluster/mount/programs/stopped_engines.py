"""stopped_engines.py CASE DIR: where calls wait while the engines in $ENGINES stand still."""
import contextlib
import fcntl
import os
import signal
import sys
import threading
import time
from pathlib import Path


def await_true(condition):
    deadline = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def has_stopped(pid):
    """The other threads run on until the one that gets the signal has had a processor."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return all(path.read_text().rpartition(") ")[2][0] == "T" for path in Path(f"/proc/{pid}/task").glob("*/stat"))


@contextlib.contextmanager
def stopped():
    pids = [int(pid) for pid in os.environ["ENGINES"].split()]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        await_true(lambda: all(map(has_stopped, pids)))
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def lookups():
    """Each waits for dfuse, and none for another lookup."""
    names = [f"missing{i}" for i in range(4)]
    threads = [threading.Thread(target=os.path.exists, args=[name]) for name in names]
    with stopped():
        for thread in threads:
            thread.start()
        time.sleep(1)
        places = {Path(f"/proc/self/task/{thread.native_id}/wchan").read_text() for thread in threads}
    assert len(places) == 1, places


def killed_writer():
    """The write does not end before the engines have answered."""
    fd = os.open("locked", os.O_CREAT | os.O_WRONLY)
    fcntl.flock(fd, fcntl.LOCK_EX)
    with stopped():
        pid = os.fork()
        if pid == 0:
            os._exit(os.write(fd, b"old"))
        time.sleep(0.5)
        os.kill(pid, signal.SIGKILL)
        time.sleep(3)
        assert Path(f"/proc/{pid}/fdinfo/{fd}").exists()
    os.waitpid(pid, 0)
    assert Path("locked").read_bytes() == b"old"


os.chdir(sys.argv[2])
globals()[sys.argv[1]]()

"""replaced.py WRITER-DIR READER-DIR ROUNDS: calls by name succeed while another client keeps replacing the file."""
import collections
import os
import random
import signal
import sys
import time
from collections.abc import Callable

WRITER, READER, ROUNDS = sys.argv[1], sys.argv[2], int(sys.argv[3])


def replace(data: bytes) -> None:
    with open(f"{WRITER}/next", "wb") as file:
        file.write(data)
    os.rename(f"{WRITER}/next", f"{WRITER}/replaced")


def interrupt(reader: int, data: bytes) -> None:
    """Each replacement falls between two steps of one of the reader's calls."""
    pauses = random.Random(1)
    for _ in range(ROUNDS):
        time.sleep(pauses.uniform(0.002, 0.015))
        os.kill(reader, signal.SIGSTOP)
        try:
            replace(data)
        finally:
            os.kill(reader, signal.SIGCONT)


def reads(path: str, flags: int, data: bytes) -> bool:
    with open(os.open(path, flags), "rb") as file:
        return file.read() == data and os.fstat(file.fileno()).st_size == len(data)


def failures(data: bytes) -> collections.Counter[str]:
    path = f"{READER}/replaced"
    calls: dict[str, Callable[[], bool | None]] = {
        "open": lambda: reads(path, os.O_RDONLY, data),
        "create": lambda: reads(path, os.O_RDWR | os.O_CREAT, data),
        "stat": lambda: os.stat(path).st_size == len(data),
        "chmod": lambda: os.chmod(path, 0o640),
        "utime": lambda: os.utime(path),
        "truncate": lambda: os.truncate(path, len(data)),
    }
    failed: collections.Counter[str] = collections.Counter()
    replace(data)
    reader = os.getpid()
    if os.fork() == 0:
        interrupt(reader, data)
        os._exit(0)
    while (ended := os.waitpid(-1, os.WNOHANG))[0] == 0:
        for name, call in calls.items():
            try:
                if call() is False:
                    failed[f"{name} of {len(data)} bytes: wrong result"] += 1
            except OSError as error:
                failed[f"{name} of {len(data)} bytes: {error.strerror}"] += 1
    assert ended[1] == 0
    return failed


if os.fork() != 0:  # the caller must not see its child stop
    sys.exit(os.wait()[1] != 0)
found = failures(b"s" * 3000) + failures(b"l" * 50_000)
assert not found, found

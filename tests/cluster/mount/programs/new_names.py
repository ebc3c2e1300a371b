"""new_names.py MOUNT OTHER-MOUNT DFUSE-PID: the kernel keeps the names of a batch of new files, but none that another node has changed."""
import itertools
import os
import sys
import time
from pathlib import Path

BATCH_NR, FILE_NR, BRIEF_S = 16, 48, 0.12
here, there = map(Path, sys.argv[1:3])
numbers = itertools.count()


def answers() -> int:
    """dfuse answers each request with one writev()."""
    return int(Path(f"/proc/{sys.argv[3]}/io").read_text().split("syscw:")[1].split()[0])


def batch() -> tuple[Path, Path, list[str]]:
    """Return a new directory on both mounts, and the names in it that the kernel may keep for long."""
    directory, names = f"batch{next(numbers)}", [f"f{n}" for n in range(FILE_NR)]
    (here / directory).mkdir()
    for name in names:
        os.close(os.open(here / directory / name, os.O_CREAT | os.O_RDWR))
    return here / directory, there / directory, names[BATCH_NR:]


def stat_requests() -> int:
    near, _, names = batch()
    time.sleep(BRIEF_S)  # any other name has expired by then
    directory = os.open(near, os.O_RDONLY)
    os.fstat(directory)
    before = answers()
    for name in names:
        os.stat(name, dir_fd=directory)
    request_nr = answers() - before
    os.close(directory)
    return request_nr


def is_gone(path: Path) -> bool:
    """O_PATH asks for no attributes, so it shows a stale name."""
    try:
        os.close(os.open(path, os.O_PATH))
    except FileNotFoundError:
        return True
    return False


# On a busy machine a name or a delegation can lapse, which adds to the count.
assert any(stat_requests() == 0 for _ in range(30)), f"{stat_requests()} requests for {FILE_NR - BATCH_NR} calls"

near, far, names = batch()
(far / names[-1]).unlink()
assert is_gone(near / names[-1])

for kind in "own", "shared", "busy":  # the kernel moves a name with its time, also where the mount has no delegation
    (here / kind).mkdir()
    near, far, names = batch()
    for n in range(0 if kind == "own" else 3):
        (there / kind / f"far{n}").touch()
        (here / kind / f"near{n}").touch()
    (near / names[-1]).rename(here / kind / "moved")
    time.sleep(BRIEF_S)
    (there / kind / "moved").unlink()
    assert is_gone(here / kind / "moved"), kind

# A rename has waited for the name of a batch. A job that goes on in that way must not wait again.
assert all(stat_requests() > 0 for _ in range(10)), "a batch has followed a rename that waited for one"

"""open_files.py MOUNT OTHER-MOUNT COUNTER: dfuse takes no more locks for a removal, a recall or a second when many files are open."""
import os
import resource
import sys
import time
from pathlib import Path
from typing import Callable

FILE_NR, STEP_NR, SETTLE_S = 1500, 20, 7
here, there, counter = map(Path, sys.argv[1:])


def remove(name: str) -> None:
    (here / "work" / name).mkdir()
    for _ in range(3):  # the mount gets its delegation
        os.listdir(here / "work" / name)
    (here / "work" / name).rmdir()


def recall(name: str) -> None:
    for _ in range(3):
        os.listdir(here / "recalled" / name)
    (there / "recalled" / name / "new").touch()


def cost(step: Callable[[str], None], tag: str) -> float:
    """The median leaves out the renewals that fall into some steps."""
    counts = []
    for n in range(STEP_NR):
        before = int.from_bytes(counter.read_bytes(), sys.byteorder)
        step(f"{tag}{n}")
        counts.append(int.from_bytes(counter.read_bytes(), sys.byteorder) - before)
    return sum(counts) / STEP_NR if step is pause else sorted(counts)[STEP_NR // 2]


def pause(name: str) -> None:
    time.sleep(0.35)


def costs(tag: str, file_nr: int) -> dict[str, float]:
    for n in range(file_nr):
        os.read(os.open(here / "files" / str(n), os.O_RDONLY), 1)
    time.sleep(SETTLE_S)  # each file gets an open delegation of its own
    return {step.__name__: cost(step, tag) for step in (pause, remove, recall)}


resource.setrlimit(resource.RLIMIT_NOFILE, (2 * FILE_NR, 2 * FILE_NR))
for directory in "files", "work", *(f"recalled/{tag}{n}" for tag in ("few", "many") for n in range(STEP_NR)):
    (there / directory).mkdir(parents=True)
for number in range(FILE_NR):
    (there / "files" / str(number)).write_bytes(b"data")
few, many = costs("few", 1), costs("many", FILE_NR)
print(few, many)
assert all(many[kind] < 1.3 * few[kind] + 40 for kind in few)

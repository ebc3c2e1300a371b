"""What access times add to the first read of a dataset."""
import os
import random
import statistics
import time
from pathlib import Path
from typing import Any

from ..procs import wait_quiet
from ..system import System
from ..table import Limit

NAME = "atimes"
FILE_NR, DIR_NR, FILE_BYTES = 10000, 20, 16384


def first_read(system: System, files: list[Path], records: bool) -> float:
    """Seconds on a new mount, until dfuse has ended. Files with a recent time on a mount with noatime cause no request for times."""
    where = system.mount(NAME, cont=NAME)
    stamp = time.time() - (90 * 86400 if records else 0)
    for file in files:
        os.utime(file, (stamp, stamp))
    system.unmount(where)
    system.mount(NAME, "-o", "relatime" if records else "noatime", cont=NAME)
    begin = time.monotonic()
    for file in files:
        file.read_bytes()
    system.unmount(where)
    return time.monotonic() - begin


def run(bench: Any) -> None:
    system: System = bench.system()
    system.call(["daos", "container", "create", "--type=POSIX", system.POOL, NAME])
    where = system.mount(NAME, "--write-behind=all", cont=NAME)
    files = [Path(where, str(i * DIR_NR // FILE_NR), str(i)) for i in range(FILE_NR)]
    for file in files:
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(bytes(FILE_BYTES))
    system.unmount(where)
    random.Random(1).shuffle(files)
    runs = []
    for turn in range(bench.args.repeat):
        wait_quiet(bench.args.quiet)
        runs.append({records: first_read(system, files, records) for records in (turn % 2 == 0, turn % 2 == 1)})
    base = statistics.median(run[False] for run in runs)
    value = base * statistics.median(run[True] / run[False] for run in runs)
    bench.table.add("stack", "first read, shuffled", value, "s", Limit("noatime", base, True), None, 1.05 * base)

"""The time and memory of the checker after a loss, and the time of an undelete, at two sizes."""
import statistics
import time
from pathlib import Path
from typing import Any

from ..procs import call
from ..system import MEMORY, System
from ..table import Limit

GROUP = "tools"
FEW_NR, MANY_NR = 10 ** 4, 10 ** 5
STEPS = {"unlink,relink": "relinking", "remove": "removing", "print": "a check afterwards"}


def step_cost(system: System, flags: str) -> tuple[float, float]:
    """Return the seconds and the peak MiB of one run. GNU time measures the memory, because a child of Python starts with its parent's."""
    peak = Path(system.path("peak"))
    begin = time.monotonic()
    call(["time", "-o", str(peak), "-f", "%M", "daos", "filesystem", "check", f"--flags={flags}", System.POOL, System.CONT], 3600,
         env=system.env)
    return time.monotonic() - begin, int(peak.read_text()) / 1024


def undelete_ms(system: System) -> float:
    """Return the median time of the whole command."""
    times = []
    system.call([*system.mgmt, "pool", "set-prop", System.POOL, "keep_destroyed:1h"])
    for _ in range(15):
        system.call(["daos", "container", "destroy", "--force", System.POOL, System.CONT])
        begin = time.monotonic()
        system.call(["daos", "container", "undelete", System.POOL, System.CONT])
        times.append(1000 * (time.monotonic() - begin))
    return statistics.median(times)


def repair_costs(bench: Any, file_nr: int) -> tuple[float, dict[str, tuple[float, float]]]:
    """Lose one of four ranks. Each file has an array and the directory is wide, so a quarter lose their names and a quarter their data."""
    pool = "--scm-size=192MiB", "--nvme-size=16MiB"
    with System.running(bench.args.prefix, MEMORY, 4, pool, ["--dir-oclass=SX"], bdev_gib=1) as system:
        call([bench.tool("dfs_fill"), System.POOL, System.CONT, str(file_nr), "100"], 1800, env=system.env)
        undelete = undelete_ms(system)
        system.call([*system.mgmt, "system", "stop", "--ranks=3"])
        system.call([*system.mgmt, "pool", "exclude", System.POOL, "--ranks=3", "--force", "--wait"], 600)
        system.call(["daos", "container", "set-prop", System.POOL, System.CONT, "status:HEALTHY"])
        return undelete, {flags: step_cost(system, flags) for flags in STEPS}


def run(bench: Any) -> None:
    (few_ms, few), (many_ms, many) = repair_costs(bench, FEW_NR), repair_costs(bench, MANY_NR)
    bench.table.add(GROUP, f"an undelete, {MANY_NR:,} files", many_ms, "ms", Limit(f"that of {FEW_NR:,}", few_ms, True))
    for flags, name in STEPS.items():
        for unit, at_few, at_many in zip(("s", "MiB"), few[flags], many[flags]):
            bench.table.add(GROUP, f"{name}, {MANY_NR:,} files, in {unit}", at_many, unit,
                            Limit(f"ten times that of {FEW_NR:,}", 10 * at_few, True))

"""Large directories on a mount, on four ranks in memory."""
import time
from pathlib import Path
from typing import Any

from ..procs import call, rss_bytes
from ..system import MEMORY, System
from ..table import Limit
from ..versus import medians, rounds

GROUP = "scale"


def rate(amount: float, *argv: str | Path) -> float:
    begin = time.monotonic()
    call([str(arg) for arg in argv], 900)
    return amount / (time.monotonic() - begin)


def filled(bench: Any, system: System, nr: int) -> str:
    """A new mount of nr empty files in one directory."""
    name = f"files{nr}"
    system.call(["daos", "container", "create", "--type=POSIX", system.POOL, name])
    call([bench.tool("dfs_fill"), system.POOL, name, str(nr), "0"], 1800, env=system.env)
    return str(system.mount(name, cont=name))


def run(bench: Any) -> None:
    nr = 10 ** 4 if bench.args.quick else 10 ** 5
    with System.running(bench.args.prefix, MEMORY, 4, ["--scm-size=640MiB", "--nvme-size=768MiB"], None, bdev_gib=1) as system:
        few, many = filled(bench, system, nr), filled(bench, system, 10 * nr)
        pid = system.mounts[few].pid
        before = rss_bytes(pid)
        call(["ls", "-lU", few], 600)
        bench.table.add(GROUP, "memory for each file that the kernel knows", (rss_bytes(pid) - before) / nr, "B",
                        Limit("the goal", 500.0, True), None, 500.0)
        runs = rounds(bench, lambda: {"few": rate(nr, "ls", "-f", few), "many": rate(10 * nr, "ls", "-f", many)})
    ours, base = medians(runs, "many", "few")
    bench.table.add(GROUP, f"list {10 * nr:,} names", ours, "op/s", Limit(f"{nr:,} names", base), None, 0.9 * base)

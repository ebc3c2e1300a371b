"""Two systems or releases side by side. They take turns in every measurement."""
import contextlib
import os
import statistics
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .job import Job
from .procs import MIB, PROJECT, call, wait_quiet
from .system import System
from .table import Limit, Sample, median

FILE_MIB = 256  # four times the block cache
SMALL_POOL = "--scm-size=512MiB", "--nvme-size=2GiB"

Samples = dict[str, Sample]


@dataclass(frozen=True)
class Row:
    phase: str
    name: str
    limit: str  # a name that bench/limits knows
    disk_limit: str | None = None  # in its place, if the storage is on the disk
    transfer_bytes: int = 0  # not 0: the row is in MiB/s


# The phases that run together, and the rows that they give.
MEASUREMENTS = {
    "1 MiB": (["append-1048576", "scan-1048576", "drop"],
              [Row("scan-1048576", "1 MiB read", "memcpy-1m", "disk-seq-read", MIB),
               Row("append-1048576", "1 MiB write", "memcpy-1m", "disk-seq-sync", MIB)]),
    "4 KiB": (["read-4096", "reads-4096", "write-4096", "writes-4096"],
              [Row("read-4096", "4 KiB read, depth 1", "tcp-4k-1", "disk-read-1"),
               Row("write-4096", "4 KiB write, depth 1", "tcp-4k-1", "disk-append-4k"),
               Row("reads-4096", "4 KiB read, depth 16", "tcp-4k-16", "disk-read-32"),
               Row("writes-4096", "4 KiB write, depth 16", "tcp-4k-16", "disk-write-32")]),
    "empty files": (["create", "stat", "unlink"],
                    [Row("create", "create", "tcp-64-1", "disk-append-4k"), Row("stat", "stat", "tcp-64-1"),
                     Row("unlink", "remove", "tcp-64-1", "disk-append-4k")]),
}


def older_prefix(name: str) -> str:
    """The argument of --older is an installation or a commit."""
    if os.path.isdir(name):
        return name
    print(f"building {name}, unless build/versus has it", flush=True)
    return str(call([str(PROJECT / "tools" / "build-commit.sh"), name], 3600).splitlines()[-1])


def small_system(bench: Any, parent: str, properties: str = "cksum:off", ranks: int = 1, kind: type[System] = System,
                 **options: Any) -> contextlib.AbstractContextManager[System]:
    """The setting of the comparisons, with these properties of the container."""
    return kind.running(bench.args.prefix, parent, ranks, SMALL_POOL, [f"--properties={properties}"], scm_gib=1, bdev_gib=3, **options)


def rounds(bench: Any, measure: Callable[[], dict[str, float]]) -> list[dict[str, float]]:
    result = []
    for _ in range(bench.args.repeat):
        wait_quiet(bench.args.quiet)
        result.append(measure())
    return result


def medians(runs: list[dict[str, float]], key: str, other: str) -> tuple[float, float]:
    """Two rates. Their ratio is the median of the rounds' ratios, because the machine changes its speed."""
    base = statistics.median(run[other] for run in runs)
    return base * statistics.median(run[key] / run[other] for run in runs), base


class Versus:
    def __init__(self, bench: Any, group: str, other_name: str) -> None:
        self.bench, self.group, self.other_name = bench, group, other_name

    def turns(self, ours: Callable[[], Samples], theirs: Callable[[], Samples]) -> list[tuple[Samples, Samples]]:
        runs = []
        for turn in range(self.bench.args.repeat):
            if turn % 2 == 0:
                runs.append((ours(), theirs()))
            else:
                second = theirs()
                runs.append((ours(), second))
        return runs

    def add(self, name: str, runs: list[tuple[Samples, Samples]], key: str, goal: float | None, transfer_bytes: int = 0,
            machine: Limit | None = None) -> None:
        """The ratio is the median of the turns' ratios, because the machine changes its speed."""
        scale = transfer_bytes / MIB or 1
        ours, theirs = (median([run[side][key] for run in runs]) for side in (0, 1))
        base = theirs.rate * scale
        value = base * statistics.median(new[key].rate / old[key].rate for new, old in runs)
        cpu = ""
        if all(new[key].cpu and old[key].cpu for new, old in runs):
            cpu = f", CPU x {statistics.median((new[key].cpu or 0) / (old[key].cpu or 1) for new, old in runs):.2f}"
        self.bench.table.add(self.group, name, value, "MiB/s" if transfer_bytes else "op/s", Limit(self.other_name + cpu, base), ours,
                             goal and goal * base, machine)

    def machine_limit(self, row: Row, on_disk: bool) -> Limit:
        name = on_disk and row.disk_limit or row.limit
        return Limit(name, self.bench.rate(name))

    def libdfs(self, setting: str, systems: tuple[System, System], goal_of: Callable[[Row], float | None],
               names: tuple[str, ...] = tuple(MEASUREMENTS)) -> None:
        with contextlib.ExitStack() as stack:
            ours, theirs = (stack.enter_context(contextlib.closing(Job.of_files(self.bench, system, FILE_MIB))) for system in systems)

            def measure(phases: list[str], rows: list[Row]) -> None:
                runs = self.turns(lambda: ours.sequence(phases), lambda: theirs.sequence(phases))
                for row in rows:
                    self.add(f"{setting}: {row.name}", runs, row.phase, goal_of(row), row.transfer_bytes,
                             self.machine_limit(row, setting == "I/O threads"))
                self.bench.profiled(" ".join(phases), ours.pids(), lambda: ours.sequence(phases))
            for name in names:
                self.bench.attempt(self.group, f"{setting}: {name}", lambda name=name: measure(*MEASUREMENTS[name]))

"""The group "checkpoint": long blocking calls that extend a file, beside an older release."""
import contextlib
import struct
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .job import Job
from .procs import MIB, Failed
from .system import System
from .table import Limit
from .trips import counting
from .versus import Versus, older_prefix

GROUP = "checkpoint"
CALL_MIB, CALL_NR = 16, 16
SHAPES = {"plain": (1, 3), "default": (4, 1)}  # ranks, and the targets of each
MEASURES = ("trips", "memory", "disk")
RATE_GOAL = 0.85


@contextlib.contextmanager
def running(prefix: str, parent: str, shape: str) -> Iterator[System]:
    ranks, targets = SHAPES[shape]
    with tempfile.TemporaryDirectory(prefix="daos-bench.", dir=parent) as directory:
        system = System(prefix, directory, ranks, targets=targets)
        try:
            system.configure(1, 3 if ranks == 1 else 1)
            system.start()
            system.size_gib = 2
            system.create(redundant=ranks > 1)
            yield system
        finally:
            system.stop()


@contextlib.contextmanager
def writer(bench: Any, system: System) -> Iterator[Job]:
    """It has written a file before, so it knows all targets."""
    with contextlib.closing(Job(bench, system, ["dfs_checkpoint", system.POOL, system.CONT, str(CALL_MIB), str(CALL_NR)], "drop")) as job:
        job.sequence(["write", "drop"])
        yield job


def trips_of(bench: Any, prefix: str, shape: str) -> float:
    with running(prefix, "/dev/shm", shape) as system:
        counts = Path(system.path("counts"))
        with counting(bench, system, counts), writer(bench, system) as job:
            before = struct.unpack("3Q", counts.read_bytes())[0]
            job.run("write", 0)
            return float(struct.unpack("3Q", counts.read_bytes())[0] - before) / CALL_NR


def measure(bench: Any, older: str, shape: str, what: str) -> None:
    name, prefixes = f"{shape}, {what}", (bench.args.prefix, older)
    if what == "trips":
        ours, theirs = (trips_of(bench, prefix, shape) for prefix in prefixes)
        bench.table.add(GROUP, name, ours, "trips", Limit("the older release", theirs, True), goal=theirs + 1)
        return
    with contextlib.ExitStack() as stack:
        systems = (stack.enter_context(running(prefix, "/dev/shm" if what == "memory" else bench.scratch, shape)) for prefix in prefixes)
        new, old = (stack.enter_context(writer(bench, system)) for system in systems)
        versus = Versus(bench, GROUP, "the older release")
        runs = versus.turns(lambda: new.sequence(["write", "drop"]), lambda: old.sequence(["write", "drop"]))
    versus.add(name, runs, "write", RATE_GOAL, CALL_MIB * MIB)


def run_checkpoint(bench: Any) -> None:
    if not bench.args.older:
        bench.table.fail(GROUP, "all rows", Failed("name a release with --older"))
        return
    older, words = older_prefix(bench.args.older), (bench.args.only or "").split(",")
    for shape in [word for word in SHAPES if word in words] or SHAPES:
        for what in [word for word in MEASURES if word in words] or MEASURES:
            try:
                measure(bench, older, shape, what)
            except Failed as e:
                bench.table.fail(GROUP, f"{shape}, {what}", e)

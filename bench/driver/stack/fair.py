"""Two users on a busy drive, limits of rates, and what the fair queue costs one user."""
import contextlib
import os
import pwd
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from functools import partial
from typing import Any

from ..procs import MIB, Failed, Meter, call, own_child
from ..system import MEMORY, System, end_process
from ..table import Limit
from ..versus import older_prefix

GROUP, GREEDY, MODEST = "stack", "nobody", "root"
READ_US, READ_BYTES, FILE_MIB, LIMIT_S = 4000, 32768, 192, 30


@contextlib.contextmanager
def ready(argv: list[str], env: dict[str, str] | None = None) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=env, preexec_fn=own_child) as proc:
        try:
            if proc.stdout is None or proc.stdout.readline() != "ready\n":
                raise Failed(f"{os.path.basename(argv[0])} did not start")
            yield proc
        finally:
            end_process(proc, 10)


def begin(*readers: subprocess.Popen[str]) -> None:
    for reader in readers:
        print(file=reader.stdin, flush=True)


def reads_of(*readers: subprocess.Popen[str]) -> int:
    return sum(int(reader.communicate()[0]) for reader in readers)


class PacedSystem(System):
    def __init__(self, prefix: str, directory: str, ranks: int, device: str, **options: Any) -> None:
        super().__init__(prefix, directory, ranks, **options)
        self.device = device

    def bulk_tier(self, rank: int) -> str:
        return f"  - class: kdev\n    bdev_list: [{self.device}]\n"


class Fair:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    @contextlib.contextmanager
    def system(self, targets: int = 1, paced: bool = False, prefix: str = "") -> Iterator[System]:
        """One engine in memory, whose caches hold little of a reader's file."""
        with contextlib.ExitStack() as stack:
            running = System.running
            if paced:
                drive = stack.enter_context(tempfile.NamedTemporaryFile(prefix="daos-bench.", dir=MEMORY)).name
                stack.enter_context(ready([self.bench.tool("paced_drive"), drive, "640", str(READ_US)]))
                device = call(["losetup", "--find", "--show", drive]).strip()
                stack.callback(call, ["losetup", "--detach", device])
                running = partial(PacedSystem.running, device=device)
            pool = f"--scm-size={16 + 16 * targets}MiB", "--nvme-size=512MiB"
            system = stack.enter_context(running(prefix or self.bench.args.prefix, MEMORY, 1, pool, None, secure=False, targets=targets,
                                                 bdev_gib=1, memory_mib=16 + 48 * targets))
            system.call([*system.mgmt, "pool", "update-acl", System.POOL, "--entry", f"A::{GREEDY}@:rw"])
            yield system

    def reader(self, system: System, user: str, in_flight: int, seconds: float, mib: int = FILE_MIB,
               size: int = READ_BYTES) -> contextlib.AbstractContextManager[subprocess.Popen[str]]:
        numbers = pwd.getpwnam(user).pw_uid, mib, size, in_flight, seconds
        return ready([self.bench.tool("dfs_reader"), System.POOL, user, *map(str, numbers)], dict(system.env, D_LOG_MASK="CRIT"))

    def add(self, name: str, value: float, unit: str, limit: Limit, goal: float) -> None:
        """A condition: a miss fails the run."""
        self.bench.table.add(GROUP, name, value, unit, limit, None, goal)
        self.bench.table.failures += not self.bench.table.rows[-1]["goal_met"]

    def share(self, system: System, name: str, modest_depth: int, greedy_depths: list[int]) -> None:
        with contextlib.ExitStack() as stack:
            modest = stack.enter_context(self.reader(system, MODEST, modest_depth, 10))
            greedy = [stack.enter_context(self.reader(system, GREEDY, depth, 10)) for depth in greedy_depths]
            begin(*greedy, modest)
            few, many = reads_of(modest), reads_of(*greedy)
        self.add(name, 100 * few / (few + many), "%", Limit("an equal share", 50), 40)

    def listing_s(self, system: System) -> float:
        times = []
        for _ in range(9):
            began = time.monotonic()
            system.call(["daos", "container", "list-objects", System.POOL, MODEST])
            times.append(time.monotonic() - began)
        return statistics.median(times)

    def shares(self) -> None:
        with self.system(paced=True) as system:
            self.share(system, "8 reads in flight beside 128", 8, [128])
            self.share(system, "one process beside 16", 1, [1] * 16)
            alone = self.listing_s(system)
            with self.reader(system, GREEDY, 8192, 600) as flood:
                begin(flood)
                time.sleep(1)
                self.add("a listing beside 8,192 reads", self.listing_s(system), "s", Limit("alone", alone, True), alone + 0.2)

    def limits(self) -> None:
        rate = 200
        for targets in 1, 16:
            with self.system(targets) as system, self.reader(system, GREEDY, 64, LIMIT_S, 32) as reader:
                system.call([*system.mgmt, "system", "set-limit", "--user", GREEDY, "--bytes", str(rate * READ_BYTES)])
                time.sleep(1)  # the next heartbeat brings it
                begin(reader)
                error = abs(reads_of(reader) / LIMIT_S / rate - 1)
            self.add(f"error of a limit, {targets} targets", 100 * error, "%", Limit("the goal", 15, True), 15)

    def small_reads(self, prefix: str) -> tuple[float, float]:
        """Their rate, and the engine's CPU time for each in microseconds."""
        with self.system(prefix=prefix) as system, self.reader(system, MODEST, 16, self.bench.args.time, 4, 64) as reader:
            meter = Meter(system.engines)
            begin(reader)
            nr = reads_of(reader)
            meter.stop()
        return nr / self.bench.args.time, 1e6 * meter.own / nr

    def alone(self) -> None:
        prefixes = self.bench.args.prefix, older_prefix(self.bench.args.older)
        turns = [[self.small_reads(prefix) for prefix in prefixes] for _ in range(self.bench.args.repeat)]
        for i, (name, unit, goal) in enumerate((("reads of 64 B", "op/s", 0.97), ("the engine's CPU time", "us", 1.03))):
            ours, theirs = (statistics.median(turn[side][i] for turn in turns) for side in (0, 1))
            limit = Limit("the older release", theirs, goal > 1)
            self.bench.table.add(GROUP, f"one user alone: {name}", ours, unit, limit, None, goal * theirs)

    def memory(self) -> None:
        said = call([os.path.join(self.bench.args.build, "src/server/object/test_share")])
        jobs, size = map(int, re.findall(r"(\d+) jobs take (\d+) bytes", said)[0])
        self.add(f"memory of a target for {jobs:,} jobs", size / MIB, "MiB", Limit("the goal", 4, True), 4)

    def run(self) -> None:
        for measure in self.shares, self.limits, self.memory, *([self.alone] if self.bench.args.older else []):
            self.bench.attempt(GROUP, measure.__name__, measure)

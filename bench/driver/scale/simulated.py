"""Large systems in the simulator (tests/sim/scenarios/scale/), and the memory of one real engine with 32 targets."""
import os
import time
from collections.abc import Iterable
from functools import partial
from typing import Any

from ..counts import ONE_CHUNK, Condition, Rows, Size, count, job_conditions, pool_conditions
from ..procs import MIB, call, rss_bytes
from ..system import System
from ..table import Limit

GROUP = "scale"
SIMULATED = Limit("simulated", None)
# With more processes, or with their directories, the largest pool would not fit in 16 GiB.
JOBS = {Size(32, 2, 64, 12): (), Size(64, 8, 64, 12): (), Size(128, 32, 64, 2): ("statfs", *ONE_CHUNK, "lock", "append-wide", "stat-wide")}
GUIDE = Size(128, 32, 512, 12)  # only its start fits


class Scale:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.alone: list[Rows] = []  # of one client, in the pools so far

    def simulate(self, *args: object) -> dict[str, float]:
        program = os.path.join(self.bench.args.build, "tests/sim/test_sim_scale")
        lines = call([program, *map(str, args)], 3600).splitlines()
        return {name: float(value) for name, value in (line.split("\t") for line in lines)}

    def goal(self, name: str, value: float, unit: str, goal: float) -> None:
        self.bench.table.add(GROUP, name, value, unit, Limit("the goal", goal, True), None, goal)

    def maps(self) -> None:
        got = self.simulate("maps", 1024, 32)
        self.goal("1,024 x 32: a map change reaches all", got["a map change: seconds to reach all"], "s", 2.0)
        self.goal("1,024 x 32: the leader sends for it", got["a map change: MB from the leader"], "MB", 10.0)
        self.goal("1,024 x 32: a client's map", got["a map: MiB in a client"], "MiB", 1.0)
        self.bench.table.add(GROUP, "1,024 x 32: the leader sends for a new pool", got["create the pool: MB from the leader"], "MB",
                             SIMULATED)

    def calls(self, size: Size, *calls: str) -> Rows:
        rows = count(os.path.join(self.bench.args.build, "tests/sim/test_sim_counts"), size, *calls)
        for name, row in rows.items():
            said = f"simulated; service {row.to_service:.2f}, busiest {row.busiest:.2%}"
            self.bench.table.add(GROUP, f"{size}: {name}", row.requests, "requests", Limit(said, None))
        return rows

    def conditions(self, conditions: Iterable[Condition]) -> None:
        for c in conditions:
            self.goal(c.name, c.value, c.unit, c.limit)

    def pool(self, job: Size) -> None:
        self.alone.append(self.calls(job._replace(nodes=1, ranks=1)))
        self.conditions(pool_conditions(self.alone[0], self.alone[-1]))
        rows = self.calls(job, *JOBS[job])
        self.conditions(job_conditions(job, self.alone[-1], rows))
        if job.servers == GUIDE.servers:
            for name in ONE_CHUNK:
                self.bench.table.add(GROUP, f"{GUIDE}: {name} by all", rows[name].requests * GUIDE.nodes * GUIDE.ranks, "requests",
                                     Limit("calculated", None))

    def steps(self, scenario: str, servers: int, targets: int) -> None:
        for name, value in self.simulate(scenario, servers, targets).items():
            step, unit = name.split(": ")
            self.bench.table.add(GROUP, f"{servers} x {targets}: {step}", value, unit, SIMULATED)

    def idle_target(self) -> None:
        with System.running(self.bench.args.prefix, self.bench.scratch, 1, targets=32, scm_gib=3, bdev_gib=10) as system:
            time.sleep(1)
            self.goal("a real engine of 32 targets: an idle one", rss_bytes(system.engines[0]) / MIB / system.targets, "MiB", 16.0)

    def run(self) -> None:
        self.bench.attempt(GROUP, "idle target", self.idle_target)
        self.bench.attempt(GROUP, "maps", self.maps)
        for job in JOBS:
            self.bench.attempt(GROUP, f"calls {job.servers * job.targets}", partial(self.pool, job))
            self.bench.attempt(GROUP, f"rebuild {job.servers * job.targets}", partial(self.steps, "rebuild", job.servers, job.targets))
        self.bench.attempt(GROUP, "start", partial(self.calls, GUIDE, "statfs"))

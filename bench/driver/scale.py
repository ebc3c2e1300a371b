"""Large systems in the simulator (tests/sim/scenarios/test_scale.c), and the memory of one real engine with 32 targets."""
import os
import time
from typing import Any

from .procs import MIB, call, children_of, rss_bytes
from .system import System
from .table import Limit

GROUP = "scale"
SIMULATED = Limit("simulated", None)


class WideEngine(System):
    """One engine with many targets."""

    TARGETS = 32

    def configure(self, scm_gib: int, bdev_gib: int) -> None:
        super().configure(scm_gib, bdev_gib)
        with open(self.path("etc", "daos_server.yml"), "r+") as f:
            text = f.read().replace("- targets: 1\n", f"- targets: {self.TARGETS}\n")
            f.seek(0)
            f.write(text)


class Scale:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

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

    def stat(self) -> None:
        few, many = (self.simulate("stat", *size)["stat: requests"] for size in ((4, 1), (128, 32)))
        self.bench.table.add(GROUP, "128 x 32: stat of a small file", many, "requests", Limit("with 4 targets", few, True), None, few)

    def steps(self, scenario: str, servers: int, targets: int, clients: int) -> None:
        for name, value in self.simulate(scenario, servers, targets, clients).items():
            step, unit = name.split(": ")
            self.bench.table.add(GROUP, f"{servers} x {targets}: {step}", value, unit, SIMULATED)

    def idle_target(self) -> None:
        system = WideEngine(self.bench.args.prefix, os.path.join(self.bench.scratch, "wide"), 1)
        self.bench.open_systems.append(system)
        system.configure(3, 10)
        system.start()
        system.create()
        time.sleep(1)
        server = next(proc for name, proc in system.procs if name == "daos_server")
        engine_bytes = sum(rss_bytes(pid) for pid in children_of(server.pid))
        self.goal("a real engine of 32 targets: an idle one", engine_bytes / MIB / system.TARGETS, "MiB", 16.0)

    def run(self) -> None:
        self.bench.attempt(GROUP, "idle target", self.idle_target)
        self.bench.attempt(GROUP, "maps", self.maps)
        self.bench.attempt(GROUP, "stat", self.stat)
        self.bench.attempt(GROUP, "job", lambda: self.steps("job", 128, 32, 1000))

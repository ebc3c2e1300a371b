"""Reads and writes in a container with 48 snapshots, beside one without. The engines do not know which snapshots are scheduled."""
import os
import random
import statistics
from typing import Any

from ..client import Client
from ..procs import MIB, wait_quiet
from ..system import System, end_process
from ..table import Limit

GROUP = "stack"
SNAPSHOT_NR, TURN_S, GOAL = 48, 0.03, 0.95
CONTS = ("plain", "snapped")
PHASES = {"4 KiB reads": "read-4096", "1 MiB reads": f"read-{MIB}", "4 KiB writes": "write-4096", "1 MiB writes": f"write-{MIB}",
          "creates of 4 KiB files": "create-4096"}


class Snapshots:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.system: System = bench.system()
        self.clients: dict[str, Client] = {}

    def history(self) -> None:
        """Between two snapshots, both containers get the same mix of small and large overwrites."""
        for i in range(SNAPSHOT_NR):
            for client in self.clients.values():
                client.turn(f"write-{MIB}", 0.002)
                client.turn("write-4096", 0.01)
            self.system.call(["daos", "container", "create-snap", self.system.POOL, "snapped", f"--snap=s{i}"])

    def compare(self, name: str, phase: str) -> None:
        args = self.bench.args
        rounds = []
        wait_quiet(args.quiet)
        for _ in range(max(3, round(args.time * args.repeat / TURN_S / 2))):
            rounds.append({cont: self.clients[cont].turn(phase, TURN_S)["rate"] for cont in random.sample(CONTS, len(CONTS))})
        base = statistics.median(rates["plain"] for rates in rounds)
        ratio = statistics.median(rates["snapped"] / rates["plain"] for rates in rounds)
        self.bench.table.add(GROUP, f"{name}, {SNAPSHOT_NR} snapshots", base * ratio, "op/s", Limit("without snapshots", base), None,
                             GOAL * base)

    def measure(self) -> None:
        try:
            for cont in CONTS:
                self.system.call(["daos", "container", "create", "--type=POSIX", self.system.POOL, cont])
                self.clients[cont] = Client([self.bench.tool("dfs_io"), self.system.POOL, cont], self.system.env)
                # A client that shares the engine's core has another rate, so both get the same one.
                os.sched_setaffinity(self.clients[cont].proc.pid, {max(os.sched_getaffinity(0))})
            self.history()
            for name, phase in PHASES.items():
                self.compare(name, phase)
        finally:
            for client in self.clients.values():
                end_process(client.proc, 5)

    def run(self) -> None:
        self.bench.attempt(GROUP, "snapshots", self.measure)

"""libpil4dfs beside libdfs and the mount.

Three processes do the same operations, one through each way. They take turns of a few milliseconds, and a ratio is the median of
those of neighbouring turns, because a shared machine changes its speed from one second to the next.
"""
import json
import os
import random
import statistics
import subprocess
import time
from collections.abc import Mapping
from typing import Any

from .procs import MIB, Failed, call, own_child, rss_bytes, wait_quiet
from .system import System, end_process
from .table import Limit

GROUP = "interception"
TURN_S = 0.04
EXPIRED_S = 1.2  # the kernel keeps names and attributes for a second
PAUSE_S = 3  # for this long after another client's change, a mount may not cache the directory
TRANSFERS = {"1 MiB": MIB, "4 KiB": 4096}
CROWD_NR = 16
Turn = dict[str, float]


class Client:
    """One of the programs of intercept_io.c or job_io.c, which does a turn when it is told to."""

    def __init__(self, argv: list[str], env: dict[str, str]) -> None:
        self.proc = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=env,
                                     preexec_fn=own_child)

    def turn(self, phase: str, seconds: float = TURN_S) -> Turn:
        self.begin(phase, seconds)
        return self.result()

    def begin(self, phase: str, argument: float | str) -> None:
        print(phase, argument, file=self.proc.stdin, flush=True)

    def result(self) -> Turn:
        assert self.proc.stdout and self.proc.stderr
        line = self.proc.stdout.readline()
        if not line:
            raise Failed(self.proc.stderr.read().strip() or "the client ended")
        result: Turn = json.loads(line)
        return result

    def end(self) -> None:
        assert self.proc.stdin
        self.proc.stdin.close()
        end_process(self.proc, 10)


class Crowd:
    """Clients that do each turn at the same time."""

    def __init__(self, clients: list[Client]) -> None:
        self.clients = clients

    def turn(self, phase: str) -> Turn:
        begin = time.monotonic()
        for client in self.clients:
            client.begin(phase, (0.25 if phase == "stat" else 4) * TURN_S)
        ops = sum(client.result()["ops"] for client in self.clients)
        return {"ops": ops, "rate": ops / (time.monotonic() - begin)}


def rate(turns: list[Turn]) -> float:
    return statistics.median(turn["rate"] for turn in turns)


def ratio(turns: list[Turn], others: list[Turn]) -> float:
    return statistics.median(a["rate"] / b["rate"] for a, b in zip(turns, others))


class Interception:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.system: System = bench.system()
        self.mount: str = self.system.mount("interception")
        self.library = os.path.join(bench.args.prefix, "lib64", "libpil4dfs.so")
        self.client_nr = 0
        self.rng = random.Random(1)

    def client(self, way: str, name: str = "") -> Client:
        self.client_nr += 1
        name = name or f"interception{self.client_nr}"
        if way == "libdfs":
            return Client([self.bench.tool("intercept_dfs"), name, self.system.POOL, self.system.CONT], self.system.env)
        preload = {"LD_PRELOAD": self.library} if way == "library" else {}
        return Client([self.bench.tool("intercept_posix"), name, self.mount], {**self.system.env, **preload})

    def turns(self, clients: Mapping[str, Client | Crowd], phase: str) -> dict[str, list[Turn]]:
        """Rounds in which every client did something."""
        result: dict[str, list[Turn]] = {way: [] for way in clients}
        wait_quiet(self.bench.args.quiet)
        for _ in range(max(3, int(self.bench.args.time * self.bench.args.repeat / TURN_S / 4))):
            turns = {way: clients[way].turn(phase) for way in self.rng.sample(sorted(clients), len(clients))}
            if any(turn["ops"] == 0 for turn in turns.values()):
                break
            for way, turn in turns.items():
                result[way].append(turn)
        return result

    def compare(self, name: str, turns: dict[str, list[Turn]], other: str, unit: str, goal: float | None) -> None:
        """The library's rate as its ratio to another way makes it."""
        base = rate(turns[other])
        self.bench.table.add(GROUP, name, base * ratio(turns["library"], turns[other]), unit,
                             Limit("libdfs" if other == "libdfs" else "the mount", base), None, goal and goal * base)

    def rates(self) -> None:
        clients = {way: self.client(way) for way in ("libdfs", "mount", "library")}
        try:
            for client in clients.values():
                client.turn("first")
            for kind in ("write", "read"):
                for size, nr in TRANSFERS.items():
                    # The mount's reads would come from the page cache.
                    turns = self.turns({way: c for way, c in clients.items() if way != "mount" or kind == "write"}, f"{kind}-{nr}")
                    unit = "MiB/s" if nr == MIB else "op/s"
                    self.compare(f"{size} {kind}", turns, "libdfs", unit, 0.9)
                    if kind == "write":
                        self.compare(f"{size} {kind}, beside the mount", turns, "mount", unit, None)
            for phase in ("create", "stat", "unlink"):
                time.sleep(EXPIRED_S)
                turns = self.turns(clients, phase)
                self.compare(phase, turns, "mount", "op/s", 1.5)
                self.compare(f"{phase}, beside libdfs", turns, "libdfs", "op/s", None)
            more_mib = (rss_bytes(clients["library"].proc.pid) - rss_bytes(clients["mount"].proc.pid)) / MIB
            # The mount's client has not touched its read buffer.
            self.bench.table.add(GROUP, "more resident memory after all this", more_mib - 1, "MiB", Limit("the goal", 8.0, True), None, 8.0)
        finally:
            for client in clients.values():
                client.end()

    def crowds(self) -> None:
        for dir_nr, where in ((1, "one directory"), (CROWD_NR, "a directory each")):
            crowds = {way: Crowd([]) for way in ("mount", "library")}
            try:
                for way, crowd in crowds.items():
                    for name in (f"{way}{dir_nr}.{i % dir_nr}" for i in range(CROWD_NR)):
                        os.makedirs(os.path.join(self.mount, name), exist_ok=True)
                        crowd.clients.append(self.client(way, name))
                for phase in ("create", "stat", "unlink"):
                    time.sleep(PAUSE_S)
                    self.compare(f"{phase}, {CROWD_NR} processes, {where}", self.turns(crowds, phase), "mount", "op/s", 1)
            finally:
                for crowd in crowds.values():
                    for client in crowd.clients:
                        client.end()

    def first_access(self) -> None:
        times_ms = []
        for _ in range(15):
            client = self.client("library")
            try:
                times_ms.append(client.turn("first")["wall_s"] * 1e3)
            finally:
                client.end()
        self.bench.table.add(GROUP, "first access: mkdir, create and write", statistics.median(times_ms), "ms",
                             Limit("the goal", 10.0, True), None, 10.0)

    def start(self) -> None:
        def seconds(env: dict[str, str]) -> float:
            begin = time.monotonic()
            call(["/bin/true"], env=env)
            return time.monotonic() - begin

        more_ms = [(seconds({"LD_PRELOAD": self.library}) - seconds({})) * 1e3 for _ in range(200)]
        self.bench.table.add(GROUP, "longer start of a program without containers", max(statistics.median(more_ms), 0.001), "ms",
                             Limit("the goal", 1.0, True), None, 1.0)

    def run(self) -> None:
        for name, measure in (("rates", self.rates), ("rates of many", self.crowds), ("first access", self.first_access),
                              ("start", self.start)):
            self.bench.attempt(GROUP, name, measure)

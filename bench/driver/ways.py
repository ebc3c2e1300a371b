"""The everyday operations through every interface: their requests, flushes and CPU time."""
import contextlib
import http.client
import itertools
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from .procs import MIB, Failed, cpu_of, own_child
from .system import System, end_process
from .table import Columns
from .tools.s3 import start_gateway

GROUP = "ways"
OPERATIONS = "create", "read", "append", "lock", "list", "rename", "remove"
UNLOCKED = tuple(name for name in OPERATIONS if name != "lock")
INTERFACES = {"libdfs": UNLOCKED, "mount": OPERATIONS, "libpil4dfs": OPERATIONS, "libioil": OPERATIONS, "pydaos": ("create", "read"),
              "fsspec": UNLOCKED, "fsspec lists": ("create", "read", "remove"), "s3": ("create", "read", "list", "remove"),
              "mover": ("create", "read")}
MOUNTED = "mount", "libpil4dfs", "libioil"
SIZES = {"small": (4000, 40), "medium": (110000, 40), "large": (4 * MIB, 4)}  # the bytes and the number of the files
DEPTHS = {"shallow": "", "deep": "/a/b/c"}
COPIES = 3  # that the default redundancy makes of an entry
QUIET_S, CACHEABLE_S = 0.15, 3.5  # a mount caches a directory only some time after another node has changed it


class Work(NamedTuple):
    interface: str
    operation: str
    size: str
    depth: str

    @property
    def name(self) -> str:
        return f"{self.interface}: {self.operation} {self.size} {self.depth}"

    @property
    def directory(self) -> str:
        return "/" + "-".join(self).replace(" ", "-") + DEPTHS[self.depth]

    def least(self) -> tuple[float, float]:
        """The requests and flushes for one file: one for its entry, and one for each MiB that does not fit into that."""
        size, nr = SIZES[self.size]
        data = 0 if self.size == "small" else -(-size // MIB)
        requests = {"create": 1 + data, "read": 1 + data, "lock": 0, "list": 1 / nr}.get(self.operation, 1)
        return requests, 0 if self.operation in ("read", "list") else COPIES * requests


class Cost(NamedTuple):
    requests: float
    flushes: float
    cpu_us: float


Client = Callable[[str, Work], float]  # makes an operation on the files of a work, and returns its own CPU seconds


class Ways:
    def __init__(self, bench: Any, system: System) -> None:
        self.bench, self.system = bench, system

    def metrics(self) -> str:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.system.telemetry_port, timeout=60)) as connection:
            connection.request("GET", "/metrics")
            return connection.getresponse().read().decode()

    def counts(self) -> tuple[float, ...]:
        text = self.metrics()
        return tuple(sum(map(float, re.findall(rf"(?m)^{name}.* (\S+)$", text)))
                     for name in ('daos_engine_requests_total.*kind="client"', "daos_device_flushes_total"))

    def at_rest(self) -> Cost:
        """The totals, once the clients have sent what they do in the background."""
        counts = self.counts()
        for _ in range(20):
            time.sleep(QUIET_S)
            before, counts = counts, self.counts()
            if counts[0] == before[0]:
                break
        return Cost(counts[0], counts[1], 1e6 * sum(map(cpu_of, self.system.pids()[2:])))  # without the server and the agent

    @contextlib.contextmanager
    def program(self, interface: str) -> Iterator[Client]:
        system, libraries = self.system, Path(self.system.prefix, "lib64")
        env = dict(system.env, LD_LIBRARY_PATH=str(libraries), PYTHONPATH=":".join(map(str, libraries.glob("python3*/site-packages"))),
                   LD_PRELOAD=str(libraries / f"{interface}.so") if interface in MOUNTED[1:] else "")
        with contextlib.ExitStack() as stack:
            where = system.mount(GROUP) if interface in MOUNTED else ""
            if where:
                stack.callback(lambda: system.unmount(where))
            argv = ["/usr/bin/python3", str(Path(__file__).resolve().parents[1] / "ways_io.py"), interface, system.POOL, system.CONT, where]
            process = stack.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env, text=True,
                                                           preexec_fn=own_child))

            def answer() -> float:
                if not process.stdout or not (line := process.stdout.readline()):
                    raise Failed(f"the client of {interface} has ended")
                return float(line)

            def run(operation: str, work: Work) -> float:
                print(operation, work.directory, *reversed(SIZES[work.size]), file=process.stdin, flush=True)
                return answer()
            answer()
            yield run

    @contextlib.contextmanager
    def gateway(self) -> Iterator[Client]:
        server = start_gateway(self.bench, self.system)

        def run(operation: str, work: Work) -> float:
            size, nr = SIZES[work.size]
            if operation == "list":
                server.ask("GET", "", {"list-type": "2", "prefix": work.directory[1:] + "/"})
            for i in range(nr) if operation != "list" else ():
                server.ask({"create": "PUT", "read": "GET", "remove": "DELETE"}[operation], f"{work.directory[1:]}/{i}",
                           body=b"d" * size if operation == "create" else None)
            return 0
        try:
            yield run
        finally:
            end_process(server.process, 10)

    def prepare(self, works: list[Work]) -> None:
        """Another client makes the files, so that no cache has them."""
        where = self.system.mount(GROUP)
        for work in works:
            os.makedirs(where + work.directory)
        self.system.unmount(where)
        with self.program("libdfs") as run:
            for work in works:
                if work.operation != "create":
                    run("create", work)
        if works[0].interface in MOUNTED:
            time.sleep(CACHEABLE_S)

    def measure(self, works: list[Work]) -> Iterator[tuple[Work, Cost]]:
        self.prepare(works)
        with self.gateway() if works[0].interface == "s3" else self.program(works[0].interface) as run:
            before = self.at_rest()
            for work in works:
                own_us = 1e6 * run(work.operation, work)
                after = self.at_rest()
                spent = after.requests - before.requests, after.flushes - before.flushes, after.cpu_us - before.cpu_us + own_us
                yield work, Cost(*(value / SIZES[work.size][1] for value in spent))
                before = after


def report(bench: Any, costs: dict[Work, Cost]) -> None:
    columns = Columns(38, ("requests", 2), ("least", 2), ("best", 2), ("flushes", 2), ("least", 2), ("best", 2), ("CPU us", 0), ("best", 0))
    for work in sorted(costs, key=lambda w: (OPERATIONS.index(w.operation), list(SIZES).index(w.size), w.depth == "deep")):
        cost, least = costs[work], work.least()
        rivals = [other for rival, other in costs.items() if rival[1:] == work[1:]]
        best = Cost(*(min(other[i] for other in rivals) for i in range(len(cost))))
        met = cost.requests <= 2 * max(best.requests, 1)
        counts = cost.requests, least[0], best.requests, cost.flushes, least[1], best.flushes
        bench.table.line(GROUP, columns, work.name, [*counts, cost.cpu_us, best.cpu_us], {**cost._asdict(), "best": best._asdict()}, met)


def run_ways(bench: Any) -> None:
    works = [Work(name, *rest) for name, operations in INTERFACES.items() for rest in itertools.product(operations, SIZES, DEPTHS)]
    works = [work for work in works if re.search(bench.args.only or "", work.name)]
    costs: dict[Work, Cost] = {}
    with bench.failing(GROUP, "local system"), System.running(bench.args.prefix, bench.scratch, bdev_gib=2, redundant=True) as system:
        for interface, some in itertools.groupby(works, lambda work: work.interface):
            with bench.failing(GROUP, interface):
                costs.update(Ways(bench, system).measure(list(some)))
    report(bench, costs)

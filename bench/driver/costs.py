"""The group "costs": what the default containers cost for each byte of the user, with all background work, beside the least.

The store aggregates only what is a minute old. So that not every row waits for that minute, the pool has reclaim:disabled and each
workload has a container. After all have written, their containers are aggregated one by one, and the costs are added to their rows.
"""
import contextlib
import math
import os
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from .client import Client
from .io500 import GRACE_S, GUIDE, IN_ENTRY_BYTES, Setting, least_work, tell
from .ledger import QUIET_S, Ledger
from .procs import MIB, Failed, call
from .site import POOL, Counts, Site
from .system import CLIENT
from .table import Limit, number
from .versus import older_prefix

GROUP = "costs"
KIB, PROCESS_NR = 1024, 8
SETTLED_S, ROUND_S = 61, 10  # the age of what the store aggregates, and the period of its rounds
COLD_S = 20  # after which an idle target has released its block cache
WAYS = "libdfs", "mount", "library"
# The sizes of their pools give them these classes by default.
SHAPES = {"EC_2P1": Setting("EC_2P1", 4, False, (), 2, 1, 128 * KIB, 1), "RP_4": Setting("RP_4", 7, False, (), 1, 3, MIB, 1),
          "EC_16P3": replace(GUIDE, name="EC_16P3")}
POOL_OPTIONS = {"RP_4": ",rd_fac:3"}
GOALS = {"EC_16P3, 1MiB: write, network": 1.5, "EC_16P3, 110KB: create, at rest": 2.5}


@dataclass(frozen=True)
class Phase:
    """Each process makes call_nr calls of job_io.c."""

    name: str
    verb: str
    call_nr: int
    call_bytes: int
    offsets: str = ""  # of the first call, and the distance to the next

    @property
    def changes(self) -> bool:
        return self.verb.startswith(("write", "create", "unlink"))


@dataclass(frozen=True)
class Workload:
    first: Phase
    later: tuple[Phase, ...]  # run when the pool is at rest
    setup: Phase | None = None  # is not counted
    shared: bool = False


LARGE = Phase("write", "write", 8, MIB)
WORKLOADS = {
    "1MiB": Workload(LARGE, (Phase("read", "read", 8, MIB),)),
    "8MiB": Workload(Phase("write, unaligned", "write", 2, 8 * MIB, f"1000 {8 * MIB}"), ()),
    "64KiB": Workload(Phase("write", "write", 128, 64 * KIB), (Phase("read 1 MiB", "read", 8, MIB),)),
    "47008": Workload(Phase("write, shared", "write-shared", 179, 47008), (Phase("read 1 MiB", "read-shared", 8, MIB),), shared=True),
    "4KiB": Workload(Phase("overwrite", "write", 16, 4 * KIB, f"8192 {512 * KIB}"),
                     (Phase("read", "read", 128, 4 * KIB, f"16384 {64 * KIB}"),), LARGE),
    "110KB": Workload(Phase("create", "create", 32, 110_000), (Phase("read", "load", 32, 110_000),)),
    "3901": Workload(Phase("create", "create", 128, 3901), (Phase("read", "load", 128, 3901),)),
    "empty": Workload(Phase("create", "create", 128, 0), (Phase("stat", "stat", 128, 0), Phase("remove", "unlink", 128, 0))),
}


def least_bytes(shape: Setting, phase: Phase) -> Counts:
    """For each byte of the user. A call that is durable when it returns must send up to a cell to each parity member."""
    if not phase.changes:
        return {"network": 1, "read": 1}
    moved = 1 + shape.parity_nr * max(1 / shape.data_nr, min(1, shape.cell_bytes / phase.call_bytes))
    in_entry = phase.verb == "create" and phase.call_bytes <= IN_ENTRY_BYTES
    return {"network": moved, "written": moved, "read": 0, "space": moved if in_entry else 1 + shape.parity_nr / shape.data_nr}


class Meter:
    """The rows of one way on one site."""

    def __init__(self, bench: Any, shape: Setting, way: str, ledger: Ledger, title: str) -> None:
        self.bench, self.shape, self.way, self.ledger, self.site, self.title = bench, shape, way, ledger, ledger.site, title

    @contextlib.contextmanager
    def processes(self, cont: str, shared: bool) -> Iterator[list[Client]]:
        """New ones, on a new mount, so that no client has cached anything."""
        site, ranks = self.site, []
        env = dict(site.env, LD_PRELOAD=os.path.join(site.lib, "libpil4dfs.so")) if self.way == "library" else site.env
        with contextlib.ExitStack() as stack:
            program, *where = ["job_dfs", POOL, cont] if self.way == "libdfs" else ["job_posix", stack.enter_context(site.mounted(cont))]
            for idx in range(PROCESS_NR):
                ranks.append(Client([*site.inside(CLIENT), self.bench.tool(program), str(idx), str(PROCESS_NR), *where], env))
                stack.callback(ranks[-1].end)
            tell(ranks, "enter", lambda idx: f"d{0 if shared else idx}")
            yield ranks

    def measure(self, cont: str, phase: Phase, shared: bool = False, counts: bool = True) -> Counts:
        with self.processes(cont, shared) as ranks:
            def work() -> None:
                tell(ranks, phase.verb, lambda _: f"{phase.call_nr} {phase.call_bytes} {phase.offsets}")

            if phase.changes:  # the new directories have a checkpoint too
                self.ledger.rest()
            return self.ledger.costs(work, QUIET_S if phase.changes and counts else 0)

    def aggregate(self, cont: str) -> Counts:
        argv = [*self.site.inside(CLIENT), self.bench.tool("cont_aggregate"), POOL, cont]
        return self.ledger.costs(lambda: call(argv, env=self.site.env), ROUND_S + QUIET_S)

    def report(self, name: str, costs: Counts, user_bytes: float, least: Counts, call_nr: float, least_calls: Counts) -> None:
        table, title = self.bench.table, f"{self.title}, {name}"
        for key, floor in least.items():
            row = f"{title}, {'at rest' if key == 'space' else key}"
            table.add(GROUP, row, max(0, costs[key]) / user_bytes, "B/B", Limit("the least", floor, True), None, GOALS.get(row))
        each = {key: max(0, cost) / call_nr for key, cost in costs.items()}
        if not least:
            table.add(GROUP, title, each.get("requests", 0), "requests", Limit("the least", least_calls["requests"], True))
        table.rows[-1].update(costs=each, least=least_calls)
        parts = [f"{number(each.get(key, 0))}{f' ({number(least_calls[key])})' if key in least_calls else ''} {key}"
                 for key in ("requests", "flushes", "drive writes", "drive reads")]
        parts += [f"{each['space scm']:,.0f} B of metadata", f"{each['servers'] * 1e6:,.0f} us of the servers"]
        table.note(", ".join(parts))
        if self.bench.args.verbose:
            table.note(", ".join(f"{key[3:]} {nr:.2f}" for key, nr in each.items() if key.startswith("op ") and nr >= 0.01))

    def report_phase(self, name: str, phase: Phase, costs: Counts, overwrites: bool = False) -> None:
        least = least_bytes(self.shape, phase) if phase.call_bytes else {}
        calls = least_work(self.shape, phase.verb, min(phase.call_bytes, self.shape.data_nr * self.shape.cell_bytes))
        stores_nr = max(calls["requests"], 1 + self.shape.parity_nr * phase.changes)
        call_nr = PROCESS_NR * phase.call_nr
        self.report(f"{name}: {phase.name}", costs, call_nr * phase.call_bytes, {**least, **({"space": 0} if overwrites else {})}, call_nr,
                    {"requests": stores_nr, "flushes": stores_nr * phase.changes})

    @contextlib.contextmanager
    def container(self, name: str) -> Iterator[None]:
        self.site.call(["daos", "container", "create", "--type=POSIX", *self.shape.container, POOL, name])
        yield
        self.site.call(["daos", "container", "destroy", "--force", POOL, name])

    def run(self, workloads: dict[str, Workload]) -> None:
        with contextlib.ExitStack() as stack:
            costs, settled = {}, {}
            for name, workload in workloads.items():
                stack.enter_context(self.container(name))
                if workload.setup:
                    self.measure(name, workload.setup, counts=False)
                costs[name] = self.measure(name, workload.first, workload.shared)
                settled[name] = time.monotonic() + SETTLED_S - QUIET_S
            for name, workload in workloads.items():
                if not self.bench.args.brief:
                    time.sleep(max(0, settled[name] - time.monotonic()))
                    for key, cost in self.aggregate(name).items():
                        costs[name][key] += cost
                self.report_phase(name, workload.first, costs[name], workload.setup is not None)
            time.sleep(COLD_S * any(workload.later for workload in workloads.values()))
            for name, workload in workloads.items():
                for phase in workload.later:
                    self.report_phase(name, phase, self.measure(name, phase, workload.shared))

    def lose_a_server(self) -> None:
        """The site has one server less afterwards. The management service keeps its replicas."""
        with self.container("lost"):
            files = Phase("degraded read", "create", 4, 2 * MIB)  # enough of them for each rank to have parity
            self.measure("lost", files, counts=False)
            totals = self.ledger.rest()
            rank = max(self.ledger.ranks[3:], key=lambda rank: totals[f"space {rank}"])
            lost_bytes = totals[f"space {rank}"]
            self.site.dmg("system", "stop", f"--ranks={rank}")
            self.ledger.forget(rank)
            read = replace(files, verb="load")
            self.report_phase("rebuild", read, self.measure("lost", read))
            costs = self.ledger.costs(lambda: self.site.dmg("pool", "exclude", POOL, f"--ranks={rank}", "--force", "--wait"), QUIET_S)
            self.report("rebuild: a lost byte", costs, lost_bytes, {"network": self.shape.data_nr, "written": 1}, lost_bytes / MIB, {})


def run_shape(bench: Any, shape: Setting, prefix: str, label: str, words: list[str]) -> None:
    names = [name for name in (*WORKLOADS, "rebuild") if name in words] or [*WORKLOADS, "rebuild"]
    ways = [way for way in WAYS if way in words] or ["libdfs"]
    # Twice the replicas of all workloads, because a pool that is short of space behaves differently.
    bulk_mib = 64 + math.ceil(2 * 64 * len(names) * (1 + shape.parity_nr) / shape.server_nr)
    pool = ["--scm-size=64MiB", f"--nvme-size={bulk_mib}MiB", f"--properties=reclaim:disabled{POOL_OPTIONS.get(shape.name, '')}"]
    with Site.running(prefix, bench.scratch, shape.server_nr, pool, None) as site:
        ready, ledger = time.monotonic() + GRACE_S, Ledger(site)
        ledger.calibrate()
        time.sleep(max(0, ready - time.monotonic()))
        meters = [Meter(bench, shape, way, ledger, ", ".join(filter(None, (label, shape.name, way * (way != "libdfs"))))) for way in ways]
        for meter in meters:
            meter.run({name: WORKLOADS[name] for name in names if name in WORKLOADS})
        if "rebuild" in names:
            meters[0].lose_a_server()


def run_costs(bench: Any) -> None:
    known = [*SHAPES, *WAYS, *WORKLOADS, "rebuild"]
    words = bench.args.only.split(",") if bench.args.only else []
    if not set(words) <= set(known):
        bench.table.fail(GROUP, "--only", f"it takes some of these words, with commas between them: {' '.join(known)}")
        return
    builds = {"": bench.args.prefix, **({"older": older_prefix(bench.args.older)} if bench.args.older else {})}
    for name in [name for name in SHAPES if name in words] or SHAPES:
        for label, prefix in builds.items():
            try:
                run_shape(bench, SHAPES[name], prefix, label, words)
            except Failed as e:
                bench.table.fail(GROUP, name, e)

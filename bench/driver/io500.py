"""The group "job": the phases of the IO500 and a dataset, with what each operation costs beside the least that it needs."""
import contextlib
import json
import math
import os
import statistics
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from .client import PAUSE_S, Client
from .delayed import DelayedSite
from .directory import run_directory
from .instructions import run_instructions
from .procs import MIB, Failed, call, rss_bytes
from .site import POOL, Counts, Site
from .system import CLIENT
from .table import Limit, Sample, number
from .versus import older_prefix

GROUP = "job"
WAYS, PROCESS_NRS = ("libdfs", "buffered", "mount", "library"), (1, 16)
LINKS = "fast", "delayed"
TRIP_NR = 24  # operations of a phase over the delayed link, for each second of -t
IN_ENTRY_BYTES = 32768
SETTLE_S = 0.3  # for the commits and closes that follow a phase
GRACE_S = 15  # after a new pool map, targets take every file for open
COSTS = {"requests": ("requests", 1), "flushes": ("flushes", 1), "wire": ("KB on the wire", 1e-3), "disk": ("KB to disks", 1e-3),
         "client": ("us of the client", 1e6), "servers": ("us of the servers", 1e6)}


@dataclass(frozen=True)
class Setting:
    name: str
    server_nr: int
    in_memory: bool
    container: tuple[str, ...]
    data_nr: int
    parity_nr: int
    cell_bytes: int
    speed: int  # multiplies the operations of a phase
    rate_goal: float | None = None  # multiples of the older release
    cpu_goal: float | None = None


GUIDE = Setting("guide", 20, False,
                ("--chunk-size=2097152", "--properties=rd_fac:3,ec_cell_sz:131072,cksum:crc32,srv_cksum:on", "--file-oclass=EC_16P3GX",
                 "--dir-oclass=RP_4G1"), 16, 3, 131072, 1, cpu_goal=0.5)
MEMORY = Setting("memory", 1, True, ("--properties=cksum:off",), 1, 0, MIB, 8, rate_goal=1.3)


@dataclass(frozen=True)
class Workload:
    name: str
    op_nr: int  # of all processes together, for each second of -t
    size_bytes: int | None  # None: a whole stripe
    shared: bool  # whether the processes use one directory
    verbs: dict[str, str]  # of job_io.c, by phase
    in_io500: bool = True


WORKLOADS = (
    Workload("ior-easy", 32, None, False, {"write": "write", "read": "read"}),
    Workload("ior-hard", 320, 47008, True, {"write": "write-shared", "read": "read-shared"}),
    Workload("mdtest-easy", 480, 0, False, {"create": "create", "stat": "stat", "find": "find", "delete": "unlink"}),
    Workload("mdtest-hard", 320, 3901, True, {"create": "create", "stat": "stat", "read": "load", "delete": "unlink"}),
    Workload("64KiB", 96, 65536, False, {"create": "create", "delete": "unlink"}, False),
    Workload("rename", 96, 0, False, {"create": "create", "rename": "rename"}, False),
    Workload("dataset", 128, 110_000, True, {"create": "create", "read": "shuffle"}, False),
)
WRITES = "write", "write-shared", "create"
CHANGES = *WRITES, "unlink", "rename"
MOVES_DATA = *WRITES, "read", "read-shared", "load", "shuffle"
# The most that an operation may cost in the guide's container.
GOALS: dict[str, dict[str, float]] = {
    "ior-easy write": {"requests": 21, "disk": 1.3 * 2 * MIB}, "ior-hard write": {"requests": 6}, "64KiB create": {"requests": 16},
    "64KiB delete": {"requests": 16}, "rename rename": {"requests": 12}}
TRIP_GOALS: dict[str, float] = {"ior-easy write": 2, "64KiB create": 3}
BUFFERED_TRIP_GOALS = {"ior-hard write": 0.25, "ior-hard read": 0.25}
BUFFERED_RATE_GOAL, BUFFERED_MIB = 2, 64
OF_BARE, BARE_S = 0.8, 0.4


def size_of(workload: Workload, setting: Setting) -> int:
    return setting.data_nr * setting.cell_bytes if workload.size_bytes is None else workload.size_bytes


def least_work(setting: Setting, verb: str, size_bytes: int) -> Counts:
    """Of one operation at a time: a request to each target that stores or supplies a part of it, and a flush where it is stored."""
    stores = verb in CHANGES
    extra_nr = setting.parity_nr if stores else 0
    cell_nr = math.ceil(size_bytes / setting.cell_bytes) if size_bytes > IN_ENTRY_BYTES else 0
    has_name = not verb.startswith(("write", "read"))
    requests = 1 / 128 if verb == "find" else has_name * (1 + extra_nr) + (cell_nr and cell_nr + extra_nr)
    moved = size_bytes + extra_nr * min(size_bytes, setting.cell_bytes) if verb in MOVES_DATA else 0
    return {"requests": requests, "flushes": stores * requests, "wire": moved, "disk": stores * moved}


class Gauge:
    """Measures what some work costs a site, less what the site spends when it is idle."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.idle: Counts = {}  # for each second
        readers: list[Callable[[], Counts]] = [site.scraped, lambda: site.observed([])]
        for read in readers:
            before = read()
            time.sleep(1.5)
            after = read()
            self.idle.update({key: spent / (after["seconds"] - before["seconds"]) for key, spent in self.spent(before, after).items()})

    def spent(self, before: Counts, after: Counts) -> Counts:
        seconds = after["seconds"] - before["seconds"]
        return {key: max(0, after[key] - before.get(key, 0) - self.idle.get(key, 0) * seconds) for key in after if key != "seconds"}

    def measure(self, pids: list[int], op_nr: int, work: Callable[[], None], changes: bool) -> Counts:
        scraped = self.site.scraped()
        observed, begin = self.site.observed(pids), time.monotonic()
        work()
        rate = op_nr / (time.monotonic() - begin)
        time.sleep(SETTLE_S if changes and self.site.ranks > 1 else 0)
        costs = self.spent(observed, self.site.observed(pids))
        costs.update(self.spent(scraped, self.site.scraped()))
        costs["cpu"] = costs["client"] + costs["servers"]
        return {**{key: cost / op_nr for key, cost in costs.items()}, "rate": rate}


def tell(ranks: list[Client], verb: str, args: Callable[[int], str]) -> None:
    for idx, rank in enumerate(ranks):
        rank.begin(verb, args(idx))
    for rank in ranks:
        rank.result()


class Run:
    """The processes of one way on one site. As in the IO500, they read through another mount than the one that has written."""

    def __init__(self, bench: Any, setting: Setting, gauge: Gauge, writers: list[Client], readers: list[Client], buffered: bool) -> None:
        self.buffered = buffered
        self.bench, self.setting, self.gauge, self.writers, self.readers = bench, setting, gauge, writers, readers
        self.pids = [rank.proc.pid for rank in writers + readers]

    def prepare(self, workload: Workload, phase: str, directory: str, each_nr: int = 0) -> tuple[int, Callable[[], None]]:
        """The number of a phase's operations, and the function that does them."""
        verb = workload.verbs[phase]
        ranks = self.writers if verb in WRITES else self.readers
        each_nr = each_nr or max(2, math.ceil(workload.op_nr * self.setting.speed * self.bench.args.time / len(ranks)))
        tell(ranks, "enter", lambda idx: f"{directory}.{workload.name}.{0 if workload.shared else idx}")
        return each_nr * len(ranks), lambda: tell(ranks, verb, lambda _: f"{each_nr} {size_of(workload, self.setting)}")

    def warm_up(self) -> None:
        """Every process connects to every target."""
        for phase in WORKLOADS[0].verbs:
            self.prepare(replace(WORKLOADS[0], op_nr=0), phase, "warm")[1]()

    def measure(self, workload: Workload, phase: str, directory: str) -> Counts:
        return self.gauge.measure(self.pids, *self.prepare(workload, phase, directory), workload.verbs[phase] in CHANGES)

    def profile(self, workload: Workload, phase: str) -> None:
        pids = self.pids + self.gauge.site.node_pids() + self.gauge.site.server_pids
        self.bench.profiled(f"{workload.name} {phase}", pids, self.prepare(workload, phase, "profile")[1])

    def memory_mib(self) -> dict[str, float]:
        kinds = {"a process": self.pids, "dfuse": self.gauge.site.mounts}
        return {kind: max(map(rss_bytes, pids)) / MIB for kind, pids in kinds.items() if pids}


class Io500:
    def __init__(self, bench: Any, setting: Setting) -> None:
        self.bench, self.setting = bench, setting
        names = self.chosen(tuple(workload.name for workload in WORKLOADS))
        self.workloads = [workload for workload in WORKLOADS if workload.name in names]

    def chosen(self, names: tuple[str, ...]) -> list[str]:
        """Those of the names that --only has, or else all."""
        return [name for name in names if name in (self.bench.args.only or "").split(",")] or list(names)

    @contextlib.contextmanager
    def started(self, gauge: Gauge, way: str, process_nr: int) -> Iterator[Run]:
        site, cont = gauge.site, f"{way}{process_nr}"
        env = dict(site.env, LD_PRELOAD=os.path.join(site.lib, "libpil4dfs.so")) if way == "library" else site.env
        env = dict(env, DFS_BUFFERED=str(int(way == "buffered")))
        uses_libdfs = way in ("libdfs", "buffered")
        program = self.bench.tool("job_dfs" if uses_libdfs else "job_posix")
        site.call(["daos", "container", "create", "--type=POSIX", *self.setting.container, POOL, cont])
        with contextlib.ExitStack() as stack:
            stack.callback(site.call, ["daos", "container", "destroy", "--force", POOL, cont])
            sides: tuple[list[Client], list[Client]] = [], []
            for ranks in sides:
                where = [POOL, cont] if uses_libdfs else [stack.enter_context(site.mounted(cont))]
                for idx in range(process_nr):
                    ranks.append(Client([*site.inside(CLIENT), program, str(idx), str(process_nr), *where], env))
                    stack.callback(ranks[-1].end)
            run = Run(self.bench, self.setting, gauge, *sides, buffered=way == "buffered")
            run.warm_up()
            yield run

    def least(self, verb: str, size_bytes: int) -> Counts:
        """The least CPU time is that of bare sockets for the least requests and bytes, half of it on each side."""
        least = least_work(self.setting, verb, size_bytes)
        cpu = least["requests"] * self.bench.sys_limit("tcp-64-1").cpu + least["wire"] / MIB * self.bench.sys_limit("tcp-stream").cpu
        return {**least, "client": cpu / 2, "servers": cpu / 2, "cpu": cpu}

    def report(self, title: str, phase: str, verb: str, size_bytes: int, turns: list[list[Counts]]) -> Counts:
        """A turn has the costs of this build, and then those of the older one. Returns the ratios between the two."""
        table, least = self.bench.table, self.least(verb, size_bytes)
        ours = {key: statistics.median(turn[0].get(key, 0) for turn in turns) for key in turns[0][0]}
        ratios = {key: statistics.median(turn[0][key] / turn[-1][key] for turn in turns) for key in ("rate", "cpu")}
        scale, unit = (size_bytes / MIB, "MiB/s") if phase.startswith("ior") else (1, "op/s")
        limit = Limit("bare sockets on one core", scale / least["cpu"])
        if self.bench.args.older:
            limit = Limit(f"the older release, CPU x {ratios['cpu']:.2f}", scale * ours["rate"] / ratios["rate"])
        table.add(GROUP, f"{title}: {phase}", scale * ours["rate"], unit, limit,
                  Sample(ours["rate"], ours["cpu"], None, {"client_cpu": ours["client"]}))
        table.rows[-1].update(costs=ours, least=least)
        table.note(", ".join(f"{number(ours[key] * factor)} ({number(least[key] * factor)}) {text}"
                             for key, (text, factor) in COSTS.items() if key in ours))
        if self.bench.args.verbose:
            table.note(", ".join(f"{key[3:]} {nr:.2f}" for key, nr in ours.items() if key.startswith("op ") and nr >= 0.01))
        for key, goal in GOALS.get(phase, {}).items() if self.setting is GUIDE else ():
            text, factor = COSTS[key]
            table.add(GROUP, f"{title}: {phase}, {key}", ours[key] * factor, text.split()[0], Limit("the least", least[key] * factor, True),
                      None, goal * factor)
        return ratios

    def summarise(self, title: str, runs: list[Run], ratios: list[tuple[Workload, Counts]]) -> None:
        add, older = self.bench.table.add, "the older release"
        rates = [ratio["rate"] for workload, ratio in ratios if workload.in_io500]
        if rates:
            add(GROUP, f"{title}: mean of {len(rates)} IO500 rates", statistics.geometric_mean(rates), "times", Limit(older, 1), None,
                BUFFERED_RATE_GOAL if runs[0].buffered else self.setting.rate_goal)
        add(GROUP, f"{title}: mean of {len(ratios)} CPU times", statistics.geometric_mean(ratio["cpu"] for _, ratio in ratios), "times",
            Limit(older, 1, True), None, self.setting.cpu_goal)
        ours, theirs = (run.memory_mib() for run in runs)
        for kind, mib in ours.items():
            add(GROUP, f"{title}: memory of {kind}", mib, "MiB", Limit(older, theirs[kind], True), None,
                theirs[kind] + BUFFERED_MIB if runs[0].buffered else 1.2 * theirs[kind])

    def bare_rate(self, site: Site, costs: Counts) -> float:
        """Operations a second of a program that only exchanges the same bytes, with a round trip for each request."""
        up, down = (max(1, round(costs[way] / costs["requests"])) for way in ("up", "down"))
        argv = [*site.inside(CLIENT), self.bench.tool("limits"), "-t", str(BARE_S), "-n", f"/run/netns/{site.namespace('s0')}",
                "-a", site.address(0), f"tcp:{up}:{down}"]
        return json.loads(call(argv))["ops_per_s"] / costs["requests"]

    def beside_bare(self, title: str, turns: list[Counts]) -> None:
        turn = sorted(turns, key=lambda costs: costs["rate"] / costs["bare"])[len(turns) // 2]
        name = f"TCP: {turn['requests']:.2f} trips, {number(turn['up'])} B up, {number(turn['down'])} down"
        self.bench.table.add(GROUP, f"{title}, calls", turn["rate"], "op/s", Limit(name, turn["bare"]), None, OF_BARE * turn["bare"])

    def phases(self, site: Site) -> Iterator[tuple[Workload, str, str]]:
        """With their verbs. As in the IO500, all phases that write come first."""
        for writing in True, False:
            time.sleep(PAUSE_S if site.mounts and not writing else 0)
            yield from ((w, phase, verb) for w in self.workloads for phase, verb in w.verbs.items() if (verb in WRITES) == writing)

    def count_trips(self, way: str, site: DelayedSite, run: Run) -> None:
        goals: Mapping[str, float] = BUFFERED_TRIP_GOALS if run.buffered else TRIP_GOALS if self.setting is GUIDE and way != "mount" else {}
        for workload, phase, _ in self.phases(site):
            name = f"{workload.name} {phase}"
            trips = site.round_trips(lambda directory, nr: run.prepare(workload, phase, directory, nr)[1],
                                     math.ceil(TRIP_NR * self.bench.args.time))
            self.bench.table.add(GROUP, f"{self.setting.name}, {way}, delayed: {name}", trips, "trips", Limit("one exchange", 1, True),
                                 None, goals.get(name))

    def compare(self, title: str, runs: list[Run]) -> None:
        ratios, site = [], runs[0].gauge.site
        is_serial = self.setting is MEMORY and len(runs[0].writers) == 1 and not site.mounts and not runs[0].buffered
        for workload, phase, verb in self.phases(site):
            name = f"{workload.name} {phase}"
            turns = []
            for idx in range(self.bench.args.repeat):
                turns.append({run: run.measure(workload, phase, f"turn{idx}") for run in runs[::-1 if idx % 2 else 1]})
                if is_serial:
                    turns[-1][runs[0]]["bare"] = self.bare_rate(site, turns[-1][runs[0]])
            costs = [[turn[run] for run in runs] for turn in turns]
            ratios.append((workload, self.report(title, name, verb, size_of(workload, self.setting), costs)))
            if is_serial:
                self.beside_bare(f"{title}: {name}", [turn[0] for turn in costs])
            if self.bench.args.profile:
                runs[0].profile(workload, phase)
        if len(runs) > 1:
            self.summarise(title, runs, ratios)

    def pool_sizes(self) -> tuple[str, str]:
        """Of each server. A larger pool than the phases need would only take longer to create."""
        args, setting = self.bench.args, self.setting
        scale = setting.speed * args.time * (args.repeat + bool(args.profile))
        data_mib = scale * sum(workload.op_nr * size_of(workload, setting) for workload in self.workloads) / MIB
        bulk_mib = 1.25 * data_mib * (1 + setting.parity_nr) / setting.server_nr
        return f"--scm-size={96 + math.ceil(4 * scale)}MiB", f"--nvme-size={160 + math.ceil(bulk_mib)}MiB"

    def run(self) -> None:
        for link in self.chosen(LINKS):
            (self.run_fast if link == "fast" else self.run_delayed)("/dev/shm" if self.setting.in_memory else self.bench.scratch)

    def run_delayed(self, parent: str) -> None:
        with DelayedSite.running(self.bench.args.prefix, parent, self.setting.server_nr, self.pool_sizes(), None,
                                 relay=self.bench.tool("delay_link")) as site:
            gauge = Gauge(site)
            time.sleep(GRACE_S * (site.ranks > 1))
            for way in self.chosen(WAYS):
                with self.started(gauge, way, 1) as run:
                    self.count_trips(way, site, run)

    def run_fast(self, parent: str) -> None:
        args, setting = self.bench.args, self.setting
        prefixes = [args.prefix, *([older_prefix(args.older)] if args.older else [])]
        sizes = self.pool_sizes()
        with contextlib.ExitStack() as stack:
            sites = [stack.enter_context(Site.running(prefix, parent, setting.server_nr, sizes, None)) for prefix in prefixes]
            ready = time.monotonic() + GRACE_S * (setting.server_nr > 1)
            gauges = [Gauge(site) for site in sites]
            time.sleep(max(0, ready - time.monotonic()))
            for way in self.chosen(WAYS):
                for process_nr in map(int, self.chosen(tuple(map(str, PROCESS_NRS)))):
                    with contextlib.ExitStack() as runs:
                        self.compare(f"{setting.name}, {way}, {process_nr}",
                                     [runs.enter_context(self.started(gauge, way, process_nr)) for gauge in gauges])


def run_job(bench: Any) -> None:
    parts: dict[str, Callable[[], None]] = {setting.name: Io500(bench, setting).run for setting in (GUIDE, MEMORY)}
    parts["instructions"] = lambda: run_instructions(bench)
    parts["directory"] = lambda: run_directory(bench)
    known = [*parts, *LINKS, *WAYS, *map(str, PROCESS_NRS), *(workload.name for workload in WORKLOADS)]
    words = bench.args.only.split(",") if bench.args.only else []
    if not set(words) <= set(known):
        if GROUP in bench.args.groups:
            bench.table.fail(GROUP, "--only", f"it takes some of these words, with commas between them: {' '.join(known)}")
        return
    for name in [name for name in parts if name in words] or parts:
        try:
            parts[name]()
        except Failed as e:
            bench.table.fail(GROUP, name, e)

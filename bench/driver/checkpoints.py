"""The group "checkpoints": large calls with the defaults of a site, beside the floors of the processor and an older release."""
import contextlib
import itertools
import json
import os
import re
import struct
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from .client import Client
from .flushes import serial_flushes
from .io500 import GRACE_S
from .procs import MIB, Failed, Meter, call, cpu_of, thread_files, wait_idle
from .site import POOL, Site
from .system import CLIENT, MEMORY, System
from .table import Limit, Sample, median
from .trips import counting
from .versus import older_prefix

GROUP, CONT, OLDER = "checkpoints", System.CONT, "the older release"
SETTINGS = {"memory": 1, "drive": 4}  # servers with one target each
WAYS = ("libdfs", "ioil", "pil4dfs", "mount", "pydaos")
CALL_MIBS = (1, 16, 256)
FILES, JOBS = ("own", "shared"), (("own", 1), ("own", 4), ("shared", 4), ("shared", 16))
MEASURES = ("rate", "threads", "flushes", "trips")
TURN_MIB, TURN_MAX_MIB = 256, 1024  # of all processes together; the first grows with -t
LONG_MIB, WORKER_NR = 8, 3
LOG_BYTES = 64 << 10  # a target passes longer flushes to a slow drive one by one
RATE_GOAL, CPU_GOAL, SHARE_GOAL, FLUSH_GOAL = 2, 1.1, 40, 12
VERBS = ("write", "read")


@dataclass(frozen=True)
class Load:
    setting: str
    way: str
    mib: int
    files: str
    process_nr: int

    def __str__(self) -> str:
        return f"{self.setting}, {self.way}, {self.mib}MiB, {self.process_nr} {self.files}"

    def call_nr(self, seconds: float) -> int:
        """Of each process in one turn."""
        return max(1, int(min(TURN_MIB * seconds, TURN_MAX_MIB)) // (self.mib * self.process_nr))

    def has(self, measure: str) -> bool:
        if measure == "threads":
            return self.process_nr == 1 and self.mib >= LONG_MIB and self.way not in ("mount", "pydaos")
        return measure != "trips" or self.process_nr == 1


def selection(only: str | None) -> tuple[list[Load], list[str]]:
    words = only.split(",") if only else []
    mibs = [int(word[:-3]) for word in words if re.fullmatch(r"[1-9]\d*MiB", word)]
    process_nrs = [int(word) for word in words if re.fullmatch(r"[1-9]\d*", word)]
    known = [*SETTINGS, *WAYS, *FILES, *MEASURES]
    for word in set(words) - {*known, *(f"{mib}MiB" for mib in mibs if mib <= max(CALL_MIBS)), *map(str, process_nrs)}:
        raise Failed(f"--only: '{word}' is neither a size from 1MiB to 256MiB, nor a number of processes, nor one of {', '.join(known)}")

    def named(kind: Sequence[str]) -> list[str]:
        return [word for word in kind if word in words] or list(kind)

    jobs = [job for job in JOBS if job[0] in named(FILES)]
    if process_nrs:
        jobs = [(files, nr) for files in named(FILES) for nr in process_nrs if files == "own" or nr > 1 or files in words]
    loads = [Load(setting, way, mib, *job) for setting in named([*SETTINGS]) for way in named(WAYS)
             for mib in mibs or CALL_MIBS for job in jobs]
    # A file of pydaos has one writer.
    loads = [load for load in loads if load.mib * load.process_nr <= TURN_MAX_MIB and (load.way, load.files) != ("pydaos", "shared")]
    if not any(load.has(measure) for load in loads for measure in named(MEASURES)):
        raise Failed("--only: no row has all of these words; bench/README.md says which rows there are")
    return loads, named(MEASURES)


@dataclass(frozen=True)
class Node:
    """Where the clients of one system run."""

    prefix: str
    inside: list[str]
    env: dict[str, str]
    mounted: Callable[[], contextlib.AbstractContextManager[str]]
    pids: Callable[[], list[int]]  # of its agent and mounts
    server_pids: list[int]


class Processes:
    """Those of one load, in a new directory."""

    numbers = itertools.count()

    def __init__(self, bench: Any, stack: contextlib.ExitStack, node: Node, load: Load, **variables: str) -> None:
        self.node, self.load, self.directory = node, load, f"d{next(self.numbers)}"
        self.mount = "" if load.way in ("libdfs", "pydaos") else stack.enter_context(node.mounted())
        env = dict(node.env, PYTHONPATH=":".join(map(str, Path(node.prefix).glob("lib64/python3*/site-packages"))), **variables)
        program = {"libdfs": [bench.tool("job_dfs")], "pydaos": ["/usr/bin/python3", str(Path(__file__).parents[1] / "checkpoint_io.py")]}
        preload = ["env", f"LD_PRELOAD={node.prefix}/lib64/lib{load.way}.so"] if load.way in ("ioil", "pil4dfs") else []
        self.clients = []
        for rank in range(load.process_nr):
            client = Client([*node.inside, *preload, *program.get(load.way, [bench.tool("job_posix")]), str(rank), str(load.process_nr),
                             *([self.mount] if self.mount else [POOL, CONT])], env)
            stack.callback(client.end)
            self.clients.append(client)
            client.begin("enter", self.directory)
            client.result()

    def pids(self) -> list[int]:
        return self.node.pids() + [client.proc.pid for client in self.clients]

    def tell(self, clients: list[Client], verb: str, argument: str) -> None:
        for client in clients:
            client.begin(verb + "-shared" * (self.load.files == "shared"), argument)
        for client in clients:
            client.result()

    def transfer(self, verb: str, call_nr: int) -> None:
        self.tell(self.clients, verb, f"{call_nr} {self.load.mib * MIB}")

    def drop_pages(self) -> None:
        for path in Path(self.mount, self.directory).iterdir() if self.load.way == "mount" else ():
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def remove(self) -> None:
        self.tell(self.clients[:1] if self.load.files == "shared" else self.clients, "unlink", "1 0")
        wait_idle(self.node.server_pids)

    def turn(self, call_nr: int, measure: Callable[["Processes", str, int], Sample]) -> dict[str, Sample]:
        """Writes new files, reads them and removes them."""
        samples = {}
        for verb in VERBS:
            samples[verb] = measure(self, verb, call_nr)
            self.drop_pages()
        self.remove()
        return samples


Measure = Callable[[Processes, str, int], Sample]  # runs a verb with so many calls


# --- rates and CPU times, on servers in network namespaces ---

def timed(job: Processes, verb: str, call_nr: int) -> Sample:
    """In MiB/s. The CPU times are for one MiB, and those of the servers include what they do after their answers."""
    clients, servers = Meter(job.pids()), Meter(job.node.server_pids)
    job.transfer(verb, call_nr)
    clients.stop()
    wait_idle(job.node.server_pids)
    servers.stop()
    mib = call_nr * job.load.mib * job.load.process_nr
    return Sample(mib / clients.wall, (clients.own + servers.own) / mib, servers.others(clients.own),
                  {"client_cpu": clients.own / mib, "servers_cpu": servers.own / mib})


def busiest_share(job: Processes, verb: str, call_nr: int) -> Sample:
    """In percent. Workers have ended when the call returns, so each counts with an equal part of their time."""
    pid = job.clients[0].proc.pid

    def times() -> tuple[float, float]:
        return cpu_of(pid), int(thread_files(pid, "schedstat")[pid].split()[0]) / 1e9

    before = times()
    job.transfer(verb, call_nr)
    whole, caller = (after - begin for begin, after in zip(before, times()))
    return Sample(100 * max(caller, (whole - caller) / WORKER_NR) / whole)


@dataclass(frozen=True)
class Floors:
    """CPU seconds for one MiB, on one side of a connection."""

    tcp: float
    cipher: float
    checksum: float
    parity: float  # of EC_2P1, for one MiB of data

    @classmethod
    def measured(cls, bench: Any, site: Site) -> "Floors":
        stream = json.loads(call([*site.inside(CLIENT), bench.tool("limits"), "-n", f"/run/netns/{site.namespace('s0')}",
                                  "-a", site.address(0), "-t", str(bench.args.time), "tcp-stream"]))
        floors = cls(stream["cpu_us_per_op"] / 2e6, 64 / 2 / bench.memory_rate("aes-gcm"),
                     16 / bench.memory_rate("crc32c"), 16 / bench.memory_rate("parity-2p1"))
        for name, seconds in vars(floors).items():
            bench.table.add(GROUP, f"floor: {name}", per_gib(seconds), "ms/GiB", Limit("-", None))
        return floors

    def total(self, setting: str, verb: str, side: str) -> float:
        moved = self.tcp + self.cipher + self.checksum * (side == "client" or verb == "write")
        if verb == "read" or SETTINGS[setting] == 1:
            return moved
        return 1.5 * moved + self.parity * (side == "client")


def per_gib(seconds_per_mib: float) -> float:
    return seconds_per_mib * 1024e3


def rate_goal(load: Load, verb: str) -> float | None:
    return RATE_GOAL if load.setting == "memory" or (verb == "write" and load.mib >= 16) else None


def in_turns(bench: Any, nodes: list[Node], load: Load, measure: Measure, **variables: str) -> list[dict[str, Sample]]:
    """The median samples of each node. The first turn makes the connections and touches the memory."""
    with contextlib.ExitStack() as stack:
        jobs, call_nr = [Processes(bench, stack, node, load, **variables) for node in nodes], load.call_nr(bench.args.time)
        turns = [[job.turn(call_nr, measure) for job in jobs] for _ in range(1 + bench.args.repeat)][1:]
        for verb in VERBS if bench.args.profile and measure is timed else ():
            bench.profiled(f"{load}: {verb}", jobs[0].pids() + nodes[0].server_pids, partial(jobs[0].transfer, verb, call_nr))
            if verb == "read":
                jobs[0].remove()
    return [{verb: median([turn[verb] for turn in own]) for verb in VERBS} for own in zip(*turns)]


def rate_rows(bench: Any, nodes: list[Node], load: Load, floors: Floors) -> None:
    ours, *older = in_turns(bench, nodes, load, timed)
    for verb in VERBS:
        name, factor = f"{load}: {verb}", rate_goal(load, verb)
        one_core = Limit("one core at the client's floors", 1 / floors.total(load.setting, verb, "client"))
        limit = Limit(OLDER, older[0][verb].rate) if older else one_core
        bench.table.add(GROUP, name, ours[verb].rate, "MiB/s", limit, ours[verb], factor * limit.value if older and factor else None)
        for side in "client", "servers":
            floor = per_gib(floors.total(load.setting, verb, side))
            own, *theirs = (per_gib(samples[verb].extra[f"{side}_cpu"]) for samples in (ours, *older))
            bench.table.add(GROUP, f"{name}, {side}", own, "ms/GiB", Limit("the sum of the floors", floor, True), goal=CPU_GOAL * floor,
                            machine=Limit(OLDER, theirs[0]) if theirs else None)


def thread_rows(bench: Any, node: Node, load: Load) -> None:
    for verb, share in in_turns(bench, [node], load, busiest_share, DAOS_WORKER_THREADS=str(WORKER_NR))[0].items():
        bench.table.add(GROUP, f"{load}: {verb}, thread", share.rate, "%", Limit("equal shares", 100 / (1 + WORKER_NR), True),
                        goal=SHARE_GOAL)


def pool_mib(loads: list[Load], call_nr: Callable[[Load], int]) -> int:
    """For each server. The space of a removed file returns a little later."""
    return 256 + 4 * max(call_nr(load) * load.mib * load.process_nr for load in loads) // SETTINGS[loads[0].setting]


def run_timed(bench: Any, prefixes: list[str], loads: list[Load], measures: list[str], known: list[Floors]) -> None:
    setting = loads[0].setting
    parent = MEMORY if setting == "memory" else bench.scratch
    sizes = "--scm-size=256MiB", f"--nvme-size={pool_mib(loads, lambda load: load.call_nr(bench.args.time))}MiB"
    with contextlib.ExitStack() as stack:
        nodes = []
        for prefix in prefixes if "rate" in measures else prefixes[:1]:
            site = stack.enter_context(Site.running(prefix, parent, SETTINGS[setting], sizes, encrypt_fabric=True))
            nodes.append(Node(prefix, site.inside(CLIENT), site.env, partial(site.mounted, CONT), site.node_pids, site.server_pids))
        ready = time.monotonic() + GRACE_S * (SETTINGS[setting] > 1)
        if "rate" in measures and not known:
            known.append(Floors.measured(bench, site))
        time.sleep(max(0, ready - time.monotonic()))
        for load in loads:
            with reported(bench, str(load)):
                if "rate" in measures:
                    rate_rows(bench, nodes, load, known[0])
                if "threads" in measures and load.has("threads"):
                    thread_rows(bench, nodes[0], load)


# --- serial flushes and round trips, on a system whose engines wait for the driver ---

class CountedSystem(System):
    def __init__(self, prefix: str, directory: str, ranks: int, library: str, **options: Any) -> None:
        super().__init__(prefix, directory, ranks, redundant=True, io_uring=False, env={"DAOS_TEST_TRANSPORT": "tcp"}, **options)
        self.server_env.update(BENCH_FLUSHES=self.path("flushes"), LD_PRELOAD=library)


def counted_system(bench: Any, prefix: str, loads: list[Load]) -> contextlib.AbstractContextManager[System]:
    mib = pool_mib(loads, lambda load: 1 + counted_nr(load))
    return CountedSystem.running(prefix, bench.scratch, SETTINGS[loads[0].setting], ["--scm-size=256MiB", f"--nvme-size={mib}MiB"],
                                 library=bench.tool("libhold_flushes.so"), bdev_gib=1 + mib // 1024)


def node_of(system: System) -> Node:
    return Node(system.prefix, system.inside(CLIENT), system.env, system.mounted, lambda: [proc.pid for proc in system.mounts.values()],
                system.engines)


def counted_nr(load: Load) -> int:
    """The calls that a count is divided by."""
    return max(1, LONG_MIB // load.mib)


def count_per_call(bench: Any, system: System, load: Load, measure: Measure) -> dict[str, float]:
    """Without the first call, the open and the close. Background work can only add to a count, so the least of the repetitions counts."""
    with contextlib.ExitStack() as stack:
        job = Processes(bench, stack, node_of(system), load)
        job.turn(1 + counted_nr(load), timed)  # makes the connections
        first, more = ([job.turn(call_nr, measure) for _ in range(bench.args.repeat)] for call_nr in (1, 1 + counted_nr(load)))
    return {verb: (min(turn[verb].rate for turn in more) - min(turn[verb].rate for turn in first)) / counted_nr(load) for verb in VERBS}


def flushes_of(bench: Any, system: System, load: Load) -> dict[str, float]:
    def measure(job: Processes, verb: str, call_nr: int) -> Sample:
        return Sample(0 if verb == "read" else serial_flushes(system.path("flushes"), job.pids() + system.engines,
                                                              LOG_BYTES if load.mib > 1 else 2 * MIB, lambda: job.transfer(verb, call_nr)))

    return {"write": count_per_call(bench, system, load, measure)["write"]}


def trips_of(bench: Any, system: System, load: Load) -> dict[str, float]:
    counts = Path(system.path("counts"))

    def measure(job: Processes, verb: str, call_nr: int) -> Sample:
        before = struct.unpack("3Q", counts.read_bytes())[0]
        job.transfer(verb, call_nr)
        return Sample(struct.unpack("3Q", counts.read_bytes())[0] - before)

    with counting(bench, system, counts):
        return count_per_call(bench, system, load, measure)


def flush_goal(load: Load) -> float | None:
    """The mount and pydaos do not pass a call on as it is."""
    if load.way in ("mount", "pydaos"):
        return None
    return 1 if (load.mib, load.process_nr) == (1, 1) else FLUSH_GOAL if load.mib == 64 else None


def run_counted(bench: Any, prefixes: list[str], loads: list[Load], measures: list[str]) -> None:
    with contextlib.ExitStack() as stack:
        systems = [stack.enter_context(counted_system(bench, prefix, loads)) for prefix in prefixes]
        time.sleep(GRACE_S * (systems[0].ranks > 1))
        for load, (unit, counts_of) in itertools.product(loads, {"flushes": flushes_of, "trips": trips_of}.items()):
            with reported(bench, f"{load}: {unit}"):
                ours, *older = [counts_of(bench, system, load) for system in systems] if unit in measures and load.has(unit) else [{}]
                for verb, count in ours.items():
                    limit = Limit(OLDER, older[0][verb], True) if older else Limit("one for each call", 1, True)
                    goal = flush_goal(load) if unit == "flushes" else None
                    bench.table.add(GROUP, f"{load}: {verb}, {unit}", count, unit, limit, goal=goal)


@contextlib.contextmanager
def reported(bench: Any, name: str) -> Iterator[None]:
    try:
        yield
    except Failed as e:
        bench.table.fail(GROUP, name, e)


def run_checkpoints(bench: Any) -> None:
    with reported(bench, "all rows"):
        loads, measures = selection(bench.args.only)
        prefixes = [bench.args.prefix, *([os.path.realpath(older_prefix(bench.args.older))] if bench.args.older else [])]
        floors: list[Floors] = []
        for setting in SETTINGS:
            for_timing, for_counting = ([load for load in loads if load.setting == setting and any(map(load.has, kind & {*measures}))]
                                        for kind in ({"rate", "threads"}, {"flushes", "trips"}))
            with reported(bench, setting):
                if for_timing:
                    run_timed(bench, prefixes, for_timing, measures, floors)
                if for_counting:
                    run_counted(bench, prefixes, for_counting, measures)

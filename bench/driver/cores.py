"""The group "cores": the serial part of each kind of call, and the rate that it allows a node with many cores."""
import contextlib
import dataclasses
import math
import os
import re
import struct
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from .client import Client
from .locks import Lock, function_at, locks_between, slots_read
from .procs import MIB, Failed, children_of, cpu_of
from .system import CLIENT, MEMORY, System, unmount, wait_mounted
from .table import TEXT, Columns
from .trips import counting

GROUP, WORKER_NR, DFUSE_THREAD_NR = "cores", 32, 16
COLUMNS = Columns(46, ("CPU us", 1), ("FUSE", 2), ("calls/trip", 1), ("holds", 2), ("held us", 2), ("ceiling/s", 0), ("serial part", TEXT))
LINE_US, QUEUE_US, TRIP_US = 0.1, 0.6, 100  # assumed: moving a cache line, queueing a FUSE request, a durable round trip
SERIAL_CALLS_PER_TRIP = 4  # with fewer, the workers wait for each other
WARM_NR = 80  # a library leaves the first calls of a process to the mount
OPCODES = {1: "lookup", 2: "forget", 3: "getattr", 4: "setattr", 9: "mkdir", 10: "unlink", 14: "open", 15: "read", 16: "write",
           18: "release", 22: "getxattr", 25: "flush", 35: "create", 39: "ioctl", 42: "batch-forget", 51: "tmpfile"}


class Way(NamedTuple):
    name: str
    options: tuple[str, ...] | None  # of dfuse; None: there is no mount
    workers: str = "processes"
    has_library: bool = False
    is_lazy: bool = False


class Call(NamedTuple):
    name: str
    verb: str
    bytes: int
    nr: int = 10  # of each worker, for each second of -t


class Series(NamedTuple):
    """Each call needs the files of the first one."""
    directory: str
    calls: tuple[Call, ...]


WAYS = (Way("mount", ()), Way("on", ("--write-behind=on",)), Way("all", ("--write-behind=all",)),
        Way("library", (), has_library=True), Way("library threads", (), "threads", True), Way("lazy", (), "processes", True, True),
        Way("libdfs", None), Way("libdfs threads", None, "threads"))


def small_files(directory: str, size: int, suffix: str) -> Series:
    return Series(directory, tuple(Call(f"{verb} {suffix}", verb, size) for verb in ("create", "stat", "open", "remove")))


SERIES = (small_files("own", 0, "empty"), small_files("own", 3901, "3901 B"), small_files("shared", 0, "empty, one directory"),
          Series("own", (Call("write 1 MiB", "write", MIB, 1), Call("read 128 KiB", "read", 128 << 10, 8),
                         Call("read 4 KiB", "read", 4096))))


class Mutex(NamedTuple):
    serial_us: float
    hold_nr: float
    held_us: float
    name: str


@dataclasses.dataclass
class Row:
    """The figures are for one call."""
    cpu_us: float = 0
    dfuse_us: float = 0
    fuse_nr: float = 0
    fuse_kinds: dict[str, float] = dataclasses.field(default_factory=dict)
    trip_nr: float | None = None
    program_hold_nr: float = 0  # of the mutex that the workers take most often
    mutexes: list[Mutex] = dataclasses.field(default_factory=list)  # the busiest comes first

    def serial_part(self) -> tuple[float, str]:
        parts = [(self.fuse_nr * QUEUE_US, "the FUSE queue"), *((mutex.serial_us, mutex.name) for mutex in self.mutexes)]
        if self.trip_nr and 1 / self.trip_nr < SERIAL_CALLS_PER_TRIP:
            parts.append((self.trip_nr * TRIP_US, "round trips, one after another"))
        return max(parts) if max(parts)[0] >= LINE_US / 10 else (0, "none")


class Job(NamedTuple):
    client: Client
    dfuse_pids: list[int]
    place: str

    def order(self, verb: str, nr: int = 0, size: int = 0) -> int:
        self.client.begin(verb, f"{nr} {size}")
        call_nr = int(self.client.result()["ops"])
        if self.dfuse_pids:
            os.getxattr(self.place, "system.daos.caller")  # at its next request, dfuse follows what the libraries have changed
        return call_nr


Meter = Callable[[Job, Row, Callable[[], int]], None]  # the last argument makes the calls, and returns their number


def shared_among(locks: list[Lock]) -> list[Lock]:
    """If one thread has done nearly all the work, any of its locks may be shared under more load."""
    shared = [lock for lock in locks if lock.shared or lock.unique]
    return shared if sum(lock.taken_nr for lock in shared) > sum(lock.taken_nr for lock in locks) / 10 else locks


class Cores:
    def __init__(self, bench: Any, system: System) -> None:
        self.bench, self.system, self.job_nr = bench, system, 0
        self.files = {name: Path(system.path(name)) for name in ("fuse", "dfuse-locks", "program-locks", "trips")}

    def preloading(self, libraries: list[str], locks: str) -> list[str]:
        self.files[locks].write_bytes(b"")
        return ["env", f"LD_PRELOAD={' '.join(libraries)}", f"BENCH_LOCKS={self.files[locks]}", f"BENCH_FUSE={self.files['fuse']}"]

    @contextlib.contextmanager
    def job(self, way: Way, times_locks: bool) -> Iterator[Job]:
        system, timer = self.system, [self.bench.tool("liblock_times.so")] * times_locks
        self.job_nr += 1
        self.files["fuse"].write_bytes(bytes(512))
        with contextlib.ExitStack() as stack:
            program, place, dfuse_pids = "cores_dfs", [system.POOL, system.CONT], []
            if way.options is not None:
                where = tempfile.mkdtemp(dir=system.dir)
                dfuse = system.spawn("dfuse", [*self.preloading([*timer, self.bench.tool("libcount_fuse.so")], "dfuse-locks"),
                                               f"{system.bin}/dfuse", "--foreground", f"--thread-count={DFUSE_THREAD_NR}", *way.options,
                                               where, *place])
                wait_mounted(where, dfuse, system.path("log", "dfuse.out"))
                stack.callback(unmount, where, dfuse)
                program, place, dfuse_pids = "cores_posix", [f"{where}/{self.job_nr}"], [dfuse.pid]
                os.mkdir(place[0])
            libraries = timer * (way.workers == "threads") + [f"{system.prefix}/lib64/libpil4dfs.so"] * way.has_library
            client = Client([*system.inside(CLIENT), *self.preloading(libraries, "program-locks"), self.bench.tool(program), way.workers,
                             str(WORKER_NR), f"job{self.job_nr}", *place], dict(system.env, D_IL_LAZY_OPEN=str(int(way.is_lazy))))
            stack.callback(client.end)
            job = Job(client, dfuse_pids, place[0])
            job.order("enter-own")
            for nr in (WARM_NR // (WORKER_NR // 4 if way.workers == "threads" else 1), 2) if way.has_library else (2,):
                job.order("create", nr)
                job.order("remove", nr)
            yield job

    def meter_cpu(self, job: Job, row: Row, make_calls: Callable[[], int]) -> None:
        pids = [job.client.proc.pid, *children_of(job.client.proc.pid)]

        def counts() -> list[float]:
            requests = struct.unpack("64Q", self.files["fuse"].read_bytes())
            return [sum(map(cpu_of, pids)) * 1e6, sum(map(cpu_of, job.dfuse_pids)) * 1e6, *requests]

        before, call_nr = counts(), make_calls()
        time.sleep(0.05)  # the kernel sends RELEASE and FORGET after the call has returned
        program_us, row.dfuse_us, row.fuse_nr, *kinds = ((now - then) / call_nr for now, then in zip(counts(), before))
        row.cpu_us = program_us + row.dfuse_us
        row.fuse_kinds = {OPCODES.get(opcode, str(opcode)): nr for opcode, nr in enumerate(kinds, 1) if nr >= 0.01}

    def meter_locks(self, job: Job, row: Row, make_calls: Callable[[], int]) -> None:
        with open(self.files["dfuse-locks"], "rb", 0) as dfuse, open(self.files["program-locks"], "rb", 0) as program:
            sources = [("program", job.client.proc.pid, program), *(("dfuse", pid, dfuse) for pid in job.dfuse_pids)]
            before, call_nr = [slots_read(file) for _, _, file in sources], make_calls()
            locks = [(lock.held_us + LINE_US * lock.taken_nr, lock, name, pid) for (name, pid, file), slots in zip(sources, before)
                     for lock in shared_among(locks_between(slots, slots_read(file), call_nr))]
        row.program_hold_nr = max((lock.taken_nr for _, lock, name, _ in locks if name == "program"), default=0)
        for serial_us, lock, name, pid in sorted(locks, key=lambda found: -found[0])[:4 if self.bench.args.verbose else 1]:
            row.mutexes.append(Mutex(serial_us, lock.taken_nr, lock.held_us, f"{name}: {function_at(pid, lock.holder)}"))

    def meter_trips(self, _: Job, row: Row, make_calls: Callable[[], int]) -> None:
        def trip_nr() -> int:
            return int(struct.unpack_from("Q", self.files["trips"].read_bytes())[0])

        before, call_nr = trip_nr(), make_calls()
        row.trip_nr = (trip_nr() - before) / call_nr

    def one_pass(self, way: Way, rows: dict[Call, Row], meter: Meter) -> None:
        with self.job(way, meter == self.meter_locks) as job:
            for series in SERIES:
                last = max((idx for idx, call in enumerate(series.calls) if call in rows), default=-1)
                if last >= 0:
                    job.order(f"enter-{series.directory}")
                for call in series.calls[:last + 1]:
                    def make_calls(call: Call = call) -> int:
                        return job.order(call.verb, call.nr * math.ceil(self.bench.args.time), call.bytes)

                    if call in rows:
                        meter(job, rows[call], make_calls)
                    else:
                        make_calls()
                if last >= 0 and series.calls[0].verb == "write":
                    job.order("discard")

    def report(self, name: str, row: Row) -> None:
        serial_us, part = row.serial_part()
        busiest = row.mutexes[0] if row.mutexes else Mutex(0, 0, 0, "")
        ceiling, per_trip = 1e6 / serial_us if serial_us else None, 1 / row.trip_nr if row.trip_nr else None
        table = self.bench.table
        table.line(GROUP, COLUMNS, name, [row.cpu_us, row.fuse_nr, per_trip, busiest.hold_nr, busiest.held_us, ceiling, part],
                   {"value": ceiling, "unit": "op/s", "limit_name": part, "client_cpu_us_per_op": row.cpu_us, "fuse": row.fuse_nr,
                    "calls_per_trip": per_trip, "holds": busiest.hold_nr, "held_us": busiest.held_us, "program_holds": row.program_hold_nr})
        if self.bench.args.verbose:
            kinds = " ".join(f"{kind} {nr:.2f}" for kind, nr in row.fuse_kinds.items())
            table.note(f"dfuse has {row.dfuse_us:.1f} us of the CPU time; {kinds}")
            for mutex in row.mutexes:
                table.note(f"{mutex.hold_nr:.2f} holds, {mutex.held_us:.2f} us, {mutex.name}")

    def measure(self, way: Way, calls: list[Call]) -> None:
        rows = {call: Row() for call in calls}
        self.one_pass(way, rows, self.meter_cpu)
        if way.options is not None or way.workers == "threads":
            self.one_pass(way, rows, self.meter_locks)
        if not self.bench.args.quick:
            with counting(self.bench, self.system, self.files["trips"]):
                self.one_pass(way, rows, self.meter_trips)
        for call, row in rows.items():
            self.report(f"{way.name}: {call.name}", row)


def chosen_calls(pattern: str) -> dict[Way, list[Call]]:
    try:
        chosen = {way: [call for series in SERIES for call in series.calls if re.search(pattern, f"{way.name}: {call.name}")]
                  for way in WAYS}
    except re.error as e:
        raise Failed(f"--only takes a regular expression: {e}") from None
    if not any(chosen.values()):
        raise Failed(f"--only matches no row; their names are like '{WAYS[0].name}: {SERIES[0].calls[0].name}'")
    return {way: calls for way, calls in chosen.items() if calls}


def run_cores(bench: Any) -> None:
    chosen = chosen_calls(bench.args.only or "")
    with System.running(bench.args.prefix, MEMORY, 1, targets=4, bdev_gib=4, env={"DAOS_TEST_TRANSPORT": "tcp"}) as system:
        cores = Cores(bench, system)
        for way, calls in chosen.items():
            cores.measure(way, calls)

"""Real programs on a mount, under both libraries and with write-behind, beside a local directory."""
import collections
import contextlib
import hashlib
import os
import re
import shutil
import struct
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from .procs import Failed, call, ended_children_cpu
from .system import CLIENT, System
from .table import Columns
from .trips import counting
from .ways import CACHEABLE_S, Ways

GROUP = "programs"
INPUTS = Path(__file__).resolve().parents[1] / "programs"
LIBRARIES = "libpil4dfs", "libioil"
MOUNT_OPTIONS = {"mount": (), **dict.fromkeys(LIBRARIES, ()), "on": ("--write-behind=on",), "all": ("--write-behind=all",)}
ONE_PROCESS = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "OMPI_MCA_ess_singleton_isolated": "1", "OMPI_MCA_btl": "self",
               "OMPI_MCA_pml": "ob1"}
NOISE = 1.03  # leases are renewed meanwhile


class Program(NamedTuple):
    """Its directory in INPUTS is copied for each run of run.sh. An optional prepare.sh fills ../shared, once for all runs."""
    name: str
    package: str  # of Debian
    needs: str  # a file of that package
    varying: str = r"\.log$"  # matches the paths of results that contain times


PROGRAMS = [
    Program("openfoam", "openfoam", "/usr/bin/icoFoam"),
    Program("lammps", "lammps", "/usr/bin/lmp"),
    Program("espresso", "quantum-espresso", "/usr/bin/pw.x", r"\.(log|xml)$"),
    Program("sqlite", "sqlite3", "/usr/bin/sqlite3"),
    Program("hdf5", "python3-h5py", "/usr/lib/python3/dist-packages/h5py"),
    Program("git", "git", "/usr/bin/git", r"\.git/(index|config|logs/.*)$"),
    Program("python", "python3-sympy", "/usr/lib/python3/dist-packages/sympy"),
]


class Cost(NamedTuple):
    requests: float
    trips: float
    flushes: float
    cpu_s: float


def results(program: Program, directory: Path) -> dict[str, bytes]:
    paths = {str(path.relative_to(directory)): path for path in directory.rglob("*")}
    return {name: hashlib.sha256(path.read_bytes()).digest() if path.is_file() and not re.search(program.varying, name) else b""
            for name, path in paths.items()}


class Runs:
    """The runs of one program. Each has a new mount and a new directory."""

    def __init__(self, bench: Any, system: System, program: Program, local: Path) -> None:
        self.bench, self.system, self.program, self.local = bench, system, program, local
        self.meter = Ways(bench, system)
        self.expected: dict[str, bytes] = {}

    @contextlib.contextmanager
    def mounted(self, *options: str) -> Iterator[Path]:
        where = self.system.mount(GROUP, *options)
        try:
            yield Path(where, self.program.name)
        finally:
            self.system.unmount(where)

    def run(self, directory: Path, way: str) -> float:
        """Returns the program's CPU seconds. The final sync makes a mount with write-behind store everything."""
        preload = f"{self.system.prefix}/lib64/{way}.so" if way in LIBRARIES else ""
        before = ended_children_cpu()
        call([*self.system.inside(CLIENT), "sh", "-c", 'cd "$1" && LD_PRELOAD=$2 "$3" && sync .', "sh", str(directory), preload,
              str(INPUTS / self.program.name / "run.sh")], 900, env=dict(self.system.env, **ONE_PROCESS))
        return float(ended_children_cpu() - before)

    def prepare(self, ways: list[str]) -> Cost:
        """Copies the inputs, and returns the cost in a local directory."""
        inputs, shared = INPUTS / self.program.name, self.local / "shared"
        shared.mkdir()
        if (inputs / "prepare.sh").exists():
            call([str(inputs / "prepare.sh")], 900, cwd=shared, env=dict(os.environ, **ONE_PROCESS))
        with self.mounted(*MOUNT_OPTIONS["all"]) as top:
            shutil.copytree(shared, top / "shared")
            for name in (f"{way}.{measure}" for way in ways for measure in ("work", "trips")):
                shutil.copytree(inputs, top / name)
        cpu_s = self.run(shutil.copytree(inputs, self.local / "run"), "local")
        self.expected = results(self.program, self.local / "run")
        time.sleep(CACHEABLE_S)
        return Cost(0, 0, 0, cpu_s)

    def check(self, way: str) -> None:
        with self.mounted() as top:
            for directory in top.glob(f"{way}.*"):
                if differing := results(self.program, directory).items() ^ self.expected.items():
                    raise Failed(f"{min(differing)[0]} differs from the result in a local directory")

    def requests_by_kind(self) -> collections.Counter[str]:
        counts: collections.Counter[str] = collections.Counter()
        for labels, value in re.findall(r'(?m)^daos_engine_requests_total\{(.*kind="client".*)\} (\S+)$', self.meter.metrics()):
            counts[dict(re.findall(r'(\w+)="([^"]*)"', labels))["op"]] += round(float(value))
        return counts

    def measure(self, way: str) -> tuple[Cost, collections.Counter[str]]:
        """The round trips have a run of their own, because counting them slows the program."""
        with self.mounted(*MOUNT_OPTIONS[way]) as top:
            before, kinds = self.meter.at_rest(), self.requests_by_kind()
            cpu_s = self.run(top / f"{way}.work", way)
            after, kinds = self.meter.at_rest(), self.requests_by_kind() - kinds
        counts = self.local / "counts"
        with counting(self.bench, self.system, counts), self.mounted(*MOUNT_OPTIONS[way]) as top:
            first = struct.unpack("3Q", counts.read_bytes())[0]
            self.run(top / f"{way}.trips", way)
            trips = struct.unpack("3Q", counts.read_bytes())[0] - first
        self.check(way)
        return Cost(after.requests - before.requests, trips, after.flushes - before.flushes,
                    cpu_s + (after.cpu_us - before.cpu_us) / 1e6), kinds


def report(bench: Any, name: str, cost: Cost, local: Cost, met: bool | None) -> None:
    columns = Columns(24, ("requests", 0), ("trips", 0), ("flushes", 0), ("CPU s", 2), ("x local", 1))
    bench.table.line(GROUP, columns, name, [*cost, cost.cpu_s / local.cpu_s], {**cost._asdict(), "local_cpu_s": local.cpu_s}, met)


def measure_program(bench: Any, system: System, program: Program, ways: list[str]) -> None:
    with tempfile.TemporaryDirectory(prefix="local.", dir=bench.scratch) as directory:
        runs, costs = Runs(bench, system, program, Path(directory)), {}
        local = runs.prepare(ways)
        report(bench, f"{program.name}: local", local, local, None)
        for way in ways:
            try:
                costs[way], kinds = runs.measure(way)
            except Failed as e:
                bench.table.fail(GROUP, f"{program.name}: {way}", e)
                continue
            met = costs[way].trips <= NOISE * costs["mount"].trips if way in LIBRARIES and "mount" in costs else None
            report(bench, f"{program.name}: {way}", costs[way], local, met)
            if bench.args.verbose:
                bench.table.note(", ".join(f"{op} {nr:,}" for op, nr in kinds.most_common()))


def run_programs(bench: Any) -> None:
    # With certificates, a client that finds no local socket of a server on its own host would use TLS.
    with System.running(bench.args.prefix, bench.scratch, bdev_gib=2, redundant=True, secure=False) as system:
        for program in PROGRAMS:
            ways = [way for way in MOUNT_OPTIONS if re.search(bench.args.only or "", f"{program.name}: {way}")]
            if ways and not os.path.exists(program.needs):
                bench.table.skip(GROUP, program.name, f"Debian's package {program.package} is not installed")
            elif ways:
                with bench.failing(GROUP, program.name):
                    measure_program(bench, system, program, ways)

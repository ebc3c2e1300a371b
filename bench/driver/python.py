"""pydaos beside libdfs and the mount. python_io.py measures in Debian's Python, and python_states.py in one with PyTorch 2."""
import contextlib
import glob
import json
import os
import statistics
from typing import Any

from .client import Client
from .procs import Failed, Meter, call
from .system import System
from .table import Limit, Sample
from .tools.mover import stream_rates
from .versus import Samples, Versus, medians, older_prefix, rounds

GROUP = "python"
TENSOR_MIB = 64
BENCH = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
PROGRAM = "/usr/bin/python3", os.path.join(BENCH, "python_io.py")
SAMPLE_BYTES, WRITER_NR = (110_000, 8000), 8
# A way of python_states.py and the one beside it, each after its name; the unit; and the goal, as a multiple of the second.
STATE_ROWS = [
    ("dcp.save", "save", "local files", "save_files", "s/GB", None),
    ("dcp.save", "save", "the older release", "older save", "s/GB", None),
    ("dcp.load", "restore", "reading the same bytes", "read", "s/GB", 2),
    ("dcp.load", "restore", "dcp.load without the data", "plan", "s/GB", None),
    ("dcp.load", "restore", "local files", "restore_files", "s/GB", None),
    ("dcp.load", "restore", "the older release", "older restore", "s/GB", None),
    ("memory of dcp.load", "restore", "local files", "restore_files", "MiB", None),
    ("memory of dcp.load", "restore", "the older release", "older restore", "MiB", None),
    ("torch.load of reader()", "reader", "the older release", "older reader", "s/GB", None),
    ("memory of that", "reader", "the older release", "older reader", "MiB", None),
    ("load_safetensors", "model", "safetensors on a new mount", "model_mount", "s/GB", 1 / 3),
    ("load_safetensors", "model", "safetensors on a local file", "model_file", "s/GB", None),
]


def python_env(system: System) -> dict[str, str]:
    site_packages = glob.glob(os.path.join(glob.escape(system.prefix), "lib64/python3*/site-packages"))
    return {**system.env, "PYTHONPATH": ":".join(site_packages), "OMP_NUM_THREADS": "1"}


class Loader:
    """A process that reads the datasets of a system. A dataset's directory is named after the size of its samples."""

    def __init__(self, bench: Any, system: System) -> None:
        self.bench, self.system = bench, system
        self.client = Client([*PROGRAM, "datasets", system.POOL, system.CONT], python_env(system))

    def close(self) -> None:
        self.client.end()

    def fill(self, size_bytes: int) -> None:
        """The first epoch lists the files and warms the engines."""
        system, each_nr = self.system, max(1, round(1000 * self.bench.args.time / WRITER_NR))
        writers = [Client([self.bench.tool("job_dfs"), str(idx), str(WRITER_NR), system.POOL, system.CONT], system.env)
                   for idx in range(WRITER_NR)]
        for writer in writers:
            writer.turn("enter", size_bytes)
            writer.begin("create", f"{each_nr} {size_bytes}")
        for writer in writers:
            writer.result()
            writer.end()
        self.epoch("pydaos", size_bytes)

    def epoch(self, way: str, size_bytes: int, mount: str = "") -> Samples:
        meter = Meter([*self.system.pids(), self.client.proc.pid])
        self.client.begin(way, f"{size_bytes} {mount}/{size_bytes}")
        result = self.client.result()
        meter.stop()
        return {"epoch": Sample(result["rate"], meter.own / result["ops"], meter.others(), {"client_cpu": result["cpu_s"] / result["ops"]})}


class States:
    """A process that saves and restores one state on a system, and in a local directory."""

    def __init__(self, bench: Any, system: System, kind: str) -> None:
        self.system, self.kind = system, kind
        self.local = os.path.join(bench.scratch, f"state-{kind}")
        os.makedirs(self.local, exist_ok=True)
        self.client = Client([os.environ["DAOS_TEST_TORCH2"], "-W", "ignore", os.path.join(BENCH, "python_states.py"), kind, system.POOL,
                              system.CONT], python_env(system))
        for way in "prepare", "save", "restore":  # the first calls import modules
            self.measure(way)

    def close(self) -> None:
        self.client.end()

    def measure(self, way: str) -> dict[str, float]:
        """The CPU time of the node is in seconds for each GB. A new mount has cached nothing."""
        directory, dfuse = self.local, []
        if way == "model_mount":
            mount = self.system.mount(f"python{len(self.system.mounts)}")
            way, directory, dfuse = "model_file", f"{mount}/{self.kind}", [self.system.mounts[mount].pid]
        meter = Meter(dfuse)
        self.client.begin(way, directory)
        result = self.client.result()
        meter.stop()
        return {"s/GB": (result["cpu_s"] + meter.own) / result["bytes"] * 1e9, "MiB": max(result["more_mib"], 0.001)}


def older_system(bench: Any) -> contextlib.AbstractContextManager[System]:
    return System.running(older_prefix(bench.args.older), bench.scratch)


class Python:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        call([os.path.join(BENCH, "../tools/install-packages.sh"), "--full"], 1800)
        self.system: System = bench.system()

    def measure(self, kind: str, nr: int) -> dict[str, float]:
        argv = [*PROGRAM, kind, str(nr), self.system.POOL, self.system.CONT]
        result: dict[str, float] = json.loads(call(argv, 600, env=python_env(self.system)))
        return result

    def beside_mount(self, ours: Loader, size_bytes: int) -> None:
        """Each epoch of the plain loader has a new mount, which has cached nothing."""
        def plain() -> Samples:
            return ours.epoch("plain", size_bytes, self.system.mount(f"python{len(self.system.mounts)}"))
        versus = Versus(self.bench, GROUP, "a plain loader on the mount")
        versus.add(f"Dataset, {size_bytes:,} B", versus.turns(lambda: ours.epoch("pydaos", size_bytes), plain), "epoch", 3)

    def beside_older(self, ours: Loader, theirs: Loader, size_bytes: int) -> None:
        versus = Versus(self.bench, GROUP, "the older release")
        runs = versus.turns(lambda: ours.epoch("pydaos", size_bytes), lambda: theirs.epoch("pydaos", size_bytes))
        versus.add(f"Dataset, {size_bytes:,} B", runs, "epoch", 2)

    def dataset(self) -> None:
        with contextlib.ExitStack() as stack:
            systems = [self.system, *([stack.enter_context(older_system(self.bench))] if self.bench.args.older else [])]
            loaders = [stack.enter_context(contextlib.closing(Loader(self.bench, system))) for system in systems]
            for size_bytes in SAMPLE_BYTES:
                for loader in loaders:
                    loader.fill(size_bytes)
                if self.bench.args.older:
                    self.beside_older(loaders[0], loaders[1], size_bytes)
                else:
                    self.beside_mount(loaders[0], size_bytes)

    def checkpoint(self) -> None:
        nr, add = max(1, round(8 * self.bench.args.time)), self.bench.table.add
        runs = rounds(self.bench, lambda: {**stream_rates(self.bench, nr * TENSOR_MIB), **self.measure("checkpoint", nr)})
        for name, key, phase, goal in (("torch.save of 64 MiB tensors", "save", "write", 0.8),
                                       ("writing the same bytes", "bytes", "write", 0.8),
                                       ("torch.load of 64 MiB tensors", "load", "read", None)):
            ours, base = medians(runs, key, phase)
            add(GROUP, name, ours, "MiB/s", Limit(f"libdfs: 1 MiB {phase}s, depth 16", base), None, goal and goal * base)
        ours, base = medians(runs, "save", "discard")
        add(GROUP, "torch.save, beside PyTorch alone", ours, "MiB/s", Limit("torch.save to a stream that discards", base))
        more_mib = max(0.001, *(run["more_mib"] for run in runs))
        add(GROUP, "memory beyond the tensors", more_mib, "MiB", Limit("the goal", 256.0, True), None, 256.0)

    def state(self, kind: str) -> None:
        """The ways take turns, and those of the older release have the prefix "older "."""
        if "DAOS_TEST_TORCH2" not in os.environ:
            raise Failed("set DAOS_TEST_TORCH2 to a Python with PyTorch 2 and safetensors, as tests/README.md shows")
        rows = [row for row in STATE_ROWS if self.bench.args.older or not row[3].startswith("older ")]
        ways = dict.fromkeys(way for row in rows for way in (row[1], row[3]))
        with contextlib.ExitStack() as stack:
            ours = older = stack.enter_context(contextlib.closing(States(self.bench, self.system, kind)))
            if self.bench.args.older:
                older = stack.enter_context(contextlib.closing(States(self.bench, stack.enter_context(older_system(self.bench)), kind)))
            runs = [{way: (older if way.startswith("older ") else ours).measure(way.split()[-1]) for way in ways}
                    for _ in range(self.bench.args.repeat)]
        for name, way, other_name, other_way, unit, goal in rows:
            value, base = (statistics.median(run[key][unit] for run in runs) for key in (way, other_way))
            self.bench.table.add(GROUP, f"{kind} state: {name}", value, unit, Limit(other_name, base, True), None, goal and goal * base)

    def run(self) -> None:
        for name, measure in (("Dataset", self.dataset), ("checkpoint", self.checkpoint), ("large state", lambda: self.state("large")),
                              ("small state", lambda: self.state("small"))):
            self.bench.attempt(GROUP, name, measure)

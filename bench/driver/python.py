"""pydaos beside libdfs and the mount. python_io.py does the measuring, in Debian's Python, which has PyTorch."""
import contextlib
import glob
import json
import os
from typing import Any

from .interception import Client
from .job import client_env
from .mover import medians, rounds, stream_rates
from .procs import Meter, call
from .system import System
from .table import Limit, Sample
from .versus import Samples, Versus, older_system

GROUP = "python"
TENSOR_MIB = 64
BENCH = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
PROGRAM = "/usr/bin/python3", os.path.join(BENCH, "python_io.py")
SAMPLE_BYTES, WRITER_NR = (110_000, 8000), 8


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
        writers = [Client([self.bench.tool("job_dfs"), str(idx), str(WRITER_NR), system.POOL, system.CONT], client_env(system))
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

    def run(self) -> None:
        for name, measure in (("Dataset", self.dataset), ("checkpoint", self.checkpoint)):
            self.bench.attempt(GROUP, name, measure)

"""pydaos beside libdfs and the mount. python_io.py does the measuring, in Debian's Python, which has PyTorch."""
import glob
import json
import os
from typing import Any

from .mover import medians, rounds, stream_rates
from .procs import call
from .system import System
from .table import Limit

GROUP = "python"
TENSOR_MIB = 64
BENCH = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))


class Python:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        call([os.path.join(BENCH, "../tools/install-packages.sh"), "--full"], 1800)
        self.system: System = bench.system()
        site_packages = glob.glob(os.path.join(glob.escape(bench.args.prefix), "lib64/python3*/site-packages"))
        self.env = {**self.system.env, "PYTHONPATH": ":".join(site_packages), "OMP_NUM_THREADS": "1"}

    def measure(self, kind: str, nr: int, *args: str) -> dict[str, float]:
        argv = ["/usr/bin/python3", os.path.join(BENCH, "python_io.py"), kind, str(nr), self.system.POOL, self.system.CONT, *args]
        result: dict[str, float] = json.loads(call(argv, 600, env=self.env))
        return result

    def dataset(self) -> None:
        nr, mount = max(1, round(1000 * self.bench.args.time)), self.system.mount("python")
        ours, plain = medians(rounds(self.bench, lambda: self.measure("dataset", nr, mount)), "pydaos", "plain")
        self.bench.table.add(GROUP, "Dataset, 100 KiB samples", ours, "op/s", Limit("a plain loader on the mount", plain), None, 3 * plain)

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

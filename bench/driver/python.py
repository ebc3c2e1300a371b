"""pydaos beside libdfs and the mount. python_io.py does the measuring, in Debian's Python, which has PyTorch."""
import glob
import json
import os
import statistics
from typing import Any

from .interception import Client, rate
from .procs import MIB, call, wait_quiet
from .system import System
from .table import Limit

GROUP = "python"
BENCH = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))


class Python:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        call([os.path.join(BENCH, "../tools/install-packages.sh"), "--full"], 1800)
        self.system: System = bench.system()
        site_packages = glob.glob(os.path.join(glob.escape(bench.args.prefix), "lib64/python3*/site-packages"))
        self.env = {**self.system.env, "PYTHONPATH": ":".join(site_packages), "OMP_NUM_THREADS": "1"}

    def medians(self, kind: str, nr_per_second: int, *args: str) -> dict[str, float]:
        """The amount of data grows with the option --time."""
        nr, runs = max(1, round(nr_per_second * self.bench.args.time)), []
        for _ in range(self.bench.args.repeat):
            wait_quiet(self.bench.args.quiet)
            argv = ["/usr/bin/python3", os.path.join(BENCH, "python_io.py"), kind, str(nr), self.system.POOL, self.system.CONT, *args]
            runs.append(json.loads(call(argv, 600, env=self.env)))
        return {key: statistics.median(run[key] for run in runs) for key in runs[0]}

    def dataset(self) -> None:
        rates = self.medians("dataset", 1000, self.system.mount("python"))
        self.bench.table.add(GROUP, "Dataset, 100 KiB samples", rates["pydaos"], "op/s",
                             Limit("a plain loader on the mount", rates["plain"]), None, 3 * rates["plain"])

    def checkpoint(self) -> None:
        client = Client([self.bench.tool("dfs_io"), self.system.POOL, self.system.CONT], self.system.env)
        try:
            write, read = (rate([client.turn(f"{phase}-{MIB}", self.bench.args.time) for _ in range(self.bench.args.repeat)])
                           for phase in ("writes", "read"))
        finally:
            client.end()
        ours, add = self.medians("checkpoint", 4), self.bench.table.add
        add(GROUP, "torch.save of 64 MiB tensors", ours["save"], "MiB/s", Limit("libdfs: 1 MiB writes, depth 16", write), None, 0.8 * write)
        add(GROUP, "torch.load of 64 MiB tensors", ours["load"], "MiB/s", Limit("libdfs: 1 MiB reads, cached", read))
        add(GROUP, "memory beyond the tensors", max(ours["more_mib"], 0.001), "MiB", Limit("the goal", 256.0, True), None, 256.0)

    def run(self) -> None:
        for name, measure in (("Dataset", self.dataset), ("checkpoint", self.checkpoint)):
            self.bench.attempt(GROUP, name, measure)

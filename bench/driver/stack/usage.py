"""Usage and quotas: what they cost a writer, how exact a limit is, and how fast and how fresh the figures are."""
import errno
import json
import os
import re
import signal
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

from ..job import Job
from ..procs import MIB, PROJECT, Failed, call, own_child
from ..system import MEMORY, System
from ..table import Limit
from ..versus import small_system

GROUP = "stack"
SOURCES = ("src/server/quota/*.c", "src/server/mgmt/quota/*.c", "src/server/object/obj_quota.c", "src/server/engine/usage.c",
           "src/server/mgmt/state/records/limits.c", "src/server/mgmt/apply/apply_quota.c", "src/store/vos/usage/vos_*.[ch]")
NODE_NR = 2


def quota_functions() -> set[str]:
    return {name for pattern in SOURCES for path in PROJECT.glob(pattern) for name in re.findall(r"^(\w+)\(", path.read_text(), re.M)}


def write_until_refused(path: Path, size: int) -> None:
    data = os.urandom(size)
    try:
        with path.open("wb", buffering=0) as file:
            while file.write(data):
                pass
    except OSError as e:
        if e.errno != errno.EDQUOT:
            raise


class Usage:
    def __init__(self, bench: Any, system: System) -> None:
        self.bench, self.system = bench, system

    def create(self, label: str, properties: str = "rd_fac:0") -> None:
        self.system.call(["daos", "container", "create", "--type=POSIX", f"--properties={properties}", System.POOL, label])

    def destroy(self, label: str) -> None:
        self.system.call(["daos", "container", "destroy", "--force", System.POOL, label])

    def usage(self, label: str) -> dict[str, int]:
        answer = json.loads(self.system.call(["daos", "-j", "container", "query", System.POOL, label]))
        return dict(answer["response"]["usage"])

    def quota_share(self, job: Job) -> float:
        """The percentage of the samples of client and servers that fall into the functions of usage and quotas."""
        data = os.path.join(self.bench.scratch, "usage.perf")
        perf = subprocess.Popen(["perf", "record", "-q", "-F", "4999", "-o", data, "-p", ",".join(map(str, job.pids()))],
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=own_child)
        try:
            job.run("writes-4096", 2 * self.bench.args.time)
        finally:
            perf.send_signal(signal.SIGINT)
            perf.wait()
        report = call(["perf", "report", "-i", data, "--stdio", "-q", "--no-children", "-F", "sample,dso,symbol"])
        rows = [(int(nr), dso, name) for nr, dso, name in re.findall(r"^ *(\d+) +(\S+) +\[.\] ([\w]+)", report, re.M)]
        names = quota_functions()
        ours = sum(nr for nr, dso, name in rows if dso == "daos_engine" and name in names)
        if ours == 0:
            raise Failed("the profile has no function of the quotas; is daos_engine stripped?")
        return 100 * ours / sum(nr for nr, _, _ in rows)

    def cost(self) -> None:
        self.create("limited", "quota:1TiB,quota_files:1M")
        with closing(Job.of_files(self.bench, self.system, 32, cont="limited")) as job:
            share = self.quota_share(job)
        self.destroy("limited")
        self.bench.table.add(GROUP, "quotas in a profile of 4 KiB writes", share, "%", Limit("the goal", 2.0, True), None, 2.0)

    def bound(self) -> None:
        for name, size, mib in ("1 MiB", MIB, 256), ("16 KiB", 16384, 64):
            label, limit = f"bound{size}", mib * self.bench.args.time
            self.create(label, f"quota:{round(limit * MIB)}")
            files = [Path(self.system.mount(f"{label}.{i}", cont=label), f"file{i}") for i in range(NODE_NR)]
            with ThreadPoolExecutor(NODE_NR) as pool:
                list(pool.map(write_until_refused, files, [size] * NODE_NR))
            used = self.usage(label)["bytes"] / MIB
            for file in files:
                file.unlink()
            self.bench.table.add(GROUP, f"used at EDQUOT, writes of {name}", used, "MiB", Limit("the quota", limit), None, 0.98 * limit)
            self.bench.table.add(GROUP, f"overshoot of {NODE_NR} mounts, writes of {name}", max(used - limit, 0), "MiB",
                                 Limit("64 MiB for each", 64.0 * NODE_NR, True), None, 64.0 * NODE_NR)

    def query_ms(self, label: str) -> float:
        begin = time.monotonic()
        self.usage(label)
        return (time.monotonic() - begin) * 1000

    def query(self) -> None:
        counts = {"few": 10 ** 3, "many": 10 ** 5 if self.bench.args.quick else 10 ** 6}
        for label, nr in counts.items():
            self.create(label)
            call([self.bench.tool("dfs_fill"), System.POOL, label, str(nr), "0"], 1200, env=self.system.env)
            if self.usage(label)["files"] != nr:
                raise Failed(f"{nr} files count as {self.usage(label)['files']}")
        turns = [{label: self.query_ms(label) for label in counts} for _ in range(21)]
        few, many = (statistics.median(turn[label] for turn in turns) for label in counts)
        self.destroy("many")
        self.bench.table.add(GROUP, f"daos container query, {counts['many']:,} files", many, "ms",
                             Limit("the same with 1,000 files", few, True), None, 1.2 * few)

    def age(self) -> None:
        """Commands ask the engines first. df and the metrics take what the heartbeats have brought."""
        self.create("aging", "quota_files:1000")
        here, there = (Path(self.system.mount(name, cont="aging")) for name in ("here", "there"))
        ages = []
        for nr in range(1, 6):
            os.statvfs(there)
            (here / str(nr)).touch()
            begin = time.monotonic()
            while os.statvfs(there).f_ffree != 1000 - nr:
                if time.monotonic() - begin > 30:
                    raise Failed("df -i does not show a new file")
                time.sleep(0.01)
            ages.append(time.monotonic() - begin)
        self.bench.table.add(GROUP, "until df -i of another mount shows a file", max(ages), "s", Limit("the goal", 2.0, True), None, 2.0)


def run(bench: Any) -> None:
    with small_system(bench, MEMORY, ranks=2) as system:
        usage = Usage(bench, system)
        for name, measure in ("cost", usage.cost), ("bound", usage.bound), ("age", usage.age), ("query", usage.query):
            bench.attempt(GROUP, name, measure)

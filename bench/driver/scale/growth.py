"""Whether the cost of an operation stays the same when the job grows. The storage is in memory unless a row says otherwise."""
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ..job import UNTIL_DONE, Job
from ..procs import MIB, PROJECT, call, own_child
from ..system import MEMORY, System, end_process
from ..table import Limit, Sample, median
from ..versus import Samples, Versus, small_system
from .large_engine import SAMPLE_NR, measure as measure_engine
from .listings import rate

GROUP = "scale"
PHASES = ["append-1048576", "scan-1048576", "drop", "read-4096", "write-4096", "create", "stat", "unlink"]
ROWS = {"append-1048576": "1 MiB write", "scan-1048576": "1 MiB read", "read-4096": "4 KiB read", "write-4096": "4 KiB write",
        "create": "create", "stat": "stat", "unlink": "remove"}
KEEPS = 0.8  # of the smaller job's rate


@contextlib.contextmanager
def busy_cores() -> Iterator[None]:
    procs = [subprocess.Popen([sys.executable, "-c", "while True: pass"], preexec_fn=own_child) for _ in range(os.cpu_count() or 1)]
    try:
        yield
    finally:
        for proc in procs:
            end_process(proc, 1)


class Growth:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    def system(self, parent: str = MEMORY, **options: Any) -> contextlib.AbstractContextManager[System]:
        return small_system(self.bench, parent, "cksum:crc32", **options)

    def job(self, system: System, mib: int, process_nr: int = 1, cont: str = System.CONT) -> contextlib.closing[Job]:
        return contextlib.closing(Job.of_files(self.bench, system, mib, process_nr, cont))

    def compare(self, name: str, larger: Job, base_name: str, base: Job) -> None:
        versus = Versus(self.bench, GROUP, base_name)
        runs = versus.turns(lambda: larger.sequence(PHASES), lambda: base.sequence(PHASES))
        for phase, row in ROWS.items():
            versus.add(f"{name}: {row}", runs, phase, KEEPS, MIB if "1048576" in phase else 0)
        self.bench.profiled(name, larger.pids(), lambda: larger.sequence(PHASES))

    def processes(self) -> None:
        with self.system() as system, self.job(system, 64) as one:
            for nr in 4, 16:
                with self.job(system, 64, nr) as many:
                    self.compare(f"{nr} processes", many, "1 process", one)

    def targets(self) -> None:
        with self.system() as small, self.system(targets=2) as large, self.job(small, 64, 4) as one, self.job(large, 64, 4) as two:
            self.compare("2 targets, 4 processes", two, "1 target", one)

    def data(self) -> None:
        with self.system() as small, self.system() as large, self.job(small, 64) as few, self.job(large, 640) as many:
            for system, nr in (small, 30000), (large, 300000):
                call([self.bench.tool("dfs_fill"), system.POOL, system.CONT, str(nr), "0"], 600, env=system.env)
            self.compare("ten times the data", many, "64 MiB and 30,000 files", few)

    def pieces(self) -> None:
        """Half a stripe, which aggregation leaves alone, in 2,000 and in 20,000 pieces."""
        with self.system(ranks=3) as system:
            system.call(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:1,ec_cell_sz:1MiB", "--file-oclass=EC_2P1G1",
                         "--chunk-size=2MiB", system.POOL, "coded"])
            with self.job(system, 1, cont="coded") as job:
                def measure(size: int) -> Samples:
                    write, read = job.run(f"append-{size}", UNTIL_DONE), job.run("scan-1000000", UNTIL_DONE)
                    job.run("drop", UNTIL_DONE)
                    nr = 1000000 / size
                    return {"write": write, "read": Sample(read.rate * nr, (read.cpu or 0) / nr, read.others)}
                versus = Versus(self.bench, GROUP, "2,000 pieces")
                runs = versus.turns(lambda: measure(50), lambda: measure(500))
                for key in "write", "read":
                    versus.add(f"coded stripe of 20,000 pieces: {key} one", runs, key, KEEPS)
                self.bench.profiled("pieces", job.pids(), lambda: measure(50))

    def transactions(self) -> None:
        """On the disk, where a writer keeps the log busy."""
        with self.system(self.bench.scratch, ranks=2) as system, contextlib.ExitStack() as stack:
            reader, writer = (stack.enter_context(contextlib.closing(Job(self.bench, system, ["obj_tx", system.POOL, system.CONT], "read")))
                              for _ in range(2))
            seconds = self.bench.args.time

            def beside(phase: str) -> Sample:
                Job.tell(writer.procs, "write", seconds)
                sample = reader.run(phase, seconds, wait=False)
                Job.answers(writer.procs, "write")
                return sample
            versus = Versus(self.bench, GROUP, "alone")
            phases = ["read", "transact"]
            runs = versus.turns(lambda: {phase: beside(phase) for phase in phases}, lambda: reader.sequence(phases))
            versus.add("beside a writer: read", runs, "read", None)
            versus.add("beside a writer: read in a transaction", runs, "transact", 0.5)

    def crowded(self) -> None:
        with self.system(ranks=4) as system, tempfile.TemporaryDirectory(dir=MEMORY) as local:
            tree, copy = Path(local) / "tree", Path(system.mount("m")) / "tree"
            shutil.copytree(PROJECT / "src" / "store", tree)
            entry_nr = sum(1 for _ in tree.rglob("*"))

            def measure() -> Sample:
                sample = Sample(rate(entry_nr, "cp", "-a", tree, copy))
                shutil.rmtree(copy)
                return sample
            alone = median([measure() for _ in range(self.bench.args.repeat)])
            with busy_cores():
                beside = median([measure() for _ in range(self.bench.args.repeat)])
        self.bench.table.add(GROUP, "cp -a beside programs on all cores", beside.rate, "op/s", Limit("alone", alone.rate), None,
                             0.4 * alone.rate)

    def store_costs(self, object_nr: int) -> dict[str, float]:
        """The store is filled in memory, which is faster. A copy on the disk gives the costs that include reading a device."""
        def step(name: str, path: str) -> dict[str, float]:
            out = Path(path) / "costs.json"
            call([os.path.join(self.bench.args.build, "bench/vos_bench"), "-d", path, "-j", str(out), "-G", str(object_nr), "-s", name],
                 1200)
            return dict(json.loads(out.read_text())[0])
        with tempfile.TemporaryDirectory(dir=MEMORY) as memory, tempfile.TemporaryDirectory(dir=self.bench.scratch) as disk:
            costs = step("fill", memory)
            shutil.copytree(memory, disk, dirs_exist_ok=True)
            call(["sync", *map(str, Path(disk).iterdir())], 600)
            costs.update(step("changes", disk))
            costs.update({f"tmpfs_{key}": value for key, value in step("changes", memory).items()})
            return {**costs, **step("rest", memory)}

    def sizes(self) -> list[int]:
        return [100_000, 1_000_000, 10_000_000][:3 if self.bench.args.time >= 2 else 2]

    def at_most(self, name: str, value: float, unit: str, most: float) -> None:
        self.bench.table.add(GROUP, name, value, unit, Limit("is a limit", most, less=True), None, most)

    def objects(self) -> None:
        """Counted in the store of one target, which starts anew for each row."""
        with self.system() as system, self.job(system, 64) as job:
            write_us = (job.sequence(["write-4096"])["write-4096"].cpu or 0) * 1e6
        costs = {nr: self.store_costs(nr) for nr in self.sizes()}
        for nr, cost in costs.items():
            for what, unit in ("reads", "pages"), ("cpu_ms", "CPU ms"):
                self.bench.table.add(GROUP, f"{nr:,} objects: opening the store", cost[f"start_{what}"], unit,
                                     Limit("100,000 objects", costs[100_000][f"start_{what}"], less=True))
            for key, name in ("resync", "listing 100 changes"), ("aggregate", "aggregating them"):
                for what, unit in ("reads", "pages"), ("cpu_ms", "CPU ms"):
                    self.at_most(f"{nr:,} objects: {name}", cost[f"{key}_{what}"], unit, 2 * costs[100_000][f"{key}_{what}"])
                self.bench.table.add(GROUP, f"{nr:,} objects: {name}, on tmpfs", cost[f"tmpfs_{key}_cpu_ms"], "CPU ms",
                                     Limit("100,000 objects", costs[100_000][f"tmpfs_{key}_cpu_ms"], less=True))
            for job_name in "aggregate", "compact", "destroy":
                self.at_most(f"{nr:,} objects: longest hold, {job_name}", cost[f"{job_name}_hold_ms"], "CPU ms", 10)
            for key in "lookup", "create":
                self.at_most(f"{nr:,} objects: {key}, 10 % cached", cost[f"{key}_reads"], "reads", 3)
            self.bench.table.add(GROUP, f"{nr:,} objects: overwrite in the store", cost["indexed_write_us"], "CPU us",
                                 Limit("without the index of changes", cost["plain_write_us"], less=True))
            self.at_most(f"{nr:,} objects: index, of a 4 KiB write",
                         100 * (cost["indexed_write_us"] - cost["plain_write_us"]) / write_us, "%", 3)

    def usable(self) -> None:
        with self.system() as system:
            for size in 4000, 4096, 30000:
                system.call([*system.mgmt, "pool", "create", "--size=256MiB", "small"])
                system.call(["daos", "container", "create", "--type=POSIX", "small", "c"])
                nr = int(call([self.bench.tool("dfs_crowd"), "small", "c", "full", str(size)], 600, env=system.env))
                system.call([*system.mgmt, "pool", "destroy", "--recursive", "--force", "small"])
                self.bench.table.add(GROUP, f"usable share: files of {size:,} bytes", 100 * nr * (size + -size % 4096) / (256 * MIB), "%",
                                     Limit("a default pool of 256 MiB", 100), None, 50)

    def engine(self) -> None:
        costs = {}
        for nr in self.sizes():
            cost = costs[nr] = measure_engine(self.bench, nr)
            for name in "idle start", "resync", "aggregation":
                for unit in "reads", "CPU ms":
                    self.at_most(f"{nr:,} files: {name}", cost[f"{name} {unit}"], unit, 2 * costs[100_000][f"{name} {unit}"])
            self.at_most(f"{nr:,} files: peak memory for the budget", cost["memory"] / cost["budget"], "times", 1.2)
            for name in "stat", "create":
                self.at_most(f"{nr:,} files: {name}, {cost['caches'] / cost['metadata']:.0%} cached",
                             cost[f"{name} reads"] / SAMPLE_NR, "reads", 3)

    def run(self) -> None:
        for measure in self.objects, self.usable, self.processes, self.targets, self.data, self.pieces, self.transactions, self.crowded:
            self.bench.attempt(GROUP, measure.__name__, measure)

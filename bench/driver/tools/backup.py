"""daos filesystem backup beside rsync through the mount and beside daos filesystem copy. The destination is in memory."""
import json
import os
import random
import shutil
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

from ..procs import MIB, Failed, call, own_child
from ..system import MEMORY, System
from ..table import Limit
from ..versus import medians, rounds
from .mover import FILES_PER_DIR, make_tree

GROUP = "tools"
CHANGED_NR, CHANGE_BYTES = 100, 4096
LARGE_NR, LARGE_BYTES = 10, 4 * MIB


class Run(NamedTuple):
    seconds: float
    sent_bytes: int
    peak_mib: float


class Backup:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.system: System = bench.system()
        self.local = Path(tempfile.mkdtemp(prefix="daos-bench.", dir=MEMORY))
        self.rng = random.Random(1)

    def filesystem(self, *args: str | Path) -> Run:
        begin = time.monotonic()
        proc = subprocess.Popen(["daos", "-j", "filesystem", *map(str, args)], env=self.system.env, stdout=subprocess.PIPE,
                                preexec_fn=own_child)
        assert proc.stdout is not None
        answer = json.load(proc.stdout)
        _, proc.returncode, usage = os.wait4(proc.pid, 0)
        if proc.returncode != 0:
            raise Failed(answer["error"])
        return Run(time.monotonic() - begin, answer["response"]["copy_stats"]["bytes_written"], usage.ru_maxrss / 1024)

    def fill(self, cont: str, tree: Path) -> str:
        url = f"daos://{self.system.POOL}/{cont}"
        self.filesystem("copy", "--src", f"{tree}/.", "--dst", url)
        return url

    def full(self, name: str, url: str, amount: int, unit: str) -> None:
        def measure() -> dict[str, float]:
            rates = {}
            for command in self.rng.sample(["backup", "copy"], 2):
                to = self.local / "full"
                args = [url, str(to)] if command == "backup" else ["--src", url, "--dst", str(to)]
                rates[command] = amount / self.filesystem(command, *args).seconds
                shutil.rmtree(to)
            return rates
        ours, base = medians(rounds(self.bench, measure), "backup", "copy")
        self.bench.table.add(GROUP, f"first backup, {name}", ours, unit, Limit("daos filesystem copy", base), None, base)

    def full_small(self) -> None:
        nr, tree = round(10000 * self.bench.args.time), self.local / "small"
        make_tree(tree, nr, CHANGE_BYTES)
        self.full("4 KiB files", self.fill("backup_small", tree), nr, "op/s")
        shutil.rmtree(tree)

    def full_large(self) -> None:
        mib, tree = max(16, round(512 * self.bench.args.time)), self.local / "large"
        make_tree(tree, 1, mib * MIB)
        url = self.fill("backup_large", tree)
        shutil.rmtree(tree)
        self.full("one large file", url, mib, "MiB/s")

    def change(self, paths: list[Path]) -> None:
        for path in paths:
            with path.open("r+b") as file:
                file.seek(self.rng.randrange(path.stat().st_size + 1))
                file.write(os.urandom(CHANGE_BYTES))

    def rsync_seconds(self, to: Path) -> float:
        """Through a mount that has cached nothing, as at the next night's run."""
        where = self.system.mount("backup.rsync", cont="backup_many")
        begin = time.monotonic()
        call(["rsync", "-a", "--delete", f"{where}/", f"{to}/"], 3600)
        seconds = time.monotonic() - begin
        self.system.unmount(where)
        return seconds

    def incremental(self) -> None:
        nr, tree, to = 10 ** 5 if self.bench.args.quick else 10 ** 6, self.local / "many", self.local / "many.backup"
        make_tree(tree, nr, 0)
        small = [Path(str(i // FILES_PER_DIR), str(i)) for i in self.rng.sample(range(nr), nr // 10)]
        large = [small.pop() for _ in range(LARGE_NR)]
        for path in large:
            (tree / path).write_bytes(os.urandom(LARGE_BYTES))
        url = self.fill("backup_many", tree)
        runs = [self.filesystem("backup", url, to)]
        mount = Path(self.system.mount("backup", cont="backup_many"))
        for name, some_large in ("small files", large[:0]), (f"files, {LARGE_NR} of them large", large):
            def measure(chosen: list[Path] = some_large) -> dict[str, float]:
                self.change([mount / path for path in chosen + [small.pop() for _ in range(CHANGED_NR - len(chosen))]])
                runs.append(self.filesystem("backup", url, to))
                return {"backup": 1000 * runs[-1].seconds, "rsync": 1000 * self.rsync_seconds(tree)}
            ours, base = medians(rounds(self.bench, measure), "backup", "rsync")
            self.bench.table.add(GROUP, f"{CHANGED_NR} of {nr:,} {name}", ours, "ms", Limit("rsync -a through the mount", base, True),
                                 None, None if self.bench.args.quick else base / 20)
        changed_kib = CHANGED_NR * CHANGE_BYTES / 1024
        self.bench.table.add(GROUP, "data sent for those changes", statistics.fmean(run.sent_bytes for run in runs[1:]) / 1024, "KiB",
                             Limit("the changed bytes", changed_kib, True), None, 1.1 * changed_kib)
        self.bench.table.add(GROUP, f"memory for {nr:,} files", max(run.peak_mib for run in runs), "MiB",
                             Limit("the goal", 256.0, True), None, 256.0)

    def run(self) -> None:
        try:
            for name, measure in ("small files", self.full_small), ("large file", self.full_large), ("changes", self.incremental):
                self.bench.attempt(GROUP, name, measure)
        finally:
            shutil.rmtree(self.local)

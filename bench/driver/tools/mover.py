"""daos filesystem copy beside cp -a through the mount and beside libdfs. The local side is in memory, so that it sets no limit."""
import json
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from ..procs import MIB, Failed, call, own_child
from ..system import MEMORY, System
from ..table import Limit
from ..versus import medians, rounds

GROUP = "tools"
SMALL_BYTES, FILES_PER_DIR = 4096, 1000


def stream_rates(bench: Any, mib: int) -> dict[str, float]:
    """MiB per second of libdfs for "write" and "read", on a new file of that size."""
    system: System = bench.system()
    lines = call([bench.tool("dfs_stream"), system.POOL, system.CONT, str(mib)], 600, env=system.env).splitlines()
    return {phase["name"]: phase["rate"] for phase in map(json.loads, lines)}


def make_tree(top: Path, nr: int, size: int) -> None:
    data = os.urandom(size)
    for i in range(nr):
        directory = top / str(i // FILES_PER_DIR)
        if i % FILES_PER_DIR == 0:
            directory.mkdir(parents=True)
        (directory / str(i)).write_bytes(data)


class Mover:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.system: System = bench.system()
        self.mount = Path(self.system.mount("mover"))
        self.url = f"daos://{self.system.POOL}/{self.system.CONT}"
        self.local = Path(tempfile.mkdtemp(prefix="daos-bench.", dir=MEMORY))
        self.name_nr = 0

    def name(self) -> str:
        self.name_nr += 1
        return f"copy{self.name_nr}"

    def rate(self, amount: int, *argv: str | Path) -> float:
        begin = time.monotonic()
        call([str(arg) for arg in argv], 600, env=self.system.env)
        return amount / (time.monotonic() - begin)

    def copy_rate(self, amount: int, src: str | Path, dst: str | Path) -> float:
        return self.rate(amount, "daos", "filesystem", "copy", "--src", src, "--dst", dst)

    def small(self) -> None:
        nr, tree = round(2500 * self.bench.args.time), self.local / "small"
        make_tree(tree, nr, SMALL_BYTES)

        def measure() -> dict[str, float]:
            ours = self.name()  # the mount has cached nothing of it
            return {"in": self.copy_rate(nr, tree, f"{self.url}/{ours}"),
                    "cp in": self.rate(nr, "cp", "-a", tree, self.mount / self.name()),
                    "out": self.copy_rate(nr, f"{self.url}/{ours}", self.local / self.name()),
                    "cp out": self.rate(nr, "cp", "-a", self.mount / ours, self.local / self.name())}
        runs = rounds(self.bench, measure)
        for way in "in", "out":
            ours, base = medians(runs, way, f"cp {way}")
            self.bench.table.add(GROUP, f"4 KiB files, {way}", ours, "op/s", Limit("cp -a through the mount", base), None, 5 * base)

    def large(self) -> None:
        mib, file, back = max(16, round(512 * self.bench.args.time)), self.local / "large", self.local / "back"
        data = os.urandom(MIB)
        with file.open("wb") as stream:
            stream.writelines(data for _ in range(mib))

        def measure() -> dict[str, float]:
            name = self.name()
            rates = {**stream_rates(self.bench, mib), "in": self.copy_rate(mib, file, f"{self.url}/{name}"),
                     "out": self.copy_rate(mib, f"{self.url}/{name}", back)}
            back.unlink()
            rates["local"] = self.rate(mib, "dd", f"if={file}", f"of={back}", "bs=1M")
            back.unlink()
            (self.mount / name).unlink()
            return rates
        runs = rounds(self.bench, measure)
        file.unlink()
        for way, phase in ("in", "write"), ("out", "read"):
            ours, base = medians(runs, way, phase)
            self.bench.table.add(GROUP, f"one large file, {way}", ours, "MiB/s", Limit(f"libdfs: 1 MiB {phase}s, depth 16", base), None,
                                 0.8 * base)
        ours, base = medians(runs, "out", "local")
        self.bench.table.add(GROUP, "one large file, out, beside a local copy", ours, "MiB/s", Limit("dd within /dev/shm", base))

    def memory(self) -> None:
        nr, tree = 10 ** 5 if self.bench.args.quick else 10 ** 6, self.local / "many"
        make_tree(tree, nr, 0)
        argv = ["daos", "filesystem", "copy", "--src", str(tree), "--dst", f"{self.url}/{self.name()}"]
        proc = subprocess.Popen(argv, env=self.system.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=own_child)
        _, proc.returncode, usage = os.wait4(proc.pid, 0)
        if proc.returncode != 0:
            raise Failed("the copy failed")
        self.bench.table.add(GROUP, f"memory for {nr:,} empty files", usage.ru_maxrss / 1024, "MiB",
                             Limit("the goal", 256.0, True), None, 256.0)

    def run(self) -> None:
        try:
            for name, measure in ("small files", self.small), ("large file", self.large), ("memory", self.memory):
                self.bench.attempt(GROUP, name, measure)
        finally:
            shutil.rmtree(self.local)

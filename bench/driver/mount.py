"""dfuse beside libfuse's passthrough_ll over the disk of --dir. The source of each copy is in memory, so that it sets no limit."""
import os
import shutil
import tempfile
import time
from pathlib import Path
from typing import Any

from .mover import medians, rounds
from .atimes import measure_atimes
from .procs import MIB, Failed, call, rss_bytes
from .system import System, wait_mounted
from .table import Limit

GROUP = "mount"
PASSTHROUGH_SOURCE = "/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c"
PROJECT = Path(__file__).resolve().parents[2]
WRITE_BEHIND = "--enable-wb-cache"


def rate(amount: float, *argv: str | Path) -> float:
    begin = time.monotonic()
    call([str(arg) for arg in argv], 900)
    return amount / (time.monotonic() - begin)


def peak_bytes(pid: int) -> int:
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return int(fields["VmHWM"].split()[0]) * 1024


def passthrough_mount(system: System, build: Path, directory: Path) -> Path:
    """Compile libfuse's example in build, and mount it in a new directory. It ends with the system."""
    program, backing, where = build / "passthrough_ll", directory / "backing", directory / "passthrough"
    if not os.path.exists(PASSTHROUGH_SOURCE):
        raise Failed(f"{PASSTHROUGH_SOURCE} is missing; the package libfuse3-dev has it")
    call(["cc", "-O2", PASSTHROUGH_SOURCE, "-o", str(program), *call(["pkg-config", "--cflags", "--libs", "fuse3"]).split()])
    backing.mkdir(parents=True)
    where.mkdir()
    proc = system.spawn("passthrough", [program, "-f", "-o", f"source={backing}", where])
    wait_mounted(where, proc, system.path("log", "passthrough.out"))
    system.mounts[str(where)] = proc
    return where


class Mount:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.local = Path(tempfile.mkdtemp(prefix="daos-bench.", dir="/dev/shm"))
        self.system = System(bench.args.prefix, str(self.local / "s"))
        self.tree = self.local / "tree"
        self.entry_nr = 0
        self.passthrough = Path()

    def start(self) -> None:
        for copy in range(max(1, round(self.bench.args.time))):
            for part in "src", "include", "tests", "docs":
                shutil.copytree(PROJECT / part, self.tree / str(copy) / part, symlinks=True)
        self.entry_nr = sum(1 for _ in self.tree.rglob("*"))
        self.system.configure(1, 1)
        self.system.start()
        self.system.call([*self.system.mgmt, "pool", "create", "--scm-size=640MiB", "--nvme-size=768MiB", System.POOL])
        self.system.call(["daos", "container", "create", "--type=POSIX", System.POOL, System.CONT])
        self.passthrough = passthrough_mount(self.system, self.local, Path(self.bench.scratch) / "mount")

    def add(self, runs: list[dict[str, float]], name: str, key: str, unit: str, share: float | None) -> None:
        ours, base = medians(runs, key, "passthrough " + key.split()[-1])
        self.bench.table.add(GROUP, name, ours, unit, Limit("passthrough_ll", base), None, share and share * base)

    def tree_rounds(self, mounts: dict[str, Path]) -> list[dict[str, float]]:
        def measure() -> dict[str, float]:
            rates = {}
            for name, where in {**mounts, "passthrough": self.passthrough}.items():
                rates[f"{name} cp"] = rate(self.entry_nr, "cp", "-a", self.tree, where / name)
                rates[f"{name} rm"] = rate(self.entry_nr, "rm", "-rf", where / name)
            return rates
        return rounds(self.bench, measure)

    def trees(self) -> None:
        runs = self.tree_rounds({"default": Path(self.system.mount("tree")),
                                 "behind": Path(self.system.mount("tree-behind", WRITE_BEHIND))})
        self.add(runs, "cp -a", "default cp", "op/s", None)
        self.add(runs, "cp -a, write-behind", "behind cp", "op/s", 0.75)
        self.add(runs, "rm -rf, write-behind", "behind rm", "op/s", 0.5)

    def replicas(self) -> None:
        system: System = self.bench.system()
        system.call(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:2", "--file-oclass=RP_3GX", system.POOL, "three"])
        runs = self.tree_rounds({"behind": Path(system.mount("three", WRITE_BEHIND, cont="three"))})
        self.add(runs, "cp -a, write-behind, 3 replicas on the disk", "behind cp", "op/s", 0.2)

    def streams(self) -> None:
        mib = max(16, round(128 * self.bench.args.time))
        mounts = {"default": Path(self.system.mount("stream")), "behind": Path(self.system.mount("stream-behind", WRITE_BEHIND)),
                  "passthrough": self.passthrough}

        def measure() -> dict[str, float]:
            rates = {}
            for name, where in mounts.items():
                file = where / name
                rates[f"{name} write"] = rate(mib, "dd", "if=/dev/zero", f"of={file}", "bs=1M", f"count={mib}", "conv=fsync")
                call(["dd", f"if={file}", "iflag=nocache", "count=0"])
                rates[f"{name} read"] = rate(mib, "dd", f"if={file}", "of=/dev/null", "bs=1M")
                file.unlink()
            return rates
        runs = rounds(self.bench, measure)
        self.add(runs, "write a new file", "default write", "MiB/s", None)
        self.add(runs, "write a new file, write-behind", "behind write", "MiB/s", None)
        self.add(runs, "read it, not cached", "default read", "MiB/s", None)
        peak = peak_bytes(self.system.mounts[str(mounts["behind"])].pid) / MIB
        self.bench.table.add(GROUP, "peak memory of dfuse with write-behind", peak, "MiB", Limit("the goal", 256.0, True), None, 256.0)

    def filled(self, nr: int) -> tuple[Path, int]:
        """A new mount of nr empty files in one directory, and its process."""
        name = f"files{nr}"
        self.system.call(["daos", "container", "create", "--type=POSIX", self.system.POOL, name])
        call([self.bench.tool("dfs_fill"), self.system.POOL, name, str(nr), "0"], 1800, env=self.system.env)
        where = self.system.mount(name, cont=name)
        return Path(where), self.system.mounts[where].pid

    def listings(self) -> None:
        nr = 10 ** 4 if self.bench.args.quick else 10 ** 5
        (few, pid), (many, _) = self.filled(nr), self.filled(10 * nr)
        before = rss_bytes(pid)
        call(["ls", "-lU", str(few)], 600)
        self.bench.table.add(GROUP, "memory for each file that the kernel knows", (rss_bytes(pid) - before) / nr, "B",
                             Limit("the goal", 500.0, True), None, 500.0)
        runs = rounds(self.bench, lambda: {"few": rate(nr, "ls", "-f", few), "many": rate(10 * nr, "ls", "-f", many)})
        ours, base = medians(runs, "many", "few")
        self.bench.table.add(GROUP, f"list {10 * nr:,} names", ours, "op/s", Limit(f"{nr:,} names", base), None, 0.9 * base)

    def atimes(self) -> None:
        measure_atimes(self.bench, self.bench.system(), GROUP, "access times")

    def run(self) -> None:
        try:
            self.start()
            for name, measure in (("trees", self.trees), ("replicas", self.replicas), ("streams", self.streams), ("listings", self.listings),
                                  ("access times", self.atimes)):
                self.bench.attempt(GROUP, name, measure)
        finally:
            self.system.stop()
            shutil.rmtree(self.local)

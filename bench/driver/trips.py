"""Serial round trips and bytes of data work, each on a new mount."""
import contextlib
import dataclasses
import itertools
import os
import re
import shutil
import struct
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .io500 import GUIDE
from .procs import MIB, Failed, call
from .system import CLIENT, MEMORY, System
from .table import Limit

GROUP = "trips"
TREE_DIR_NR, TREE_FILE_NR, CREATE_NR = 84, 527, 100
PROGRAM = f"{sys.executable} -S {Path(__file__).resolve().parents[1] / 'trips_io.py'}"
TORCH = Path("/usr/lib/python3/dist-packages/torch")
IMPORT = "PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/site LD_LIBRARY_PATH=$PWD/site/lib /usr/bin/python3 -c 'import torch'"
WAYS = {"mount": (), "library": (), "on": ("--write-behind=on",), "all": ("--write-behind=all",)}
READERS, WRITERS = ("mount", "library"), tuple(WAYS)


@dataclasses.dataclass(frozen=True)
class Work:
    name: str
    command: str  # for the shell, in the mount; $LOCAL has the inputs
    least_trips: int  # one for each call that must wait, or for each 4 MiB of a stream
    least_bytes: int
    ways: tuple[str, ...] = READERS
    before: str = ""  # on the same mount, and not counted
    unit_nr: int = 1


def dd(block: str, count: int) -> str:
    return f"dd if=/dev/zero of=out/file bs={block} count={count} conv=fsync status=none"


WORKS = [
    Work("import torch", IMPORT, 300, 70 * MIB),
    Work("import torch again", IMPORT, 1, 0, before=IMPORT),
    Work("model of 128 MiB", f"{PROGRAM} model model 1", 32, 128 * MIB),
    Work("model, 8 processes", f"{PROGRAM} model model 8", 32, 128 * MIB),
    Work("epoch, 500 x 8 KB", f"{PROGRAM} epoch small", 4, 500 * 8000),
    Work("epoch, 500 x 110 KB", f"{PROGRAM} epoch large", 504, 500 * 110000),
    Work("epoch from an index", f"{PROGRAM} epoch large 500", 504, 500 * 110000),
    Work("60 samples, 60 directories", f"{PROGRAM} samples classes 60", 121, 60 * 110000),
    Work("tar shard of 53 MiB", "tar xOf shard.tar", 14, 53 * MIB),
    Work("16 of 16 columns", f"{PROGRAM} columns stream 16", 17, 64 * MIB),
    Work("2 of 16 columns", f"{PROGRAM} columns stream 2", 9, 8 * MIB),
    Work("read 64 MiB by 128 KiB", "dd if=stream bs=128k status=none", 16, 64 * MIB),
    Work("cp of 64 MiB out", "cp stream $LOCAL/copy", 16, 64 * MIB),
    Work("cp of 64 MiB in", "cp $LOCAL/in/stream out/file && sync out/file", 16, 64 * MIB, WRITERS),
    Work("write 64 x 1 MiB", dd("1M", 64), 64, 64 * MIB),
    Work("write 4 x 16 MiB", dd("16M", 4), 16, 64 * MIB),
    Work("save 8 x 8 MiB", dd("8M", 8), 16, 64 * MIB, WRITERS),
    Work("save 256 x 256 KiB", dd("256k", 256), 16, 64 * MIB, WRITERS),
    Work("save it again", dd("256k", 256), 16, 64 * MIB, ("on", "all"), before=dd("256k", 256)),
    Work("one new file of 64 KiB", f"{PROGRAM} create out {CREATE_NR} 65536", 2, 65536, unit_nr=CREATE_NR),
    Work("tar x of a tree", "tar xf $LOCAL/tree.tar -C out && sync out", TREE_DIR_NR, TREE_FILE_NR * 4000, WRITERS),
    Work("find", "find tree", 4, 0),
    Work("du", "du tree", 4, 0),
    Work("git status", "git -C tree --no-optional-locks --git-dir=$LOCAL/git --work-tree=. status", 4, 0),
    Work("tar c", "tar cf - tree | wc -c", 4, TREE_FILE_NR * 4000),
    Work("rm -rf", "rm -rf out/tree && sync out", TREE_DIR_NR, 0, WRITERS, before="tar xf $LOCAL/tree.tar -C out && sync out"),
]


def copy_torch(site: Path) -> None:
    """As in a wheel or a conda environment, the shared libraries lie beside the modules."""
    shutil.copytree(TORCH, site / "torch", ignore=lambda parent, names: [name for name in names if Path(parent, name).is_symlink()
                                                                         and not name.startswith("libtorch_global_deps")])
    (site / "lib").mkdir()
    for soname, path in re.findall(r"(lib(?:torch|c10|dnnl)\S*) => (/\S+)", call(["ldd", str(next(TORCH.glob("_C.*.so")))])):
        shutil.copy(path, site / "lib" / soname)


def write_inputs(local: Path, with_torch: bool) -> None:
    sizes = {"model": 128 * MIB, "stream": 64 * MIB}
    sizes.update({f"{name}/{i}": size for name, size in (("small", 8000), ("large", 110000)) for i in range(500)})
    sizes.update({f"classes/{i}/{k}": 110000 for i in range(60) for k in range(2)})
    directories = ["", *(f"{i % 8}/{i}/" for i in range(TREE_DIR_NR - 9)), *(f"{i}/" for i in range(8))]
    sizes.update({f"tree/{directory}f{i}": 4000 for i, directory in zip(range(TREE_FILE_NR), itertools.cycle(directories))})
    for name, size in sizes.items():
        (local / "in" / name).parent.mkdir(parents=True, exist_ok=True)
        (local / "in" / name).write_bytes(os.urandom(size))
    for archive, name in ("in/shard.tar", "large"), ("tree.tar", "tree"):
        with tarfile.open(local / archive, "w", format=tarfile.GNU_FORMAT) as tar:
            tar.add(local / "in" / name, name)
    call(["git", "init", "--quiet", "--bare", str(local / "git")])
    if with_torch:
        copy_torch(local / "in/site")


@contextlib.contextmanager
def counting(bench: Any, system: System, counts_file: Path) -> Iterator[None]:
    """Clients that start meanwhile reach the engines through count_trips."""
    namespace = f"daos-bench-{os.getpid()}-trips"
    with contextlib.ExitStack() as stack:
        call(["ip", "netns", "add", namespace])
        stack.callback(call, ["ip", "netns", "delete", namespace])
        call(["ip", "-n", namespace, "link", "set", "lo", "up"])
        counts_file.unlink(missing_ok=True)
        counter = subprocess.Popen([bench.tool("count_trips"), f"/run/netns/{namespace}", str(counts_file), str(os.getpid()),
                                    *map(str, system.fabric_ports)])
        stack.callback(counter.wait)
        stack.callback(counter.kill)
        while not counts_file.exists():
            if counter.poll() is not None:
                raise Failed("count_trips has ended")
            time.sleep(0.01)
        system.client_entry = ["nsenter", f"--net=/run/netns/{namespace}"]
        stack.callback(setattr, system, "client_entry", [])
        yield


class Trips:
    def __init__(self, bench: Any, local: Path, system: System) -> None:
        self.bench, self.local, self.system = bench, local, system
        self.counts_file = local / "counts"

    def counts(self) -> tuple[int, int]:
        trips, down, up = struct.unpack("3Q", self.counts_file.read_bytes())
        return trips, down + up

    def shell(self, command: str, where: str, way: str = "mount") -> None:
        preload = f"export LD_PRELOAD={self.system.prefix}/lib64/libpil4dfs.so; " if way == "library" else ""
        call([*self.system.inside(CLIENT), "sh", "-c", f"{preload}cd {where} && {{ {command}; }} >/dev/null"], 1800,
             env=dict(self.system.env, LOCAL=str(self.local)))

    @contextlib.contextmanager
    def mounted(self, *options: str) -> Iterator[str]:
        where = self.system.mount(GROUP, *options, cont=GROUP)
        try:
            yield where
        finally:
            self.system.unmount(where)

    def measure(self, name: str, work: Work, way: str) -> None:
        with self.mounted(*WAYS[way]) as where:
            self.shell(f"rm -rf out && mkdir out && sync . && {work.before or ':'}", where, way)
            before = self.counts()
            self.shell(work.command, where, way)
            trips, moved = ((now - then) / work.unit_nr for now, then in zip(self.counts(), before))
        self.bench.table.add(GROUP, name, trips, "trips", Limit("the least", work.least_trips, True))
        self.bench.table.add(GROUP, "", moved / MIB, "MiB", Limit("the data", work.least_bytes / MIB, True))

    def run(self, rows: list[tuple[str, Work, str]], options: tuple[str, ...]) -> None:
        sizes = ["--size=90%"] if self.system.ranks == 1 else ["--scm-size=128MiB", "--nvme-size=256MiB"]  # all of it is memory
        self.system.call([*self.system.mgmt, "pool", "create", *sizes, self.system.POOL])
        self.system.call(["daos", "container", "create", "--type=POSIX", *options, self.system.POOL, GROUP])
        self.system.call(["daos", "filesystem", "copy", "--src", f"{self.local}/in/.", "--dst", f"daos://{self.system.POOL}/{GROUP}"], 900)
        with self.mounted() as where:
            self.shell("git -C tree --git-dir=$LOCAL/git --work-tree=. add .", where)
        with counting(self.bench, self.system, self.counts_file):
            for row in rows:
                try:
                    self.measure(*row)
                except Failed as e:
                    self.bench.table.fail(GROUP, row[0], e)


def run_trips(bench: Any) -> None:
    works = [work for work in WORKS if work.command != IMPORT or TORCH.exists()]
    if len(works) < len(WORKS):
        bench.table.skip(GROUP, "the imports", "Debian's python3-torch is missing")
    for setting, ranks, targets, options in ("plain", 1, 3, ("--properties=rd_fac:0",)), ("guide", GUIDE.server_nr, 1, GUIDE.container):
        rows = [(f"{setting}, {way}: {work.name}", work, way) for work in works for way in work.ways]
        rows = [row for row in rows if any(text in row[0] for text in (bench.args.only or "").split("|"))]
        if not rows:
            continue
        with tempfile.TemporaryDirectory(prefix="daos-bench.", dir=MEMORY) as local:
            write_inputs(Path(local), any(row[1].command == IMPORT for row in rows))
            # With certificates, a client that finds no local socket of a server on its own host would use TLS.
            with bench.failing(GROUP, setting), System.running(bench.args.prefix, MEMORY, ranks, None, secure=False, targets=targets,
                                                               bdev_gib=max(1, 3 // ranks)) as system:
                Trips(bench, Path(local), system).run(rows, options)

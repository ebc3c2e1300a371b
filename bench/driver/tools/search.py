"""find and du beside GNU's on the mount, and a single request beside another user's load."""
import json
import os
import pwd
import subprocess
import time
from typing import Any

from ..procs import MIB, Failed, call, own_child
from ..system import MEMORY, System
from ..table import Limit
from ..versus import medians, rounds

GROUP = "tools"
FILES_PER_DIR, IN_FLIGHT = 1000, 256


class Search:
    """Its system has one target, so that both users meet there. The storage is in memory."""

    def __init__(self, bench: Any, system: System, file_nr: int) -> None:
        self.bench, self.system, self.file_nr = bench, system, file_nr
        self.peak_bytes = 0

    def timed(self, *argv: str) -> tuple[float, list[bytes]]:
        """Files per second, and the sorted lines."""
        begin = time.monotonic()
        with subprocess.Popen(argv, stdout=subprocess.PIPE, env=self.system.env, preexec_fn=own_child) as proc:
            assert proc.stdout is not None
            lines = proc.stdout.readlines()
            _, status, usage = os.wait4(proc.pid, 0)
        rate = self.file_nr / (time.monotonic() - begin)
        if status != 0:
            raise Failed(f"{' '.join(argv)} failed")
        if argv[0] == "daos":
            self.peak_bytes = max(self.peak_bytes, usage.ru_maxrss * 1024)
        return rate, sorted(lines)

    def beside_gnu(self, tool: str, *options: str) -> dict[str, float]:
        """Each run has a new mount, whose caches are empty."""
        where = self.system.mount("search")
        gnu, expected = self.timed(tool, where, *options)
        ours, found = self.timed("daos", "filesystem", tool, where, *options)
        self.system.unmount(where)
        if found != expected:
            raise Failed(f"daos filesystem {tool} disagrees with GNU {tool}")
        return {"ours": ours, "gnu": gnu}

    def walks(self) -> None:
        self.system.call(["daos", "container", "create", "--type=POSIX", System.POOL, System.CONT])
        call([self.bench.tool("dfs_tree"), System.POOL, System.CONT, str(self.file_nr // FILES_PER_DIR), str(FILES_PER_DIR)], 1800,
             env=self.system.env)
        for factor, argv in (10, ("find", "-name", "*.77")), (5, ("du", "-s")):
            ours, gnu = medians(rounds(self.bench, lambda argv=argv: self.beside_gnu(*argv)), "ours", "gnu")  # type: ignore[misc]
            self.bench.table.add(GROUP, f"{' '.join(argv[:2])}, {self.file_nr:,} files", ours, "op/s",
                                 Limit(f"GNU {argv[0]} on the mount", gnu), None, factor * gnu)
        self.bench.table.add(GROUP, "peak memory of find and du", self.peak_bytes / MIB, "MiB", Limit("the goal", 256.0, True), None, 256.0)

    def crowd(self, kind: str, in_flight: int, seconds: float, uid: int) -> list[str]:
        return [self.bench.tool("obj_crowd"), System.POOL, "crowd", kind, str(in_flight), str(seconds), str(uid)]

    def single_us(self, kind: str, uid: int) -> float:
        return float(json.loads(call(self.crowd(kind, 1, 0.5, uid), env=self.system.env).splitlines()[-1])["median_us"])

    def beside_load(self, kind: str) -> dict[str, float]:
        other = pwd.getpwnam("nobody").pw_uid
        alone = self.single_us(kind, other)
        with subprocess.Popen(self.crowd(kind, IN_FLIGHT, 2, 0), stdout=subprocess.PIPE, env=self.system.env, preexec_fn=own_child) as job:
            assert job.stdout is not None
            job.stdout.readline()
            same_user = self.single_us(kind, 0)
            beside = self.single_us(kind, other)
            job.stdout.read()
        if job.returncode != 0:
            raise Failed("the job failed")
        return {"alone": alone, "beside": beside, "same user": same_user}

    def turns(self) -> None:
        if os.getuid() != 0:
            raise Failed("only root can act as two users")
        self.system.call(["daos", "container", "create", System.POOL, "crowd"])
        self.system.call([*self.system.mgmt, "pool", "update-acl", System.POOL, "--entry", "A::nobody@:rw"])
        self.system.call(["daos", "container", "update-acl", System.POOL, "crowd", "--entry", "A::nobody@:rwt"])
        for kind in "fetch", "update":
            runs = rounds(self.bench, lambda kind=kind: self.beside_load(kind))  # type: ignore[misc]
            rows = (f"one {kind} beside another user's {IN_FLIGHT}", "beside", 3), ("the same beside its own user's", "same user", 0)
            for name, key, factor in rows:
                value, alone = medians(runs, key, "alone")
                self.bench.table.add(GROUP, name, value, "us", Limit("alone", alone, True), None, factor * alone or None)


def run(bench: Any) -> None:
    file_nr = 10 ** 5 if bench.args.quick else 10 ** 6
    pool = f"--scm-size={256 + file_nr // 1000}MiB", "--nvme-size=1GiB"
    with System.running(bench.args.prefix, MEMORY, 1, pool, None, scm_gib=2, bdev_gib=2) as system:
        search = Search(bench, system, file_nr)
        for name, measure in ("find and du", search.walks), ("two users", search.turns):
            bench.attempt(GROUP, name, measure)

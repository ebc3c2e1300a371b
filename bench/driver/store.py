"""The group "store": the storage engine alone on one core, beside the limits of the disk and the memory."""
import json
import os
import shutil
import tempfile
from collections.abc import Callable
from typing import Any

from .procs import MIB, Meter, call, disk_core
from .table import Limit, Sample, number

GROUP = "store"


def run(bench: Any) -> None:
    def vos(case: str) -> Callable[[], Sample]:
        def once() -> Sample:
            out = os.path.join(bench.scratch, "vos.json")
            m = Meter([])
            # long enough for large ones that the first use of the cache's memory is a small part
            seconds = bench.args.time * (4 if "1m" in case else 1)
            call(["taskset", "-c", disk_core(), bench.tool("vos_bench"), "-d",
                  tempfile.mkdtemp(dir=bench.scratch), "-n", "1536", "-t", str(seconds), "-j", out, case], 300, bench.clients)
            m.stop()
            with open(out) as f:
                r = json.load(f)[0]
            cpu = r["cpu_us_per_op"] / 1e6
            return Sample(r["value"], cpu, m.others(), r)
        return once

    def append(nr: int) -> Callable[[], Limit]:
        return lambda: Limit(f"disk: 64 KiB O_DSYNC append x {nr}" if nr > 1 else "disk: 4 KiB O_DSYNC append",
                             bench.rate("disk-append-64k") * nr if nr > 1 else bench.rate("disk-append-4k"))

    def memory(name: str, text: str) -> Callable[[], Limit]:
        return lambda: Limit(text, bench.memory_rate(name))
    cases = [  # the goal in op/s; below 1 it is the part of the limit that must be reached
        ("u4k-1", "4 KiB durable update, depth 1", append(1), None),
        ("u4k-64", "4 KiB durable update, depth 64",
         lambda: Limit("disk: the same data and log writes, by nothing else",
                       max(bench.rate("disk-update-1"), bench.rate("disk-update-2"))), 150e3),
        ("f4k-1", "4 KiB fetch, depth 1", memory("memcpy-4k", "memcpy: 4 KiB over 256 MiB"), None),
        ("f4k-64", "4 KiB fetch, depth 64", memory("memcpy-4k", "memcpy: 4 KiB over 256 MiB"), 1200e3),
        ("u64-1", "64 B durable update, depth 1", append(1), None),
        ("u64-64", "64 B durable update, depth 64", append(64), None),
        ("u64-256", "64 B durable update, depth 256", append(256), 500e3),
        ("u64-512", "64 B durable update, depth 512", append(512), 500e3),
        ("f64-1", "64 B fetch, depth 1", memory("memory-read", "memory: dependent random read"), None),
        ("f64-64", "64 B fetch, depth 64", memory("memory-read", "memory: dependent random read"), 2000e3),
        ("u1m-8", "1 MiB durable update, depth 8",
         lambda: Limit("disk: 1 MiB sequential write, O_DSYNC", bench.rate("disk-seq-sync")), 0.85),
        ("r1m-8", "1 MiB fetch from the device, depth 8",
         lambda: Limit("disk: 1 MiB sequential read", bench.rate("disk-seq-read")), 0.85),
    ]
    for case, name, limit, goal in cases:
        def one(case: str = case, name: str = name, limit: Callable[[], Limit] = limit, goal: float | None = goal) -> None:
            s, bound = bench.repeat(vos(case)), limit()
            bench.table.add(GROUP, name, s.rate, "op/s", bound, s, goal * bound.value if goal and goal < 1 else goal)
            if case == "u4k-64":  # one of these two goals is to be met
                sequential = Limit("disk: 1 MiB sequential write, O_DSYNC", bench.rate("disk-seq-sync"))
                bench.table.add(GROUP, f"{name}: bandwidth", s.rate * 4096 / MIB, "MiB/s", sequential, None,
                                0.6 * sequential.value)
                bench.table.add(GROUP, f"{name}: CPU of 1,000", s.cpu * 1000, "s", Limit("the goal", 0.005, True), goal=0.005)
            if "amplification" in s.extra:
                amplification(bench, name, s.extra["amplification"])
            bench.profiled(name, [], vos(case))
        bench.attempt(GROUP, name, one)
    many_objects(bench)


def amplification(bench: Any, name: str, parts: dict[str, float]) -> None:
    what = ", ".join(f"{part} {times:.2f}" for part, times in parts.items())
    bench.table.add(GROUP, f"{name}: amplification", sum(parts.values()), "times", Limit(what + "; least", 1.0, less=True))


def many_objects(bench: Any) -> None:
    """Many objects in one target, and its restart. Ten million of each, fewer in quick runs."""
    nr = 10_000_000 if bench.args.time >= 2 else 500_000

    def large(option: str, where: str = bench.scratch) -> Sample:
        out = os.path.join(bench.scratch, "vos.json")
        path = tempfile.mkdtemp(dir=where)
        m = Meter([])
        try:
            call(["taskset", "-c", disk_core(), bench.tool("vos_bench"), "-d", path, "-j", out,
                  option, str(nr)], 1200, bench.clients)
        finally:
            shutil.rmtree(path, ignore_errors=True)
        m.stop()
        with open(out) as f:
            r = json.load(f)[0]
        return Sample(r["value"], None, m.others(), r)

    def files() -> None:
        s = large("-F")
        disk = Limit("disk: 4 KiB O_DSYNC append x 32", bench.rate("disk-append-4k") * 32)
        bench.table.add(GROUP, f"small files, {number(nr)}, depth 512", s.rate, "op/s", disk, s)
        bench.table.add(GROUP, "small files: rate of the last tenth for the first's", s.extra["last_to_first"], "times",
                        Limit("the same", 1.0), s, 0.85)
        bench.table.add(GROUP, "small files: CPU of the last tenth for the first's", 1 / s.extra["last_to_first_cpu"],
                        "times", Limit("the same", 1.0, less=True), None, 1.15)
        bench.table.add(GROUP, "small files: heap beyond name, inode and content", s.extra["heap_bytes"], "B",
                        Limit("is a limit", 200, less=True), None, 200)
        amplification(bench, "small files", s.extra["amplification"])

    def replay(s: Sample, source: str, goal: float | None = None) -> None:
        bench.table.add(GROUP, f"replay of {s.extra['replay_bytes'] >> 20} MiB of log from {source}",
                        s.extra["replay_bytes"] / s.extra["replay_s"] / 1e9, "GB/s",
                        Limit("memcpy: 1 MiB", bench.memory_rate("memcpy-1m") * MIB / 1e9), None, goal)

    def restart() -> None:
        s = large("-R")
        rest = s.rate - s.extra["replay_s"]
        bench.table.add(GROUP, f"restart with {number(nr)} keys, beside replay", max(rest, 1e-4), "s",
                        Limit("is a limit", 1.0, less=True), None, 1.0)
        replay(s, "the disk")

    bench.attempt(GROUP, "small files", files)
    bench.attempt(GROUP, "restart", restart)
    bench.attempt(GROUP, "replay", lambda: replay(large("-R", "/dev/shm"), "the page cache", 1.0))

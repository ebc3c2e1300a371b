"""A rank of four is stopped and excluded, and the other three rebuild its data."""
import contextlib
import os
import statistics
import struct
import time
from dataclasses import dataclass
from typing import Any, Callable

from ..client import Client
from ..procs import MIB, Failed, Meter, call, wait_quiet, written_bytes
from ..system import System
from ..table import Limit, Sample

GROUP, POOL, LOST = "failover", "rebuild", 3
LARGE_FILES = 16
SMALL_BYTES = 1024
LOADS = {"4 KiB writes": "write-4096", "1 MiB writes": f"write-{MIB}", "1 MiB reads": f"read-{MIB}"}
LOAD_TURN_S = 0.1
REBUILD_MAX_S = 600


@dataclass
class Result:
    seconds: float
    lost_bytes: int  # that the rank had in its NVMe tier
    objects: int
    sent_bytes: int  # by all processes
    written_bytes: int  # to disk, by all engines
    more_memory: int  # the engines' peak, less what they had before and less the metadata that they now store
    meter: Meter


def memory(pids: list[int], field: str) -> int:
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/status") as f:
            total += next(int(line.split()[1]) for line in f if line.startswith(field + ":")) * 1024
    return total


class Rebuild:
    system: System

    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.engines: list[int] = []  # that rebuild
        self.lost_bytes = 0
        self.sends = os.path.join(bench.scratch, "rebuild.sends")
        with open(self.sends, "wb") as f:
            f.write(bytes(16))
        self.running = contextlib.ExitStack()

    def sent_bytes(self) -> int:
        with open(self.sends, "rb") as f:
            return int(struct.unpack("QQ", f.read())[1])

    def dmg(self, *args: str) -> Any:
        return self.system.dmg(*args, timeout=REBUILD_MAX_S)

    def used(self, rank: int, tier: int) -> int:
        space = self.dmg("pool", "query-targets", POOL, f"--rank={rank}")["Infos"][0]["space"][tier]
        return int(space["total"] - space["free"])

    def stored_metadata(self) -> int:
        return sum(self.used(rank, 0) for rank in range(LOST))

    def prepare(self, oclass: str, files: int, size: int) -> None:
        """A filled pool whose last rank is down."""
        self.running.close()
        env = {"LD_PRELOAD": self.bench.tool("libcount_sends.so"), "BENCH_SENDS": self.sends}
        s = self.system = self.running.enter_context(
            System.running(self.bench.args.prefix, self.bench.scratch, pool=None, bdev_gib=4, env=env))
        self.dmg("pool", "create", "--scm-size=512MiB", "--nvme-size=3GiB", "--properties=self_heal:exclude,scrub:off", POOL)
        s.call(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:1", f"--file-oclass={oclass}",
                "--dir-oclass=RP_2GX", POOL, "c"])
        call([self.bench.tool("dfs_fill"), POOL, "c", str(files), str(size)], REBUILD_MAX_S, env=s.env)
        if size == SMALL_BYTES:  # a rebuild would reuse the memory that the writers needed, unnoticed
            s.stop()
            s.start()
        self.lost_bytes = self.used(LOST, 1)
        self.engines = [s.engine_of(rank) for rank in range(LOST)]
        self.dmg("system", "stop", f"--ranks={LOST}")
        s.wait_disabled(POOL, 1)

    def rebuild(self, meanwhile: Callable[[], None] = lambda: time.sleep(0.05)) -> Result:
        metadata, sent = self.stored_metadata(), self.sent_bytes()
        for pid in self.engines:
            with open(f"/proc/{pid}/clear_refs", "w") as f:
                f.write("5")  # resets VmHWM
        wait_quiet(self.bench.args.quiet)
        resident, written, meter = memory(self.engines, "VmRSS"), written_bytes(self.engines), Meter(self.engines)
        self.dmg("pool", "exclude", POOL, f"--ranks={LOST}")
        while (status := self.dmg("pool", "query", "--health-only", POOL)["rebuild"])["state"] != "done":
            if status["status"] != 0 or time.monotonic() > meter.begin + REBUILD_MAX_S:
                raise Failed(f"the rebuild does not end: {status}")
            meanwhile()
        meter.stop()
        return Result(meter.wall, self.lost_bytes, status["objects"], self.sent_bytes() - sent, written_bytes(self.engines) - written,
                      memory(self.engines, "VmHWM") - resident - (self.stored_metadata() - metadata), meter)

    def measure(self, name: str, oclass: str, files: int, size: int) -> Result:
        results = []
        for _ in range(self.bench.args.repeat):
            self.prepare(oclass, files, size)
            results.append(self.rebuild())
        if self.bench.args.profile:
            self.prepare(oclass, files, size)
            self.bench.profiled(name, self.engines, self.rebuild)
        return sorted(results, key=lambda r: r.seconds)[len(results) // 2]

    def large_size(self) -> int:
        return max(1, round(64 * float(self.bench.args.time))) * MIB

    def large(self, name: str, oclass: str, reads: int) -> None:
        """reads: bytes that must be read and sent for each byte that is rebuilt."""
        r, rate, add = self.measure(name, oclass, LARGE_FILES, self.large_size()), self.bench.rate, self.bench.table.add
        copy = min(1 / (reads / rate("disk-seq-read") + 1 / rate("disk-seq-sync")), rate("tcp-stream") / reads)
        mib = r.lost_bytes / MIB
        add(GROUP, name, mib / r.seconds, "MiB/s", Limit("read, send and write durably", copy),
            Sample(0, r.meter.own / mib, r.meter.others()), copy / 2)
        add(GROUP, f"{name}: sent", r.sent_bytes / MIB, "MiB", Limit("the least", reads * mib, True), None, 1.1 * reads * mib)
        add(GROUP, f"{name}: written to disk", r.written_bytes / MIB, "MiB", Limit("what the rank had", mib, True))

    def small(self, name: str) -> None:
        files, add = max(100, round(5000 * self.bench.args.time)), self.bench.table.add
        few, many = (self.measure(name, "RP_2G1", nr, SMALL_BYTES) for nr in (files, 10 * files))
        add(GROUP, name, many.objects / many.seconds, "obj/s", Limit("the goal", 5000),
            Sample(0, many.meter.own / many.objects, many.meter.others()), 5000)
        least = max(few.more_memory / MIB, 1)
        add(GROUP, f"memory for {many.objects:,} objects", max(many.more_memory / MIB, 1), "MiB",
            Limit(f"for {few.objects:,}", least, True), None, 1.25 * least)

    def foreground(self, name: str, phase: str) -> None:
        self.prepare("RP_2GX", LARGE_FILES, self.large_size())
        client = Client([self.bench.tool("dfs_io"), POOL, "c"], self.system.env)
        before: list[float] = []
        during: list[float] = []
        try:
            client.turn(phase, 0.5)
            before += (client.turn(phase, LOAD_TURN_S)["rate"] for _ in range(10))
            r = self.rebuild(lambda: during.extend(client.turn(phase, LOAD_TURN_S)["rate"] for _ in range(3)))
        finally:
            client.end()
        alone, add = statistics.mean(before), self.bench.table.add
        add(GROUP, name, statistics.mean(during), "op/s", Limit("the same before the rebuild", alone), None, 0.7 * alone)
        add(GROUP, "... and the rebuild meanwhile", r.lost_bytes / MIB / r.seconds, "MiB/s", Limit("no goal", 0))

    def run(self) -> None:
        rows: list[tuple[str, Callable[..., None], tuple[Any, ...]]] = [
            ("large files, RP_2", self.large, ("RP_2GX", 1)), ("large files, EC_2P1", self.large, ("EC_2P1GX", 2)),
            ("small files, RP_2", self.small, ())]
        rows += [(f"{load} beside a rebuild", self.foreground, (phase,)) for load, phase in LOADS.items()]
        with self.running:
            for name, measure, args in rows:
                self.bench.attempt(GROUP, name, lambda: measure(name, *args))

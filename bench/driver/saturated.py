"""The CPU time of saturated servers on block devices, with the work that they defer."""
import contextlib
import functools
import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .drives import POOL, Servers, Shape, loop_device, next_line, servers
from .procs import MIB, Failed, call, rss_bytes
from .system import CLIENT
from .table import Limit, Sample
from .versus import older_prefix

GROUP, CONT, KIB = "saturated", "load", 1024
FILE_MIB = 256  # four times the block cache
LEAST_CACHE_MIB = 16  # what a memory_budget of 64 MiB leaves
AGGREGATED_S = 75  # aggregation looks at a write within this time
CHECKSUMS = "cksum:crc32,srv_cksum:on"
GUIDE = "--chunk-size=2097152", f"--properties=rd_fac:3,ec_cell_sz:131072,{CHECKSUMS}", "--dir-oclass=RP_4G1"
ONE = Shape(1, 512, 1024, 304)
# As multiples of the CPU time of release 5.0.0.
GOALS = {"default 1MiB read": 0.6, "guide 1MiB read": 0.6, "guide 128KiB write": 0.7, "RP_4 create": 0.6, "uncached stat": 0.7}


@dataclass(frozen=True)
class Setting:
    """Its rows run one after the other on new servers."""
    name: str
    shape: Shape
    options: tuple[str, ...]
    ops_per_s: int  # of -t
    transfer_bytes: int = 0  # 0: names
    cells: tuple[int, int] = (1, 1)  # that a read and a write move
    filled_mib: int = 0  # of metadata, before the first row

    @property
    def verbs(self) -> tuple[str, ...]:
        return ("write", "read") if self.transfer_bytes else ("create", "stat", "remove")


SETTINGS = [
    *(Setting(f"{sums} {size}", ONE, options, rate, kib * KIB)
      for sums, options in (("default", ()), ("guide", (f"--properties={CHECKSUMS}",)))
      for size, kib, rate in (("4KiB", 4, 16384), ("128KiB", 128, 4096), ("1MiB", 1024, 1024))),
    Setting("EC_16P3", Shape(19, 64, 128, 64), (*GUIDE, "--file-oclass=EC_16P3GX"), 256, 2 * MIB, (16, 19)),
    Setting("plain", ONE, (), 10000),
    Setting("RP_4", Shape(4, 512, 64, 304), (*GUIDE, "--file-oclass=RP_4G1"), 4000),
    Setting("uncached", Shape(1, 512, 64, 64), (), 10000, filled_mib=5 * LEAST_CACHE_MIB),
]


class Side:
    """The servers of one release, and what the present row has cost them."""

    def __init__(self, bench: Any, system: Servers, setting: Setting) -> None:
        self.bench, self.system, self.setting = bench, system, setting
        self.done = dict.fromkeys(setting.verbs, 0)
        self.idle_rate = self.start_s = 0.0
        system.call(["daos", "container", "create", "--type=POSIX", *setting.options, POOL, CONT])
        time.sleep(1)
        self.idle_rate = sorted(self.cost_of(lambda: time.sleep(1)) for _ in range(3))[1]

    def busy_s(self) -> float:
        """A clock of CPU time that stands still while the servers are idle."""
        return self.system.cpu_s() - self.idle_rate * time.monotonic()

    def cost_of(self, work: Callable[[], object]) -> float:
        before = self.busy_s()
        work()
        return self.busy_s() - before

    def operate(self, verb: str, count: int, size: int | None = None) -> None:
        size = size or self.setting.transfer_bytes
        span = FILE_MIB * MIB // size if size else max(1, self.done["create"])
        before = self.busy_s()
        with self.system.client(self.bench.tool("dfs_deep"), POOL, CONT, verb, *map(str, (self.done[verb], count, span, size))) as client:
            next_line(client, ask=False)
            self.start_s += self.busy_s() - before  # connecting does not count
            next_line(client)
        self.done[verb] += count

    def load(self, verb: str, count: int, size: int | None = None) -> None:
        self.operate(verb, count, size)
        self.await_idle()

    def await_idle(self) -> None:
        while self.cost_of(lambda: time.sleep(0.5)) > 0.005 + self.idle_rate:
            pass

    def fill(self) -> None:
        if self.setting.transfer_bytes:
            size = max(self.setting.transfer_bytes, 128 * KIB)
            self.load("write", FILE_MIB * MIB // size, size)
        while self.system.space(0)[0] < self.setting.filled_mib * MIB:
            self.operate("create", 40000)  # after each pause, aggregation would walk the whole directory
        self.await_idle()


class Saturated:
    def __init__(self, bench: Any) -> None:
        self.bench, self.args = bench, bench.args

    def wanted(self, name: str) -> bool:
        return any(text in name for text in (self.args.only or "").split(","))

    def await_aggregation(self, sides: list[Side]) -> None:
        if not self.args.brief:
            time.sleep(AGGREGATED_S)
            while any(side.cost_of(lambda: time.sleep(1)) > 0.01 + side.idle_rate for side in sides):
                pass

    def bare_s(self, side: Side, device: str, verb: str, count: int) -> float:
        system, (data_nr, all_nr) = side.system, side.setting.cells
        argv = [self.bench.tool("bare_target"), device, system.address(0), f"/run/netns/{system.namespace(CLIENT)}", verb,
                str(count * (all_nr if verb == "write" else data_nr)), str(side.setting.transfer_bytes // data_nr)]
        return float(json.loads(call(system.inside("s0") + argv, 600))["cpu_s"])

    def row(self, sides: list[Side], device: str, verb: str, count: int) -> None:
        ours, setting, bare_s = sides[0], sides[0].setting, 0.0
        name, size, op_nr = f"{setting.name} {verb}", setting.transfer_bytes, count * self.args.repeat
        requests = ours.system.drive_requests()
        for side in sides:
            side.start_s = side.busy_s()
        for turn in range(self.args.repeat):
            for side in sides[::-1 if turn % 2 else 1]:
                side.load(verb, count)
            bare_s += self.bare_s(ours, device, verb, count) if size else 0
        if verb not in ("read", "stat"):
            self.await_aggregation(sides)
        cost_s, *older_s = ((side.busy_s() - side.start_s) / op_nr for side in sides)
        unit, scale = ("s/GiB", 1024 * MIB / size) if size else ("us", 1e6)
        limits = [("the bare program", bare_s / op_nr, 1.5 if size >= 128 * KIB else None)] if size else []
        limits += [("the older release", cost, GOALS.get(name)) for cost in older_s]
        for other, other_s, goal in limits or [("none", 0, None)]:
            self.bench.table.add(GROUP, name, cost_s * scale, unit, Limit(other, other_s * scale, True), Sample(0, cost_s),
                                 goal and goal * other_s * scale)
        self.bench.table.add(GROUP, f"{name}: drive requests", (ours.system.drive_requests() - requests) / op_nr, "each", Limit("none", 0))
        if self.args.profile and verb == "remove":
            ours.load("create", count)
        self.bench.profiled(name, ours.system.engines, lambda: ours.load(verb, count))

    def setting(self, setting: Setting) -> None:
        verbs = [verb for verb in setting.verbs if self.wanted(f"{setting.name} {verb}")]
        if not verbs:
            return
        count = max(1, int(setting.ops_per_s * self.args.time))
        prefixes = [self.args.prefix, *([older_prefix(self.args.older)] if self.args.older else [])]
        with contextlib.ExitStack() as stack:
            sides = [Side(self.bench, stack.enter_context(servers(prefix, self.bench.scratch, setting.shape)), setting)
                     for prefix in prefixes]
            device = stack.enter_context(loop_device(FILE_MIB))
            if setting.transfer_bytes:
                self.bare_s(sides[0], device, "write", FILE_MIB * MIB // setting.transfer_bytes)
            for side in sides:
                side.fill()
                if not setting.transfer_bytes and "create" not in verbs:
                    side.load("create", count * self.args.repeat)
            if any(sides[0].done.values()):
                self.await_aggregation(sides)
            for verb in verbs:
                self.row(sides, device, verb, count)

    def mix(self) -> None:
        """Does a target that is 80 % full get slower? A miss fails the run."""
        shape, quarters, peak_mib = Shape(1, 256, 2048, 128), [], 0.0
        with servers(self.args.prefix, self.bench.scratch, shape) as system:
            system.call(["daos", "container", "create", "--type=POSIX", POOL, CONT])
            stored = system.space(1)[1] * 3 // 4  # partly overwritten extents take the rest
            with system.client(self.bench.tool("dfs_churn"), POOL, CONT, str(stored)) as client:
                def counters() -> tuple[float, ...]:
                    return int(next_line(client)), 1e6 * system.cpu_s(), system.drive_requests()

                for number in 1, 2, 3, 4:
                    before, end = counters(), time.monotonic() + self.args.mix * 15
                    while time.monotonic() < end and client.poll() is None:
                        time.sleep(1)
                        peak_mib = max(peak_mib, rss_bytes(system.engines[0]) / MIB)
                    op_nr, cpu_us, requests = (now - then for now, then in zip(counters(), before))
                    quarters.append((cpu_us / op_nr, requests / op_nr))
                    full = " and ".join(f"{used / total:.0%}" for used, total in map(system.space, (0, 1)))
                    note = self.bench.table.note
                    note(f"quarter {number}: {op_nr:,} operations of {cpu_us / op_nr:.0f} us and {requests / op_nr:.2f} drive requests; "
                         f"the tiers are {full} full; {peak_mib:.0f} MiB of memory")
                self.bench.profiled("the mix", system.engines, lambda: time.sleep(10))
        for name, value, unit, limit, goal in (
                ("CPU time, last quarter", quarters[3][0], "us", Limit("the second quarter", quarters[1][0], True), 1.2),
                ("drive requests, last quarter", quarters[3][1], "each", Limit("the second quarter", quarters[1][1], True), 1.2),
                ("peak memory", peak_mib, "MiB", Limit("memory_budget", shape.memory_mib, True), 1)):
            self.bench.table.add(GROUP, f"mix: {name}", value, unit, limit, None, goal * limit.value)
            self.bench.table.failures += not self.bench.table.rows[-1]["goal_met"]

    def run(self) -> None:
        parts: dict[str, Callable[[], None]] = {"mix": self.mix}
        if not self.args.mix:
            parts = {setting.name: functools.partial(self.setting, setting) for setting in SETTINGS}
            if not any(self.wanted(f"{setting.name} {verb}") for setting in SETTINGS for verb in setting.verbs):
                self.bench.table.fail(GROUP, self.args.only, f"no row has this text; their names begin with {', '.join(parts)}")
        for name, part in parts.items():
            try:
                part()
            except (Failed, OSError) as e:
                self.bench.table.fail(GROUP, name, e)

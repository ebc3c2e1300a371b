"""Replicas and erasure code beside unprotected data.

Each class has a pool of its own over as many ranks as a group has members, so that the loss of one rank concerns every byte.
Reads without a rank have a system of their own, where each class has two such pools, and only one of them has that rank.

The goals are ratios within a few percent, and a shared machine changes its speed by a third from one second to the next. So
what is compared takes turns of a few milliseconds, and a ratio is the median of those of neighbouring turns.
"""
import contextlib
import json
import os
import random
import signal
import statistics
import time

from ..client import TURN_S, Client
from ..procs import MIB, Meter, call, cpu_of, wait_quiet
from ..system import System
from ..table import Limit, Sample

GROUP = "stack"
DEEP_TURN_S = 0.2  # 16 at a time: long enough that the end, when fewer are left, is a small part
CELL = 131072
WARM_S = 0.3  # of writes, for each member of a group: until its cache is full and its blocks are used again
FOLD_S = 6  # parts of stripes are folded when they were left alone for 3 s


class Protection:
    """A class of objects: how many members a group has, how many of them may be lost, and what a write must cost."""

    def __init__(self, name, data, spare, dirs):
        self.name, self.data, self.spare, self.dirs = name, data, spare, dirs
        self.members = data + spare
        self.coded = data > 1

    def copies(self, whole_stripes):
        """How many times each byte of a write must be stored at least."""
        return self.members / self.data if whole_stripes else 1 + self.spare


PROTECTIONS = [Protection("S", 1, 0, "S1"), Protection("RP_2", 1, 1, "RP_2G1"), Protection("RP_3", 1, 2, "RP_3G1"),
               Protection("EC_2P1", 2, 1, "RP_2G1"), Protection("EC_4P2", 4, 2, "RP_3G1"),
               Protection("EC_8P2", 8, 2, "RP_3G1")]
TRANSFERS = {"1 MiB": MIB, "47,008 B": 47008, "4 KiB": 4096}
BARE = PROTECTIONS[0]
# The containers of each class: name -> (the first rank of its pool, further properties)
CHECKSUMS = {"plain": (0, ",cksum:off"), "sums": (0, ",cksum:crc32,srv_cksum:on")}
AWAY = {"away": (0, ""), "there": (1, "")}


class Turns:
    """What one client did in all its turns of one kind."""

    def __init__(self):
        self.turns, self.others = [], None

    def each(self, what):
        """For one operation."""
        return statistics.median(t[what] / t["ops"] for t in self.turns)

    def sample(self):
        return Sample(1 / self.each("wall_s"), self.each("cpu_s") + self.each("engine_cpu_s"), self.others,
                      {"client_cpu": self.each("cpu_s")})

    def ratio(self, other):
        return statistics.median(a["rate"] / b["rate"] for a, b in zip(self.turns, other.turns))


class Redundancy:
    def __init__(self, bench):
        self.bench = bench
        self.system = None
        self.clients = {}  # by (class, container)

    def attempt(self, name, measure, *args):
        self.bench.attempt(GROUP, name, lambda: measure(*args))

    def run(self):
        for conts, rows in (CHECKSUMS, self.healthy), (AWAY, self.degraded):
            with self.bench.failing(GROUP, "local system"), contextlib.ExitStack() as stack:
                self.start(stack, conts)
                rows()

    def start(self, stack, conts):
        firsts = {first for first, _ in conts.values()}
        ranks = max(firsts) + max(c.members for c in PROTECTIONS)
        s = self.system = stack.enter_context(System.running(self.bench.args.prefix, self.bench.scratch, ranks, None,
                                                             env={"DAOS_TEST_TRANSPORT": "tcp"}))
        self.clients = {}
        for c in PROTECTIONS[1:] if conts is AWAY else PROTECTIONS:
            for first in firsts:
                s.call(s.mgmt + ["pool", "create", f"--ranks={first}-{first + c.members - 1}", f"--scm-size={128 // len(firsts)}MiB",
                                 f"--nvme-size={384 // len(firsts)}MiB", "--properties=self_heal:exclude", f"{c.name}.{first}"])
            for cont, (first, props) in conts.items():
                pool = f"{c.name}.{first}"
                s.call(["daos", "container", "create", "--type=POSIX", f"--chunk-size={MIB}",
                        f"--properties=rd_lvl:1,rd_fac:{c.spare},ec_cell_sz:{CELL}{props}",
                        f"--file-oclass={c.name}{'X' if c is BARE else 'GX'}", f"--dir-oclass={c.dirs}", pool, cont])
                self.clients[c, cont] = Client([self.bench.tool("dfs_io"), pool, cont], s.env)
                stack.callback(self.clients[c, cont].end)
                self.clients[c, cont].turn(f"read-{MIB}")  # answered when its file is written

    # -- measuring

    def counters(self):
        return {"engine_cpu_s": sum(cpu_of(p) for p in self.system.engines)}

    def measure(self, phase, conts=tuple(CHECKSUMS), turn_s=TURN_S):
        """{(class, container): Turns}. The order is new in each round: a turn pays for what the one before it left to do."""
        args = self.bench.args
        classes = [c for c in PROTECTIONS if (c, conts[0]) in self.clients]
        got = {(c, cont): Turns() for c in classes for cont in conts}
        wait_quiet(args.quiet)
        meter = Meter(self.system.pids() + [client.proc.pid for client in self.clients.values()])
        for _ in range(max(3, round(args.time * args.repeat / turn_s / 2))):
            for c in random.sample(classes, len(classes)):
                for cont in random.sample(conts, len(conts)):
                    before = self.counters()
                    turn = self.clients[c, cont].turn(phase, turn_s)
                    if turn["ops"] > 0:
                        got[c, cont].turns.append(turn | {k: v - before[k] for k, v in self.counters().items()})
        meter.stop()
        for turns in got.values():
            turns.others = meter.others()
        return got

    # -- rows

    def rate_row(self, name, turns, beside, ratio, goal_ratio=None):
        s = turns.sample()
        limit = Limit(beside, s.rate / ratio)
        self.bench.table.add(GROUP, name, s.rate, "op/s", limit, s, goal_ratio and goal_ratio * limit.value)

    def class_rows(self, c, what, got, goal_ratio=None):
        plain, sums = got[c, "plain"], got.get((c, "sums"))
        self.rate_row(f"{c.name} {what}", plain, "unprotected", plain.ratio(got[BARE, "plain"]), goal_ratio)
        if sums:
            self.rate_row(f"{c.name} {what}, checksums", sums, "without checksums", sums.ratio(plain), 0.92)

    def empty_group(self):
        """Seconds for a write of 47,008 bytes to groups of 1, 2, ... members that do nothing else."""
        args = self.bench.args
        time.sleep(FOLD_S)  # the engines leave the disk alone
        return json.loads(call([self.bench.tool("empty_group"), self.bench.scratch, str(2 * args.time * args.repeat)]))

    def empty_rows(self, c, name, turns, empty_s):
        """Beside as many processes that only pass the bytes on and write them; and whether these would meet the goal."""
        nr, copies = TRANSFERS["47,008 B"], c.copies(False)
        two_cells = nr / CELL if c.coded else 0  # such a write concerns one member more
        least_s = (1 - two_cells) * empty_s[copies - 1] + two_cells * empty_s[copies]
        self.rate_row(f"{name}, beside an empty group", turns, "a group that does nothing else", turns.sample().rate * least_s)
        if c.coded:
            goal = Limit("the goal, from its own unprotected time", self.unaligned_goal(c, nr, empty_s[0]) / empty_s[0])
            self.bench.table.add(GROUP, f"{name}: the empty group", 1 / least_s, "op/s", goal)

    def unaligned_goal(self, c, nr, bare_s):
        """The part of the unprotected rate that is to be reached."""
        extra = nr * (c.copies(False) - 1) / MIB
        return bare_s / (1.5 * bare_s + extra / self.bench.rate("disk-seq-sync") + extra / self.bench.rate("tcp-stream"))

    def deep_writes(self, size):
        nr = TRANSFERS[size]
        got = self.measure(f"writes-{nr}", turn_s=DEEP_TURN_S)
        bare_s = got[BARE, "plain"].each("wall_s")
        for c in PROTECTIONS:
            self.class_rows(c, f"{size} write, 16 at a time", got, self.unaligned_goal(c, nr, bare_s) if c.coded else None)

    def writes(self, size):
        nr = TRANSFERS[size]
        got = self.measure(f"write-{nr}")
        bare_s = got[BARE, "plain"].each("wall_s")
        empty_s = self.empty_group() if size == "47,008 B" else None
        for c in PROTECTIONS:
            goal = self.unaligned_goal(c, nr, bare_s) if c.coded and size == "47,008 B" else None
            self.class_rows(c, f"{size} write", got, goal)
            if empty_s:
                self.empty_rows(c, f"{c.name} {size} write", got[c, "plain"], empty_s)

    def reads(self, size, state):
        nr = TRANSFERS[size]
        got = self.measure(f"read-{nr}")
        for c in PROTECTIONS:
            self.class_rows(c, f"{size} read {state}", got)

    def names(self):
        for phase in ("create", "unlink"):
            got = self.measure(phase, ["plain"])
            for c in PROTECTIONS:
                self.class_rows(c, f"{phase} ({c.dirs} directory)", got, 0.5 if phase == "create" and c.name == "RP_2" else None)

    def warm_up(self):
        """Memory and blocks that are written for the first time cost up to twice as much. One target has that behind it at once;
        without this, only wide groups would be measured with it."""
        for (c, _), client in self.clients.items():
            client.turn("writes-47008", WARM_S * c.members)
        time.sleep(FOLD_S)

    def healthy(self):
        for size in TRANSFERS:
            self.attempt(f"{size} read as written", self.reads, size, "as written")
        self.warm_up()
        for size in TRANSFERS:
            self.attempt(f"{size} write", self.writes, size)
            if size == "47,008 B":
                self.attempt(f"{size} write, 16 at a time", self.deep_writes, size)
        time.sleep(FOLD_S)
        for size in TRANSFERS:
            self.attempt(f"{size} read cut up", self.reads, size, "cut up")
        self.attempt("create, unlink", self.names)

    def degraded_reads(self, size):
        nr = TRANSFERS[size]
        got = self.measure(f"read-{nr}", list(AWAY))
        for c in PROTECTIONS[1:]:
            name, away, there = f"{c.name} {size} read, one rank away", got[c, "away"], got[c, "there"]
            self.rate_row(name, away, "all ranks there", away.ratio(there), 0.5)

    def degraded(self):
        victim = self.system.engine_of(0)
        os.kill(victim, signal.SIGSTOP)
        try:
            for c in PROTECTIONS[1:]:
                self.system.wait_disabled(f"{c.name}.0", 1)
                self.clients[c, "away"].turn(f"read-{MIB}")  # it learns of that
            for size in TRANSFERS:
                self.attempt(f"{size} read, one rank away", self.degraded_reads, size)
        finally:
            os.kill(victim, signal.SIGCONT)

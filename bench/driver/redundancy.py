"""Replicas and erasure code beside unprotected data.

Each class has a pool of its own over as many ranks as a group has members, so that the loss of one rank concerns every byte.

The goals are ratios within a few percent, and a shared machine changes its speed by a third from one second to the next. So
what is compared takes turns of a few milliseconds, and a ratio is the median of those of neighbouring turns.
"""
import json
import os
import random
import signal
import statistics
import struct
import subprocess
import time

from .procs import MIB, Failed, Meter, cpu_of, own_child, wait_quiet, written_bytes
from .system import end_process
from .table import Limit, Sample

TURN_S = 0.03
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

    def messages(self, whole_stripes):
        """Of a write: a request and an answer for each member that keeps something of it."""
        return 2 * (self.members if whole_stripes else 1 + self.spare)


PROTECTIONS = [Protection("S", 1, 0, "S1"), Protection("RP_2", 1, 1, "RP_2G1"), Protection("RP_3", 1, 2, "RP_3G1"),
               Protection("EC_2P1", 2, 1, "RP_2G1"), Protection("EC_4P2", 4, 2, "RP_3G1"),
               Protection("EC_8P2", 8, 2, "RP_3G1")]
TRANSFERS = {"1 MiB": MIB, "47,008 B": 47008, "4 KiB": 4096}
BARE = PROTECTIONS[0]


class Client:
    """A dfs_io in one container, which does a turn when it is told to."""

    def __init__(self, program, system, pool, cont):
        self.proc = subprocess.Popen([program, pool, cont], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                     text=True, env=system.env, preexec_fn=own_child)

    def turn(self, phase):
        print(phase, TURN_S, file=self.proc.stdin, flush=True)
        line = self.proc.stdout.readline()
        if not line:
            raise Failed(self.proc.stderr.read().strip() or "dfs_io ended")
        return json.loads(line)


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
        self.healthy = {}  # size -> what measure() found of reads
        self.sends = os.path.join(bench.scratch, "sends")

    def run(self):
        def attempt(name, measure, *args):
            self.bench.attempt("redundancy", name, lambda: measure(*args))
        try:
            self.start()
            for size in TRANSFERS:
                attempt(f"{size} write", self.writes, size)
                if size == "1 MiB":
                    attempt(f"{size} read as written", self.reads_as_written)
            time.sleep(FOLD_S)
            for size in TRANSFERS:
                attempt(f"{size} read", self.reads, size)
            attempt("create, unlink", self.names)
            if self.healthy:
                attempt(f"{', '.join(size + ' read' for size in self.healthy)}: one rank away", self.degraded)
        except Failed as e:
            self.bench.table.fail("redundancy", "local system", e)
        finally:
            for client in self.clients.values():
                end_process(client.proc, 5)
            if self.system:
                self.system.stop()

    def start(self):
        ranks = max(c.members for c in PROTECTIONS)
        s = self.system = self.bench.new_system("r", ranks, least_gib=3)  # rank 0 has a part of every pool
        with open(self.sends, "wb") as f:
            f.write(bytes(16))
        s.env.update(LD_PRELOAD=self.bench.tool("libcount_sends.so"), BENCH_SENDS=self.sends)
        s.start()
        for c in PROTECTIONS:
            members = "1" if c is BARE else f"0-{c.members - 1}"  # rank 0 is the one that will be away
            s.call(s.mgmt + ["pool", "create", f"--ranks={members}", "--scm-size=128MiB", "--nvme-size=384MiB", c.name])
            for cont, sums in (("plain", ""), ("sums", ",cksum:crc32,srv_cksum:on")):
                s.call(["daos", "container", "create", "--type=POSIX", f"--chunk-size={MIB}",
                        f"--properties=rd_lvl:1,rd_fac:{c.spare},ec_cell_sz:131072{sums}",
                        f"--file-oclass={c.name}{'X' if c is BARE else 'GX'}", f"--dir-oclass={c.dirs}", c.name, cont])
                self.clients[c, cont] = Client(self.bench.tool("dfs_io"), s, c.name, cont)
                self.clients[c, cont].turn(f"read-{MIB}")  # answered when its file is written

    # -- measuring

    def counters(self):
        with open(self.sends, "rb") as f:
            messages, sent = struct.unpack("QQ", f.read())
        return {"messages": messages, "sent": sent, "disk": written_bytes(self.system.engines),
                "engine_cpu_s": sum(cpu_of(p) for p in self.system.engines)}

    def measure(self, phase, conts=("plain", "sums")):
        """{(class, container): Turns}. The order is new in each round: a turn pays for what the one before it left to do."""
        args = self.bench.args
        got = {(c, cont): Turns() for c in PROTECTIONS for cont in conts}
        wait_quiet(args.quiet)
        meter = Meter(self.system.pids() + [client.proc.pid for client in self.clients.values()])
        for _ in range(max(3, round(args.time * args.repeat / TURN_S / 2))):
            for c in random.sample(PROTECTIONS, len(PROTECTIONS)):
                for cont in random.sample(conts, len(conts)):
                    before = self.counters()
                    turn = self.clients[c, cont].turn(phase)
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
        self.bench.table.add("redundancy", name, s.rate, "op/s", limit, s, goal_ratio and goal_ratio * limit.value)

    def class_rows(self, c, what, got, goal_ratio=None):
        plain, sums = got[c, "plain"], got.get((c, "sums"))
        self.rate_row(f"{c.name} {what}", plain, "unprotected", plain.ratio(got[BARE, "plain"]), goal_ratio)
        if sums:
            self.rate_row(f"{c.name} {what}, checksums", sums, "without checksums", sums.ratio(plain), 0.92)

    def traffic_rows(self, name, turns, least_bytes, least_messages, disks=True):
        add = self.bench.table.add
        least = Limit("the bytes that must get there", least_bytes / 1024, less=True)
        if disks:
            add("redundancy", f"{name}: to disks", turns.each("disk") / 1024, "KiB", least)
        add("redundancy", f"{name}: sent", turns.each("sent") / 1024, "KiB", least)
        add("redundancy", f"{name}: messages", turns.each("messages"), "",
            Limit("a request and an answer a member", least_messages, less=True))

    def writes(self, size):
        nr = TRANSFERS[size]
        got = self.measure(f"write-{nr}")
        bare_s = got[BARE, "plain"].each("wall_s")
        for c in PROTECTIONS:
            goal = None
            if c.coded and size == "47,008 B":
                extra = nr * (c.copies(False) - 1) / MIB
                goal = bare_s / (1.5 * bare_s + extra / self.bench.rate("disk-seq-sync") + extra / self.bench.rate("tcp-stream"))
            self.class_rows(c, f"{size} write", got, goal)
            if size == "47,008 B":  # all members share one disk
                copies, plain = c.copies(False), got[c, "plain"]
                self.rate_row(f"{c.name} {size} write, beside the disk", plain, f"disk: {copies} x 48 KiB at once, O_DSYNC",
                              plain.sample().rate * copies / self.bench.rate(f"disk-48k-{copies}"))
            self.traffic_rows(f"{c.name} {size} write", got[c, "plain"], nr * c.copies(nr == MIB), c.messages(nr == MIB))

    def reads(self, size):
        nr = TRANSFERS[size]
        got = self.healthy[size] = self.measure(f"read-{nr}")
        for c in PROTECTIONS:
            self.class_rows(c, f"{size} read", got)
            self.traffic_rows(f"{c.name} {size} read", got[c, "plain"], nr, 2 * (c.data if nr == MIB else 1), disks=False)

    def reads_as_written(self):
        got = self.measure(f"read-{MIB}")
        for c in PROTECTIONS:
            self.class_rows(c, "1 MiB read as written", got)

    def names(self):
        for phase in ("create", "unlink"):
            got = self.measure(phase, ["plain"])
            for c in PROTECTIONS:
                self.class_rows(c, f"{phase} ({c.dirs} directory)", got, 0.5 if phase == "create" and c.name == "RP_2" else None)

    def degraded(self):
        """A rank cannot be away in every other turn: unprotected reads, which do not need it, tell the machine's speed."""
        victim = self.system.engine_of(0)
        os.kill(victim, signal.SIGSTOP)
        try:
            for c in PROTECTIONS[1:]:
                self.system.wait_disabled(c.name, 1)
                self.clients[c, "plain"].turn(f"read-{MIB}")  # it learns of that
            for size, healthy in self.healthy.items():
                got = self.measure(f"read-{TRANSFERS[size]}", ["plain"])
                for c in PROTECTIONS[1:]:
                    away, there = (g[c, "plain"].ratio(g[BARE, "plain"]) for g in (got, healthy))
                    self.rate_row(f"{c.name} {size} read, one rank away", got[c, "plain"], "all ranks there", away / there, 0.5)
        finally:
            os.kill(victim, signal.SIGCONT)

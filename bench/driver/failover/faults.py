"""How long a writer on three replicas pauses when one of five servers fails, and when it returns."""
import json
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

from ..cluster import FABRIC_PORT, Cluster
from ..procs import PROJECT, Failed, call, own_child
from ..system import CLIENT, end_process, wait_for
from ..table import Limit

GROUP, POOL, CONT, SERVER_NR = "failover", "bench", "replicas", 5
WRITES_AFTER = 100  # a fault has taken its full effect when so many writes have passed since
RETURN_GOAL_S = 1.0
HANG_GOAL_S = 12 + 5  # the time limit of a device, and a margin


@dataclass
class Fault:
    name: str
    strike: Callable[[int], object]
    mend: Callable[[int], object]
    goal_s: float
    leader_goal_s: float


class FreezableCluster(Cluster):
    """Each tier has a file system of its own, on a loop device."""

    def tiers(self) -> list[str]:
        return [self.tier(rank, name) for rank in range(self.ranks) for name in ("scm", "nvme")]

    def start(self) -> None:
        for path in self.tiers():
            os.makedirs(path)
            call(["mkfs.ext4", "-q", path + ".image", "1G"])
            call(["mount", "-o", "loop", path + ".image", path])
        super().start()

    def freeze(self, rank: int, tier: str, frozen: bool) -> None:
        path = self.tier(rank, tier)
        assert os.path.ismount(path)
        call(["fsfreeze", "-f" if frozen else "-u", path])

    def stop(self) -> None:
        super().stop()
        for path in filter(os.path.ismount, self.tiers()):
            call(["umount", "-l", path])


class Failover:
    kind = Cluster
    cluster: Cluster
    writer: subprocess.Popen[str]

    def __init__(self, bench: Any) -> None:
        self.bench = bench

    def faults(self) -> list[Fault]:
        c = self.cluster

        def restart(rank: int) -> None:
            c.procs[f"s{rank}"].wait()
            c.start_server(f"s{rank}")

        def both_ways(rank: int, match: str = "") -> None:
            c.lose(f"iifname s{rank} {match}", f"oifname s{rank} {match}")

        def part(rank: int) -> None:
            other = next(r for r in range(SERVER_NR - 1, -1, -1) if r not in (rank, c.leader()))
            c.lose(f"iifname s{rank} oifname s{other}", f"iifname s{other} oifname s{rank}")

        def heal(_rank: int) -> None:
            c.heal()

        return [
            Fault("dmg system stop", lambda r: c.dmg("system", "stop", f"--ranks={r}"),
                  lambda r: c.dmg("system", "start", f"--ranks={r}"), 0.2, 0.2),
            Fault("SIGTERM to the server", lambda r: c.procs[f"s{r}"].terminate(), restart, 0.2, 0.2),
            Fault("engine killed", lambda r: c.signal_engine(r, signal.SIGKILL), lambda r: None, 0.3, 1),
            Fault("server killed", lambda r: c.signal_machine(r, signal.SIGKILL), restart, 4, 5.5),
            Fault("server frozen", lambda r: c.signal_machine(r, signal.SIGSTOP),
                  lambda r: c.signal_machine(r, signal.SIGCONT), 4, 5.5),
            Fault("server cut off", both_ways, heal, 4, 5.5),
            Fault("two servers parted", part, heal, 15, 15),
            Fault("large frames lost", lambda r: both_ways(r, "meta length gt 1200"), heal, 15, 15),
            Fault("a target's port blocked", lambda r: c.lose(f"oifname s{r} tcp dport {FABRIC_PORT + 1}"), heal, 15, 15),
        ]

    def longest_write(self, least_writes: int) -> float:
        """Since the last call, and until so many more writes have ended."""
        assert self.writer.stdout and self.writer.stderr
        longest, writes = 0.0, -1
        while writes < least_writes:
            print(file=self.writer.stdin, flush=True)
            line = self.writer.stdout.readline()
            if not line:
                raise Failed(self.writer.stderr.read().strip()[-300:] or "the writer ended")
            report = json.loads(line)
            longest = max(longest, report["longest_s"])
            writes = 0 if writes < 0 else writes + report["writes"]
            time.sleep(0.1)
        return longest

    def once(self, fault: Fault, of_leader: bool) -> tuple[float, float, float]:
        """The longest write before the fault, during it, and when the server returns."""
        leader = self.cluster.leader()
        rank = leader if of_leader else random.choice([r for r in range(SERVER_NR) if r != leader])
        self.longest_write(0)
        time.sleep(1 + random.random() / 2)  # at any moment between two heartbeats
        before = self.longest_write(0)
        fault.strike(rank)
        try:
            during = self.longest_write(WRITES_AFTER)
        finally:
            fault.mend(rank)
        wait_for("the return of the server", self.cluster.is_healthy)
        return before, during, self.longest_write(WRITES_AFTER)

    def measure(self, fault: Fault, of_leader: bool, name: str) -> None:
        before, during, back = map(max, zip(*(self.once(fault, of_leader) for _ in range(self.bench.args.repeat))))
        limit = Limit("the longest write without a fault", before, less=True)
        self.bench.table.add(GROUP, name, during, "s", limit, goal=fault.leader_goal_s if of_leader else fault.goal_s)
        self.bench.table.add(GROUP, name + ", return", back, "s", limit, goal=RETURN_GOAL_S)

    def prepare_writer(self) -> list[str]:
        """Returns its command."""
        self.cluster.call(["daos", "container", "create", "--properties=rd_fac:1", POOL, CONT])
        return [self.bench.tool("obj_pause"), POOL, CONT]

    def run(self) -> None:
        pool = "--size=3GiB", "--tier-ratio=10,90", "--properties=self_heal:exclude"
        with self.kind.running(self.bench.args.prefix, self.bench.scratch, SERVER_NR, pool, None) as c:
            self.cluster = c
            wait_for("the health of the system", c.is_healthy)
            self.writer = subprocess.Popen(c.inside(CLIENT) + self.prepare_writer(), stdin=subprocess.PIPE,
                                           stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                           env=dict(c.env, D_LOG_FILE=c.path("log", "writer.log")), preexec_fn=own_child)
            try:
                self.longest_write(WRITES_AFTER)
                for fault in self.faults():
                    for of_leader in False, True:
                        name = fault.name + (", the leader" if of_leader else "")
                        self.bench.attempt(GROUP, name, lambda f=fault, lead=of_leader, n=name: self.measure(f, lead, n))
            finally:
                end_process(self.writer, 1)


class MountFailover(Failover):
    """The same through a mount, beside another mount that holds delegations."""

    def faults(self) -> list[Fault]:
        return [replace(fault, name="a mount: " + fault.name) for fault in super().faults()
                if fault.name in ("dmg system stop", "engine killed", "server frozen")]

    def prepare_writer(self) -> list[str]:
        c = self.cluster
        c.call(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:1", "--file-oclass=RP_3G1",
               "--dir-oclass=RP_3G1", POOL, CONT])
        return [sys.executable, str(PROJECT / "bench/mount_pause.py"), *(c.mount(name, cont=CONT) for name in ("writer", "reader"))]


class HungStorage(Failover):
    """The same on loop devices."""
    kind = FreezableCluster
    cluster: FreezableCluster

    def faults(self) -> list[Fault]:
        def hang(name: str, tier: str) -> Fault:
            return Fault(f"the {name} tier hangs", lambda r: self.cluster.freeze(r, tier, True),
                         lambda r: self.cluster.freeze(r, tier, False), HANG_GOAL_S, HANG_GOAL_S)
        return [hang("metadata", "scm"), hang("bulk", "nvme")]

"""Nodes that are alone with a lock file and a log, and then stop, die or get a new dfuse.

Such a node keeps the lock and knows the end of the log. Whether a program holds the lock decides what other nodes get.
"""
import os
import random
import shutil
import signal
import subprocess
from typing import Any, Iterator

from calls import pattern
from client import Client
from nodes import MODES, Node, each, send
from races import Violation

LOG_BYTES, LINE_BYTES = 65536, 100
FATES = ("stopped mount", "stopped node", "dead node", "replaced mount")


class Keeper:
    def __init__(self, site: Any, node: Node, top: str, fate: str, holds: bool, chance: random.Random) -> None:
        self.site, self.node, self.top, self.fate, self.holds = site, node, top, fate, holds
        self.way, self.log = chance.choice(["flock", "lockf"]), bytes(LOG_BYTES)
        self.is_silent = fate in ("stopped node", "dead node")
        self.taker_reads = not (holds and self.is_silent) and chance.random() < 0.5
        self.client = Client(f"{fate} with {node.mode}", node.mount, node.environment)
        self.writer = Client("writer", chance.choice(site.mounts), {})
        self.taker = Client("reader", site.guest_mounts[0], {}) if self.taker_reads else self.writer

    def expect(self, wanted: Any, client: Client, *call: Any) -> None:
        self.site.call_nr += 1
        if (got := client.make(self.top, *call)) != wanted:
            raise Violation(f"beside a {self.fate} that {'holds' if self.holds else 'keeps'} a {self.way}, "
                            f"{client.name} {call}: expected {wanted!r:.50}, got {got!r:.50}")

    def append(self) -> None:
        self.expect(LINE_BYTES, self.client, "write", "#log", LINE_BYTES, len(self.log))
        self.log += pattern(LINE_BYTES, len(self.log))

    def work_alone(self) -> None:
        self.expect(None, self.writer, "mkdir", "/")
        for path, size in ("/lock", 0), ("/log", LOG_BYTES):
            self.expect(None, self.writer, "zeros", path, size)
        self.expect(None, self.taker, "open", "#lock", "/lock", "RDONLY" if self.taker_reads else "RDWR")
        self.expect(None, self.client, "open", "#lock", "/lock", "RDWR")
        self.expect(None, self.client, "open", "#log", "/log", "WRONLY|APPEND")
        for _ in range(4):
            self.append()
        pids = [self.node.mount.process.pid] * (self.fate != "replaced mount") + [self.node.agent.pid] * self.is_silent
        self.expect(None, self.client, "lock_often", "#lock", self.way, True, self.holds, pids)
        if self.fate == "dead node":
            self.node.kill()
        elif self.fate == "replaced mount":
            subprocess.run(["dfuse", "--replace", self.node.mount.path], env=os.environ | self.node.environment, check=True,
                           stdout=subprocess.DEVNULL)

    def take_over(self) -> None:
        """Only the silence of its node takes a lock from a program."""
        if self.holds and self.is_silent:
            self.expect(None, self.taker, "lock_often", "#lock", self.way, True, True, [])
        else:
            self.expect("EAGAIN" if self.holds else None, self.taker, "lock_try", "#lock", self.way, not self.taker_reads)
        self.expect(None, self.taker, "close", "#lock")
        self.expect(None, self.writer, "open", "#log", "/log", "WRONLY")
        off = os.stat(f"{self.writer.mount.path}{self.top}/log").st_blksize + LOG_BYTES
        self.expect(LINE_BYTES, self.writer, "pwrite", "#log", off, LINE_BYTES, 0)
        self.log = self.log.ljust(off, b"\0") + pattern(LINE_BYTES, 0)

    def come_back(self) -> None:
        if self.fate != "dead node":
            send([self.node.agent.pid, self.node.mount.process.pid], signal.SIGCONT)
        if self.fate == "stopped node" and self.holds:
            self.expect("EIO", self.client, "write", "#log", LINE_BYTES, 0)
        elif self.fate != "dead node":
            self.append()
            self.expect(None, self.client, "lock_often", "#lock", self.way, True, False, [])
            self.expect([], self.client, "close_all")
        self.expect(None, self.writer, "open", "#all", "/log", "RDONLY")
        self.expect(self.log, self.writer, "raw", "#all")

    def play(self) -> None:
        try:
            self.work_alone()
            self.take_over()
            self.come_back()
        finally:
            send([self.node.agent.pid, self.node.mount.process.pid] * (self.node.agent.returncode is None), signal.SIGCONT)
            for client in {self.client, self.writer, self.taker}:
                client.kill()


def absent_keepers(site: Any, histories: Any, chance: random.Random) -> Iterator[None]:
    """Each fate happens with and without a holder. A mount with `all` could lose changes, which other faults cover."""
    top = f"/keepers{chance.randrange(1 << 32)}"
    os.mkdir(site.mounts[0].path + top)
    cases = [(fate, holds) for fate in FATES for holds in (False, True)]
    nodes: list[Node] = []
    try:
        nodes += (Node(site, chance.choice(MODES[:2]), f"keeper{n}") for n in range(len(cases)))
        each([Keeper(site, nodes[n], f"{top}/{n}", *case, chance) for n, case in enumerate(cases)], Keeper.play)
    finally:
        for node in nodes:
            node.stop()
    shutil.rmtree(site.mounts[0].path + top)
    yield

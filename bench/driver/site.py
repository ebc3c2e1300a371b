"""A cluster with a pool and mounts, and the counters of the work that it does."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, TypeVar

from .cluster import CLIENT, Cluster
from .procs import call, children_of, cpu_of, own_child
from .system import unmount, wait_mounted

POOL, TELEMETRY_PORT = "bench", 9191
HEADER_BYTES = 66  # of Ethernet, IP, and TCP with timestamps
METRICS = {"daos_device_flushes_total": "flushes", "daos_device_written_bytes_total": "disk"}
SCRAPE = f"""import socket, sys
for host in sys.argv[1:]:
    with socket.create_connection((host, {TELEMETRY_PORT}), 30) as s:
        s.sendall(b"GET /metrics HTTP/1.0\\r\\n\\r\\n")
        sys.stdout.buffer.write(s.makefile("rb").read())
"""

Counts = dict[str, float]
SomeSite = TypeVar("SomeSite", bound="Site")


class Site(Cluster):
    SERVER_KEYS = f"telemetry_port: {TELEMETRY_PORT}\ntelemetry_iface: eth0\n"

    def __init__(self, prefix: str, directory: str, server_nr: int) -> None:
        super().__init__(prefix, directory, server_nr)
        self.lib = os.path.join(prefix, "lib64")
        self.env["LD_LIBRARY_PATH"] = self.lib
        del self.env["DAOS_DEFAULT_RD_FAC"]  # its pool has the default redundancy
        self.server_pids: list[int] = []
        self.dfuse_pids: list[int] = []
        self.dfuse_env = self.env

    @classmethod
    @contextlib.contextmanager
    def running(cls: type[SomeSite], prefix: str, parent: str, server_nr: int, *pool_options: str, **more: Any) -> Iterator[SomeSite]:
        site = cls(prefix, tempfile.mkdtemp(prefix="daos-bench.", dir=parent), server_nr, **more)
        try:
            site.start()
            site.dmg("pool", "create", *pool_options, POOL)
            servers = [proc.pid for node, proc in site.procs.items() if node != CLIENT]
            site.server_pids = servers + [engine for pid in servers for engine in children_of(pid)]
            yield site
        finally:
            site.stop()
            shutil.rmtree(site.dir)

    def is_healthy(self) -> bool:
        """Every release can say whether all ranks have joined."""
        return [member["state"] for member in self.dmg("system", "query")["members"]] == ["joined"] * self.server_nr

    @contextlib.contextmanager
    def mounted(self, cont: str, *options: str) -> Iterator[str]:
        where = tempfile.mkdtemp(prefix="m.", dir=self.dir)
        with open(where + ".log", "w") as log:
            argv = [os.path.join(self.bin, "dfuse"), "--foreground", "-m", where, "--pool", POOL, "--container", cont, *options]
            proc = subprocess.Popen(self.inside(CLIENT) + argv, stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=self.dfuse_env,
                                    preexec_fn=own_child)
        wait_mounted(where, proc, log.name)
        self.dfuse_pids.append(proc.pid)
        try:
            yield where
        finally:
            self.dfuse_pids.remove(proc.pid)
            unmount(where, proc)

    def count_fuse(self, library: str) -> None:
        """Later mounts preload count_fuse.c."""
        with open(self.path("fuse"), "wb") as f:
            f.write(bytes(8))
        self.dfuse_env = dict(self.env, LD_PRELOAD=library, BENCH_FUSE=f.name)

    def fuse_requests(self) -> int:
        with open(self.path("fuse"), "rb") as f:
            return int.from_bytes(f.read(8), sys.byteorder)

    def node_pids(self) -> list[int]:
        return [self.procs[CLIENT].pid, *self.dfuse_pids]

    def metrics(self, *ranks: int) -> str:
        return str(call([*self.inside(CLIENT), sys.executable, "-S", "-c", SCRAPE, *map(self.address, ranks or range(self.server_nr))]))

    def scraped(self, *ranks: int) -> Counts:
        """What the engines count. "op NAME" is one kind of request to the targets; an older release may lack some counters."""
        counts: Counts = {}
        text = self.metrics(*ranks)
        for name, labels, value in re.findall(r"^(daos_(?:device|engine)_\w+_total)\{(.*)\} (\S+)$", text, re.MULTILINE):
            op = re.search(r'op="((?:obj|dtx|tx)_\w+)"', labels)
            for key in ("requests", f"op {op[1]}") if op else [METRICS[name]] if name in METRICS else ():
                counts[key] = counts.get(key, 0) + float(value)
        return {**counts, "seconds": time.monotonic()}

    def observed(self, client_pids: list[int]) -> Counts:
        """What the kernel counts. "up" and "down" are the bytes from and to the client's node, without the packets' headers."""
        ports = json.loads(call(["ip", "-n", self.namespace("switch"), "-s", "-j", "link", "show", "master", "bridge0"]))
        client = next(port["stats64"] for port in ports if port["ifname"] == CLIENT)
        up, down = (client[way]["bytes"] - HEADER_BYTES * client[way]["packets"] for way in ("rx", "tx"))
        return {"up": up, "down": down,
                "wire": sum(port["stats64"]["rx"]["bytes"] for port in ports), "servers": sum(map(cpu_of, self.server_pids)),
                "client": sum(map(cpu_of, self.node_pids() + client_pids)), "seconds": time.monotonic()}

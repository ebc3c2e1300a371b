"""A cluster whose pool has the default redundancy, and the counters of the work that it does."""
import json
import re
import sys
import time
from typing import Any

from .cluster import TELEMETRY_PORT, Cluster
from .procs import call, cpu_of
from .system import CLIENT

POOL = Cluster.POOL
HEADER_BYTES = 66  # of Ethernet, IP, and TCP with timestamps
METRICS = {"daos_device_flushes_total": "flushes", "daos_device_written_bytes_total": "disk"}
SCRAPE = f"""import socket, sys
for host in sys.argv[1:]:
    with socket.create_connection((host, {TELEMETRY_PORT}), 30) as s:
        s.sendall(b"GET /metrics HTTP/1.0\\r\\n\\r\\n")
        sys.stdout.buffer.write(s.makefile("rb").read())
"""

Counts = dict[str, float]


class Site(Cluster):
    def __init__(self, prefix: str, directory: str, ranks: int, **options: Any) -> None:
        super().__init__(prefix, directory, ranks, redundant=True, **options)

    @property
    def server_pids(self) -> list[int]:
        return [*(self.procs[node].pid for node in self.servers), *self.engines]

    def node_pids(self) -> list[int]:
        return [proc.pid for proc in (self.procs[CLIENT], *self.mounts.values())]

    def metrics(self, *ranks: int) -> str:
        return str(call([*self.inside(CLIENT), sys.executable, "-S", "-c", SCRAPE, *map(self.address, ranks or range(self.ranks))]))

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

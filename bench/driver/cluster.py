"""Servers and one client node in network namespaces, joined by a bridge that can lose frames."""
import contextlib
import itertools
import os
import signal
from typing import Any

from .procs import call, children_of
from .system import CLIENT, System, end_process

PORT, FABRIC_PORT, TELEMETRY_PORT = 10001, 10100, 9191
FAULTS = "add table bridge faults; add chain bridge faults lose { type filter hook forward priority 0; }; "


class Cluster(System):
    """The server of rank N is the node sN, at 10.77.1.N+1. Its tiers have the default sizes unless the options name others."""

    INTERFACE = "eth0"
    numbers = itertools.count()

    def __init__(self, prefix: str, directory: str, ranks: int, **options: Any) -> None:
        super().__init__(prefix, directory, ranks, **{"scm_gib": 0, "bdev_gib": 0, **options})
        self.servers = {f"s{rank}": range(rank, rank + 1) for rank in range(ranks)}
        self.port, self.telemetry_port = PORT, TELEMETRY_PORT
        self.namespaces: list[str] = []
        self.number = next(self.numbers)

    def server_keys(self, node: str) -> str:
        return f"fault_path: /{node}\ntelemetry_iface: {self.INTERFACE}\n"

    def engine_keys(self, rank: int) -> str:
        return f"  rank: {rank}\n"

    # -- the network

    def namespace(self, node: str) -> str:
        return f"daos-bench-{os.getpid()}-{self.number}-{node}"

    def fabric_port(self, rank: int) -> int:
        return FABRIC_PORT

    def address(self, rank: int) -> str:
        return f"10.77.1.{rank + 1}"

    def inside(self, node: str) -> list[str]:
        """Unlike "ip netns exec", nsenter keeps the mounts shared, so a dfuse mount is visible outside."""
        return ["nsenter", f"--net=/run/netns/{self.namespace(node)}"]

    def add_namespace(self, node: str) -> list[str]:
        call(["ip", "netns", "add", self.namespace(node)])
        self.namespaces.append(self.namespace(node))
        return ["ip", "-n", self.namespace(node)]

    def plug(self, node: str, mac: str) -> None:
        """The node gets eth0, whose other end is a port of the bridge."""
        call(["ip", "-n", self.namespace("switch"), "link", "add", node, "up", "master", "bridge0", "type", "veth", "peer", "name", "eth0",
              "address", mac, "netns", self.namespace(node)])

    def wire(self) -> None:
        switch = self.add_namespace("switch")
        call(switch + ["link", "add", "bridge0", "up", "type", "bridge"])
        nodes = [*self.servers, CLIENT]
        macs = [f"02:00:00:00:00:{idx:02x}" for idx in range(len(nodes))]
        for idx, node in enumerate(nodes):
            ip = self.add_namespace(node)
            self.plug(node, macs[idx])
            # All namespaces share one table of 1,024 neighbours, in which permanent entries do not count.
            with open(self.path("ip.batch"), "w") as f:
                f.write(f"address add {self.address(idx)}/24 dev eth0\nlink set lo up\nlink set eth0 up\n")
                f.writelines(f"neighbour add {self.address(k)} lladdr {mac} dev eth0\n" for k, mac in enumerate(macs) if k != idx)
            call(ip + ["-batch", f.name])

    def nft(self, command: str) -> None:
        call(self.inside("switch") + ["nft", command])

    def lose(self, *matches: str) -> None:
        self.nft(FAULTS + "; ".join(f"add rule bridge faults lose {match} drop" for match in matches))

    def heal(self) -> None:
        self.nft(FAULTS + "flush chain bridge faults lose")

    # -- the processes

    def is_healthy(self) -> bool:
        system = self.dmg("system", "query")
        return bool(system["healthy"]) and len(system["members"]) == self.ranks and all(
            finding["kind"] == "io_threads" for finding in system["findings"])

    def leader(self) -> int:
        return int(self.dmg("system", "leader-query")["current_leader"].split(":")[0].split(".")[-1]) - 1

    def signal_engine(self, rank: int, sig: signal.Signals) -> None:
        for pid in children_of(self.procs[f"s{rank}"].pid):
            os.kill(pid, sig)

    def signal_machine(self, rank: int, sig: signal.Signals) -> None:
        """The server and its engine, which share a process group."""
        os.killpg(self.procs[f"s{rank}"].pid, sig)

    def end_processes(self) -> None:
        for proc in self.procs.values():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(proc.pid, signal.SIGKILL)
            end_process(proc, 10)

    def stop(self) -> None:
        super().stop()
        while self.namespaces:
            call(["ip", "netns", "delete", self.namespaces.pop()])

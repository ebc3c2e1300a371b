"""Servers and one client node in network namespaces, joined by a bridge that can lose frames."""
import contextlib
import itertools
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any

from .procs import Failed, call, children_of, own_child
from .system import end_process

PORT, FABRIC_PORT = 10001, 10100
CLIENT = "client"
WAIT_S = 120
FAULTS = "add table bridge faults; add chain bridge faults lose { type filter hook forward priority 0; }; "


def wait_for(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + WAIT_S
    while True:
        with contextlib.suppress(Failed):
            if holds():
                return
        if time.monotonic() > end:
            raise Failed(f"{what}: not within {WAIT_S} s")
        time.sleep(0.2)


class Cluster:
    """The server of rank N is the node sN, at 10.77.1.N+1."""

    SERVER_KEYS = ""
    ENCRYPTS = False  # the limits are those of bare sockets, and some counts go by the sizes of packets
    numbers = itertools.count()

    def __init__(self, prefix: str, directory: str, server_nr: int) -> None:
        self.bin, self.dir, self.server_nr = os.path.join(prefix, "bin"), directory, server_nr
        self.env = dict(os.environ, DAOS_AGENT_DRPC_DIR=self.path("agent"), DAOS_DEFAULT_RD_FAC="0")
        self.procs: dict[str, subprocess.Popen[bytes]] = {}
        self.namespaces: list[str] = []
        self.number = next(self.numbers)
        self.mounts: list[str] = []
        os.makedirs(self.path("agent"))

    def path(self, *parts: str) -> str:
        return os.path.join(self.dir, *parts)

    def namespace(self, node: str) -> str:
        return f"daos-bench-{os.getpid()}-{self.number}-{node}"

    @staticmethod
    def address(rank: int) -> str:
        return f"10.77.1.{rank + 1}"

    def inside(self, node: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{self.namespace(node)}"]

    def call(self, program: str, *args: str) -> str:
        return str(call(self.inside(CLIENT) + [os.path.join(self.bin, program), *args], WAIT_S, env=self.env))

    def dmg(self, *args: str) -> Any:
        return json.loads(self.call("dmg", "-o", self.path("control.yml"), "-j", *args))["response"]

    # -- the network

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
        nodes = [f"s{rank}" for rank in range(self.server_nr)] + [CLIENT]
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

    # -- the storage

    def storage(self, rank: int) -> str:
        return (f"  - class: file\n    scm_mount: {self.path(f's{rank}', 'scm')}\n"
                f"  - class: file\n    bdev_list: [{self.path(f's{rank}', 'nvme')}]\n")

    def mount_tiers(self) -> None:
        """Before the start: each tier gets a file system of its own, which can be frozen."""
        for path in (self.path(f"s{rank}", tier) for rank in range(self.server_nr) for tier in ("scm", "nvme")):
            os.makedirs(path)
            call(["mkfs.ext4", "-q", path + ".image", "1G"])
            call(["mount", "-o", "loop", path + ".image", path])
            self.mounts.append(path)

    def freeze(self, rank: int, tier: str, frozen: bool) -> None:
        path = self.path(f"s{rank}", tier)
        assert path in self.mounts
        call(["fsfreeze", "-f" if frozen else "-u", path])

    # -- the processes

    def configure(self, name: str, role: str, text: str) -> None:
        certs = self.path("certs")
        with open(self.path(name + ".yml"), "w") as f:
            f.write(f"port: {PORT}\ntransport_config:\n  ca_cert: {certs}/daosCA.crt\n  cert: {certs}/{role}.crt\n"
                    f"  key: {certs}/{role}.key\n{text}")

    def spawn(self, node: str, program: str, *args: str) -> None:
        with open(self.path(node + ".log"), "a") as log:
            self.procs[node] = subprocess.Popen(self.inside(node) + [os.path.join(self.bin, program), *args], stdout=log,
                                                stderr=log, stdin=subprocess.DEVNULL, env=self.env, preexec_fn=own_child)

    def start_server(self, rank: int) -> None:
        self.spawn(f"s{rank}", "daos_server", "start", "--auto-format", "-o", self.path(f"s{rank}.yml"))

    def start(self) -> None:
        hosts = ", ".join(map(self.address, range(self.server_nr)))
        first = ", ".join(hosts.split(", ")[:3])
        self.wire()
        self.call("daos_server", "generate-certs", "--dir", self.path("certs"))
        self.configure("control", "admin", f"hostlist: [{hosts}]\n")
        self.configure("agent", "agent", f"access_points: [{first}]\nruntime_dir: {self.path('agent')}\n")
        for rank in range(self.server_nr):
            self.configure(f"s{rank}", "server", (
                f"  encrypt_fabric: {json.dumps(self.ENCRYPTS)}\n"
                f"{self.SERVER_KEYS}mgmt_svc_replicas: [{first}]\ncontrol_iface: eth0\nfault_path: /s{rank}\nengines:\n"
                f"- targets: 1\n  rank: {rank}\n  fabric_iface: eth0\n  fabric_iface_port: {FABRIC_PORT}\n  storage:\n"
                + self.storage(rank)))
            self.start_server(rank)
        self.spawn(CLIENT, "daos_agent", "-o", self.path("agent.yml"))
        wait_for("the start of the system", self.is_healthy)

    def is_healthy(self) -> bool:
        system = self.dmg("system", "query")
        return bool(system["healthy"]) and len(system["members"]) == self.server_nr and all(
            finding["kind"] == "io_threads" for finding in system["findings"])

    def leader(self) -> int:
        return int(self.dmg("system", "leader-query")["current_leader"].split(":")[0].split(".")[-1]) - 1

    def signal_engine(self, rank: int, sig: signal.Signals) -> None:
        for pid in children_of(self.procs[f"s{rank}"].pid):
            os.kill(pid, sig)

    def signal_machine(self, rank: int, sig: signal.Signals) -> None:
        """The server and its engine, which share a process group."""
        os.killpg(self.procs[f"s{rank}"].pid, sig)

    def stop(self) -> None:
        for proc in self.procs.values():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(proc.pid, signal.SIGKILL)
            end_process(proc, 10)
        for name in self.namespaces:
            call(["ip", "netns", "delete", name])
        for path in self.mounts:
            call(["umount", "-l", path])
        self.procs, self.namespaces, self.mounts = {}, [], []

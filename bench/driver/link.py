"""The network between the clients and the servers of a system: loopback, or a veth pair between two network namespaces."""
import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass, field

from .procs import call


@dataclass(frozen=True)
class Link:
    interface: str
    server_host: str
    server: list[str]  # a command that starts with these words runs on the servers' side
    client: list[str]
    server_namespace: str = ""  # its file
    used_ports: set[int] = field(default_factory=set)


LOOPBACK = Link("lo", "localhost", [], [])


@contextlib.contextmanager
def namespaces() -> Iterator[Link]:
    server, client = names = [f"daos-bench-{os.getpid()}-{side}" for side in ("server", "client")]
    with contextlib.ExitStack() as stack:
        for name in names:
            call(["ip", "netns", "add", name])
            stack.callback(call, ["ip", "netns", "delete", name])
        call(["ip", "link", "add", "fabric", "netns", server, "type", "veth", "peer", "name", "fabric", "netns", client])
        for number, name in enumerate(names, 1):
            call(["ip", "-n", name, "address", "add", f"10.77.0.{number}/24", "dev", "fabric"])
            for interface in "lo", "fabric":
                call(["ip", "-n", name, "link", "set", interface, "up"])
        # Unlike "ip netns exec", nsenter keeps the mounts shared, so a dfuse mount is visible outside.
        yield Link("fabric", "10.77.0.1", ["nsenter", f"--net=/run/netns/{server}"], ["nsenter", f"--net=/run/netns/{client}"],
                   f"/run/netns/{server}")

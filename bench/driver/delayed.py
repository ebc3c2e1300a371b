"""A site whose client node has a slow link, which makes the serial round trips of a call visible."""
import subprocess
import time
from collections.abc import Callable

from .procs import Failed, call, own_child
from .site import Site
from .system import CLIENT

TRIP_S = 0.04
MTU = "65000"
# TCP must not add round trips of its own while its windows grow.
WINDOWS = ("net.ipv4.tcp_slow_start_after_idle=0", "net.ipv4.tcp_congestion_control=reno", "net.ipv4.tcp_no_metrics_save=1",
           "net.ipv4.tcp_rmem=4096 16777216 16777216", "net.ipv4.tcp_wmem=4096 16777216 16777216")


class DelayedSite(Site):
    """The links between the servers are not delayed. `relay` is the program of delay_link.c."""

    def __init__(self, prefix: str, directory: str, ranks: int, relay: str) -> None:
        super().__init__(prefix, directory, ranks)
        self.program = relay
        self.relay: subprocess.Popen[str] | None = None

    def plug(self, node: str, mac: str) -> None:
        link_set = ["ip", "-n", self.namespace("switch"), "link", "set"]
        if node == CLIENT:
            self.relay = subprocess.Popen([*self.inside("switch"), self.program, CLIENT, "eth0"], stdin=subprocess.PIPE,
                                          stdout=subprocess.PIPE, text=True, preexec_fn=own_child)
            self.delay(0)
            call([*link_set, "eth0", "address", mac, "netns", self.namespace(node)])
        else:
            super().plug(node, mac)
        call([*link_set, node, "mtu", MTU, "up", "master", "bridge0"])

    def wire(self) -> None:
        super().wire()
        for node in CLIENT, *self.servers:
            ip = ["ip", "-n", self.namespace(node)]
            call([*ip, "link", "set", "eth0", "mtu", MTU])
            call([*ip, "route", "replace", "10.77.1.0/24", "dev", "eth0", "initcwnd", "100", "initrwnd", "100"])
            call([*self.inside(node), "sysctl", "-w", *WINDOWS])

    def delay(self, trip_s: float) -> None:
        assert self.relay and self.relay.stdout
        print(round(trip_s / 2 * 1e6), file=self.relay.stdin, flush=True)
        if not self.relay.stdout.readline():
            raise Failed("delay_link has ended; it needs /dev/net/tun")

    def round_trips(self, prepare: Callable[[str, int], Callable[[], None]], nr: int) -> float:
        """For each of nr operations, without those of opening and closing a stream, and without the time that is not the link's.

        prepare(name, n) returns a function that does n operations, one after the other, in a directory of that name.
        """
        def seconds(trip_s: float, op_nr: int) -> float:
            work = prepare(f"trips.{trip_s}.{op_nr}", op_nr)
            self.delay(trip_s)
            begin = time.monotonic()
            work()
            spent = time.monotonic() - begin
            self.delay(0)
            return spent

        fast, slow = (seconds(trip_s, 2 + nr) - seconds(trip_s, 2) for trip_s in (0, TRIP_S))
        return max(0, round((slow - fast) / TRIP_S / nr, 1))

    def end_processes(self) -> None:
        if self.relay:
            self.relay.communicate()
        super().end_processes()

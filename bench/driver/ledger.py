"""Counts the bytes, requests and space that some work costs a site, until its background work has ended."""
import collections
import json
import re
import time
from collections.abc import Callable

from .cluster import FABRIC_PORT, PORT, TELEMETRY_PORT
from .procs import Failed, call, cpu_of
from .site import Site

HEADER_BYTES = 52  # of IP, and TCP with timestamps
PROBE_BYTES = HEADER_BYTES + (12 << 10)  # server/engine/reach.c; each scrape makes the engines probe their links
POLL_S, IDLE_S, REST_MAX_S = 2, 12, 300
QUIET_S = 7  # a target writes its last checkpoint 5 s after a change
NOISE_BYTES = 128 << 10  # that a target at rest may move between two polls, for its stamps and checks
DRIVES = {"written_bytes": "written", "read_bytes": "read", "writes": "drive writes", "reads": "drive reads", "flushes": "flushes"}
BACKLOGS = "parity_bytes", "removals", "destroying", "aggregation_seconds"
DATA_OPS = "obj_", "dtx_", "tx_", "ec_", "catch", "move_"
STEADY = "network", "servers", *DRIVES.values()  # an idle system adds to these


class Ledger:
    """The servers must have one target each."""

    def __init__(self, site: Site) -> None:
        self.site, self.ranks = site, list(range(site.ranks))
        self.idle: dict[str, float] = {}  # from one scrape to the next
        self.scrape_nr = 0
        # A target may connect to a client, so the other traffic is the one with known ports.
        others = f"{{ {PORT}, {FABRIC_PORT}, {TELEMETRY_PORT} }}"
        rules = (f"tcp dport {others} accept", f"tcp sport {others} accept", f"ip length {PROBE_BYTES}-{PROBE_BYTES + 256} accept",
                 "ip protocol tcp counter")
        site.nft("add table bridge costs; add chain bridge costs count { type filter hook forward priority 0; }; "
                 + "; ".join(f"add rule bridge costs count {rule}" for rule in rules))

    def network_bytes(self) -> int:
        """To and from the targets, without probes."""
        rules = json.loads(call([*self.site.inside("switch"), "nft", "-j", "list", "table", "bridge", "costs"]))["nftables"]
        counters = [step["counter"] for rule in rules if "rule" in rule for step in rule["rule"]["expr"] if "counter" in step]
        return sum(counter["bytes"] - HEADER_BYTES * counter["packets"] for counter in counters)

    def totals(self) -> dict[str, float]:
        totals: dict[str, float] = collections.defaultdict(float)
        for name, labels, text in re.findall(r"^daos_(\w+)\{(.*)\} (\S+)$", self.site.metrics(*self.ranks), re.MULTILINE):
            label, value = dict(re.findall(r'(\w+)="([^"]*)"', labels)), float(text)
            family, _, kind = name.removesuffix("_total").partition("_")
            if family == "device" and kind in DRIVES:
                totals[DRIVES[kind]] += value
            elif family == "backlog" and kind in BACKLOGS:
                totals["backlog"] += value
            elif name == "engine_requests_total" and label["op"].startswith(DATA_OPS):
                totals["requests"] += value
                totals[f"op {label['op']}"] += value
            elif name in ("target_size_bytes", "target_free_bytes"):
                for key in "space", f"space {label['rank']}", f"space {label['tier']}":
                    totals[key] += value if kind == "size_bytes" else -value
        self.scrape_nr += 1
        totals.update(network=self.network_bytes(), servers=sum(map(cpu_of, self.site.server_pids)), seconds=time.monotonic(),
                      scrapes=self.scrape_nr)
        return totals

    def rest(self, quiet_s: float = QUIET_S) -> dict[str, float]:
        """Returns the totals once no target has had a backlog, or used its drives, for so long."""
        last = calm = self.totals()
        deadline = last["seconds"] + REST_MAX_S
        while last["seconds"] < calm["seconds"] + quiet_s:
            if last["seconds"] > deadline:
                raise Failed(f"the pool has not come to rest within {REST_MAX_S} s")
            time.sleep(POLL_S)
            before, last = last, self.totals()
            if last["backlog"] > 0 or sum(last[key] - before[key] for key in ("written", "read")) > NOISE_BYTES * len(self.ranks):
                calm = last
        return last

    def calibrate(self) -> None:
        """Measures what the idle system spends on heartbeats and on the checks that a scrape starts. That is subtracted from then on."""
        before, after = self.rest(), self.rest(IDLE_S)
        self.idle = {key: (after[key] - before[key]) / (after["scrapes"] - before["scrapes"]) for key in STEADY}

    def forget(self, rank: int) -> None:
        """Leaves out a rank that has stopped."""
        self.ranks.remove(rank)
        self.calibrate()

    def costs(self, work: Callable[[], object], quiet_s: float) -> dict[str, float]:
        before = self.totals()
        work()
        after = self.rest(quiet_s)
        scrape_nr = after["scrapes"] - before["scrapes"]
        return collections.defaultdict(float, {key: after[key] - before[key] - self.idle.get(key, 0) * scrape_nr for key in after})

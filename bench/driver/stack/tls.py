"""The CPU time and the bytes of a default container with an encrypted fabric, beside those with a plain one."""
import contextlib
import statistics
import time
from typing import Any

from ..client import Client
from ..io500 import GRACE_S
from ..procs import MIB
from ..site import POOL, Counts, Site
from ..system import CLIENT
from ..table import Limit

GROUP = "stack"
SERVER_NR, LARGE_NR, SMALL_NR, SMALL_BYTES = 3, 128, 500, 3901
# The verb of job_io.c, its number of calls and their size, and the goal for the CPU time.
PHASES = {"1 MiB write": ("write", LARGE_NR, MIB, 1.4), "1 MiB read": ("read", LARGE_NR, MIB, 1.6),
          "small files": ("create", SMALL_NR, SMALL_BYTES, 1.1)}
TLS_BYTES = 1.03  # a record adds 22 bytes, and a request of a small file fills only a part of one


def turn(site: Site, client: Client, directory: str) -> dict[str, Counts]:
    """Runs each phase once in a new directory, and returns the costs of one call."""
    costs = {}
    client.begin("enter", directory)
    client.result()
    for name, (verb, call_nr, call_bytes, _) in PHASES.items():
        before = site.observed([client.proc.pid])
        client.begin(verb, f"{call_nr} {call_bytes}")
        client.result()
        costs[name] = {key: (count - before[key]) / call_nr for key, count in site.observed([client.proc.pid]).items()}
        costs[name]["cpu"] = costs[name]["servers"] + costs[name]["client"]
    client.begin("unlink", f"{SMALL_NR} 0")
    client.result()
    return costs


def report(bench: Any, turns: list[list[dict[str, Counts]]]) -> None:
    for name, (_, _, _, goal) in PHASES.items():
        for key, what, unit, scale, factor in ("cpu", "CPU", "us", 1e6, goal), ("wire", "network", "B", 1, TLS_BYTES):
            plain = statistics.median(plain[name][key] for plain, _ in turns) * scale
            ratio = statistics.median(encrypted[name][key] / plain[name][key] for plain, encrypted in turns)
            bench.table.add(GROUP, f"{name}: {what}", ratio * plain, unit, Limit("plain", plain, True), None, factor * plain)


def run(bench: Any) -> None:
    sizes = "--scm-size=128MiB", f"--nvme-size={(bench.args.repeat + 3) * LARGE_NR}MiB"
    with contextlib.ExitStack() as stack:
        pairs = []
        for encrypts in False, True:
            site = stack.enter_context(Site.running(bench.args.prefix, bench.scratch, SERVER_NR, sizes, encrypt_fabric=encrypts))
            client = Client([*site.inside(CLIENT), bench.tool("job_dfs"), "0", "1", POOL, site.CONT], site.env)
            stack.callback(client.end)
            pairs.append((site, client))
        time.sleep(GRACE_S)
        # The first turn makes the connections and touches the memory.
        report(bench, [[turn(*pair, f"d{idx}") for pair in pairs] for idx in range(1 + bench.args.repeat)][1:])
        for site, client in pairs:
            bench.profiled("encrypted" if site.encrypt_fabric else "plain", [*site.server_pids, client.proc.pid],
                           lambda site=site, client=client: turn(site, client, "profile"))

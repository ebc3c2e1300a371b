"""How long a system and its clients take to start, and what an idle system uses."""
import json
import statistics
import time
from typing import Any

from ..procs import MIB, Meter, call, rss_bytes, wait_quiet
from ..system import System
from ..table import Limit, Sample

GROUP = "stack"
CLIENT_STEPS = {"init": "daos_init", "connect": "daos_pool_connect", "open": "daos_cont_open", "mount": "dfs_mount"}


def at_most(bench: Any, name: str, value: float, unit: str, goal: float, sample: Sample | None = None) -> None:
    bench.table.add(GROUP, name, value, unit, Limit("the goal", goal, True), sample, goal)


def library_ms(prefix: str) -> float:
    """What libpil4dfs.so adds to the start of a program that uses no container."""
    def seconds(env: dict[str, str]) -> float:
        begin = time.monotonic()
        call(["/bin/true"], env=env)
        return time.monotonic() - begin

    return 1000 * statistics.median(seconds({"LD_PRELOAD": f"{prefix}/lib64/libpil4dfs.so"}) - seconds({}) for _ in range(200))


def run_start(bench: Any) -> None:
    first_s, again_s, clients = [], [], []
    for _ in range(bench.args.repeat):
        wait_quiet(bench.args.quiet)
        begin = time.monotonic()
        with System.running(bench.args.prefix, bench.scratch) as system:
            system.mount("m")
            first_s.append(time.monotonic() - begin)
            lines = call([bench.tool("dfs_start"), system.POOL, system.CONT, "7"], env=system.env).splitlines()
            clients.append(sorted(map(json.loads, lines), key=lambda client: client["total_ms"])[len(lines) // 2])
            system.stop()
            begin = time.monotonic()
            system.start()
            system.mount("m")
            again_s.append(time.monotonic() - begin)
    total_ms = statistics.median(client["total_ms"] for client in clients)
    at_most(bench, "nothing to mounted", statistics.median(first_s), "s", 3)
    at_most(bench, "stopped system to mounted", statistics.median(again_s), "s", 5)
    at_most(bench, "daos_init to mounted DFS", total_ms, "ms", 10)
    for step, function in CLIENT_STEPS.items():
        bench.table.add(GROUP, f"  of which {function}", statistics.median(client[f"{step}_ms"] for client in clients), "ms",
                        Limit("the whole", total_ms, True))
    at_most(bench, "loading libpil4dfs.so", max(library_ms(bench.args.prefix), 0.001), "ms", 1)


def run_idle(bench: Any) -> None:
    with System.running(bench.args.prefix, bench.scratch) as system, system.mounted():
        time.sleep(2)
        meter = Meter(system.pids())
        time.sleep(max(bench.args.time, 1) * 5)
        meter.stop()
        at_most(bench, "CPU of all processes, % of one core", meter.own / meter.wall * 100, "%", 0.2, Sample(0, None, meter.others()))
        at_most(bench, "resident memory of the largest engine", max(map(rss_bytes, system.engines)) / MIB, "MiB", 32)
        rest_mib = sum(rss_bytes(pid) for pid in system.pids() if pid not in system.engines) / MIB
        bench.table.add(GROUP, "resident memory of server, agent and dfuse", rest_mib, "MiB", Limit("the goal for one engine", 32, True))

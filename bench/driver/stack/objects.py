"""Updates and fetches of 64 B through libdaos, beside the round trips and log writes that they need."""
from typing import Any

from ..table import Limit, Sample, median


def run(bench: Any) -> None:
    system = bench.system()

    def once() -> dict[str, Sample]:
        return dict(bench.phases([bench.tool("obj_io"), system.POOL, system.CONT], system.pids(), system.env))

    runs = [once() for _ in range(bench.args.repeat)]
    for depth, append in (1, "disk-append-4k"), (16, "disk-append-64k"):
        update_s = 1 / bench.rate("tcp-64-1") + 1 / bench.rate(append)
        limits = {"update": Limit(f"{depth} x (TCP round trip + log append)", depth / update_s),
                  "fetch": Limit(f"TCP: 64 B round trip, depth {depth}", bench.rate(f"tcp-64-{depth}"))}
        for kind, limit in limits.items():
            sample = median([run[f"{kind}-{depth}"] for run in runs])
            bench.table.add("stack", f"libdaos 64 B {kind}, depth {depth}", sample.rate, "op/s", limit, sample)
    bench.profiled("libdaos 64 B", system.pids(), once)

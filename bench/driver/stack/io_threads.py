"""An engine with I/O threads beside one with io_uring, both on the disk."""
from typing import Any

from ..procs import Failed
from ..versus import Versus, small_system

GOALS = {"reads-4096": 0.7, "append-1048576": 0.7}


def run(bench: Any) -> None:
    with small_system(bench, bench.scratch, io_uring=False) as threads, small_system(bench, bench.scratch) as uring:
        findings = uring.dmg("system", "query")["findings"]
        if any(finding["kind"] == "io_threads" for finding in findings):
            raise Failed("this machine has no io_uring to compare with")
        Versus(bench, "stack", "io_uring").libdfs("I/O threads", (threads, uring), lambda row: GOALS.get(row.phase), ("1 MiB", "4 KiB"))

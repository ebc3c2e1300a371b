"""How long calls pause while dfuse is replaced, with few and with many open files."""
import os
import resource
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ..system import System
from ..table import Limit

GROUP, FILE_NRS, GOAL_S, ROUND_NR = "failover", (100, 10000), 1.0, 3


class Takeover:
    def __init__(self, bench: Any) -> None:
        self.bench = bench
        self.system: System = bench.system()

    def pause(self, mount: str, fd: int) -> float:
        longest = 0.0
        with ThreadPoolExecutor(1) as pool:
            replaced = pool.submit(self.system.call, ["dfuse", "--replace", mount])
            while not replaced.done():
                began = time.monotonic()
                os.pwrite(fd, b"data", 0)
                longest = max(longest, time.monotonic() - began)
                time.sleep(0.001)
            replaced.result()
        return longest

    def measure(self) -> None:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.system.call(["daos", "container", "create", "--type=POSIX", self.system.POOL, GROUP])
        mount = self.system.mount(GROUP, cont=GROUP)
        fds: list[int] = []
        try:
            for nr in FILE_NRS:
                while len(fds) < nr:
                    fds.append(os.open(f"{mount}/{len(fds)}", os.O_CREAT | os.O_RDWR))
                pause = statistics.median(self.pause(mount, fds[0]) for _ in range(ROUND_NR))
                self.bench.table.add(GROUP, f"pause, {nr} open files", pause, "s", Limit("the goal", GOAL_S, less=True), None, GOAL_S)
        finally:
            for fd in fds:
                os.close(fd)

    def run(self) -> None:
        self.bench.attempt(GROUP, "replacing dfuse", self.measure)

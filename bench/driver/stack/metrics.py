"""What metrics cost: the CPU of small operations while they are on, and the time of a scrape."""
import http.client
import statistics
import threading
import time
from typing import Any

from ..procs import Failed, Meter, call
from ..system import System
from ..table import Limit, Sample

GROUP = "stack"
PHASE = "fetch-16"  # the cheapest operation, so the one that counting slows most


def scrape(system: System) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", system.telemetry_port, timeout=30)
    try:
        connection.request("GET", "/metrics")
        text = connection.getresponse().read()
    except OSError as error:
        raise Failed(f"scrape: {error}") from error
    finally:
        connection.close()
    if b"daos_target_requests_total{" not in text:
        raise Failed("the scrape has no targets")


class Metrics:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    def cpu_of_fetch(self, system: System, watched: bool) -> float:
        """Watched: the client counts, and the server is scraped every second. Engines always count."""
        done = threading.Event()

        def keep_scraping() -> None:
            while watched and not done.wait(1):
                scrape(system)

        scraper = threading.Thread(target=keep_scraping)
        scraper.start()
        try:
            env = dict(system.env, D_CLIENT_METRICS_ENABLE=str(int(watched)))
            argv = [self.bench.tool("obj_io"), system.POOL, system.CONT]
            return float(self.bench.phases(argv, system.pids(), env)[PHASE].cpu)
        finally:
            done.set()
            scraper.join()

    def cost(self, system: System) -> None:
        ratios = []
        for turn in range(self.bench.args.repeat):
            cpu = {watched: self.cpu_of_fetch(system, watched) for watched in (turn % 2 == 0, turn % 2 != 0)}
            ratios.append(cpu[True] / cpu[False])
        self.bench.table.add(GROUP, "metrics: CPU of a 64 B fetch while watched", 100 * statistics.median(ratios), "%",
                             Limit("unwatched", 100.0, True), None, 102.0)

    def scrape_time(self) -> None:
        with System.running(self.bench.args.prefix, self.bench.scratch, 1, targets=32, scm_gib=3, bdev_gib=4) as system:
            call([self.bench.tool("obj_io"), "-t", "0.2", system.POOL, system.CONT], 300, env=system.env)  # fills the histograms
            times = []
            meter = Meter(system.pids())
            for _ in range(101):
                begin = time.monotonic()
                scrape(system)
                times.append(time.monotonic() - begin)
            meter.stop()
        self.bench.table.add(GROUP, "metrics: a scrape of 32 targets", 1000 * statistics.median(times), "ms",
                             Limit("the goal", 50.0, True), Sample(0, meter.own / len(times), meter.others()), 50.0)

    def run(self) -> None:
        self.bench.attempt(GROUP, "metrics: CPU", lambda: self.cost(self.bench.system()))
        self.bench.attempt(GROUP, "metrics: a scrape", self.scrape_time)

"""Part of the group "job": a whole job in one directory, on 16 targets."""
import contextlib
import os
import statistics
from collections.abc import Callable, Iterator
from typing import Any

from .client import Client
from .delayed import DelayedSite
from .site import POOL
from .system import CLIENT, MEMORY
from .table import Limit

GROUP = "job"
SERVER_NR, NAME_NR, FILE_NR, TRIP_NR = 16, 100_000, 1000, 40


def tell(ranks: list[Client], verb: str, args: str) -> None:
    for rank in ranks:
        rank.begin(verb, args)
    for rank in ranks:
        rank.result()


class Directory:
    def __init__(self, bench: Any, site: DelayedSite) -> None:
        self.bench, self.site = bench, site

    def add(self, name: str, value: float, unit: str, least: float, goal: float) -> None:
        self.bench.table.add(GROUP, f"directory: {name}", value, unit, Limit("the least", least, True), None, goal)

    @contextlib.contextmanager
    def ranks(self, cont: str, nr: int, library: bool, *options: str) -> Iterator[list[Client]]:
        """In one directory of a new container. Under the library each has a mount of its own, as on another node."""
        site, ranks = self.site, []
        site.call(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:0", *options, POOL, cont])
        env = dict(site.env, LD_PRELOAD=os.path.join(site.lib, "libpil4dfs.so")) if library else site.env
        with contextlib.ExitStack() as stack:
            for idx in range(nr):
                program, *where = ["job_posix", stack.enter_context(site.mounted(cont))] if library else ["job_dfs", POOL, cont]
                ranks.append(Client([*site.inside(CLIENT), self.bench.tool(program), str(idx), str(nr), *where], env))
                stack.callback(ranks[-1].end)
            for verb, args in ("enter", "warm"), ("create", "150 0"), ("enter", "d"):
                tell(ranks, verb, args)
            yield ranks

    def requests(self, ranks: list[Client], each_nr: int) -> list[float]:
        """That each target gets while the ranks create files."""
        before = [self.site.scraped(rank).get("requests", 0) for rank in range(SERVER_NR)]
        tell(ranks, "create", f"{each_nr} 0")
        return [self.site.scraped(rank).get("requests", 0) - before[rank] for rank in range(SERVER_NR)]

    def spread(self) -> None:
        with self.ranks("spread", 4, False) as ranks:
            counts = self.requests(ranks, NAME_NR // len(ranks))
        self.add(f"busiest target, {NAME_NR:,} names", max(counts) / statistics.mean(counts), "x mean", 1, 2)

    def wide(self) -> None:
        with self.ranks("wide", 1, True, "--dir-oclass=SX") as ranks:
            self.add("library, create in SX", sum(self.requests(ranks, FILE_NR)) / FILE_NR, "requests", 1, 3)

    def two_nodes(self) -> None:
        def prepare(name: str, nr: int) -> Callable[[], None]:
            tell(ranks, "enter", name)
            return lambda: tell(ranks, "create", f"{nr} 3901")

        with self.ranks("shared", 2, True) as ranks:
            self.add("library, 3,901 B from two nodes", self.site.round_trips(prepare, TRIP_NR), "trips", 2, 3)


def run_directory(bench: Any) -> None:
    with DelayedSite.running(bench.args.prefix, MEMORY, SERVER_NR, ["--scm-size=64MiB", "--nvme-size=32MiB"], None,
                             relay=bench.tool("delay_link")) as site:
        directory = Directory(bench, site)
        for rows in directory.wide, directory.two_nodes, directory.spread:
            rows()

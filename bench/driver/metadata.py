"""The group "metadata": the phases of mdtest through libdfs, libpil4dfs.so and the mount, on one target in memory over TCP."""
import contextlib
import itertools
import math
import os
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from .cluster import CLIENT
from .interception import Client
from .io500 import tell
from .procs import Failed, cpu_of, own_child
from .site import POOL, Counts, Site
from .system import unmount, wait_mounted
from .table import Limit, Sample, number

GROUP = "metadata"
WAYS = "libdfs", "library", "lazy", "mount"
SIZES, LAYOUTS = {"empty": 0, "3901": 3901}, ("own", "shared")
PROCESS_NRS, NODE_NRS = {"1": 1, "4": 4, "16": 16}, {"one-node": 1, "two-nodes": 2}
VERBS = {"create": "create", "stat": "stat", "read": "load", "remove": "unlink"}
FILE_NR = 4000  # of all processes together, for each second of -t
WARM_NR = 100  # calls of each process that make it connect
# As parts of libdfs's rate.
GOALS = {"library": {"create": 0.6, "stat": 0.8, "read": 0.6, "remove": 0.8}, "lazy": {"create": 0.85, "read": 0.85}}
REQUESTS_MAX, OF_MOUNT = 1.2, 0.9


class Case(NamedTuple):
    size: str
    layout: str
    process_nr: int
    node_nr: int


class Metadata:
    def __init__(self, bench: Any, site: Site) -> None:
        self.bench, self.site = bench, site
        self.misses: list[str] = []

    def chosen(self, names: Any) -> list[str]:
        return [name for name in names if name in (self.bench.args.only or "").split(",")] or list(names)

    @contextlib.contextmanager
    def ranks(self, way: str, process_nr: int, node_nr: int) -> Iterator[list[Client]]:
        """Each way has a container of its own. A second mount stands for the second node."""
        site, cont, ranks = self.site, f"{way}.{process_nr}.{node_nr}", []
        env = dict(site.env, D_IL_LAZY_OPEN=str(int(way == "lazy")))
        if way in ("library", "lazy"):
            env["LD_PRELOAD"] = os.path.join(site.lib, "libpil4dfs.so")
        site.call("daos", "container", "create", "--type=POSIX", "--properties=cksum:off", POOL, cont)
        with contextlib.ExitStack() as stack:
            stack.callback(site.call, "daos", "container", "destroy", "--force", POOL, cont)
            places = [["job_dfs", POOL, cont] if way == "libdfs" else ["job_posix", stack.enter_context(site.mounted(cont))]
                      for _ in range(node_nr)]
            for idx in range(process_nr):
                program, *where = places[idx % node_nr]
                ranks.append(Client([*site.inside(CLIENT), self.bench.tool(program), str(idx), str(process_nr), *where], env))
                stack.callback(ranks[-1].end)
            tell(ranks, "enter", lambda idx: f"warm.{idx}")
            tell(ranks, "create", lambda _: f"{WARM_NR} 0")
            time.sleep(0.3)
            tell(ranks, "unlink", lambda _: f"{WARM_NR} 0")
            yield ranks

    def phases(self, ranks: list[Client], case: Case, turn: int) -> dict[str, Counts]:
        """What a phase leaves for later counts in the next one."""
        site, size, costs = self.site, SIZES[case.size], {}
        each_nr = math.ceil(FILE_NR * self.bench.args.time / len(ranks))
        pids = site.node_pids() + [rank.proc.pid for rank in ranks]

        def counts() -> Counts:
            return {"requests": site.scraped().get("requests", 0), "fuse": site.fuse_requests(), "client": sum(map(cpu_of, pids)),
                    "servers": sum(map(cpu_of, site.server_pids))}

        tell(ranks, "enter", lambda idx: f"{case.size}.{turn}.{idx if case.layout == 'own' else 'all'}")
        before = counts()
        for phase, verb in VERBS.items():
            if phase == "read" and size == 0:
                continue
            begin = time.monotonic()
            tell(ranks, verb, lambda _: f"{each_nr} {size}")
            seconds, after, nr = time.monotonic() - begin, counts(), each_nr * len(ranks)
            costs[phase] = {**{key: (after[key] - before[key]) / nr for key in after}, "rate": nr / seconds}
            before = after
        return costs

    def report(self, title: str, phase: str, costs: dict[str, Counts]) -> None:
        base, mount = next(iter(costs)), costs.get("mount")
        for way, cost in costs.items():
            share = GOALS.get(way, {}).get(phase) if base == "libdfs" else None
            limit = Limit(f"{number(cost['requests'])} requests, {number(cost['fuse'])} of FUSE; {base}", costs[base]["rate"])
            self.bench.table.add(GROUP, f"{title}: {phase}, {way}", cost["rate"], "op/s", limit,
                                 Sample(cost["rate"], cost["client"] + cost["servers"], None, {"client_cpu": cost["client"]}),
                                 share and share * costs[base]["rate"])
            self.bench.table.rows[-1].update(costs=cost)
            if way in GOALS and base == "libdfs" and cost["requests"] > REQUESTS_MAX * costs[base]["requests"]:
                self.misses.append(f"{title}: {phase}, {way} sends over {REQUESTS_MAX} times the requests of libdfs")
            # With less than one request for a call, the kernel's cache has answered.
            if way == "library" and mount is not None and mount["fuse"] >= 1 and cost["rate"] < OF_MOUNT * mount["rate"]:
                self.misses.append(f"{title}: {phase}, {way} has {cost['rate'] / mount['rate']:.2f} of the mount's rate")

    def compare(self, ways: dict[str, list[Client]], case: Case) -> None:
        turns = [{way: self.phases(ways[way], case, turn) for way in list(ways)[::-1 if turn % 2 else 1]}
                 for turn in range(self.bench.args.repeat)]
        for phase, keys in next(iter(turns[0].values())).items():
            self.report(f"{case.size}, {case.layout}, {case.process_nr} on {case.node_nr}", phase,
                        {way: {key: statistics.median(turn[way][phase][key] for turn in turns) for key in keys} for way in ways})

    def bare(self) -> None:
        """The time that the kernel's descriptor adds to a call of libdfs, if the FUSE server does no work."""
        where, nr = tempfile.mkdtemp(dir=self.site.dir), math.ceil(FILE_NR * self.bench.args.time)
        proc = subprocess.Popen([self.bench.tool("nullfs"), where, "--cached"], preexec_fn=own_child)
        wait_mounted(where, proc, os.devnull)
        with contextlib.ExitStack() as stack:
            stack.callback(unmount, where, proc)
            empty = [Client([self.bench.tool("job_posix"), "0", "1", where], self.site.env)]
            stack.callback(empty[0].end)
            seconds = []
            for ranks in empty, stack.enter_context(self.ranks("libdfs", 1, 1)):
                tell(ranks, "enter", lambda _: "d")
                begin = time.monotonic()
                tell(ranks, "create", lambda _: f"{nr} 0")
                seconds.append(time.monotonic() - begin)
        self.bench.table.add(GROUP, "libdfs's create, and an open on an empty server", nr / sum(seconds), "op/s",
                             Limit("libdfs alone", nr / seconds[1]))

    def run(self) -> None:
        self.bare()
        for nodes, processes in itertools.product(self.chosen(NODE_NRS), self.chosen(PROCESS_NRS)):
            process_nr, node_nr = max(PROCESS_NRS[processes], NODE_NRS[nodes]), NODE_NRS[nodes]
            with contextlib.ExitStack() as stack:
                ways = {way: stack.enter_context(self.ranks(way, process_nr, node_nr)) for way in self.chosen(WAYS)}
                for size, layout in itertools.product(self.chosen(SIZES), self.chosen(LAYOUTS) if process_nr > 1 else ["own"]):
                    self.compare(ways, Case(size, layout, process_nr, node_nr))
        for miss in self.misses:
            print(f"  MISSED: {miss}")


def run_metadata(bench: Any) -> None:
    known = [*WAYS, *SIZES, *LAYOUTS, *PROCESS_NRS, *NODE_NRS]
    try:
        if bench.args.only and not set(bench.args.only.split(",")) <= set(known):
            raise Failed(f"--only takes some of these words, with commas between them: {' '.join(known)}")
        with Site.running(bench.args.prefix, "/dev/shm", 1, "--scm-size=512MiB", "--nvme-size=1GiB") as site:
            site.count_fuse(bench.tool("libcount_fuse.so"))
            Metadata(bench, site).run()
    except Failed as e:
        bench.table.fail(GROUP, "mdtest", e)

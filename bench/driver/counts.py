#!/usr/bin/env python3
"""The requests of a job's calls in the simulator, and their limits (docs/reference/speed.md).

usage: counts.py TEST_SIM_COUNTS     check the limits in two small pools
"""
import subprocess
import sys
from collections.abc import Iterator
from typing import NamedTuple

ONE_CHUNK = ("create", "open", "stat", "read-eof", "rewrite", "fallocate", "unlink", "append")
STREAMS: dict[str, float] = {"stream-records": 6, "stream-stripes": 21, "stream-files": 16}
BATCHES = {"batch": 3.2, "batch-small": 1.2}


class Size(NamedTuple):
    servers: int
    targets: int  # of each server
    nodes: int
    ranks: int = 1  # of each node

    def __str__(self) -> str:
        return f"{self.servers * self.targets:,} targets, {self.nodes} x {self.ranks}"


class Row(NamedTuple):
    """Requests for each call. busiest is the share of the target that gets most."""
    clients: float
    requests: float
    from_client: float
    between_engines: float
    to_service: float
    busiest: float


class Condition(NamedTuple):
    name: str
    value: float
    unit: str
    limit: float


Rows = dict[str, Row]


def count(program: str, size: Size, *calls: str) -> Rows:
    argv = [program, str(size.servers), str(size.targets), f"{size.nodes}x{size.ranks}", *calls]
    lines = subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()[1:]
    return {name: Row(*map(float, values)) for name, *values in (line.split("\t") for line in lines)}


def pool_conditions(small: Rows, large: Rows) -> Iterator[Condition]:
    """Of one client in two pools."""
    for call in ONE_CHUNK:
        yield Condition(f"{call}, beside the small pool", large[call].requests / small[call].requests, "times", 1.1)
    yield Condition("stat", large["stat"].requests, "requests", 3)
    yield Condition("stat-wide, from the client", large["stat-wide"].from_client, "requests", 16)


def job_conditions(size: Size, one: Rows, job: Rows) -> Iterator[Condition]:
    """Of one client and of a job, in the same pool."""
    for call in ("append", "lock"):
        yield Condition(f"{call}, beside one client", job[call].requests / one[call].requests, "times", 2)
    at_start = sum(job[call].to_service * job[call].clients for call in ("mount", "start", "statfs", "create"))
    yield Condition("to the service at the start, for each node", at_start / size.nodes, "requests", 10)
    yield Condition("of these for the other ranks of a node", job["start"].to_service * (size.ranks - 1), "requests", 1.1)
    if "directories" in job:
        yield Condition("directories: the busiest target", job["directories"].busiest * size.servers * size.targets, "x mean", 3)


def main(program: str) -> int:
    job = Size(20, 2, 4, 4)
    small, large = (count(program, size, *ONE_CHUNK, "stat-wide", "lock") for size in (Size(20, 2, 1), Size(24, 12, 1)))
    many = count(program, job, "statfs", "create", "append", "lock", "directories")
    conditions = [*pool_conditions(small, large), *job_conditions(job, small, many)]
    for limits in (STREAMS, BATCHES):
        rows = count(program, Size(20, 1, 1), *limits)
        conditions += [Condition(call, rows[call].requests, "requests", limit) for call, limit in limits.items()]
    for c in conditions:
        print(f"{'ok' if c.value <= c.limit else 'MISSED':7}{c.name}: {c.value:.2f} {c.unit}, at most {c.limit}")
    return int(any(c.value > c.limit for c in conditions))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))

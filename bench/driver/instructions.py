"""Part of the group "job": the instructions of a target for one update, with and without replicas, counted by callgrind."""
import glob
import os
import re
import shlex
import shutil
import time
from typing import Any

from .client import Client
from .procs import Failed, call
from .site import POOL, Site
from .system import CLIENT, MEMORY
from .table import Limit

GROUP = "job"
OP_NR = 500
COMMIT_S = 0.7  # by then every member has been told of the last commit
MEMBER_GOAL = 1.4
# Of obj_updates.c. Each dkey has one leader, so the two targets take turns at inserts.
CALLS = ("overwrite", 64), ("append", 1000), ("append", 3901), ("append", 47008), ("insert", 128)


class CountedSite(Site):
    """daos_server starts the daos_engine beside it, which here is a script."""

    def __init__(self, prefix: str, directory: str, ranks: int) -> None:
        super().__init__(prefix, directory, ranks)
        real, self.bin = os.path.join(prefix, "bin"), self.path("bin")
        os.mkdir(self.bin)
        for name in "daos_server", "daos_agent", "dmg", "daos":
            shutil.copy(os.path.join(real, name), self.bin)
        argv = ["valgrind", "--tool=callgrind", "--separate-threads=yes", "--instr-atstart=no", "--fair-sched=yes", "--vgdb-poll=200",
                f"--callgrind-out-file={self.path('counts.%p')}", f"--vgdb-prefix={self.path('vgdb')}", os.path.join(real, "daos_engine")]
        with open(os.open(self.path("bin", "daos_engine"), os.O_WRONLY | os.O_CREAT, 0o755), "w") as script:
            script.write(f'#!/bin/sh\nDAOS_IO_URING=0 exec {shlex.join(argv)} "$@"\n')

    def tell_callgrind(self, *command: str) -> None:
        for pid in self.engines:
            call(["vgdb", f"--vgdb-prefix={self.path('vgdb')}", f"--pid={pid}", "--max-invoke-ms=0", *command])

    def counts(self, keep_as: str) -> list[int]:
        """Of each target that has stored something since the last call, lowest first."""
        self.tell_callgrind("dump")
        found = []
        for path in glob.glob(self.path("counts.*")):
            with open(path) as f:
                text = f.read()
            total = re.search(r"^totals: (\d+)", text, re.MULTILINE)
            if total and " vos_update_begin" in text:
                found.append((int(total[1]), text))
            os.remove(path)
        for idx, (_, text) in enumerate(sorted(found)):
            with open(f"{keep_as}.{idx}", "w") as f:
                f.write(text)
        return sorted(total for total, _ in found)


def per_call(bench: Any, site: CountedSite, oclass: str) -> list[list[float]]:
    site.call(["daos", "container", "create", "--properties=rd_fac:0,cksum:off", POOL, oclass])
    client = Client([*site.inside(CLIENT), bench.tool("obj_updates"), POOL, oclass, oclass], site.env)
    counts = []
    try:
        for kind, size in CALLS[0], *CALLS:  # the first round connects
            client.begin(kind, f"{OP_NR} {size}")
            client.result()
            time.sleep(COMMIT_S)
            counts.append([total / OP_NR for total in site.counts(os.path.join(bench.scratch, f"callgrind.{oclass}.{kind}.{size}"))])
    finally:
        client.end()
    return counts[1:]


def run_instructions(bench: Any) -> None:
    if shutil.which("valgrind") is None:
        raise Failed("valgrind is missing")
    with CountedSite.running(bench.args.prefix, MEMORY, 2, ["--scm-size=96MiB", "--nvme-size=200MiB"], None) as site:
        site.tell_callgrind("instrumentation", "on")
        plain, replicated = (per_call(bench, site, oclass) for oclass in ("S1", "RP_2G1"))
    for (kind, size), (alone,), (member, leader) in zip(CALLS, plain, replicated):
        limit = Limit("without replicas", alone, True)
        for role, value in ({"mean": (member + leader) / 2} if kind == "insert" else {"member": member, "leader": leader}).items():
            bench.table.add(GROUP, f"instructions: {kind} {size:,} B, {role}", value, "", limit, None,
                            MEMBER_GOAL * limit.value if role == "member" else None)

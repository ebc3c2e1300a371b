"""An engine with very many files, and a tenth of their metadata in memory: its costs, and its life under a verifying writer."""
import contextlib
import http.client
import json
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ..failover.rebuild import memory
from ..procs import MIB, Failed, call, cpu_of, own_child
from ..system import System, end_process

SOURCE, SUBJECT = 0, 1  # the ranks that have all files; the third gets them by the drain
FILE_BYTES = 340  # of metadata, at least
CACHES_MIN, BESIDE_CACHES = 16 * MIB, 48 * MIB  # of the budget of an engine with one target
LONGEST_S = 3600
AGGREGATED_AFTER_S, AGGREGATION_PERIOD_S = 75, 12
DIR_NR, SAMPLE_NR = 200, 2000


def service_cpu(pid: int) -> float:
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # I/O threads come and go
            if (thread / "comm").read_text() == "sys\n":
                return int((thread / "schedstat").read_text().split()[0]) / 1e9
    raise Failed("the engine has no system thread")


def budget_of(file_nr: int) -> int:
    return int(BESIDE_CACHES + max(CACHES_MIN, file_nr * FILE_BYTES // 10))


class LargeEngine:
    def __init__(self, bench: Any, system: System, file_nr: int) -> None:
        self.bench, self.system, self.file_nr = bench, system, file_nr
        self.budget = budget_of(file_nr)
        self.per_dir = file_nr // DIR_NR
        self.dirs: list[str] = []
        self.results: dict[str, float] = {"memory": 0, "budget": self.budget, "caches": self.budget - BESIDE_CACHES}

    def dmg(self, *args: str) -> str:
        return str(self.system.call([*self.system.mgmt, *args], LONGEST_S))

    def argv(self, verb: str, nr: int) -> list[str]:
        return [self.bench.tool("dfs_crowd"), System.POOL, System.CONT, verb, str(nr), str(self.per_dir), *self.dirs]

    def files(self, verb: str, nr: int = 0) -> str:
        return str(call(self.argv(verb, nr), LONGEST_S, env=self.system.env))

    def engines(self) -> list[int]:
        return list(self.system.find_engines())

    def spent(self, with_service: bool) -> tuple[float, float]:
        """Device reads and CPU seconds of the source since its start. The thread of the management service would hide a target's
        work, and takes over twice as much when it happens to lead."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.system.telemetry_port, 60)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        self.engines()
        pid = self.system.engine_of(SOURCE)
        return (sum(float(line.split()[-1]) for line in lines if line.startswith("daos_device_reads_total") and f'rank="{SOURCE}"' in line),
                cpu_of(pid) - (0 if with_service else service_cpu(pid)))

    @contextlib.contextmanager
    def phase(self, name: str, restarts: bool = False) -> Iterator[None]:
        begin, before = time.monotonic(), (0, 0) if restarts else self.spent(False)
        yield
        reads, cpu = (now - was for now, was in zip(self.spent(restarts), before))
        peak = max(memory([pid], "VmHWM") for pid in self.engines())
        self.results.update({f"{name} reads": reads, f"{name} CPU ms": cpu * 1000, "memory": max(peak, self.results["memory"])})
        self.bench.table.note(f"({self.file_nr:,} files: {name}: {time.monotonic() - begin:.0f} s, {reads:.0f} reads, {cpu:.3f} CPU s, "
                              f"{peak // MIB} MiB)")

    def wait_whole(self) -> None:
        end = time.monotonic() + LONGEST_S
        while "redundancy: normal" not in self.dmg("pool", "query", System.POOL):
            if time.monotonic() > end:
                raise Failed("the resync does not end")
            time.sleep(1)

    def wait_aggregated(self) -> None:
        time.sleep(AGGREGATED_AFTER_S)
        for _ in range(LONGEST_S // AGGREGATION_PERIOD_S):
            before = {pid: cpu_of(pid) for pid in self.engines()}
            time.sleep(AGGREGATION_PERIOD_S)
            if all(cpu_of(pid) - was < AGGREGATION_PERIOD_S / 200 for pid, was in before.items()):
                return
        raise Failed("the engines do not become idle")

    def create(self) -> None:
        s = self.system
        self.dmg("pool", "create", f"--scm-size={64 + self.file_nr * 500 // MIB}MiB", "--nvme-size=64MiB",
                 "--properties=self_heal:exclude,scrub:off", s.POOL)
        s.call(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:1", "--oclass=RP_2G1", s.POOL, s.CONT])
        for name, oid in enumerate(self.files("mkdirs", 4 * DIR_NR).split()):
            layout = json.loads(s.call(["daos", "-j", "object", "query", s.POOL, s.CONT, f"--oid={oid}"]))["response"]
            if {replica["rank"] for replica in layout["shards"][0]["replicas"]} == {SOURCE, SUBJECT}:
                self.dirs.append(str(name))
            if len(self.dirs) == DIR_NR:
                return
        raise Failed("too few directories lie on the first two ranks")

    def count_costs(self) -> None:
        with self.phase("fill"):
            self.files("fill", 250)
        with self.phase("first aggregation"):
            self.wait_aggregated()
        space = json.loads(self.dmg("-j", "pool", "query-targets", System.POOL, f"--rank={SUBJECT}"))["response"]["Infos"][0]["space"][0]
        self.results["metadata"] = space["total"] - space["free"]
        with self.phase("idle start", restarts=True):
            self.dmg("system", "stop")
            self.dmg("system", "start")
            time.sleep(2 * AGGREGATION_PERIOD_S)
        self.dmg("system", "stop", f"--ranks={SUBJECT}")
        self.files("change", 100)
        with self.phase("resync"):
            self.dmg("system", "start", f"--ranks={SUBJECT}")
            self.wait_whole()
        with self.phase("aggregation"):
            self.wait_aggregated()
        self.dmg("system", "stop", f"--ranks={SUBJECT}")  # so that one rank answers
        self.files("stat", (self.budget - BESIDE_CACHES) // 4096)
        for verb in "stat", "create":
            with self.phase(verb):
                self.files(verb, SAMPLE_NR)
        self.dmg("system", "start", f"--ranks={SUBJECT}")
        self.wait_whole()

    def live(self) -> None:
        """In the end only the third rank serves, with copies that have come through the subject."""
        writer = subprocess.Popen(self.argv("write", 0), env=self.system.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                  preexec_fn=own_child)
        try:
            with self.phase("kill and resync beside a writer"):
                time.sleep(5)
                self.dmg("system", "stop", "--force", f"--ranks={SUBJECT}")
                time.sleep(15)
                self.dmg("system", "start", f"--ranks={SUBJECT}")
                self.wait_whole()
            with self.phase("drain beside a writer"):
                self.dmg("system", "drain", f"--ranks={SUBJECT}", "--wait")
            self.dmg("system", "stop", f"--ranks={SOURCE}")
        finally:
            end_process(writer, 600)
        said = writer.communicate()[0].strip()
        if writer.returncode != 0:
            raise Failed(f"the writer: {said}")
        self.results["verified"] = int(said.split()[-1])
        self.files("count")
        self.files("read", 10 * SAMPLE_NR)


def measure(bench: Any, file_nr: int) -> dict[str, float]:
    with System.running(bench.args.prefix, bench.scratch, 3, None, secure=False, scm_gib=6, bdev_gib=1,
                        memory_mib=budget_of(file_nr) // MIB) as system:
        engine = LargeEngine(bench, system, file_nr)
        engine.create()
        engine.count_costs()
        engine.live()
    return engine.results

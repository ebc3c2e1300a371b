"""The TCP transport between two network namespaces: beside bare sockets, with many processes, and with encrypt_fabric."""
import contextlib
import json
import re
import statistics
from collections.abc import Iterator
from typing import Any

from .job import Job
from .link import Link, namespaces
from .procs import MIB, Failed, call
from .table import Limit, Sample, median
from .versus import FILE_MIB, MEASUREMENTS, Samples, Versus, running

GROUP = "network"
# A phase of dfs_io, its row, and the limit that exchanges the same bytes.
EXCHANGES = {"4 KiB": {"read-4096": ("4 KiB read, depth 1", "tcp-4k-1"), "write-4096": ("4 KiB write, depth 1", "tcp-4k-up")},
             "47,008 B": {"append-47008": ("47,008 B write", "tcp-47k-up"), "scan-47008": ("47,008 B read", "tcp-47k-1")},
             "1 MiB": {"append-1048576": ("1 MiB write", "tcp-1m-up"), "scan-1048576": ("1 MiB read", "tcp-1m-1")}}
OF_SOCKET, OF_KEEPING_SOCKET = 0.8, 0.7
CROWD = {"read-4096": "4 KiB read", "write-4096": "4 KiB write", "create": "create", "stat": "stat", "unlink": "remove"}
OF_FEWER = 0.9
OF_PLAIN, PLAIN_CPU_FACTOR = 0.85, 1.2


def cipher_s_per_mib() -> float:
    """To encrypt and decrypt, in records of TLS."""
    seconds = 0.0
    for direction in ["-evp"], ["-decrypt", "-evp"]:
        text = call(["openssl", "speed", "-mr", "-seconds", "1", "-bytes", "16384", *direction, "aes-128-gcm"])
        rate = re.search(r"^\+F:\d+:[\w-]+:([\d.]+)", text, re.MULTILINE)
        if rate is None:
            raise Failed("openssl speed printed no rate")
        seconds += MIB / float(rate[1])
    return seconds


class Network:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    @contextlib.contextmanager
    def job(self, link: Link, **options: Any) -> Iterator[Job]:
        with running(self.bench.args.prefix, "/dev/shm", link=link, **options) as system, \
                contextlib.closing(Job.of_files(self.bench, system, FILE_MIB)) as job:
            yield job

    def socket(self, link: Link, name: str) -> Sample:
        result = json.loads(call([*link.client, self.bench.tool("limits"), "-n", link.server_namespace, "-a", link.server_host,
                                  "-t", str(self.bench.args.time), name]))
        return Sample(result["ops_per_s"], result["cpu_us_per_op"] / 1e6)

    def exchange(self, link: Link, job: Job, rows: dict[str, tuple[str, str]]) -> None:
        phases, versus = [*rows, *([] if "read-4096" in rows else ["drop"])], Versus(self.bench, GROUP, "a bare socket")
        runs = versus.turns(lambda: job.sequence(phases), lambda: {phase: self.socket(link, limit) for phase, (_, limit) in rows.items()})
        for phase, (name, _) in rows.items():
            versus.add(name, runs, phase, OF_KEEPING_SOCKET if "47008" in phase else OF_SOCKET, MIB if "1048576" in phase else 0)
        self.bench.profiled(" ".join(phases), job.pids(), lambda: job.sequence(phases))

    def crowd(self, one: Job) -> None:
        with contextlib.closing(Job.of_files(self.bench, one.system, FILE_MIB, 4)) as four, \
                contextlib.closing(Job.of_files(self.bench, one.system, FILE_MIB, 16)) as many:
            def fewer() -> Samples:
                runs = [job.sequence(list(CROWD)) for job in (one, four)]
                return {phase: max((run[phase] for run in runs), key=lambda sample: sample.rate) for phase in CROWD}
            versus = Versus(self.bench, GROUP, "the better of 1 and 4")
            runs = versus.turns(lambda: many.sequence(list(CROWD)), fewer)
            for phase, name in CROWD.items():
                versus.add(f"16 processes: {name}", runs, phase, OF_FEWER)
            self.bench.profiled("16 processes", many.pids(), lambda: many.sequence(list(CROWD)))

    def run(self) -> None:
        with namespaces() as link, self.job(link) as job:
            for name, rows in EXCHANGES.items():
                self.bench.attempt(GROUP, f"socket: {name}", lambda rows=rows: self.exchange(link, job, rows))
            self.bench.attempt(GROUP, "16 processes", lambda: self.crowd(job))

    def stream_cpu(self, name: str, runs: list[tuple[Samples, Samples]], phase: str, cipher_s: float) -> None:
        plain_s = statistics.median(plain[phase].cpu or 0 for _, plain in runs)
        factor = statistics.median((encrypted[phase].cpu or 0) / (plain[phase].cpu or 1) for encrypted, plain in runs)
        self.bench.table.add("stack", f"encrypted fabric: CPU of {name}", factor * plain_s * 1024, "s/GiB",
                             Limit(f"plain, and {cipher_s * 1024:.2f} for the cipher", (plain_s + cipher_s) * 1024, True),
                             median([encrypted[phase] for encrypted, _ in runs]), (PLAIN_CPU_FACTOR * plain_s + cipher_s) * 1024)

    def encrypted(self) -> None:
        versus, cipher_s = Versus(self.bench, "stack", "plain"), cipher_s_per_mib()
        with namespaces() as link, self.job(link, encrypt_fabric=True) as encrypted, self.job(link) as plain:
            for phases, rows in (MEASUREMENTS[name] for name in ("1 MiB", "4 KiB", "empty files")):
                runs = versus.turns(lambda phases=phases: encrypted.sequence(phases), lambda phases=phases: plain.sequence(phases))
                for row in rows:
                    goal = None if row.transfer_bytes else OF_PLAIN
                    versus.add(f"encrypted fabric: {row.name}", runs, row.phase, goal, row.transfer_bytes)
                    if row.transfer_bytes:
                        self.stream_cpu(row.name, runs, row.phase, cipher_s)
                self.bench.profiled(" ".join(phases), encrypted.pids(), lambda phases=phases: encrypted.sequence(phases))

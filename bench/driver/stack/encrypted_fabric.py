"""One target in memory, in a network namespace of its own, with encrypt_fabric beside without."""
import contextlib
import re
import statistics
from functools import partial
from typing import Any

from ..cluster import Cluster
from ..job import Job
from ..procs import MIB, Failed, call
from ..system import MEMORY
from ..table import Limit, median
from ..versus import FILE_MIB, MEASUREMENTS, Samples, Versus, small_system

GROUP = "stack"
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


def stream_cpu(bench: Any, name: str, runs: list[tuple[Samples, Samples]], phase: str, cipher_s: float) -> None:
    plain_s = statistics.median(plain[phase].cpu or 0 for _, plain in runs)
    factor = statistics.median((encrypted[phase].cpu or 0) / (plain[phase].cpu or 1) for encrypted, plain in runs)
    bench.table.add(GROUP, f"encrypted fabric: CPU of {name}", factor * plain_s * 1024, "s/GiB",
                    Limit(f"plain, and {cipher_s * 1024:.2f} for the cipher", (plain_s + cipher_s) * 1024, True),
                    median([encrypted[phase] for encrypted, _ in runs]), (PLAIN_CPU_FACTOR * plain_s + cipher_s) * 1024)


def run(bench: Any) -> None:
    versus, cipher_s = Versus(bench, GROUP, "plain"), cipher_s_per_mib()
    with contextlib.ExitStack() as stack:
        systems = [stack.enter_context(small_system(bench, MEMORY, kind=Cluster, encrypt_fabric=on)) for on in (True, False)]
        encrypted, plain = (stack.enter_context(contextlib.closing(Job.of_files(bench, system, FILE_MIB))) for system in systems)
        for phases, rows in MEASUREMENTS.values():
            runs = versus.turns(partial(encrypted.sequence, phases), partial(plain.sequence, phases))
            for row in rows:
                versus.add(f"encrypted fabric: {row.name}", runs, row.phase, None if row.transfer_bytes else OF_PLAIN, row.transfer_bytes)
                if row.transfer_bytes:
                    stream_cpu(bench, row.name, runs, row.phase, cipher_s)
            bench.profiled(" ".join(phases), encrypted.pids(), partial(encrypted.sequence, phases))

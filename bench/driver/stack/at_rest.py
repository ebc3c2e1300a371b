"""A system with encrypted storage beside a plain one, and beside the speed of the cipher."""
import contextlib
import statistics
from functools import partial
from typing import Any

from ..job import Job
from ..procs import MIB, Failed, call
from ..system import MEMORY
from ..table import Limit
from ..versus import FILE_MIB, MEASUREMENTS, Samples, Versus, small_system

GIB = 1024 * MIB


def cipher_seconds_per_gib() -> float:
    """CPU time of AES-256-XTS on blocks of 4 KiB."""
    text = call(["openssl", "speed", "-mr", "-seconds", "1", "-bytes", "4096", "-evp", "aes-256-xts"], 60)
    for line in text.splitlines():
        if line.startswith("+F:"):
            return GIB / float(line.rsplit(":", 1)[1])
    raise Failed("openssl speed printed no rate")


def compare(bench: Any, setting: str, parent: str) -> None:
    """A stream may cost 1.2 times the plain CPU time plus the cipher's. Small operations are to reach 0.85 of the plain rate."""
    versus, cipher = Versus(bench, "stack", "plain"), cipher_seconds_per_gib()

    def stream_cpu(name: str, runs: list[tuple[Samples, Samples]], phase: str) -> None:
        ours, plain = (statistics.median(run[side][phase].cpu or 0 for run in runs) * 1024 for side in (0, 1))
        bench.table.add("stack", name + ": CPU", ours, "s/GiB", Limit(f"plain {plain:.2f} + cipher {cipher:.2f}", plain + cipher, True),
                        None, 1.2 * plain + cipher)

    with contextlib.ExitStack() as stack:
        systems = [stack.enter_context(small_system(bench, parent, "cksum:crc32", encrypt_storage=on)) for on in (True, False)]
        ours, plain = (stack.enter_context(contextlib.closing(Job.of_files(bench, system, FILE_MIB))) for system in systems)
        for group in "1 MiB", "4 KiB", "empty files":
            phases, rows = MEASUREMENTS[group]
            runs = versus.turns(partial(ours.sequence, phases), partial(plain.sequence, phases))
            for row in rows:
                name = f"{setting}: {row.name}"
                versus.add(name, runs, row.phase, None if row.transfer_bytes else 0.85, row.transfer_bytes)
                if row.transfer_bytes:
                    stream_cpu(name, runs, row.phase)
            bench.profiled(" ".join(phases), ours.pids(), partial(ours.sequence, phases))


def run(bench: Any) -> None:
    for setting, parent in ("at rest, disk", bench.scratch), ("at rest, memory", MEMORY):
        bench.attempt("stack", setting, lambda setting=setting, parent=parent: compare(bench, setting, parent))

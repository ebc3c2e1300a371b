"""Servers with all tiers on block devices, which share one core with their clients so that their queues stay full."""
import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from .cluster import Cluster
from .procs import MIB, Failed, call, cpu_of, own_child
from .system import CLIENT, MEMORY, end_process

POOL = Cluster.POOL


@dataclass(frozen=True)
class Shape:
    """The sizes are those of one server."""
    server_nr: int
    meta_mib: int
    data_mib: int
    memory_mib: int


@contextlib.contextmanager
def loop_device(mib: int) -> Iterator[str]:
    """Its bytes are in memory, and kernel threads copy them, so a user pays only for the requests."""
    with tempfile.NamedTemporaryFile(prefix="daos-bench.", dir=MEMORY) as image:
        image.truncate(mib * MIB)
        device = call(["losetup", "--find", "--show", image.name]).strip()
    try:
        yield device
    finally:
        call(["losetup", "--detach", device])


def favoured_child() -> None:
    """With an equal share of the core, one client could not keep several servers busy. They would then handle each
    request alone, and their CPU time would follow the client's."""
    os.setpriority(os.PRIO_PROCESS, 0, -20)
    own_child()


class Servers(Cluster):
    def __init__(self, prefix: str, directory: str, ranks: int, devices: list[str], memory_mib: int) -> None:
        super().__init__(prefix, directory, ranks, memory_mib=memory_mib)
        self.devices = devices

    def inside(self, node: str) -> list[str]:
        # Under SCHED_BATCH a request does not preempt its sender, who thus sends all that it has.
        return [*super().inside(node), "taskset", "-c", str(max(os.sched_getaffinity(0))), "chrt", "--batch", "0"]

    def metadata_tier(self, rank: int) -> str:
        return f"  - class: ram\n    scm_mount: {self.path(f's{rank}')}\n"

    def bulk_tier(self, rank: int) -> str:
        return f"  - class: kdev\n    bdev_list: [{self.devices[rank]}]\n    bdev_roles: [wal, meta, data]\n"

    def cpu_s(self) -> float:
        return float(sum(map(cpu_of, self.engines)))

    def drive_requests(self) -> int:
        """Reads and writes, before the kernel merged them."""
        stats = [Path("/sys/block", Path(device).name, "stat").read_text().split() for device in self.devices]
        return sum(int(stat[i]) for stat in stats for i in (0, 1, 4, 5))

    def space(self, tier: int) -> tuple[int, int]:
        """The used and the total bytes."""
        stats = self.dmg("pool", "query", POOL)["tier_stats"][tier]
        return stats["total"] - stats["free"], stats["total"]

    @contextlib.contextmanager
    def client(self, *argv: str) -> Iterator[subprocess.Popen[str]]:
        with subprocess.Popen([*self.inside(CLIENT), *argv], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=self.env,
                              preexec_fn=favoured_child) as proc:
            try:
                yield proc
                proc.communicate(timeout=600)
            finally:
                end_process(proc, 10)
            if proc.returncode != 0:
                raise Failed(f"{os.path.basename(argv[0])}: exit status {proc.returncode}")


def next_line(client: subprocess.Popen[str], ask: bool = True) -> str:
    if ask:
        print(file=client.stdin, flush=True)
    if client.stdout is None or not (line := client.stdout.readline()):
        raise Failed("the client has ended")
    return str(line)


@contextlib.contextmanager
def servers(prefix: str, parent: str, shape: Shape) -> Iterator[Servers]:
    with contextlib.ExitStack() as stack:
        devices = [stack.enter_context(loop_device(2 * shape.meta_mib + shape.data_mib + 512)) for _ in range(shape.server_nr)]
        pool = f"--scm-size={shape.meta_mib}MiB", f"--nvme-size={shape.data_mib}MiB"
        with Servers.running(prefix, parent, shape.server_nr, pool, None, devices=devices, memory_mib=shape.memory_mib) as system:
            yield system

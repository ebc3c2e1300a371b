"""How long dfuse holds its locks for each kind of call. lock_times.c measures every mutex."""
import multiprocessing
import os
import struct
import tempfile
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import IO, Any

from .procs import Failed, call
from .system import System, unmount, wait_mounted
from .table import Limit

GROUP, PROCESS_NR, FILE_NR, THREAD_NR, GOAL_US = "locks", 64, 100, 4, 2.0
SLOT = struct.Struct("=QQQqQ16I")
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))


def each_file(flags: int, use: Callable[[int], object]) -> None:
    for i in range(FILE_NR):
        fd = os.open(str(i), flags)
        use(fd)
        os.close(fd)


def each_block(flags: int, use: Callable[[int, int], object]) -> None:
    fd = os.open("large", flags)
    for i in range(FILE_NR):
        use(fd, i << 16)
    os.close(fd)


PHASES: dict[str, Callable[[], object]] = {
    "create, close": lambda: each_file(os.O_CREAT | os.O_WRONLY, lambda fd: None),
    "lookup of a missing name": lambda: [os.path.exists(f"no{i}") for i in range(FILE_NR)],
    "open, write 3901 B, close": lambda: each_file(os.O_WRONLY, lambda fd: os.write(fd, b"x" * 3901)),
    "stat": lambda: [os.stat(str(i)) for i in range(FILE_NR)],
    "open, read 3901 B, close": lambda: each_file(os.O_RDONLY, lambda fd: os.read(fd, 3901)),
    "write 4 KiB": lambda: each_block(os.O_CREAT | os.O_WRONLY, lambda fd, off: os.pwrite(fd, b"x" * 4096, off)),
    "read 4 KiB, O_RDWR": lambda: each_block(os.O_RDWR, lambda fd, off: os.pread(fd, 4096, off)),
    "unlink": lambda: list(map(os.unlink, map(str, range(FILE_NR)))),
}


def work(directory: str, phase: str) -> None:
    os.chdir(directory)
    PHASES[phase]()


@dataclass
class Lock:
    """One mutex during one phase. The figures are for one call."""
    address: int
    holder: int  # the caller of a typical hold
    held_us: float
    taken_nr: float
    shared: bool  # no single thread has nearly all acquisitions
    unique: bool  # its first caller is the first to take only few other mutexes

    def is_of_mount(self) -> bool:
        """Each shard, directory and file is one of many, and has only a small part of the calls."""
        return self.shared and (self.unique or self.taken_nr >= 0.9)


def slots_read(file: IO[bytes]) -> dict[int, tuple[int, ...]]:
    file.seek(0)
    data = file.read()
    addresses = memoryview(data).cast("Q")[::SLOT.size // 8].tolist()
    return {address: SLOT.unpack_from(data, idx * SLOT.size) for idx, address in enumerate(addresses) if address}


def locks_between(before: dict[int, tuple[int, ...]], after: dict[int, tuple[int, ...]], call_nr: int) -> list[Lock]:
    """A short hold that has lost its core counts as long as the mean of the others."""
    locks = []
    callers = Counter(slot[1] for slot in after.values())
    for address, slot in after.items():
        held_ns, timed_nr, *taken = (new - old for new, old in zip(slot[3:], before.get(address, (0,) * len(slot))[3:]))
        taken_nr = sum(taken) / call_nr
        locks.append(Lock(address, slot[2], max(held_ns, 0) / 1e3 / max(timed_nr, 1) * taken_nr, taken_nr, max(taken) < 0.9 * sum(taken),
                          callers[slot[1]] <= 8))
    return sorted(locks, key=lambda lock: -lock.held_us)


def function_at(pid: int, address: int) -> str:
    bases: dict[str, int] = {}
    with open(f"/proc/{pid}/maps") as maps:
        for words in map(str.split, maps):
            start, end = (int(text, 16) for text in words[0].split("-"))
            base = bases.setdefault(words[-1], start)
            if start <= address < end and "/libfuse3." in words[-1]:
                return "libfuse"  # it has no symbols
            if start <= address < end:
                return str(call(["addr2line", "-f", "-e", words[-1], hex(address - base)])).split()[0]
    return hex(address)


class Locks:
    def __init__(self, bench: Any) -> None:
        self.bench = bench

    def phases(self, mount: str, pid: int, file: IO[bytes]) -> dict[str, list[Lock]]:
        directories, results = [f"{mount}/{i}" for i in range(PROCESS_NR)], {}
        for directory in directories:
            os.mkdir(directory)
        with multiprocessing.Pool(PROCESS_NR) as pool:
            for phase in PHASES:
                before = slots_read(file)
                pool.starmap(work, [(directory, phase) for directory in directories], 1)
                results[phase] = locks_between(before, slots_read(file), PROCESS_NR * FILE_NR)
                for lock in filter(Lock.is_of_mount, results[phase] if self.bench.args.verbose else []):
                    print(f"    {os.path.basename(mount)}, {phase}: {lock.held_us:.2f} us in {lock.taken_nr:.1f} holds of "
                          f"{lock.address:#x}, mostly by {function_at(pid, lock.holder)}")
            pool.close()
            pool.join()
        return results

    def of_build(self, name: str, prefix: str) -> dict[str, list[Lock]]:
        system = System(prefix, os.path.join(self.bench.scratch, name), ranks=1)
        system.configure(1, 2)
        self.bench.open_systems.append(system)
        system.start()
        system.create()
        mount = system.path(name)
        os.mkdir(mount)
        with tempfile.NamedTemporaryFile(dir="/dev/shm", buffering=0) as file:
            dfuse = system.spawn(name, ["env", f"LD_PRELOAD={self.bench.tool('liblock_times.so')}", f"BENCH_LOCKS={file.name}",
                                        f"{prefix}/bin/dfuse", "--foreground", f"--thread-count={THREAD_NR}",
                                        mount, system.POOL, system.CONT])
            wait_mounted(mount, dfuse, system.path("log", name + ".out"))
            try:
                return self.phases(mount, dfuse.pid, file)
            finally:
                unmount(mount, dfuse)
                system.stop()

    def measure(self) -> None:
        older = self.bench.args.older
        if older and not os.path.isdir(older):
            older = call([os.path.join(ROOT, "tools/build-commit.sh"), older], 3600).split()[-1]
        then = self.of_build("locks-older", older) if older else {}
        figures: dict[str, tuple[str, Callable[[list[Lock]], float]]] = {
            "mount's locks": ("us", lambda locks: sum(lock.held_us for lock in locks if lock.is_of_mount())),
            "busiest lock": ("us", lambda locks: max(lock.held_us for lock in locks if lock.shared)),
            "all acquisitions": ("", lambda locks: sum(lock.taken_nr for lock in locks))}
        for phase, locks in self.of_build("locks", self.bench.args.prefix).items():
            if sum(lock.taken_nr for lock in locks if lock.shared) < 1:
                raise Failed(f"{phase}: only one thread of dfuse has served requests")
            for name, (unit, figure) in figures.items():
                limit = Limit("the older build", figure(then[phase]) if then else None, less=True)
                goal = GOAL_US if (phase, name) == ("create, close", "mount's locks") else None
                self.bench.table.add(GROUP, f"{phase}: {name}", figure(locks), unit, limit, None, goal)

    def run(self) -> None:
        self.bench.attempt(GROUP, "the locks of dfuse", self.measure)

"""Reads what lock_times.c has measured of every mutex in a process."""
import struct
from collections import Counter
from dataclasses import dataclass
from typing import IO

from .procs import call

SLOT = struct.Struct("=QQQqQ16I")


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

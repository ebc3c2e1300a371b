"""mapped_holder.py MOUNT OTHER-MOUNT DFUSE...: replace the dfuse of MOUNT by each program, while a process has locks and dirty pages."""
import fcntl
import mmap
import os
import subprocess
import sys

here, there, *programs = sys.argv[1:]
PITCH = 3 * mmap.PAGESIZE


def is_locked(name, lock):
    with open(f"{there}/{name}", "r+b") as file:
        try:
            lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


class Holder:
    """A mapped file with a lock. Its other descriptor stands for another node."""

    def __init__(self, name, size, lock):
        self.name, self.lock, self.wanted = name, lock, bytearray(b"a" * size)
        self.fd = os.open(f"{here}/{name}", os.O_RDWR | os.O_CREAT | os.O_EXCL)
        os.write(self.fd, self.wanted)
        os.fsync(self.fd)
        lock(self.fd, fcntl.LOCK_EX)
        self.mapping, self.other = mmap.mmap(self.fd, 0), os.open(f"{there}/{name}", os.O_RDWR)

    def store(self, off):
        off %= len(self.wanted)
        self.mapping[off] = self.wanted[off] = ord("s")

    def write_there(self, off):
        off %= len(self.wanted)
        self.wanted[off] = ord("w")
        os.pwrite(self.other, b"w", off)
        self.lock(self.fd, fcntl.LOCK_EX)  # the successor may have no delegation yet
        wrong = [i for i, pair in enumerate(zip(self.mapping[:], self.wanted)) if pair[0] != pair[1]]
        assert not wrong, f"{self.name} has wrong bytes at {wrong[:10]} after a write at {off}"

    def check_stored(self):
        assert os.pread(self.other, len(self.wanted) + 1, 0) == self.wanted


holders = [Holder("mapped_array", 1 << 20, fcntl.lockf), Holder("mapped_small", 5000, fcntl.flock)]
for turn, program in enumerate(programs):
    for holder in holders:
        holder.store(turn * PITCH)
        holder.store((turn + 20) * PITCH + 9)
    subprocess.run([program, "--replace", here], check=True)
    for holder in holders:
        assert is_locked(holder.name, holder.lock), (program, holder.name)
        holder.store(turn * PITCH + 1)
        holder.write_there(turn * PITCH + 5)  # into a page that was dirty during the replacement
        holder.mapping.flush()
        holder.check_stored()
for holder in holders:
    holder.store(100)
    holder.lock(holder.fd, fcntl.LOCK_UN)
    assert not is_locked(holder.name, holder.lock)
    holder.check_stored()

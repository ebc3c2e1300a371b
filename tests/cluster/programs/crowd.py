#!/usr/bin/env python3
"""crowd.py MOUNT OTHER-MOUNT LIBRARY CALLS SEED: 16 processes use MOUNT at once, and one recalls from OTHER-MOUNT.

Every fourth process runs under LIBRARY. Each checks what only it has written.
"""
import contextlib
import fcntl
import mmap
import os
import random
import subprocess
import sys

PROCESS_NR, PAGE = 16, mmap.PAGESIZE
INPUT = bytes(range(256)) * 8192


def write(path: str, data: bytes) -> None:
    with open(path, "wb") as f:
        f.write(data)


def read(path: str) -> bytes:
    with open(path, "rb") as f:
        return f.read()


class Process:
    def __init__(self, number: int, seed: int) -> None:
        self.number, self.random = number, random.Random(seed * 100 + number)
        self.files: dict[str, bytes] = {}

    def name(self) -> str:
        return f"{self.random.choice(['shared', self.number])}/{self.number}.{self.random.randrange(6)}"

    def create(self) -> None:
        name, data = self.name(), self.random.randbytes(self.random.choice([0, 3901, 3901, 70000]))
        write(name, data)
        self.files[name] = data

    def verify(self) -> None:
        name = self.name()
        assert os.path.exists(name) == (name in self.files), name
        assert name not in self.files or read(name) == self.files[name], name

    def remove(self) -> None:
        name = self.name()
        if name in self.files:
            with open(name, "rb") as f:
                os.unlink(name)
                assert f.read() == self.files.pop(name), name

    def rename(self) -> None:
        old, new = self.name(), self.name()
        if old in self.files:
            os.rename(old, new)
            self.files[new] = self.files.pop(old)

    def link(self) -> None:
        name = self.name()
        if name in self.files:
            os.link(name, name + ".link")
            os.chmod(name, 0o640)
            os.setxattr(name, "user.a", b"b")
            assert os.stat(name).st_nlink == 2, name
            os.unlink(name + ".link")

    def move_directory(self) -> None:
        old, new = self.name() + ".old", self.name() + ".new"
        os.mkdir(old)
        os.rename(old, new)
        os.rmdir(new)

    def look_around(self) -> None:
        for entry in list(os.scandir(self.random.choice(["shared", str(self.random.randrange(PROCESS_NR))])))[:6]:
            with contextlib.suppress(FileNotFoundError, IsADirectoryError):
                entry.stat()
                read(entry.path)
        os.statvfs(".")

    def read_input(self) -> None:
        with open("input", self.random.choice(["rb", "r+b"])) as f:
            off = f.seek(self.random.randrange(len(INPUT)))
            os.posix_fadvise(f.fileno(), off, 0, os.POSIX_FADV_DONTNEED)
            assert f.read(400000) == INPUT[off:off + 400000]

    def write_record(self) -> None:
        data, off = self.random.randbytes(PAGE), self.number * PAGE
        with open("records", "r+b", 0) as f:
            if self.random.randrange(2):
                os.pwrite(f.fileno(), data, off)
            else:
                with mmap.mmap(f.fileno(), PAGE, offset=off) as page:
                    page[:] = data
                    page.flush()
            assert os.pread(f.fileno(), PAGE, off) == data

    def count(self) -> None:
        with open("log", "ab") as f:
            f.write(b"x")
        with open("counter", "r+b", 0) as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            os.pwrite(f.fileno(), b"%d" % (int(f.read()) + 1), 0)

    def run(self, call_nr: int) -> None:
        calls = [self.create, self.verify] * 3 + [self.remove, self.rename, self.link, self.move_directory, self.look_around,
                                                  self.read_input, self.write_record, self.count]
        for _ in range(call_nr):
            self.random.choice(calls)()


def main(mount: str, other_mount: str, library: str, calls: str, seed: str) -> None:
    for name in ["shared", *range(PROCESS_NR + 1)]:
        os.mkdir(f"{mount}/{name}")
    for name, data in {"input": INPUT, "records": bytes(PAGE * (PROCESS_NR + 1)), "log": b"", "counter": b"0"}.items():
        write(f"{mount}/{name}", data)
    processes = [subprocess.Popen([sys.executable, os.path.abspath(__file__), "--process", str(i), seed, calls],
                                  cwd=mount if i < PROCESS_NR else other_mount,
                                  env=dict(os.environ, LD_PRELOAD=library if i % 4 == 3 else ""))
                 for i in range(PROCESS_NR + 1)]
    statuses = [process.wait() for process in processes]
    assert not any(statuses), statuses
    assert int(read(f"{other_mount}/counter")) == len(read(f"{other_mount}/log")) > 0


if __name__ == "__main__":
    if sys.argv[1] == "--process":
        Process(int(sys.argv[2]), int(sys.argv[3])).run(int(sys.argv[4]))
    else:
        main(*sys.argv[1:])

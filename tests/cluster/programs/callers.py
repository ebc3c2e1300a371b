"""callers.py CASE DIR DIR: calls whose results must not depend on which thread makes them, through two mounts."""
import os
import stat
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

case = sys.argv[1]
here, there = (Path(top, case) for top in sys.argv[2:4])


def move_files(worker):
    own = here / f"own{worker}"
    own.mkdir()
    for i in range(10):
        name = f"done/{worker}.{i}"
        (there / f"{name}.rival").touch()
        (own / "part").touch()
        (own / "part").stat()
        (own / "part").rename(here / name)
        (there / name).unlink()
        assert not (here / name).exists()


def renames():
    (here / "done").mkdir()
    list(ThreadPoolExecutor(4).map(move_files, range(4)))


def replace_files():
    for i in range(100):
        (there / "new").write_bytes(b"x" * (50000 if i % 2 else 50))
        (there / "new").rename(there / "file")
        (there / "new").symlink_to("file")
        (there / "new").rename(there / "link")


def replaced():
    def read(name):
        while not writer.done():
            assert (here / name).stat().st_size in (50, 50000)
            assert len((here / name).read_bytes()) in (50, 50000)

    (there / "file").write_bytes(b"x" * 50)
    (there / "link").symlink_to("file")
    threads = ThreadPoolExecutor(4)
    writer = threads.submit(replace_files)
    list(threads.map(read, ("file", "file", "link")))
    writer.result()


def fifo():
    for remover in here, there:
        os.mkfifo(here / "pipe")
        fd = os.open(here / "pipe", os.O_RDWR)
        (remover / "pipe").unlink()
        os.fchmod(fd, 0o600)
        for _ in range(3):
            assert stat.S_ISFIFO(os.fstat(fd).st_mode) and os.fstat(fd).st_nlink == 0


def stat_after_lookup():
    other = os.open(there / "file", os.O_CREAT | os.O_RDWR)
    for i in range(100):
        fd = os.open(here / "file", os.O_PATH)
        os.write(other, b"x")
        assert os.fstat(fd).st_size == i + 1
        os.close(fd)


here.mkdir()
globals()[case]()

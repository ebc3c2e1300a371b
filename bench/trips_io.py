"""The calls that some programs of data work make, without those programs:

    trips_io.py model FILE PROCESSES       each process maps the file and reads it, as with safetensors
    trips_io.py epoch DIRECTORY [NR]       read all files in a shuffled order; with NR, by their known names
    trips_io.py samples DIRECTORY NR       read one file in each of NR subdirectories
    trips_io.py columns FILE NR            read NR of 16 columns in each of 4 row groups, as with Parquet
    trips_io.py create DIRECTORY NR BYTES  write new files
"""
import mmap
import os
import random
import sys
from pathlib import Path

COLUMN_NR, GROUP_NR, FOOTER_BYTES = 16, 4, 64 << 10


def model(path: str, process_nr: str) -> None:
    for _ in range(int(process_nr) - 1):
        if os.fork() == 0:
            break
    with open(path, "rb") as f, mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as mapped:
        assert len(mapped[::mmap.PAGESIZE]) > 0
    try:
        while True:
            assert os.wait()[1] == 0
    except ChildProcessError:
        pass


def epoch(directory: str, nr: str = "") -> None:
    names = [str(i) for i in range(int(nr))] if nr else sorted(os.listdir(directory))
    random.Random(1).shuffle(names)
    for name in names:
        Path(directory, name).read_bytes()


def samples(directory: str, nr: str) -> None:
    for i in range(int(nr)):
        Path(directory, str(i), "0").read_bytes()


def columns(path: str, nr: str) -> None:
    fd = os.open(path, os.O_RDONLY)
    size = os.fstat(fd).st_size - FOOTER_BYTES
    os.pread(fd, FOOTER_BYTES, size)
    piece = size // (COLUMN_NR * GROUP_NR)
    for group in range(GROUP_NR):
        for column in range(0, COLUMN_NR, COLUMN_NR // int(nr)):
            os.pread(fd, piece, (group * COLUMN_NR + column) * piece)


def create(directory: str, nr: str, size: str) -> None:
    for i in range(int(nr)):
        Path(directory, f"new{i}").write_bytes(bytes(int(size)))


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])

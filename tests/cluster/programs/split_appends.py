"""split_appends.py DIR DIR: two mounts append at once, in calls that the kernel divides. Every record stays whole."""
import fcntl
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

KINDS = {"long": (os.O_WRONLY, 1, 2500000, 3), "vector": (os.O_WRONLY, 1000, 10, 15), "cached": (os.O_RDWR, 1, 3000, 40)}


def append(path: str, letter: bytes, mode: int, piece_nr: int, piece_bytes: int, record_nr: int) -> None:
    fd = os.open(path, mode)
    fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
    pieces = [bytearray(letter * piece_bytes) for _ in range(piece_nr)]
    for _ in range(record_nr):
        assert os.writev(fd, pieces) == piece_nr * piece_bytes
    os.close(fd)


for kind, how in KINDS.items():
    file, size = Path(sys.argv[1], kind), how[1] * how[2]
    file.touch()
    with ThreadPoolExecutor() as pool:
        for done in [pool.submit(append, f"{top}/{kind}", letter, *how) for top, letter in zip(sys.argv[1:], (b"a", b"b"))]:
            done.result()
    data = file.read_bytes()
    records = sorted(data[at:at + size] for at in range(0, len(data), size))
    assert records == [b"a" * size] * how[3] + [b"b" * size] * how[3], kind

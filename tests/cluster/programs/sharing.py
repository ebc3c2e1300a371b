"""sharing.py CASE DIR...: the requests that a file costs while other nodes have its pages, and what those nodes see."""
import ctypes
import mmap
import os
import random
import re
import sys
import time
import urllib.request
from pathlib import Path

case = sys.argv[1]
paths = [Path(top, case) for top in sys.argv[2:]]
MIB = 1 << 20


def requests():
    """For some seconds after a node has begun to watch, each update is refused once. That does not count."""
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(os.environ["METRICS"]) as page:
        text = page.read().decode()
    sent, refused = (sum(map(float, re.findall(rf"^{name}.* (\S+)$", text, re.M)))
                     for name in ('daos_engine_requests_total.*kind="client"', "daos_target_refused_requests_total"))
    return sent - refused


def cost(work, *args):
    """Each node that has pages also sends a few requests a second."""
    before, began = requests(), time.monotonic()
    work(*args)
    return requests() - before - 2 * len(paths) * int(time.monotonic() - began)


def mapped(path, flags=os.O_RDWR):
    return mmap.mmap(os.open(path, flags), 0, prot=mmap.PROT_READ | (mmap.PROT_WRITE if flags == os.O_RDWR else 0))


def flushed_array_streams():
    """However it was flushed, and although the writer still has it mapped."""
    for piece, pitch in (192 << 10, 256 << 10), (16 << 10, 32 << 10), (4 << 10, 24 << 10):
        names, size = [Path(f"{path}.{piece}") for path in paths], 6 * MIB
        wanted = (b"x" * piece + bytes(pitch - piece)) * (size // pitch)
        with names[0].open("wb") as file:
            file.truncate(size)
        writer = mapped(names[0])
        for off in range(0, size, pitch):
            writer[off:off + piece] = b"x" * piece
        writer.flush()
        reader = mapped(names[1], os.O_RDONLY)
        nr = cost(lambda: [reader[off] for off in range(0, size, mmap.PAGESIZE)])
        print(f"pieces of {piece}: {nr / (size // MIB)} requests for each MiB")
        assert reader[:] == wanted and nr <= 40 * size // MIB


def overwrite(fd, nr):
    for i in range(nr):
        os.pwrite(fd, b"w" * 100, 100 * i)


def other_parts_cost_nothing():
    """Each reader keeps using its part, and sees the changes of that."""
    with paths[0].open("wb") as file:
        file.truncate(len(paths) * 8 * MIB)
    fd = os.open(paths[0], os.O_WRONLY)
    overwrite(fd, 50)
    alone = cost(overwrite, fd, 50)
    readers = [mapped(path) for path in paths[1:]]

    def read_own(turn):
        for nr, reader in enumerate(readers, 1):
            os.pwrite(fd, bytes([turn]), nr * 8 * MIB)
            assert reader[nr * 8 * MIB] == turn

    for turn in range(1, 4):
        read_own(turn)
        overwrite(fd, 5)
    nr = cost(overwrite, fd, 50)
    print(f"{nr / 50} requests for each write, and {alone / 50} without readers")
    assert nr < alone + 50 * 2  # the writer tells the home, and each node that hears costs two more
    read_own(4)
    assert all(reader[:100] == b"w" * 100 for reader in readers)
    os.pwrite(fd, b"new", 0)
    assert all(reader[:3] == b"new" for reader in readers)


def idle_readers_leave():
    """They have read through O_RDWR, with read() or a mapping."""
    paths[0].write_bytes(b"a" * MIB)
    readers = [mapped(path) for path in paths[1:]]
    assert all(reader[0] == ord("a") for reader in readers)
    fd = os.open(paths[0], os.O_WRONLY)

    def extend(nr):
        for _ in range(nr):
            os.pwrite(fd, b"e" * 5000, os.lseek(fd, 0, os.SEEK_END))

    alone = cost(extend, 1)
    extend(100)
    nr = cost(lambda end: [os.pwrite(fd, b"e" * 5000, end + 5000 * i) for i in range(50)], os.fstat(fd).st_size)
    print(f"{alone} requests for the first write, and {nr / 50} for a later one")
    assert nr < 50 * 3
    os.pwrite(fd, b"b", 0)
    assert all(reader[0] == ord("b") for reader in readers)


def random_parts_stay_current():
    """Nodes load, write, extend and truncate in turn. Each mapping is longer than the file."""
    libc, draw, most = ctypes.CDLL(None), random.Random(1), 48 * MIB
    libc.mmap.restype, model = ctypes.c_void_p, bytearray(16 * MIB)
    with paths[0].open("wb") as file:
        file.truncate(len(model))
    fds = [os.open(path, os.O_RDWR) for path in paths]
    bases = [libc.mmap(None, ctypes.c_size_t(most), mmap.PROT_READ, mmap.MAP_SHARED, fd, ctypes.c_long(0)) for fd in fds]
    for step in range(600):
        node, kind = draw.randrange(len(paths)), draw.random()
        off = draw.randrange(len(model) // MIB) * MIB + draw.choice([0, 100, 8192])
        if kind < 0.03:
            del model[draw.randrange(8, len(model) // MIB + 1) * MIB:]
            os.ftruncate(fds[node], len(model))
        elif kind < 0.55:
            data = bytes([step % 255 + 1]) * draw.choice([10, 8192])
            if kind < 0.09 and len(model) < most:
                model += bytes(MIB)
                off = len(model) - len(data)
            model[off:off + len(data)] = data
            os.pwrite(fds[node], data, off)
        else:
            # A node that has given its pages up learns the size with its next load.
            for at in node * MIB, off if kind < 0.9 else len(model) - 10:
                assert ctypes.string_at(bases[node] + at, 10) == model[at:at + 10], (step, node, at)


globals()[case]()

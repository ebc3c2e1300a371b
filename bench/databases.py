"""databases.py DIRECTORY: print as JSON how long SQLite, h5py and other users of O_RDWR descriptors take."""
import json
import mmap
import os
import random
import sqlite3
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

ROW_NR = 100_000  # 22 MB, where SQLite caches 2
DATASET_NR = 300
seconds: dict[str, float] = {}


@contextmanager
def timed(row: str) -> Iterator[None]:
    begin = time.monotonic()
    yield
    seconds[row] = time.monotonic() - begin


def sqlite(path: str) -> None:
    rng = random.Random(1)
    with timed("SQLite, load"), closing(sqlite3.connect(path)) as db, db:
        db.execute("create table t (id integer primary key, text)")
        db.executemany("insert into t values (?, ?)", ((i, f"{i:0200}") for i in range(ROW_NR)))
    with timed("SQLite, 3 scans"), closing(sqlite3.connect(path)) as db:
        for _ in range(3):
            db.execute("select count(*) from t where text like '%77%'").fetchone()
    with timed("SQLite, 10,000 lookups"), closing(sqlite3.connect(path)) as db:
        db.execute("begin")
        for _ in range(10_000):
            db.execute("select text from t where id = ?", (rng.randrange(ROW_NR),)).fetchone()
    with timed("SQLite, 100 commits"), closing(sqlite3.connect(path)) as db:
        for _ in range(100):
            with db:
                db.execute("update t set text = 'new' where id = ?", (rng.randrange(ROW_NR),))
    os.unlink(path)


def hdf5(path: str) -> None:
    try:
        import h5py  # type: ignore
    except ImportError:
        print("h5py is not installed (python3-h5py), so its rows are left out", file=sys.stderr)
        return
    with timed("h5py, write"), h5py.File(path, "w") as f:
        for i in range(DATASET_NR):
            f.create_dataset(str(i), (12_000,), "f8")[:] = i
    with timed("h5py, 3 reads in mode r+"), h5py.File(path, "r+") as f:
        for i in range(3 * DATASET_NR):
            f[str(i % DATASET_NR)][:].sum()
    with timed("h5py, update"), h5py.File(path, "r+") as f:
        for i in range(DATASET_NR):
            f[str(i)][:100] += 1
    os.unlink(path)


def existing_file(path: str) -> None:
    def write(record_bytes: int, rank: int = 0, rank_nr: int = 1) -> None:
        with open(path, "r+b", 0) as f:
            for i in range(rank, 600, rank_nr):
                os.pwrite(f.fileno(), data[:record_bytes], i * record_bytes)

    data = random.Random(1).randbytes(40 << 20)
    with open(path, "wb") as out:
        out.write(data)
    with timed("r+, unaligned writes"):
        write(47_008)
    with timed("r+, 4 aligned writers"), ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda rank: write(65_536, rank, 4), range(4)))
    with timed("r+, 3 readings"):
        for _ in range(3):
            with open(path, "r+b", 0) as f:
                while f.read(1 << 17):
                    pass
    with timed("r+, filling a mapping"), open(path, "r+b", 0) as f, mmap.mmap(f.fileno(), 0) as mapping:
        mapping[:] = data
        mapping.flush()
    os.unlink(path)


sqlite(os.path.join(sys.argv[1], "bench.db"))
hdf5(os.path.join(sys.argv[1], "bench.h5"))
existing_file(os.path.join(sys.argv[1], "bench.dat"))
print(json.dumps(seconds))

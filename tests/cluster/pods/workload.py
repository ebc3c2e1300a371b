"""workload.py NAME: the program of a pod. It shares an SQLite database and checked files in /volume with another pod.

After each round it prints how many it has committed, and how many calls have failed with EIO. Wrong data ends it.
"""
import contextlib
import errno
import os
import random
import sqlite3
import sys
import time

name = sys.argv[1]
rng = random.Random(name)
committed, loss_nr = [], 0


def contents(writer, number):
    return random.Random(f"{writer} {number}").randbytes(1 + number * 7919 % 50000)


def one_round(db, number):
    with open(f"{name}.{number}", "wb") as file:
        file.write(contents(name, number))
        os.fsync(file)
    db.execute("begin immediate")
    db.execute("create table if not exists files (writer, number, total)")
    rows = db.execute("select writer, number, total from files order by rowid").fetchall()
    assert [row[2] for row in rows] == list(range(len(rows))), "two pods had the lock at once"
    assert {(name, own) for own in committed} <= {row[:2] for row in rows}, "a commit is lost"
    assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
    db.execute("insert into files values (?, ?, ?)", (name, number, len(rows)))
    db.execute("commit")
    committed.append(number)
    for writer, other, _ in rows[-2:] + rng.sample(rows, min(len(rows), 2)):
        with open(f"{writer}.{other}", "rb") as file:
            assert file.read() == contents(writer, other), f"{writer}.{other} is wrong"
    return len({row[0] for row in rows})


os.umask(0o002)
os.chdir("/volume")
os.close(os.open("db", os.O_CREAT | os.O_RDWR, 0o664))
log = os.open(f"{name}.log", os.O_CREAT | os.O_RDWR)  # it has no lock, and so outlasts everything
for number in range(1 << 30):
    os.pwrite(log, b"%10d" % number, 0)
    assert int(os.pread(log, 10, 0)) == number
    try:
        with contextlib.closing(sqlite3.connect("db", timeout=600, isolation_level=None)) as db:
            writer_nr = one_round(db, number)
        print(len(committed), loss_nr, writer_nr, flush=True)
    except (sqlite3.DatabaseError, OSError) as error:
        # SQLite reports the EIO of a read as corruption. A database that is really corrupt lets no further round succeed.
        reported = getattr(error, "sqlite_errorname", "")
        if getattr(error, "errno", 0) != errno.EIO and not reported.startswith(("SQLITE_IOERR", "SQLITE_CORRUPT")):
            raise
        loss_nr += 1
    time.sleep(0.3)

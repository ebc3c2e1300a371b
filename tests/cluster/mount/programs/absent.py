"""Programs for client nodes that come and go. Each records what was acknowledged to it in the present directory.

    absent.py WORK DIR NODE     until the file "enough" exists; WORK is sqlite, flock, lockf, ofd or drafts
    absent.py check DIR...      compare the records of all nodes with the files
"""
import errno
import fcntl
import glob
import itertools
import os
import random
import sqlite3
import struct
import sys
import time

ROW_NR = 20  # of a transaction
LOCKS = {
    "flock": lambda fd: fcntl.flock(fd, fcntl.LOCK_EX),
    "lockf": lambda fd: fcntl.lockf(fd, fcntl.LOCK_EX),
    "ofd": lambda fd: fcntl.fcntl(fd, fcntl.F_OFD_SETLKW, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)),
}


def record(name, node, text):
    with open(f"{name}.{node}.record", "a") as f:
        f.write(f"{text}\n")


def records(name):
    lines = []
    for path in glob.glob(f"{name}.*.record"):
        with open(path) as f:
            lines += f.read().split()
    return lines


def linger():
    time.sleep(random.uniform(0, 0.3))


def descriptor_of(path):
    return next(int(fd) for fd in os.listdir("/proc/self/fd") if os.readlink(f"/proc/self/fd/{fd}") == path)


def insert(top, node, nr):
    db = sqlite3.connect(f"{top}/db", timeout=1, isolation_level=None)
    try:
        db.execute("BEGIN IMMEDIATE")
        db.execute("CREATE TABLE IF NOT EXISTS t (name TEXT, filler BLOB)")
        db.executemany("INSERT INTO t VALUES (?, ?)", [(f"{node}-{nr}", os.urandom(300))] * ROW_NR)
        linger()
        db.execute("COMMIT")
        record("sqlite", node, f"{node}-{nr}")
    except sqlite3.OperationalError as e:
        print(e, flush=True)
    except sqlite3.DatabaseError:
        # SQLite also says "malformed" when a read fails with EIO. If its descriptor can read, the damage is real.
        os.pread(descriptor_of(f"{top}/db"), 1, 0)
        raise
    finally:
        db.close()


def count(top, node, kind):
    with open(f"{top}/{kind}", "r+b", buffering=0, opener=lambda path, flags: os.open(path, flags | os.O_CREAT)) as f:
        LOCKS[kind](f.fileno())
        value = int(f.read() or 0) + 1
        linger()
        os.pwrite(f.fileno(), b"%9d" % value, 0)
        record(kind, node, value)


def draft(top, node, nr):
    """Write a file with write-behind. Then replace the text of another node's latest file, which it may still have open."""
    name = f"{node}-{nr}"
    with open(f"{top}/{name}", "wb", buffering=0) as f:
        f.write(b"first")
        record("written", node, name)
        linger()
    record("stored", node, name)
    for name in [name for name in records("written") if not name.startswith(node)][-1:]:
        record("tried", node, name)
        with open(f"{top}/{name}", "wb", buffering=0) as f:
            f.write(b"second")
        record("replaced", node, name)


def work(kind, top, node):
    for nr in itertools.count():
        if os.path.exists("enough"):
            return
        try:
            if kind in LOCKS:
                count(top, node, kind)
            else:
                {"sqlite": insert, "drafts": draft}[kind](top, node, nr)
            record("round", f"{node}.{kind}", nr)
        except OSError as e:
            if e.errno not in (errno.EIO, errno.ENOLCK):
                raise
            print(e, flush=True)
        linger()


def content(path):
    with open(path, "rb") as f:
        return f.read()


def check(top, drafts):
    db = sqlite3.connect(f"{top}/db")
    assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    rows = dict(db.execute("SELECT name, count(*) FROM t GROUP BY name"))
    assert set(rows.values()) == {ROW_NR}, "a transaction is there in part"
    assert not set(records("sqlite")) - set(rows), "committed rows are lost"
    for kind in LOCKS:
        values = [int(value) for value in records(kind)]
        assert len(set(values)) == len(values), f"two nodes counted at once under {kind}"
        assert int(content(f"{top}/{kind}")) >= max(values), f"the counter under {kind} went back"
    for name in set(records("replaced")):
        assert content(f"{drafts}/{name}") == b"second", f"delayed writes replaced the newer {name}"
    for name in set(records("stored")) - set(records("tried")):
        assert content(f"{drafts}/{name}") == b"first", f"{name} is lost"
    print({name: len(records(name)) for name in ("sqlite", *LOCKS, "stored", "replaced")})


if sys.argv[1] == "check":
    check(*sys.argv[2:])
else:
    work(*sys.argv[1:])

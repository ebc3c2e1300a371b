"""counting.py flock|lockf|sqlite FILE: raise the number in FILE under a lock, and print each new value, until the file `stop` exists."""
import fcntl
import os
import sqlite3
import sys
import time

kind, path = sys.argv[1:]


def count_in_file():
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    getattr(fcntl, kind)(fd, fcntl.LOCK_EX)
    number = int(os.pread(fd, 20, 0) or 0) + 1
    time.sleep(0.02)
    os.pwrite(fd, b"%d" % number, 0)
    os.close(fd)
    return number


def count_in_database():
    db = sqlite3.connect(path, timeout=120, isolation_level=None)
    db.execute("begin immediate")
    db.execute("create table if not exists counted (number)")
    number = db.execute("select count(*) + 1 from counted").fetchone()[0]
    db.execute("insert into counted values (?)", (number,))
    db.execute("commit")
    db.close()
    return number


try:
    while not os.path.exists("stop"):
        os.write(1, b"%d\n" % (count_in_database() if kind == "sqlite" else count_in_file()))
        time.sleep(0.02)
finally:
    open("stop", "w").close()

"""neighbour.py DIR: write HDF5 and SQLite, with a line for each step, until the file `stop` exists.

Then check them, and that no other task has left a lock."""
import fcntl
import glob
import os
import sqlite3
import sys

import h5py

top = sys.argv[1]
db = sqlite3.connect(f"{top}/steps.db")
db.execute("pragma journal_mode=wal")
db.execute("create table steps (step)")
step = 0
with h5py.File(f"{top}/steps.h5", "w") as file:
    rows = file.create_dataset("rows", (0, 1000), maxshape=(None, 1000), dtype="i8")
    while not os.path.exists("stop"):
        rows.resize(step + 1, axis=0)
        rows[step] = step
        file.flush()
        with db:
            db.execute("insert into steps values (?)", (step,))
        print(step, flush=True)
        step += 1
with h5py.File(f"{top}/steps.h5") as file:
    assert [set(row) for row in file["rows"][:]] == [{i} for i in range(step)]
assert db.execute("select step from steps").fetchall() == [(i,) for i in range(step)]
assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
db.close()
locks = glob.glob(f"{top}/lock.*")
assert len(locks) == 2
for path in locks:
    with open(path) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)

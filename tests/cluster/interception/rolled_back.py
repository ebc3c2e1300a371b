"""rolled_back.py DIR READY DONE: hold files open while the container is rolled back.

The snapshot has DIR/kept and DIR/grown, which both hold "old". The rollback comes between the files READY and DONE.
"""

import os
import sys
import time

folder, ready, done = sys.argv[1:]
removed = {}
for size in (10, 100000):
    for use in ("used", "unused"):
        path = f"{folder}/{use}{size}"
        with open(path, "wb") as file:
            file.write(b"x" * size)
        removed[path] = os.open(path, os.O_RDWR)
        if use == "used":
            os.pwrite(removed[path], b"y", 0)
kept, grown = (os.open(f"{folder}/{name}", os.O_RDWR) for name in ("kept", "grown"))
os.pwrite(grown, b"x" * 100000, 0)
open(ready, "w").close()
deadline = time.monotonic() + 120
while not os.path.exists(done):
    assert time.monotonic() < deadline
    time.sleep(0.1)

for fd in (*removed.values(), kept, grown):
    try:
        os.pwrite(fd, b"z", 0)
        os.fsync(fd)
    except OSError:
        continue
    sys.exit(f"{folder}: descriptor {fd} can still write")

"""torn_copies.py MOUNT OTHER-MOUNT URL: copy a file that one node keeps writing, just after another node has closed it.

The writer stores a counter at the beginning and then at the end, so in every version the two differ by at most one.
"""
import multiprocessing
import os
import subprocess
import sys
import time
from pathlib import Path

BYTES = 24 << 20
path, other_path, url = (f"{top}/file" for top in sys.argv[1:])
context = multiprocessing.get_context("fork")
has_begun, ends = context.Event(), context.Event()


def count():
    fd, nr = os.open(path, os.O_WRONLY), 0
    while not ends.wait(0.005):
        nr += 1
        for off in 0, BYTES - 8:
            os.pwrite(fd, nr.to_bytes(8, "little"), off)
        has_begun.set()


Path(path).write_bytes(bytes(BYTES))
writer = context.Process(target=count, daemon=True)
writer.start()
has_begun.wait()
for i in range(3):
    time.sleep(3.5)  # until the writer's changes show in the file's time again
    with open(other_path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), b"b", 5000)
    copy = subprocess.run(["daos", "filesystem", "copy", "--src", url, "--dst", f"copy.{i}"],
                          stderr=subprocess.PIPE, text=True, check=False)
    if copy.returncode == 0:
        data = Path(f"copy.{i}").read_bytes()
        first, last = (int.from_bytes(counter, "little") for counter in (data[:8], data[-8:]))
        assert first - last in (0, 1), f"the copy begins with version {first} and ends with version {last}"
    else:
        assert "keeps changing" in copy.stderr, copy.stderr
ends.set()
writer.join()
assert writer.exitcode == 0

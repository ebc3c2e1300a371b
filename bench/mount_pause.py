"""The pauses of a writer on a mount: mount_pause.py DIRECTORY SAME-ON-ANOTHER-MOUNT.

It writes 16 KiB to each of 16 files in turn, and keeps a further file in the cache of the other mount. It answers lines on
standard input as obj_pause does.
"""
import itertools
import json
import os
import select
import sys
import threading
import time

FILE_NR, BLOCK_NR, BLOCK = 16, 7, bytes(16 << 10)
REST_S = 0.004  # so that aggregation keeps up, and the pool does not fill


def keep_cached(path: str) -> None:
    while True:
        os.stat(path)
        time.sleep(0.1)


def main() -> None:
    here, there = sys.argv[1:]
    os.makedirs(f"{here}/inputs/one")
    files = [os.open(f"{here}/{i}", os.O_WRONLY | os.O_CREAT) for i in range(FILE_NR)]
    threading.Thread(target=keep_cached, args=(f"{there}/inputs/one",), daemon=True).start()
    writes, longest = 0, 0.0
    for i in itertools.count():
        began = time.monotonic()
        # Every other file stays small, so that its writes change the directory.
        os.pwrite(files[i % FILE_NR], BLOCK, i % 2 * (i % BLOCK_NR) * len(BLOCK))
        writes, longest = writes + 1, max(longest, time.monotonic() - began)
        if select.select([0], [], [], REST_S)[0]:
            if not os.read(0, 64):
                return
            print(json.dumps({"writes": writes, "longest_s": longest}), flush=True)
            writes, longest = 0, 0.0


main()

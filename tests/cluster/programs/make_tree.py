"""Make a tree of files for tests to copy: make_tree.py DIR FILES. The same arguments give the same tree."""
import os
import random
import sys

top, count = sys.argv[1], int(sys.argv[2])
rng = random.Random(count)
os.mkdir(top)
for i in range(count):
    # most files lie in the top directory, as in a directory of headers
    folder = top if i % 3 != 2 else os.path.join(top, f"dir{i % 23}", *(["sub"] if i % 2 else []))
    os.makedirs(folder, exist_ok=True)
    size = 0 if i % 97 == 5 else min(int(rng.lognormvariate(8, 1.4)), 400_000)
    with open(os.path.join(folder, f"file{i}"), "wb") as f:
        f.write(rng.randbytes(size))
os.symlink("file0", os.path.join(top, "link"))

"""Run from a virtual environment in the container: worker processes, a subprocess and a module written a moment ago."""
import importlib
import mmap
import multiprocessing
import os
import subprocess
import sys
import tempfile


def write_part(number):
    with open("shared", "r+b") as f:
        f.seek(number * 100000)
        f.write(bytes([number]) * 100000)


if __name__ == "__main__":
    print(os.path.basename(sys.prefix))
    for method in ("fork", "spawn"):
        with open("shared", "wb") as f:
            f.write(b"the parent has used the container")
        with multiprocessing.get_context(method).Pool(2) as pool:
            pool.map(write_part, range(6))
        with open("shared", "rb") as f, mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as data:
            print(method, len(data), sum(data[:]))
    with tempfile.TemporaryFile("w+", dir=".") as f:
        print("from the parent", file=f, flush=True)
        subprocess.run(["echo", "from the child"], stdout=f, check=True)
        f.seek(0)
        print(f.read().splitlines())
    with open("fresh.py", "w") as f:
        print("VALUE = 42", file=f)
    print(importlib.import_module("fresh").VALUE)

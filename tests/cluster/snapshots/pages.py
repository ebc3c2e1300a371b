"""pages.py DIR OTHER_DIR CONTAINER: the kernel's pages after a rollback. The directories are two mounts of the container."""

import errno
import mmap
import os
import subprocess
import sys

here, there, cont = sys.argv[1:]
SIZES = {"small": 100, "large": 200000}


def daos(verb):
    subprocess.run(["daos", "container", verb, "tank", cont, "--snap=pages"], check=True)


def put(path, byte, size):
    """Neither the size nor the mtime tells the versions apart."""
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.pwrite(fd, byte * size, 0)
    os.close(fd)
    os.utime(path, (1, 1))


def get(path):
    with open(path, "rb") as file:
        return file.read()


files = [(f"{use}.{kind}", size) for use in ("open", "closed", "again") for kind, size in SIZES.items()]
for name, size in files:
    put(f"{there}/{name}", b"1", size)
daos("create-snap")
files += [(f"open.new.{kind}", size) for kind, size in SIZES.items()]
held = {}
for name, size in files:
    put(f"{there}/{name}", b"2", size)
    assert get(f"{here}/{name}") == b"2" * size
    if name.startswith("open"):
        fd = os.open(f"{here}/{name}", os.O_RDONLY)
        held[name] = fd, mmap.mmap(fd, size, prot=mmap.PROT_READ)
        assert held[name][1][:] == b"2" * size
daos("rollback")
for name, size in files:
    if name.startswith("open.new"):
        try:
            sys.exit(f"{name}: read {os.pread(held[name][0], 10, 0)!r}")
        except OSError as error:
            assert error.errno == errno.ESTALE, (name, error)
    elif name.startswith("open"):
        assert held[name][1][:] == b"1" * size, name
        assert os.pread(held[name][0], size, 0) == b"1" * size, name
    elif name.startswith("closed"):
        assert get(f"{here}/{name}") == b"1" * size, name
    else:  # the same number of changes as before the rollback
        put(f"{there}/{name}", b"3", size)
        assert get(f"{here}/{name}") == b"3" * size, name

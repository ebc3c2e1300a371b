"""inherited.py DIR: a child reads a file that its parent has closed and removed. It gets all of the file, or an error."""
import errno
import os
import subprocess
import sys
import time


def child_reads(fd, data, early, to_parent, from_parent):
    if early:
        os.pread(fd, 1, 0)
    os.write(to_parent, b".")
    os.read(from_parent, 1)
    try:
        return os.pread(fd, len(data) + 1, 0) == data
    except OSError as e:
        return not early and e.errno in (errno.ESTALE, errno.EIO)


def after_fork(path, data, early):
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.write(fd, data)
    ready, removed = os.pipe(), os.pipe()
    if os.fork() == 0:
        os._exit(not child_reads(fd, data, early, ready[1], removed[0]))
    os.read(ready[0], 1)
    os.close(fd)
    os.unlink(path)
    time.sleep(0.2)  # the file is freed in the background
    os.write(removed[1], b".")
    assert os.wait()[1] == 0, (len(data), early)


def after_exec(path, data):
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.pwrite(fd, data, 0)
    os.unlink(path)
    cat = subprocess.run(["sh", "-c", "cat | cat"], stdin=fd, capture_output=True)
    assert cat.stderr or cat.stdout == data, len(data)


for size in (100, 1 << 20):
    after_fork(f"{sys.argv[1]}/inherited", b"x" * size, False)
    after_fork(f"{sys.argv[1]}/inherited", b"x" * size, True)
    after_exec(f"{sys.argv[1]}/inherited", b"x" * size)

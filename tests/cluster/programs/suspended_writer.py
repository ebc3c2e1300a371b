#!/usr/bin/env python3
"""suspended_writer.py FILE COMMAND: keep writing FILE, and be suspended while the shell command runs."""
import os
import subprocess
import sys

WRITE_BYTES = 4 << 20


def main(path, command):
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
    os.pwrite(fd, bytes(WRITE_BYTES), 0)
    child = subprocess.Popen(f"trap 'kill -CONT $PPID' EXIT; sleep 0.3; kill -STOP $PPID; {command}", shell=True)
    data, other = os.urandom(WRITE_BYTES), os.urandom(WRITE_BYTES)
    while child.poll() is None:
        data, other = other, data
        assert os.pwrite(fd, data, 0) == WRITE_BYTES
    assert child.returncode == 0
    with open(path, "rb") as file:
        assert file.read() == data


if __name__ == "__main__":
    main(*sys.argv[1:])

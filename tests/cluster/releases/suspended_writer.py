#!/usr/bin/env python3
"""suspended_writer.py FILE COMMAND: keep writing FILE, and be suspended while the shell command runs."""
import os
import subprocess
import sys

WRITE_BYTES = 4 << 20


def main(path, command):
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
    data, other = os.urandom(WRITE_BYTES), os.urandom(WRITE_BYTES)
    os.pwrite(fd, data, 0)
    child = subprocess.Popen(f"trap 'kill -CONT $PPID' EXIT; sleep 0.3; kill -STOP $PPID; {command}", shell=True)
    while child.poll() is None:
        data, other = other, data
        assert os.pwrite(fd, data, 0) == WRITE_BYTES
    assert child.returncode == 0
    with open(path, "rb") as file:
        got = file.read()
    wrong = [at for at in range(0, WRITE_BYTES, 1 << 18) if got[at:at + 64] != data[at:at + 64]]
    assert got == data, f"{len(got)} bytes, {got.count(0)} zeros, wrong at {wrong}"


if __name__ == "__main__":
    main(*sys.argv[1:])

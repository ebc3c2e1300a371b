"""long_writers.py FILE STOP-FILE: kill writers during long calls, until STOP-FILE exists. Run it under libpil4dfs.so.

Each writer must leave a beginning of its data, and a second one then completes the file from its size on.
"""
import os
import random
import signal
import sys
import time

path, stop_file = sys.argv[1:]
MIB = 1 << 20
draw = random.Random(path)
data = draw.randbytes(MIB + 1).replace(b"\0", b"\1") * 40
took, killed_nr = 0.0, 0


def stored():
    with open(path, "rb", buffering=0) as file:
        found = file.read()
    assert found == data[:len(found)], f"{path} has wrong bytes below its size {len(found)}"
    return len(found)


def write_from(fd, offset):
    while offset < len(data):
        offset += os.pwrite(fd, memoryview(data)[offset:], offset)


while killed_nr < 3 or not os.path.exists(stop_file):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    first = draw.choice([0, MIB, draw.randrange(3 * MIB)])
    os.pwrite(fd, data[:first], 0)
    began = time.monotonic()
    writer = os.fork()
    if writer == 0:
        write_from(fd, first)
        os._exit(0)
    if took > 0:
        time.sleep(draw.uniform(0, took))
        os.kill(writer, signal.SIGKILL)
    status = os.waitpid(writer, 0)[1]
    assert status in (0, signal.SIGKILL), status
    killed_nr += status != 0
    if status == 0:
        took = min(time.monotonic() - began, 2)
    write_from(fd, stored())
    os.close(fd)
    assert stored() == len(data)
print(f"{killed_nr} writers were killed")

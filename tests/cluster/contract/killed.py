"""Writers that are killed or suspended in a write of many chunks, while one engine may be behind the others.

Every byte of a write that has returned must stay. A sole writer that extends a file shows a beginning of its write, also in a snapshot.
Below other data a gap may stay, and dfuse must then log it.
"""
import ctypes
import errno
import itertools
import mmap
import os
import re
import signal
import subprocess
import sys
import time

from calls import check, libc
from races import Violation

MIB = 1 << 20
WRITER = """
import os, sys
fd, first, length = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND * ("append" in sys.argv[4:])), int(sys.argv[2]), int(sys.argv[3])
os.write(fd, b"a" * (first // 2))
os.write(fd, b"a" * (first - first // 2))
data = b"k" * length
print(flush=True); input()
os.write(fd, data)
print(flush=True); input()
"""
CLASSES = ("SX", "SX", "SX", "RP_2GX", "EC_2P1GX")  # with three targets, every redundant chunk waits for the slow engine
COMPANY = ("none", "none", "none", "preallocated", "behind", "inside")
LATE_CALLS, ZERO_RANGE = ("allocate", "zero", "truncate", "store"), 16


def write_at(path, offset, data):
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), data, offset)


def runs(data):
    return " ".join(f"{sum(1 for _ in group)}*{chr(value)!r}" for value, group in itertools.groupby(data))


def gap_check(log, name, data, first):
    """A gap inside the killed write must be in the log."""
    gap, last = data.find(0, first), data.rfind(b"k")
    if not 0 <= gap < last:
        return
    with open(log) as file:
        told = re.search(rf"killed while it wrote '{name}', and bytes (\d+) to (\d+) ", file.read())
    if not told or int(told[1]) > gap or int(told[2]) < last:
        raise Violation(f"{name} has a gap at {gap}, and data up to {last}; {log} says {told and told[0]}")


def kill_one(site, mounts, random, name):
    client = random.choice([client for client in site.clients if client.environment])
    company, first, length = random.choice(COMPANY), random.randrange(6 * MIB, 9 * MIB), random.randrange(6 * MIB, 14 * MIB)
    engine, delay = random.choice([None, *site.engines()]), random.random()
    path, other, reader = (f"{mount.path}/{name}" for mount in random.choices(mounts, k=3))
    marks = {"behind": first + length + 5, "inside": first + length - random.randrange(1, 3 * MIB)}
    object_class = random.choice(CLASSES)
    subprocess.run(["daos", "filesystem", "set-attr", "--path", path, "--oclass", object_class], check=True, stdout=subprocess.DEVNULL)
    if company == "preallocated":
        os.truncate(path, first + length)
    job = subprocess.Popen([sys.executable, "-BS", "-c", WRITER, path, str(first), str(length)], env=os.environ | client.environment,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    if not job.stdout.readline():
        raise Violation(f"the first write of {client.name} has failed")
    if company in marks:
        write_at(other, marks[company], b"o")
    if engine:
        os.kill(engine, signal.SIGSTOP)
    try:
        job.stdin.write(b"\n")
        time.sleep(0.2 + 0.3 * delay if engine else 0.03 * delay)
        job.kill()
    finally:
        if engine:
            time.sleep(2 * delay)  # the close of the dying process has to wait for the engine
            os.kill(engine, signal.SIGCONT)
    returned = bool(job.communicate()[0])
    size = os.stat(reader).st_size
    fd = os.open(reader, os.O_RDONLY | os.O_DIRECT)  # a read of a gap would wait for 10 s if the killed write has made the end
    data = os.pread(fd, 32 * MIB if company in ("none", "behind") or returned else first, 0)
    mark = os.pread(fd, 1, marks[company]) if company in marks else b""
    os.close(fd)
    os.unlink(path)
    site.call_nr += 4

    least = marks[company] + 1 if company in marks else first + length if company == "preallocated" else first
    holds = size >= least and data.startswith(b"a" * first + b"k" * length * returned)
    if company == "none":
        holds = holds and data[first:] == b"k" * (size - first)
        with open(os.path.dirname(path) + ".log") as log:
            if told := re.search(rf".*killed while it wrote '{name}'.*", log.read()):
                raise Violation(f"the file of a sole writer was not cut in time: {told[0]}")
    elif company in marks:
        holds = holds and mark in (b"o", b"k" if company == "inside" else b"o")
    if not holds:
        raise Violation(f"{client.name} was killed in a write of {length} bytes at {first} of {object_class}, "
                        f"with the company '{company}'; "
                        f"the size is {size}, the mark is {mark}, and the file begins with {runs(data)}")
    gap_check(os.path.dirname(path) + ".log", name, data, first)


def wait_for_refusal(path: str, wanted: bool = True) -> None:
    """Until each of several chunks is refused for the quota, or none is."""
    def is_refused(fd: int, chunk: int) -> bool:
        try:
            return not os.pwrite(fd, bytes(1 << 16), chunk * MIB)
        except OSError as error:
            if error.errno != errno.EDQUOT:
                raise
            return True
    with open(os.open(path, os.O_WRONLY), "wb", buffering=0) as file:
        for _ in range(600):
            if all(is_refused(file.fileno(), chunk) == wanted for chunk in range(1, 7)):
                return
            time.sleep(0.1)
    raise Violation("the new quota has no effect")


def suspend_one(site, mounts, random, name, call, quota=None):
    """Another mount relies on the chunks of a suspended write, without changing a byte of them."""
    client, engine = random.choice([client for client in site.clients if client.environment]), random.choice(site.engines())
    first, length = random.randrange(6 * MIB, 9 * MIB), 12 * MIB
    path, other = (f"{mount.path}/{name}" for mount in random.sample(mounts, 2))
    back = random.choice([0, random.randrange(3 * MIB)])
    for new in [path] + [path + "-probe"] * bool(quota):
        subprocess.run(["daos", "filesystem", "set-attr", "--path", new, "--oclass", "SX"], check=True, stdout=subprocess.DEVNULL)
    job = subprocess.Popen([sys.executable, "-BS", "-c", WRITER, path, str(first), str(length)], env=os.environ | client.environment,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    try:
        if not job.stdout.readline():
            raise Violation(f"the first write of {client.name} has failed")
        os.kill(engine, signal.SIGSTOP)
        try:
            job.stdin.write(b"\n")
            time.sleep(0.7)
            job.send_signal(signal.SIGSTOP)
            time.sleep(0.1)
        finally:
            os.kill(engine, signal.SIGCONT)
        if quota:
            quota("1")
            wait_for_refusal(other + "-probe")
        with open(other, "r+b", buffering=0) as file:
            end = os.fstat(file.fileno()).st_size - (0 if call == "store" else back)
            if call == "store":
                with mmap.mmap(file.fileno(), end) as mapping:
                    mapping.madvise(mmap.MADV_RANDOM)  # reading ahead would wait for the missing chunks
                    mapping[-1] = value = mapping[-1]
                    mapping.flush()
            elif call == "truncate":
                os.ftruncate(file.fileno(), end := end // MIB * MIB if back else end)
            else:
                check(libc.fallocate(file.fileno(), ZERO_RANGE * (call == "zero"), ctypes.c_long(end - 9), ctypes.c_long(9)))
    finally:
        job.kill()
        job.communicate()
    size = os.stat(other).st_size
    with open(os.open(other, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file:
        if size < end or call == "store" and os.pread(file.fileno(), 1, end - 1)[0] != value:
            raise Violation(f"the cut after {client.name} has undone '{call}' up to {end}; the size is {size}")
    os.unlink(path)
    if quota:
        quota("none")
        wait_for_refusal(other + "-probe", False)
    site.call_nr += 4


def interrupt_one(site, mounts, random, name: str, container: str, truncates: bool, call: str) -> None:
    """A write or an append is suspended beside a reader and a snapshot. Its writer then dies, or goes on after a truncation."""
    def stored(path: str) -> bytes:
        with open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb", buffering=0) as file:
            return os.pread(file.fileno(), 64 * MIB, 0)

    def beginning_check(path: str, when: str) -> int:
        data = stored(path)
        if len(data) < first or not whole.startswith(data):
            raise Violation(f"{client.name} began to {call} {length} bytes at {first} of {name}; {when} it has {runs(data)}")
        return len(data)

    client = random.choice([client for client in site.clients if client.environment])
    first, length = random.randrange(2 * MIB, 5 * MIB), random.randrange(16 * MIB, 32 * MIB)
    whole, due = b"a" * first + b"k" * length, first + random.randrange(length // 2)
    writing, other = random.sample(mounts, 2)
    path = f"{other.path}/{name}"
    subprocess.run(["daos", "filesystem", "set-attr", "--path", path, "--oclass", random.choice(CLASSES)],
                   check=True, stdout=subprocess.DEVNULL)
    job = subprocess.Popen([sys.executable, "-BS", "-c", WRITER, f"{writing.path}/{name}", str(first), str(length), call],
                           env=os.environ | client.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    try:
        if not job.stdout.readline():
            raise Violation(f"the first write of {client.name} has failed")
        job.stdin.write(b"\n")
        while os.stat(path).st_size <= due and job.poll() is None:
            pass
        job.send_signal(signal.SIGSTOP)
        beginning_check(path, "beside the suspended writer")
        subprocess.run(["daos", "container", "create-snap", site.options.pool, container, "--snap", name],
                       check=True, stdout=subprocess.DEVNULL)
        beginning_check(f"{other.path}/.snapshots/{name}/{name}", "in the snapshot")
        if truncates:
            os.truncate(path, kept := random.choice([0, random.randrange(first)]))
            job.send_signal(signal.SIGCONT)
            later = whole[:kept].ljust(first * (call == "write"), b"\0") + whole[first:]
            if not job.stdout.readline() or stored(path) not in (whole[:kept], later):
                raise Violation(f"the {call} of {client.name} at {first} beside a truncation to {kept} has left {runs(stored(path))}")
    finally:
        job.kill()
        job.communicate()
    if not truncates:
        size = beginning_check(path, "after the kill")
        write_at(path, size, whole[size:])
        if beginning_check(path, "after the restart") != len(whole):
            raise Violation(f"a job could not continue {name} at its size of {size}")
    os.unlink(path)
    subprocess.run(["daos", "container", "destroy-snap", site.options.pool, container, "--snap", name],
                   check=True, stdout=subprocess.DEVNULL)
    site.call_nr += 5


def killed_writers(site, histories, random):
    """They have a container of their own, which also allows files without redundancy."""
    yield
    pool, container = site.options.pool, site.options.container + "-killed"
    subprocess.run(["daos", "container", "create", "--type=POSIX", "--properties=rd_fac:0", pool, container],
                   check=True, stdout=subprocess.DEVNULL)
    mounts = [site.mount(f"killed{n}", container) for n in range(2)]
    try:
        for _ in range(12):
            kill_one(site, mounts, random, f"file{site.call_nr}")
        for call, truncates in itertools.product(["write"] * 4 + ["append"] * 3, (False, True)):
            interrupt_one(site, mounts, random, f"long{site.call_nr}", container, truncates, call)
        for call in LATE_CALLS * 2:
            suspend_one(site, mounts, random, f"late{site.call_nr}", call)
        for call in "allocate", "truncate":
            suspend_one(site, mounts, random, f"full{site.call_nr}", call, lambda limit: subprocess.run(
                ["daos", "container", "set-prop", pool, container, f"quota:{limit}"], check=True, stdout=subprocess.DEVNULL))
    finally:
        for mount in mounts:
            mount.stop()
        subprocess.run(["daos", "container", "destroy", "--force", pool, container], check=True, stdout=subprocess.DEVNULL)

"""Running programs, and what processes take of CPU, memory and disks."""
import contextlib
import ctypes
import os
import resource
import signal
import subprocess
import sys
import time
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[2]
TICKS = os.sysconf("SC_CLK_TCK")
MIB = 1 << 20


class Failed(Exception):
    """One measurement could not be made; the others go on."""


def die(text):
    sys.exit(f"ERROR: bench: {text}")


def own_child():
    """In a child before exec: Ctrl-C is for the driver to handle, and no child outlives it."""
    os.setsid()
    if os.nice(0) != 0 and os.path.exists("/proc/self/autogroup"):  # the scheduler weighs sessions before processes
        with open("/proc/self/autogroup", "w") as f:
            f.write(str(os.nice(0)))
    ctypes.CDLL(None).prctl(1, signal.SIGTERM)  # PR_SET_PDEATHSIG


def last_lines(path, nr=3):
    try:
        with open(path, errors="replace") as f:
            return " | ".join(line.strip() for line in f.readlines()[-nr:])
    except OSError:
        return ""


def call(argv, timeout=120, pids=None, **kw):
    """Run to the end, return stdout; Failed with what it said otherwise. Its process id is appended to pids."""
    proc = subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True,
                            errors="replace", preexec_fn=own_child, **kw)
    if pids is not None:
        pids.append(proc.pid)
    try:
        out, err = proc.communicate(timeout=timeout)
    except BaseException as e:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(proc.pid, signal.SIGKILL)
        proc.wait()
        if isinstance(e, subprocess.TimeoutExpired):
            raise Failed(f"{os.path.basename(argv[0])}: no end within {timeout} s") from None
        raise
    if proc.returncode != 0:
        said = " | ".join((err.strip() or out.strip()).splitlines()[-3:])
        raise Failed(f"{os.path.basename(argv[0])}: exit status {proc.returncode}: {said}")
    return out


# ---- Looking at processes ------------------------------------------------------------------------------------------

def cpu_of(pid):
    """CPU seconds of a process so far; 0 if it is gone."""
    try:
        return time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) gives
    except OSError:
        return 0.0


def busy_cpu():
    """CPU seconds of everything on the machine, also what the hypervisor took."""
    with open("/proc/stat") as f:
        v = [int(x) for x in f.readline().split()[1:9]]
    return (sum(v) - v[3] - v[4]) / TICKS


def disk_core():
    """The core that completes most disk I/O: what is pinned there really has one core, for its interrupts too."""
    with open("/proc/softirqs") as f:
        counts = next(line.split()[1:] for line in f if line.split()[0] == "BLOCK:")
    return str(max(os.sched_getaffinity(0), key=lambda core: int(counts[core])))


def rss_bytes(pid):
    """Without shared memory: in an engine, that is storage on tmpfs."""
    try:
        with open(f"/proc/{pid}/status") as f:
            return sum(int(line.split()[1]) for line in f if line.startswith(("RssAnon:", "RssFile:"))) * 1024
    except OSError:
        return 0


def children_of(pid):
    found = []
    for name in os.listdir("/proc"):
        if name.isdigit():
            try:
                with open(f"/proc/{name}/stat") as f:
                    if int(f.read().rsplit(")", 1)[1].split()[1]) == pid:
                        found.append(int(name))
            except OSError:
                pass
    return found


def thread_files(pid, name):
    """The text of that file in /proc for each living thread of a process, by thread id."""
    texts = {}
    with contextlib.suppress(OSError):
        for tid in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{tid}/{name}") as f:
                texts[int(tid)] = f.read()
    return texts


def written_bytes(pids):
    """What processes have sent to disks so far."""
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/io") as f:
            total += next(int(line.split()[1]) for line in f if line.startswith("write_bytes:"))
    return total


def ended_children_cpu():
    r = resource.getrusage(resource.RUSAGE_CHILDREN)
    return r.ru_utime + r.ru_stime


class Meter:
    """CPU of the given processes, and of all others, while something is measured."""

    def __init__(self, pids):
        self.pids = list(pids)
        self.start()

    def start(self):
        self.begin = time.monotonic()
        self.own0 = sum(cpu_of(p) for p in self.pids)
        self.ended0 = ended_children_cpu()
        self.busy0 = busy_cpu()

    def stop(self):
        self.wall = time.monotonic() - self.begin
        self.own = sum(cpu_of(p) for p in self.pids) - self.own0
        self.busy = busy_cpu() - self.busy0
        self.ended = ended_children_cpu() - self.ended0

    def others(self, client_cpu=0.0):
        """Share of the machine taken by processes that have nothing to do with the measurement. Programs that were run to
        their end meanwhile are known; client_cpu is that of one that goes on."""
        free = self.busy - self.own - self.ended - client_cpu
        return max(0.0, min(1.0, free / (self.wall * os.cpu_count()))) if self.wall > 0 else 0.0


def wait_idle(pids):
    """Until the processes use less than a twentieth of a core for 50 ms, but for ten seconds at most."""
    for _ in range(200):
        before = sum(map(cpu_of, pids))
        time.sleep(0.05)
        if sum(map(cpu_of, pids)) - before < 0.0025:
            return


def wait_quiet(seconds):
    """Until others leave the machine alone for 100 ms, or the time is over."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        before, at = busy_cpu(), time.monotonic()
        time.sleep(0.1)
        if (busy_cpu() - before) / ((time.monotonic() - at) * os.cpu_count()) < 0.15:
            return

"""Running commands on a host, and the state of its services."""
import contextlib
import errno
import fcntl
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

from .common import MARK, UNITS, Json, Refusal

# UNIT.restart and UNIT.reload here say that a file has changed under a running service. They outlive an interrupted run, unlike a handler.
RUN = Path("/run/daos-deploy")
LOCK_S, PROBE_S = 600, 5


def lock(directory: Path, seconds: float) -> None:
    """Locks the directory until this process ends."""
    descriptor, deadline = os.open(directory, os.O_RDONLY), time.monotonic() + seconds
    while True:
        with contextlib.suppress(BlockingIOError):
            return fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if time.monotonic() >= deadline:
            raise Refusal(f"a step of another run still runs there; try again later, or end the process that 'lslocks' shows for {RUN}")
        time.sleep(0.5)


def serve(module: Any, work: Callable[..., Json], changes: bool = True) -> None:
    """Runs a module: calls work with its parameters, and reports the result.

    It first waits for a module that an interrupted run has left running."""
    os.umask(0o022)
    os.chdir("/")
    os.environ.update(LC_ALL="C.UTF-8", DEBIAN_FRONTEND="noninteractive", NEEDRESTART_SUSPEND="1",
                      PATH="/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/bin")
    try:
        if changes:
            RUN.mkdir(0o700, exist_ok=True)
        if RUN.exists():
            lock(RUN, LOCK_S)
        module.exit_json(**work(**module.params))
    except (Refusal, OSError, subprocess.TimeoutExpired) as error:
        module.fail_json(msg=str(error))


def read(path: object) -> str:
    return Path(str(path)).read_bytes().decode(errors="replace") if os.path.isfile(str(path)) else ""


def attempt(*command: Any, **options: Any) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL, capture_output=True, errors="replace",
                          start_new_session=True, **options)


def failure(done: "subprocess.CompletedProcess[str]") -> Refusal:
    lines = [line.strip() for line in done.stdout.splitlines() if "Depends:" in line] + (done.stderr or done.stdout).splitlines()[-5:]
    return Refusal(f"{Path(done.args[0]).name} failed: " + " ".join(line.removeprefix("ERROR: ") for line in lines))


def run(*command: Any, **options: Any) -> str:
    done = attempt(*command, **options)
    if done.returncode != 0:
        raise failure(done)
    return done.stdout


def ends_within(seconds: float, *command: str) -> bool:
    """Runs a command like run(), and tells whether it has ended in time. Otherwise it kills the command.

    It does not wait for the end then, because a hung mount can delay even SIGKILL."""
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, errors="replace",
                               start_new_session=True)
    try:
        output = process.communicate(timeout=seconds)
    except subprocess.TimeoutExpired:
        process.kill()
        return False
    if process.returncode != 0:
        raise failure(subprocess.CompletedProcess(command, process.returncode, *output))
    return True


def mount_type(directory: str) -> str:
    return next((row[2] for row in map(str.split, reversed(read("/proc/mounts").splitlines())) if row[1] == directory), "")


def mount_units() -> list[Path]:
    """Returns the units of all mounts that daos-deploy has made here, also under earlier choices."""
    return [path for path in sorted(Path(UNITS).glob("*.mount")) if read(path).startswith(MARK)]


def mount_is_dead(directory: str) -> bool:
    """Tells whether a mount has lost its dfuse or its container. One that waits for its servers is not dead."""
    try:
        ends_within(PROBE_S, "stat", "--cached=never", directory)
    except Refusal as error:
        return any(os.strerror(number) in str(error) for number in (errno.ENOTCONN, errno.ESHUTDOWN))
    return False


def ask(tool: Any, *words: Any, **options: Any) -> Any:
    """Returns the JSON response of one of our commands."""
    return json.loads(run(tool, "-j", *words, **options))["response"]


def unit_state(unit: str) -> Json:
    shown = run("systemctl", "show", "-p", "ActiveState,UnitFileState,ControlGroup", unit)
    values = dict(line.split("=", 1) for line in shown.splitlines())
    active, replaced = values["ActiveState"] == "active", False
    group = values.get("ControlGroup", "").strip('"').replace("\\\\", "\\")
    for root in ("/sys/fs/cgroup", "/sys/fs/cgroup/systemd") if group else ():
        processes = Path(root + group, "cgroup.procs")
        for pid in processes.read_text().split() if processes.exists() else []:
            with contextlib.suppress(OSError):
                replaced |= os.readlink(f"/proc/{pid}/exe").endswith(" (deleted)")
    return {"active": active, "enabled": values["UnitFileState"] == "enabled", "reload": active and (RUN / f"{unit}.reload").exists(),
            "restart": active and (replaced or (RUN / f"{unit}.restart").exists())}

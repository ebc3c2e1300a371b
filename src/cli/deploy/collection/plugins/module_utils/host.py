"""Running commands on a host, and the state of its services."""
import contextlib
import fcntl
import json
import os
import subprocess
from pathlib import Path
from typing import Any, Callable

from .common import Json, Refusal

# UNIT.restart and UNIT.reload here say that a file has changed under a running service. They outlive an interrupted run, unlike a handler.
RUN = Path("/run/daos-deploy")


def serve(module: Any, work: Callable[..., Json], changes: bool = True) -> None:
    """Calls work with the module's parameters. It first waits for a module that an interrupted run has left running."""
    os.umask(0o022)
    os.chdir("/")
    os.environ.update(LC_ALL="C.UTF-8", DEBIAN_FRONTEND="noninteractive", NEEDRESTART_SUSPEND="1", PATH="/usr/sbin:/usr/bin:/sbin:/bin")
    try:
        if changes:
            RUN.mkdir(0o700, exist_ok=True)
        if RUN.exists():
            fcntl.flock(os.open(RUN, os.O_RDONLY), fcntl.LOCK_EX)
        module.exit_json(**work(**module.params))
    except (Refusal, OSError, subprocess.TimeoutExpired) as error:
        module.fail_json(msg=str(error))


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

"""The hook for PBS: run the prologue and the epilogue on each node of a job that asks for DAOS. See daos-pbs-hook(8).

PBS runs this file with its own Python, which may be as old as 3.6.
"""
import re
import subprocess
from typing import List

import pbs  # type: ignore[import]

BIN = "@bindir@"
# The names in a job's resource `filesystems`, each with its --system of daos-prologue.sh.
SYSTEMS = {"daos_user_fs": "daos", "daos_user": "daos", "daos_perf_fs": "daos_perf"}


def systems_of(job: "pbs.job") -> List[str]:
    resources = job.Resource_List
    names = re.split(r"[:,]", str(resources["filesystems"])) if "filesystems" in resources else []
    return sorted({SYSTEMS[name] for name in names if name in SYSTEMS})


def run(script: str, options: List[str], job: "pbs.job") -> str:
    """Run a script, and log what it prints. Return why it has failed, or an empty string."""
    try:
        done = subprocess.run([f"{BIN}/{script}", *options, job.id, job.euser], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", errors="replace")
    except OSError as error:
        return f"cannot run {BIN}/{script}: {error.strerror}"
    lines = done.stdout.splitlines()
    for line in lines:
        pbs.logjobmsg(job.id, line)
    if done.returncode == 0:
        return ""
    return lines[0] if lines else f"{script} has ended with status {done.returncode}"


def main() -> None:
    event = pbs.event()
    systems = systems_of(event.job)
    if systems and event.type == pbs.EXECJOB_BEGIN:
        failure = run("daos-prologue.sh", [f"--system={system}" for system in systems], event.job)
        if failure:
            event.reject(failure)
    elif systems:
        # After a rejection PBS would skip the later hooks, and leave the job's cgroup behind.
        failure = run("daos-epilogue.sh", [], event.job)
        if failure:
            pbs.logmsg(pbs.LOG_WARNING, f"job {event.job.id}: {failure}")
    event.accept()


main()

"""pbs_mom.py QMGR-FILE EVENT JOB USER [FILESYSTEMS]: run the hooks of one event, with a stand-in for the module pbs.

The stand-in has what the PBS Hooks Guide promises a hook, and no more. The status is 1 if a hook rejects the job.
At order 100, where PBS has its cgroups hook, it runs the command in CGROUPS_HOOK.
"""
import os
import re
import subprocess
import sys
import types

EVENTS = ["execjob_begin", "execjob_epilogue", "execjob_end", "execjob_abort"]
commands, event, job, user, *filesystems = sys.argv[1:]


def reject(message):
    raise SystemExit(f"rejected: {message}")


def accept():
    raise SystemExit(0)


pbs = types.SimpleNamespace(
    LOG_WARNING=4, logmsg=lambda level, text: print(f"log: {text}"), logjobmsg=lambda job, text: print(f"{job}: {text}"),
    event=lambda: types.SimpleNamespace(
        type=EVENTS.index(event), accept=accept, reject=reject,
        job=types.SimpleNamespace(id=job, euser=user, Resource_List={"filesystems": filesystems[0] if filesystems else None})),
    **{name.upper(): number for number, name in enumerate(EVENTS)})
sys.modules["pbs"] = pbs

text = open(commands).read()
hooks = [(100, None)]
for name, events, order in re.findall(r'^create hook (\w+) event="?([\w,]+?)"?, order=(\d+), alarm=\d+$', text, re.M):
    assert set(events.split(",")) <= set(EVENTS) and 1 <= int(order) <= 1000
    if event in events.split(","):
        hooks.append((int(order), re.search(rf"^import hook {name} application/x-python default (.+)$", text, re.M)[1]))

for _, path in sorted(hooks):
    if path is None:
        if subprocess.run(os.environ.get("CGROUPS_HOOK", ":"), shell=True).returncode != 0:
            reject("by the cgroups hook")
        continue
    try:
        exec(compile(open(path).read(), path, "exec"), {})
    except SystemExit as end:
        if end.code != 0:
            raise

"""Runs a playbook of the collection with ansible-playbook, and shows its progress."""
import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Callable

import yaml  # type: ignore[import]

from ..module_utils.common import Json, Refusal
from .site import Remarks

FORKS = 32


def as_text(value: Any) -> Any:
    """Returns a YAML node in which Ansible expands no template."""
    if isinstance(value, dict):
        return yaml.MappingNode("tag:yaml.org,2002:map", [(yaml.ScalarNode("tag:yaml.org,2002:str", key), as_text(item))
                                                          for key, item in value.items()])
    if isinstance(value, list):
        return yaml.SequenceNode("tag:yaml.org,2002:seq", list(map(as_text, value)))
    if isinstance(value, str) and "{" in value:
        return yaml.ScalarNode("!unsafe", value, style='"')
    return yaml.representer.SafeRepresenter().represent_data(value)


def ssh_problem(text: str) -> str:
    if "HAS CHANGED" in text:
        return "its host key has changed; find out why, and then correct known_hosts"
    if "Host key verification failed" in text:
        return "its host key is not known; log in once with ssh and compare the fingerprint, or add it to known_hosts"
    if "Permission denied (" in text:
        return "ssh may not log in without a password; install your key with ssh-copy-id, or name another --ssh-user"
    reason = text.strip().rpartition("\n")[2].rpartition(": ")[2]
    return f"ssh does not reach it ({reason}); check its name, and that it runs sshd"


class Unreachable(Refusal):
    """A failure only because ssh could not reach some hosts. "hosts" has the reason for each."""

    def __init__(self, text: str, hosts: dict[str, str]) -> None:
        super().__init__(text)
        self.hosts = hosts


class Runner:
    def __init__(self, collections: Path, choices: Json, work: Path) -> None:
        if not shutil.which("ansible-playbook"):
            raise Refusal("ansible-playbook is not installed; install the package ansible-core")
        self.work, self.began = work, time.monotonic()
        self.tags: list[str] = []  # of the last task that has begun
        ssh = ["-o", "StrictHostKeyChecking=yes", "-o", "BatchMode=yes", "-o", "ServerAliveInterval=30", "-o", "ControlMaster=auto",
               "-o", "ControlPersist=60s", "-o", "UpdateHostKeys=no"]
        if choices["ssh_config"]:
            if not os.access(choices["ssh_config"], os.R_OK):
                raise Refusal(f"cannot read {choices['ssh_config']}; correct --ssh-config")
            ssh += ["-F", choices["ssh_config"]]
        # A site's own settings could turn off the check of host keys, or log the keys.
        settings = {"CONFIG": work / "ansible.cfg", "HOME": work, "COLLECTIONS_PATH": collections, "STDOUT_CALLBACK": "daos.deploy.events",
                    "SSH_ARGS": shlex.join(ssh), "SSH_CONTROL_PATH_DIR": work, "PIPELINING": 1, "FORKS": FORKS, "TIMEOUT": 30,
                    "PYTHON_INTERPRETER": "/usr/bin/python3", "REMOTE_TMP": "/var/tmp", "NOCOLOR": 1, "INVENTORY_UNPARSED_FAILED": 1}
        if choices["ssh_user"]:
            settings["REMOTE_USER"] = choices["ssh_user"]
        (work / "ansible.cfg").write_text("[defaults]\ninternal_poll_interval = 0.02\n")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
        self.environment.update({f"ANSIBLE_{name}": str(value) for name, value in settings.items()}, LC_ALL="C.UTF-8",
                                PYTHONDONTWRITEBYTECODE="1")

    def play(self, name: str, hosts: Json, variables: Json, skip: list[str], on_ok: Callable[[list[str], Json], None]) -> None:
        """Calls on_ok with the task's tags whenever a task has succeeded on a host. Raises a Refusal with all failures."""
        inventory = self.work / "inventory.yml"
        inventory.write_text(yaml.serialize(as_text({"all": {"hosts": hosts, "vars": variables}})))
        command = ["ansible-playbook", "-i", str(inventory), *(f"--skip-tags={tag}" for tag in skip), f"daos.deploy.{name}"]
        failures, unreachable, tags = [], {}, []
        with open(self.work / "errors", "w+", errors="replace") as errors, subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, env=self.environment, errors="replace",
                start_new_session=True) as process:
            try:
                for line in process.stdout or ():
                    event = json.loads(line) if line.startswith('{"event"') else {"event": ""}
                    if event["event"] == "task":
                        tags = self.tags = event["tags"]
                        if "daos_quiet" not in tags:
                            print(f"[{time.monotonic() - self.began:4.0f} s] {event['name']}", file=sys.stderr, flush=True)
                    elif event["event"] == "ok":
                        on_ok(tags, event)
                    elif event["event"] == "unreachable":
                        unreachable[event["host"]] = ssh_problem(event["text"])
                    elif event["event"]:
                        lines = event["text"].splitlines() if "daos_lines" in tags else [event["text"]]
                        failures += [(event["host"], line) for line in lines]
            except BaseException:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGTERM)
                raise
            if process.wait() != 0 or failures or unreachable:
                problems = Remarks()
                for host, text in sorted([*failures, *unreachable.items()], key=lambda failure: (len(failure[0]), failure[0])):
                    problems.add(host, " ".join(text.split()) if host else text)
                errors.seek(0)
                text = "\n".join(problems.lines()) or "ansible-playbook failed: " + " ".join(errors.read().split())
                raise Unreachable(text, unreachable) if unreachable and not failures else Refusal(text)

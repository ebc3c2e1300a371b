"""The constants and helpers that the administrator's machine and the hosts share. It needs only Python's standard library."""
import hashlib
import os
import shutil
from pathlib import Path
from typing import Any

Json = dict[str, Any]
MARK = "# Written by daos-deploy, which overwrites changes to this file.\n"
CERTS = "/etc/daos/certs"
STATE = "/var/lib/daos_server"
SERVER_YML, AGENT_YML, CONTROL_YML = (f"/etc/daos/daos_{name}.yml" for name in ("server", "agent", "control"))
SERVER_DROP_IN = "/etc/systemd/system/daos_server.service.d/deploy.conf"
CHOICES_YML = "/etc/daos/daos-deploy.yml"
CONFIGS = (SERVER_YML, AGENT_YML, CONTROL_YML, SERVER_DROP_IN, CHOICES_YML)
ARCHIVE_PREFIX = "/opt/daos"
FIRST_PORT = 31416
UNITS = "/etc/systemd/system"
# A restart is no less safe with these findings. A pool that still lacks the data of a failed drive or rank has "pool_degraded" too.
SAFE_FINDINGS = {"system_not_upgraded", "pool_not_upgraded", "certificate_ends", "pool_full", "service_records_full",
                 "snapshot_overdue", "clock_wrong", "client_clock_wrong", "system_time_differs", "rank_not_encrypted",
                 "device_has_old_keys", "engine_dir_in_memory", "data_older", "data_lost", "container_unclean", "device_failed",
                 "target_failed", "rank_excluded", "rebuild_would_not_fit", "rack_protection_lost", "rollback_unfinished"}


class Refusal(Exception):
    """An expected failure. Its text tells the administrator what is wrong and what to do."""


def replace_file(path: Path, content: str, mode: int, owner: str = "") -> None:
    """Writes a file so that a crash leaves the old content or the new one."""
    new = path.with_name(f".{path.name}.new")
    new.unlink(missing_ok=True)
    with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="utf-8") as file:
        file.write(content)
        file.flush()
        if owner:
            shutil.chown(new, owner, owner)
        os.fchmod(file.fileno(), mode)
        os.fsync(file.fileno())
    new.replace(path)


def confirm_file(path: Path, content: str, replaces: str) -> None:
    """Refuses to go on if another run has written the file since the survey, which saw the digest "replaces".

    A file without our mark does not count, because a package may have added a sample."""
    if not path.is_file():
        return
    present = path.read_bytes()
    deployed = path.suffix in (".crt", ".key") or present.startswith(MARK.encode())
    if deployed and present != content.encode() and hashlib.sha256(present).hexdigest() != replaces:
        raise Refusal(f"{path} has changed since the plan was made; run daos-deploy again for a new plan")


def mount_unit(directory: str) -> str:
    return directory[1:].replace("-", r"\x2d").replace("/", "-") + ".mount"


def principal(group: str) -> str:
    return group if "@" in group else f"{group}@"


def address_of(member: Json) -> str:
    return member["addr"].rpartition(":")[0].strip("[]")


def major(release: object) -> int:
    """Returns the major version of a release, or 0 for one that is named by its commit."""
    number, dot, _ = str(release).partition(".")
    return int(number) if dot and number.isdigit() else 0


def has_finding(system: Json, kind: str) -> bool:
    return any(finding["kind"] == kind for finding in system["findings"])


def outage(system: Json) -> list[str]:
    """Returns the text of the finding that the management service does not answer, if there is one.

    During such an outage, system["members"] has only the ranks of one server."""
    return [finding["text"] for finding in system["findings"] if finding["kind"] == "service_down"]


def warnings(system: Json, unsafe: bool = False) -> list[str]:
    """Returns findings of "dmg system query", each with its remedy: with unsafe those that make a restart unsafe, or else the others."""
    is_small = len({member["fault_domain"] for member in system["members"]}) < 3  # its service is always degraded
    return [finding["text"] + (f" Run: {finding['command']}" if finding["command"] else "") for finding in system["findings"]
            if finding["severity"] != "notice" and not (is_small and finding["kind"] == "service_degraded") and
            (finding["kind"] not in SAFE_FINDINGS) == unsafe]


def faults(system: Json) -> list[str]:
    return warnings(system, unsafe=True)

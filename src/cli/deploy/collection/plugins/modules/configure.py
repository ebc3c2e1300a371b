"""Writes the files of a systemd unit, and has the unit run with them. With "rolling", it leaves a restart to dmg."""
import shutil
import subprocess
from pathlib import Path
from typing import Optional

from ansible_collections.daos.deploy.plugins.module_utils.common import Json, Refusal, confirm_file, replace_file
from ansible_collections.daos.deploy.plugins.module_utils.host import RUN, attempt, ends_within, mount_type, run, serve, unit_state
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule

START_S = 180


def start(unit: str) -> None:
    attempt("systemctl", "reset-failed", unit)
    try:
        run("systemctl", "restart", unit, timeout=START_S)
    except (Refusal, subprocess.TimeoutExpired):
        log = attempt("journalctl", "--output=cat", "--lines=20", "--unit", unit).stdout.splitlines()
        reason = next((f" ({line})" for line in reversed(log) if "ERR" in line), "")
        raise Refusal(f"{unit} does not start{reason}; see: journalctl -u '{unit}'") from None


def configure(unit: Optional[str], files: list[Json], rolling: bool, mount: Optional[str], remount: bool, keys: list[str]) -> Json:
    for file in files:
        confirm_file(Path(file["path"]), file["content"], file["replaces"])
    if remount and mount and mount_type(mount):
        run("umount", "--no-canonicalize", "--lazy", mount)
        attempt("systemctl", "stop", unit)
    for file in files:
        if unit and file["needs"]:
            (RUN / f"{unit}.{file['needs']}").touch()
        Path(file["path"]).parent.mkdir(parents=True, exist_ok=True)
        replace_file(Path(file["path"]), file["content"], file["mode"], file["owner"])
    for path in keys:
        shutil.chown(path, "daos_server")
    if unit:
        run("systemctl", "enable", unit)  # it also reloads systemd
        state = unit_state(unit)
        if not state["active"] or state["restart"] and not rolling and not mount:
            start(unit)
            (RUN / f"{unit}.restart").unlink(missing_ok=True)
        elif state["restart"] and mount:
            if not ends_within(START_S, "dfuse", "--replace", mount):
                raise Refusal(f"{mount} does not answer, so its dfuse was not replaced; see: systemctl status '{unit}'")
            (RUN / f"{unit}.restart").unlink(missing_ok=True)
        elif state["reload"]:
            run("systemctl", "reload", unit)
        (RUN / f"{unit}.reload").unlink(missing_ok=True)
    return {"changed": True}


if __name__ == "__main__":
    FILE = {"path": {}, "content": {"no_log": True}, "mode": {"type": "int"}, "owner": {}, "needs": {}, "replaces": {}}
    serve(UnloggedModule({"unit": {}, "files": {"type": "list", "elements": "dict", "options": FILE}, "mount": {},
                          "keys": {"type": "list", "elements": "str", "default": [], "no_log": False},
                          "rolling": {"type": "bool", "default": False}, "remount": {"type": "bool", "default": False}}), configure)

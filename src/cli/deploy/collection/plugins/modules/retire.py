"""Takes the system off a host: its mounts, services, drives, state, configuration and keys. The packages stay."""
import shutil
from pathlib import Path

from ansible_collections.daos.deploy.plugins.module_utils import drives
from ansible_collections.daos.deploy.plugins.module_utils.common import STATE, Json, Refusal
from ansible_collections.daos.deploy.plugins.module_utils.host import RUN, attempt, mount_type, run, serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def retire(mounts: list[str], lazy: bool, units: list[str], erase: list[str], files: list[str]) -> Json:
    for mount in mounts:
        if mount_type(mount) == "fuse.daos" and attempt("umount", "--no-canonicalize", *["--lazy"] * lazy, mount).returncode != 0:
            raise Refusal(f"{mount} is in use; end the programs that use it")
    for unit in units:
        run("systemctl", "disable", "--now", unit)
    # The state says which labels are this system's, and the configuration where they are. So both outlive the drives.
    for name in erase:
        drives.erase(name)
    if "daos_server" in units:
        for directory in Path(STATE).glob("daos_engine*"):
            shutil.rmtree(directory)
        for file in Path(STATE).glob("*.servers"):
            file.unlink()
    for file in [*map(Path, files), *RUN.glob("*.re*")]:
        file.unlink(missing_ok=True)
    run("systemctl", "daemon-reload")
    return {"changed": True}


if __name__ == "__main__":
    NAMES = {"type": "list", "elements": "str"}
    serve(UnloggedModule({"mounts": NAMES, "lazy": {"type": "bool"}, "units": NAMES, "erase": NAMES, "files": NAMES}), retire)

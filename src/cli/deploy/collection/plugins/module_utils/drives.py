"""Finds out what the drives of a host hold, and erases them."""
import contextlib
import fcntl
import json
import os
import struct
import uuid
from pathlib import Path
from typing import Any

from .common import STATE, Json, Refusal
from .host import attempt, failure

SAMPLE_NR, SAMPLE_BYTES = 16, 1 << 20
LABEL_BYTES, BLKDISCARD = 2 << 20, 0x1277
RESTORED = ".restored"


def is_formatted() -> bool:
    return any(Path(STATE).glob("daos_engine*/[!.]*"))


def is_restored() -> bool:
    """Tells whether an engine has got its directory from its drives, and has not joined since."""
    return any(Path(STATE).glob(f"daos_engine*/{RESTORED}"))


def own_sets() -> list[str]:
    """Returns the UUIDs with which this host's engines label their drives.

    A restored engine is left out until it has joined, because it may belong to another system."""
    return [str(uuid.UUID(bytes=file.read_bytes())) for file in Path(STATE).glob("daos_engine*/.bdev_set")
            if file.stat().st_size == 16 and not file.with_name(RESTORED).exists()]


def engine_uuids() -> list[str]:
    """Returns the UUIDs of this host's engines, as both copies of each superblock have them.

    With encrypted storage the bytes are not readable, and so match no member."""
    found = {file.read_bytes()[at:at + 16] for file in Path(STATE).glob("daos_engine*/engine.sb") for at in (32, 65536 + 32)}
    return sorted(str(uuid.UUID(bytes=one)) for one in found if len(one) == 16 and any(one))


def identity(entry: Path) -> Json:
    """Returns the worldwide name, if any, and the partition number of an entry of /sys/class/block."""
    def attribute(path: Path) -> str:
        with contextlib.suppress(OSError):
            return path.read_text(errors="replace").strip()
        return ""

    partition = attribute(entry / "partition")
    disk = entry.resolve().parent if partition else entry
    if attribute(disk / "dm/uuid").startswith("mpath-"):
        disk = min(disk.glob("slaves/*"), default=disk)
    wwid = attribute(disk / "wwid") or attribute(disk / "device/wwid")
    # Virtual machines repeat the other kinds of name, and some repeat an EUI under different serial numbers.
    unique = wwid.startswith(("eui.", "naa.", "uuid."))
    return {"wwid": f"{wwid} {attribute(disk / 'device/serial')}".strip() if unique else "", "partition": partition}


def looks_empty(path: str) -> bool:
    """Tells whether samples from the start to the end of a drive have only zeros and ones, as those of an erased drive do."""
    try:
        with open(path, "rb") as drive:
            last = max(0, drive.seek(0, os.SEEK_END) - SAMPLE_BYTES)
            samples = (os.pread(drive.fileno(), SAMPLE_BYTES, last * i // (SAMPLE_NR - 1)) for i in range(SAMPLE_NR))
            return not any(sample.translate(None, b"\x00\xff") for sample in samples)
    except OSError:
        return False


def inspect(tool: Any, names: list[str], **options: Any) -> list[Json]:
    """Returns the answer of "nvme inspect". A label that an interrupted format of this host has written counts as blank."""
    done = attempt(tool, "-j", "nvme", "inspect", *names, **options)
    drives = json.loads(done.stdout or "{}").get("response")
    if not drives:
        raise Refusal(f"the drives cannot be inspected: {failure(done)}")
    for drive in drives:
        drive["own"] = drive.get("set") in own_sets() and drive["holds"] in ("the label of an engine", "data of pools")
        if drive["own"] and drive["holds"] == "the label of an engine":
            drive["holds"] = ""
    return drives


def wipe(drive: Json) -> None:
    """Takes the label off a drive, and discards the data where the drive can do that."""
    with open(os.open(drive["path"], os.O_WRONLY | os.O_EXCL), "wb", buffering=0) as device:
        with contextlib.suppress(OSError):
            fcntl.ioctl(device, BLKDISCARD, struct.pack("QQ", LABEL_BYTES, drive["size"] - LABEL_BYTES))
        device.write(bytes(LABEL_BYTES))
        os.fsync(device.fileno())


def erase(name: str) -> None:
    drive = inspect("daos_server", [name])[0]
    if drive["own"]:
        wipe(drive)


def confirm(planned: list[Json]) -> Json:
    """Refuses a drive that differs from the plan, because "storage format --force" applies to all drives of a server."""
    if is_formatted():
        raise Refusal("it has been formatted since the plan was made; run daos-deploy again for a new plan")
    for old, new in zip(planned, inspect("daos_server", [drive["name"] for drive in planned])):
        if "error" in new:
            raise Refusal(new["error"])
        if new["holds"] and (new["holds"], new["set"]) != (old["holds"], old["set"]) or new["size"] != old["size"]:
            raise Refusal(f"{old['name']} has changed since the plan was made, and holds {new['holds'] or 'nothing'}; "
                          "no drive was formatted, so run daos-deploy again for a new plan")
    return {}


def unlabel(planned: list[Json]) -> Json:
    """Erases the planned drives that another engine has labelled, because a server that starts with them would become that engine."""
    confirm(planned)
    for drive in inspect("daos_server", [drive["name"] for drive in planned]):
        if drive["set"] and drive["holds"]:
            wipe(drive)
    return {"changed": True}

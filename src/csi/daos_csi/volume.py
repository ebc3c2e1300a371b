"""The text that users give: the id of a volume, its mount options, and parameters."""
import re
from collections.abc import Collection, Mapping
from typing import NamedTuple

from .calls import Message, Refusal, invalid, shown

LABEL = r"[A-Za-z0-9._:-]{1,127}"
ID = re.compile(rf"({LABEL})/({LABEL})(?:@([^/\0]{{1,255}}))?(?:/([^\0]{{0,4000}}))?")
# These change nothing outside of the mount.
OPTIONS = re.compile(r"ro|rw|noatime|relatime|noexec|nosuid|nodev|sync|hard|soft|disable-caching|parallel-writes|driver-buffers"
                     r"|write-behind=(off|on|all)|thread-count=([1-9]|[1-5][0-9]|6[0-4])")
KEYS_OF_KUBERNETES = ("csi.storage.k8s.io/", "storage.kubernetes.io/")
ACCESS_MODES = range(1, 8)
READER_MODES = (2, 3)


class Volume(NamedTuple):
    pool: str
    container: str
    snapshot: str  # may be empty
    directory: list[str]

    @staticmethod
    def parse(volume_id: str) -> "Volume":
        found = ID.fullmatch(volume_id)
        if found is None:
            raise invalid(f"the volume {shown(volume_id)} is not POOL/CONTAINER[@SNAPSHOT][/DIRECTORY]")
        directory = [name for name in (found[4] or "").split("/") if name not in ("", ".")]
        if ".." in directory:
            raise invalid(f"the directory of the volume {shown(volume_id)} must not contain '..'")
        return Volume(found[1], found[2], found[3] or "", directory)

    def epoch(self) -> int:
        """Return the epoch by which the id names its snapshot, or 0."""
        return int(self.snapshot, 16) if re.fullmatch(r"0x[0-9a-f]{1,16}", self.snapshot) else 0


def check_keys(given: Mapping[str, str], known: Collection[str], what: str) -> None:
    for key in sorted(given):
        if key not in known and not key.startswith(KEYS_OF_KUBERNETES):
            raise invalid(f"unknown {what} {shown(key)}; " + (f"use {', '.join(known)}" if known else "the driver takes none"))


def mount_options(capability: Message, unsupported: str = "INVALID_ARGUMENT") -> list[str]:
    """Check a capability, and return its mount options. unsupported is the status for a valid one that no volume has."""
    if not capability.HasField("mount"):
        raise Refusal(unsupported if capability.HasField("block") else "INVALID_ARGUMENT", "the driver serves only volumeMode Filesystem")
    if (mode := capability.access_mode.mode) not in ACCESS_MODES:
        raise Refusal(unsupported if mode > 0 else "INVALID_ARGUMENT", f"unknown access mode {mode}")
    if capability.mount.fs_type not in ("", "daos"):
        raise Refusal(unsupported, f"the fsType is {shown(capability.mount.fs_type)}; leave it out")
    options = [word for flags in capability.mount.mount_flags for word in flags.split(",")]
    for word in options:
        if not OPTIONS.fullmatch(word):
            raise invalid(f"unknown mount option or value {shown(word)}; daos-csi(8) lists the options")
    return options + ["ro"] * (capability.access_mode.mode in READER_MODES)


def mount_group(capability: Message) -> str:
    """Return the pod's fsGroup, or an empty text."""
    group: str = capability.mount.volume_mount_group
    if group and not (re.fullmatch(r"[0-9]{1,10}", group) and int(group) < 2**32 - 1):
        raise invalid(f"the fsGroup {shown(group)} is not a group id")
    return group

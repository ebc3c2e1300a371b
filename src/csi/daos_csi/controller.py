"""The controller service: it creates, enlarges and deletes containers with the daos command, and keeps no state."""
import base64
import errno
import json
import re
from typing import Any

from .calls import Message, Refusal, Reply, Turns, invalid, require, shown
from .containers import Containers, digest, is_own, label_of
from .volume import LABEL, Volume, check_keys, mount_options

CREATE_DELETE_VOLUME, EXPAND_VOLUME = 1, 9
PARAMETERS = ("pool", "properties", "file-oclass", "dir-oclass", "chunk-size")
OWN_PROPERTIES = ("label", "quota", "status")
ATTRIBUTE = "csi-volume"  # the size of the volume, and a digest of its parameters
DEFAULT_BYTES = 1 << 30
MAX_BYTES = 1 << 59


def existing(volume_id: str) -> Volume:
    try:
        return Volume.parse(volume_id)
    except Refusal as refusal:
        raise Refusal("NOT_FOUND", str(refusal)) from None


def size_of(wanted: Message) -> int:
    least: int = wanted.required_bytes
    most: int = wanted.limit_bytes
    if least < 0 or most < 0 or 0 < most < least:
        raise invalid(f"no size is at least {least} and at most {most} bytes")
    if least > MAX_BYTES:
        raise Refusal("OUT_OF_RANGE", f"a volume has at most {MAX_BYTES} bytes")
    return least or min(most or DEFAULT_BYTES, DEFAULT_BYTES)


def quota_of(size: int, container: dict[str, Any]) -> int:
    """Quotas are raw. Small files and partial stripes are replicated, also where large files are erasure-coded."""
    copies = [container["redundancy_factor"] + 1]
    for key in ("dir_object_class", "file_object_class"):
        if found := re.match(r"RP_(\d+)|EC_\d+P(\d+)", container.get(key, "")):
            copies.append(int(found[1]) if found[1] else int(found[2]) + 1)
    return int(max(copies)) * (size + size // 8 + (1 << 20))  # with room for metadata


def create_options(request: Message) -> list[str]:
    parameters = request.parameters
    check_keys(parameters, PARAMETERS, "parameter")
    check_keys(request.mutable_parameters, (), "mutable parameter")
    if not re.fullmatch(LABEL, parameters.get("pool", "")):
        raise invalid(f"the parameter 'pool' must be the label of a pool, not {shown(parameters.get('pool', ''))}")
    for key in PARAMETERS:
        if key in parameters and not re.fullmatch(r"[ -~]{1,1000}", parameters[key]):
            raise invalid(f"the parameter '{key}' cannot be {shown(parameters[key])}")
        if key.endswith("oclass") and "XSF" in parameters.get(key, "").upper():
            raise invalid(f"the parameter '{key}' needs a class with a fixed number of replicas, or no quota would fit the size")
    for pair in parameters.get("properties", "").split(","):
        if (name := pair.partition(":")[0].strip().lower()) in OWN_PROPERTIES:
            raise invalid(f"the driver sets the property '{name}' itself; leave it out")
    return [f"--{key}={parameters[key]}" for key in PARAMETERS if key in parameters and key != "pool"]


class Controller(Containers):
    def __init__(self, timeout_s: float) -> None:
        super().__init__(timeout_s)
        self.turns = Turns(timeout_s)

    def record(self, volume: Volume) -> tuple[int, str]:
        """Return the size and the digest of the parameters, or 0 if the container lacks them."""
        value = (self.daos(["container", "list-attr", "--verbose"], volume) or {}).get(ATTRIBUTE, "")
        found = re.fullmatch(rb"([0-9]+)-([0-9a-f]+)", base64.b64decode(value))
        return (int(found[1]), found[2].decode()) if found else (0, "")

    def create(self, volume: Volume, options: list[str], size: int) -> tuple[int, Any]:
        """Return the size and the state of the container, which an earlier call may have created or begun."""
        kind = digest(json.dumps(options), 16)
        command = ["container", "create", "--type=POSIX", f"--attrs={ATTRIBUTE}:{size}-{kind}", *options]
        try:
            return size, self.daos(command, volume)
        except Refusal as refusal:
            if refusal.code == "NOT_FOUND":
                raise invalid(f"there is no pool '{volume.pool}'; correct the StorageClass") from None
            if refusal.code != "ALREADY_EXISTS":
                raise
        former_size, former_kind = self.record(volume)
        container = self.query(volume)
        usage = container.get("usage", {})
        if former_size == 0 and not usage.get("files") and not usage.get("quota_bytes"):  # its creation was interrupted
            self.daos(["container", "destroy"], volume)
            return size, self.daos(command, volume)
        if former_kind != kind:
            raise Refusal("ALREADY_EXISTS", f"{volume.pool}/{volume.container} exists with other parameters")
        return former_size, container

    def refuse_elsewhere(self, volume: Volume) -> None:
        """A name has one volume, also after its StorageClass has changed."""
        for pool in self.pools():
            if volume.pool not in (pool["label"], pool["uuid"]):
                listed = self.ask(["container", "list", "--", pool["uuid"]], pool["label"]) or []
                if any(container["label"] == volume.container for container in listed):
                    raise Refusal("ALREADY_EXISTS", f"{volume.container} exists in the pool '{pool['label']}'")

    def ControllerGetCapabilities(self, request: Message) -> Reply:
        return {"capabilities": [{"rpc": {"type": kind}} for kind in (CREATE_DELETE_VOLUME, EXPAND_VOLUME)]}

    def CreateVolume(self, request: Message) -> Reply:
        require(request, "name", "volume_capabilities")
        for capability in request.volume_capabilities:
            mount_options(capability)
        if request.HasField("volume_content_source"):
            raise invalid("the driver cannot copy a volume or a snapshot; leave out dataSource")
        options, wanted = create_options(request), request.capacity_range
        volume = Volume(request.parameters["pool"], label_of(request.name), "", [])
        with self.turns.take(volume.container):
            try:
                self.query(volume)
            except Refusal as refusal:
                if refusal.code == "NOT_FOUND":
                    self.refuse_elsewhere(volume)
            size, container = self.create(volume, options, size_of(wanted))
            if not wanted.required_bytes <= size <= (wanted.limit_bytes or size):
                raise Refusal("ALREADY_EXISTS", f"{volume.pool}/{volume.container} exists with a size of {size} bytes")
            if not container.get("usage", {}).get("quota_bytes"):
                self.daos(["filesystem", "chmod", "--dfs-path=/", "--mode=0777"], volume)
                self.daos(["container", "set-prop"], volume, f"quota:{quota_of(size, container)}")
        return {"volume": {"volume_id": f"{volume.pool}/{container['container_uuid']}", "capacity_bytes": size}}

    def DeleteVolume(self, request: Message) -> Reply:
        require(request, "volume_id")
        try:
            volume, container = self.locate(existing(request.volume_id))
            if not is_own(container) or volume.snapshot or volume.directory:
                raise Refusal("FAILED_PRECONDITION", f"the driver has not created {shown(request.volume_id)}, and so does not "
                                                     "delete it; set the reclaim policy to Retain")
            with self.turns.take(container["container_label"]):
                self.destroy(volume)
        except Refusal as refusal:
            if refusal.code != "NOT_FOUND":
                raise
        return {}

    def destroy(self, volume: Volume) -> None:
        try:
            self.daos(["container", "destroy"], volume)
        except Refusal as refusal:
            if refusal.code == "PERMISSION_DENIED" and self.daos(["container", "get-prop"], volume, "protect")[0]["value"] == "on":
                raise Refusal("FAILED_PRECONDITION", f"{volume.pool}/{volume.container} has protect:on, so it stays") from None
            raise

    def ControllerExpandVolume(self, request: Message) -> Reply:
        require(request, "volume_id", "capacity_range")
        size = size_of(request.capacity_range)
        volume, container = self.locate(existing(request.volume_id))
        with self.turns.take(container.get("container_label", volume.container)):
            former_size, kind = self.record(volume)
            if not is_own(container) or volume.snapshot or volume.directory or former_size == 0:
                raise invalid(f"the driver has not created {shown(request.volume_id)}; raise its quota with `daos container set-prop`")
            if 0 < request.capacity_range.limit_bytes < former_size:
                raise Refusal("OUT_OF_RANGE", f"{shown(request.volume_id)} has {former_size} bytes already, and cannot shrink")
            if not request.capacity_range.required_bytes > former_size:
                return {"capacity_bytes": former_size}
            container = self.query(volume)
            if 0 < (container.get("usage", {}).get("quota_bytes") or 0) < quota_of(size, container):
                self.daos(["container", "set-prop"], volume, f"quota:{quota_of(size, container)}")
            self.daos(["container", "set-attr"], volume, f"{ATTRIBUTE}:{size}-{kind}")
        return {"capacity_bytes": size}

    def check_parts(self, volume: Volume) -> None:
        """Refuse a snapshot or a directory that does not exist. Only a mount can look into a snapshot."""
        if volume.snapshot:
            if not any(snapshot["epoch"] == volume.epoch() if volume.epoch() else snapshot.get("name") == volume.snapshot
                       for snapshot in self.daos(["container", "list-snap"], volume) or []):
                raise Refusal("NOT_FOUND", f"{volume.pool}/{volume.container} has no snapshot {shown(volume.snapshot)}")
        elif volume.directory:
            path = "/" + "/".join(volume.directory)
            try:
                if "directory" in self.daos(["filesystem", "get-attr", f"--dfs-path={path}"], volume):
                    return
            except Refusal as refusal:
                if not re.search(rf"errno ({errno.ENOENT}|{errno.ENOTDIR}) \([^)]*\)(;|$)", str(refusal)):
                    raise
            raise Refusal("NOT_FOUND", f"{volume.pool}/{volume.container} has no directory {shown(path)}")

    def ValidateVolumeCapabilities(self, request: Message) -> Reply:
        require(request, "volume_id", "volume_capabilities")
        volume, container = self.locate(existing(request.volume_id))
        if container["container_type"] != "POSIX":
            return {"message": f"{volume.pool}/{volume.container} is not of type POSIX"}
        self.check_parts(volume)
        try:
            check_keys(request.volume_context, (), "volume attribute")
            for capability in request.volume_capabilities:
                if "ro" not in mount_options(capability) and volume.snapshot:
                    raise invalid("a snapshot cannot be written; use the access mode ReadOnlyMany")
        except Refusal as refusal:
            return {"message": str(refusal)}
        return {"confirmed": {"volume_capabilities": request.volume_capabilities}}

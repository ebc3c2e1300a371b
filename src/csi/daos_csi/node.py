"""The node service. Staging starts the volume's dfuse, and publishing binds its mount into the directory of a pod.

This process never enters a mount, where it could wait for ever. It reads the table of mounts, and leaves the rest to programs.
"""
import contextlib
import os
import re
import sys
from pathlib import Path
from typing import NamedTuple, Optional

from .calls import Message, Refusal, Reply, Turns, invalid, require, run, shown
from .containers import UUID, Containers, is_own, is_sealed
from .supervisor import Supervisor
from .volume import Volume, check_keys, mount_group, mount_options

STAGE_UNSTAGE_VOLUME, GET_VOLUME_STATS, VOLUME_MOUNT_GROUP = 1, 2, 6
BYTES, INODES = 1, 2
DFUSE = ["--foreground", "--keeper", "--job", "--multi-user", "--disable-handle-sharing", "--disable-links"]
OF_BINDS = {"ro", "noexec"}  # only binds get these, so that pods with and without them share a mount
ALWAYS = {"rw", "nosuid", "nodev"}  # these change nothing
END_WAIT_S = 5


class Mounted(NamedTuple):
    device: str
    limits: set[str]  # those of OF_BINDS that it has
    ours: bool


def mounted(path: str) -> Optional[Mounted]:
    """Return the topmost mount at a path."""
    listed = re.sub(rb"[ \t\n\\]", lambda found: b"\\%03o" % found[0][0], os.fsencode(path))
    for line in reversed(Path("/proc/self/mountinfo").read_bytes().split(b"\n")[:-1]):
        fields = line.split(b" ")
        if fields[4] == listed:
            limits = OF_BINDS.intersection(fields[5].decode().split(","))
            return Mounted(fields[2].decode(), limits, fields[fields.index(b"-") + 1] == b"fuse.daos")
    return None


def mount_count(device: str) -> int:
    return sum(line.split(b" ")[2] == device.encode() for line in Path("/proc/self/mountinfo").read_bytes().split(b"\n")[:-1])


def place(path: str) -> str:
    """Return a path as the table of mounts has it."""
    parent, name = os.path.split(path.rstrip("/"))
    if not path.startswith("/") or "\0" in path or name in ("", ".", ".."):
        raise invalid(f"{shown(path)} is not the absolute path of a directory")
    return os.path.join(os.path.realpath(parent), name)


def dfuse_arguments(volume: Volume, options: list[str]) -> list[str]:
    arguments = [*DFUSE, f"--pool={volume.pool}", f"--container={volume.container}",
                 *(f"-o{word}" for word in options if word not in OF_BINDS | ALWAYS)]
    if volume.epoch():
        return [*arguments, f"--snap-epoch={volume.snapshot}"]
    return [*arguments, f"--snap={volume.snapshot}"] if volume.snapshot else arguments


def check_options(volume_id: str, arguments: list[str], options: list[str]) -> None:
    """Volumes with one handle share a dfuse, whatever their options are. Release 7 has staged with all options."""
    staged = {argument[2:] for argument in arguments if argument.startswith("-o")}
    if differing := ((staged - set(options)) | (set(options) - staged - OF_BINDS)) - ALWAYS:
        raise Refusal("ALREADY_EXISTS", f"this node has mounted {shown(volume_id)} with other options ({', '.join(sorted(differing))}); "
                                        "end the pods that use it, or give this volume a handle of its own by appending '/'")


class Node:
    def __init__(self, node_id: str, supervisor: Supervisor, timeout_s: float) -> None:
        self.node_id = node_id
        self.supervisor = supervisor
        self.timeout_s = timeout_s
        self.turns = Turns(timeout_s)

    def locate(self, volume: Volume) -> tuple[Volume, bool]:
        """Return the volume with its present pool, and whether the driver has created its container."""
        if not UUID.fullmatch(volume.container):
            return volume, is_sealed(volume.container)
        try:
            volume, container = Containers(self.timeout_s).locate(volume)
        except Refusal as refusal:
            if refusal.code != "PERMISSION_DENIED":  # a mount needs fewer permissions than a query
                raise
            return volume, False
        return volume, is_own(container)

    def sharing_group(self, request: Message, limits: set[str]) -> str:
        """Return the group that gets the volume, or an empty text. Only a handle as CreateVolume gives it is not static."""
        volume, group = Volume.parse(request.volume_id), mount_group(request.volume_capability)
        is_whole = request.volume_id == f"{volume.pool}/{volume.container}"
        return group if group and "ro" not in limits and is_whole and self.locate(volume)[1] else ""

    def unmount(self, path: str, staged: bool = False) -> None:
        """The last unmount of a staged volume also ends the calls that wait in it, so that dfuse stores its changes and exits."""
        while found := mounted(path):
            if not found.ours:
                raise Refusal("FAILED_PRECONDITION", f"another file system is mounted at {path}")
            force = ["--force"] if staged and mount_count(found.device) == 1 else []
            done = run(["umount", "--no-canonicalize", "--internal-only", "--lazy", *force, "--no-mtab", path], self.timeout_s)
            if done.returncode != 0 and mounted(path):
                raise Refusal("INTERNAL", done.stderr)

    def stage(self, request: Message) -> tuple[str, Mounted]:
        """Make sure that a dfuse serves the volume at its staging path."""
        volume, path = Volume.parse(request.volume_id), place(request.staging_target_path)
        options = mount_options(request.volume_capability, "FAILED_PRECONDITION")
        check_keys(request.volume_context, (), "volume attribute")
        with self.turns.take(path):
            mount = self.supervisor.find(path)
            if mount is not None and mount.fds and mounted(path) is None:  # only the binds of pods are left
                mount = None
            if mount is None:
                self.unmount(path)  # its dfuse has gone for good
                if os.path.islink(path) or not os.path.isdir(path):
                    raise Refusal("FAILED_PRECONDITION", f"the staging path {path} is not a directory")
                mount = self.supervisor.start(request.volume_id, path, dfuse_arguments(self.locate(volume)[0], options))
            if mount.volume_id != request.volume_id:
                raise Refusal("ALREADY_EXISTS", f"the volume {shown(mount.volume_id)} is staged at {path}")
            check_options(mount.volume_id, mount.arguments, options)
            self.supervisor.await_start(mount, self.timeout_s)
            found = mounted(path)
        if found is None or not found.ours:
            raise Refusal("INTERNAL", f"the mount at {path} is not visible to the driver; its directory needs mount propagation")
        return path, found

    def is_live(self, found: Mounted) -> bool:
        staged = [mounted(path) for path in self.supervisor.paths()]
        return any(other is not None and other.device == found.device for other in staged)

    def bind(self, request: Message, source: str, device: str, target: str, limits: set[str]) -> None:
        with contextlib.suppress(FileExistsError):
            os.mkdir(target, 0)
        if os.path.islink(target):
            raise invalid(f"the target path {target} is a symbolic link")
        try:
            done = run([sys.executable, "-IS", str(Path(__file__).with_name("bind.py")), source, device, target,
                        ",".join(limits), self.sharing_group(request, limits),
                        *Volume.parse(request.volume_id).directory], self.timeout_s)
            if done.returncode != 0:
                code, _, reason = done.stderr.partition(" ")
                raise Refusal(code, f"cannot publish {shown(request.volume_id)}: {reason}")
        except Refusal:
            with contextlib.suppress(OSError):
                os.rmdir(target)
            raise

    def NodeGetCapabilities(self, request: Message) -> Reply:
        return {"capabilities": [{"rpc": {"type": kind}} for kind in (STAGE_UNSTAGE_VOLUME, GET_VOLUME_STATS, VOLUME_MOUNT_GROUP)]}

    def NodeGetInfo(self, request: Message) -> Reply:
        return {"node_id": self.node_id}

    def NodeStageVolume(self, request: Message) -> Reply:
        require(request, "volume_id", "staging_target_path", "volume_capability")
        self.stage(request)
        return {}

    def NodeUnstageVolume(self, request: Message) -> Reply:
        require(request, "volume_id", "staging_target_path")
        path = place(request.staging_target_path)
        with self.turns.take(path):
            mount = self.supervisor.find(path)
            if mount is not None and mount.volume_id != request.volume_id:
                return {}
            if mount is not None and not mount.fds:
                raise Refusal("ABORTED", f"dfuse is still trying to mount {path}; try again")
            self.unmount(path, staged=True)
            if mount is not None:  # it stores what it has delayed, and closes the container
                self.supervisor.await_end(mount, min(END_WAIT_S, self.timeout_s))
        return {}

    def NodePublishVolume(self, request: Message) -> Reply:
        require(request, "volume_id", "target_path", "volume_capability")
        if not request.staging_target_path:
            raise Refusal("FAILED_PRECONDITION", "the request lacks staging_target_path; stage the volume first")
        mount_group(request.volume_capability)
        target = place(request.target_path)
        source, staged = self.stage(request)  # the kubelet does not stage again after a mount has died
        limits = staged.limits | OF_BINDS.intersection(mount_options(request.volume_capability) + ["ro"] * request.readonly)
        with self.turns.take(target):
            found = mounted(target)
            if found is not None and (found.device, found.limits) == (staged.device, limits):
                return {}
            if found is not None and self.is_live(found):
                raise Refusal("ALREADY_EXISTS", f"{target} has another volume, or other options")
            self.unmount(target)
            self.bind(request, source, staged.device, target, limits)
        return {}

    def NodeUnpublishVolume(self, request: Message) -> Reply:
        require(request, "volume_id", "target_path")
        target = place(request.target_path)
        with self.turns.take(target):
            self.unmount(target)
            with contextlib.suppress(FileNotFoundError):
                os.rmdir(target)
        return {}

    def NodeGetVolumeStats(self, request: Message) -> Reply:
        require(request, "volume_id", "volume_path")
        found = mounted(place(request.volume_path)) if request.volume_path.startswith("/") else None
        if found is None or not found.ours:
            raise Refusal("NOT_FOUND", f"no volume is mounted at {shown(request.volume_path)}")
        done = run(["stat", "--file-system", "--format=%S %b %f %a %c %d", request.volume_path], self.timeout_s)
        if done.returncode != 0:
            raise Refusal("UNAVAILABLE", done.stderr)
        unit, blocks, free, available, files, free_files = map(int, done.stdout.split())
        return {"usage": [{"unit": BYTES, "total": blocks * unit, "used": (blocks - free) * unit, "available": available * unit},
                          {"unit": INODES, "total": files, "used": files - free_files, "available": free_files}]}

"""Running dfuse, and keeping its mounts alive when a container ends. ../README.md has the protocol."""
import contextlib
import errno
import os
import select
import socket
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Optional

from .calls import Refusal, log, run, shown, silence
from .link import Link, close_all, receive

CONNECT_PAUSE_S = 0.2
RETRY_PAUSE_S = 1
REPLACE_WAIT_S = 60
MOUNT_HAS_ENDED = 3  # an exit status of dfuse
ROOT_HAS_GONE = (errno.ESHUTDOWN, errno.ESTALE, errno.ENOENT)  # the volume is evicted or destroyed, so its dfuse cannot be asked to leave
CODES = {"DER_NONEXIST": "NOT_FOUND", "no such snapshot": "NOT_FOUND", "DER_NO_PERM": "PERMISSION_DENIED",
         os.strerror(errno.EPERM): "PERMISSION_DENIED"}


@dataclass(eq=False)
class Mount:
    key: str
    volume_id: str
    path: str
    arguments: list[str]
    fds: list[int] = field(default_factory=list)  # the device, the state and the holds; none until it is mounted
    here: bool = False  # its dfuse belongs to this supervisor
    replacing: bool = False
    error: str = ""

    def is_unmounted(self) -> bool:
        poller = select.poll()
        for device in self.fds[:1]:
            poller.register(device, 0)
        return bool(poller.poll(0))


def spawn(function: Callable[..., None], *args: Any) -> None:
    threading.Thread(target=function, args=args, daemon=True).start()


class Supervisor:
    """One of the two on a node. The primary runs dfuse whenever it can. One lock guards everything."""

    def __init__(self, socket_path: str, primary: bool) -> None:
        self.socket_path = socket_path
        self.primary = primary
        self.changed = threading.Condition()
        self.mounts: dict[str, Mount] = {}
        self.link: Optional[Link] = None
        self.ready = False  # it knows all mounts of the node
        self.leaving = False

    # --- for the driver ---

    def find(self, path: str) -> Optional[Mount]:
        with self.changed:
            return next((m for m in reversed(self.mounts.values()) if m.path == path and not m.is_unmounted()), None)

    def paths(self) -> list[str]:
        with self.changed:
            return [mount.path for mount in self.mounts.values()]

    def start(self, volume_id: str, path: str, arguments: list[str]) -> Mount:
        mount = Mount(uuid.uuid4().hex, volume_id, path, arguments)
        with self.changed:
            self.mounts[mount.key] = mount
            self.place(mount)
        return mount

    def await_start(self, mount: Mount, timeout_s: float) -> None:
        with self.changed:
            if not self.changed.wait_for(lambda: mount.fds or mount.key not in self.mounts, timeout_s):
                raise silence(timeout_s)
            if not mount.fds:
                code = next((code for name, code in CODES.items() if name in mount.error), "UNAVAILABLE")
                raise Refusal(code, f"cannot mount {shown(mount.volume_id)}: {mount.error or 'dfuse has ended'}")

    def await_end(self, mount: Mount, timeout_s: float) -> None:
        """Call after the unmount. A volume that is still published lasts only as long as its dfuse."""
        with self.changed:
            if not self.changed.wait_for(lambda: mount.key not in self.mounts, timeout_s) and not mount.is_unmounted():
                self.give_up(mount)
                self.advance()

    def begin(self) -> None:
        """Connect to the other supervisor from now on. The standby returns when it knows the mounts of the primary."""
        if self.primary:
            listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.socket_path)
            listener.bind(self.socket_path)
            listener.listen()
            spawn(self.accept, listener)
            return
        spawn(self.connect)
        with self.changed:
            self.changed.wait_for(lambda: self.ready)

    def leave(self) -> None:
        """Return when no mount depends on this process. The caller must then exit."""
        with self.changed:
            self.leaving = True
            self.advance()
            if self.mounts:
                log("waiting until the other pod of this node has the mounts")
            self.changed.wait_for(lambda: not self.runs_any() and (self.link.may_leave if self.link else not self.mounts))
            if self.link is not None:
                self.link.flush()

    # --- decisions; these need the lock ---

    def runs_any(self) -> bool:
        return any(mount.here for mount in self.mounts.values())

    def gives_away(self) -> bool:
        if self.link is None or not self.link.synced:
            return False
        return self.link.may_leave if self.primary else not self.link.other_leaves

    def tell(self, kind: str, mount: Mount) -> None:
        if self.link is not None:
            self.link.send({"kind": kind, "key": mount.key, "volume_id": mount.volume_id, "path": mount.path,
                            "arguments": mount.arguments, "error": mount.error}, mount.fds)

    def place(self, mount: Mount) -> None:
        """Have one of the supervisors start a dfuse for a mount that has none."""
        mount.here = not self.gives_away()
        if mount.here:
            spawn(self.supervise, mount)
        else:
            self.tell("run", mount)

    def keep(self, mount: Mount, fds: list[int]) -> None:
        close_all(mount.fds)
        mount.fds = fds

    def forget(self, mount: Mount) -> None:
        self.keep(mount, [])
        self.mounts.pop(mount.key, None)

    def give_up(self, mount: Mount) -> None:
        self.tell("gone", mount)
        self.forget(mount)

    def advance(self) -> None:
        """Call after each change."""
        link = self.link
        if self.leaving and link is not None and link.synced and not link.asked and not link.other_leaves:
            if self.primary or not self.runs_any():
                link.asked = True
                link.send({"kind": "leaving"})
        for mount in self.mounts.values():
            if mount.here and mount.fds and not mount.replacing and self.gives_away() and not mount.is_unmounted():
                mount.replacing = True
                spawn(self.replace, mount)
        self.changed.notify_all()

    def take(self, link: Link, message: dict[str, Any], fds: list[int]) -> None:
        kind = message["kind"]
        if kind in ("keep", "run"):
            mount = self.mounts.setdefault(message["key"], Mount(*(message[key] for key in ("key", "volume_id", "path", "arguments"))))
            self.keep(mount, fds)
            if kind == "run":
                self.place(mount)
            return
        close_all(fds)
        if kind == "gone" and message["key"] in self.mounts:
            self.mounts[message["key"]].error = message["error"]
            self.forget(self.mounts[message["key"]])
        elif kind == "synced":
            link.synced = self.ready = True
        elif kind == "leaving" and not (self.primary and link.asked):  # if both ask at once, the primary goes first
            link.other_leaves = True
            link.send({"kind": "go"})
        elif kind == "go":
            link.may_leave = True

    # --- threads ---

    def accept(self, listener: socket.socket) -> None:
        while True:
            with listener.accept()[0] as connection:
                self.converse(Link(connection))

    def connect(self) -> None:
        while True:
            with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
                if connection.connect_ex(self.socket_path) == 0:
                    self.converse(Link(connection))
            with self.changed:
                self.ready = True
                self.changed.notify_all()
            time.sleep(CONNECT_PAUSE_S)

    def converse(self, link: Link) -> None:
        with self.changed:
            self.link = link
            for mount in self.mounts.values():
                self.tell("keep", mount)
            link.send({"kind": "synced"})
        for message, fds in link.messages():
            with self.changed:
                self.take(link, message, fds)
                self.advance()
        with self.changed:
            self.link = None
            for mount in [mount for mount in self.mounts.values() if not mount.here]:
                if mount.fds and not mount.is_unmounted():
                    log(f"the other pod of this node has ended, so this one serves {shown(mount.volume_id)}")
                    self.place(mount)
                else:
                    self.forget(mount)
            self.advance()
        link.flush()

    def replace(self, mount: Mount) -> None:
        """Ask dfuse to store its changes, save its locks and leave. It refuses while calls wait for the servers."""
        try:
            reason = run(["dfuse", "--replace", mount.path], REPLACE_WAIT_S).stderr
        except Refusal as refusal:
            reason = str(refusal)
        if reason:
            log(f"cannot hand over {shown(mount.volume_id)} yet: {reason}")
        time.sleep(RETRY_PAUSE_S)
        with self.changed:
            mount.replacing = False
            if any(reason.endswith(f"{mount.path}: {os.strerror(number)}") for number in ROOT_HAS_GONE):
                self.give_up(mount)
            self.advance()

    def supervise(self, mount: Mount) -> None:
        """Start a dfuse, and follow it and its keeper's successors."""
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with self.changed:
            self.tell("keep", mount)
            socket.send_fds(ours, [b"M"], mount.fds[:2])
        with theirs:
            child = subprocess.Popen(["dfuse", *mount.arguments, f"--mountpoint={mount.path}"], stdin=theirs.fileno(),
                                     stderr=subprocess.PIPE, errors="replace", env={**os.environ, "DFUSE_SUPERVISED": "1"})
        reader = threading.Thread(target=self.read_errors, args=(mount, child), daemon=True)
        reader.start()
        last = b""
        with ours:
            while (news := receive(ours))[0]:
                last = news[0]
                with self.changed:
                    if mount.key not in self.mounts:
                        close_all(news[1])
                        continue
                    self.keep(mount, news[1])
                    self.tell("keep", mount)
                    self.advance()
        if not last:
            reader.join()
            if child.wait() != MOUNT_HAS_ENDED and mount.fds:
                log(f"no dfuse serves {shown(mount.volume_id)}; trying again")
                time.sleep(RETRY_PAUSE_S)
            elif mount.fds:
                log(f"the mount of {shown(mount.volume_id)} has ended; delete the pods that use it on this node")
        with self.changed:
            if mount.fds and not mount.is_unmounted() and child.returncode != MOUNT_HAS_ENDED:
                self.place(mount)
            else:
                self.give_up(mount)
            self.advance()
        child.wait()

    def read_errors(self, mount: Mount, child: "subprocess.Popen[str]") -> None:
        assert child.stderr is not None
        with child.stderr:
            for line in child.stderr:
                sys.stderr.write(line)
                mount.error = line.strip().removeprefix("ERROR: dfuse: ")[:1000]

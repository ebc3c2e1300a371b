"""Asking the daos command about containers, and telling which of them the driver has created."""
import hashlib
import json
import re
from typing import Any

from .calls import Refusal, run
from .volume import Volume

UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
DER_INVAL = -1003
CODES = {-1001: "PERMISSION_DENIED", DER_INVAL: "INVALID_ARGUMENT", -1004: "ALREADY_EXISTS", -1005: "NOT_FOUND",
         -1007: "RESOURCE_EXHAUSTED", -1012: "FAILED_PRECONDITION", -1025: "INVALID_ARGUMENT", -2037: "INVALID_ARGUMENT"}


def digest(text: str, digits: int) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:digits]


def sealed(start: str) -> str:
    return f"{start}-{digest('daos-csi ' + start, 8)}"


def label_of(name: str) -> str:
    """The label ends in its own checksum, which marks a container as the driver's from the moment of its creation."""
    return sealed("csi-" + (name if re.fullmatch(r"[A-Za-z0-9.-]{1,64}", name) else "_" + digest(name, 32)))


def is_sealed(label: str) -> bool:
    return label == sealed(label.rpartition("-")[0])


def is_own(container: dict[str, Any]) -> bool:
    return is_sealed(container.get("container_label", ""))


class Containers:
    def __init__(self, timeout_s: float) -> None:
        self.timeout_s = timeout_s

    def ask(self, words: list[str], subject: str) -> Any:
        done = run(["daos", "-j", *words], self.timeout_s, lines=2)
        try:
            answer = json.loads(done.stdout)
        except ValueError:
            raise Refusal("INTERNAL", f"daos has ended with status {done.returncode}: {done.stderr}") from None
        if answer["status"] != 0:
            logged = re.search(r"\w\(\) (.+?)(: DER_\S+)?$", done.stderr, re.MULTILINE)  # only the library's log says what is invalid
            reason = logged[1] if logged and answer["status"] == DER_INVAL else answer["error"]
            raise Refusal(CODES.get(answer["status"], "UNAVAILABLE"), f"{subject}: {reason}")
        return answer["response"]

    def daos(self, command: list[str], volume: Volume, *operands: str) -> Any:
        return self.ask([*command, "--", volume.pool, volume.container, *operands], f"{volume.pool}/{volume.container}")

    def query(self, volume: Volume) -> Any:
        return self.daos(["container", "query"], volume)

    def pools(self) -> Any:
        return self.ask(["pool", "list", "--no-query"], "the system")["pools"] or []

    def locate(self, volume: Volume) -> tuple[Volume, Any]:
        """Return the volume with its present pool, and the state of its container. The pool may have got a new label."""
        try:
            return volume, self.query(volume)
        except Refusal as refusal:
            if refusal.code != "NOT_FOUND" or not (UUID.fullmatch(volume.container) or is_sealed(volume.container)):
                raise
            missing = refusal
        pools = self.pools()
        by_label = is_sealed(volume.container)  # as in the handles of release 7
        if by_label and any(volume.pool in (pool.get("label"), pool["uuid"]) for pool in pools):
            raise missing
        for pool in pools:
            moved = volume._replace(pool=pool["uuid"])
            try:
                container = self.query(moved)
            except Refusal as refusal:
                if refusal.code not in ("NOT_FOUND", "PERMISSION_DENIED"):
                    raise
                continue
            if by_label:  # it could be a copy
                raise Refusal("FAILED_PRECONDITION", f"there is no pool '{volume.pool}', but '{pool.get('label')}' has a container "
                                                     f"'{volume.container}'; give that pool its label back, or destroy the container")
            if is_own(container):
                return moved, container
        raise missing

"""What all calls share: refusing, running a program for a bounded time, and one call for each volume or path."""
import contextlib
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from typing import Any

Message = Any  # of csi.proto
Reply = dict[str, Any]  # the fields of one


class Refusal(Exception):
    """The failure of a call. code is the name of a gRPC status."""

    def __init__(self, code: str, text: str) -> None:
        super().__init__(text)
        self.code = code


def invalid(text: str) -> Refusal:
    return Refusal("INVALID_ARGUMENT", text)


def log(text: str) -> None:
    sys.stderr.write(f"daos-csi: {text}\n")


def shown(text: str) -> str:
    """Quote a user's text for a message of one line."""
    return repr(text[:200])


def require(request: Message, *names: str) -> None:
    for name in names:
        value = getattr(request, name)
        if not (request.HasField(name) if hasattr(value, "HasField") else value):
            raise invalid(f"the request lacks {name}")


def run(command: Sequence[str], timeout_s: float, lines: int = 1) -> "subprocess.CompletedProcess[str]":
    """Run a program, and keep its last lines of errors. This does not wait for a killed one, which may be stuck in a mount."""
    child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, errors="replace")
    try:
        out, err = child.communicate(timeout=timeout_s)
    except subprocess.TimeoutExpired:
        child.kill()
        threading.Thread(target=child.communicate, daemon=True).start()
        raise silence(timeout_s) from None
    return subprocess.CompletedProcess(command, child.returncode, out, "\n".join(err.strip().split("\n")[-lines:]))


def silence(timeout_s: float) -> Refusal:
    return Refusal("UNAVAILABLE", f"no answer in {timeout_s:g} s; check the agent of this node and the servers")


class Turns:
    """Lets one call at a time work on each key."""

    def __init__(self, timeout_s: float) -> None:
        self.timeout_s = timeout_s
        self.busy: set[str] = set()
        self.changed = threading.Condition()

    @contextlib.contextmanager
    def take(self, key: str) -> Iterator[None]:
        with self.changed:
            if not self.changed.wait_for(lambda: key not in self.busy, self.timeout_s):
                raise Refusal("ABORTED", f"another call is working on {key}; try again")
            self.busy.add(key)
        try:
            yield
        finally:
            with self.changed:
                self.busy.remove(key)
                self.changed.notify_all()

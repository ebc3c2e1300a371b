"""Proving that a pod of the chart can do its work. Each check raises a Refusal that says what is wrong."""
import os
import re
import subprocess
import tempfile
import time

from .bind import syscall
from .calls import Refusal, log, run
from .containers import Containers

FSOPEN, FSCONFIG = 430, 431  # on all architectures
FSOPEN_CLOEXEC, FSCONFIG_SET_STRING, FSCONFIG_CMD_CREATE = 1, 1, 6
POLL_S = 0.05


def check_fuse(timeout_s: float) -> None:
    """Create a FUSE file system without attaching it anywhere. It ends with its descriptors."""
    fds = []
    try:
        fds.append(os.open("/dev/fuse", os.O_RDWR))
        fds.append(syscall(FSOPEN, b"fuse", FSOPEN_CLOEXEC))
        for key, value in {b"fd": fds[0], b"rootmode": 40000, b"user_id": os.getuid(), b"group_id": os.getgid()}.items():
            syscall(FSCONFIG, fds[1], FSCONFIG_SET_STRING, key, b"%d" % value, 0)
        syscall(FSCONFIG, fds[1], FSCONFIG_CMD_CREATE, 0, 0, 0)
    except OSError as error:
        raise Refusal("FAILED_PRECONDITION", f"cannot mount with /dev/fuse: {error.strerror}; the node needs the module fuse, "
                                             "and the pod must be privileged") from None
    finally:
        for fd in fds:
            os.close(fd)
    if (done := run(["dfuse", "--version"], timeout_s)).returncode != 0:
        raise Refusal("FAILED_PRECONDITION", f"dfuse cannot start: {done.stderr}")


def check(timeout_s: float, fuse: bool) -> None:
    """Listing the pools needs the agent, its certificate, the fabric and the management service."""
    if fuse:
        check_fuse(timeout_s)
    Containers(timeout_s).pools()


def check_with_agent(timeout_s: float, fuse: bool, config: str) -> None:
    """Use an agent of its own, because during an upgrade the node's socket still belongs to the old one."""
    with tempfile.TemporaryDirectory() as directory, open(f"{directory}/log", "a+", errors="replace") as errors:
        os.environ["DAOS_AGENT_DRPC_DIR"] = directory
        give_up_at = time.monotonic() + timeout_s
        with subprocess.Popen(["daos_agent", "-o", config, "-s", directory, "start"], stderr=errors) as agent:
            try:
                while not os.path.exists(f"{directory}/daos_agent.sock") and agent.poll() is None and time.monotonic() < give_up_at:
                    time.sleep(POLL_S)
                check(timeout_s, fuse)
            except Refusal as refusal:  # an event of Kubernetes shows only the first line
                errors.seek(0)
                reasons = re.findall(r"^(?:ERROR:|.* (?:WARN|ERR) .*?\(\)) (.+)", errors.read(), re.MULTILINE)
                raise Refusal(refusal.code, f"{reasons[-1]} ({refusal})" if reasons else str(refusal)) from None
            finally:
                agent.terminate()


class Readiness:
    """It lasts once it is proven, because restarting the driver does not help servers that are away."""

    def __init__(self, timeout_s: float, fuse: bool) -> None:
        self.timeout_s, self.fuse = timeout_s, fuse
        self.proven = False

    def holds(self) -> bool:
        try:
            if not self.proven:
                check(self.timeout_s, self.fuse)
                self.proven = True
        except Refusal as refusal:
            log(f"not ready: {refusal}")
        return self.proven

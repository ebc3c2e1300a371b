"""The driver that gives volumes to the pods of Kubernetes. Its Helm chart starts these commands; see daos-csi(8)."""
import argparse
import contextlib
import fcntl
import os
import resource
import signal
import socket
import sys
import threading
import traceback
from pathlib import Path

from .calls import Refusal, log
from .controller import Controller
from .node import Node
from .ready import Readiness, check, check_with_agent
from .supervisor import Supervisor

COMMANDS = {"controller": "create, enlarge and delete volumes", "node": "serve the kubelet of this node",
            "mounts": "run the dfuse of each volume on this node"}


def seconds(text: str) -> float:
    if not 0 < float(text) <= 3600:
        raise ValueError(text)
    return float(text)


def parse(version: str) -> argparse.Namespace:
    parser = argparse.ArgumentParser("daos-csi", description=__doc__)
    parser.add_argument("--version", action="version", version=f"daos-csi, DAOS in C {version}")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, text in COMMANDS.items():
        command = commands.add_parser(name, help=text, description=text)
        command.add_argument("--dir", required=True, type=lambda text: os.path.abspath(text), help="the directory of the sockets")
        if name != "mounts":
            command.add_argument("--name", default="daos.csi", help="of the driver (default: %(default)s)")
            command.add_argument("--timeout", type=seconds, default=20, help="of each step of a call, in seconds (default: %(default)s)")
        if name == "node":
            command.add_argument("--node-id", default=socket.gethostname(), help="the node's name (default: the host name)")
            command.add_argument("--registry", help="register with the kubelet through this directory, its plugins_registry")
    text = "succeed if the servers answer"
    command = commands.add_parser("check", help=text, description=text)
    command.add_argument("--fuse", action="store_true", help="and if this process can mount with FUSE")
    command.add_argument("--agent-config", metavar="FILE", help="ask through a temporary agent with this configuration")
    command.add_argument("--timeout", type=seconds, default=20, help="of each step, in seconds (default: %(default)s)")
    return parser.parse_args()


def die(failure: threading.ExceptHookArgs) -> None:
    """The other supervisor takes over if this process ends, but not if only one of its threads does."""
    traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


def work(args: argparse.Namespace, version: str) -> None:
    os.makedirs(args.dir, exist_ok=True)
    lock = os.open(f"{args.dir}/{args.command}.lock", os.O_CREAT | os.O_RDWR)
    fcntl.lockf(lock, fcntl.LOCK_EX)  # a predecessor may still be handing over its mounts
    supervisor = Supervisor(f"{args.dir}/mounts.sock", primary=args.command == "mounts")
    wake, signalled = os.pipe2(os.O_CLOEXEC)
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: os.write(signalled, b"."))
    os.set_blocking(signalled, False)
    signal.set_wakeup_fd(signalled)  # any thread may get the signal
    if args.command != "controller":
        supervisor.begin()
    sockets = []
    with contextlib.ExitStack() as stack:
        if args.command != "mounts":
            from .server import Identity, serve  # gRPC takes 30 MB, which the third command does not need
            sockets.append(f"{args.dir}/{args.command}.sock")
            if args.command == "node" and args.registry:
                sockets.append(f"{args.registry}/{args.name}-reg.sock")
            service = Node(args.node_id, supervisor, args.timeout) if args.command == "node" else Controller(args.timeout)
            readiness = Readiness(args.timeout, fuse=args.command == "node")
            server = serve(sockets, Identity(args.name, version, sockets[0], readiness), service)
            stack.callback(lambda: server.stop(0).wait(1))
        log(f"{args.command} of release {version} has started")
        os.read(wake, 1)
        supervisor.leave()


def main(programs: Path, version: str) -> None:
    args = parse(version)
    os.environ["PATH"] = f"{programs}:{os.environ.get('PATH', os.defpath)}"
    os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # each child executes another program
    os.umask(0o077)
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    threading.excepthook = die
    try:
        if args.command != "check":
            work(args, version)
        elif args.agent_config:
            check_with_agent(args.timeout, args.fuse, args.agent_config)
        else:
            check(args.timeout, args.fuse)
    except (OSError, ImportError, Refusal) as failure:
        advice = "; install python3-grpcio and python3-protobuf" if isinstance(failure, ImportError) else ""
        print(f"ERROR: daos-csi: {failure}{advice}", file=sys.stderr)
        os._exit(1)
    os._exit(0)  # without waiting for calls, which the kubelet repeats

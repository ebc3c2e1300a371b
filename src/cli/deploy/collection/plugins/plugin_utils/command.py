"""The command daos-deploy: it runs the checks, shows the plan, asks, and has the roles carry out that same plan."""
import argparse
import contextlib
import fcntl
import json
import os
import signal
import sys
import tempfile
from pathlib import Path
from typing import NoReturn

from ..module_utils.common import Json, Refusal
from . import choices
from .hostlist import fold
from .runner import Runner

DEFAULT_FILE = "daos-deploy.yml"
# The tasks for each entry of a plan have the tag "daos_" and its name.
STEPS = ("server_packages", "certificates", "server", "admin", "restart", "drives", "format", "pool", "client_upgrade", "client_packages",
         "agent", "container", "mount")


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise Refusal(f"{message} (--help shows the options)")


def make_parser() -> Parser:
    parser = Parser(prog="daos-deploy", usage="%(prog)s --servers HOSTS [--clients HOSTS] [OPTIONS]", allow_abbrev=False,
                    description="Set up, extend or upgrade a system over ssh. HOSTS is a list such as 'srv[1-5],srv9', or @FILE.",
                    formatter_class=lambda prog: argparse.HelpFormatter(prog, max_help_position=26, width=120))
    parser.add_argument("--file", default=DEFAULT_FILE, help=f"the file that keeps the choices (default: {DEFAULT_FILE})")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("-n", "--dry-run", action="store_true", help="check the hosts and show the plan, but change nothing")
    mode.add_argument("--save", action="store_true", help="the same, but write the file of choices")
    parser.add_argument("-y", "--yes", action="store_true", help="do not ask")
    parser.add_argument("--force", action="store_true", help="erase what the named drives of new servers hold")
    parser.add_argument("--allow-pause", action="store_true", help="restart servers even if I/O pauses meanwhile")
    parser.add_argument("-j", "--json", action="store_true", help="print one JSON document")
    group = parser.add_argument_group("choices, which the file keeps")
    for name, key in choices.KEYS.items():
        if key.value_name:
            text = key.help + (f" (default: {key.default})" if key.default else "")
            many: Json = {"action": "extend", "nargs": "+"} if key.value_name in ("HOSTS", "DRIVES", "NAMES") else {}
            group.add_argument("--" + name.replace("_", "-"), metavar=key.value_name, help=text.replace("%", "%%"), **many)
    return parser


def gather(args: argparse.Namespace) -> Json:
    """Returns the choices of the file and the options. An option replaces a value, but adds to a list of hosts."""
    file = Path(args.file)
    kept = choices.load(file) if file.exists() or args.file != DEFAULT_FILE and not args.servers else {}
    given = choices.check({name: getattr(args, name, None) for name in choices.KEYS}, Path())
    for name in given.keys() & choices.HOST_LISTS:
        given[name] = list(dict.fromkeys(kept.get(name, []) + given[name]))
    chosen = choices.complete({**kept, **given}, file.parent)
    new = [host for host in chosen["servers"] if host not in chosen["formatted"]]
    for name in given.keys() & choices.PER_SERVER:
        if not new and given[name] != kept.get(name):
            raise Refusal(f"--{name} is for new servers, and all are formatted; leave it out, or add a server")
        others = [host for host in new if chosen["hardware"].get(host, {}).get(name, given[name]) != given[name]]
        if others and given[name] != kept.get(name):
            raise Refusal(f"{file} names other {name} for {fold(others)} under 'hardware'; remove them there, "
                          f"or keep them and write '{name}' into the file instead of giving --{name}")
    if args.force and not chosen["drives"] and not any("drives" in one for one in chosen["hardware"].values()):
        raise Refusal("--force erases only drives that you name; add --drives")
    choices.package_files(chosen)
    return chosen


class Deployment:
    def __init__(self, args: argparse.Namespace) -> None:
        self.args, self.file = args, Path(args.file)
        self.chosen = gather(args)
        self.plan: Json = {}
        self.changed = False

    def say(self, *lines: str) -> None:
        print(*lines, sep="\n", file=sys.stderr if self.args.json else sys.stdout, flush=True)

    def lock(self, stack: contextlib.ExitStack) -> None:
        if not os.access(self.file.resolve().parent, os.W_OK):
            raise Refusal(f"cannot write {self.file}; name another file with --file")
        directory = os.open(self.file.parent, os.O_RDONLY)
        stack.callback(os.close, directory)
        try:
            fcntl.flock(directory, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Refusal(f"another daos-deploy is working in the directory of {self.file}; wait until it ends") from None
        except OSError:
            pass  # some network file systems cannot lock a directory

    def on_ok(self, tags: list[str], event: Json) -> None:
        self.plan = event["plan"] or self.plan
        if "daos_format" in tags:
            final = self.plan["choices"]
            final["formatted"] = list(dict.fromkeys(final["formatted"] + final["servers"]))
            choices.save(self.file, final)

    def confirm(self) -> None:
        print("Carry out this plan? [y/N] ", end="", file=sys.stderr, flush=True)
        answer = sys.stdin.readline()
        if not answer or not sys.stdin.isatty():
            print(file=sys.stderr)
        if answer.strip().lower() not in ("y", "yes"):
            raise Refusal("the plan was not accepted; answer yes, or add --yes")

    def run(self, runner: Runner) -> None:
        args = self.args
        variables = {"daos_choices": self.chosen, "daos_force": args.force, "daos_allow_pause": args.allow_pause}
        runner.play("check", dict.fromkeys(choices.all_hosts(self.chosen)), variables, [], self.on_ok)
        steps = self.plan["steps"]
        self.say("Plan:" if steps else "Nothing to do.", *(f"  {step}" for step in steps), *(f"NOTE: {one}" for one in self.plan["notes"]))
        if args.dry_run:
            return
        if steps and not args.yes and not args.save:
            self.confirm()
        choices.save(self.file, self.plan["choices"])
        if args.save:
            self.say(f"The choices are in {self.file}. No host was changed.")
        elif steps:
            self.apply(runner)
        elif self.plan["faults"]:
            raise Refusal("\n".join(f"the system is not healthy: {text}" for text in self.plan["faults"]))

    def apply(self, runner: Runner) -> None:
        system, chosen = self.plan["system"], self.chosen
        hosts = {host: {"daos_host": parts} for host, parts in self.plan["hosts"].items()
                 if parts or host == system["dmg_host"] or "restart" in system and host in chosen["servers"]}
        needed = set(system).union(*self.plan["hosts"].values())
        self.changed = True
        runner.play("apply", hosts, {"daos_system": system}, [f"daos_{step}" for step in STEPS if step not in needed], self.on_ok)
        self.say(f"The system is healthy. Root can run dmg on {fold(chosen['admins'])}.")
        if chosen["clients"]:
            self.say(f"Container {chosen['pool']}/{chosen['container']} is mounted at {chosen['mount']} on {fold(chosen['clients'])}.")
        if "client_upgrade" in needed or needed >= {"restart", "server_packages"}:
            self.say(f"New features stay off until you run 'dmg system upgrade' and 'dmg pool upgrade {chosen['pool']}'.")
        self.say(f"Keep {self.file} and {chosen['certificates']} for the next run.")


def main(argv: list[str], collections: Path) -> int:
    """Returns 0, 1 after a failure, 2 after wrong options or choices, and 130 after an interruption."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, signal.default_int_handler)
    deployment, status, error = None, 0, ""
    try:
        args = make_parser().parse_args(argv)
        deployment = Deployment(args)
        with contextlib.ExitStack() as stack:
            if not args.dry_run:
                deployment.lock(stack)
            work = stack.enter_context(tempfile.TemporaryDirectory(prefix="daos-deploy.", dir="/tmp"))  # short, for the sockets of ssh
            deployment.run(Runner(collections, deployment.chosen, Path(work)))
    except (Refusal, OSError) as refusal:
        status, error = 1 if deployment else 2, str(refusal)
    except KeyboardInterrupt:
        status, error = 130, "interrupted"
    for line in error.splitlines():
        print(f"ERROR: daos-deploy: {line}", file=sys.stderr)
    if error and deployment:
        print("The next run finishes the rest." if deployment.changed else "No host was changed.", file=sys.stderr)
    if deployment.args.json if deployment else "-j" in argv or "--json" in argv:
        response = None
        if deployment and deployment.plan:
            shown = {name: value for name, value in deployment.plan["choices"].items() if not name.endswith("_options")}  # may be secret
            response = {"changed": deployment.changed, **{key: deployment.plan[key] for key in ("steps", "notes")}, "choices": shown}
        print(json.dumps({"response": response, "error": error or None, "status": status}, indent=2))
    return status

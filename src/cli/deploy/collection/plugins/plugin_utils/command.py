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
from typing import NoReturn, Optional

from ..module_utils.common import Json, Refusal
from . import certificates, choices, files, hostlist, restore
from .hostlist import fold
from .runner import Runner, Unreachable
from .site import Options, Remarks

DEFAULT_FILE = "daos-deploy.yml"
# The tasks for each entry of a plan have the tag "daos_" and its name.
STEPS = ("remove_first", "unmount", "server_packages", "certificates", "firewall", "unlabel", "stop", "server", "choices", "admin",
         "recover", "convert", "evict", "restart", "drives", "format", "pool", "remove", "destroy", "retire", "retired", "client_upgrade",
         "client_packages", "agent", "container", "mount", "health", "directories", "trial", "former_admin", "new_keys", "give_up",
         "revoke")


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise Refusal(f"{message} (--help shows the options)")


def make_parser(release: str = "") -> Parser:
    parser = Parser(prog="daos-deploy", usage="%(prog)s --servers HOSTS [--clients HOSTS] [OPTIONS]", allow_abbrev=False,
                    description="Set up, change or destroy a system over ssh. HOSTS is a list such as 'srv[1-5],srv9', or @FILE.",
                    formatter_class=lambda prog: argparse.HelpFormatter(prog, max_help_position=26, width=120))
    parser.add_argument("--file", default=DEFAULT_FILE, help=f"the file that keeps the choices (default: {DEFAULT_FILE})")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("-n", "--dry-run", action="store_true", help="check the hosts and show the plan, but change nothing")
    mode.add_argument("--save", action="store_true", help="the same, but write the file of choices")
    mode.add_argument("--export", metavar="DIR", help="only write the files of a client node there, for a node image")
    mode.add_argument("--restore", action="store_true", help="only make lost choices and certificates again, from servers or drives")
    parser.add_argument("-y", "--yes", action="store_true", help="do not ask")
    parser.add_argument("--force", action="store_true",
                        help="erase what the named drives of new servers hold; with --destroy, also destroy a system that does not answer")
    parser.add_argument("--allow-pause", action="store_true", help="restart servers even if I/O pauses meanwhile")
    parser.add_argument("-j", "--json", action="store_true", help="print one JSON document")
    parser.add_argument("--version", action="version", version=f"daos-deploy, DAOS in C {release}", help="print the release")
    parser.add_argument("--skip-absent", action="store_true", help="go on without the hosts that ssh cannot log in to, and list them")
    parser.add_argument("--limit", metavar="HOSTS", action="extend", nargs="+", help="change only these hosts")
    task = parser.add_mutually_exclusive_group()
    task.add_argument("--remove", metavar="HOSTS", action="extend", nargs="+", help="move the data off these hosts, and clear them")
    task.add_argument("--destroy", metavar="NAME", help="destroy the system of this name with all its data, and clear its hosts")
    task.add_argument("--convert", action="store_true", help="stop a system from before release 10.0.0 and convert it, for good")
    task.add_argument("--renew-certificates", action="store_true", help="issue new certificates for the same keys")
    task.add_argument("--replace-certificates", action="store_true", help="make new keys too, which stops the system and its programs")
    task.add_argument("--revoke-key", metavar="NAME", help="revoke the key of an exported image, or with 'shared' the keys of 7.0.0")
    group = parser.add_argument_group("choices, which the file keeps")
    for name, key in choices.KEYS.items():
        if key.value_name:
            text = key.help + (f" (default: {key.default})" if key.default else "")
            many: Json = {"action": "extend", "nargs": "+"} if key.value_name in ("HOSTS", "DRIVES", "NAMES", "GROUPS") else {}
            group.add_argument("--" + name.replace("_", "-"), metavar=key.value_name, help=text.replace("%", "%%"), **many)
    return parser


def merged(kept: Json, given: Json) -> Json:
    """Combines the kept choices with those of the options. An option replaces a value, but adds to a list of hosts."""
    return {**kept, **given, **{name: list(dict.fromkeys(kept.get(name, []) + given[name])) for name in given.keys() & choices.HOST_LISTS}}


def given_choices(args: argparse.Namespace) -> Json:
    return choices.check({name: getattr(args, name, None) for name in choices.KEYS}, Path())


def gather(args: argparse.Namespace) -> Json:
    """Returns the choices of the file and the options."""
    file, given = Path(args.file), given_choices(args)
    kept = choices.load(file) if file.exists() or args.file != DEFAULT_FILE and not args.servers else {}
    chosen = choices.complete(merged(kept, given), file.parent)
    new = [host for host in chosen["servers"] if host not in chosen["formatted"]]
    if "interfaces" in given and not new:
        limit = hosts_of(args, "limit", chosen)
        chosen["hardware"] = {**chosen["hardware"], **{host: {**chosen["hardware"].get(host, {}), "interfaces": given["interfaces"]}
                                                       for host in chosen["servers"] if limit is None or host in limit}}
    for name in given.keys() & choices.PER_SERVER:
        if not new and name == "drives" and given[name] != kept.get(name):
            raise Refusal(f"--{name} is for new servers, and all are formatted; leave it out, or add a server")
        others = [host for host in new if chosen["hardware"].get(host, {}).get(name, given[name]) != given[name]]
        if others and given[name] != kept.get(name):
            raise Refusal(f"{file} names other {name} for {fold(others)} under 'hardware'; remove them there, "
                          f"or keep them and write '{name}' into the file instead of giving --{name}")
    if args.force and not args.destroy and not chosen["drives"] and not any("drives" in one for one in chosen["hardware"].values()):
        raise Refusal("--force erases only drives that you name; add --drives")
    if not args.destroy and not args.restore:
        choices.package_files(chosen)
    return chosen


def hosts_of(args: argparse.Namespace, option: str, chosen: Json) -> Optional[list[str]]:
    if getattr(args, option) is None:
        return None
    hosts = list(dict.fromkeys(host for word in getattr(args, option) for host in hostlist.parse(word)))
    if unknown := [host for host in hosts if host not in choices.all_hosts(chosen)]:
        raise Refusal(f"--{option}: {args.file} has no host {fold(unknown)}; write the names as they are there")
    return hosts


def run_options(args: argparse.Namespace, chosen: Json) -> Options:
    how = "renew" if args.renew_certificates else "replace" if args.replace_certificates else ""
    task = "--remove" if args.remove else "--destroy" if args.destroy is not None else f"--{how}-certificates" if how else ""
    task = task or "--convert" * args.convert or "--revoke-key" * bool(args.revoke_key)
    other = next((name for name in ("save", "export", "restore", "limit") if getattr(args, name) not in (None, False)), "")
    if task and other:
        raise Refusal(f"{task} and --{other} cannot be combined; run them one after the other")
    if args.destroy not in (None, chosen["name"]):
        raise Refusal(f"--destroy: the system of {args.file} is called {chosen['name']}, not {args.destroy[:80]!r}")
    if args.export is not None and not (args.export and chosen["clients"]):
        raise Refusal("--export needs a directory, and one node in --clients, which creates the container")
    if args.restore and Path(args.file).exists() and not certificates.are_missing(Path(chosen["certificates"])):
        raise Refusal(f"--restore: neither {args.file} nor {chosen['certificates']} is missing")
    return Options(args.force, args.allow_pause, True, [] if args.export else hosts_of(args, "limit", chosen),
                   hosts_of(args, "remove", chosen) or [], args.destroy or "", how, convert=args.convert,
                   revoke_key=args.revoke_key or "")


class Deployment:
    def __init__(self, args: argparse.Namespace) -> None:
        self.args, self.file = args, Path(args.file)
        self.chosen = gather(args)
        self.options = run_options(args, self.chosen)
        self.plan: Json = {}
        self.absent: dict[str, str] = {}
        self.findings: list[str] = []  # those that stop no run
        self.changed, self.outcome = False, "No host was changed."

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
        if "daos_health" in tags:
            self.findings = event.get("findings") or []
        elif "daos_drain" in tags:
            for text in event.get("findings") or []:
                print(f"WARNING: {text}", file=sys.stderr, flush=True)
        elif "daos_format" in tags:
            final = self.plan["choices"]
            final["formatted"] = list(dict.fromkeys(final["formatted"] + self.plan["new"]))
            choices.save(self.file, final)
        elif "daos_retired" in tags:
            choices.save(self.file, self.plan["choices_after"])

    def confirm(self) -> None:
        print("Carry out this plan? [y/N] ", end="", file=sys.stderr, flush=True)
        answer = sys.stdin.readline()
        if not answer or not sys.stdin.isatty():
            print(file=sys.stderr)
        if answer.strip().lower() not in ("y", "yes"):
            raise Refusal("the plan was not accepted; answer yes, or add --yes")

    def visit(self, runner: Runner, playbook: str, hosts: list[str], variables: Json) -> None:
        """Runs a playbook that changes nothing. If unreachable hosts may be left out, it begins again without them."""
        limit = self.options.limit
        while present := [host for host in hosts if host not in self.absent]:
            try:
                return runner.play(playbook, dict.fromkeys(present), variables, [], self.on_ok)
            except Unreachable as error:
                needed = [host for host in error.hosts if host not in self.options.remove and (limit is None or host in limit)]
                if set(error.hosts) >= set(present) and playbook == "check":
                    raise
                if needed and not self.args.skip_absent:
                    raise Refusal(f"{error}\nto go on without {fold(sorted(needed, key=hosts.index))}, add --skip-absent") from None
                self.absent.update(error.hosts)

    def variables(self, options: Options) -> Json:
        return {f"daos_{key}": value for key, value in {"choices": self.chosen, **options._asdict()}.items()}

    def list_absent(self) -> None:
        remarks = Remarks()
        for host in sorted(self.absent, key=lambda host: (len(host), host)):
            remarks.add(host, self.absent[host])
        for line in remarks.lines():
            self.say(f"ABSENT: {line}")

    def restore(self, runner: Runner) -> None:
        directory = runner.work / "collected"
        directory.mkdir()

        def collect(chosen: Json) -> dict[str, Json]:
            hosts = choices.all_hosts(chosen)
            self.visit(runner, "collect", [host for host in hosts if not (directory / host).exists()], {"daos_directory": str(directory)})
            return {host: json.loads((directory / host).read_text()) for host in hosts if host not in self.absent}

        named = self.chosen["servers"]
        asked: set[str] = set()
        found = collect(self.chosen)
        reinstalled = restore.are_all_reinstalled(found) and not self.absent.keys() & named
        if reinstalled and not self.chosen["formatted"]:
            self.visit(runner, "check", named, self.variables(self.options._replace(from_drives=True, without_lost=self.args.skip_absent)))
            self.chosen = self.plan["choices"]
            self.say(*(f"NOTE: {one}" for one in self.plan["notes"]))
        elif not self.file.exists():
            # A server that was absent during a run has an older copy, so all servers are asked.
            while not asked.issuperset(self.chosen["servers"]):
                asked.update(self.chosen["servers"])
                stored = restore.stored_choices(collect({**self.chosen, "clients": [], "admins": []}), named)
                self.chosen = choices.complete(merged(stored, given_choices(self.args)), self.file.parent)
        if certificates.are_missing(Path(self.chosen["certificates"])):
            make = restore.replace_certificates if reinstalled else restore.restore_certificates
            make(collect(self.chosen), Path(self.chosen["certificates"]))
        choices.save(self.file, self.chosen)
        self.list_absent()
        self.say(f"{self.file} and {self.chosen['certificates']} are back. No host was changed; run daos-deploy now, and read its plan.")

    def export(self) -> None:
        if not self.plan["image"]:
            raise Refusal(f"there is no pool {self.chosen['pool']} that answers; run daos-deploy without --export first")
        directory = Path(self.chosen["certificates"])
        key = directory / certificates.issue_for_image(directory)
        files.export(self.plan["image"], Path(self.args.export), key)
        self.say(f"Install the client in the image, and copy {self.args.export}/etc into it. Keep it secret: it has the key {key.name}.")

    def run(self, runner: Runner) -> None:
        args, chosen, limit = self.args, self.chosen, self.options.limit
        if args.restore:
            return self.restore(runner)
        hosts = [host for host in choices.all_hosts(chosen) if limit is None or host in limit + chosen["servers"] + chosen["admins"]]
        self.visit(runner, "check", hosts, self.variables(self.options))
        if args.export:
            return self.export()
        steps = self.plan["steps"]
        self.say("Plan:" if steps else "Nothing to do.", *(f"  {step}" for step in steps), *(f"NOTE: {one}" for one in self.plan["notes"]))
        self.list_absent()
        if self.plan["dropped"] and not self.file.exists():
            raise Refusal(f"the hosts have {', '.join(dict.fromkeys(self.plan['dropped']))}, and {self.file} is missing; "
                          "name it with --file, or make it again with --restore")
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

    def clear_outsiders(self, runner: Runner) -> None:
        """Deletes the key on former administrators' hosts that are in no list any more. Such a host may be gone, so it stops nothing."""
        skipped = [f"daos_{step}" for step in STEPS if step != "former_admin"]
        for host, settings in self.plan["system"].get("outsiders", {}).items():
            try:
                runner.play("apply", {host: {"daos_host": {"former_admin": settings}}}, {"daos_system": {}}, skipped, self.on_ok)
            except Refusal as error:
                self.say(f"NOTE: {error}", f"NOTE: {host} keeps the administrator's key; each run tries again while 'former_admins' has it")
                continue
            for chosen in self.plan["choices"], self.plan["choices_after"]:
                chosen["former_admins"] = [one for one in chosen["former_admins"] if one != host]
            choices.save(self.file, self.plan["choices"])

    def apply(self, runner: Runner) -> None:
        system, chosen = self.plan["system"], self.plan["choices_after"]
        hosts = {host: {"daos_host": parts} for host, parts in self.plan["hosts"].items() if parts or host == system["dmg_host"]}
        needed = set(system).union(*self.plan["hosts"].values())
        self.changed, self.outcome = True, "The next run finishes the rest" + "; give it the same option" * ("retired" in needed) + "."
        self.clear_outsiders(runner)
        try:
            runner.play("apply", hosts, {"daos_system": system}, [f"daos_{step}" for step in STEPS if step not in needed], self.on_ok)
        except Refusal:
            if "daos_health" in runner.tags:
                self.outcome = "All steps of the plan are done."
            elif "daos_remove_first" in runner.tags:
                self.outcome = "No file of any host was changed."
            raise
        if self.options.destroy:
            return self.say(f"The system is destroyed. daos-deploy makes a new one from {self.file}.")
        self.say(*(f"WARNING: {text}" for text in self.findings),
                 f"The system {'runs' if self.findings else 'is healthy'}. Root can run dmg on {fold(chosen['admins'])}.")
        if clients := [host for host in chosen["clients"] if host in self.plan["hosts"]]:
            self.say(f"Container {chosen['pool']}/{chosen['container']} is mounted at {chosen['mount']} on {fold(clients)}.")
        if "convert" in needed:
            self.say(f"The system is converted. New features of the pool stay off until you run 'dmg pool upgrade {chosen['pool']}'.")
        elif "client_upgrade" in needed or needed >= {"restart", "server_packages"}:
            self.say(f"New features stay off until you run 'dmg system upgrade' and 'dmg pool upgrade {chosen['pool']}'.")
        if self.absent.keys() - self.options.remove:
            self.say(f"Run daos-deploy again for {fold(host for host in choices.all_hosts(chosen) if host in self.absent)}.")
        self.say(f"Keep {self.file} and {chosen['certificates']} for the next run.")


def main(argv: list[str], collections: Path, release: str = "") -> int:
    """Returns 0, 1 after a failure, 2 after wrong options or choices, and 130 after an interruption."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, signal.default_int_handler)
    deployment, status, error = None, 0, ""
    try:
        args = make_parser(release).parse_args(argv)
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
        print(deployment.outcome, file=sys.stderr)
    if deployment.args.json if deployment else "-j" in argv or "--json" in argv:
        response = None
        if deployment and deployment.plan:
            shown = {name: value for name, value in deployment.plan["choices"].items() if not name.endswith("_options")}  # may be secret
            response = {"changed": deployment.changed, **{key: deployment.plan[key] for key in ("steps", "notes")}, "choices": shown,
                        "absent": deployment.absent}
        print(json.dumps({"response": response, "error": error or None, "status": status}, indent=2))
    return status

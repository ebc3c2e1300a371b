"""The administrator's choices: their keys, the check of each value, and the file that keeps them."""
import difflib
import os
import re
from pathlib import Path
from typing import Any, Callable, NamedTuple

import yaml  # type: ignore[import]

from ..module_utils.common import Json, Refusal, replace_file
from . import hostlist

Check = Callable[[Any], Any]
HOST_LISTS = ("servers", "clients", "admins", "formatted", "former_admins")
PATHS = ("packages", "certificates", "ssh_config")
HEADING = "# The choices of daos-deploy(8). Edit this file and run the command again.\n"
SERVER_KEYS = ("name", "port", "provider", "mgmt_svc_replicas", "access_points", "control_iface", "control_metadata", "fault_path",
               "engines")
ENGINE_KEYS = ("targets", "rank", "provider", "fabric_iface", "fabric_iface_port", "fault_path", "storage")
AGENT_KEYS = ("name", "port", "access_points", "runtime_dir")
UNIT_S = {"mo": 2592000, "w": 604800, "d": 86400, "h": 3600, "min": 60, "m": 60, "s": 1}


def text(pattern: str, wanted: str) -> Check:
    def check(value: Any) -> str:
        if not isinstance(value, (str, int)) or not re.fullmatch(pattern, str(value), re.ASCII):
            raise Refusal(f"{str(value)[:80]!r} is not {wanted}")
        return str(value)
    return check


def number(low: int, high: int) -> Check:
    def check(value: Any) -> int:
        if not re.fullmatch("[0-9]{1,9}", str(value)) or not low <= int(value) <= high:
            raise Refusal(f"{str(value)[:80]!r} is not a number from {low} to {high}")
        return int(value)
    return check


def words(value: Any) -> list[str]:
    return [text("(?s).*", "text")(item) for item in (value if isinstance(value, list) else [value])]


def list_of(check_one: Check, repeats: bool = False) -> Check:
    def check(value: Any) -> list[str]:
        items = [check_one(item) for word in words(value) for item in hostlist.expand(word)]
        if not items or len(set(items)) < len(items) and not repeats:
            raise Refusal("the list names something twice" if items else "the list is empty")
        return items
    return check


def duration(value: Any) -> str:
    """Returns the time as dmg prints it."""
    if value is False or value == "off":
        return "off"
    value = text("[1-9][0-9]{0,5}([smhdw]|min|mo)", "off, or a time such as 12h, 7d or 6mo")(value)
    unit = value.lstrip("0123456789")
    seconds = int(value[:-len(unit)]) * UNIT_S[unit]
    if seconds > 3650 * UNIT_S["d"]:
        raise Refusal(f"{value} is longer than 3650d")
    return next(f"{seconds // UNIT_S[unit]}{unit}" for unit in "dhms" if seconds % UNIT_S[unit] == 0)


def one_of(*allowed: str) -> Check:
    return lambda value: text("|".join(allowed), " or ".join(allowed))("off" if value is False else value)


def mapping(value: Any) -> Json:
    if not isinstance(value, dict):
        raise Refusal("write lines of the form 'key: value'")
    return value


def checked(values: Any, checks: dict[str, Check]) -> Json:
    """Checks each value of a mapping. A key without a value counts as absent."""
    result = {}
    for key, value in mapping(values).items():
        if key not in checks:
            close = difflib.get_close_matches(str(key).lower(), checks, 1)
            raise Refusal(f"{key!r} is not a key; " + (f"did you mean '{close[0]}'?" if close else f"the keys are {', '.join(checks)}"))
        try:
            if value is not None:
                result[key] = checks[key](value)
        except Refusal as error:
            raise Refusal(f"{key}: {error}") from None
    return result


def typed(value: Any) -> Any:
    """Gives numbers and booleans their types, so that the command and a playbook write the same files."""
    if isinstance(value, dict):
        return {key: typed(item) for key, item in value.items()}
    if isinstance(value, list):
        return list(map(typed, value))
    pattern = "(?i)true|false|yes|no|0|[1-9][0-9]{0,17}"
    return yaml.safe_load(value) if isinstance(value, str) and re.fullmatch(pattern, value) else value


def options(*reserved: str) -> Check:
    def check(value: Any) -> Json:
        transport = mapping(mapping(value).get("transport_config", {}))
        for key in [*(key for key in value if key in reserved), *(key for key in transport if key != "encrypt_fabric")]:
            raise Refusal(f"daos-deploy sets {key!r} itself; remove it here")
        return typed(value)
    return check


label = text(r"(?i)(?![0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}$)\w[\w.:-]{0,126}",
             "a label of letters, digits and . _ : - that is not a UUID")
path = text(r"[^\x00-\x1f\ud800-\udfff]+", "a path")
drives = list_of(text(r"/dev/[\w./:+@=-]+|([0-9a-fA-F]{4,5}:)?[0-9a-fA-F]{2}:[0-9a-fA-F]{2}\.[0-7]", "a path in /dev or a PCI address"))
interfaces = list_of(text(r"\w[\w.-]{0,14}", "the name of an interface"), repeats=True)
groups = list_of(text(r"(?!root$)\w[\w.-]{0,63}(@\w[\w.-]{0,127})?", "the name of a group other than root"))


def layout(value: Any) -> Json:
    """How a member's drives and cores were divided: one number for each engine in each list."""
    return checked(value, dict.fromkeys(("targets", "drives", "logs", "nodes"), lambda some: list(map(number(0, 4096), words(some)))))


PER_SERVER = {"drives": drives, "interfaces": interfaces, "fault_path": text(r"(/[\w.-]+)+", "a fault domain such as /rack1"),
              "layout": layout}


def hardware(value: Any) -> Json:
    result: Json = {}
    for hosts, settings in checked(value, dict.fromkeys(mapping(value), lambda one: checked(one, PER_SERVER))).items():
        for host in hostlist.parse(str(hosts)):
            result.setdefault(host, {}).update(settings)
    return result


def mount_point(value: Any) -> str:
    return text(r"(/\w[\w.-]{0,60}){1,8}/?", "an absolute path of letters, digits and . _ -")(value).rstrip("/")


class Key(NamedTuple):
    check: Check
    default: Any
    value_name: str  # of the option; without one, only the file has the key
    help: str


KEYS = {
    "servers": Key(words, [], "HOSTS", "the servers"),
    "clients": Key(words, [], "HOSTS", "the nodes that mount the container"),
    "admins": Key(words, [], "HOSTS", "the hosts on which root may run dmg (default: the first three servers)"),
    "packages": Key(path, ".", "DIR", "the directory with the packages or the archive"),
    "certificates": Key(path, "daos-certs", "DIR", "the directory that keeps the certificates and keys"),
    "ssh_user": Key(text(r"\w[\w.@-]*", "the name of a user"), None, "USER", "root, or a user whose sudo needs no password"),
    "ssh_config": Key(path, None, "FILE", "the configuration of ssh, for keys, ports and jump hosts"),
    "name": Key(text(r"\w[\w.-]{0,14}", "a name of up to 15 letters, digits and . _ -"), "daos_server", "NAME", "the name of the system"),
    "port": Key(number(1024, 31415), 10001, "PORT", "the port of the management API"),
    "provider": Key(text(r"\w[\w+;]*", "a provider such as ofi+tcp"), None, "NAME", "the transport for data (default: the fastest)"),
    "interfaces": Key(interfaces, None, "NAMES", "one for each engine (default: those of the fastest network)"),
    "drives": Key(drives, None, "DRIVES", "paths or PCI addresses on a new server (default: its blank NVMe drives)"),
    "targets": Key(number(1, 128), None, "N", "the targets of each engine (default: by cores and drives)"),
    "pool": Key(label, "tank", "LABEL", "the pool"),
    "pool_size": Key(text(r"([1-9][0-9]?|100)%|(?=.*[1-9])[0-9]{1,6}(\.[0-9]+)?[MGTP](i?B)?", "a size such as 80% or 50TB"), "90%", "SIZE",
                     "the size with which the pool is created"),
    "rd_fac": Key(number(0, 4), None, "N", "how many servers may fail (default: by the number of servers, as the plan says)"),
    "keep_destroyed": Key(duration, "7d", "TIME", "how long a destroyed container can be brought back"),
    "container": Key(label, "scratch", "LABEL", "the container"),
    "mount": Key(mount_point, "/scratch", "DIR", "where the clients mount the container"),
    "users": Key(groups, None, "GROUPS", "the groups whose members may create containers of their own"),
    "status_page": Key(one_of("loopback", "any", "off"), None, "WHO", "loopback, any or off (default: loopback in a new system)"),
    "metrics": Key(one_of("loopback", "any"), "loopback", "WHO", "who can read the metrics: loopback, or any for Prometheus"),
    "firewall": Key(one_of("keep", "open"), "keep", "HOW", "keep firewalld as it is, or open the servers' ports in it"),
    "server_options": Key(options(*SERVER_KEYS), {}, "", "further keys of daos_server.yml"),
    "engine_options": Key(options(*ENGINE_KEYS), {}, "", "further keys of each engine"),
    "agent_options": Key(options(*AGENT_KEYS), {}, "", "further keys of daos_agent.yml"),
    "hardware": Key(hardware, {}, "", "the drives, interfaces and fault_path of single servers, which take precedence"),
    "formatted": Key(words, [], "", "the servers that daos-deploy never formats again"),
    "former_admins": Key(words, [], "", "the hosts on which the administrator's key is still to be deleted"),
}


def check(values: Any, base: Path) -> Json:
    """Returns the given choices with expanded lists, and with paths that are absolute instead of relative to base."""
    def hosts(value: Any) -> list[str]:
        return list(dict.fromkeys(host for word in words(value) for host in hostlist.parse(word, base)))

    def absolute(value: Any) -> str:
        return os.path.abspath(base / os.path.expanduser(path(value)))

    return checked(values, {name: hosts if name in HOST_LISTS else absolute if name in PATHS else key.check for name, key in KEYS.items()})


def complete(given: Json, base: Path) -> Json:
    """Adds the defaults to checked choices."""
    result: Json = {**dict.fromkeys(KEYS), **check({name: key.default for name, key in KEYS.items()}, base), **given}
    if not result["servers"]:
        raise Refusal("no servers are named; add --servers 'srv[1-3]', or name the file of an earlier run with --file")
    for host in result["hardware"].keys() - result["servers"]:
        raise Refusal(f"hardware: {host} is not a server; add it to 'servers', or remove it here")
    return result


def all_hosts(choices: Json) -> list[str]:
    return list(dict.fromkeys(choices["servers"] + choices["clients"] + choices["admins"]))


class Loader(yaml.SafeLoader):
    """Keeps values as text, because YAML 1.1 reads 0000:01:00.0 as a number and "no" as false. Refuses a repeated key."""

    def construct_mapping(self, node: Any, deep: bool = False) -> Any:
        seen = set()
        for key, _ in node.value:
            if str(key.value) in seen:
                raise yaml.MarkedYAMLError(problem=f"{key.value!r} is given twice", problem_mark=key.start_mark)
            seen.add(str(key.value))
        return super().construct_mapping(node, deep)


for kind in ("bool", "int", "float", "timestamp", "binary"):
    Loader.add_constructor(f"tag:yaml.org,2002:{kind}", Loader.construct_yaml_str)


class Dumper(yaml.SafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        return True


Dumper.add_representer(list, lambda dumper, items: dumper.represent_sequence(
    "tag:yaml.org,2002:seq", items, flow_style=not any(isinstance(item, dict) for item in items)))


def to_yaml(values: Json) -> str:
    return yaml.dump(values, Dumper=Dumper, sort_keys=False, allow_unicode=True, width=140)


def from_yaml(source: str) -> Json:
    try:
        return mapping(yaml.load(source, Loader) or {})
    except yaml.MarkedYAMLError as error:
        if source.startswith("\t", error.problem_mark.index):
            raise Refusal(f"line {error.problem_mark.line + 1}: found a tab; use spaces") from None
        remedy = "; inside brackets, a range needs quotes" if "'['" in str(error.problem) else ""
        raise Refusal(f"line {error.problem_mark.line + 1}: {error.problem}{remedy}") from None
    except (yaml.YAMLError, RecursionError):
        raise Refusal("this is not YAML text; save it as UTF-8") from None


def load(file: Path) -> Json:
    source = hostlist.read_text(file)
    try:
        return check(from_yaml(source), file.parent)
    except Refusal as error:
        raise Refusal(f"{file}: {error}") from None


def stored_form(name: str, value: Any, base: Path) -> str:
    if name in HOST_LISTS and value:
        value = hostlist.fold(value)
    elif name in PATHS and value and Path(value).is_relative_to(base):
        value = os.path.relpath(value, base)
    return to_yaml({name: value}).rstrip() if value not in (None, [], {}) else f"{name}:"


def end_of(node: Any) -> int:
    """Returns where a value ends, before the comments that follow it."""
    if isinstance(node, yaml.ScalarNode) or node.flow_style:
        return node.end_mark.index
    return end_of(node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1])


def edited(source: str, old: Json, new: Json, base: Path) -> str:
    """Rewrites only the keys that differ, and so keeps the administrator's comments."""
    for name, key in KEYS.items():
        root = yaml.compose(source, Loader)
        places = [(left.start_mark.index, end_of(right)) for left, right in (root.value if root else []) if left.value == name]
        if not places:
            source = f"{source.rstrip()}\n\n# {key.help[0].upper()}{key.help[1:]}.\n{stored_form(name, new[name], base)}\n"
        elif stored_form(name, old.get(name), base) != stored_form(name, new[name], base):
            source = source[:places[0][0]] + stored_form(name, new[name], base) + source[places[0][1]:]
    return source


def save(file: Path, new: Json) -> None:
    base = Path(os.path.abspath(file.parent))
    source, old = (hostlist.read_text(file), load(file)) if file.exists() else (HEADING, {})
    if old.get("admins") and old.get("servers") and complete(old, base) == new:
        return
    try:
        source = edited(source, old, new, base)
        faithful = complete(check(from_yaml(source), base), base) == new
    except (yaml.YAMLError, Refusal):
        faithful = False
    if not faithful:  # JSON and anchors cannot be edited key by key
        source = edited(HEADING, {}, new, base)
    replace_file(file.resolve(), source, file.stat().st_mode & 0o777 if file.exists() else 0o600)  # options may be secret


def package_files(choices: Json) -> list[str]:
    names = sorted(file.name for file in Path(choices["packages"]).glob("*daos*")
                   if re.fullmatch(r"[\w.+~-]+\.(deb|rpm|tar\.gz)", file.name))
    if not any(re.fullmatch(r"daos-client.*|daos-.*-linux-.*", name) for name in names):
        raise Refusal(f"{choices['packages']} has neither the package daos-client nor the archive; "
                      "name the directory of the packages with --packages")
    return names

"""Lists of hosts as people write them, and the text files that hold them."""
import codecs
import ipaddress
import re
from collections.abc import Iterable
from pathlib import Path

from ..module_utils.common import Refusal
from . import helper

HOSTS_MAX = 16384
FILE_BYTES_MAX = 4 << 20


def read_text(path: Path) -> str:
    """Reads UTF-8, or UTF-16 with a byte order mark, with any line ending. Other bytes are kept, for they may be in a comment."""
    try:
        with open(path, "rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        raise Refusal(f"cannot read {path}: {error.strerror}") from None
    if len(data) > FILE_BYTES_MAX:
        raise Refusal(f"{path} is larger than {FILE_BYTES_MAX >> 20} MiB; is it the right file?")
    try:
        text = data.decode("utf-16" if data[:2] in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE) else "utf-8-sig")
    except UnicodeError:
        text = data.decode("cp1252", errors="replace")
    return re.sub(r"\r\n?", "\n", text).replace("\N{NO-BREAK SPACE}", " ")


def expand(text: str) -> list[str]:
    """Returns the names in a list, which commas, semicolons or spaces separate. Ranges may be written as for dmg or as for Ansible."""
    names = []
    for word in re.findall(r"(?:\[[^][]*\]|[^\s,;])+", text):
        plain = re.sub(r"\[[^]]*\]", lambda ranges: "".join(ranges[0].split()).replace(":", "-"), word)
        try:
            names += helper.call("hosts", {"list": plain})["hosts"] if "[" in word else [word]
        except Refusal as error:
            raise Refusal(f"{word[:80]!r} is not a list; {error}") from None
        if len(names) > HOSTS_MAX:
            raise Refusal(f"{word!r} makes the list longer than {HOSTS_MAX} names")
    return names


def host_name(name: str) -> str:
    if re.fullmatch(r"[0-9.]+|[0-9a-fA-F:]*:[0-9a-fA-F:.]*", name):
        try:
            return str(ipaddress.ip_address(name))
        except ValueError:
            raise Refusal(f"{name!r} is not a host; write a range as in srv[1-3,5]") from None
    if not re.fullmatch(r"\w[\w-]{0,62}(\.[\w-]{1,63}){0,9}", name, re.ASCII) or name in ("all", "ungrouped"):
        remedy = "give the user with --ssh-user, and a port with --ssh-config" if re.search("[@:]", name) else "write srv[1-5] or @FILE"
        raise Refusal(f"{name[:80]!r} is not a host; {remedy}")
    return name


def parse(text: str, base: Path = Path()) -> list[str]:
    """Returns each host once. "@FILE", "^FILE" and a path with a slash name a file, relative to base."""
    if text.startswith(("@", "^")) or "/" in text:
        path = base / text.lstrip("@^")
        names: list[str] = []
        for number, line in enumerate(read_text(path).split("\n"), 1):
            try:
                names += map(host_name, expand(line.partition("#")[0].replace('"', " ")))
            except Refusal as error:
                raise Refusal(f"{path}, line {number}: {error}") from None
    else:
        names = [host_name(name) for name in expand(text)]
    if not names:
        raise Refusal(f"{text!r} names no host; write srv[1-5] or @FILE")
    return list(dict.fromkeys(names))


def fold(names: Iterable[str]) -> str:
    """Writes consecutive names as ranges, and keeps their order."""
    runs: list[list[str]] = []
    for name in names:
        match = re.fullmatch(r"(.*?)([0-9]{1,9})([^0-9]*)", name)
        head, digits, tail = match.groups() if match else (name, "", "")
        last = runs[-1] if runs else [""] * 4
        if last[1] and (last[0], str(int(last[2]) + 1).zfill(len(last[1])), last[3]) == (head, digits, tail):
            last[2] = digits
        else:
            runs.append([head, digits, digits, tail])
    return ",".join(f"{head}{first}{tail}" if first == end else f"{head}[{first}-{end}]{tail}" for head, first, end, tail in runs)

"""Reads the state of firewalld on a host, and opens ports in it."""
import re
import shutil

from .common import Json
from .host import attempt, run


def state() -> Json:
    """Returns the default zone, and what each zone covers and admits. It is empty unless firewalld runs."""
    default = attempt("firewall-cmd", "--get-default-zone") if shutil.which("firewall-cmd") else None
    if not default or default.returncode != 0:
        return {}
    zones = {name: {key: words.split() for key, words in re.findall(r"(?m)^ +([\w-]+):(.*)", lines)}
             for name, lines in re.findall(r"(?m)^(\S+).*\n((?:[ \t].*\n)+)", run("firewall-cmd", "--list-all-zones") + "\n")}
    for zone in zones.values():
        for name in [source[6:] for source in zone["sources"] if source.startswith("ipset:")]:
            zone["sources"] += attempt("firewall-cmd", f"--ipset={name}", "--get-entries").stdout.split()
    return {"default": default.stdout.strip(), "zones": zones}


def open_ports(zones: dict[str, list[str]]) -> Json:
    for zone, ports in zones.items():
        for lasting in (True, False):  # the survey looks at the second
            run("firewall-cmd", *["--permanent"] * lasting, f"--zone={zone}", *(f"--add-port={port}" for port in ports))
    return {"changed": True}

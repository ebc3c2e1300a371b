"""The directory of certificates on the administrator's machine, and whether a host's certificates are from it."""
import hashlib
import os
import shutil
import tempfile
from pathlib import Path

from ..module_utils.common import CERTS, Refusal, replace_file
from . import helper
from .site import Site

CA, ROLES = "daosCA.crt", ("server", "agent", "admin")
FILES = [CA, *(f"{role}.{kind}" for role in ROLES for kind in ("crt", "key"))]
FORMER = "former-cas.crt"  # hosts that were absent during a replacement still have one of these
EVICT = "evict-pools"  # exists from a replacement until the handles from before it are closed


def text_of(path: Path) -> str:
    return path.read_bytes().decode(errors="replace") if os.access(path, os.R_OK) else ""


def are_missing(directory: Path) -> bool:
    return not directory.exists() or directory.is_dir() and not os.listdir(directory)


def are_all_ours(directory: Path) -> bool:
    return set(os.listdir(directory)) <= {*FILES, FORMER, EVICT, "private", "clients"}


def check(site: Site) -> None:
    directory = Path(site.choices["certificates"])
    if are_missing(directory):
        if site.members != site.lost:
            site.problems.add("", f"{directory} is missing; name it with --certificates, or make it again with --restore")
            site.stop_on_problems()
        if not os.access(directory.parent, os.W_OK):
            site.problems.add("", f"cannot create {directory}; name another directory with --certificates")
    elif missing := [name for name in FILES if not os.access(directory / name, os.R_OK)]:
        site.problems.add("", f"{directory} has no readable {', '.join(missing)}; restore that, or name another one with --certificates")
    for host, survey in site.surveys.items():
        if is_foreign(site, host):
            site.problems.add(host, f"its {CERTS} is not from {directory}; name the directory of its system with --certificates, "
                              "or move it away if no system needs it")
        elif site.options.certificates == "renew" and survey["ca"] not in ("", text_of(directory / CA)):
            site.problems.add(host, "it does not trust the new CA yet; run daos-deploy once without --renew-certificates")


def are_replaced(site: Site, host: str) -> bool:
    """Tells whether the host has keys that this run or an earlier one replaces."""
    present = site.surveys[host]["ca"]
    return bool(present) and (site.options.certificates == "replace" or present in text_of(Path(site.choices["certificates"], FORMER)))


def is_foreign(site: Site, host: str) -> bool:
    directory, survey = Path(site.choices["certificates"]), site.surveys[host]
    same = {role: survey["files"][path][0] == hashlib.sha256(text_of(directory / f"{role}.key").encode()).hexdigest()
            for role in ROLES if (path := f"{CERTS}/{role}.key") in survey["files"]}
    if survey["ca"] and survey["ca"] in text_of(directory / FORMER):
        return False
    return not same.get("server", True) or survey["ca"] not in text_of(directory / CA) and not any(same.values())


def generate(directory: Path, kept: dict[str, str]) -> None:
    """Puts new certificates in place of the directory. The kept files replace new ones, and a kept CA stays trusted beside the new one."""
    with tempfile.TemporaryDirectory(dir=directory.parent, prefix=".daos-certs.") as work:
        new, old = Path(work, "new"), directory.with_name(directory.name + ".replaced")
        new.mkdir(0o700)
        helper.call("certificates", {"directory": str(new)})
        for name, content in kept.items():
            replace_file(new / name, (text_of(new / CA) if name == CA else "") + content, 0o400 if name.endswith(".key") else 0o644)
        if are_missing(directory):
            new.rename(directory)
        elif old.exists():
            raise Refusal(f"{old} is in the way; move it away")
        else:
            directory.rename(old)
            new.rename(directory)
            shutil.rmtree(old)


def change(directory: Path, how: str) -> None:
    if how == "make" and are_missing(directory):
        generate(directory, {})
    elif how == "renew":
        helper.call("certificates", {"directory": str(directory), "renew": True})
    elif how in ("replace", "next system"):
        generate(directory, {FORMER: text_of(directory / FORMER) + text_of(directory / CA), **({EVICT: ""} if how == "replace" else {})})
    elif how == "evicted":
        (directory / EVICT).unlink(missing_ok=True)

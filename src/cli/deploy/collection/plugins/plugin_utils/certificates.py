"""The directory of certificates on the administrator's machine, and whether a host's certificates are from it.

A key is named by its path there without the suffix: "agents/cn1" is a host's own key, and "agent" the one that hosts of 7.0.0 share."""
import hashlib
import os
import shutil
import tempfile
import time
from pathlib import Path

from ..module_utils.common import CERTS, Json, Refusal, replace_file
from . import helper
from .site import Site

CA, ROLES = "daosCA.crt", ("server", "agent", "admin")
FILES = [CA, *(f"{role}.{kind}" for role in ROLES for kind in ("crt", "key"))]
FORMER = "former-cas.crt"  # hosts that were absent during a replacement still have one of these
EVICT = "evict-pools"  # exists from a replacement until the handles from before it are closed
SHARED = "shared-keys-valid"  # exists while hosts may have copies of the shared keys
TO_REVOKE = "to-revoke.crt"  # the certificates that the system has yet to revoke


def text_of(path: Path) -> str:
    return path.read_bytes().decode(errors="replace") if os.access(path, os.R_OK) else ""


def are_missing(directory: Path) -> bool:
    return not directory.exists() or directory.is_dir() and not os.listdir(directory)


def are_all_ours(directory: Path) -> bool:
    return set(os.listdir(directory)) <= {*FILES, FORMER, EVICT, SHARED, TO_REVOKE, "private", "clients", "agents", "admins"}


def can_issue(directory: Path) -> bool:
    return are_missing(directory) or any((place / "private/daosCA.key").exists() for place in (directory, directory.parent))


def key_of(directory: Path, role: str, host: str) -> str:
    """Returns the name of the key that a host gets for a role.

    All servers share one key. Other hosts share one too if the site keeps the key of its CA elsewhere, and has not made keys for them."""
    own = f"{role}s/{host}"
    return own if host and role != "server" and ((directory / f"{own}.crt").exists() or can_issue(directory)) else role


def has_key(site: Site, host: str, role: str, key: str) -> bool:
    digest = hashlib.sha256(text_of(Path(site.choices["certificates"], f"{key}.key")).encode()).hexdigest()
    return site.surveys[host]["files"].get(f"{CERTS}/{role}.key", [""])[0] == digest


def sharing_hosts(site: Site) -> list[str]:
    return [host for host in site.surveys if any(has_key(site, host, role, role) for role in ("agent", "admin"))]


def issue_for_image(directory: Path) -> str:
    """Makes an agent's key for a node image, and returns its name. That has an @, so it cannot be the name of a host."""
    if not can_issue(directory):
        return "agent"
    while (directory / f"agents/{(name := time.strftime('image@%Y%m%d-%H%M%S'))}.crt").exists():
        time.sleep(1)
    change(directory, "make", {"agents": [name]})
    return f"agents/{name}"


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
    same = {role: has_key(site, host, role, role) or has_key(site, host, role, f"{role}s/{host}")
            for role in ROLES if f"{CERTS}/{role}.key" in survey["files"]}
    if survey["ca"] and survey["ca"] in text_of(directory / FORMER):
        return False
    return not same.get("server", True) or survey["ca"] not in text_of(directory / CA) and not any(same.values())


def generate(directory: Path, kept: dict[str, str], names: Json = {}) -> None:
    """Puts new certificates in place of the directory. The kept files replace new ones, and a kept CA stays trusted beside the new one."""
    with tempfile.TemporaryDirectory(dir=directory.parent, prefix=".daos-certs.") as work:
        new, old = Path(work, "new"), directory.with_name(directory.name + ".replaced")
        new.mkdir(0o700)
        helper.call("certificates", {"directory": str(new), **names})
        for name, content in kept.items():
            (new / name).parent.mkdir(exist_ok=True)
            replace_file(new / name, (text_of(new / CA) if name == CA else "") + content, 0o400 if name.endswith(".key") else 0o644)
        if are_missing(directory):
            new.rename(directory)
        elif old.exists():
            raise Refusal(f"{old} is in the way; move it away")
        else:
            directory.rename(old)
            new.rename(directory)
            shutil.rmtree(old)


def give_up(directory: Path, keys: list[str]) -> None:
    """Deletes the keys, so that no host gets them again. Their certificates are kept in TO_REVOKE until the system has revoked them."""
    replace_file(directory / TO_REVOKE, to_revoke(directory, keys), 0o644)
    for key in keys:
        for name in f"{key}.key", f"clients/{key.replace('s/', '-')}.crt", f"{key}.crt":
            (directory / name).unlink(missing_ok=True)
    if "agent" in keys:
        helper.call("certificates", {"directory": str(directory)})
        (directory / SHARED).unlink(missing_ok=True)


def to_revoke(directory: Path, keys: list[str]) -> str:
    return "".join(text_of(directory / name) for name in (TO_REVOKE, *(f"{key}.crt" for key in keys)))


def change(directory: Path, how: str, names: Json = {}) -> None:
    """Changes the directory of certificates in the way that "how" names.

    names has the "agents" and "admins" that need keys, or the "keys" to give up. Its "shared" says that hosts have the shared keys."""
    if how == "make" and are_missing(directory):
        generate(directory, {}, names)
    elif how in ("make", "renew"):
        if names.get("shared"):
            (directory / SHARED).touch()
        helper.call("certificates", {"directory": str(directory), "renew": how == "renew", **names})
    elif how in ("replace", "next system"):
        former = text_of(directory / FORMER) + text_of(directory / CA)
        generate(directory, {FORMER: former, **({EVICT: ""} if how == "replace" else {})}, names)
    elif how == "give up":
        give_up(directory, names["keys"])
    elif how in ("evicted", "revoked"):
        (directory / (EVICT if how == "evicted" else TO_REVOKE)).unlink(missing_ok=True)

"""Carries out one step of the plan with dmg or daos."""
import contextlib
import re
import tempfile
import time
from collections.abc import Iterable
from typing import Callable

from ansible_collections.daos.deploy.plugins.module_utils import drives, firewall, keys
from ansible_collections.daos.deploy.plugins.module_utils.common import (
    Json, Refusal, address_of, faults, has_finding, outage, principal, warnings)
from ansible_collections.daos.deploy.plugins.module_utils.host import ask, attempt, run, serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule
from ansible_collections.daos.deploy.plugins.module_utils.system import attribute, attributes, pools, protections

SETTLE_S = 120
UNFINISHED = "daos-deploy.unfinished"  # an attribute of a container whose root does not have its mode yet


def await_system(complaints: Callable[[Json], list[str]], seconds: int = SETTLE_S) -> Json:
    deadline = time.monotonic() + seconds
    while True:
        try:
            system = ask("dmg", "system", "query", "-v")
            left = complaints(system)
        except Refusal as error:
            left = [str(error)]
        if not left:
            return system
        if time.monotonic() > deadline:
            raise Refusal("the system is not healthy: " + " ".join(left))
        time.sleep(1)


def health(wait: bool = True) -> Json:
    return {"findings": warnings(await_system(faults, SETTLE_S if wait else 0))}


def numbers(ranks: Iterable[int]) -> str:
    return "--ranks=" + ",".join(map(str, sorted(ranks)))


def restart(allow_pause: bool, ranks: list[int]) -> Json:
    # After an interruption, dmg itself starts the ranks that it has stopped.
    await_system(lambda system: [] if has_finding(system, "rolling_restart") else faults(system))
    try:
        run("dmg", "system", "restart", "--rolling", *["--force"] * allow_pause, *[numbers(ranks)] * bool(ranks))
    except Refusal as error:
        raise Refusal(str(error).replace("--force", "--allow-pause")) from None
    return {**health(), "changed": True}


def convert() -> Json:
    """Converts a system of a release before 10, if it waits for that. dmg refuses while an older server or client runs."""
    if not has_finding(await_system(outage), "conversion_needed"):
        return {}
    run("dmg", "system", "upgrade")
    return {"changed": True}


def recover() -> Json:
    """Recovers the management service on this server, unless it runs.

    "ms recover" refuses if a server is silent, or if anything could be lost."""
    deadline = time.monotonic() + SETTLE_S
    while True:
        with contextlib.suppress(Refusal):
            status = ask("daos_server", "ms", "status")
            if status["service"] in ("running", "recovering"):
                return {}
            if all(rank["engine"] != "no answer" for rank in status["ranks"]):
                break
        if time.monotonic() > deadline:
            break
        time.sleep(1)
    run("systemctl", "stop", "daos_server")
    try:
        run("daos_server", "ms", "recover")
    except Refusal as error:
        raise Refusal(f"{error}; see the manual's section 'Recovering the management service'") from None
    finally:
        run("systemctl", "start", "daos_server")
    return {"changed": True}


def known_ranks(members: list[str], joining: bool) -> list[Json]:
    """Asks the management service for its ranks. Until the first server is formatted, there may be no service."""
    if joining:
        return await_system(outage)["members"]
    with contextlib.suppress(Refusal):
        if members:
            return ask("dmg", "-l", ",".join(members), "system", "query", "-v")["members"]
    return []


def format_servers(servers: list[Json], members: list[str], joining: bool) -> Json:
    """Formats new servers, and begins with the first server of a new system. It gives --force only to those whose plan erases a drive."""
    known = set(map(address_of, known_ranks(members, joining)))
    for server in servers:
        if known.intersection(server["addresses"]):
            raise Refusal(f"{server['host']} is a member, and is not formatted again; run daos-deploy once more for the remedy")
    for force in dict.fromkeys(server["force"] for server in servers):
        hosts = ",".join(server["host"] for server in servers if server["force"] == force)
        run("dmg", "-l", hosts, "storage", "format", *["--force"] * force)
    return {"changed": True}


def grant(label: str, users: list[str]) -> None:
    """Gives these groups an entry in the pool's ACL, and removes the entries of groups that were listed earlier.

    It notes each group in a system attribute first, so that a later run knows which entries it may remove."""
    name, entries = attribute("users", label), ask("dmg", "pool", "get-acl", label)["ACL"]["entries"]
    noted = attributes().get(name, "").split()
    listed = {entry.split(":")[2].removesuffix("@") for entry in entries if entry.startswith("A:G:")}
    for group in listed.intersection(noted).difference(users):
        run("dmg", "pool", "delete-acl", label, f"--principal=g:{principal(group)}")
    ours = [group for group in users if group in noted or group not in listed]
    if ours != noted:
        run("dmg", "system", *(("set-attr", f"{name}:{' '.join(ours)}") if ours else ("del-attr", name)))
    for group in set(users) - listed:
        run("dmg", "pool", "update-acl", label, f"--entry=A:G:{principal(group)}:rc")


def pool(label: str, size: str, rd_fac: int, is_default: bool, keep_destroyed: str, engine_nr: int, users: list[str],
         leaving: list[int]) -> Json:
    """Waits for the engines, and then creates or extends the pool. Without a label it only waits."""
    def missing(system: Json) -> list[str]:
        if outage(system):
            return faults(system)
        nr = sum(member["state"] not in ("starting", "ready") for member in system["members"])
        return [f"only {nr} of {engine_nr} engines have joined; see /var/log/daos_server on the servers"] if nr < engine_nr else []

    joined = {member["rank"] for member in await_system(missing)["members"] if member["state"] == "joined"}
    if not label:
        return {}
    if all(one["label"] != label for one in pools()):
        health()
        run("dmg", "system", "set-attr", f"{attribute('size', label)}:{size}")
        named = "" if is_default else f"rd_fac:{rd_fac},"  # a default rises when the pool grows
        made = ask("dmg", "pool", "create", f"--size={size}", f"--properties={named}keep_destroyed:{keep_destroyed}", label)
        if is_default and made.get("redundancy", {}).get("rd_fac", 0) != rd_fac:
            run("dmg", "pool", "set-prop", label, f"rd_fac:{rd_fac}")
    else:
        run("dmg", "pool", "set-prop", label, f"keep_destroyed:{keep_destroyed}")
        found = ask("dmg", "pool", "query", "--show-enabled", label)  # the list lacks the ranks of a pool that is slow to answer
        if new := joined.difference(found["enabled_ranks"], found["disabled_ranks"] or [], leaving):
            run("dmg", "pool", "extend", label, numbers(new), *["--wait"] * bool(leaving))
    grant(label, users)
    return {"changed": True}


def foresee(ranks: list[int]) -> Json:
    """Returns what dmg would warn of if these ranks were drained, and changes nothing. A refusal is left to remove()."""
    said = ""
    with contextlib.suppress(Refusal, FileNotFoundError):
        joined = [one["rank"] for one in await_system(outage, 0)["members"] if one["rank"] in ranks and one["state"] == "joined"]
        said = attempt("dmg", "system", "drain", "--dry-run", numbers(joined)).stderr if joined else ""
    return {"findings": [line.removeprefix("WARNING: dmg: ") for line in said.splitlines() if line.startswith("WARNING")]}


def remove(ranks: list[int]) -> Json:
    """Drains these ranks, and removes them from the system. dmg refuses what would lose data or the management service."""
    states = {one["rank"]: one["state"] for one in await_system(outage)["members"] if one["rank"] in ranks}
    try:
        if "joined" in states.values():
            run("dmg", "system", "drain", "--wait", numbers(rank for rank, state in states.items() if state == "joined"))
        if states:
            run("dmg", "system", "remove", numbers(states))
    except Refusal as error:
        raise Refusal(f"nothing was erased, because {error}".replace("--force", "dmg's --force")) from None
    return {"changed": True}


def destroy() -> Json:
    for text in protections():
        raise Refusal(text)
    for one in pools():
        run("dmg", "pool", "destroy", "--recursive", "--force", one["uuid"])
    return {"changed": True}


def evict() -> Json:
    await_system(outage)
    for one in pools():
        run("dmg", "pool", "evict", one["uuid"])
    return {"changed": True}


def revoke(certificates: str) -> Json:
    await_system(outage)
    for text in set(re.findall(r"(?s)-----BEGIN.*?-----END CERTIFICATE-----", certificates)):
        with tempfile.NamedTemporaryFile("w") as file:
            print(text, file=file, flush=True)
            run("dmg", "system", "revoke-key", "--force", "--cert", file.name)
    return {"changed": True}


def container(pool: str, label: str, file_class: str) -> Json:
    if all(one["label"] != label for one in ask("daos", "container", "list", pool) or []):
        run("daos", "container", "create", "--type=POSIX", f"--attrs={UNFINISHED}:yes", *[f"--file-oclass={file_class}"] * bool(file_class),
            pool, label)
    if UNFINISHED not in run("daos", "container", "list-attrs", pool, label):
        return {}
    run("daos", "filesystem", "chmod", pool, label, "--dfs-path=/", "--mode=1777")
    run("daos", "container", "set-prop", pool, label, "user_directories:on")
    run("daos", "container", "del-attr", pool, label, UNFINISHED)
    return {"changed": True}


if __name__ == "__main__":
    STEPS: Json = {"health": health, "restart": restart, "drives": drives.confirm, "format": format_servers, "pool": pool,
                   "container": container, "foresee": foresee, "remove": remove, "destroy": destroy, "evict": evict,
                   "recover": recover, "convert": convert, "directories": keys.open_directories, "firewall": firewall.open_ports,
                   "unlabel": drives.unlabel, "former_admin": keys.delete_admin, "revoke": revoke}
    serve(UnloggedModule({"step": {"choices": list(STEPS)}, "settings": {"type": "dict", "default": {}}}),
          lambda step, settings: STEPS[step](**settings))

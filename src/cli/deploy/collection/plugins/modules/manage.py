"""Carries out one step of the plan with dmg or daos."""
import contextlib
import time
from typing import Callable

from ansible_collections.daos.deploy.plugins.module_utils import drives
from ansible_collections.daos.deploy.plugins.module_utils.common import Json, Refusal, address_of, faults, outage
from ansible_collections.daos.deploy.plugins.module_utils.host import ask, run, serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule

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
    await_system(faults, SETTLE_S if wait else 0)
    return {}


def restart(allow_pause: bool) -> Json:
    # After an interruption, dmg itself starts the ranks that it has stopped.
    await_system(lambda system: [] if any(one["kind"] == "rolling_restart" for one in system["findings"]) else faults(system))
    try:
        run("dmg", "system", "restart", "--rolling", *["--force"] * allow_pause)
    except Refusal as error:
        raise Refusal(str(error).replace("--force", "--allow-pause")) from None
    return {**health(), "changed": True}


def known_ranks(members: list[str], joining: bool) -> list[Json]:
    """Asks the management service for its ranks. Until the first server is formatted, there may be no service."""
    if joining:
        return await_system(outage)["members"]
    with contextlib.suppress(Refusal):
        if members:
            return ask("dmg", "-l", ",".join(members), "system", "query", "-v")["members"]
    return []


def format_servers(servers: list[Json], members: list[str], joining: bool) -> Json:
    """Formats the first server of a new system first, and forces only the servers whose plan erases a drive."""
    known = set(map(address_of, known_ranks(members, joining)))
    for server in servers:
        if known.intersection(server["addresses"]):
            raise Refusal(f"{server['host']} is a member, and is not formatted again; run daos-deploy once more for the remedy")
    for force in dict.fromkeys(server["force"] for server in servers):
        hosts = ",".join(server["host"] for server in servers if server["force"] == force)
        run("dmg", "-l", hosts, "storage", "format", *["--force"] * force)
    return {"changed": True}


def pool(label: str, size: str, rd_fac: int, keep_destroyed: str, engine_nr: int) -> Json:
    def missing(system: Json) -> list[str]:
        if outage(system):
            return faults(system)
        nr = sum(member["state"] not in ("starting", "ready") for member in system["members"])
        return [f"only {nr} of {engine_nr} engines have joined; see 'journalctl -u daos_server' on the servers"] if nr < engine_nr else []

    joined = {member["rank"] for member in await_system(missing)["members"] if member["state"] == "joined"}
    found = next((one for one in ask("dmg", "pool", "list")["pools"] or [] if one["label"] == label), None)
    if not found:
        health()
        run("dmg", "system", "set-attr", f"deploy.size.{label.replace(':', '_')}:{size}")
        run("dmg", "pool", "create", f"--size={size}", f"--properties=rd_fac:{rd_fac},keep_destroyed:{keep_destroyed}", label)
        return {"changed": True}
    run("dmg", "pool", "set-prop", label, f"keep_destroyed:{keep_destroyed}")
    found = ask("dmg", "pool", "query", "--show-enabled", label)  # the list lacks the ranks of a pool that is slow to answer
    new = joined.difference(found["enabled_ranks"], found["disabled_ranks"] or [])
    if new:
        run("dmg", "pool", "extend", label, "--ranks=" + ",".join(map(str, sorted(new))))
    return {"changed": True}


def container(pool: str, label: str, file_class: str) -> Json:
    if all(one["label"] != label for one in ask("daos", "container", "list", pool) or []):
        run("daos", "container", "create", "--type=POSIX", f"--attrs={UNFINISHED}:yes", *[f"--file-oclass={file_class}"] * bool(file_class),
            pool, label)
    if UNFINISHED not in run("daos", "container", "list-attrs", pool, label):
        return {}
    run("daos", "filesystem", "chmod", pool, label, "--dfs-path=/", "--mode=1777")
    run("daos", "container", "del-attr", pool, label, UNFINISHED)
    return {"changed": True}


if __name__ == "__main__":
    STEPS: Json = {"health": health, "restart": restart, "drives": drives.confirm, "format": format_servers, "pool": pool,
                   "container": container}
    serve(UnloggedModule({"step": {"choices": list(STEPS)}, "settings": {"type": "dict", "default": {}}}),
          lambda step, settings: STEPS[step](**settings))

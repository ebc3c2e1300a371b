"""Asks dmg for the state of the system and its pools."""
from pathlib import Path

from .common import STATE, Json, Refusal, address_of, has_finding, major
from .host import ask

LEVEL_10_LAYOUT = 9


def attribute(kind: str, label: str) -> str:
    """Returns the name of the system's attribute in which daos-deploy notes something about a pool."""
    return f"deploy.{kind}.{label.replace(':', '_')}"


def pools() -> list[Json]:
    return ask("dmg", "pool", "list")["pools"] or []


def attributes() -> dict[str, str]:
    return ask("dmg", "system", "get-attr")["attributes"] or {}


def properties(pool: str, *names: str) -> dict[str, str]:
    return {one["name"]: str(one["value"]) for one in ask("dmg", "pool", "get-prop", pool, *names)}


def protections() -> list[str]:
    """Returns what keeps each pool from being destroyed, with the command that lifts it."""
    found, names = [], [one["label"] or one["uuid"] for one in pools()]
    for pool in names:
        if properties(pool, "protect")["protect"] == "on":
            found.append(f"pool {pool} is protected; to give it up, run: dmg pool set-prop {pool} protect:off")
        for one in ask("dmg", "container", "list-protected", pool):
            name = one["label"] or one["uuid"]
            found.append(f"container {pool}/{name} is protected; to give it up, run: dmg container unprotect {pool} {name}")
    return found


def has_replica() -> bool:
    return any(Path(STATE).glob("daos_engine*/ms.meta"))


def replicas() -> list[str]:
    """Returns the addresses of the service's replicas, as this server's own replica knows them. The service need not run."""
    try:
        return [address_of({"addr": rank["server"]}) for rank in ask("daos_server", "ms", "status")["ranks"] if rank["is_replica"]]
    except (Refusal, FileNotFoundError):
        return []


def below_level_10(system: Json, listed: list[Json]) -> dict[str, str]:
    """Returns the system and the pools that lack the features of release 10, each with the command of 10.0.0 that enables them.

    Release 11 cannot take over from those while they run."""
    majors = {major(member.get("release", "")) for member in system["members"] if member["state"] == "joined"}
    old = majors and (min(majors) < 10 or max(majors) == 10 and has_finding(system, "system_not_upgraded"))
    names = [one["label"] or one["uuid"] for one in listed if one["pool_layout_ver"] < LEVEL_10_LAYOUT and one["state"] != "Destroying"]
    return {**({"the system": "dmg system upgrade"} if old else {}), **{f"pool {name}": f"dmg pool upgrade {name}" for name in names}}


def state(label: str, destroying: bool) -> Json:
    try:
        listed = pools()  # this comes first, because it waits for the election of a leader
        system, pool = ask("dmg", "system", "query", "-v"), next((one for one in listed if one["label"] == label), None)
        if has_finding(system, "conversion_needed"):
            return {"error": "the system waits for its conversion", "awaits_conversion": True}
        if pool:
            noted = attributes()
            pool.update(properties=properties(label), size=noted.get(attribute("size", label)),
                        users=noted.get(attribute("users", label), "").split(),
                        acl=ask("dmg", "pool", "get-acl", label)["ACL"]["entries"])
        return {**system, "pool": pool, "pools": [one["label"] or one["uuid"] for one in listed],
                "protections": protections() if destroying else [], "below_level_10": below_level_10(system, listed)}
    except (Refusal, FileNotFoundError) as error:
        return {"error": str(error)}

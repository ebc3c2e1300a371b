"""Makes the choices again from the mirrors on the drives, when no server has kept its system disk."""
from ..module_utils.common import Json
from . import engines
from .hostlist import fold
from .site import Site

ALL_ROLES = {"data,meta,wal"}
WITH_LOG_DRIVES = {"wal", "data,meta"}


def engines_on(site: Site, host: str) -> list[tuple[Json, list[Json]]]:
    """Returns what the mirrors say of each engine of a server, with the drives that have its label."""
    drives = site.surveys[host]["drives"]
    found = {drive["set"]: drive["engine"] for drive in drives if drive.get("engine")}
    return [(facts, [drive for drive in drives if drive.get("set") == label])
            for label, facts in sorted(found.items(), key=lambda item: item[1]["rank"])]


def drive_names(site: Site, host: str, facts: Json, drives: list[Json]) -> list[str]:
    """Returns an engine's bdev_list, with the drives for logs first. A drive that has died keeps its place."""
    roles, rank = facts["roles"], facts["rank"]
    if set(roles) not in (ALL_ROLES, WITH_LOG_DRIVES):
        site.problems.add(host, f"rank {rank} has drives with other roles than daos-deploy gives; bring it back by hand, "
                          "as the manual's section 'After a reinstallation' says")
    if len(drives) > len(roles):
        site.problems.add(host, f"rank {rank} has {len(roles)} drives, but {len(drives)} have its label; "
                          "name the current ones with --drives")
    missing = [f"/dev/missing-{rank}-{i}" for i in range(len(roles) - len(drives))]
    for name in missing:
        site.notes.add(host, f"a drive of rank {rank} was not found; if it works, write its name under 'hardware' in place of {name}")
    key = "path" if missing or any(drive["name"].startswith("/") for drive in drives) else "name"
    logs = [drive[key] for drive in drives if (drive.get("engine") or {}).get("only_logs")]
    others = [drive[key] for drive in sorted(drives, key=lambda drive: drive["size"]) if drive[key] not in logs]
    return logs + missing + others


def hardware_of(site: Site, host: str, found: list[tuple[Json, list[Json]]], planned: list[Json]) -> Json:
    """The drives do not record the network, so each engine gets the interface that the planner has for its socket."""
    sections = []
    for i, (facts, drives) in enumerate(found):
        nodes = [drive["node"] for drive in drives]
        node = max(nodes, key=nodes.count)
        near = [one for one in planned if one["node"] == node] or planned
        sections.append(engines.engine_section(i, facts["targets"], [node] * (site.surveys[host]["fabric"]["NumaCount"] > 1),
                                               near[i % len(near)]["interface"], drive_names(site, host, facts, drives),
                                               facts["roles"].count("wal")))
        site.notes.add(host, f"its drives hold rank {facts['rank']} of host {facts['host']}")
        if facts["encrypted"]:
            site.notes.add(host, "its storage is encrypted; put its master key back, and name that under 'server_options'")
    return {**site.choices["hardware"].get(host, {}), **engines.record(sections)}


def advise(site: Site) -> None:
    """Names the way back, before other checks can advise to erase drives or to delete keys."""
    named = f" --drives {' '.join(site.choices['drives'])}" if site.choices["drives"] else ""
    for host in [] if site.members else site.new:
        drives = site.surveys[host].get("drives", [])
        if any(drive.get("has_mirror") for drive in drives):
            goes_on = site.options.force if site.setting(host, "drives") else any(drive.get("holds") == "" for drive in drives)
            (site.notes if goes_on else site.problems).add(
                host, "its drives hold a system that can come back with its data; to keep that, run in a new directory: "
                f"daos-deploy --restore --servers '{fold(site.choices['servers'])}' --packages {site.choices['packages']}{named}" +
                f" --clients '{fold(site.choices['clients'])}'" * bool(site.choices["clients"]) +
                "; to erase it, name the drives with --drives and add --force" * (not goes_on))
    site.stop_on_problems()


def plan(site: Site) -> Json:
    """Returns a plan without steps, whose choices make members of the servers that have mirrors."""
    found = {host: some for host in site.new if (some := engines_on(site, host))}
    names = sorted({facts["system"] for some in found.values() for facts, _ in some})
    if not found:
        site.problems.add("", "these servers have neither the files of daos-deploy nor drives with a mirror; correct --servers, "
                          "or name drives that are not NVMe with --drives")
    if len(names) > 1:
        site.problems.add("", f"the drives are of the systems {' and '.join(names)}; name those of one with --servers or --drives")
    for host in site.servers:
        if host not in found:
            site.notes.add(host, "no drive has a mirror, so it counts as a new server; if it was a member, add it to 'formatted'")
    site.stop_on_problems()
    answer = engines.ask_planner(site, site.choices["provider"] or "", {},
                                 {host: [drive for _, drives in some for drive in drives] for host, some in found.items()})
    hardware = {one["host"]: hardware_of(site, one["host"], found[one["host"]], one["engines"]) for one in answer["servers"]}
    site.stop_on_problems()
    site.notes.add("", "the drives keep no other choice; enter the clients, pool, container, mount, users, fault paths and options "
                   "that you had")
    return {"steps": [], "notes": site.notes.lines(), "hosts": dict.fromkeys(site.surveys, {}), "system": {},
            "trials": {"engines": [], "hosts": {}},
            "choices": {**site.choices, "name": names[0], "provider": answer["provider"], "formatted": list(found),
                        "hardware": {**site.choices["hardware"], **hardware}}}

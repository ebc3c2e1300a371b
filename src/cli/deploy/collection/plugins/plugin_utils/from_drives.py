"""Makes the choices again from the mirrors on the drives, when no server has kept its system disk.

A mirror is the copy of its own directory that an engine keeps on each of its drives (server/engine/storage/README.md)."""
from ..module_utils.common import Json
from . import engines
from .hostlist import fold, parse
from .site import Site

ALL_ROLES = {"data,meta,wal"}
WITH_LOG_DRIVES = {"wal", "data,meta"}


def age_of(facts: Json) -> tuple[int, int]:
    """Returns a key that orders mirrors by the age of their copy of the service's state. With encrypted storage that cannot be read."""
    copy = facts.get("copy")
    return (copy["term"], copy["index"]) if copy else (0, 0)


def engines_on(site: Site, host: str) -> list[tuple[Json, list[Json]]]:
    """Returns what the mirrors say of each engine of a server, with the drives that have its label."""
    drives = site.surveys[host]["drives"]
    found = {drive["set"]: drive["engine"]
             for drive in sorted((drive for drive in drives if drive.get("engine")), key=lambda drive: age_of(drive["engine"]))}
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
    """Returns the entry of a server under "hardware".

    The drives do not record the network, so each engine gets the interface that the planner has for its socket."""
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
    facts = max((facts for facts, _ in found), key=age_of)
    path = (facts.get("copy") or {}).get("fault_path")
    named = {"fault_path": path} if path and path != "/" + facts["host"].partition(".")[0] else {}
    return {**named, **site.choices["hardware"].get(host, {}), **engines.record(sections)}


def check_ranks(site: Site, found: dict[str, list[tuple[Json, list[Json]]]]) -> None:
    """Checks that the mirrors hold exactly the system's ranks. A server that was not named may still run, and new keys would cut it off."""
    mirrors = [(host, facts) for host, some in found.items() for facts, _ in some]
    newest = max((facts for _, facts in mirrors), key=age_of)
    if not newest.get("copy"):
        site.notes.add("", "the drives do not show whether these are all servers; if another one has kept its system disk, "
                       "go to a new directory and name that one instead")
        return
    members = {int(name[1:]) for name in parse(f"r[{newest['copy']['ranks']}]")}
    for host, facts in mirrors:
        if facts["rank"] not in members:
            site.problems.add(host, f"its drives hold rank {facts['rank']}, which the system no longer had; leave it out of --servers")
    if missing := ", ".join(map(str, sorted(members - {facts["rank"] for _, facts in mirrors}))):
        text = f"the system also has rank{'s' * (',' in missing)} {missing}, whose drives these servers lack"
        if site.options.without_lost:
            site.notes.add("", text)
        else:
            site.problems.add("", f"{text}; add the other servers to --servers, or add --skip-absent if they are lost for good")


def advise(site: Site) -> None:
    """Tells how to get data back that the drives of seemingly new servers hold, before other checks advise to erase drives or keys."""
    named = f" --drives {' '.join(site.choices['drives'])}" if site.choices["drives"] else ""
    for host in site.new if site.members and not site.system else []:
        if any(drive.get("holds") == "data of pools" or drive.get("has_mirror") for drive in site.surveys[host].get("drives", [])):
            site.problems.add(host, "it holds data of pools and may be a member, but the system does not answer; start that first, "
                              "or add a member that was reinstalled to 'formatted'")
        elif site.needs_recovery:
            site.problems.add(host, "it may be a member, which only the recovered service can tell; if so, add it to 'formatted', "
                              "and otherwise leave it out until the system runs")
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
            site.notes.add(host, "no drive has a mirror, so it counts as a member that has lost its storage; if it is new, "
                           "remove it from the file until the system runs")
    site.stop_on_problems()
    check_ranks(site, found)
    site.stop_on_problems()
    answer = engines.ask_planner(site, site.choices["provider"] or "", {},
                                 {host: [drive for _, drives in some for drive in drives] for host, some in found.items()})
    hardware = {one["host"]: hardware_of(site, one["host"], found[one["host"]], one["engines"]) for one in answer["servers"]}
    site.stop_on_problems()
    site.notes.add("", "the drives keep no other choice; enter the clients, pool, container, mount, users and options "
                   "that you had" + ", and the fault paths" * any(not facts.get("copy") for some in found.values() for facts, _ in some))
    return {"steps": [], "notes": site.notes.lines(), "hosts": dict.fromkeys(site.surveys, {}), "system": {},
            "trials": {"engines": [], "hosts": {}},
            "choices": {**site.choices, "name": names[0], "provider": answer["provider"], "formatted": site.servers,
                        "hardware": {**site.choices["hardware"], **hardware}}}

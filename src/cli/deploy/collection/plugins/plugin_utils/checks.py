"""The checks of hosts. Each adds its problems, with their remedies, to the site."""
import statistics

from ..module_utils.common import STATE, Json, address_of
from .hostlist import fold
from .site import Site, is_loopback

MIB = 1 << 20
SERVER_CLOCK_S, CLIENT_CLOCK_S = 2, 120  # beyond these, health has a finding
LIMITS = {"fs.nr_open": 65536, "vm.max_map_count": 65530}
STATE_MIB = 512  # for each engine's replica of the management service


def clocks(site: Site) -> None:
    """Compares each host's clock with those of the servers. It names a host only if the delays of ssh cannot explain the difference."""
    least = statistics.median_low(site.surveys[host]["clock"][0] for host in site.servers)
    most = statistics.median_low(site.surveys[host]["clock"][1] for host in site.servers)
    for host, survey in site.surveys.items():
        if host not in site.staying:
            continue
        ahead, behind = survey["clock"][0] - most, least - survey["clock"][1]
        if max(ahead, behind) > (SERVER_CLOCK_S if host in site.servers else CLIENT_CLOCK_S):
            remarks = site.notes if site.is_set_up(host) and not site.options.certificates else site.problems
            remarks.add(host, f"its clock is {max(ahead, behind):.0f} s {'ahead of' if ahead > behind else 'behind'} the servers'; "
                        "synchronize it, as with the package chrony")


def names(site: Site) -> None:
    for host, survey in site.surveys.items():
        sees = {server: survey["sees"][server] for server in site.servers if host in site.staying}
        unknown = [server for server, seen in sees.items() if not seen["address"]]
        if unknown:
            site.problems.add(host, f"it cannot resolve {fold(unknown)}; correct DNS or /etc/hosts")
        for server, seen in sees.items():
            if not seen["address"] or server == host and is_loopback(seen["address"]):
                continue
            if seen["address"] != site.address(server) or is_loopback(seen["address"]):
                site.problems.add(host, f"it resolves {server} to {seen['address']}, where that server will not listen; "
                                  "correct DNS or /etc/hosts")
    first: dict[str, str] = {}
    for host in site.servers:
        name = site.surveys[host]["hostname"].partition(".")[0]
        if first.setdefault(name, host) != host:
            site.problems.add(host, f"it has the same host name as {first[name]}; list each server once, or rename it with hostnamectl")


def presence(site: Site) -> None:
    """Stops the run if it would lack servers or an administrator's host, because those are absent, removed or outside --limit."""
    left_out = [host for host in site.choices["servers"] if host in site.staying and host not in site.changeable]
    if site.options.remove and not any(map(site.is_member, site.listed)):
        site.problems.add("", f"no formatted server would be left; to give up all data, run: daos-deploy --destroy {site.choices['name']}")
    elif not site.servers or left_out and not site.members:
        site.problems.add(fold(left_out), "a new system needs all its servers, and an existing one at least one member")
    elif not site.dmg_host:
        site.problems.add("", f"no host with the administrator's key is left; add --admins {site.servers[0]}")
    site.stop_on_problems()


def membership(site: Site) -> None:
    for one in site.strays:
        if one["state"] == "joined":
            site.problems.add(address_of(one), "this member is not in 'servers'; add it, and use --remove if it should go")
    if site.members and not site.system and not site.needs_recovery:
        site.notes.add("", "the system does not answer, so the plan knows neither its pool nor whether new servers fit; "
                       f"run on {site.dmg_host}: dmg system query")
    if not site.system and not site.options.certificates and any("expired" in survey.get("system", {}).get("error", "")
                                                                 for survey in site.surveys.values()):
        site.problems.add("", "a certificate has expired, or a clock is wrong; check the clocks, and add --renew-certificates")
    if site.choices["formatted"] and not site.members:
        site.problems.add("", "no server of 'formatted' is in 'servers'; for another system, name another --file and --certificates")
    for host in site.servers:
        if site.surveys[host]["sample_formatted"] or site.surveys[host]["formatted"] and host not in site.configs:
            site.problems.add(host, f"{STATE} holds an engine without a daos_server.yml of daos-deploy; restore that file, "
                              "or go on managing this system by hand")
        for key in ("name", "port", "provider"):
            present = site.configs.get(host, {}).get(key)
            if present and str(site.choices[key] or present) != present:
                site.problems.add(host, f"it was formatted with '{key}: {present}', which daos-deploy cannot change; restore that choice")


def shared_drives(site: Site, drives: dict[str, list[Json]]) -> None:
    """Refuses a drive that two servers would write to, as in a SAN or a dual-ported enclosure."""
    owners = {one: host for host in site.servers for one in site.surveys[host]["sets"]}
    seen: dict[str, list[tuple[str, Json]]] = {}
    for host, some in drives.items():
        for drive in some:
            owner = owners.get(drive["set"], host)
            if owner != host and drive["wwid"] in site.surveys[owner]["wwids"]:
                site.problems.add(host, f"{drive['name']} is a drive of {owner}; leave it out, because not even --force takes it")
            elif owner != host:
                site.notes.add(host, f"{drive['name']} has the label of {owner}; make sure that {owner} no longer uses it")
            same = seen.setdefault(drive["wwid"], []) if drive["wwid"] else []
            for other_host, other in same:
                if not drive["partition"] or other["partition"] in ("", drive["partition"]):
                    site.problems.add(host, f"{drive['name']} is the same drive as {other['name']} of {other_host} ({drive['wwid']}); "
                                      "name separate drives under 'hardware', or give virtual drives different IDs")
                    break
            same.append((host, drive))


def resources(site: Site, host: str, engines: list[Json]) -> None:
    survey = site.surveys[host]
    ports = {site.choices["port"]}.union(*(range(e["fabric_iface_port"], e["fabric_iface_port"] + e["targets"] + 1) for e in engines))
    taken = sorted(ports.intersection(survey["ports"]))
    if taken and not survey["units"]["daos_server"]["active"]:
        site.problems.add(host, f"port {taken[0]} is in use; stop the program that 'ss -tlnp' shows there")
    if host in site.members:
        return
    needed_mib = 512 + sum(16 + 64 * engine["targets"] for engine in engines)
    if survey["memory"] < needed_mib * MIB:
        site.problems.add(host, f"it has {survey['memory'] // MIB} MiB of memory and needs {needed_mib}; add memory, or lower --targets")
    if survey["file_system"] in ("tmpfs", "ramfs"):
        site.problems.add(host, f"{STATE} is in memory, so a reboot would lose all data; mount a disk there")
    if survey["free"] < STATE_MIB * MIB * len(engines):
        site.problems.add(host, f"{STATE} needs {STATE_MIB * len(engines)} MiB of free space; make room there")
    for name, least in LIMITS.items():
        if survey["limits"][name] < least:
            site.problems.add(host, f"{name} is {survey['limits'][name]}; raise it to at least {least} in /etc/sysctl.d")


def mount_point(site: Site, host: str, unit_changes: bool) -> None:
    state, directory = site.surveys[host]["mount"], site.choices["mount"]
    if not state["fuse"]:
        site.problems.add(host, "there is no /dev/fuse; run: modprobe fuse")
    if state["type"] and (unit_changes or state["type"] != "fuse.daos"):
        site.problems.add(host, f"something else is mounted on {directory}; unmount it, or choose another --mount")
    elif state["dead"]:
        site.problems.add(host, f"the mount on {directory} has lost its dfuse or its container; run there: umount -l {directory}")
    elif state["in_fstab"]:
        site.problems.add(host, f"/etc/fstab has a line for {directory}; remove it, or choose another --mount")
    elif state["unfit"]:
        site.problems.add(host, f"{directory} is not an empty directory, or its path has a symbolic link; choose another --mount")

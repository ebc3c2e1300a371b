"""Describes the servers to the planner of "config generate", and turns its answer into the engines of daos_server.yml."""
from ..module_utils.common import FIRST_PORT, SERVER_YML, STATE, Json, Refusal
from . import helper, ports
from .hostlist import fold
from .site import Site

PORT_STEP = 200
POOL_PCT = 90  # of a new server's drives, at most


def size_text(size: float) -> str:
    return f"{size / 1e12:.1f} TB" if size >= 1e12 else f"{size / 1e9:.1f} GB"


def drives_of(engines: list[Json]) -> list[str]:
    return [name for engine in engines for tier in engine["storage"] for name in tier.get("bdev_list", [])]


def works_on(site: Site, host: str, provider: str) -> list[str]:
    return list(dict.fromkeys(one["Device"] for one in site.surveys[host]["fabric"]["Interfaces"] if provider in ("", one["Provider"])))


def check_interfaces(site: Site, host: str, provider: str, names: list[str]) -> None:
    usable = works_on(site, host, provider)
    if not usable or not set(names) <= set(usable):
        site.problems.add(host, f"{provider or 'the fabric'} works on {', '.join(usable) or 'no interface'}; "
                          "correct --interfaces or --provider")


def usable_drives(site: Site, host: str) -> list[Json]:
    """Returns the drives of a server that its engines may use.

    A drive that is not blank is used only if it is named. One with a signature also needs --force, unless the server is a member."""
    named = bool(site.setting(host, "drives"))
    taken: list[Json] = []
    left = []
    if host in site.new and site.choices["drives"] not in (None, site.setting(host, "drives")):
        site.notes.add(host, "its drives under 'hardware' take precedence over 'drives'")
    for drive in site.surveys[host]["drives"]:
        name = drive["name"] if drive.get("device", drive["name"]) == drive["name"] else f"{drive['name']} ({drive['device']})"
        if "error" in drive:
            reason, remedy = drive["error"], "correct the drives"
        elif any(drive["device"] in [one["device"], *one["partitions"]] or one["device"] in drive["partitions"] for one in taken):
            reason, remedy = f"{name} overlaps another drive of the list", "name each drive once"
        elif drive["in_use"]:
            reason, remedy = f"{name} is mounted or in use", "release it or leave it out, because not even --force takes it"
        elif drive["holds"] and not (named and (site.options.force or host in site.members)):
            reason, remedy = f"{name} holds {drive['holds']}", "leave it out, or add --force to erase it"
        elif drive["unknown_data"] and not named:
            reason, remedy = f"{name} has no signature but is not empty", ""
        else:
            taken.append(drive)
            continue
        left.append(reason)
        if named:
            site.problems.add(host, f"{reason}; {remedy}")
        else:
            site.notes.add(host, f"{reason}, and is left alone")
    if not taken and not named:
        site.problems.add(host, "; ".join(["it has no blank NVMe drive", *left, "name drives with --drives"]))
    return taken


def kept_engines(site: Site, host: str, provider: str) -> list[Json]:
    """Returns a member's engines as its own file has them. Only their interfaces can change."""
    numbers = ("targets", "pinned_numa_node", "fabric_iface_port")
    engines = [{key: int(value) if key in numbers else value for key, value in one.items() if key in (*numbers, "fabric_iface", "storage")}
               for one in site.configs[host]["engines"]]
    chosen = dict(site.choices["hardware"].get(host, {}))
    if site.choices["targets"] and not site.new:  # otherwise the choice is for the new servers
        chosen["targets"] = [str(site.choices["targets"])]
    for key, values in {"drives": drives_of(engines), "targets": [str(one["targets"]) for one in engines]}.items():
        if set(chosen.get(key, values)) != set(values):
            site.problems.add(host, f"its {SERVER_YML} has '{key}: {', '.join(values)}', which daos-deploy does not change on a member; "
                              "make that your choice")
    names = chosen.get("interfaces", [])
    if names and sorted(names) != sorted(one["fabric_iface"] for one in engines):
        check_interfaces(site, host, provider, names)
        if len(names) not in (1, len(engines)):
            site.problems.add(host, f"it has {len(engines)} engines; name one interface for each, or one for all")
        for engine, name in zip(engines, names * len(engines)):
            engine["fabric_iface"] = name
    return engines


def engine_section(index: int, targets: int, nodes: list[int], interface: str, drives: list[str], log_nr: int) -> Json:
    """Returns an engine's section of daos_server.yml. nodes has its NUMA node, or is empty. The first log_nr drives hold only the logs."""
    kind = "kdev" if any(name.startswith("/") for name in drives) else "nvme"
    tiers = [(drives[:log_nr], ["wal"]), (drives[log_nr:], ["meta", "data"])] if log_nr else [(drives, ["wal", "meta", "data"])]
    return {"targets": targets, **{"pinned_numa_node": node for node in nodes}, "fabric_iface": interface,
            "fabric_iface_port": FIRST_PORT + index * PORT_STEP,
            "storage": [{"class": "ram", "scm_mount": f"{STATE}/scm{index}"},
                        *({"class": kind, "bdev_list": names, "bdev_roles": roles} for names, roles in tiers)]}


def record(engines: list[Json]) -> Json:
    """Returns what the choices keep of a server's engines, so that it gets the same ones after the loss of its system disk."""
    layout = {"targets": [one["targets"] for one in engines], "drives": [len(drives_of([one])) for one in engines],
              "logs": [len(drives_of([one])) - len(one["storage"][-1]["bdev_list"]) for one in engines],
              "nodes": [one["pinned_numa_node"] for one in engines if "pinned_numa_node" in one]}
    return {"interfaces": [one["fabric_iface"] for one in engines], "drives": drives_of(engines),
            "layout": {key: numbers for key, numbers in layout.items() if numbers and (key != "logs" or any(numbers))}}


def recorded_engines(site: Site, host: str, provider: str) -> list[Json]:
    """Returns the engines of a server as the choices have recorded them.

    It looks at no drive, because an engine returns without a drive that has died."""
    layout, drives, names = (site.choices["hardware"][host].get(key, []) for key in ("layout", "drives", "interfaces"))
    counts = layout.get("drives", [])
    check_interfaces(site, host, provider, names)
    if sum(counts) != len(drives) or not len(names) == len(counts) == len(layout.get("targets", [])) > 0:
        site.problems.add(host, "its drives and interfaces under 'hardware' do not fit its 'layout'; restore them")
        return []
    return [engine_section(i, targets, layout.get("nodes", [])[i:i + 1], names[i], drives[sum(counts[:i]):sum(counts[:i + 1])],
                           sum(layout.get("logs", [])[i:i + 1])) for i, targets in enumerate(layout["targets"])]


def fabric_of(site: Site, host: str) -> Json:
    """Returns the scan of a server's network, with the hosts that could not reach each port."""
    fabric, interfaces = site.surveys[host]["fabric"], []
    for one in fabric["Interfaces"]:
        address = ports.address_on(site, host, one["Device"])
        errors = {other: "it has that address too" if address in survey["addresses"] else survey["unreached"].get(address)
                  for other, survey in site.surveys.items() if other != host and other in site.servers + site.clients}
        errors = {other: error for other, error in errors.items() if error}
        interfaces.append({**one, "Unreached": f"{fold(errors)} cannot reach it ({min(errors.values())})"} if errors else one)
    return {**fabric, "Interfaces": interfaces}


def ask_planner(site: Site, provider: str, kept: Json, drives: Json) -> Json:
    servers: list[Json] = [{
        "host": host, "fabric": fabric_of(site, host), "interfaces": site.setting(host, "interfaces"),
        "drives": [{"name": one["name"], "NumaNode": one["node"], "size": one["size"], "write_bytes": one["write_bytes"]}
                   for one in some],
        "roles": True, "drives_named": bool(site.setting(host, "drives"))} for host, some in drives.items()]
    for host, engines in kept.items():
        names = [one["fabric_iface"] for one in engines]
        if set(names) <= set(works_on(site, host, provider)):
            servers.append({"host": host, "fabric": site.surveys[host]["fabric"], "interfaces": names, "formatted": True})
    present = {one["targets"] for engines in kept.values() for one in engines}
    try:
        return helper.call("plan", {"servers": servers, "provider": provider, "tried": True,
                                    "target_bytes": site.target_bytes() * 100 // POOL_PCT,
                                    "clients": [{"host": host, "providers": site.surveys[host]["providers"]} for host in site.clients],
                                    "targets": site.choices["targets"] or (min(present) if len(present) == 1 else 0)})
    except Refusal as error:
        if not drives:
            return {"provider": provider, "servers": []}  # it would only have given advice
        for server in servers:
            for one in server["fabric"]["Interfaces"]:
                if "Unreached" in one:
                    site.problems.add(server["host"], f"{one['Device']}: {one['Unreached']}")
        raise Refusal("\n".join([f"{error}; correct the network, --interfaces or --drives", *site.problems.lines()])) from None


def new_engine(site: Site, host: str, index: int, planned: Json, drives: list[Json]) -> Json:
    targets, log_nr = planned["targets"], len(planned["logs"])
    if len(drives) - log_nr > targets:
        site.problems.add(host, f"an engine has {len(drives) - log_nr} drives but {targets} targets; name fewer drives, "
                          "or raise --targets")
    for drive in drives:
        least_mib = 16 + 64 * -(-targets // (len(drives) - log_nr))
        if drive["size"] < least_mib << 20:
            site.problems.add(host, f"{drive['name']} is smaller than {least_mib} MiB; leave it out with --drives")
    by_address = not any(drive["name"].startswith("/") for drive in drives)
    return engine_section(index, targets, [planned["node"]] * (site.surveys[host]["fabric"]["NumaCount"] > 1), planned["interface"],
                          [drive["name" if by_address else "path"] for drive in drives], log_nr)


def choose(site: Site) -> tuple[str, Json, Json]:
    """Returns the provider, the engines of all servers, and the drives of those that have no configuration to keep."""
    problem_nr = len(site.problems)
    provider = site.choices["provider"] or next((config["provider"] for config in site.configs.values()), "")
    bare = [host for host in site.servers if host not in site.configs and not site.surveys[host]["formatted"]]
    fresh = [host for host in bare if host in site.new or "layout" not in site.choices["hardware"].get(host, {})]
    for host in fresh:
        check_interfaces(site, host, provider, site.setting(host, "interfaces"))
        if "fault_path" not in site.choices["hardware"].get(host, {}) and any("fault_path" in one for one in site.configs.values()):
            site.notes.add(host, "it has no fault_path under 'hardware', unlike the members, so it is in none of their racks")
    drives = {host: usable_drives(site, host) for host in fresh}
    engines = {host: kept_engines(site, host, provider) for host in site.configs}
    engines.update({host: recorded_engines(site, host, provider) for host in bare if host not in fresh})
    if len(site.problems) > problem_nr or len(bare) + len(site.configs) < len(site.servers):
        site.stop_on_problems()
    plan = ask_planner(site, provider, engines, drives)
    for server in plan["servers"]:
        host = server["host"]
        for text in server["notes"]:
            site.notes.add(host, text + "; --interfaces changes that" * (host not in fresh))
        if host in fresh:
            known = {drive["name"]: drive for drive in drives[host]}
            engines[host] = [new_engine(site, host, i, one, [known[name] for name in one["logs"] + one["drives"]])
                             for i, one in enumerate(server["engines"])]
            drives[host] = [known[name] for one in server["engines"] for name in one["logs"] + one["drives"]]
    return plan["provider"], {host: engines[host] for host in site.servers}, drives

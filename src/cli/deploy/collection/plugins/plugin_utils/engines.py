"""Chooses the interfaces, drives and targets of each server's engines."""
from ..module_utils.common import SERVER_YML, STATE, Json
from .choices import from_yaml
from .site import Site

FIRST_PORT, PORT_STEP, TARGETS_MAX = 31416, 200, 128


def drives_of(engines: list[Json]) -> list[str]:
    return [name for engine in engines for tier in engine["storage"] for name in tier.get("bdev_list", [])]


def choose_provider(site: Site) -> str:
    """Returns that of the members, or the fastest one that all servers have."""
    offers = [site.surveys[host]["fabric"]["Providers"] for host in site.servers]
    common = [name for name in offers[0] if all(name in offer for offer in offers)]
    return site.choices["provider"] or next(iter([config["provider"] for config in site.configs.values()] + common), "ofi+tcp")


def choose_interfaces(site: Site, host: str, provider: str) -> list[Json]:
    survey = site.surveys[host]
    usable = {one["Device"]: one for one in survey["fabric"]["Interfaces"] if one["Provider"] == provider}
    names = site.setting(host, "interfaces")
    if not names and usable:
        generated = from_yaml(survey["generated"])
        names = [one["fabric_iface"] for one in generated["engines"]] if generated["provider"] == provider else list(usable)[:1]
    if not names or not usable.keys() >= set(names):
        site.problems.add(host, f"{provider} works on {', '.join(usable) or 'no interface'}; correct --interfaces or --provider")
        return []
    return [usable[name] for name in names]


def choose_drives(site: Site, host: str, force: bool) -> list[Json]:
    """Takes a drive that is not blank only if it is named and forced, or if the server will not be formatted."""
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
        elif drive["holds"] and not (named and (force or host in site.members)):
            reason, remedy = f"{name} holds {drive['holds']}", "leave it out, or add --force to erase it"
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


def divide(interfaces: list[Json], drives: list[Json]) -> list[list[Json]]:
    """Gives each drive to an engine of its NUMA node, unless the engines would then differ in size."""
    near = [[drive for drive in drives if drive["node"] == interface["NumaNode"]] for interface in interfaces]
    if len({one["NumaNode"] for one in interfaces}) == len(interfaces) and all(len(some) * len(near) == len(drives) for some in near):
        return near
    return [drives[i::len(interfaces)] for i in range(len(interfaces))]


def choose_targets(site: Site, shares: dict[str, list[list[Json]]]) -> int:
    """Follows "config generate", but for all servers at once, because a pool needs the same number on each engine."""
    present = [int(config["engines"][0]["targets"]) for config in site.configs.values()]
    if site.choices["targets"] or present:
        return site.choices["targets"] or present[0]
    cores = min(TARGETS_MAX, *(site.surveys[host]["fabric"]["CoresPerNuma"] - 1 for host in shares))
    drive_nr = max(1, *(len(some) for share in shares.values() for some in share))
    return max(drive_nr, cores - cores % drive_nr)


def new_engine(site: Site, host: str, index: int, interface: Json, drives: list[Json], targets: int) -> Json:
    if not drives:
        site.problems.add(host, f"no drive is left for the engine on {interface['Device']}; name fewer --interfaces")
    elif len(drives) > targets:
        site.problems.add(host, f"an engine has {len(drives)} drives but {targets} targets; name fewer drives, "
                          "or raise --targets in a new system")
    for drive in drives:
        least_mib = 16 + 64 * -(-targets // len(drives))
        if drive["size"] < least_mib << 20:
            site.problems.add(host, f"{drive['name']} is smaller than {least_mib} MiB; leave it out with --drives")
    by_address = not any(drive["name"].startswith("/") for drive in drives)
    pinning = {"pinned_numa_node": interface["NumaNode"]} if site.surveys[host]["fabric"]["NumaCount"] > 1 else {}
    return {"targets": targets, **pinning, "fabric_iface": interface["Device"], "fabric_iface_port": FIRST_PORT + index * PORT_STEP,
            "storage": [{"class": "ram", "scm_mount": f"{STATE}/scm{index}"},
                        {"class": "nvme" if by_address else "kdev", "bdev_list": [d["name" if by_address else "path"] for d in drives],
                         "bdev_roles": ["wal", "meta", "data"]}]}


def kept_engines(site: Site, host: str, targets: int) -> list[Json]:
    """Returns a member's engines as its own file has them."""
    numbers = ("targets", "pinned_numa_node", "fabric_iface_port")
    engines = [{key: int(value) if key in numbers else value for key, value in one.items() if key in (*numbers, "fabric_iface", "storage")}
               for one in site.configs[host]["engines"]]
    chosen = {**site.choices["hardware"].get(host, {}), "targets": [str(targets)]}
    present = {"drives": drives_of(engines), "interfaces": [str(one["fabric_iface"]) for one in engines],
               "targets": [str(engines[0]["targets"])]}
    for key, values in present.items():
        if set(chosen.get(key, values)) != set(values):
            site.problems.add(host, f"its {SERVER_YML} has '{key}: {', '.join(values)}', which daos-deploy does not change on a member; "
                              "make that your choice")
    return engines


def choose(site: Site, provider: str, force: bool) -> tuple[Json, Json]:
    """Returns the engines of all servers, and the drives of those that have no configuration to keep."""
    problem_nr = len(site.problems)
    fresh = [host for host in site.servers if host not in site.configs and not site.surveys[host]["formatted"]]
    interfaces = {host: choose_interfaces(site, host, provider) for host in fresh}
    drives = {host: choose_drives(site, host, force) for host in fresh if interfaces[host]}
    if len(site.problems) > problem_nr or len(fresh) + len(site.configs) < len(site.servers):
        site.stop_on_problems()
    shares = {host: divide(interfaces[host], drives[host]) for host in fresh}
    targets = choose_targets(site, shares)
    return {host: [new_engine(site, host, i, interfaces[host][i], some, targets) for i, some in enumerate(shares[host])]
            if host in fresh else kept_engines(site, host, targets) for host in site.servers}, drives

"""The ports of the servers: which ones the hosts try before anything changes, and which ones firewalld must open."""
from ..module_utils.common import Json
from .site import Site


def candidates(site: Site) -> list[str]:
    """Returns the addresses that all hosts must try, so that the planner can choose among them."""
    return list(dict.fromkeys(address_on(site, host, one["Device"]) for host in site.new if not site.setting(host, "interfaces")
                              for one in site.surveys[host]["fabric"]["Interfaces"]))


def address_on(site: Site, host: str, interface: str) -> str:
    """Returns the address that an engine would use, or ""."""
    found = [address for address, name in site.surveys[host]["addresses"].items() if name == interface and not address.startswith("fe80:")]
    return min(found, key=lambda address: ":" in address, default="")


def to_open(site: Site, host: str, config: Json) -> dict[str, list[str]]:
    """Returns the ports that each zone of firewalld does not list."""
    firewall = site.surveys[host]["firewall"]
    missing: dict[str, list[str]] = {}
    needed = [(config["control_iface"], config["port"])]
    needed += [(one["fabric_iface"], f"{one['fabric_iface_port']}-{one['fabric_iface_port'] + one['targets']}")
               for one in config["engines"]]
    if "telemetry_port" in config and config.get("telemetry_iface") != "lo":
        needed.append((config.get("telemetry_iface", config["control_iface"]), config["telemetry_port"]))
    for interface, ports in needed if firewall else []:
        zone = next((name for name, one in firewall["zones"].items() if interface in one["interfaces"]), firewall["default"])
        if not any(covers(listed, str(ports)) for listed in firewall["zones"][zone]["ports"]):
            missing.setdefault(zone, []).append(f"{ports}/tcp")
    return missing


def covers(listed: str, ports: str) -> bool:
    numbers, _, protocol = listed.partition("/")
    outer, inner = (list(map(int, text.split("-"))) for text in (numbers, ports))
    return protocol == "tcp" and outer[0] <= inner[0] and inner[-1] <= outer[-1]


def remedy(host: str, missing: dict[str, list[str]], ports: str) -> str:
    if not missing:
        return f"open TCP {ports} in the firewalls between them"
    commands = [f"firewall-cmd --permanent --zone={zone} " + " ".join(f"--add-port={one}" for one in some)
                for zone, some in missing.items()]
    return f"add --firewall open, or run on {host}: {'; '.join(commands)}; firewall-cmd --reload"


def plan(site: Site, configs: Json) -> tuple[Json, Json]:
    """Returns the ports that the run opens on each server, and the trials of the engines that a host has not used yet."""
    opened, engines = {}, []
    for host, config in configs.items():
        missing = to_open(site, host, config)
        if missing and site.choices["firewall"] == "open" and host in site.changeable:
            opened[host] = missing
            continue
        for other, survey in site.surveys.items():
            if survey["sees"][host]["error"] and other in site.staying:
                site.problems.add(other, f"it cannot reach port {config['port']} of {host} ({survey['sees'][host]['error']}); " +
                                  remedy(host, missing, f"port {config['port']} and those from 31416 on"))
        used = [one["fabric_iface"] for one in site.configs.get(host, {}).get("engines", [])]
        for i, one in enumerate(config["engines"]):
            first, last = one["fabric_iface_port"], one["fabric_iface_port"] + one["targets"]
            if address := address_on(site, host, one["fabric_iface"]):
                engines.append({"server": host, "address": address, "first": first, "last": last,
                                "new": used[i:i + 1] != [one["fabric_iface"]], "remedy": remedy(host, missing, f"ports {first}-{last}")})
    unused = site.new + [host for host in site.clients if not site.surveys[host]["units"]["daos_agent"]["enabled"]]
    hosts = site.servers + site.clients if any(one["new"] for one in engines) else unused if engines else []
    thorough = site.servers[:2] + site.clients[:1]  # the others try the first and the last port
    return opened, {"engines": engines, "hosts": {host: {"only_new": host not in unused, "each_port": host in thorough} for host in hosts}}

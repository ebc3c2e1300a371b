"""The ports of the servers: which ones the hosts try before anything changes, and which ones firewalld must open."""
import ipaddress
from typing import Union

from ..module_utils.common import Json
from .site import Site

Address = Union[ipaddress.IPv4Address, ipaddress.IPv6Address]


def candidates(site: Site) -> list[str]:
    """Returns the addresses that all hosts must try, so that the planner can choose among them."""
    return list(dict.fromkeys(address_on(site, host, one["Device"]) for host in site.new if not site.setting(host, "interfaces")
                              for one in site.surveys[host]["fabric"]["Interfaces"]))


def address_on(site: Site, host: str, interface: str) -> str:
    """Returns the address that an engine would use, or ""."""
    found = [address for address, name in site.surveys[host]["addresses"].items() if name == interface and not address.startswith("fe80:")]
    return min(found, key=lambda address: ":" in address, default="")


def peers(site: Site, host: str, interface: str, hosts: list[str]) -> dict[str, Address]:
    """Returns the address from which each host is likely to reach the interface: the one that shares most bits with it."""
    own = ipaddress.ip_address(address_on(site, host, interface) or "127.0.0.1")
    found = {other: [one for text in site.surveys[other]["addresses"] if (one := ipaddress.ip_address(text)).version == own.version and
                     not one.is_loopback] for other in hosts if other != host}
    return {other: min(some, key=lambda one: int(one) ^ int(own)) for other, some in found.items() if some}


def is_in(address: Address, source: str) -> bool:
    """Tells whether a source of firewalld has the address. A source may be a network, a range from an ipset, or no address at all."""
    try:
        first, _, last = source.partition("-")
        ends = ipaddress.ip_network(first, strict=False)[0], ipaddress.ip_network(last or first, strict=False)[-1]
    except ValueError:
        return False
    return ends[0].version == address.version and int(ends[0]) <= int(address) <= int(ends[1])


def source_zone(firewall: Json, address: Address) -> str:
    names = [name for name, zone in firewall["zones"].items() if any(is_in(address, source) for source in zone.get("sources", []))]
    return min(names, key=lambda name: (list(map(int, firewall["zones"][name].get("ingress-priority", []))), name), default="")


def admits(zone: Json, ports: str) -> bool:
    return zone.get("target") == ["ACCEPT"] or any(covers(listed, ports) for listed in zone["ports"])


def to_open(site: Site, host: str, config: Json) -> tuple[dict[str, list[str]], dict[str, str]]:
    """Returns the ports that each zone of firewalld lacks, and the remedy for each host that the cluster's zone leaves out.
    firewalld chooses a zone by the source first. If the cluster has such a zone, that of the interface is wider and stays closed."""
    firewall, users = site.surveys[host]["firewall"], site.servers + site.clients
    missing: dict[str, list[str]] = {}
    outside = {}
    narrower: dict[str, str] = {}
    needed = [(config["control_iface"], config["port"], [other for other in site.surveys if other in site.staying])]
    needed += [(one["fabric_iface"], f"{one['fabric_iface_port']}-{one['fabric_iface_port'] + one['targets']}", users)
               for one in config["engines"]]
    if "telemetry_port" in config and config.get("telemetry_iface", "lo") != "lo":
        needed.append((config["telemetry_iface"], config["telemetry_port"], users))
    for interface, ports, hosts in needed if firewall else []:
        addresses = peers(site, host, interface, hosts)
        zones = {other: source_zone(firewall, address) for other, address in addresses.items()}
        own = source_zone(firewall, ipaddress.ip_address(address_on(site, host, interface) or "127.0.0.1"))
        wide = next((name for name, one in firewall["zones"].items() if interface in one["interfaces"]), firewall["default"])
        listing = next((name for name, one in firewall["zones"].items()
                        if one.get("sources") and any(covers(listed, str(ports)) for listed in one["ports"])), "")
        chosen = sorted(set(zones.values()) - {""}) or [own or narrower.get(wide) or listing or wide]
        narrower[wide] = chosen[0]  # the same holds for the other interfaces of that zone
        for zone in chosen:
            if not admits(firewall["zones"][zone], str(ports)):
                missing.setdefault(zone, []).append(f"{ports}/tcp")
        if wide not in chosen and not admits(firewall["zones"][wide], str(ports)):
            outside.update({other: f"zone {chosen[0]} of firewalld on {host} lacks its address; run there: firewall-cmd --permanent "
                            f"--zone={chosen[0]} --add-source={addresses[other]}; firewall-cmd --reload"
                            for other, zone in zones.items() if not zone})
    return missing, outside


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


def trials(site: Site, engines: list[Json]) -> Json:
    unused = site.new + [host for host in site.clients if not site.surveys[host]["units"]["daos_agent"]["enabled"]]
    hosts = site.servers + site.clients if any(one["new"] for one in engines) else unused if engines else []
    thorough = site.servers[:2] + site.clients[:1]  # the others try the first and the last port
    return {"engines": engines, "hosts": {host: {"only_new": host not in unused, "each_port": host in thorough} for host in hosts}}


def plan(site: Site, configs: Json) -> tuple[Json, Json, Json]:
    """Returns the ports that the run opens on each server, and the trials of the engines that a host has not used yet:
    those before any change, and those after the opening."""
    opened, engines = {}, []
    for host, config in configs.items():
        missing, outside = to_open(site, host, config)
        if missing and site.choices["firewall"] == "open" and host in site.changeable:
            opened[host], missing = missing, {}
        for other, survey in site.surveys.items():
            if (error := survey["sees"][host]["error"]) and other in site.staying and (host not in opened or other in outside):
                site.problems.add(other, f"it cannot reach port {config['port']} of {host} ({error}); " +
                                  (outside.get(other) or remedy(host, missing, f"port {config['port']} and those from 31416 on")))
            elif other in outside and not (site.is_set_up(host) and site.is_set_up(other)):
                (site.problems if host in opened else site.notes).add(other, outside[other])  # otherwise the trial decides
        used = [one["fabric_iface"] for one in site.configs.get(host, {}).get("engines", [])]
        for i, one in enumerate(config["engines"]):
            first, last = one["fabric_iface_port"], one["fabric_iface_port"] + one["targets"]
            if address := address_on(site, host, one["fabric_iface"]):
                engines.append({"server": host, "address": address, "first": first, "last": last,
                                "new": used[i:i + 1] != [one["fabric_iface"]], "remedy": remedy(host, missing, f"ports {first}-{last}")})
    return (opened, trials(site, [one for one in engines if one["server"] not in opened]),
            trials(site, [one for one in engines if one["server"] in opened]))

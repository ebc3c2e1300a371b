"""The input of a plan, and the problems and notes that come up while it is made."""
import ipaddress
from typing import NamedTuple, Optional

from ..module_utils.common import AGENT_YML, CERTS, CONTROL_YML, SERVER_YML, Json, Refusal, address_of, outage
from . import hostlist
from .choices import all_hosts, from_yaml

ADMIN_NR = 3


class Options(NamedTuple):
    """The options of one run. The file of choices keeps none of them."""
    force: bool = False
    allow_pause: bool = False
    skip_absent: bool = False
    limit: Optional[list[str]] = None
    remove: list[str] = []
    destroy: str = ""  # the name of the system
    certificates: str = ""  # "renew" or "replace"
    from_drives: bool = False  # only make the choices again
    without_lost: bool = False  # do that although ranks are missing
    convert: bool = False
    revoke_key: str = ""  # "shared", or the name of an image's key


class Remarks(dict[str, list[str]]):
    """Messages for the administrator. It maps each text to the hosts to which it applies."""

    def add(self, host: str, text: str) -> None:
        self.setdefault(text, []).append(host)

    def lines(self) -> list[str]:
        return [f"{hostlist.fold(dict.fromkeys(hosts))}: {text}".removeprefix(": ") for text, hosts in self.items()]


def is_loopback(address: str) -> bool:
    return bool(address) and ipaddress.ip_address(address).is_loopback


def bracketed(name: str) -> str:
    return f"[{name}]" if ":" in name else name


class Site:
    """The choices, and the surveys in which each host has reported its state, with the groups of hosts that follow from them.

    A host without a survey is absent. Only "listed" and "ranks" have absent servers, and only "ranks" has those that are removed."""

    def __init__(self, choices: Json, surveys: Json, options: Options) -> None:
        self.choices, self.surveys, self.options = choices, surveys, options
        self.problems, self.notes = Remarks(), Remarks()
        self.parsed: dict[str, Json] = {}
        self.staying = {host for host in all_hosts(choices) if host not in options.remove}
        self.changeable = self.staying.intersection(surveys, surveys if options.limit is None else options.limit)
        answers = {host: answer for host, survey in surveys.items()
                   if "error" not in (answer := survey.get("system", {"error": ""})) and not outage(answer)}
        self.system: Json = next(iter(answers.values()), {})
        self.ranks: dict[str, list[Json]] = {host: [] for host in choices["servers"]}
        self.strays: list[Json] = []  # the ranks of no server
        self.assign_ranks()
        self.listed = [host for host in choices["servers"] if host in self.staying and
                       (self.is_member(host) or host in self.changeable or host not in surveys and self.known_as(host))]
        self.servers = [host for host in self.listed if host in surveys]
        self.members = list(filter(self.is_member, self.servers))
        self.new = [host for host in self.servers if host not in self.members]
        self.lost = [host for host in self.members if not surveys[host]["formatted"]]
        self.returning = [host for host in self.members if surveys[host]["restored"] or
                          host in self.lost and any(drive.get("has_mirror") for drive in surveys[host].get("drives", []))]
        self.with_replica = [host for host in self.members if "replicas" in surveys[host]]
        self.needs_recovery = bool(self.returning) and not self.system and self.has_lost_most_replicas()
        self.clients = [host for host in choices["clients"] if host in self.changeable]
        self.configs = {host: config for host in self.members if (config := self.config(host, SERVER_YML))}
        self.admins = [host for host in choices["admins"] or self.default_admins() if host in self.staying]
        present = [host for host in self.admins if host in surveys]
        self.dmg_host = next((host for host in present if host in answers), next(iter(present), ""))
        self.dmg_answers = self.dmg_host in answers

    def assign_ranks(self) -> None:
        """Finds the server of each rank.

        Its storage decides first, because a stopped rank keeps its last address, which its server may have lost."""
        addresses = {host: [host, *self.addresses(host)] for host in self.ranks}
        uuids = {host: self.surveys.get(host, {}).get("uuids", []) for host in self.ranks}
        for one in self.system.get("members", []):
            stored = [host for host in self.ranks if one["uuid"] in uuids[host]]
            hosts = [host for host in stored or self.ranks if address_of(one) in addresses[host]] or stored
            for host in hosts:
                self.ranks[host].append(one)
            self.strays += [one] * (not hosts)

    def has_lost_most_replicas(self) -> bool:
        if not self.with_replica:
            return True
        gone = {address for host in self.returning + self.lost for address in self.addresses(host)}
        lists = [self.surveys[host]["replicas"] for host in self.with_replica]
        return all(some and 2 * sum(address in gone for address in some) >= len(some) for some in lists)

    def is_member(self, host: str) -> bool:
        """Tells whether a server is a member.

        It is enough if its survey, the system or the choices say so, because a host that has lost its system disk looks new."""
        return bool(self.surveys.get(host, {}).get("formatted") or self.ranks[host] or host in self.choices["formatted"])

    def is_set_up(self, host: str) -> bool:
        return host not in self.new and bool(self.surveys[host]["texts"])

    def default_admins(self) -> list[str]:
        """Returns the hosts that get the administrator's key by default.

        An existing system gives it to no further host, unless no server has kept its key."""
        if not any(map(self.is_member, self.choices["servers"])) or self.lost == self.listed:
            return self.servers[:ADMIN_NR]
        return [host for host in self.servers if f"{CERTS}/admin.key" in self.surveys[host]["files"]] or self.choices["servers"][:1]

    def config(self, host: str, path: str) -> Json:
        """Returns a file that daos-deploy has written on a host, if there is one."""
        text = self.surveys[host]["texts"].get(path, "")
        try:
            return self.parsed[text] if text in self.parsed else self.parsed.setdefault(text, from_yaml(text))
        except Refusal as error:
            self.problems.add(host, f"correct {path}: {error}")
            return {}

    def seen(self, server: str) -> list[str]:
        return [address for survey in self.surveys.values() if (address := survey["sees"][server]["address"])]

    def addresses(self, server: str) -> list[str]:
        known = self.surveys[server]["addresses"] if server in self.surveys else self.seen(server)
        return [address for address in known if len(self.choices["servers"]) == 1 or not is_loopback(address)]

    def address(self, server: str) -> str:
        """Returns the address by which the other hosts know a server."""
        own = self.addresses(server)  # the last resort, for a system of one host
        return next((one for one in self.seen(server) + own if one in own and not is_loopback(one)), "127.0.0.1")

    def endpoint(self, server: str) -> str:
        """Returns what configuration files call a server. Debian maps a host's own name to 127.0.1.1, where no server listens."""
        if server not in self.surveys:
            return self.known_as(server) or bracketed(server)
        return bracketed(self.address(server) if is_loopback(self.surveys[server]["sees"][server]["address"]) else server)

    def known_as(self, server: str) -> str:
        """Returns what the files of the present hosts call a server, if they name it."""
        lists = ((CONTROL_YML, "hostlist"), (SERVER_YML, "mgmt_svc_replicas"), (AGENT_YML, "access_points"))
        named = {name for host in self.surveys for path, key in lists for name in self.config(host, path).get(key, [])}
        return next((name for name in map(bracketed, [server, *self.addresses(server)]) if name in named), "")

    def setting(self, server: str, key: str) -> list[str]:
        return self.choices["hardware"].get(server, {}).get(key) or self.choices[key] or []

    def target_bytes(self) -> int:
        """Returns what the pool has on each target, or 0."""
        pool = self.system.get("pool") or {}
        return sum(tier["total"] for tier in pool.get("tier_stats") or []) // max(1, pool.get("total_targets", 0))

    def stop_on_problems(self) -> None:
        if self.problems:
            raise Refusal("\n".join(self.problems.lines()))

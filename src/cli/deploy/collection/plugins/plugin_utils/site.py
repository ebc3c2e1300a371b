"""The input of a plan, and the problems and notes that come up while it is made."""
import ipaddress

from ..module_utils.common import SERVER_YML, Json, Refusal, address_of, outage
from . import hostlist
from .choices import from_yaml


class Remarks(dict[str, list[str]]):
    """The hosts to which each text applies."""

    def add(self, host: str, text: str) -> None:
        self.setdefault(text, []).append(host)

    def lines(self) -> list[str]:
        return [f"{hostlist.fold(dict.fromkeys(hosts))}: {text}".removeprefix(": ") for text, hosts in self.items()]


def is_loopback(address: str) -> bool:
    return bool(address) and ipaddress.ip_address(address).is_loopback


class Site:
    def __init__(self, choices: Json, surveys: Json) -> None:
        self.choices, self.surveys = choices, surveys
        self.problems, self.notes = Remarks(), Remarks()
        self.servers: list[str] = choices["servers"]
        answers = [surveys[host]["system"] for host in choices["admins"] if "system" in surveys[host]]
        self.system: Json = next((answer for answer in answers if "error" not in answer and not outage(answer)), {})
        self.ranks = {host: [one for one in self.system.get("members", []) if address_of(one) in [host, *self.addresses(host)]]
                      for host in self.servers}
        # Any of three records makes a member, because a host that has lost its system disk looks new.
        self.members = [host for host in self.servers if surveys[host]["formatted"] or self.ranks[host] or host in choices["formatted"]]
        self.new = [host for host in self.servers if host not in self.members]
        self.lost = [host for host in self.members if not surveys[host]["formatted"]]
        self.configs: Json = {}
        for host in self.members:
            try:
                if surveys[host]["config"]:
                    self.configs[host] = from_yaml(surveys[host]["config"])
            except Refusal as error:
                self.problems.add(host, f"correct {SERVER_YML}: {error}")

    def addresses(self, server: str) -> list[str]:
        return [address for address in self.surveys[server]["addresses"] if len(self.servers) == 1 or not is_loopback(address)]

    def address(self, server: str) -> str:
        """Returns the address by which the other hosts know a server."""
        seen = [survey["sees"][server]["address"] for survey in self.surveys.values()]
        seen += self.surveys[server]["addresses"]  # for a system of one host
        return next((one for one in seen if one in self.surveys[server]["addresses"] and not is_loopback(one)), "127.0.0.1")

    def endpoint(self, server: str) -> str:
        """Returns what configuration files call a server. Debian maps a host's own name to 127.0.1.1, where no server listens."""
        name = self.address(server) if is_loopback(self.surveys[server]["sees"][server]["address"]) else server
        return f"[{name}]" if ":" in name else name

    def setting(self, server: str, key: str) -> list[str]:
        return self.choices["hardware"].get(server, {}).get(key) or self.choices[key] or []

    def stop_on_problems(self) -> None:
        if self.problems:
            raise Refusal("\n".join(self.problems.lines()))

"""Tries to connect to the servers: to their networks before the plan is made, or to the ports of the planned engines."""
from typing import Optional

from ansible_collections.daos.deploy.plugins.module_utils import network
from ansible_collections.daos.deploy.plugins.module_utils.common import FIRST_PORT, Json, Refusal
from ansible_collections.daos.deploy.plugins.module_utils.host import serve
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule

SSH_PORT = 22  # tells a network that is behind a firewall from one that does not exist here


def try_networks(addresses: list[str]) -> Json:
    errors = network.try_all([(address, port) for address in addresses for port in (FIRST_PORT, SSH_PORT)])
    return {address: errors[address, FIRST_PORT] for address in addresses if errors[address, FIRST_PORT] and errors[address, SSH_PORT]}


def try_engines(engines: list[Json], only_new: bool, each_port: bool) -> None:
    tried = {(one["address"], port): one for one in engines if one["new"] or not only_new
             for port in (range(one["first"], one["last"] + 1) if each_port else (one["first"], one["last"]))}
    closed: Json = {}
    for (address, port), error in network.try_all(list(tried)).items():
        if error:
            one = tried[address, port]
            closed.setdefault(one["server"], f"it cannot reach port {port} of {one['server']} at {address} ({error}); {one['remedy']}")
    if closed:
        raise Refusal("\n".join(closed.values()))


def reach(addresses: Optional[list[str]], engines: Optional[list[Json]], scope: Json) -> Json:
    if engines:
        try_engines(engines, **scope)
    return {"unreached": try_networks(addresses or [])}


if __name__ == "__main__":
    serve(UnloggedModule({"addresses": {"type": "list", "elements": "str"}, "engines": {"type": "list", "elements": "dict"},
                          "scope": {"type": "dict", "default": {}}}, supports_check_mode=True), reach, changes=False)

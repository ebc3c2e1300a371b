"""Makes a lost file of choices and a lost directory of certificates again, from the files that the hosts have."""
import base64
from pathlib import Path

from ..module_utils.common import AGENT_YML, CERTS, CHOICES_YML, SERVER_YML, Json, Refusal
from . import certificates, choices


def are_all_reinstalled(found: dict[str, Json]) -> bool:
    return not any(some.keys() & {CHOICES_YML, SERVER_YML, f"{CERTS}/server.key"} for some in found.values())


def stored_choices(found: dict[str, Json], servers: list[str]) -> Json:
    """Returns the newest copy in the system of the named servers. 6.0.0 stored none, so its choices are read from the configuration."""
    copies = [found[host] for host in dict.fromkeys(servers + list(found)) if CHOICES_YML in found.get(host, {})]
    if copies:
        key = f"{CERTS}/server.key"
        newest = max((some for some in copies if some.get(key) == copies[0].get(key)), key=lambda some: some.get("written", 0))
        stored = choices.check(choices.from_yaml(newest[CHOICES_YML]), Path())
        # A server that has been set up and has lost its files no longer knows that it is formatted.
        return {**stored, "formatted": [host for host, one in stored.get("hardware", {}).items()
                                        if "layout" in one and host in found and SERVER_YML not in found[host]]}
    configs = {host: choices.from_yaml(some[SERVER_YML]) for host, some in found.items() if SERVER_YML in some}
    if not configs:
        raise Refusal("daos-deploy has set up none of these servers; correct --servers")
    config = next(iter(configs.values()))
    agent: Json = next((choices.from_yaml(some[AGENT_YML]) for some in found.values() if AGENT_YML in some), {})
    return choices.check({
        **{key: config[key] for key in ("name", "port", "provider")},
        "server_options": {key: value for key, value in config.items() if key not in choices.SERVER_KEYS},
        "engine_options": {key: value for key, value in config["engines"][0].items()
                           if key not in (*choices.ENGINE_KEYS, "pinned_numa_node")},
        "agent_options": {key: value for key, value in agent.items() if key not in choices.AGENT_KEYS},
        "hardware": {host: {"fault_path": one["fault_path"]} for host, one in configs.items() if "fault_path" in one},
    }, Path())


def replace_certificates(found: dict[str, Json], directory: Path) -> None:
    """Makes new keys, because the servers' are lost. The next run replaces those that other hosts still have."""
    former = {some.get(f"{CERTS}/{certificates.CA}", "") for some in found.values()}
    certificates.generate(directory, {certificates.FORMER: "".join(sorted(former))})


def is_own(certificate: str, host: str) -> bool:
    """Tells whether the subject has the host as its organizational unit, whose type is encoded as 55 04 0b."""
    name, der = host[:64].encode(), base64.b64decode("".join(certificate.split("-----")[2:3]))
    return any(part[1:].startswith(bytes([len(name)]) + name) for part in der.split(b"\x55\x04\x0b")[1:])


def restore_certificates(found: dict[str, Json], directory: Path) -> None:
    """Keeps the keys that the hosts have. The key of the CA is lost, so a new CA joins the old one, and signs what is missing."""
    authority = next((some[f"{CERTS}/{certificates.CA}"] for some in found.values() if f"{CERTS}/server.key" in some), "")
    if not authority:
        raise Refusal(f"none of these servers has its keys in {CERTS}; name one that has them with --servers")
    kept = {certificates.CA: authority}
    for host, some in found.items():
        for role in certificates.ROLES:
            key = f"{role}s/{host}" if is_own(some.get(f"{CERTS}/{role}.crt", ""), host) else role
            pair = {f"{key}.{kind}": some.get(f"{CERTS}/{role}.{kind}") for kind in ("crt", "key")}
            if all(pair.values()) and some.get(f"{CERTS}/{certificates.CA}") == authority:
                kept = {**pair, **kept}
    certificates.generate(directory, kept)

"""The files that each kind of host gets. The key "needs" of a file says what a running service needs when the file changes."""
import hashlib
import os
from pathlib import Path
from typing import Any

from ..module_utils.common import (
    AGENT_YML, CERTS, CHOICES_YML, CONTROL_YML, MARK, SERVER_DROP_IN, SERVER_YML, STATE, UNITS, Json, mount_unit, replace_file)
from . import certificates
from .choices import HOST_LISTS, PATHS, from_yaml, to_yaml
from .hostlist import fold
from .site import Site

LOGS, TELEMETRY_PORT = "/var/log/daos_server", 9191
# A plan shows the values of these keys. Those of the administrator's further keys may be secret.
PUBLIC_KEYS = ("mgmt_svc_replicas", "hostlist", "access_points", "control_iface", "fabric_iface", "telemetry_port", "telemetry_iface",
               "status_page", "encrypt_fabric")
# A running member knows the other servers without that list, and its logs can wait for the next start.
LAZY_KEYS = ("mgmt_svc_replicas", "control_log_file", "log_file")
MOUNT_UNIT = """[Unit]
Description=DAOS container {pool}/{container}
Wants=daos_agent.service
After=daos_agent.service daos_server.service

[Mount]
What=dfuse
Where={mount}
Type=fuse3
Options=pool={pool},container={container},multi_user,hard,_netdev,nofail
TimeoutSec=0

[Install]
WantedBy=remote-fs.target
"""


def text_file(path: str, content: str, needs: str = "") -> Json:
    return {"path": path, "content": MARK + content, "mode": 0o644, "owner": "root", "needs": needs}


def credentials(site: Site, host: str, role: str, user: str) -> list[Json]:
    """Returns a role's key and certificates as files. One with "renewed" will change when the run has issued the certificates."""
    renewed = {"renew": [f"{role}.crt"], "replace": certificates.FILES}.get(site.options.certificates, [])
    directory = site.choices["certificates"]
    key = certificates.key_of(Path(directory), role, host)
    # An agent renews its lease with the key that it began with.
    restart = role == "agent" and host and (certificates.are_replaced(site, host) or not certificates.has_key(site, host, role, key))
    return [{"path": f"{CERTS}/{name}", "source": f"{directory}/{name.replace(role, key)}", "mode": mode, "owner": owner,
             "needs": "restart" if restart else "reload", "renewed": name in renewed}
            for name, mode, owner in (("daosCA.crt", 0o644, "root"), (f"{role}.crt", 0o644, "root"), (f"{role}.key", 0o400, user))]


def digest(file: Json) -> str:
    if "content" in file:
        return hashlib.sha256(file["content"].encode()).hexdigest()
    return hashlib.sha256(Path(file["source"]).read_bytes()).hexdigest() if os.path.exists(file["source"]) else ""


def outdated(site: Site, host: str, files: list[Json]) -> list[Json]:
    """Returns the files that the host lacks or has in another form. A file there that daos-deploy has not written becomes a problem."""
    survey = site.surveys[host]
    for file in files:
        if file["path"] in survey["hand_written"]:
            site.problems.add(host, f"daos-deploy did not write {file['path']}; move it away if no other system needs it")
    return [{**{key: value for key, value in file.items() if key != "renewed"}, "replaces": survey["files"].get(file["path"], [""])[0]}
            for file in files if file.get("renewed") or survey["files"].get(file["path"]) != [digest(file), file["mode"], file["owner"]]]


def flat(value: Any, path: str = "") -> Json:
    """Returns the values of a configuration by their paths, as in engines[0].targets."""
    if isinstance(value, dict):
        return {key: item for name, some in value.items() for key, item in flat(some, f"{path}.{name}".lstrip(".")).items()}
    if isinstance(value, list) and any(isinstance(item, dict) for item in value):
        return {key: item for i, some in enumerate(value) for key, item in flat(some, f"{path}[{i}]").items()}
    return {path: ",".join(map(str, value)) if isinstance(value, list) else value}


def changed_keys(site: Site, host: str, file: Json) -> dict[str, str]:
    """Says for each key what a new form of an existing file does to it."""
    if file["path"] not in (SERVER_YML, AGENT_YML, CONTROL_YML) or file["path"] not in site.surveys[host]["texts"]:
        return {}
    old, new = flat(site.config(host, file["path"])), flat(from_yaml(file["content"]))
    return {key: f"REMOVE {key}" if key not in new else f"set {key} to {new[key]}" if key.rpartition(".")[2] in PUBLIC_KEYS
            else f"{'change' if key in old else 'add'} {key}" for key in {**old, **new} if old.get(key, ()) != new.get(key, ())}


def replicas(site: Site) -> list[str]:
    """Chooses three servers for the management service, in as many racks as it can.

    The first keeps its place in the list, because a new server in that place could form a second system."""
    racks = {site.endpoint(host): site.choices["hardware"].get(host, {}).get("fault_path", "").rpartition("/")[0] or host
             for host in sorted(site.listed, key=lambda host: host in site.new)}
    kept = [name for config in site.configs.values() for name in config["mgmt_svc_replicas"] if name in racks]
    names = list(dict.fromkeys([*kept, *racks]))
    rack_mates_before = {name: [racks[other] for other in names[:i]].count(racks[name]) for i, name in enumerate(names)}
    return sorted(sorted(names, key=rack_mates_before.__getitem__)[:3], key=names.index)


def system_keys(site: Site) -> Json:
    return {"name": site.choices["name"], "port": site.choices["port"]}


def encrypts(config: Json) -> list[bool]:
    """Tells for each engine whether it has a key for its storage."""
    return [not {"encryption_key_file", "encryption_key_command"}.isdisjoint([*config, *engine]) for engine in config["engines"]]


def status_page(site: Site) -> str:
    """Returns who may read the status page. Without a choice, an existing system keeps its setting."""
    present = [config.get("status_page", "off") for config in site.configs.values() if "status_page" not in site.choices["server_options"]]
    return site.choices["status_page"] or next(iter(present), "off" if site.members else "loopback")


def readers(config: Json) -> str:
    """Says who can read the status page and the metrics of a server with this configuration."""
    if "telemetry_port" not in config:
        return ""
    inside, page = "everybody with a login on the server", config.get("status_page", "loopback")
    reach = inside if config.get("telemetry_iface", "lo") == "lo" else "everybody who reaches that port"
    who = {"off": "nobody", "any": reach}.get(page, inside)
    return f"serve the status page on port {config['telemetry_port']} to {who}" + f", and the metrics to {reach}" * (reach != who)


def server_config(site: Site, host: str, provider: str, engines: list[Json], first: list[str]) -> Json:
    options, page = site.choices["server_options"], status_page(site)
    config = {**system_keys(site), "mgmt_svc_replicas": first, "control_iface": site.surveys[host]["addresses"][site.address(host)],
              "provider": provider, "control_metadata": {"path": STATE}, "control_log_file": f"{LOGS}/daos_server.log"}
    scraped = site.choices["metrics"] == "any"
    if page != "off" or scraped:
        config.update(telemetry_port=TELEMETRY_PORT, status_page=page)
    if "telemetry_port" in config or "telemetry_port" in options:
        config["telemetry_iface"] = config["control_iface"] if scraped or options.get("status_page", page) == "any" else "lo"
    config.update(options)
    if fault_path := site.choices["hardware"].get(host, {}).get("fault_path"):
        config["fault_path"] = fault_path
    return {**config, "engines": [{**engine, "log_file": f"{LOGS}/daos_engine{i}.log", **site.choices["engine_options"]}
                                  for i, engine in enumerate(engines)]}


def for_server(site: Site, host: str, config: Json) -> list[Json]:
    present = site.configs.get(host)
    in_force = {one["fault_domain"] for one in site.ranks[host]}  # differs if the file was made again without the path
    if present and present.get("fault_path") != config.get("fault_path") and in_force != {config.get("fault_path")}:
        site.problems.add(host, f"it was formatted with 'fault_path: {present.get('fault_path', '')}'; restore that choice")
    if present and site.surveys[host]["formatted"] and encrypts(present) != encrypts(config):
        site.problems.add(host, f"it was formatted {'with' if any(encrypts(present)) else 'without'} a key for its storage; "
                          "restore that choice, or first convert it as the manual's section 'Encrypt an existing system' says")
    file = {**text_file(SERVER_YML, to_yaml(config)), "mode": 0o400, "owner": "daos_server"}  # options may be secret
    lazy = [name for name in LAZY_KEYS if name not in {**site.choices["server_options"], **site.choices["engine_options"]}]
    if not present or any(key.rpartition(".")[2] not in lazy for key in changed_keys(site, host, file)):
        file["needs"] = "restart"
    return [*credentials(site, host, "server", "daos_server"), text_file(SERVER_DROP_IN, "[Service]\nSupplementaryGroups=disk\n"), file]


def for_choices(choices: Json) -> list[Json]:
    """Returns the copy from which --restore makes the file of choices again. Members know themselves that they are formatted."""
    kept = {key: fold(value) if key in HOST_LISTS else value for key, value in choices.items()
            if value not in (None, [], {}) and key not in (*PATHS, "ssh_user", "formatted", "former_admins")}
    return [{**text_file(CHOICES_YML, to_yaml(kept)), "mode": 0o400}]


def for_admin(site: Site, host: str) -> list[Json]:
    config = {**system_keys(site), "hostlist": [site.endpoint(server) for server in site.listed]}
    return [*credentials(site, host, "admin", "root"), text_file(CONTROL_YML, to_yaml(config))]


def for_agent(site: Site, host: str, first: list[str]) -> list[Json]:
    """Returns the files of an agent. host is "" for a node image."""
    config = {**system_keys(site), "access_points": first, **site.choices["agent_options"]}
    return [*credentials(site, host, "agent", "daos_agent"), text_file(AGENT_YML, to_yaml(config), "restart")]


def for_mount(site: Site) -> list[Json]:
    return [text_file(f"{UNITS}/{mount_unit(site.choices['mount'])}", MOUNT_UNIT.format(**site.choices))]


def make_public_directory(root: Path, directory: Path) -> None:
    """Creates a directory of an image that all may enter. The image gets these modes, so the administrator's umask must not apply."""
    directory.mkdir(parents=True, exist_ok=True)
    for path in directory, *directory.parents:
        if root in path.parents:
            path.chmod(0o755)


def export(files: list[Json], root: Path, key: Path) -> None:
    """Writes a client's files below root, with their units enabled. Only the image knows the number of the agent's user."""
    owners = text_file("/etc/tmpfiles.d/daos-deploy.conf", f"z {CERTS}/agent.key 0400 daos_agent daos_agent\n")
    for file in [*files, owners]:
        path = root / file["path"][1:]
        make_public_directory(root, path.parent)
        source = f"{key}{path.suffix}" if path.stem == "agent" else file.get("source", "")
        replace_file(path, file.get("content") or Path(source).read_text(), file["mode"])
        if path.suffix == ".mount":  # it starts the agent
            link = path.parent / "remote-fs.target.wants" / path.name
            make_public_directory(root, link.parent)
            link.unlink(missing_ok=True)
            link.symlink_to(file["path"])

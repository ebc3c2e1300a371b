"""The files that each kind of host gets. Their key "needs" says what a running service needs after a change."""
import hashlib
import os
from pathlib import Path

from ..module_utils.common import AGENT_YML, CERTS, CONTROL_YML, MARK, SERVER_DROP_IN, SERVER_YML, STATE, Json, mount_unit
from .choices import from_yaml, to_yaml
from .site import Site

CERTIFICATES = ["daosCA.crt", *(f"{role}.{kind}" for role in ("server", "agent", "admin") for kind in ("crt", "key"))]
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


def credentials(site: Site, role: str, user: str) -> list[Json]:
    return [{"path": f"{CERTS}/{name}", "source": f"{site.choices['certificates']}/{name}", "mode": mode, "owner": owner, "needs": "reload"}
            for name, mode, owner in (("daosCA.crt", 0o644, "root"), (f"{role}.crt", 0o644, "root"), (f"{role}.key", 0o400, user))]


def digest(file: Json) -> str:
    if "content" in file:
        return hashlib.sha256(file["content"].encode()).hexdigest()
    return hashlib.sha256(Path(file["source"]).read_bytes()).hexdigest() if os.path.exists(file["source"]) else ""


def outdated(site: Site, host: str, files: list[Json]) -> list[Json]:
    """Returns the files that the host lacks or has in another form. Somebody else's files are problems."""
    survey = site.surveys[host]
    for file in files:
        present = survey["files"].get(file["path"])
        if file["path"] in survey["hand_written"]:
            site.problems.add(host, f"daos-deploy did not write {file['path']}; move it away if no other system needs it")
        elif present and file["path"].endswith(("daosCA.crt", "server.key")) and present[0] != digest(file):
            site.problems.add(host, f"its {CERTS} is not from {site.choices['certificates']}; name the directory of its system with "
                              "--certificates, or move it away if no system needs it")
    return [{**file, "replaces": survey["files"].get(file["path"], [""])[0]}
            for file in files if survey["files"].get(file["path"]) != [digest(file), file["mode"], file["owner"]]]


def needs_certificates(site: Site) -> bool:
    directory = Path(site.choices["certificates"])
    if not directory.exists() or directory.is_dir() and not os.listdir(directory):
        if not os.access(directory.parent, os.W_OK):
            site.problems.add("", f"cannot create {directory}; name another directory with --certificates")
        return True
    missing = [name for name in CERTIFICATES if not os.access(directory / name, os.R_OK)]
    if missing:
        site.problems.add("", f"{directory} has no readable {', '.join(missing)}; restore that, or name another one with --certificates")
    return False


def replicas(site: Site) -> list[str]:
    """Keeps the first server in its place, because a new one there could form a second system."""
    endpoints = [site.endpoint(host) for host in site.members + site.new]
    kept = [name for config in site.configs.values() for name in config["mgmt_svc_replicas"] if name in endpoints]
    return list(dict.fromkeys(kept + endpoints))[:3]


def system_keys(site: Site) -> Json:
    return {"name": site.choices["name"], "port": site.choices["port"]}


def encrypts(config: Json) -> list[bool]:
    """Tells for each engine whether it has a key for its storage."""
    return [not {"encryption_key_file", "encryption_key_command"}.isdisjoint([*config, *engine]) for engine in config["engines"]]


def for_server(site: Site, host: str, provider: str, engines: list[Json], first: list[str]) -> list[Json]:
    config = {**system_keys(site), "mgmt_svc_replicas": first, "control_iface": site.surveys[host]["addresses"][site.address(host)],
              "provider": provider, "control_metadata": {"path": STATE}, **site.choices["server_options"]}
    fault_path = site.choices["hardware"].get(host, {}).get("fault_path")
    if fault_path:
        config["fault_path"] = fault_path
    if host in site.configs and site.configs[host].get("fault_path") != fault_path:
        site.problems.add(host, f"it was formatted with 'fault_path: {site.configs[host].get('fault_path', '')}'; restore that choice")
    content = to_yaml({**config, "engines": [{**engine, **site.choices["engine_options"]} for engine in engines]})
    if site.surveys[host]["formatted"] and encrypts(site.configs[host]) != encrypts(from_yaml(content)):
        site.problems.add(host, f"it was formatted {'with' if any(encrypts(site.configs[host])) else 'without'} a key for its storage; "
                          "restore that choice, or first convert it as the manual's section 'Encrypt an existing system' says")
    # A running member knows the other servers without that list.
    same = from_yaml(content) == {**site.configs.get(host, {}), "mgmt_svc_replicas": first}
    return [*credentials(site, "server", "daos_server"), text_file(SERVER_DROP_IN, "[Service]\nSupplementaryGroups=disk\n"),
            {**text_file(SERVER_YML, content, "" if same else "restart"), "mode": 0o400, "owner": "daos_server"}]  # options may be secret


def for_admin(site: Site) -> list[Json]:
    config = {**system_keys(site), "hostlist": [site.endpoint(host) for host in site.servers]}
    return [*credentials(site, "admin", "root"), text_file(CONTROL_YML, to_yaml(config))]


def for_agent(site: Site, first: list[str]) -> list[Json]:
    config = {**system_keys(site), "access_points": first, **site.choices["agent_options"]}
    return [*credentials(site, "agent", "daos_agent"), text_file(AGENT_YML, to_yaml(config), "restart")]


def for_mount(site: Site) -> list[Json]:
    return [text_file(f"/etc/systemd/system/{mount_unit(site.choices['mount'])}", MOUNT_UNIT.format(**site.choices))]

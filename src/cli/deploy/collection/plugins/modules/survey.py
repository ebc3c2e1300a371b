"""Reports what the plan needs to know about a host, and changes nothing."""
import grp
import hashlib
import json
import os
import re
import socket
import tempfile
import time
from pathlib import Path
from typing import Optional

from ansible_collections.daos.deploy.plugins.module_utils import drives, firewall, keys, network, packaging, system
from ansible_collections.daos.deploy.plugins.module_utils.common import (
    ARCHIVE_PREFIX, CERTS, CONFIGS, CONTROL_YML, MARK, SERVER_YML, STATE, UNITS, Json, Refusal, mount_unit, outage)
from ansible_collections.daos.deploy.plugins.module_utils.host import (
    ask, attempt, failure, mount_is_dead, mount_type, mount_units, read, run, serve, unit_state)
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def digests(paths: list[str]) -> Json:
    return {path: [hashlib.sha256(Path(path).read_bytes()).hexdigest(), os.stat(path).st_mode & 0o777, Path(path).owner()]
            for path in paths if os.path.isfile(path)}


def hand_written(path: str) -> bool:
    """Tells whether a file is neither ours nor a sample with only the package's settings."""
    def settings(text: str) -> list[str]:
        return re.sub("#.*", "", text).split()
    samples = [settings(read(f"{prefix}/share/daos/config/{Path(path).name}")) for prefix in ("/usr", ARCHIVE_PREFIX)]
    return not read(path).startswith(MARK) and settings(read(path)) not in ([], *samples)


def stable_name(name: str) -> str:
    """Returns a name that survives a reboot, if the drive has one."""
    if os.path.dirname(name) != "/dev" or os.path.islink(name):
        return name
    links = [str(link) for link in Path("/dev/disk/by-id").glob("*") if os.path.realpath(link) == name]
    return min((link for link in links if re.fullmatch(r"/dev/disk/by-id/(wwn|nvme|ata|scsi|virtio)-[\w.:+@=-]+", link)), default=name)


def node_of_block(device: str) -> int:
    """Returns the NUMA node of the bus on which a drive or its partition is."""
    numbers = (read(parent / "numa_node") for parent in Path("/sys/class/block", Path(device).name).resolve().parents)
    return max(0, int(next(filter(None, numbers), 0)))


def program(name: str, work: Path) -> tuple[Path, Json]:
    """Returns the path and environment of a program that is unpacked in work, or else installed."""
    root = work / "root"
    libraries = [root / "usr/lib64", root / "lib64", *root.glob("usr/lib/*-linux-gnu"), *root.glob("lib/*-linux-gnu")]
    path = root / "usr/bin" / name
    return path if path.exists() else Path(name), {**os.environ, "LD_LIBRARY_PATH": ":".join(map(str, libraries))}


def check_options(name: str, config: Json, choice: str, work: Path) -> None:
    tool, env = program(name, work)
    (work / "options").write_text(json.dumps({**config, "transport_config": {}}, ensure_ascii=False))
    done = attempt(tool, "start", "--check", "--insecure", "-o", work / "options", env=env)
    if done.returncode != 0:
        raise Refusal(re.sub(rf".*{work}/options\S*", f"correct {choice}:", str(failure(done))))


def hardware(wanted: Json, work: Path, member: bool) -> Json:
    tool, env = program("daos_server", work)
    engine = {"fabric_iface": "lo", "storage": [{"class": "file", "scm_mount": str(work / "scm")}], **wanted["engine_options"]}
    check_options("daos_server", {**wanted["server_options"], "engines": [engine]}, "server_options or engine_options", work)
    provider = ["-p", wanted["provider"]] if wanted["provider"] else []
    found = {"fabric": ask(tool, "network", "scan", *provider, env=env), "drives": []}
    if member:
        return found
    controllers = [one for one in ask(tool, "nvme", "scan", env=env) or [] if one["namespaces"]]
    scanned = {os.path.realpath(f"/dev/{space['blockdev']}"): {**one, **space} for one in controllers for space in one["namespaces"]}
    names = wanted["drives"] or [one["pci_addr"] for one in controllers]
    if names:
        found["drives"] = drives.inspect(tool, names, env=env)
    for drive in found["drives"]:
        if "error" not in drive:
            device = os.path.realpath(drive["path"])
            facts = scanned.get(device, {})
            drive.update(path=stable_name(drive["path"]), device=device, write_bytes=facts.get("preferred_write_size", 0),
                         node=facts.get("socket_id") or node_of_block(device),
                         partitions=[f"/dev/{file.parent.name}" for file in Path("/sys/block", Path(device).name).glob("*/partition")])
            drive["unknown_data"] = not drive["holds"] and not drive["set"] and not drives.looks_empty(device)
            drive.update(drives.identity(Path("/sys/class/block", Path(device).name)))
    return found


def server_state() -> Json:
    directory = STATE if os.path.isdir(STATE) else os.path.dirname(STATE)
    space = os.statvfs(directory)
    memory = int(read("/proc/meminfo").split()[1]) << 10
    limit = read("/sys/fs/cgroup/memory.max").strip()
    return {"firewall": firewall.state(), "ports": network.listening_ports(),
            "formatted": drives.is_formatted(), "restored": drives.is_restored(),
            "sample_formatted": any(Path(STATE).glob("engine*/scm/*")),
            "memory": min(memory, int(limit)) if limit.isdigit() else memory, "free": space.f_bavail * space.f_frsize,
            "file_system": run("stat", "-f", "-c", "%T", directory).strip(), "sets": drives.own_sets(), "uuids": drives.engine_uuids(),
            "wwids": sorted({drives.identity(entry)["wwid"] for entry in Path("/sys/class/block").glob("*")} - {""}),
            "limits": {name: int(read("/proc/sys/" + name.replace(".", "/"))) for name in ("fs.nr_open", "vm.max_map_count")}}


def key_files(wanted: Json) -> list[str]:
    return sorted({str(wanted[key].get("encryption_key_file") or "") for key in ("server_options", "engine_options")} - {""})


def is_only_roots(path: str) -> bool:
    """Tells whether only root can read a file.

    That is so for a master key on a bare host, where the user daos_server does not exist yet."""
    return os.path.isfile(path) and os.stat(path).st_uid == 0 and os.stat(path).st_mode & 0o077 == 0


def configured_drives() -> list[Json]:
    """Inspects the drives in our daos_server.yml. Python has no YAML, but daos-deploy writes each list in brackets."""
    names = re.findall(r"[^\s,']+", " ".join(re.findall(r"(?s)bdev_list: \[(.*?)\]", read(SERVER_YML))))
    return drives.inspect("daos_server", names) if names and read(SERVER_YML).startswith(MARK) else []


def mount_state(directory: str) -> Json:
    """Describes the mount point. It does not list a mounted directory, because a hard mount would wait for its servers."""
    kind = mount_type(directory)
    unfit = not kind and (os.path.realpath(directory) != directory or os.path.exists(directory) and
                          (not os.path.isdir(directory) or bool(os.listdir(directory))))
    return {"type": kind, "unfit": unfit, "fuse": os.path.exists("/dev/fuse"), "dead": kind == "fuse.daos" and mount_is_dead(directory),
            "in_fstab": any(line.split("#")[0].split()[1:2] == [directory] for line in read("/etc/fstab").splitlines())}


def is_group(name: str) -> bool:
    try:
        return bool(grp.getgrnam(name))
    except KeyError:
        return False


def client_state(wanted: Json, work: Path) -> Json:
    check_options("daos_agent", wanted["agent_options"], "agent_options", work)
    tool, env = program("daos_agent", work)
    return {"mount": mount_state(wanted["mount"]), "providers": ask(tool, "net-scan", env=env)["Providers"],
            "unknown_groups": [name for name in wanted["users"] or [] if not is_group(name)]}


def software(wanted: Json, offered: list[str], received: Optional[str]) -> Json:
    """Checks the host with the programs that the run would install. It may first ask for their files."""
    roles, manager = wanted["roles"], packaging.manager(offered)
    version, files = packaging.select(manager, offered, ["daos-client"] + ["daos-server"] * ("servers" in roles))
    if files and not received:
        return {"send": files}
    found = {"version": version, "installed": manager.installed.get("daos-client"), "packages": files}
    with tempfile.TemporaryDirectory(prefix="daos-deploy.", dir="/var/cache") as name:  # /tmp is often mounted noexec
        if files:
            manager.unpack([Path(str(received), file) for file in files], Path(name))
        if "servers" in roles:
            found.update(hardware(wanted, Path(name), drives.is_formatted()))
        if "clients" in roles:
            found.update(client_state(wanted, Path(name)))
    return found


def survey(wanted: Json, offered: list[str], received: Optional[str]) -> Json:
    began = time.time()
    if not os.path.isdir("/run/systemd/system"):
        raise Refusal("systemd does not run there; set it up by hand, as the manual's page 'Setting up servers' says")
    found = {"configured_drives": configured_drives()} if wanted["leaving"] else software(wanted, offered, received)
    if "send" in found:
        return found
    unit = mount_unit(wanted["mount"])
    configs = [*CONFIGS, f"{UNITS}/{unit}", *map(str, mount_units())]
    users = [user for role, user in (("servers", "daos_server"), ("clients", "daos_agent")) if role in wanted["roles"]]
    closed = keys.closed_directories([f"{CERTS}/daosCA.crt"], users)
    closed += keys.closed_directories(key_files(wanted), ["daos_server"] * ("servers" in wanted["roles"]))
    found.update({
        "hostname": socket.gethostname(), "addresses": network.addresses(), "ca": read(f"{CERTS}/daosCA.crt"),
        "sees": network.reach(wanted["servers"], wanted["present"], wanted["port"]), "closed": sorted(set(closed)),
        "files": digests(configs + list(map(str, Path(CERTS).glob("*")))), "hand_written": list(filter(hand_written, configs)),
        "texts": {path: read(path) for path in configs if read(path).startswith(MARK)},
        "units": {name: unit_state(name) for name in ("daos_server", "daos_agent", unit)},
    })
    if CONTROL_YML in found["texts"] and wanted["roles"] != ["clients"]:
        found["system"] = system.state(wanted["pool"], wanted["destroying"])
    if "servers" in wanted["roles"]:
        answer = found.get("system", {"error": ""})
        found.update(server_state(), root_keys=list(filter(is_only_roots, key_files(wanted))))
        if system.has_replica():
            found["replicas"] = system.replicas() if "error" in answer or outage(answer) else []
    return {"found": {**found, "clock": [began, time.time()]}}


if __name__ == "__main__":
    serve(UnloggedModule({"wanted": {"type": "dict"}, "offered": {"type": "list", "elements": "str"}, "received": {}},
                         supports_check_mode=True), survey, changes=False)

"""Reports what the plan needs to know about a host, and changes nothing."""
import hashlib
import json
import os
import re
import socket
import tempfile
import time
from pathlib import Path
from typing import Optional

from ansible_collections.daos.deploy.plugins.module_utils import drives, network, packaging
from ansible_collections.daos.deploy.plugins.module_utils.common import (
    AGENT_YML, CERTS, CONTROL_YML, MARK, SERVER_DROP_IN, SERVER_YML, STATE, Json, Refusal, mount_unit)
from ansible_collections.daos.deploy.plugins.module_utils.host import ask, attempt, failure, mount_is_dead, run, serve, unit_state
from ansible_collections.daos.deploy.plugins.module_utils.module import UnloggedModule


def read(path: object) -> str:
    return Path(str(path)).read_text(errors="replace") if os.path.isfile(str(path)) else ""


def digests(paths: list[str]) -> Json:
    return {path: [hashlib.sha256(Path(path).read_bytes()).hexdigest(), os.stat(path).st_mode & 0o777, Path(path).owner()]
            for path in paths if os.path.isfile(path)}


def hand_written(path: str) -> bool:
    """Tells whether a file is neither ours nor a sample with only the package's settings."""
    def settings(text: str) -> list[str]:
        return re.sub("#.*", "", text).split()
    sample = read(f"/usr/share/daos/config/{Path(path).name}")
    return not read(path).startswith(MARK) and settings(read(path)) not in ([], settings(sample))


def stable_name(name: str) -> str:
    """Returns a name that survives a reboot, if the drive has one."""
    if os.path.dirname(name) != "/dev" or os.path.islink(name):
        return name
    links = [str(link) for link in Path("/dev/disk/by-id").glob("*") if os.path.realpath(link) == name]
    return min((link for link in links if re.fullmatch(r"/dev/disk/by-id/(wwn|nvme|ata|scsi|virtio)-[\w.:+@=-]+", link)), default=name)


def program(name: str, work: Path) -> tuple[Path, Json]:
    """Returns the path and environment of a program that is unpacked in work, or else installed."""
    root = work / "root"
    libraries = [root / "usr/lib64", root / "lib64", *root.glob("usr/lib/*-linux-gnu"), *root.glob("lib/*-linux-gnu")]
    path = root / "usr/bin" / name
    return path if path.exists() else Path("/usr/bin", name), {**os.environ, "LD_LIBRARY_PATH": ":".join(map(str, libraries))}


def check_options(name: str, config: Json, keys: str, work: Path) -> None:
    tool, env = program(name, work)
    (work / "options").write_text(json.dumps({**config, "transport_config": {}}, ensure_ascii=False))
    done = attempt(tool, "start", "--check", "--insecure", "-o", work / "options", env=env)
    if done.returncode != 0:
        raise Refusal(re.sub(rf".*{work}/options\S*", f"correct {keys}:", str(failure(done))))


def hardware(wanted: Json, work: Path, member: bool) -> Json:
    tool, env = program("daos_server", work)
    engine = {"fabric_iface": "lo", "storage": [{"class": "file", "scm_mount": str(work / "scm")}], **wanted["engine_options"]}
    check_options("daos_server", {**wanted["server_options"], "engines": [engine]}, "server_options or engine_options", work)
    provider = ["-p", wanted["provider"]] if wanted["provider"] else []
    found = {"fabric": ask(tool, "network", "scan", *provider, env=env), "drives": []}
    if member or not found["fabric"]["Interfaces"]:
        return found
    found["generated"] = run(tool, "config", "generate", *provider, env=env)
    controllers = [one for one in ask(tool, "nvme", "scan", env=env) or [] if one["namespaces"]]
    node_of = {f"/dev/{space['blockdev']}": one["socket_id"] for one in controllers for space in one["namespaces"]}
    names = wanted["drives"] or [one["pci_addr"] for one in controllers]
    if names:
        found["drives"] = drives.inspect(tool, names, env=env)
    for drive in found["drives"]:
        if "error" not in drive:
            device = os.path.realpath(drive["path"])
            drive.update(path=stable_name(drive["path"]), device=device, node=node_of.get(device),
                         partitions=[f"/dev/{file.parent.name}" for file in Path("/sys/block", Path(device).name).glob("*/partition")])
            drive["unknown_data"] = not drive["holds"] and not drive["set"] and not drives.looks_empty(device)
            drive.update(drives.identity(Path("/sys/class/block", Path(device).name)))
    return found


def server_state() -> Json:
    directory = STATE if os.path.isdir(STATE) else os.path.dirname(STATE)
    space = os.statvfs(directory)
    memory = int(read("/proc/meminfo").split()[1]) << 10
    limit = read("/sys/fs/cgroup/memory.max").strip()
    return {"config": read(SERVER_YML) if read(SERVER_YML).startswith(MARK) else "", "ports": network.listening_ports(),
            "formatted": drives.is_formatted(), "sample_formatted": any(Path(STATE).glob("engine*/scm/*")),
            "memory": min(memory, int(limit)) if limit.isdigit() else memory, "free": space.f_bavail * space.f_frsize,
            "file_system": run("stat", "-f", "-c", "%T", directory).strip(), "sets": drives.own_sets(),
            "wwids": sorted({drives.identity(entry)["wwid"] for entry in Path("/sys/class/block").glob("*")} - {""}),
            "limits": {name: int(read("/proc/sys/" + name.replace(".", "/"))) for name in ("fs.nr_open", "vm.max_map_count")}}


def system_state(label: str) -> Json:
    try:
        # The list comes first, because it waits for the election of a leader.
        pool = next((one for one in ask("dmg", "pool", "list")["pools"] or [] if one["label"] == label), None)
        system = ask("dmg", "system", "query", "-v")
        if pool:
            pool["properties"] = {one["name"]: str(one["value"]) for one in ask("dmg", "pool", "get-prop", label)}
            pool["size"] = (ask("dmg", "system", "get-attr")["attributes"] or {}).get(f"deploy.size.{label.replace(':', '_')}")
        return {**system, "pool": pool}
    except (Refusal, FileNotFoundError) as error:
        return {"error": str(error)}


def mount_state(directory: str) -> Json:
    """Does not list a mounted directory, because a hard mount waits for its servers."""
    types = [row[2] for row in map(str.split, read("/proc/mounts").splitlines()) if row[1] == directory]
    unfit = not types and (os.path.realpath(directory) != directory or os.path.exists(directory) and
                           (not os.path.isdir(directory) or bool(os.listdir(directory))))
    return {"type": types[-1] if types else "", "unfit": unfit, "fuse": os.path.exists("/dev/fuse"),
            "dead": types[-1:] == ["fuse.daos"] and mount_is_dead(directory),
            "in_fstab": any(line.split("#")[0].split()[1:2] == [directory] for line in read("/etc/fstab").splitlines())}


def survey(wanted: Json, offered: list[str], received: Optional[str]) -> Json:
    began = time.time()
    if not os.path.isdir("/run/systemd/system"):
        raise Refusal("systemd does not run there; set it up by hand, as the manual's page 'Setting up servers' says")
    roles, system = wanted["roles"], packaging.manager()
    version, files = packaging.select(system, offered, ["daos-client"] + ["daos-server"] * ("servers" in roles))
    if files and not received:
        return {"send": files}
    unit = mount_unit(wanted["mount"])
    configs = [SERVER_YML, AGENT_YML, CONTROL_YML, SERVER_DROP_IN, f"/etc/systemd/system/{unit}"]
    found: Json = {
        "version": version, "installed": system.installed.get("daos-client"), "packages": files, "hostname": socket.gethostname(),
        "addresses": network.addresses(), "sees": network.reach(wanted["servers"], wanted["port"]),
        "files": digests(configs + list(map(str, Path(CERTS).glob("*")))), "hand_written": list(filter(hand_written, configs)),
        "units": {name: unit_state(name) for name in ("daos_server", "daos_agent", unit)},
    }
    with tempfile.TemporaryDirectory(prefix="daos-deploy.", dir="/var/cache") as name:  # /tmp is often mounted noexec
        if files:
            system.unpack([Path(str(received), file) for file in files], Path(name))
        if "servers" in roles:
            found.update(server_state())
            found.update(hardware(wanted, Path(name), found["formatted"]))
        if "clients" in roles:
            check_options("daos_agent", wanted["agent_options"], "agent_options", Path(name))
            found["mount"] = mount_state(wanted["mount"])
    if "admins" in roles and read(CONTROL_YML).startswith(MARK):
        found["system"] = system_state(wanted["pool"])
    return {"found": {**found, "clock": [began, time.time()]}}


if __name__ == "__main__":
    serve(UnloggedModule({"wanted": {"type": "dict"}, "offered": {"type": "list", "elements": "str"}, "received": {}},
                         supports_check_mode=True), survey, changes=False)

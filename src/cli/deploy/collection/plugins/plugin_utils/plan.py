"""Compares the choices with the surveys of the hosts, and says what the roles must do."""
import os
from pathlib import Path
from typing import Optional

from ..module_utils.common import Json, faults, major, mount_unit, warnings
from . import certificates, checks, engines, files, from_drives, ports, retire
from .engines import size_text
from .hostlist import fold
from .pool import PoolPlanner
from .site import Options, Remarks, Site

TCP_PROVIDERS = ("tcp", "tcp;ofi_rxm", "sockets")


class Planner:
    """Builds the plan. Each step has a line for people in "steps", and its settings for the Ansible roles in "hosts" or "system"."""

    def __init__(self, site: Site) -> None:
        self.site, self.choices, self.steps = site, site.choices, Remarks()
        self.provider, self.engines, self.drives = engines.choose(site)
        self.replicas = files.replicas(site)
        self.configs = {host: files.server_config(site, host, self.provider, some, self.replicas) for host, some in self.engines.items()}
        self.pool = PoolPlanner(site, self.steps, self.engines, self.drives)
        self.hosts: Json = {host: {} for host in site.surveys}
        self.system: Json = {"dmg_host": site.dmg_host}
        self.dropped: list[str] = []  # the keys that the hosts have, and the choices lack

    def packages(self) -> None:
        site = self.site
        for host, survey in site.surveys.items():
            if host in site.changeable and survey["packages"]:
                part = "server_packages" if host in site.servers + site.admins else "client_packages"
                self.hosts[host][part] = {"directory": self.choices["packages"], "files": survey["packages"]}
                old = f" in place of {survey['installed']}" if survey["installed"] not in (None, survey["version"]) else ""
                self.steps.add(host, f"install version {survey['version']}{old}")
                if old and part == "client_packages":
                    self.system["client_upgrade"] = True

    def directories(self) -> None:
        """Plans to let the services enter the directories below /etc/daos. Any other one may be closed on purpose, and is only reported."""
        site = self.site
        for host, survey in site.surveys.items():
            for path in survey["closed"] if host in site.changeable else []:
                if Path(path).is_relative_to("/etc/daos"):
                    self.hosts[host].setdefault("directories", {"paths": []})["paths"].append(path)
                    self.steps.add(host, f"let the services enter {path}")
                elif not any(state["active"] for state in survey["units"].values()):
                    site.problems.add(host, f"the services cannot enter {path}; run there: chmod a+x {path}")

    def certificates(self) -> None:
        site, directory = self.site, Path(self.choices["certificates"])
        how = "make" if certificates.are_missing(directory) else site.options.certificates
        names = {"agents": [host for host in self.choices["clients"] if host in site.staying], "admins": site.admins}
        lacking = [host for kind, hosts in names.items() for host in hosts if not (directory / f"{kind}/{host}.crt").exists()]
        if how:
            self.steps.add("", f"{how} {'all keys and ' * (how == 'replace')}certificates in {directory}")
        elif lacking and certificates.can_issue(directory):
            how = "make"
            self.steps.add("", f"make a key for each of {fold(dict.fromkeys(lacking))} in {directory}")
        elif lacking:
            site.notes.add(fold(dict.fromkeys(lacking)), f"it gets a shared key, because {directory} lacks the key of the CA")
        if how:
            shared = bool(certificates.sharing_hosts(site))
            self.system["certificates"] = {"directory": str(directory), "how": how, "names": {**names, "shared": shared}}
        for host in site.servers:
            if host in site.changeable and certificates.are_replaced(site, host):
                self.hosts[host]["stop"] = True
                self.steps.add(host, "stop daos_server, and start it with the new keys")
        if how == "replace" or (directory / certificates.EVICT).exists():
            self.system["evict"] = str(directory)
            self.steps.add("", "close all handles of all pools, so that running programs fail")
        if how == "replace" and not site.options.allow_pause:
            site.problems.add("", "new keys need a stop of the system, and running programs fail; add --allow-pause to accept that")

    def conversion(self) -> None:
        """Plans the conversion of an old system.

        Release 11 takes over from a running system only if that has enabled the features of release 10. Otherwise it must stop first."""
        site = self.site
        surveys = {host: site.surveys[host] for host in site.members if host not in site.lost}
        if not any(major(survey["version"]) >= 11 for survey in surveys.values()):
            return
        below = site.system.get("below_level_10", {})
        older = [host for host, survey in surveys.items() if survey["installed"] and major(survey["installed"]) < 10]
        if any(one["state"] == "joined" and major(one.get("release")) >= 11 for one in site.system.get("members", [])):
            # These servers were absent during the conversion. They cannot join, so a rolling restart would wait in vain.
            for host in site.changeable.intersection(older):
                self.hosts[host]["stop"] = True
            return
        is_old = below or older or any(survey.get("system", {}).get("awaits_conversion") for survey in site.surveys.values())
        if is_old and not site.options.convert:
            commands = ", ".join(f"'{command}'" for command in below.values())
            rolling = f"; or, to keep it running, deploy release 10.0.0 first and run {commands}" * bool(below)
            site.problems.add("", f"below level 10: {', '.join(below) or 'the system'}; add --convert to stop the system and convert it, "
                              f"which cannot be undone{rolling}")
        if not site.options.convert or not is_old and site.system:
            return
        self.system["convert"] = True
        self.system.pop("client_upgrade", None)  # an older client cannot use the converted system, healthy or not
        for host in site.clients:
            if site.surveys[host]["units"][unit := mount_unit(self.choices["mount"])]["active"]:
                self.hosts[host]["unmount"] = unit
                self.steps.add(host, f"unmount {self.choices['mount']}, which no program may be using")
        for host, survey in surveys.items():
            if survey["installed"] != survey["version"] or survey["units"]["daos_server"]["restart"]:
                self.hosts[host]["stop"] = True
        self.steps.add("", "stop all servers, and convert the system and its pools; this CANNOT BE UNDONE")

    def service(self, host: str, part: str, wanted: list[Json], unit: Optional[str], rolling: bool = False) -> bool:
        """Plans the files and the unit of one part of a host. Returns whether the running unit needs a restart."""
        # --restore needs current copies of the choices, so a limit does not apply to them.
        if host not in self.site.changeable and not (part == "choices" and host in self.site.configs):
            return False
        survey, changed = self.site.surveys[host], files.outdated(self.site, host, wanted)
        doings = ["write " + ", ".join(os.path.basename(file["path"]) for file in changed)] if changed else []
        root_keys = survey["root_keys"] if part == "server" and not survey["units"]["daos_server"]["active"] else []
        doings += [f"give {path} to the user daos_server" for path in root_keys]
        stale = False
        remount = part == "mount" and (certificates.are_replaced(self.site, host) or bool(self.system.keys() & {"recover", "convert"}))
        if unit:
            state = survey["units"][unit]
            stale = state["active"] and (state["restart"] or survey["installed"] != survey["version"] or
                                         any(file["needs"] == "restart" for file in changed))
            if not state["active"] or not state["enabled"]:
                doings.append(f"start {unit}, also at boot")
            elif remount:
                doings.append(f"mount {self.choices['mount']} again")
            elif stale and not rolling:
                doings.append("replace dfuse under its mount" if part == "mount" else f"restart {unit}")
            elif state["reload"]:
                doings.append(f"reload {unit}")
        if doings:
            self.hosts[host][part] = {"unit": unit, "files": changed, "rolling": rolling, "remount": remount, "root_keys": root_keys}
            self.steps.add(host, "; ".join(doings))
        for file in changed:
            for key, text in files.changed_keys(self.site, host, file).items():
                self.steps.add(host, f"in {os.path.basename(file['path'])}, {text}")
                self.dropped += [key] * text.startswith("REMOVE")
        return stale

    def servers(self, stored: Json) -> None:
        site, restart = self.site, False
        for host in site.servers:
            checks.resources(site, host, self.engines[host])
            rolling = site.surveys[host]["formatted"] and "stop" not in self.hosts[host]
            restart |= self.service(host, "server", files.for_server(site, host, self.configs[host]), "daos_server", rolling) and rolling
            self.service(host, "choices", files.for_choices(stored), None)
            if host in site.changeable and files.readers(self.configs[host]) not in ("", files.readers(site.configs.get(host, {}))):
                self.steps.add(host, files.readers(self.configs[host]))
        for host in site.admins:
            self.service(host, "admin", files.for_admin(site, host), None)
        if restart:
            self.restart()
        if self.provider.removeprefix("ofi+") not in TCP_PROVIDERS:
            site.notes.add("", f"the provider {self.provider} cannot encrypt, so data crosses the fabric in plain form; "
                           "only ofi+tcp is encrypted")
        # Once an upgrade has begun, the next run must finish it, and the restart itself waits for health.
        surveys = [site.surveys[host] for host in site.members if host not in site.lost]
        if restart and all(survey["installed"] not in (None, survey["version"]) for survey in surveys):
            for text in self.faults():
                site.problems.add("", f"an upgrade needs a healthy system: {text}")
        if len(site.admins) == 1 < len(site.members):
            site.notes.add("", f"only {site.admins[0]} has the administrator's key, so dmg works nowhere if it fails; add --admins")

    def restart(self) -> None:
        site, hosts = self.site, [host for host in self.site.members if host in self.site.changeable]
        ranks = [one["rank"] for host in hosts for one in site.ranks[host]] if hosts != site.members else []
        self.system["restart"] = {"allow_pause": site.options.allow_pause, "ranks": ranks}
        self.steps.add(fold(hosts), "restart one after the other")
        for host in hosts:
            self.hosts[host]["restarted"] = True
        if hosts != site.members and not ranks:
            site.problems.add("", "the system does not answer, so single servers cannot be restarted; leave out --limit")
        if not site.options.allow_pause and (self.pool.rd_fac == 0 or sum(len(self.engines[host]) for host in site.members) < 3):
            site.problems.add("", "this system lacks the redundancy to restart while I/O goes on; add --allow-pause to accept that")

    def firewalls(self) -> Json:
        opened, trials, later = ports.plan(self.site, self.configs)
        for host, scope in later["hosts"].items():
            self.system["trial"], self.hosts[host]["trial"] = later["engines"], scope
        for host, zones in opened.items():
            self.hosts[host]["firewall"] = {"zones": zones}
            for zone, some in zones.items():
                self.steps.add(host, f"open {', '.join(some)} in zone {zone} of firewalld")
        return trials

    def faults(self) -> list[str]:
        return faults(self.site.system) if self.site.system else [f"It does not answer. Run on {self.system['dmg_host']}: dmg system query"]

    def format(self) -> None:
        site, servers = self.site, []
        for host in site.new:
            erased = [drive for drive in self.drives[host] if drive["holds"]]
            for drive in erased:
                self.steps.add(host, f"ERASE {drive['name']}, which holds {drive['holds']}")
            for drive in self.drives[host]:
                if drive["unknown_data"]:
                    self.steps.add(host, f"ERASE {drive['name']}, which has no signature but is not empty")
            listed = engines.drives_of(self.engines[host])
            self.hosts[host]["drives"] = {"planned": [{"name": drive["name" if drive["name"] in listed else "path"], "size": drive["size"],
                                                       "holds": drive["holds"], "set": drive["set"]} for drive in self.drives[host]]}
            if any(drive["set"] for drive in erased):
                self.hosts[host]["unlabel"] = self.hosts[host]["drives"]
            servers.append({"host": site.endpoint(host), "addresses": [host, *site.addresses(host)], "force": bool(erased)})
        for host in site.new:
            parts = [f"{', '.join(engines.drives_of([one]))} for {one['targets']} target{'s' * (one['targets'] > 1)} "
                     f"on {one['fabric_iface']}" for one in self.engines[host]]
            self.steps.add(host, f"format {' and '.join(parts)} ({size_text(sum(d['size'] for d in self.drives[host]))}, {self.provider})")
        if servers:
            self.system["format"] = {"servers": servers, "joining": self.replicas[0] != servers[0]["host"],
                                     "members": [site.endpoint(host) for host in site.members if host not in site.lost]}

    def reinstalled(self) -> None:
        """Plans the return of members that have lost their system disk.

        daos_server itself brings an engine back from its drives. The replicas of the management service are not on the drives."""
        site = self.site
        hopeless = [host for host in site.lost if host not in site.returning]
        for host in hopeless:
            site.notes.add(host, "this member has lost its storage, and daos-deploy does not format it again; "
                           f"restore that, or run on {self.system['dmg_host']}: dmg -l {site.endpoint(host)} storage format --replace")
        for host in site.returning:
            if host in site.lost and host in site.changeable:
                self.steps.add(host, "bring it back from its drives, without a format")
            if any((drive.get("engine") or {}).get("encrypted") for drive in site.surveys[host].get("drives", [])) and \
                    not all(files.encrypts(self.configs[host])):
                site.problems.add(host, "its storage is encrypted; put its master key back, and name that under 'server_options'")
        if site.needs_recovery and site.changeable.issuperset(site.listed):
            source = next(iter(site.with_replica or site.returning))
            self.system["recover"] = source
            self.hosts[source]["recover"] = True
            self.steps.add("", "recover the management service from the drives, which closes all handles")
        elif site.returning and not site.system:
            site.notes.add("", f"if the system stays down, run on {site.returning[0]}: daos_server ms status")
        self.system["health"] = {"wait": not hopeless and site.servers == site.listed}

    def clients(self) -> None:
        site, clients, unit = self.site, self.site.clients, mount_unit(self.choices["mount"])
        mount = files.for_mount(site)
        for host in clients:
            self.service(host, "agent", files.for_agent(site, host, self.replicas), "daos_agent")
        if clients and not (self.pool.pool and any(site.surveys[host]["units"][unit]["active"] for host in clients)):
            # The default class would span all servers here, and leave none to rebuild on.
            file_class = {(1, 3): "RP_2GX", (2, 4): "RP_3GX"}.get((self.pool.rd_fac, self.pool.domain_nr), "")
            self.hosts[clients[0]]["container"] = {"pool": self.choices["pool"], "label": self.choices["container"],
                                                   "file_class": file_class}
            self.steps.add("", f"create container {self.choices['container']} for all users{', unless it exists' * bool(site.members)}")
            if self.pool.rd_fac > 0 and self.choices["rd_fac"] is None:
                site.notes.add("", f"container {self.choices['container']} accepts classes with less redundancy, and is unprotected "
                               f"while it holds such a file; to refuse them, run: daos container set-prop {self.choices['pool']} "
                               f"{self.choices['container']} rd_fac:{self.pool.rd_fac}")
        for host in clients:
            checks.mount_point(site, host, bool(files.outdated(site, host, mount)))
            self.service(host, "mount", mount, unit)
        self.system["mount_point"] = self.choices["mount"]

    def health(self) -> None:
        """Plans the last check of health. A run that leaves the servers alone does not wait for faults to end that were there before it."""
        site = self.site
        found = faults(site.system) if site.system else []
        if found and not self.system.keys() & {"format", "restart", "recover", "convert", "pool", "retired"} and \
                not any("server" in parts for parts in self.hosts.values()):
            self.system["health"]["wait"] = False
        for text in warnings(site.system) if site.system else []:
            site.notes.add("", text)
        for text in found if self.steps and not site.options.remove else []:
            site.notes.add("", f"the run will fail unless the system becomes healthy: {text}")

    def final_choices(self) -> Json:
        site, hardware = self.site, dict(self.choices["hardware"])
        for host, some in self.engines.items():
            hardware[host] = {**hardware.get(host, {}), **engines.record(some)}
        targets = {one["targets"] for some in self.engines.values() for one in some}
        common = None if len(targets) > 1 else targets.pop() if site.servers == site.listed else self.choices["targets"]
        return {**self.choices, "admins": self.choices["admins"] or site.admins, "provider": self.provider,
                "targets": common, "status_page": files.status_page(site),
                "hardware": {host: hardware[host] for host in self.choices["servers"] if host in hardware},
                "formatted": list(dict.fromkeys(self.choices["formatted"] + site.members))}


def make_plan(choices: Json, surveys: Json, options: Options = Options()) -> Json:
    """Returns the plan, or raises a Refusal with one line for each problem."""
    site = Site(choices, surveys, options)
    if options.from_drives:
        return from_drives.plan(site)
    if not options.destroy:
        from_drives.advise(site)
    certificates.check(site)
    if options.destroy:
        checks.membership(site)
        return retire.destroy(site)
    checks.presence(site)
    checks.clocks(site)
    checks.names(site)
    checks.membership(site)
    planner = Planner(site)
    final = planner.final_choices()
    after = retire.without({**final, "formatted": final["formatted"] + site.new}, options.remove)
    checks.shared_drives(site, planner.drives)
    planner.directories()
    planner.packages()
    planner.conversion()
    planner.certificates()
    trials = planner.firewalls()
    planner.servers(after)
    final["former_admins"] = after["former_admins"] = retire.former_admins(site, planner.steps, planner.hosts, planner.system)
    planner.format()
    planner.reinstalled()
    if settings := planner.pool.plan():
        planner.system["pool"] = settings
    retire.remove(site, planner.steps, planner.hosts, planner.system)
    retire.revoke(site, planner.steps, planner.system)
    planner.clients()
    site.stop_on_problems()
    planner.health()
    return {"steps": planner.steps.lines(), "notes": site.notes.lines(), "faults": planner.faults(), "choices": final,
            "choices_after": after, "hosts": planner.hosts, "system": planner.system, "trials": trials, "new": site.new,
            "dropped": planner.dropped,
            "image": files.for_agent(site, "", planner.replicas) + files.for_mount(site) if planner.pool.pool else []}

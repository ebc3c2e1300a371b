"""Compares the choices with the surveys of the hosts, and says what the roles must do."""
import os
from typing import Optional

from ..module_utils.common import Json, faults, mount_unit
from . import checks, engines, files
from .hostlist import fold
from .site import Remarks, Site


def size_text(size: int) -> str:
    return f"{size / 1e12:.1f} TB" if size >= 1e12 else f"{size / 1e9:.1f} GB"


def size_bytes(size: str) -> float:
    number = size.rstrip("MGTPiB")
    return float(number) * (1024 if "i" in size else 1000) ** (2 + "MGTP".index(size[len(number)]))


class Planner:
    """Each step has a line in "steps", and an entry for the roles in "hosts" or "system"."""

    def __init__(self, site: Site, force: bool) -> None:
        self.site, self.choices = site, site.choices
        self.provider = engines.choose_provider(site)
        self.engines, self.drives = engines.choose(site, self.provider, force)
        self.replicas = files.replicas(site)
        self.steps = Remarks()
        self.hosts: Json = {host: {} for host in site.surveys}
        self.system: Json = {"dmg_host": self.choices["admins"][0]}
        self.pool: Json = site.system.get("pool") or {}
        self.domain_nr = len({self.choices["hardware"].get(host, {}).get("fault_path", host) for host in site.servers})
        self.rd_fac = self.choices["rd_fac"]
        if self.rd_fac is None:
            self.rd_fac = int(self.pool["properties"]["rd_fac"]) if self.pool else (self.domain_nr >= 2) + (self.domain_nr >= 5)

    def packages(self) -> None:
        for host, survey in self.site.surveys.items():
            if survey["packages"]:
                part = "server_packages" if host in self.site.servers + self.choices["admins"] else "client_packages"
                self.hosts[host][part] = {"directory": self.choices["packages"], "files": survey["packages"]}
                old = f" in place of {survey['installed']}" if survey["installed"] not in (None, survey["version"]) else ""
                self.steps.add(host, f"install version {survey['version']}{old}")
                if old and part == "client_packages":
                    self.system["client_upgrade"] = True

    def certificates(self) -> None:
        if files.needs_certificates(self.site):
            self.hosts[self.site.servers[0]]["certificates"] = self.choices["certificates"]
            self.steps.add("", f"make certificates in {self.choices['certificates']}")

    def service(self, host: str, part: str, wanted: list[Json], unit: Optional[str], rolling: bool = False) -> bool:
        """Plans the files and the unit of one part of a host. Returns whether the running unit needs a restart."""
        survey, changed = self.site.surveys[host], files.outdated(self.site, host, wanted)
        doings = ["write " + ", ".join(os.path.basename(file["path"]) for file in changed)] if changed else []
        stale = False
        if unit:
            state = survey["units"][unit]
            stale = state["active"] and (state["restart"] or survey["installed"] != survey["version"] or
                                         any(file["needs"] == "restart" for file in changed))
            if not state["active"] or not state["enabled"]:
                doings.append(f"start {unit}, also at boot")
            elif stale and not rolling:
                doings.append("replace dfuse under its mount" if part == "mount" else f"restart {unit}")
            elif state["reload"]:
                doings.append(f"reload {unit}")
        if doings:
            self.hosts[host][part] = {"unit": unit, "files": changed, "rolling": rolling}
            self.steps.add(host, "; ".join(doings))
        return stale

    def servers(self, allow_pause: bool) -> None:
        site, restart = self.site, False
        for host in site.servers:
            checks.resources(site, host, self.engines[host])
            wanted = files.for_server(site, host, self.provider, self.engines[host], self.replicas)
            rolling = site.surveys[host]["formatted"]
            restart |= self.service(host, "server", wanted, "daos_server", rolling) and rolling
        for host in self.choices["admins"]:
            self.service(host, "admin", files.for_admin(site), None)
        if restart:
            self.system["restart"] = {"allow_pause": allow_pause}
            self.steps.add(fold(site.members), "restart one after the other")
            if not allow_pause and (self.rd_fac == 0 or sum(len(self.engines[host]) for host in site.members) < 3):
                site.problems.add("", "this system lacks the redundancy to restart while I/O goes on; add --allow-pause to accept that")
        # Once an upgrade has begun, the next run must finish it, and the restart itself waits for health.
        surveys = [site.surveys[host] for host in site.members if host not in site.lost]
        if surveys and all(survey["installed"] not in (None, survey["version"]) for survey in surveys):
            for text in self.faults():
                site.problems.add("", f"an upgrade needs a healthy system: {text}")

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
            if site.members and not site.system and any(drive.get("holds") == "data of pools" for drive in site.surveys[host]["drives"]):
                site.problems.add(host, "it holds data of pools and may be a member, but the system does not answer; start that first, "
                                  "or add a member to 'formatted'")
            listed = engines.drives_of(self.engines[host])
            self.hosts[host]["drives"] = {"planned": [{"name": drive["name" if drive["name"] in listed else "path"], "size": drive["size"],
                                                       "holds": drive["holds"], "set": drive["set"]} for drive in self.drives[host]]}
            servers.append({"host": site.endpoint(host), "addresses": [host, *site.addresses(host)], "force": bool(erased)})
        for host in site.new:
            parts = [f"{', '.join(engines.drives_of([one]))} for {one['targets']} target{'s' * (one['targets'] > 1)} "
                     f"on {one['fabric_iface']}" for one in self.engines[host]]
            self.steps.add(host, f"format {' and '.join(parts)} ({size_text(sum(d['size'] for d in self.drives[host]))}, {self.provider})")
        if servers:
            self.system["format"] = {"servers": servers, "joining": self.replicas[0] != servers[0]["host"],
                                     "members": [site.endpoint(host) for host in site.members if host not in site.lost]}
        for host in site.lost:
            site.notes.add(host, "this member has lost its storage, and daos-deploy does not format it again; "
                           f"restore that, or run on {self.system['dmg_host']}: dmg -l {site.endpoint(host)} storage format --replace")
        self.system["health"] = {"wait": not site.lost}

    def make_pool(self) -> None:
        site, label, size, keep = self.site, self.choices["pool"], self.choices["pool_size"], self.choices["keep_destroyed"]
        step_nr = len(self.steps)
        if self.pool and "enabled_ranks" not in self.pool:
            site.problems.add("", f"pool {label} does not answer; run on {self.system['dmg_host']}: dmg pool query {label}")
        elif self.pool:
            if int(self.pool["properties"]["rd_fac"]) != self.rd_fac:
                site.problems.add("", f"pool {label} has 'rd_fac: {self.pool['properties']['rd_fac']}' for good; restore that choice")
            if self.pool["size"] not in (None, size):
                site.problems.add("", f"pool {label} was created with 'pool_size: {self.pool['size']}'; restore that choice, "
                                  "and use 'dmg pool resize'")
            if self.pool["properties"]["keep_destroyed"] != keep:
                self.steps.add("", f"set keep_destroyed of pool {label} to {keep}")
            share = sum(tier["total"] for tier in self.pool.get("tier_stats") or []) // max(1, self.pool["total_targets"])
            for host in site.new:
                needed = share * sum(one["targets"] for one in self.engines[host])
                if len(self.drives[host]) * min((drive["size"] for drive in self.drives[host]), default=0) < needed:
                    site.problems.add(host, f"pool {label} needs {size_text(needed)} there, spread evenly over the drives; "
                                      "give it more or larger drives")
            inside = self.pool["enabled_ranks"] + self.pool["disabled_ranks"]
            for host, ranks in site.ranks.items():
                if not ranks or any(one["state"] == "joined" and one["rank"] not in inside for one in ranks):
                    self.steps.add(host, f"add to pool {label}, which then moves data in the background")
        elif self.rd_fac >= self.domain_nr:
            site.problems.add("", f"rd_fac {self.rd_fac} needs {self.rd_fac + 1} fault domains; add servers, or lower --rd-fac")
        else:
            room = sum(drive["size"] for some in self.drives.values() for drive in some)
            if not site.members and not size.endswith("%") and size_bytes(size) > room:
                site.problems.add("", f"the drives have only {size_text(room)} for a pool of {size}; lower --pool-size")
            unless = ", unless it exists" if site.members and not site.system else ""
            self.steps.add("", f"create pool {label} with size {size}, rd_fac {self.rd_fac} and keep_destroyed {keep}{unless}")
            if self.rd_fac == 0:
                site.notes.add("", f"pool {label} has no redundancy, so one failed drive loses data")
        if len(self.steps) > step_nr:
            self.system["pool"] = {"label": label, "size": size, "rd_fac": self.rd_fac, "keep_destroyed": keep,
                                   "engine_nr": sum(map(len, self.engines.values()))}

    def clients(self) -> None:
        site, clients, unit = self.site, self.choices["clients"], mount_unit(self.choices["mount"])
        agent, mount = files.for_agent(site, self.replicas), files.for_mount(site)
        for host in clients:
            self.service(host, "agent", agent, "daos_agent")
        if clients and not (self.pool and any(site.surveys[host]["units"][unit]["active"] for host in clients)):
            # The default class would span all servers here, and leave none to rebuild on.
            file_class = {(1, 3): "RP_2GX", (2, 4): "RP_3GX"}.get((self.rd_fac, self.domain_nr), "")
            self.hosts[clients[0]]["container"] = {"pool": self.choices["pool"], "label": self.choices["container"],
                                                   "file_class": file_class}
            self.steps.add("", f"create container {self.choices['container']} for all users{', unless it exists' * bool(site.members)}")
        for host in clients:
            checks.mount_point(site, host, bool(files.outdated(site, host, mount)))
            self.service(host, "mount", mount, unit)
        self.system["mount_point"] = self.choices["mount"]

    def final_choices(self) -> Json:
        hardware = {host: {**self.choices["hardware"].get(host, {}), "interfaces": [one["fabric_iface"] for one in some],
                           "drives": engines.drives_of(some)} for host, some in self.engines.items()}
        return {**self.choices, "provider": self.provider, "rd_fac": self.rd_fac, "hardware": hardware,
                "targets": self.engines[self.site.servers[0]][0]["targets"],
                "formatted": list(dict.fromkeys(self.choices["formatted"] + self.site.members))}


def make_plan(choices: Json, surveys: Json, force: bool = False, allow_pause: bool = False) -> Json:
    """Returns the plan, or raises a Refusal with one line for each problem."""
    site = Site(choices, surveys)
    checks.clocks(site)
    checks.names(site)
    checks.membership(site)
    planner = Planner(site, force)
    checks.shared_drives(site, planner.drives)
    planner.packages()
    planner.certificates()
    planner.servers(allow_pause)
    planner.format()
    planner.make_pool()
    planner.clients()
    site.stop_on_problems()
    if planner.steps and site.system:
        for text in planner.faults():
            site.notes.add("", f"the run will fail unless the system becomes healthy: {text}")
    return {"steps": planner.steps.lines(), "notes": site.notes.lines(), "faults": planner.faults(), "choices": planner.final_choices(),
            "hosts": planner.hosts, "system": planner.system}

"""Plans the pool: its creation, its extension, and who may use it."""
from ..module_utils.common import Json, principal
from . import helper
from .engines import size_text
from .site import Remarks, Site


def size_bytes(size: str) -> float:
    number = size.rstrip("MGTPiB")
    return float(number) * (1024 if "i" in size else 1000) ** (2 + "MGTP".index(size[len(number)]))


def default_rd_fac(domain_nr: int) -> int:
    """Returns the rd_fac that the management service will choose for so many fault domains."""
    return int(helper.call("redundancy", {"domains": domain_nr})["rd_fac"])


def usable_share(rd_fac: int, domain_nr: int) -> float:
    """Returns the fraction of the raw space that holds data, for files of the default class."""
    data_nr = int(helper.call("redundancy", {"domains": domain_nr, "rd_fac": rd_fac})["data_members"])
    return data_nr / (data_nr + rd_fac)


class PoolPlanner:
    def __init__(self, site: Site, steps: Remarks, engines: Json, drives: Json) -> None:
        self.site, self.steps, self.engines, self.drives = site, steps, engines, drives
        self.choices, self.label = site.choices, site.choices["pool"]
        self.pool: Json = site.system.get("pool") or {}
        self.domain_nr = len({self.choices["hardware"].get(host, {}).get("fault_path", host) for host in site.listed})
        self.rd_fac = self.choices["rd_fac"]
        if self.rd_fac is None:
            self.rd_fac = int(self.pool["properties"]["rd_fac"]) if self.pool else default_rd_fac(self.domain_nr)

    def extend(self) -> None:
        site, pool, label, keep = self.site, self.pool, self.label, self.choices["keep_destroyed"]
        if int(pool["properties"]["rd_fac"]) != self.rd_fac:
            site.problems.add("", f"pool {label} has 'rd_fac: {pool['properties']['rd_fac']}' for good; restore that choice")
        if pool["size"] not in (None, self.choices["pool_size"]):
            site.problems.add("", f"pool {label} was created with 'pool_size: {pool['size']}'; restore that choice, "
                              "and use 'dmg pool resize'")
        if pool["properties"]["keep_destroyed"] != keep:
            self.steps.add("", f"set keep_destroyed of pool {label} to {keep}")
        if site.options.remove and self.rd_fac >= self.domain_nr:
            site.problems.add("", f"pool {label} needs {self.rd_fac + 1} fault domains, and {self.domain_nr} would be left; "
                              "add a server first")
        for host in site.new:
            sizes = {name: drive["size"] for drive in self.drives[host] for name in (drive["name"], drive["path"])}
            rooms = [(one["targets"], [sizes[name] for name in one["storage"][-1]["bdev_list"]]) for one in self.engines[host]]
            if any(len(some) * min(some, default=0) < nr * site.target_bytes() for nr, some in rooms):
                site.problems.add(host, f"pool {label} needs {size_text(site.target_bytes() * sum(nr for nr, _ in rooms))} there, "
                                  "spread evenly over the drives; give it more or larger drives")
        inside = pool["enabled_ranks"] + pool["disabled_ranks"]
        for host in site.servers:
            if host in site.new or any(one["state"] == "joined" and one["rank"] not in inside for one in site.ranks[host]):
                self.steps.add(host, f"add to pool {label}, which then moves data in the background")
            elif not site.ranks[host]:
                site.notes.add(host, f"it is formatted, but has no rank; if it was retired, run: daos-deploy --remove {host}")

    def create(self) -> None:
        site, label, size = self.site, self.label, self.choices["pool_size"]
        room = sum(drive["size"] for some in self.drives.values() for drive in some)
        if self.rd_fac >= self.domain_nr:
            site.problems.add("", f"rd_fac {self.rd_fac} needs {self.rd_fac + 1} fault domains; add servers, or lower --rd-fac")
        elif not site.members and not size.endswith("%") and size_bytes(size) > room:
            site.problems.add("", f"the drives have only {size_text(room)} for a pool of {size}; lower --pool-size")
        unless = ", unless it exists" if site.members and not site.system else ""
        self.steps.add("", f"create pool {label} with size {size}, rd_fac {self.rd_fac} and keep_destroyed "
                       f"{self.choices['keep_destroyed']}{unless}")
        if self.rd_fac == 0:
            site.notes.add("", f"pool {label} has no redundancy, so one failed drive loses data")
        elif self.choices["rd_fac"] is None:
            share = usable_share(self.rd_fac, self.domain_nr)
            raw = room * float(size[:-1]) / 100 if size.endswith("%") else size_bytes(size)
            amount = f" (about {size_text(int(raw * share))})" if raw else ""
            site.notes.add("", f"rd_fac {self.rd_fac} is the default for {self.domain_nr} fault domains, and leaves at most {share:.0%} "
                           f"of pool {label} usable for files{amount}; to decline it, add --rd-fac 0")

    def access(self) -> None:
        """Plans which groups gain or lose access to the pool. It leaves the entries of the ACL alone that somebody else has made."""
        users = self.choices["users"] or []
        for group in users:
            if not any(entry.startswith(f"A:G:{principal(group)}:") for entry in self.pool.get("acl", [])):
                self.steps.add("", f"let group {group} create containers of its own in pool {self.label}")
            for host in self.site.clients:
                if group in self.site.surveys[host]["unknown_groups"]:
                    self.site.problems.add(host, f"it knows no group {group}; add that, or correct 'users'")
        for group in self.pool.get("users", []):
            if group not in users:
                self.steps.add("", f"take the access to pool {self.label} from group {group}")

    def plan(self) -> Json:
        """Returns the settings of the step "pool", if it has work."""
        site, step_nr = self.site, len(self.steps)
        if site.needs_recovery:  # choices that were made again may be wrong, and no plan could show that
            site.notes.add("", f"pool {self.label} stays as it is; the next run compares it with the choices")
            return {"label": "", "size": "", "rd_fac": 0, "is_default": False, "users": [], "keep_destroyed": "", "leaving": [],
                    "engine_nr": sum(map(len, self.engines.values()))}
        if self.pool and "enabled_ranks" not in self.pool:
            site.problems.add("", f"pool {self.label} does not answer; run on {site.dmg_host}: dmg pool query {self.label}")
        elif self.pool:
            self.extend()
        else:
            self.create()
        self.access()
        keep = self.choices["keep_destroyed"]
        if keep[-1] in "ms":  # 6m may be meant as half a year
            site.notes.add("", f"keep_destroyed {keep} means only {keep[:-1]} {'minutes' if keep[-1] == 'm' else 'seconds'}; "
                           "for a longer time, write the unit h, d, w or mo (months)")
        others = sum(len(ranks) for host, ranks in site.ranks.items() if host not in site.servers)
        engine_nr = sum(len(self.engines[host]) for host in site.servers if host in site.new or site.ranks[host] or not self.pool)
        leaving = [one["rank"] for host in site.options.remove for one in site.ranks.get(host, [])]
        if len(self.steps) == step_nr:
            return {}
        return {"label": self.label, "size": self.choices["pool_size"], "rd_fac": self.rd_fac, "users": self.choices["users"] or [],
                "is_default": self.choices["rd_fac"] is None,
                "keep_destroyed": self.choices["keep_destroyed"], "engine_nr": engine_nr + others, "leaving": leaving}

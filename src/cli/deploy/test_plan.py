#!/usr/bin/python3 -B
"""Plans for surveys of imagined hosts."""
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from collection.plugins.module_utils import drives, packaging
from collection.plugins.module_utils.common import MARK, SERVER_YML, Refusal, confirm_file
from collection.plugins.plugin_utils import choices, files
from collection.plugins.plugin_utils.plan import make_plan

ADDRESSES = {**{f"s{i}": f"10.0.0.{i}" for i in range(1, 7)}, "c1": "10.0.1.1"}
STOPPED = {"kind": "rank_stopped", "severity": "warning", "text": "Rank 1 is stopped.", "command": "dmg system start"}


def drive(i, **more):
    return {"name": f"0000:0{i}:00.0", "path": f"/dev/nvme{i}n1", "device": f"/dev/nvme{i}n1", "size": 10**12, "holds": "", "in_use": False,
            "node": 0, "partitions": [], "set": "", "wwid": "", "partition": "", "unknown_data": False, **more}


def bare(host):
    return {"version": "6", "installed": None, "packages": ["p.deb"], "hostname": host, "clock": [-1, 1], "files": {}, "hand_written": [],
            "addresses": {"127.0.0.1": "lo", ADDRESSES[host]: "eth0"},
            "sees": {name: {"address": address, "error": ""} for name, address in ADDRESSES.items()},
            "units": {unit: dict.fromkeys(("active", "enabled", "restart", "reload"), False)
                      for unit in ("daos_server", "daos_agent", "scratch.mount")},
            "config": "", "ports": [22], "formatted": False, "sample_formatted": False, "memory": 64 << 30, "free": 9 << 30,
            "file_system": "xfs", "limits": {"fs.nr_open": 1 << 20, "vm.max_map_count": 65530}, "drives": [drive(1), drive(2)],
            "fabric": {"Interfaces": [{"Provider": "ofi+tcp", "Device": f"eth{i}", "NumaNode": i} for i in (0, 1)],
                       "Providers": ["ofi+tcp"], "NumaCount": 2, "CoresPerNuma": 8},
            "sets": [], "wwids": [], "generated": "provider: ofi+tcp\nengines: [{fabric_iface: eth0}]",
            "mount": {"type": "", "unfit": False, "fuse": True, "in_fstab": False, "dead": False}}


class Plans(unittest.TestCase):
    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.given = {"servers": "s[1-3]", "clients": "c1"}
        self.hosts = {host: bare(host) for host in ADDRESSES}

    def plan(self, force=False, allow_pause=False, **more):
        chosen = choices.complete(choices.check({**self.given, **more}, self.base), self.base)
        surveys = {host: {**self.hosts[host], "sees": {name: self.hosts[host]["sees"][name] for name in chosen["servers"]}}
                   for host in choices.all_hosts(chosen)}
        return make_plan(chosen, surveys, force, allow_pause)

    def refused(self, pattern, **more):
        self.assertRaisesRegex(Refusal, pattern, self.plan, **more)

    def deploy(self, **more):
        """Changes the surveys as the roles would change the hosts."""
        plan = self.plan(**more)
        (self.base / "daos-certs").mkdir()
        for name in files.CERTIFICATES:
            (self.base / "daos-certs" / name).write_text(name)
        for host, parts in plan["hosts"].items():
            survey = self.hosts[host]
            survey.update(installed="6", packages=[], formatted=True)
            for state in survey["units"].values():
                state.update(active=True, enabled=True)
            for file in (file for name in parts.keys() & {"server", "admin", "agent", "mount"} for file in parts[name]["files"]):
                survey["files"][file["path"]] = [files.digest(file), file["mode"], file["owner"]]
                if file["path"] == SERVER_YML:
                    survey["config"] = file["content"]
        self.given = plan["choices"]
        members = [{"rank": i, "addr": ADDRESSES[host] + ":10001", "state": "joined", "fault_domain": host}
                   for i, host in enumerate(self.given["servers"])]
        self.hosts["s1"]["system"] = {"members": members, "findings": [], "pool": {
            "properties": {"rd_fac": str(self.given["rd_fac"]), "keep_destroyed": "7d"}, "size": "90%",
            "total_targets": 6 * len(members), "tier_stats": [{"total": 18 * 10**11 * len(members)}],
            "enabled_ranks": list(range(len(members))), "disabled_ranks": []}}

    def config(self, plan, host):
        return choices.from_yaml(plan["hosts"][host]["server"]["files"][-1]["content"])

    def test_redundancy_follows_the_fault_domains(self):
        self.assertEqual([self.plan(servers=f"s[1-{n}]")["system"]["pool"]["rd_fac"] for n in range(1, 7)], [0, 1, 1, 1, 2, 2])
        self.assertEqual(self.plan(servers="s[1-6]", hardware={"s[1-3]": {"fault_path": "/a"}})["system"]["pool"]["rd_fac"], 1)
        self.refused("needs 4 fault domains", rd_fac=3)

    def test_each_host_gets_its_own_keys(self):
        keys = {host: [role for role in ("server", "agent", "admin", "daosCA") if f"{role}.key" in str(parts)]
                for host, parts in self.plan(admins="s6")["hosts"].items()}
        self.assertEqual(keys, {"s1": ["server"], "s2": ["server"], "s3": ["server"], "c1": ["agent"], "s6": ["admin"]})

    def test_failed_checks(self):
        for change, text in [({"clock": [8, 9]}, "7 s ahead"), ({"clock": [-9, -8]}, "7 s behind"), ({"ports": [31418]}, "31418 is in use"),
                             ({"memory": 1 << 28}, "256 MiB of memory"), ({"free": 1}, "free space"), ({"file_system": "tmpfs"}, "reboot"),
                             ({"limits": {"fs.nr_open": 1024, "vm.max_map_count": 65530}}, "fs.nr_open"), ({"drives": []}, "no blank"),
                             ({"drives": [drive(1, size=1 << 20)]}, "smaller"), ({"hostname": "s1.site"}, "same host name"),
                             ({"hand_written": [SERVER_YML]}, "did not write"), ({"sample_formatted": True}, "by hand"),
                             ({"files": {"/etc/daos/certs/daosCA.crt": ["other"]}}, "--certificates")]:
            self.hosts["s2"] = {**bare("s2"), **change}
            self.refused(f"^s2: .*{text}")

    def test_a_slow_login_is_no_wrong_clock(self):
        self.hosts["s2"]["clock"] = [-1, 60]
        self.assertIn("format", self.plan()["system"])

    def test_names(self):
        self.hosts["s2"]["sees"]["s2"]["address"] = "127.0.1.1"
        self.assertEqual(self.config(self.plan(), "s1")["mgmt_svc_replicas"], ["s1", "10.0.0.2", "s3"])
        for address, error, text in [("", "", "cannot resolve s2"), ("10.9.9.9", "", "10.9.9.9"), ("10.0.0.2", "no answer", "firewall")]:
            self.hosts["c1"]["sees"]["s2"] = {"address": address, "error": error}
            self.refused(f"^c1: .*{text}")

    def test_a_used_drive_must_be_named_and_forced(self):
        self.hosts["s2"]["drives"][0]["holds"] = "xfs"
        plan, named = self.plan(force=True), "0000:0[1-2]:00.0"
        self.assertEqual(plan["choices"]["hardware"]["s2"]["drives"], ["0000:02:00.0"])
        self.assertFalse(any(one["force"] for one in plan["system"]["format"]["servers"]))
        self.refused("^s2: .*holds xfs", drives=named)
        self.assertEqual([one["force"] for one in self.plan(force=True, drives=named)["system"]["format"]["servers"]], [False, True, False])
        self.hosts["s2"]["drives"][0]["in_use"] = True
        self.refused("^s2: .*mounted", drives=named, force=True)
        self.hosts["s2"]["drives"] = [drive(1), drive(1, name="/dev/nvme1n1")]
        self.refused("^s2: .*overlaps", drives=named, force=True)

    def test_a_drive_that_two_servers_see(self):
        one, two = self.hosts["s1"]["drives"][0], self.hosts["s3"]["drives"][1]
        one["wwid"] = two["wwid"] = "naa.5"
        for one["partition"], two["partition"] in [("", ""), ("1", ""), ("", "1"), ("1", "1")]:
            self.refused("^s3: 0000:02:00.0 is the same drive as 0000:01:00.0 of s1")
        two["partition"] = "2"
        self.deploy()
        self.hosts["s2"]["sets"] = ["u"]
        self.hosts["s4"]["drives"][0].update(holds="data of pools", set="u", wwid="naa.6")
        more = {"servers": "s[1-4]", "drives": "0000:0[1-2]:00.0", "force": True}
        self.assertIn("has the label of s2", str(self.plan(**more)["notes"]))
        self.hosts["s2"]["wwids"] = ["naa.6"]
        self.refused("^s4: .*is a drive of s2", **more)

    def test_a_file_that_another_run_has_written(self):
        for name, present in (("server.key", "theirs"), ("daos_server.yml", MARK + "theirs")):
            (self.base / name).write_text(present)
            self.assertRaisesRegex(Refusal, "has changed", confirm_file, self.base / name, "ours", "")
            confirm_file(self.base / name, present, "")
            confirm_file(self.base / name, "ours", files.digest({"content": present}))

    def test_drives_that_another_run_has_formatted(self):
        now = [drive(1, holds="data of pools", set="new")]
        with mock.patch.multiple(drives, STATE=self.base, inspect=lambda *_: now):
            drives.confirm(now)
            self.assertRaisesRegex(Refusal, "has changed", drives.confirm, [{**now[0], "set": "old"}])
            (self.base / "daos_engine0/superblock").mkdir(parents=True)
            self.assertRaisesRegex(Refusal, "has been formatted", drives.confirm, now)

    def test_worldwide_names(self):
        for name, text in {"sda/device/wwid": "naa.5", "sda/sda2/partition": "2", "n1/wwid": "eui.7", "n1/device/serial": "S1 ",
                           "n2/wwid": "nvme.1b36-00", "dm-0/dm/uuid": "mpath-35", "dm-0/slaves/sda/device/wwid": "naa.5"}.items():
            (self.base / name).parent.mkdir(parents=True, exist_ok=True)
            (self.base / name).write_text(text + "\n")
        (self.base / "sda2").symlink_to("sda/sda2")
        self.assertEqual([tuple(drives.identity(self.base / name).values()) for name in ("sda", "sda2", "dm-0", "n1", "n2", "loop0")],
                         [("naa.5", ""), ("naa.5", "2"), ("naa.5", ""), ("eui.7 S1", ""), ("", ""), ("", "")])

    def test_two_engines(self):
        self.hosts["s1"]["drives"] = [drive(1, node=1), drive(2, node=1), drive(3), drive(4)]
        engines = self.config(self.plan(interfaces="eth0,eth1"), "s1")["engines"]
        self.assertEqual([(one["targets"], one["storage"][1]["bdev_list"]) for one in engines],
                         [("6", ["0000:03:00.0", "0000:04:00.0"]), ("6", ["0000:01:00.0", "0000:02:00.0"])])
        self.refused("works on eth0, eth1", interfaces="ib0")

    def test_a_second_run_changes_nothing(self):
        self.deploy(engine_options={"log_mask": "INFO"})
        self.assertEqual(self.plan(force=True)["steps"], [])

    def test_a_member_that_looks_new_is_not_formatted(self):
        self.deploy()
        self.hosts["s2"] = {**bare("s2"), "drives": [drive(i, holds="data of pools") for i in (1, 2)]}
        self.assertNotIn("format", self.plan(force=True)["system"])
        self.hosts["s1"]["system"] = {"error": "no answer"}
        self.assertNotIn("format", self.plan(force=True, formatted="s[1-3]")["system"])
        self.refused("^s2: .*may be a member", force=True)

    def test_a_spare_drive_does_not_make_a_member_new(self):
        self.deploy()
        self.hosts["s1"] = {**bare("s1"), "drives": [drive(1, holds="data of pools"), drive(2)]}
        self.refused("^s1: .*may be a member", hardware={})

    def test_the_ranks_of_one_server_are_not_taken_for_all(self):
        self.deploy()
        system = self.hosts["s1"]["system"]
        system.update(members=system["members"][:1], findings=[{**STOPPED, "kind": "service_down"}])
        self.assertNotIn("add to pool", str(self.plan()["steps"]))
        self.assertIn("the system does not answer", str(self.plan()["notes"]))
        self.hosts["s2"] = {**bare("s2"), "drives": [drive(i, holds="data of pools") for i in (1, 2)]}
        self.refused("^s2: .*may be a member", force=True)

    def test_a_pool_that_does_not_answer(self):
        self.deploy()
        del self.hosts["s1"]["system"]["pool"]["enabled_ranks"]
        self.refused("pool tank does not answer")

    def test_a_plan_shows_bad_health(self):
        self.deploy()
        self.hosts["s1"]["system"]["findings"] = [STOPPED]
        self.assertIn("Rank 1 is stopped", str(self.plan(engine_options={"log_mask": "INFO"})["notes"]))

    def test_a_dead_mount(self):
        self.deploy()
        self.hosts["c1"]["mount"].update(type="fuse.daos", dead=True)
        self.refused("^c1: .*umount -l /scratch")

    def test_data_without_a_signature(self):
        zeros = bytes(2 << 20)
        for content, empty in [(zeros, True), (b"\xff" * 4096, True), (b"x" + zeros, False), (zeros + b"x", False),
                               (zeros + b"x" + zeros, False)]:
            (self.base / "drive").write_bytes(content)
            self.assertEqual(drives.looks_empty(self.base / "drive"), empty)
        self.hosts["s2"]["drives"][0]["unknown_data"] = True
        self.assertIn("s2: ERASE 0000:01:00.0, which has no signature but is not empty", self.plan()["steps"])
        self.assertFalse(any(one["force"] for one in self.plan()["system"]["format"]["servers"]))

    def test_the_pool_must_fit(self):
        self.assertIn("pool", self.plan(pool_size="5.5TB")["system"])
        self.refused("only 6.0 TB", pool_size="5.5TiB")

    def test_storage_keys(self):
        self.deploy(server_options={"encryption_key_command": "fetch --token=t"})
        self.assertEqual(self.hosts["s1"]["files"][SERVER_YML][1:], [0o400, "daos_server"])
        self.refused("formatted with a key", server_options={})
        self.assertIn("restart", self.plan(server_options={}, engine_options={"encryption_key_file": "/k"})["system"])

    def test_a_new_first_server_joins(self):
        self.deploy(servers="s1")
        plan = self.plan(servers="s4,s1")
        self.assertEqual(self.config(plan, "s4")["mgmt_svc_replicas"], ["s1", "s4"])
        self.assertEqual([one["host"] for one in plan["system"]["format"]["servers"]], ["s4"])
        self.assertNotIn("restart", plan["system"])

    def test_a_small_server_is_not_added(self):
        self.deploy()
        self.hosts["s4"]["drives"].pop()
        self.refused("^s4: pool tank needs 1.8 TB", servers="s[1-4]")

    def test_fixed_choices(self):
        self.deploy()
        for key, value in {"name": "x", "port": 2000, "targets": 4, "rd_fac": 2, "pool_size": "1TB"}.items():
            self.refused(f"'{key}: ", **{key: value})
        self.refused("^s1: .*'drives: ", hardware={"s1": {"drives": "/dev/sda"}})
        self.refused("formatted without a key", server_options={"encryption_key_file": "/k"})
        self.refused("10.0.0.3: this member", servers="s[1-2]", hardware={})

    def test_upgrade(self):
        self.deploy()
        for survey in self.hosts.values():
            survey.update(version="7", packages=["p.deb"])
        self.assertIn("restart", self.plan()["system"])
        self.hosts["s1"]["system"]["findings"] = [STOPPED]
        self.refused("needs a healthy system: Rank 1")

    def test_an_unfinished_restart_without_redundancy(self):
        self.deploy(rd_fac=0)
        self.hosts["s3"]["units"]["daos_server"]["restart"] = True
        self.refused("--allow-pause")
        self.assertEqual(self.plan(allow_pause=True)["steps"], ["s[1-3]: restart one after the other"])

    def test_packages(self):
        def select(installed):
            system = SimpleNamespace(pattern=r"(.*)_(.*)\.deb", kind="deb", installed=installed, unfinished=False, original=[],
                                     older=lambda a, b: int(a) < int(b))
            return packaging.select(system, ["daos-client_10.deb", "daos-client_9.deb", "daos-s3_10.deb"], ["daos-client"])[1]
        self.assertEqual(select({"daos-client": "9", "daos-s3": "9"}), ["daos-client_10.deb", "daos-s3_10.deb"])
        self.assertEqual(select({"daos-client": "10"}), [])
        self.assertRaisesRegex(Refusal, "older 10", select, {"daos-client": "11"})
        self.assertRaisesRegex(Refusal, "no daos-dev", select, {"daos-dev": "9"})


if __name__ == "__main__":
    unittest.main()

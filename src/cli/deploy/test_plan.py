#!/usr/bin/python3 -B
"""Plans for surveys of imagined hosts."""
import copy
import os
import tempfile
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import yaml

from collection.plugins.module_utils import drives, keys, packaging
from collection.plugins.module_utils.common import CERTS, CHOICES_YML, MARK, SERVER_YML, Refusal, confirm_file
from collection.plugins.plugin_utils import certificates, choices, files, restore
from collection.plugins.plugin_utils.plan import make_plan
from collection.plugins.plugin_utils.pool import default_rd_fac
from collection.plugins.plugin_utils.site import Options

ADDRESSES = {**{f"s{i}": f"10.0.0.{i}" for i in range(1, 7)}, "c1": "10.0.1.1"}
STOPPED = {"kind": "rank_stopped", "severity": "warning", "text": "Rank 1 is stopped.", "command": "dmg system start"}


def remembering(function):
    results = {}

    def call(*args, **kwargs):
        if (key := repr((args, kwargs))) not in results:
            results[key] = function(*args, **kwargs)
        return copy.deepcopy(results[key])
    return call


# The plans write and read the same files again and again, and PyYAML would take most of the time.
yaml.dump, yaml.load = remembering(yaml.dump), remembering(yaml.load)


def drive(i, **more):
    return {"name": f"0000:0{i}:00.0", "path": f"/dev/nvme{i}n1", "device": f"/dev/nvme{i}n1", "size": 10**12, "holds": "", "in_use": False,
            "node": 0, "write_bytes": 0, "partitions": [], "set": "", "wwid": "", "partition": "", "unknown_data": False, **more}


def bare(host):
    return {"version": "6", "installed": None, "packages": ["p.deb"], "hostname": host, "clock": [-1, 1], "files": {}, "hand_written": [],
            "addresses": {"127.0.0.1": "lo", ADDRESSES[host]: "eth0", ADDRESSES[host].replace("10.0", "10.1"): "eth1"},
            "sees": {name: {"address": address, "error": ""} for name, address in ADDRESSES.items()},
            "units": {unit: dict.fromkeys(("active", "enabled", "restart", "reload"), False)
                      for unit in ("daos_server", "daos_agent", "scratch.mount")},
            "texts": {}, "ca": "", "unreached": {}, "firewall": {}, "providers": ["ofi+tcp"], "unknown_groups": [],
            "ports": [22], "formatted": False, "restored": False, "sample_formatted": False, "memory": 64 << 30,
            "free": 9 << 30, "file_system": "xfs",
            "limits": {"fs.nr_open": 1 << 20, "vm.max_map_count": 65530}, "drives": [drive(1), drive(2)],
            "fabric": {"Interfaces": [{"Provider": "ofi+tcp", "Device": f"eth{i}", "NumaNode": i, "Subnet": f"10.{i}.0.0/16"}
                                      for i in (0, 1)],
                       "Sockets": [{"Nodes": [i], "Cores": 8} for i in (0, 1)],
                       "Providers": ["ofi+tcp"], "NumaCount": 2, "CoresPerNuma": 8},
            "sets": [], "wwids": [], "uuids": [], "root_keys": [], "closed": [],
            "mount": {"type": "", "unfit": False, "fuse": True, "in_fstab": False, "dead": False}}


class Plans(unittest.TestCase):
    release = None

    def setUp(self):
        self.base = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.given = {"servers": "s[1-3]", "clients": "c1"}
        self.hosts = {host: bare(host) for host in ADDRESSES}

    def plan(self, absent="", **more):
        options = Options(**{key: more.pop(key) for key in Options._fields if key in more})
        chosen = choices.complete(choices.check({**self.given, **more}, self.base), self.base)
        surveys = {host: {**self.hosts[host], "sees": {name: self.hosts[host]["sees"][name] for name in chosen["servers"]}}
                   for host in choices.all_hosts(chosen) if host not in absent.split()}
        return make_plan(chosen, surveys, options)

    def refused(self, pattern, **more):
        self.assertRaisesRegex(Refusal, pattern, self.plan, **more)

    def issue(self, plan):
        if step := plan["system"].get("certificates"):
            certificates.change(Path(step["directory"]), step["how"], step["names"])

    def deploy(self, **more):
        """Changes the surveys as the roles would change the hosts."""
        plan = self.plan(**more)
        self.issue(plan)
        for host, parts in plan["hosts"].items():
            survey = self.hosts[host]
            survey.update(installed="6", packages=[], formatted=True, uuids=[f"of {host}"])
            for state in survey["units"].values():
                state.update(active=True, enabled=True)
            for file in (file for name in parts.keys() & {"server", "choices", "admin", "agent", "mount"} for file in parts[name]["files"]):
                survey["files"][file["path"]] = [files.digest(file), file["mode"], file["owner"]]
                survey["ca"] = (self.base / "daos-certs/daosCA.crt").read_text()
                if "content" in file:
                    survey["texts"][file["path"]] = file["content"]
        self.given = plan["choices"]
        rd_fac = (plan["system"].get("pool") or self.hosts["s1"]["system"]["pool"]["properties"])["rd_fac"]
        members = [{"rank": i, "addr": ADDRESSES[host] + ":10001", "state": "joined", "fault_domain": host, "uuid": f"of {host}",
                    "release": self.release} for i, host in enumerate(self.given["servers"])]
        self.hosts["s1"]["system"] = {"members": members, "findings": [], "pools": ["tank"], "pool": {
            "properties": {"rd_fac": str(rd_fac), "keep_destroyed": "7d"}, "size": "90%", "acl": [], "users": [],
            "total_targets": 6 * len(members), "tier_stats": [{"total": 18 * 10**11 * len(members)}],
            "enabled_ranks": list(range(len(members))), "disabled_ranks": []}}

    def config(self, plan, host):
        return choices.from_yaml(plan["hosts"][host]["server"]["files"][-1]["content"])

    def test_redundancy_follows_the_fault_domains(self):
        self.assertEqual([self.plan(servers=f"s[1-{n}]")["system"]["pool"]["rd_fac"] for n in range(1, 7)], [0, 1, 1, 1, 2, 2])
        self.assertEqual(self.plan(servers="s[1-6]", hardware={"s[1-3]": {"fault_path": "/a"}})["system"]["pool"]["rd_fac"], 1)
        self.refused("needs 4 fault domains", rd_fac=3)
        self.assertEqual([default_rd_fac(n) for n in (7, 8, 100)], [2, 3, 3])

    def test_default_redundancy_stays_a_default(self):
        plan = self.plan()
        self.assertIsNone(plan["choices"]["rd_fac"])
        self.assertTrue(plan["system"]["pool"]["is_default"])
        self.assertRegex(str(plan["notes"]), "default for 3 fault domains.* 67% .*--rd-fac 0")
        self.assertRegex(str(plan["notes"]), r"daos container set-prop \S+ \S+ rd_fac:1")
        self.assertFalse(self.plan(rd_fac=1)["system"]["pool"]["is_default"])

    def test_times_have_the_units_of_dmg(self):
        self.assertEqual([choices.duration(text) for text in ("6mo", "90min", "120m")], ["180d", "90m", "2h"])
        self.assertIn("keep_destroyed 6m means only 6 minutes", str(self.plan(keep_destroyed="6m")["notes"]))

    def test_each_host_gets_its_own_keys(self):
        given = {host: [role for role in ("server", "agent", "admin", "daosCA") if f"{role}.key" in str(parts)]
                 for host, parts in self.plan(admins="s6")["hosts"].items()}
        self.assertEqual(given, {"s1": ["server"], "s2": ["server"], "s3": ["server"], "c1": ["agent"], "s6": ["admin"]})

    def test_failed_checks(self):
        for change, text in [({"clock": [8, 9]}, "7 s ahead"), ({"clock": [-9, -8]}, "7 s behind"), ({"ports": [31418]}, "31418 is in use"),
                             ({"memory": 1 << 28}, "256 MiB of memory"), ({"free": 1}, "free space"), ({"file_system": "tmpfs"}, "reboot"),
                             ({"limits": {"fs.nr_open": 1024, "vm.max_map_count": 65530}}, "fs.nr_open"), ({"drives": []}, "no blank"),
                             ({"drives": [drive(1, size=1 << 20)]}, "smaller"), ({"hostname": "s1.site"}, "same host name"),
                             ({"hand_written": [SERVER_YML]}, "did not write"), ({"sample_formatted": True}, "by hand"),
                             ({"ca": "other"}, "--certificates")]:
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

    def test_a_reinstalled_member_gets_the_same_engines(self):
        self.hosts["s2"]["drives"] = [drive(i, node=min(i - 1, 1), write_bytes=65536) for i in (1, 2, 3)]
        self.hosts["s2"]["drives"] += [drive(i, node=i - 4, size=10**11) for i in (4, 5)]
        self.deploy()
        before = self.hosts["s2"]["texts"][SERVER_YML]
        self.assertEqual(before.count("bdev_roles: [wal]"), 2)
        self.hosts["s2"] = {**bare("s2"), "drives": [drive(1, holds="data of pools"), {"name": "0000:02:00.0", "error": "it is dead"}]}
        self.assertEqual(self.plan()["hosts"]["s2"]["server"]["files"][-1]["content"], before)

    def reinstall(self, *hosts):
        self.hosts.update({host: {**bare(host), "drives": [drive(1, holds="data of pools", has_mirror=True)]} for host in hosts})

    def test_reinstalled_servers_return_from_their_drives(self):
        self.deploy()
        self.given["formatted"] = self.given["servers"]
        self.reinstall("s2")
        plan = self.plan()
        self.assertIn("s2: bring it back from its drives, without a format", plan["steps"])
        self.assertEqual((plan["system"]["health"], plan["system"].keys() & {"format", "recover"}), ({"wait": True}, set()))
        self.reinstall("s1")
        for known in ([], ["10.0.0.3"]):  # s3 has a replica, and cannot name the others or needs none
            self.hosts["s3"]["replicas"] = known
            self.assertNotIn("recover", self.plan()["system"])
            self.assertIn("daos_server ms status", str(self.plan()["notes"]))
        self.hosts["s3"]["replicas"] = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
        self.assertEqual(self.plan()["system"]["recover"], "s3")
        self.reinstall("s3")
        self.assertNotIn("recover", self.plan(absent="s3")["system"])
        plan = self.plan()
        self.assertEqual((plan["hosts"]["s1"]["recover"], plan["hosts"]["c1"]["mount"]["remount"]), (True, True))
        self.assertNotIn("format", plan["system"])

    def test_the_choices_come_back_from_the_drives(self):
        self.hosts["s2"]["drives"] = [drive(i, node=min(i - 1, 1), write_bytes=65536) for i in (1, 2, 3)]
        self.hosts["s2"]["drives"] += [drive(i, node=i - 4, size=10**11) for i in (4, 5)]
        self.deploy(name="site", targets=3)
        before, authority = {host: self.hosts[host]["texts"][SERVER_YML] for host in ("s1", "s2", "s3")}, self.hosts["c1"]["ca"]
        ranks = iter(range(9))
        for host, text in before.items():
            self.hosts[host] = {**bare(host), "drives": self.hosts[host]["drives"]}
            for engine in choices.from_yaml(text)["engines"]:
                roles = {name: ",".join(sorted(tier["bdev_roles"])) for tier in engine["storage"][1:] for name in tier["bdev_list"]}
                facts = {"system": "site", "host": host, "rank": next(ranks), "targets": 3, "roles": [*roles.values()], "encrypted": False}
                for one in (one for one in self.hosts[host]["drives"] if one["name"] in roles):
                    one.update(holds="data of pools", has_mirror=True, set=str(facts["rank"]),
                               engine={**facts, "only_logs": roles[one["name"]] == "wal"})
        (self.base / "daos-certs").rename(self.base / "lost")
        self.given = {"servers": "s[1-3]", "clients": "c1"}
        for named in (None, "0000:0[1-2]:00.0"):
            self.refused(r"s\[1-3\]: its drives hold a system .* --restore --servers 's\[1-3\]'", drives=named)
        restore.replace_certificates({"c1": {f"{CERTS}/daosCA.crt": authority}}, self.base / "daos-certs")
        fresh, self.given = self.given, self.plan(from_drives=True)["choices"]
        plan = self.plan()
        self.assertEqual({host: plan["hosts"][host]["server"]["files"][-1]["content"] for host in before},
                         {host: "".join(line for line in text.splitlines(True) if not line.startswith(("telemetry", "status_page")))
                          for host, text in before.items()})
        self.assertEqual((plan["system"]["recover"], plan["system"]["pool"]["label"], "format" in plan["system"]), ("s1", "", False))
        self.assertIn("agent.key", str(plan["hosts"]["c1"]["agent"]))
        self.hosts["s2"]["drives"][0]["engine"]["encrypted"] = True
        self.refused("^s2: its storage is encrypted")
        self.given = fresh
        self.hosts["s2"]["drives"][2] = {"name": "0000:03:00.0", "error": "it is dead"}
        self.assertEqual(self.plan(from_drives=True)["choices"]["hardware"]["s2"]["drives"][2:],
                         ["/dev/nvme5n1", "/dev/missing-2-0", "/dev/nvme2n1"])
        for one in self.hosts["s3"]["drives"]:
            one["engine"]["system"] = "other"
        self.refused("systems other and site", from_drives=True)
        self.hosts = {host: bare(host) for host in ADDRESSES}
        self.refused("nor drives with a mirror", from_drives=True)

    def test_the_drives_tell_the_other_ranks_and_the_fault_paths(self):
        def mirrored(host, rank, *copies):
            facts = {"system": "site", "host": host, "rank": rank, "targets": 2, "roles": ["data,meta,wal"] * 2, "encrypted": False}
            self.hosts[host]["drives"] = [drive(i + 1, holds="data of pools", has_mirror=True, set=host, engine={**facts, "copy": copy})
                                          for i, copy in enumerate(copies)]

        old, new = {"term": 1, "index": 9, "ranks": "0-2"}, {"term": 2, "index": 12, "ranks": "1-2"}
        mirrored("s1", 0, *[{**old, "fault_path": "/s1"}] * 2)
        mirrored("s2", 1, {**new, "fault_path": "/r2/s2"}, {**old, "fault_path": "/s2"})
        mirrored("s3", 2, None, None)
        self.refused("also has ranks 1, 2, .* add the other servers", servers="s1", from_drives=True)
        alone = self.plan(servers="s1", from_drives=True, without_lost=True)
        self.assertIn("also has ranks 1, 2", str(alone["notes"]))
        self.assertNotIn("fault_path", alone["choices"]["hardware"]["s1"])
        self.refused("^s1: its drives hold rank 0, which the system no longer had", from_drives=True)
        self.assertEqual(self.plan(servers="s[2-3]", from_drives=True)["choices"]["hardware"]["s2"]["fault_path"], "/r2/s2")
        self.assertIn("do not show whether these are all", str(self.plan(servers="s3", from_drives=True)["notes"]))

        self.hosts["s3"] = bare("s3")
        self.given = self.plan(servers="s[2-3]", from_drives=True, without_lost=True)["choices"]
        restore.replace_certificates({}, self.base / "daos-certs")
        plan = self.plan()
        self.assertEqual((plan["system"]["recover"], plan["system"]["pool"]["label"], "format" in plan["system"]), ("s2", "", False))
        self.assertRegex(str(plan["notes"]), "s3: this member has lost its storage.*format --replace")
        self.refused("^s3: it may be a member, which only the recovered service", formatted="s2")

    def test_most_servers_are_reinstalled_and_the_directory_is_lost(self):
        self.deploy()
        for host in ("s1", "s2"):
            self.hosts[host] = {**bare(host), "drives": [drive(i, holds="data of pools", has_mirror=True) for i in (1, 2)]}
        self.hosts["s3"].update(system={"error": "no service"}, replicas=[ADDRESSES[host] for host in ("s1", "s2", "s3")])
        self.given = {**self.given, **restore.stored_choices({"s1": {}, "s2": {}, "s3": self.hosts["s3"]["texts"]}, ["s3"])}
        self.assertEqual(self.given["formatted"], ["s1", "s2"])
        system = self.plan()["system"]
        self.assertEqual((system["recover"], "format" in system), ("s3", False))
        self.refused(r"^s\[1-2\]: .*may be a member.*'formatted'$", formatted=[])

    def test_a_restored_label_is_not_erased(self):
        (self.base / "daos_engine0").mkdir()
        (self.base / "daos_engine0/.bdev_set").write_bytes(bytes(16))
        with mock.patch.multiple(drives, STATE=self.base):
            self.assertEqual(len(drives.own_sets()), 1)
            (self.base / "daos_engine0/.restored").touch()
            self.assertEqual(drives.own_sets(), [])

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
        self.hosts["s2"]["drives"].append({**self.hosts["s2"]["drives"][0], "name": "0000:09:00.0", "device": "/dev/nvme9n1",
                                           "unknown_data": False})
        plan = self.plan()
        self.assertNotIn("ERASE", str(plan["steps"]))
        self.assertNotIn("0000:01:00.0", plan["choices"]["hardware"]["s2"]["drives"])
        self.assertIn("s2: 0000:01:00.0 (/dev/nvme1n1) has no signature but is not empty, and is left alone", plan["notes"])
        plan = self.plan(hardware={"s2": {"drives": [one["name"] for one in self.hosts["s2"]["drives"]]}})
        self.assertIn("s2: ERASE 0000:01:00.0, which has no signature but is not empty", plan["steps"])
        self.assertFalse(any(one["force"] for one in plan["system"]["format"]["servers"]))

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

    def test_only_an_unsafe_finding_blocks_an_upgrade(self):
        self.deploy()
        for survey in self.hosts.values():
            survey.update(version="7", packages=["p.deb"])
        self.hosts["s2"]["clock"] = [8, 9]
        for kind in "pool_full", "snapshot_overdue", "service_records_full", "client_clock_wrong", "device_failed":
            self.hosts["s1"]["system"]["findings"] = [{"kind": kind, "severity": "critical", "text": "Look.", "command": ""}]
            plan = self.plan()
            self.assertEqual(("restart" in plan["system"], "Look." in plan["notes"], plan["faults"]), (True, True, []))
        for kind in "pool_degraded", "master_key_missing", "storage_deleted", "of_a_later_release":
            self.hosts["s1"]["system"]["findings"] = [{**STOPPED, "kind": kind}]
            self.refused("needs a healthy system")

    def test_a_run_does_not_wait_for_a_fault_that_it_cannot_end(self):
        self.deploy()
        self.hosts["s1"]["system"]["findings"] = [STOPPED]
        self.assertFalse(self.plan(clients="c1,s4")["system"]["health"]["wait"])
        self.hosts["s2"]["units"]["daos_server"]["active"] = False
        self.hosts["s2"]["ports"] = []
        self.assertTrue(self.plan()["system"]["health"]["wait"])

    def test_closed_directories(self):
        self.hosts["s2"]["closed"] = ["/etc/daos", "/etc/daos/keys"]
        self.assertEqual(self.plan()["hosts"]["s2"]["directories"], {"paths": ["/etc/daos", "/etc/daos/keys"]})
        self.hosts["s2"]["closed"] = ["/root"]
        self.refused("^s2: .*chmod a.x /root")
        self.base.chmod(0o750)
        self.assertIn(str(self.base), keys.closed_directories([f"{self.base}/none/key"], ["daos_server"]))
        keys.open_directories([str(self.base)])
        self.assertEqual(self.base.stat().st_mode & 0o777, 0o751)
        self.assertNotIn(str(self.base), keys.closed_directories([f"{self.base}/key"], ["daos_server"]))

    def test_former_administrators(self):
        self.deploy(admins="s[1-2],c1,s6")
        plan = self.plan(admins="s1")
        self.assertIn("delete the administrator's key", str(plan["steps"]))
        self.assertEqual([host for host, parts in plan["hosts"].items() if "former_admin" in parts], ["s2", "c1"])
        self.assertEqual((list(plan["system"]["outsiders"]), plan["choices"]["former_admins"]), (["s6"], ["s6"]))
        plan = self.plan(admins="s1", absent="c1", limit=["s1"])
        self.assertEqual((sorted(plan["choices"]["former_admins"]), "outsiders" in plan["system"]), (["c1", "s2", "s6"], False))
        self.assertEqual(self.plan(former_admins="s6")["choices"]["former_admins"], [])  # it is an administrator again

    def test_only_this_systems_key_is_deleted(self):
        for name, text in {"daosCA.crt": "ours", "admin.key": "", "admin.crt": "", "agent.key": "", "control": MARK}.items():
            (self.base / name).write_text(text)
        with mock.patch.multiple(keys, CERTS=str(self.base), CONTROL_YML=str(self.base / "control")):
            keys.delete_admin("theirs")
            self.assertEqual(len(os.listdir(self.base)), 5)
            keys.delete_admin("older ours")
        self.assertEqual(sorted(os.listdir(self.base)), ["agent.key", "daosCA.crt"])

    def test_destruction_takes_earlier_mounts_and_the_keys(self):
        self.deploy()
        plan = self.plan(destroy="daos_server", mount="/work")
        self.assertEqual([plan["hosts"]["c1"]["retire"][key][0] for key in ("mounts", "units")], ["/scratch", "scratch.mount"])
        before = (self.base / "daos-certs/admin.key").read_text()
        certificates.change(Path(plan["system"]["new_keys"]), "next system")
        self.assertNotEqual((self.base / "daos-certs/admin.key").read_text(), before)
        self.hosts.update({host: bare(host) for host in ("s1", "s2", "s3")})  # c1 was absent
        plan = self.plan(formatted=[])
        self.assertEqual(("evict" in plan["system"], "agent.key" in str(plan["hosts"]["c1"]["agent"])), (False, True))
        (self.base / "daos-certs/mine").touch()
        self.assertNotIn("new_keys", self.plan(destroy="daos_server")["system"])

    def test_groups_of_a_domain_and_booleans(self):
        self.deploy()
        self.assertEqual(self.plan(users="physics@ad.example")["system"]["pool"]["users"], ["physics@ad.example"])
        self.hosts["s1"]["system"]["pool"].update(acl=["A:G:physics@ad.example:rc"], users=["physics@ad.example"])
        self.assertNotIn("pool", self.plan(users="physics@ad.example")["system"])
        self.assertEqual(choices.typed(["TRUE", "False", "NO", "off", "INFO"]), [True, False, False, "off", "INFO"])

    def test_the_zone_of_the_source_comes_first(self):
        def opened(**zones):
            zones = {name: {"interfaces": [], "ports": [], **zone} for name, zone in {"public": {"interfaces": ["eth0"]}, **zones}.items()}
            self.hosts["s2"]["firewall"] = {"default": "public", "zones": zones}
            return self.plan(firewall="open")["hosts"]["s2"].get("firewall", {}).get("zones")

        ports = ["10001/tcp", "31416-31422/tcp"]
        self.assertEqual(opened(internal={"sources": ["00:11:22:33:44:55", "fd00::/8", "10.0.0.0/16"]}), {"internal": ports})
        self.assertEqual(list(self.plan(firewall="open")["hosts"]["c1"]["trial"]), ["only_new", "each_port"])
        self.assertIsNone(opened(trusted={"sources": ["10.0.0.0/16"], "target": ["ACCEPT"]}))
        self.assertEqual(opened(internal={"sources": ["192.168.0.0/16"]}), {"public": ports})
        self.assertEqual(opened(internal={"sources": ["10.0.0.1-10.0.0.9"]}, work={"sources": ["10.0.1.1"]}),
                         {"internal": ports, "work": ports})
        self.given["interfaces"] = "eth1"  # it is in the default zone
        self.assertRaisesRegex(Refusal, "internal --add-source=10.1.0.1", opened, internal={"sources": ["10.0.0.0/16"]})
        self.assertEqual(opened(internal={"sources": ["10.0.0.0/16"]}, data={"interfaces": ["eth1"]}).keys(), {"internal", "data"})
        del self.given["interfaces"]
        self.assertRaisesRegex(Refusal, "^c1: .*add-source=10.0.1.1", opened, internal={"sources": ["10.0.0.0/24"]})
        self.hosts["c1"]["sees"]["s2"]["error"] = "No route to host"
        self.refused("^c1: .*--zone=internal --add-source=10.0.1.1", firewall="open")

    def test_a_shared_prefix_is_unpacked_once(self):
        prefix, ran = self.base / "opt/daos", []

        def extract(_, file, to, keep):
            (to / "share/daos").mkdir(parents=True, exist_ok=True)
            ran.append("extract")

        def host(name):
            return mock.patch.multiple(packaging.Archive, prefix=prefix, record=prefix / "share/daos/installed-version", extract=extract,
                                       host_record=self.base / name / "version", linker_file=self.base / "none")

        self.enterContext(mock.patch.multiple(packaging, RUN=self.base, run=lambda *words: ran.append(Path(words[0]).name) or "nfs"))
        self.enterContext(mock.patch("os.sync"))
        for old, new in (None, "8.0"), ("8.0", "8.1"):
            for name in "ab":
                with host(name):
                    archive = packaging.Archive()
                    self.assertEqual(archive.installed.get("daos-client"), old)
                    archive.install([Path(f"daos-{new}-{archive.kind}")])
        self.assertEqual((ran.count("extract"), ran.count("set-up-host.sh")), (2, 4))
        self.assertTrue((self.base / "daos_agent.restart").exists())

    def test_conversion(self):
        self.deploy()
        for survey in self.hosts.values():
            survey.update(installed="10.0.0", version="11.0.0", packages=["p.deb"])
        self.assertEqual(self.plan(convert=True)["system"].keys() & {"restart", "convert"}, {"restart"})
        self.hosts["s1"]["system"]["below_level_10"] = {"pool tank": "dmg pool upgrade tank"}
        self.refused("below level 10: pool tank; add --convert.*10.0.0 first and run 'dmg pool upgrade tank'")
        plan = self.plan(convert=True)
        self.assertEqual(plan["system"].keys() & {"restart", "convert", "client_upgrade"}, {"convert"})
        self.assertTrue(all(plan["hosts"][host]["stop"] and not plan["hosts"][host]["server"]["rolling"] for host in ("s1", "s2", "s3")))
        self.assertEqual((plan["hosts"]["c1"]["unmount"], plan["hosts"]["c1"]["mount"]["remount"]), ("scratch.mount", True))

        # An interrupted run has left the servers waiting.
        for survey in self.hosts.values():
            survey.update(installed="11.0.0", packages=[])
        self.hosts["s1"]["system"] = {"error": "it waits", "awaits_conversion": True}
        self.refused("add --convert")
        plan = self.plan(convert=True)
        self.assertEqual(("convert" in plan["system"], "stop" in plan["hosts"]["s1"]), (True, False))

    def test_a_server_returns_after_the_conversion(self):
        self.deploy()
        for survey in self.hosts.values():
            survey.update(installed="11.0.0", version="11.0.0")
        self.hosts["s3"].update(installed="7.0.0", packages=["p.deb"])
        for member in self.hosts["s1"]["system"]["members"]:
            member.update({"state": "excluded"} if member["rank"] == 2 else {"release": "11.0.0"})
        for convert in (False, True):
            plan = self.plan(convert=convert)
            self.assertFalse(plan["system"].keys() & {"restart", "convert"})
            self.assertEqual([host for host, parts in plan["hosts"].items() if parts.keys() & {"stop", "unmount"}], ["s3"])
            self.assertFalse(plan["hosts"]["s3"]["server"]["rolling"])

    def test_an_unfinished_restart_without_redundancy(self):
        self.deploy(rd_fac=0)
        self.hosts["s3"]["units"]["daos_server"]["restart"] = True
        self.refused("--allow-pause")
        self.assertEqual(self.plan(allow_pause=True)["steps"], ["s[1-3]: restart one after the other"])

    def speed_up(self):
        for survey in self.hosts.values():
            for one, speed in zip(survey["fabric"]["Interfaces"], (1000, 100000)):
                one["SpeedMbps"] = speed

    def test_the_fastest_network_that_all_hosts_reach(self):
        self.speed_up()
        plan = self.plan()
        self.assertEqual(plan["choices"]["hardware"]["s2"]["interfaces"][0], "eth1")
        self.assertEqual(self.config(plan, "s2")["control_iface"], "eth0")
        self.assertEqual({one["address"] for one in plan["trials"]["engines"]}, {"10.1.0.1", "10.1.0.2", "10.1.0.3"})
        self.hosts["c1"]["unreached"] = {"10.1.0.2": "no answer"}
        plan = self.plan()
        self.assertEqual(plan["choices"]["hardware"]["s1"]["interfaces"], ["eth0"])
        self.assertIn("s2: port eth1 (100 Gb/s) is left out: c1 cannot reach it (no answer)", plan["notes"])

    def test_a_member_changes_its_interface(self):
        self.deploy()
        self.speed_up()
        plan = self.plan()
        self.assertEqual((plan["steps"], plan["trials"]["hosts"]), ([], {}))
        self.assertIn("port eth1 (100 Gb/s) is left out", str(plan["notes"]))
        self.assertEqual(self.plan(servers="s[1-4]")["choices"]["hardware"]["s4"]["interfaces"], ["eth0"])
        plan = self.plan(hardware={"s[1-3]": {"interfaces": "eth1"}})
        self.assertIn("s[1-3]: in daos_server.yml, set engines[0].fabric_iface to eth1", plan["steps"])
        self.assertEqual((plan["system"]["restart"]["ranks"], len(plan["trials"]["hosts"])), ([], 4))
        self.refused("works on eth0, eth1", hardware={"s1": {"interfaces": "ib0"}})

    def test_a_plan_shows_each_changed_key_and_no_secret(self):
        self.deploy(server_options={"fabric_auth_key": "secret", "transport_config": {"encrypt_fabric": True}})
        plan = self.plan(server_options={"fabric_auth_key": "secret2"})
        self.assertIn("s[1-3]: in daos_server.yml, change fabric_auth_key", plan["steps"])
        self.assertEqual(set(plan["dropped"]), {"transport_config.encrypt_fabric"})
        self.assertNotIn("secret", str(plan["steps"]))

    def test_an_older_system_gets_no_port_and_no_key(self):
        self.assertIn("s[1-3]: serve the status page on port 9191 to everybody with a login on the server", self.plan()["steps"])
        self.assertEqual(self.plan(servers="s[1-5]")["choices"]["admins"], ["s1", "s2", "s3"])
        self.deploy(admins="s1", status_page="off")
        plan = self.plan(admins=None, status_page=None)
        self.assertEqual((plan["steps"], plan["choices"]["admins"]), ([], ["s1"]))
        self.assertIn("to everybody who reaches that port", str(self.plan(status_page="any")["steps"]))

    def test_metrics_stay_on_loopback(self):
        for more, interface in ({}, "lo"), ({"status_page": "any"}, "eth0"), ({"server_options": {"telemetry_port": 9000}}, "lo"):
            self.assertEqual(self.config(self.plan(**more), "s1")["telemetry_iface"], interface)

    def test_prometheus_gets_no_status_page(self):
        for page in None, "off":
            config = self.config(self.plan(metrics="any", status_page=page), "s1")
            self.assertEqual((config["telemetry_iface"], config["status_page"]), ("eth0", page or "loopback"))
            self.assertNotIn("telemetry_owners", config)

    def test_a_plain_fabric_is_named(self):
        self.assertNotIn("encrypt", str(self.plan()["notes"]))
        for survey in self.hosts.values():
            survey["providers"] = survey["fabric"]["Providers"] = ["ofi+verbs"]
            for one in survey["fabric"]["Interfaces"]:
                one["Provider"] = "ofi+verbs"
        self.assertIn("the provider ofi+verbs cannot encrypt", str(self.plan()["notes"]))

    def test_absent_hosts(self):
        self.refused("^s2: a new system needs all", absent="s2")
        self.hosts["s1"]["sees"]["s1"]["address"] = "127.0.1.1"
        self.deploy(admins="s1")
        self.refused("add --admins s2", absent="s1")
        plan = self.plan(absent="s1", admins="s[1-2]")
        self.assertEqual((plan["system"]["dmg_host"], set(plan["hosts"]["s2"]), plan["hosts"]["c1"].keys() - {"container"}),
                         ("s2", {"admin", "choices"}, set()))
        self.assertIn("[10.0.0.1, s2, s3]", plan["hosts"]["s2"]["admin"]["files"][-1]["content"])
        self.assertEqual(plan["choices"]["hardware"], self.given["hardware"])

    def test_a_limit(self):
        self.deploy()
        for survey in self.hosts.values():
            survey.update(version="7", packages=["p.deb"])
        plan = self.plan(limit=["s2"])
        self.assertEqual(([host for host, parts in plan["hosts"].items() if parts], plan["system"]["restart"]["ranks"]), (["s2"], [1]))

    def test_a_limit_keeps_the_copies_of_the_choices_current(self):
        self.deploy()
        old = self.hosts["s1"]["texts"][CHOICES_YML]
        plan = self.plan(users="physics", limit=["c1"], absent="s3")
        self.assertEqual([list(plan["hosts"][host]) for host in ("s1", "s2")], [["choices"]] * 2)
        found = {"s3": {CHOICES_YML: old, "written": 1},
                 "s2": {CHOICES_YML: plan["hosts"]["s2"]["choices"]["files"][0]["content"], "written": 2},
                 "s1": {CHOICES_YML: old, "written": 3, f"{CERTS}/server.key": "of another system"}}
        self.assertEqual(restore.stored_choices(found, ["s3"])["users"], ["physics"])

    def test_a_removal_names_the_drives_that_it_cannot_erase(self):
        self.deploy()
        self.hosts["s3"] = {key: value for key, value in bare("s3").items() if key != "drives"}
        for absent in ("", "s3"):
            self.assertRegex(str(self.plan(remove=["s3"], absent=absent)["notes"]), "s3: .*its drives 0000:01:00.0, 0000:02:00.0")

    def test_an_image_does_not_depend_on_the_umask(self):
        self.deploy()
        self.addCleanup(os.umask, os.umask(0o077))
        files.export(self.plan()["image"], self.base / "image", self.base / "daos-certs/agent")
        modes = {path.name: path.stat().st_mode & 0o777 for path in (self.base / "image").rglob("*") if not path.is_symlink()}
        self.assertEqual({modes[name] for name in ("etc", "daos", "certs", "system", "remote-fs.target.wants")}, {0o755})
        self.assertEqual((modes["daos_agent.yml"], modes["agent.key"]), (0o644, 0o400))

    def test_removal(self):
        self.deploy()
        self.hosts["s3"]["configured_drives"] = [drive(1, own=True), drive(2, own=False, holds="xfs")]
        plan = self.plan(remove=["s3"])
        self.assertEqual((plan["system"]["remove_first"], plan["hosts"]["s3"]["retire"]["erase"]), ({"ranks": [2]}, ["0000:01:00.0"]))
        self.assertEqual((plan["choices"]["servers"][-1], plan["choices_after"]["servers"][-1]), ("s3", "s2"))
        self.assertIn("0000:02:00.0 holds xfs", str(plan["notes"]))
        self.assertNotIn("restart", plan["system"])
        self.refused("needs 2 fault domains", remove=["s2", "s3"])
        self.refused("--destroy daos_server", remove=["s1", "s2", "s3"])
        del self.hosts["s1"]["system"]["members"][2]
        self.assertEqual(self.plan()["steps"], [])
        self.assertIn("--remove s3", str(self.plan()["notes"]))
        self.hosts["s1"]["system"] = {"error": "no answer"}
        self.refused("^s3: the system does not answer", remove=["s3"])

    def test_removal_makes_room_first(self):
        self.deploy()
        self.assertEqual(self.plan(servers="s[1-4]", remove=["s3"])["system"]["remove"], {"ranks": [2]})

    def test_removal_after_a_change_of_address(self):
        self.deploy()
        self.given["formatted"] = self.given["servers"]
        members = self.hosts["s1"]["system"]["members"]
        members[1].update(addr="10.0.0.3:10001", state="stopped")
        members[2].update(addr="10.0.0.9:10001", state="stopped")
        self.assertEqual(self.plan(remove=["s3"])["system"]["remove_first"], {"ranks": [2]})
        self.refused("^s3: it may be rank 2.*dmg system remove --ranks=2", remove=["s3"], absent="s3")

    def test_a_new_server_may_differ(self):
        self.deploy(hardware={f"s{i}": {"fault_path": f"/rack{i}/s{i}"} for i in (1, 2, 3)})
        self.refused("does not change on a member", targets=2)
        plan = self.plan(servers="s[1-4]", targets=2)
        self.assertEqual([one["targets"] for one in self.config(plan, "s4")["engines"]], ["2"])
        self.assertIsNone(plan["choices"]["targets"])
        self.assertIn("s4: it has no fault_path", str(plan["notes"]))

    def test_the_access_points_are_in_different_racks(self):
        def chosen(racks: str) -> list[str]:
            hardware = {f"s{i}": {"fault_path": f"/{rack}/s{i}"} for i, rack in enumerate(racks, 1)}
            return self.config(self.plan(servers=f"s[1-{len(racks)}]", hardware=hardware), "s1")["mgmt_svc_replicas"]
        self.assertEqual(chosen("aaabbc"), ["s1", "s4", "s6"])
        self.assertEqual(chosen("aaabbb"), ["s1", "s2", "s4"])
        self.assertEqual(chosen("aaaaaa"), ["s1", "s2", "s3"])
        self.deploy(hardware={f"s{i}": {"fault_path": f"/a/s{i}"} for i in (1, 2, 3)})
        self.assertEqual(chosen("aaabc"), ["s1", "s4", "s5"])

    def test_a_fault_path_changes_only_to_the_one_in_force(self):
        self.deploy()
        self.hosts["s1"]["system"]["members"][1]["fault_domain"] = "/r2/s2"
        hardware = {path: {**self.given["hardware"], "s2": {**self.given["hardware"]["s2"], "fault_path": path}}
                    for path in ("/r1/s2", "/r2/s2")}
        self.refused("^s2: it was formatted with 'fault_path", hardware=hardware["/r1/s2"])
        self.assertEqual(self.config(self.plan(hardware=hardware["/r2/s2"]), "s2")["fault_path"], "/r2/s2")

    def test_a_master_key_goes_to_the_server(self):
        self.hosts["s2"]["root_keys"] = ["/etc/daos/storage.key"]
        plan = self.plan()
        self.assertEqual([plan["hosts"][host]["server"]["root_keys"] for host in ("s1", "s2")], [[], ["/etc/daos/storage.key"]])
        self.assertIn("give /etc/daos/storage.key to the user daos_server", str(plan["steps"]))

    def test_a_master_key_stays_on_a_removed_server(self):
        self.deploy(server_options={"encryption_key_file": "/etc/daos/storage.key"})
        self.assertIn("s3: it keeps its master key /etc/daos/storage.key", str(self.plan(remove=["s3"])["notes"]))

    def test_expired_certificates(self):
        self.deploy()
        self.hosts["s1"]["system"] = {"error": "dmg failed: the certificate has expired"}
        self.refused("add --renew-certificates")
        self.assertIn("certificates", self.plan(certificates="renew")["system"])

    def test_destruction_of_a_cleared_member(self):
        self.deploy()
        self.given["formatted"] = self.given["servers"]
        self.hosts["s2"] = {key: value for key, value in bare("s2").items() if key != "drives"}
        self.assertIn("s2: it has no daos_server.yml", str(self.plan(destroy="daos_server")["notes"]))

    def test_destruction(self):
        self.deploy()
        plan = self.plan(destroy="daos_server")
        self.assertEqual((plan["steps"][0], plan["choices_after"]["formatted"]), ("DESTROY pool tank with all its data", []))
        self.assertEqual(plan["hosts"]["c1"]["retire"]["units"], ["scratch.mount", "daos_agent"])
        self.refused("belongs to the system daos_server", destroy="other", name="other")
        self.hosts["s1"]["system"]["protections"] = ["pool tank is protected"]
        self.refused("is protected", destroy="daos_server", force=True)
        self.hosts["s1"]["system"] = {"error": "no answer"}
        self.refused("add --force", destroy="daos_server")
        self.hosts["c1"].update(ca="other", files={})
        self.refused("^c1: .* is not from", destroy="daos_server", force=True)

    def test_users(self):
        self.deploy()
        self.assertEqual(self.plan(users="physics")["system"]["pool"]["users"], ["physics"])
        self.hosts["s1"]["system"]["findings"] = [{"kind": "system_not_upgraded", "severity": "notice"}]
        self.assertEqual(self.plan(users="physics")["system"]["pool"]["users"], ["physics"])
        self.hosts["s1"]["system"]["findings"] = []
        self.hosts["s1"]["system"]["pool"].update(acl=["A:G:physics@:rc"], users=["physics"])
        self.assertNotIn("pool", self.plan(users="physics")["system"])
        self.assertIn("take the access to pool tank from group physics", self.plan()["steps"])
        self.hosts["c1"]["unknown_groups"] = ["physics"]
        self.refused("^c1: it knows no group physics", users="physics")

    def test_firewalld(self):
        self.hosts["s2"]["firewall"] = {"default": "public", "zones": {"public": {"interfaces": [], "ports": ["31000-32000/udp"]}}}
        self.hosts["c1"]["sees"]["s2"]["error"] = "No route to host"
        self.refused("run on s2: firewall-cmd --permanent --zone=public --add-port=10001/tcp --add-port=31416-31422/tcp;")
        self.assertEqual(self.plan(firewall="open")["hosts"]["s2"]["firewall"], {"zones": {"public": ["10001/tcp", "31416-31422/tcp"]}})

    def test_renewal_and_replacement(self):
        self.deploy()
        self.assertIn("c1: write agent.crt", self.plan(certificates="renew")["steps"])
        self.refused("--allow-pause", certificates="replace")
        before = self.plan(certificates="replace", allow_pause=True)
        self.issue(before)
        self.assertEqual(self.plan()["steps"], before["steps"][1:])
        self.assertTrue(before["hosts"]["s2"]["stop"] and before["hosts"]["c1"]["mount"]["remount"] and "restart" not in before["system"])

    def test_keys_are_revoked_once_the_system_can(self):
        self.deploy(clients="c1,s6")
        directory = self.base / "daos-certs"
        keys = [self.hosts[host]["files"][f"{CERTS}/{role}.key"][0] for host, role in
                (("c1", "agent"), ("s6", "agent"), ("s1", "admin"), ("s2", "admin"))]
        self.assertEqual(len(set(keys)), 4)
        self.assertNotIn("give_up", self.plan(clients="c1")["system"])  # a host that is only deleted from the file stays as it is
        plan = self.plan(remove=["s6"], admins="s[1-2]", absent="s6")
        self.assertEqual((plan["system"]["give_up"]["keys"], "revoke" in plan["system"]), (["admins/s3", "agents/s6"], False))
        self.assertIn("run 'dmg system upgrade'", str(plan["notes"]))
        texts = (directory / "admins/s3.crt").read_text() + (directory / "agents/s6.crt").read_text()
        certificates.change(directory, "give up", plan["system"]["give_up"])
        self.assertEqual(sorted(os.listdir(directory / "clients")), ["agent-c1.crt", "agent.crt"])
        self.release = "8.0.0"
        self.deploy()
        self.assertNotEqual(self.hosts["s6"]["files"][f"{CERTS}/agent.key"][0], keys[1])
        self.assertEqual(self.plan()["system"]["revoke"]["certificates"], texts)
        certificates.change(directory, "revoked")
        self.assertEqual(self.plan()["steps"], [])
        self.assertRegex(str(self.plan(remove=["s3"])["notes"]), "s3: all servers share one key.*--replace-certificates")

    def test_shared_keys_and_images(self):
        self.release, directory = "8.0.0", self.base / "daos-certs"
        certificates.change(directory, "make")
        (directory / "private").rename(self.base / "safe")
        self.deploy()
        self.assertEqual(self.plan()["steps"], [])
        self.assertIn("it gets a shared key", str(self.plan()["notes"]))
        (self.base / "safe").rename(directory / "private")
        self.refused("c1: it still has a shared key", revoke_key="shared")
        self.assertIn("c1: write agent.crt, agent.key; restart daos_agent", self.plan()["steps"])
        self.deploy()
        self.assertIn("--revoke-key shared", str(self.plan()["notes"]))
        image = certificates.issue_for_image(directory)
        self.assertEqual(self.plan(revoke_key=Path(image).name)["system"]["give_up"]["keys"], [image])
        self.refused("takes shared or image@", revoke_key="c1")
        plan = self.plan(revoke_key="shared")
        self.assertIn((directory / "admin.crt").read_text(), plan["system"]["revoke"]["certificates"])
        certificates.change(directory, "give up", plan["system"]["give_up"])
        self.assertNotIn((directory / "admin.crt").read_text(), plan["system"]["revoke"]["certificates"])
        self.assertNotIn("shared", str(self.plan()["notes"]))
        self.assertEqual([restore.is_own((directory / f"{key}.crt").read_text(), "c1") for key in ("agents/c1", "agent", image)],
                         [True, False, False])

    def test_a_lost_directory(self):
        self.deploy(server_options={"transport_config": {"encrypt_fabric": True}}, engine_options={"log_mask": "INFO"})
        directory = self.base / "daos-certs"
        found = {"s2": {**self.hosts["s2"]["texts"], **{f"{CERTS}/{name}": (directory / name).read_text()
                                                        for name in ("daosCA.crt", "server.crt", "server.key")}}}
        directory.rename(self.base / "lost")
        self.refused("--restore")
        restore.restore_certificates(found, directory)
        self.given = restore.stored_choices(found, ["s2"])
        self.assertEqual(self.plan()["steps"], [f"make a key for each of c1,s[1-3] in {directory}", "s[1-3]: write daosCA.crt",
                                                "s[1-3]: write daosCA.crt, admin.crt, admin.key",
                                                "c1: write daosCA.crt, agent.crt, agent.key; restart daos_agent"])
        self.refused("does not trust the new CA", certificates="renew")
        derived = restore.stored_choices({"s2": {SERVER_YML: found["s2"][SERVER_YML]}}, ["s2"])
        self.assertEqual(derived["server_options"]["transport_config"], {"encrypt_fabric": True})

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

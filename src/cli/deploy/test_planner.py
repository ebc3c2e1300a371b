#!/usr/bin/python3 -B
"""The planner of "config generate" and daos-deploy, on servers as vendors and clouds sell them."""
import unittest

from collection.plugins.module_utils.common import Refusal
from collection.plugins.plugin_utils import helper

TCP, VERBS, CXI = "ofi+tcp", "ofi+verbs;ofi_rxm", "ofi+cxi"
TB = 10**12


def port(name, gbps, subnet, node=0, rdma="", **more):
    return {"Device": name, "SpeedMbps": gbps * 1000, "Subnet": subnet, "NumaNode": node, "rdma": rdma, **more}


def server(sockets, nodes, cores, ports, drives, **more):
    """nodes and cores: of each socket. drives: the node and the terabytes of each."""
    interfaces = [{**one, "Provider": provider} for provider in (CXI, VERBS, TCP) for one in ports if provider in (TCP, one["rdma"])]
    return {"fabric": {"Interfaces": interfaces,
                       "Sockets": [{"Nodes": list(range(i * nodes, i * nodes + nodes)), "Cores": cores} for i in range(sockets)]},
            "drives": [{"name": f"d{i}", "NumaNode": node, "size": int(size * TB)} for i, (node, size) in enumerate(drives)], **more}


MANAGEMENT = port("eno1", 1, "10.0/16")
# Two EPYC with four NUMA nodes each, and 16 drives.
EPYC = server(2, 4, 48, [MANAGEMENT, port("e0", 200, "10.1/16", 1), port("e1", 200, "10.1/16", 6)], [(i // 2, 15.36) for i in range(16)])
# Two Xeon with sub-NUMA clusters, one InfiniBand port, 12 drives, and a blank pair of M.2 boot drives.
XEON = server(2, 2, 32, [MANAGEMENT, port("eth2", 25, "10.2/16", 0, VERBS), port("ib0", 200, "10.3/16", 3, VERBS)],
              [(i // 3, 7.68) for i in range(12)] + [(0, 0.48)] * 2)
# One socket, two ports and 24 large drives.
DENSE = server(1, 1, 64, [MANAGEMENT, port("p0", 100, "10.1/16"), port("p1", 100, "10.1/16")], [(0, 30.72)] * 24)
# Persistent memory and Slingshot.
PMEM = server(2, 1, 26, [MANAGEMENT, port("hsn0", 200, "10.4/16", 0, CXI), port("hsn1", 200, "10.4/16", 1, CXI)],
              [(i // 8, 15.36) for i in range(16)], pmem=[{"name": f"pmem{i}", "NumaNode": 1 - i} for i in (0, 1)])
# A cloud's instance for storage. It hides its link's speed and the sockets of its drives, and runs Docker.
CLOUD = server(2, 1, 24, [port("docker0", 10, "172.17/16", Address="172.17.0.1"), port("ens5", 0, "10.5/20")], [(0, 7.5)] * 8)
# A small virtual machine with many local drives.
SMALL = server(1, 1, 4, [port("ens4", 0, "10.6/20")], [(0, 0.375)] * 8)


class Planner(unittest.TestCase):
    def plan(self, *servers, **more):
        """Returns the interface, node, targets and number of drives of each server's engines."""
        plan = helper.call("plan", {"servers": [{**one, "host": f"s{i}"} for i, one in enumerate(servers)], **more})
        self.provider, self.first = plan["provider"], plan["servers"][0]
        self.notes = "\n".join(note for one in plan["servers"] for note in one["notes"])
        for given, planned in zip(servers, plan["servers"]):  # it uses or names each drive and port
            told = str(planned).replace("'", " ")
            for name in [one["name"] for one in given["drives"]] + [one["Device"] for one in given["fabric"]["Interfaces"]]:
                self.assertTrue(f" {name} " in told or given.get("formatted"), name)
        return [[(one["interface"], one["node"], one["targets"], len(one["drives"])) for one in some["engines"]]
                for some in plan["servers"]]

    def test_four_nodes_in_a_socket(self):
        self.assertEqual(self.plan(EPYC), [[("e0", 1, 40, 8), ("e1", 6, 40, 8)]])
        self.assertEqual(self.first["engines"][1]["drives"], [f"d{i}" for i in range(8, 16)])
        self.assertRegex(self.notes, "^port eno1 .1 Gb/s. is left out.*\n8 of the 48 cores of socket 0.*\n8 of the 48 cores of socket 1.*$")

    def test_two_sockets_share_a_port(self):
        self.assertEqual(self.plan(XEON), [[("ib0", 3, 30, 6), ("ib0", 0, 30, 6)]])
        self.assertEqual(self.provider, VERBS)
        self.assertIn("drive d13 (480 GB) is left out", self.notes)

    def test_two_ports_on_a_socket(self):
        self.assertEqual(self.plan(DENSE), [[("p0", 0, 24, 12), ("p1", 0, 24, 12)]])

    def test_small_drives_take_the_logs_of_qlc(self):
        drives = [{**one, "write_bytes": 65536} for one in DENSE["drives"]]
        drives += [{"name": f"log{i}", "NumaNode": 0, "size": TB, "write_bytes": 512} for i in (0, 1)]
        for roles, logs in ((True, [["log0"], ["log1"]]), (False, [[], []])):
            self.assertEqual(self.plan({**DENSE, "drives": drives, "roles": roles}), [[("p0", 0, 24, 12), ("p1", 0, 24, 12)]])
            self.assertEqual([one["logs"] for one in self.first["engines"]], logs)

    def test_persistent_memory(self):
        self.assertEqual(self.plan(PMEM), [[("hsn0", 0, 24, 8), ("hsn1", 1, 24, 8)]])
        self.assertEqual((self.provider, [one["pmem"] for one in self.first["engines"]]), (CXI, ["pmem1", "pmem0"]))

    def test_clouds(self):
        self.assertEqual(self.plan(CLOUD, CLOUD)[0], [("ens5", 0, 16, 8)])
        self.assertIn("the 24 cores of socket 1 are left out", self.notes)
        self.assertEqual(self.plan(SMALL), [[("ens4", 0, 8, 8)]])

    def test_unequal_servers_fill_their_drives(self):
        half = {**EPYC, "drives": [{**one, "size": one["size"] // 2} for one in EPYC["drives"][:12]]}
        self.assertEqual([[one[2:] for one in some] for some in self.plan(DENSE, half)], [[(24, 12), (24, 12)], [(8, 8), (4, 4)]])
        self.assertIn("can fill only 50 % of drive d0", self.notes)
        self.assertEqual([one[2:] for one in self.plan(half, targets=12)[0]], [(12, 6), (12, 6)])
        self.assertIn("is on socket 0, and its engine on 1", self.notes)

    def test_all_engines_are_in_one_subnet(self):
        rails = server(2, 1, 9, [MANAGEMENT, port("a", 100, "10.1/16"), port("b", 100, "10.2/16", 1)], [(0, 1), (1, 1)])
        self.assertEqual(self.plan(rails), [[("a", 0, 8, 1), ("a", 1, 8, 1)]])
        self.assertIn("port b (100 Gb/s) is left out: it is in 10.2/16", self.notes)
        self.assertEqual(self.plan(rails, XEON)[0][0][0], "b")
        self.assertEqual(self.plan(EPYC, XEON)[0][0][0], "eno1")

    def test_a_routed_network_must_be_tried(self):
        racks = [server(1, 1, 8, [MANAGEMENT, port("fast", 100, f"10.9.{i}/24")], [(0, 1)]) for i in range(3)]
        self.assertEqual([self.plan(*racks, tried=tried)[2][0][0] for tried in (False, True)], ["eno1", "fast"])
        racks[1]["fabric"]["Interfaces"][1]["Unreached"] = "c1 cannot reach it"
        self.assertEqual(self.plan(*racks, tried=True)[2][0][0], "eno1")

    def test_a_routed_network_beats_a_bridge_of_containers(self):
        docker = port("docker0", 0, "172.17/16", Address="172.17.0.1")
        routed = [server(1, 1, 8, [docker, port("eth0", 0, f"10.0.0.{i}/32", Address=f"10.0.0.{i}")], [(0, 1)]) for i in (1, 2)]
        self.assertEqual([some[0][0] for some in self.plan(*routed)], ["eth0", "eth0"])

    def test_virtual_interfaces_come_last(self):
        tunnel = port("tun0", 10, "10.8/24", Virtual=True)
        for real in MANAGEMENT, port("ens5", 0, "10.5/20"):
            self.assertEqual(self.plan(server(1, 1, 8, [tunnel, real], [(0, 1)]))[0][0][0], real["Device"])
            self.assertIn("port tun0 (10 Gb/s) is left out: it is virtual", self.notes)
        routed = [server(1, 1, 8, [tunnel, port("eth0", 1, f"10.9.{i}/24")], [(0, 1)]) for i in (1, 2)]
        self.assertEqual(self.plan(*routed)[0][0][0], "eth0")
        self.assertEqual(self.plan(server(1, 1, 8, [port("v0", 1, "10.7/24", Virtual=True), tunnel], [(0, 1)]))[0][0][0], "tun0")
        self.plan(server(1, 1, 8, [tunnel, MANAGEMENT], [], formatted=True, interfaces=["tun0"]))
        self.assertIn("port eno1 (1 Gb/s) is left out", self.notes)

    def test_an_unknown_speed_beats_fast_ethernet(self):
        ports = [{**port("usb0", 0, "169.254/16"), "SpeedMbps": 100}, port("ens5", 0, "10.5/20")]
        self.assertEqual(self.plan(server(1, 1, 8, ports, [(0, 1)]))[0][0][0], "ens5")

    def test_what_rules_a_port_out(self):
        self.assertEqual(self.plan(XEON, clients=[{"host": "c1", "providers": [TCP]}])[0][0][0], "ib0")
        self.assertEqual(self.provider, TCP)
        self.assertIn("it does not work on client c1", self.notes)
        unplugged = server(1, 1, 8, [MANAGEMENT, port("fast", 100, "10.1/16", Carrier=False)], [])
        self.assertEqual(self.plan(unplugged), [[("eno1", 0, 7, 0)]])
        self.assertRaisesRegex(Refusal, "no network", self.plan, unplugged, net_class=32)
        self.assertRaisesRegex(Refusal, "9 engines need a drive each", self.plan, SMALL, engines=9)

    def test_a_new_server_joins_the_network_of_the_members(self):
        self.assertEqual(self.plan(EPYC, {**EPYC, "formatted": True, "interfaces": ["eno1"]}, tried=True, target_bytes=7 * TB),
                         [[("eno1", 0, 16, 8), ("eno1", 4, 16, 8)], []])


if __name__ == "__main__":
    unittest.main()

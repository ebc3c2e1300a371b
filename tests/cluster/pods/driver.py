"""driver.py CLASS: test daos-csi without Kubernetes, on the system of lib.sh. A session of processes stands for a container."""
import contextlib
import ctypes
import errno
import faulthandler
import fcntl
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import unittest.mock
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import csi

PREFIX = Path(shutil.which("daos-csi")).parent.parent
MIB = 1 << 20
HOSTILE = "--force $(touch made) `touch made`;,'\"\n../é"


def capability(mode=5, **mount):
    return {"mount": mount, "access_mode": {"mode": mode}}


def daos(*words):
    return json.loads(subprocess.run(["daos", "-j", *words], check=True, stdout=subprocess.PIPE).stdout)["response"]


def labels(*options):
    return sorted(container["label"] for container in daos("container", "list", *options, "tank") or [])


def label_of(volume):
    return daos("container", "query", *volume.split("/"))["container_label"]


def dmg(*words):
    subprocess.run(["dmg", "-o", os.environ["DMG_CONFIG"], *words], check=True)


def shell(directory, script, user, *groups):
    """Whether the script succeeds for this user."""
    return subprocess.call(["sh", "-ec", f'cd "$0"; {script}', directory], user=user, group=user, extra_groups=groups, umask=0o22) == 0


def eventually(condition):
    give_up_at = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < give_up_at, "it never happened"
        time.sleep(0.05)
    return result


def process_status(pid):
    """The name, the state and the session."""
    with contextlib.suppress(OSError):
        name, rest = Path(f"/proc/{pid}/stat").read_text().split("(", 1)[1].rsplit(")", 1)
        return name, rest.split()[0], int(rest.split()[3])
    return "", "Z", 0


def dfuses(container):
    found = {int(pid): process_status(pid) for pid in os.listdir("/proc") if pid.isdigit()}
    return [pid for pid, (name, state, session) in found.items() if (name, session) == ("dfuse", container.pid) and state != "Z"]


def relay_to_agent(listener, agent_dir, hold_nrs):
    """Drops the requests for holds that have these numbers, and removes each number when it has done so. 0 is the very first request."""
    number = 0
    while True:
        with contextlib.suppress(ConnectionError), listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as agent:
            request = client.recv(4096)
            number += request[6:8] == b"\x10\x03"
            if number in hold_nrs:
                hold_nrs.remove(number)
                continue
            agent.connect(f"{agent_dir}/daos_agent.sock")
            agent.sendall(request)
            reply, fds, _, _ = socket.recv_fds(agent, 1 << 16, 1)
            socket.send_fds(client, [reply], fds)
            for fd in fds:
                os.close(fd)


class Case(unittest.TestCase):
    commands = []

    def run(self, result=None):
        faulthandler.dump_traceback_later(600, exit=True)  # shows where a test hangs
        return super().run(result)

    @classmethod
    def setUpClass(cls):
        cls.dir = Path(tempfile.mkdtemp(prefix="c ", dir=".")).resolve()
        cls.dir.chmod(0o755)
        cls.containers = {}
        cls.addClassCleanup(cls.clean)
        cls.start(*cls.commands)

    @classmethod
    def clean(cls):
        for command in list(cls.containers):
            cls.kill(command)
        for path in cls.dir.iterdir():
            subprocess.run(["umount", "-cilq", path], stderr=subprocess.DEVNULL)

    @classmethod
    def start(cls, *commands, timeout=120):
        for command in commands:
            log = cls.dir / f"{command}.log"
            options = [] if command == "mounts" else [f"--timeout={timeout}"]
            with log.open("w") as file:
                cls.containers[command] = subprocess.Popen(["daos-csi", command, "--dir", cls.dir, *options], stderr=file,
                                                           start_new_session=True)
        for command in commands:
            eventually(lambda: "has started" in (cls.dir / f"{command}.log").read_text() or cls.containers[command].poll() is not None)

    @classmethod
    def kill(cls, command):
        container = cls.containers.pop(command)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(container.pid, signal.SIGKILL)
        container.wait()
        sys.stderr.write((cls.dir / f"{command}.log").read_text())

    def call(self, method, **fields):
        return csi.call(PREFIX, self.dir / ("node.sock" if method.startswith("Node") else "controller.sock"), method, fields)

    def twice(self, method, **fields):
        reply = self.call(method, **fields)
        self.assertEqual(self.call(method, **fields), reply)
        return reply

    def refuses(self, pattern):
        return self.assertRaisesRegex(csi.Failed, pattern)

    def fails(self, number, function, *args):
        with self.assertRaises(OSError) as raised:
            function(*args)
        self.assertEqual(raised.exception.errno, number)

    def succeeds(self, function, *args, unless=csi.Failed):
        with contextlib.suppress(unless):
            function(*args)
            return True
        return False

    def create(self, name, size=8 * MIB, parameters=None, call=None, **fields):
        fields = {"volume_capabilities": [capability()], "capacity_range": {"required_bytes": size}, **fields}
        parameters = {"pool": "tank", **(parameters or {})}
        return (call or self.call)("CreateVolume", name=name, parameters=parameters, **fields)["volume"]["volume_id"]

    def make(self, name):
        with contextlib.suppress(FileExistsError):
            (self.dir / name).mkdir()

    def stage(self, volume, name, how=None, **fields):
        self.make(name)
        self.twice("NodeStageVolume", volume_id=volume, staging_target_path=str(self.dir / name), volume_capability=how or capability(),
                   **fields)

    def publish(self, volume, staged, name, how=None, **fields):
        self.make(staged)
        self.twice("NodePublishVolume", volume_id=volume, staging_target_path=str(self.dir / staged), target_path=str(self.dir / name),
                   volume_capability=how or capability(), **fields)
        return self.dir / name

    def release(self, volume, staged, *names):
        for name in names:
            self.twice("NodeUnpublishVolume", volume_id=volume, target_path=str(self.dir / name))
            self.assertNotIn(name, os.listdir(self.dir))
        self.twice("NodeUnstageVolume", volume_id=volume, staging_target_path=str(self.dir / staged))
        self.assertEqual(os.listdir(self.dir / staged), [])


class Controller(Case):
    commands = ["controller"]

    def test_life(self):
        before = labels()
        volume = self.create(HOSTILE, parameters={"properties": "rd_fac:1,protect:on"}, call=self.twice)
        label = label_of(volume)
        self.assertEqual(labels(), sorted([*before, label]))
        self.assertFalse(os.path.exists("made"))
        self.assertTrue(16 * MIB < daos("container", "query", "tank", label)["usage"]["quota_bytes"] <= 24 * MIB)
        with self.refuses("ALREADY_EXISTS.*size"):
            self.create(HOSTILE, 9 * MIB, {"properties": "rd_fac:1,protect:on"})
        with self.refuses("ALREADY_EXISTS.*parameters"):
            self.create(HOSTILE)
        with self.refuses("ALREADY_EXISTS.*in the pool 'tank'"):
            self.create(HOSTILE, parameters={"pool": "second"})
        for size in (64 * MIB, 32 * MIB):
            reply = self.twice("ControllerExpandVolume", volume_id=volume, capacity_range={"required_bytes": size})
            self.assertEqual(int(reply["capacity_bytes"]), 64 * MIB)
        with self.refuses("OUT_OF_RANGE.*cannot shrink"):
            self.call("ControllerExpandVolume", volume_id=volume, capacity_range={"required_bytes": MIB, "limit_bytes": 32 * MIB})
        self.assertTrue(128 * MIB < daos("container", "query", "tank", label)["usage"]["quota_bytes"] <= 160 * MIB)
        with self.refuses("FAILED_PRECONDITION.*protect:on"):
            self.call("DeleteVolume", volume_id=volume)
        daos("container", "set-prop", "tank", label, "protect:off")
        for part in ("/.snapshots", "@monday"):
            with self.refuses("FAILED_PRECONDITION.*not created"):
                self.call("DeleteVolume", volume_id=volume + part)
        self.twice("DeleteVolume", volume_id=volume)
        self.assertEqual(labels(), before)
        self.assertIn(label, labels("--destroyed"))

    def test_interrupted_creation(self):
        volume = self.create("interrupted")
        label = label_of(volume)
        self.call("DeleteVolume", volume_id=volume)
        daos("container", "create", "tank", label)
        with ThreadPoolExecutor() as pool:
            volume, = set(pool.map(self.create, ["interrupted"] * 3))
        self.assertEqual(label_of(volume), label)
        self.assertEqual(daos("container", "query", *volume.split("/"))["container_type"], "POSIX")

    def test_handle_of_release_7(self):
        volume = "tank/" + label_of(self.create("earlier"))
        reply = self.call("ControllerExpandVolume", volume_id=volume, capacity_range={"required_bytes": 9 * MIB})
        self.assertEqual(int(reply["capacity_bytes"]), 9 * MIB)
        self.twice("DeleteVolume", volume_id=volume)
        self.assertNotIn(volume.removeprefix("tank/"), labels())

    def test_validation(self):
        def validate(volume, mode):
            reply = self.call("ValidateVolumeCapabilities", volume_id=volume, volume_capabilities=[capability(mode)])
            return "confirmed" if "confirmed" in reply else reply["message"]
        Path("mnt/valid").mkdir()
        Path("mnt/valid/file").touch()
        daos("container", "create", "tank", "untyped")
        daos("container", "create-snap", "--snap=valid", "tank", "home")
        for snapshot in ("valid", hex(daos("container", "list-snap", "tank", "home")[-1]["epoch"])):
            self.assertEqual(validate(f"tank/home@{snapshot}", 3), "confirmed")
            self.assertIn("cannot be written", validate(f"tank/home@{snapshot}", 5))
        self.assertEqual(validate("tank/home/valid", 5), "confirmed")
        self.assertIn("POSIX", validate("tank/untyped", 5))
        for part in ("@absent", "@0x10", "/absent", "/valid/file", "/valid/file/below"):
            with self.subTest(part), self.refuses("NOT_FOUND"):
                validate(f"tank/home{part}", 5)

    def test_other_containers(self):
        for label in ("home", "csi-claim-01234567"):
            if label != "home":
                daos("container", "create", "--attrs=csi-volume:1-0", "tank", label)
            for name in (label, daos("container", "query", "tank", label)["container_uuid"]):
                with self.refuses("FAILED_PRECONDITION.*not created"):
                    self.call("DeleteVolume", volume_id=f"tank/{name}")
            with self.refuses("INVALID_ARGUMENT.*not created"):
                self.call("ControllerExpandVolume", volume_id=f"tank/{label}", capacity_range={"required_bytes": MIB})
            self.assertIn(label, labels())
        for volume in ("tank/absent", "absent/home", HOSTILE):
            self.call("DeleteVolume", volume_id=volume)

    def test_bad_input(self):
        before = labels()
        for parameters, text in [({"colour": "red"}, "unknown parameter 'colour'"), ({"pool": HOSTILE}, "'pool'"), ({"pool": ""}, "'pool'"),
                                 ({"pool": "--help"}, "no pool '--help'"), ({"properties": "colour:red"}, "colour"),
                                 ({"properties": "rd_fac:1,label:home"}, "'label'"), ({"properties": "quota:1"}, "'quota'"),
                                 ({"file-oclass": "--help"}, "--help"), ({"chunk-size": "1\0"}, "'chunk-size'"),
                                 ({"file-oclass": "RP_XSF"}, "number of replicas"),
                                 ({"properties": "rd_fac:4"}, "rd_fac 4 needs 5 fault domains"),
                                 ({"file-oclass": "EC_8P2GX"}, "EC_8P2GX needs 10 fault domains"),
                                 ({"file-oclass": "S1", "properties": "rd_fac:1"}, "rd_fac asks for 1: choose another class")]:
            with self.subTest(parameters), self.refuses(f"INVALID_ARGUMENT.*{text}"):
                self.create("bad", parameters=parameters)
        for how, text in [({"block": {}, "access_mode": {"mode": 1}}, "Filesystem"), (capability(0), "access mode"),
                          (capability(fs_type="ext4"), "'ext4'"), (capability(mount_flags=["ro,pool=other"]), "'pool=other'")]:
            with self.subTest(how), self.refuses(f"INVALID_ARGUMENT.*{text}"):
                self.create("bad", volume_capabilities=[how])
        for size, text in [(-1, "INVALID_ARGUMENT"), (2**63 - 1, "OUT_OF_RANGE")]:
            with self.refuses(text):
                self.create("bad", size)
        with self.refuses("INVALID_ARGUMENT.*dataSource"):
            self.create("bad", volume_content_source={})
        with self.refuses("INVALID_ARGUMENT.*lacks name"):
            self.create("")
        self.assertEqual(labels(), before)


class Node(Case):
    commands = ["mounts", "node", "controller"]

    def test_two_pods(self):
        volume = self.create("shared", parameters={"properties": "rd_fac:1"})
        self.stage(volume, "stage")
        writer = self.publish(volume, "stage", "writer", capability(volume_mount_group="5000"))
        reader = self.publish(volume, "stage", "reader", readonly=True)
        subprocess.run(["sh", "-c", "mkdir d && head -c 8M /dev/urandom >d/file"], cwd=writer, user=1234, group=1234, check=True)
        status = (reader / "d/file").stat()
        self.assertEqual((status.st_size, status.st_gid, status.st_dev), (8 * MIB, 5000, writer.stat().st_dev))
        self.fails(errno.EROFS, (reader / "d/file").unlink)
        self.assertEqual(os.statvfs(writer).f_flag & (os.ST_NOSUID | os.ST_NODEV), os.ST_NOSUID | os.ST_NODEV)
        with self.refuses("ALREADY_EXISTS"):
            self.publish(volume, "stage", "reader")
        with self.refuses("ALREADY_EXISTS"):
            self.stage("tank/home", "stage")
        self.publish(volume, "stage", "third", capability(volume_mount_group="6000"))
        self.assertEqual((writer.stat().st_gid, (writer / "d").stat().st_gid), (6000, 5000))
        space = self.call("NodeGetVolumeStats", volume_id=volume, volume_path=str(reader))["usage"][0]
        self.assertTrue(8 * MIB < int(space["total"]) <= 16 * MIB)
        with self.refuses("FAILED_PRECONDITION"):
            self.call("DeleteVolume", volume_id=volume)
        self.release(volume, "stage", "writer", "reader", "third")
        with self.refuses("NOT_FOUND"):
            self.call("NodeGetVolumeStats", volume_id=volume, volume_path=str(reader))

    def test_static(self):
        home = Path("mnt")
        (home / "data set").mkdir()
        (home / "data set/file").write_text("old")
        (home / "out").symlink_to("/")
        (home / "up").symlink_to("..")
        daos("container", "create-snap", "--snap=a b,rw", "tank", "home")
        (home / "data set/file").write_text("new")
        for volume, how, text in [("tank/home/data set", capability(3), "new"),
                                  ("tank/home@a b,rw/data set/", capability(volume_mount_group="7"), "old")]:
            pod = self.publish(volume, "static", "pod", how)
            self.assertEqual((pod / "file").read_text(), text)
            self.fails(errno.EROFS, (pod / "new").mkdir)
            self.release(volume, "static", "pod")
        for volume, text in [("tank/home/out/etc", "NOT_FOUND.*'out'"), ("tank/home/up", "NOT_FOUND.*'up'"),
                             ("tank/home/data set/../..", r"INVALID_ARGUMENT.*'\.\.'"), ("tank/home/data set/file", "NOT_FOUND.*'file'"),
                             ("tank/absent", "NOT_FOUND"), ("tank/home@absent", "NOT_FOUND"), ("tank", "INVALID_ARGUMENT"),
                             ("tank/home@0x10", "NOT_FOUND.*no such snapshot"),
                             ("tank/home,pool=x", "INVALID_ARGUMENT"), (HOSTILE, "INVALID_ARGUMENT")]:
            with self.subTest(volume), self.refuses(text):
                self.publish(volume, "static", "pod")
            self.assertNotIn("pod", os.listdir(self.dir))
            self.release(volume, "static", "pod")

    def test_one_handle_with_other_options(self):
        self.publish("tank/home", "handle", "first")
        for how, flag in [(capability(3), os.ST_RDONLY), (capability(mount_flags=["noexec"]), os.ST_NOEXEC)]:
            self.assertEqual(os.statvfs(self.publish("tank/home", "handle", f"{flag}", how)).f_flag & (os.ST_RDONLY | os.ST_NOEXEC), flag)
        with self.refuses(r"ALREADY_EXISTS.*\(sync\)"):
            self.publish("tank/home", "handle", "second", capability(mount_flags=["sync"]))
        self.release("tank/home", "handle", "first", f"{os.ST_RDONLY}", f"{os.ST_NOEXEC}")
        for how in (capability(3), capability(mount_flags=["ro,noexec,nosuid"])):
            self.stage("tank/home", "handle", how)
            reader = self.publish("tank/home", "handle", "first", how)
            writer = self.publish("tank/home", "handle", "second", capability(mount_flags=["rw"]))
            (writer / "written").write_text(str(how))
            self.assertEqual((reader / "written").read_text(), str(how))
            self.fails(errno.EROFS, (reader / "written").unlink)
            self.assertEqual(os.statvfs(writer).f_flag & os.ST_NOEXEC, 0)
            self.release("tank/home", "handle", "first", "second")

    def test_sharing_by_group(self):
        for name, handle in [("new", lambda volume: volume), ("earlier", lambda volume: f"tank/{label_of(volume)}")]:
            volume = handle(self.create(name))
            pod = self.publish(volume, "group", "one", capability(volume_mount_group="5000"))
            self.assertTrue(shell(pod, "mkdir -p a/b; echo 1 >a/b/file; mkdir -m 700 private", 1000, 5000))
            self.assertTrue(shell(pod, "echo 2 >>a/b/file; touch a/b/new; ! test -r private", 1001, 5000))
            self.assertTrue(shell(pod, "test -r a/b/file && ! test -w a/b/file && ! test -w a", 1002, 6000))
            self.publish(volume, "group", "two", capability(volume_mount_group="6000"))
            for user, group in [(1000, 5000), (1002, 6000)]:
                self.assertTrue(shell(pod, f"mkdir {group}; touch {group}/file", user, group))
                self.assertTrue(shell(pod, f"echo 2 >>{group}/file; touch {group}/new", 1001, group))
            self.release(volume, "group", "one", "two")

    def test_static_volumes_keep_their_permissions(self):
        Path("mnt/lab").mkdir()
        os.chown("mnt/lab", 0, 7000)
        os.chmod("mnt/lab", 0o2750)
        own = self.create("handed on")
        for volume in ("tank/home/lab", "tank/home", "tank/" + daos("container", "query", "tank", "home")["container_uuid"], own + "/"):
            def permissions(name, how=None):
                pod = self.publish(volume, "lab", name, how)
                return pod.stat().st_mode, pod.stat().st_gid, os.listxattr(pod)
            self.assertEqual(permissions("plain"), permissions("grouped", capability(volume_mount_group="1000")), volume)
            self.release(volume, "lab", "plain", "grouped")

    def test_root_in_a_pod(self):
        volume = self.create("confined")
        pod = self.publish(volume, "confined", "root")
        Path("mnt/secret").touch()
        (pod / "link").mkdir(0o755)
        os.setxattr(pod / "link", "user.daos", os.getxattr("mnt", "user.daos"))
        for name in ("pool", "cont", "dfs"):
            self.fails(errno.EPERM, os.getxattr, pod, f"system.daos.{name}")
        refused = subprocess.run(["unshare", "--mount", "dfuse", "--replace", pod], stderr=subprocess.PIPE, text=True)
        self.assertIn("only its supervisor", refused.stderr)
        self.release(volume, "confined", "root")
        self.assertEqual(os.listdir(self.publish(volume, "confined", "root") / "link"), [])
        self.release(volume, "confined", "root")

    def test_bad_input(self):
        for word in ("dump-handles=/tmp/handles", "path=/", "allow-suid", "noatime,container=other", "thread-count=0", HOSTILE):
            with self.subTest(word), self.refuses("INVALID_ARGUMENT: unknown mount option"):
                self.stage("tank/home", "bad", capability(mount_flags=[word]))
        with self.refuses("INVALID_ARGUMENT.*'colour'"):
            self.stage("tank/home", "bad", volume_context={"colour": "red"})
        with self.refuses("INVALID_ARGUMENT.*fsGroup"):
            self.publish("tank/home", "bad", "pod", capability(volume_mount_group="-1"))
        with self.refuses("INVALID_ARGUMENT.*absolute"):
            self.call("NodeUnpublishVolume", volume_id="tank/home", target_path="mnt")
        for how in ({"block": {}, "access_mode": {"mode": 1}}, capability(8)):
            with self.refuses("FAILED_PRECONDITION"):
                self.stage("tank/home", "bad", how)
            with self.refuses("FAILED_PRECONDITION"):
                self.publish("tank/home", "bad", "pod", how)
        with self.refuses("FAILED_PRECONDITION.*staging_target_path"):
            self.call("NodePublishVolume", volume_id="tank/home", target_path=str(self.dir / "pod"), volume_capability=capability())
        self.assertEqual(os.listdir(self.dir / "bad"), [])


class Administration(Case):
    commands = ["mounts", "node", "controller"]

    def test_pool_with_a_new_label(self):
        volume, kept = self.create("renamed"), self.create("kept")
        label, earlier = label_of(volume), f"tank/{label_of(kept)}"
        dmg("pool", "set-prop", "tank", "label:lake")
        self.addCleanup(dmg, "pool", "set-prop", "lake", "label:tank")
        self.assertEqual(self.publish(volume, "renamed", "pod", capability(volume_mount_group="5")).stat().st_gid, 5)
        self.release(volume, "renamed", "pod")
        self.call("ControllerExpandVolume", volume_id=volume, capacity_range={"required_bytes": 9 * MIB})
        eventually(lambda: self.succeeds(lambda: self.twice("DeleteVolume", volume_id=volume)))
        with self.refuses("FAILED_PRECONDITION.*'lake'"):
            self.call("DeleteVolume", volume_id=earlier)
        left = {"tank/" + container["label"] for container in daos("container", "list", "lake")}
        self.assertEqual(left & {earlier, f"tank/{label}"}, {earlier})

    def test_readiness(self):
        def check(*options, before="true"):
            return subprocess.run(["unshare", "--mount", "sh", "-ec", f'{before}; exec daos-csi check "$@"', "sh", *options],
                                  stderr=subprocess.PIPE, text=True)
        for name in ("node", "controller"):
            self.assertEqual(csi.call(PREFIX, self.dir / f"{name}.sock", "Probe", {}), {"ready": {"value": True}})
        self.assertEqual(check("--fuse").returncode, 0)
        no_agent = "export DAOS_AGENT_DRPC_DIR=absent"
        config = Path("sys/etc/daos_agent.yml")
        settings = re.sub(r"(?m)^(log_file|telemetry\w*|name):.*\n", "", config.read_text())
        trial, mistyped = config.with_name("trial.yml"), config.with_name("mistyped.yml")
        trial.write_text(settings)
        mistyped.write_text(settings + "name: other\n")
        self.assertEqual(check(f"--agent-config={trial}", before=no_agent).returncode, 0)
        for failed, text in [(check("--fuse", before="mount --bind /dev/null /dev/fuse"), "/dev/fuse"), (check(before=no_agent), "agent"),
                             (check(f"--agent-config={mistyped}"), "not 'other'")]:
            self.assertEqual(failed.returncode, 1)
            self.assertIn(text, failed.stderr.splitlines()[0])


class UserNamespaces(Case):
    """Pods with hostUsers: false get an id-mapped bind. Those without must have the same rights as on any mount."""
    commands = ["mounts", "node", "controller"]
    FIRST_ID = 200000

    def setUp(self):
        self.volume = self.create(self._testMethodName)
        self.plain = self.publish(self.volume, "stage", "plain", capability(volume_mount_group="5000"))
        self.addCleanup(self.release, self.volume, "stage", "plain")
        self.sandbox = subprocess.Popen(["unshare", "--user", "cat"], stdin=subprocess.PIPE)
        self.addCleanup(self.sandbox.communicate)
        self.namespace = f"/proc/{self.sandbox.pid}/ns/user"
        eventually(lambda: os.readlink(self.namespace) != os.readlink("/proc/self/ns/user"))
        for kind in ("uid", "gid"):
            Path(f"/proc/{self.sandbox.pid}/{kind}_map").write_text(f"0 {self.FIRST_ID} 65536")
        self.tree = self.map_ids(self.plain)

    def map_ids(self, path):
        def syscall(*args):
            result = ctypes.CDLL(None, use_errno=True).syscall(*(ctypes.c_long(arg) if isinstance(arg, int) else arg for arg in args))
            if result < 0:
                raise OSError(ctypes.get_errno(), "syscall")
            return result
        tree = syscall(428, -100, bytes(path), 1)  # open_tree, a clone
        self.addCleanup(os.close, tree)
        with open(self.namespace) as namespace:
            syscall(442, tree, b"", 0x1000, struct.pack("4Q", 0x100000, 0, 0, namespace.fileno()), 32)  # mount_setattr, MOUNT_ATTR_IDMAP
        return tree

    def in_pod(self, script, user, group=5000):
        return subprocess.run(["nsenter", f"--user={self.namespace}", "setpriv", f"--reuid={user}", f"--regid={user}", f"--groups={group}",
                               "sh", "-ec", f"cd -P /proc/self/fd/{self.tree}; {script}"], pass_fds=[self.tree], umask=0o22).returncode == 0

    def test_files(self):
        self.assertTrue(self.in_pod("mkdir dir; echo 1 >dir/file; ln -s file dir/link; mkfifo dir/fifo", 1000))
        self.assertTrue(self.in_pod("chmod 660 dir/file; touch -d @5 dir", 1000))
        self.assertEqual({(path.lstat().st_uid, path.lstat().st_gid) for path in self.plain.rglob("*")}, {(1000, 5000)})
        self.assertTrue(self.in_pod("echo 2 >>dir/file; ! chmod 666 dir/file", 1001))
        self.assertTrue(shell(self.plain, "echo 3 >>dir/file", 1002, 5000))
        self.assertFalse(self.in_pod("cat dir/file", 1003, 6000))
        self.assertTrue(self.in_pod("chown 7:8 dir/file; chmod 600 dir/file; test $(wc -l <dir/file) = 3", 0))
        os.chown(self.plain / "dir/file", 70000, 70000)
        self.assertFalse(self.in_pod("cat dir/file", 0))

    def test_directories_above_a_snapshot(self):
        self.assertTrue(shell(self.plain, "for d in open closed denied opened; do mkdir -p $d/below; touch $d/below/file; done;"
                                          "chmod 750 closed; chmod 705 denied; chmod 700 opened", 1000, 5000))
        daos("container", "create-snap", "--snap=then", *self.volume.split("/"))
        for name in ("denied", "opened"):
            (self.plain / name).chmod(0o755)

        def sees(name, user, group, prefix=""):
            return shell(self.plain, f"{prefix} ls {name}/below/.snapshots/then/file", user, group)
        for case in [("opened", 0, 0), ("opened", 1000, 5000), ("closed", 1001, 5000), ("denied", 1001, 6000)]:
            self.assertTrue(sees(*case), case)
        for prefix in ("", "unshare --user --map-root-user"):
            self.assertTrue(sees("open", 1001, 5000, prefix))
            for case in [("opened", 1001, 5000), ("denied", 1001, 5000), ("denied", 5000, 1)]:
                self.assertFalse(sees(*case, prefix), case)
        for name in ("open", "denied", "opened"):
            self.assertEqual(self.in_pod(f"ls {name}/below/.snapshots/then/file", 1001), name == "open", name)
        self.assertTrue(self.in_pod("ls .snapshots/then/opened/below/file", 1000))
        self.tree = self.map_ids(self.plain / "closed/below")
        self.assertTrue(self.in_pod("ls file; ! ls .snapshots/then/file", 1001, 6000))

    def test_set_id_bits(self):
        file = self.plain / "program"
        file.touch()
        os.chown(file, 1000, 7000)
        for run, command, mode in [(lambda script: shell(self.plain, script, 0), "fallocate -l 1", 0o6777),
                                   (lambda script: shell(self.plain, script, 0), "setfacl -m u:1:r", 0o6777),
                                   (lambda script: shell(self.plain, script, 1000, 7000), "setfacl -m u:2:r", 0o6777),
                                   (lambda script: shell(self.plain, script, 1000), "setfacl -m u:3:r", 0o4777),
                                   (lambda script: self.in_pod(script, 1000), "setfacl -m u:4:r", 0o4777),
                                   (lambda script: self.in_pod(script, 1001), "fallocate -l 2", 0o777)]:
            file.chmod(0o6777)
            self.assertTrue(run(f"{command} program"))
            self.assertEqual(oct(file.stat().st_mode & 0o7777), oct(mode), command)

    def test_former_owner(self):
        """The kernel has not heard that another node gave the file away."""
        other = self.publish(self.volume + "/", "other stage", "other")
        self.addCleanup(self.release, self.volume + "/", "other stage", "other")
        (self.plain / "file").touch()
        for user in (1000, self.FIRST_ID + 1000):
            os.chown(self.plain / "file", 1000, 5000)
            fd = os.open(self.plain / "file", os.O_RDONLY) if user == 1000 else os.open("file", os.O_RDONLY, dir_fd=self.tree)
            self.addCleanup(os.close, fd)
            os.chown(other / "file", 1001, 5000)
            failed = subprocess.run([sys.executable, "-IS", "-c", f"import os; os.fchmod({fd}, 0o666)"], user=user, group=user,
                                    extra_groups=[], pass_fds=[fd], stderr=subprocess.PIPE, text=True)
            self.assertIn("PermissionError", failed.stderr)

    def test_upgrade(self):
        self.assertFalse(self.in_pod(f"{PREFIX}/bin/dfuse --replace .", 0))
        self.assertFalse(shell(self.plain, f"{PREFIX}/bin/dfuse --replace .", 1000))
        self.containers["mounts"].terminate()
        eventually(lambda: self.containers["mounts"].poll() is not None)
        self.kill("mounts")
        self.assertTrue(self.in_pod("touch file", 1000))
        self.assertEqual((self.plain / "file").stat().st_uid, 1000)
        self.start("mounts")

    def test_other_mounts_have_no_map(self):
        """The interception libraries need the caller's ids in every request."""
        self.fails(errno.EINVAL, self.map_ids, Path("mnt"))


class Takeover(Case):
    commands = ["mounts", "node"]

    def setUp(self):
        self.pod = self.publish("tank/home", "stage", "pod", capability(mount_flags=["write-behind=on"]))
        self.name = self._testMethodName
        self.plain = os.open(self.pod / f"{self.name}.plain", os.O_CREAT | os.O_RDWR | os.O_SYNC)
        self.locked = os.open(self.pod / self.name, os.O_CREAT | os.O_RDWR)
        fcntl.flock(self.locked, fcntl.LOCK_EX)
        self.served_by("mounts")
        self.count = 0

    def tearDown(self):
        for fd in (self.plain, self.locked):
            with contextlib.suppress(OSError):
                os.close(fd)
        self.release("tank/home", "stage", "pod")
        eventually(lambda: not any(map(dfuses, self.containers.values())))

    def served_by(self, command):
        eventually(lambda: all(bool(dfuses(container)) == (name == command) for name, container in self.containers.items()))

    def upgrade(self, command):
        self.containers[command].terminate()
        eventually(lambda: self.containers[command].poll() is not None)
        self.kill(command)
        self.start(command)

    def check(self, locked=True):
        self.count += 1
        if not locked:  # A process that has lost a lock changes nothing until it has closed that descriptor.
            for fd in (self.locked, self.plain):
                self.fails(errno.EIO, os.write, fd, b"late")
            os.dup2(self.plain, self.locked)
        os.pwrite(self.plain, b"x" * self.count, 0)
        self.assertEqual(Path(f"mnt/{self.name}.plain").read_bytes(), b"x" * self.count)
        with open(f"mnt/{self.name}") as other:
            if locked:
                self.fails(errno.EWOULDBLOCK, fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB)
                os.write(self.locked, b"delayed")
            else:
                fcntl.flock(other, fcntl.LOCK_EX)

    def test_upgrades(self):
        self.check()
        for commands in (["node"], ["mounts"], ["node", "mounts"], ["mounts", "node"]):
            for command in commands:
                self.containers[command].terminate()
            while commands:
                ended = eventually(lambda: [command for command in commands if self.containers[command].poll() is not None])
                self.assertEqual([self.containers[command].returncode for command in ended], [0])
                self.kill(ended[0])
                self.check()
                self.start(ended[0])
                commands.remove(ended[0])
            self.served_by("mounts")
            self.check()
        os.fsync(self.locked)
        self.assertEqual(Path(f"mnt/{self.name}").read_bytes(), b"delayed" * self.count)

    def test_slow_to_leave(self):
        """dfuse gets no CPU after it has sent its descriptors. Its container must not end before dfuse has finished."""
        dfuse, = dfuses(self.containers["mounts"])
        with subprocess.Popen(["strace", "-qq", "-o/dev/null", "-einject=sendmsg:delay_exit=1s", f"-p{dfuse}"]):
            eventually(lambda: "TracerPid:\t0" not in Path(f"/proc/{dfuse}/status").read_text())
            self.upgrade("mounts")
        self.check()

    def test_agent_misses_a_hold(self):
        """The first successor lacks the hold of its pool, and the second that of its session."""
        self.upgrade_while_agent_misses([1, 6])

    def test_agent_misses_the_import(self):
        """The first successor cannot use its handles, although they are open and it could get new ones."""
        self.upgrade_while_agent_misses([0])

    def upgrade_while_agent_misses(self, missing):
        listener = socket.socket(socket.AF_UNIX)
        (self.dir / "daos_agent.sock").unlink(missing_ok=True)
        listener.bind(str(self.dir / "daos_agent.sock"))
        listener.listen()
        threading.Thread(target=relay_to_agent, args=(listener, os.environ["DAOS_AGENT_DRPC_DIR"], missing), daemon=True).start()
        self.kill("node")
        with unittest.mock.patch.dict(os.environ, DAOS_AGENT_DRPC_DIR=str(self.dir)):
            self.start("node")
        self.containers["mounts"].terminate()
        self.containers["mounts"].wait()
        self.kill("mounts")
        self.check()
        self.assertEqual(missing, [])
        self.start("mounts")
        self.served_by("mounts")
        self.check()

    def test_kills(self):
        self.kill("node")
        self.check()
        self.start("node")
        for _ in range(2):
            os.fsync(self.locked)
            self.kill("mounts")
            self.check()
            self.start("mounts")
            self.served_by("mounts")
        os.fsync(self.locked)
        os.kill(eventually(lambda: dfuses(self.containers["mounts"]))[0], signal.SIGKILL)
        self.check()

    def test_successor_killed(self):
        """It dies while it waits for its predecessor, and so before it has a keeper. The next one comes too late for the lock."""
        predecessor, = dfuses(self.containers["mounts"])
        os.kill(predecessor, signal.SIGSTOP)
        self.containers["mounts"].kill()
        successor = eventually(lambda: dfuses(self.containers["node"]))[0]
        os.kill(self.containers["node"].pid, signal.SIGSTOP)
        os.kill(successor, signal.SIGKILL)
        self.kill("mounts")
        with open(f"mnt/{self.name}") as taker:
            fcntl.flock(taker, fcntl.LOCK_EX)
        os.kill(self.containers["node"].pid, signal.SIGCONT)
        self.check(locked=False)
        self.start("mounts")

    def test_open_after_unstaging(self):
        self.check()
        self.release("tank/home", "stage", "pod")
        eventually(lambda: not dfuses(self.containers["mounts"]))
        self.assertEqual(Path(f"mnt/{self.name}").read_bytes(), b"delayed")
        self.containers["mounts"].terminate()
        self.assertEqual(eventually(lambda: [status for status in [self.containers["mounts"].poll()] if status is not None]), [0])
        self.kill("mounts")
        self.start("mounts")

    def test_evicted(self):
        daos("container", "create", "--type=POSIX", "tank", "evicted")
        pod = self.publish("tank/evicted", "evicted", "evicted pod")
        daos("container", "evict", "--all", "tank", "evicted")
        self.fails(errno.ESHUTDOWN, eventually, lambda: (pod / str(time.monotonic())).mkdir())
        self.upgrade("mounts")
        self.release("tank/evicted", "evicted", "evicted pod")
        self.check()

    def test_destroyed_or_revoked(self):
        """No successor can open these volumes, so their calls fail. The other volume goes on."""
        pods = {}
        for name in ("destroyed", "revoked"):
            daos("container", "create", "--type=POSIX", "tank", name)
            pods[name] = self.publish(f"tank/{name}", name, f"{name} pod")
        daos("container", "destroy", "--force", "tank", "destroyed")
        daos("container", "evict", "--all", "tank", "revoked")
        daos("container", "update-acl", "tank", "revoked", "--entry=A::OWNER@:tT")
        self.kill("mounts")
        for (name, pod), code in zip(pods.items(), ("NOT_FOUND", "PERMISSION_DENIED")):
            eventually(lambda: f"the mount of 'tank/{name}' has ended" in (self.dir / "node.log").read_text())
            self.assertFalse(self.succeeds((pod / "waiting").mkdir, unless=OSError))
            self.fails(errno.ENOTCONN, (pod / "new").mkdir)
            with self.refuses(code):
                self.publish(f"tank/{name}", name, "new pod")
            self.release(f"tank/{name}", name, f"{name} pod")
        self.start("mounts")
        self.upgrade("node")
        self.check()

    def test_snapshot_destroyed(self):
        daos("container", "create", "--type=POSIX", "tank", "scheduled")
        writer = self.publish("tank/scheduled", "writing", "writer")
        daos("container", "create-snap", "--snap=monday", "tank", "scheduled")
        pod = self.publish("tank/scheduled@monday", "snapshot", "reader")
        daos("container", "destroy-snap", "--snap=monday", "tank", "scheduled")

        def outdate():
            writer.chmod(writer.stat().st_mode ^ 1)
            os.listdir(pod)
        self.fails(errno.ESTALE, eventually, outdate)
        self.upgrade("mounts")
        self.release("tank/scheduled@monday", "snapshot", "reader")
        self.release("tank/scheduled", "writing", "writer")
        self.check()

    def test_rollback(self):
        """The new pod's dfuse cannot start. That pod ends when it is told to, although the mount is `hard`."""
        pod = self.publish("tank/home/", "hard", "hard pod", capability(mount_flags=["hard"]))
        self.containers["mounts"].terminate()
        self.containers["mounts"].wait()
        self.kill("mounts")
        self.check()
        with unittest.mock.patch.dict(os.environ, DAOS_AGENT_DRPC_DIR=str(self.dir / "absent")):
            self.start("mounts")
        log = self.dir / "mounts.log"
        eventually(lambda: all(f"no dfuse serves '{name}'" in log.read_text() for name in ("tank/home", "tank/home/")))
        self.containers["mounts"].terminate()
        eventually(lambda: self.containers["mounts"].poll() is not None)
        self.kill("mounts")
        self.check()
        self.assertIn(self.name, os.listdir(pod))
        self.start("mounts")
        self.release("tank/home/", "hard", "hard pod")

    def test_invalid_attributes(self):
        daos("container", "create", "--type=POSIX", "tank", "mistyped")
        pod = self.publish("tank/mistyped", "mistyped", "mistyped pod")
        daos("container", "set-attr", "tank", "mistyped", "dfuse-attr-time:5mn,dfuse-snapshot-dir:a/b")
        self.upgrade("mounts")
        for name in ("attr-time", "snapshot-dir"):
            eventually(lambda: re.search(f"dfuse-{name}.*goes on without it", (self.dir / "node.log").read_text()))
        (pod / "file").write_text("served")
        self.release("tank/mistyped", "mistyped", "mistyped pod")
        self.check()

    def test_change_under_way(self):
        """The keeper is late, and a successor cannot tell whose change it is.

        The process may make none until it has closed the descriptor of its lost lock."""
        os.pwrite(self.plain, bytes(MIB), 0)
        dfuse, = dfuses(self.containers["mounts"])
        keeper, = (int(pid) for pid in os.listdir("/proc") if pid.isdigit()
                   and process_status(pid)[::2] == ("dfuse-keeper", self.containers["mounts"].pid))
        engines = [int(pid) for pid in os.environ["ENGINES"].split()]
        with open(f"mnt/{self.name}.plain", "rb", 0) as other, ThreadPoolExecutor() as pool:
            for pid in engines:
                os.kill(pid, signal.SIGSTOP)
            write = pool.submit(os.pwrite, self.plain, b"under way", 0)
            time.sleep(1)
            os.kill(dfuse, signal.SIGSTOP)
            for pid in engines:
                os.kill(pid, signal.SIGCONT)
            eventually(lambda: os.pread(other.fileno(), 9, 0) == b"under way")
            os.kill(keeper, signal.SIGSTOP)
            os.kill(dfuse, signal.SIGKILL)
            with open(f"mnt/{self.name}") as taker:
                fcntl.flock(taker, fcntl.LOCK_EX)
            os.kill(keeper, signal.SIGCONT)
            write.exception()
        self.fails(errno.EIO, (self.pod / f"{self.name}.plain").write_text, "again")
        self.assertIn(f"{self.name}'; close that file", (self.dir / "mounts.log").read_text())
        os.dup2(self.plain, self.locked)
        eventually(lambda: self.succeeds(os.pwrite, self.plain, b"again", 0, unless=OSError))

    def test_both_killed(self):
        for container in self.containers.values():
            os.killpg(container.pid, signal.SIGSTOP)
        self.kill("node")
        self.kill("mounts")
        self.start("mounts", "node")
        self.fails(errno.ENOTCONN, (self.pod / "lost").mkdir)
        self.assertIn(self.name, os.listdir(self.publish("tank/home", "stage", "pod")))


class WithoutServers(Case):
    commands = ["mounts", "node", "controller"]

    def test_calls_end(self):
        volume = self.create("stranded")
        pod = self.publish(volume, "stage", "pod")
        (pod / "file").write_text("kept")
        for command in ("node", "controller"):
            self.kill(command)
        self.start("node", "controller", timeout=2)

        def is_ready(name):
            return csi.call(PREFIX, self.dir / f"{name}.sock", "Probe", {})["ready"].get("value", False)
        eventually(lambda: is_ready("node"))
        for pid in os.environ["ENGINES"].split():
            os.kill(int(pid), signal.SIGSTOP)
            self.addCleanup(os.kill, int(pid), signal.SIGCONT)
        self.assertEqual([is_ready("node"), is_ready("controller")], [True, False])
        for attempt in [lambda: self.create("never"), lambda: self.call("DeleteVolume", volume_id=volume),
                        lambda: self.call("ControllerExpandVolume", volume_id=volume, capacity_range={"required_bytes": 9 * MIB}),
                        lambda: self.call("NodeGetVolumeStats", volume_id=volume, volume_path=str(pod)),
                        lambda: self.publish("tank/home", "other", "second"),
                        lambda: self.publish(volume, "stage", "second", capability(volume_mount_group="5"))]:
            with self.refuses("UNAVAILABLE: no answer in 2 s"):
                attempt()
            self.assertNotIn("second", os.listdir(self.dir))
        eventually(lambda: self.succeeds(self.release, volume, "stage", "pod"))
        self.doCleanups()
        eventually(lambda: is_ready("controller"))
        eventually(lambda: self.succeeds(self.release, "tank/home", "other"))
        eventually(lambda: self.succeeds(self.publish, volume, "stage", "pod"))
        self.assertEqual((pod / "file").read_text(), "kept")


class Delayed(Case):
    """Closed files with write-behind all outlast servers that stall for longer than a call waits."""
    CALL_S = 5

    def setUp(self):
        self.name = self._testMethodName
        with unittest.mock.patch.dict(os.environ, DAOS_OP_TIMEOUT=str(self.CALL_S), DAOS_SILENCE_TIMEOUT=str(self.CALL_S)):
            self.start("mounts", "node")
        self.addCleanup(self.clean)
        self.addCleanup(self.signal_engines, signal.SIGCONT)
        self.pod = self.publish("tank/home", "stage", "pod", capability(mount_flags=["write-behind=all"]))
        eventually(lambda: self.succeeds(self.write_and_stall, unless=OSError))

    def signal_engines(self, number):
        for pid in os.environ["ENGINES"].split():
            os.kill(int(pid), number)

    def write_and_stall(self):
        """It fails if the mount has not delayed the last file."""
        self.signal_engines(signal.SIGCONT)
        self.written = Path(tempfile.mkdtemp(dir=self.pod))
        for number in range(20):
            (self.written / str(number)).write_text("early")
        self.signal_engines(signal.SIGSTOP)
        (self.written / "last").write_text("kept")

    def check(self):
        self.signal_engines(signal.SIGCONT)
        eventually(lambda: not dfuses(self.containers["mounts"]))
        self.assertEqual(Path("mnt", self.written.name, "last").read_text(), "kept")
        self.assertNotIn("lost", (self.dir / "mounts.log").read_text())

    def test_upgrade(self):
        self.containers["mounts"].terminate()
        eventually(lambda: "cannot hand over" in (self.dir / "mounts.log").read_text())
        self.check()
        self.assertEqual((self.written / "last").read_text(), "kept")

    def test_unstaging(self):
        self.release("tank/home", "stage", "pod")
        time.sleep(3 * self.CALL_S)
        self.check()


class Unreadable(Case):
    def rank(self, verb):
        dmg("system", verb, "--ranks=3")

    def test_successor_serves(self):
        """Calls fail while the rank with the top directory is away, and work again when it is back."""
        with unittest.mock.patch.dict(os.environ, DAOS_OP_TIMEOUT="5", DAOS_SILENCE_TIMEOUT="5"):
            self.start("mounts", "node")
        pod = self.publish("lonely/fragile", "stage", "pod")
        (pod / "file").write_text("kept")
        self.rank("stop")
        self.kill("mounts")
        eventually(lambda: "a new one has taken over" in (self.dir / "node.log").read_text())
        self.fails(errno.EIO, (pod / "file").read_text)
        self.rank("start")
        eventually(lambda: self.succeeds((pod / "file").read_text, unless=OSError))
        self.assertEqual((pod / "file").read_text(), "kept")
        (pod / "new").mkdir()


if __name__ == "__main__":
    unittest.main()

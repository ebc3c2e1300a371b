"""A local system of the benchmark's own."""
import json
import os
import signal
import socket
import subprocess
import time

from .link import LOOPBACK
from .procs import Failed, call, children_of, die, last_lines, own_child


def port_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("", port))
        except OSError:
            return False
    return True


class System:
    """daos_server with its engines, daos_agent, a pool, a container and mounts, in one directory."""

    POOL, CONT, RANKS = "bench", "home", 4

    def __init__(self, prefix, directory, ranks=RANKS, secure=True, targets=1, link=LOOPBACK, encrypt_storage=False, encrypt_fabric=False,
                 io_uring=True):
        self.prefix, self.dir, self.ranks = prefix, directory, ranks
        self.secure, self.targets, self.link = secure, targets, link
        self.encrypt_storage, self.encrypt_fabric = encrypt_storage, encrypt_fabric
        self.bin = os.path.join(prefix, "bin")
        self.procs = []  # (name, Popen), in the order of their start
        self.mounts = {}  # directory -> Popen
        self.env = dict(os.environ, PATH=self.bin + ":" + os.environ["PATH"],
                        DAOS_DEFAULT_RD_FAC="0",  # most rows name the redundancy that they measure
                        DAOS_AGENT_DRPC_DIR=os.path.join(directory, "agent"))
        if not io_uring:
            self.env["DAOS_IO_URING"] = "0"
        if len(self.env["DAOS_AGENT_DRPC_DIR"]) > 80:
            die(f"{directory}: too long for the path of a socket; use --dir")
        for sub in ("etc", "log", "run", "agent"):
            os.makedirs(os.path.join(directory, sub), exist_ok=True)
        self.mgmt = ["dmg", "-o", self.path("etc", "daos_control.yml")]

    def path(self, *parts):
        return os.path.join(self.dir, *parts)

    def transport(self, role):
        text = f"transport_config:\n  allow_insecure: {'false' if self.secure else 'true'}\n"
        if self.secure:
            certs = self.path("etc", "certs")
            text += f"  ca_cert: {certs}/daosCA.crt\n  cert: {certs}/{role}.crt\n  key: {certs}/{role}.key\n"
        if role == "server" and self.secure:
            text += f"  encrypt_fabric: {'true' if self.encrypt_fabric else 'false'}\n"
        return text

    def configure(self, scm_gib, bdev_gib):
        self.size_gib = max(1, self.ranks * bdev_gib * 9 // 10)
        first = int(os.environ.get("DAOS_TEST_PORT", 15000))
        for base in range(first, first + 5000, 128):  # below the ports that the kernel gives to connections
            ports = [base, base + 1] + [base + 8 + 4 * i + k for i in range(self.ranks) for k in range(self.targets + 1)]
            if base not in self.link.used_ports and all(port_free(p) for p in ports):
                break
        else:
            die("no free ports")
        if self.link is not LOOPBACK:  # port_free() cannot see into a namespace
            self.link.used_ports.add(base)
        host = self.link.server_host
        self.telemetry_port = base + 1
        self.fabric_ports = ports[2:]
        common = f"name: daos_server\nport: {base}\n"
        yml = common + self.transport("server") + (f"mgmt_svc_replicas: [{host}]\nprovider: ofi+tcp\nsocket_dir: {self.path('run')}\n"
                                                   f"control_iface: {self.link.interface}\ntelemetry_port: {self.telemetry_port}\n"
                                                   f"control_log_file: {self.path('log', 'daos_server.log')}\nengines:\n")
        for i in range(self.ranks):
            yml += (f"- targets: {self.targets}\n  fault_path: /local/rank{i}\n  fabric_iface: {self.link.interface}\n"
                    f"  fabric_iface_port: {base + 8 + 4 * i}\n  log_file: {self.path('log', f'engine{i}.log')}\n"
                    f"  storage:\n  - class: file\n    scm_mount: {self.path('storage', f'engine{i}', 'scm')}\n"
                    f"    scm_size: {scm_gib}\n  - class: file\n"
                    f"    bdev_list: [{self.path('storage', f'engine{i}', 'nvme')}]\n    bdev_size: {bdev_gib}\n")
        if self.encrypt_storage:
            with open(os.open(self.path("etc", "storage.key"), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write(os.urandom(32).hex())
            yml += f"encryption_key_file: {self.path('etc', 'storage.key')}\n"
        agent = common + self.transport("agent") + (f"access_points: [{host}]\nruntime_dir: {self.path('agent')}\n"
                                                    f"log_file: {self.path('log', 'daos_agent.log')}\n")
        for name, text in (("daos_server", yml), ("daos_agent", agent),
                           ("daos_control", common + self.transport("admin") + f"hostlist: [{host}]\n")):
            with open(self.path("etc", name + ".yml"), "w") as f:
                f.write(text)

    def spawn(self, name, argv, side=None):
        argv = (self.link.client if side is None else side) + argv
        with open(self.path("log", name + ".out"), "a") as out:
            return subprocess.Popen(argv, stdout=out, stderr=out, stdin=subprocess.DEVNULL, env=self.env,
                                    preexec_fn=own_child)

    def call(self, argv, timeout=60):
        return call(self.link.client + [os.path.join(self.bin, argv[0])] + argv[1:], timeout, env=self.env)

    def start(self):
        """Servers and agent; returns when all ranks have joined."""
        if self.secure:
            self.call(["daos_server", "generate-certs", "--dir", self.path("etc", "certs")])
        server = self.spawn("daos_server", [os.path.join(self.bin, "daos_server"), "start", "-o",
                                            self.path("etc", "daos_server.yml"), "--auto-format"], self.link.server)
        self.procs.append(("daos_server", server))
        agent = self.spawn("daos_agent", [os.path.join(self.bin, "daos_agent"), "-o", self.path("etc", "daos_agent.yml")])
        self.procs.append(("daos_agent", agent))
        end = time.monotonic() + 60
        while True:
            try:
                joined = self.call(self.mgmt + ["-j", "system", "query"]).count('"state": "joined"')
            except Failed:
                joined = 0
            if joined >= self.ranks:
                break
            if server.poll() is not None:
                raise Failed(f"daos_server ended: {last_lines(self.path('log', 'daos_server.out'))}")
            if time.monotonic() > end:
                raise Failed(f"only {joined} of {self.ranks} ranks joined: {last_lines(self.path('log', 'daos_server.log'))}")
            time.sleep(0.02)
        while not os.path.exists(self.path("agent", "daos_agent.sock")):
            if agent.poll() is not None or time.monotonic() > end:
                raise Failed(f"daos_agent does not answer: {last_lines(self.path('log', 'daos_agent.out'))}")
            time.sleep(0.01)
        self.engines = children_of(server.pid)

    def create(self, redundant=False):
        if redundant:  # as users get it
            del self.env["DAOS_DEFAULT_RD_FAC"]
        self.call(self.mgmt + ["pool", "create", f"--size={self.size_gib}GiB", self.POOL])
        self.call(["daos", "container", "create", "--type=POSIX", self.POOL, self.CONT])

    def engine_of(self, rank):
        """The process of a rank: both know the fault domain."""
        members = json.loads(self.call(self.mgmt + ["-j", "system", "query"]))["response"]["members"]
        domain = next(m["fault_domain"] for m in members if m["rank"] == rank)
        for pid in self.engines:
            with open(f"/proc/{pid}/cmdline") as f:
                if f"--fault-domain={domain}" in f.read().split("\0"):
                    return pid
        raise Failed(f"no engine has the fault domain {domain}")

    def wait_disabled(self, pool, nr):
        """Until that many targets of a pool are out of use."""
        end = time.monotonic() + 60
        while f"disabled={nr}" not in self.call(["daos", "pool", "query", pool]):
            if time.monotonic() > end:
                raise Failed(f"pool {pool} does not come to {nr} disabled targets")
            time.sleep(0.1)

    def mount(self, name, *options, cont=CONT):
        where = self.path(name)
        os.makedirs(where, exist_ok=True)
        proc = self.spawn("dfuse." + name, [os.path.join(self.bin, "dfuse"), "--foreground", "-m", where, "--pool",
                                            self.POOL, "--container", cont] + list(options))
        wait_mounted(where, proc, self.path("log", "dfuse." + name + ".out"))
        self.mounts[where] = proc
        return where

    def pids(self):
        live = [p.pid for _, p in self.procs if p.poll() is None]
        return live + self.engines + [p.pid for p in self.mounts.values()]

    def stop(self):
        for where, proc in self.mounts.items():
            unmount(where, proc)
        self.mounts = {}
        for name, proc in reversed(self.procs):
            end_process(proc, 30)
        self.procs = []
        for pid in getattr(self, "engines", []):  # only if the server could not end them
            try:
                with open(f"/proc/{pid}/cmdline") as f:
                    if self.dir in f.read():
                        os.kill(pid, signal.SIGKILL)
            except OSError:
                pass
        self.engines = []


def wait_mounted(where, proc, log):
    end = time.monotonic() + 30
    while not os.path.ismount(where):
        if proc.poll() is not None or time.monotonic() > end:
            end_process(proc, 2)
            raise Failed(f"cannot mount {os.path.basename(where)}: {last_lines(log)}")
        time.sleep(0.002)


def unmount(where, proc):
    for flags in ("-u", "-u", "-uz"):
        done = subprocess.run(["fusermount3", flags, where], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        if done.returncode == 0 or not os.path.ismount(where):
            break
        time.sleep(0.3)
    end_process(proc, 10)


def end_process(proc, seconds):
    """Its own end is waited for, then it is asked, then it is made to."""
    for sig, patience in ((None, 0.2), (signal.SIGTERM, seconds), (signal.SIGKILL, 10)):
        if proc.poll() is None and sig is not None:
            proc.send_signal(sig)
        try:
            proc.wait(patience)
            return
        except subprocess.TimeoutExpired:
            pass

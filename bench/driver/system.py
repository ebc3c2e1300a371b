"""A system of the benchmark's own. Every group gets one from System.running()."""
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from .procs import Failed, call, children_of, die, last_lines, own_child

CLIENT = "client"  # the node of the agent, the mounts and the programs
MEMORY = "/dev/shm"
WAIT_S = 120


def wait_for(what, holds, pause_s=0.2):
    end = time.monotonic() + WAIT_S
    while True:
        with contextlib.suppress(Failed):
            if holds():
                return
        if time.monotonic() > end:
            raise Failed(f"{what}: not within {WAIT_S} s")
        time.sleep(pause_s)


def port_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


class System:
    """Servers with their engines, an agent and mounts, in one directory. Here one server on loopback has all engines.

    Each engine has files of scm_gib and bdev_gib; 0 leaves a size or memory_mib to the server. Unless the system is `redundant`,
    its pools have no redundancy by default, because most rows name the one that they measure.
    """

    POOL, CONT, RANKS = "bench", "home", 4
    INTERFACE = "lo"

    @classmethod
    @contextlib.contextmanager
    def running(cls, prefix, parent, ranks=RANKS, pool=(), container=(), **options):
        """Starts a system in a new directory under parent, and creates POOL and the POSIX container CONT with these options.

        None leaves one out. A pool without options takes nine tenths of the drives. At the end the storage is removed.
        """
        directory = tempfile.mkdtemp(prefix="daos-bench." if parent == MEMORY else "s.", dir=parent)
        os.chmod(directory, 0o755)  # some programs run as another user
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, directory if parent == MEMORY else os.path.join(directory, "storage"), ignore_errors=True)
            system = cls(prefix, directory, ranks, **options)
            stack.callback(system.stop)
            system.wire()
            system.configure()
            system.start()
            if pool is not None:
                system.dmg("pool", "create", *(pool or [f"--size={max(1, ranks * system.bdev_gib * 9 // 10)}GiB"]), cls.POOL)
                if container is not None:
                    system.call(["daos", "container", "create", "--type=POSIX", *container, cls.POOL, cls.CONT])
            yield system

    def __init__(self, prefix, directory, ranks, targets=1, scm_gib=1, bdev_gib=3, memory_mib=0, redundant=False, secure=True,
                 encrypt_storage=False, encrypt_fabric=False, io_uring=True, env=None):
        self.prefix, self.dir, self.ranks, self.targets = prefix, directory, ranks, targets
        self.scm_gib, self.bdev_gib, self.memory_mib = scm_gib, bdev_gib, memory_mib
        self.secure, self.encrypt_storage, self.encrypt_fabric = secure, encrypt_storage, encrypt_fabric
        self.bin, self.lib = os.path.join(prefix, "bin"), os.path.join(prefix, "lib64")
        self.servers = {"s0": range(ranks)}  # the ranks of each node
        self.client_entry = []  # a command that starts with these words runs on the client's node
        self.procs = {}  # Popen by node or name, in the order of their start
        self.engines = []
        self.mounts = {}  # Popen by directory
        self.env = dict(os.environ, PATH=self.bin + ":" + os.environ["PATH"], LD_LIBRARY_PATH=self.lib,
                        DAOS_AGENT_DRPC_DIR=self.path("agent"), **(env or {}))
        self.server_env = {} if io_uring else {"DAOS_IO_URING": "0"}  # in addition
        if not redundant:
            self.env["DAOS_DEFAULT_RD_FAC"] = "0"
        if len(self.env["DAOS_AGENT_DRPC_DIR"]) > 80:
            die(f"{directory}: too long for the path of a socket; use --dir")
        for sub in ("etc", "log", "run", "agent"):
            os.makedirs(self.path(sub), exist_ok=True)
        self.mgmt = ["dmg", "-o", self.path("etc", "control.yml")]

    def path(self, *parts):
        return os.path.join(self.dir, *parts)

    # -- the network

    def wire(self):
        """Chooses the ports."""
        first = int(os.environ.get("DAOS_TEST_PORT", 15000))
        for base in range(first, first + 5000, 128):  # below the ports that the kernel gives to connections
            self.port, self.telemetry_port = base, base + 1
            self.fabric_ports = [self.fabric_port(rank) + k for rank in range(self.ranks) for k in range(self.targets + 1)]
            if all(port_free(port) for port in (self.port, self.telemetry_port, *self.fabric_ports)):
                return
        die("no free ports")

    def fabric_port(self, rank):
        return self.port + 8 + max(4, self.targets + 1) * rank

    def address(self, rank):
        return "localhost"

    def inside(self, node):
        """The words that make a command run on that node."""
        return self.client_entry if node == CLIENT else []

    # -- the configuration

    def server_keys(self, node):
        return f"provider: ofi+tcp\nsocket_dir: {self.path('run')}\n"

    def engine_keys(self, rank):
        return f"  fault_path: /local/rank{rank}\n  log_file: {self.path('log', f'engine{rank}.log')}\n"

    def tier(self, rank, name):
        return self.path("storage", f"engine{rank}", name)

    def metadata_tier(self, rank):
        return f"  - class: file\n    scm_mount: {self.tier(rank, 'scm')}\n" + f"    scm_size: {self.scm_gib}\n" * bool(self.scm_gib)

    def bulk_tier(self, rank):
        return f"  - class: file\n    bdev_list: [{self.tier(rank, 'nvme')}]\n" + f"    bdev_size: {self.bdev_gib}\n" * bool(self.bdev_gib)

    def write_file(self, name, role, keys):
        text = f"port: {self.port}\ntransport_config:\n  allow_insecure: {json.dumps(not self.secure)}\n"
        if self.secure:
            certs = self.path("etc", "certs")
            text += f"  ca_cert: {certs}/daosCA.crt\n  cert: {certs}/{role}.crt\n  key: {certs}/{role}.key\n"
            if role == "server":
                text += f"  encrypt_fabric: {json.dumps(self.encrypt_fabric)}\n"
        with open(self.path("etc", name + ".yml"), "w") as f:
            f.write(text + keys)

    def configure(self):
        hosts = [self.address(ranks[0]) for ranks in self.servers.values()]
        replicas = ", ".join(hosts[:3])
        if self.secure:
            self.call(["daos_server", "generate-certs", "--dir", self.path("etc", "certs")])
        self.write_file("control", "admin", f"hostlist: [{', '.join(hosts)}]\n")
        self.write_file("agent", "agent", f"access_points: [{replicas}]\nruntime_dir: {self.path('agent')}\n")
        common = f"mgmt_svc_replicas: [{replicas}]\ncontrol_iface: {self.INTERFACE}\ntelemetry_port: {self.telemetry_port}\n"
        if self.encrypt_storage:
            with open(os.open(self.path("etc", "storage.key"), os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
                f.write(os.urandom(32).hex())
            common += f"encryption_key_file: {self.path('etc', 'storage.key')}\n"
        for node, ranks in self.servers.items():
            keys = common + self.server_keys(node) + "engines:\n"
            for rank in ranks:
                keys += f"- targets: {self.targets}\n  fabric_iface: {self.INTERFACE}\n  fabric_iface_port: {self.fabric_port(rank)}\n"
                if self.memory_mib:
                    keys += f"  memory_budget: {self.memory_mib}MiB\n"
                keys += self.engine_keys(rank) + "  storage:\n" + self.metadata_tier(rank) + self.bulk_tier(rank)
            self.write_file(node, "server", keys)

    # -- the processes

    def spawn(self, name, argv, node=CLIENT):
        with open(self.path("log", name + ".out"), "a") as out:
            return subprocess.Popen(self.inside(node) + argv, stdout=out, stderr=out, stdin=subprocess.DEVNULL,
                                    env=self.env if node == CLIENT else {**self.env, **self.server_env}, preexec_fn=own_child)

    def call(self, argv, timeout=WAIT_S):
        return call(self.inside(CLIENT) + [os.path.join(self.bin, argv[0])] + argv[1:], timeout, env=self.env)

    def dmg(self, *args, timeout=WAIT_S):
        return json.loads(self.call([*self.mgmt, "-j", *args], timeout))["response"]

    def start_server(self, node):
        argv = [os.path.join(self.bin, "daos_server"), "start", "--auto-format", "-o", self.path("etc", node + ".yml")]
        self.procs[node] = self.spawn(node, argv, node)

    def ended(self):
        return [name for name, proc in self.procs.items() if proc.poll() is not None]

    def is_up(self):
        states = [member["state"] for member in self.dmg("system", "query")["members"]]
        return states == ["joined"] * self.ranks and os.path.exists(self.path("agent", "daos_agent.sock"))

    def start(self):
        """Servers and agent; returns when all ranks have joined."""
        for node in self.servers:
            self.start_server(node)
        self.procs[CLIENT] = self.spawn(CLIENT, [os.path.join(self.bin, "daos_agent"), "-o", self.path("etc", "agent.yml")])
        wait_for("the start of the system", lambda: self.ended() or self.is_up(), 0.02 * len(self.servers))
        for name in self.ended():
            raise Failed(f"{'daos_agent' if name == CLIENT else 'daos_server'} ended: {last_lines(self.path('log', name + '.out'))}")
        self.find_engines()

    def find_engines(self):
        self.engines = [pid for node in self.servers for pid in children_of(self.procs[node].pid)]
        return self.engines

    def engine_of(self, rank):
        """The process of a rank: both know the fault domain."""
        members = self.dmg("system", "query")["members"]
        domain = next(m["fault_domain"] for m in members if m["rank"] == rank)
        for pid in self.engines:
            with open(f"/proc/{pid}/cmdline") as f:
                if f"--fault-domain={domain}" in f.read().split("\0"):
                    return pid
        raise Failed(f"no engine has the fault domain {domain}")

    def wait_disabled(self, pool, nr):
        """Until that many targets of a pool are out of use."""
        wait_for(f"{nr} disabled targets in pool {pool}", lambda: f"disabled={nr}" in self.call(["daos", "pool", "query", pool]))

    def mount(self, name, *options, cont=CONT):
        where = self.path(name)
        os.makedirs(where, exist_ok=True)
        proc = self.spawn("dfuse." + name, [os.path.join(self.bin, "dfuse"), "--foreground", "-m", where, "--pool",
                                            self.POOL, "--container", cont] + list(options))
        wait_mounted(where, proc, self.path("log", "dfuse." + name + ".out"))
        self.mounts[where] = proc
        return where

    def unmount(self, where):
        unmount(where, self.mounts.pop(where))

    @contextlib.contextmanager
    def mounted(self, cont=CONT, *options):
        """A new mount, which has cached nothing."""
        where = self.mount(os.path.basename(tempfile.mkdtemp(prefix="m.", dir=self.dir)), *options, cont=cont)
        try:
            yield where
        finally:
            self.unmount(where)

    def pids(self):
        live = [p.pid for p in self.procs.values() if p.poll() is None]
        return live + self.engines + [p.pid for p in self.mounts.values()]

    def end_processes(self):
        for proc in reversed(self.procs.values()):
            end_process(proc, 30)

    def stop(self):
        for where in list(self.mounts):
            self.unmount(where)
        self.end_processes()
        self.procs = {}
        for pid in self.engines:  # only if the server could not end them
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

"""The mounts and clients of a run, and the faults that happen to them.

A fault is a generator. Its first part runs between two calls of a round's histories, and the rest after their last call.
"""
import contextlib
import errno
import json
import os
import signal
import subprocess
import threading
import time
from typing import Any

from client import Client
from keepers import absent_keepers
from killed import killed_writers
from nodes import dead_nodes, fenced_nodes
from races import Violation

WAIT_MAX_S = 180
REOPEN_S = 15  # DELEG_REOPEN_MS


def wait_until(condition, what):
    give_up_at = time.monotonic() + WAIT_MAX_S
    while not condition():
        if time.monotonic() > give_up_at:
            raise Violation(f"waited in vain until {what}")
        time.sleep(0.05)


def run(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


class Mount:
    def __init__(self, path, command, environment=None):
        self.path, self.command, self.environment = path, [*command, "--foreground", "-m", path], os.environ | (environment or {})
        os.makedirs(path, exist_ok=True)
        self.start()

    def start(self):
        with open(self.path + ".log", "a") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, env=self.environment)
        wait_until(lambda: os.path.ismount(self.path) or self.process.poll() is not None, f"{self.path} is mounted")
        if self.process.returncode is not None:
            raise Violation(f"dfuse has ended; see {self.path}.log")

    def stop(self):
        run("fusermount3", "-uz", self.path)
        return self.process.wait(WAIT_MAX_S)


class Lane:
    """Clients that make one call at a time, beside those of other lanes. Each mount has one without a library, and one with."""

    def __init__(self, site: "Site") -> None:
        self.site, self.call_nr, self.refused_nr, self.resident_nr = site, 0, 0, 0
        self.clients = [Client(f"m{n}", mount, {}) for n, mount in enumerate(site.mounts)]
        for n, (library, no_bypass) in enumerate([("pil4dfs", "0"), ("ioil", "1"), ("pil4dfs", "1")]):
            environment = {"LD_PRELOAD": f"{site.options.prefix}/lib64/lib{library}.so", "D_IL_NO_BYPASS": no_bypass}
            if not os.path.exists(environment["LD_PRELOAD"]):
                raise Violation(f"{environment['LD_PRELOAD']} does not exist")
            self.clients.append(Client(f"m{n}+{library}", site.mounts[n], environment))
        self.reader, self.hidden = (Client(os.path.basename(mount.path), mount, {}) for mount in site.guest_mounts)

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self)["site"], name)


class Site(Lane):
    """Three mounts of one container, and two for guests. It is also the first lane."""

    def __init__(self, options):
        self.options, self.scratch, self.container = options, options.scratch, (options.pool, options.container)
        self.is_full, self.cut_nr = False, 0
        command = ["dfuse", "--pool", options.pool, "--cont", options.container, *options.dfuse_option]
        self.mounts = [Mount(f"{self.scratch}/m{n}", command) for n in range(3)]
        self.guest_mounts = [Mount(f"{self.scratch}/read-only", [*command, "--read-only"])]
        apart = ["unshare", "--pid", "--fork"]
        if subprocess.run([*apart, "true"]).returncode != 0:
            print("this machine allows no PID namespace, so dfuse can see the hidden client")
            apart = []
        if "CONTRACT_BEFORE_6_6" in os.environ:  # the manual's remedy
            command = [*(word for word in command if not word.startswith("--write-behind")), "--disable-caching"]
        self.guest_mounts.append(Mount(f"{self.scratch}/hidden", [*apart, *command]))
        super().__init__(self)
        self.lanes = [self] + [Lane(self) for _ in range(options.lanes - 1)]

    wait_until = staticmethod(wait_until)

    def total(self, counter: str) -> int:
        return sum(getattr(lane, counter) for lane in self.lanes)

    def mount(self, name, container, *options, environment=None):
        """A further mount, which the caller stops."""
        return Mount(f"{self.scratch}/{name}", ["dfuse", "--pool", self.options.pool, "--cont", container, *options], environment)

    def stop(self):
        """The exit status of each dfuse."""
        for lane in self.lanes:
            for client in *lane.clients, lane.reader, lane.hidden:
                client.kill()
        return [mount.stop() for mount in self.mounts + self.guest_mounts]

    def dmg(self, *words):
        return run("dmg", "-o", f"{self.options.system}/etc/daos_control.yml", *words)

    def engines(self):
        with open(f"{self.options.system}/run/daos_server.pid") as file:
            return [int(pid) for pid in run("ps", "-o", "pid=", "--ppid", file.read().strip()).split()]

    def wait_until_whole(self):
        def is_whole():
            members = json.loads(self.dmg("-j", "system", "query"))["response"]["members"]
            joined = all(member["state"] == "joined" for member in members)
            return joined and "Data redundancy: normal" in run("daos", "pool", "query", self.options.pool)
        wait_until(is_whole, "the pool is whole")

    def wait_for_room(self):
        def has_room(mount):
            try:
                with open(mount.path + "/probe", "wb") as file:
                    file.write(bytes(32 << 20))
            except OSError as error:
                if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                    raise
                time.sleep(1)
                return False
            finally:
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(mount.path + "/probe")
            return True
        wait_until(lambda: all(map(has_room, self.mounts)), "there is room again")
        self.is_full = False


def killed_mount(site, histories, random):
    mount = random.choice(site.mounts)
    victims = [n for n, client in enumerate(site.clients) if client.mount is mount]
    mount.process.kill()
    for n in victims:
        for lane in site.lanes:
            lane.clients[n].kill()
        for history in histories:
            history.forget(n)
    mount.stop()
    mount.start()
    for lane in site.lanes:
        for n in victims:
            lane.clients[n].start()
    yield


def paused_mount(site, histories, random):
    """The pause outlasts the leases of delegations. The kernel and the libraries go on meanwhile."""
    process = random.choice(site.mounts).process
    process.send_signal(signal.SIGSTOP)
    timer = threading.Timer(4.5, process.send_signal, [signal.SIGCONT])
    timer.start()
    yield
    timer.join()


def killed_engines(site, histories, random):
    """One or all die during some call, and daos_server starts them again."""
    engines = site.engines()
    victims = random.choice([engines, [random.choice(engines)]])
    timer = threading.Timer(0.05, lambda: [os.kill(pid, signal.SIGKILL) for pid in victims])
    timer.start()
    yield
    timer.join()
    site.wait_until_whole()


def missed_restart(site, histories, random):
    """All engines restart while a mount is paused for longer than they wait for a program without one. Its open files stay."""
    user, remover = random.sample(site.clients[:len(site.mounts)], 2)
    if random.random() < 0.5:
        user = site.reader
    sizes = {f"/kept{n}": random.choice([256, 65536]) for n in range(6)}
    early = random.sample([*sizes], len(sizes) // 2)

    def expect(wanted, client, *call):
        site.call_nr += 1
        if (got := client.make("", *call)) != wanted:
            raise Violation(f"{client.name} {call}: expected {wanted!r:.50}, got {got!r:.50}")

    for path, size in sizes.items():
        expect(None, remover, "zeros", path, size)
        expect(None, user, "open", "#" + path[1:], path, "RDONLY")
    for path in early:
        expect(None, remover, "unlink", path)
    user.mount.process.send_signal(signal.SIGSTOP)
    try:
        for pid in site.engines():
            os.kill(pid, signal.SIGKILL)
        for path in sorted(sizes.keys() - early):
            expect(None, remover, "unlink", path)
        site.wait_until_whole()
        for _ in range(REOPEN_S + 4):
            os.statvfs(remover.mount.path)  # it makes the mount try its orphans again
            time.sleep(1)
    finally:
        user.mount.process.send_signal(signal.SIGCONT)
    yield
    for path, size in sizes.items():
        expect(bytes(size), user, "raw", "#" + path[1:])
    expect([], user, "close_all")


def restarted_engine(site, histories, random):
    ranks, restarted = f"--ranks={random.randrange(len(site.engines()))}", []
    thread = threading.Thread(target=lambda: restarted.extend(site.dmg("system", verb, ranks) for verb in ("stop", "start")))
    thread.start()
    yield
    thread.join()
    if len(restarted) != 2:
        raise Violation("dmg could not restart the rank")
    site.wait_until_whole()


def snapshot(site, histories, random):
    """It keeps what the models had when it was taken."""
    name = f"at{site.call_nr}"
    run("daos", "container", "create-snap", *site.container, "--snap", name)
    trees = [history.model.make("tree", "/") for history in histories]
    yield
    for history, tree in zip(histories, trees):
        client = random.choice(site.clients)
        got = client.make(f"/.snapshots/{name}{history.top}", "tree", "/")
        if got != tree and not history.failure:
            raise Violation(f"{client.name} finds {got} in the snapshot; expected {tree}")
    run("daos", "container", "destroy-snap", *site.container, "--snap", name)


def fill(site, error_number):
    with open(site.mounts[0].path + "/ballast", "wb", buffering=0) as file:
        for size in (4 << 20, 64 << 10):
            try:
                while True:
                    file.write(b"\1" * size)
            except OSError as error:
                if error.errno != error_number:
                    raise


def full_quota(site, histories, random):
    used = json.loads(run("daos", "-j", "container", "query", *site.container))["response"]["usage"]["bytes"]
    site.is_full = True
    run("daos", "container", "set-prop", *site.container, f"quota:{used + (8 << 20)}")
    fill(site, errno.EDQUOT)
    yield
    os.unlink(site.mounts[1].path + "/ballast")
    run("daos", "container", "set-prop", *site.container, "quota:none")
    site.wait_for_room()


def full_pool(site, histories, random):
    site.is_full = True
    fill(site, errno.ENOSPC)
    yield
    os.unlink(site.mounts[1].path + "/ballast")
    site.wait_for_room()


FAULTS = {fault.__name__: fault for fault in (killed_mount, snapshot, killed_engines, full_quota, paused_mount, restarted_engine, full_pool,
                                              killed_writers, missed_restart, dead_nodes, fenced_nodes, absent_keepers)}

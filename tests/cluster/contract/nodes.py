"""Client nodes that stop between two round trips, and then die or are fenced.

A node is an agent and a mount, and has one mode of write-behind. Its jobs each make some calls in a directory of their own, and then a
last call. The nodes and the engines run in turns, so that each turn is one round trip. The jobs begin their last calls in different turns,
and one stop therefore cuts each call at another point. cuts.py has the calls, and says which states a cut may leave.
"""
import contextlib
import fcntl
import glob
import json
import os
import select
import shutil
import signal
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import cuts
from client import Client
from races import Violation

MODES, JOB_NR, TURN_NR = ("off", "on", "all"), 16, 14
TURN_MAX_S = 0.4  # a busy machine may need several turns for one round trip


def send(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def await_idle(pids, quiet_nr):
    def is_running(path):
        with contextlib.suppress(OSError), open(path) as file:
            return file.read().rpartition(") ")[2][:1] == "R"
    threads = [path for pid in pids for path in glob.glob(f"/proc/{pid}/task/*/stat")]
    give_up_at, quiet = time.monotonic() + TURN_MAX_S, 0
    while quiet < quiet_nr and time.monotonic() < give_up_at:
        time.sleep(0.004)
        quiet = 0 if any(map(is_running, threads)) else quiet + 1


def pause(pids):
    send(pids, signal.SIGSTOP)
    await_idle(pids, 1)


def run_turn(pids):
    send(pids, signal.SIGCONT)
    await_idle(pids, 3)


class Node:
    def __init__(self, site, mode, name=None):
        self.site, self.mode, self.jobs = site, mode, []
        name = name or f"node-{mode}"
        self.directory = f"{site.scratch}/{name}"
        self.environment = {"DAOS_AGENT_DRPC_DIR": self.directory}
        os.makedirs(self.directory, exist_ok=True)
        self.start_agent()
        self.mount = site.mount(f"{name}/mount", site.options.container, f"--write-behind={mode}", environment=self.environment)

    def start_agent(self):
        path = f"{self.directory}/daos_agent.sock"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
        self.agent = subprocess.Popen(["daos_agent", "-o", f"{self.site.options.system}/etc/daos_agent.yml", "-s", self.directory,
                                       "-l", f"{self.directory}/agent.log"])
        self.site.wait_until(lambda: os.path.exists(path), "the agent has started")

    def pids(self):
        return [self.mount.process.pid, *(job.client.process.pid for job in self.jobs)]

    def kill(self):
        send([self.agent.pid, *self.pids()], signal.SIGKILL)
        self.agent.wait()

    def stop(self):
        """The agent comes back, so that the servers need not wait for the end of its lease."""
        if self.agent.returncode is None:
            send([self.agent.pid, *self.pids()], signal.SIGCONT)
        else:
            self.start_agent()
        for job in self.jobs:
            job.client.kill()
            job.script.remove()
        status = self.mount.stop()
        self.agent.terminate()
        self.agent.wait()
        return status

    def daos(self, verb):
        return json.loads(subprocess.check_output(["daos", "-j", "filesystem", verb, self.mount.path]))["response"]


class Job:
    def __init__(self, node, top, random, kind, has_lock, chunk):
        self.node, self.top, self.random, self.site = node, top, random, node.site
        self.library = random.choice([None, None, "pil4dfs", "pil4dfs", "ioil"])
        self.script = cuts.Script(tempfile.mkdtemp(prefix="job-", dir=self.site.scratch), random, kind, node.mode, chunk, has_lock,
                                  is_direct=self.library is not None)
        self.trips = random.choice([random.randrange(5), random.randrange(TURN_NR + 1)])
        self.survivor, self.lock, self.has_returned = random.choice(self.site.mounts).path, None, False
        preload = f"{self.site.options.prefix}/lib64/lib{self.library}.so"
        environment = {"LD_PRELOAD": preload, "D_IL_NO_BYPASS": "1"} if self.library else {}
        self.client = Client(f"{node.mode}+{self.library}", node.mount, node.environment | environment)

    def fail(self, text):
        steps = "\n".join(f"    {step}" for step in self.script.steps[self.script.prepared_nr:])
        raise Violation(f"{self.client.name} in {self.top}, with lock {self.script.lock_way} and {self.script.size} bytes in f, "
                        f"{self.trips} round trips into its last call, "
                        f"which {'had' if self.has_returned else 'had not'} returned: {text}\n{steps}")

    def expect(self, wanted, got, what):
        if got != wanted:
            self.fail(f"{what} gave {got!r:.60}; expected {wanted!r:.60}")

    def make(self, first, end):
        for step, result in zip(self.script.steps[first:end], self.script.results[first:end]):
            self.expect(result, self.client.make(self.top, *step), step)

    def note_return(self):
        self.has_returned = bool(select.select([self.client.process.stdout], [], [], 0)[0])
        if self.has_returned:
            self.expect(self.script.results[-1], self.client.end(), "the last call")

    def look(self, below=""):
        """Whether a change that had returned is lost."""
        found = cuts.state(f"{self.survivor}{below}{self.top}/w")
        try:
            return self.script.judge(found, self.has_returned)
        except cuts.Impossible as error:
            self.fail(f"{'the snapshot' if below else 'another node'} finds {error}")

    def take_over(self):
        """As the next holder of the lock does, if the job has one."""
        if self.script.lock_way:
            self.lock = open(f"{self.survivor}{self.top}/lock", "r+")
            getattr(fcntl, self.script.lock_way)(self.lock, fcntl.LOCK_EX)
        has_lost = self.look()
        if self.lock:
            cuts.next_turn(f"{self.survivor}{self.top}/w", self.random, bool(self.script.model.held))
            self.wanted = cuts.state(f"{self.survivor}{self.top}/w")
        return has_lost

    def come_back(self):
        """A former holder changes nothing. Without write-behind, no other job notices the fence."""
        result = self.script.results[-1] if self.has_returned else self.client.end()
        if self.lock and self.random.random() < 0.5:
            self.client.make(self.top, "close", "#lock")
        errors = self.client.make(self.top, "close_all")
        if not self.lock and self.node.mode == "off":
            self.expect((self.script.results[-1], []), (result, errors), "without a lock, the last call and the closes")
            self.wanted = self.script.states[-1]
        elif not self.lock:
            return
        if text := cuts.difference(self.wanted, cuts.state(f"{self.survivor}{self.top}/w")):
            self.fail(f"after the node's return, when the call gave {result!r:.30}, another node finds {text}")


def each(jobs, work):
    """The jobs wait for a silent node side by side."""
    with ThreadPoolExecutor(len(jobs)) as pool:
        futures = [pool.submit(work, job) for job in jobs]
    if failures := [str(future.exception()) for future in futures if isinstance(future.exception(), Violation)]:
        raise Violation("\n".join(failures))
    return [future.result() for future in futures]


def cut(site, nodes, jobs, random):
    """One engine may miss the last turn, so that a part of the parallel requests is stored."""
    engines, pids = site.engines(), [pid for node in nodes for pid in node.pids()]
    slow = random.choice([None, *engines])
    pause(pids)
    try:
        for left in range(TURN_NR, -1, -1):
            for job in jobs:
                if job.trips == left:
                    job.client.begin(job.top, *job.script.steps[-1])
            if left > 0:
                pause(engines)
                run_turn(pids)
                pause(pids)
                run_turn([pid for pid in engines if pid != slow or left > 1])
        pause([node.agent.pid for node in nodes])
        for job in jobs:
            job.note_return()
    finally:
        send(engines, signal.SIGCONT)


def refusal_check(node, has_lost, is_idle):
    """Only a mount with `all` refuses changes, and it must if it has lost one."""
    def probe():
        return {job.client.make(job.top, "mkdir", "/probe", 0o700) for job in node.jobs}
    got = probe()
    allowed = [{None}] if node.mode != "all" or is_idle else [{"EROFS"}] if has_lost else [{None}, {"EROFS"}]
    if got not in allowed or node.daos("query").get("read_only", False) != (got == {"EROFS"}):
        raise Violation(f"a mount with {node.mode} has {'' if has_lost else 'not visibly '}lost changes, and later ones give {got}")
    if got == {"EROFS"} and not (node.daos("accept-loss")["was_read_only"] and probe() == {None}):
        raise Violation("a mount refuses changes although its loss is accepted")


def play(site, random, dies):
    top, nodes, name = f"/nodes{random.randrange(1 << 32)}", [], f"cut{site.call_nr}"
    base = site.mounts[0].path + top
    os.mkdir(base)
    with open(base + "/chunk", "wb") as file:
        chunk = os.fstat(file.fileno()).st_blksize
    is_idle = not dies and random.random() < 0.25  # the mount with `all` then has nothing delayed
    try:
        for mode in MODES:
            nodes.append(node := Node(site, mode))
            for n, kind in enumerate(cuts.kinds_draw(random, JOB_NR, dies)):
                os.mkdir(f"{base}/{mode}{n}")
                node.jobs.append(Job(node, f"{top}/{mode}{n}", type(random)(random.random()), "idle" if is_idle and mode == "all" else kind,
                                     random.random() < (0.3 if dies else 0.8), chunk))
        jobs = [job for node in nodes for job in node.jobs]
        for node in nodes:
            each(node.jobs, lambda job: job.make(0, job.script.prepared_nr))
        each(jobs, lambda job: job.make(job.script.prepared_nr, -1))
        cut(site, nodes, jobs, random)
        for node in nodes if dies else []:
            node.kill()
        subprocess.run(["daos", "container", "create-snap", *site.container, "--snap", name], check=True, stdout=subprocess.DEVNULL)
        lost = {job.node for job, has_lost in zip(jobs, each(jobs, Job.take_over)) if has_lost}
        each(nodes[0].jobs, lambda job: job.look(f"/.snapshots/{name}"))
        subprocess.run(["daos", "container", "destroy-snap", *site.container, "--snap", name], check=True, stdout=subprocess.DEVNULL)
        if not dies:
            send([pid for node in nodes for pid in (node.agent.pid, *node.pids())], signal.SIGCONT)
            each(jobs, Job.come_back)
            for node in nodes:
                refusal_check(node, node in lost, is_idle)
        site.call_nr += sum(len(job.script.steps) for job in jobs)
        site.cut_nr += sum(not job.has_returned for job in jobs)
    finally:
        for job in (job for node in nodes for job in node.jobs if job.lock):
            job.lock.close()
        statuses = [node.stop() for node in nodes]
    if not dies and any(statuses):
        raise Violation(f"the exit statuses of the nodes' dfuse are {statuses}")
    shutil.rmtree(base)


def dead_nodes(site, histories, random):
    play(site, random, dies=True)
    yield


def fenced_nodes(site, histories, random):
    play(site, random, dies=False)
    yield

"""The S3 gateway beside libdfs, MD5, the disk and MinIO. The clients use presigned URLs, so that they cost little themselves."""
import concurrent.futures
import contextlib
import ctypes
import hashlib
import hmac
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import time
import urllib.parse
from pathlib import Path
from typing import Any, BinaryIO

from ..cluster import Cluster
from ..procs import MIB, Failed, call, cpu_of, own_child
from ..system import CLIENT, System, end_process
from ..table import Limit, Sample
from ..versus import medians, rounds

GROUP = "tools"
SMALL_BYTES, CONNECTIONS = 4096, 16


class Server:
    """An S3 server on loopback, with a bucket."""

    def __init__(self, bench: Any, key: str, secret: str) -> None:
        self.bench, self.key, self.secret = bench, key, secret
        self.process: subprocess.Popen[bytes]
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port: int = probe.getsockname()[1]
        self.date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self.scope = f"{self.date[:8]}/us-east-1/s3/aws4_request"
        self.signing_key = ("AWS4" + secret).encode()
        for part in self.scope.split("/"):
            self.signing_key = hmac.digest(self.signing_key, part.encode(), "sha256")

    def target(self, method: str, key: str, query: dict[str, str] | None = None) -> str:
        fields = {**(query or {}), "X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": f"{self.key}/{self.scope}",
                  "X-Amz-Date": self.date, "X-Amz-Expires": "86400", "X-Amz-SignedHeaders": "host"}
        path, text = f"/{System.CONT}/{key}", urllib.parse.urlencode(sorted(fields.items()))
        digest = hashlib.sha256(f"{method}\n{path}\n{text}\nhost:127.0.0.1:{self.port}\n\nhost\nUNSIGNED-PAYLOAD".encode()).hexdigest()
        signature = hmac.digest(self.signing_key, f"AWS4-HMAC-SHA256\n{self.date}\n{self.scope}\n{digest}".encode(), "sha256")
        return f"{path}?{text}&X-Amz-Signature={signature.hex()}"

    def ask(self, method: str, key: str, query: dict[str, str] | None = None, body: bytes | None = None) -> str:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=600)
        connection.request(method, self.target(method, key, query), body)
        reply = connection.getresponse()
        if reply.status >= 300:
            raise Failed(f"{method} {key}: status {reply.status}")
        return reply.read().decode()

    def wait(self) -> None:
        end = time.monotonic() + 60
        while True:
            try:
                self.ask("HEAD", "")
                return
            except (OSError, Failed) as e:
                if self.process.poll() is not None or time.monotonic() > end:
                    raise Failed(f"the server does not answer: {e}") from None
                time.sleep(0.05)

    def load(self, method: str, keys: list[str], size: int, connections: int, seconds: float = 600) -> tuple[int, float]:
        """How many requests were made, and how many a second."""
        argv = [self.bench.tool("s3_load"), str(self.port), method, str(size), str(connections), str(seconds)]
        targets = "\n".join(self.target(method, key) for key in keys)
        done = subprocess.run(argv, input=targets, capture_output=True, text=True, preexec_fn=own_child)
        if done.returncode != 0:
            raise Failed(done.stderr.strip())
        nr, elapsed = done.stdout.split()
        return int(nr), int(nr) / float(elapsed)


def start_gateway(bench: Any, system: System, *options: str) -> Server:
    key = json.loads(system.call(["daos", "-j", "s3", "key", "create", system.POOL, "--buckets", system.CONT]))["response"]
    server = Server(bench, key["access_key_id"], key["secret_access_key"])
    server.process = system.spawn("daos_s3", ["daos_s3", "start", "--pool", system.POOL, "--listen", str(server.port), *options])
    system.procs[f"daos_s3:{server.port}"] = server.process
    server.wait()
    return server


def start_minio(bench: Any, system: System, program: str) -> Server:
    server, home = Server(bench, "benchmark", os.urandom(16).hex()), Path(system.path("minio"))
    (home / "data" / system.CONT).mkdir(parents=True)
    server.process = subprocess.Popen([program, "server", "--quiet", "--address", f"127.0.0.1:{server.port}", str(home / "data")],
                                      env={"HOME": str(home), "MINIO_ROOT_USER": server.key, "MINIO_ROOT_PASSWORD": server.secret,
                                           "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off"},
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=own_child)
    system.procs["minio"] = server.process
    server.wait()
    return server


def md5_rate() -> float:
    block, digest, begin = bytes(MIB), hashlib.md5(), time.process_time()
    for _ in range(128):
        digest.update(block)
    return 128 / (time.process_time() - begin)


class Gateway:
    def __init__(self, bench: Any, system: System) -> None:
        self.bench, self.system = bench, system
        self.server = start_gateway(bench, system)

    def large(self) -> None:
        mib = max(16, round(256 * self.bench.args.time))

        def measure() -> dict[str, float]:
            lines = call([self.bench.tool("dfs_stream"), self.system.POOL, self.system.CONT, str(mib)], 600, env=self.system.env)
            rates = {phase["name"]: phase["rate"] for phase in map(json.loads, lines.splitlines())}
            rates["allowed"] = min(md5_rate(), rates["write"])
            for method in "PUT", "GET":
                rates[method] = mib * self.server.load(method, ["large"], mib * MIB, 1)[1]
            self.server.ask("DELETE", "large")
            return rates
        runs = rounds(self.bench, measure)
        for method, other, name, goal in (("GET", "read", "libdfs over TCP, depth 16", 0.7),
                                          ("PUT", "allowed", "MD5, or libdfs to the disk", 0.8)):
            ours, base = medians(runs, method, other)
            self.bench.table.add(GROUP, f"one large {method}", ours, "MiB/s", Limit(name, base), None, goal * base)

    def small(self) -> None:
        program, seconds = shutil.which("minio"), self.bench.args.time
        servers = {"ours": self.server}
        if program is None:
            self.bench.table.skip(GROUP, "MinIO", "minio is not in PATH; conda-forge has it as minio-server")
        else:
            servers["minio"] = start_minio(self.bench, self.system, program)

        def measure() -> dict[str, float]:
            rates, name = {"minio PUT": 1.0, "minio GET": 1.0}, os.urandom(4).hex()
            for who, server in servers.items():
                keys = [f"small/{name}.{i}" for i in range(round(20000 * seconds))]
                nr, rates[f"{who} PUT"] = server.load("PUT", keys, SMALL_BYTES, CONNECTIONS, seconds)
                cpu, keys = cpu_of(server.process.pid), [keys[i % nr] for i in range(2 * len(keys))]
                nr, rates[f"{who} GET"] = server.load("GET", keys, SMALL_BYTES, CONNECTIONS, seconds)
                rates[f"{who} cpu"] = (cpu_of(server.process.pid) - cpu) / nr
            return rates
        runs = rounds(self.bench, measure)
        for method in "GET", "PUT":
            ours, base = medians(runs, f"ours {method}", f"minio {method}")
            sample = Sample(ours, extra={"client_cpu": runs[0]["ours cpu"]}) if method == "GET" else None
            self.bench.table.add(GROUP, f"4 KiB {method}s, {CONNECTIONS} connections", ours, "op/s",
                                 Limit("MinIO", base if program else None), sample, 2 * base if program else None)
        if program:
            end_process(servers["minio"].process, 10)

    def listing_rate(self, nr: int) -> float:
        call([self.bench.tool("dfs_tree"), self.system.POOL, self.system.CONT, "1", str(nr)], 3600, env=self.system.env)
        query, seen, begin = {"list-type": "2", "prefix": "dir.0/"}, 0, time.monotonic()
        while True:
            page = self.server.ask("GET", "", query)
            seen += page.count("<Contents>")
            token = re.search("<NextContinuationToken>(.*?)<", page)
            if token is None:
                break
            query["continuation-token"] = token[1]
        if seen != nr:
            raise Failed(f"the listing has {seen} of {nr} keys")
        return nr / (time.monotonic() - begin)

    def listing(self) -> None:
        nr = 10 ** 5 if self.bench.args.quick else 10 ** 6
        base = self.listing_rate(nr // 10)
        mount = Path(self.system.mount("s3"))
        (mount / "dir.0").rename(mount / "tenth")
        self.bench.table.add(GROUP, f"listing {nr:,} keys of one directory", self.listing_rate(nr), "keys/s",
                             Limit("a tenth of the keys", base), None, 0.7 * base)

    def memory(self) -> None:
        server, keys = start_gateway(self.bench, self.system, "--threads", "8"), [f"many/{i}" for i in range(256)]
        for method in "PUT", "GET":
            with concurrent.futures.ThreadPoolExecutor() as pool:
                large = pool.submit(server.load, method, keys[:8], 64 * MIB, 8)
                server.load(method, keys[8:], 3 * MIB, len(keys) - 8)
                large.result()
        peak_kib = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{server.process.pid}/status").read_text())[0]
        self.bench.table.add(GROUP, "memory with 256 transfers of 3 and 64 MiB", int(peak_kib) / 1024, "MiB",
                             Limit("the goal", 512.0, True), None, 512.0)


def enter(namespace: BinaryIO) -> None:
    if ctypes.CDLL(None).setns(namespace.fileno(), 0) != 0:
        raise Failed(f"cannot enter the network namespace {namespace.name}")


def run(bench: Any) -> None:
    """The engine is in one network namespace, and this process, the gateway and MinIO in another. So libdfs uses TCP."""
    with contextlib.ExitStack() as stack:
        system = stack.enter_context(Cluster.running(bench.args.prefix, bench.scratch, 1, scm_gib=2, bdev_gib=6))
        stack.callback(enter, stack.enter_context(open("/proc/self/ns/net", "rb")))
        enter(stack.enter_context(open(f"/run/netns/{system.namespace(CLIENT)}", "rb")))
        gateway = Gateway(bench, system)
        for name, measure in ("large", gateway.large), ("4 KiB", gateway.small), ("memory", gateway.memory), ("listing", gateway.listing):
            bench.attempt(GROUP, name, measure)

"""Samples, their limits, and the rows that are printed of them."""

GROUPS = {
    "calibrate": "what disk, loopback network, memory and an empty FUSE server give",
    "store": "VOS alone on one core, durable on a real file",
    "start": "from nothing to a mounted container, and a client's start",
    "idle": "CPU and memory of a system nobody uses",
    "stack": "fio and metadata through libdfs and dfuse on 4 ranks",
    "versus": "this build beside another commit, through libdfs on one target unless a row says otherwise",
    "job": "the IO500's phases and a dataset over TCP; below each rate, the costs of one operation (and the least that it needs)",
    "costs": "bytes on the network and the drives for each byte of the user, until the pool is at rest; below them, the costs of one call",
    "growth": "more processes, targets, data and pieces, a writer and busy cores, each beside the smaller job",
    "network": "libdfs over TCP between two network namespaces, on one target in memory without checksums",
    "encryption": "one call of libdfs in the default container of three servers, with TLS beside plain TCP",
    "trips": "the round trips that data work waits for, one after another, and below each the bytes that it moves",
    "checkpoints": "large calls with the defaults of a site: rates, CPU time beside the floors of this processor, serial flushes and round trips",
    "ways": "what one file costs through each interface, beside the least and beside the best interface",
    "mount": "dfuse beside libfuse's passthrough_ll, with the storage in memory unless a row says otherwise",
    "programs": "real programs on a mount, under both libraries and with write-behind, beside a local directory",
    "interception": "libpil4dfs beside libdfs and the mount, one operation after the other",
    "metadata": "mdtest through libdfs, libpil4dfs and the mount; each row has the requests of one call, to the servers and of FUSE",
    "python": "pydaos: a PyTorch dataset beside a plain loader on the mount, checkpoints beside libdfs",
    "mover": "daos filesystem copy beside cp -a through the mount and beside libdfs",
    "backup": "daos filesystem backup beside rsync through the mount and beside a copy",
    "s3": "the S3 gateway beside libdfs, MD5, the disk and MinIO",
    "scale": "thousands of targets in the simulator, and the memory of a real engine with 32",
    "redundancy": "replicas and erasure code beside unprotected data, through libdfs, one operation after the other unless it says so",
    "rebuild": "three ranks rebuild the data of a fourth: large files, small files, and beside a client",
    "failover": "the longest pause of a writer on three replicas while one of five servers fails",
    "fair": "two users on a busy drive, limits of rates, and one user alone",
    "saturated": "the servers' CPU time with deep queues on block devices, over TCP, until they are idle again",
    "salvage": "the time and memory of a repair after a loss",
    "locks": "how long dfuse holds its locks for one call, with 64 processes in directories of their own",
    "cores": "what runs on one core at a time while 32 workers make one kind of call, and the rate that this allows a node",
    "takeover": "the pause while dfuse is replaced",
    "usage": "what quotas cost and how exact they are; how fast a user learns who uses the space; find and du; two users on one target",
}


class Sample:
    """One measurement: operations per second, CPU seconds an operation, and how much others disturbed it."""

    def __init__(self, rate, cpu=None, others=None, extra=None):
        self.rate, self.cpu, self.others, self.extra = rate, cpu, others, extra or {}


def median(samples):
    return sorted(samples, key=lambda s: s.rate)[len(samples) // 2]


class Limit:
    """A name and a value in the row's unit. Where less is better, the ratio is limit/value."""

    def __init__(self, name, value, less=False):
        self.name, self.value, self.less = name, value, less


def number(v):
    if v is None:
        return "-"
    if v >= 1000 or v == 0:
        return f"{v:,.0f}"
    return f"{v:.1f}" if v >= 100 else f"{v:.2f}" if v >= 0.1 else f"{v:.4f}"


class Table:
    def __init__(self):
        self.rows = []
        self.failures = 0
        self.group = None

    def head(self, group):
        if group == self.group:
            return
        self.group = group
        print(f"\n{group}: {GROUPS[group]}")
        print(f"  {'':46} {'value':>11} {'unit':<8} {'ratio':>6}  {'of its limit':<44} {'CPU us/op':>9} {'client':>9} {'others':>6}  goal",
              flush=True)

    def add(self, group, name, value, unit, limit, sample=None, goal=None, machine=None):
        cpu_us = sample.cpu * 1e6 if sample and sample.cpu is not None else None
        client_us = sample.extra.get("client_cpu", 0) * 1e6 or None if sample else None
        others = sample.others if sample else None
        ratio = None
        if limit.value and value:
            ratio = limit.value / value if limit.less else value / limit.value
        met = None if goal is None else value <= goal if limit.less else value >= goal
        self.rows.append({"group": group, "name": name, "value": value, "unit": unit, "limit": limit.value,
                          "limit_name": limit.name, "ratio": ratio, "cpu_us_per_op": cpu_us,
                          "client_cpu_us_per_op": client_us, "others": others, "goal": goal, "goal_met": met,
                          "machine_limit": machine and machine.value, "machine_limit_name": machine and machine.name})
        self.head(group)
        said = ""
        if goal is not None:
            said = f"{'<=' if limit.less else '>='} {number(goal)} {'met' if met else 'MISSED'}"
        if machine is not None:
            said += f"  [{value / machine.value:.2f} of {machine.name}]"
        print(f"  {name:46} {number(value):>11} {unit:<8} {'-' if ratio is None else f'{ratio:.2f}':>6}  "
              f"{limit.name + ' (' + number(limit.value) + ')':<44} {number(cpu_us):>9} "
              f"{number(client_us):>9} {'-' if others is None else f'{others:.0%}':>6}  {said}", flush=True)

    def fail(self, group, name, why):
        self.head(group)
        self.failures += 1
        print(f"  {name:46} FAILED: {why}", flush=True)

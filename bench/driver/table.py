"""Samples, their limits, and the rows that are printed of them."""

GROUPS = {
    "calibrate": "what disk, loopback network and memory give",
    "store": "VOS alone on one core, durable on a real file",
    "stack": "the start of a system, an idle one, and what each feature costs beside a system without it",
    "job": "the IO500's phases and a dataset over TCP; below each rate, the costs of one operation (and the least that it needs)",
    "costs": "bytes on the network and the drives for each byte of the user, until the pool is at rest; below them, the costs of one call",
    "trips": "the round trips that data work waits for, one after another, and below each the bytes that it moves",
    "checkpoints": "large calls with the defaults of a site: rates, CPU time beside the floors of this processor, serial flushes and round trips",
    "ways": "what one file costs through each interface, beside the least and beside the best interface",
    "programs": "real programs on a mount, under both libraries and with write-behind, beside a local directory",
    "python": "pydaos: a PyTorch dataset beside a plain loader on the mount, checkpoints beside libdfs",
    "tools": "copies, backups, searches, repairs and the S3 gateway, beside other programs for the same work",
    "failover": "the pauses of a writer while a server fails or dfuse is replaced, and rebuilds",
    "saturated": "the servers' CPU time with deep queues on block devices, over TCP, until they are idle again",
    "cores": "what runs on one core at a time while 32 workers make one kind of call, and the rate that this allows a node",
    "scale": "whether costs stay the same with more processes, targets and files, up to thousands of targets in the simulator",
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


TEXT, SIGNIFICANT = "text", "significant"


class Columns:
    """The width of the names, and then (title, form) or (title, form, width). A form is a number of decimals, SIGNIFICANT or TEXT."""

    def __init__(self, name_width, *columns):
        self.name_width = name_width
        self.columns = [(title, form, *(width or [max(9, len(title))])) for title, form, *width in columns]

    def text(self, name, cells):
        words = [f"{name:{self.name_width}}"]
        for cell, (_, form, width) in zip(cells, self.columns, strict=True):
            if not isinstance(cell, str):
                cell = number(cell) if cell is None or form == SIGNIFICANT else f"{cell:,.{form}f}"
            words.append(cell.ljust(width) if form == TEXT else cell.rjust(width))
        return "  " + " ".join(words).rstrip()

    def titles(self):
        return self.text("", [title for title, _, _ in self.columns])


BESIDE_LIMIT = Columns(46, ("value", SIGNIFICANT, 11), ("unit", TEXT, 8), ("ratio", 2, 6), ("of its limit", TEXT, 44),
                       ("CPU us/op", SIGNIFICANT), ("client", SIGNIFICANT), ("others", 0, 6), ("goal", TEXT, 0))


class Table:
    """Prints the rows of all groups, and keeps them for -j."""

    def __init__(self):
        self.rows = []
        self.failures = 0
        self.part = None  # of the group, if that has parts
        self.heading = self.titles = None  # the last that were printed

    def head(self, group):
        heading = f"{group}, {self.part}" if self.part else f"{group}: {GROUPS[group]}"
        if heading != self.heading:
            self.heading, self.titles = heading, None
            print(f"\n{heading}")

    def show(self, group, columns, name, cells, row, end=""):
        self.head(group)
        if columns.titles() != self.titles:
            self.titles = columns.titles()
            print(self.titles)
        print(columns.text(name, cells) + end, flush=True)
        self.rows.append({"group": group, "part": self.part, "name": name, **row})

    def line(self, group, columns, name, cells, row, met=None):
        """A row of several figures. JSON gets the keys of `row`."""
        self.show(group, columns, name, cells, {**row, "goal_met": met}, "  MISSED" if met is False else "")

    def add(self, group, name, value, unit, limit, sample=None, goal=None, machine=None):
        """A row of one figure beside its limit."""
        cpu_us = sample.cpu * 1e6 if sample and sample.cpu is not None else None
        client_us = sample.extra.get("client_cpu", 0) * 1e6 or None if sample else None
        others = sample.others if sample else None
        ratio = None
        if limit.value and value:
            ratio = limit.value / value if limit.less else value / limit.value
        met = None if goal is None else value <= goal if limit.less else value >= goal
        said = ""
        if goal is not None:
            said = f"{'<=' if limit.less else '>='} {number(goal)} {'met' if met else 'MISSED'}"
        if machine is not None:
            said += f"  [{value / machine.value:.2f} of {machine.name}]"
        share = None if others is None else f"{others:.0%}"
        cells = [value, unit, ratio, f"{limit.name} ({number(limit.value)})", cpu_us, client_us, share, said]
        self.show(group, BESIDE_LIMIT, name, cells, {
            "value": value, "unit": unit, "limit": limit.value, "limit_name": limit.name, "ratio": ratio, "cpu_us_per_op": cpu_us,
            "client_cpu_us_per_op": client_us, "others": others, "goal": goal, "goal_met": met,
            "machine_limit": machine and machine.value, "machine_limit_name": machine and machine.name})

    def note(self, text):
        """Details of the row above."""
        print(f"      {text}", flush=True)

    def skip(self, group, name, why):
        self.head(group)
        print(f"  {name:46} skipped: {why}", flush=True)

    def fail(self, group, name, why):
        self.head(group)
        self.failures += 1
        print(f"  {name:46} FAILED: {why}", flush=True)

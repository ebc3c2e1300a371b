"""Two nodes change one file or name at once. The results, and what is stored, must be those of one of the two orders.

A local directory gives both. No write crosses a chunk, because each chunk may have its own order.
"""
import itertools
import os
import random
import shutil
from typing import Callable, Iterator

from calls import Calls

Call = tuple
CHUNK_BYTES, WRITE_BYTES = 1 << 20, 3000
SIZES = [2000, 900000, 900000, 3 * CHUNK_BYTES + 70000]
PAUSE_MAX_S = 0.002


def write_around(offset: int, chance: random.Random) -> Call:
    begin = max(offset - WRITE_BYTES // 2, offset - offset % CHUNK_BYTES)
    return "pwrite", "#file", begin, min(WRITE_BYTES, CHUNK_BYTES - begin % CHUNK_BYTES), chance.randrange(1000)


# The ranges of the calls meet each other in the middle of the file and at its end.
ON_DATA: dict[str, Callable[[int, random.Random], Call]] = {
    "overwrite": lambda size, chance: write_around(chance.choice([size // 2, size - WRITE_BYTES // 2]), chance),
    "extend": write_around,
    "append": lambda size, chance: ("write", "#end", WRITE_BYTES, chance.randrange(1000)),
    "shorten": lambda size, chance: ("truncate", chance.choice(["#file", "/file"]), size // 2 + chance.randrange(2) * 100),
    "lengthen": lambda size, chance: ("truncate", "#file", size + chance.choice([0, 700, 2 * CHUNK_BYTES])),
    "empty": lambda size, chance: chance.choice([("truncate", "#file", 0), ("open", "#new", "/file", "WRONLY|TRUNC")]),
    "allocate": lambda size, chance: ("allocate", "#file", size + chance.choice([-700, 700, 2 * CHUNK_BYTES])),
    "punch": lambda size, chance: ("punch", "#file", size // 9, size * 7 // 9),
    "punch_end": lambda size, chance: ("punch", "#file", size // 9, size - size // 9 + chance.choice([0, 900, 4 * CHUNK_BYTES])),
}
ON_ENTRY: dict[str, Callable[[int, random.Random], Call]] = {
    "chmod": lambda size, chance: ("chmod", "#file", 0o600 | chance.randrange(64)),
    "chgrp": lambda size, chance: ("chgrp", "#file", chance.choice(os.getgroups() + [os.getgid()])),
    "setxattr": lambda size, chance: ("setxattr", "#file", "user.name", 20, chance.randrange(1000)),
    "removexattr": lambda size, chance: ("removexattr", "#file", "user.name"),
    "create": lambda size, chance: ("open", "#new", chance.choice(["/file", "/new"]), "WRONLY|CREAT|EXCL"),
    "mkdir": lambda size, chance: ("mkdir", chance.choice(["/file", "/new"])),
    "symlink": lambda size, chance: ("symlink", "/new", "nowhere"),
    "link": lambda size, chance: ("link", "/file", "/new"),
    "unlink": lambda size, chance: ("unlink", "/file"),
    "rename": lambda size, chance: (chance.choice(["rename", "rename_noreplace"]), "/file", "/new"),
    "replace": lambda size, chance: ("rename", "/other", "/file"),
    "exchange": lambda size, chance: ("exchange", "/file", "/other"),
}
CHANGES = ON_DATA | ON_ENTRY
PAIRS = [*itertools.combinations_with_replacement(CHANGES, 2)]
DATA_PAIRS = [*itertools.combinations_with_replacement(ON_DATA, 2)]


def preparation(size: int) -> list[Call]:
    return [("mkdir", "/"), ("open", "#new", "/file", "WRONLY|CREAT"), ("write", "#new", size, 1), ("setxattr", "#new", "user.name", 20, 1),
            ("close", "#new"), ("open", "#new", "/other", "WRONLY|CREAT"), ("close", "#new")]


OPENS = [("open", "#file", "/file", "WRONLY"), ("open", "#end", "/file", "WRONLY|APPEND")]


def outcomes(top: str, size: int, calls: list[Call]) -> Iterator[tuple]:
    """The two results and the tree, for each order.

    On every file system, Linux looks up the source of a link before it locks the directory. A rename to the same name can come between.
    """
    steps = [[*enumerate(calls)], [*enumerate(calls)][::-1]]
    for (n, link), (m, rename) in [*steps]:
        if link[0] == "link" and rename[0].startswith("rename") and link[1:] == rename[1:]:
            steps.append([(n, ("open", "#source", link[1], "PATH")), (m, rename), (n, ("publish", "#source", link[2]))])
    for order in steps:
        models = [Calls(top, in_model=True) for _ in calls]
        for call in preparation(size):
            models[0].make(*call)
        for model, call in itertools.product(models, OPENS):
            model.make(*call)
        results = {n: models[n].make(*call) for n, call in order}
        for model in models:
            model.close_all()
        yield [results[0], results[1]], models[0].make("tree", "/")
        shutil.rmtree(top)


def pair_check(lane, top: str, pair: tuple[str, str], chance: random.Random) -> str:
    """Returns what is wrong, or an empty string."""
    size, first = chance.choice(SIZES), chance.choice(lane.clients)
    clients = [first, chance.choice([client for client in lane.clients if client.mount is not first.mount])]
    calls = [CHANGES[name](size, chance) for name in chance.sample(pair, 2)]
    if not ON_DATA.keys() >= {*pair}:  # a path is resolved before the change, also on a local file system
        calls = [("truncate", "#file", 0) if "WRONLY|TRUNC" in call else ("truncate", "#file", call[2]) if call[0] == "truncate" else call
                 for call in calls]
    for client, call in [(first, call) for call in preparation(size)] + [*itertools.product(clients, OPENS)]:
        if isinstance(error := client.make(top, *call), str):
            return f"{client.name} got {error} for {call}"
    for client, call in zip(clients, calls):
        client.begin(top, "after_pause", chance.random() * PAUSE_MAX_S, call)
    results = [client.end() for client in clients]
    for client in clients:
        client.make(top, "close_all")
    lane.call_nr += len(preparation(size)) + 2 * len(OPENS) + 5
    got = results, chance.choice(lane.clients).make(top, "tree", "/")
    allowed = [*outcomes(lane.scratch + "/" + top.replace("/", "-"), size, calls)]
    if got in allowed:
        return ""
    return f"on {size} bytes, {clients[0].name} {calls[0]} and {clients[1].name} {calls[1]} gave {got}; the two orders give {allowed}"

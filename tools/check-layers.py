#!/usr/bin/env python3
"""Check that includes point strictly down the layers (src/README.md).

A file in src/<layer>/ may include its own folder's headers and those of lower layers; never upward, never sideways between
store and net. `client` sees of `cluster` only map and ec. Public headers (include/) include nothing of src/.
Within client/dfs, server and server/mgmt, the folders have an order too (STACKS). There calls count as well as includes.
Only server/dtx sees dtx_internal.h. The commands see only mover.h of the mover, which reads no option and prints nothing.
The copier sees no back end, and no back end sees the copier.
What the simulator runs takes time and randomness from runtime/env.c alone.
Prints one line per violation; exit status 1 if there is any. `--self-test` proves that it can fail.
"""
import os
import re
import sys
from pathlib import Path

RANK = {"base": 0, "runtime": 1, "store": 2, "net": 2, "proto": 3, "cluster": 4, "client": 5, "toolkit": 6, "server": 7, "mover": 7,
        "posix": 7, "s3": 7, "cli": 8}
# (user, used): allowed although not covered by the ranks
FORBIDDEN = [
    (r"^store/", r"^net/"), (r"^net/", r"^store/"),
    (r"^(client|toolkit)/", r"^store/"), (r"^(client|toolkit)/", r"^cluster/(raft|rdb)/"),
    (r"^s3/", r"^(server|store|cluster|net)/"),
    (r"^posix/", r"^(server|store|cluster|net)/"), (r"^cli/", r"^(server|store|cluster|posix|s3)/"),
    (r"^mover/", r"^(store|cluster|net)/"), (r"^cli/", r"^mover/(?!mover\.h$)"),
    (r"^mover/(?!side|s3/|remote/|move/)", r"^mover/(s3|remote)/"),
    (r"^mover/(fs|s3/|remote/)", r"^mover/(copy|side|backup/(?!claim))"),
    (r"^(?!server/dtx/)", r"^server/dtx/dtx_internal\.h$"),
]
# Folders from the lowest to the highest; "" is the parent itself. A subfolder belongs to its parent. Unit tests may use any of them.
STACKS = {
    "client/dfs/": ["", "core", "atime", "widen", "entry", "stream", "delayed", "delegation", "inode", "attr", "data", "names", "find",
                    "behind", "mount", "sys", "export", "diff", "migrate", "check"],
    "server/": ["topo", "mgmt", "pool", "cont", "quota", "share", "dtx", "ec", "object", "rebuild", "engine", "control", "agent", "vos_dump"],
    "server/mgmt/": ["", "state", "apply", "recovery", "leader", "history", "jobs", "clients", "keys", "quota", "schedule", "requests",
                     "undelete", "health", "conversion", "replica"],
}
# Subfolders that lie with their topic, but belong to the layer of another folder.
LAYER_OF = {"server/ec/request/": "server/object/"}
TEST = re.compile(r"/(test_|tests/)")
VARIABLE = re.compile(r"^(?!static|constexpr|extern|typedef|#)\w[\w *]*[ *](\w+)(?:\[\w*\])? =", re.M)
# A call, or any use of a name with an underscore: other words are mostly local variables.
USE = re.compile(r"(?<![\w.>])(?<!struct )(?<!enum )(\w+(?=\()|\w+_\w+)")
# posix and cli live on the public API; what they may take besides
INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"')
OUTSIDE = re.compile(r"(?<![\w.>])(clock_gettime|os_clock_\w+|monotonic_[mn]s|gettimeofday|time|getrandom|rand|random|uuid_generate\w*)\(")
# The lines that may match one of those two. Plain words are found much faster.
NOTABLE = re.compile(r"include|time|os_clock|monotonic|rand|uuid_generate|cli_|stdout|stderr|printf")
COMMAND_WORK = re.compile(r"\b(cli_(?:value\w*|flag\w*|arg\w*|command|json|out|respond\w*|table_\w+)|printf)\(|\b(stdout|stderr|struct cli)\b")
# the edge itself, and what the simulator does not run
UNSIMULATED = re.compile(r"^(runtime/(env\.c|os_clock\.h)|base/log(_recent|_file)?\.c|server/(agent/|control/|engine/main\.c)"
                         r"|cli/|mover/|posix/|s3/|client/(gurt|common)/|toolkit/(control|target)/)|/test_")

def check_edge(user, line):
    m = OUTSIDE.search(line)
    if m and not UNSIMULATED.search(user):
        return f"{user}: calls {m.group(1)}(), which the simulator cannot replace: use struct env"
    m = COMMAND_WORK.search(line)
    if m and user.startswith("mover/") and not user.startswith("mover/remote/child/") and not TEST.search(user):
        return f"{user}: uses {m.group(1) or m.group(2)}, but options and printing belong to the command"
    return None

def places_of(path: str) -> dict[str, str]:
    """Return the folder of a file in each stack that contains it, from the outermost stack on."""
    path = next((layer for folder, layer in LAYER_OF.items() if path.startswith(folder)), path)
    return {stack: os.path.dirname(path[len(stack):]).split("/")[0] for stack in STACKS if path.startswith(stack)}

def points_up(user: str, used: str) -> bool:
    """Tell whether the second file is in a higher folder of a stack that contains both."""
    places = places_of(used)
    for stack, low in places_of(user).items():
        order, high = STACKS[stack], places.get(stack)
        if low in order and high in order and order.index(low) < order.index(high):
            return not TEST.search(user)
    return False

def check_calls(sources: dict[str, str]) -> list[str]:
    """Return the upward uses of functions and variables. Includes alone miss those that a low or a public header declares."""
    code = {path: re.sub(r'/\*.*?\*/|"[^"\n]*"', "", text, flags=re.S) for path, text in sources.items()}
    homes: dict[tuple[str, str], list[str]] = {}
    found = []
    for path, text in code.items():
        for name in re.findall(r"^(?!static).+\n(\w+)\(", text, re.M) + re.findall(VARIABLE, text):
            homes.setdefault((min(places_of(path)), name), []).append(path)
    for path, text in code.items():
        places = places_of(path)
        if any(folder not in STACKS[stack] for stack, folder in places.items()):
            found.append(f"{path}: its folder has no place in STACKS of tools/check-layers.py")
        for name in sorted(set(re.findall(USE, text)) - set(re.findall(r"^(\w+)\(", text, re.M))):
            used = homes.get((min(places), name), [])
            if used and all(points_up(path, home) for home in used):
                found.append(f"{path}: uses {name} of {used[0]}, which is in a higher folder")
    return found

def check_line(user, used):
    """user, used: paths relative to src/. Returns a complaint or None."""
    u, v = user.split("/")[0], used.split("/")[0]
    if v not in RANK or u not in RANK:
        return None
    for a, b in FORBIDDEN:
        if re.search(a, user) and re.search(b, used):
            return f"{user}: includes {used}, which its layer must not see"
    if u != v and RANK[v] >= RANK[u]:
        return f"{user}: includes {used}, which is not below {u}"
    if points_up(user, used):
        return f"{user}: includes {used}, which is in a higher folder"
    return None

def complaints(root):
    src = Path(root, "src")
    stacked = [str(path.relative_to(src)) for stack in STACKS for path in sorted((src / stack).rglob("*.c"))]
    yield from check_calls({path: (src / path).read_text() for path in stacked if not TEST.search(path)})
    for top in ("src", "include"):
        for d, _, files in os.walk(os.path.join(root, top)):
            for f in files:
                if not f.endswith((".c", ".h", ".S")):
                    continue
                path = os.path.join(d, f)
                rel = os.path.relpath(path, os.path.join(root, "src"))
                with open(path, errors="replace") as fh:
                    for line in filter(NOTABLE.search, fh):
                        c = check_edge(rel, line) if top == "src" else None
                        if c:
                            yield c
                        m = INCLUDE.match(line)
                        if not m:
                            continue
                        used = m.group(1)
                        if top == "include":
                            if os.path.exists(os.path.join(root, "src", used)):
                                yield f"{os.path.relpath(path, root)}: a public header includes src/{used}"
                            continue
                        c = check_line(rel, used)
                        if c:
                            yield c

def self_test():
    bad = [("base/a.c", "runtime/co.h"), ("store/x.c", "net/rpc/rpc.h"), ("client/a.c", "store/vos/vos.h"),
           ("client/a.c", "server/mgmt/mgmt.h"), ("client/a.c", "cluster/raft/r.h"), ("cli/a.c", "server/e.h"),
           ("mover/a.c", "cli/daos/daos_cmd.h"), ("cli/daos/a.c", "mover/side.h"),
           ("mover/backup/a.c", "mover/s3/s3.h"), ("mover/s3/a.c", "mover/copy.h"),
           ("net/a.c", "proto/o.h"), ("client/dfs/core/a.c", "client/dfs/names/n.h"), ("server/dtx/tx/a.c", "server/rebuild/r.h"),
           ("server/ec/a.c", "server/dtx/dtx_internal.h"), ("server/ec/a.c", "server/ec/request/r.h"),
           ("server/mgmt/state/pools/a.c", "server/mgmt/apply/a.h"), ("server/mgmt/leader/a.c", "server/dtx/d.h")]
    good = [("server/a.c", "client/core/ms.h"), ("client/a.c", "cluster/map/map.h"), ("proto/a.c", "net/rpc/rpc.h"),
            ("store/a.c", "runtime/co.h"), ("base/a.c", "base/list.h"), ("server/rebuild/a.c", "server/dtx/d.h")]
    edges = check_edge("client/dfs/a.c", "t = time(NULL);") and not check_edge("runtime/env.c", "time(NULL);")
    edges = edges and check_edge("mover/a.c", 'cli_flag(cli, "x");') and check_edge("mover/a.c", "struct cli *c;")
    caller, callee = "int\nf(void) { return g(); }", "int\ng(void) { return 0; }"
    up = check_calls({"server/dtx/a.c": caller, "server/ec/b.c": callee})
    down = check_calls({"server/ec/a.c": caller, "server/dtx/b.c": callee})
    table = check_calls({"server/dtx/a.c": "int\nf(void) { return all_calls.g(); }", "server/ec/b.c": "const struct t all_calls = {g};"})
    nested = check_calls({"server/mgmt/leader/a.c": caller, "server/mgmt/requests/b.c": callee})
    return up and nested and table and not down and edges and all(check_line(*b) for b in bad) and not any(check_line(*g) for g in good)

if __name__ == "__main__":
    root = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    if not self_test():
        sys.exit("check-layers: self-test failed")
    found = list(complaints(root))
    for c in found:
        print(c)
    sys.exit(1 if found else 0)

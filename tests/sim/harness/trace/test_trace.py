#!/usr/bin/env python3
"""Traces say what README.md promises: test_trace.py TEST_SIM_STORM LOAD.

One storm runs untraced, traced, and traced for one object. What the last must hold is worked out
from the whole trace, replies by the numbers of their requests.
"""
import collections
import os
import re
import subprocess
import sys
import tempfile

# With copies; engines that catch up, and allocations that draw random numbers.
STORM = ["--faults", "absence,no-memory"]
SEEDS = [2, 4, 6, 8]  # the first one in which all that is to be shown happens to one object
OBJECT = re.compile(r"\b[0-9a-f]{16}\.[0-9a-f]{16}\b")
CHANGE = re.compile(r" change ([0-9a-f]{16}/[1-9][0-9]*)")
MESSAGE = re.compile(r" *\S+ [<>x] (\S+)->(\S+) #(\w+) (reply to )?(\w+)")
ABOUT_OBJECTS = re.compile(r"OBJ_(?!AGGREGATE)|DTX_(?!RESOLVE)|EC_|TX_COMMIT")
ALWAYS = ["DTX_RESOLVE commit", "= .* intent kept", "= .* committed as told", r"\*\* faults end"]
SHOWN = {  # of the object
    "deaths": ALWAYS + ["> .* TX_COMMIT", "reply to TX_PREPARE"],
    "ec": ALWAYS + ["> .* OBJ_UPDATE", "reply to OBJ_UPDATE.*: ok", "> .* EC_HOLD",
                    r"= .* stripe \d+ folded", "CATCH pull", "= .* caught up since"],
}


def check(holds, what):
    if not holds:
        sys.exit(f"trace: {what}")


def digest(*args):
    said = subprocess.run([program, "--load", load, "--seed", str(seed), *STORM, *args], check=True, text=True,
                          stdout=subprocess.PIPE).stdout
    return re.search(r"digest (\w+)", said)[1]


def traced(*args):
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "trace")
        check(digest("--trace", path, *args) == untraced, f"tracing {args} gave another run")
        with open(path, errors="replace") as file:
            return file.read().splitlines()


def kind(line):
    return line.split(None, 2)[1]


def check_names(lines):
    for line in lines:
        message = MESSAGE.match(line)
        if message is None or "from before the trace" in line:
            continue
        check(message[5][0].isupper() and "malformed" not in line, f"not understood: {line}")
        if message[4]:
            check(re.search(r": (ok|DER_[A-Z])", line), f"status without a name: {line}")
        elif ABOUT_OBJECTS.match(message[5]):
            check(OBJECT.search(line), f"about no object: {line}")


def concerning(lines, oid):
    changes = {c for line in lines if oid in line for c in CHANGE.findall(line)}
    return [line for line in lines
            if oid in line or kind(line) == "**" or changes.intersection(CHANGE.findall(line))]


def lacking(lines):
    return [p for p in SHOWN[load] if not any(re.search(p, line) for line in lines)]


def check_replies(whole, part):
    """Exactly the requests that passed the filter have their replies there."""
    def calls(lines, replies):
        found = (MESSAGE.match(line) for line in lines)
        return {(m[2 if replies else 1], m[3]) for m in found if m and bool(m[4]) == replies}

    check(calls(part, True) == calls(part, False) & calls(whole, True),
          "replies do not follow their requests")


def steady(lines):
    """Some log lines are rationed by the real clock."""
    return collections.Counter(line for line in lines if kind(line) != "log")


program, load = sys.argv[1:]
for seed in SEEDS:
    untraced = digest()
    whole = traced()
    check_names(whole)
    oids = sorted({OBJECT.search(line)[0] for line in whole if "intent kept" in line}, reverse=True)
    check(len(oids) > 1, "intents of fewer than two objects")
    oid = min(oids, key=lambda o: len(lacking(concerning(whole, o))))
    if not lacking(concerning(whole, oid)):
        break
part = traced("--object", oid)

check(not lacking(part), f"no line of {oid} has {lacking(part)}")
check(len(concerning(part, oid)) == len(part), f"lines that do not concern {oid}")
for line in steady(concerning(whole, oid)) - steady(part):
    check(False, f"missing: {line}")
check_replies(whole, part)
print(f"trace: {len(part)} of {len(whole)} lines concern {oid}")

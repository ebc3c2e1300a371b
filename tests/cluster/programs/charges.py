#!/usr/bin/env python3
"""Users' work in a shared container, and what docs/operation/quotas.md then charges them for.

    charges.py work MOUNT SEED USER...   make some random changes as these users
    charges.py compare MOUNT             compare a walk with the input, which is that of `daos -j container list-quotas`
    charges.py settle MOUNT FIRST LAST   let each of these user ids create a file
    charges.py visit MOUNT FIRST LAST    the same, but each removes its file again

The walk knows only owners. So nothing here changes an owner, or moves a file from one user to another.
"""
import collections
import functools
import json
import os
import pwd
import random
import shutil
import stat
import sys


def walk(directory=".", charged=0):
    """Yield the path and the status of each name, and the user for whom it counts (0: none)."""
    for name in sorted(os.listdir(directory)):
        path = f"{directory}/{name}"
        status = os.lstat(path)
        user = charged or status.st_uid
        yield path, status, user
        if stat.S_ISDIR(status.st_mode):
            yield from walk(path, user)


def change(draw, uid, name):
    names = list(walk())
    places = [(".", 0)] + [(path, user) for path, status, user in names if stat.S_ISDIR(status.st_mode)]
    own = [path for path, status, user in names if user == status.st_uid == uid and stat.S_ISREG(status.st_mode)]
    anywhere = f"{draw.choice(places)[0]}/{name}"
    at_home = f"{draw.choice([path for path, user in places if user in (0, uid)])}/{name}"
    kind = draw.choice("mkdir mkdir file file file symlink fifo link rename attribute remove".split())
    os.seteuid(uid)
    if kind == "mkdir":
        os.mkdir(anywhere)
    elif kind == "symlink":
        os.symlink("x" * draw.randint(1, 200), anywhere)
    elif kind == "fifo":
        os.mkfifo(anywhere)
    elif kind == "link" and own:
        os.link(draw.choice(own), at_home)
    elif kind == "rename" and own:
        os.rename(draw.choice(own), at_home)
    elif kind == "attribute" and own:
        os.setxattr(draw.choice(own), "user.note", draw.randbytes(100))
    elif kind == "remove" and names:
        path, status, _ = draw.choice(names)
        (shutil.rmtree if stat.S_ISDIR(status.st_mode) else os.unlink)(path)
    else:
        with open(anywhere, "wb") as file:
            file.write(draw.randbytes(draw.choice([0, 100, 20000, 200000])))
    os.seteuid(0)


def work(seed, *users):
    draw = random.Random(seed)
    uids = [0] + [pwd.getpwnam(user).pw_uid for user in users]
    os.umask(0)
    os.makedirs("roots", exist_ok=True)
    for step in range(16):
        change(draw, draw.choice(uids), f"{seed}.{step}")


def compare():
    rows = json.load(sys.stdin)["response"]["usage"]
    names = list(walk())
    files, sizes, seen = collections.Counter(), collections.Counter(), set()
    for _, status, user in names:
        name = pwd.getpwuid(user).pw_name + "@"
        files[name] += 1
        sizes[name] += status.st_size if stat.S_ISREG(status.st_mode) and status.st_ino not in seen else 0
        seen.add(status.st_ino)
    del files["root@"]
    users = {row["name"]: row for row in rows if row["type"] == "user"}
    charged = {name: row["files"] for name, row in users.items() if row["files"]}
    if charged != files or rows[0]["files"] != len(names):
        sys.exit(f"charged: {charged}, and {rows[0]['files']} in all; found: {dict(files)}, and {len(names)} in all")
    for name in files:  # snapshots and old versions add to the bytes
        if users[name]["bytes"] < sizes[name]:
            sys.exit(f"{name} has {sizes[name]} bytes, and is charged for {users[name]['bytes']}")
    print(f"{len(names)} files: {charged}")


def settle(first, last, stays=True):
    for uid in range(int(first), int(last) + 1):
        os.seteuid(uid)
        os.mkfifo(str(uid))
        if not stays:
            os.unlink(str(uid))
        os.seteuid(0)


os.chdir(sys.argv[2])
{"work": work, "compare": compare, "settle": settle, "visit": functools.partial(settle, stays=False)}[sys.argv[1]](*sys.argv[3:])

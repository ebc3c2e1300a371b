"""The calls that nodes.py cuts short, and the states that they may leave.

A job works in its directory `w`. Its script first runs in a local directory, which gives the state after each call.
"""
import ctypes
import fcntl
import os
import shutil
import stat
import subprocess

from calls import Calls, attributes, check, extended, libc, pattern

MS_SYNC, BLOCK = 4, 4096
# Only these may be stored in part. Every other call happens completely or not at all.
DIVISIBLE = {"write", "pwrite", "stream", "punch", "copy_range", "send", "store", "store_synced", "store_unlock"}


class Impossible(Exception):
    pass


class Parts:
    """Further calls for Calls."""

    fsync, mkfifo, allocate_at = os.fsync, os.mkfifo, os.posix_fallocate

    def lock(self, fd, way):
        getattr(fcntl, way)(fd, fcntl.LOCK_EX)

    def narrow(self, path):
        """With short chunks, a small file has many."""
        if not self.in_model:
            subprocess.run(["daos", "filesystem", "set-attr", "--path", path, "--chunk-size=65536"], check=True, capture_output=True)

    def stream(self, fd, size, piece, seed):
        data = pattern(size, seed)
        for at in range(0, size, piece):
            os.write(fd, data[at:at + piece])

    def copy_range(self, source, fd, size):
        """A stop of the process shortens this call and the next."""
        at = 0
        while at < size:
            at += os.copy_file_range(source, fd, size - at, at)

    def send(self, source, fd, size):
        at = 0
        while at < size:
            at += os.sendfile(fd, source, at, size - at)

    def store(self, mapping, offset, size, seed):
        self.held[mapping].bytes[offset:offset + size] = pattern(size, seed)

    def store_synced(self, mapping, *args):
        self.store(mapping, *args)
        check(libc.msync(self.held[mapping].address, ctypes.c_size_t(self.held[mapping].size), MS_SYNC))

    def store_unlock(self, fd, way, *args):
        self.store(*args)
        getattr(fcntl, way)(fd, fcntl.LOCK_UN)


class Model(Calls, Parts):
    pass


def state(top):
    """For each path: its attributes without the size, and its data."""
    found, paths = {}, [""]
    for path in paths:
        st, data = os.lstat(top + path), b""
        if stat.S_ISDIR(st.st_mode):
            paths += [f"{path}/{name}" for name in os.listdir(top + path)]
        elif stat.S_ISREG(st.st_mode):
            with open(top + path, "rb") as file:
                data = file.read()
        has_xattrs = stat.S_ISDIR(st.st_mode) or stat.S_ISREG(st.st_mode)
        found[path] = (attributes(st).replace(f" size {st.st_size}", ""), has_xattrs and extended(top + path)), data
    return found


def difference(wanted, got):
    def describe(entry):
        return entry and f"{entry[0]} with {len(entry[1])} bytes, {entry[1].count(0)} of them zeros, beginning {entry[1][:4].hex()}"
    return "; ".join(f"at '{path}' {describe(got.get(path))}, in place of {describe(wanted.get(path))}"
                     for path in wanted | got if wanted.get(path) != got.get(path))


def is_between(old, new, got):
    """Each old byte may be either, and what follows them is a beginning of the new ones."""
    def is_mixed(at):
        was, now, seen = (data[at:min(at + BLOCK, len(old))] for data in (old, new, got))
        return seen in (was, now) or all(byte in pair for byte, pair in zip(seen, zip(was, now)))
    return len(old) <= len(got) and new[len(old):].startswith(got[len(old):]) and all(map(is_mixed, range(0, len(old), BLOCK)))


def next_turn(top, random, is_mapped):
    """Changes every file and directory, as the next holder of the lock. A shorter file would kill the process that maps it."""
    if not os.path.lexists(top + "/new") and random.random() < 0.6:
        open(top + "/new", "x").close()
    for path in sorted(state(top), reverse=True):
        mode = os.lstat(top + path).st_mode
        if stat.S_ISDIR(mode):
            os.chmod(top + path, 0o711)
        elif not stat.S_ISREG(mode) or random.random() < 0.1:
            os.unlink(top + path)
        else:
            with open(top + path, "r+b" if is_mapped else random.choice(["wb", "r+b"])) as file:
                file.write(pattern(random.choice([100, 70000]), random.random()))
    os.mkdir(top + "/turn")


class Script:
    """The calls of a job. Those from prepared_nr on follow a sync, and the last one is cut."""

    def __init__(self, top, random, kind, mode, chunk, has_lock, is_direct):
        self.model, self.random, self.pick, self.mode, self.chunk = Model(top, in_model=True), random, random.choice, mode, chunk
        self.steps, self.results, self.states, self.is_direct = [], [], [], is_direct
        self.lock_way = (has_lock or kind == "unlock") and self.pick(["flock", "lockf"])
        self.size = self.pick([200, 70000, 2 * chunk + 300001, 2 * chunk + 300001]) if kind in DATA_KINDS else self.pick([200, 70000])
        self.add("mkdir", "/w", 0o755)
        self.add("mkdir", "/w/d", 0o755)
        if kind.startswith("wide"):
            self.size = 40 * 65536 + 77
            self.add("narrow", "/w/f")
        for name, size in ("f", self.size), ("s", 3000):
            self.add("open", "#" + name, "/w/" + name, "RDWR|CREAT")
            self.add("write", "#" + name, size, self.seed())
            self.add("setxattr", "#" + name, "user.x", 5, self.seed())
            self.add("close", "#" + name)
        self.add("open", "#lock", "/lock", "RDWR|CREAT")
        if self.lock_way:
            self.add("lock", "#lock", self.lock_way)
        self.add("open", "#w", "/w", "RDONLY|DIRECTORY")
        self.add("fsync", "#w")
        self.prepared_nr = len(self.steps)
        self.states = [state(top + "/w")]
        if kind != "idle":
            self.add("mkdir", "/w/e", 0o755)
        for step in KINDS[kind](self):
            self.add(*step)

    def add(self, *step):
        self.steps.append(step)
        self.results.append(self.model.make(*step))
        if self.states:
            self.states.append(state(self.model.top + "/w"))

    def remove(self):
        self.model.close_all()
        shutil.rmtree(self.model.top)

    def seed(self):
        return self.random.randrange(10000)

    def length(self):
        """Longer calls of a library may be stored in any order."""
        return self.pick([300, 47008, self.chunk, self.chunk if self.is_direct else 2 * self.chunk + 5])

    def span(self):
        offset = self.random.randrange(self.size)
        return offset, min(self.length(), self.size - offset)

    def opened(self, *last, flags="RDWR"):
        return [("open", "#f", "/w/f", flags), last]

    def mapped(self, *last):
        return [("map", "%f", "/w/f", "RDWR"), (*last, "%f", *self.span(), self.seed())]

    def written(self, *last):
        """A new file that is written from its start, up to a little before the end of a chunk."""
        steps = [("open", "#f", "/w/f", "RDONLY"), ("open", "#n", "/w/n", "WRONLY|CREAT|EXCL"), ("write", "#n", 128, self.seed())]
        steps += self.pick([[], [("stream", "#n", self.chunk - 300, 65536, self.seed())]])
        return [*steps, *self.pick([[], [], [("fsync", "#n")]]), last]

    def judge(self, found, has_returned):
        """Returns whether a change that had returned is lost. Raises Impossible."""
        steps, states = self.steps[self.prepared_nr:], self.states
        done_nr = len(steps) if has_returned and steps[-1][0] != "store" else len(steps) - 1
        syncs = ("fsync", "store_unlock") if self.mode == "all" else ("fsync", "close")
        synced_nr = max([0] + [n + 1 for n in range(done_nr) if steps[n][0] in syncs])
        if self.mode == "on" and "/n" in found and "/n" in states[-1]:  # only a new file's data is delayed
            (kind, data), synced = found["/n"], states[synced_nr].get("/n", (None, b""))[1]
            if not is_between(synced, states[-1]["/n"][1], data):
                raise Impossible(f"no beginning of the data that has the {len(synced)} synced bytes: {difference(states[-1], found)}")
            found = found | {"/n": (kind, states[-1]["/n"][1])}
        for n in range(len(steps), (synced_nr if self.mode == "all" else done_nr) - 1, -1):
            if found == states[n] or n < len(steps) and steps[n][0] in DIVISIBLE and found.keys() == states[n].keys() and all(
                    found[path][0] == old[0] and is_between(old[1], states[n + 1][path][1], found[path][1])
                    for path, old in states[n].items()):
                return n < done_nr
        raise Impossible(f"{difference(states[-1], found)}; and compared with the state before that call, {difference(states[-2], found)}")


DATA_KINDS = {
    "empty": lambda s: [("open", "#t", "/w/f", s.pick(["WRONLY|TRUNC", "WRONLY|CREAT|TRUNC"]))],
    "shorten": lambda s: s.pick([[("truncate", "/w/f", s.span()[0])], s.opened("truncate", "#f", s.span()[0])]),
    "wide_empty": lambda s: [("open", "#t", "/w/f", "WRONLY|TRUNC")],
    "wide_shorten": lambda s: s.opened("truncate", "#f", s.pick([1, s.span()[0]])),
    "lengthen": lambda s: s.opened(*s.pick([("truncate", "#f", s.size + s.length()), ("allocate_at", "#f", s.size, s.length())])),
    "overwrite": lambda s: s.opened("pwrite", "#f", *s.span(), s.seed()),
    "append": lambda s: s.opened("write", "#f", s.length(), s.seed(), flags="WRONLY|APPEND"),
    "extend_direct": lambda s: s.opened("pwrite", "#f", s.size, s.chunk if s.is_direct else 5 * s.chunk, s.seed(), flags="RDWR|DIRECT"),
    "extend": lambda s: s.opened("pwrite", "#f", s.size, s.length(), s.seed()),
    "punch": lambda s: s.opened("punch", "#f", *s.span()),
    "write": lambda s: s.written("write", "#n", s.length(), s.seed()),
    "stream": lambda s: s.written("stream", "#n", 5 * s.chunk, s.pick([65536, s.chunk]), s.seed()),
    "copy": lambda s: s.written(s.pick(["copy_range", "send"]), "#f", "#n", s.size),
    "sync": lambda s: s.written(s.pick(["fsync", "close"]), "#n"),
    "store": lambda s: s.mapped("store"),
    "msync": lambda s: s.mapped("store_synced"),
    "unlock": lambda s: s.mapped("store_unlock", "#lock", s.lock_way),
}
KINDS = DATA_KINDS | {
    "create": lambda s: [("open", "#t", "/w/new", s.pick(["WRONLY|CREAT|TRUNC", "RDWR|CREAT|TRUNC", "WRONLY|CREAT|EXCL", "RDONLY|CREAT"]))],
    "mkdir": lambda s: [("mkdir", "/w/new", 0o755)],
    "node": lambda s: [s.pick([("mkfifo", "/w/new"), ("symlink", "/w/new", "f")])],
    "link": lambda s: [("link", "/w/f", "/w/new")],
    "unlink": lambda s: [("unlink", s.pick(["/w/f", "/w/s"]))],
    "rmdir": lambda s: [("rmdir", "/w/d")],
    "rename": lambda s: [s.pick([("rename", "/w/f", "/w/s"), ("rename", "/w/s", "/w/d/s"), ("rename", "/w/d", "/w/new"),
                                 ("rename_noreplace", "/w/f", "/w/new"), ("exchange", "/w/f", "/w/s")])],
    "attribute": lambda s: [(s.pick(["chmod", "chgrp", "utime"]), s.pick(["/w/f", "/w/d"]), 0o750)],
    "xattr": lambda s: [s.pick([("setxattr", "/w/f", "user.y", 300, s.seed()), ("removexattr", "/w/f", "user.x")])],
    "idle": lambda s: [("fsync", "#w")],
}


def kinds_draw(random, nr, dies):
    """A death matters most to calls of several requests, and a fence to a create, whose name the next holder may use."""
    kinds = [kind for kind in KINDS if kind != "idle"]
    return random.sample(kinds + (["shorten", "write", "stream", "extend", "extend_direct"] if dies else ["create", "store"]) * 2, nr)

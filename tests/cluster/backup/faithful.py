"""The model of what status 0 promises: faithful.py FIRST_SEED NUMBER MOUNT PLAIN DISK LIBRARY.

MOUNT shows daos://tank/faithful. PLAIN and DISK are two tmpfs, and LIBRARY (drawn_disk.c) gives DISK drawn steps of time and may
make it ignore case. A seed draws a source, a destination that has modes and ACLs of its own, and one of the stories below.
The source changes at drawn system calls of the command. Every failed seed prints one line.
"""
import hashlib
import json
import os
import random
import shutil
import socket
import stat
import struct
import subprocess
import sys
import tempfile
import urllib.request
from typing import Any, Callable, NamedTuple, Optional

MOUNT, PLAIN, DISK, LIBRARY = sys.argv[3:]
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
SET_ID = stat.S_ISUID | stat.S_ISGID


class Entry(NamedTuple):
    data: Optional[str]
    mode: int
    owner: tuple[int, int]
    xattrs: tuple[tuple[str, bytes], ...]


Tree = dict[str, Entry]


def entry(path: str) -> Entry:
    st, data = os.lstat(path), None
    if stat.S_ISREG(st.st_mode):
        with open(path, "rb") as f:
            data = hashlib.md5(f.read()).hexdigest()
    names = sorted(name for name in os.listxattr(path) if name != "user.daos-copy.etag")
    return Entry(data, st.st_mode, (st.st_uid, st.st_gid), tuple((name, os.getxattr(path, name)) for name in names))


def tree(top: str) -> Tree:
    paths = [os.path.join(at, name) for at, dirs, files in os.walk(top) for name in dirs + files]
    return {os.path.relpath(path, top): entry(path) for path in sorted(paths) if ".daos-backup" not in path}


def acl(user: int, bits: int) -> bytes:
    rows = (1, 7, -1), (2, bits, user), (4, 4, -1), (16, 7, -1), (32, 0, -1)
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *row) for row in rows)


def without_set_id(e: Entry) -> Entry:
    return e._replace(mode=e.mode & ~SET_ID) if e.data else e


class Story:
    def __init__(self, seed: int) -> None:
        self.rng, self.name, self.moment = random.Random(seed), f"s{seed}", 1_600_000_000 * 10**9
        self.step, self.folds = self.rng.choice([1, 100, 10**7, 10**9]), self.rng.random() < 0.3
        self.history: list[Tree] = []
        self.places: list[str] = []

    def place(self, *kinds: str) -> tuple[str, str]:
        """Return the path of a new directory, and its name for the command."""
        kind, name = self.rng.choice(kinds), f"{self.name}.{len(self.places)}"
        path = os.path.join({"plain": PLAIN, "disk": DISK}.get(kind, MOUNT), name)
        os.mkdir(path)
        self.places.append(path)
        return path, {"container": "daos://tank/faithful/", "far": "local:daos://tank/faithful/"}.get(kind, path[:-len(name)]) + name

    def stored(self, top: str, name: str) -> str:
        return name.lower() if self.folds and top.startswith(DISK) else name

    def access_draw(self, path: str, set_id: bool = False) -> None:
        rng, is_dir = self.rng, os.path.isdir(path)
        for name in os.listxattr(path):
            os.removexattr(path, name)
        os.chown(path, rng.choice([0, 4001, 4002]), rng.choice([0, 7000]))
        for name in [ACCESS, DEFAULT][:1 + is_dir]:
            if rng.random() < 0.3:
                os.setxattr(path, name, acl(rng.choice([4003, 4004]), rng.choice([4, 6])))
        if rng.random() < 0.3:
            os.setxattr(path, "user." + rng.choice("ab"), rng.randbytes(4))
        os.chmod(path, rng.choice([0o700, 0o755, 0o2750, 0o550] if is_dir else [0o600, 0o644, 0o440] + [0o4755] * set_id))

    def write(self, path: str, set_id: bool = False) -> None:
        with open(path, "wb") as f:
            f.write(self.rng.randbytes(self.rng.choice([0, 7, 7, 3000, 3000, 40_000, 40_000, 1_100_000])))
        self.access_draw(path, set_id)
        self.moment += 2 * 10**9 + 123_456_789
        os.utime(path, ns=(self.moment, self.moment))

    def fill(self, top: str, names: list[str], set_id: bool = False) -> None:
        for name in names:
            path = os.path.join(top, self.stored(top, name))
            if os.path.isdir(os.path.dirname(path.rstrip("/"))) and not os.path.exists(path):
                os.mkdir(path) if name.endswith("/") else self.write(path, set_id)
                if name.endswith("/"):
                    self.access_draw(path)

    def source(self, *kinds: str) -> tuple[str, str, list[str]]:
        top, url = self.place(*kinds)
        names = ["a", "B", "d/", "d/a", "d/c", "d/E/", "d/E/f", "g/"] + ["b"] * (self.rng.random() < 0.3)
        self.fill(top, names, True)
        if self.rng.random() < 0.5:
            os.link(top + "/a", top + "/d/link")
        return top, url, names

    def change(self, top: str) -> None:
        """Each change takes one system call, so the history has every state that the source has had."""
        path = os.path.join(top, self.rng.choice([name for name, e in self.history[-1].items() if e.data]))
        how = self.rng.randrange(4)
        if how < 2:
            self.write(top + ".new")
            os.rename(top + ".new", path)
        elif how == 2:
            fd = os.open(path, os.O_WRONLY)
            os.pwrite(fd, self.rng.randbytes(os.fstat(fd).st_size or 1), 0)
            os.close(fd)
        else:
            os.chmod(path, 0o400)
        self.history.append(tree(top))

    def run(self, *words: str, turn: Callable[[int], None] = lambda nr: None) -> tuple[int, Any]:
        ours, theirs = socket.socketpair()
        env = {"LD_PRELOAD": LIBRARY, "MODEL_FD": theirs.fileno(), "DISK_DEV": os.stat(DISK).st_dev, "DISK_STEP": self.step,
               "DISK_FOLDS": int(self.folds), "DAOS_REMOTE_PROGRAM": "env -u LD_PRELOAD daos_remote", "DAOS_REMOTE_SESSIONS": 1}
        with tempfile.TemporaryFile(dir=PLAIN) as out, ours:
            command = subprocess.Popen(["daos", "-j", "filesystem", *words, "--threads=1"], stdout=out, stderr=subprocess.DEVNULL,
                                       pass_fds=[theirs.fileno()], env={**os.environ, **{k: str(v) for k, v in env.items()}})
            theirs.close()
            for nr, byte in enumerate(iter(lambda: ours.recv(1), b"")):
                turn(nr)
                ours.send(byte)
            command.wait()
            out.seek(0)
            return command.returncode, json.load(out)

    def expect(self, result: tuple[int, Any], collides: bool = False) -> Any:
        status, said = result
        errors = [e["error"] for e in (said["response"] or {}).get("errors", [])]
        assert status != 0 or not collides, "names collide, but the status is 0"
        only_collisions = collides and errors and all("ignores case" in e for e in errors)
        assert status == 0 or only_collisions, f"status {status}: {errors or said['error']}"
        return said["response"]

    def compare(self, wanted: Tree, top: str, what: str) -> None:
        got = tree(top)
        for name, e in wanted.items():
            there = got.get(self.stored(top, name))
            assert there is not None, f"{what}: a file is missing: {name}"
            wrong = [field for field, a, b in zip(e._fields, e, there) if a != b]
            assert not wrong, f"{what}: wrong {', '.join(wrong)}: {name} is {there}, not {e}"

    def living_copy(self) -> None:
        src, src_url, names = self.source("plain", "plain", "container")
        dst, dst_url = self.place("disk", "disk", "container", "far")
        self.access_draw(dst)
        self.fill(dst, [name for name in names if self.rng.random() < 0.4])
        collides = "b" in names and self.stored(dst, "B") == "b"
        copy, had = ["copy", "--src", src_url + "/.", "--dst", dst_url], entry(dst)
        moments = self.rng.sample(range(30), 2)
        self.history = [tree(src)]

        def wanted(t: Tree) -> Tree:
            return {name: e if src == src_url else without_set_id(e) for name, e in t.items() if not (collides and name == "b")}

        self.expect(self.run(*copy, turn=lambda nr: self.change(src) if nr in moments else None), collides)
        got = tree(dst)
        for name in wanted(self.history[0]):
            assert got.get(self.stored(dst, name)) in [wanted(t)[name] for t in self.history], f"a version that never was: {name}"
        for top in src, dst:
            for name in self.rng.sample(sorted(tree(top)), 3):
                self.access_draw(os.path.join(top, name))
        self.expect(self.run(*copy), collides)
        self.compare(wanted(tree(src)), dst, "second run")
        written = self.expect(self.run(*copy), collides)["copy_stats"]["bytes_written"]
        assert collides or written == 0, "a third run writes again"
        assert entry(dst) == had, "the top has changed"

    def parts(self) -> None:
        src, src_url, names = self.source("plain", "container")
        dst, dst_url = self.place("plain", "container")
        links = src + ".links"
        self.places.append(links)
        os.mkdir(links)
        for part in self.rng.sample(["1/2", "2/2"], 2):
            self.expect(self.run("copy", "--src", src_url + "/.", "--dst", dst_url, "--part", part, "--keep-set-id"))
            for nr, name in enumerate(name for name in names if not name.endswith("/")):
                os.link(f"{src}/{name}", f"{links}/{part[0]}.{nr}")
        self.compare(tree(src), dst, "parts")

    def import_objects(self) -> None:
        dst, dst_url = self.place("plain", "container", "far")
        names = ["a", "d/", "d/a", "d/c", "g/", "g/f"]
        self.access_draw(dst)
        self.fill(dst, [name for name in names if self.rng.random() < 0.6])
        for name in names:
            if not name.endswith("/"):
                meta = {"x-amz-meta-mtime": "1500000000"} if self.rng.random() < 0.5 else {}
                url = f"{os.environ['AWS_ENDPOINT_URL']}/public/{self.name}/{name}"
                urllib.request.urlopen(urllib.request.Request(url, name.encode(), meta, method="PUT")).close()
        before = tree(dst)
        for name in names:  # what any program would make
            if name.rstrip("/") not in before:
                os.mkdir(f"{dst}/{name}") if name.endswith("/") else open(f"{dst}/{name}", "x").close()
        wanted = {name: e._replace(data=e.data and hashlib.md5(name.encode()).hexdigest()) for name, e in tree(dst).items()}
        for name in sorted(wanted.keys() - before.keys(), reverse=True):
            (os.unlink if wanted[name].data else os.rmdir)(f"{dst}/{name}")
        for _ in range(2):
            self.expect(self.run("copy", "--no-sign-request", "--src", f"s3://public/{self.name}/.", "--dst", dst_url))
            self.compare(wanted, dst, "import")

    def backup_and_restore(self) -> None:
        src, src_url, names = self.source("container")
        self.access_draw(src)
        shelf, shelf_url = self.place("disk")
        collides = "b" in names and self.folds
        self.expect(self.run("backup", src_url, shelf_url), collides)
        if collides:
            os.unlink(src + "/" + self.rng.choice("bB"))
        self.history = [tree(src)]
        self.change(src)
        self.expect(self.run("backup", src_url, shelf_url))
        self.expect(self.run("backup", src_url, shelf_url, "--check"))
        assert entry(shelf).mode & 0o77 == 0, "others can enter the backup"
        assert all(e == without_set_id(e) for e in tree(shelf).values()), "the backup has a set-id file"
        dst, dst_url = self.place("plain", "container")
        self.access_draw(dst)
        if self.rng.random() < 0.6:
            self.fill(dst, [name for name in names if self.rng.random() < 0.5])
        before, top, trusts = tree(dst), entry(dst), self.rng.random() < 0.5
        wanted = {name: e if trusts else without_set_id(e) for name, e in self.history[-1].items()}
        for name, e in before.items():
            if e.data and self.rng.random() < 0.5:
                os.utime(f"{dst}/{name}", (1, 1))
            elif e.data:
                os.utime(f"{dst}/{name}", (4 * 10**9, 4 * 10**9))
                wanted[name] = e
            else:
                del wanted[name]
        self.expect(self.run("copy", "--src", shelf_url, "--dst", dst_url, *["--keep-set-id"] * trusts))
        self.compare(wanted, dst, "restore")
        assert entry(dst) == (top if before else entry(src)), "restore: wrong top"
        assert tree(dst).keys() <= {*before, *wanted}, "restore: an extra file"
        for name, now in tree(dst).items():
            was = before.get(name, now)
            assert now.data or (now.mode & ~was.mode & 0o777 == 0 and now.owner == was.owner), f"restore: a directory is wider: {name}"


def main() -> int:
    failed_nr = 0
    for seed in range(int(sys.argv[1]), int(sys.argv[1]) + int(sys.argv[2])):
        story = Story(seed)
        play = story.rng.choice([story.living_copy] * 4 + [story.backup_and_restore] * 2 + [story.parts, story.import_objects])
        try:
            play()
        except AssertionError as e:
            failed_nr += 1
            print(f"seed {seed}, {play.__name__}: {e}", flush=True)
        for path in story.places:
            shutil.rmtree(path)
    print(f"{failed_nr} of {sys.argv[2]} seeds have failed")
    return failed_nr > 0


sys.exit(main())

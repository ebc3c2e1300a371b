"""Histories of a running job: its programs, its mappings under a separate lock, and its cached pages."""
import os
import time
from typing import Any, Iterator, Optional

from calls import PROGRAMS, Mapping, Program, contents, with_file
from turns import OPEN_FLAGS, REST, SMALL_SIZES, Author, History

LOCK, LOCK_WAYS = "/lock", ["flock", "lockf", "flock+close", "lockf+close"]
CHANGE_DATA = {"write", "install", "pwrite", "punch", "truncate", "utime", "store_locked"}
CHANGE_ENTRY = {"rename", "rename_noreplace", "exchange", "link", "unlink", "chmod", "chgrp", "setxattr", "removexattr"}
BUSY_MAX_S = 20  # after the end of a program; that of a killed mount counts as running for seven seconds

Steps = Iterator[tuple]


class JobHistory(History):
    """A local directory has no nodes, so this class adds what the contract says about them."""

    def __init__(self, site: Any) -> None:
        super().__init__(site)
        self.executed: set[int] = set()  # inodes of the model
        self.seen: set[str] = set()  # mappings whose kernels have their files' present time; a new one makes them drop the pages
        self.loaded: set[str] = set()  # mappings whose files have not changed since they were read

    def inode(self, file: str) -> Optional[int]:
        if file in self.model.held:
            return self.model.held[file].inode
        try:
            return os.stat(self.model.fds.get(file, self.model.top + file)).st_ino
        except OSError:
            return None

    def writers(self, inode: Optional[int]) -> list[int]:
        """Return the clients that have the file open for writing."""
        names = [fd for fd in self.model.fds if fd[-1] not in "rd"]
        names += [name for name, held in self.model.held.items() if isinstance(held, Mapping) and held.is_writable]
        return [self.owners[name] for name in names if self.inode(name) == inode]

    def applies(self, client: int, name: str, *args: Any) -> bool:
        if name in ("execute", "map") and (args[0] in self.model.held or not os.path.isfile(self.model.top + args[1])):
            return False
        if name == "execute":  # a writer on another node does not keep a program from starting
            mounts = {self.site.clients[writer].mount for writer in self.writers(self.inode(args[1]))}
            return (mounts <= {self.site.clients[client].mount} and
                    with_file(self.model.top + args[1], contents).startswith(tuple(PROGRAMS.values())))
        if name == "install" and self.site.is_full:
            return False
        if name == "map":
            return self.size(args[1]) > 0
        if not super().applies(client, name, *args):
            return False
        if name in ("load_locked", "store_locked"):
            return sum(args[3:5]) <= self.model.held[args[0]].length() and not (name == "store_locked" and self.site.is_full)
        return name != "is_resident" or args[0] in self.loaded

    def make(self, client: int, name: str, *args: Any) -> Any:
        """A file may stay busy for a moment after its last program has ended."""
        give_up_at = time.monotonic() + BUSY_MAX_S
        while (got := super().make(client, name, *args)) == "ETXTBSY" and name != "execute" and time.monotonic() < give_up_at:
            inode = self.inode(args[0] if name == "truncate" else args[1])
            if inode not in self.executed or any(isinstance(held, Program) and held.inode == inode for held in self.model.held.values()):
                break
            time.sleep(0.02)
        return got

    def step(self, client: int, name: str, *args: Any) -> None:
        step_nr = len(self.steps)
        # A small file loses its pages with the delegation of its entry, because a write may follow at once.
        files = args[:2 if name in ("rename", "rename_noreplace", "exchange") else 1] if name in CHANGE_ENTRY else ()
        recalled = {self.inode(file) for file in files if (self.size(file) or 0) <= SMALL_SIZES[-1]}
        super().step(client, name, *args)
        if len(self.steps) == step_nr:
            return
        self.loaded = {mapping for mapping in self.loaded if self.inode(mapping) not in recalled}
        if name == "execute":
            self.executed.add(self.inode(args[1]))
        if name == "store_locked":  # a local file system notices only the first store into a clean page
            os.utime(self.model.held[args[0]].fd)
        if name in ("map", "stat_mapping"):
            self.seen.add(args[0])
        if (name == "load_locked" and args[0] in self.seen and args[4] == self.model.held[args[0]].size and
                os.path.exists(self.model.top + LOCK)):
            self.loaded.add(args[0])
        self.site.resident_nr += name == "is_resident"
        if name in CHANGE_DATA or name == "open" and "TRUNC" in args[2]:
            inode = self.inode(args[1] if name == "open" else args[0])
            self.seen = {mapping for mapping in self.seen if self.inode(mapping) != inode}
            self.loaded &= self.seen


class JobAuthor(Author):
    def hold(self, client: int, call: str, *args: Any) -> Steps:
        self.descriptor_nr += 1
        name = f"%{self.descriptor_nr}"
        yield client, call, name, *args
        return client, name

    def release(self, holders: list[tuple[int, str]]) -> Steps:
        return ((client, "release", name) for client, name in self.random.sample(holders, len(holders)))

    def access(self, client: int, mapping: str, stores: bool = False) -> Steps:
        length = self.history.model.held[mapping].length() if mapping in self.history.model.held else 0
        size = min(length, self.pick([8, 8, 5000, length]))
        if stores and size >= 8:
            self.descriptor_nr += 1  # as a seed it makes the bytes new
            yield (client, "store_locked", mapping, LOCK, self.pick(LOCK_WAYS), self.random.randint(0, length - size), size,
                   10000 + self.descriptor_nr)
        elif length:
            yield client, "load_locked", mapping, LOCK, self.pick(LOCK_WAYS), 0, length

    def overwrite(self, path: str) -> Steps:
        if self.random.random() < 0.3:
            yield self.client(), "truncate", path, self.offset()
        else:
            descriptor = yield from self.open(client := self.client(), path, self.pick(OPEN_FLAGS[1:] + ["WRONLY", "WRONLY|TRUNC"]))
            yield client, "close", descriptor

    def program_burst(self) -> Steps:
        """Clients try to overwrite a program by all its names, while it runs and afterwards."""
        path, other, client = self.path(), self.path(), self.client()
        yield client, "unlink", path
        descriptor = yield from self.open(client, path, "WRONLY|CREAT")
        yield client, "install", descriptor, self.pick([*PROGRAMS])
        yield client, "chmod", descriptor, 0o755
        yield client, "close", descriptor
        if self.random.random() < 0.5:
            yield REST
        programs = []
        for _ in range(self.random.randint(2, 5)):
            if not programs or self.random.random() < 0.3:
                programs.append((yield from self.hold(self.client(), "execute", self.pick([path, path, path, other]))))
            elif self.random.random() < 0.2:
                yield from self.release([programs.pop(0)])
            yield self.look_by_name(path)
            yield from self.overwrite(path)
            yield from self.change(path, other, [])
            yield from self.overwrite(other)
        yield from self.release(programs)
        yield from self.overwrite(path)
        yield from self.overwrite(other)

    def mapping_burst(self) -> Steps:
        """Clients use mappings of one file under the lock of another, and others change it with system calls."""
        path, other, mappings = self.path(0.85), self.path(), []
        yield from self.store(self.client(), path, "RDWR|CREAT")
        if self.random.random() < 0.5:
            yield REST
        for flags in "RDWR", "RDWR", self.pick(["RDWR", "RDONLY"]):
            beyond = self.pick([0, 0, 2 << 20])  # the file may grow into that part before the mapping is first used
            mappings.append((*(yield from self.hold(self.client(), "map", path, flags, beyond)), flags == "RDWR"))
        for _ in range(self.random.randint(3, 8)):
            if self.random.random() < 0.3:
                yield from self.change(path, other, self.descriptors(path))
            else:
                yield from self.access(*self.pick(mappings))
            for client, mapping, _ in self.random.sample(mappings, self.random.randrange(3)):
                yield from self.access(client, mapping)
            yield self.look_by_name(path)
        yield from self.release([mapping[:2] for mapping in mappings])

    def cache_burst(self) -> Steps:
        """Clients map a file, and keep its pages while its neighbours change. A large one also keeps them while its names and modes do."""
        path, other, log, mappings = self.path(), self.path(), self.path(), []
        yield self.client(), "unlink", path
        for file in path, log:
            yield from self.store(self.client(), file)
        if self.random.random() < 0.5:
            yield REST
        for _ in range(2):
            mappings.append((yield from self.hold(self.client(), "map", path, "RDONLY")))
            yield from self.access(*mappings[-1])
            yield mappings[-1][0], "cat", log
        for _ in range(self.random.randint(3, 6)):
            if self.random.random() < 0.4:
                yield from self.store(self.client(), log, "RDWR|APPEND")
            else:
                yield from self.change(self.pick([path, path, log]), other, [])
            if self.random.random() < 0.15:
                yield REST
            for client, mapping in mappings:
                yield client, *self.look_by_name(self.pick([path, other, log]))[1:]
                yield client, "is_resident", mapping
                if mapping not in self.history.seen:
                    yield client, "stat_mapping", mapping
                if mapping not in self.history.loaded or self.random.random() < 0.3:
                    yield from self.access(client, mapping)
        yield from self.release(mappings)

    def burst(self) -> Steps:
        if not os.path.exists(self.history.model.top + LOCK):
            yield from self.store(self.client(), LOCK)
        yield from self.pick([self.program_burst, self.mapping_burst, self.cache_burst])()

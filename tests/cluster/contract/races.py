"""Calls that all clients make at once. The clients share one monotonic clock, so their calls can be ordered by it."""
import bisect
import contextlib
import fcntl
import os
import random
import signal
import struct
import threading
import time

import orders
from calls import contents, locked, pattern, with_file

VERSION_NR, RECORD_NR, RECORD_BYTES = 6, 8, 700
READ_PAUSE_S = 0.002
REWRITE_NR = 100
STREAM_NR, STREAM_BYTES = 72, 47008
LONE_PATHS, LOG_BYTES = ["/a", "/b", "/c", "/d"], 65536


class Violation(Exception):
    pass


class Register:
    """A number that one client raises and the others read. Each kind keeps it in another part of the file system."""

    def __init__(self, top, kind):
        self.top, self.path, self.kind = top, top + "/file", kind
        self.fd = os.open(self.path, os.O_RDONLY if os.statvfs(top).f_flag & os.ST_RDONLY else os.O_RDWR)
        self.write, self.read = getattr(self, "write_" + kind), getattr(self, "read_" + kind)

    def write_data(self, version):
        os.pwrite(self.fd, bytes([version]), 0)

    def read_data(self):
        return os.pread(self.fd, 1, 0)[0]

    def write_end(self, version):
        os.pwrite(self.fd, bytes([version]), os.fstat(self.fd).st_size)

    def read_end(self):
        return contents(self.fd)[-1]

    def write_size(self, version):
        os.ftruncate(self.fd, (os.fstat(self.fd).st_size & ~255) + version)

    def read_size(self):
        return os.stat(self.path).st_size % 256

    def write_mode(self, version):
        os.chmod(self.path, 0o600 | version)

    def read_mode(self):
        return os.fstat(self.fd).st_mode % 64

    def write_xattr(self, version):
        os.setxattr(self.path, "user.version", bytes([version]))

    def read_xattr(self):
        return os.getxattr(self.path, "user.version")[0] if "user.version" in os.listxattr(self.path) else 0

    def write_replaced(self, version):
        with open(self.path + ".new", "wb") as file:
            file.write(bytes([version]) * os.fstat(self.fd).st_size)
        os.rename(self.path + ".new", self.path)

    def read_replaced(self):
        return with_file(self.path, lambda fd: os.pread(fd, 1, 0))[0]

    def write_names(self, version):
        os.mkdir(f"{self.top}/{version}")

    def read_names(self):
        return next(n for n in range(VERSION_NR + 1) if not os.path.exists(f"{self.top}/{n + 1}"))

    write_listing = write_names

    def read_listing(self):
        return len(os.listdir(self.top)) - 1


REGISTER_KINDS = ["data", "end", "size", "mode", "xattr", "replaced", "names", "listing"]


def timed(call, *args):
    begin = time.monotonic()
    result = call(*args)
    return begin, time.monotonic(), result


class Parts:
    """What a client does in a race. These are calls like those of calls.py."""

    def zeros(self, path, size):
        with open(path, "wb") as file:
            file.write(bytes(size))
        os.chmod(path, 0o600)

    def after_pause(self, seconds: float, call: tuple) -> object:
        time.sleep(seconds)
        return self.make(*call)

    def register_open(self, kind):
        self.register = Register(self.top, kind)
        self.fds["#register"] = self.register.fd

    def register_write(self):
        writes = []
        for version in range(1, VERSION_NR + 1):
            time.sleep(3 * READ_PAUSE_S)
            writes.append(timed(self.register.write, version))
        return writes

    def register_read(self, done_path):
        reads, done = [], False
        while not done:
            done = os.path.exists(done_path)
            reads.append(timed(self.register.read))
            time.sleep(READ_PAUSE_S)
        return reads

    def append_records(self, fd, client):
        return [timed(os.write, fd, record(client, n)) for n in range(RECORD_NR)]

    def count_under_lock(self, fd, lock):
        for _ in range(RECORD_NR):
            getattr(fcntl, lock)(fd, fcntl.LOCK_EX)
            os.pwrite(fd, bytes([os.pread(fd, 1, 0)[0] + 1]), 0)
            getattr(fcntl, lock)(fd, fcntl.LOCK_UN)

    def lock_often(self, fd: int, lock: str, exclusive: bool, holds: bool, stopped: list[int]) -> None:
        """The mount then keeps the lock. The processes stop at once, before it can store anything else."""
        for operation in ([fcntl.LOCK_EX if exclusive else fcntl.LOCK_SH, fcntl.LOCK_UN] * 4)[:8 - holds]:
            getattr(fcntl, lock)(fd, operation)
        for pid in stopped:
            os.kill(pid, signal.SIGSTOP)

    def lock_try(self, fd: int, lock: str, exclusive: bool) -> None:
        getattr(fcntl, lock)(fd, (fcntl.LOCK_EX if exclusive else fcntl.LOCK_SH) | fcntl.LOCK_NB)

    def lock_found(self, fd: int) -> int:
        return struct.unpack_from("h", fcntl.fcntl(fd, fcntl.F_GETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)))[0]

    def count_in_mapping(self, mapping, lock, way):
        data = self.held[mapping].bytes
        for _ in range(RECORD_NR):
            with locked(lock, way):
                data[0] = data[-1] = data[-1][0] + 1

    def pair_write(self, fd, lock, last):
        """The first byte and the last are equal whenever the lock is free."""
        for version in range(1, RECORD_NR + 1):
            getattr(fcntl, lock)(fd, fcntl.LOCK_EX)
            os.pwrite(fd, bytes([version]), 0)
            time.sleep(READ_PAUSE_S)
            os.pwrite(fd, bytes([version]), last)
            getattr(fcntl, lock)(fd, fcntl.LOCK_UN)

    def pair_read(self, fd, lock, last):
        pairs = []
        for _ in range(RECORD_NR):
            getattr(fcntl, lock)(fd, fcntl.LOCK_SH)
            first = os.pread(fd, 1, 0)
            time.sleep(2 * READ_PAUSE_S)
            pairs.append((first, os.pread(fd, 1, last)))
            getattr(fcntl, lock)(fd, fcntl.LOCK_UN)
        return pairs

    def rewrite(self, path, sizes):
        for size in sizes:
            with open(path, "wb") as file:
                file.write(b"x" * size)
            time.sleep(4 * READ_PAUSE_S)

    def copies_with_zeros(self, path, done_path):
        """Three threads copy the file with sendfile(). A copy may be short or fail."""
        def copy(wrong):
            while not os.path.exists(done_path):
                with contextlib.suppress(OSError), open(path, "rb") as source, open(os.memfd_create("copy"), "rb") as target:
                    while os.sendfile(target.fileno(), source.fileno(), None, 1 << 20):
                        pass
                    wrong += [True] * (0 in os.pread(target.fileno(), 1 << 20, 0))
                time.sleep(READ_PAUSE_S)
        wrong = []
        threads = [threading.Thread(target=copy, args=[wrong]) for _ in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return len(wrong)

    def write_own_bytes(self, fd, client, client_nr):
        for n in range(RECORD_NR):
            os.pwrite(fd, bytes([client + 1]), n * client_nr + client)

    def stream_write(self, fd: int, progress: bytes) -> None:
        """The size of the local file `progress` is the number of writes that have returned."""
        for n in range(STREAM_NR):
            os.pwrite(fd, pattern(STREAM_BYTES, n), n * STREAM_BYTES)
            os.truncate(progress, n + 1)

    def stream_read(self, fd: int, progress: bytes, numbers: range, old_bytes: int) -> list[int]:
        """The records that are wrong."""
        wrong = []
        for n in numbers:
            least, data, most = os.path.getsize(progress), os.pread(fd, STREAM_BYTES, n * STREAM_BYTES), os.path.getsize(progress)
            if (n < least and data != pattern(STREAM_BYTES, n)) or (n > most and data != bytes(old_bytes)):
                wrong.append(n)
        return wrong


def record(client, n):
    return bytes([client, n]) * (RECORD_BYTES // 2)


class Race:
    """One directory with one file, which is small or large. prepare() comes a rest before run()."""

    def __init__(self, site, seed, kind):
        self.site, self.clients, self.kind, self.random = site, site.clients, kind, random.Random(f"{seed} {kind}")
        self.top, self.size = f"/race-{seed}-{kind}", self.random.choice([256, 32512, 65536])
        if kind in STREAMS:
            self.size = STREAM_NR * STREAM_BYTES
        self.first = self.random.choice(self.clients)
        self.writers = [*self.clients, site.hidden]
        if kind == "mapped_counter" and "CONTRACT_BEFORE_6_6" in os.environ:  # the kernel maps no uncached file for writing
            self.writers = site.clients
        self.clients = self.writers + [site.reader] * (kind in REGISTER_KINDS or kind in READINGS)
        if kind in STREAMS:
            self.clients = self.writers = site.clients

    def expect(self, wanted, client, *call):
        self.site.call_nr += 1
        got = client.make(self.top, *call)
        if got != wanted:
            raise Violation(f"{client.name} {call}: expected {wanted!r:.200}, got {got!r:.200}")

    def at_once(self, call_of):
        for n in self.random.sample(range(len(self.clients)), len(self.clients)):
            self.clients[n].begin(self.top, *call_of(n))
        self.site.call_nr += len(self.clients)
        return [client.end() for client in self.clients]

    def succeed(self, results):
        for client, result in zip(self.clients, results):
            if isinstance(result, str):
                raise Violation(f"{client.name} got {result}")
            self.site.call_nr += len(result or [])
        return results

    def prepare(self):
        self.expect(None, self.first, "mkdir", "/")
        self.expect(None, self.first, "zeros", "/file", self.size)
        for path in LONE_PATHS if self.kind in ("kept_locks", "sole_appends") else []:
            self.expect(None, self.first, "zeros", path, LOG_BYTES if self.kind == "sole_appends" else self.size)

    def run(self):
        for path in ["/file", "/new"] * (0 if self.kind in STREAMS else 2):
            self.at_once(lambda n: ("cat", path))
        if self.kind in REGISTER_KINDS:
            self.register()
        elif self.kind in STREAMS:
            self.stream(*STREAMS[self.kind])
        elif self.kind in READINGS:
            getattr(self, self.kind)()
        elif self.kind in ORDERS:
            self.orders(*ORDERS[self.kind])
        elif self.kind in CONTESTS:
            self.contest(*CONTESTS[self.kind])
        else:
            flags = "RDWR|APPEND" if self.kind == "appends" else "RDWR"
            self.succeed(self.at_once(lambda n: ("open", "#file", "/file", flags)))
            getattr(self, self.kind)()
        for client in self.clients:
            self.expect([], client, "close_all")

    def contest(self, call_of, error, names_of):
        """Exactly one client wins, and all see its result."""
        results = self.at_once(call_of)
        if results.count(None) != 1 or results.count(error) != len(results) - 1:
            raise Violation(f"expected one winner and {error}, got {dict(zip((c.name for c in self.clients), results))}")
        names = names_of(results.index(None))
        for client in self.clients:
            self.expect("file" in names, client, "exists", "/file")
            self.expect(names, client, "list", "/")

    def orders(self, pairs: list[tuple[str, str]], nr: int) -> None:
        drawn = self.random.sample(pairs * -(-nr // len(pairs)), nr)
        if wrong := [text for n, pair in enumerate(drawn) if (text := orders.pair_check(self.site, f"{self.top}/{n}", pair, self.random))]:
            raise Violation("\n".join(wrong))

    def register(self):
        """A read returns no version before the last that was written when it began, and none that was begun after it."""
        self.succeed(self.at_once(lambda n: ("register_open", self.kind)))
        writer, done_path = self.random.choice(self.writers), self.site.scratch + self.top
        readers = [client for client in self.clients if client is not writer]
        for reader in readers:
            reader.begin(self.top, "register_read", done_path.encode())
        writes = writer.make(self.top, "register_write")
        open(done_path, "w").close()
        results = {client: writes if client is writer else client.end() for client in self.clients}
        os.unlink(done_path)
        self.succeed(results.values())
        begins, ends, _ = zip(*writes)
        for reader in readers:
            for begin, end, version in results[reader]:
                least, most = bisect.bisect(ends, begin), bisect.bisect(begins, end)
                if not least <= version <= most:
                    raise Violation(f"{reader.name} read version {version} of {writer.name}; expected {least} to {most}. "
                                    f"The read began {begin - ends[max(least, 1) - 1]:.4f} s after write {max(least, 1)} had returned")

    def stream(self, path: str, hits_writer: bool, signal_number: int) -> None:
        """A program is killed or stopped amid its records. Nobody waits for it, and all see the writes that have returned.

        The readers of the old file have read ahead. The new file has no reader before the signal, so its writes may be delayed.
        """
        writer, *readers = self.random.sample(self.clients, len(self.clients))
        victim = writer if hits_writer else readers.pop()
        progress, old_bytes = (self.site.scratch + self.top).encode(), STREAM_BYTES * (path == "/file")
        runs = {client: range(0, STREAM_NR, self.random.choice([1, 1, 2])) for client in self.clients}
        open(progress, "w").close()

        def read(client, numbers: range) -> None:
            if numbers.start == 0:
                self.expect([], client, "close_all")
                self.expect(None, client, "open", "#in", path, self.random.choice(["RDONLY", "RDWR"]))
            self.expect([], client, "stream_read", "#in", progress, numbers, old_bytes)

        begun_nr = 20 if old_bytes else 0
        for client in self.clients if old_bytes else []:
            read(client, runs[client][:begun_nr])
        self.expect(None, writer, "open", "#out", path, "WRONLY|CREAT")
        if hits_writer:
            moment, give_up_at = self.random.randrange(STREAM_NR // 3, STREAM_NR), time.monotonic() + 60
            writer.begin(self.top, "stream_write", "#out", progress)
            while os.path.getsize(progress) < moment and time.monotonic() < give_up_at:
                time.sleep(READ_PAUSE_S / 10)
        else:
            victim.begin(self.top, "stream_read", "#in", progress, runs[victim][begun_nr:], old_bytes)
            time.sleep(self.random.random() * READ_PAUSE_S)
        victim.process.send_signal(signal_number)
        if not hits_writer:
            self.expect(None, writer, "stream_write", "#out", progress)
        for client in readers:
            read(client, runs[client][begun_nr:])
        if signal_number == signal.SIGKILL:
            victim.kill()
            victim.start()
        else:
            victim.process.send_signal(signal.SIGCONT)
            if result := victim.end():
                raise Violation(f"{victim.name} got {result} after it was continued")
        for client in self.clients:
            read(client, runs[client])
        os.unlink(progress)

    def appends(self):
        """Every record is there once and whole, and after all that were appended before it began."""
        results = self.succeed(self.at_once(lambda n: ("append_records", "#file", n)))
        times = {record(client, n): call for client, calls in enumerate(results) for n, call in enumerate(calls)}
        data = self.first.make(self.top, "raw", "#file")
        records = [data[at:at + RECORD_BYTES] for at in range(self.size, len(data), RECORD_BYTES)]
        if sorted(records) != sorted(times):
            raise Violation(f"{len(times)} records were appended, but {self.first.name} reads {[tuple(r[:2]) for r in records]}")
        for n, earlier in enumerate(records):
            if any(times[later][1] < times[earlier][0] for later in records[n:]):
                raise Violation(f"record {earlier[1]} of {self.clients[earlier[0]].name} is before one that had been appended")
        self.all_read(data)

    def counter(self):
        lock = self.random.choice(["flock", "lockf"])
        self.succeed(self.at_once(lambda n: ("count_under_lock", "#file", lock)))
        self.all_read(bytes([RECORD_NR * len(self.clients)]).ljust(self.size, b"\0"))

    def mapped_counter(self):
        """The lock is on another file."""
        way = self.random.choice(["flock", "lockf"])
        self.expect(None, self.first, "zeros", "/lock", 0)
        self.succeed(self.at_once(lambda n: ("map", "%file", "/file", "RDWR")))
        self.succeed(self.at_once(lambda n: ("count_in_mapping", "%file", "/lock", way + "+close" * (n % 2))))
        count = bytes([RECORD_NR * len(self.clients)])
        self.all_read(count + bytes(self.size - 2) + count)

    def pairs(self):
        """A reader with a shared lock sees no half of a change, even if it may not write."""
        lock, writers = self.random.choice(["flock", "lockf"]), self.random.sample(self.writers, 2)
        self.succeed(self.at_once(lambda n: ("open", "#file", "/file", "RDWR" if self.clients[n] in writers else "RDONLY")))
        results = self.at_once(lambda n: ("pair_write" if self.clients[n] in writers else "pair_read", "#file", lock, self.size - 1))
        for client, pairs in zip(self.clients, self.succeed(results)):
            if any(first != last for first, last in pairs or []):
                raise Violation(f"{client.name} read {pairs} under a shared {lock}")

    def kept_locks(self) -> None:
        """A client locks a file several times. Other mounts then meet its lock only if it still holds that."""
        for path in LONE_PATHS:
            keeper, lock, holds = self.random.choice(self.clients), self.random.choice(["flock", "lockf"]), self.random.random() < 0.5
            other = self.random.choice([client for client in self.clients if client.mount is not keeper.mount])
            exclusive = {client: (client in self.writers or lock == "flock") and self.random.random() < 0.7 for client in (keeper, other)}
            for client in keeper, other:
                self.expect(None, client, "open", "#lock", path, "RDWR" if client in self.writers else "RDONLY")
            self.expect(None, keeper, "lock_often", "#lock", lock, exclusive[keeper], holds, [])
            if self.random.random() < 0.3:
                self.expect(None, self.first, "rename", path, path + ".moved")
            if lock == "lockf" and self.random.random() < 0.5:
                held = fcntl.F_WRLCK if exclusive[keeper] else fcntl.F_RDLCK
                self.expect(held if holds else fcntl.F_UNLCK, other, "lock_found", "#lock")
            refused = holds and any(exclusive.values())
            self.expect("EAGAIN" if refused else None, other, "lock_try", "#lock", lock, exclusive[other])
            if not holds:
                self.expect("EAGAIN" if any(exclusive.values()) else None, keeper, "lock_try", "#lock", lock, exclusive[keeper])
            for client in keeper, other:
                self.expect(None, client, "close", "#lock")

    def sole_appends(self) -> None:
        """A client appends alone, another one moves the end, and the next record follows that."""
        for path in LONE_PATHS:
            appender, other = self.random.sample(self.writers, 2)
            data = bytes(LOG_BYTES)
            far = os.stat(other.mount.path + self.top + path).st_blksize + self.random.randrange(LOG_BYTES)
            self.expect(None, appender, "open", "#log", path, "WRONLY|APPEND")
            for n in range(6):
                if n == 3:
                    size = self.random.choice([far, far, len(data) + RECORD_BYTES, len(data) - RECORD_BYTES, 0])
                    self.expect(None, other, "open", "#end", path, "WRONLY")
                    if size > len(data) and self.random.random() < 0.5:
                        self.expect(1, other, "pwrite", "#end", size - 1, 1, n)
                        data = data.ljust(size - 1, b"\0") + pattern(1, n)
                    else:
                        self.expect(None, other, "truncate", "#end", size)
                        data = data[:size].ljust(size, b"\0")
                    self.expect(None, other, "close", "#end")
                self.expect(RECORD_BYTES, appender, "write", "#log", RECORD_BYTES, n)
                data += pattern(RECORD_BYTES, n)
                if self.random.random() < 0.4:
                    self.expect(None, appender, "close", "#log")
                    self.expect(None, appender, "open", "#log", path, "WRONLY|APPEND")
            self.expect(None, appender, "close", "#log")
            for client in appender, self.random.choice(self.clients):
                self.expect(None, client, "open", "#all", path, "RDONLY")
                self.expect(data, client, "raw", "#all")
                self.expect(None, client, "close", "#all")

    def copies(self):
        """A file that is being rewritten shows no zeros."""
        writer, done_path = self.random.choice(self.site.clients), self.site.scratch + self.top
        readers = [self.site.hidden, self.random.choice([client for client in self.clients[:3] if client.mount is not writer.mount])]
        sizes = [self.random.randrange(50000, 100000) for _ in range(REWRITE_NR)]
        self.expect(None, writer, "rewrite", "/file", sizes[:1])
        for reader in readers:
            reader.begin(self.top, "copies_with_zeros", "/file", done_path.encode())
        try:
            self.expect(None, writer, "rewrite", "/file", sizes)
        finally:
            open(done_path, "w").close()
            results = [reader.end() for reader in readers]
            os.unlink(done_path)
        if any(results):
            raise Violation(f"copies with zeros: {dict(zip((reader.name for reader in readers), results))}")

    def neighbours(self):
        """The clients write alternate bytes of one page."""
        self.succeed(self.at_once(lambda n: ("write_own_bytes", "#file", n, len(self.clients))))
        self.all_read((bytes(range(1, len(self.clients) + 1)) * RECORD_NR).ljust(self.size, b"\0"))

    def all_read(self, data):
        for client in self.clients:
            self.expect(data, client, "raw", "#file")


CONTESTS = {  # the call of client n, the error of the losers, and the listing after client n has won
    "create": (lambda n: ("open", "#new", "/new", "WRONLY|CREAT|EXCL"), "EEXIST", lambda n: ["file", "new"]),
    "mkdir": (lambda n: ("mkdir", "/new"), "EEXIST", lambda n: ["file", "new/"]),
    "link": (lambda n: ("link", "/file", "/new"), "EEXIST", lambda n: ["file", "new"]),
    "rename": (lambda n: ("rename", "/file", f"/won{n}"), "ENOENT", lambda n: [f"won{n}"]),
    "unlink": (lambda n: ("unlink", "/file"), "ENOENT", lambda n: []),
}
STREAMS = {f"{fate}_{role}": (path, role != "reader", number)
           for fate, number in (("killed", signal.SIGKILL), ("stopped", signal.SIGSTOP))
           for role, path in (("creator", "/new"), ("writer", "/file"), ("reader", "/file"))}
ORDERS = {"orders": (orders.PAIRS, 20), "data_orders": (orders.DATA_PAIRS, 10)}  # the pairs of calls, and how many to draw
READINGS = ["pairs", "copies", "kept_locks", "sole_appends"]
KINDS = [*REGISTER_KINDS, *CONTESTS, *READINGS, *ORDERS, "appends", "counter", "mapped_counter", "neighbours", *STREAMS]
# These are chosen by name only.
ORDERS |= {"all_orders": (orders.PAIRS, len(orders.PAIRS)), "all_data_orders": (orders.DATA_PAIRS, 4 * len(orders.DATA_PAIRS))}

"""stores.py CASE DIR...: stores into shared mappings of several mounts, without msync."""
import ctypes
import itertools
import mmap
import multiprocessing
import os
import random
import subprocess
import sys
import threading
import time
from pathlib import Path

import lmdb

case = sys.argv[1]
paths = [Path(top, case) for top in sys.argv[2:]]
context = multiprocessing.get_context("fork")
libc = ctypes.CDLL(None)


def mapped(path, flags=os.O_RDWR):
    prot = mmap.PROT_READ | (mmap.PROT_WRITE if flags == os.O_RDWR else 0)
    fd = os.open(path, flags)
    mapping = mmap.mmap(fd, 0, prot=prot)
    os.close(fd)
    return mapping


def stored_once(path, size, off=0):
    path.write_bytes(bytes(size))
    mapping = mapped(path)
    mapping[off] = 0
    mapping.flush()
    return mapping


def address(mapping):
    return ctypes.addressof(ctypes.c_char.from_buffer(mapping))


def resident(mapping):
    pages = (ctypes.c_ubyte * (len(mapping) // mmap.PAGESIZE))()
    assert libc.mincore(ctypes.c_void_p(address(mapping)), ctypes.c_size_t(len(mapping)), pages) == 0
    return sum(page & 1 for page in pages)


def together(work):
    workers = [context.Process(target=work, args=(nr,), daemon=True) for nr in range(len(paths))]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert [worker.exitcode for worker in workers] == [0] * len(paths)


def take_turns(mappings, off, rounds, reader=None):
    draw = random.Random(len(mappings[0]))
    for turn in range(1, rounds + 1):
        draw.choice(mappings)[off] = turn
        for mapping in draw.sample(mappings + [reader or mappings[0]], 2):
            assert mapping[off] == turn, (len(mapping), turn, mapping[off])


def stores_are_seen():
    """Nodes that came before the first msync or after it, also one that only reads and one that maps the file again."""
    for size, off in (100, 7), (8192, 5000), (3 << 20, 2 << 20):
        names = [Path(f"{path}.{size}") for path in paths]
        names[0].write_bytes(bytes(size))
        early = mapped(names[1])
        assert early[off] == 0
        first = mapped(names[0])
        first[off] = 0
        first.flush()
        late = mapped(names[2], os.O_RDONLY)
        take_turns([first, early], off, 30, late)
        assert late[off] == 30
        late.close()
        first[off] = 99
        late = mapped(names[2])
        assert late[off] == 99
        first.close()
        take_turns([early, late], off, 30)


def write_beats_two_nodes():
    """Both have stored into a small file. They hold its directory, or only its entry after a neighbour has changed."""
    took = []
    paths[0].mkdir()
    for nr, size in enumerate([100, 9000, 32768] * 4):
        names = [path / f"{nr}" / "file" for path in paths]
        names[0].parent.mkdir()
        names[0].write_bytes(bytes(size))
        fd = os.open(names[0], os.O_WRONLY)
        mappings = [mapped(name) for name in names[1:]]
        for node, mapping in enumerate(mappings, 1):
            for off in range(0, size, mmap.PAGESIZE):
                mapping[off + node] = node
                mapping[off + 10 + node] = node
        if nr % 2 == 1:
            names[0].with_name("neighbour").touch()
        began = time.monotonic()
        os.pwrite(fd, b"\0\0\7", 0)
        took.append(time.monotonic() - began)
        for mapping in mappings:
            mapping.flush()
        expected = bytearray(size)
        for node, off in itertools.product((1, 2), range(0, size, mmap.PAGESIZE)):
            expected[off + node] = expected[off + 10 + node] = node
        expected[:3] = b"\0\0\7"
        assert names[0].read_bytes() == mappings[0][:] == mappings[1][:] == expected, (nr, mappings[0][:16], took)
    print(took)
    assert sorted(took)[len(took) // 2] < 2, took  # a lease lasts 3 s


def moves_keep_the_time():
    """A small file moves to its array without a write: for a truncation beside a reader, and for a load after a recall."""
    def times():
        return {os.stat(path).st_mtime_ns for path in paths}

    with paths[0].open("wb", buffering=0) as file:
        file.write(bytes(6000))
        with paths[1].open("rb"):
            os.truncate(paths[1], 4000)
            truncated = times()
    assert len(truncated) == 1 and times() == truncated, (truncated, times())

    paths[0].unlink()
    paths[0].write_bytes(bytes(6000))
    mapping = mapped(paths[0])
    assert mapping[0] == 0
    with open(os.open(paths[1], os.O_WRONLY), "wb") as file:
        file.write(b"\1")
    os.utime(paths[1], ns=(1, 1))
    assert mapping[0] == 1 and times() == {1}, times()
    mapping.close()
    assert times() == {1}, times()


def first_store_meets_no_timeout():
    """No fstat() comes between the truncation and the fault, whose load has the last page. That timeout lasts a second."""
    libc.mmap.restype, took = ctypes.c_void_p, []
    for nr in range(10):
        fd, size = os.open(f"{paths[0]}.{nr}", os.O_RDWR | os.O_CREAT), 1 << 20
        os.ftruncate(fd, size)
        at = libc.mmap(None, ctypes.c_size_t(size), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        began = time.monotonic()
        ctypes.memset(at + size - 1, 1, 1)
        took.append(time.monotonic() - began)
    assert min(took) < 1, took


def removed_before_writeback():
    """The last reference goes with munmap(), which also writes the page back. A pause lets dfuse free each file at once."""
    libc.mmap.restype, size = ctypes.c_void_p, ctypes.c_size_t(5000)
    for _ in range(60):
        paths[0].write_bytes(b"o" * size.value)
        fd = os.open(paths[0], os.O_RDWR)
        at = ctypes.c_void_p(libc.mmap(None, size, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)))
        os.close(fd)
        ctypes.memset(at, 1, size.value)
        paths[0].unlink()
        assert libc.munmap(at, size) == 0
        time.sleep(0.35)


def first_node_returns():
    """Its read delegation is older than the exclusive page."""
    paths[0].write_bytes(bytes(1 << 20))
    give_up_at = time.monotonic() + 30
    while True:  # only a descriptor under that delegation has pages
        with paths[0].open("rb") as file:
            file.read()
        if int(subprocess.check_output(["fincore", "-nbo", "RES", paths[0]])) > 0:
            break
        assert time.monotonic() < give_up_at
    first = mapped(paths[0])
    first[0] = 1
    first.flush()
    second = mapped(paths[1])
    for turn in range(2, 6):
        assert second[0] == turn - 1
        first.flush()
        first.close()
        time.sleep(0.1)
        first = mapped(paths[0])
        first[0] = turn


def written_page_is_taken():
    """A write puts an exclusive page into the cache of its node without a load."""
    first, fd = stored_once(paths[0], 4 << 20), os.open(paths[1], os.O_RDWR)
    second = mmap.mmap(fd, 0)
    assert second[-1] == 0
    os.pwrite(fd, b"w" * mmap.PAGESIZE, 0)
    first[0] = 1
    assert second[:2] == b"\1w"


def later_write_wins():
    """It replaces the bytes of a store that has not been written back, in a shared page and in an exclusive one."""
    paths[0].write_bytes(b"-" * (1 << 20))
    mapping, fd = mapped(paths[0]), os.open(paths[1], os.O_WRONLY)
    for nr, (off, size) in enumerate([(2, 6), (3, 2), (0, 10), (5, 5)]):
        at, wanted = 100 * nr, bytearray(b"--ssssss--")
        mapping[at + 2:at + 8] = b"ssssss"
        os.pwrite(fd, b"w" * size, at + off)
        wanted[off:off + size] = b"w" * size
        mapping.flush()
        assert mapping[at:at + 10] == paths[2].read_bytes()[at:at + 10] == wanted


def later_store_wins():
    """It follows a write that has not returned yet, but whose end a read or the mapping has shown."""
    for nr, (writer, (reads, size)) in enumerate(itertools.product(paths[:2], [(True, 8), (False, 8), (True, 12288)])):
        paths[0].unlink(missing_ok=True)
        paths[0].write_bytes(bytes(1 << 20))
        mapping, onlooker = mapped(paths[0]), mapped(paths[2], os.O_RDONLY)
        fd, stored = os.open(writer, os.O_WRONLY), min(size, mmap.PAGESIZE)
        for turn in range(1, 41):
            request, answer = bytes([turn]) * size, bytes([100 + turn]) * stored
            assert mapping[100] == onlooker[100]
            write = threading.Thread(target=os.pwrite, args=(fd, request, 0))
            with paths[0].open("rb", buffering=0) as file:
                write.start()
                while (os.pread(file.fileno(), 8, size - 8) if reads else mapping[:8]) != request[:8]:
                    time.sleep(0)
            mapping[:stored] = answer
            mapping.flush()
            write.join()
            assert onlooker[:stored] == answer, (nr, turn, onlooker[:8])
        os.close(fd)


def increments_are_atomic():
    """Also while the file grows within their page."""
    add = getattr(ctypes.CDLL("libatomic.so.1"), "__atomic_fetch_add_8")
    add.restype = ctypes.c_uint64
    first, barrier, rounds = stored_once(paths[0], 100), context.Barrier(len(paths), timeout=60), 200

    def work(nr):
        mapping = mapped(paths[nr])
        barrier.wait()
        for turn in range(rounds):
            if turn % 20 == 19:
                with paths[nr].open("ab") as file:
                    file.write(b"appended")
            add(ctypes.c_void_p(address(mapping)), ctypes.c_uint64(1), 5)
            time.sleep(0.001)

    together(work)
    assert int.from_bytes(first[:8], sys.byteorder) == rounds * len(paths)


def many_files_are_exclusive():
    """They have all numbers of a home, beside the parts of the mount's first directory."""
    paths[0].mkdir()
    for nr in range(70):
        first = stored_once(paths[0] / str(nr), 100)
        take_turns([first, mapped(paths[1] / str(nr))], 0, 4)


def slices_stay_with_their_nodes():
    """No load takes the neighbours' pages, although they lie within its read-ahead."""
    size = 4 * mmap.PAGESIZE
    paths[0].write_bytes(bytes(size * len(paths)))
    mappings = [mapped(path) for path in paths]
    for turn in range(1, 9):
        for nr, mapping in enumerate(mappings):
            assert turn < 3 or resident(mapping) == 4
            mapping[nr * size:(nr + 1) * size] = bytes([turn]) * size
            mapping.flush()
    assert paths[0].read_bytes() == b"\10" * size * len(paths)


def lmdb_sees_every_commit():
    """Each process is a node. The one that has made the database neither reads nor writes in the second half."""
    barrier, rounds = context.Barrier(len(paths), timeout=60), 24

    def work(nr):
        for opener in range(len(paths)):
            if opener == nr:
                env = lmdb.open(str(paths[nr]))
            barrier.wait()
        for turn in range(rounds):
            users = range(len(paths)) if turn < rounds // 2 else range(1, len(paths))
            if nr == users[turn // 2 % len(users)]:
                with env.begin(write=True) as txn:
                    txn.put(b"count", b"%d" % (int(txn.get(b"count", b"0")) + 1))
            barrier.wait()
            if nr in users:
                with env.begin() as txn:
                    assert txn.get(b"count") == b"%d" % (turn + 1), (nr, turn, txn.get(b"count"))
            barrier.wait()

    together(work)


def readers_keep_their_pages():
    size = 4 << 20
    page_nr = size // mmap.PAGESIZE

    def read_all(mappings):
        for mapping in mappings:
            assert mapping[:] == bytes(size)
        return [resident(mapping) for mapping in mappings]

    # Only the pages that have been stored into move.
    writer = stored_once(paths[0], size)
    writer[-1] = 0
    writer.flush()
    readers = [mapped(path) for path in paths[1:]]
    assert read_all([writer] + readers) == [page_nr - 2] * len(readers) + [page_nr]
    # They are shared again when nobody stores any more,
    for mapping in itertools.islice(itertools.cycle(readers + [writer]), 70):
        assert mapping[0] == mapping[-1] == 0
    assert read_all(readers + [writer]) == [page_nr] * len(paths)
    # and at once when nobody has the file open.
    writer[0] = 0
    for mapping in readers + [writer]:
        mapping.close()
    time.sleep(1)
    assert read_all([mapped(path) for path in paths]) == [page_nr] * len(paths)


def stores_outlast_restarts():
    mappings = [stored_once(paths[0], 1 << 20)] + [mapped(path) for path in paths[1:]]
    dmg = ["dmg", "-o", os.environ["CONTROL_FILE"], "system"]
    take_turns(mappings, 0, 10)
    subprocess.run(dmg + ["stop", "--force"], check=True)
    subprocess.run(dmg + ["start"], check=True)
    paths[0].with_suffix(".served").write_bytes(b"yes")
    time.sleep(5)
    take_turns(mappings, 0, 30)


def write_wins_after_replacement():
    """The store comes before the command or after it. The file that is written first is the last that the successor finds."""
    names = [[Path(f"{path}.{nr}") for path in paths] for nr in range(20)]
    for nr, name in enumerate(names):
        name[0].write_bytes(bytes(100 if nr % 4 == 0 else 1 << 16))
    mappings, fds = [mapped(name[1]) for name in names], [os.open(name[0], os.O_WRONLY) for name in names]
    for mapping in mappings:
        mapping[0] = 1
    subprocess.run(["dfuse", "--replace", paths[1].parent], check=True)
    for fd in fds[::-1]:
        os.pwrite(fd, b"\2", 0)
    for mapping, fd, name in zip(mappings, fds, names):
        mapping[1] = 1
        os.pwrite(fd, b"\2", 1)
        mapping.flush()
        assert name[0].read_bytes()[:2] == b"\2\2", name


def replaced_beside_stores():
    """Each node has its own byte of one page, so none is lost even while the page is not exclusive."""
    stored_once(paths[0], 1 << 20).close()
    ends, turns = context.Event(), context.Array("i", len(paths))

    def work(nr):
        mapping = mapped(paths[nr])
        while not ends.is_set():
            assert mapping[nr] == turns[nr] % 256
            turns[nr] += 1
            mapping[nr] = turns[nr] % 256
            mapping.flush()

    workers = context.Process(target=together, args=(work,))
    workers.start()
    try:
        for path in paths[1:] * 3:
            subprocess.run(["dfuse", "--replace", path.parent], check=True)
    finally:
        ends.set()
        workers.join()
    assert workers.exitcode == 0 and min(turns) > 0
    assert paths[0].read_bytes()[:len(paths)] == bytes(turn % 256 for turn in turns)


def replaced_beside_moving_pages():
    """Dirty pages move between the nodes all the time, so most pauses meet a notification that waits for a writeback."""
    stored_once(paths[0], 1 << 16).close()
    ends = context.Event()

    def work(nr):
        mapping, draw, last = mapped(paths[nr % len(paths)]), random.Random(nr), {}
        while not ends.wait(0.01):
            off = draw.randrange(3) * mmap.PAGESIZE + nr
            assert mapping[off] == last.get(off, 0)
            mapping[off] = last[off] = draw.randrange(256)
            if draw.random() < 0.2:
                mapping.flush()
        mapping.flush()

    workers = [context.Process(target=work, args=(nr,), daemon=True) for nr in range(2 * len(paths))]
    for worker in workers:
        worker.start()
    for _ in range(12):
        time.sleep(0.5)  # for the successor to take part
        subprocess.run(["dfuse", "--replace", paths[1].parent], check=True)
    ends.set()
    for worker in workers:
        worker.join()
        assert worker.exitcode == 0


globals()[case]()

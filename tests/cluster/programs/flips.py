"""Change bits in the data files of running engines, and see that they notice and repair.

    flips.py flip SYSTEM POOL-UUID STATE BYTES SECONDS ENGINE...
    flips.py check SYSTEM POOL-UUID STATE
    flips.py flip-marked SYSTEM POOL-UUID ENGINE PATTERN

flip: the pool holds one file of random bytes that nobody changes, in extents of CELL bytes, BYTES of it on each of the engines.
So whatever is not zero in their data files is live, be it data or parity. This is noted, and a line printed: the load may begin.
In the first half of SECONDS one bit of each of these extents is changed (another line). All the time bits anywhere else are
changed by chance (the last line); of those nothing can be asked, as they may lie in free blocks.

check: waits until each changed extent is named in its engine's log as damaged, then as repaired, and is on the disk again as
it was; and until scrubbing, which must have something left to find, has been through everything once.

flip-marked: changes a bit wherever the engine's metadata tier has the pattern, in which ? is any byte.
"""
import collections
import glob
import os
import pickle
import random
import re
import sys
import time

BLOCK, CELL = 4096, 65536
LABEL = BLOCK  # the beginning of a data file says whose it is
STAMP = b"STMP\x01\0\0\0"  # and two blocks say how recent it is
PATIENCE_S = 120
PLACE = r"(container \S+ object \S+ shard \d+ dkey \S+ akey \S+ records \d+\+(\d+))"


def data_file(system, uuid, engine, kind="data"):
    (name,) = glob.glob(f"{system}/storage/engine{engine}/**/{uuid}*.{kind}", recursive=True)
    return os.open(name, os.O_RDWR)


def blocks(fd):
    """Those that are not zero, by their offsets."""
    found, zeros = {}, bytes(CELL)
    for start in range(0, os.fstat(fd).st_size, CELL):
        piece = os.pread(fd, CELL, start)
        if piece != zeros:
            found.update((start + at, piece[at:at + BLOCK]) for at in range(0, len(piece), BLOCK)
                         if start + at >= LABEL and piece[at:at + BLOCK] != zeros[:BLOCK] and not piece.startswith(STAMP, at))
    return found


def flip_bit(fd, at):
    os.pwrite(fd, bytes([os.pread(fd, 1, at)[0] ^ 1 << random.randrange(8)]), at)


def flip(system, uuid, state, size, seconds, *engines):
    fds = {engine: data_file(system, uuid, engine) for engine in engines}
    live = {engine: blocks(fds[engine]) for engine in engines}
    known, others = [], 0
    for engine in engines:
        seen = collections.Counter(live[engine].values())
        assert len(seen) * BLOCK == int(size), f"engine {engine} holds {len(seen) * BLOCK} bytes, not {size}"
        # of a write that was tried twice it is not known which one counts
        once = sorted(at for at, block in live[engine].items() if seen[block] == 1)
        assert len(once) > len(seen) / 2, f"engine {engine} holds most of the file twice"
        for extent in once[::CELL // BLOCK]:
            at = extent + random.randrange(CELL)
            known.append((engine, at, live[engine][at - at % BLOCK]))
    random.shuffle(known)
    with open(state, "wb") as f:
        pickle.dump(known, f)
    print("ready", flush=True)
    half = int(seconds)
    for turn in range(2 * half):
        time.sleep(0.5)
        if turn < half:
            for engine, at, _ in known[turn::half]:
                flip_bit(fds[engine], at)
        elif turn == half:
            print(f"{len(known)} live bytes changed on engines", *engines, flush=True)
        for engine, fd in fds.items():
            for at in random.sample(range(LABEL, os.fstat(fd).st_size), 200):
                if at - at % BLOCK not in live[engine] and os.pread(fd, 1, at) != b"\0":
                    flip_bit(fd, at)
                    others += 1
            os.fdatasync(fd)
    print(others, "more by chance")


def lacking(system, uuid, known, engine):
    """What has not happened yet; the cheap looks come first."""
    with open(f"{system}/log/engine{engine}.log", errors="replace") as f:
        log = f.read()
    found = [(int(m[3], 16), int(m[2]), m[1])
             for m in re.finditer(rf"pool {uuid}.* checksum mismatch when \w+: {PLACE} epoch \S+ data offset (\w+)", log)]
    repaired = {m[1] for m in re.finditer(PLACE + ": damaged, repaired from", log)}
    mine, left = {at: block for e, at, block in known if e == engine}, []
    for at in mine:
        place = next((place for start, length, place in found if start <= at < start + length), None)
        if place not in repaired:
            left.append(f"offset {at:#x} is not " + (f"repaired: {place}" if place else "detected"))
    if not re.search(rf"pool {uuid} target \d+: scrubbed in", log):
        left.append("no pass of scrubbing has ended")
    if left:
        return left
    there = set(blocks(data_file(system, uuid, engine)).values())  # a repaired copy may have been hit by chance
    return [f"what was at {at:#x} is nowhere" for at, block in mine.items() if block not in there]


def check(system, uuid, state):
    with open(state, "rb") as f:
        known = pickle.load(f)
    until = time.monotonic() + PATIENCE_S
    for engine in sorted({e for e, _, _ in known}):
        while left := lacking(system, uuid, known, engine):
            if time.monotonic() > until:
                sys.exit("\n".join(f"engine {engine}: {what}" for what in left))
            time.sleep(0.5)
    print(f"all {len(known)} detected and repaired")


def flip_marked(system, uuid, engine, pattern):
    fd = data_file(system, uuid, engine, "heap")
    places = [m.start() for m in re.finditer(pattern.replace("?", ".").encode(), os.pread(fd, os.fstat(fd).st_size, 0))]
    assert places, f"engine {engine} has no '{pattern}'"
    for at in places:
        flip_bit(fd, at)
    os.fdatasync(fd)
    print(len(places), "bits of the metadata tier changed on engine", engine)


{"flip": flip, "check": check, "flip-marked": flip_marked}[sys.argv[1]](*sys.argv[2:])

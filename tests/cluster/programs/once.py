"""once.py DIR: makes calls that must not be carried out twice, until the file `stop` exists, and compares with a model.
It keeps a removed file, a mapping and a listing open all along, and prints a line for each round.
"""
import ctypes
import mmap
import os
import sys
from concurrent.futures import ThreadPoolExecutor

RENAME_EXCHANGE = 2
top = sys.argv[1]


def names(turn: int) -> None:
    d = f"{top}/d{turn}"
    os.mkdir(d)
    os.close(os.open(f"{d}/a", os.O_CREAT | os.O_EXCL | os.O_WRONLY))
    os.setxattr(f"{d}/a", "user.x", b"1", os.XATTR_CREATE)
    os.rename(f"{d}/a", f"{d}/b")
    os.link(f"{d}/b", f"{d}/c")
    os.symlink("b", f"{d}/s")
    assert ctypes.CDLL(None).renameat2(-100, f"{d}/c".encode(), -100, f"{d}/s".encode(), RENAME_EXCHANGE) == 0
    assert os.readlink(f"{d}/c") == "b"
    os.removexattr(f"{d}/c", "user.x")
    assert sorted(os.listdir(d)) == ["b", "c", "s"] and os.stat(f"{d}/s").st_nlink == 2
    for name in "bcs":
        os.unlink(f"{d}/{name}")
    os.rmdir(d)
    print(turn, flush=True)


def appends(turn: int) -> None:  # each file outgrows its entry
    with open(f"{top}/log{turn // 64}", "ab", buffering=0) as f:
        f.write(b"x" * 1000)
        size = os.fstat(f.fileno()).st_size
        assert size == 1000 * (turn % 64 + 1), (top, turn, size, os.path.getsize(f.name))


def removed(turn: int) -> None:
    assert os.pread(orphan, 8, 50000) == turn.to_bytes(8, "big")
    os.pwrite(orphan, (turn + 1).to_bytes(8, "big"), 50000)


def mapped(turn: int) -> None:
    assert mapping[:8] == turn.to_bytes(8, "big")
    mapping[:8] = (turn + 1).to_bytes(8, "big")
    mapping.flush()


def repeat(step) -> int:
    turn = 0
    try:
        while not os.path.exists("stop"):
            step(turn)
            turn += 1
    finally:
        open("stop", "w").close()
    return turn


def new_file(name: str) -> int:
    fd = os.open(f"{top}/{name}", os.O_CREAT | os.O_RDWR)
    os.write(fd, bytes(60000))
    return fd


os.makedirs(f"{top}/listed")
listed = [f"{i:0250}" for i in range(200)]
for each in listed:
    os.mknod(f"{top}/listed/{each}")
listing = os.scandir(f"{top}/listed")
first = next(listing).name
orphan, mapping = new_file("orphan"), mmap.mmap(new_file("mapped"), 0)
os.unlink(f"{top}/orphan")
with ThreadPoolExecutor(4) as pool:
    turns = list(pool.map(repeat, [names, appends, removed, mapped]))
assert min(turns) > 0 and sorted([first] + [e.name for e in listing]) == listed

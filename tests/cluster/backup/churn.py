"""Make random changes of every kind in a tree: churn.py DIRECTORY SEED NUMBER.

Few names are in play, so that they are often reused, and some changes keep a file's size and time.
"""
import errno
import os
import random
import shutil
import stat
import struct
import subprocess
import sys

top, seed, number = os.fsencode(sys.argv[1]), sys.argv[2], int(sys.argv[3])
rng = random.Random(seed)
NAMES = [b"a", b"b", b"c", b"d", b"e", b"a.x", b"two\nlines", b"caf\xe9", "Grüße + 100%".encode(), b".daos-dir", b"n" * 150]
SIZES = [0, 7, 7, 7, 3000, 40_000, 40_000, 300_000, 2_300_000]
FIXED_TIME = (1_500_000_000_123_456_789,) * 2


def entries(*kinds):
    found = []
    for directory, dirs, files in os.walk(top):
        found += [os.path.join(directory, name) for name in dirs + files]
    return sorted(path for path in found if not kinds or stat.S_IFMT(os.lstat(path).st_mode) in kinds)


def some(*kinds):
    return rng.choice(entries(*kinds))


def place():
    return os.path.join(rng.choice([top] + [d for d in entries(stat.S_IFDIR) if len(d) - len(top) < 400]), rng.choice(NAMES))


def clear(path):
    if os.path.isdir(path) and not os.path.islink(path):
        shutil.rmtree(path)
    elif os.path.lexists(path):
        os.unlink(path)
    return path


def create(path=None):
    with open(path or clear(place()), "xb") as f:
        f.write(rng.randbytes(rng.choice(SIZES)))
    if rng.random() < 0.5:
        os.utime(f.name, ns=FIXED_TIME)


def mkdir():
    path = clear(place())
    os.mkdir(path)
    for name in rng.sample(NAMES, 3):
        create(os.path.join(path, name))


def overwrite():
    path = some(stat.S_IFREG)
    was = os.stat(path)
    off = rng.randrange(was.st_size + 1)
    with open(path, "r+b") as f:
        f.seek(off)
        f.write(rng.randbytes(min(rng.choice([1, 5000, 1_200_000]), was.st_size - off)))
    if rng.random() < 0.5:
        os.utime(path, ns=(was.st_atime_ns, was.st_mtime_ns))


def append():
    with open(some(stat.S_IFREG), "ab") as f:
        f.write(rng.randbytes(rng.choice(SIZES)))


def truncate():
    path = some(stat.S_IFREG)
    size = os.path.getsize(path)
    os.truncate(path, rng.choice([0, rng.randrange(size + 1)]))
    os.truncate(path, rng.choice([os.path.getsize(path), size, size + 1_500_000]))


def punch():
    path = some(stat.S_IFREG)
    off = rng.randrange(os.path.getsize(path) + 1)
    subprocess.run(["fallocate", "-p", "-o", str(off), "-l", str(rng.choice([10, 70_000, 1_100_000])), path], check=True)


def rename():
    old, new = some(stat.S_IFDIR) if rng.random() < 0.4 else some(), place()
    if not (old + b"/").startswith(new + b"/") and not new.startswith(old + b"/"):
        os.rename(old, clear(new))


def swap():
    a, b, spare = some(), some(), os.path.join(top, b"spare")
    if not (a + b"/").startswith(b + b"/") and not b.startswith(a + b"/"):
        for old, new in (a, spare), (b, a), (spare, b):
            os.rename(old, new)


def invert():
    """A directory and its parent change places."""
    child, spare = some(stat.S_IFDIR), os.path.join(top, b"spare")
    parent = os.path.dirname(child)
    if parent != top:
        os.rename(child, spare)
        os.rename(parent, clear(os.path.join(spare, b"a")))
        os.rename(spare, parent)


def remove():
    clear(some())


def link():
    old, new = some(stat.S_IFREG), place()
    if not os.path.lexists(new):
        os.link(old, new)


def special():
    path = clear(place())
    os.symlink(rng.choice([b"nowhere", b"..", b"a"]), path) if rng.random() < 0.8 else os.mkfifo(path)


def chmod():
    path = some(stat.S_IFREG, stat.S_IFDIR)
    os.chmod(path, rng.choice([0o700, 0o755, 0o2770, 0o1777] + [0o555, 0o400] * (os.getuid() == 0)))


def chown():
    if os.getuid() == 0:
        os.lchown(some(), rng.choice([0, 1234]), rng.choice([0, 4321]))


def xattr():
    path, name = rng.choice([top] + entries(stat.S_IFREG, stat.S_IFDIR)), rng.choice(["user.a", "user.b"])
    if name in os.listxattr(path):
        os.removexattr(path, name)
    else:
        os.setxattr(path, name, rng.randbytes(rng.choice([0, 5, 1000])))


def acl():
    path = some(stat.S_IFREG, stat.S_IFDIR)
    name = "system.posix_acl_" + ("default" if os.path.isdir(path) and rng.random() < 0.5 else "access")
    rows = [(1, 7, -1), (2, 5, 1234), (4, 5, -1), (0x10, 7, -1), (0x20, 0, -1)]
    if name in os.listxattr(path):
        os.removexattr(path, name)
    else:
        os.setxattr(path, name, struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *row) for row in rows))


CHANGES = [create, mkdir, mkdir, overwrite, overwrite, overwrite, append, truncate, punch, rename, rename, swap, invert, remove,
           link, link, special, chmod, chown, xattr, xattr, acl]
for _ in range(number):
    change = rng.choice(CHANGES)
    try:
        change()
    except IndexError:  # there is nothing of that kind yet
        mkdir()
    except OSError as error:
        if error.errno != errno.ENAMETOOLONG:
            raise

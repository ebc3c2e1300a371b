"""random_calls.py DIR LOCAL_DIR SEED STEPS [--library-only]: random calls must give in DIR what they give in LOCAL_DIR.

A third of the calls in DIR are raw system calls, which no preloaded library sees. So each side must see the other's
changes at once. --library-only leaves those out, for a container that is not mounted.
"""
import ctypes
import errno
import os
import platform
import random
import stat
import struct
import sys

NUMBERS = {
    "x86_64": dict(read=0, write=1, pread=17, pwrite=18, openat=257, mkdirat=258, unlinkat=263, renameat=264, statx=332),
    "aarch64": dict(read=63, write=64, pread=67, pwrite=68, openat=56, mkdirat=34, unlinkat=35, renameat=38, statx=291),
}[platform.machine()]
AT_FDCWD, AT_REMOVEDIR = -100, 0x200
libc = ctypes.CDLL(None, use_errno=True)


def raw(name, *args):
    args = [os.fsencode(a) if isinstance(a, str) else ctypes.c_long(a) if isinstance(a, int) else a for a in args]
    result = libc.syscall(NUMBERS[name], *args)
    if result < 0:
        raise OSError(ctypes.get_errno(), name)
    return result


def raw_read(name, fd, size, *offset):
    buf = ctypes.create_string_buffer(size)
    length = raw(name, fd, buf, size, *offset)
    return buf.raw[:length]


def raw_stat(path):
    buf = ctypes.create_string_buffer(256)
    raw("statx", AT_FDCWD, path, 0, 0x7ff, buf)
    return brief(struct.unpack_from("H", buf, 28)[0], struct.unpack_from("Q", buf, 40)[0])


def brief(mode, size):
    return mode, size if stat.S_ISREG(mode) else None


def stat_of(what):
    st = os.stat(what)
    return brief(st.st_mode, st.st_size)


LIBRARY = dict(
    open=os.open, mkdir=os.mkdir, unlink=os.unlink, rmdir=os.rmdir, rename=os.rename, stat=stat_of, read=os.read,
    write=os.write, pread=os.pread, pwrite=os.pwrite, seek=os.lseek, truncate=os.ftruncate, close=os.close,
    size=lambda fd: os.fstat(fd).st_size, listdir=lambda path: sorted(os.listdir(path)))
KERNEL = dict(
    LIBRARY, open=lambda *a: raw("openat", AT_FDCWD, *a), mkdir=lambda *a: raw("mkdirat", AT_FDCWD, *a) or None,
    unlink=lambda path: raw("unlinkat", AT_FDCWD, path, 0) or None,
    rmdir=lambda path: raw("unlinkat", AT_FDCWD, path, AT_REMOVEDIR) or None,
    rename=lambda a, b: raw("renameat", AT_FDCWD, a, AT_FDCWD, b) or None, stat=raw_stat,
    read=lambda *a: raw_read("read", *a), pread=lambda *a: raw_read("pread", *a),
    write=lambda fd, data: raw("write", fd, data, len(data)),
    pwrite=lambda fd, data, offset: raw("pwrite", fd, data, len(data), offset))


def outcome(function, args):
    try:
        return function(*args)
    except OSError as e:
        return errno.errorcode[e.errno]


def choose(rng, files):
    """The name of a call, its paths or its file, and its other arguments."""
    def path():
        return rng.choice(["", "", "", "d/", "d/", "e/", "d/../"]) + rng.choice("aabbccde")

    size = rng.choice([1, 100, 4096, 5000, 70000])
    offset = rng.choice([0, 0, 50, 4096, 9000, 1048000])
    if files and (len(files) > 3 or rng.random() < 0.6):
        name, *args = rng.choice([
            ("read", size), ("read", size), ("pread", size, offset), ("write", rng.randbytes(size)),
            ("pwrite", rng.randbytes(size), offset), ("seek", offset, os.SEEK_SET), ("seek", 0, os.SEEK_END),
            ("truncate", offset), ("size",), ("close",), ("close",)])
        return name, [], rng.choice(files), args
    flags = rng.choice([os.O_RDWR, os.O_RDWR, os.O_RDWR, os.O_WRONLY | os.O_APPEND]) | rng.choice(
        [0, os.O_CREAT, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_CREAT | os.O_TRUNC])
    name, *args = rng.choice([("open", flags, 0o664)] * 4 + [("stat",)] * 3 + [
        ("mkdir", 0o775), ("unlink",), ("unlink",), ("rmdir",), ("rename",), ("listdir",)])
    paths = [path() for _ in range(2 if name == "rename" else 1)]
    if name == "mkdir":
        paths = [rng.choice("de")]
    elif name == "rename" and any(p[-1] in "de" for p in paths):
        paths = rng.sample("de", 2)
    return name, paths, None, args


def main(top, local_top, seed, steps, library_only=None):
    rng = random.Random(int(seed))
    files, history = [], []
    for step in range(int(steps)):
        name, paths, file, args = choose(rng, files)
        by_kernel = rng.random() < 0.33 and not library_only
        got, want = (
            outcome(calls[name], ([file[side]] if file else [os.path.join(base, p) for p in paths]) + args)
            for side, (calls, base) in enumerate([(KERNEL if by_kernel else LIBRARY, top), (LIBRARY, local_top)]))
        history.append(f"{step}: {'kernel' if by_kernel else 'library'} {name} {paths or file} {str(args)[:30]} -> {str(got)[:30]}")
        if name == "open" and isinstance(got, int) and isinstance(want, int):
            files.append((got, want))
        elif got != want:
            sys.exit("\n".join(history[-25:] + [f"seed {seed}: the last call should give {str(want)[:60]}"]))
        if name == "close":
            files.remove(file)


main(*sys.argv[1:])

"""held_directories.py HERE THERE SETTING: a directory that is in use here can be renamed after another mount has moved it."""
import ctypes
import itertools
import os
import sys
from typing import Optional

AT_FDCWD, EXCHANGE = -100, 2
libc = ctypes.CDLL(None, use_errno=True)


def rename(source: str, target: str, flags: int, dir_fd: Optional[int] = None, other_fd: Optional[int] = None) -> None:
    if libc.renameat2(dir_fd or AT_FDCWD, source.encode(), other_fd or AT_FDCWD, target.encode(), flags) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), source)


def check(here: str, there: str, move: str, by_descriptor: bool) -> None:
    for name in "b", "a/c":
        os.makedirs(f"{here}/{name}")
    held = [os.open(f"{here}/{name}", os.O_RDWR | os.O_CREAT) for name in ("b/of_b", "a/c/of_c")]
    top, a = (os.open(f"{here}/{name}", os.O_RDONLY) for name in (".", "a"))
    source, target, flags = "c", "b", EXCHANGE
    if move == "exchange":
        rename(f"{there}/b", f"{there}/a/c", EXCHANGE)
    else:
        source = "x"
        if move == "twice":
            rename(f"{there}/b", f"{there}/a/c/between", 0)
        rename(f"{there}/a/c/between" if move == "twice" else f"{there}/b", f"{there}/a/x", 0)
        if move == "both":
            target = "y"
            rename(f"{there}/a/c", f"{there}/y", 0)
        else:
            flags = 0
    if move == "missed":
        assert not os.path.exists(f"{here}/b")
    if by_descriptor:
        rename(source, target, flags, a, top)
    else:
        rename(f"{here}/a/{source}", f"{here}/{target}", flags)
    for mount in here, there:
        assert os.listdir(f"{mount}/{target}") == ["of_b"]
        assert os.listdir(f"{mount}/a/{source if flags else 'c'}") == ["of_c"]
    assert os.readlink(f"/proc/self/fd/{held[0]}") == f"{here}/{target}/of_b"
    for fd in *held, top, a:
        os.close(fd)


def main() -> None:
    here, there, setting = os.path.realpath(sys.argv[1]), sys.argv[2], sys.argv[3]
    moves = ["rename", "twice", "missed", "exchange"] + ["both"] * (setting == "traced")
    for move, by_descriptor in itertools.product(moves, (False, True)):
        name = f"{setting}-{move}-{by_descriptor}"
        check(f"{here}/{name}", f"{there}/{name}", move, by_descriptor)


main()

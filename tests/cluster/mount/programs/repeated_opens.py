"""repeated_opens.py MOUNT OTHER-MOUNT: open() succeeds while another node replaces its file, although the kernel repeats it only once.

fanotify stops a call between its lookup and its request to open the file. The exit status is 77 if that is not possible.
"""
import ctypes
import os
import select
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_MARK_MOUNT, FAN_OPEN_PERM, AT_FDCWD = 4, 1, 0x10, 0x10000, -100
NAMES_KEPT_S = 1.2
libc = ctypes.CDLL(None, use_errno=True)


def open_beside(change, path: Path, stopped: Path) -> str:
    """Stop the call when it first opens that file, or any file on the mount of that directory, and make the change meanwhile."""
    group = libc.fanotify_init(FAN_CLASS_CONTENT, os.O_RDONLY)
    flags = FAN_MARK_ADD | (FAN_MARK_MOUNT if stopped.is_dir() else 0)
    if group < 0 or libc.fanotify_mark(group, flags, ctypes.c_uint64(FAN_OPEN_PERM), AT_FDCWD, bytes(stopped)) != 0:
        sys.exit(77)
    with ThreadPoolExecutor(1) as thread:
        try:
            next(change)
            text = thread.submit(path.read_text)
            assert select.select([group], [], [], 60)[0], text
            next(change, None)
        finally:
            os.close(group)  # this lets the call go on
        return text.result()


def removed_for_known_file(here: Path, there: Path, name: str):
    def change():
        yield
        (there / "a").rename(there / name)

    assert open_beside(change(), here / name, here) == "a"


def replaced_by_two_known_files(here: Path, there: Path, name: str):
    def change():
        time.sleep(NAMES_KEPT_S)
        (there / "a").rename(there / name)
        yield
        (there / "b").rename(there / name)

    assert open_beside(change(), here / name, here) in ("a", "b")


def known_file_is_replaced(here: Path, there: Path, name: str):
    def change():
        (there / "a").rename(there / name)
        yield
        (there / "new").write_text("new")
        (there / "new").rename(there / name)

    assert open_beside(change(), here / name, here / "a") in ("a", "new")


failed = False
for case in removed_for_known_file, replaced_by_two_known_files, known_file_is_replaced:
    target = f"{case.__name__}.{os.getpid()}"  # what dfuse has learnt of a name holds in every directory
    tops = [Path(top, target) for top in sys.argv[1:3]]
    tops[1].mkdir()
    for file in target, "a", "b":
        (tops[1] / file).write_text(file)
        (tops[0] / file).stat()
    try:
        case(*tops, target)
    except OSError as error:
        print(f"{case.__name__}: {error}", file=sys.stderr)
        failed = True
sys.exit(failed)

"""File handles and offsets of listings, compared with a model.

handles.py change DIR STORE SEED STEPS: creates, links, renames and removes at random, and keeps every handle in STORE.
handles.py check DIR STORE: each handle opens its own file, or gives ESTALE if that was removed.
handles.py foreign DIR STORE: these handles and made-up ones give ESTALE.
handles.py offsets DIR DIR: lists one directory in turns on two mounts, while names come and go.
"""
import ctypes
import errno
import os
import pickle
import random
import stat
import struct
import sys

libc = ctypes.CDLL(None, use_errno=True)


def handle_of(path: str) -> bytes:
    handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
    assert libc.name_to_handle_at(-100, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
    return handle.raw


def load(store: str) -> dict:
    """Maps each handle to the text in its file, or to None once that is removed."""
    if not os.path.exists(store):
        return {}
    with open(store, "rb") as f:
        return pickle.load(f)


def create(path: str, kind: str, text: str) -> None:
    if kind == "dir":
        os.mkdir(path)
        os.setxattr(path, "user.text", text.encode())
    elif kind == "symlink":
        os.symlink(text, path)
    else:
        with open(path, "w") as f:
            f.write(text.ljust(40000 if kind == "large" else 0))


def change(top: str, store: str, seed: str, steps: str) -> None:
    rng, model = random.Random(seed), load(store)
    for step in range(int(steps)):
        tree = list(os.walk(top))
        paths = sorted(f"{d}/{name}" for d, dirs, files in tree for name in dirs + files)
        text = f"{seed}.{step}"
        new, old = rng.choice(sorted(d for d, _, _ in tree)) + "/n" + text, rng.choice(paths or [""])
        action = rng.choice(["dir", "symlink", "small", "large"] + ["rename", "rename", "link", "remove"] * bool(paths))
        if action == "rename":
            if not new.startswith(old + "/"):
                os.rename(old, new)
        elif action == "link":
            if os.path.isfile(old):
                os.link(old, new)
        elif action != "remove":
            create(new, action, text)
            assert handle_of(new) not in model
            model[handle_of(new)] = text
        elif not os.path.isdir(old) or not os.listdir(old):
            assert model[handle_of(old)] is not None
            if os.path.isdir(old) or os.lstat(old).st_nlink == 1:
                model[handle_of(old)] = None
            (os.rmdir if os.path.isdir(old) else os.unlink)(old)
    with open(store, "wb") as f:
        pickle.dump(model, f)


def text_of(mount: int, handle: bytes) -> str | None:
    fd = libc.open_by_handle_at(mount, handle, os.O_PATH)
    if fd < 0:
        assert ctypes.get_errno() == errno.ESTALE, os.strerror(ctypes.get_errno())
        return None
    try:
        mode = os.fstat(fd).st_mode
        if stat.S_ISLNK(mode):
            return os.readlink("", dir_fd=fd)
        if stat.S_ISDIR(mode):  # the kernel must have found its path
            return os.getxattr(os.readlink(f"/proc/self/fd/{fd}"), "user.text").decode()
        with open(f"/proc/self/fd/{fd}") as f:
            return f.read().strip()
    finally:
        os.close(fd)


def check(top: str, store: str) -> None:
    mount, model = os.open(top, os.O_RDONLY), load(store)
    assert None in model.values() and len(model) > 10
    for handle, text in reversed(model.items()):
        assert text_of(mount, handle) == text, text


def foreign(top: str, store: str) -> None:
    mount, handles, rng = os.open(top, os.O_RDONLY), list(load(store)), random.Random(1)
    made_up = [handles[0][:8] + rng.randbytes(12) for _ in range(20)] + [handles[0][:8] + struct.pack("III", 0, 7, 0)]
    for handle in handles + made_up:
        assert text_of(mount, handle) is None


def read_from(path: str, offset: int) -> tuple[list[str], int]:
    fd, buf, names, at = os.open(path, os.O_RDONLY), ctypes.create_string_buffer(1000), [], 0
    os.lseek(fd, offset, os.SEEK_SET)
    size = libc.getdents64(fd, buf, len(buf))
    os.close(fd)
    assert size >= 0
    while at < size:
        _, offset, length = struct.unpack_from("QqH", buf, at)
        names.append(buf.raw[at + 19:].split(b"\0")[0].decode())
        at += length
    return names, offset


def offsets(*dirs: str) -> None:
    lasting, seen, offset = {f"old{i}" for i in range(300)}, [], 0
    for name in sorted(lasting):
        os.mknod(f"{dirs[0]}/{name}")
    for turn in range(1000):
        names, offset = read_from(dirs[turn % 2], offset)
        if not names:
            break
        seen += names
        for name in lasting.intersection(names[-3:]):
            os.unlink(f"{dirs[0]}/{name}")
        os.mknod(f"{dirs[0]}/new{turn}")
    assert len(seen) == len(set(seen)) and lasting <= set(seen)
    assert read_from(dirs[0], 2**63 - 2)[0] == []


{"change": change, "check": check, "foreign": foreign, "offsets": offsets}[sys.argv[1]](*sys.argv[2:])

"""A client for `bench/run ways`: ways_io.py INTERFACE POOL CONTAINER MOUNT.

Each line of its input names an operation, a directory, and the number and size of the files. It answers with the CPU seconds that it used.
"""
import atexit
import ctypes
import fcntl
import os
import resource
import stat
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

RECORD = b"r" * 100
NAME, POOL, CONT, MOUNT = sys.argv[1:]


class Interface:
    """An operation is a method that takes one path. A subclass may override run() to take them together."""

    data = b""

    def run(self, operation: str, directory: str, nr: int) -> None:
        for path in [f"{directory}/{i}" for i in range(nr)]:
            getattr(self, operation)(path)


class Iov(ctypes.Structure):
    _fields_ = [("buf", ctypes.c_char_p), ("buf_len", ctypes.c_size_t), ("len", ctypes.c_size_t)]


class Sgl(ctypes.Structure):
    _fields_ = [("nr", ctypes.c_uint32), ("nr_out", ctypes.c_uint32), ("iovs", ctypes.POINTER(Iov))]


class Libdfs(Interface):
    """It keeps the directory open, as programs do."""

    def __init__(self) -> None:
        self.lib, self.dfs, self.dir = ctypes.CDLL("libdfs.so"), ctypes.c_void_p(), ctypes.c_void_p()
        assert self.lib.dfs_init() == self.lib.dfs_connect(POOL.encode(), None, CONT.encode(), os.O_RDWR, None, ctypes.byref(self.dfs)) == 0
        atexit.register(self.lib.dfs_disconnect, self.dfs)  # else the servers would take its files for open

    def call(self, function: str, *args: Any) -> None:
        if rc := getattr(self.lib, function)(self.dfs, *args):
            raise OSError(rc, os.strerror(rc), function)

    def run(self, operation: str, directory: str, nr: int) -> None:
        self.call("dfs_lookup", directory.encode(), os.O_RDWR, ctypes.byref(self.dir), None, None)
        for i in range(1 if operation == "list" else nr):
            getattr(self, operation)(str(i).encode())
        self.lib.dfs_release(self.dir)

    def transfer(self, name: bytes, flags: int, function: str, data: Any, *args: Any) -> None:
        file, iov = ctypes.c_void_p(), Iov(ctypes.cast(data, ctypes.c_char_p), len(data), len(data))
        self.call("dfs_open", self.dir, name, stat.S_IFREG | 0o644, flags, 0, ctypes.c_uint64(0), None, ctypes.byref(file))
        self.call(function, file, ctypes.byref(Sgl(1, 0, ctypes.pointer(iov))), *args)
        self.lib.dfs_release(file)

    def create(self, name: bytes) -> None:
        self.transfer(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, "dfs_write", self.data, ctypes.c_uint64(0), None)

    def read(self, name: bytes) -> None:
        buffer = ctypes.create_string_buffer(len(self.data))
        self.transfer(name, os.O_RDONLY, "dfs_read", buffer, ctypes.c_uint64(0), ctypes.byref(ctypes.c_uint64()), None)
        assert buffer.raw == self.data

    def append(self, name: bytes) -> None:
        self.transfer(name, os.O_RDWR, "dfs_write", RECORD, ctypes.c_uint64(len(self.data)), None)

    def list(self, name: bytes) -> None:
        anchor, nr = ctypes.create_string_buffer(128), ctypes.c_uint32(1)
        while nr.value > 0:
            nr.value = 128
            self.call("dfs_readdirplus", self.dir, anchor, ctypes.byref(nr), *(ctypes.create_string_buffer(128 * 512) for _ in range(2)))

    def rename(self, name: bytes) -> None:
        self.call("dfs_move", self.dir, name, self.dir, name + b".new", None)

    def remove(self, name: bytes) -> None:
        self.call("dfs_remove", self.dir, name, False, None)


class Posix(Interface):
    def run(self, operation: str, directory: str, nr: int) -> None:
        if operation == "list":
            assert len([entry.stat() for entry in os.scandir(MOUNT + directory)]) == nr
        else:
            super().run(operation, MOUNT + directory, nr)

    def create(self, path: str) -> None:
        Path(path).write_bytes(self.data)

    def read(self, path: str) -> None:
        assert Path(path).read_bytes() == self.data

    def append(self, path: str) -> None:
        with open(path, "ab") as file:
            file.write(RECORD)

    def lock(self, path: str) -> None:
        with open(path, "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)
            fcntl.lockf(file, fcntl.LOCK_UN)

    def rename(self, path: str) -> None:
        os.rename(path, path + ".new")

    def remove(self, path: str) -> None:
        os.unlink(path)


class Pydaos(Interface):
    def __init__(self) -> None:
        from pydaos.torch import Checkpoint
        self.files = Checkpoint(POOL, CONT)

    def create(self, path: str) -> None:
        with self.files.writer(path) as file:
            file.write(self.data)

    def read(self, path: str) -> None:
        assert self.files.reader(path).getvalue() == self.data


class Fsspec(Interface):
    def __init__(self) -> None:
        import fsspec
        self.fs = fsspec.filesystem("daos")
        self.fs.makedirs(f"{POOL}/{CONT}", exist_ok=True)  # these open its two connections
        self.fs.info(f"{POOL}/{CONT}")

    def run(self, operation: str, directory: str, nr: int) -> None:
        top = f"{POOL}/{CONT}{directory}"
        files = {f"{top}/{i}": self.data for i in range(nr)}
        if operation == "list":
            assert len(self.fs.ls(top)) == nr
        elif NAME == "fsspec":
            super().run(operation, top, nr)
        elif operation == "create":
            self.fs.pipe(files)
        elif operation == "read":
            assert self.fs.cat(list(files)) == files
        else:
            self.fs.rm(list(files))

    def create(self, path: str) -> None:
        with self.fs.open(path, "wb") as file:
            file.write(self.data)

    def read(self, path: str) -> None:
        assert self.fs.cat_file(path) == self.data

    def append(self, path: str) -> None:
        with self.fs.open(path, "ab") as file:
            file.write(RECORD)

    def rename(self, path: str) -> None:
        self.fs.mv(path, path + ".new")

    def remove(self, path: str) -> None:
        self.fs.rm_file(path)


class Mover(Interface):
    def run(self, operation: str, directory: str, nr: int) -> None:
        with tempfile.TemporaryDirectory(dir="/dev/shm") as local:
            sides = [f"daos://{POOL}/{CONT}{directory}", local]
            if operation == "create":
                for i in range(nr):
                    Path(local, str(i)).write_bytes(self.data)
                sides = [local, sides[0] + "/copy"]
            subprocess.run(["daos", "filesystem", "copy", "--src", sides[0], "--dst", sides[1]], check=True, stdout=subprocess.DEVNULL)


def cpu_s() -> float:
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))


def main() -> None:
    client = {"libdfs": Libdfs, "pydaos": Pydaos, "fsspec": Fsspec, "fsspec lists": Fsspec, "mover": Mover}.get(NAME, Posix)()
    print(0, flush=True)
    for operation, directory, nr, size in map(str.split, sys.stdin):
        client.data, began_s = b"d" * int(size), cpu_s()
        client.run(operation, directory, int(nr))
        print(cpu_s() - began_s, flush=True)


if __name__ == "__main__":
    main()

"""nfs_client.py VERSION EXPORT: writes and verifies 30 files through the NFS server on loopback, until the file `stop` exists.
It prints a line for each round. With version 3 it keeps its file handles. libnfs cannot reclaim the state of version 4, so
with that it opens the files again after an error.
"""
import ctypes
import ctypes.util
import os
import sys
import time
from ctypes import byref, c_uint64, c_void_p

lib = ctypes.CDLL(ctypes.util.find_library("nfs"))
lib.nfs_init_context.restype = c_void_p
lib.nfs_get_error.restype = ctypes.c_char_p
version, export = int(sys.argv[1]), sys.argv[2]
SIZES = [(2000 if version == 3 else 100) * i for i in range(1, 31)]  # libnfs 4.0 hangs in a larger write of version 4


class Client:
    def __init__(self) -> None:
        self.nfs = c_void_p(lib.nfs_init_context())
        self.call("set_version", version)
        lib.nfs_set_autoreconnect(self.nfs, 0)
        self.call("mount", b"127.0.0.1", export.encode())

    def call(self, name: str, *args: object) -> int:
        result = getattr(lib, "nfs_" + name)(self.nfs, *args)
        if result < 0:
            raise OSError(-result, f"{name}: {lib.nfs_get_error(self.nfs)}")
        return result

    def open_all(self, create: bool) -> list[c_void_p]:
        files = [c_void_p() for _ in SIZES]
        for i, file in enumerate(files):
            path = f"/v{version}/f{i}".encode()
            if create:
                self.call("create", path, os.O_RDWR, 0o666, byref(file))
                self.call("close", file)
            self.call("open", path, os.O_RDWR, byref(file))
        return files


def content(i: int, turn: int) -> bytes:
    return (b"%d %d %d\n" % (version, i, turn) * SIZES[i])[:SIZES[i]] if turn > 0 else b""


def advance(i: int, turn: int) -> None:
    global client, files
    allowed, deadline = [content(i, turn - 1)], time.monotonic() + 120
    while True:
        try:
            if client is None:
                client = Client()
                files = files if version == 3 else client.open_all(False)
            buf = ctypes.create_string_buffer(SIZES[i] + 1)
            size = client.call("pread", files[i], c_uint64(0), c_uint64(len(buf)), buf)
            assert buf.raw[:size] in allowed, (i, turn, buf.raw[:20])
            allowed.append(content(i, turn))
            assert client.call("pwrite", files[i], c_uint64(0), c_uint64(SIZES[i]), allowed[-1]) == SIZES[i]
            client.call("fsync", files[i])
            return
        except OSError as e:
            if "ERR_STALE(" in str(e) or "BADHANDLE" in str(e) or time.monotonic() > deadline:
                raise
            client = None
            time.sleep(0.5)


client = Client()
files, turn = client.open_all(True), 0
while not os.path.exists("stop"):
    turn += 1
    for i in range(len(SIZES)):
        advance(i, turn)
    print(turn, flush=True)

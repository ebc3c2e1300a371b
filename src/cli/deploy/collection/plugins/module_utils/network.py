"""A host's addresses and ports, and its view of the servers."""
import ctypes
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .common import Json

CONNECT_S = 10


class InterfaceAddress(ctypes.Structure):
    _fields_ = [("next", ctypes.c_void_p), ("name", ctypes.c_char_p), ("flags", ctypes.c_uint), ("address", ctypes.c_void_p)]


def addresses() -> dict[str, str]:
    """Returns the interface of each address. A bare system has no command "ip"."""
    libc, first, found = ctypes.CDLL(None), ctypes.c_void_p(), {}
    libc.getifaddrs(ctypes.byref(first))
    pointer = first.value
    while pointer:
        entry = InterfaceAddress.from_address(pointer)
        family = ctypes.c_ushort.from_address(entry.address).value if entry.address else 0
        if family in (socket.AF_INET, socket.AF_INET6):
            offset, size = (4, 4) if family == socket.AF_INET else (8, 16)
            found[socket.inet_ntop(family, ctypes.string_at(entry.address + offset, size))] = entry.name.decode().partition(":")[0]
        pointer = entry.next
    libc.freeifaddrs(first)
    return found


def listening_ports() -> list[int]:
    rows = [line.split() for file in Path("/proc/net").glob("tcp*") for line in file.read_text().splitlines()[1:]]
    return sorted({int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == "0A"})


def reach(servers: list[str], port: int) -> Json:
    """Returns the address of each server, and why its port cannot be reached. A refused connection has arrived."""
    def one(server: str) -> Json:
        try:
            address = min(socket.getaddrinfo(server, port, type=socket.SOCK_STREAM), key=lambda entry: entry[0])[4][0]
        except OSError:
            return {"address": "", "error": ""}
        try:
            socket.create_connection((address, port), CONNECT_S).close()
        except ConnectionRefusedError:
            pass
        except OSError as error:
            return {"address": address, "error": error.strerror or "no answer"}
        return {"address": address, "error": ""}

    with ThreadPoolExecutor(32) as pool:
        return dict(zip(servers, pool.map(one, servers)))

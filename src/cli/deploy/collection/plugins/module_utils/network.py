"""A host's addresses and ports, and its view of the servers."""
import contextlib
import ctypes
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .common import Json

CONNECT_S, PARALLEL = 10, 256
IP_RECVERR, IPV6_RECVERR = 11, 25


class InterfaceAddress(ctypes.Structure):
    _fields_ = [("next", ctypes.c_void_p), ("name", ctypes.c_char_p), ("flags", ctypes.c_uint), ("address", ctypes.c_void_p)]


def addresses() -> dict[str, str]:
    """Returns the interface of each address. It asks the C library, because a bare system has no command "ip"."""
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


def try_one(address: str, port: int) -> str:
    """Returns why a connection does not reach the host, or "" if it does.

    If nothing listens on the port, the host resets the connection, which counts as reached. A firewall rejects it with ICMP."""
    ipv6 = ":" in address
    with socket.socket(socket.AF_INET6 if ipv6 else socket.AF_INET) as probe:
        probe.setsockopt(*((socket.IPPROTO_IPV6, IPV6_RECVERR) if ipv6 else (socket.IPPROTO_IP, IP_RECVERR)), 1)
        probe.settimeout(CONNECT_S)
        try:
            probe.connect((address, port))
        except ConnectionRefusedError:
            probe.setblocking(False)
            with contextlib.suppress(OSError):
                probe.recvmsg(1, 512, socket.MSG_ERRQUEUE)
                return "rejected"
        except OSError as error:
            return error.strerror or "no answer"
    return ""


def try_all(endpoints: list[tuple[str, int]]) -> dict[tuple[str, int], str]:
    with ThreadPoolExecutor(PARALLEL) as pool:
        return dict(zip(endpoints, pool.map(lambda endpoint: try_one(*endpoint), endpoints)))


def reach(servers: list[str], present: list[str], port: int) -> Json:
    """Returns the address of each server, and why the port of a present one cannot be reached."""
    def one(server: str) -> Json:
        try:
            address = min(socket.getaddrinfo(server, port, type=socket.SOCK_STREAM), key=lambda entry: entry[0])[4][0]
        except OSError:
            return {"address": "", "error": ""}
        return {"address": address, "error": try_one(address, port) if server in present else ""}

    with ThreadPoolExecutor(PARALLEL) as pool:
        return dict(zip(servers, pool.map(one, servers)))

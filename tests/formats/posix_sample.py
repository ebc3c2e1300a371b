#!/usr/bin/env python3
"""posix_sample.py write|check DIR LAYOUT: one of everything that a POSIX container of that layout stores."""
import os
import stat
import struct
import sys
from pathlib import Path

TIMES = (1_000_000_001, 2_000_000_002)
LARGE = bytes(range(251)) * 400
ACL = struct.pack("<i", 2) + b"".join(struct.pack("<hhi", *entry) for entry in
                                      ((1, 7, -1), (2, 5, 4001), (4, 5, -1), (16, 5, -1), (32, 0, -1)))


def write(layout: int) -> None:
    os.mkdir("d")
    Path("d/small").write_bytes(b"small")
    Path("d/empty").touch()
    with open("first", "wb") as file:
        file.write(LARGE)
        file.truncate(5 << 20)
    os.rename("first", "d/large")
    os.symlink("d/small", "link")
    os.setxattr("d/small", "user.a", b"value")
    os.chown("d/small", 7, 8)
    os.chmod("d/small", 0o640)
    if layout >= 4:
        Path("one").write_bytes(b"two names")
        os.link("one", "d/two")
        os.mkfifo("fifo")
        os.mknod("device", stat.S_IFCHR | 0o600, os.makedev(240, 7))
        os.setxattr("d", "system.posix_acl_default", ACL)
    os.utime("d/large", ns=TIMES)
    os.utime("d", ns=TIMES)


def check(layout: int) -> None:
    small = os.stat("link")
    assert (small.st_mode, small.st_uid, small.st_gid) == (stat.S_IFREG | 0o640, 7, 8)
    assert Path("link").read_bytes() == b"small" and os.getxattr("d/small", "user.a") == b"value"
    with open(os.open("d/large", os.O_NOATIME), "rb") as large:
        assert large.read() == LARGE.ljust(5 << 20, b"\0") and Path("d/empty").read_bytes() == b""
    assert os.stat("d/large").st_mtime_ns == os.stat("d").st_mtime_ns == TIMES[1]
    if layout >= 4:
        assert os.stat("d/large").st_atime_ns == TIMES[0] and os.getxattr("d", "system.posix_acl_default") == ACL
        assert os.path.samefile("one", "d/two") and os.stat("one").st_nlink == 2 and Path("d/two").read_bytes() == b"two names"
        assert stat.S_ISFIFO(os.stat("fifo").st_mode) and os.stat("device").st_rdev == os.makedev(240, 7)


os.chdir(sys.argv[2])
{"write": write, "check": check}[sys.argv[1]](int(sys.argv[3]))

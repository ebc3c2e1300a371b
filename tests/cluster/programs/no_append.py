"""no_append.py SETTING DIR OTHER: a write with RWF_NOAPPEND lands at its offset. Only an untraced one may be refused."""
import errno
import os
import sys
from pathlib import Path

RWF_NOAPPEND = 0x20
setting, here, there = sys.argv[1:]


def check(name: str, mode: int, offset: int, data: bytes, added: bytes) -> None:
    """Another node adds to the file first. Plain appends work before and after the write."""
    file = Path(there, name)
    file.write_bytes(b"012345678")
    fd = os.open(Path(here, name), mode | os.O_APPEND)
    os.write(fd, b"9")
    with file.open("ab") as other:
        other.write(added)
    expected = b"0123456789" + added
    try:
        assert os.pwritev(fd, [data], offset, RWF_NOAPPEND) == len(data)
        expected = expected[:offset].ljust(offset, b"\0") + data + expected[offset + len(data):]
    except OSError as error:
        assert error.errno == errno.EOPNOTSUPP and setting != "traced", name
    os.write(fd, b"end")
    os.close(fd)
    assert file.read_bytes() == Path(here, name).read_bytes() == expected + b"end", name
    file.unlink()


for mode in os.O_WRONLY, os.O_RDWR:
    check(f"inside{mode}", mode, 2, b"ab", b"")
    check(f"beyond{mode}", mode, 20, b"ab", b"")
    check(f"unseen{mode}", mode, 20, b"ab", b"x" * 100)
    if setting == "traced":  # the request equals that of an append
        check(f"at_old_end{mode}", mode, 10, b"ab", b"x" * 100)
    check(f"long{mode}", mode, 20, b"a" * (2**20 + 5), b"x" * 2**21)

"""Recognizing compressed streams in what is appended to a file. Half of one would make all later data unreadable."""
from __future__ import annotations

import re
import zlib

_GZIP = b"\x1f\x8b\x08"
_PASS_FLUSH = b"\x28\xb5\x2f\xfd", b"\x04\x22\x4d\x18"  # Zstandard and LZ4
_XZ = b"\xfd7zXZ\0"
_BZ2 = re.compile(rb"BZh[1-9](1AY&SY|\x17rE8P\x90)")
_BZ2_END = 0x177245385090  # 48 bits, before a checksum of 32 bits and up to 7 bits of padding
_HEAD_BYTES = 10
_TAIL_BYTES = 12  # the footer of xz
_STEP_BYTES = 16 * 1024  # they expand to 16 MiB at most


class Compression:
    """Follows the bytes that a program writes. It finds the end only of gzip, bz2 and xz streams."""

    def __init__(self) -> None:
        self._head = self._tail = b""
        self._member = zlib.decompressobj(16 + zlib.MAX_WBITS)
        self._may_be_gzip = True

    def note(self, data: memoryview) -> None:
        self._head += data[:_HEAD_BYTES - len(self._head)]
        self._tail = (self._tail + data[-_TAIL_BYTES:])[-_TAIL_BYTES:]
        try:
            for begin in range(0, len(data) if self._may_be_gzip else 0, _STEP_BYTES):
                rest = bytes(data[begin:begin + _STEP_BYTES])
                while rest:
                    if self._member.eof:
                        self._member = zlib.decompressobj(16 + zlib.MAX_WBITS)
                    self._member.decompress(rest)
                    rest = self._member.unused_data
        except zlib.error:
            self._may_be_gzip = False

    def is_unfinished(self) -> bool:
        tail = self._tail
        if self._head.startswith(_XZ):
            return tail[10:] != b"YZ" or zlib.crc32(tail[4:10]) != int.from_bytes(tail[:4], "little")
        if _BZ2.match(self._head):
            return all((int.from_bytes(tail, "big") >> (32 + padding)) % 2**48 != _BZ2_END for padding in range(8))
        return self._may_be_gzip and self._head.startswith(_GZIP) and not self._member.eof

    def may_be_unfinished(self) -> bool:
        return self.is_unfinished() or self._head.startswith(_PASS_FLUSH)

"""Recognizing compressed streams in what is appended to a file. Half of one would make all later data unreadable."""
from __future__ import annotations

import zlib

_GZIP = b"\x1f\x8b\x08"
_PASS_FLUSH = b"\x28\xb5\x2f\xfd", b"\x04\x22\x4d\x18"  # Zstandard and LZ4
_HIDE_FLUSH = b"BZh", b"\xfd7zX"
_HEAD_BYTES = 4
_STEP_BYTES = 16 * 1024  # they expand to 16 MiB at most


class Compression:
    """Follows the bytes that a program writes. It finds the end only of gzip streams."""

    def __init__(self) -> None:
        self._head = b""
        self._member = zlib.decompressobj(16 + zlib.MAX_WBITS)
        self._may_be_gzip = True

    def note(self, data: memoryview) -> None:
        self._head += data[:_HEAD_BYTES - len(self._head)]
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
        return self._may_be_gzip and self._head.startswith(_GZIP) and not self._member.eof

    def may_be_unfinished(self) -> bool:
        return self.is_unfinished() or self._head.startswith(_PASS_FLUSH)

    def hides_flush(self) -> bool:
        """Tell whether the compressor is one that does not pass `flush()` on to its file."""
        return self._head.startswith(_HIDE_FLUSH)

"""A whole file in memory, which moves into the caller's buffers instead of being copied there."""
from __future__ import annotations

import bisect
import errno
import functools
import io
import os
import tempfile
import threading
from contextlib import suppress
from typing import IO, Any, Callable

from . import _native
from ._streams import MIB, Reader, bytes_of

SMALLEST_BYTES = 16 * MIB  # a smaller file is not worth it
_FREED_BYTES_MIN = 8 * 1024  # torch.load() repeats some shorter reads
_STEP_BYTES = 4 * MIB


def _with_all_bytes(method: Callable[..., Any]) -> Any:
    """For a method that may look at any byte, change it, or share the memory with its caller."""
    @functools.wraps(method)
    def call(self: WholeFile, *arguments: Any) -> Any:
        self._keep_all()
        return method(self, *arguments)
    return call


class WholeFile(io.BytesIO):
    """A `BytesIO` with the contents that a file had when it was read.

    `readinto()` moves the bytes that it has delivered to a temporary file, whose pages the kernel can reclaim. If they are needed
    again, they come back and stay. The container's file cannot serve for that, because anybody may write into it meanwhile.
    """

    _spill: IO[bytes] | None = None  # has the freed ranges at their own offsets, so a forked child may share it

    def __init__(self, source: Reader) -> None:
        super().__init__(bytes(source.size))  # the only reference, so this is not copied
        self._size, self._name = source.size, source.name
        self._lock = threading.RLock()
        self._frees = True  # False: no further page is freed
        self._freed: list[tuple[int, int, int]] = []  # beginning, end and checksum; sorted
        with super().getbuffer() as memory:
            _native.prefer_huge_pages(memory)
            source.readinto(memory)

    def _write_spill(self, data: memoryview, offset: int) -> bool:
        """It leaves at least the stream's size free for others."""
        try:
            self._spill = self._spill or tempfile.TemporaryFile(buffering=0)
            space = os.fstatvfs(self._spill.fileno())
            return space.f_bavail * space.f_frsize > self._size and os.pwrite(self._spill.fileno(), data, offset) == len(data)
        except OSError:
            return False

    def _close_spill(self) -> None:
        spill, self._spill, self._frees = self._spill, None, False
        if spill is not None:
            with suppress(OSError):
                spill.close()

    def _keep_all(self) -> None:
        with self._lock:
            self._frees = False
            while self._freed and self._spill is not None:
                begin, end, crc = self._freed[-1]
                with super().getbuffer() as memory:
                    os.preadv(self._spill.fileno(), [memory[begin:end]], begin)
                    if _native.crc(memory[begin:end]) != crc:
                        raise OSError(errno.EIO, f"The temporary copy in {tempfile.gettempdir()} is damaged", self._name)
                self._freed.pop()
            self._close_spill()

    def _prepare_read(self, nr: int) -> None:
        begin = self.tell()
        before = bisect.bisect(self._freed, (begin + nr,))
        if before > 0 and self._freed[before - 1][1] > begin:
            self._keep_all()

    def read(self, size: int | None = -1) -> bytes:
        with self._lock:
            if size is None or not 0 <= size < SMALLEST_BYTES:  # a read of everything returns the memory itself
                self._keep_all()
            else:
                self._prepare_read(size)
            return super().read(size)

    read1 = read

    def readinto(self, buffer: Any) -> int:
        target = bytes_of(buffer)
        with self._lock:
            self._prepare_read(len(target))
            if not self._frees or len(target) < _FREED_BYTES_MIN:
                return super().readinto(target)
            first = self.tell()
            last = max(min(first + len(target), self._size), first)
            with super().getbuffer() as memory:
                for begin in range(first, last, _STEP_BYTES):
                    end = min(begin + _STEP_BYTES, last)
                    _native.copy(target[begin - first:], memory[begin:end])
                    self._frees = self._frees and self._write_spill(memory[begin:end], begin)
                    if self._frees:
                        bisect.insort(self._freed, (begin, end, _native.crc(memory[begin:end])))
                        _native.free_pages(memory[max(begin - _STEP_BYTES, first):end])
            return self.seek(last) - first

    def close(self) -> None:
        super().close()
        self._close_spill()

    def __del__(self) -> None:
        """A `BytesIO` need not be closed."""
        self._close_spill()

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return io.BytesIO, (), (self.getvalue(), self.tell(), None)

    getbuffer = _with_all_bytes(io.BytesIO.getbuffer)
    getvalue = _with_all_bytes(io.BytesIO.getvalue)
    readline = _with_all_bytes(io.BytesIO.readline)
    readlines = _with_all_bytes(io.BytesIO.readlines)
    truncate = _with_all_bytes(io.BytesIO.truncate)
    write = _with_all_bytes(io.BytesIO.write)
    writelines = _with_all_bytes(io.BytesIO.writelines)
    __next__ = _with_all_bytes(io.BytesIO.__next__)

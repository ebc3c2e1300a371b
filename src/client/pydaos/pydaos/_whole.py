"""A whole file in memory, which moves into the caller's buffers instead of being copied there."""
from __future__ import annotations

import bisect
import errno
import functools
import io
import os
import threading
from typing import Any, Callable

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

    `readinto()` frees the pages that it has delivered, so `torch.load()` never has them twice. If they are needed again, they come
    from the file, which stays open for that, and are then kept. Their checksums tell whether somebody has written into it meanwhile.
    A forked child frees nothing, because only its parent keeps a removed file alive.
    """

    __slots__ = "_source", "_lock", "_pid", "_freed"  # the state of a BytesIO has the other attributes

    def __init__(self, source: Reader) -> None:
        super().__init__(bytes(source.size))  # the only reference, so this is not copied
        self._source: Reader | None = source  # None: all pages are there, and stay
        self._lock, self._pid = threading.RLock(), os.getpid()
        self._freed: list[tuple[int, int, int]] = []  # beginning, end and checksum; sorted
        with super().getbuffer() as memory:
            _native.prefer_huge_pages(memory)
            source.readinto(memory)

    def _keep_all(self) -> None:
        with self._lock:
            while self._freed and self._source is not None:
                begin, end, crc = self._freed[-1]
                with super().getbuffer() as memory:
                    self._source.seek(begin)
                    self._source.readinto(memory[begin:end])
                    if _native.crc(memory[begin:end]) != crc:
                        raise OSError(errno.ESTALE, "Somebody has written into the file; call reader() again", self._source.name)
                self._freed.pop()
            self._source = None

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
            if self._source is None or len(target) < _FREED_BYTES_MIN or self._pid != os.getpid():
                return super().readinto(target)
            first = self.tell()
            last = max(min(first + len(target), self._source.size), first)
            with super().getbuffer() as memory:
                for begin in range(first, last, _STEP_BYTES):
                    end = min(begin + _STEP_BYTES, last)
                    _native.copy(target[begin - first:], memory[begin:end])
                    bisect.insort(self._freed, (begin, end, _native.crc(memory[begin:end])))
                    _native.free_pages(memory[max(begin - _STEP_BYTES, first):end])
            return self.seek(last) - first

    def close(self) -> None:
        super().close()
        self._source = None

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return io.BytesIO, (), self.__getstate__()

    getbuffer = _with_all_bytes(io.BytesIO.getbuffer)
    getvalue = _with_all_bytes(io.BytesIO.getvalue)
    readline = _with_all_bytes(io.BytesIO.readline)
    readlines = _with_all_bytes(io.BytesIO.readlines)
    truncate = _with_all_bytes(io.BytesIO.truncate)
    write = _with_all_bytes(io.BytesIO.write)
    writelines = _with_all_bytes(io.BytesIO.writelines)
    __getstate__ = _with_all_bytes(vars(io.BytesIO)["__getstate__"])
    __setstate__ = _with_all_bytes(vars(io.BytesIO)["__setstate__"])
    __next__ = _with_all_bytes(io.BytesIO.__next__)

"""The open files of the fsspec file system."""
from __future__ import annotations

import dis
import errno
import os
import stat
import sys
import threading
import warnings
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Callable

from fsspec.spec import AbstractBufferedFile

from . import _exit, _native
from ._compressed import Compression
from ._mount import Mount
from ._paths import LOOK, Opened, call_one
from ._signals import Result, uninterrupted
from ._streams import CALL_BYTES, GATHER_BYTES, MIB, BufferedReader, Options, Reader, WriteBuffer, bytes_of

_WITH_EXCEPT_START = dis.opmap["WITH_EXCEPT_START"]
_APPEND_BYTES = MIB  # per transaction, as through a mount
_QUEUE_BYTES = MIB


def _reopen(fs: Any, path: str, version: tuple[int, float], position: int, options: dict[str, Any]) -> Any:
    file = fs.open(path, "rb", **options)
    if file.raw.version() != version:
        file.close()
        raise OSError(errno.ESTALE, os.strerror(errno.ESTALE), f"daos://{path}")
    file.seek(position)
    return file


class ReadFile(BufferedReader):
    """A pickled copy opens the file again, at the same position. That fails with ESTALE if the file has changed."""

    raw: Reader

    def __init__(self, fs: Any, path: str, mount: Mount, inner: str) -> None:
        super().__init__(mount, inner)
        self.fs, self.path = fs, path

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return _reopen, (self.fs, self.path, self.raw.version(), self.tell(), {})


class CachedFile(AbstractBufferedFile):
    """A file that reads through one of fsspec's caches, as `blockcache::` needs."""

    def __init__(self, fs: Any, path: str, raw: Reader, **options: Any) -> None:
        self.raw, self._options = raw, options
        super().__init__(fs, path, "rb", size=raw.size, **options)

    def _fetch_range(self, start: int, end: int) -> bytes:
        self.raw.seek(start)
        return self.raw.load(end - start).getvalue()

    def close(self) -> None:
        super().close()
        self.raw.close()

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return _reopen, (self.fs, self.path, self.raw.version(), self.tell(), self._options)


def _failing_exit() -> bool:
    """Tell whether a caller is the `__exit__` of a block that an exception leaves.

    Text wrappers, compressors and `fsspec.open()` call `close()` from there without passing the exception on. `sys.exc_info()`
    alone would also be set in an `except` clause that completes the file.
    """
    frame = sys._getframe().f_back
    while frame is not None and frame.f_code.co_code[frame.f_lasti] != _WITH_EXCEPT_START:
        frame = frame.f_back
    return frame is not None


class _Saver:
    """Saves a dropped file when its memory is freed.

    In a cycle of references, and so at the end of a program, the file's own finalizer may run before that of a text layer or
    a compressor, which still has data for it. The memory is freed only after all of them.
    """

    def __init__(self, file: WriteFile) -> None:
        self._kind, self._state = type(file), vars(file)

    def __del__(self) -> None:
        if self._state["_open"] is not None:
            file = self._kind.__new__(self._kind)
            vars(file).update(self._state)
            try:
                file.close()
            finally:
                file.discard()


class WriteFile(WriteBuffer):
    """A `WriteBuffer` that can also seek, read and truncate, as the writers of HDF5 and NetCDF need.

    fsspec's users expect a file to be saved when it is dropped. In a transaction, `commit()` gives the file its name.
    """

    __slots__ = ("_saver",)
    autocommit = True

    def __init__(self, mount: Mount, path: str, options: Options) -> None:
        self._handled = sys.exc_info()[1]  # the program may write this file because of that exception
        self._bytes = 0  # the size
        super().__init__(mount, path, options)
        _exit.watch(self)

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    @contextmanager
    def _settled(self) -> Iterator[_native.File]:
        """The hidden file, with all that was written so far."""
        self._opened()
        try:
            self._store_rest()
            with self._mount.naming(self._path):
                yield self._file()
        except BaseException as failure:
            self._fail(failure)
            raise

    def write(self, data: Any) -> int:
        nr = super().write(data)
        if nr > 0:
            self._bytes = max(self._bytes, self.tell())
        return nr

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        base = {os.SEEK_SET: 0, os.SEEK_CUR: self.tell(), os.SEEK_END: self._bytes}.get(whence)
        if base is None or base + offset < 0:
            raise self._mount.error(errno.EINVAL, self._path)
        if base + offset != self.tell():
            with self._settled():
                self._stored_bytes = int(base + offset)
        return self.tell()

    def readinto(self, buffer: Any) -> int:
        view = bytes_of(buffer)[:max(self._bytes - self.tell(), 0)]
        with self._settled() as file:
            for begin in range(0, len(view), CALL_BYTES):
                part = view[begin:begin + CALL_BYTES]
                if _native.read(file, part, self._stored_bytes, self._options.transfer_bytes, self._options.in_flight) < len(part):
                    raise OSError(errno.ESTALE, "")
                self._stored_bytes += len(part)
        return len(view)

    def read(self, size: int | None = -1) -> bytes:
        left = max(self._bytes - self.tell(), 0)
        data = bytearray(left if size is None or size < 0 else min(size, left))
        self.readinto(data)
        return bytes(data)

    read1 = read

    def truncate(self, size: int | None = None) -> int:
        size = self.tell() if size is None else int(size)
        if size < 0:
            raise self._mount.error(errno.EINVAL, self._path)
        if size != self._bytes:
            with self._settled() as file:
                _native.truncate(file, size)
            self._bytes = size
        return size

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        self._end(error)

    def close(self) -> None:
        error = sys.exc_info()[1]
        self._end(error if error not in (None, self._handled) and _failing_exit() else None)

    def _end(self, error: BaseException | None) -> None:
        """`error` leaves the `with` block. GeneratorExit is the regular end of a generator that writes what it is sent."""
        if error is None or isinstance(error, GeneratorExit):
            if self.autocommit:
                super().close()
            return
        unnoticed = isinstance(error, SystemExit) and self._open is not None and self._pid == os.getpid()
        self.discard()
        if unnoticed:
            warnings.warn(f"{self.name} was not saved, because the program exits inside the with block", RuntimeWarning, stacklevel=1)

    def commit(self) -> None:
        super().close()

    def __reduce_ex__(self, protocol: Any) -> Any:
        raise TypeError(f"{self.name} is open for writing and cannot be pickled")

    def __del__(self) -> None:
        if self._open is not None and self._pid == os.getpid():
            self._saver = _Saver(self)


class UpdateFile(WriteFile):
    """Mode `r+`: a changed copy replaces the file. That fails with ESTALE if somebody else has changed the file meanwhile."""

    _loads_at_once = _needs_hidden = True

    def __init__(self, mount: Mount, path: str, options: Options) -> None:
        super().__init__(mount, path, options)
        try:
            self._look(*[self._found.file] if self._found else [])
            if self._loads_at_once:
                self._load()
        except BaseException:
            self.discard()
            raise

    def _look(self, *found: _native.File) -> None:
        """Take the file as it is now for the old contents."""
        self._loaded, self._old_bytes, self._version = False, 0, b""
        with suppress(FileNotFoundError), self._mount.naming(self._path):
            self._old_bytes, self._version = _native.version(self._opened(), self._final_name, *found)
        self._bytes = self._old_bytes

    def _load(self) -> None:
        """Copy the old contents into the hidden file, once."""
        if self._loaded or self._old_bytes == 0:
            return
        with self._settled() as file, Reader(self._mount, self._path) as old:
            buffer = memoryview(bytearray(min(self._old_bytes, GATHER_BYTES)))
            for begin in range(0, self._old_bytes, GATHER_BYTES):
                part = buffer[:self._old_bytes - begin]
                if old.readinto(part) < len(part):
                    raise OSError(errno.ESTALE, "")
                _native.write(file, part, begin, self._options.transfer_bytes, self._options.in_flight)
        self._loaded = True

    def _publish(self) -> None:
        if not self._version:  # the file was removed while it was being opened
            raise OSError(errno.ESTALE, "")
        _native.replace(self._opened(), self._partial_name, self._final_name, self._version)
        self._open = None


def _appended(file: _native.File, data: memoryview) -> bool:
    try:
        _native.append(file, data)
    except FileNotFoundError:
        return False
    return True


class AppendFile(UpdateFile):
    """Mode `a`: `flush()` and `close()` append the new data to the file, after whatever others have appended.

    Only a program that reads or truncates needs the old contents. After a truncation the file is replaced as in mode `r+`.
    A compressed stream is appended only as a whole, because half of one would make all later data unreadable.
    A small write only joins a queue. All other work happens in `_run()`, where no signal handler can leave it half done.
    """

    _loads_at_once = _needs_hidden = False

    def __init__(self, mount: Mount, path: str, options: Options) -> None:
        self._truncated = self._flushed = False
        self._busy_thread = 0
        self._ending = self._flush_wanted = False
        self._queue: deque[bytes] = deque()
        self._queued_bytes = 0  # an estimate, because no lock protects it
        self._compression = Compression()
        self._locks: dict[int, threading.RLock] = {}  # by process, because a thread may have the lock during a fork
        super().__init__(mount, path, options)
        self._stored_bytes = self._bytes

    def _is_nested(self) -> bool:
        return self._busy_thread == threading.get_ident() and self._pid == os.getpid()

    def _run(self, call: Callable[[], Result]) -> Result:
        """Write the queue and make the call, for one thread at a time."""
        return call() if self._is_nested() else uninterrupted(lambda: self._run_locked(call))

    def _run_locked(self, call: Callable[[], Result]) -> Result:
        pid = os.getpid()
        with self._locks.get(pid) or self._locks.setdefault(pid, threading.RLock()):
            if self._pid != pid and self._open is not None:
                self._leave_parent()
            try:
                self._busy_thread = threading.get_ident()
                self._write_queue()
                result = call()
                while self._flush_wanted:  # a finalizer may write and flush during a flush
                    self._flush_wanted = False
                    self._write_queue()
                    self._publish_and_continue()
                return result
            finally:
                self._busy_thread = 0

    def _leave_parent(self) -> None:
        """Give a forked child its own hidden file. It inherits what is buffered in memory, unless the parent was storing that."""
        parent_flushes = self._busy_thread != 0
        self._hidden = self._behind = None
        self._busy_thread, self._flush_wanted = 0, False
        self._pid, self._loaded = os.getpid(), False
        try:
            if not parent_flushes and (self._truncated or self._bytes - self._gathered_bytes > self._old_bytes):
                raise OSError(errno.EBUSY, "The parent process has unflushed changes; call flush() before the fork", self.name)
            if parent_flushes:
                self._queue.clear()
                self._look()
                self._truncated, self._stored_bytes, self._gathered_bytes = False, self._bytes, 0
            self._bytes = self._old_bytes + self._gathered_bytes
        except BaseException as failure:
            self._fail(failure)
            raise

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return self._run(partial(super().seek, offset, whence))

    def tell(self) -> int:
        return self._run(super().tell)

    def _write_at_end(self, view: memoryview) -> int:
        super().seek(0, os.SEEK_END)
        self._compression.note(view)
        return super().write(view)

    def _write_queue(self) -> None:
        self._queued_bytes = 0
        pieces = [self._queue.popleft() for _ in range(len(self._queue))]
        if pieces and self._open is not None:
            self._write_at_end(memoryview(b"".join(pieces)))

    def write(self, data: Any) -> int:
        view = bytes_of(data)
        nr = len(view)
        if nr >= GATHER_BYTES:
            return self._run(partial(self._write_at_end, view))
        if self._queued_bytes >= _QUEUE_BYTES or self._pid != os.getpid():
            self._run(self._opened)
        self._queued_bytes += nr
        self._queue += (bytes(view),)  # a handler could run after a call of append(), and io.BufferedWriter would repeat the data
        if self._ending or self._open is None:
            self._run(self._opened)
        return nr

    def _has_changes(self) -> bool:
        return self._truncated or self._bytes > self._old_bytes

    def flush(self) -> None:
        super().flush()
        if self.autocommit and self._pid == os.getpid():  # not in a child that has written nothing
            self._run(self._want_flush)

    def _want_flush(self) -> None:
        if self._failure is not None and self.closed:  # another thread's flush has failed with this thread's data
            raise self._failure
        self._flush_wanted = True

    def _publish_and_continue(self) -> None:
        if self._open is None or not self._has_changes() or self._compression.may_be_unfinished():
            return
        self._flushed = True
        position = self.tell() if self.tell() != self._bytes else None
        directory = self._opened()
        try:
            if not self._store_whole():
                with self._settled() as hidden:
                    self._publish()
                    if self._open is None:
                        self._open, self._hidden = directory, None
                    else:
                        _native.truncate(hidden, 0)
            self._look()
        except BaseException as failure:
            self._fail(failure)
            raise
        self._truncated, self._stored_bytes = False, self._bytes if position is None else position

    def _end(self, error: BaseException | None) -> None:
        if self._pid != os.getpid() and (error is not None or self._open is None):
            self.discard()
            return
        if self._is_nested():
            raise RuntimeError(f"a finalizer cannot close {self.name} during a flush")
        self._ending = True
        self._run(partial(self._finish, None if isinstance(error, GeneratorExit) else error))

    def _finish(self, error: BaseException | None) -> None:
        """Keep what was written, as a local file does, also if `error` leaves the `with` block."""
        if not self.autocommit or self._open is None:
            super()._end(error)
        elif self._flushed and not self._has_changes():
            self.discard()
        elif error is not None and self._compression.is_unfinished():
            self.discard()
            warnings.warn(f"An exception has dropped the unfinished compressed data for {self.name}", RuntimeWarning, stacklevel=1)
        else:
            super().commit()

    def commit(self) -> None:
        self._ending = True
        self._run(super().commit)

    def read(self, size: int | None = -1) -> bytes:
        return self._run(partial(super().read, size))

    read1 = read

    def readinto(self, buffer: Any) -> int:
        def load_and_read() -> int:
            self._load()
            return WriteFile.readinto(self, buffer)
        return self._run(load_and_read)

    def truncate(self, size: int | None = None) -> int:
        def load_and_truncate() -> int:
            self._load()
            new_bytes = WriteFile.truncate(self, size)
            self._truncated |= new_bytes < self._old_bytes
            return new_bytes
        return self._run(load_and_truncate)

    def _target(self) -> _native.File:
        """Open the file in its directory, which may have been renamed. Create it if it has gone, as a rotated log has."""
        place = self._opened(), self._final_name
        with suppress(FileNotFoundError):
            return Opened(*call_one(LOOK, os.O_WRONLY, *place)).file
        with suppress(FileExistsError):
            _native.create(*place, stat.S_IFREG | self._new_mode, 0, 0)
        return Opened(*call_one(LOOK, os.O_WRONLY, *place)).file

    def _append(self, pieces: Iterable[memoryview]) -> None:
        target = self._target()
        for piece in pieces:
            while not _appended(target, piece):  # another writer has replaced the file
                target = self._target()

    def _publish_whole(self, data: bytes, flags: int) -> None:
        if self._old_bytes == 0:
            with suppress(FileExistsError):
                super()._publish_whole(data, os.O_EXCL)
                return
        self._append([memoryview(data)] if data else [])

    def _publish(self) -> None:
        if self._truncated:
            super()._publish()
            return
        if self._old_bytes == 0:
            with suppress(FileExistsError):
                self._rename(exclusive=True)
                return
        buffer = memoryview(bytearray(min(self._bytes - self._old_bytes, _APPEND_BYTES)))
        self.seek(self._old_bytes)
        self._append(buffer[:nr] for nr in iter(partial(WriteFile.readinto, self, buffer), 0))

"""Files of a POSIX container as Python streams."""
from __future__ import annotations

import errno
import io
import mmap
import os
import posixpath
import stat
import sys
import threading
import warnings
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Callable

from . import _native
from ._behind import BEHIND_BYTES, WriteBehind
from ._errors import is_system_error
from ._mount import Mount
from ._paths import LOOK, O_PATH, STORE, Opened, call_one

MIB = 1024 * 1024
GATHER_BYTES = 8 * MIB  # a multiple of the usual chunk and stripe sizes, so that writes stay aligned
CALL_BYTES = 1024 * MIB  # per call of the extension, which Ctrl-C cannot interrupt
STEP_BYTES = 8 * 1024  # smaller reads do not each call the extension
KEPT_STEP_NR = 4
WHOLE_BYTES = 64 * 1024  # a stream reads a file of up to this size at once
STORE_BYTES = MIB  # libdfs stores no larger file in one call
NEEDS_HIDDEN = errno.ENOTSUP, errno.ELOOP, errno.EISDIR, errno.ENOSPC, errno.EDQUOT  # results of that call


@dataclass(frozen=True)
class Options:
    """How a file is created, and how its data is transferred."""

    mode: int = 0o666  # less the umask
    open_flags: int = os.O_CREAT
    class_id: int = 0
    file_chunk_bytes: int = 0
    transfer_bytes: int = 64 * MIB
    in_flight: int = 4
    makes_directories: bool = False
    follows_link: bool = False  # instead of replacing it


def bytes_of(data: Any) -> memoryview:
    view = memoryview(data)
    return view.cast("B") if view.nbytes else memoryview(bytearray())


class Reader(io.RawIOBase):
    """A seekable file that reads into the caller's buffer, in parallel chunks."""

    mode = "rb"

    def __init__(self, mount: Mount, path: str, options: Options = Options(), opened: Opened | None = None) -> None:
        super().__init__()
        self._mount, self._path, self._options = mount, path, options
        self.name = mount.url(path)
        self._position = 0
        opened = opened or mount.open_file(path)
        self._file: _native.File | None = opened.file
        self.size = opened.size

    def _opened(self) -> _native.File:
        file = self._file
        if file is None:
            raise ValueError(f"{self.name} is closed")
        return file

    def version(self) -> tuple[int, float]:
        """The size and the time of the last change, by which another process can recognize these contents."""
        with self._mount.naming(self._path):
            return self.size, _native.stat(self._opened())[2]

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        self._opened()
        base = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.size}.get(whence)
        if base is None or base + offset < 0:
            raise self._mount.error(errno.EINVAL, self._path)
        self._position = base + offset
        return self._position

    def readinto(self, buffer: Any) -> int:
        file = self._opened()
        view = bytes_of(buffer)[:max(self.size - self._position, 0)]
        with self._mount.naming(self._path):
            for begin in range(0, len(view), CALL_BYTES):
                part = view[begin:begin + CALL_BYTES]
                if _native.read(file, part, self._position + begin, self._options.transfer_bytes, self._options.in_flight) < len(part):
                    raise OSError(errno.ESTALE, "")  # somebody has replaced, removed or truncated the file
        self._position += len(view)
        return len(view)

    def readall(self) -> bytes:
        return self.load().getvalue()

    def load(self, most_bytes: int = sys.maxsize) -> io.BytesIO:
        """The rest of the file, read straight into the memory of a new stream."""
        self._opened()
        stream = io.BytesIO(bytes(max(min(self.size - self._position, most_bytes), 0)))  # large ones are neither cleared nor copied
        self.readinto(stream.getbuffer())
        return stream

    def close(self) -> None:
        self._file = None
        super().close()


class _AheadReader(Reader):
    """A `Reader` that uses the read-ahead of libdfs, and keeps its last steps: readers of archives jump between their ends."""

    _steps: tuple[tuple[int, bytes], ...] = ()

    def readinto(self, buffer: Any) -> int:
        """It may end early, with a step."""
        at = self._position
        view = bytes_of(buffer)[:max(self.size - at, 0)]
        for begin, step in self._steps:
            if begin <= at < begin + len(step):
                part = step[at - begin:][:len(view)]
                view[:len(part)] = part
                self._position += len(part)
                return len(part)
        if 0 < self._fetch(view) <= STEP_BYTES:
            self._steps = (*self._steps[1 - KEPT_STEP_NR:], (at, bytes(view)))
        return len(view)

    def load(self, most_bytes: int = sys.maxsize) -> io.BytesIO:
        self._steps = ()
        return super().load(most_bytes)

    def _fetch(self, view: memoryview) -> int:
        if not view or not _native.read_ahead(self._opened(), view, self._position, self.size):
            return super().readinto(view)
        self._position += len(view)
        return len(view)


class BufferedReader(io.BufferedReader):
    """A `Reader` for callers that also make many small reads."""

    def __init__(self, mount: Mount, path: str, options: Options = Options()) -> None:
        raw = _AheadReader(mount, path, options)
        super().__init__(raw, max(raw.size, 1) if raw.size <= WHOLE_BYTES else STEP_BYTES)
        self.size = raw.size
        self._reading = threading.RLock()

    def read(self, size: int | None = -1) -> bytes:
        """The base class would read the last step separately, which costs a round trip and hides a stride."""
        with self._reading:
            if size is None or not STEP_BYTES <= size <= GATHER_BYTES or self.size <= WHOLE_BYTES:
                return super().read(size)
            data = self.read1(size)
            while more := self.read1(size - len(data)):
                data += more
            return data


class WriteBuffer(io.BufferedIOBase):
    """A file that is written from beginning to end, and appears under its name, whole, at `close()`.

    Until then the data of a large file goes to a hidden file in the same directory. A failed write, an exception that leaves the `with`
    block, and `discard()` remove that file, and an older file of the same name stays as it was.
    """

    mode = "wb"
    _needs_hidden = False  # also for a small file
    _open: _native.File | None = None  # the directory

    def __init__(self, mount: Mount, path: str, options: Options = Options()) -> None:
        super().__init__()
        self._hidden: _native.File | None = None
        self._found: Opened | None = None  # under the file's name, at the open
        self._behind: WriteBehind | None = None  # from the first full buffer on
        self._mount, self._path, self._options = mount, path, options
        self._pid = os.getpid()
        self._failure: BaseException | None = None
        self._stored_bytes = self._gathered_bytes = 0
        self._gathered = mmap.mmap(-1, GATHER_BYTES, mmap.MAP_PRIVATE)  # takes memory only as it fills
        try:
            self._found = self._locate()
            if options.class_id or options.file_chunk_bytes or not mount.writable or "@" in mount.cont:
                self._file()
        except BaseException:
            self.discard()
            raise

    def _locate(self) -> Opened | None:
        """Find the directory and what has the file's name, and fail before the data is written, not at the end."""
        mount, options = self._mount, self._options
        try:
            self._open, self._final_name = mount.place(self._path)
        except FileNotFoundError:
            if not options.makes_directories:
                raise
            mount.makedirs(posixpath.dirname(self._path))
            self._open, self._final_name = mount.place(self._path)
        found = self._find()
        if options.follows_link and found is not None and stat.S_ISLNK(found.mode):
            self._path = mount.follow(self._path)
            self._open, self._final_name = mount.place(self._path)
            found = self._find()
        self.name = mount.url(self._path)
        old = self._check_target(found)
        self._new_mode = stat.S_IMODE(options.mode) & (found.mode if found and old else ~0)  # a private file may be gone by then
        if mount.writable and "@" not in mount.cont:
            with mount.naming(self._path):
                _native.require(self._opened(), os.W_OK | os.X_OK)
        return found

    def _find(self) -> Opened | None:
        """What has the file's name now."""
        if self._final_name in (b"", b".", b".."):
            raise self._mount.error(errno.EISDIR, self._path)
        with suppress(FileNotFoundError), self._mount.naming(self._path):
            return Opened(*call_one(LOOK, O_PATH | os.O_NOFOLLOW, self._opened(), self._final_name))
        return None

    def _file(self) -> _native.File:
        """The hidden file, which is created when it is first needed."""
        directory, options = self._opened(), self._options
        if self._hidden is None:
            old = self._check_target(self._find())
            mode = self._new_mode if old is None else options.mode & 0o700
            self._partial_name = f".pydaos-{os.urandom(8).hex()}.partial".encode()
            with self._mount.naming(self._path):
                try:
                    self._hidden = _native.create(directory, self._partial_name, stat.S_IFREG | stat.S_IMODE(mode),
                                                  options.class_id, options.file_chunk_bytes)
                except BaseException as error:
                    if not is_system_error(error):  # a signal's handler runs after the call, but before the assignment
                        with suppress(OSError):
                            _native.remove(directory, self._partial_name, False)
                    raise
                self._take_permissions(old)
        return self._hidden

    def _take_permissions(self, old: _native.File | None) -> None:
        """Those of the file to replace, or of its successor if another writer has just replaced it."""
        for _ in range(20):
            try:
                if old is not None:
                    _native.copy_permissions(old, self._file())
                return
            except OSError as error:
                if error.errno not in (errno.ENOENT, errno.ESTALE):
                    raise
            old = self._check_target(self._find())

    def _check_target(self, found: Opened | None) -> _native.File | None:
        """Returns the file to replace, which must be writable."""
        if found is None:
            if self._options.open_flags & os.O_CREAT:
                return None
            raise self._mount.error(errno.ENOENT, self._path)
        old, mode = found.file, found.mode
        if stat.S_ISDIR(mode):
            self._mount.refuse_cont_link(self._path)
            raise self._mount.error(errno.EISDIR, self._path)
        if self._options.open_flags & os.O_EXCL:
            raise self._mount.error(errno.EEXIST, self._path)
        with suppress(FileNotFoundError), self._mount.naming(self._path):
            if stat.S_ISLNK(mode):
                old, mode = self._mount.lookup(self._path)
            if stat.S_ISREG(mode):
                _native.require(old, os.W_OK)
                return old
        return None

    def _opened(self) -> _native.File:
        directory = self._open
        if self._failure is not None:
            raise self._failure
        if directory is None:
            raise ValueError(f"{self.name} is closed")
        return directory

    def _next_store(self, nr: int) -> Callable[[memoryview], None]:
        """A function that stores the next nr bytes of the file. It holds no reference to this stream."""
        file, offset, mount, path, options = self._file(), self._stored_bytes, self._mount, self._path, self._options
        self._stored_bytes += nr

        def store(data: memoryview) -> None:
            with mount.naming(path):
                _native.write(file, data, offset, options.transfer_bytes, options.in_flight)
        return store

    def _store(self, data: memoryview, behind_bytes: int) -> None:
        """The last behind_bytes of data are copied, and stored while the caller goes on."""
        nr = max(len(data) - behind_bytes, 0)
        self._next_store(nr)(data[:nr])
        if nr < len(data):
            self._behind = self._behind or WriteBehind()
            self._behind.start(data[nr:], self._next_store(len(data) - nr))

    def _store_gathered(self, behind_bytes: int) -> None:
        self._store(memoryview(self._gathered)[:self._gathered_bytes], behind_bytes)
        self._gathered_bytes = 0

    def _store_rest(self) -> None:
        self._store_gathered(0)
        if self._behind is not None:
            self._behind.wait()

    def _fail(self, failure: BaseException) -> None:
        """The contents are unknown now, so the file must never get its name."""
        self.discard()
        self._failure = failure

    def _write_some(self, data: memoryview) -> int:
        """Large pieces go out from the caller's buffer. Only their ends, and small pieces, are copied."""
        if self._gathered_bytes == 0 and len(data) >= GATHER_BYTES:
            nr = min(len(data) - len(data) % GATHER_BYTES, CALL_BYTES)
            self._store(data[:nr], BEHIND_BYTES)
            return nr
        nr = min(len(data), GATHER_BYTES - self._gathered_bytes)
        _native.copy(memoryview(self._gathered)[self._gathered_bytes:], data[:nr])
        self._gathered_bytes += nr
        if self._gathered_bytes == GATHER_BYTES:
            self._store_gathered(GATHER_BYTES)
        return nr

    def write(self, data: Any) -> int:
        """Append `data`. The caller may change its buffer as soon as this returns."""
        self._opened()
        view, done = bytes_of(data), 0
        try:
            while done < len(view):
                done += self._write_some(view[done:])
        except BaseException as failure:
            self._fail(failure)
            raise
        return done

    def writable(self) -> bool:
        return True

    def tell(self) -> int:
        self._opened()
        return self._stored_bytes + self._gathered_bytes

    def _rename(self, exclusive: bool) -> None:
        directory = self._opened()
        _native.move(directory, self._partial_name, directory, self._final_name, exclusive)
        self._open = None

    def _publish(self) -> None:
        """Make the stored data visible under the file's name."""
        self._rename(bool(self._options.open_flags & os.O_EXCL))

    def _publish_whole(self, data: bytes, flags: int) -> None:
        call_one(STORE, flags, self._opened(), self._final_name, data, self._new_mode)

    def _store_whole(self) -> bool:
        """Publish what is gathered without a hidden file, if that is possible."""
        if self._needs_hidden or self._hidden is not None or self._gathered_bytes > STORE_BYTES:
            return False
        try:
            with self._mount.naming(self._path):
                self._publish_whole(_native.copied(memoryview(self._gathered)[:self._gathered_bytes]), self._options.open_flags)
        except OSError as error:
            if error.errno not in NEEDS_HIDDEN:
                raise
            return False
        self._gathered_bytes = 0
        return True

    def close(self) -> None:
        """Store the rest and give the file its name. If a write has failed, this raises its error again."""
        if self._failure is not None:
            raise self._failure
        if self._open is None:
            return
        try:
            if not self._store_whole():
                self._store_rest()
                with self._mount.naming(self._path):
                    self._publish()
        finally:
            self.discard()

    def discard(self) -> None:
        """Close the file without giving it its name."""
        directory, hidden, self._open, self._hidden = self._open, self._hidden, None, None
        behind, self._behind, self._found = self._behind, None, None
        if behind is not None:
            behind.end()
        if directory is not None and hidden is not None and self._pid == os.getpid():  # a forked child must leave its parent's file alone
            with suppress(OSError):
                _native.remove(directory, self._partial_name, False)
        self._gathered = mmap.mmap(-1, 1, mmap.MAP_PRIVATE)
        io.BufferedIOBase.close(self)

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        if kind is None:
            self.close()
        else:
            self.discard()

    def __del__(self) -> None:
        """Nobody has said that the data is complete."""
        if self._open is not None and self._pid == os.getpid():
            self.discard()
            warnings.warn(f"{self.name} was not saved, because its writer was never closed", RuntimeWarning, stacklevel=1)

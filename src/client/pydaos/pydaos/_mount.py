"""A connection to a POSIX container, with operations by path."""
from __future__ import annotations

import errno
import os
import posixpath
import stat
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, NamedTuple, cast

from . import _native
from ._errors import EVICTED, is_system_error, require_names
from ._paths import LOOK, O_PATH, STORE, Opened, Result, Walker, call_one

BACKUP_STATE = 2  # a result of reserved()
LIST_BATCH = 128
_LINKS_MAX = 40  # in one path, as on Linux
_CONNECT_HINTS = {
    errno.ENOENT: "there is no such pool, container or snapshot",
    errno.EINVAL: "the label is invalid, or the container was not created with --type=POSIX",
    errno.EPERM: "the ACL of the pool or container does not allow this access",
}
# These errors are answers about a path. Any other may be what libdfs makes of an eviction.
_ANSWERS = {errno.ENOENT, errno.EEXIST, errno.ENOTDIR, errno.EISDIR, errno.ENOTEMPTY, errno.EACCES, errno.ELOOP, errno.ENOSPC,
            errno.ETIMEDOUT}
# After these errors of a rename, a move into a directory of the new name may still succeed.
_REFUSALS = {errno.EEXIST, errno.EACCES, errno.EPERM, errno.EXDEV}


class Stat(NamedTuple):
    mode: int
    size: int
    mtime: float
    uid: int
    gid: int
    ctime: float


def absolute(*parts: str | os.PathLike[str]) -> str:
    """Join the parts to a path from the container's root. As in `os.path.join`, an absolute part replaces those before it."""
    return "/" + posixpath.normpath(posixpath.join("/", *parts)).lstrip("/")


def _is_deep(path: str) -> bool:
    """Can a `Walker` save round trips for it? It does not resolve the ".." of `Mount.follow()`."""
    return path.count("/") > 2 and absolute(path) == path


def reserved(path: str, st: Stat) -> int:
    """Tell for what libdfs reserves an entry's name. 0 is a user's name."""
    return _native.reserved(os.fsencode(posixpath.basename(path)), stat.S_ISDIR(st.mode)) if "/." in path else 0


def _connect_error(error: OSError, url: str) -> OSError:
    hint = _CONNECT_HINTS.get(error.errno, "check that daos_agent and the servers run, and DAOS_AGENT_DRPC_DIR")
    return OSError(error.errno, f"{error.strerror} ({hint})", url)


def list_names(pool: str) -> list[str]:
    """The containers of a pool, or the pools if `pool` is empty; sorted."""
    try:
        return sorted(_native.list_conts(pool) if pool else _native.list_pools())
    except OSError as error:
        raise _connect_error(error, f"daos://{pool}") from None


class _Naming:
    """Gives the errors of a block their URL. With a generator, each would form a cycle that keeps the caller's open files alive."""

    def __init__(self, mount: Mount, path: str) -> None:
        self._mount, self._path = mount, path

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        if is_system_error(error):
            raise self._mount.error(error.errno, self._path) from None


class Mount:
    """Paths must come from `absolute()`. Every `OSError` has the URL of the path as its file name. A pickled copy connects anew.

    A `cont` of the form `CONTAINER@SNAPSHOT` gives that snapshot, in which every change fails with EROFS.
    A path at or through a link to another container fails with EREMOTE.
    """

    def __init__(self, pool: Any, cont: Any, writable: bool, expiry_s: float = 0) -> None:
        require_names(pool, cont)
        self.pool, self.cont, self.writable = pool, cont, writable
        self._expiry_s = expiry_s
        self._walker: Walker | None = None
        try:
            self._handle: _native.Mount | None = _native.connect(pool, cont, writable)
        except OSError as error:
            raise _connect_error(error, f"daos://{pool}/{cont}") from None

    def __reduce__(self) -> tuple[Any, ...]:
        return Mount, (self.pool, self.cont, self.writable, self._expiry_s)

    def close(self) -> None:
        """The connection ends when the last open file is gone too."""
        self._handle = self._walker = None

    def forget_directories(self) -> None:
        self._walker = None

    def url(self, path: str) -> str:
        return f"daos://{self.pool}/{self.cont}{path}"

    def error(self, number: int, path: str) -> OSError:
        handle = self._handle
        if number == errno.EREMOTE and handle is not None:
            with suppress(OSError):
                link, url = map(os.fsdecode, _native.find_cont_link(handle, os.fsencode(path)))
                advice = "which the snapshot does not contain; its present files are at" if "@" in self.cont else "so use"
                return OSError(number, f"{link} links to another container, {advice} {url}", self.url(path))
        if number == errno.ECONNABORTED or (number not in _ANSWERS and handle is not None and _native.evicted(handle)):
            return OSError(errno.ECONNABORTED, EVICTED, self.url(path))
        if number == errno.ERESTART and "@" in self.cont:
            return OSError(errno.ESTALE, "The snapshot was destroyed", self.url(path))
        return OSError(number, os.strerror(number), self.url(path))

    def naming(self, path: str) -> _Naming:
        return _Naming(self, path)

    def _connected(self) -> _native.Mount:
        handle = self._handle
        if handle is None:
            raise ValueError(f"the connection to daos://{self.pool}/{self.cont} is closed")
        return handle

    @cached_property
    def uuids(self) -> tuple[str, str]:
        """Of the pool and the container, which labels may name too."""
        with self.naming("/"):
            return _native.uuids(self._connected())

    def lookup(self, path: str, flags: int = O_PATH) -> tuple[_native.File, int]:
        """The object and its mode. The flags are those of `os.open`, and the user needs the permissions that they ask for."""
        with self.naming(path):
            return _native.lookup(self._connected(), os.fsencode(path), flags)

    def _get_walker(self) -> Walker:
        walker = self._walker = self._walker or Walker(self.lookup("/")[0], self._expiry_s)
        return walker

    def call_each(self, paths: Mapping[str, tuple[Any, ...]], verb: int, flags: int = os.O_RDONLY) -> dict[str, Result]:
        """In parallel, and with one lookup for each directory. LOAD opens a file that it does not fetch."""
        return self._get_walker().call(paths, verb, flags)

    def store_files(self, files: Mapping[str, bytes], flags: int) -> dict[str, Result]:
        """Store whole files, and create their directories. The flag may be O_EXCL."""
        requests = {path: (data, 0o666) for path, data in files.items()}
        results = self.call_each(requests, STORE, flags)
        homeless = {path: requests[path] for path, result in results.items() if result == errno.ENOENT}
        for directory in sorted({posixpath.dirname(path) for path in homeless}):
            self.makedirs(directory)
        return {**results, **self.call_each(homeless, STORE, flags)} if homeless else results

    def open_file(self, path: str) -> Opened:
        with self.naming(path):
            if absolute(path) != path:  # follow() leaves ".." to libdfs
                file, mode = self.lookup(path, os.O_RDONLY)
                return Opened(file, mode, (0, 0), _native.size(file))
            result = self.call_each({path: ()}, LOOK)[path]
        if isinstance(result, int):
            raise self.error(result, path)
        return cast(Opened, result)

    def read_ranges(self, ranges: Sequence[tuple[str, slice]]) -> list[bytes | int]:
        """Exactly these parts of files, in parallel. An int is an errno value."""
        files = self.call_each({path: () for path, _ in ranges}, LOOK)
        parts = [(opened.file, range(opened.size)[part]) for path, part in ranges if isinstance(opened := files[path], Opened)]
        data = iter(_native.read_ranges(tuple((file, part.start, len(part)) for file, part in parts)))
        return [result if isinstance(result := files[path], int) else next(data) for path, _ in ranges]

    def open_dir(self, path: str) -> _native.File:
        directory, mode = self.lookup(path)
        if not stat.S_ISDIR(mode):
            raise self.error(errno.ENOTDIR, path)
        return directory

    def place(self, path: str) -> tuple[_native.File, bytes]:
        """The directory that contains a path, and the name in it."""
        parent, name = posixpath.split(path)
        with self.naming(path):
            if not _is_deep(path):
                return self.open_dir(parent), os.fsencode(name)
            directory = self._get_walker().parent(path)
        if isinstance(directory, int):
            raise self.error(directory, path)
        return cast(Opened, directory).file, os.fsencode(name)

    def stat(self, path: str) -> Stat:
        """A link to a container is a directory, as in the listing of its parent."""
        with self.naming(path):
            flags = O_PATH | os.O_NOFOLLOW
            file, mode = call_one(LOOK, flags, *self.place(path))[:2] if _is_deep(path) else self.lookup(path, flags)
            return Stat(*_native.stat(self.lookup(path)[0] if stat.S_ISLNK(mode) else file, True))

    def refuse_cont_link(self, path: str) -> None:
        """Raise EREMOTE if the path names a link to a container, which only looks like an empty directory."""
        with suppress(FileNotFoundError), self.naming(path):
            if stat.S_ISDIR(self.lookup(path, O_PATH | os.O_NOFOLLOW)[1]):
                self.lookup(path)

    def list_dir(self, path: str, batch: int = LIST_BATCH) -> list[tuple[str, Stat]]:
        """The paths in a directory, sorted. A symbolic link has the attributes of its target, or its own if it leads nowhere."""
        with self.naming(path):
            listed = _native.list_dir(self.open_dir(path), batch)
        return [self._followed(posixpath.join(path, os.fsdecode(name)), Stat(*fields)) for name, fields in sorted(listed)]

    def _followed(self, path: str, own: Stat) -> tuple[str, Stat]:
        if stat.S_ISLNK(own.mode):
            try:
                return path, self.stat(path)
            except OSError as error:
                if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EINVAL, errno.EACCES, errno.EREMOTE):
                    raise
        return path, own

    def is_link(self, path: str) -> bool:
        return stat.S_ISLNK(self.lookup(path, O_PATH | os.O_NOFOLLOW)[1])

    def follow(self, path: str) -> str:
        """The path of the file that a symbolic link leads to, which need not exist. Any other path stays as it is."""
        target = path
        for _ in range(_LINKS_MAX):
            try:
                link, mode = self.lookup(target, O_PATH | os.O_NOFOLLOW)
            except FileNotFoundError:
                return target
            if not stat.S_ISLNK(mode):
                return target
            value = os.fsdecode(_native.read_link(link))
            if value.startswith("/"):  # it leads out of the container
                raise self.error(errno.EINVAL, path)
            target = posixpath.join(posixpath.dirname(target), value)  # only libdfs can resolve ".." after another link
        raise self.error(errno.ELOOP, path)

    def mkdir(self, path: str) -> None:
        if path == "/":
            raise self.error(errno.EEXIST, path)
        with self.naming(path):
            _native.create(*self.place(path), stat.S_IFDIR | 0o777, 0, 0)

    def makedirs(self, path: str) -> None:
        """Other processes may create the same directories at the same time."""
        try:
            self.open_dir(path)
        except FileNotFoundError:
            if path == "/":
                raise
            self.makedirs(posixpath.dirname(path))
            with suppress(FileExistsError):
                self.mkdir(path)

    def remove(self, path: str, recursive: bool = False) -> None:
        self.refuse_cont_link(path)
        with self.naming(path):
            _native.remove(*self.place(path), recursive)

    def rename(self, path: str, new_path: str, only_over_file: bool = False) -> bool:
        """It creates missing directories. With `only_over_file` it returns False if `new_path` may lead to a directory."""
        directory, name = self.place(path)
        new_parent, new_name = posixpath.split(new_path)
        try:
            new_directory = directory if new_parent == posixpath.dirname(path) else self.place(new_path)[0]
        except FileNotFoundError:
            self.lookup(path, O_PATH | os.O_NOFOLLOW)
            self.makedirs(new_parent)
            new_directory = self.open_dir(new_parent)
        if not only_over_file:
            found = _native.call_each(((new_directory, os.fsencode(new_name)),), LOOK, O_PATH | os.O_NOFOLLOW)[0]
            if isinstance(found, tuple) and stat.S_ISDIR(found[1]):
                self.refuse_cont_link(new_path)
        try:
            _native.move(directory, name, new_directory, os.fsencode(new_name), False, only_over_file)
        except OSError as error:
            if only_over_file and error.errno in _REFUSALS:
                return False
            named = self.error(error.errno, path)
            raise OSError(named.errno, named.strerror, named.filename, None, self.url(new_path)) from None
        return True

"""POSIX containers as an fsspec file system, with URLs of the form `daos://pool/container/path`.

The modes are `r`, `w`, `x` and `a`, also with `+`. A file appears whole when it is closed, and missing directories are created for it.

- Except in mode `a`, if an exception leaves the `with` block, the old file stays, also behind text mode and compression. That includes
  `sys.exit()`, which gives a warning. An explicit `close()` saves the file.
- A file that you never close is saved when it is dropped, or when the program ends. If a daemon thread still has it then, you get a
  warning instead, and so you do in a forked child of `multiprocessing`. `os._exit()` and signals save nothing.
- Of several writers in mode `x`, the first to close succeeds. The others get `FileExistsError`.
- Writing replaces a file, so you need write permission for both the file and its directory. The file keeps its mode and ACL, and its
  group and owner if you may set them. New files and directories follow the umask. A symbolic link is followed, and other hard links
  keep the old contents.
- Writers can seek, read and truncate, so h5py and xarray can write to them. Mode `r+` changes a copy. If the file has changed
  meanwhile, `close()` fails with ESTALE and leaves it as it is.
- A file that is open for reading can be pickled, as xarray does for Dask's workers. The copy fails with ESTALE if the file has changed.
- `blockcache::`, `filecache::` and `simplecache::` work in front of a URL.

Mode `a` adds its data to the file at `flush()` and `close()`, so many processes can append at once. Each MiB is atomic.

- If an exception leaves the `with` block, the file keeps what was written. Ctrl-C lets a flush finish, and the file stays open.
- A compressed stream is appended whole, at its end. An exception drops an unfinished gzip, bz2 or xz stream, with a warning.
- `io.BufferedWriter` does not pass `flush()` on, so others see its data when the file itself is flushed or closed.
- In a transaction only the commit appends. If the file is renamed or removed, the next flush creates it again.
- Threads may share the file. Forked children may append too, if you flush before the fork. A child that does not close the file
  may leave an empty hidden file.

`ls("")` lists the pools, and `ls("tank")` a pool's containers. Listings leave out the reserved names of the manual.
The file system stays connected to each container that it has used, until you call its `close()`.
"""
from __future__ import annotations

import datetime
import errno
import itertools
import os
import shutil
import stat
import sys
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from pathlib import PurePosixPath
from typing import Any

from fsspec import AbstractFileSystem

from ._mount import BACKUP_STATE, Mount, Stat, absolute, list_names, reserved
from ._paths import LOAD, O_PATH, REMOVE, Opened, Result
from ._saves import await_earlier_saves
from ._streams import GATHER_BYTES, NEEDS_HIDDEN, STORE_BYTES, Options, Reader, bytes_of
from ._url_files import AppendFile, CachedFile, ReadFile, UpdateFile, WriteFile
from ._zarr2 import ChunkError, escalate, escalating, present_in_doubt

__all__ = ["DaosFileSystem"]

_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG)  # no file can be at such a path
_CACHE_OPEN = "fsspec.implementations.cached", "_open"  # it makes FileNotFoundError of a False from exists()
_TORCH_SAVE = "torch.distributed.checkpoint._fsspec_filesystem", "mkdir"  # all its saves write the same names
_BATCH_MAX = 256  # per call of the extension, which Ctrl-C cannot interrupt
_LISTED: ContextVar[tuple[int, ...]] = ContextVar("listed", default=(0,))  # results of reserved()


def _info(mount: Mount, path: str, st: Stat) -> dict[str, Any]:
    kind = {stat.S_IFDIR: "directory", stat.S_IFREG: "file", stat.S_IFLNK: "link"}.get(stat.S_IFMT(st.mode), "other")
    return {"name": f"{mount.pool}/{mount.cont}{path}".rstrip("/"), "type": kind, "created": st.ctime, **st._asdict()}


def _batches(places: Iterable[tuple[Mount, str]]) -> Iterator[tuple[Mount, list[str]]]:
    """Neighbours that one call of the extension can take."""
    for mount, group in itertools.groupby(places, lambda place: place[0]):
        while paths := [path for _, path in itertools.islice(group, _BATCH_MAX)]:
            yield mount, paths


def _callers_caller() -> tuple[object, str]:
    frame = sys._getframe(1).f_back
    return (frame.f_globals.get("__name__"), frame.f_code.co_name) if frame else (None, "")


def _upper_info(name: str) -> dict[str, Any]:
    """Of the system, a pool, or a container that is not open."""
    return {"name": name, "type": "directory", "size": 0}


class DaosFileSystem(AbstractFileSystem):
    """All POSIX containers of the system. A path begins with a pool and a container, each a label or a UUID.

    `daos://pool/container@snapshot/path` reads from a snapshot.

    A file that is written appears whole when it is closed, and missing directories are created for it.

    With `listings_expiry_time`, opening a file for reading trusts the directories of its path for that many seconds.
    """

    protocol = "daos"

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._mounts: dict[tuple[str, str, bool], Mount] = {}
        self._expiry_s = float(kwargs.get("use_listings_cache", True) and kwargs.get("listings_expiry_time") or 0)

    def invalidate_cache(self, path: str | None = None) -> None:
        for mount in list(self._mounts.values()) if self._expiry_s > 0 else ():
            mount.forget_directories()
        super().invalidate_cache(path)

    def close(self) -> None:
        """Disconnect from all containers. The next operation connects again."""
        self._mounts = {}

    def _split(self, url: str) -> list[str]:
        """Pool, container and path, each of which may be empty."""
        return (self._strip_protocol(url).lstrip("/").split("/", 2) + ["", ""])[:3]

    def _locate(self, url: str, writable: bool = False) -> tuple[Mount, str]:
        """Reading has a read-only connection of its own, so it needs no permission to write."""
        pool, cont, path = self._split(url)
        if not pool or not cont:
            raise OSError(errno.EINVAL, "A path must have the form daos://POOL/CONTAINER/PATH", url)
        mounts, key = self._mounts, (pool, cont, writable)
        if key not in mounts:
            try:
                mounts.setdefault(key, Mount(*key, 0 if writable else self._expiry_s))
            except OSError as error:
                escalate(error)
                raise
        return mounts[key], absolute(path)

    def _locate_file(self, url: str) -> tuple[Mount, str]:
        """Locate a file to read. Zarr takes ENOENT for an empty chunk, so a missing pool, container or snapshot gives ENXIO."""
        try:
            return self._locate(url)
        except FileNotFoundError:
            if not self._split(url)[2]:
                raise
            raise OSError(errno.ENXIO, "There is no such pool, container or snapshot", f"daos://{self._name(url)}") from None

    def ukey(self, path: str) -> str:
        """fsspec's caches call this before they read a file."""
        if self._split(path)[2]:
            self._locate_file(path)
        return str(super().ukey(path))

    @present_in_doubt
    @escalating
    def info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        pool, cont, rest = self._split(path)
        if not cont and not rest:
            list_names(pool)
            return _upper_info(pool)
        mount, inner = self._locate(path)
        return _info(mount, inner, mount.stat(inner))

    def _type(self, path: str) -> str | None:
        """None if there is no such file. fsspec's own methods would take any error, an eviction too, for that."""
        try:
            return str(self.info(path)["type"])
        except ValueError:
            return None
        except OSError as error:
            if error.errno in _ABSENT or (error.errno == errno.EINVAL and self._is_link(path)):  # a link out of the container
                return None
            raise

    def _is_link(self, path: str) -> bool:
        mount, inner = self._locate(path)
        return mount.is_link(inner)

    def exists(self, path: str, **kwargs: Any) -> bool:
        if _callers_caller() == _CACHE_OPEN:
            self._locate_file(path)
        return self._type(path) is not None

    def isdir(self, path: str) -> bool:
        return self._type(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def walk(self, path: str, maxdepth: int | None = None, topdown: bool = True, on_error: Any = "omit", **kwargs: Any) -> Iterator[Any]:
        """This leaves out what is gone, directories that the user may not read, and containers of other types. It raises other errors.

        A link to another container below `path` is not entered, and gives a warning.
        """
        if maxdepth is not None and maxdepth < 1:
            raise ValueError("maxdepth must be at least 1")
        top = self._strip_protocol(path).lstrip("/")
        return self._walk(top, top, maxdepth, topdown, on_error, kwargs.get("detail", False))

    def _walk(self, top: str, path: str, maxdepth: int | None, topdown: bool, on_error: Any, detail: bool) -> Iterator[Any]:
        try:
            entries = self.ls(path)
        except OSError as error:
            other_type = error.errno == errno.EINVAL and path != top and path.count("/") == 1
            if callable(on_error):
                on_error(error)
            elif error.errno == errno.EREMOTE and path != top and on_error != "raise":
                warnings.warn(f"The files of daos://{path} are left out: {error.strerror}", RuntimeWarning, stacklevel=1)
            elif on_error == "raise" or not (isinstance(error, PermissionError) or error.errno in _ABSENT or other_type):
                raise
            return
        dirs = {os.path.basename(e["name"]): e for e in entries if e["type"] == "directory"}
        files = {"" if e["name"] == path else os.path.basename(e["name"]): e for e in entries if e["type"] != "directory"}
        level = (path, dirs, files) if detail else (path, list(dirs), list(files))
        if topdown:
            yield level
        for name in level[1] if maxdepth != 1 else ():
            yield from self._walk(top, dirs[name]["name"], maxdepth and maxdepth - 1, topdown, on_error, detail)
        if not topdown:
            yield level

    def _time(self, path: str, which: str) -> datetime.datetime:
        mount, inner = self._locate(path)
        return datetime.datetime.fromtimestamp(getattr(mount.stat(inner), which), datetime.timezone.utc)

    def modified(self, path: str) -> datetime.datetime:
        return self._time(path, "mtime")

    def created(self, path: str) -> datetime.datetime:
        """The time of the last change of the file or its attributes, as for local files. A container stores no time of creation."""
        return self._time(path, "ctime")

    def _entries(self, path: str) -> list[dict[str, Any]]:
        pool, cont, rest = self._split(path)
        if not cont and not rest:
            return [_upper_info(f"{pool}/{name}".lstrip("/")) for name in list_names(pool)]
        mount, inner = self._locate(path)
        try:
            return [_info(mount, *entry) for entry in mount.list_dir(inner) if reserved(*entry) in _LISTED.get()]
        except NotADirectoryError:
            return [self.info(path)]

    @present_in_doubt
    @escalating
    def ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        entries = self._entries(path)
        return entries if detail else [entry["name"] for entry in entries]

    def expand_path(self, path: Any, recursive: bool = False, *args: Any, **kwargs: Any) -> list[str]:
        """`copy()` and `get()` find a tree's files with this. It includes the state of a backup, which a restore needs."""
        token = _LISTED.set((0, BACKUP_STATE) if recursive else (0,))
        try:
            return list(super().expand_path(path, recursive, *args, **kwargs))
        finally:
            _LISTED.reset(token)

    def mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        mount, inner = self._locate(path, writable=True)
        if create_parents:
            mount.makedirs(os.path.dirname(inner))
        mount.mkdir(inner)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        if _callers_caller() == _TORCH_SAVE:
            await_earlier_saves()
        if exist_ok:
            mount, inner = self._locate(path, writable=True)
            mount.makedirs(inner)
        else:
            self.mkdir(path)

    def rmdir(self, path: str) -> None:
        mount, inner = self._locate(path, writable=True)
        if not stat.S_ISDIR(mount.lookup(inner, O_PATH | os.O_NOFOLLOW)[1]):
            raise mount.error(errno.ENOTDIR, inner)
        mount.remove(inner)

    def rm_file(self, path: str) -> None:
        self._remove([path], False)

    def _remove(self, urls: list[str], recursive: bool) -> None:
        try:
            for mount, paths in _batches(dict.fromkeys(self._locate(url, writable=True) for url in urls)):
                for path, result in mount.call_each(dict.fromkeys(paths, ()), REMOVE).items():
                    if result == errno.EISDIR:
                        mount.remove(path, recursive)
                    elif isinstance(result, int) and result != 0:
                        raise mount.error(result, path)
        finally:
            self.invalidate_cache()

    def _is_pattern(self, path: str) -> bool:
        """The name of an existing file is not a pattern, even if it looks like one."""
        return any(char in str(path) for char in "*?[") and not self.exists(path)

    def _matches(self, paths: str | list[str]) -> Iterator[str]:
        for path in paths if isinstance(paths, (list, tuple)) else [paths]:
            yield from self.expand_path(path) if self._is_pattern(path) else [path]

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        """Remove files and directories. Symbolic links are removed, not followed."""
        if maxdepth is not None:
            raise ValueError("rm() does not support maxdepth")
        self._remove(sorted(self._matches(path), reverse=True), recursive)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Within a container, each file or directory is renamed atomically. Between containers it is copied and then removed.

        fsspec's own method removes whatever matches `path1` after the copy, which may include the copies and files that it skipped.
        """
        if self._renames_plainly(path1, path2):
            return
        moves = self._moves(path1, path2, recursive)
        names = {old for old, _ in moves}
        for old, new in moves:
            names.discard(old)
            if new in names:
                raise ValueError(f"mv() would replace daos://{new} with one of the other files that it moves")
            names.add(new)
        for old, new in moves:
            (mount, old_inner), (other, new_inner) = self._locate(old, writable=True), self._locate(new, writable=True)
            if mount is other or mount.uuids == other.uuids and "@" not in other.cont:
                mount.rename(old_inner, new_inner)
                self.invalidate_cache()
                continue
            mount.lookup(old_inner, O_PATH | os.O_NOFOLLOW)
            if not recursive and self.isdir(old):
                raise mount.error(errno.EISDIR, old_inner)
            elif maxdepth is not None and self.isdir(old):
                raise ValueError("mv() between containers does not support maxdepth")
            else:
                for copied in self._copy_tree(old, new):
                    self.rm_file(copied)

    def _renames_plainly(self, source: Any, target: Any) -> bool:
        """The usual move needs no further walk to learn that its target is not a directory. False: nothing was moved."""
        if not isinstance(source, str) or not isinstance(target, str) or target.endswith("/") or self._is_pattern(source):
            return False
        old, new = self._split(source), self._split(target)
        if old[:2] != new[:2] or "/" in (absolute(old[2]), absolute(new[2])):
            return False
        mount, inner = self._locate(source, writable=True)
        if renamed := mount.rename(inner, absolute(new[2]), only_over_file=True):
            self.invalidate_cache()
        return renamed

    def _name(self, url: str) -> str:
        pool, cont, path = self._split(url)
        return f"{pool}/{cont}{absolute(path)}".rstrip("/")

    def _moves(self, source: Any, target: Any, recursive: bool) -> list[tuple[str, str]]:
        """The old and the new name of each file or directory to move."""
        if isinstance(target, (list, tuple)):
            sources = list(self._matches(source))
            if len(sources) != len(target):
                raise ValueError(f"{len(sources)} sources cannot move to {len(target)} targets")
            return [(self._name(old), self._name(new)) for old, new in zip(sources, target)]
        new = self._name(target)
        if isinstance(source, (list, tuple)):
            return [(old, f"{new}/{os.path.basename(old)}") for old in dict.fromkeys(map(self._name, self._matches(list(source))))]
        if self._is_pattern(source):
            found = {self._name(match) for match in self._matches(source) if recursive or not self.isdir(match)}
            tops = sorted(old for old in found if found.isdisjoint(map(str, PurePosixPath(old).parents)))
            base = os.path.commonpath([os.path.dirname(old) for old in tops] or [""])
            return [(old, new + old[len(base):]) for old in tops]
        old = self._name(source)
        into = old != new and (self.isdir(new) or (str(target).endswith("/") and not self.isdir(old)))
        return [(old, f"{new}/{os.path.basename(old)}" if into else new)]

    def _copy_tree(self, old: str, new: str) -> list[str]:
        """Returns the names to remove, contents first. The copy follows symbolic links, but only the link is to be removed."""
        self.cp_file(old, new)
        mount, inner = self._locate(old)
        entries = mount.list_dir(inner) if self.isdir(old) else []
        names = [_info(mount, *entry)["name"] for entry in entries if not (reserved(*entry) and entry[0].endswith(".partial"))]
        below = [copied for name in names for copied in self._copy_tree(name, f"{new}/{os.path.basename(name)}")]
        return [old] if below and self._is_link(old) else [*below, old]

    def cp_file(self, path1: str, path2: str, **kwargs: Any) -> None:
        if self.isdir(path1):
            self.makedirs(path2, exist_ok=True)
            return
        with self.open(path1, "rb") as source, self.open(path2, "wb") as target:
            shutil.copyfileobj(source, target, GATHER_BYTES)

    def get_file(self, rpath: str, *args: Any, **kwargs: Any) -> None:
        """Older releases of fsspec create the local file first. After an error, `simplecache::` would then serve an empty file."""
        if not self.isdir(rpath):
            self._open(rpath).close()
        super().get_file(rpath, *args, **kwargs)

    @escalating
    def _contents(self, mount: Mount, path: str, loaded: Result) -> bytes:
        if isinstance(loaded, int):
            raise mount.error(loaded, path)
        if not isinstance(loaded, Opened):
            return loaded
        with Reader(mount, path, opened=loaded) as file:
            return file.readall()

    def _load(self, urls: list[str]) -> Iterator[Callable[[], bytes]]:
        """For each file a function that returns its contents, or raises its error."""
        try:
            places = [self._locate(url) for url in urls]
        except (OSError, ValueError):
            yield from (partial(self.cat_file, url) for url in urls)
            return
        for mount, paths in _batches(places):
            loaded = mount.call_each(dict.fromkeys(paths, ()), LOAD)
            yield from (partial(self._contents, mount, path, loaded[path]) for path in paths)

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", **kwargs: Any) -> Any:
        """This fetches many files in parallel. It never returns a `ChunkError`, which older releases of Zarr 2 would ignore."""
        urls = self.expand_path(path, recursive=recursive)
        if not isinstance(path, list) and urls == [self._strip_protocol(path)]:
            return self.cat_file(urls[0], **kwargs)
        results: dict[str, Any] = {}
        reads: Iterable[Callable[[], bytes]] = [partial(self.cat_file, url, **kwargs) for url in urls] if kwargs else self._load(urls)
        for url, read in zip(urls, reads):
            try:
                results[url] = read()
            except Exception as error:
                if on_error == "raise" or isinstance(error, ChunkError):
                    raise
                if on_error == "return":
                    results[url] = error
        return results

    @escalating
    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        """This fetches only the bytes from `start` to `end`, which count as in a slice."""
        if kwargs.get("compression"):
            return bytes(super().cat_file(path, start, end, **kwargs))
        mount, inner = self._locate_file(path)
        if start is None and end is None:
            return self._contents(mount, inner, mount.call_each({inner: ()}, LOAD)[inner])
        with Reader(mount, inner) as file:
            part = range(file.size)[start:end]
            file.seek(part.start)
            return file.load(len(part)).getvalue()

    def _read_ranges(self, paths: list[str], parts: list[slice]) -> dict[int, bytes]:
        """Those that can be read, by their index."""
        by_mount: dict[Mount, dict[int, tuple[str, slice]]] = {}
        results: dict[int, bytes] = {}
        with suppress(OSError, ValueError, TypeError):
            for idx, (path, part) in enumerate(zip(paths, parts)):
                mount, inner = self._locate(path)
                by_mount.setdefault(mount, {})[idx] = inner, part
            for mount, ranges in by_mount.items():
                indices = list(ranges)
                for some in (indices[begin:begin + _BATCH_MAX] for begin in range(0, len(indices), _BATCH_MAX)):
                    read = mount.read_ranges([ranges[idx] for idx in some])
                    results.update((idx, data) for idx, data in zip(some, read) if isinstance(data, bytes))
        return results

    def cat_ranges(self, paths: list[str], starts: Any, ends: Any, max_gap: int | None = None, *args: Any, **kwargs: Any) -> list[Any]:
        """This fetches the ranges in parallel. fsspec repeats a failed one, because its versions differ in how they report errors."""
        in_turn = super().cat_ranges
        starts, ends = (list(limit) if isinstance(limit, Iterable) else [limit] * len(paths) for limit in (starts, ends))
        if max_gap is not None or kwargs.get("compression") or not isinstance(paths, list) or not len(paths) == len(starts) == len(ends):
            return list(in_turn(paths, starts, ends, max_gap, *args, **kwargs))
        read = self._read_ranges(paths, list(map(slice, starts, ends)))
        return [read[idx] if idx in read else in_turn([path], [starts[idx]], [ends[idx]], None, *args, **kwargs)[0]
                for idx, path in enumerate(paths)]

    def pipe(self, path: Any, value: Any = None, mode: str = "overwrite", **kwargs: Any) -> None:
        """This stores many files in parallel. After an error, some of the others may have been stored."""
        if not isinstance(path, (str, dict)):
            raise ValueError("path must be str or dict")
        files = {self._locate(url, writable=True): data for url, data in (path.items() if isinstance(path, dict) else [(path, value)])}
        for mount, paths in _batches(files):
            small = {} if kwargs or self._intrans else {inner: bytes(view) for inner in paths
                                                        if len(view := bytes_of(files[mount, inner])) <= STORE_BYTES}
            results = mount.store_files(small, os.O_EXCL if mode == "create" else 0) if small else {}
            for inner in paths:
                result = results.get(inner, errno.ENOTSUP)
                if result in NEEDS_HIDDEN:
                    with self.open(mount.url(inner), "xb" if mode == "create" else "wb", **kwargs) as file:
                        file.write(files[mount, inner])
                elif isinstance(result, int) and result != 0:
                    raise mount.error(result, inner)

    def pipe_file(self, path: str, value: Any, mode: str = "overwrite", **kwargs: Any) -> None:
        self.pipe({path: value}, mode=mode, **kwargs)

    @escalating
    def _open(self, path: str, mode: str = "rb", block_size: int | None = None, autocommit: bool = True,
              cache_options: Any = None, **kwargs: Any) -> ReadFile | CachedFile | WriteFile:
        kind = mode.replace("b", "")
        if kind == "r" and "cache_type" in kwargs:
            return CachedFile(self, path, Reader(*self._locate_file(path)), block_size=block_size or "default",
                              cache_type=kwargs["cache_type"], cache_options=cache_options)
        if kind == "r":
            return ReadFile(self, path, *self._locate_file(path))
        if kind not in ("w", "x", "a", "r+", "w+", "x+", "a+"):
            raise ValueError(f"cannot open daos://{path} in mode {mode!r}; use r, w, x or a")
        mount, inner = self._locate(path, writable=True)
        options = Options(open_flags={"r": 0, "x": os.O_CREAT | os.O_EXCL}.get(kind[0], os.O_CREAT), makes_directories=kind != "r+",
                          follows_link=kind[0] != "x")
        file = {"r": UpdateFile, "a": AppendFile}.get(kind[0], WriteFile)(mount, inner, options)
        file.autocommit = autocommit
        return file

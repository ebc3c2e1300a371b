"""POSIX containers as an fsspec file system, with URLs of the form `daos://pool/container/path`."""
from __future__ import annotations

import datetime
import errno
import os
import shutil
import stat
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from fsspec import AbstractFileSystem

from ._mount import Mount, Stat, absolute
from ._streams import GATHER_BYTES, BufferedReader, Options, WriteBuffer

__all__ = ["DaosFileSystem"]

_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.EINVAL)  # no file can be at such a path


class _File(WriteBuffer):
    """fsspec's users expect a file to be saved when it is dropped. In a transaction, `commit()` gives the file its name."""

    autocommit = True

    def close(self) -> None:
        if self.autocommit:
            super().close()

    def commit(self) -> None:
        super().close()

    def __del__(self) -> None:
        if self._open is not None and self._pid == os.getpid():
            self.close()
            self.discard()


def _info(mount: Mount, path: str, st: Stat) -> dict[str, Any]:
    kind = "directory" if stat.S_ISDIR(st.mode) else "file" if stat.S_ISREG(st.mode) else "link"
    return {"name": f"{mount.pool}/{mount.cont}{path}".rstrip("/"), "type": kind, **st._asdict()}


class DaosFileSystem(AbstractFileSystem):
    """All POSIX containers of the system. A path begins with a pool and a container, each a label or a UUID.

    A file that is written appears whole when it is closed, and missing directories are created for it.
    """

    protocol = "daos"

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._mounts: dict[tuple[str, str, bool], Mount] = {}

    def close(self) -> None:
        """Disconnect from all containers. The next operation connects again."""
        self._mounts = {}

    def _locate(self, url: str, writable: bool = False) -> tuple[Mount, str]:
        """Reading has a read-only connection of its own, so it needs no permission to write."""
        pool, cont, path = (self._strip_protocol(url).lstrip("/").split("/", 2) + ["", ""])[:3]
        if not pool or not cont:
            raise OSError(errno.EINVAL, "A path must have the form daos://POOL/CONTAINER/PATH", url)
        mounts, key = self._mounts, (pool, cont, writable)
        if key not in mounts:
            mounts.setdefault(key, Mount(*key))
        return mounts[key], absolute(path)

    def info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        mount, inner = self._locate(path)
        return _info(mount, inner, mount.stat(inner))

    def _type(self, path: str) -> str | None:
        """None if there is no such file. fsspec's own methods would take any error, an eviction too, for that."""
        try:
            return str(self.info(path)["type"])
        except ValueError:
            return None
        except OSError as error:
            if error.errno in _ABSENT:
                return None
            raise

    def exists(self, path: str, **kwargs: Any) -> bool:
        return self._type(path) is not None

    def isdir(self, path: str) -> bool:
        return self._type(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def walk(self, path: str, *args: Any, **kwargs: Any) -> Iterator[Any]:
        """Like `os.walk`, this leaves out directories that the user may not read. Other errors are raised."""
        listed = False
        for level in super().walk(path, *args, **kwargs):
            listed = True
            yield level
        with suppress(PermissionError, FileNotFoundError):
            if not listed and self.isdir(path):
                self.ls(path)  # raises the error that fsspec has dropped

    def modified(self, path: str) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.timezone.utc)

    def ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        mount, inner = self._locate(path)
        try:
            entries = [_info(mount, *entry) for entry in mount.list_dir(inner)]
        except NotADirectoryError:
            entries = [self.info(path)]
        return entries if detail else [entry["name"] for entry in entries]

    def mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        mount, inner = self._locate(path, writable=True)
        if create_parents:
            mount.makedirs(os.path.dirname(inner))
        mount.mkdir(inner)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        if exist_ok:
            mount, inner = self._locate(path, writable=True)
            mount.makedirs(inner)
        else:
            self.mkdir(path)

    def rmdir(self, path: str) -> None:
        mount, inner = self._locate(path, writable=True)
        if not stat.S_ISDIR(mount.lookup(inner, os.O_PATH | os.O_NOFOLLOW)[1]):
            raise mount.error(errno.ENOTDIR, inner)
        mount.remove(inner)

    def rm_file(self, path: str) -> None:
        mount, inner = self._locate(path, writable=True)
        mount.remove(inner)

    def _matches(self, paths: str | list[str]) -> Iterator[str]:
        """The name of an existing file is not a pattern, even if it looks like one."""
        for path in paths if isinstance(paths, (list, tuple)) else [paths]:
            is_pattern = any(char in str(path) for char in "*?[") and not self.exists(path)
            yield from self.expand_path(path) if is_pattern else [path]

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        """Remove files and directories. Symbolic links are removed, not followed."""
        if maxdepth is not None:
            raise ValueError("rm() does not support maxdepth")
        for match in sorted(self._matches(path), reverse=True):
            mount, inner = self._locate(match, writable=True)
            mount.remove(inner, recursive)

    def mv(self, path1: str, path2: str, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Within a container, one file or directory is renamed atomically. Everything else is copied and then removed."""
        if isinstance(path1, str) and isinstance(path2, str) and self.exists(path1):
            (mount, old), (other, new) = self._locate(path1, writable=True), self._locate(path2, writable=True)
            if mount is other:
                if old != new and self.isdir(path2):
                    new = absolute(new, os.path.basename(old))
                mount.makedirs(os.path.dirname(new))
                mount.rename(old, new)
                return
        super().mv(path1, path2, recursive=recursive, maxdepth=maxdepth, **kwargs)

    def cp_file(self, path1: str, path2: str, **kwargs: Any) -> None:
        if self.isdir(path1):
            self.makedirs(path2, exist_ok=True)
            return
        with self.open(path1, "rb") as source, self.open(path2, "wb") as target:
            shutil.copyfileobj(source, target, GATHER_BYTES)

    def _open(self, path: str, mode: str = "rb", block_size: int | None = None, autocommit: bool = True,
              cache_options: Any = None, **kwargs: Any) -> BufferedReader | WriteBuffer:
        if mode == "rb":
            return BufferedReader(*self._locate(path))
        if mode not in ("wb", "xb", "ab"):
            raise ValueError(f"cannot open daos://{path} in mode {mode!r}; use r, w, x or a")
        mount, inner = self._locate(path, writable=True)
        mount.makedirs(os.path.dirname(inner))
        file = _File(mount, inner, Options(open_flags=os.O_CREAT | (os.O_EXCL if mode == "xb" else 0)))
        file.autocommit = autocommit
        if mode == "ab":
            try:
                with suppress(FileNotFoundError), BufferedReader(mount, inner) as old:
                    shutil.copyfileobj(old, file, GATHER_BYTES)
            except BaseException:
                file.discard()
                raise
        return file

"""The order of the saves of distributed checkpoints into one directory. README.md has the protocol."""
from __future__ import annotations

import errno
import os
import posixpath
import re
import time
from collections.abc import Collection
from contextlib import suppress

from . import _native
from ._mount import Mount, absolute
from ._streams import Reader, WriteBuffer

_RANK_FILE = re.compile(r"__(?P<rank>\d+)(_((?P<kind>[cl])(?P<number>[0-9a-f]{16})_)?[0-9a-f]{16}\.distcp|\.metadata)")
_TRAILER = b"\npydaos %016x %016x\n"
_TRAILER_PATTERN = re.compile(rb"\npydaos ([0-9a-f]{16}) ([0-9a-f]{16})\n")
_ATTEMPTS_MAX = 1000  # each further attempt means that another save has finished


def metadata_name(rank: int | None) -> str:
    return ".metadata" if rank is None else f"__{rank}.metadata"


def _number(name: str) -> int:
    """Return the number in the name of a rank's file. The files of releases up to 5.0.0 have none."""
    parts = _RANK_FILE.fullmatch(name)
    return int(parts["number"], 16) if parts and parts["number"] else 0


class _Replacement(WriteBuffer):
    """A file that replaces only `version`, or that must be new if `version` is empty."""

    version = b""

    def _publish(self) -> None:
        if self.version:
            _native.replace(self._opened()[0], self._partial_name, self._final_name, self.version)
            self._open = None
        else:
            self._rename(exclusive=True)


def require_no_collective(mount: Mount, directory: str) -> None:
    """Refuse a save without collectives beside a collective checkpoint, which readers would prefer."""
    with suppress(FileNotFoundError):
        mount.lookup(absolute(directory, metadata_name(None)))
        raise OSError(errno.EEXIST, "A save with use_collectives=False cannot replace a collective one; use another directory",
                      mount.url(directory))


class Save:
    """One rank's part in one save. `lone_rank` is that rank, if it saves without the others."""

    def __init__(self, mount: Mount, directory: str, lone_rank: int | None) -> None:
        self._mount, self.directory, self._lone_rank = mount, directory, lone_rank
        self._metadata_path = absolute(directory, metadata_name(lone_rank))
        self._number = max(time.time_ns(), self._published()[1] + 1)

    def new_file_name(self, rank: int) -> str:
        return f"__{rank}_{'c' if self._lone_rank is None else 'l'}{self._number:016x}_{os.urandom(8).hex()}.distcp"

    def _published(self) -> tuple[int, int]:
        """Return the lowest and the highest number of the directory's checkpoint, or zeros."""
        for _ in range(_ATTEMPTS_MAX):
            try:
                with Reader(self._mount, self._metadata_path) as file:
                    file.seek(max(file.size - len(_TRAILER % (0, 0)), 0))
                    numbers = _TRAILER_PATTERN.fullmatch(file.readall())
                return (int(numbers[1], 16), int(numbers[2], 16)) if numbers else (0, 0)
            except FileNotFoundError:
                return 0, 0
            except OSError as error:
                if error.errno != errno.ESTALE:
                    raise
        raise self._mount.error(errno.ESTALE, self._metadata_path)

    def _version(self) -> bytes:
        with suppress(FileNotFoundError), self._mount.naming(self._metadata_path):
            return _native.version(*self._mount.place(self._metadata_path))[1]
        return b""

    def _remove(self, names: Collection[str]) -> None:
        for name in names:
            with suppress(FileNotFoundError):
                self._mount.remove(absolute(self.directory, name))

    def _is_obsolete(self, name: str, lowest: int) -> bool:
        parts = _RANK_FILE.fullmatch(name)
        if parts is None or name == metadata_name(self._lone_rank) or _number(name) >= lowest:
            return False
        return self._lone_rank is None or (int(parts["rank"]) == self._lone_rank and parts["kind"] != "c")

    def _replace(self, version: bytes, contents: bytes) -> bool:
        try:
            with _Replacement(self._mount, self._metadata_path) as stream:
                stream.version = version
                stream.write(contents)
        except OSError as error:
            if error.errno not in (errno.ESTALE, errno.EEXIST):
                raise
            return False
        return True

    def publish(self, metadata: bytes, files: set[str]) -> None:
        """Make `files` the directory's checkpoint, unless a later save has finished. Remove the files of earlier saves."""
        numbers = [self._number, *map(_number, files)]
        lowest = min(numbers)
        for _ in range(_ATTEMPTS_MAX):
            version = self._version()
            present = {posixpath.basename(path) for path, _ in self._mount.list_dir(self.directory)}
            if self._lone_rank is not None:
                require_no_collective(self._mount, self.directory)
            if self._published()[0] > lowest:
                self._remove(files)
                return
            if not files <= present:
                raise OSError(errno.ENOENT, "Another program has removed this file of the checkpoint; save again",
                              self._mount.url(absolute(self.directory, min(files - present))))
            if self._replace(version, metadata + _TRAILER % (lowest, max(numbers))):
                self._remove([name for name in present if self._is_obsolete(name, lowest)])
                return
        raise self._mount.error(errno.ESTALE, self._metadata_path)

"""The order of the saves of distributed checkpoints into one directory. README.md has the protocol."""
from __future__ import annotations

import errno
import itertools
import os
import posixpath
import re
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Collection
from contextlib import suppress

from . import _native
from ._mount import Mount, absolute
from ._streams import Reader, WriteBuffer

_RANK_FILE = re.compile(r"__(?P<rank>\d+)(_((?P<kind>[cl])(?P<number>[0-9a-f]{16})_)?[0-9a-f]{16}\.distcp|\.metadata)")
_TRAILER = b"\npydaos %016x %016x\n"
_TRAILER_PATTERN = re.compile(rb"\npydaos ([0-9a-f]{16}) ([0-9a-f]{16})\n")
_ATTEMPTS_MAX = 1000  # each further attempt means that another save has finished
_ASYNC_THREAD = "AsyncCheckpointExecutor"  # async_save() starts such a thread for each save before it returns


def metadata_name(rank: int | None) -> str:
    return ".metadata" if rank is None else f"__{rank}.metadata"


def _number(name: str) -> int:
    """Return the number in the name of a rank's file. The files of releases up to 5.0.0 have none."""
    parts = _RANK_FILE.fullmatch(name)
    return int(parts["number"], 16) if parts and parts["number"] else 0


def _async_threads() -> list[threading.Thread]:
    threads = [thread for thread in threading.enumerate() if thread.name.startswith(_ASYNC_THREAD)]
    with suppress(OSError):  # Linux lists threads in the order of their creation, and Python only nearly so
        places = {name: place for place, name in enumerate(os.listdir("/proc/self/task"))}
        threads.sort(key=lambda thread: places.get(str(thread.native_id), len(places)))
    return threads


def _is_in_callback(thread: threading.Thread) -> bool:
    frame = sys._current_frames().get(thread.ident or 0)
    return frame is not None and any(caller.f_code.co_name == "_invoke_callbacks" for caller, _ in traceback.walk_stack(frame))


def await_earlier_saves() -> None:
    """Wait for the earlier `async_save()` calls of this process, but not for their callbacks, which may wait for this save."""
    for thread in itertools.takewhile(lambda other: other is not threading.current_thread(), _async_threads()):
        while thread.is_alive() and not _is_in_callback(thread):
            thread.join(0.05)


class _Order:
    """Numbers the saves of this process in the order of the program's calls, however late their threads run."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # a signal handler may save too
        self._last_ns = 0
        self._began: weakref.WeakKeyDictionary[threading.Thread, int] = weakref.WeakKeyDictionary()  # 0: the time is used
        self._latest: dict[object, tuple[int, int]] = {}  # the beginning and the number of each checkpoint's latest save

    def _now_ns(self) -> int:
        self._last_ns = max(time.time_ns(), self._last_ns + 1)
        return self._last_ns

    def begin(self) -> int:
        """Return a time for the calling thread's save, after giving one to every asynchronous save that has none."""
        threads = _async_threads()
        with self._lock:
            for thread in threads:
                self._began.setdefault(thread, self._now_ns())
            began_ns = self._began.get(threading.current_thread())
            self._began[threading.current_thread()] = 0  # a callback of the future may save again in this thread
            return began_ns or self._now_ns()

    def number(self, checkpoint: object, began_ns: int, published: int) -> int:
        """Return a number above `published`, unless a later save of this process has overtaken this one."""
        with self._lock:
            latest_ns, latest = self._latest.get(checkpoint, (0, 0))
            if began_ns < latest_ns:
                return latest - (latest_ns - began_ns)
            self._latest[checkpoint] = began_ns, max(began_ns, published + 1, latest + 1)
            return self._latest[checkpoint][1]


_ORDER = _Order()


class _Replacement(WriteBuffer):
    """A file that replaces only `version`, or that must be new if `version` is empty."""

    version = b""
    _needs_hidden = True

    def _publish(self) -> None:
        if self.version:
            _native.replace(self._opened(), self._partial_name, self._final_name, self.version)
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
        self._number = _ORDER.number((mount.uuids, self._metadata_path), _ORDER.begin(), self._published()[1])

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

"""Calls on many paths in few round trips."""
from __future__ import annotations

import errno
import os
import posixpath
import stat
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple, Union

from . import _native

O_PATH = 0o10000000  # the module os lacks it in Pythons that were built for an old glibc, such as those of conda
LOOK, LOAD, STORE, REMOVE = range(4)  # as in native/batch.c
_KNOWN_MAX = 1024


class Opened(NamedTuple):
    file: _native.File
    mode: int
    id: tuple[int, int]
    size: int


Result = Union[Opened, bytes, int]  # an int is an errno value, or 0


def _call_each(parents: Mapping[str, Opened], verb: int, flags: int, arguments: Mapping[str, tuple[Any, ...]]) -> dict[str, Result]:
    """On the last name of each path, in the directory that is given for it."""
    requests = tuple((parent.file, os.fsencode(posixpath.basename(path)), *arguments.get(path, ())) for path, parent in parents.items())
    return {path: Opened(*got) if isinstance(got, tuple) else got for path, got in zip(parents, _native.call_each(requests, verb, flags))}


def call_one(verb: int, flags: int, *request: Any) -> Any:
    """On a directory and a name. It raises an error."""
    result = _native.call_each((request,), verb, flags)[0]
    if isinstance(result, int) and result != 0:
        raise OSError(result, "")
    return result


def _ancestors(paths: Iterable[str]) -> list[str]:
    """Without the root. A directory comes before those in it."""
    found: set[str] = set()
    for path in paths:
        while (path := posixpath.dirname(path)) != "/" and path not in found:
            found.add(path)
    return sorted(found)


def _searchable(result: Result) -> Result:
    """A lookup in the directory may have run before its present mode was known."""
    if not isinstance(result, Opened):
        return result
    if not stat.S_ISDIR(result.mode):
        return errno.ENOTDIR
    try:
        _native.require(result.file, os.X_OK)
    except OSError as error:
        return error.errno
    return result


class Walker:
    """Looks up all directories of a path at once, each in the parent that an earlier walk has found.

    An answer counts only if this walk finds the same parent, so the result is that of a walk from the root. Only within `expiry_s`
    after its lookup does a directory count without a request.
    """

    def __init__(self, root: _native.File, expiry_s: float) -> None:
        self._root, self._expiry_s = Opened(root, stat.S_IFDIR, (0, 0), 0), expiry_s
        self._known: dict[str, tuple[Opened, float]] = {}

    def _directories(self, paths: Sequence[str], expiry_s: float) -> dict[str, Result]:
        now, pending, known = time.monotonic(), _ancestors(paths), self._known
        found: dict[str, Result] = {"/": self._root}
        guesses = {path: known[path][0] for path in pending if path in known}
        for path in guesses:
            if posixpath.dirname(path) in found and 0 <= now - known[path][1] < expiry_s:
                found[path] = guesses[path]
        while pending := [path for path in pending if path not in found]:
            likely: dict[str, Result] = {**guesses, **found}
            asked = {path: guess for path in pending if isinstance(guess := likely.get(posixpath.dirname(path)), Opened)}
            answers, guesses = _call_each(asked, LOOK, O_PATH, {}), {}
            for path in pending:
                parent = found.get(posixpath.dirname(path))
                if isinstance(parent, int):
                    found[path] = parent
                elif isinstance(parent, Opened) and path in asked and asked[path].id == parent.id:
                    found[path] = result = _searchable(answers[path])
                    if isinstance(result, Opened):
                        known[path] = result, now
        if len(known) > _KNOWN_MAX:
            self._known = {}
        return found

    def parent(self, path: str) -> Result:
        """The directory that contains a path, in which the user may look up names."""
        return self._directories([path], 0)[posixpath.dirname(path)]

    def _call(self, paths: Mapping[str, tuple[Any, ...]], verb: int, flags: int, expiry_s: float) -> dict[str, Result]:
        directories = self._directories(list(paths), expiry_s)
        parents = {path: directories[posixpath.dirname(path)] for path in paths}
        asked = {path: parent for path, parent in parents.items() if isinstance(parent, Opened) and path != "/"}
        return {path: errno.EISDIR if isinstance(result, Opened) and stat.S_ISDIR(result.mode) else result
                for path, result in {**parents, **_call_each(asked, verb, flags, paths)}.items()}

    def call(self, paths: Mapping[str, tuple[Any, ...]], verb: int, flags: int) -> dict[str, Result]:
        """On files, each with its further arguments. An error never rests on a directory that was not looked up again."""
        results = self._call(paths, verb, flags, self._expiry_s)
        failed = {path: paths[path] for path, result in results.items() if isinstance(result, int) and result != 0}
        return {**results, **self._call(failed, verb, flags, 0)} if failed and self._expiry_s > 0 else results

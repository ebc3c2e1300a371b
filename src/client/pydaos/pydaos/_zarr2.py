"""Errors for Zarr 2, which takes every `OSError` for an empty chunk and returns fill values."""
from __future__ import annotations

import errno
import functools
import sys
import traceback
from collections.abc import Callable
from typing import Any, TypeVar, cast

_Method = TypeVar("_Method", bound=Callable[..., Any])


class ChunkError(RuntimeError):
    """A chunk may exist, but cannot be read."""


def escalate(error: OSError) -> None:
    """Raise `ChunkError` if an array of Zarr 2 is reading chunks. In Zarr 3, `zarr.core` has no such functions."""
    frame = sys._getframe().f_back
    while frame is not None:
        if frame.f_globals.get("__name__") == "zarr.core" and frame.f_code.co_name.startswith(("_chunk_", "_process_")):
            raise ChunkError(f"cannot access a chunk: {error}") from error
        frame = frame.f_back


def escalating(method: _Method) -> _Method:
    """Make a method escalate every error that does not mean a missing file."""
    @functools.wraps(method)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        try:
            return method(*args, **kwargs)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.EISDIR):
                escalate(error)
            raise
    return cast(_Method, wrapper)


def present_in_doubt(method: _Method) -> _Method:
    """Make `info` or `ls` tell fsspec's own `isfile` that an inaccessible chunk exists, so that Zarr reads it and gets the error.

    The caches of newer releases of fsspec use that method, which takes every exception for a missing file.
    """
    @functools.wraps(method)
    def wrapper(self: Any, path: str, *args: Any, **kwargs: Any) -> Any:
        try:
            return method(self, path, *args, **kwargs)
        except ChunkError:
            callers = {(frame.f_globals.get("__name__"), frame.f_code.co_name) for frame, _ in traceback.walk_stack(sys._getframe())}
            if callers.isdisjoint({("fsspec.spec", "isfile"), ("fsspec.spec", "exists")}):
                raise
            info = {"name": path, "type": "file", "size": None}
            return [info] if method.__name__ == "ls" else info
    return cast(_Method, wrapper)

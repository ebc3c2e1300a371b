"""Frees the files that a program has left open, while they can still be saved.

Python frees the program's variables in time only if nothing else refers to them. A hook, a thread or the cache of `typing` does,
through any function of the program. The files would then be freed after the modules that they need, or never.
"""
from __future__ import annotations

import atexit
import gc
import os
import sys
import warnings
import weakref
from types import FunctionType, ModuleType
from typing import Any

files: weakref.WeakSet[Any] = weakref.WeakSet()


def _open_names() -> list[str]:
    return [file.name for file in list(files) if file._open is not None and file._pid == os.getpid()]


def _any_survives() -> bool:
    if _open_names():
        gc.collect()
    return bool(_open_names())


class _LastModule(ModuleType):
    """Python drops it after all exit handlers have run and all other threads have stopped, and before it empties any module."""

    def __del__(self) -> None:
        if not sys.is_finalizing() or not _any_survives():
            return
        gc.unfreeze()
        scopes = [d for d in gc.get_objects() if type(d) is dict and "__builtins__" in d and d.get("__name__") == "__main__"]
        for kept in (ModuleType, FunctionType, type), ():  # finalizers may need those
            for scope in scopes:
                for name in reversed(list(scope)):
                    if not name.startswith("__") and not issubclass(type(scope.get(name)), kept):
                        scope.pop(name, None)
            if not _any_survives():
                return
        for name in _open_names():
            warnings.warn(f"{name} may not be saved, because it is in use when the program ends; close it", RuntimeWarning, stacklevel=1)


@atexit.register
def _arrange() -> None:
    sys.modules[f"{__name__}_last"] = _LastModule(f"{__name__}_last")

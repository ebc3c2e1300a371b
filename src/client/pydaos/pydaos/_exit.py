"""Frees the files that a program has left open, while they can still be saved.

Python frees the variables of a module or class in time only if nothing else refers to them. A hook, a thread or the cache of `typing`
does, through any of their functions. The files would then be freed after the modules that they need, or never.
"""
from __future__ import annotations

import atexit
import gc
import os
import sys
import warnings
import weakref
from collections import defaultdict
from types import FunctionType, ModuleType
from typing import Any

files: weakref.WeakSet[Any] = weakref.WeakSet()
_watching_pid = 0


def _open_files() -> list[Any]:
    return [file for file in list(files) if file._open is not None and file._pid == os.getpid()]


def _any_survives() -> bool:
    if _open_files():
        gc.collect()
    return bool(_open_files())


def _is_scope(thing: Any) -> bool:
    return issubclass(type(thing), type) or (type(thing) is dict and ("__builtins__" in thing or "__spec__" in thing))


def _variables_to_drop() -> list[tuple[Any, str]]:
    """The variables that lead to an open file, the newest first. All others stay, because finalizers may need them.

    The script's objects with a finalizer are among them too, because they may still write to a file.
    """
    holders = defaultdict(list)
    for holder in gc.get_objects():
        for held in filter(gc.is_tracked, gc.get_referents(holder)):
            holders[id(held)].append(holder)
    scopes, leading, pending = {}, set(), _open_files()
    while pending:
        thing = pending.pop()
        if _is_scope(thing):
            scopes[id(thing)] = thing
        elif id(thing) not in leading:
            leading.add(id(thing))
            pending += holders[id(thing)]
    found: dict[bool, list[tuple[Any, str]]] = {True: [], False: []}
    for scope in scopes.values():
        variables = scope if type(scope) is dict else vars(scope)
        is_script = variables.get("__name__") == "__main__"
        found[is_script] += [(scope, name) for name, value in reversed(list(variables.items()))
                             if id(value) in leading or (is_script and hasattr(type(value), "__del__"))]
    return found[True] + found[False]


def _warn() -> None:
    for file in _open_files():
        warnings.warn(f"{file.name} may not be saved, because it is in use when the program ends; close it", RuntimeWarning, stacklevel=1)


def watch(file: Any) -> None:
    """A forked child of multiprocessing ends with os._exit(). Freeing its variables would run the finalizers of its parent's objects."""
    global _watching_pid
    files.add(file)
    if _watching_pid != os.getpid() and "multiprocessing.util" in sys.modules:
        _watching_pid = os.getpid()
        processes = sys.modules["multiprocessing"]
        if processes.parent_process() is not None and processes.get_start_method(allow_none=True) != "spawn":
            processes.util.Finalize(None, _warn, exitpriority=-1000)


class _LastModule(ModuleType):
    """Python drops it after all exit handlers have run and all other threads have stopped, and before it empties any module."""

    def __del__(self) -> None:
        if not sys.is_finalizing() or not _any_survives():
            return
        gc.unfreeze()
        variables = _variables_to_drop()
        gc.collect()  # the search has left cycles, which would delay the finalizers
        for scope, name in variables:
            if type(scope) is dict:
                scope.pop(name, None)
            elif name in vars(scope):
                type.__delattr__(scope, name)
        scripts = [d for d in gc.get_objects() if type(d) is dict and "__builtins__" in d and d.get("__name__") == "__main__"]
        for kept in (ModuleType, FunctionType, type), ():  # the collector does not see what an extension such as h5py holds
            for script in scripts if _any_survives() else ():
                for name in reversed(list(script)):
                    if not name.startswith("__") and not issubclass(type(script.get(name)), kept):
                        script.pop(name, None)
        gc.collect()
        _warn()


@atexit.register
def _arrange() -> None:
    sys.modules.pop(f"{__name__}_last", None)
    sys.modules[f"{__name__}_last"] = _LastModule(f"{__name__}_last")


_arrange()  # Python calls no exit handler that another one has registered

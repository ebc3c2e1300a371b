"""Loads the extension with the libraries of the installation in use.

The package of an installation finds them beside itself. A wheel may lie anywhere, and remembers only where it was built.
"""
from __future__ import annotations

import importlib
import os
from contextlib import suppress
from pathlib import Path

_NEEDED = "libdfs.so", "libduns.so"  # they find the others beside themselves


def _has_libraries(directory: Path) -> bool:
    return all(os.path.exists(directory / name) for name in _NEEDED)


def _installed() -> Path | None:
    """The libraries of DAOS_PREFIX, or else of the command `daos` in PATH."""
    import shutil
    command = shutil.which("daos")
    named = os.environ.get("DAOS_PREFIX")
    for prefix in [Path(named)] if named else [Path(command).resolve().parent.parent] if command else []:
        for directory in prefix / "lib64", prefix / "lib", *sorted(prefix.glob("lib/*-linux-*")):
            if _has_libraries(directory):
                return directory
    return None


def _preload() -> None:
    """The dynamic loader's own choice stays if the program has loaded libdfs already, or the user has set its search path."""
    import ctypes
    with suppress(OSError):
        ctypes.CDLL(_NEEDED[0], os.RTLD_NOLOAD)
        return
    searched = any(_has_libraries(Path(name)) for name in os.environ.get("LD_LIBRARY_PATH", "").split(":") if name)
    directory = None if searched else _installed()
    if directory is not None:
        for name in _NEEDED:
            ctypes.CDLL(str(directory / name))


def _load() -> None:
    try:
        if not _has_libraries(Path(__file__).resolve().parent / "../../.."):
            _preload()
        importlib.import_module("._native", __package__)
    except (ImportError, OSError) as error:
        if str(error).startswith("pydaos:"):  # the libraries were loaded, and have refused to start
            raise
        raise ImportError(f"pydaos cannot load the libraries of DAOS ({error}); set DAOS_PREFIX to an installation of the "
                          "same release as pydaos, which is the directory with bin/daos") from None


_load()

"""DAOS for Python.

This module has dictionaries in containers of type PYTHON. `pydaos.torch` has datasets and checkpoints for PyTorch, and
`pydaos.fsspec` opens `daos://pool/container/path` for libraries that use fsspec. Both work on POSIX containers.
"""
import sys

if "t" in sys.abiflags:  # loading the extension would crash it
    raise ImportError("pydaos does not work in a free-threaded Python; use the usual build of the same version")

from . import _libraries  # noqa: F401; it must come first
from ._classes import DObjClass, ObjClassID
from ._errors import DaosErrorCode, DObjNotFound, InvalidModeError, PyDError
from ._kv import DCont, DDict, check

__all__ = ["DCont", "DDict", "DObjClass", "DObjNotFound", "DaosErrorCode", "InvalidModeError", "ObjClassID", "PyDError", "check"]

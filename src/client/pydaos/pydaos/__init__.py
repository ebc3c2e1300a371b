"""DAOS for Python.

This module has dictionaries in containers of type PYTHON. `pydaos.torch` has datasets and checkpoints for PyTorch, and
`pydaos.fsspec` opens `daos://pool/container/path` for libraries that use fsspec. Both work on POSIX containers.
"""
from ._classes import DObjClass, ObjClassID
from ._errors import DaosErrorCode, DObjNotFound, InvalidModeError, PyDError
from ._kv import DCont, DDict, check

__all__ = ["DCont", "DDict", "DObjClass", "DObjNotFound", "DaosErrorCode", "InvalidModeError", "ObjClassID", "PyDError", "check"]

"""The package's exceptions."""
from __future__ import annotations

from typing import Any

from . import _native

EVICTED = "The connection was evicted, or its container was destroyed; close it and connect again"


class DaosErrorCode:
    """A negative DER code (`err`), with its `name` and `message`."""

    def __init__(self, err_num: int) -> None:
        self.err = err_num
        self.name, self.message = _native.describe_error(err_num)

    def __str__(self) -> str:
        return f"{self.name}({self.err}): {self.message}"


class PyDError(Exception):
    """A call of libdaos failed. `error` has the code."""

    def __init__(self, message: str, rc: int) -> None:
        super().__init__(message, rc)
        self.error = DaosErrorCode(rc)
        self.message = f"{message}: {self.error}" + (f". {EVICTED}" if rc == -_native.DER_NO_HDL else "")

    def __str__(self) -> str:
        return self.message


class DObjNotFound(Exception):
    """The container has no object called `name`."""

    def __init__(self, name: str, cont: str = "the container") -> None:
        super().__init__(name, cont)
        self.name = name

    def __str__(self) -> str:
        return f"{self.args[1]} has no object {self.name!r}"


class InvalidModeError(ValueError):
    """The mode of opening a container is neither "RW" nor "RO"."""


def require_names(pool: Any, cont: Any) -> None:
    for what, name in (("pool", pool), ("cont", cont)):
        if not isinstance(name, str) or not name:
            raise ValueError(f"{what} must be a label or a UUID, not {name!r}")


def is_system_error(error: BaseException | None) -> bool:
    """Tell whether a call has failed. A signal handler may raise an `OSError` without a number, such as `TimeoutError("slow")`."""
    return isinstance(error, OSError) and error.errno is not None

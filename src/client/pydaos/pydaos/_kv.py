"""Containers of type PYTHON, and the dictionaries in them."""
from __future__ import annotations

import builtins
import itertools
import os
import struct
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NoReturn, TypeVar

from . import _native
from ._classes import ObjClassID, class_id
from ._errors import DObjNotFound, InvalidModeError, PyDError, require_names

# A value of the root object: lo and hi of an object id, and the kind of object. DAOS's pydaos stores the same.
_ENTRY = struct.Struct("<QQI44x")
_KIND_DICT = 0
_BULK_KEYS = 1024  # per call of the extension, which Ctrl-C cannot interrupt
_T = TypeVar("_T")


@contextmanager
def _failing_as(what: str) -> Iterator[None]:
    try:
        yield
    except _native.DerError as error:
        raise PyDError(what, error.args[0]) from None


def _batches(items: Iterable[_T]) -> Iterator[tuple[_T, ...]]:
    rest = iter(items)
    while batch := tuple(itertools.islice(rest, _BULK_KEYS)):
        yield batch


def _key_bytes(key: str | bytes) -> bytes:
    if not isinstance(key, (str, bytes)):
        raise TypeError(f"a key must be str or bytes, not {type(key).__name__}")
    encoded = key.encode("utf-8", "surrogateescape") if isinstance(key, str) else key
    if not encoded or b"\0" in encoded:
        raise ValueError(f"a key must not be empty or contain a zero byte: {key!r}")
    return encoded


def _value_bytes(value: Any) -> bytes:
    if value is None:
        return b""
    if isinstance(value, str):
        return value.encode()
    try:
        return value if isinstance(value, bytes) else bytes(memoryview(value))
    except TypeError:
        raise TypeError(f"a value must be str, bytes-like or None, not {type(value).__name__}") from None


def _keys(kv: _native.Kv) -> Iterator[bytes]:
    anchor: bytes | None = b""
    while anchor is not None:
        page, anchor = _native.kv_keys(kv, anchor)
        yield from page


def _open(pool: Any, cont: Any, path: str | os.PathLike[str] | None, flags: int) -> tuple[str, str, _native.Cont, tuple[int, int]]:
    """The names of pool and container, the container's handle, and the id of its root object."""
    if path is not None:
        try:
            pool, cont = _native.resolve_path(os.fsencode(path))
        except OSError as error:
            raise PyDError(f"{os.fspath(path)!r} does not lead to a container ({error.strerror})", -_native.DER_NONEXIST) from None
    elif pool is None or cont is None:
        raise PyDError("name a pool and a container, or a path", -_native.DER_INVAL)
    require_names(pool, cont)
    with _failing_as(f"cannot open daos://{pool}/{cont}"):
        handle = _native.cont_open(pool, cont, flags)
        root = _native.cont_root(handle)
    if root is None:
        del handle
        raise PyDError(f"daos://{pool}/{cont} was not created with --type=PYTHON", -_native.DER_INVAL)
    return pool, cont, handle, root


class DCont:
    """An open container of type PYTHON, which holds dictionaries by name.

    Give labels or UUIDs as `pool` and `cont`, or a `path` that is linked to the container. `open_mode` is "RW" or "RO".
    The container stays open until this object and its dictionaries are gone, or until `close()`.
    """

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | os.PathLike[str] | None = None,
                 open_mode: str = "RW") -> None:
        if open_mode not in ("RW", "RO"):
            raise InvalidModeError(f"open_mode must be 'RW' or 'RO', not {open_mode!r}")
        self._mode = open_mode
        flags = _native.DAOS_COO_RW if open_mode == "RW" else _native.DAOS_COO_RO
        self.pool, self.cont, handle, self._root_oid = _open(pool, cont, path, flags)
        self._handle: _native.Cont | None = handle

    def _opened(self) -> _native.Cont:
        handle = self._handle
        if handle is None:
            raise ValueError(f"{self!r} is closed")
        return handle

    def _kv(self, oid: tuple[int, int]) -> _native.Kv:
        """Opening an object needs no request, so each call opens its own and `close()` has only one handle to drop."""
        return _native.kv_open(self._opened(), oid, self._mode == "RW")

    def get(self, name: str) -> DDict:
        """The dictionary called `name`. Raises `DObjNotFound` if there is none."""
        with _failing_as(f"cannot look up {name!r} in {self!r}"):
            entry, = _native.kv_get(self._kv(self._root_oid), (_key_bytes(name),), _ENTRY.size)
        if not entry:
            raise DObjNotFound(name, repr(self))
        if len(entry) != _ENTRY.size or _ENTRY.unpack(entry)[2] != _KIND_DICT:
            raise PyDError(f"{name!r} in {self!r} is not a dictionary", -_native.DER_INVAL)
        lo, hi, _ = _ENTRY.unpack(entry)
        return DDict(name, self, (hi, lo))

    __getitem__ = get

    def __iter__(self) -> Iterator[str]:
        """The names of the dictionaries."""
        return iter(DDict("/", self, self._root_oid))

    def __contains__(self, name: str) -> bool:
        return name in DDict("/", self, self._root_oid)

    def dict(self, name: str, v: Mapping[Any, Any] | None = None, cid: str | ObjClassID = "0") -> DDict:
        """Create a dictionary with the contents `v` and the object class `cid`. The name must be new."""
        with _failing_as(f"cannot create {name!r} in {self!r}"):
            hi, lo = _native.cont_new_oid(self._opened(), class_id(cid))
            entry = (_key_bytes(name), _ENTRY.pack(lo, hi, _KIND_DICT))
            _native.kv_put(self._kv(self._root_oid), (entry,), _native.DAOS_COND_KEY_INSERT)
        created = DDict(name, self, (hi, lo))
        created.bput(v)
        return created

    def array(self, name: str, v: Any = None, cid: str | ObjClassID = "0") -> NoReturn:
        """Raises `NotImplementedError`, as it does in DAOS."""
        raise NotImplementedError("pydaos has no arrays; store the bytes of an array in a dictionary or in a file")

    def destroy(self, name: str) -> None:
        """Remove a dictionary with its contents."""
        with _failing_as(f"cannot destroy {name!r} in {self!r}"):
            try:
                doomed = self.get(name)
            except DObjNotFound:
                raise _native.DerError(-_native.DER_NONEXIST) from None
            # The name goes first. A crash in between leaves an object for check() to remove.
            _native.kv_put(self._kv(self._root_oid), ((_key_bytes(name), b""),), _native.DAOS_COND_KEY_REMOVE)
            _native.kv_destroy(doomed._kv())

    def close(self) -> None:
        """Close the container. Its dictionaries raise `ValueError` from now on."""
        self._handle = None

    def __enter__(self) -> DCont:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()

    def __reduce__(self) -> tuple[Any, ...]:
        return DCont, (self.pool, self.cont, None, self._mode)

    def __str__(self) -> str:
        return f"{self.pool}/{self.cont}"

    def __repr__(self) -> str:
        return f"daos://{self}"


class DDict:
    """A dictionary in a container; `DCont.dict()` and `DCont.get()` return one.

    Keys are strings. Values are stored as bytes, and a string is stored in UTF-8. Storing None or an empty value removes the key.
    Each change is durable when its call returns. A bulk call is not atomic.
    """

    value_size = 1024 * 1024
    """The expected size of a value in bytes. Reading a larger one takes a second request."""

    def __init__(self, name: str, cont: DCont, oid: tuple[int, int]) -> None:
        self.name, self.cont = name, cont
        self.hi, self.lo = oid

    def _kv(self) -> _native.Kv:
        return self.cont._kv((self.hi, self.lo))

    def get(self, key: str | bytes) -> bytes:
        """The value of `key`. Raises `KeyError` if there is none."""
        value = self.bget({key: None})[key]
        if value is None:
            raise KeyError(key)
        return bytes(value)

    def put(self, key: str | bytes, val: Any) -> None:
        """Set the value of `key`."""
        self.bput({key: val})

    def pop(self, key: str | bytes) -> None:
        """Remove `key` if it exists."""
        self.put(key, None)

    __getitem__ = get
    __setitem__ = put
    __delitem__ = pop

    def bget(self, d: builtins.dict[Any, Any], value_size: int | None = None) -> builtins.dict[Any, Any]:
        """Fill in the values of all keys of `d`, in parallel, and return `d`. A missing key gets None."""
        with _failing_as(f"cannot read from {self.name!r} in {self.cont!r}"):
            for keys in _batches(list(d or ())):
                values = _native.kv_get(self._kv(), tuple(map(_key_bytes, keys)), value_size or self.value_size)
                d.update((key, value or None) for key, value in zip(keys, values))
        return d

    def bput(self, d: Mapping[Any, Any] | None) -> None:
        """Store all pairs of `d`, in parallel."""
        pairs = [(_key_bytes(key), _value_bytes(value)) for key, value in (d or {}).items()]
        with _failing_as(f"cannot write to {self.name!r} in {self.cont!r}"):
            for batch in _batches(pairs):
                _native.kv_put(self._kv(), batch, 0)

    def dump(self) -> builtins.dict[str, bytes]:
        """All pairs, as an ordinary dictionary."""
        return {key: value for key, value in self.bget(dict.fromkeys(self)).items() if value is not None}

    def __iter__(self) -> Iterator[str]:
        with _failing_as(f"cannot list {self.name!r} in {self.cont!r}"):
            for key in _keys(self._kv()):
                yield key.decode("utf-8", "surrogateescape")

    def __len__(self) -> int:
        """The number of keys. This lists them all."""
        return sum(1 for _ in self)

    def __bool__(self) -> bool:
        return any(True for _ in self)

    def __contains__(self, key: str | bytes) -> bool:
        return self.bget({key: None})[key] is not None

    def __eq__(self, other: object) -> bool:
        if isinstance(other, DDict):
            other = other.dump()
        if not isinstance(other, Mapping):
            return NotImplemented
        return self.dump() == other

    def __str__(self) -> str:
        return self.name

    def __repr__(self) -> str:
        return f"[{self.hi:#x}:{self.lo:#x}]"


def check(pool: str | None = None, cont: str | None = None, path: str | os.PathLike[str] | None = None) -> int:
    """Remove the dictionaries that have no name, which an interrupted `DCont.destroy()` leaves, and return their number.

    Nobody else may have the container open.
    """
    pool, cont, handle, root_oid = _open(pool, cont, path, _native.DAOS_COO_EX)
    with _failing_as(f"cannot check daos://{pool}/{cont}"):
        root = _native.kv_open(handle, root_oid, False)
        nameless = set(_native.cont_list_kvs(handle)) - {root_oid}
        for names in _batches(_keys(root)):
            for name, entry in zip(names, _native.kv_get(root, names, _ENTRY.size)):
                if len(entry) != _ENTRY.size:
                    raise PyDError(f"the entry {name!r} of daos://{pool}/{cont} is damaged", -_native.DER_INVAL)
                lo, hi, _ = _ENTRY.unpack(entry)
                nameless.discard((hi, lo))
        for oid in nameless:
            _native.kv_destroy(_native.kv_open(handle, oid, True))
    return len(nameless)

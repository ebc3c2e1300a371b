"""Models in the format safetensors: eight bytes with the length of a header in JSON, that header, and the tensors' bytes."""
from __future__ import annotations

import errno
import json
import math
import os
import posixpath
import re
import reprlib
import stat
from collections.abc import Iterable
from typing import Any, NamedTuple

import torch

from .._mount import Mount, absolute
from ._fill import Filler, Part, Source, new_tensor, open_sources

_JSON_BYTES_MAX = 100_000_000  # the format's limit for a header
_INDEX_SUFFIX, _FILE_SUFFIX = ".safetensors.index.json", ".safetensors"
_SHARD_NAME = re.compile(r".*-\d+-of-(?P<nr>\d+)\.safetensors")
# The bits of an element, and the name in PyTorch.
_TYPES = {
    "BOOL": (8, "bool"), "U8": (8, "uint8"), "I8": (8, "int8"), "U16": (16, "uint16"), "I16": (16, "int16"), "U32": (32, "uint32"),
    "I32": (32, "int32"), "U64": (64, "uint64"), "I64": (64, "int64"), "F16": (16, "float16"), "BF16": (16, "bfloat16"),
    "F32": (32, "float32"), "F64": (64, "float64"), "C64": (64, "complex64"), "F8_E4M3": (8, "float8_e4m3fn"),
    "F8_E4M3FNUZ": (8, "float8_e4m3fnuz"), "F8_E5M2": (8, "float8_e5m2"), "F8_E5M2FNUZ": (8, "float8_e5m2fnuz"),
    "F8_E8M0": (8, "float8_e8m0fnu"), "F4": (4, "float4_e2m1fn_x2"), "F6_E2M3": (6, ""), "F6_E3M2": (6, ""),
}


class _Entry(NamedTuple):
    begin: int  # in the file
    end: int
    name: str
    kind: str
    shape: list[int]


def _are_sizes(values: Any) -> bool:
    return type(values) is list and all(type(value) is int and 0 <= value < 1 << 63 for value in values)


def _read_json(source: Source, offset: int, length: int, what: str) -> dict[str, Any]:
    if length > min(source.size - offset, _JSON_BYTES_MAX):
        raise source.damaged(f"its {what} would have {length} bytes; the file has {source.size}, and the limit is {_JSON_BYTES_MAX}")
    try:
        value = json.loads(source.read(offset, length).decode())
    except (ValueError, RecursionError) as error:
        raise source.damaged(f"its {what} is no JSON ({error})") from None
    if type(value) is not dict:
        raise source.damaged(f"its {what} is no JSON object")
    return value


def _entry(source: Source, data_offset: int, name: str, fields: Any) -> _Entry:
    known: Any = fields if type(fields) is dict else {}
    kind, shape, offsets = known.get("dtype"), known.get("shape"), known.get("data_offsets")
    if not (type(kind) is str and _are_sizes(shape) and _are_sizes(offsets) and len(offsets) == 2):
        raise source.damaged(f"the tensor {name!r} lacks a valid dtype, shape or data_offsets")
    if kind not in _TYPES:
        raise source.damaged(f"the tensor {name!r} has the unknown type {reprlib.repr(kind)}")
    span = 1  # PyTorch computes the strides of an empty tensor too
    for length in shape:
        if (span := span * max(length, 1)) >= 1 << 63:
            raise source.damaged(f"the shape of the tensor {name!r} is too large")
    if math.prod(shape) * _TYPES[kind][0] != 8 * (offsets[1] - offsets[0]):
        raise source.damaged(f"the type and shape of the tensor {name!r} do not match its offsets {offsets}")
    return _Entry(data_offset + offsets[0], data_offset + offsets[1], name, kind, shape)


def _read_header(source: Source) -> dict[str, _Entry]:
    """In the order of the data, which must fill the rest of the file without gaps."""
    if source.size < 8:
        raise source.damaged(f"it has only {source.size} bytes")
    length = int.from_bytes(source.read(0, 8), "little")
    header, end = _read_json(source, 8, length, "header"), 8 + length
    notes = header.pop("__metadata__", None)
    if notes is not None and not (type(notes) is dict and all(type(note) is str for note in notes.values())):
        raise source.damaged("its __metadata__ is no map of strings")
    entries = sorted(_entry(source, 8 + length, name, fields) for name, fields in header.items())
    for entry in entries:
        if entry.begin != end:
            raise source.damaged(f"the tensor {entry.name!r} does not begin where the one before it ends")
        end = entry.end
    if end != source.size:
        raise source.damaged(f"it has {source.size} bytes, and its tensors end at {end}")
    return {entry.name: entry for entry in entries}


def _read_index(mount: Mount, path: str) -> dict[str, str]:
    """The path of each tensor's file."""
    source = open_sources(mount, [path])[path]
    files = _read_json(source, 0, source.size, "text").get("weight_map")
    if not (type(files) is dict and all(type(file) is str for file in files.values())):
        raise source.damaged("it has no weight_map from names to files")
    paths = {}
    for file in set(files.values()):
        if not file.isprintable() or {"", ".."} & set(file.split("/")):
            raise source.damaged(f"{reprlib.repr(file)} is no file below its directory")
        paths[file] = absolute(posixpath.dirname(path), file)
    return {name: paths[file] for name, file in files.items()}


def _find_model(mount: Mount, path: str) -> str:
    """The index or the file that a directory stands for."""
    if not stat.S_ISDIR(mount.lookup(path)[1]):
        return path
    names = [posixpath.basename(entry) for entry, _ in mount.list_dir(path)]
    usual = [name for name in ("model" + _FILE_SUFFIX, "model" + _INDEX_SUFFIX) if name in names][:1]
    found = usual or [name for name in names if name.endswith(_INDEX_SUFFIX)] or [name for name in names if name.endswith(_FILE_SUFFIX)]
    if not found:
        raise OSError(errno.ENOENT, f"The directory has no *{_FILE_SUFFIX} and no *{_INDEX_SUFFIX}", mount.url(path))
    if len(found) > 1:
        raise ValueError(f"{mount.url(path)} has both {found[0]} and {found[1]}; name a file or an index")
    if (shard := _SHARD_NAME.fullmatch(found[0])) and int(shard["nr"]) > 1:
        raise OSError(errno.ENOENT, f"The directory has only the shard {found[0]}; add the others and their index", mount.url(path))
    return absolute(path, found[0])


def _in_torch(source: Source, entry: _Entry) -> tuple[list[int], torch.dtype]:
    """The shape and the type. PyTorch has two values of four bits in one element."""
    bits, name = _TYPES[entry.kind]
    dtype = vars(torch).get(name)
    if dtype is None or (bits == 4 and entry.shape[-1] % 2 != 0):
        raise ValueError(f"{source.url}: PyTorch {torch.__version__} cannot hold the tensor {entry.name!r} of type {entry.kind}")
    return [*entry.shape[:-1], entry.shape[-1] // 2] if bits == 4 else entry.shape, dtype


def _require(names: Iterable[str], present: dict[str, Any], url: str) -> None:
    for name in names:
        if name not in present:
            raise KeyError(f"{url} has no tensor {name!r}")


def _choose(mount: Mount, path: str, names: list[str] | None) -> list[tuple[Source, _Entry]]:
    wanted: dict[str, list[str] | None] = {path: names}
    if path.endswith(".json"):
        index, by_file = _read_index(mount, path), dict[str, Any]()
        _require(names or (), index, mount.url(path))
        for name in index if names is None else names:
            by_file.setdefault(index[name], []).append(name)
        wanted = by_file
    chosen = []
    for file, source in open_sources(mount, sorted(wanted)).items():
        entries, some = _read_header(source), wanted[file]
        _require(some or (), entries, source.url)
        chosen += [(source, entry) for entry in (entries.values() if some is None else sorted(entries[name] for name in set(some)))]
    return chosen


def load_safetensors(pool: str, cont: str, path: str | os.PathLike[str], device: torch.device | str | int = "cpu", *,
                     names: Iterable[str] | None = None) -> dict[str, torch.Tensor]:
    """Load tensors by their names, as `safetensors.torch.load_file()` does, but without a mount and without that package.

    All headers are checked before any tensor is allocated. A bad one raises an `OSError` with EBADMSG and the file's URL.

    Args:
        pool, cont: labels or UUIDs.
        path: a file, the index of a sharded model (`*.json`), or a directory with either.
        device: where the tensors are created.
        names: only these tensors are read, and only their files are opened. A missing one raises `KeyError`.
    """
    if isinstance(names, str):
        raise TypeError(f"names must be a list of names, such as [{names!r}]")
    device, mount = torch.device(device), Mount(pool, cont, writable=False)
    chosen = _choose(mount, _find_model(mount, absolute(path)), None if names is None else list(names))
    forms = [_in_torch(source, entry) for source, entry in chosen]
    parts = [Part(source, entry.begin, new_tensor(*form, device), entry.name) for (source, entry), form in zip(chosen, forms)]
    if device.type != "meta":
        with Filler() as filler:
            filler.fill(parts)
    return {part.name: part.tensor for part in parts}

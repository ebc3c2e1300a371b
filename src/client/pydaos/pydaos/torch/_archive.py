"""Finds the bytes of a tensor in what `torch.save()` has made of it: an uncompressed zip file with a pickle and one storage."""
from __future__ import annotations

import collections
import io
import pickle
import struct
import sys
import zipfile
from typing import Any, NamedTuple

import torch

from .. import _native

END_BYTES = 2048  # the records before the storage take less, and so do those after it
_LOCAL_HEADER = struct.Struct("<4s22xHH")  # signature, length of the name, length of the extra field
_LOCAL_SIGNATURE, _DESCRIPTOR_SIGNATURE = b"PK\3\4", b"PK\7\x08"
_LAST_RECORD_BYTES = 22
_IS_DIRECTORY = 0x10
_STORAGE_TYPES = {
    "BFloat16Storage": torch.bfloat16, "BoolStorage": torch.bool, "ByteStorage": torch.uint8, "CharStorage": torch.int8,
    "ComplexDoubleStorage": torch.complex128, "ComplexFloatStorage": torch.complex64, "DoubleStorage": torch.float64,
    "FloatStorage": torch.float32, "HalfStorage": torch.float16, "IntStorage": torch.int32, "LongStorage": torch.int64,
    "ShortStorage": torch.int16, "UntypedStorage": torch.uint8,
}


def recorded_crc(following: memoryview) -> int | None:
    """The checksum of a record, from the bytes that follow its data."""
    return int.from_bytes(following[4:8], "little") if following[:4].tobytes() == _DESCRIPTOR_SIGNATURE else None


class Layout(NamedTuple):
    """What the archives of equal length and equal `head` have in common. The tensor is dense, and its bytes follow the head."""

    head: bytes
    size: int
    dtype: torch.dtype
    shape: tuple[int, ...]
    strides: tuple[int, ...]
    tail_bytes: int
    last_record: bytes

    def crc(self, head: memoryview, tail: memoryview) -> int | None:
        """The storage's checksum, if these are the ends of such an archive. It is 0 if PyTorch was told to compute none."""
        if head[:len(self.head)].tobytes() != self.head or tail[-_LAST_RECORD_BYTES:].tobytes() != self.last_record:
            return None
        return recorded_crc(tail[-self.tail_bytes:])


class _Storage(NamedTuple):
    dtype: torch.dtype
    key: str
    size: int


class _Tensor(NamedTuple):
    storage: _Storage
    dtype: torch.dtype
    shape: tuple[int, ...]
    strides: tuple[int, ...]


def _rebuild_v3(storage: _Storage, offset: int, shape: Any, strides: Any, needs_grad: bool, hooks: Any, dtype: torch.dtype) -> _Tensor:
    """The pickle of a conjugated or negated view has a further argument, and so fails here."""
    if offset != 0:
        raise pickle.UnpicklingError("a view")
    return _Tensor(storage, dtype, shape, strides)


def _rebuild_v2(storage: _Storage, offset: int, shape: Any, strides: Any, needs_grad: bool, hooks: Any) -> _Tensor:
    return _rebuild_v3(storage, offset, shape, strides, needs_grad, hooks, storage.dtype)


class _Describer(pickle.Unpickler):
    """Makes a `_Tensor` of the pickle of a plain tensor. It calls nothing of PyTorch, and refuses every other pickle."""

    _KNOWN = {("torch._utils", "_rebuild_tensor_v2"): _rebuild_v2, ("torch._utils", "_rebuild_tensor_v3"): _rebuild_v3,
              ("collections", "OrderedDict"): collections.OrderedDict}

    def find_class(self, module: str, name: str) -> Any:
        if module in ("torch", "torch.storage") and isinstance(dtype := _STORAGE_TYPES.get(name, vars(torch).get(name)), torch.dtype):
            return dtype
        return self._KNOWN[module, name]

    def persistent_load(self, saved_id: Any) -> _Storage:
        _, dtype, key, _, nr = saved_id
        return _Storage(dtype, key, nr * _element_bytes(dtype))


def _element_bytes(dtype: torch.dtype) -> int:
    return int(torch._utils._element_size(dtype))


def _dense_nr(shape: tuple[int, ...], strides: tuple[int, ...]) -> int:
    """The number of elements, or 0 if they have gaps between them or share memory."""
    nr = 1
    for stride, length in sorted(zip(strides, shape)):
        if length != 1 and stride != nr:
            return 0
        nr *= length
    return nr if len(shape) == len(strides) else 0


class _Ends(io.RawIOBase):
    """An archive of which only the ends can be read."""

    def __init__(self, head: bytes, tail: bytes, length: int) -> None:
        self._head, self._tail, self._length, self._at = head, tail, length, 0

    def seek(self, offset: int, whence: int = 0) -> int:
        self._at = offset + (0, self._at, self._length)[whence]
        return self._at

    def seekable(self) -> bool:
        return True

    def read(self, size: int = -1) -> bytes:
        in_tail = self._at - (self._length - len(self._tail))
        data = self._tail[in_tail:] if in_tail >= 0 else self._head[self._at:]
        data = data if size < 0 else data[:size]
        self._at += len(data)
        return data


def _data_offset(start: bytes | memoryview, record: zipfile.ZipInfo) -> int:
    signature, name_bytes, extra_bytes = _LOCAL_HEADER.unpack_from(start, record.header_offset)
    if signature != _LOCAL_SIGNATURE:
        raise zipfile.BadZipFile(f"{record.filename} has no header")
    return int(record.header_offset + _LOCAL_HEADER.size + name_bytes + extra_bytes)


def _small_record(head: bytes, record: zipfile.ZipInfo) -> bytes:
    data = head[_data_offset(head, record):][:record.file_size]
    if record.compress_type != zipfile.ZIP_STORED or record.CRC not in (0, _native.crc(data)):
        raise zipfile.BadZipFile(f"{record.filename} cannot be used as it is")
    return data


def _parse(head: bytes, tail: bytes, length: int) -> Layout | None:
    ends: Any = _Ends(head, tail, length)
    records = {record.filename.partition("/")[2]: record for record in zipfile.ZipFile(ends).infolist()}
    tensor = _Describer(io.BytesIO(_small_record(head, records["data.pkl"]))).load()
    order = _small_record(head, records["byteorder"]).decode() if "byteorder" in records else "little"
    stored = records[f"data/{tensor.storage.key}"]
    begin, size = _data_offset(head, stored), _dense_nr(tensor.shape, tensor.strides) * _element_bytes(tensor.dtype)
    tail_bytes = length - begin - size
    if (order == sys.byteorder and stored.compress_type == zipfile.ZIP_STORED and 0 < size == tensor.storage.size == stored.file_size
            and begin <= len(head) and 0 < tail_bytes <= len(tail)):
        return Layout(head[:begin], size, tensor.dtype, tensor.shape, tensor.strides, tail_bytes, tail[-_LAST_RECORD_BYTES:])
    return None


def find_layout(head: memoryview, tail: memoryview, length: int) -> Layout | None:
    """From the first and the last END_BYTES of an archive. None leaves it to PyTorch, which then also finds any damage."""
    try:
        return _parse(head.tobytes(), tail.tobytes(), length)
    except Exception:
        return None


def check_records(data: bytes) -> bool:
    """Raise an error if `data` is a zip file whose records do not match their checksums. PyTorch does not compare them.

    Tells whether checksums vouch for all of the data.
    """
    if not (data.startswith(_LOCAL_SIGNATURE) and zipfile.is_zipfile(io.BytesIO(data))):
        return False
    records = [record for record in zipfile.ZipFile(io.BytesIO(data)).infolist() if record.file_size > 0]
    checked = [record for record in records if record.compress_type == zipfile.ZIP_STORED and record.CRC != 0]
    for record in checked:
        if record.external_attr & _IS_DIRECTORY:  # PyTorch would leave the tensor's memory as it is
            raise zipfile.BadZipFile(f"{record.filename} is marked as a directory")
        if record.CRC != _native.crc(memoryview(data)[_data_offset(data, record):][:record.file_size]):
            raise zipfile.BadZipFile(f"{record.filename} does not match its checksum")
    return len(checked) == len(records)


def is_sound(data: bytes) -> bool:
    """Tell whether an archive is certainly undamaged, also in the headers, which no checksum covers."""
    try:
        reader = torch._C.PyTorchFileReader(io.BytesIO(data))
        for name in reader.get_all_records():
            reader.get_record(name)
        return check_records(data) and zipfile.ZipFile(io.BytesIO(data)).testzip() is None
    except Exception:
        return False

"""Stores the items of a distributed checkpoint, without a whole copy of a large tensor."""
from __future__ import annotations

import io
import mmap
import zipfile
from collections import OrderedDict, deque
from functools import partial
from typing import Any, Callable, NamedTuple

import torch
from torch.distributed.checkpoint import default_planner, filesystem, planner, storage

from .. import _native
from .._mount import Mount, absolute
from .._streams import GATHER_BYTES, MIB, STORE_BYTES, WriteBuffer
from ._archive import check_records, recorded_crc
from ._fill import pinned, size_of
from ._threads import Pipeline

_AHEAD_BYTES = 512 * MIB  # of the items that wait for their turn; only those that are copied take more memory
_ITEM_BYTES_MIN = 64 * 1024  # a smaller item is copied, and counts as this much
_THREAD_BYTES = MIB  # a smaller item is mostly work for the interpreter, so a thread would gain nothing
_PINNED_BYTES_MAX = 256 * MIB
_BATCH_BYTES = 64 * MIB
_BATCH_PIECES_MAX = 4096
_IN_FLIGHT = 8
_PLAIN_TYPES = torch.Tensor, torch.nn.Parameter


def _changed(name: str) -> RuntimeError:
    return RuntimeError(f"The checkpoint was not saved, because {name} has changed meanwhile; save a copy of it, "
                        "or change it only after the save")


class _Original:
    """The memory of one of the caller's tensors, and the checksum that the archive has for it. A checksum of 0 is not compared."""

    def __init__(self, name: str, tensor: torch.Tensor) -> None:
        self._name, self._memory, self.crc = name, tensor.untyped_storage(), 0
        self._place = self._memory.data_ptr(), self._memory.nbytes()
        self._left_bytes, self._copied_crc = size_of(tensor), 0

    def copy_next(self, data: memoryview, to: memoryview) -> None:
        """The copy is compared, because the tensor may change and change back. The reader would refuse one that differs."""
        if (self._memory.data_ptr(), self._memory.nbytes()) != self._place:  # it was resized, and `data` is freed
            raise _changed(self._name)
        _native.copy(to, data)
        self._left_bytes -= len(data)
        self._copied_crc = _native.join_crcs(self._copied_crc, _native.crc(to), len(to))
        if self._left_bytes == 0 and self.crc not in (0, self._copied_crc):
            raise _changed(self._name)


class _Piece(NamedTuple):
    data: memoryview
    owner: Any = None  # keeps that memory; an `_Original` if the caller can change it


class _Archive:
    """The stream for `torch.save()` of one tensor. It copies everything but the bytes of a plain tensor."""

    def __init__(self, tensor: torch.Tensor) -> None:
        self._tensor, self._storage = tensor, tensor.untyped_storage()
        self._size = self._storage.nbytes() if type(tensor) is torch.Tensor else 0  # a subclass may have no memory of its own
        self._pieces: list[_Piece] = []
        self._copies: list[bytes] = []

    def write(self, data: memoryview) -> int:
        if len(data) == self._size > 0 and _native.address(data) == self._storage.data_ptr():
            self.flush()
            self._pieces.append(_Piece(_native.memory_at(self._storage.data_ptr(), self._size), self._storage))
        elif data:
            self._copies.append(_native.copied(data))
        return len(data)

    def flush(self) -> None:
        if sum(map(len, self._copies)) < _ITEM_BYTES_MIN:
            self._copies = [b"".join(self._copies)]
        self._pieces += [_Piece(memoryview(data)) for data in self._copies if data]
        self._copies = []

    def pieces(self) -> list[_Piece]:
        torch.save(self._tensor, self)
        self.flush()
        return self._pieces


def _on_host(tensor: torch.Tensor) -> torch.Tensor:
    if type(tensor) is not torch.Tensor or size_of(tensor) > _PINNED_BYTES_MAX:
        return tensor.cpu()
    like = torch.empty_like(tensor, device="meta")  # keeps the order of the dimensions, as cpu() does
    return pinned((like.numel(),), like.dtype, tensor.device).as_strided(like.shape, like.stride()).copy_(tensor)


def _alone(tensor: torch.Tensor) -> torch.Tensor:
    """The same memory, with a storage of its own. The tensor must be contiguous."""
    begin = tensor.storage_offset() * tensor.element_size()
    return tensor.new_empty(0).set_(tensor.untyped_storage()[begin:begin + size_of(tensor)], 0, tensor.shape, tensor.stride())


def _serialize(name: str, tensor: torch.Tensor, is_copy: bool) -> list[_Piece]:
    original = None if is_copy else _Original(name, tensor)
    if tensor.untyped_storage().nbytes() != size_of(tensor):  # torch.save() of a view would store the whole tensor behind it
        if original is not None and tensor.is_contiguous() and not (tensor.is_conj() or tensor.is_neg() or tensor.is_quantized):
            tensor = _alone(tensor)
        else:
            tensor, original = tensor.clone(), None
    pieces = _Archive(tensor).pieces()
    if type(tensor) is not torch.Tensor:
        return _checked(name, b"".join([piece.data.obj for piece in pieces]))
    for at, piece in enumerate(pieces):
        if piece.owner is not None and original is not None:
            original.crc = recorded_crc(pieces[at + 1].data) or 0
            pieces[at] = piece._replace(owner=original)
    return pieces


def _checked(name: str, data: bytes) -> list[_Piece]:
    """PyTorch computes the checksum of a tensor before it writes the tensor."""
    try:
        check_records(data)
    except zipfile.BadZipFile as error:
        raise _changed(name) from error
    return [_Piece(memoryview(data))]


def _plain_state(save_planner: Any) -> dict[str, Any]:
    """The planner's state, if the planner hands out its values as they are. Any other may hand out one buffer for all tensors."""
    state: Any = getattr(save_planner, "state_dict", None)
    is_default = all(getattr(getattr(save_planner, name, None), "__func__", None) is getattr(default_planner.DefaultSavePlanner, name)
                     for name in ("resolve_data", "lookup_object", "transform_object"))
    return state if is_default and type(state) in (dict, OrderedDict) else {}


def _holds(value: Any, tensor: torch.Tensor) -> bool:
    """Tell whether a value of the state holds the tensor. A subclass may instead compute it, in one buffer for all values."""
    if value is None or type(tensor) not in _PLAIN_TYPES:
        return False
    if not hasattr(value, "__get_tensor_shard__"):
        return True
    local: Any = getattr(value, "_local_tensor", None)  # of a DTensor
    return type(local) in _PLAIN_TYPES and local.data_ptr() == tensor.data_ptr()


def _tensor_job(name: str, tensor: torch.Tensor, stays: bool) -> Callable[[], list[_Piece]]:
    """`stays` tells whether the tensor keeps its contents until the save ends."""
    if tensor.device.type != "cpu":
        return partial(_serialize, name, _on_host(tensor), True)
    if type(tensor) is not torch.Tensor:  # a subclass need not have clone(), and its archive copies everything
        pieces = _serialize(name, tensor, True)
        return lambda: pieces
    if stays and size_of(tensor) >= _ITEM_BYTES_MIN:
        return partial(_serialize, name, tensor, False)
    return partial(_serialize, name, tensor.clone(), True)


def _bytes_job(name: str, stream: io.BytesIO) -> Callable[[], list[_Piece]]:
    return partial(_checked, name, _native.copied(stream.getbuffer()))


def _cut(pieces: deque[_Piece], nr: int) -> list[_Piece]:
    """Remove the first nr bytes."""
    taken = []
    while nr > 0:
        data, owner = pieces.popleft()
        if len(data) > nr:
            pieces.appendleft(_Piece(data[nr:], owner))
        taken.append(_Piece(data[:nr], owner))
        nr -= len(data)
    return taken


class _RankFile(WriteBuffer):
    """A file that is written from pieces of memory. It copies only those of the caller, into one reused buffer."""

    def __init__(self, mount: Mount, path: str) -> None:
        self._pieces: deque[_Piece] = deque()
        self._pieces_bytes = 0
        self._copies = memoryview(mmap.mmap(-1, _BATCH_BYTES, mmap.MAP_PRIVATE))  # takes memory only as it fills
        _native.prefer_huge_pages(self._copies)
        super().__init__(mount, path)

    def tell(self) -> int:
        return super().tell() + self._pieces_bytes

    def append(self, pieces: list[_Piece]) -> None:
        self._pieces += pieces
        self._pieces_bytes += sum(len(piece.data) for piece in pieces)
        while self._pieces_bytes >= _BATCH_BYTES:
            self._store_pieces(_BATCH_BYTES)
        if len(self._pieces) > _BATCH_PIECES_MAX and self._pieces_bytes >= GATHER_BYTES:
            self._store_pieces(self._pieces_bytes - self._pieces_bytes % GATHER_BYTES)

    def _take(self, nr: int) -> deque[_Piece]:
        """At most _BATCH_BYTES, which cannot change until the next call."""
        taken, free = deque[_Piece](), self._copies
        self._pieces_bytes -= nr
        for piece in _cut(self._pieces, nr):
            if isinstance(piece.owner, _Original):
                copy, free = free[:len(piece.data)], free[len(piece.data):]
                piece.owner.copy_next(piece.data, copy)
                piece = _Piece(copy)
            taken.append(piece)
        return taken

    def _store_pieces(self, nr: int) -> None:
        """In requests that begin at multiples of GATHER_BYTES, and so are whole stripes."""
        file, first, batch = self._file(), self._stored_bytes, self._take(nr)
        taken = {first + at: _cut(batch, min(GATHER_BYTES, nr - at)) for at in range(0, nr, GATHER_BYTES)}
        with self._mount.naming(self._path):
            _native.write_vectors(tuple((file, at, tuple(piece.data for piece in pieces)) for at, pieces in taken.items()), _IN_FLIGHT)
        self._stored_bytes += nr

    def finish(self) -> None:
        if self.tell() > STORE_BYTES:
            self._store_pieces(self._pieces_bytes)
        for piece in self._take(self._pieces_bytes):  # libdfs stores so small a file in one call
            self.write(piece.data)


def store(mount: Mount, directory: str, name: str, items: list[Any], save_planner: Any) -> list[Any]:
    """Write the items to a new file. Threads compute the checksums of the next tensors while the caller's thread sends the earlier ones."""
    results: list[Any] = []
    state = _plain_state(save_planner)

    def append(item: Any, pieces: list[_Piece]) -> None:
        offset = file.tell()
        file.append(pieces)
        place = filesystem._StorageInfo(name, offset, file.tell() - offset)
        results.append(storage.WriteResult(index=item.index, size_in_bytes=place.length, storage_data=place))

    with _RankFile(mount, absolute(directory, name)) as file:
        with Pipeline(_AHEAD_BYTES) as pipeline:
            for item in items:
                fqn, data = item.index.fqn, save_planner.resolve_data(item)
                is_bytes = item.type == planner.WriteItemType.BYTE_IO
                size = max(data.getbuffer().nbytes if is_bytes else size_of(data), _ITEM_BYTES_MIN)
                pipeline.make_room(size)
                job = _bytes_job(fqn, data) if is_bytes else _tensor_job(fqn, data.detach(), _holds(state.get(fqn), data))
                pipeline.add(job, partial(append, item), size, here=is_bytes or size < _THREAD_BYTES)
        file.finish()
    return results

"""Stores the items of a distributed checkpoint from the memory of their tensors."""
from __future__ import annotations

import io
from collections import deque
from functools import partial
from typing import Any, Callable, NamedTuple

import torch
from torch.distributed.checkpoint import default_planner, filesystem, planner, storage

from .. import _native
from .._mount import Mount, absolute
from .._streams import GATHER_BYTES, MIB, STORE_BYTES, WriteBuffer
from ._archive import recorded_crc
from ._fill import pinned, size_of
from ._threads import Pipeline

_AHEAD_BYTES = 512 * MIB  # of the items that wait for their turn; only those that are copied take more memory
_ITEM_BYTES_MIN = 64 * 1024  # a smaller item is copied, and counts as this much
_THREAD_BYTES = MIB  # a smaller item is mostly work for the interpreter, so a thread would gain nothing
_PINNED_BYTES_MAX = 256 * MIB
_BATCH_BYTES = 64 * MIB
_BATCH_PIECES_MAX = 4096
_IN_FLIGHT = 8


class _Piece(NamedTuple):
    data: memoryview
    owner: Any = None  # keeps that memory
    crc: int = 0  # if the memory is the caller's: the checksum that the archive has for it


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


def _serialize(tensor: torch.Tensor, is_copy: bool) -> list[_Piece]:
    if tensor.untyped_storage().nbytes() != size_of(tensor):  # torch.save() of a view would store the whole tensor behind it
        tensor, is_copy = tensor.clone(), True
    pieces = _Archive(tensor).pieces()
    for at, piece in enumerate(pieces):
        if piece.owner is not None and not is_copy:
            pieces[at] = piece._replace(crc=recorded_crc(pieces[at + 1].data) or 0)
    return pieces


def _returns_the_state(save_planner: Any) -> bool:
    """A planner that transforms the tensors may hand out one buffer for all of them."""
    return all(getattr(getattr(save_planner, name, None), "__func__", None) is getattr(default_planner.DefaultSavePlanner, name)
               for name in ("resolve_data", "lookup_object", "transform_object"))


def _tensor_job(tensor: torch.Tensor, stays: bool) -> Callable[[], list[_Piece]]:
    """`stays` tells whether the tensor keeps its contents until the save ends."""
    if tensor.device.type != "cpu":
        return partial(_serialize, _on_host(tensor), True)
    if type(tensor) is not torch.Tensor:  # a subclass need not have clone(), and its archive copies everything
        pieces = _serialize(tensor, True)
        return lambda: pieces
    if stays and size_of(tensor) >= _ITEM_BYTES_MIN:
        return partial(_serialize, tensor, False)
    return partial(_serialize, tensor.clone(), True)


def _require_unchanged(lent: list[tuple[str, _Piece]]) -> None:
    """A tensor that has changed since its checksum was computed would make a checkpoint that cannot be loaded."""
    def compare(name: str, piece: _Piece, crc: int) -> None:
        if crc != piece.crc:
            raise RuntimeError(f"The checkpoint was not saved, because {name} has changed meanwhile; save a copy of it, "
                               "or change it only after the save")

    with Pipeline(_AHEAD_BYTES) as pipeline:
        for name, piece in lent:
            pipeline.add(partial(_native.crc, piece.data), partial(compare, name, piece), 0, here=len(piece.data) < _THREAD_BYTES)


def _bytes_job(stream: io.BytesIO) -> Callable[[], list[_Piece]]:
    return lambda: [_Piece(memoryview(_native.copied(stream.getbuffer())))]


class _RankFile(WriteBuffer):
    """A file that is written from pieces of memory which do not change until it is closed, so it copies none."""

    def __init__(self, mount: Mount, path: str) -> None:
        self._pieces: deque[_Piece] = deque()
        self._pieces_bytes = 0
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

    def _take(self, nr: int) -> list[_Piece]:
        taken = []
        self._pieces_bytes -= nr
        while nr > 0:
            data, owner, _ = self._pieces.popleft()
            if len(data) > nr:
                self._pieces.appendleft(_Piece(data[nr:], owner))
            taken.append(_Piece(data[:nr], owner))
            nr -= len(data)
        return taken

    def _store_pieces(self, nr: int) -> None:
        """In requests that begin at multiples of GATHER_BYTES, and so are whole stripes."""
        file, first = self._file(), self._stored_bytes
        taken = {first + at: self._take(min(GATHER_BYTES, nr - at)) for at in range(0, nr, GATHER_BYTES)}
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
    lent: list[tuple[str, _Piece]] = []
    stays = _returns_the_state(save_planner)

    def append(item: Any, pieces: list[_Piece]) -> None:
        offset = file.tell()
        lent.extend((item.index.fqn, piece) for piece in pieces if piece.crc)
        file.append(pieces)
        place = filesystem._StorageInfo(name, offset, file.tell() - offset)
        results.append(storage.WriteResult(index=item.index, size_in_bytes=place.length, storage_data=place))

    with _RankFile(mount, absolute(directory, name)) as file:
        try:
            with Pipeline(_AHEAD_BYTES) as pipeline:
                for item in items:
                    data = save_planner.resolve_data(item)
                    is_bytes = item.type == planner.WriteItemType.BYTE_IO
                    size = max(data.getbuffer().nbytes if is_bytes else size_of(data), _ITEM_BYTES_MIN)
                    pipeline.make_room(size)
                    job = _bytes_job(data) if is_bytes else _tensor_job(data.detach(), stays)
                    pipeline.add(job, partial(append, item), size, here=is_bytes or size < _THREAD_BYTES)
            file.finish()
        except OSError:  # the servers refuse data that changes on its way
            _require_unchanged(lent)
            raise
        _require_unchanged(lent)
    return results

"""Reads ranges of files straight into tensors."""
from __future__ import annotations

import errno
import os
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

import torch

from .. import _native
from .._mount import Mount
from .._paths import LOOK, Opened
from .._streams import MIB
from ._threads import THREAD_NR, Pipeline

_REQUEST_BYTES = MIB  # a request stays between two multiples of this; its checksum then finds it in the cache
_REQUEST_PIECES_MAX = 1024
_JOB_BYTES = 16 * MIB
_IN_FLIGHT = 16  # requests of one job
_HUGE_BYTES = 4 * MIB


class Source:
    """An open file."""

    def __init__(self, mount: Mount, path: str, opened: Opened) -> None:
        self._mount, self._path = mount, path
        self.file, self.size = opened.file, opened.size

    @property
    def url(self) -> str:
        return self._mount.url(self._path)

    def damaged(self, what: str) -> OSError:
        return OSError(errno.EBADMSG, f"The file is damaged or cut: {what}", self.url)

    def read_into(self, requests: Iterable[tuple[int, tuple[memoryview, ...]]], in_flight: int, wants_crcs: bool = False) -> list[int]:
        """Each request fills its buffers from an offset on."""
        with self._mount.naming(self._path):
            return _native.read_vectors(tuple((self.file, offset, buffers) for offset, buffers in requests), in_flight, wants_crcs)

    def read(self, offset: int, length: int) -> bytes:
        data, = _native.read_ranges(((self.file, offset, length),))
        if isinstance(data, int):
            raise self._mount.error(data, self._path)
        return data


def open_sources(mount: Mount, paths: Iterable[str]) -> dict[str, Source]:
    sources = {}
    for path, opened in mount.call_each(dict.fromkeys(paths, ()), LOOK, os.O_RDONLY).items():
        if not isinstance(opened, Opened):
            raise mount.error(int(opened), path)
        sources[path] = Source(mount, path, opened)
    return sources


def size_of(tensor: torch.Tensor) -> int:
    return int(tensor.numel() * tensor.element_size())


def memory_of(tensor: torch.Tensor) -> memoryview:
    """The bytes of a dense tensor on the host. The caller must keep the tensor while it uses them."""
    return _native.memory_at(tensor.data_ptr(), size_of(tensor))


def new_tensor(shape: Sequence[int], dtype: torch.dtype, device: torch.device | str) -> torch.Tensor:
    """In small pages, the faults of a new tensor on the host would take several times as long as reading it."""
    tensor = torch.empty(shape, dtype=dtype, device=device)
    if size_of(tensor) >= _HUGE_BYTES and tensor.device.type == "cpu":
        _native.prefer_huge_pages(memory_of(tensor))
    return tensor


class Part:
    """A range of a file, which has the bytes of a dense tensor in the order of its memory. A `crc` of 0 is not checked."""

    __slots__ = "source", "offset", "tensor", "name", "crc", "size", "on_host", "found_crc"

    def __init__(self, source: Source, offset: int, tensor: torch.Tensor, name: str, crc: int = 0) -> None:
        self.source, self.offset, self.tensor, self.name, self.crc = source, offset, tensor, name, crc
        self.size, self.on_host, self.found_crc = size_of(tensor), tensor.device.type == "cpu", 0

    def check(self, found_crc: int) -> None:
        if self.crc not in (0, found_crc):
            raise self.source.damaged(f"the data of {self.name} does not match its checksum")


class _Piece(NamedTuple):
    part: Part
    begin: int
    end: int


def _jobs(parts: Iterable[Part]) -> Iterator[list[_Piece]]:
    """Each job has at most _JOB_BYTES of one file."""
    job: list[_Piece] = []
    job_bytes = 0
    for part in parts:
        begin = 0
        while begin < part.size:
            end = min(begin + _REQUEST_BYTES - (part.offset + begin) % _REQUEST_BYTES, part.size)
            if job and (job_bytes + end - begin > _JOB_BYTES or job[0].part.source is not part.source):
                yield job
                job, job_bytes = [], 0
            job.append(_Piece(part, begin, end))
            job_bytes, begin = job_bytes + end - begin, end
    if job:
        yield job


def _requests(job: list[_Piece], staging: torch.Tensor | None) -> list[tuple[int, tuple[memoryview, ...]]]:
    """Neighbours in the file share a request. The pieces for a device lie one after the other in `staging`."""
    requests: list[tuple[int, list[memoryview]]] = []
    staged_at, next_offset = 0 if staging is None else staging.data_ptr(), -1
    for part, begin, end in job:
        offset = part.offset + begin
        if offset != next_offset or offset % _REQUEST_BYTES == 0 or len(requests[-1][1]) == _REQUEST_PIECES_MAX:
            requests.append((offset, []))
        requests[-1][1].append(_native.memory_at(part.tensor.data_ptr() + begin if part.on_host else staged_at, end - begin))
        staged_at += 0 if part.on_host else end - begin
        next_offset = part.offset + end
    return [(offset, tuple(buffers)) for offset, buffers in requests]


def _read(job: list[_Piece], staging: torch.Tensor | None) -> list[int]:
    return job[0].part.source.read_into(_requests(job, staging), _IN_FLIGHT, any(piece.part.crc for piece in job))


def _flat(tensor: torch.Tensor) -> torch.Tensor:
    return tensor.as_strided((tensor.numel(),), (1,)).view(torch.uint8)


def _overlap(parts: Sequence[Part]) -> bool:
    ranges = sorted((part.tensor.data_ptr(), part.size) for part in parts if part.size > 0)
    return any(begin + size > later for (begin, size), (later, _) in zip(ranges, ranges[1:]))


def _without_overlap(parts: Sequence[Part]) -> Iterator[Sequence[Part]]:
    if len(parts) > 1 and _overlap(parts):
        yield from _without_overlap(parts[:len(parts) // 2])
        yield from _without_overlap(parts[len(parts) // 2:])
    else:
        yield parts


class Filler(Pipeline):
    """Its threads read into the tensors on the host, and into a few reused buffers for those on a device.

    The caller's thread copies from there, so the copies are in order with its other work on that device.
    """

    def __init__(self) -> None:
        super().__init__(THREAD_NR + 1)
        self._stagings: list[torch.Tensor] = []

    def _staging(self, job: list[_Piece]) -> torch.Tensor | None:
        device = next((piece.part.tensor.device for piece in job if not piece.part.on_host), None)
        if device is None:
            return None
        return self._stagings.pop() if self._stagings else pinned((_JOB_BYTES,), torch.uint8, device)

    def _deliver(self, job: list[_Piece], staging: torch.Tensor | None, crcs: list[int]) -> None:
        for (part, begin, end), crc in zip(job, crcs):
            part.found_crc = _native.join_crcs(part.found_crc, crc, end - begin)
            if end == part.size:
                part.check(part.found_crc)
        if staging is not None:
            at = 0
            for part, begin, end in job:
                if not part.on_host:
                    _flat(part.tensor)[begin:end].copy_(staging[at:at + end - begin])
                    at += end - begin
            self._stagings.append(staging)

    def fill(self, parts: Sequence[Part]) -> None:
        """Tensors that share memory are filled one after the other."""
        for some in _without_overlap(parts):
            jobs = list(_jobs(some))
            for job in jobs:
                self.make_room(1)
                staging = self._staging(job)
                self.add(partial(_read, job, staging), partial(self._deliver, job, staging), 1, here=len(jobs) == 1)
            self.finish()

    def __enter__(self) -> Filler:
        return self


def pinned(shape: Any, dtype: torch.dtype, device: torch.device) -> torch.Tensor:
    """A tensor on the host for copies to and from the device. PyTorch keeps pinned memory, and reuses it."""
    return torch.empty(shape, dtype=dtype, device="cpu", pin_memory=device.type in ("cuda", "xpu"))

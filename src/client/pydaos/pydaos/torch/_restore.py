"""Restores the items of a distributed checkpoint."""
from __future__ import annotations

import errno
import io
import mmap
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Any, NamedTuple

import torch
from torch.distributed.checkpoint import default_planner, filesystem, planner

from .. import _native
from .._mount import Mount, absolute
from .._streams import MIB
from ._archive import END_BYTES, Layout, check_records, find_layout, is_sound
from ._fill import Filler, Part, Source, memory_of, new_tensor, open_sources

_SMALL_BYTES = 256 * 1024  # such an item is fetched whole, together with its neighbours
_WINDOW_BYTES = 4 * MIB
_IN_FLIGHT = 64
_LAYOUTS_MAX = 4096


class _Stored(NamedTuple):
    """A stored item, and the items of the plan that need it."""

    place: Any
    items: list[Any]

    def ranges(self) -> tuple[tuple[int, int], ...]:
        """What is fetched first."""
        offset, length = self.place.offset, self.place.length
        return ((offset, length),) if length <= _SMALL_BYTES else ((offset, END_BYTES), (offset + length - END_BYTES, END_BYTES))


@contextmanager
def blaming(source: Source, name: str, are_sound: Callable[[], bool] = lambda: False) -> Iterator[None]:
    """For a block that decodes bytes of the file. If they are sound, an error is not the file's fault, and stays as it is."""
    try:
        yield
    except MemoryError:
        raise
    except Exception as error:
        if are_sound():
            raise
        reason = str(error).strip().partition("\n")[0]
        raise OSError(errno.EBADMSG, f"The file may be damaged: {name} cannot be decoded ({type(error).__name__}: {reason})",
                      source.url) from error


def _takes_bytes(target: torch.Tensor, layout: Layout) -> bool:
    """Tell whether the stored bytes are those of the target's memory."""
    return bool(type(target) is torch.Tensor and target.dtype == layout.dtype and target.layout == torch.strided
                and target.shape == layout.shape and target.stride() == layout.strides
                and not (target.is_conj() or target.is_neg()) and target.device.type in ("cpu", "cuda", "xpu")
                and target.untyped_storage().nbytes() >= layout.size)


class _Restore:
    """Works through each file in windows. It fetches the small items and the ends of the large ones, and then the large tensors."""

    def __init__(self, load_planner: Any, filler: Filler) -> None:
        self._planner, self._filler = load_planner, filler
        self._window = memoryview(mmap.mmap(-1, _WINDOW_BYTES, mmap.MAP_PRIVATE))
        self._layouts: dict[Any, Layout] = {}
        self._waiting: list[Part] = []
        self._scratch = torch.empty(0, dtype=torch.uint8, device="cpu")
        # A planner that acts on a commit may hand out one buffer for all items.
        self._commits = getattr(load_planner.commit_tensor, "__func__", None) is not default_planner.DefaultLoadPlanner.commit_tensor

    def restore_file(self, source: Source, stored: list[_Stored]) -> None:
        window: list[_Stored] = []
        window_bytes = 0
        for one in sorted(stored, key=lambda one: int(one.place.offset)):
            if one.place.offset + one.place.length > source.size:
                raise source.damaged(f"it has {source.size} bytes, and {one.items[0].storage_index.fqn} ends at "
                                     f"{one.place.offset + one.place.length}")
            needed = one.place.length if one.place.length <= _SMALL_BYTES else 2 * END_BYTES
            if window_bytes + needed > _WINDOW_BYTES:
                self._restore_window(source, window)
                window, window_bytes = [], 0
            window.append(one)
            window_bytes += needed
        self._restore_window(source, window)

    def _fetch(self, source: Source, window: list[_Stored]) -> list[memoryview]:
        """The ranges of each item, one after the other. Neighbours share a request."""
        spans: list[list[int]] = []  # offset, and beginning and end in the window
        fetched, at = [], 0
        for one in window:
            begin = at
            for offset, length in one.ranges():
                if not spans or offset - spans[-1][0] != at - spans[-1][1]:
                    spans.append([offset, at, at])
                at = spans[-1][2] = at + length
            fetched.append(self._window[begin:at])
        source.read_into(((offset, (self._window[begin:end],)) for offset, begin, end in spans), _IN_FLIGHT)
        return fetched

    def _restore_window(self, source: Source, window: list[_Stored]) -> None:
        for one, fetched in zip(window, self._fetch(source, window)):
            layout, crc = self._identify(one, fetched[:END_BYTES], fetched[-END_BYTES:])
            if layout is None:
                self._decode(source, one, fetched)
            else:
                self._restore_tensor(source, one, fetched, layout, crc)
        self._filler.fill(self._waiting)
        self._waiting = []

    def _identify(self, one: _Stored, head: memoryview, tail: memoryview) -> tuple[Layout | None, int]:
        """The layout and the checksum of a plain tensor. Most tensors have the layout of an earlier one."""
        if one.items[0].type == planner.LoadItemType.BYTE_IO or getattr(one.place, "transform_descriptors", None):
            return None, 0
        key = one.place.length, one.items[0].lengths
        layout = self._layouts.get(key)
        crc = None if layout is None else layout.crc(head, tail)
        if crc is None and (layout := find_layout(head, tail, one.place.length)) is not None:
            crc = layout.crc(head, tail)
            if len(self._layouts) < _LAYOUTS_MAX:
                self._layouts[key] = layout
        return (None, 0) if crc is None else (layout, crc)

    def _fill(self, part: Part, one: _Stored, fetched: memoryview, may_wait: bool) -> None:
        if one.place.length <= _SMALL_BYTES:
            data = fetched[part.offset - one.place.offset:][:part.size]
            part.check(_native.crc(data))
            _native.copy(memory_of(part.tensor), data)
        elif may_wait:
            self._waiting.append(part)
        else:
            self._filler.fill([part])

    def _restore_tensor(self, source: Source, one: _Stored, fetched: memoryview, layout: Layout, crc: int) -> None:
        offset, name, whole = one.place.offset + len(layout.head), one.items[0].storage_index.fqn, None
        for item in one.items:
            target = self._planner.resolve_tensor(item).detach()
            if _takes_bytes(target, layout) and item.lengths == layout.shape and (target.is_cpu or one.place.length > _SMALL_BYTES):
                self._fill(Part(source, offset, target, name, crc), one, fetched, may_wait=not self._commits)
                _note_change(target)
                self._planner.commit_tensor(item, target)
                continue
            if whole is None:
                whole = self._temporary(layout)
                self._fill(Part(source, offset, whole, name, crc), one, fetched, may_wait=False)
            self._copy(item, whole, target)

    def _temporary(self, layout: Layout) -> torch.Tensor:
        """It is valid until the next call."""
        if len(self._scratch) < layout.size:
            self._scratch = self._scratch.new_empty(0)  # never both
            self._scratch = new_tensor((layout.size,), torch.uint8, "cpu")
        return self._scratch[:layout.size].view(layout.dtype).as_strided(layout.shape, layout.strides)

    def _decode(self, source: Source, one: _Stored, fetched: memoryview) -> None:
        """As PyTorch's own reader does it."""
        place, first = one.place, one.items[0]
        data = fetched.tobytes() if place.length <= _SMALL_BYTES else source.read(place.offset, place.length)
        with blaming(source, first.storage_index.fqn):
            if descriptors := getattr(place, "transform_descriptors", None):
                data = filesystem._StorageReaderTransforms().transform_load_stream(first, descriptors, io.BytesIO(data)).read(-1)
            check_records(data)
        with blaming(source, first.storage_index.fqn, partial(is_sound, data)):
            if first.type == planner.LoadItemType.BYTE_IO:
                for item in one.items:
                    self._planner.load_bytes(item, io.BytesIO(data))
                return
            whole = torch.load(io.BytesIO(data), map_location="cpu", weights_only=True)
        for item in one.items:
            self._copy(item, whole, self._planner.resolve_tensor(item).detach())

    def _copy(self, item: Any, tensor: torch.Tensor, target: torch.Tensor) -> None:
        for dimension, (offset, length) in enumerate(zip(item.storage_offsets, item.lengths)):
            if (offset, length) != (0, tensor.size(dimension)):
                tensor = tensor.narrow(dimension, offset, length)
        if target.size() != tensor.size():
            raise ValueError(f"{item.storage_index.fqn} has the shape {tuple(tensor.size())} in the checkpoint, not {tuple(target.size())}")
        target.copy_(tensor)
        self._planner.commit_tensor(item, target)


# Autograd must learn that a tensor has changed, as it does from copy_(). PyTorch 2.0 has no call for that.
_note_change = getattr(torch.autograd.graph, "increment_version", lambda tensor: None)


def restore(mount: Mount, directory: str, places: Mapping[Any, Any], items: list[Any], load_planner: Any) -> None:
    files: dict[str, dict[tuple[int, int], _Stored]] = {}
    for item in items:
        place = places[item.storage_index]
        of_file = files.setdefault(place.relative_path, {})
        of_file.setdefault((place.offset, place.length), _Stored(place, [])).items.append(item)
    sources = open_sources(mount, (absolute(directory, name) for name in files))
    with Filler() as filler:
        work = _Restore(load_planner, filler)
        for name, stored in files.items():
            work.restore_file(sources[absolute(directory, name)], list(stored.values()))

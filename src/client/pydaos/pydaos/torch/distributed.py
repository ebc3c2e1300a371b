"""A storage writer and reader for `torch.distributed.checkpoint`.

The files have the format of PyTorch's `FileSystemWriter`, so `FileSystemReader` can load them through a mount, and the reverse.
"""
from __future__ import annotations

import dataclasses
import io
import os
import pickle
import re
import threading
from collections.abc import Iterator
from typing import Any, cast

import torch
from torch.futures import Future

from .. import _native
from .._mount import Mount, absolute
from .._paths import LOOK, Opened
from .._saves import Save, metadata_name, require_no_collective
from .._streams import MIB, BufferedReader, WriteBuffer

try:
    from torch.distributed.checkpoint import filesystem, planner, storage
except ModuleNotFoundError as error:
    raise ImportError(f"pydaos.torch.distributed needs torch.distributed.checkpoint, which PyTorch {torch.__version__} lacks; "
                      "use PyTorch 2, or pydaos.torch.Checkpoint") from error

__all__ = ["DaosReader", "DaosWriter"]

_URL = re.compile(r"daos:/|[a-zA-Z][\w+.:-]*://")  # pathlib makes one slash of two
_BATCH_BYTES = 64 * MIB


def _finished(result: Any) -> Future[Any]:
    future: Future[Any] = Future()
    future.set_result(result)
    return future


class _Directory:
    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str], writable: bool) -> None:
        self._mount = Mount(pool, cont, writable)
        self.path = self._inner(path)

    def _inner(self, name: str | os.PathLike[str]) -> str:
        """The path in the container, of a path or a URL."""
        text, mount = os.fspath(name), self._mount
        if not _URL.match(text):
            return absolute(text)
        parts = re.fullmatch(r"daos:/+([^/]+)/([^/]+)(.*)", text, re.DOTALL)
        if parts is None or (parts[1], parts[2]) != (mount.pool, mount.cont):
            raise ValueError(f"{text} is not in {mount.url('/')}; create the {type(self).__name__} with the URL's pool and container")
        return absolute(parts[3])

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        """`checkpoint_id` is another directory in the same container, as a path or a URL."""
        if checkpoint_id:
            self.path = self._inner(checkpoint_id)

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        """PyTorch cannot choose this storage from a path alone, which names no container."""
        return False

    def prepare_local_plan(self, plan: Any) -> Any:
        return plan


class _Running(threading.local):
    """The save that a thread runs. `async_save()` starts a thread for each save, and they may share a writer."""

    directory: str | None = None  # if the save has named one
    lone_rank: int | None = None  # this rank, if it saves without the others
    save: Save | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return _Running, ()


class DaosWriter(_Directory, storage.StorageWriter):
    """Saves a checkpoint in the directory `path` of a POSIX container, with one file per rank.

    The checkpoint appears when all ranks have written their files. An earlier one in the same directory stays valid until then.
    Of saves that overlap, the one that began last stays. With `use_collectives=False`, that holds for the part of each rank by itself.
    """

    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str]) -> None:
        super().__init__(pool, cont, path, writable=True)
        self._running = _Running()

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        super().reset(checkpoint_id)
        self._running.directory = self._inner(checkpoint_id) if checkpoint_id else None

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        running = self._running
        running.save, running.lone_rank = None, None if kwargs.get("use_collectives", True) else kwargs["rank"]
        if running.lone_rank is not None:
            require_no_collective(self._mount, running.directory or self.path)

    def _save(self) -> Save:
        running = self._running
        if running.save is None:
            running.save, running.directory = Save(self._mount, running.directory or self.path, running.lone_rank), None
        return running.save

    def prepare_local_plan(self, plan: Any) -> Any:
        """The save takes its place in the order here, before this rank waits for the others."""
        self._save()
        return plan

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        """A plan names no file, because PyTorch may cache it for later saves."""
        self._mount.makedirs(self._save().directory)
        return [dataclasses.replace(plan, storage_data=rank) for rank, plan in enumerate(plans, self._running.lone_rank or 0)]

    def write_data(self, plan: Any, save_planner: Any) -> Future[Any]:
        if not plan.items:
            return _finished([])
        results, name = [], self._save().new_file_name(plan.storage_data)
        with WriteBuffer(self._mount, absolute(self._save().directory, name)) as stream:
            for item in plan.items:
                offset, data = stream.tell(), save_planner.resolve_data(item)
                if item.type == planner.WriteItemType.BYTE_IO:
                    stream.write(data.getbuffer())
                else:
                    torch.save(_alone(data), stream)
                length = stream.tell() - offset
                place = filesystem._StorageInfo(name, offset, length)
                results.append(storage.WriteResult(index=item.index, size_in_bytes=length, storage_data=place))
        return _finished(results)

    def finish(self, metadata: Any, results: list[list[Any]]) -> None:
        metadata.storage_data = {result.index: result.storage_data for of_rank in results for result in of_rank}
        self._save().publish(pickle.dumps(metadata), {place.relative_path for place in metadata.storage_data.values()})


def _alone(tensor: torch.Tensor) -> torch.Tensor:
    """`torch.save()` of a view would store the whole tensor behind it."""
    tensor = tensor.detach().cpu()
    return tensor if tensor.untyped_storage().nbytes() == tensor.numel() * tensor.element_size() else tensor.clone()


class DaosReader(_Directory, storage.StorageReader):
    """Loads the checkpoint in the directory `path` of a POSIX container."""

    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str]) -> None:
        super().__init__(pool, cont, path, writable=False)
        self._places: dict[Any, Any] = {}

    def read_metadata(self, *args: Any, **kwargs: Any) -> Any:
        with BufferedReader(self._mount, absolute(self.path, metadata_name(kwargs.get("rank")))) as stream:
            return pickle.load(stream)

    def set_up_storage_reader(self, metadata: Any, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        self._places = metadata.storage_data

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        return plans

    def _batches(self, items: list[Any]) -> Iterator[dict[Any, list[Any]]]:
        """The items by the stored piece that they need, for as many pieces as are read at once."""
        batch: dict[Any, list[Any]] = {}
        size = 0
        for item in items:
            if item.storage_index not in batch:
                length = self._places[item.storage_index].length
                if batch and size + length > _BATCH_BYTES:
                    yield batch
                    batch, size = {}, 0
                size += length
            batch.setdefault(item.storage_index, []).append(item)
        yield batch

    def read_data(self, plan: Any, load_planner: Any) -> Future[Any]:
        paths = {item.storage_index: absolute(self.path, self._places[item.storage_index].relative_path) for item in plan.items}
        files = {}
        for path, opened in self._mount.call_each(dict.fromkeys(paths.values(), ()), LOOK).items():
            if isinstance(opened, int):
                raise self._mount.error(opened, path)
            files[path] = cast(Opened, opened).file
        for batch in self._batches(plan.items):
            ranges = tuple((files[paths[index]], self._places[index].offset, self._places[index].length) for index in batch)
            for index, data in zip(batch, _native.read_ranges(ranges)):
                if isinstance(data, int):
                    raise self._mount.error(data, paths[index])
                for item in batch[index]:
                    if item.type == planner.LoadItemType.BYTE_IO:
                        load_planner.load_bytes(item, io.BytesIO(data))
                    else:
                        _load_tensor(item, io.BytesIO(data), load_planner)
        return _finished(None)


def _load_tensor(item: Any, stream: io.BytesIO, load_planner: Any) -> None:
    tensor = torch.load(stream, map_location="cpu", weights_only=True)
    for dimension, (offset, length) in enumerate(zip(item.storage_offsets, item.lengths)):
        tensor = tensor.narrow(dimension, offset, length)
    target = load_planner.resolve_tensor(item).detach()
    if target.size() != tensor.size():
        raise ValueError(f"{item.storage_index.fqn} has the shape {tuple(tensor.size())} in the checkpoint, not {tuple(target.size())}")
    target.copy_(tensor)
    load_planner.commit_tensor(item, target)

"""A storage writer and reader for `torch.distributed.checkpoint`.

The files have the format of PyTorch's `FileSystemWriter`, so `FileSystemReader` can load them through a mount, and the reverse.
"""
from __future__ import annotations

import dataclasses
import io
import os
import pickle
import re
from typing import Any

import torch
from torch.futures import Future

from .._mount import Mount, absolute
from .._streams import BufferedReader, Reader, WriteBuffer

try:
    from torch.distributed.checkpoint import filesystem, planner, storage
except ModuleNotFoundError as error:
    raise ImportError(f"pydaos.torch.distributed needs torch.distributed.checkpoint, which PyTorch {torch.__version__} lacks; "
                      "use PyTorch 2, or pydaos.torch.Checkpoint") from error

__all__ = ["DaosReader", "DaosWriter"]

_METADATA = ".metadata"
_DATA_NAME = re.compile(r"__\d+_[0-9a-f]{16}\.distcp")


def _finished(result: Any) -> Future[Any]:
    future: Future[Any] = Future()
    future.set_result(result)
    return future


class _Directory:
    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str], writable: bool) -> None:
        self._mount = Mount(pool, cont, writable)
        self.path = absolute(path)

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        """`checkpoint_id` is another directory in the same container."""
        if checkpoint_id:
            self.path = absolute(checkpoint_id)

    @classmethod
    def validate_checkpoint_id(cls, checkpoint_id: str | os.PathLike[str]) -> bool:
        """PyTorch cannot choose this storage from a path alone, which names no container."""
        return False

    def prepare_local_plan(self, plan: Any) -> Any:
        return plan


class DaosWriter(_Directory, storage.StorageWriter):
    """Saves a checkpoint in the directory `path` of a POSIX container, with one file per rank.

    The checkpoint appears when all ranks have written their files. An earlier one in the same directory stays valid until then.
    """

    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str]) -> None:
        super().__init__(pool, cont, path, writable=True)

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        if not kwargs.get("use_collectives", True):
            raise ValueError("DaosWriter does not support use_collectives=False")

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        """Each save has file names of its own, so it overwrites nothing that the current metadata names."""
        self._mount.makedirs(self.path)
        save_id = os.urandom(8).hex()
        return [dataclasses.replace(plan, storage_data=f"__{rank}_{save_id}.distcp") for rank, plan in enumerate(plans)]

    def write_data(self, plan: Any, save_planner: Any) -> Future[Any]:
        results = []
        with WriteBuffer(self._mount, absolute(self.path, plan.storage_data)) as stream:
            for item in plan.items:
                offset, data = stream.tell(), save_planner.resolve_data(item)
                if item.type == planner.WriteItemType.BYTE_IO:
                    stream.write(data.getbuffer())
                else:
                    torch.save(_alone(data), stream)
                length = stream.tell() - offset
                place = filesystem._StorageInfo(plan.storage_data, offset, length)
                results.append(storage.WriteResult(index=item.index, size_in_bytes=length, storage_data=place))
        return _finished(results)

    def finish(self, metadata: Any, results: list[list[Any]]) -> None:
        metadata.storage_data = {result.index: result.storage_data for of_rank in results for result in of_rank}
        with WriteBuffer(self._mount, absolute(self.path, _METADATA)) as stream:
            pickle.dump(metadata, stream)
        used = {place.relative_path for place in metadata.storage_data.values()}
        for path, _ in self._mount.list_dir(self.path):
            name = os.path.basename(path)
            if _DATA_NAME.fullmatch(name) and name not in used:
                self._mount.remove(path)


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
        with BufferedReader(self._mount, absolute(self.path, _METADATA)) as stream:
            return pickle.load(stream)

    def set_up_storage_reader(self, metadata: Any, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        self._places = metadata.storage_data

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        return plans

    def read_data(self, plan: Any, load_planner: Any) -> Future[Any]:
        files: dict[str, Reader] = {}
        for item in plan.items:
            place = self._places[item.storage_index]
            if place.relative_path not in files:
                files[place.relative_path] = Reader(self._mount, absolute(self.path, place.relative_path))
            files[place.relative_path].seek(place.offset)
            stream = files[place.relative_path].load(place.length)
            if item.type == planner.LoadItemType.BYTE_IO:
                load_planner.load_bytes(item, stream)
            else:
                _load_tensor(item, stream, load_planner)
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

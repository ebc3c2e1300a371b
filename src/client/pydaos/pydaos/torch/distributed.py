"""A storage writer and reader for `torch.distributed.checkpoint`.

The files have the format of PyTorch's `FileSystemWriter`, so `FileSystemReader` can load them through a mount, and the reverse.
"""
from __future__ import annotations

import dataclasses
import os
import pickle
import re
import threading
from collections import deque
from typing import Any

import torch
from torch.futures import Future

from .. import _native
from .._mount import Mount, absolute
from .._saves import Save, metadata_name, require_no_collective
from ._fill import open_sources

try:
    from torch.distributed.checkpoint import storage
except ModuleNotFoundError as error:
    raise ImportError(f"pydaos.torch.distributed needs torch.distributed.checkpoint, which PyTorch {torch.__version__} lacks; "
                      "use PyTorch 2, or pydaos.torch.Checkpoint") from error

from ._restore import blaming, restore
from ._store import store

__all__ = ["DaosReader", "DaosWriter"]

_URL = re.compile(r"daos:/|[a-zA-Z][\w+.:-]*://")  # pathlib makes one slash of two
_CHECKSUM = b"\npydaos crc32 %08x"  # of the metadata's pickle, which it follows
_CHECKSUM_PATTERN = re.compile(rb"\npydaos crc32 ([0-9a-f]{8})")
_LAST_LINES_BYTES = 128
_NESTED_MAX = 8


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


@dataclasses.dataclass(eq=False)
class _Call:
    """One call of `save()` on this rank."""

    directory: str
    is_set_up: bool = False
    lone_rank: int | None = None  # this rank, if it saves without the others
    save: Save | None = None


class _Running(threading.local):
    """The saves that a thread runs. They may share a writer: `async_save()` starts a thread for each, and a signal handler nests them.

    Only a coordinator whose save succeeds hears of its end, so the earlier calls may be over.
    """

    def __init__(self) -> None:
        self.calls: deque[_Call] = deque(maxlen=_NESTED_MAX)

    def innermost(self) -> _Call:
        """Some versions of `async_save()` call `reset()` in a thread that does not save."""
        return next((call for call in reversed(self.calls) if call.is_set_up), self.calls[-1])

    def __reduce__(self) -> tuple[Any, ...]:
        return _Running, ()


class DaosWriter(_Directory, storage.StorageWriter):
    """Saves a checkpoint in the directory `path` of a POSIX container, with one file per rank.

    The checkpoint appears when all ranks have written their files. An earlier one in the same directory stays valid until then.
    Of saves that overlap, the one that began last stays. With `use_collectives=False`, that holds for the part of each rank by itself.

    Tensors on the host pass through one buffer of 64 MiB, and the save fails if one changes while it is stored. Those on a device pass
    through reused pinned memory.
    """

    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str]) -> None:
        super().__init__(pool, cont, path, writable=True)
        self._running = _Running()

    def reset(self, checkpoint_id: str | os.PathLike[str] | None = None) -> None:
        super().reset(checkpoint_id)
        self._running.calls.append(_Call(self._inner(checkpoint_id) if checkpoint_id else self.path))

    def set_up_storage_writer(self, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        calls = self._running.calls
        if not calls or calls[-1].is_set_up:  # an older PyTorch does not call reset()
            calls.append(_Call(self.path))
        call = calls[-1]
        call.is_set_up, call.lone_rank = True, None if kwargs.get("use_collectives", True) else kwargs["rank"]
        if call.lone_rank is not None:
            require_no_collective(self._mount, call.directory)

    def _save(self) -> Save:
        call = self._running.innermost()
        if call.save is None:
            call.save = Save(self._mount, call.directory, call.lone_rank)
        return call.save

    def prepare_local_plan(self, plan: Any) -> Any:
        """The save takes its place in the order here, before this rank waits for the others."""
        self._save()
        return plan

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        """A plan names no file, because PyTorch may cache it for later saves."""
        self._mount.makedirs(self._save().directory)
        return [dataclasses.replace(plan, storage_data=rank) for rank, plan in enumerate(plans, self._running.innermost().lone_rank or 0)]

    def write_data(self, plan: Any, save_planner: Any) -> Future[Any]:
        if not plan.items:
            return _finished([])
        save = self._save()
        return _finished(store(self._mount, save.directory, save.new_file_name(plan.storage_data), plan.items, save_planner))

    def finish(self, metadata: Any, results: list[list[Any]]) -> None:
        metadata.storage_data = {result.index: result.storage_data for of_rank in results for result in of_rank}
        data = pickle.dumps(metadata)
        self._save().publish(data + _CHECKSUM % _native.crc(data), {place.relative_path for place in metadata.storage_data.values()})
        self._running.calls.remove(self._running.innermost())


class DaosReader(_Directory, storage.StorageReader):
    """Loads the checkpoint in the directory `path` of a POSIX container.

    A tensor whose type, shape and strides are the stored ones is filled directly. Any other gets a copy from the whole stored item.
    A damaged or cut file raises an `OSError` with EBADMSG and its URL, which `load()` wraps in a `CheckpointException`.
    """

    def __init__(self, pool: str, cont: str, path: str | os.PathLike[str]) -> None:
        super().__init__(pool, cont, path, writable=False)
        self._places: dict[Any, Any] = {}

    def read_metadata(self, *args: Any, **kwargs: Any) -> Any:
        path = absolute(self.path, metadata_name(kwargs.get("rank")))
        source = open_sources(self._mount, [path])[path]
        data = source.read(0, source.size)
        line = _CHECKSUM_PATTERN.search(data, max(len(data) - _LAST_LINES_BYTES, 0))  # other writers add none
        if line is not None and int(line[1], 16) != _native.crc(memoryview(data)[:line.start()]):
            raise source.damaged("the metadata does not match its checksum")
        with blaming(source, "the metadata", lambda: line is not None):
            return pickle.loads(data)

    def set_up_storage_reader(self, metadata: Any, is_coordinator: bool, *args: Any, **kwargs: Any) -> None:
        self._places = metadata.storage_data

    def prepare_global_plan(self, plans: list[Any]) -> list[Any]:
        return plans

    def read_data(self, plan: Any, load_planner: Any) -> Future[Any]:
        restore(self._mount, self.path, self._places, plan.items, load_planner)
        return _finished(None)

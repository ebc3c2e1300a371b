"""Datasets whose samples are the files below a directory."""
from __future__ import annotations

import errno
import operator
import os
import random
import stat
import warnings
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, TypeVar

import torch.utils.data

from .. import _native
from .._mount import LIST_BATCH, Mount, Stat, absolute, reserved
from .._streams import Reader
from ._threads import Pipeline

_Self = TypeVar("_Self", bound="_Files")
_NAMED_MAX = 5  # omissions in a warning


def transform_fn_default(data: bytearray, path: str | None = None) -> Any:
    return data if path is None else (data, path)


def _require_positive(**values: int) -> None:
    for name, value in values.items():
        if not isinstance(value, int) or value < 1:
            raise ValueError(f"{name} must be a positive integer, not {value!r}")


def _omission(path: str, st: Stat) -> str:
    if stat.S_ISDIR(st.mode):
        return f"{path} is a symbolic link to a directory"
    if stat.S_ISLNK(st.mode):
        return f"{path} is a symbolic link that leads to no file in this container, so make it relative"
    return f"{path} is no regular file"


def _scan(mount: Mount, top: str, batch: int, workers: int) -> list[tuple[str, int]]:
    """Path and size of every file below `top`. The order is fixed, so that all ranks of a job agree on the indices."""
    omissions: list[str] = []

    def list_dir(path: str) -> list[tuple[str, Stat]]:
        try:
            return [entry for entry in mount.list_dir(path, batch) if not reserved(*entry)]
        except OSError as error:
            if error.errno != errno.EREMOTE or path == top:
                raise
            omissions.append(str(error.strerror))
            return []

    def add(listing: list[tuple[str, Stat]]) -> None:
        for path, st in listing:
            if stat.S_ISDIR(st.mode) and not mount.is_link(path):
                below.append(path)
            elif stat.S_ISREG(st.mode):
                files.append((path, st.size))
            else:
                omissions.append(_omission(path, st))

    files: list[tuple[str, int]] = []
    below = [top]
    with Pipeline(0, workers) as pipeline:
        while below:
            level, below = below, []
            for path in level:
                pipeline.add(partial(list_dir, path), add, 0, here=len(level) == 1)
            pipeline.finish()
    if omissions:
        named = "; ".join(sorted(omissions)[:_NAMED_MAX]) + ("; ..." if len(omissions) > _NAMED_MAX else "")
        warnings.warn(f"The dataset {mount.url(top)} leaves out {len(omissions)} of its entries: {named}", RuntimeWarning, stacklevel=4)
    return sorted(files)


class _Files:
    """What both kinds of dataset share. Users' subclasses often have a `_transform` or an `_epoch`, so such names are mangled."""

    __with_path = False  # a pickle of release 10.0.0 has no such attribute

    def __init__(self, pool: str | None, cont: str | None, path: str | os.PathLike[str] | None, transform_fn: Callable[..., Any],
                 readdir_batch_size: int, dir_cache_size: int, readdir_workers: int, with_path: bool) -> None:
        _require_positive(readdir_batch_size=readdir_batch_size, readdir_workers=readdir_workers)
        if not callable(transform_fn):
            raise TypeError(f"transform_fn must be a function, not {transform_fn!r}")
        self._transform_fn, self.__with_path = transform_fn, with_path
        self._dir_cache_size = dir_cache_size
        self._dirs: dict[str, _native.File] = {}
        self._mount = Mount(pool, cont, writable=False)
        self.objects = _scan(self._mount, absolute(path or "/"), readdir_batch_size, readdir_workers)
        """Path and size of each sample, sorted by path."""

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_dirs": {}}

    def _open_parent(self, parent: str, path: str) -> _native.File:
        directory = self._mount.place(path)[0]
        if len(self._dirs) < self._dir_cache_size:
            self._dirs[parent] = directory
        return directory

    def _recover(self, number: int, path: str) -> bytearray:
        """ERANGE says that the file's size has changed since the listing."""
        if number != errno.ERANGE:
            raise self._mount.error(number, path)
        return bytearray(Reader(self._mount, path).readall())

    def _load(self, samples: Sequence[tuple[str, int]]) -> list[Any]:
        requests = []
        for path, size in samples:
            parent, _, name = path.rpartition("/")
            requests.append((self._dirs.get(parent) or self._open_parent(parent, path), size, name))
        return [self.__transform(result if isinstance(result, bytearray) else self._recover(result, path), path)
                for (path, _), result in zip(samples, _native.read_files(tuple(requests)))]

    def __transform(self, data: bytearray, path: str) -> Any:
        return self._transform_fn(data, path) if self.__with_path else self._transform_fn(data)

    def worker_init(self, worker_id: int | None) -> None:
        """May be given to `DataLoader` as `worker_init_fn`, as DAOS's pydaos requires. Workers need no preparation here."""

    def close(self) -> None:
        """Disconnect."""
        self._dirs = {}
        self._mount.close()

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()


class Dataset(_Files, torch.utils.data.Dataset):
    """A map-style dataset of all files below a directory of a POSIX container.

    `objects` has the paths and sizes of the files, sorted by path. The listing follows relative symbolic links to files, and skips
    reserved names. A `RuntimeWarning` names what else it leaves out: other symbolic links, links to containers, and special files.

    The files of a batch are read in two round trips, up to 256 at a time. Use `with_path` for labels. A subclass that overrides
    `__getitem__` reads one file at a time, unless it overrides `__getitems__` too.

    Args:
        pool, cont: labels or UUIDs. `CONTAINER@SNAPSHOT` reads the files as they were in that snapshot.
        path: the directory, from the container's root. The default is the root.
        transform_fn: makes a sample of the contents of a file, which it gets as a `bytearray`.
        readdir_batch_size: the entries per call when directories are listed.
        dir_cache_size: how many directories stay open.
        readdir_workers: how many threads list directories.
        with_path: `transform_fn` also gets the file's path, as it is in `objects`. Without a transform, a sample is that pair.
    """

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | os.PathLike[str] | None = None,
                 transform_fn: Callable[..., Any] = transform_fn_default, readdir_batch_size: int = LIST_BATCH,
                 dir_cache_size: int = 65536, readdir_workers: int = 16, *, with_path: bool = False) -> None:
        super().__init__(pool, cont, path, transform_fn, readdir_batch_size, dir_cache_size, readdir_workers, with_path)

    def __len__(self) -> int:
        return len(self.objects)

    def __getitem__(self, idx: int) -> Any:
        return self._load([self.objects[idx]])[0]

    def __getitems__(self, indices: Sequence[int]) -> list[Any]:
        """The samples of a batch, read in parallel. `DataLoader` calls this.

        The `__getitem__` of a subclass is called for each index. It may mean another file by that, so it reads one at a time.
        """
        if type(self).__getitem__ is not Dataset.__getitem__ and type(self).__getitems__ is Dataset.__getitems__:
            return [self[idx] for idx in indices]
        return self._load([self.objects[idx] for idx in indices])


class IterableDataset(_Files, torch.utils.data.IterableDataset):
    """An iterable dataset that reads `batch_size` files at a time. The other arguments are those of `Dataset`.

    The workers of a `DataLoader` each read their own share of the files. With `rank` and `world_size`, so do the ranks of a job. Their
    shares differ by at most one file, and `drop_last` leaves out the last files to make them equal.

    With `shuffle`, the files are shuffled before they are divided. The order depends only on `seed`, which all ranks must share, and on
    `set_epoch()`.
    """

    __epoch: torch.Tensor | None = None  # a pickle of release 10.0.0 has no such attribute

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | os.PathLike[str] | None = None,
                 transform_fn: Callable[..., Any] = transform_fn_default, readdir_batch_size: int = LIST_BATCH,
                 batch_size: int = 32, dir_cache_size: int = 65536, readdir_workers: int = 16, *, rank: int = 0, world_size: int = 1,
                 drop_last: bool = False, with_path: bool = False, shuffle: bool = False, seed: int = 0) -> None:
        _require_positive(batch_size=batch_size, world_size=world_size)
        if not isinstance(rank, int) or not 0 <= rank < world_size:
            raise ValueError(f"rank must be an integer from 0 to world_size - 1, which is {world_size - 1}, not {rank!r}")
        self._batch_size, self._rank, self._world_size, self._drop_last = batch_size, rank, world_size, drop_last
        self.__seed = operator.index(seed)
        # In shared memory, so that persistent workers see a new epoch too.
        self.__epoch = torch.zeros((), dtype=torch.int64, device="cpu").share_memory_() if shuffle else None
        super().__init__(pool, cont, path, transform_fn, readdir_batch_size, dir_cache_size, readdir_workers, with_path)

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)
        if self.__epoch is not None:
            self.__epoch.share_memory_()

    def set_epoch(self, epoch: int) -> None:
        """Choose the order of the next pass. Call it on all ranks before each pass, and never during one. The first epoch is 0."""
        epoch = operator.index(epoch)
        if self.__epoch is not None:
            self.__epoch.fill_(epoch)

    def __share(self) -> list[tuple[str, int]]:
        worker, nr = torch.utils.data.get_worker_info(), len(self.objects)
        of_rank = slice(self._rank, nr - (nr % self._world_size if self._drop_last else 0), self._world_size)
        of_worker = slice(None) if worker is None else slice(worker.id, None, worker.num_workers)
        if self.__epoch is None:
            return self.objects[of_rank][of_worker]
        generator = torch.Generator().manual_seed(random.Random(f"{self.__seed} {int(self.__epoch)}").getrandbits(63))
        return [self.objects[idx] for idx in torch.randperm(nr, generator=generator, device="cpu")[of_rank][of_worker].tolist()]

    def __iter__(self) -> Iterator[Any]:
        share = self.__share()
        for begin in range(0, len(share), self._batch_size):
            yield from self._load(share[begin:begin + self._batch_size])

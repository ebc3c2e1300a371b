"""Checkpoint files."""
from __future__ import annotations

import dataclasses
import os
import stat
from typing import Any, BinaryIO

from .._classes import class_id
from .._mount import Mount, absolute
from .._streams import CALL_BYTES, MIB, BufferedReader, Options, Reader, WriteBuffer
from .._whole import SMALLEST_BYTES, WholeFile


class Checkpoint:
    """Reads and writes checkpoint files in a POSIX container.

    Args:
        pool, cont: labels or UUIDs.
        prefix: the directory of relative file names.
        mode: the permissions of new files, less the umask. A file that is replaced keeps its own.
        open_flags: with `os.O_EXCL` the file must be new, and without `os.O_CREAT` it must exist. `os.O_RDONLY` only reads.
        class_name: the object class of new files, such as "OC_EC_2P1GX". The default is the directory's.
        file_chunk_size: the DFS chunk size of new files in bytes. 0 is the directory's.
        transfer_chunk_size: the bytes per call of libdfs. 0 does not divide the caller's buffer.
        chunks_limit: if not 0, a lower limit than `workers`.
        workers: how many calls of libdfs are in flight. They need no threads or processes.
    """

    def __init__(self, pool: str, cont: str, prefix: str | os.PathLike[str] = "/", mode: int = stat.S_IFREG | 0o644,
                 open_flags: int = os.O_CREAT | os.O_RDWR, class_name: str = "OC_UNKNOWN", file_chunk_size: int = 0,
                 transfer_chunk_size: int = 64 * MIB, chunks_limit: int = 0, workers: int = 4) -> None:
        for name, value, least in (("file_chunk_size", file_chunk_size, 0), ("transfer_chunk_size", transfer_chunk_size, 0),
                                   ("chunks_limit", chunks_limit, 0), ("workers", workers, 1)):
            if not isinstance(value, int) or value < least:
                raise ValueError(f"{name} must be an integer of at least {least}, not {value!r}")
        if open_flags & os.O_APPEND:
            raise ValueError("open_flags must not contain O_APPEND: a checkpoint is written as a whole")
        self._prefix = prefix
        self._options = Options(mode, open_flags, class_id(class_name), file_chunk_size, transfer_chunk_size or CALL_BYTES,
                                min(workers, chunks_limit or workers))
        self._mount = Mount(pool, cont, writable=open_flags & os.O_ACCMODE != os.O_RDONLY)

    def _path(self, file: str | os.PathLike[str]) -> str:
        if not file:
            raise ValueError("a file name is required")
        return absolute(self._prefix, file)

    def reader(self, file: str | os.PathLike[str], stream: BinaryIO | None = None) -> BinaryIO:
        """Read the whole file into `stream`, or into a new `io.BytesIO`, and return that stream rewound.

        For a file of 16 MiB or more, the new stream frees what `readinto()` has delivered, so `torch.load()` does not double the memory.
        It keeps the file open, and fetches those bytes again if they are needed again. That works after the file was replaced or
        removed, but raises ESTALE if somebody has written into it.
        """
        source = Reader(self._mount, self._path(file), self._options)
        if stream is None and source.size >= SMALLEST_BYTES:
            return WholeFile(source)
        with source:
            if stream is None:
                return source.load()
            while piece := source.load(32 * MIB).getvalue():
                stream.write(piece)
        stream.seek(0)
        return stream

    def open(self, file: str | os.PathLike[str]) -> BufferedReader:
        """A seekable stream that reads on demand. Unlike `reader()`, it does not hold the file in memory."""
        return BufferedReader(self._mount, self._path(file), self._options)

    def writer(self, file: str | os.PathLike[str], ensure_path: bool = True) -> WriteBuffer:
        """A stream for `torch.save()`. The file appears when the stream is closed. `ensure_path` creates missing directories.

        The stream sends large tensors in parallel chunks from their own memory. It copies small writes and the last 64 MiB of a large
        one, and stores them while PyTorch prepares the next tensor. That takes up to 136 MiB, and a later call may raise an error.
        """
        return WriteBuffer(self._mount, self._path(file), dataclasses.replace(self._options, makes_directories=ensure_path))

    def close(self) -> None:
        """Disconnect. Streams that are open can still be used."""
        self._mount.close()

    def __enter__(self) -> Checkpoint:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()

"""Writing behind a caller that computes between its writes, as torch.save() does with the checksum of each tensor."""
from __future__ import annotations

import mmap
import os
import threading
from typing import Callable

from . import _native
from ._workers import Job, Workers

BEHIND_BYTES = 64 * 1024 * 1024


class WriteBehind:
    """Stores one piece at a time on a thread of its own. Its two buffers take memory only as they fill."""

    def __init__(self) -> None:
        self._buffers = [mmap.mmap(-1, BEHIND_BYTES, mmap.MAP_PRIVATE) for _ in range(2)]
        self._thread = Workers(1)
        self._pending: Job | None = None
        self._pid = os.getpid()

    def start(self, data: memoryview, store: Callable[[memoryview], None]) -> None:
        """Copy at most BEHIND_BYTES, wait for the piece before, and call `store` with the copy."""
        self._buffers.reverse()
        copy = memoryview(self._buffers[0])[:len(data)]
        _native.copy(copy, data)
        self.wait()
        begun = threading.Event()

        def run() -> None:
            begun.set()
            store(copy)
        self._pending = Job(run)
        self._thread.submit(self._pending)
        begun.wait()  # else a caller that keeps the GIL would hold the thread up

    def wait(self) -> None:
        """Raises the error of the piece that was under way."""
        if self._pid != os.getpid():
            raise ValueError("a forked child cannot continue its parent's file")
        if self._pending is not None:
            self._pending.result()
            self._pending = None

    def end(self) -> None:
        """Wait without raising, and let the thread go."""
        if self._pid == os.getpid():
            if self._pending is not None:
                self._pending.cancel()
            self._thread.close()

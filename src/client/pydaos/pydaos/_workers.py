"""A pool of threads that a signal handler may interrupt, and may use itself.

`ThreadPoolExecutor` starts a thread under a lock of the whole process, so a handler that saves a checkpoint would wait for ever.
After an exception in that place it also forgets the thread, which then runs its job while the caller goes on.
"""
from __future__ import annotations

import sys
import threading
import weakref
from functools import partial
from queue import SimpleQueue
from typing import Any, Callable

from ._signals import start_thread


class Job:
    """A call that may be repeated without harm."""

    def __init__(self, call: Callable[[], Any]) -> None:
        self._call: Callable[[], Any] | None = call  # None: it has ended, or is cancelled
        self._result: Any = None
        self._failure: BaseException | None = None
        self._running, self._pending = threading.Lock(), threading.Lock()
        self._pending.acquire()

    def run_here(self) -> None:
        """In the owner's thread, which gets the exception at once."""
        if self._call is not None:
            self._result = self._call()
            self._call = None

    def run_in_worker(self) -> None:
        with self._running:
            try:
                self.run_here()
            except BaseException as failure:
                self._failure, self._call = failure, None
        self._pending.release()

    def done(self) -> bool:
        return self._call is None

    def result(self) -> Any:
        """Wait for a job that was submitted or has run."""
        if sys.is_finalizing():  # the other threads have stopped for good
            self.run_here()
        elif not self.done():
            with self._pending:
                pass
        if self._failure is not None:
            raise self._failure
        return self._result

    def cancel(self) -> None:
        """Afterwards the call does not run, and never will."""
        self._call = None
        if not sys.is_finalizing():
            with self._running:
                self._failure = None  # its traceback forms a cycle, which would keep files open


def _serve(queue: SimpleQueue[object], owner: weakref.ref[Workers]) -> None:
    """Anything but a job ends all threads. `owner` is kept for its callback, which sends such a thing."""
    while isinstance(job := queue.get(), Job):
        job.run_in_worker()
        del job
    queue.put(job)


class Workers:
    """Up to `nr` threads, which end at the latest with this object. Its owner must wait for each job, or cancel it."""

    def __init__(self, nr: int) -> None:
        self._queue: SimpleQueue[object] = SimpleQueue()
        self._nr = nr
        self._threads: list[int] = []

    def submit(self, job: Job) -> None:
        """The job runs in the caller's thread if there is no other, as when a save goes on while the interpreter ends."""
        if len(self._threads) < self._nr and not sys.is_finalizing():
            owner = weakref.ref(self, self._queue.put)  # a __del__ would swallow the exception of a handler
            start_thread(partial(_serve, self._queue, owner), self._threads)
        if self._threads and not sys.is_finalizing():
            self._queue.put(job)
        else:
            job.run_here()

    def close(self) -> None:
        self._queue.put(None)

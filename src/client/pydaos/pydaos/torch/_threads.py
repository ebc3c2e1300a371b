"""Work that a few threads do ahead of their caller."""
from __future__ import annotations

from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Callable

THREAD_NR = 4


class Pipeline:
    """Runs jobs on a few threads, and gives their results to callbacks, in order and in the caller's thread.

    The weights of the unfinished jobs add up to at most `limit`, unless there is only one. When the `with` block has ended, no job runs.
    """

    def __init__(self, limit: int) -> None:
        self._limit, self._weight = limit, 0
        self._threads = ThreadPoolExecutor(THREAD_NR, "pydaos")
        self._jobs: deque[tuple[Future[Any], Callable[[Any], None], int]] = deque()

    def _finish_one(self) -> None:
        future, then, weight = self._jobs.popleft()
        self._weight -= weight
        then(future.result())

    def make_room(self, weight: int) -> None:
        """Call this before preparing a job."""
        while self._jobs and (self._weight + weight > self._limit or self._jobs[0][0].done()):
            self._finish_one()

    def add(self, job: Callable[[], Any], then: Callable[[Any], None], weight: int, here: bool) -> None:
        """With `here`, the job runs in the caller's thread."""
        future: Future[Any] | None = None
        if not here:
            try:
                future = self._threads.submit(job)
            except RuntimeError:  # there are no new threads, as when a save goes on while the interpreter ends
                self._threads.shutdown()  # an earlier thread may have taken the job all the same
        if future is None:
            future = Future()
            future.set_result(job())
        self._jobs.append((future, then, weight))
        self._weight += weight

    def finish(self) -> None:
        while self._jobs:
            self._finish_one()

    def __enter__(self) -> Pipeline:
        return self

    def __exit__(self, kind: Any, error: Any, traceback: Any) -> None:
        try:
            if kind is None:
                self.finish()
        finally:
            self._threads.shutdown(cancel_futures=True)

"""Work that a few threads do ahead of their caller."""
from __future__ import annotations

from collections import deque
from typing import Any, Callable

from .._workers import Job, Workers

THREAD_NR = 4


class Pipeline:
    """Runs jobs on a few threads, and gives their results to callbacks, in order and in the caller's thread.

    The weights of the unfinished jobs add up to at most `limit`, unless there is only one. When the `with` block has ended, no job runs.
    """

    def __init__(self, limit: int, thread_nr: int = THREAD_NR) -> None:
        self._limit, self._weight = limit, 0
        self._threads = Workers(thread_nr)
        self._jobs: deque[tuple[Job, Callable[[Any], None], int]] = deque()

    def _finish_one(self) -> None:
        job, then, weight = self._jobs[0]
        result = job.result()
        self._jobs.popleft()  # not earlier, because an exception may end the wait
        self._weight -= weight
        then(result)

    def make_room(self, weight: int) -> None:
        """Call this before preparing a job."""
        while self._jobs and (self._weight + weight > self._limit or self._jobs[0][0].done()):
            self._finish_one()

    def add(self, call: Callable[[], Any], then: Callable[[Any], None], weight: int, here: bool) -> None:
        """With `here`, the job runs in the caller's thread."""
        job = Job(call)
        self._jobs.append((job, then, weight))
        self._weight += weight
        if here:
            job.run_here()
        else:
            self._threads.submit(job)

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
            for job, _, _ in reversed(self._jobs):  # first those that have not begun
                job.cancel()
            self._threads.close()

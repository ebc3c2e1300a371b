"""Calls that a signal handler must not interrupt. Python runs those handlers only in the main thread."""
from __future__ import annotations

import _thread
import gc
import sys
import threading
from typing import Callable, TypeVar

Result = TypeVar("Result")


def start_thread(run: Callable[[], None], threads: list[int]) -> None:
    """Start a thread and list it, with no handler in between. `threading.Thread` takes locks that interrupted code may hold.

    The list stays as it is if the interpreter ends, or the process has too many threads.
    """
    nr = len(threads)
    try:
        threads.extend(map(_thread.start_new_thread, [run], [()]))
    except RuntimeError:
        if len(threads) > nr:  # it came from a handler
            raise


def uninterrupted(call: Callable[[], Result]) -> Result:
    """Run `call` outside the main thread. If a signal handler raises an exception, wait for the call before passing it on."""
    if sys.is_finalizing() or threading.get_ident() != threading.main_thread().ident:
        return call()
    done = threading.Lock()
    threads: list[int] = []
    results: list[Result] = []
    failures: list[BaseException] = []

    def run() -> None:
        try:
            results.append(call())
        except BaseException as failure:
            failures.append(failure)
        done.release()

    def wait() -> None:
        if threads:
            with done:
                pass

    done.acquire()
    collects = gc.isenabled()
    try:
        gc.disable()  # a finalizer in the other thread could wait for a lock of this one, such as that of a logging handler
        start_thread(run, threads)
        if not threads:
            run()
        wait()
    finally:
        try:
            wait()
        finally:
            if collects:
                gc.enable()
        if failures:
            raise failures.pop()
    return results[0]

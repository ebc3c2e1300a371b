"""Counting the flushes that clients wait for one after another, with hold_flushes.c in the engines."""
import contextlib
import os
import select
import socket
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from .procs import Failed, thread_files

LOOK_S, QUIET_LOOKS = 0.001, 3


def all_sleep(pids: list[int]) -> bool:
    return not any(text.rsplit(")", 1)[1][1] in "RD" for pid in pids for text in thread_files(pid, "stat").values())


def serial_flushes(path: str, pids: list[int], most_bytes: int, work: Callable[[], object]) -> int:
    """Runs work. Flushes of up to most_bytes wait until all threads of the processes sleep, and then go together and count as one."""
    with ThreadPoolExecutor(1) as pool, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen(socket.SOMAXCONN)
        held: list[socket.socket] = []
        count = quiet_nr = 0
        try:
            done = pool.submit(work)
            while not done.done():
                if select.select([listener], [], [], LOOK_S)[0]:
                    held.append(listener.accept()[0])
                    if int.from_bytes(held[-1].recv(8), sys.byteorder) > most_bytes:
                        held.pop().close()
                    quiet_nr = 0
                else:
                    quiet_nr = quiet_nr + 1 if held and all_sleep(pids) else 0
                if quiet_nr == QUIET_LOOKS:
                    count, quiet_nr = count + 1, 0
                    release(held)
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)
            release(held)
    done.result()
    if count == 0:
        raise Failed("no engine has asked before a flush")
    return count


def release(held: list[socket.socket]) -> None:
    while held:
        held.pop().close()

"""The connection between the two supervisors of a node. A message is a JSON object with descriptors."""
import contextlib
import json
import os
import queue
import socket
import threading
from collections.abc import Iterator, Sequence
from typing import Any, Optional

FD_MAX = 253
BYTES_MAX = 1 << 17


def close_all(fds: Sequence[int]) -> None:
    for fd in fds:
        os.close(fd)


def receive(connection: socket.socket) -> tuple[bytes, list[int]]:
    """Return the next message, or no bytes at the end."""
    while True:
        with contextlib.suppress(ConnectionResetError):  # the kernel reports that before the last messages
            return socket.recv_fds(connection, BYTES_MAX, FD_MAX)[:2]


class Link:
    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.outbox: queue.Queue[Optional[tuple[bytes, list[int]]]] = queue.Queue()
        self.writer = threading.Thread(target=self.write, daemon=True)
        self.writer.start()
        self.synced = False  # the other side has told of all its mounts
        self.asked = False  # this side has asked to leave
        self.may_leave = False
        self.other_leaves = False

    def send(self, message: dict[str, Any], fds: Sequence[int] = ()) -> None:
        """Queue a message. This never waits for the other side."""
        self.outbox.put((json.dumps(message).encode(), [os.dup(fd) for fd in fds]))

    def write(self) -> None:
        while item := self.outbox.get():
            with contextlib.suppress(ConnectionError):
                socket.send_fds(self.connection, [item[0]], item[1])
            close_all(item[1])

    def messages(self) -> Iterator[tuple[dict[str, Any], list[int]]]:
        while (message := receive(self.connection))[0]:
            yield json.loads(message[0]), message[1]

    def flush(self) -> None:
        """Send what is queued, and nothing after it."""
        self.outbox.put(None)
        self.writer.join()

"""A system with certificates beside an insecure one, both with one target in memory."""
from typing import Any

from ..system import MEMORY
from ..versus import Versus, small_system


def run(bench: Any) -> None:
    with small_system(bench, MEMORY, "cksum:crc32") as secure, small_system(bench, MEMORY, "cksum:crc32", secure=False) as insecure:
        Versus(bench, "stack", "insecure").libdfs("secure", (secure, insecure), lambda row: 0.97, ("1 MiB", "4 KiB"))

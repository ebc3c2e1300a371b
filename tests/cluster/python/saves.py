"""The order of overlapping saves, without PyTorch, in the container tank/files."""
from __future__ import annotations

import itertools
import os
import pickle
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from pydaos._mount import Mount
from pydaos._saves import Save, _Order
from pydaos._streams import Reader, WriteBuffer

MOUNT = Mount("tank", "files", writable=True)


class Written:
    """A save whose ranks have written their files."""

    def __init__(self, top: str, lone_rank: int | None = None) -> None:
        self.ranks = [Save(MOUNT, top, lone_rank) for _ in range(2 if lone_rank is None else 1)]
        self.files = {save.new_file_name(rank) for rank, save in enumerate(self.ranks, lone_rank or 0)}
        for name in self.files:
            WriteBuffer(MOUNT, f"{top}/{name}").close()

    def finish(self) -> Written:
        self.ranks[0].publish(pickle.dumps(self.files), self.files)
        return self


class Saves(unittest.TestCase):
    def setUp(self) -> None:
        self.top = f"/{self.id()}"
        MOUNT.makedirs(self.top)

    def names(self) -> set[str]:
        return {os.path.basename(path) for path, _ in MOUNT.list_dir(self.top)}

    def checkpoint(self) -> set[str]:
        files: set[str] = pickle.loads(Reader(MOUNT, f"{self.top}/.metadata").readall())
        self.assertLessEqual(files, self.names())
        return files

    def test_latest_stays_in_any_order(self) -> None:
        for order in itertools.permutations(range(3)):
            saves = [Written(self.top) for _ in order]
            for done, idx in enumerate(order, 1):
                saves[idx].finish()
                self.assertEqual(self.checkpoint(), saves[max(order[:done])].files)
            self.assertEqual(self.names(), saves[-1].files | {".metadata"})

    def test_saves_finish_at_once(self) -> None:
        with ThreadPoolExecutor(4) as threads:
            for _ in range(10):
                saves = list(threads.map(Written.finish, [Written(self.top) for _ in range(4)]))
                self.assertEqual(self.checkpoint(), saves[-1].files)
                self.assertEqual(len(self.names()), 3)

    def test_late_thread_keeps_its_place(self) -> None:
        with ThreadPoolExecutor(1, "AsyncCheckpointExecutor") as thread:
            thread.submit(int)
            final = Written(self.top).finish()
            thread.submit(Written, self.top).result().finish()
        self.assertEqual(self.names(), final.files | {".metadata"})

    def test_callback_saves_in_the_same_thread(self) -> None:
        with ThreadPoolExecutor(1, "AsyncCheckpointExecutor") as thread:
            thread.submit(Written, self.top).result().finish()
            Written(self.top).finish()
            final = thread.submit(Written, self.top).result().finish()
        self.assertEqual(self.checkpoint(), final.files)

    def test_leftovers_go(self) -> None:
        Written(self.top)
        for name in "__7_ffffffffffffffff.distcp", "notes":
            WriteBuffer(MOUNT, f"{self.top}/{name}").close()
        self.assertEqual(Written(self.top).finish().files | {".metadata", "notes"}, self.names())

    def test_clock_behind(self) -> None:
        Written(self.top).finish()
        with mock.patch("time.time_ns", return_value=5), mock.patch("pydaos._saves._ORDER", _Order()):
            self.assertEqual(Written(self.top).finish().files | {".metadata"}, self.names())

    def test_missing_file_keeps_the_checkpoint(self) -> None:
        old, new = Written(self.top).finish(), Written(self.top)
        MOUNT.remove(f"{self.top}/{min(new.files)}")
        self.assertRaisesRegex(FileNotFoundError, "save again", new.finish)
        self.assertEqual(self.checkpoint(), old.files)

    def test_lone_rank_beside_a_collective_save(self) -> None:
        collective, early, late = Written(self.top), Written(self.top, 0), Written(self.top, 1)
        early.finish()
        collective.finish()
        self.assertRaises(FileExistsError, late.finish)
        self.assertEqual(self.checkpoint(), collective.files)


if __name__ == "__main__":
    unittest.main()

"""The fsspec file system and the streams below it, in the container tank/files. $MOUNT is an uncached mount of it."""
import array
import errno
import os
import pathlib
import pickle
import random
import unittest
from unittest import mock

import fsspec

MIB = 1 << 20


class Files(unittest.TestCase):
    def setUp(self):
        self.fs = fsspec.filesystem("daos")  # nothing has imported pydaos
        self.top = f"tank/files/{self.id()}"
        self.mounted = pathlib.Path(os.environ["MOUNT"], self.id())
        self.fs.mkdir(self.top)

    def test_pieces_of_all_sizes(self):
        data = random.Random(1).randbytes(26 * MIB + 5)
        with self.fs.open(f"{self.top}/f", "wb") as file:
            for end in (0, 3, 17 * MIB + 1, 17 * MIB + 2, len(data)):
                file.write(memoryview(data)[file.tell():end])
            self.assertEqual(file.write(array.array("I", [0x01010101])), 4)
        data += b"\1" * 4
        self.assertTrue((self.mounted / "f").read_bytes() == data)
        self.assertTrue(self.fs.cat(f"{self.top}/f") == data)
        self.assertEqual(self.fs.cat_file(f"{self.top}/f", MIB - 2, MIB + 7), data[MIB - 2:MIB + 7])
        with self.fs.open(f"{self.top}/f") as file:
            file.seek(-6, os.SEEK_END)
            self.assertEqual((file.read(100), file.read(1)), (data[-6:], b""))

    def test_holes_and_empty_files(self):
        with open(self.mounted / "sparse", "wb") as file:
            file.write(b"a")
            file.truncate(3 * MIB)
        self.assertTrue(self.fs.cat(f"{self.top}/sparse") == b"a" + bytes(3 * MIB - 1))
        self.fs.touch(f"{self.top}/empty")
        self.assertEqual(self.fs.cat(f"{self.top}/empty"), b"")

    def test_text_and_modes(self):
        url = f"daos://{self.top}/new dir/größe #1.txt"
        for mode, text in (("w", "old\n"), ("w", "één\n"), ("a", "two\n")):
            with fsspec.open(url, mode, encoding="utf-8") as file:
                file.write(text)
        with fsspec.open(url, "r", encoding="utf-8") as file:
            self.assertEqual(list(file), ["één\n", "two\n"])
        self.assertRaises(FileExistsError, self.fs.open, url, "xb")
        self.assertRaisesRegex(ValueError, "mode", self.fs.open, url, "r+b")

    def test_permissions_are_kept(self):
        self.fs.pipe(f"{self.top}/f", b"old")
        (self.mounted / "f").chmod(0o600)
        self.fs.pipe(f"{self.top}/f", b"new")
        self.assertEqual(self.fs.info(f"{self.top}/f")["mode"], 0o100600)

    def test_whole_or_not_at_all(self):
        path = f"{self.top}/f"
        self.fs.pipe(path, b"old")
        with self.assertRaises(ZeroDivisionError), self.fs.open(path, "wb") as file:
            file.write(bytes(9 * MIB))
            self.assertEqual(self.fs.cat(path), b"old")
            1 / 0
        file = self.fs.open(path, "wb")
        with mock.patch("pydaos._native.write", side_effect=OSError(errno.ENOSPC, "")):
            self.assertRaisesRegex(OSError, f"No space.*daos://{path}", file.write, bytes(9 * MIB))
        self.assertRaisesRegex(OSError, "No space", file.close)
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(path)), (["f"], b"old"))
        with self.fs.transaction:
            self.fs.pipe(path, b"new")
            self.assertEqual(self.fs.cat(path), b"old")
        self.assertEqual((os.listdir(self.mounted), self.fs.cat(path)), (["f"], b"new"))

    def test_replaced_while_read(self):
        self.fs.pipe(f"{self.top}/f", b"old")
        with self.fs.open(f"{self.top}/f") as file:
            os.truncate(self.mounted / "f", 1)
            self.assertRaisesRegex(OSError, "Stale", file.read)

    def test_child_leaves_the_file_alone(self):
        with self.fs.open(f"{self.top}/f", "wb") as file:
            file.write(b"parent")
            pid = os.fork()
            if pid == 0:
                file.__del__()
                self.fs.close()
                os._exit(0)
            os.waitpid(pid, 0)
            self.assertFalse(self.fs.exists(f"{self.top}/f"))
        self.assertEqual(pickle.loads(pickle.dumps(self.fs)).cat(f"{self.top}/f"), b"parent")

    def test_names(self):
        fs, top = self.fs, self.top
        fs.pipe({f"{top}/a/b/x.txt": b"x", f"{top}/a/y.txt": b"yy", f"{top}/keep/z": b"z"})
        os.symlink("../keep", self.mounted / "a/link")
        self.assertEqual([(e["name"], e["type"]) for e in fs.ls(f"{top}/a")],
                         [(f"{top}/a/b", "directory"), (f"{top}/a/link", "directory"), (f"{top}/a/y.txt", "file")])
        self.assertEqual((fs.size(f"{top}/a/y.txt"), fs.glob(f"{top}/a/*.txt")), (2, [f"{top}/a/y.txt"]))
        self.assertAlmostEqual(fs.modified(f"{top}/a/y.txt").timestamp(), (self.mounted / "a/y.txt").stat().st_mtime, 3)
        fs.mv(f"{top}/a", f"{top}/c", recursive=True)
        fs.copy(f"{top}/c/y.txt", f"{top}/y.txt")
        self.assertRaises(OSError, fs.rm, f"{top}/c")
        fs.rm(f"{top}/c", recursive=True)
        self.assertEqual(fs.find(top), [f"{top}/keep/z", f"{top}/y.txt"])
        fs.rm(f"{top}/*.txt")
        self.assertEqual(os.listdir(self.mounted), ["keep"])

    def test_mapper(self):
        store = fsspec.get_mapper(f"daos://{self.top}/store")
        store.update({"array/0.0": b"a", ".attributes": b"{}", "gone": b"x"})
        del store["gone"]
        self.assertEqual(dict(store), {"array/0.0": b"a", ".attributes": b"{}"})

    def test_errors(self):
        self.fs.pipe(f"{self.top}/f", b"x")
        for error, path, mode in ((FileNotFoundError, f"{self.top}/none", "rb"), (IsADirectoryError, self.top, "rb"),
                                  (IsADirectoryError, self.top, "wb"), (NotADirectoryError, f"{self.top}/f/g", "rb"),
                                  (OSError, f"{self.top}/{'n' * 256}", "wb"), (FileNotFoundError, "tank/nocont", "rb"),
                                  (FileNotFoundError, "nopool/files", "rb"), (OSError, "tank/dicts", "rb")):
            with self.subTest(path), self.assertRaises(error) as caught:
                self.fs.open(path, mode)
            self.assertEqual(caught.exception.filename, f"daos://{path}")
        self.assertRaises(PermissionError, self.fs.ls, "tank/home")  # root's
        self.assertRaisesRegex(OSError, "POOL/CONTAINER", self.fs.ls, "tank")
        self.assertRaises(NotADirectoryError, self.fs.rmdir, f"{self.top}/f")
        self.assertRaises(OSError, self.fs.rm, "tank/files", recursive=True)
        self.assertRaises(ValueError, self.fs.open, f"{self.top}/a\0b")
        self.assertEqual(os.listdir(self.mounted), ["f"])


if __name__ == "__main__":
    unittest.main(verbosity=2)

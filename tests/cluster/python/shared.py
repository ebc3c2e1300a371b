"""A second user in the container tank/files, whose directory /shared the test has filled, and that user's eviction."""
import errno
import os
import subprocess
import unittest

import fsspec

import pydaos

TOP = "tank/files/shared"


class Shared(unittest.TestCase):
    def setUp(self):
        self.fs = fsspec.filesystem("daos")

    def test_refused(self):
        fs = self.fs
        for call, *args in ((fs.cat_file, f"{TOP}/private"), (fs.info, f"{TOP}/closed/f"), (fs.exists, f"{TOP}/closed/f"),
                            (fs.ls, f"{TOP}/closed"), (fs.pipe_file, f"{TOP}/public", b"x"), (fs.rm, f"{TOP}/public"),
                            (fs.rm, f"{TOP}/closed", True), (fs.mv, f"{TOP}/public", f"{TOP}/moved"), (fs.mkdir, "tank/files/new")):
            with self.subTest(f"{call.__name__} {args}"):
                self.assertRaises(PermissionError, call, *args)
        self.assertEqual(fs.cat([f"{TOP}/public", f"{TOP}/by_acl"]), {f"{TOP}/public": b"public\n", f"{TOP}/by_acl": b"by_acl\n"})
        self.assertEqual([name for name in fs.find(TOP) if "closed" in name], [])

    def test_new_files(self):
        self.addCleanup(os.umask, os.umask(0o007))
        self.fs.pipe(f"{TOP}/own/f", b"x")
        group = self.fs.info(TOP)["gid"]
        self.assertEqual([(e["mode"], e["uid"], e["gid"]) for e in map(self.fs.info, (f"{TOP}/own", f"{TOP}/own/f"))],
                         [(0o42770, os.getuid(), group), (0o100660, os.getuid(), group)])

    def test_evicted(self):
        fs, path = self.fs, f"{TOP}/public"
        with pydaos.DCont("tank", "dicts", open_mode="RO") as cont, fs.open(path) as file:
            for name in "files", "dicts":
                subprocess.run(["daos", "container", "evict", "tank", name], check=True)
            for call, *args in ((fs.exists, path), (fs.isfile, path), (fs.isdir, TOP), (fs.find, TOP), (fs.glob, f"{TOP}/*"),
                                (fs.cat, path), (file.read,)):
                with self.subTest(call.__name__), self.assertRaisesRegex(OSError, "evicted") as caught:
                    call(*args)
                self.assertEqual(caught.exception.errno, errno.ECONNABORTED)
            self.assertRaisesRegex(pydaos.PyDError, "evicted", cont.get, "none")
            fs.close()
            self.assertTrue(fs.exists(path))


if __name__ == "__main__":
    unittest.main(verbosity=2)

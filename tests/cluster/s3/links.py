"""pydaos and the S3 gateway beside the link /refused/link of the container tank/home, for mount/test_links.sh."""
import errno
import os
import unittest

import fsspec
from client import Client

FILES = ["refused/.daos-copy.notes", "refused/own"]


class Links(unittest.TestCase):
    def test_fsspec(self) -> None:
        fs, top = fsspec.filesystem("daos"), "tank/home/refused"
        link = f"{top}/link"
        for call, *arguments in ((fs.ls, link), (fs.find, link), (fs.glob, f"{link}/*"), (fs.exists, f"{link}/dir"), (fs.rmdir, link),
                                 (fs.rm, link, True), (fs.rm, f"{link}/dir/file"), (fs.pipe, f"{link}/new", b""), (fs.pipe, link, b""),
                                 (fs.mkdir, f"{link}/a/b"), (fs.mv, f"{top}/own", link), (fs.mv, f"{link}/dir", f"{top}/dir"),
                                 (fs.open, f"{link}/log", "a"), (fs.get_mapper(link).get, "dir/file")):
            with self.subTest(call.__name__), self.assertRaisesRegex(OSError, "/refused/link links to another container") as caught:
                call(*arguments)
        self.assertEqual(caught.exception.errno, errno.EREMOTE)
        self.assertEqual(fs.cat(caught.exception.strerror.split()[-1]), b"inside\n")
        self.assertTrue(fs.isdir(link))
        with self.assertWarnsRegex(RuntimeWarning, "link are left out"):
            self.assertEqual(fs.find(top), [f"tank/home/{name}" for name in FILES])

    def test_s3(self) -> None:
        s3, link = Client(os.environ["GATEWAYS"]), "/home/refused/link"
        for number, reply in enumerate((
                s3("GET", f"{link}/dir/file"), s3("GET", f"{link}/dir/file", {"tagging": ""}), s3("DELETE", f"{link}/dir/file"),
                s3("DELETE", f"{link}/"), s3.put(f"{link}/", b""), s3.put(link, b"x"), s3.put(f"{link}/a/b", b"x"),
                s3.put(f"{link}/large", bytes(40000)), s3("POST", f"{link}/parts", {"uploads": ""}),
                s3.put("/home/copy", b"", {"x-amz-copy-source": f"{link}/dir/file"}),
                s3.put(f"{link}/copy", b"", {"x-amz-copy-source": "/home/refused/own"}),
                s3("POST", "/home", {"delete": ""}, None, b"<Delete><Object><Key>refused/link/x</Key></Object></Delete>"),
                *(s3("GET", "/home", {"prefix": f"refused/link{end}"}) for end in ("", "/", "/dir/f")))):
            with self.subTest(number):
                self.assertIn(b"InvalidRequest</Code><Message>refused/link links to the container daos://", reply.body)
        self.assertEqual(s3("GET", "/home", {"prefix": "refused/"}).ok().all("Contents/Key"), FILES)
        s3.put("/home/stored/.daos-backup/f", b"").ok()
        self.assertEqual(s3("GET", "/home", {"prefix": "stored/"}).ok().all("Contents/Key"), ["stored/.daos-backup/f"])


if __name__ == "__main__":
    unittest.main()

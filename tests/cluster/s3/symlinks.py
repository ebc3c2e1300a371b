"""The gateway beside symbolic links. The first of $GATEWAYS follows them, and the second does not. The key has the prefix sym/in/."""
import os
import unittest
from pathlib import Path

from client import Client

TOP = "/home/sym/in/"
SERVED = {"file": "dir/f", "chain": "./file", "around": "../../sym/in/dir//f", "latest": "dir", "physical": "deep/../f", "deep": "dir/sub/"}
OMITTED = {"out": "../secret", "up": "..", "above": "../../../sym/in/dir/f", "absolute": "/sym/in/dir/f", "loop": "loop",
           "line\nbreak": "nothing", "slash": "dir/f/", "pipe": "fifo", "staged": ".daos-s3.9/f", "sibling": "../inner"}
following, plain = map(Client, os.environ["GATEWAYS"].split()[:2])


def keys(s3: Client, prefix: str = "", page: int = 1000) -> list[str]:
    found: list[str] = []
    query = {"prefix": f"sym/in/{prefix}", "max-keys": page}
    while more := s3("GET", "/home", {**query, "marker": (found or [""])[-1]}).ok().all("Contents/Key"):
        found += more
    return [key.removeprefix("sym/in/") for key in found]


class Symlinks(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        top = Path(os.environ["MNT"], "sym/in")
        for name in "dir/f", "dir/sub/g", "../secret", "../inner", ".daos-s3.9/f":
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).write_text("data")
        os.mkfifo(top / "fifo")
        for name, target in {**SERVED, **OMITTED, "self": "."}.items():
            os.symlink(target, top / name)

    def test_default(self) -> None:
        self.assertEqual(keys(plain), ["dir/f", "dir/sub/g"])
        self.assertEqual(keys(plain, "latest/"), [])
        plain("GET", TOP + "file").fails(404, "NoSuchKey")

    def test_served(self) -> None:
        wanted = ["around", "chain", "deep/g", "dir/f", "dir/sub/g", "file", "latest/f", "latest/sub/g", "physical"]
        self.assertEqual(keys(following), wanted)
        self.assertEqual(keys(following, page=1), wanted)
        self.assertEqual(keys(following, "latest/s"), ["latest/sub/g"])
        self.assertEqual({following.get(TOP + key) for key in wanted}, {b"data"})
        self.assertEqual(set(following("GET", "/home", {"prefix": "sym/in/"}).all("Contents/Size")), {"4"})
        following.put(TOP + "copy", b"", {"x-amz-copy-source": TOP + "file"}).ok()
        self.assertEqual(plain.get(TOP + "copy"), b"data")
        following("DELETE", TOP + "copy").ok()

    def test_omitted(self) -> None:
        for key in *OMITTED, "up/secret", "latest":
            following("GET", TOP + key).fails(404, "NoSuchKey")
        following.put(TOP + "copy", b"", {"x-amz-copy-source": TOP + "out"}).fails(404, "NoSuchKey")
        self.assertEqual(keys(following, "up/"), [])

    def test_changes(self) -> None:
        for key in "file", "latest/f":
            following.put(TOP + key, b"new").fails(400, "InvalidRequest")
            following("DELETE", TOP + key).fails(400, "InvalidRequest")
            plain("DELETE", TOP + key).ok()
            self.assertEqual(following.get(TOP + key), b"data")

    def test_repeated_listings(self) -> None:
        """The caller counts the lines in the log."""
        for _ in range(40):
            self.assertEqual(keys(plain, "file"), [])


if __name__ == "__main__":
    unittest.main()

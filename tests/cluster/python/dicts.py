"""DCont and DDict, in the container tank/dicts."""
import contextlib
import os
import pickle
import random
import subprocess
import sys
import threading
import unittest

import pydaos
from pydaos import DCont, PyDError, _native


class Dicts(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.cont = stack.enter_context(DCont("tank", "dicts"))
        self.name = self.id()

    def fails(self, code, text, function, *args, **kwargs):
        with self.assertRaises(PyDError) as caught:
            function(*args, **kwargs)
        self.assertEqual(caught.exception.error.name, code)
        self.assertIn(text, str(pickle.loads(pickle.dumps(caught.exception))))

    def test_single_keys(self):
        d = self.cont.dict(self.name, {"city": "Zürich"})
        d["größe"] = bytearray(b"\0\1")
        self.assertEqual((d["city"], d.get("größe"), len(d), bool(d)), ("Zürich".encode(), b"\0\1", 2, True))
        self.assertTrue("city" in d and "town" not in d)
        self.assertRaises(KeyError, d.get, "town")
        self.assertEqual(self.cont[self.name], {"city": "Zürich".encode(), "größe": b"\0\1"})
        self.assertNotEqual(d, {"city": b"Bern", "größe": b"\0\1"})
        del d["city"]
        d["größe"] = ""
        d.pop("town")
        self.assertEqual((list(d), bool(d)), ([], False))

    def test_bulk(self):
        rng = random.Random(1)
        pairs = {f"key{i}": rng.randbytes(rng.randrange(1, 200)) for i in range(1100)}
        pairs |= {"large": rng.randbytes(3 << 20), "k" * (1 << 20): b"longest key"}
        d = self.cont.dict(self.name, pairs, cid="OC_RP_2G1")
        self.assertEqual(d.dump(), pairs)
        self.assertEqual(d.bget({"key7": None, "large": None, "none": 1}, value_size=1),
                         {"key7": pairs["key7"], "large": pairs["large"], "none": None})

    def test_names(self):
        self.cont.dict(self.name, {"a": "1"})
        self.assertIn(self.name, list(self.cont))
        self.fails("DER_EXIST", "daos://tank/dicts", self.cont.dict, self.name)
        self.cont.destroy(self.name)
        self.assertNotIn(self.name, self.cont)
        self.assertRaisesRegex(pydaos.DObjNotFound, "daos://tank/dicts", self.cont.get, self.name)
        self.fails("DER_NONEXIST", self.name, self.cont.destroy, self.name)
        self.assertEqual(self.cont.dict(self.name), {})

    def test_bad_input(self):
        self.fails("DER_NONEXIST", "daos://nopool/dicts", DCont, "nopool", "dicts")
        self.fails("DER_NONEXIST", "daos://tank/nocont", DCont, "tank", "nocont")
        self.fails("DER_INVAL", "--type=PYTHON", DCont, "tank", "files")
        self.fails("DER_INVAL", "a pool and a container", DCont, "tank")
        self.fails("DER_NONEXIST", "/no/such", DCont, path="/no/such")
        self.assertRaises(pydaos.InvalidModeError, DCont, "tank", "dicts", open_mode="w")
        self.assertRaisesRegex(ValueError, "OC_NONE", self.cont.dict, self.name, cid="OC_NONE")
        d = self.cont.dict(self.name)
        for error, key, value in ((TypeError, 1, "v"), (TypeError, "k", 1), (ValueError, "", "v"), (ValueError, "a\0b", "v")):
            self.assertRaises(error, d.bput, {"good": "v", key: value})
        self.fails("DER_KEY2BIG", self.name, d.put, "k" * ((1 << 20) + 1), "v")
        self.assertEqual(d, {})
        self.cont.close()
        self.assertRaisesRegex(ValueError, "closed", d.get, "k")

    def test_read_only(self):
        self.cont.dict(self.name, {"a": "1"})
        with DCont(path="daos://tank/dicts", open_mode="RO") as cont:
            self.assertEqual(cont[self.name]["a"], b"1")
            self.fails("DER_NO_PERM", self.name, cont[self.name].put, "a", "2")
            self.fails("DER_NO_PERM", self.name, cont.destroy, self.name)

    def test_threads_children_and_copies(self):
        d = self.cont.dict(self.name)
        threads = [threading.Thread(target=d.put, args=(f"thread{i}", "v")) for i in range(3)]
        for thread in threads:
            thread.start()
        pid = os.fork()
        if pid == 0:
            try:
                d["child"] = "v"
                self.cont.close()
            finally:
                os._exit(0)
        os.waitpid(pid, 0)
        for thread in threads:
            thread.join()
        pickle.loads(pickle.dumps(d))["copy"] = "v"
        self.assertEqual(sorted(d), ["child", "copy", "thread0", "thread1", "thread2"])

    def test_check(self):
        self.cont.dict(self.name, {"a": "1"})
        self.cont.dict("lost", {"a": "1"})
        _native.kv_put(self.cont._kv(self.cont._root_oid), ((b"lost", b""),), 0)  # the first half of destroy()
        self.fails("DER_BUSY", "daos://tank/dicts", pydaos.check, "tank", "dicts")
        self.cont.close()
        self.assertEqual([pydaos.check("tank", "dicts") for _ in range(2)], [1, 0])
        self.assertEqual(DCont("tank", "dicts")[self.name], {"a": b"1"})

    def test_exit_with_open_handles(self):
        program = "import pydaos, sys; d = pydaos.DCont('tank', 'dicts').dict('exit'); assert not {'torch', 'fsspec'} & set(sys.modules)"
        done = subprocess.run([sys.executable, "-c", program], capture_output=True)
        self.assertEqual((done.returncode, done.stderr), (0, b""))


if __name__ == "__main__":
    unittest.main(verbosity=2)

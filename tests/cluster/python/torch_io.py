"""Datasets and checkpoints, in the container tank/files. $MOUNT is an uncached mount of it; Training does without."""
import copy
import errno
import io
import os
import pathlib
import pickle
import random
import re
import resource
import signal
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

import torch
from torch.utils.data import DataLoader

from pydaos import _native
from pydaos.torch import Checkpoint, Dataset, IterableDataset, load_safetensors

MIB = 1 << 20


def decode(data):
    return torch.load(io.BytesIO(data))


def labelled(data, path):
    return int(data), int(path.split("/")[-2])


def status_mib(field):
    return int(re.findall(rf"{field}:\s*(\d+)", pathlib.Path("/proc/self/status").read_text())[0]) / 1024


class Case(unittest.TestCase):
    def setUp(self):
        self.top = f"/{self.id()}.{os.getpid()}"
        self.files = self.enterContext(Checkpoint("tank", "files", self.top))

    def put(self, name, data):
        with self.files.writer(name) as file:
            file.write(data)

    @property
    def mounted(self):
        return pathlib.Path(os.environ["MOUNT"] + self.top)


class Training(Case):
    def test_epoch_save_load(self):
        torch.manual_seed(1)
        inputs = torch.randn(64, 4)
        for i, x in enumerate(inputs):
            with self.files.writer(f"data/{i % 3}/{i}.pt") as file:
                torch.save((x, x.sum(0, keepdim=True)), file)
        model, seen = torch.nn.Linear(4, 1), 0
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)

        def loss(x, y):
            return torch.nn.functional.mse_loss(model(x), y)

        before = loss(inputs, inputs.sum(1, keepdim=True)).item()
        with Dataset("tank", "files", f"{self.top}/data", decode) as data:
            for x, y in DataLoader(data, batch_size=4, shuffle=True, num_workers=2, worker_init_fn=data.worker_init):
                optimizer.zero_grad()
                loss(x, y).backward()
                optimizer.step()
                seen += len(x)
        self.assertEqual(seen, 64)
        self.assertLess(loss(inputs, inputs.sum(1, keepdim=True)).item(), before / 10)
        with self.files.writer("model.pt") as file:
            torch.save(model.state_dict(), file)
        for stream in (self.files.reader("model.pt"), self.files.reader("model.pt", io.BytesIO()), self.files.open("model.pt")):
            torch.testing.assert_close(torch.load(stream), model.state_dict(), rtol=0, atol=0)


class Datasets(Case):
    def test_workers(self):
        rng = random.Random(1)
        samples = {f"d{i % 5}/e{i % 2}/{i:03}": rng.randbytes(size) for i, size in enumerate([0, 3 * MIB] + [1000] * 299)}
        for name, data in samples.items():
            self.put(name, data)
        expected = [samples[name] for name in sorted(samples)]
        mapped = Dataset("tank", "files", self.top, readdir_batch_size=7, dir_cache_size=2)
        iterable = IterableDataset("tank", "files", self.top, batch_size=9)
        for context in ("fork", "spawn"):
            options = {"batch_size": 50, "num_workers": 2, "collate_fn": list, "multiprocessing_context": context}
            self.assertTrue(sum(DataLoader(mapped, **options), []) == expected)
            self.assertTrue(sorted(sum(DataLoader(iterable, **options), [])) == sorted(expected))
        self.assertTrue(mapped.__getitems__(range(len(mapped))) == list(iterable) == expected)
        self.assertEqual((mapped[-1], mapped.__getitems__([])), (expected[-1], []))

    def test_subclass_and_ranks(self):
        class Labelled(Dataset):
            def __getitem__(self, idx):
                return super().__getitem__(idx), idx

        for name in "abcde":
            self.put(name, name.encode())
        self.assertEqual(Labelled("tank", "files", self.top).__getitems__([3, 1]), [(b"d", 3), (b"b", 1)])
        for drop_last, shares in (False, [b"ace", b"bd"]), (True, [b"ac", b"bd"]):
            ranks = [IterableDataset("tank", "files", self.top, bytes, rank=rank, world_size=2, drop_last=drop_last) for rank in (0, 1)]
            self.assertEqual([b"".join(DataLoader(data, None, num_workers=2)) for data in ranks], shares)
        self.assertRaisesRegex(ValueError, "rank", IterableDataset, "tank", "files", rank=2, world_size=2)

    def test_attributes_of_a_subclass(self):
        for nr in range(9):
            self.put(str(nr), b"%d" % nr)
        for kind in Dataset, IterableDataset:
            data = kind("tank", "files", self.top, int)
            data._transform, data._epoch, data._seed, data._share, data._with_path = str, 0, 1, 0.5, True
            self.assertEqual(list(data), list(range(9)))

    def test_labels_and_shuffling(self):
        for nr in range(41):
            self.put(f"{nr // 10}/{nr:02}", b"%d" % nr)
        place, expected = ("tank", "files", self.top), [(nr, nr // 10) for nr in range(41)]
        self.assertEqual(Dataset(*place, labelled, with_path=True).__getitems__(range(41)), expected)
        self.assertEqual(Dataset(*place, with_path=True)[12], (b"12", f"{self.top}/1/12"))

        def shuffled(**options):
            return IterableDataset(*place, labelled, with_path=True, shuffle=True, **options)

        def order(data, epoch):
            data.set_epoch(epoch)
            return list(data)

        whole = shuffled(seed=5)
        orders = [order(whole, 0), order(whole, 1), order(shuffled(seed=6), 0), expected]
        self.assertEqual((len(set(map(tuple, orders))), [sorted(one) for one in orders]), (4, [expected] * 4))
        self.assertEqual(order(shuffled(seed=5, rank=1, world_size=2, drop_last=True), 1), orders[1][1:40:2])
        for rank, context in enumerate(("fork", "spawn")):
            data = pickle.loads(pickle.dumps(shuffled(seed=5, rank=rank, world_size=2)))
            loader = DataLoader(data, None, num_workers=2, persistent_workers=True, multiprocessing_context=context)
            for epoch in 0, 1:
                data.set_epoch(epoch)
                self.assertEqual(list(map(tuple, loader)), orders[epoch][rank::2])

    def test_links_and_changes(self):
        for name in "abc":
            self.put(name, b"1234")
        for name, target in (("link", "a"), ("loop", "."), ("dangling", "none")):
            os.symlink(target, self.mounted / name)
        for name in ".daos-backup/state.json", ".daos-s3.7/t.1", ".daos-copy.0123456789abcdef":
            self.put(name, b"no sample")
        subprocess.run(["daos", "container", "create", "--type=POSIX", f"--path={self.mounted}/other", "tank", "linked"], check=True)
        self.addCleanup(subprocess.run, ["daos", "container", "destroy", "--force", f"--path={self.mounted}/other"], check=True)
        self.assertRaisesRegex(OSError, "other links to another container", Dataset, "tank", "files", f"{self.top}/other")
        self.assertRaisesRegex(OSError, "other links to another container", self.files.writer, "other/f")
        with self.files.writer("unfinished"), self.assertWarnsRegex(RuntimeWarning, "leaves out 3 .*/dangling .*/loop .*/other "):
            data = Dataset("tank", "files", self.top)
        self.assertEqual(data.objects, [(f"{self.top}/{name}", 4) for name in ("a", "b", "c", "link")])
        self.put("a", b"grown and grown")
        self.put("b", b"1")
        os.unlink(self.mounted / "c")
        self.assertEqual(data.__getitems__([0, 1, 3]), [b"grown and grown", b"1", b"grown and grown"])
        self.assertRaisesRegex(FileNotFoundError, f"daos://tank/files{self.top}/c", list, DataLoader(data, num_workers=1))
        self.assertRaises(IndexError, data.__getitem__, 4)
        data.close()
        self.assertRaisesRegex(ValueError, "closed", data.__getitem__, 0)

    def test_large_files_that_change(self):
        names, old = ("grown", "grown_far", "linked", "same", "shrunk", "sparse", "\udcff"), b"x" * 100_000
        for name in names:
            self.put(name, old)
        data = Dataset("tank", "files", self.top)
        for name, sizes in {"grown": [100_001], "grown_far": [5 * MIB], "shrunk": [99_999], "sparse": [10, 100_000]}.items():
            for size in sizes:
                os.truncate(self.mounted / name, size)
        os.link(self.mounted / "linked", self.mounted / "second")
        self.assertTrue(data.__getitems__(range(len(names))) == [(self.mounted / name).read_bytes() for name in names])

    def test_bad_input(self):
        self.assertRaisesRegex(FileNotFoundError, "daos://tank/files/none", Dataset, "tank", "files", "/none")
        self.assertRaisesRegex(ValueError, "cont", Dataset, "tank")
        self.assertRaisesRegex(ValueError, "batch_size", IterableDataset, "tank", "files", batch_size=0)

    def test_pickles_of_release_10(self):
        self.put("1", b"1")
        for kind in Dataset, IterableDataset:
            data = kind("tank", "files", self.top, int)
            for name in "_Files__with_path", "_IterableDataset__seed", "_IterableDataset__epoch":
                vars(data).pop(name, None)
            self.assertEqual(next(iter(pickle.loads(pickle.dumps(data)))), 1)


class Checkpoints(Case):
    def test_options(self):
        data = random.Random(1).randbytes(20 * MIB + 1)
        for options in ({"transfer_chunk_size": 0}, {"transfer_chunk_size": 700001, "workers": 9, "chunks_limit": 5}):
            files = Checkpoint("tank", "files", self.top, mode=0o600, class_name="OC_RP_2G1", file_chunk_size=2 * MIB, **options)
            with files.writer("f") as file:
                file.write(data)
            self.assertTrue(files.reader("f").read() == (self.mounted / "f").read_bytes() == data)
        self.assertEqual((self.mounted / "f").stat().st_mode, 0o100600)
        said = subprocess.check_output(["daos", "fs", "get-attr", "tank", "files", "--dfs-path", f"{self.top}/f"], text=True)
        self.assertRegex(said, f"(?s)RP_2G1.*{2 * MIB}")

    def test_flags_and_bad_input(self):
        def opened(flags):
            return Checkpoint("tank", "files", self.top, open_flags=flags)

        self.put("f", b"old")
        self.assertRaises(FileExistsError, opened(os.O_RDWR | os.O_CREAT | os.O_EXCL).writer, "f")
        self.assertRaises(FileNotFoundError, opened(os.O_RDWR).writer, "g")
        self.assertRaisesRegex(OSError, f"{self.top}/f", opened(os.O_RDONLY).writer, "f")
        self.assertRaises(FileNotFoundError, self.files.writer, "new/f", ensure_path=False)
        self.assertRaises(FileNotFoundError, self.files.reader, "g")
        self.assertRaises(ValueError, self.files.writer, None)
        self.assertRaises(ValueError, Checkpoint, "tank", "files", class_name="OC_NONE")
        self.assertRaises(ValueError, Checkpoint, "tank", "files", workers=0)
        with self.assertWarnsRegex(RuntimeWarning, "never closed"):
            self.files.writer("f").write(b"new")
        self.assertEqual((os.listdir(self.mounted), opened(os.O_RDONLY).reader("f").read()), (["f"], b"old"))

    def test_reader_keeps_its_version_and_does_not_double_the_memory(self):
        tensors = [torch.full((16 * MIB,), 0.5), *(torch.full((25000,), float(nr)) for nr in range(600))]
        with self.files.writer("f") as file:
            torch.save(tensors, file)
        data = (self.mounted / "f").read_bytes()
        for change in (lambda: self.put("f", b"new"), (self.mounted / "f").unlink,
                       lambda: (self.mounted / "f").write_bytes(bytes(len(data)))):
            self.put("f", data)
            pathlib.Path("/proc/self/clear_refs").write_text("5")
            before = status_mib("VmRSS")
            stream = self.files.reader("f")
            change()
            loaded = torch.load(stream)
            self.assertLess(status_mib("VmHWM") - before, 1.3 * len(data) / MIB)
            self.assertTrue(all(map(torch.equal, loaded, tensors)))
            if (self.mounted / "f").exists() and (self.mounted / "f").stat().st_size == len(data):
                self.assertRaisesRegex(OSError, "written into the file", stream.getvalue)
            else:
                self.assertTrue(stream.getvalue() == data)

    def test_reader_in_a_forked_child_needs_no_file(self):
        data = b"x" * 16 * MIB
        self.put("f", data)
        stream = self.files.reader("f")
        if (pid := os.fork()) == 0:
            try:
                stream.readinto(bytearray(len(data)))
                self.mounted.joinpath("f").write_bytes(b"")
                os._exit(stream.getvalue() != data)
            finally:
                os._exit(1)
        self.assertEqual(os.waitpid(pid, 0)[1], 0)

    def test_reader_writes_no_local_file(self):
        """The servers may encrypt their storage, which no client can find out."""
        def files():
            links = (pathlib.Path("/proc/self/fd", name) for name in os.listdir("/proc/self/fd"))
            return {link.name for link in links if link.is_file()}

        tensor = torch.arange(5 * MIB)
        with self.files.writer("f") as file:
            torch.save(tensor, file)
        before = files()
        with self.files.reader("f") as stream:
            self.assertTrue(torch.equal(torch.load(stream), tensor))
            self.assertEqual(files(), before)

    def test_reader_is_a_bytes_io(self):
        rng = random.Random(1)
        data = rng.randbytes(16 * MIB + 5)
        self.put("f", data)

        def read_into(stream, nr):
            buffer = bytearray(nr)
            return stream.readinto(buffer), buffer

        for last in (lambda s: s.getvalue(), lambda s: bytes(s.getbuffer()), lambda s: s.read(), lambda s: s.read1(MIB), list, next,
                     lambda s: s.readline(), lambda s: s.readlines(), lambda s: s.write(b"x"), lambda s: s.writelines([b"y"]),
                     lambda s: s.truncate(9 * MIB), lambda s: pickle.loads(pickle.dumps(s)).read(), lambda s: read_into(s, 10),
                     lambda s: s.__getstate__()[:2], lambda s: s.__setstate__((b"x" * 17 * MIB, 0, None)),
                     lambda s: setattr(s, "name", "f") or vars(copy.copy(s)),
                     lambda s: (s.seek(len(data) + 9), read_into(s, MIB), s.tell())):
            at, nr = rng.randrange(len(data) - 20000), rng.randrange(20000, 9 * MIB)
            ours, plain = [(s.seek(at), read_into(s, nr), s.tell(), s.seek(at + 10000), last(s), s.seek(0),
                            read_into(s, 17 * MIB), s.getvalue())
                           for s in (self.files.reader("f"), io.BytesIO(data))]
            self.assertTrue(ours == plain)
        with self.files.reader("f") as stream:
            self.assertIsInstance(stream, io.BytesIO)
        self.assertRaises(ValueError, stream.read, 1)

    def test_other_threads_run_during_a_copy(self):
        """This thread keeps the GIL unless it gives it away, and a write below 8 MiB only copies."""
        data, turns, done = bytes(7 * MIB), [], threading.Event()

        def take_turns():
            while not done.wait(0.0001):
                turns.append(1)

        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        self.addCleanup(done.set)
        sys.setswitchinterval(1000)
        threading.Thread(target=take_turns).start()
        deadline, seen = time.monotonic() + 60, 0
        while not seen and time.monotonic() < deadline:
            file = self.files.writer("f")
            turns.clear()
            file.write(data)
            seen = len(turns)
            file.discard()
        self.assertTrue(seen)

    def test_safetensors_without_the_package(self):
        header = b'{"w": {"dtype": "I16", "shape": [1, 2], "data_offsets": [0, 4]}}'
        self.put("model.safetensors", len(header).to_bytes(8, "little") + header + b"\1\0\2\0")
        self.assertEqual(load_safetensors("tank", "files", self.top)["w"].tolist(), [[1, 2]])

    def test_interrupt_while_the_hidden_file_is_created(self):
        def interrupted(*arguments, create=_native.create):
            create(*arguments)
            signal.raise_signal(signal.SIGUSR1)

        self.put("f", b"old")
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.getsignal(signal.SIGUSR1))
        for kind in KeyboardInterrupt, RuntimeError, TimeoutError:
            signal.signal(signal.SIGUSR1, unittest.mock.Mock(side_effect=kind("from the handler")))
            with unittest.mock.patch.object(_native, "create", interrupted):
                self.assertRaisesRegex(kind, "from the handler", self.put, "f", bytes(9 * MIB))
            self.assertEqual(os.listdir(self.mounted), ["f"])

    def test_writer_that_is_closed_while_the_interpreter_ends(self):
        """Its thread has stopped by then, in the middle of a piece."""
        subprocess.run([sys.executable, "-c", f"""
import fsspec, threading, time
from pydaos import _native
def write(*arguments, write=_native.write, main=threading.get_ident(), current=threading.get_ident):
    return write(*arguments) if current() == main else time.sleep(1000)
_native.write = write
file = fsspec.filesystem("daos").open("tank/files{self.top}", "wb")
file.write(b"x" * {9 * MIB})"""], check=True, timeout=120)
        self.assertTrue(self.mounted.read_bytes() == b"x" * 9 * MIB)

    def test_killed_writer(self):
        self.put("f", b"old")
        pid = os.fork()
        if pid == 0:
            file = self.files.writer("f")
            file.write(bytes(20 * MIB))
            os.kill(os.getpid(), signal.SIGKILL)
        self.assertEqual(os.waitpid(pid, 0)[1], signal.SIGKILL)
        self.assertEqual(self.files.reader("f").read(), b"old")


class FullPool(Case):
    def test_error_and_memory(self):
        self.put("f", b"old")
        tensor = torch.ones(128 * MIB)  # 512 MiB
        before_kib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        with self.assertRaises(OSError) as caught, self.files.writer("f") as file:
            torch.save(tensor, file)
            for _ in range(8):
                file.write(tensor.numpy())
        self.assertEqual(caught.exception.errno, errno.ENOSPC)
        self.assertLess(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before_kib, 256 * 1024)
        self.assertEqual((os.listdir(self.mounted), self.files.reader("f").read()), (["f"], b"old"))


if __name__ == "__main__":
    unittest.main(verbosity=2)

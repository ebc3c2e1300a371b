"""Restores, saves and models, in the container tank/files. $MOUNT is an uncached mount of it. The tensors are on a GPU if there is one."""
import contextlib
import ctypes
import errno
import faulthandler
import io
import itertools
import json
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
import types
import unittest
import unittest.mock
import warnings

import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import DTensor, Replicate, Shard, init_device_mesh

from pydaos.torch import Checkpoint, _fill, _store, load_safetensors
from pydaos.torch.distributed import DaosReader, DaosWriter

try:
    import safetensors.torch
except ImportError:
    safetensors = None

warnings.simplefilter("ignore", UserWarning)
MIB = 1 << 20
MOUNT = pathlib.Path(os.environ["MOUNT"])
DEVICE = "cuda" if torch.cuda.is_available() else "cpu"
SYSTEM_CALLS = "_mount.py", "_paths.py", "_streams.py"  # these modules have no threads, and most of the lines


def storable(dtype):
    """PyTorch has types that its checkpoints refuse, such as bits8."""
    try:
        with tempfile.TemporaryFile() as file:
            torch.save(torch.empty(2, dtype=dtype), file)
            file.seek(0)
            return not torch.load(file).is_quantized and torch._utils._element_size(dtype) > 0
    except Exception:
        return False


DTYPES = sorted({value for value in vars(torch).values() if isinstance(value, torch.dtype) and "q" not in str(value)
                 and storable(value)}, key=str)
INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}


def noise(rng, shape, dtype, device=DEVICE):
    nr = torch.Size(shape).numel() * dtype.itemsize
    data = torch.frombuffer(bytearray(rng.randbytes(nr + 16)), dtype=torch.uint8)[:nr]
    return (data & 1 if dtype == torch.bool else data.clone()).to(device).view(dtype).reshape(shape)


def bits(tensor):
    tensor = tensor.detach().resolve_conj().resolve_neg()
    tensor = torch.view_as_real(tensor) if tensor.is_complex() else tensor
    return tensor.dtype, tensor.shape, tensor.view(INTEGERS[tensor.element_size()]).cpu().numpy().tobytes()


def random_state(seed, filling):
    """The seed chooses the types, shapes and views, and `filling` the bytes."""
    rng, fill, state = random.Random(seed), random.Random(filling), {}
    for dtype in DTYPES:
        shape = rng.choice([(), (0,), (3, 0, 2), (1,), (7, 5), (2, 3, 4, 5), (rng.randrange(1, 70000),),
                            (rng.randrange(300, 900), 1000)])
        state[f"{dtype}"] = noise(fill, shape, dtype)
        state[f"{dtype} matrix"] = noise(fill, (6, 8), dtype)
    for nr, rows in enumerate((9, 700, 5000)):
        base = noise(fill, (rows, 1001), rng.choice([torch.int16, torch.int32, torch.int64]))
        state[f"shared{nr}"] = {"base": base, "again": base, "rows": base[2:-2], "columns": base[:, 5::3], "transposed": base.t()}
        state[f"own{nr}"] = {"transposed": noise(fill, (rows, 99), torch.float32).t(),
                             "gaps": noise(fill, (rows, 200), torch.int16)[:, ::2],
                             "channels": noise(fill, (2, 3, rows, 20), torch.int32).contiguous(memory_format=torch.channels_last),
                             "conjugated": torch.complex(*noise(fill, (2, rows, 50), torch.int16).float()).conj(),
                             "on host": noise(fill, (rows, 300), torch.bfloat16, "cpu"),
                             "parameter": torch.nn.Parameter(noise(fill, (rows, 100), torch.float32))}
    return {**state, "step": filling, "text": fill.randbytes(rng.choice([10, 400_000])).hex()}


def contents(state):
    if isinstance(state, dict):
        return {name: contents(value) for name, value in state.items()}
    return bits(state) if isinstance(state, torch.Tensor) else state


def status_mib(field):
    return int(re.findall(rf"{field}:\s*(\d+)", pathlib.Path("/proc/self/status").read_text())[0]) / 1024


def sharded(rank, rank_nr, rendezvous, directory, saves):
    torch.distributed.init_process_group("gloo", f"file://{rendezvous}", rank=rank, world_size=rank_nr)
    mesh, rng, layouts, state, wholes = init_device_mesh("cpu", (rank_nr,)), random.Random(1), random.Random(rank_nr), {}, {}
    for nr, dtype in enumerate(DTYPES * 2):
        whole = noise(rng, (6 * rng.choice([1, 100]), 6 * rng.randrange(1, 100)), dtype, "cpu")
        placement = layouts.choice([Shard(0), Shard(1), Replicate()])
        wholes[nr] = whole.chunk(rank_nr, placement.dim)[rank] if placement.is_shard() else whole
        local = wholes[nr] if saves else noise(layouts, wholes[nr].shape, dtype, "cpu")
        state[f"w{nr}"] = DTensor.from_local(local, mesh, [placement], shape=whole.shape, stride=whole.stride())
    if saves:
        dcp.save(state, storage_writer=DaosWriter("tank", "files", directory))
    else:
        dcp.load(state, storage_reader=DaosReader("tank", "files", directory))
        assert all(bits(state[f"w{nr}"].to_local()) == bits(part) for nr, part in wholes.items())
    torch.distributed.barrier()
    torch.distributed.destroy_process_group()


class Outdated:
    def __init__(self, kind):
        self.kind = kind

    def __setstate__(self, state):
        raise state["kind"]("this version is too old")


class Case(unittest.TestCase):
    def setUp(self):
        self.top = f"/{self.id()}.{os.getpid()}"
        self.place, self.mounted, self.rng = ("tank", "files", self.top), MOUNT / self.top[1:], random.Random(1)
        self.addCleanup(subprocess.run, ["rm", "-rf", self.mounted])

    def save(self, state, **options):
        dcp.save(state, storage_writer=DaosWriter(*self.place), **options)

    def load(self, state, **options):
        dcp.load(state, storage_reader=DaosReader(*self.place), **options)
        return state

    def same(self, got, expected):
        got, expected = contents(got), contents(expected)
        self.assertEqual([name for name in {*got, *expected} if got.get(name) != expected.get(name)], [])


class Restores(Case):
    def test_random_states(self):
        self.assertGreaterEqual(len(DTYPES), 20)
        for seed in range(2):
            state = random_state(seed, 1)
            self.save(state)
            self.same(self.load(random_state(seed, 2)), state)
        theirs = random_state(seed, 3)
        dcp.load(theirs, checkpoint_id=self.mounted)
        self.same(theirs, state)
        dcp.save(random_state(seed, 4), storage_writer=dcp.FileSystemWriter(self.mounted, thread_count=3))
        self.same(self.load(theirs), random_state(seed, 4))

    def test_another_number_of_ranks(self):
        for rank_nr, saves in (3, True), (2, False):
            with tempfile.TemporaryDirectory() as directory:
                torch.multiprocessing.spawn(sharded, (rank_nr, f"{directory}/rendezvous", self.top, saves), nprocs=rank_nr)

    def test_buffers_for_devices(self):
        """The tensors on the host take the way of those on a device."""
        state = random_state(0, 1)
        self.save(state)
        with unittest.mock.patch("pydaos.torch._fill.Part.on_host", property(lambda part: False, lambda part, value: None)):
            self.same(self.load(random_state(0, 2)), state)

    def test_other_targets(self):
        for rows in 4, 2000:
            saved = noise(self.rng, (rows, 300), torch.int16).float()
            self.save({name: saved for name in "abc"} | {"d": saved.t().contiguous().t(), "e": saved.to(torch.complex64) * 1j})
            state = self.load({"a": torch.zeros_like(saved, dtype=torch.float64), "b": torch.zeros(300, rows, device=DEVICE).t(),
                               "c": torch.zeros(rows, 300), "d": torch.zeros_like(saved),
                               "e": torch.zeros_like(saved, dtype=torch.complex64).conj()})
            self.same(state, {"a": saved.double(), "b": saved, "c": saved, "d": saved, "e": saved.to(torch.complex64) * 1j})

    def test_plain_tensors_are_not_unpickled(self):
        state = {f"w{nr}": noise(self.rng, (nr * 30000 + 1,), dtype) for nr, dtype in enumerate(DTYPES)}
        for computes in False, True:
            torch.serialization.set_crc32_options(computes)
            self.save(state)
            with unittest.mock.patch("torch.load", None):
                self.same(self.load({name: noise(self.rng, tensor.shape, tensor.dtype) for name, tensor in state.items()}), state)

    def test_tied_targets_get_one_of_the_tensors(self):
        state = {name: noise(self.rng, (20 * MIB,), torch.uint8) for name in "ab"}
        self.save(state)
        tied = torch.zeros_like(state["a"])
        self.load({"a": tied, "b": tied})
        self.assertTrue(torch.equal(tied, state["b"]))

    def test_planner_with_one_buffer(self):
        buffer = torch.zeros(MIB, device=DEVICE)

        class Doubling(dcp.DefaultLoadPlanner):
            def resolve_tensor(self, item):
                return buffer

            def commit_tensor(self, item, tensor):
                self.state_dict[item.dest_index.fqn].copy_(tensor * 2)

        self.save({f"w{nr}": buffer + nr for nr in range(3)})
        self.same(self.load({f"w{nr}": torch.ones_like(buffer) for nr in range(3)}, planner=Doubling()),
                  {f"w{nr}": torch.full_like(buffer, 2 * nr) for nr in range(3)})

    def test_save_planner_with_one_buffer(self):
        class Doubling(dcp.DefaultSavePlanner):
            def transform_object(self, item, tensor):
                return torch.mul(tensor, 2, out=buffer)

        for buffer in torch.zeros(9, device=DEVICE), torch.zeros(MIB, device=DEVICE), torch.zeros(2 * MIB)[::2]:
            self.save({f"w{nr}": torch.full_like(buffer, nr) for nr in range(4)}, planner=Doubling())
            self.same(self.load({f"w{nr}": torch.ones_like(buffer) for nr in range(4)}),
                      {f"w{nr}": torch.full_like(buffer, 2 * nr) for nr in range(4)})

    def test_changed_tensor_leaves_the_old_checkpoint(self):
        def for_good(file, finish=_store._RankFile.finish):
            state["w"].numpy()[-1] += 1
            finish(file)

        def and_back(file):
            try:
                for_good(file)
            finally:
                state["w"].numpy()[-1] -= 1

        def freed(file, finish=_store._RankFile.finish):
            state["w"].untyped_storage().resize_(0)
            finish(file)

        for change, (nr, skipped) in itertools.product((for_good, and_back, freed), ((MIB // 8, 0), (MIB, 5), (17 * MIB, 0))):
            state = {"w": torch.ones(skipped + nr)[skipped:]}
            self.save(state)
            with unittest.mock.patch.object(_store._RankFile, "finish", change):
                self.assertRaisesRegex(dcp.CheckpointException, "w has changed", self.save, state)
            self.same(self.load({"w": torch.zeros(nr)}), {"w": torch.ones(nr)})
            self.assertEqual(len(os.listdir(self.mounted)), 2)

    def test_change_between_the_checksum_and_the_copy(self):
        """In a subclass, and in an object that the planner serializes."""
        from torch.testing._internal.two_tensor import TwoTensor

        def changing(write):
            def call(stream, data):
                if len(data) == tensor.nbytes:
                    tensor.add_(1)
                return write(stream, data)
            return call

        tensor = torch.ones(5000)
        self.save({"w": tensor})
        with unittest.mock.patch.object(_store._Archive, "write", changing(_store._Archive.write)), \
                unittest.mock.patch.object(dcp.default_planner, "io") as their_io:
            their_io.BytesIO = type("Changing", (io.BytesIO,), {"write": changing(io.BytesIO.write)})
            for value in TwoTensor(tensor, tensor), types.SimpleNamespace(tensor=tensor):
                self.assertRaisesRegex(dcp.CheckpointException, "w has changed", self.save, {"w": value})
        self.same(self.load({"w": tensor}), {"w": torch.ones(5000)})

    def test_state_with_one_buffer(self):
        class Computed(torch.Tensor):
            def __get_tensor_shard__(self, index):
                return buffer.fill_(int(index.fqn))

        class Computing(dict):
            def __getitem__(self, name):
                return buffer.fill_(int(name))

        class Unchanged(dcp.DefaultSavePlanner):
            def set_up_planner(self, state, *arguments, **options):
                super().set_up_planner(state, *arguments, **options)
                self.state_dict = Computing(state)

        self.addCleanup(torch.serialization.set_crc32_options, True)
        for computes, buffer in itertools.product((False, True), (torch.zeros(MIB // 8), torch.zeros(MIB))):
            torch.serialization.set_crc32_options(computes)
            for value, planner in (buffer.as_subclass(Computed), None), (buffer, Unchanged()):
                self.save(dict.fromkeys("0123", value), planner=planner)
                self.same(self.load({name: torch.ones_like(buffer) for name in "0123"}),
                          {name: torch.full_like(buffer, int(name)) for name in "0123"})

    def test_subclasses_of_tensors(self):
        from torch.testing._internal.two_tensor import TwoTensor
        for nr in 9, MIB:
            saved, target = (TwoTensor(*(noise(self.rng, (nr,), torch.int32) for _ in "ab")) for _ in range(2))
            self.save({"w": saved})
            with torch.serialization.safe_globals([TwoTensor]):
                self.load({"w": target})
            self.same({"a": target.a, "b": target.b}, {"a": saved.a, "b": saved.b})

    def test_sound_files_are_not_called_damaged(self):
        class Raw(dcp.DefaultSavePlanner):
            def transform_object(self, item, data):
                return io.BytesIO(data)

        reading, got = dcp.DefaultLoadPlanner(), []
        reading.load_bytes = lambda item, stream: got.append(stream.read())
        self.save({"w": b"PK\3\4"}, planner=Raw())
        self.load({"w": b""}, planner=reading)
        self.assertEqual(got, [b"PK\3\4"])
        sys.modules["gone"] = gone = types.ModuleType("gone")
        gone.Options = type("Options", (), {"__module__": "gone"})
        self.save({"w": gone.Options()})
        del sys.modules["gone"]
        with self.assertRaises(dcp.CheckpointException) as caught:
            self.load({"w": 0})
        self.assertIsInstance(caught.exception.failures[0][0], ModuleNotFoundError)

    def test_errors_of_the_users_classes_stay_as_they_are(self):
        class Noting(dcp.DefaultSavePlanner):
            def create_global_plan(self, plans):
                plans, metadata = super().create_global_plan(plans)
                metadata.planner_data = Outdated(KeyError)
                return plans, metadata

        for kind in ValueError, RuntimeError:
            self.save({"w": Outdated(kind)})
            with self.assertRaises(dcp.CheckpointException) as caught:
                self.load({"w": 0})
            self.assertIsInstance(caught.exception.failures[0][0], kind)
        self.save({"w": 1}, planner=Noting())
        self.assertRaises(KeyError, DaosReader(*self.place).read_metadata)

    def test_damaged_metadata(self):
        self.save({"w": torch.ones(5, 7)})
        path, reader = self.mounted / ".metadata", DaosReader(*self.place)
        data = path.read_bytes()
        end = data.index(b"\npydaos crc32")
        for at in self.rng.sample(range(end), 40):
            path.write_bytes(data[:at] + bytes([data[at] ^ 1]) + data[at + 1:])
            self.assertRaisesRegex(OSError, f"checksum.*{self.top}/.metadata", reader.read_metadata)
        path.write_bytes(data[:end] + data[data.index(b"\n", end + 1):])  # as release 10.0.0 has written it
        self.same(self.load({"w": torch.zeros(5, 7)}), {"w": torch.ones(5, 7)})

    def test_record_that_is_marked_as_a_directory(self):
        self.save({"w": types.SimpleNamespace(tensor=torch.ones(3))})
        path, = self.mounted.glob("*.distcp")
        data = bytearray(path.read_bytes())
        data[data.rindex(b"archive/data/0") - 8] |= 0x10
        path.write_bytes(data)
        self.assertRaisesRegex(dcp.CheckpointException, "damaged.*as a directory", self.load, {"w": 0})

    def test_autograd_sees_the_change(self):
        weight = torch.ones(MIB, device=DEVICE, requires_grad=True)
        self.save({"w": weight})
        loss = weight.square().sum()
        self.load({"w": weight})
        self.assertRaisesRegex(RuntimeError, "inplace", loss.backward)

    def test_compressed_items(self):
        from torch.testing._internal.distributed.checkpoint_utils import Rot13Example, get_test_extension_registry
        state = {"w": noise(self.rng, (50,), torch.int32), "step": 7}
        dcp.save(state, storage_writer=dcp.FileSystemWriter(self.mounted, _extensions=[Rot13Example()]))
        with unittest.mock.patch.object(dcp.filesystem, "ExtensionRegistry", get_test_extension_registry):
            self.same(self.load({"w": torch.zeros_like(state["w"]), "step": 0}), state)

    def test_damage_is_named_or_harmless(self):
        def fresh(filling):
            rng = random.Random(filling)
            return {"small": noise(rng, (100,), torch.int32), "large": noise(rng, (5 * MIB,), torch.uint8), "step": filling,
                    "converted": noise(rng, (MIB,), torch.int16)[::2], "conjugated": torch.full((9,), filling * 1j).conj()}

        def refused():
            try:
                self.same(self.load(fresh(2)), state)
            except dcp.CheckpointException as error:
                (cause, _), = error.failures.values()
                self.assertEqual((cause.errno, cause.filename), (errno.EBADMSG, f"daos://tank/files{self.top}/{path.name}"))
                return True
            return False

        state = fresh(1)
        self.save(state)
        path, = self.mounted.glob("*.distcp")
        with path.open("r+b", 0) as file:
            for index, place in DaosReader(*self.place).read_metadata().storage_data.items():
                ends = [*self.rng.sample(range(800), 6), *(place.length - 1 - at for at in self.rng.sample(range(800), 6))]
                for at in 0, 66, place.length // 2, *ends:
                    old = os.pread(file.fileno(), 1, place.offset + at)
                    os.pwrite(file.fileno(), bytes([old[0] ^ 0x10]), place.offset + at)
                    self.assertTrue(refused() or not (at in (0, 66) or (at == place.length // 2 > 4096)), (index.fqn, at))
                    os.pwrite(file.fileno(), old, place.offset + at)
            size = path.stat().st_size
            for shorter in size - 1, size // 2, 0:
                file.truncate(shorter)
                self.assertTrue(refused())
            file.truncate(size)
            self.assertTrue(refused())
        os.truncate(self.mounted / ".metadata", 300)
        self.assertRaisesRegex(OSError, f"damaged.*{self.top}/.metadata", DaosReader(*self.place).read_metadata)

    def test_memory_is_bounded(self):
        state = {f"w{nr}": torch.full((64 * MIB,), nr, dtype=torch.uint8) for nr in range(2)}
        state["views"] = list(torch.ones(128 * MIB, dtype=torch.uint8).chunk(2))
        for work in self.save, self.load:
            ctypes.CDLL(None).malloc_trim(0)
            pathlib.Path("/proc/self/clear_refs").write_text("5")
            before = status_mib("VmRSS")
            work(state)
            self.assertLess(status_mib("VmHWM") - before, 60 + 100 * (work == self.save))

    def test_background_save_outlasts_the_program(self):
        subprocess.run([sys.executable, "-W", "ignore", "-c", f"""
import threading, torch, torch.distributed.checkpoint as dcp, pydaos.torch.distributed as ours
state, writer = {{"w": torch.ones(1 << 20)}}, ours.DaosWriter{self.place}
writer.storage_meta = lambda: threading.Event().wait(1) and None
dcp.async_save(state, storage_writer=writer)
state["w"].zero_()"""], check=True)
        self.same(self.load({"w": torch.zeros(MIB)}), {"w": torch.ones(MIB)})

    @unittest.skipIf(DEVICE == "cpu", "there is no GPU")
    def test_copies_follow_the_current_stream(self):
        tensor = torch.zeros(20 * MIB, device=DEVICE)
        torch.cuda.synchronize()
        with torch.cuda.stream(torch.cuda.Stream()):
            torch.cuda._sleep(1 << 30)
            self.save({"w": tensor.fill_(1)})
            torch.cuda._sleep(1 << 30)
            self.load({"w": tensor.fill_(2)})
        torch.cuda.synchronize()
        self.assertEqual(tensor.unique().tolist(), [1])


class Signals(Case):
    """A job that is preempted saves in a signal handler, or raises an exception there."""

    def at_each_place(self, work, handler, ignored=()):
        """Run `work` with a signal after one call of a builtin. Yields once for each line of pydaos that makes such a call."""
        def watch(frame, event, function):
            place = frame.f_code.co_filename, frame.f_lineno
            if event == "c_return" and place not in met and "/pydaos/" in place[0] and not place[0].endswith(ignored):
                met.append(place)
                sys.setprofile(None)
                signal.raise_signal(signal.SIGUSR1)

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, lambda *_: handler()))
        self.addCleanup(faulthandler.cancel_dump_traceback_later)
        met = []
        for nr in itertools.count():
            faulthandler.dump_traceback_later(120, exit=True)
            sys.setprofile(watch)
            try:
                work(nr)
            finally:
                sys.setprofile(None)
            if len(met) == nr:
                return self.assertGreater(nr, 10)
            yield nr, met[-1]

    def test_handler_saves_with_the_same_writer(self):
        def save(name, value):
            dcp.save({"w": torch.full((MIB // 4,), value)}, storage_writer=writer, checkpoint_id=f"{self.top}/{name}")

        writer, values = DaosWriter(*self.place), itertools.count()
        for nr, place in self.at_each_place(lambda nr: save("usual", nr), lambda: save("urgent", next(values)), SYSTEM_CALLS):
            for name in "usual", "urgent":
                self.assertEqual(self.load({"w": torch.zeros(MIB // 4)}, checkpoint_id=f"{self.top}/{name}")["w"][-1], nr, place)

    def test_no_thread_outlasts_an_interrupted_restore(self):
        def slowly(*arguments, read=_fill._read):
            begun.append(1)
            time.sleep(0.02)
            try:
                return read(*arguments)
            finally:
                ended.append(1)

        def interrupt():
            time.sleep(0.005)
            raise KeyboardInterrupt

        def restore(nr):
            with contextlib.suppress(dcp.CheckpointException):
                dcp.load(state, storage_reader=reader)

        state, reader, begun, ended = {"w": torch.ones(5 * MIB)}, DaosReader(*self.place), [], []
        self.save(state)
        with unittest.mock.patch.object(_fill, "_read", slowly):
            for _, place in self.at_each_place(restore, interrupt, SYSTEM_CALLS):
                self.assertEqual(len(begun), len(ended), place)

    def test_handler_saves_while_a_thread_starts(self):
        def urgent():
            self.save(state, checkpoint_id=f"{self.top}/urgent")
            write()

        def write():
            with Checkpoint(*self.place).writer("file") as file:
                file.write(bytes(9 * MIB))

        def watch(frame, event, function):
            if event == "c_return" and (function.__name__.startswith("start_") or frame.f_code.co_name == "start_thread"):
                sys.setprofile(None)
                handled.append(urgent())

        state, handled = {"w": torch.ones(5 * MIB)}, []
        self.addCleanup(faulthandler.cancel_dump_traceback_later)
        faulthandler.dump_traceback_later(120, exit=True)
        for work in lambda: self.save(state), lambda: self.load(state), write:
            sys.setprofile(watch)
            work()
        self.assertEqual(len(handled), 3)


@unittest.skipIf(safetensors is None, "the package safetensors is missing")
class Models(Case):
    def put(self, name, data):
        with Checkpoint(*self.place).writer(name) as file:
            file.write(data)

    def model(self, name="", **options):
        return load_safetensors("tank", "files", f"{self.top}/{name}", DEVICE, **options)

    def test_equals_the_package(self):
        state = {f"tiny{nr}": noise(self.rng, (nr % 7,), torch.uint8, "cpu") for nr in range(3000)}
        for dtype in DTYPES:
            try:
                safetensors.torch.save({"": noise(self.rng, (2,), dtype, "cpu")})
            except Exception:
                continue
            for shape in (), (0, 4), (3, 2), (self.rng.randrange(3000), 1002):
                if shape or "float4" not in str(dtype):
                    state[f"{dtype} {shape} ü"] = noise(self.rng, shape, dtype, "cpu")
        self.put("any.safetensors", safetensors.torch.save(state, {"format": "pt"}))
        theirs = safetensors.torch.load_file(self.mounted / "any.safetensors")
        self.assertGreater(len(theirs), 3000 + 4 * 15)
        for name in "", "any.safetensors":
            self.same(ours := self.model(name), theirs)
        self.assertEqual({tensor.device.type for tensor in ours.values()}, {DEVICE})
        some = self.rng.sample(sorted(state), 300)
        self.same(self.model(names=iter(some + some[:3])), {name: theirs[name] for name in some})
        self.assertEqual(self.model(names=[]), {})
        self.assertRaisesRegex(KeyError, "any.safetensors has no tensor 'none'", self.model, names=["none"])
        self.assertTrue(load_safetensors(*self.place, "meta")["tiny1"].is_meta)

    def test_shards(self):
        state = {name: noise(self.rng, (MIB + 1,), torch.bfloat16, "cpu") for name in "abcd"}
        for nr, names in enumerate(("ac", "bd")):
            self.put(f"blobs/{nr}", safetensors.torch.save({name: state[name] for name in names}))
            (self.mounted / f"{nr}.safetensors").symlink_to(f"blobs/{nr}")
        self.assertRaisesRegex(ValueError, "both 0.safetensors and 1", self.model)
        self.assertRaisesRegex(FileNotFoundError, "has no", self.model, "blobs")
        files = {name: f"{nr % 2}.safetensors" for nr, name in enumerate("abcd")}
        self.put("model.safetensors.index.json", json.dumps({"weight_map": files}).encode())
        for name in "", "model.safetensors.index.json":
            self.same(self.model(name), state)
        (self.mounted / "1.safetensors").unlink()
        self.same(self.model(names=["c"]), {"c": state["c"]})
        self.assertRaisesRegex(FileNotFoundError, "1.safetensors", self.model)
        for bad in [], {"a": 1}, {"a": "../x"}, {"a": "/x"}, {"a": "x\0"}, {"a": "\ud800"}:
            self.put("bad.json", json.dumps({"weight_map": bad}).encode())
            self.assertRaisesRegex(OSError, "damaged.*bad.json", self.model, "bad.json")

    def test_one_shard_is_no_model(self):
        for nr in 1, 2:
            self.put(f"{nr}/model-00001-of-0000{nr}.safetensors", safetensors.torch.save({"a": torch.ones(1)}))
        self.assertEqual([*self.model("1"), *self.model("2/model-00001-of-00002.safetensors")], ["a", "a"])
        self.assertRaisesRegex(FileNotFoundError, "only the shard", self.model, "2")

    def test_bad_headers(self):
        def file(header, data=bytes(8)):
            text = header if isinstance(header, bytes) else json.dumps(header).encode()
            return len(text).to_bytes(8, "little") + text + data

        good = {"dtype": "F32", "shape": [2], "data_offsets": [0, 8]}
        changes = [{"dtype": "F99"}, {"dtype": []}, {"shape": [3]}, {"shape": [-1, -2]}, {"shape": [2.0]}, {"shape": [True, 2]},
                   {"shape": None}, {"data_offsets": [8, 0]}, {"data_offsets": [0]}, {"shape": [1], "data_offsets": [4, 8]},
                   {"shape": [1 << 40], "data_offsets": [0, 4 << 40]}, {"shape": [1 << 62] * 100_000}]
        bad = [b"", b"1234", b"\xff" * 20, file({"a": good})[:-1], file({"a": good}) + b"x", file({"a": good, "b": good}), file([]),
               file(b"{"), file(b"\xff"), file(b"[" * 100_000), file({"a": 1}), file({"a": good, "__metadata__": {"a": 1}}),
               *(file({"a": good | change}) for change in changes)]
        for nr, data in enumerate(bad):
            self.put("f", data)
            with self.subTest(nr), unittest.mock.patch("torch.empty", None):
                self.assertRaises(Exception, safetensors.torch.load, data)
                with self.assertRaises(OSError) as caught:
                    self.model("f")
                self.assertEqual((caught.exception.errno, caught.exception.filename), (errno.EBADMSG, f"daos://tank/files{self.top}/f"))


if __name__ == "__main__":
    unittest.main(verbosity=2)

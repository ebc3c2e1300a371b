"""torch.distributed.checkpoint, in the container tank/files. $MOUNT is an uncached mount of it."""
import os
import pathlib
import pickle
import tempfile
import threading
import unittest

import torch
import torch.distributed.checkpoint as dcp
from torch.distributed.tensor import DTensor, Shard, init_device_mesh

from pydaos.torch.distributed import DaosReader, DaosWriter

MOUNT = pathlib.Path(os.environ["MOUNT"])
WHOLE = torch.arange(64.0).reshape(8, 8)


def save(writer, step, **options):
    dcp.save({"view": torch.arange(1e6)[step:step + 10], "step": step}, storage_writer=writer, **options)


def load(reader):
    state = {"view": torch.zeros(10), "step": 0}
    dcp.load(state, storage_reader=reader)
    return state["view"].tolist(), state["step"]


def reshard(rank, rendezvous):
    """Two ranks save rows and load columns."""
    torch.distributed.init_process_group("gloo", f"file://{rendezvous}", rank=rank, world_size=2)
    mesh = init_device_mesh("cpu", (2,))
    dcp.save({"w": DTensor.from_local(WHOLE.chunk(2)[rank], mesh, [Shard(0)])}, storage_writer=DaosWriter("tank", "files", "/sharded"))
    state = {"w": DTensor.from_local(torch.zeros(8, 4), mesh, [Shard(1)])}
    dcp.load(state, storage_reader=DaosReader("tank", "files", "/sharded"))
    assert torch.equal(state["w"].to_local(), WHOLE.chunk(2, dim=1)[rank])
    for step in 1, 5:
        save(DaosWriter("tank", "files", "/alone"), step + rank, use_collectives=False)
    for reader in DaosReader("tank", "files", "/alone"), dcp.FileSystemReader(MOUNT / "alone"):
        assert load(reader)[1] == 5 + rank
    assert len(os.listdir(MOUNT / "alone")) == 4
    torch.distributed.barrier()
    torch.distributed.destroy_process_group()


class Distributed(unittest.TestCase):
    def test_same_format_as_torch(self):
        for step in (1, 2):
            save(DaosWriter("tank", "files", "/ours"), step)
        self.assertEqual([path.stat().st_size < 10000 for path in (MOUNT / "ours").iterdir()], [True, True])
        save(dcp.FileSystemWriter(MOUNT / "theirs"), 2)
        for reader in (DaosReader("tank", "files", "/ours"), DaosReader("tank", "files", "/theirs"), dcp.FileSystemReader(MOUNT / "ours")):
            self.assertEqual(load(reader), (list(range(2, 12)), 2))

    def test_failed_save_keeps_the_earlier_one(self):
        writer = DaosWriter("tank", "files", "/failing")
        save(writer, 1)
        writer.finish = lambda **_: 1 / 0
        self.assertRaises(dcp.CheckpointException, save, writer, 2)
        self.assertEqual(load(DaosReader("tank", "files", "/failing")), (list(range(1, 11)), 1))

    def test_overlapping_saves_share_a_writer(self):
        for ids, steps in (("/both", "/both"), {2}), (("/first", "/second"), {1}):
            writer, written = pickle.loads(pickle.dumps(DaosWriter("tank", "files", "/unused"))), threading.Barrier(2, timeout=60)
            writer.finish = lambda **arguments: (written.wait(), DaosWriter.finish(writer, **arguments))
            for future in [dcp.async_save({"view": torch.ones(10) * step, "step": step}, storage_writer=writer, checkpoint_id=path)
                           for step, path in enumerate(ids, 1)]:
                future.result()
            self.assertIn(load(DaosReader("tank", "files", ids[0])), [([step] * 10, step) for step in steps])
            self.assertEqual(len(os.listdir(f"{MOUNT}{ids[1]}")), 2)

    def test_late_thread_does_not_replace_a_later_save(self):
        late, saved = DaosWriter("tank", "files", "/final"), threading.Event()
        late.storage_meta = lambda: saved.wait(60) and None
        future = dcp.async_save({"view": torch.ones(10), "step": 1}, storage_writer=late)
        save(DaosWriter("tank", "files", "/final"), 2)
        saved.set()
        future.result()
        self.assertEqual(load(DaosReader("tank", "files", "/final"))[1], 2)

    def test_saves_to_a_url_keep_their_order(self):
        url, saved = "daos://tank/files/plain", threading.Event()

        def save_async(step, **options):
            return dcp.async_save({"view": torch.ones(10) * step, "step": step}, checkpoint_id=url, **options)

        for later in (lambda: save_async(2).result(60)), (lambda: dcp.save({"view": torch.ones(10) * 2, "step": 2}, checkpoint_id=url)):
            slow = dcp.DefaultSavePlanner()
            slow.finish_plan = lambda plan: (saved.wait(1), dcp.DefaultSavePlanner.finish_plan(slow, plan))[1]
            future = save_async(1, planner=slow)
            later()
            saved.set()
            future.result()
            saved.clear()
            self.assertEqual(load(DaosReader("tank", "files", "/plain")), ([2] * 10, 2))
        save_async(3, planner=slow).add_done_callback(lambda _: (save_async(4).result(60), saved.set()))
        self.assertTrue(saved.wait(60))
        self.assertEqual(load(DaosReader("tank", "files", "/plain"))[1], 4)

    def test_cached_plan_overwrites_nothing(self):
        writer = DaosWriter("tank", "files", "/cached")
        save(writer, 1, planner=dcp.DefaultSavePlanner(enable_plan_caching=True))
        writer.finish = lambda **_: 1 / 0
        self.assertRaises(dcp.CheckpointException, save, writer, 2, planner=dcp.DefaultSavePlanner(enable_plan_caching=True))
        self.assertEqual(load(DaosReader("tank", "files", "/cached"))[1], 1)

    def test_urls(self):
        writer = DaosWriter("tank", "files", "/unused")
        for step, kind in enumerate((str, pathlib.Path)):
            save(writer, step, checkpoint_id=kind("daos://tank/files/by url"))
            self.assertEqual(load(DaosReader("tank", "files", "/by url"))[1], step)
        for url in "daos://tank/other/x", "daos://tank", "s3://tank/files/x":
            self.assertRaisesRegex(ValueError, url, save, writer, 1, checkpoint_id=url)
        self.assertRaisesRegex(FileExistsError, "cannot replace", save, writer, 2, use_collectives=False)

    def test_resharding(self):
        with tempfile.TemporaryDirectory() as directory:
            torch.multiprocessing.spawn(reshard, (f"{directory}/rendezvous",), nprocs=2)


if __name__ == "__main__":
    unittest.main(verbosity=2)

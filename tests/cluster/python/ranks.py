"""An MPI job of as many ranks as its argument says: a checkpoint per rank, and a shared dataset."""
import io
import sys

import numpy
import torch
from mpi4py import MPI

from pydaos.daos_torch import Checkpoint, Dataset

world = MPI.COMM_WORLD
assert world.size == int(sys.argv[1]), world.size
neighbour = (world.rank + 1) % world.size

files = Checkpoint("tank", "files", "")
with files.writer(f"/job/state/{world.rank}.pt") as file:
    torch.save({"weights": torch.full((1 << 20,), float(world.rank))}, file)
with files.writer(f"/job/samples/{world.rank}.npy") as file:
    numpy.save(file, numpy.arange(world.rank))
world.Barrier()
loaded = torch.load(files.reader(f"/job/state/{neighbour}.pt"), weights_only=True)
assert torch.equal(loaded["weights"], torch.full((1 << 20,), float(neighbour)))
samples = Dataset(pool="tank", cont="files", path="/job/samples", transform_fn=lambda data: numpy.load(io.BytesIO(data)))
assert [len(sample) for sample in samples] == list(range(world.size))

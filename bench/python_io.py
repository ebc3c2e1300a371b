"""One measurement of pydaos, printed as JSON:

    python_io.py dataset NR POOL CONTAINER MOUNT    NR samples: how many per second, from a Dataset and from a plain loader on the mount
    python_io.py checkpoint NR POOL CONTAINER       NR tensors: MiB per second of saving and loading, and the memory that they add
"""
import json
import os
import resource
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Iterator

import torch
from torch.utils.data import DataLoader

from pydaos.torch import Checkpoint, Dataset

MIB = 1 << 20
SAMPLE_BYTES, BATCH_NR = 100 * 1024, 64
TENSOR_MIB = 64


class PlainDataset:
    def __init__(self, directory: Path) -> None:
        self.paths = sorted(directory.iterdir())

    def __len__(self) -> int:
        return len(self.paths)

    def __getitem__(self, idx: int) -> bytes:
        return self.paths[idx].read_bytes()


def epoch_rate(data: Any) -> float:
    begin = time.monotonic()
    read_bytes = sum(len(sample) for batch in DataLoader(data, BATCH_NR, shuffle=True, collate_fn=list) for sample in batch)
    assert read_bytes == len(data) * SAMPLE_BYTES
    return len(data) / (time.monotonic() - begin)


def dataset(nr: int, pool: str, cont: str, mount: str) -> dict[str, float]:
    """The samples are new, so the mount's page cache does not have them. The first epoch warms the engines for both."""
    top, sample = f"samples{os.getpid()}", os.urandom(SAMPLE_BYTES)
    files = Checkpoint(pool, cont, top)
    for i in range(nr):
        with files.writer(str(i)) as file:
            file.write(sample)
    data = Dataset(pool, cont, top)
    epoch_rate(data)
    return {"pydaos": epoch_rate(data), "plain": epoch_rate(PlainDataset(Path(mount, top)))}


class Discard:
    def write(self, data: Any) -> int:
        return len(data)

    def flush(self) -> None:
        pass


def checkpoint(nr: int, pool: str, cont: str) -> dict[str, float]:
    tensors = [torch.full((TENSOR_MIB * MIB // 4,), i + 0.5) for i in range(nr)]
    before_kib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    files, rates = Checkpoint(pool, cont), {}

    @contextmanager
    def timed(name: str) -> Iterator[None]:
        begin = time.monotonic()
        yield
        rates[name] = TENSOR_MIB * nr / (time.monotonic() - begin)

    with timed("discard"):
        torch.save(tensors, Discard())
    with timed("bytes"), files.writer("checkpoint.pt") as file:
        file.writelines(tensor.numpy() for tensor in tensors)
    files.writer("checkpoint.pt").close()  # frees the space
    with timed("save"), files.writer("checkpoint.pt") as file:
        torch.save(tensors, file)
    tensors.clear()
    with timed("load"), files.open("checkpoint.pt") as stream:
        tensors = torch.load(stream)
    assert [tensor[-1] for tensor in tensors] == [i + 0.5 for i in range(nr)]
    files.writer("checkpoint.pt").close()
    return {**rates, "more_mib": (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before_kib) / 1024}


if __name__ == "__main__":
    kind, count, *names = sys.argv[1:]
    print(json.dumps(dataset(int(count), *names) if kind == "dataset" else checkpoint(int(count), *names)))

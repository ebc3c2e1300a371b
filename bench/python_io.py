"""Measurements of pydaos, printed as JSON:

    python_io.py datasets POOL CONTAINER            an epoch for each line of input: "pydaos BYTES DIRECTORY" or "plain BYTES PATH"
    python_io.py checkpoint NR POOL CONTAINER       NR tensors: MiB per second of saving and loading, and the memory that they add
"""
import json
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
BATCH_NR = 64
TENSOR_MIB = 64


class PlainDataset:
    def __init__(self, directory: Path) -> None:
        self.paths = sorted(directory.iterdir())

    def __len__(self) -> int:
        return len(self.paths)

    def __getitem__(self, idx: int) -> bytes:
        return self.paths[idx].read_bytes()


def epoch(data: Any, size_bytes: int) -> dict[str, float]:
    begin, cpu = time.monotonic(), time.process_time()
    read_bytes = sum(len(sample) for batch in DataLoader(data, BATCH_NR, shuffle=True, collate_fn=list) for sample in batch)
    assert read_bytes == len(data) * size_bytes
    return {"ops": len(data), "rate": len(data) / (time.monotonic() - begin), "cpu_s": time.process_time() - cpu}


def datasets(pool: str, cont: str) -> None:
    known: dict[str, Any] = {}
    for line in sys.stdin:
        way, size, path = line.rstrip("\n").split(" ", 2)
        if path not in known:
            known[path] = Dataset(pool, cont, path) if way == "pydaos" else PlainDataset(Path(path))
        print(json.dumps(epoch(known[path], int(size))), flush=True)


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
    if sys.argv[1] == "datasets":
        datasets(*sys.argv[2:])
    else:
        print(json.dumps(checkpoint(int(sys.argv[2]), *sys.argv[3:])))

"""Saves and restores of a model's state through pydaos and through files. It needs PyTorch 2 and safetensors.

    python_states.py large|small POOL CONTAINER

Each line of input names a method of `Ways` and a directory. The answer has the bytes, the CPU time and the added memory, in JSON.
"""
import json
import os
import re
import sys
import time
from pathlib import Path
from typing import Any

import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp

import pydaos.torch
from pydaos.torch.distributed import DaosReader, DaosWriter

SHAPES = {"large": [(4096, 4096)] * 2 + [(1024, 4096)] * 2 + [(14336, 4096)] * 3 + [(1, 4096)] * 2,  # a layer of a language model
          "small": [(64, 16 * (1 + i % 8)) for i in range(10_000)]}


class NoData(DaosReader):
    def read_data(self, plan: Any, load_planner: Any) -> Any:
        return super().read_data(dcp.LoadPlan([]), load_planner)


class Ways:
    """Those that restore return what they have restored."""

    def __init__(self, kind: str, pool: str, cont: str) -> None:
        torch.manual_seed(1)
        self.state = {f"w{i}": torch.randint(1 << 14, shape, dtype=torch.int16).view(torch.bfloat16)
                      for i, shape in enumerate(SHAPES[kind])}
        self.target = {name: torch.zeros_like(tensor) for name, tensor in self.state.items()}
        self.bytes = sum(tensor.nbytes for tensor in self.state.values())
        self.buffer = torch.zeros(self.bytes, dtype=torch.uint8).numpy()
        self.place = pool, cont, f"/{kind}"
        self.files = pydaos.torch.Checkpoint(*self.place)

    def prepare(self, directory: Path) -> None:
        with self.files.writer("model.safetensors") as file:
            file.write(safetensors.torch.save(self.state))
        with self.files.writer("model.pt") as file:
            torch.save(self.state, file)
        safetensors.torch.save_file(self.state, directory / "model.safetensors")

    def save(self, _: Path) -> None:
        dcp.save(self.state, storage_writer=DaosWriter(*self.place))

    def save_files(self, directory: Path) -> None:
        dcp.save(self.state, checkpoint_id=directory)

    def read(self, _: Path) -> None:
        with self.files.open("model.safetensors") as file:
            file.readinto(self.buffer)

    def plan(self, _: Path) -> None:
        dcp.load(self.target, storage_reader=NoData(*self.place))

    def restore(self, _: Path) -> Any:
        dcp.load(self.target, storage_reader=DaosReader(*self.place))
        return self.target

    def restore_files(self, directory: Path) -> Any:
        dcp.load(self.target, checkpoint_id=directory)
        return self.target

    def reader(self, _: Path) -> Any:
        return torch.load(self.files.reader("model.pt"))

    def model(self, _: Path) -> Any:
        return pydaos.torch.load_safetensors(*self.place)

    def model_file(self, directory: Path) -> Any:
        """The package only maps the file, so the copy does the reading."""
        return {name: tensor.clone() for name, tensor in safetensors.torch.load_file(directory / "model.safetensors").items()}


def memory_mib(field: str) -> float:
    return int(re.findall(rf"{field}:\s*(\d+)", Path("/proc/self/status").read_text())[0]) / 1024


def forget(directory: Path) -> None:
    """Drop the files' cached pages."""
    for path in directory.iterdir():
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def measure(ways: Ways, way: str, directory: Path) -> dict[str, float]:
    forget(directory)
    for tensor in ways.target.values():
        tensor.zero_()
    Path("/proc/self/clear_refs").write_text("5")
    before_mib, cpu_s = memory_mib("VmRSS"), time.process_time()
    restored = getattr(ways, way)(directory)
    result = {"bytes": ways.bytes, "cpu_s": time.process_time() - cpu_s, "more_mib": memory_mib("VmHWM") - before_mib}
    assert restored is None or all(torch.equal(restored[name], tensor) for name, tensor in ways.state.items())
    return result


if __name__ == "__main__":
    all_ways = Ways(*sys.argv[1:])
    for line in sys.stdin:
        name, where = line.rstrip("\n").split(" ", 1)
        print(json.dumps(measure(all_ways, name, Path(where))), flush=True)

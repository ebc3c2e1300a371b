"""Datasets, checkpoints and models for PyTorch in POSIX containers. They use libdfs and need no mount.

`pydaos.torch.distributed` has a reader and a writer for `torch.distributed.checkpoint`.
"""
from .._streams import WriteBuffer
from ._checkpoint import Checkpoint
from ._datasets import Dataset, IterableDataset
from ._safetensors import load_safetensors

__all__ = ["Checkpoint", "Dataset", "IterableDataset", "WriteBuffer", "load_safetensors"]

"""Another name for `pydaos.torch`."""
from .torch import Checkpoint, Dataset, IterableDataset, WriteBuffer, load_safetensors

__all__ = ["Checkpoint", "Dataset", "IterableDataset", "WriteBuffer", "load_safetensors"]

"""Another name for `pydaos.torch`."""
from .torch import Checkpoint, Dataset, IterableDataset, WriteBuffer

__all__ = ["Checkpoint", "Dataset", "IterableDataset", "WriteBuffer"]

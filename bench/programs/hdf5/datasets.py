"""Writes 60 datasets of 96 KB, and changes the start of each."""
import h5py  # type: ignore

with h5py.File("data.h5", "w") as f:
    for i in range(60):
        f.create_dataset(str(i), (12_000,), "f8", track_times=False)[:] = i
with h5py.File("data.h5", "r+") as f:
    for dataset in f.values():
        dataset[:100] += dataset[:].sum()

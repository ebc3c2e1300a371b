"""HDF5, NetCDF, xarray and Dask on daos:// URLs, in the container tank/files."""
import unittest

import distributed
import fsspec
import h5py
import numpy
import xarray

VALUES = numpy.arange(300 * 400.0).reshape(300, 400)
DATASET = xarray.Dataset({"v": (("x", "y"), VALUES)}, attrs={"title": "values"})


def tearDownModule():
    """Dask's scheduler keeps a copy of the data set, and h5py crashes at exit if any file-like object is still open in it."""
    for file in h5py.h5f.get_obj_ids(types=h5py.h5f.OBJ_FILE):
        h5py.File(file).close()


class Arrays(unittest.TestCase):
    def test_hdf5(self):
        url = "daos://tank/files/arrays/f.h5"
        with fsspec.open(url, "wb") as file, h5py.File(file, "w") as h5:
            h5.create_dataset("v", data=VALUES, chunks=(50, 50), compression="gzip")
        with fsspec.open(url, "r+b") as file, h5py.File(file, "r+") as h5:
            h5["v"][0, 0] = 7
        with fsspec.open(url) as file, h5py.File(file) as h5:
            self.assertEqual(h5["v"][:].sum(), VALUES.sum() + 7)

    def test_netcdf(self):
        for engine in "h5netcdf", "scipy":
            url = f"daos://tank/files/arrays/{engine}.nc"
            with fsspec.open(url, "wb") as file:
                DATASET.to_netcdf(file, engine=engine)
            with fsspec.open(url) as file:
                xarray.testing.assert_identical(xarray.load_dataset(file, engine=engine), DATASET)

    def test_workers_get_the_open_file(self):
        url = "daos://tank/files/arrays/shared.nc"
        with fsspec.open(url, "wb") as file:
            DATASET.to_netcdf(file, engine="h5netcdf")
        with distributed.Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None), fsspec.open(url) as file:
            with xarray.open_dataset(file, engine="h5netcdf", chunks={"x": 50}) as opened:
                self.assertEqual(float(opened.v.sum().compute()), VALUES.sum())


if __name__ == "__main__":
    unittest.main(verbosity=2)

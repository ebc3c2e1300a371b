# Users and tests compile the examples, so building DAOS needs no MPI.
examples_dir = 'share/daos/examples'
install_data('job.sh', install_dir: examples_dir, install_mode: 'rwxr-xr-x')
install_data('README.md', 'Makefile', 'posix_io.c', 'dfs_io.c', 'mpi_io.c', 'romio_hints.txt', 'hdf5_io.c', 'counter.c',
  install_dir: examples_dir, install_mode: 'rw-r--r--')

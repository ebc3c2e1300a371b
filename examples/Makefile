# Build the examples in the current directory, after "module load daos":
#   make -f $DAOS_PREFIX/share/daos/examples/Makefile
VPATH := $(dir $(lastword $(MAKEFILE_LIST)))
MPICC ?= $(if $(shell command -v mpicc.mpich),mpicc.mpich,mpicc)
CFLAGS ?= -O2 -Wall -Wextra
PROGRAMS := posix_io dfs_io mpi_io hdf5_io counter

all: $(PROGRAMS)

# The module tells the compiler where the DAOS headers and libraries are.
dfs_io: LIBS = -ldfs -ldaos
counter: LIBS = -ldaos -lgurt
hdf5_io: LIBS = $(shell pkg-config --cflags --libs hdf5-mpich 2>/dev/null || echo -lhdf5)

$(PROGRAMS): %: %.c
	$(MPICC) $(CFLAGS) -o $@ $< $(LIBS)

clean:
	rm -f $(PROGRAMS)

.PHONY: all clean

/* Each rank writes a part of one variable, and checks that of the next rank: pnetcdf_io FILE */
#if __has_include(<pnetcdf.h>) /* the lint also reads this file where PnetCDF is not installed */
#include <err.h>

#include <mpi.h>
#include <pnetcdf.h>

enum { VALUE_NR = 262144 };

static void
check(int rc)
{
	if (rc != NC_NOERR)
		errx(1, "%s", ncmpi_strerror(rc));
}

int
main(int argc, char **argv)
{
	static long long values[VALUE_NR];
	const MPI_Offset count = VALUE_NR;
	int rank, rank_nr, file, dim, var;
	MPI_Offset start;

	if (argc != 2)
		errx(2, "usage: pnetcdf_io FILE");
	MPI_Init(&argc, &argv);
	MPI_Comm_rank(MPI_COMM_WORLD, &rank);
	MPI_Comm_size(MPI_COMM_WORLD, &rank_nr);
	start = rank * count;
	for (int i = 0; i < VALUE_NR; i++)
		values[i] = start + i;
	check(ncmpi_create(MPI_COMM_WORLD, argv[1], NC_64BIT_DATA, MPI_INFO_NULL, &file));
	check(ncmpi_def_dim(file, "x", rank_nr * count, &dim));
	check(ncmpi_def_var(file, "values", NC_INT64, 1, &dim, &var));
	check(ncmpi_enddef(file));
	check(ncmpi_put_vara_longlong_all(file, var, &start, &count, values));
	check(ncmpi_close(file));

	start = (rank + 1) % rank_nr * count;
	check(ncmpi_open(MPI_COMM_WORLD, argv[1], NC_NOWRITE, MPI_INFO_NULL, &file));
	check(ncmpi_inq_varid(file, "values", &var));
	check(ncmpi_get_vara_longlong_all(file, var, &start, &count, values));
	check(ncmpi_close(file));
	for (int i = 0; i < VALUE_NR; i++)
		if (values[i] != start + i)
			errx(1, "value %lld is wrong", start + i);
	MPI_Finalize();
	return 0;
}
#endif

/*
 * Running one phase of `daos container bench` in child processes: the load program
 * (load/container_io.c), and dfuse if the phase needs a mount.
 */
#ifndef CLI_DAOS_BENCH_PROCESSES_H
#define CLI_DAOS_BENCH_PROCESSES_H

#include <stdint.h>

#define BENCH_LIBRARY_PATH "/" LIBDIR "/libpil4dfs.so" /* below the prefix */
#define BENCH_LATE_TEXT    "the time limit has passed; 'daos health check' may say why"

enum { BENCH_PROCESS_MAX = 256, BENCH_ERROR_LEN = 512 };
/* How the processes reach the container: with libdfs, with the interception library, or through a
 * mount alone. */
enum bench_way { BENCH_LIBDFS, BENCH_LIBRARY, BENCH_MOUNT, BENCH_WAY_NR };

struct bench_job {
	const char *prefix; /* of the installation */
	const char *pool, *cont;
	const char *mounted; /* a directory of an existing mount; NULL: the job makes its own */
	/* The directory in that mount or the container; process N works in subdirectory N. */
	const char *dir;
	enum bench_way way;
	const char *phase;
	double seconds;
	uint32_t process_nr;
	/* For each process: on entry the most operations that it may make, and afterwards how many
	 * it has made. */
	uint64_t counts[BENCH_PROCESS_MAX];
	uint64_t deadline_ns; /* of monotonic_ns() */
	/* results */
	double wall_s, cpu_s;
	char error[BENCH_ERROR_LEN]; /* "" after a success */
};

/* Runs the phase in new processes, on a new mount if the way needs one, so that nothing is cached.
 * They all end before it returns, or when this process dies. */
void bench_job_run(struct bench_job *job);

#endif

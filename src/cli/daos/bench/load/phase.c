#include "cli/daos/bench/load/phase.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

double
clock_s(clockid_t id)
{
	struct timespec ts;

	clock_gettime(id, &ts);
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

void
phase_check(int err, const char *what)
{
	if (err == 0)
		return;
	fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, what, strerror(err));
	exit(1);
}

void
phase_begin(struct phase *p, const char *name, bool interactive)
{
	char line[16];

	if (interactive) {
		printf("ready %s\n", name);
		fflush(stdout);
		if (fgets(line, sizeof(line), stdin) == NULL)
			exit(1);
	}
	*p = (struct phase){name, clock_s(CLOCK_MONOTONIC), clock_s(CLOCK_PROCESS_CPUTIME_ID)};
}

void
phase_end(const struct phase *p, uint64_t ops)
{
	double wall = clock_s(CLOCK_MONOTONIC) - p->wall_s;
	double cpu = clock_s(CLOCK_PROCESS_CPUTIME_ID) - p->cpu_s;

	printf("{\"name\": \"%s\", \"ops\": %llu, \"wall_s\": %.6f, \"cpu_s\": %.6f, \"rate\": "
	       "%.1f}\n",
	       p->name, (unsigned long long)ops, wall, cpu, (double)ops / wall);
	fflush(stdout);
}

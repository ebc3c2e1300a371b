/* Calls that run beside each other, or after their caller has returned. */
#include <errno.h>

#include <daos/common.h>

#include "client/dfs/core/core.h"
#include "client/dfs/core/exit.h"

enum { EXIT_WAIT_MS = 1000 };

int
together(uint32_t nr, int (*fn)(void *arg, uint32_t i), void *arg)
{
	int rc = nr == 1 ? fn(arg, 0) : dc_together(nr, fn, arg);

	return rc < 0 ? daos_der2errno(rc) : rc;
}

/* The process in which this thread has started a job, or 0. Each thread has its own jobs, so exit()
 * waits only for those of the thread that calls it. */
static _Thread_local uint64_t started_by;

__attribute__((destructor)) static void
jobs_end(void)
{
	if (started_by != 0 && started_by == this_process() && exit_may_call())
		dc_later_wait(EXIT_WAIT_MS);
	started_by = 0;
}

void
later_run(dc_job_fn_t fn, void *arg)
{
	static atomic_bool registered;

	exit_register(&registered, jobs_end);
	started_by = this_process();
	if (dc_job_later(fn, arg) != 0)
		fn(arg);
}

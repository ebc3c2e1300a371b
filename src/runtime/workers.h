/*
 * Worker threads take computation off an xstream for a short time, for example during one long call
 * of a client.
 *
 * A job only reads and writes memory. It must not allocate, log, use a descriptor or touch the
 * xstream, because an interception library knows nothing of its thread.
 */
#ifndef RUNTIME_WORKERS_H
#define RUNTIME_WORKERS_H

#include <stdint.h>

#include "runtime/xs.h"

constexpr uint32_t WORKERS_MAX = 16;
constexpr uint32_t WORKERS_AUTO = UINT32_MAX;

typedef void (*workers_fn_t)(void *arg);

/* One piece of work for a worker. Its fields are private. It must stay in place until it has
 * ended. */
struct workers_job {
	struct list link; /* in the queue, until it begins */
	struct workers *workers;
	workers_fn_t fn;
	void *arg;
	struct xs_msg *answer; /* posted at the end, or nullptr */
	bool is_awaited;       /* only the xstream uses this */
	_Atomic bool has_ended;
};

/*
 * Give xs workers until workers_end(), so that the process has at most max_nr. WORKERS_AUTO means
 * up to three, as far as cores are idle and the control group allows them. A thread that is pinned
 * to one core gets none, and neither does the simulator. The threads start with the first job.
 * Only the thread that drives xs may call this, and xs must have no workers.
 */
void workers_begin(struct xs *xs, uint32_t max_nr);
/* Finish the jobs of xs, and wait until its workers, if any, have left the process. */
void workers_end(struct xs *xs);

/* The number of workers of the loop that runs on this thread. 0 outside of any loop. */
[[nodiscard]] uint32_t workers_nr(void);

/* Let a worker run fn(arg) while the loop goes on. Without workers, fn runs in place. The end of
 * the job does not wake the loop. */
void workers_start(struct workers_job *job, workers_fn_t fn, void *arg);
/* Note that other work waits for this job. The loop then runs the job itself when it has nothing
 * else to do, unless a worker has begun it. */
void workers_await(struct workers_job *job);
[[nodiscard]] bool workers_has_ended(const struct workers_job *job);
/* Run the job if no worker has begun it, and return when it has ended. This does not yield. */
void workers_finish(struct workers_job *job);

/* Start a job and await it. The coroutine continues when it has ended. */
void co_fn workers_call(workers_fn_t fn, void *arg);

#endif

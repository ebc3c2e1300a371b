/*
 * Workers: threads that compute for an xstream for a short time, such as one long call of a client.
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

typedef void (*workers_fn_t)(void *arg, uint32_t i);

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

/*
 * Run fn(arg, i) for each i below nr, in any order and on any thread, and return when all have
 * ended. The caller takes every job that no worker has begun, so without workers all run in place.
 * It does not yield, and works in a callback of the loop too.
 */
void workers_run(uint32_t nr, workers_fn_t fn, void *arg);

/* Run fn(arg, 0) while the loop goes on. The loop takes the job itself when it has nothing else to
 * do. Without workers, fn runs in place. */
void co_fn workers_call(workers_fn_t fn, void *arg);

#endif

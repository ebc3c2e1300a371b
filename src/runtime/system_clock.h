/*
 * The system time: one time for all engines of a system, which a step of a machine's clock does not
 * move. It is the monotonic clock plus an offset, and the management service sets the offset
 * (server/mgmt/leader/clock.c).
 *
 * A system clock wraps the machine's env in one of its own, whose env_real_ns() is the system time.
 * While the machine's clock is within SYSTEM_CLOCK_NEAR_MS of it, that is the machine's clock,
 * which is more precise than an offset that came in a message.
 *
 * Any thread may read a system clock. One thread changes it.
 */
#ifndef RUNTIME_SYSTEM_CLOCK_H
#define RUNTIME_SYSTEM_CLOCK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "runtime/xs.h"

/* The earliest system time, 2021-01-02: epochs of the day before still are above 0. */
#define SYSTEM_TIME_FIRST_NS 1609545600000000000ull

enum {
	SYSTEM_CLOCK_NEAR_MS = 200,
	SYSTEM_CLOCK_STEPS = 4, /* this many steps are remembered singly; older ones are added up */
};

enum system_clock_mode {
	SYSTEM_CLOCK_UNSET, /* not set yet, but no earlier than anything that this engine stores */
	SYSTEM_CLOCK_SET,   /* by the management service */
};

/* A step is a sudden move of the system time forward. */
struct clock_step {
	uint64_t ago_ms;
	uint64_t size_ns;
};

struct system_clock {
	struct env env;
	const struct env *machine;
	_Atomic uint64_t offset_ns; /* to the monotonic clock */
	_Atomic enum system_clock_mode mode;
	pthread_mutex_t lock; /* of the steps */
	uint32_t step_nr;
	struct {
		uint64_t at_ns; /* monotonic; it may have wrapped below 0 */
		uint64_t size_ns;
	} steps[SYSTEM_CLOCK_STEPS]; /* oldest first */
};

/* Initialise the clock. It starts UNSET, at the earliest time. machine must outlive it. */
void system_clock_init(struct system_clock *clock, const struct env *machine);
void system_clock_fini(struct system_clock *clock);
/* Return the system clock behind env, or NULL if env is a machine's own. */
struct system_clock *system_clock_of(const struct env *env);

/* Return the system time without the help of the machine's clock, in ns since 1970. */
uint64_t system_clock_ns(const struct system_clock *clock);
void system_clock_set(struct system_clock *clock, uint64_t time_ns);
void system_clock_set_mode(struct system_clock *clock, enum system_clock_mode mode);
/* Move the clock forward to time_ns, and remember the step. */
void system_clock_step(struct system_clock *clock, uint64_t time_ns);
/* List the steps of the last within_ms, and return their number. */
uint32_t system_clock_steps(struct system_clock *clock, uint64_t within_ms,
			    struct clock_step ret_steps[SYSTEM_CLOCK_STEPS]);
void system_clock_set_steps(struct system_clock *clock, const struct clock_step *steps,
			    uint32_t nr);

/* These take any env. */

/* Return the machine's own wall clock. */
uint64_t env_machine_ns(const struct env *env);
/*
 * Return env_real_ns() without the steps of the last within_ms. To get the epoch of a moment some
 * seconds ago, subtract the seconds from this. Otherwise a step would make young epochs look old.
 */
uint64_t env_unstepped_ns(const struct env *env, uint64_t within_ms);

#endif

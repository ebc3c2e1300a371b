/* The machine's clocks, for programs that the simulator does not run. All other code asks its
 * struct env. */
#ifndef RUNTIME_OS_CLOCK_H
#define RUNTIME_OS_CLOCK_H

#include <stdint.h>
#include <time.h>

#include "base/time_units.h"

static inline uint64_t
os_clock_ns(clockid_t clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	return (uint64_t)now.tv_sec * SECOND_NS + (uint64_t)now.tv_nsec;
}

static inline uint64_t
monotonic_ns(void)
{
	return os_clock_ns(CLOCK_MONOTONIC);
}

static inline uint64_t
monotonic_ms(void)
{
	return monotonic_ns() / MS_NS;
}

/* Returns the deadline of a timed wait. */
static inline struct timespec
os_clock_after(clockid_t clock, uint64_t wait_ns)
{
	const uint64_t ns = os_clock_ns(clock) + wait_ns;

	return (struct timespec){.tv_sec = ns / SECOND_NS, .tv_nsec = ns % SECOND_NS};
}

#endif

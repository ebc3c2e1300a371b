/*
 * The simulator's timed event (tests/doubles). It is declared here because an xstream embeds one.
 */
#ifndef RUNTIME_SIM_EVENT_H
#define RUNTIME_SIM_EVENT_H

#include <stdint.h>

/*
 * A one-shot event at a virtual time; fn runs outside any coroutine and xstream and may wake
 * coroutines of any of them. Embedded in the user's struct; zeroed before its first use.
 */
struct sim_event {
	uint64_t at_ns;
	uint64_t seq;
	uint32_t heap_idx; /* 0 = not scheduled */
	void (*fn)(struct sim_event *ev);
	void *arg;
};

#endif

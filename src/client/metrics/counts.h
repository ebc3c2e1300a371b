/* The counts of this process's requests, if the variables D_CLIENT_METRICS_* ask for them. */
#ifndef CLIENT_METRICS_COUNTS_H
#define CLIENT_METRICS_COUNTS_H

#include <stdatomic.h>
#include <stdint.h>

struct counts;
extern struct counts *_Atomic counts_own;

/* Reads the environment. Counting lasts until the process exits. A failure is only logged. The
 * caller serialises counts_start() and counts_dump(). */
void counts_start(void);
/* Writes the file in D_CLIENT_METRICS_DUMP_DIR, as the exit of the process does. */
void counts_dump(void);

static inline bool
counts_enabled(void)
{
	return atomic_load_explicit(&counts_own, memory_order_acquire) != NULL;
}

struct counts_request {
	uint32_t opc;
	int status;
	uint32_t retry_nr;
	uint64_t bytes;
	uint64_t begin_ns, end_ns; /* monotonic */
};
/* Count a finished request. Any thread may call it, but only if counts_enabled(). */
void counts_add(const uint8_t pool[16], const struct counts_request *req);

#endif

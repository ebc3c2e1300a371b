/* self_test measures the network between this node and endpoints of the engines. */
#ifndef CLI_SELF_TEST_H
#define CLI_SELF_TEST_H

#include <daos_types.h>

#include "toolkit/cmdline/progress.h"

struct payload {
	uint32_t bytes;
	bool bulk; /* the engine moves it by a bulk transfer, and not in the message */
};

struct endpoint {
	const struct daos_rank_uri *rank;
	uint32_t tag; /* as DAOS counts: 0 and 1 are the rank's own, and 2 is target 0 */
	/* The results of the last measurement: */
	int rc;
	uint64_t done_nr, sum_ns, min_ns, max_ns;
};

struct measurement {
	struct payload request, reply;
	struct endpoint *endpoints;
	uint32_t endpoint_nr;
	uint32_t repetition_nr; /* for each endpoint */
	uint32_t in_flight;
	struct progress progress;
	uint64_t took_ns; /* the result */
};

/* Sends the requests to the endpoints in turn. An endpoint that fails gets no more requests, and
 * keeps its error in rc. */
int measure(struct measurement *m);

#endif

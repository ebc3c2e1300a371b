/* Estimates how many bytes of a container on one target are kept only because of its snapshots. */
#ifndef SERVER_CONT_HELD_H
#define SERVER_CONT_HELD_H

#include "server/cont/cont_shard.h"

struct held_question {
	/* snaps_version changes with the list of snapshots. The other two are their epochs. */
	uint64_t snaps_version, oldest_snap, newest_snap;
	uint64_t until_ns; /* the deadline, by the monotonic clock */
};

/* Get the bytes of the values that only snapshots can read. If the time runs out, *ret_partial is
 * true, and the next call goes on where this one has stopped. */
int co_fn cont_held_count(struct cont_shard *cont, const struct held_question *q,
			  uint64_t *ret_bytes, bool *ret_partial);

#endif

/* Space and quota that targets set aside for this operation's updates (server/quota/README.md). */
#ifndef CLIENT_RESERVATION_H
#define CLIENT_RESERVATION_H

#include "client/object/obj.h"
#include "proto/object/reserve_proto.h"

struct reserved_target {
	uint32_t rank, index;
	struct reserve_space space;
	struct reserve_account *accounts;
	uint32_t account_nr, account_room;
	bool asked;
};

/*
 * Reserve the space of all these targets, run fn, and give back what is left. If there is too
 * little, fn does not run, and the result is -DER_NOSPACE or -DER_QUOTA_LIMIT.
 */
int co_fn reservation_run(struct op *op, struct cont *cont, struct reserved_target *targets,
			  uint32_t nr, int co_fn (*fn)(void *arg), void *arg);

#endif

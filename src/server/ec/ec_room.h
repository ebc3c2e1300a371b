/*
 * Decides when a client must retry an update because space is about to be freed. EC aggregation
 * frees the replicas of partial writes, and VOS aggregation frees overwritten data.
 */
#ifndef SERVER_EC_ROOM_H
#define SERVER_EC_ROOM_H

#include "server/ec/ec_svc.h"

/* A client's update on this target, after it has tried to reserve its space. */
struct ec_claim {
	const struct vos_io *io;         /* the space that it needs in each tier */
	uint64_t heap_bytes, bulk_bytes; /* the reservation has failed for lack of space */
	bool refused;
	/* If refused: how many bytes of the bulk tier VOS aggregation will free, and how long that
	 * may take. */
	uint64_t dead_bytes, dead_wait_ms;
};

/* Tell whether the client has to repeat the update, because aggregation is making room. */
bool co_fn ec_room_puts_off(struct ec_svc *svc, const struct cont_shard *cont,
			    const struct ec_claim *claim);
void ec_hurry_handle(struct rpc_in *in, void *arg);

#endif

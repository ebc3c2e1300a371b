/*
 * What the object ids of a POSIX container were allocated for. After a loss, the checker of file
 * systems (client/dfs/check) needs that to spare the objects that programs have made themselves.
 */
#ifndef SERVER_MGMT_ID_USE_H
#define SERVER_MGMT_ID_USE_H

#include "server/mgmt/arena.h"
#include "server/mgmt/state/state.h"

/* Unpack the container's record. NULL: no memory. */
Mgmt__IdUse *id_use_unpack(struct arena *a, const struct st_cont *cont);
/* Record a request that is about to get the next ids, and return IdUse.chunk_max. */
uint64_t id_use_note(struct st_cont *cont, const Mgmt__ContAllocOidsReq *req);
/* Return the container's record of ids as it is to be stored with a loss, and in *ret_next the
 * first id that counts as allocated after that loss. The record assigns all unused ids to programs,
 * except for a narrow range from which later allocations come. */
Mgmt__IdUse *id_use_concede(struct arena *a, struct st_cont *cont, uint64_t *ret_next);
/* Advance the container's next id to that range, before an allocation in a container that has had a
 * loss. */
void id_use_leap(struct st_cont *cont);
/* Record that files may have been created of which the state knows nothing. */
void id_use_set_unknown(struct st_cont *cont);

#endif

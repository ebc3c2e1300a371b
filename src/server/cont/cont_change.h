/*
 * Records that a user has changed a container, as opposed to the engine's own background work. A
 * recovery of the management service needs that to choose between two histories
 * (server/mgmt/recovery/README.md).
 */
#ifndef SERVER_CONT_CHANGE_H
#define SERVER_CONT_CHANGE_H

#include "proto/object/atime_defs.h"
#include "server/cont/cont_shard.h"

/* Note that a client has changed the object, before the call of ops->wrote(). The access times that
 * readers store do not count. */
static inline void
cont_note_change(struct cont_shard *cont, daos_obj_id_t oid)
{
	cont->user_wrote |= !oid_holds_atimes(oid);
}

#endif

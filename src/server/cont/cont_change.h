/* Telling the changes of users from the engine's own writes, for a recovery of the service. */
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

/*
 * The stored position of a resync, or of a source in a round of a rebuild. README.md, "Interrupted
 * copies". A position says that each object before it has been copied with all its versions up to
 * the position's epoch. Objects are ordered by the wave of their source, container and id.
 */
#ifndef SERVER_REBUILD_POSITION_H
#define SERVER_REBUILD_POSITION_H

#include "server/rebuild/catch.h"
#include "store/vos/vos_copied.h"

/* Return an epoch that is too old for any new write. */
uint64_t position_horizon(const struct dtx_svc *svc);
/* Return an epoch at or below which this container gets no further version. vos may be NULL. */
uint64_t position_settle(const struct dtx_svc *svc, struct vos_cont *vos);

/* Return the stored position if it holds under the pass's map, else zeros. */
struct vos_copied_df position_load(const struct pass *p, enum vos_copy_kind kind);
/* Compare two objects of one wave. */
bool position_is_before(const uuid_t cont, daos_obj_id_t id, const uuid_t other_cont,
			daos_obj_id_t other);
/* Does this object of the source with that index lie before the position? */
bool position_covers(const struct vos_copied_df *at, uint32_t source_idx, const uuid_t cont,
		     daos_obj_id_t id);
/* Store that the pass has copied everything before this object. A resync stores no more than all
 * sources of the wave have given. */
void co_fn position_store(const struct pass *p, enum vos_copy_kind kind, const uuid_t cont,
			  daos_obj_id_t id);

#endif

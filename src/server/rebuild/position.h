/*
 * The stored position of a resync, or of a source in a round of a rebuild. It lets an interrupted
 * copy continue instead of starting over (README.md, "Interrupted copies").
 *
 * Each object before the position has been copied with all its versions up to the position's epoch.
 * Objects are ordered by the wave of their source, then by container, then by id. A wave is a set
 * of CATCH_WAVE_NR sources that a resync asks at the same time.
 */
#ifndef SERVER_REBUILD_POSITION_H
#define SERVER_REBUILD_POSITION_H

#include "server/rebuild/catch.h"
#include "store/vos/vos_copied.h"

/* Return an epoch that is too old for any new write. */
uint64_t position_horizon(const struct dtx_svc *svc);
/* Return an epoch below the container's prepared transactions, and make the container refuse writes
 * at or below it. Its versions up to that epoch are then final. vos may be NULL. */
uint64_t position_stable_epoch(const struct dtx_svc *svc, struct vos_cont *vos);

/* Return the stored position if it is still valid under the pass's map, and otherwise zeros. */
struct vos_copied_df position_load(const struct pass *p, enum vos_copy_kind kind);
/* Return whether the first of two objects of one wave comes before the other. */
bool position_is_before(const uuid_t cont, daos_obj_id_t id, const uuid_t other_cont,
			daos_obj_id_t other);
/* Does this object of the source with that index lie before the position? */
bool position_covers(const struct vos_copied_df *at, uint32_t source_idx, const uuid_t cont,
		     daos_obj_id_t id);
/* Store that the pass has copied everything before this object. A resync stores the position of the
 * slowest source in the wave instead. */
void co_fn position_store(const struct pass *p, enum vos_copy_kind kind, const uuid_t cont,
			  daos_obj_id_t id);

#endif

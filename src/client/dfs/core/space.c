/*
 * The size and free space that df shows. A pool has a metadata tier, and may have a bulk tier for
 * data. A write needs room in both, so the available space follows the fuller tier. The size is
 * that of the bulk tier, if there is one. The used space is at most what both tiers hold. The
 * number of files that still fit is an estimate.
 */
#include "client/dfs/core/space.h"

#include <daos/common.h>

#include "client/dfs/core/core.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/core/superblock.h"
#include "client/object/class_fit.h"
#include "client/quota/room.h"

enum { ENTRY_BYTES = 512 }; /* about what an empty file takes of a metadata tier */

static uint64_t
scaled(uint64_t total, uint64_t part, uint64_t whole)
{
	return part >= whole ? total : (uint64_t)((unsigned __int128)total * part / whole);
}

/* The free bytes of a tier if every target had as few as the fullest. */
static uint64_t
free_at_worst(const struct daos_pool_space *ps, int tier)
{
	return scaled(ps->ps_space.s_free[tier], ps->ps_free_min[tier], ps->ps_free_mean[tier]);
}

static struct dfs_space
pool_space(const dfs_t *dfs, const struct daos_pool_space *ps, const struct dc_room *room)
{
	const struct daos_space *s = &ps->ps_space;
	uint64_t entry_bytes =
	    ENTRY_BYTES * (dfs != NULL ? MAX(usage_replica_nr(dfs->root_oid), 1u) : 1);
	uint64_t total =
	    s->s_total[s->s_total[DAOS_MEDIA_NVME] > 0 ? DAOS_MEDIA_NVME : DAOS_MEDIA_SCM];
	uint64_t scm_used = s->s_total[DAOS_MEDIA_SCM] - s->s_free[DAOS_MEDIA_SCM];
	uint64_t used = scm_used + s->s_total[DAOS_MEDIA_NVME] - s->s_free[DAOS_MEDIA_NVME];
	struct dfs_space space = {.bytes = total, .free_bytes = total, .available_bytes = total};

	for (int tier = DAOS_MEDIA_SCM; tier <= DAOS_MEDIA_NVME; tier++) {
		space.free_bytes =
		    MIN(space.free_bytes, scaled(total, s->s_free[tier], s->s_total[tier]));
		space.available_bytes =
		    MIN(space.available_bytes,
			scaled(total, free_at_worst(ps, tier), s->s_total[tier]));
	}
	space.free_bytes = MAX(space.free_bytes, total - MIN(total, used));
	space.free_files = free_at_worst(ps, DAOS_MEDIA_SCM) / entry_bytes;
	space.files =
	    space.free_files + (room->has_file_nr ? room->file_nr : scm_used / entry_bytes);
	return space;
}

int
dfs_space_get(daos_handle_t poh, dfs_t *dfs, daos_obj_id_t oid, struct dfs_space *ret_space)
{
	struct daos_pool_space ps;
	struct dc_room room = {0};
	int rc = dc_pool_space(poh, &ps);

	if (rc == 0 && dfs != NULL)
		rc = dc_cont_room(dfs->coh, project_of(oid), &room);
	if (rc != 0)
		return daos_der2errno(rc);
	*ret_space = pool_space(dfs, &ps, &room);
	if (room.bytes.limit != 0 && room.bytes.left <= ret_space->available_bytes) {
		ret_space->bytes = room.bytes.limit;
		ret_space->free_bytes = ret_space->available_bytes = room.bytes.left;
		ret_space->by_quota = true;
	}
	if (room.files.limit != 0 && room.files.left <= ret_space->free_files) {
		ret_space->files = room.files.limit;
		ret_space->free_files = room.files.left;
	}
	return 0;
}

void
dfs_space_scale(dfs_t *dfs, const struct dfs_entry *e, struct dfs_space *space)
{
	static const struct dfs_entry no_class;
	daos_oclass_id_t cid;
	uint64_t data_nr, width;

	if (dfs == NULL)
		return;
	if (e != NULL && S_ISREG(e->mode))
		cid = daos_obj_id2class(entry_array(e));
	else
		cid = class_for_new(dfs, e != NULL && S_ISDIR(e->mode) ? e : &no_class, 0, false);
	if (class_failures(cid) == UINT32_MAX) { /* the pool decides the number of copies */
		daos_obj_id_t oid = {0};

		(void)daos_obj_generate_oid(dfs->coh, &oid, DAOS_OT_ARRAY_BYTE, cid, 0, 0);
		cid = daos_obj_id2class(oid);
	}
	data_nr = MAX(class_data_cells(cid), 1);
	/* New files get replicas if the pool has shrunk below the width of the code. */
	if (data_nr > 1 && (e == NULL || !S_ISREG(e->mode)) && !dc_class_fits(dfs->coh, cid) &&
	    !dfs_class_is_weaker(dfs, cid))
		data_nr = 1;
	width = data_nr + class_failures(cid);
	space->bytes = scaled(space->bytes, data_nr, width);
	space->free_bytes = scaled(space->free_bytes, data_nr, width);
	space->available_bytes = scaled(space->available_bytes, data_nr, width);
}

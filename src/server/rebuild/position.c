/* Storing the position of a copy, and deciding whether a stored one still holds (position.h). */
#include "server/rebuild/position.h"

#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/hlc.h"
#include "runtime/system_clock.h"
#include "server/rebuild/resync_pass.h"

enum {
	/* It is also well before the lacks_from of a source that fails from now on. */
	HORIZON_MS = 6 * DTX_AGE_MS,
	POSITION_EC = 1, /* the flag for resync_pos.coded */
};

uint64_t
position_horizon(const struct dtx_svc *svc)
{
	return hlc_from_ns(env_unstepped_ns(xs_env(svc->xs), HORIZON_MS) - HORIZON_MS * 1000000ull);
}

uint64_t
position_settle(const struct dtx_svc *svc, struct vos_cont *vos)
{
	uint64_t epoch = position_horizon(svc);

	if (vos == NULL)
		return epoch;
	epoch = MIN(epoch, vos_dtx_oldest(vos) - 1);
	vos_cont_read_floor(vos, epoch);
	return epoch;
}

/*
 * Everything in the map that decides what is copied, from where and to where. A rank that has left
 * and returned changes none of that. But its own resync may have given it erasure-coded data in
 * another form, which a resyncing member then needs too.
 */
static uint64_t
context_of(const struct pass *p, enum vos_copy_kind kind, uint32_t flags)
{
	const struct pool_map *map = p->pool->map;
	const struct map_move *move = pool_map_move(map);
	const uint64_t of_pool[] = {p->lo,           p->pool->self_id, pool_map_features(map),
				    move->begin_ver, move->layout_ver, move->loss_ver};
	uint64_t hash = flags;

	for (size_t i = 0; i < sizeof(of_pool) / sizeof(*of_pool); i++)
		hash = hash_combine(hash, of_pool[i]);
	for (uint32_t i = 0; i < pool_map_record_nr(map); i++) {
		struct map_target t = pool_map_record(map, i);

		hash = hash_combine(hash, t.state == TGT_ST_UPIN || t.state == TGT_ST_DRAIN);
		hash = hash_combine(hash, t.role << 16 | t.goal << 8 | t.copy);
		if (kind == VOS_COPY_RESYNC && t.id == p->pool->self_id)
			hash = hash_combine(hash, (uint64_t)t.gap << 32 | t.fseq);
		if ((flags & POSITION_EC) != 0 && t.state == TGT_ST_UPIN)
			hash = hash_combine(hash, t.up_ver);
	}
	return hash;
}

struct vos_copied_df
position_load(const struct pass *p, enum vos_copy_kind kind)
{
	struct vos_copied_df at = vos_copied_get(p->pool->vos, kind);

	return at.epoch > p->lo && at.context == context_of(p, kind, at.flags)
		   ? at
		   : (struct vos_copied_df){0};
}

bool
position_covers(const struct vos_copied_df *at, uint32_t source_idx, const uuid_t cont,
		daos_obj_id_t id)
{
	int order = memcmp(cont, at->cont, sizeof(at->cont));

	if (source_idx != at->source)
		return source_idx < at->source;
	if (order != 0)
		return order < 0;
	return id.hi != at->obj_hi ? id.hi < at->obj_hi : id.lo < at->obj_lo;
}

void co_fn
position_store(const struct pass *p, enum vos_copy_kind kind, const uuid_t cont, daos_obj_id_t id)
{
	const struct resync_pos *pos = &p->pool->resync;
	struct vos_copied_df was,
	    at = {.epoch = p->pool->move.settled, .obj_hi = id.hi, .obj_lo = id.lo};

	if (over(p) || p->full)
		return;
	was = position_load(p, kind);
	if (kind == VOS_COPY_RESYNC) {
		at.epoch = pos->settled;
		at.source = pos->source_idx;
		at.flags = was.flags | (pos->coded ? POSITION_EC : 0);
		at.work = p->stats->work_done;
	}
	if (at.epoch <= p->lo || position_covers(&was, at.source, cont, id))
		return;
	uuid_copy(at.cont, cont);
	at.context = context_of(p, kind, at.flags);
	(void)vos_copied_set(p->pool->vos, kind, at); /* else the earlier one still holds */
}

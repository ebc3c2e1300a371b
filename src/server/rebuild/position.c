/*
 * Stores the position of a resync or rebuild as the copy advances, and checks it when a new pass
 * begins (position.h). A position includes a hash of everything in the pool map that determines
 * what is copied. The position is ignored once that hash differs.
 */
#include "server/rebuild/position.h"

#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/hlc.h"
#include "base/invariant.h"
#include "base/time_units.h"
#include "runtime/system_clock.h"
#include "server/rebuild/resync_pass.h"

enum {
	/* How far a position's epoch lies in the past. No write is accepted that late. The epoch is
	 * also well before the lacks_from of any source that fails from now on. */
	HORIZON_MS = 6 * DTX_AGE_MS,
	POSITION_EC = 1, /* a flag: the resync has copied erasure-coded objects */
	/* A flag: `source` names a wave of sources. Older positions lack it, and are ignored. */
	POSITION_WAVE = 2,
};

uint64_t
position_horizon(const struct dtx_svc *svc)
{
	return hlc_from_ns(env_unstepped_ns(xs_env(svc->xs), HORIZON_MS) - HORIZON_MS * MS_NS);
}

uint64_t
position_stable_epoch(const struct dtx_svc *svc, struct vos_cont *vos)
{
	uint64_t epoch = position_horizon(svc);

	if (vos == NULL)
		return epoch;
	epoch = MIN(epoch, vos_dtx_oldest(vos) - 1);
	vos_cont_read_floor(vos, epoch);
	return epoch;
}

/* Hash everything in the map that decides what is copied, from where and to where. A source that
 * has gone down and returned changes none of that. But its own resync may have turned replicas into
 * parity, so its return counts if the position has POSITION_EC. */
static uint64_t
context_of(const struct pass *p, enum vos_copy_kind kind, uint32_t flags)
{
	const struct pool_map *map = p->pool->map;
	const struct map_move *move = pool_map_move(map);
	const uint64_t of_pool[] = {p->lo,           p->pool->self_id, pool_map_features(map),
				    move->begin_ver, move->layout_ver, move->loss_ver};
	uint64_t hash = flags;

	for (size_t i = 0; i < countof(of_pool); i++)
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

	if (kind == VOS_COPY_RESYNC && (at.flags & POSITION_WAVE) == 0)
		return (struct vos_copied_df){0};
	return at.epoch > p->lo && at.context == context_of(p, kind, at.flags)
		   ? at
		   : (struct vos_copied_df){0};
}

bool
position_is_before(const uuid_t cont, daos_obj_id_t id, const uuid_t other_cont,
		   daos_obj_id_t other)
{
	int order = memcmp(cont, other_cont, sizeof(uuid_t));

	if (order != 0)
		return order < 0;
	return id.hi != other.hi ? id.hi < other.hi : id.lo < other.lo;
}

bool
position_covers(const struct vos_copied_df *at, uint32_t source_idx, const uuid_t cont,
		daos_obj_id_t id)
{
	if (source_idx / CATCH_WAVE_NR != at->source / CATCH_WAVE_NR)
		return source_idx < at->source;
	return position_is_before(cont, id, at->cont,
				  (daos_obj_id_t){.hi = at->obj_hi, .lo = at->obj_lo});
}

/* Return the source of the wave that has made the least progress. */
static const struct resync_source *
wave_slowest(const struct resync_pos *pos, uint32_t first, const struct resync_source *last)
{
	for (uint32_t i = first; i < MIN(first + CATCH_WAVE_NR, pos->source_nr); i++) {
		const struct resync_source *s = &pos->sources[i];

		if (s->id != MAP_NO_TARGET && !s->at.done &&
		    position_is_before(s->at.cont, s->at.id, last->at.cont, last->at.id))
			last = s;
	}
	return last;
}

void co_fn
position_store(const struct pass *p, enum vos_copy_kind kind, const uuid_t cont, daos_obj_id_t id)
{
	const struct resync_pos *pos = &p->pool->resync;
	struct vos_copied_df was, at = {.epoch = p->pool->move.settled};

	if (pass_is_over(p) || p->full)
		return;
	was = position_load(p, kind);
	if (kind == VOS_COPY_RESYNC) {
		const struct resync_source *last;

		at.source = (uint32_t)(p->source - pos->sources) / CATCH_WAVE_NR * CATCH_WAVE_NR;
		last = wave_slowest(pos, at.source, p->source);
		cont = last->at.cont;
		id = last->at.id;
		at.epoch = pos->settled;
		at.flags = was.flags | POSITION_WAVE | (pos->coded ? POSITION_EC : 0);
		at.work = p->stats->work_done;
	}
	if (at.epoch <= p->lo || position_covers(&was, at.source, cont, id))
		return;
	uuid_copy(at.cont, cont);
	at.obj_hi = id.hi;
	at.obj_lo = id.lo;
	at.context = context_of(p, kind, at.flags);
	/* A position only advances, and never names a source inside a wave. */
	INVARIANT(at.source % CATCH_WAVE_NR == 0 && at.source >= was.source);
	/* after an error the earlier position stays valid */
	(void)vos_copied_set(p->pool->vos, kind, at);
}

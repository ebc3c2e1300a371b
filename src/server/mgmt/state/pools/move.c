/*
 * Makes all changes to the record of a pool's rebuild (move.h), and converts that record to and
 * from its stored form.
 */
#include "server/mgmt/state/pools/move.h"

#include <sys/param.h>

#include "cluster/map/map.h"
#include "proto/mgmt_defs.h"

/* The phases that may follow each one. Only st_move_begin() leaves MOVE_NONE. */
static const uint32_t next_phases[MOVE_WAIT] = {
    [MOVE_PURGE] = 1U << MOVE_COPY | 1U << MOVE_NONE,
    [MOVE_COPY] = 1U << MOVE_COPY | 1U << MOVE_SWITCH,
    [MOVE_SWITCH] = 1U << MOVE_PURGE | 1U << MOVE_COPY,
};

void
st_move_begin(struct st_move *m, uint32_t map_version, uint64_t now_ms)
{
	m->phase = MOVE_PURGE;
	m->part_end = m->goal_width = 0;
	m->copied_to = m->obj_nr = m->rec_nr = m->bytes = 0;
	m->begin_ver = map_version;
	m->begin_ms = now_ms;
}

void
st_move_report(struct st_move *m, const Ms__MoveStep *step, uint64_t now_ms)
{
	if (step->bytes >= m->bytes) { /* an engine that restarts forgets its counts */
		m->obj_nr = step->obj_nr;
		m->rec_nr = step->rec_nr;
		m->bytes = step->bytes;
	}
	m->goal_width = MAX(m->goal_width, step->width);
	m->copied_to = MAX(m->copied_to, step->copied_to);
	m->step_ms = now_ms;
}

void
st_move_enter(struct st_move *m, uint32_t phase, uint32_t map_version)
{
	m->illegal_step |=
	    MAX(phase, m->phase) >= MOVE_WAIT || (next_phases[m->phase] >> phase & 1) == 0;
	m->phase = phase;
	if (phase == MOVE_COPY && m->kept_ver == 0)
		m->kept_ver = map_version;
}

void
st_move_switched(struct st_move *m, uint32_t map_version)
{
	if (m->rest != m->goal_rest)
		m->kept_ver = 0;
	m->rest = m->goal_rest;
	m->stride = MIN(2 * m->stride, MAP_BUCKET_NR);
	m->layout_ver = map_version;
	m->copied_to = 0;
}

void
st_move_continue(struct st_move *m, const struct st_move *done)
{
	m->begin_ms = done->begin_ms;
	m->obj_nr = done->obj_nr;
	m->rec_nr = done->rec_nr;
	m->bytes = done->bytes;
}

void
st_move_stop(struct st_move *m, bool stop, uint64_t now_ms)
{
	if (m->phase != MOVE_NONE && stop && !m->stopped)
		m->step_ms = now_ms;
	m->stopped = stop;
}

void
st_move_fail(struct st_move *m, int rc)
{
	m->status = rc;
}

void
st_move_retry(struct st_move *m)
{
	m->status = 0;
}

void
st_move_forget_copies(struct st_move *m)
{
	m->kept_ver = 0;
}

void
st_move_forget_time(struct st_move *m)
{
	m->step_ms = 0;
}

void
st_move_loss(struct st_move *m, uint32_t map_version)
{
	m->loss_ver = map_version;
}

void
st_move_set_buckets(struct st_move *m, uint32_t stride, uint32_t goal_rest)
{
	m->stride = stride;
	m->goal_rest = goal_rest;
}

void
st_move_set_part_end(struct st_move *m, uint32_t part_end)
{
	m->part_end = part_end;
}

void
st_move_set_width(struct st_move *m, uint32_t width)
{
	m->width = width;
}

void
st_move_set_partial(struct st_move *m, uint32_t node_fac, uint32_t rank_fac)
{
	m->partial_fac[false] = node_fac;
	m->partial_fac[true] = rank_fac;
}

void
st_move_set_renewal(struct st_move *m, bool requested)
{
	m->renewal_requested = requested;
}

void
st_move_from_map(struct st_move *m, const Mgmt__PoolMap *map)
{
	m->phase = MOVE_NONE;
	m->layout_ver = map->layout_ver;
	m->loss_ver = map->loss_ver;
	m->width = map->width;
	m->rest = map->rest;
	m->goal_rest = map->goal_rest;
	st_move_set_partial(m, map->partial_node_fac, map->partial_rank_fac);
}

Ms__SnapMove
st_move_store(const struct st_move *move)
{
	Ms__SnapMove m = MS__SNAP_MOVE__INIT;

	m.phase = move->phase;
	m.copied_to = move->copied_to;
	m.begin_ver = move->begin_ver;
	m.begin_ms = move->begin_ms;
	m.step_ms = move->step_ms;
	m.kept_ver = move->kept_ver;
	m.rest = move->rest;
	m.goal_rest = move->goal_rest;
	m.stride = move->stride;
	m.part_end = move->part_end;
	m.layout_ver = move->layout_ver;
	m.loss_ver = move->loss_ver;
	m.width = move->width;
	m.goal_width = move->goal_width;
	m.partial_node_fac = move->partial_fac[false];
	m.partial_rank_fac = move->partial_fac[true];
	m.stopped = move->stopped;
	m.renewal_requested = move->renewal_requested;
	m.status = move->status;
	m.obj_nr = move->obj_nr;
	m.rec_nr = move->rec_nr;
	m.bytes = move->bytes;
	return m;
}

struct st_move
st_move_load(const Ms__SnapMove *m)
{
	return (struct st_move){
	    .phase = m->phase,
	    .copied_to = m->copied_to,
	    .begin_ver = m->begin_ver,
	    .begin_ms = m->begin_ms,
	    .step_ms = m->step_ms,
	    .kept_ver = m->kept_ver,
	    .rest = m->rest,
	    .goal_rest = m->goal_rest,
	    .stride = m->stride,
	    .part_end = m->part_end,
	    .layout_ver = m->layout_ver,
	    .width = m->width,
	    .goal_width = m->goal_width,
	    .partial_fac = {m->partial_node_fac, m->partial_rank_fac},
	    .loss_ver = m->loss_ver,
	    .stopped = m->stopped,
	    .renewal_requested = m->renewal_requested,
	    .status = m->status,
	    .obj_nr = m->obj_nr,
	    .rec_nr = m->rec_nr,
	    .bytes = m->bytes,
	};
}

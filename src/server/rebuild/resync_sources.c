/*
 * The steps of a resync (catch_run.c) that ask every source: waiting for undecided attempts,
 * listing the changed containers, and visiting those containers. See README.md, "What a resync
 * copies".
 *
 * A table has the progress of each source, and its bound, which is the highest epoch that the
 * resync must copy from it. Consecutive sources in the map form waves of CATCH_WAVE_NR. The sources
 * of one wave are asked concurrently, each with its own copy of the pass. After a failure, the step
 * continues where each source stopped.
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/invariant.h"
#include "server/rebuild/position.h"
#include "server/rebuild/resync_pass.h"

/* --- the table of sources --- */

/* Returns true if `t` is a source: another target that is up to date and has shards. */
static bool
is_source(const struct pass *p, const struct map_target *t)
{
	return (t->state == TGT_ST_UPIN || t->state == TGT_ST_DRAIN) &&
	       (t->role == TGT_ROLE_IN || t->role == TGT_ROLE_PARTIAL ||
		(t->copy & TGT_COPY_RECALLED) != 0) &&
	       !p->svc->ops->is_self(p->svc->ops_arg, t);
}

/* Hash the facts on which the bounds depend. While they stay the same, this target misses no
 * further write, and no source gets new shards. */
static uint64_t
return_hash_of(const struct pass *p)
{
	const struct map_move *move = pool_map_move(p->pool->map);
	const uint64_t facts[] = {p->lo,      p->up_ver,      p->own.fseq,
				  p->own.gap, move->loss_ver, move->layout_ver};

	return hash_bytes(facts, sizeof(facts), 0);
}

int
resync_begin(struct pass *p)
{
	struct resync_pos *pos = &p->pool->resync;
	const uint32_t nr = pool_map_target_nr(p->pool->map);
	struct resync_pos next = {.map_ver = p->map_ver,
				  .up_ver = p->up_ver,
				  .from_empty = p->lo == 0,
				  .return_hash = return_hash_of(p),
				  .settled = position_horizon(p->svc),
				  .sources = mem_calloc(nr, sizeof(*next.sources)),
				  .source_nr = nr};

	if (next.sources == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		const struct map_target t = pool_map_target(p->pool->map, i);
		struct resync_source *s = &next.sources[i];

		s->id = is_source(p, &t) ? t.id : MAP_NO_TARGET;
		if (s->id != MAP_NO_TARGET && pool_map_lagging(p->pool->map, t.id).lacks_from == 0)
			s->complete_since = t.up_ver + 1;
		if (i < pos->source_nr && pos->return_hash == next.return_hash &&
		    s->id == pos->sources[i].id && s->complete_since != 0 &&
		    s->complete_since == pos->sources[i].complete_since)
			s->hi = pos->sources[i].hi;
	}
	if (pos->up_ver == p->up_ver)
		next.copied = pos->copied;
	resync_pos_free(pos);
	*pos = next;
	return 0;
}

void
resync_rewind(struct pass *p, bool forgets_bounds)
{
	struct resync_pos *pos = &p->pool->resync;

	for (struct resync_source *s = pos->sources; s < pos->sources + pos->source_nr; s++) {
		s->at = (struct resync_progress){0};
		if (forgets_bounds)
			s->hi = 0;
	}
}

/* --- asking the sources concurrently --- */

struct visit {
	struct pass p;
	int co_fn (*fn)(struct pass *p);
	int rc;
};

static int co_fn
visit_run(void *arg)
{
	struct visit *v = arg;

	v->rc = v->fn(&v->p);
	v->p.source->at.done = v->rc == 0;
	return 0;
}

/* Run fn for all unfinished sources of a wave. If several fail, any other error is preferred to
 * -DER_AGAIN, because that tells the cause. */
static int co_fn
wave_run(struct pass *p, struct resync_source *wave, uint32_t nr, int co_fn (*fn)(struct pass *p))
{
	CLEANUP(freep)
	struct visit *visits = mem_calloc(nr, sizeof(*visits));
	struct co_group group;
	int rc = 0;

	if (visits == NULL)
		return -DER_NOMEM;
	co_group_init(&group);
	for (uint32_t i = 0; rc == 0 && i < nr; i++) {
		if (wave[i].id == MAP_NO_TARGET || wave[i].at.done)
			continue;
		visits[i] = (struct visit){.p = *p, .fn = fn};
		visits[i].p.source = &wave[i];
		rc = co_group_spawn(&group, visit_run, &visits[i]);
	}
	co_group_join(&group);
	for (const struct visit *v = visits; v < visits + nr; v++) {
		p->full |= v->p.full;
		if (v->rc != 0 && (rc == 0 || rc == -DER_AGAIN)) {
			rc = v->rc;
			memcpy(p->at, v->p.at, sizeof(p->at));
		}
	}
	return rc;
}

static int co_fn
each_source(struct pass *p, int co_fn (*fn)(struct pass *p))
{
	struct resync_pos *pos = &p->pool->resync;
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && !pass_is_over(p) && i < pos->source_nr; i += CATCH_WAVE_NR)
		rc = wave_run(p, &pos->sources[i], MIN(CATCH_WAVE_NR, pos->source_nr - i), fn);
	return rc == 0 && pass_is_over(p) ? -DER_AGAIN : rc;
}

/* --- containers --- */

/* Call fn for one container. A destroyed container is skipped. */
static int co_fn
cont_visit(struct pass *p, const uuid_t uuid, resync_cont_fn *fn)
{
	struct cont_shard *cont;
	int rc = cont_enter_known(p->svc->conts, p->pool->uuid, uuid, &cont);

	if (rc == 0) {
		rc = dtx_know(p->svc, cont);
		if (rc == 0)
			rc = fn(p, p->source->id, cont);
		cont_leave(cont);
	}
	return rc == -DER_NO_HDL ? 0 : rc;
}

static int co_fn
source_conts(struct pass *p)
{
	struct resync_source *s = p->source;

	/* The source has reported its bound, and no position claims the writes above it. */
	INVARIANT(pass_is_over(p) || (s->hi != 0 && p->pool->resync.settled <= s->hi));
	p->hi = s->hi;
	for (; s->at.cont_idx < s->cont_nr; s->at.cont_idx++) {
		int rc = cont_visit(p, p->pool->resync.conts.v[s->first_cont + s->at.cont_idx],
				    p->cont_fn);

		if (rc != 0)
			return rc;
		s->at.objs = (struct vos_anchor){0};
	}
	return 0;
}

int co_fn
each_cont(struct pass *p, resync_cont_fn *fn)
{
	p->cont_fn = fn;
	return each_source(p, source_conts);
}

/* --- undecided attempts --- */

/* Fail with -DER_AGAIN while the source has an undecided attempt from before this target's
 * return. */
static int co_fn
source_await_decisions(struct pass *p)
{
	struct resync_pos *pos = &p->pool->resync;
	struct source_req a;
	int rc = source_req_init(&a, p, p->source->id, CATCH_CLEAN_ALL, NULL);

	for (a.more = true; rc == 0 && a.more;) {
		rc = source_req_next(&a);
		if (rc == 0)
			pos->settled = MIN(pos->settled, a.exact_from);
	}
	source_req_fini(&a);
	return rc;
}

int co_fn
resync_await_decisions(struct pass *p)
{
	return each_source(p, source_await_decisions);
}

/* --- what has changed --- */

/* Append the source's changed containers to the list, and return its bound in *ret_hi. */
static int co_fn
changed_conts_request(struct pass *p, struct catch_conts *list, uint64_t *ret_hi)
{
	struct source_req a;
	int rc = source_req_init(&a, p, p->source->id, CATCH_CHANGED, NULL);

	*ret_hi = 0;
	for (a.more = true; rc == 0 && a.more;) {
		rc = source_req_next(&a);
		if (rc == 0 && *ret_hi == 0)
			*ret_hi = a.exact_from;
		for (uint64_t off = 0; rc == 0 && off + sizeof(uuid_t) <= a.len;
		     off += sizeof(uuid_t))
			rc = catch_conts_add(a.buf + off, list);
	}
	source_req_fini(&a);
	return rc;
}

static int co_fn
source_list_conts(struct pass *p)
{
	struct resync_pos *pos = &p->pool->resync;
	struct resync_source *s = p->source;
	struct catch_conts list = {0};
	uint64_t hi;
	int rc = changed_conts_request(p, &list, &hi);

	s->first_cont = pos->conts.nr;
	s->cont_nr = list.nr;
	for (uint32_t i = 0; rc == 0 && i < list.nr; i++)
		rc = catch_conts_add(list.v[i], &pos->conts);
	free(list.v);
	if (rc == 0 && s->hi == 0)
		s->hi = hi;
	/* Writes above the bound may still be only prepared here, so a position must not claim
	 * them. */
	if (rc == 0 && s->hi != 0)
		pos->settled = MIN(pos->settled, s->hi);
	return rc;
}

int co_fn
resync_list_containers(struct pass *p)
{
	struct resync_pos *pos = &p->pool->resync;
	bool begun = false;

	for (uint32_t i = 0; i < pos->source_nr; i++)
		begun |= pos->sources[i].at.done;
	if (!begun)
		pos->conts.nr = 0;
	return each_source(p, source_list_conts);
}

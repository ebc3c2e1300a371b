/*
 * Copies objects from a source to this target. A resync, a rebuild and the repair of a corrupt
 * object all use it.
 *
 * A resync requests lists of changed objects from each source, and a rebuild receives such lists as
 * offers. Each listed object that this target needs gets a coroutine (struct fetch). The coroutine
 * pulls the object's versions, reply by reply, and catch_apply.c stores them. If some versions may
 * be here already, it first requests only their heads, which are the versions without their data.
 * So does a parity member that encodes, because it reads the cells itself.
 *
 * The pass's budget limits the objects and bytes in progress. A resync starts the objects in the
 * order of their ids, and stores its position as they complete (position.h). The end of the file
 * copies request ids, and single objects for a repair.
 */
#define LOG_FACILITY "dtx"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/hash.h"
#include "base/hlc.h"
#include "base/invariant.h"
#include "base/time_units.h"
#include "cluster/map/interim.h"
#include "proto/object/obj_groups.h"
#include "server/rebuild/resync_pass.h"
#include "server/dtx/move.h"
#include "server/rebuild/position.h"
#include "server/share/steps.h"

enum {
	HEADS_TRIES = 4,   /* replies in a row with missing versions, before heads are given up */
	STORE_OBJ_NR = 32, /* a resync stores its position after so many objects, */
	STORE_MS = 1000,   /* or after this time */
	LAST_HEARD_MS =
	    20000, /* a resync begins at least this long before the rank was last heard */
};

/* --- objects --- */

/* What the sources of a resync share. */
struct resync_shared {
	uint32_t done_nr;
	uint64_t stored_ns;
	uint32_t free_nr;          /* further objects that may be in progress */
	struct list waiting;       /* struct fetch, by container and id */
	struct co_mutex replacing; /* the store replaces one shard of a container at a time */
	/* By the hash of an erasure-coded object, so that only one of its sources is copied at a
	 * time. */
	struct co_mutex coded[CATCH_LOCK_NR];
};

/* The progress of a resync in one container of one source. */
struct listing {
	struct list fetches; /* under way, in the order of their ids */
	bool failed;
	const struct vos_copied_df *end; /* not NULL: the objects from there on are left out */
};

/* The copy of one object shard. */
struct fetch {
	struct list link;      /* of the pass's listing */
	struct list wait_link; /* in resync_shared.waiting */
	struct co_waitq admitted;
	struct pass *p;
	struct cont_shard *cont;
	uint32_t target_id;
	struct vos_oid from, to;
	uint32_t member;     /* this target's index in the group */
	bool computed;       /* as in struct catch_into */
	bool follows;        /* likewise */
	uint32_t heads_left; /* 0: it no longer requests heads first */
};

static int co_fn fetch_punches(const struct fetch *f, struct vos_cont *vos);

/* Fetch the next reply and store its versions. If the reply had only heads and a version is missing
 * here, repeat the request for the data. In a rebuild, a stripe may be overwritten before this
 * target has computed its cell. The repeated request then brings what has replaced it. */
static int co_fn
fetch_reply(struct fetch *f, struct source_req *a, struct catch_into *into)
{
	uint32_t pos_len = a->m.pos_len;
	uint8_t pos[CATCH_POS_MAX];

	memcpy(pos, a->pos, pos_len);
	a->m.verb = f->heads_left > 0 ? CATCH_HEADS : CATCH_PULL;
	for (uint32_t n = 0;; n++) {
		int rc = source_req_next(a);

		if (rc != 0)
			return rc;
		into->work = 0;
		into->more = a->more;
		rc = catch_apply(into, a->buf, a->len);
		if (rc == -DER_CSUM && !vos_anew_is(&f->to))
			(void)dtx_mend(f->p->svc, f->p->pool->uuid, f->cont->uuid, f->to.id,
				       f->to.shard);
		if (rc == RESYNC_MISSING && a->m.verb != CATCH_HEADS)
			return -DER_PROTO;
		if (rc == RESYNC_MISSING) {
			f->heads_left--;
			a->m.verb = CATCH_PULL;
		} else if (rc != -DER_FETCH_AGAIN || f->p->wants == NULL || n >= CATCH_REASKS) {
			if (a->m.verb == CATCH_HEADS)
				f->heads_left = HEADS_TRIES;
			return rc;
		} else if (n > 0) { /* the whole object may have been punched instead */
			co_sleep_ns(CATCH_REASK_MS * MS_NS);
			rc = fetch_punches(f, into->vos);
			if (rc != 0)
				return rc;
		}
		memcpy(a->pos, pos, pos_len);
		a->m.pos_len = pos_len;
		a->need = a->size;
		/* The first small reply would hold only the keys. */
		if (rc == RESYNC_MISSING && into->encodes)
			a->need = MAX(a->size, CATCH_BUF_BYTES);
	}
}

/* Return whether requesting heads first pays. It does if they are to be encoded, or if some of the
 * versions may be here already. An interrupted copy leaves some, and a resync starts at an epoch
 * from before the target went down. */
static bool co_fn
wants_heads(const struct fetch *f, const struct catch_into *into)
{
	struct catch_walk walk = {.cont = f->cont,
				  .vos = into->vos,
				  .oid = f->to,
				  .lo = f->p->lo,
				  .hi = f->p->hi,
				  .until_ns = xs_now_ns(f->p->svc->xs) + CATCH_SEARCH_MS * MS_NS};
	const struct pool_map *map = f->p->pool->map;

	if (f->p->stats == NULL)
		return false;
	/* Clients wait for the last round, where a further request costs more than it saves. */
	if (f->p->wants != NULL && pool_map_move(map)->phase == MOVE_SWITCH)
		return false;
	/* A returning parity member needs every replica, because a replica can also remove its
	 * parity (apply_copy()). */
	if ((into->was_there || into->folded_to != 0) && into->coded.l.p > 0 &&
	    ec_is_parity(&into->coded.l, into->coded.to))
		return false;
	return into->encodes || catch_may_have_changes(&walk);
}

/* The later rounds of a rebuild are not throttled, because they must outrun the writers. */
void
resync_set_work_class(const struct dtx_svc *svc, const struct pool_shard *pool)
{
	if (pool != NULL && pool->map != NULL && pool_map_goal(pool->map) != NULL &&
	    (pool_map_move(pool->map)->copied_to != 0 ||
	     pool_map_move(pool->map)->phase == MOVE_SWITCH))
		fair_work_as(FAIR_SYSTEM);
	else
		share_work_as_rebuild(svc->steps);
}

/* Run fetch_reply() within the share of this target that background copies may use. */
static int co_fn
fetch_throttled(struct fetch *f, struct source_req *a, struct catch_into *into)
{
	struct share_steps *steps = f->p->svc->steps;
	struct share_copy copy;
	int rc = source_req_grow(a); /* first, because those that wait for the share have memory */

	if (rc != 0)
		return rc;
	copy = share_copy_begin(steps, &steps->answers, a->size);
	rc = fetch_reply(f, a, into);
	share_copy_end(steps, copy);
	share_step_moved(steps, a->len + into->computed_bytes);
	return rc;
}

/* Return an epoch up to which the storage is known to be complete, by its last stamp
 * (server/pool/README.md), or 0. A stamp from after the rank went down proves nothing, because
 * reverted storage also gets one when it is opened. */
static uint64_t
stamped_to(const struct pass *p)
{
	uint64_t heard = p->lo + LAST_HEARD_MS * MS_NS * HLC_UNITS_PER_NS;

	return p->pool->unstamped_from <= heard ? p->pool->unstamped_from : 0;
}

static int co_fn
shard_replace(const struct fetch *f, const struct catch_into *into)
{
	int rc;

	co_mutex_lock(&f->p->budget->shared->replacing);
	rc = pass_is_over(f->p) ? -DER_AGAIN : catch_replace(f->p->svc, f->cont, into->vos, &f->to);
	co_mutex_unlock(&f->p->budget->shared->replacing);
	/* If cells are corrupt, this member keeps its parity, which may be needed to repair
	 * them. */
	return rc == -DER_CSUM ? 0 : rc;
}

/* This parity member may have computed parity locally in an interrupted resync, before another one
 * became up to date. The two would never agree, so this member replaces its whole shard with a copy
 * from the other one. */
static int co_fn
local_parity_replace(const struct fetch *f, const struct catch_into *into)
{
	const struct catch_coded *c = &into->coded;
	bool encoded;
	int rc;

	if (c->l.p < 2 || !ec_is_parity(&c->l, c->to) || f->p->listing == NULL || into->encodes ||
	    into->folded_to != 0)
		return 0;
	rc = catch_has_encoded(into->vos, &f->to, f->p->lo, &encoded);
	if (rc == -DER_CSUM)
		(void)dtx_mend(f->p->svc, f->p->pool->uuid, f->cont->uuid, f->to.id, f->to.shard);
	return rc != 0 || !encoded ? rc : shard_replace(f, into);
}

/* Copy all versions of one shard from its source. */
static int co_fn
fetch_obj(struct fetch *f)
{
	struct catch_into into = {.svc = f->p->svc,
				  .budget = f->p->budget,
				  .cont = f->cont,
				  .oid = f->to,
				  .follows = f->follows,
				  .leaves_room = f->p->leaves_room,
				  .was_there =
				      f->p->lo > 0 && !vos_anew_is(&f->to) && f->p->wants == NULL};
	struct move_stats *stats = f->p->stats;
	bool copied = false;
	struct source_req a;
	int rc = cont_vos(f->cont, true, &into.vos);

	if (rc == 0)
		rc = catch_coded_init(&into.coded, f->cont, f->from.id, f->from.shard, f->member);
	if (rc != 0)
		return rc;
	if (f->p->wants == NULL && !vos_anew_is(&f->to)) {
		into.folded_to = loss_older_copy_epoch(f->cont, f->to.id, f->to.shard, f->p->lo);
		into.stamped_to = stamped_to(f->p);
		into.was_there |= into.folded_to == UINT64_MAX;
	}
	if (f->p->listing != NULL && into.coded.l.p > 0)
		f->p->pool->resync.coded = true;
	into.encodes = into.folded_to == 0 && catch_may_encode(&into.coded, f->cont, &f->to);
	if (f->p->listing != NULL && into.coded.resyncs &&
	    ec_is_parity(&into.coded.l, into.coded.from))
		into.folds_ver = f->p->map_ver;
	rc = local_parity_replace(f, &into);
	if (rc != 0)
		return rc;
	f->heads_left = wants_heads(f, &into) ? HEADS_TRIES : 0;
	rc = source_req_init(&a, f->p, f->target_id, CATCH_PULL, f->cont->uuid);
	a.m.oid = f->from.id;
	a.m.shard = f->from.shard;
	a.m.to = f->member;
	do {
		if (rc == 0)
			rc = fetch_throttled(f, &a, &into);
		/* Cells were computed from other members, which may have dropped history that the
		 * source has. Reads of older epochs are then exact only at snapshots. */
		if (rc == 0 && into.from_others &&
		    a.exact_from < vos_pool_max_epoch(f->cont->pool->vos))
			a.exact_from = vos_pool_max_epoch(f->cont->pool->vos);
		into.from_others = false;
		if (rc == 0) /* safe, because this shard serves no reads yet */
			rc = vos_cont_set_exact_from(into.vos, a.exact_from);
		if (rc == 0 && stats != NULL) {
			stats->bytes += a.len + into.computed_bytes;
			stats->work_done += into.work;
		}
		copied |= a.m.verb == CATCH_PULL || (into.encodes && into.computed_bytes > 0);
		into.computed_bytes = 0;
	} while (rc == 0 && a.more);
	source_req_fini(&a);
	if (rc == 0 && into.differs && f->p->listing != NULL)
		rc = shard_replace(f, &into);
	if (rc == 0 && !into.full)
		log_debug(SHARD_F ": caught up since @%lx, from shard %u",
			  SHARD_P(f->to.id, f->to.shard), f->p->lo, f->from.shard);
	else
		log_debug(SHARD_F ": not caught up from shard %u: %s",
			  SHARD_P(f->to.id, f->to.shard), f->from.shard,
			  err_name(rc != 0 ? rc : -DER_NOSPACE));
	if (rc != 0)
		snprintf(f->p->at, sizeof(f->p->at), SHARD_F, SHARD_P(f->to.id, f->to.shard));
	if (rc == 0 && stats != NULL && copied) {
		stats->obj_nr +=
		    f->p->wants == NULL || f->p->lo == 0; /* once, not in every round */
		stats->rec_nr += into.rec_nr;
	}
	f->p->full |= into.full;
	f->p->pool->resync.full |= into.full && f->p->listing != NULL;
	f->computed = into.computed;
	return rc == 0 && into.missed ? -DER_RF : rc;
}

bool
resync_copies_unavailable(const struct pass *p, const struct cont_shard *cont, daos_obj_id_t oid,
			  const struct dtx_group *g, uint32_t self)
{
	return g->shape.parity_nr > 0 &&
	       (self >= g->shape.data_nr || move_next_source(g, self, self) != PLACE_NONE) &&
	       loss_older_copy_epoch(cont, oid, g->first + self, p->lo) != 0;
}

/* Switch to the next source, because this one's copy is corrupt. Return false if there is none. */
static bool
source_switch(struct fetch *f)
{
	struct dtx_group g;
	uint32_t m;

	if (pass_is_over(f->p) || dtx_group_of(f->cont, f->from.id, f->from.shard, &g) != 0)
		return false;
	m = move_next_source(&g, f->member, f->from.shard - g.first);
	if (m == PLACE_NONE)
		return false;
	f->from.shard = g.first + m;
	f->target_id = g.members[m].target_id;
	return true;
}

static void
admission_wake(struct resync_shared *shared)
{
	struct fetch *first = list_first(&shared->waiting, struct fetch, wait_link);

	if (first != NULL && shared->free_nr > 0)
		co_waitq_wake_all(&first->admitted);
}

/* Wait until the budget admits another object. In a resync the lowest id of all sources goes first,
 * so that they advance together and a stored position covers nearly all that was copied. A waiter
 * checks again when it is woken, because another source may have queued a lower id. */
static void co_fn
admission_wait(struct fetch *f)
{
	struct resync_shared *shared = f->p->budget->shared;
	struct list *l = shared != NULL ? shared->waiting.next : NULL;

	if (shared == NULL) {
		co_sem_get(&f->p->budget->objects);
		return;
	}
	for (; l != &shared->waiting; l = l->next) {
		const struct fetch *other = list_entry(l, struct fetch, wait_link);

		if (position_is_before(f->cont->uuid, f->from.id, other->cont->uuid,
				       other->from.id))
			break;
	}
	list_push_back(l, &f->wait_link);
	co_waitq_init(&f->admitted);
	while (shared->free_nr == 0 || shared->waiting.next != &f->wait_link)
		co_waitq_wait(&f->admitted, 0);
	list_del(&f->wait_link);
	shared->free_nr--;
	admission_wake(shared);
}

static void
admission_release(struct catch_budget *budget)
{
	if (budget->shared == NULL) {
		co_sem_put(&budget->objects);
	} else {
		budget->shared->free_nr++;
		admission_wake(budget->shared);
	}
}

/* Advance the source's position to its first object that is still being copied, or else to f. */
static void
source_advance(const struct pass *p, const struct fetch *f)
{
	const struct fetch *first = list_first(&p->listing->fetches, struct fetch, link);

	if (p->listing->failed || p->full)
		return;
	uuid_copy(p->source->at.cont, f->cont->uuid);
	p->source->at.id = (first != NULL ? first : f)->from.id;
}

static void co_fn
listing_leave(struct listing *l, struct fetch *f, int rc)
{
	struct resync_shared *shared = f->p->budget->shared;
	uint64_t now_ns = xs_now_ns(f->p->svc->xs);
	struct resync_source *source = f->p->source;

	list_del(&f->link);
	l->failed |= rc != 0 || f->p->full;
	if (l->failed || source == NULL)
		return;
	source_advance(f->p, f);
	if (++shared->done_nr % STORE_OBJ_NR != 0 && now_ns - shared->stored_ns < STORE_MS * MS_NS)
		return;
	shared->stored_ns = now_ns;
	position_store(f->p, VOS_COPY_RESYNC, source->at.cont, source->at.id);
}

/* The only good copy of a value may be on a member that is down, so the rebuild must skip the
 * group. */
static void
fetch_group_skip(const struct fetch *f)
{
	struct dtx_group g;
	uint32_t m;

	if (!pass_is_over(f->p) && pool_map_may_skip(f->p->pool->map) &&
	    move_group_now(f->cont, &f->from, &g, &m) == 0)
		move_group_skip(f->p->pool, f->from.id, &g);
}

static int co_fn
fetch_run(void *arg)
{
	struct fetch *f = arg;
	struct co_mutex *lock = NULL;
	int rc;

	resync_set_work_class(f->p->svc, f->p->pool);
	if (f->p->listing != NULL && oclass_is_ec(daos_obj_id2class(f->to.id))) {
		lock = &f->p->budget->shared
			    ->coded[hash_bytes(&f->to.id, sizeof(f->to.id), f->to.shard) %
				    CATCH_LOCK_NR];
		co_mutex_lock(lock);
		co_sem_get(&f->p->budget->objects);
	}
	do
		rc = fetch_obj(f);
	while ((rc == -DER_CSUM || rc == -DER_RF) && source_switch(f));
	if (lock != NULL) {
		co_sem_put(&f->p->budget->objects);
		co_mutex_unlock(lock);
	}
	if (rc == -DER_RF && f->p->wants != NULL)
		fetch_group_skip(f);
	if (f->p->listing != NULL)
		listing_leave(f->p->listing, f, rc);
	admission_release(f->p->budget);
	free(f);
	return rc;
}

/* Return whether this resync copies from the listed shard. It does if this target is a resyncing
 * member of the shard's group, and target_id is its source there. */
static bool
resync_wants(const struct pass *p, const struct cont_shard *cont, uint32_t target_id,
	     const struct vos_oid *from, uint32_t *ret_shard, uint32_t *ret_member)
{
	uint32_t self = PLACE_NONE, source_member, m;
	struct dtx_group g;

	if (!dtx_redundant(from->id) || dtx_group_of(cont, from->id, from->shard, &g) != 0)
		return false;
	for (uint32_t i = 0; i < g.shape.group_size; i++) {
		if (pass_is_for_record(p, place_record(p->pool->map, &g.members[i])))
			self = i;
	}
	m = from->shard - g.first;
	*ret_shard = g.first + self;
	*ret_member = self;
	if (self != PLACE_NONE && p->diverged_from != 0)
		return g.shape.parity_nr > 0 && MAX(self, m) >= g.shape.data_nr &&
		       loss_copy_of(cont, from, target_id) == LOSS_COPY_MIXED &&
		       loss_older_copy_epoch(cont, from->id, *ret_shard, p->lo) != 0;
	if (self == PLACE_NONE)
		return false;
	/* An unavailable group has had no writes without this member, except before a loss. */
	if (!place_goes_on(&g.shape, g.members) &&
	    (g.shape.parity_nr == 0 ||
	     loss_older_copy_epoch(cont, from->id, *ret_shard, p->lo) == 0))
		return false;
	if (loss_group_is_lost(cont, from->id, from->shard))
		return false;
	source_member = move_next_source(&g, self, self);
	return g.members[m].target_id == target_id && !g.members[m].absent &&
	       (source_member == m || source_member == PLACE_NONE);
}

static uint32_t
source_idx(const struct pass *p)
{
	return (uint32_t)(p->source - p->pool->resync.sources);
}

/* Returns true if this target does not serve the shard yet. A pass writes only to a shard of which
 * this target is the future owner or a resyncing member. */
static bool
is_not_serving(const struct pass *p, const struct cont_shard *cont, const struct vos_oid *oid)
{
	struct dtx_group g;

	if (p->wants != NULL)
		return move_is_incoming(p->svc, cont, oid->id, oid->shard);
	return dtx_group_of(cont, oid->id, oid->shard, &g) == 0 &&
	       g.members[oid->shard - g.first].target_id == p->pool->self_id &&
	       g.members[oid->shard - g.first].absent;
}

/* Read one entry of a list. If this target needs the object, store its punches and start its
 * copy. */
static int co_fn
obj_begin_fetch(struct pass *p, uint32_t target_id, struct cont_shard *cont, struct codec_rd *rd,
		struct co_group *group)
{
	struct vos_oid from = {{0}}, to;
	struct vos_epoch_op *punch;
	struct vos_cont *vos;
	struct place_shard encoder;
	struct fetch *f;
	uint32_t nr, member;
	int rc, want;

	from.id.hi = codec_rd_u64(rd);
	from.id.lo = codec_rd_u64(rd);
	from.shard = codec_rd_u32(rd);
	rc = catch_punches_get(rd, &punch, &nr);
	if (rc != 0)
		return rc;
	to = from;
	if (rd->err != 0 || pass_is_over(p))
		want = rd->err != 0 ? -DER_PROTO : -DER_AGAIN;
	else if (p->wants != NULL)
		want = p->wants(p, cont, target_id, &from, &to.shard, &member);
	else if (p->listing->end != NULL &&
		 !position_covers(p->listing->end, source_idx(p), cont->uuid, from.id))
		want = 0;
	else
		want = resync_wants(p, cont, target_id, &from, &to.shard, &member);
	if (want <= 0) {
		free(punch);
		return want;
	}
	INVARIANT(to.shard == OBJ_SHARD_GROUPS || is_not_serving(p, cont, &to));
	if (nr > 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0 && nr > 0)
		rc = catch_punch(vos, &to, NULL, NULL, punch, nr);
	free(punch);
	f = rc == 0 ? mem_new(struct fetch) : NULL;
	if (f == NULL)
		return rc != 0 ? rc : -DER_NOMEM;
	*f = (struct fetch){
	    .p = p, .cont = cont, .target_id = target_id, .from = from, .to = to, .member = member};
	if (p->wants != NULL && move_copies_from_encoder(cont, &to, &encoder)) {
		f->target_id = encoder.target_id;
		f->from.shard = encoder.shard;
		f->follows = true;
	}
	list_init(&f->link);
	if (p->listing != NULL)
		list_push_back(&p->listing->fetches, &f->link);
	if (p->source != NULL)
		source_advance(p, f);
	admission_wait(f);
	rc = co_group_spawn(group, fetch_run, f);
	if (rc != 0) {
		list_del(&f->link);
		if (p->listing != NULL)
			p->listing->failed = true;
		admission_release(p->budget);
		free(f);
	}
	return rc;
}

static int co_fn
list_begin_fetch(struct pass *p, uint32_t target_id, struct cont_shard *cont, const uint8_t *list,
		 size_t len, struct co_group *group)
{
	struct codec_rd rd;
	int rc = 0;

	codec_rd_init(&rd, list, len);
	while (rc == 0 && codec_rd_left(&rd) > 0)
		rc = obj_begin_fetch(p, target_id, cont, &rd, group);
	return rc;
}

int co_fn
resync_listed(struct pass *p, uint32_t target_id, struct cont_shard *cont, const uint8_t *list,
	      size_t len)
{
	struct co_group group;
	int rc, rc2;

	co_group_init(&group);
	rc = list_begin_fetch(p, target_id, cont, list, len, &group);
	rc2 = co_group_join(&group);
	if (rc == 0)
		rc = rc2;
	return rc == 0 && p->full ? -DER_NOSPACE : rc;
}

/* Take over the epoch from which the source's history is complete. A write after the bound may have
 * made the source drop a version that this target missed. */
static int co_fn
exact_from_copy(struct cont_shard *cont, uint64_t exact_from)
{
	struct vos_cont *vos = NULL;
	int rc = exact_from != 0 ? cont_vos(cont, false, &vos) : 0;

	return rc != 0 || vos == NULL ? rc : vos_cont_set_exact_from(vos, exact_from);
}

/* Copy the objects of up to CATCH_SETTLE_NR lists. The anchor moves only when all have arrived, so
 * that the copies of several lists can overlap. */
static int co_fn
fetch_lists(struct pass *p, struct cont_shard *cont, struct source_req *a,
	    struct vos_anchor *anchor)
{
	struct co_group group;
	int ask_rc = 0, rc = 0, rc2;

	co_group_init(&group);
	for (uint32_t nr = 0; nr < CATCH_SETTLE_NR && rc == 0 && a->more; nr++) {
		struct vos_anchor before;

		memcpy(&before, a->pos, sizeof(before));
		ask_rc = source_req_next(a);
		if (ask_rc != 0) {
			memcpy(a->pos, &before, sizeof(before));
			break;
		}
		rc = exact_from_copy(cont, a->exact_from);
		if (rc == 0)
			rc = list_begin_fetch(p, a->target_id, cont, a->buf, a->len, &group);
	}
	rc2 = co_group_join(&group);
	if (rc != 0 || rc2 != 0)
		return rc != 0 ? rc : rc2;
	memcpy(anchor, a->pos, sizeof(*anchor));
	return ask_rc;
}

/* Copy the objects after the anchor, and advance it. With `end`, copy only the objects before that
 * position that have changed since its epoch. */
static int co_fn
fetch_from(struct pass *p, uint32_t target_id, struct cont_shard *cont, struct vos_anchor *anchor,
	   const struct vos_copied_df *end)
{
	struct listing listing = {.end = end};
	struct source_req a;
	int rc = source_req_init(&a, p, target_id, CATCH_OBJS, cont->uuid);

	list_init(&listing.fetches);
	p->listing = &listing;
	memcpy(a.pos, anchor, sizeof(*anchor));
	a.m.lo = end != NULL ? end->epoch : a.m.lo;
	a.m.to = p->own.id;
	a.m.pos = a.pos;
	a.m.pos_len = sizeof(*anchor);
	a.more = true;
	while (rc == 0 && a.more)
		rc = fetch_lists(p, cont, &a, anchor);
	source_req_fini(&a);
	p->listing = NULL;
	return rc;
}

static struct vos_anchor
anchor_before(daos_obj_id_t id)
{
	struct vos_anchor anchor;

	id.hi -= id.lo == 0;
	id.lo--;
	vos_anchor_after(&anchor, id);
	return anchor;
}

/* Copy one container from one source. Before a stored position only later changes are needed, and
 * after it everything. */
static int co_fn
fetch_cont(struct pass *p, uint32_t target_id, struct cont_shard *cont)
{
	const struct vos_copied_df at = position_load(p, VOS_COPY_RESYNC);
	struct resync_progress *pos = &p->source->at;

	if (!pos->past_position && position_covers(&at, source_idx(p), cont->uuid, DAOS_OBJ_NIL)) {
		bool inside = at.source / CATCH_WAVE_NR == source_idx(p) / CATCH_WAVE_NR &&
			      uuid_compare(at.cont, cont->uuid) == 0;
		int rc = fetch_from(p, target_id, cont, &pos->objs, &at);

		/* -DER_TX_RESTART: the source has aggregated beyond the position's epoch. */
		if (rc == 0 && inside)
			pos->objs =
			    anchor_before((daos_obj_id_t){.hi = at.obj_hi, .lo = at.obj_lo});
		else if (rc == -DER_TX_RESTART)
			pos->objs = (struct vos_anchor){0};
		else
			return rc;
	} else if (!pos->past_position) {
		pos->objs = (struct vos_anchor){0};
	}
	pos->past_position = true;
	return fetch_from(p, target_id, cont, &pos->objs, NULL);
}

void
resync_budget_init(struct catch_budget *b, uint32_t object_nr)
{
	co_sem_init(&b->objects, object_nr);
	co_sem_init(&b->stripes, CATCH_PASS_STRIPES);
	byte_sem_init(&b->bytes, CATCH_PASS_BYTES);
	b->run_nr = CATCH_PASS_RUNS;
	b->dkey_locks = NULL;
	b->shared = NULL;
	b->surplus_bytes = b->running_bytes = 0;
	co_waitq_init(&b->run_ended);
	b->entering_bytes[0] = b->entering_bytes[1] = 0;
}

/* Set up the budget of a resync, whose `objects` semaphore counts only erasure-coded objects. The
 * caller frees the result, which is NULL without memory. */
static struct resync_shared *
budget_share(struct catch_budget *b, bool from_empty)
{
	resync_budget_init(b, from_empty ? CATCH_FILL_WIDTH : CATCH_CODED_WIDTH);
	b->shared = mem_new(struct resync_shared);
	if (b->shared == NULL)
		return NULL;
	b->shared->free_nr = from_empty ? CATCH_FILL_WIDTH : CATCH_WIDTH;
	list_init(&b->shared->waiting);
	co_mutex_init(&b->shared->replacing);
	for (uint32_t i = 0; i < CATCH_LOCK_NR; i++)
		co_mutex_init(&b->shared->coded[i]);
	return b->shared;
}

int co_fn
resync_all_objects(struct pass *p)
{
	struct catch_budget budget;
	CLEANUP(freep)
	struct resync_shared *shared = budget_share(&budget, p->lo == 0);
	int rc;

	if (shared == NULL)
		return -DER_NOMEM;
	p->budget = &budget;
	rc = each_cont(p, fetch_cont);
	p->budget = NULL;
	return rc == 0 && p->full ? -DER_NOSPACE : rc;
}

int co_fn
resync_fetch_diverged(struct pass *p, uint32_t target_id, struct cont_shard *cont, uint64_t from)
{
	struct vos_anchor anchor = {0};
	struct catch_budget budget;
	CLEANUP(freep)
	struct resync_shared *shared = budget_share(&budget, false);
	int rc;

	if (shared == NULL)
		return -DER_NOMEM;
	p->budget = &budget;
	p->diverged_from = from;
	rc = fetch_from(p, target_id, cont, &anchor, NULL);
	p->diverged_from = 0;
	p->budget = NULL;
	return rc == 0 && p->full ? -DER_NOSPACE : rc;
}

int co_fn
resync_ids(struct pass *p, uint32_t target_id, struct cont_shard *cont)
{
	uint64_t now = hlc_from_ns(env_real_ns(xs_env(p->svc->xs)));
	struct vos_cont *vos;
	struct source_req a;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || vos == NULL)
		return rc; /* no shard of it is here */
	rc = source_req_init(&a, p, target_id, CATCH_IDS, cont->uuid);
	do {
		struct codec_rd rd;

		if (rc == 0)
			rc = source_req_next(&a);
		if (rc != 0)
			break;
		codec_rd_init(&rd, a.buf, a.len);
		while (rc == 0 && codec_rd_left(&rd) > 0) {
			struct vos_ids ids;

			ids.client[0] = codec_rd_u64(&rd);
			ids.client[1] = codec_rd_u64(&rd);
			ids.window = codec_rd_u64(&rd);
			codec_rd_bytes(&rd, ids.record, sizeof(ids.record));
			rc = rd.err != 0 ? -DER_PROTO : vos_ids_merge(vos, &ids, now);
		}
	} while (rc == 0 && a.more);
	source_req_fini(&a);
	return rc;
}

int co_fn
resync_all_ids(struct pass *p)
{
	return each_cont(p, resync_ids);
}

/* --- one object --- */

/* Copy the punches of the whole object. Only the list of objects has them, so this requests a list
 * that begins at the object. */
static int co_fn
fetch_punches(const struct fetch *f, struct vos_cont *vos)
{
	struct vos_anchor before = anchor_before(f->from.id);
	struct codec_rd rd;
	struct source_req a;
	int rc = source_req_init(&a, f->p, f->target_id, CATCH_OBJS, f->cont->uuid);

	memcpy(a.pos, &before, sizeof(before));
	a.m.pos = a.pos;
	a.m.pos_len = sizeof(before);
	if (rc == 0)
		rc = source_req_next(&a);
	codec_rd_init(&rd, a.buf, rc == 0 ? a.len : 0);
	while (rc == 0 && codec_rd_left(&rd) > 0) {
		struct vos_epoch_op *punch;
		struct vos_oid oid = {{0}};
		uint32_t nr;

		oid.id.hi = codec_rd_u64(&rd);
		oid.id.lo = codec_rd_u64(&rd);
		oid.shard = codec_rd_u32(&rd);
		rc = catch_punches_get(&rd, &punch, &nr);
		if (rc != 0)
			break;
		if (rd.err != 0)
			rc = -DER_PROTO;
		else if (oid.id.hi != f->from.id.hi || oid.id.lo != f->from.id.lo)
			rd.p = rd.end;
		else if (oid.shard == f->from.shard)
			rc = catch_punch(vos, &f->to, NULL, NULL, punch, nr);
		free(punch);
	}
	source_req_fini(&a);
	return rc;
}

static struct pass
pass_for_object(struct dtx_svc *svc, const struct cont_shard *cont, uint64_t lo)
{
	return (struct pass){.svc = svc,
			     .pool = cont->pool,
			     .map_ver = cont->pool->map_ver,
			     .up_ver = cont->pool->map_ver,
			     .lo = lo};
}

int co_fn
resync_resolve_on_source(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
			 uint32_t from, daos_obj_id_t id, uint64_t settled)
{
	struct pass p = pass_for_object(svc, cont, settled);
	struct source_req a;
	int rc = source_req_init(&a, &p, g->members[from].target_id, CATCH_SETTLE, cont->uuid);

	a.m.oid = id;
	a.m.shard = g->first + from;
	if (rc == 0)
		rc = source_req_next(&a);
	source_req_fini(&a);
	return rc;
}

int co_fn
resync_object(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_group *g,
	      uint32_t from, uint32_t self, daos_obj_id_t id, const struct vos_oid *to,
	      uint64_t settled, uint64_t lo)
{
	struct pass p = pass_for_object(svc, cont, lo);
	struct fetch f = {.p = &p,
			  .cont = cont,
			  .target_id = g->members[from].target_id,
			  .from = {.id = id, .shard = g->first + from},
			  .to = *to,
			  .member = self};
	struct catch_budget budget;
	struct vos_cont *vos;
	int rc = resync_resolve_on_source(svc, cont, g, from, id, settled);

	resync_budget_init(&budget, 1);
	p.budget = &budget;
	if (rc == 0)
		rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = fetch_punches(&f, vos);
	if (rc == 0)
		rc = fetch_obj(&f);
	if (rc == 0 && p.full)
		return -DER_NOSPACE;
	return rc == 0 && f.computed ? DTX_COMPUTED : rc;
}

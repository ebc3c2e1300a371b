/*
 * Objects whose index is damaged here, made anew from another member.
 *
 * Who meets damage names the object; a coroutine looks whether it is in the index (values have
 * their own repair, server/object/obj_repair.c), and has a copy made beside the object
 * (vos_anew_*): first of all there is, then of what came meanwhile, until nothing did. The other
 * member is made to decide first whatever this target may have entered already: with that its index
 * has all that was ever committed here, but for what is counted as a change since.
 *
 * The object stays in use, as far as its damage lets it. Changes that it refuses are told to come
 * again; so are all, for a moment, if it is written so often that the copy stays behind. If no
 * other member has all of it, it stays as it is, and is not looked at again for a while.
 * A repair that lacks space or memory is repeated until it succeeds.
 *
 * A target that lacks changes makes it anew, too: what it lacks of the object comes with the copy,
 * and could not be entered otherwise.
 *
 * Of coded data (catch_coded.c) a member with parity gives, and what this one keeps is computed
 * from what all others have. When this is the only member with parity, all with data give: it then
 * encodes their stripes, and does not aggregate the old shard meanwhile.
 *
 * Otherwise stripes go on being folded. A cell was computed from the right ones only if its parity
 * was in force afterwards; so the copy is good when one more look at the giver leaves nothing to be
 * computed. And a data member holds cells for parity that is not decided yet, of which the copy
 * does not know: so it holds no more from vos_anew_begin() on, and has those folds decided that it
 * said yes to before it looks (resync_resolve_on_source()).
 */
#define LOG_FACILITY "dtx"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/code_probe.h"
#include "base/hlc.h"
#include "base/invariant.h"
#include "server/rebuild/catch.h"
#include "server/rebuild/rebuild.h"

enum {
	MEND_MAX = 64,        /* objects known at a time */
	MEND_ROUNDS = 32,     /* copies of what came meanwhile */
	MEND_OPEN = 8,        /* ... after so many nobody begins a change any more ... */
	MEND_CLOSED_MS = 500, /* ... and those who have begun end within this time */
	MEND_TRIES = 20,      /* when something else is in the way */
	MEND_PAUSE_MS = 50,   /* ... after so long, and then twice that */
	MEND_REST_MS = 60000,
	MEND_LACK_MS = 2000,  /* the first pause after a lack of space or memory */
	MEND_LACK_RATIO = 10, /* such a pause is at least so many times as long as the attempt */
	/* What is committed later was begun at most this long ago. */
	MEND_LATE_MS = 2 * DTX_AGE_MS,
};

struct dtx_mend {
	struct list link; /* in svc->mends */
	uuid_t pool, cont;
	struct vos_oid oid;
	uint32_t try_nr;
	uint64_t due_ns;
	bool resting;     /* until then nothing is done about it */
	uint32_t lack_ms; /* not 0: the last pause after a lack of space or memory */
	bool full;        /* it has found no space */
};

static uint64_t
epoch_before(uint64_t epoch)
{
	uint64_t ago = MEND_LATE_MS * 1000000ull * HLC_UNITS_PER_NS;

	return epoch > ago ? epoch - ago : 0;
}

struct copy {
	struct dtx_svc *svc;
	struct cont_shard *cont;
	struct vos_cont *vos;
	struct dtx_group g;
	uint32_t self; /* of the group */
	uint32_t from; /* PLACE_NONE: all with data */
	struct vos_oid oid, beside;
	uint64_t lo; /* what changed up to then is in the copy */
	bool closed; /* nobody begins to change the object */
	bool empty;  /* the copy stays so */
	bool taken;  /* it is the object */
};

/* Of coded data: nothing that this member holds cells for is undecided any more. */
static int co_fn
folds_end(const struct copy *c)
{
	const struct oclass_shape *shape = &c->g.shape;
	int rc = 0;

	for (uint32_t m = shape->data_nr; rc == 0 && m < shape->group_size; m++)
		if (shape->parity_nr > 0 && m != c->self && !c->g.members[m].absent)
			rc = resync_resolve_on_source(c->svc, c->cont, &c->g, m, c->oid.id, 0);
	return rc;
}

/* What changed since c->lo, with everything up to `upto` decided. DTX_COMPUTED: as
 * resync_object(). */
static int co_fn
copy_changes(const struct copy *c, uint64_t upto)
{
	bool all = c->from == PLACE_NONE, computed = false;
	uint32_t m = all ? 0 : c->from, end = all ? c->g.shape.data_nr : c->from + 1;
	int rc = 0;

	for (; rc == 0 && m < end; m++) {
		if (c->empty)
			rc = resync_resolve_on_source(c->svc, c->cont, &c->g, m, c->oid.id, upto);
		else
			rc = resync_object(c->svc, c->cont, &c->g, m, c->self, c->oid.id,
					   &c->beside, upto, c->lo);
		computed = computed || rc == DTX_COMPUTED;
		rc = rc == DTX_COMPUTED ? 0 : rc;
	}
	return rc == 0 && computed ? DTX_COMPUTED : rc;
}

/* Above everything that was entered or kept here. */
static int co_fn
epoch_above(const struct copy *c, uint64_t *ret_epoch)
{
	int rc = c->svc->ops->epoch(c->svc->ops_arg, ret_epoch);
	uint64_t max = vos_pool_max_epoch(c->cont->pool->vos);

	if (*ret_epoch < max)
		*ret_epoch = max;
	return rc;
}

/* Nobody begins to change the object: those who have begun end. But for what the damage keeps from
 * being entered. */
static int co_fn
changes_end(const struct copy *c)
{
	uint64_t until = xs_now_ns(c->svc->xs) + MEND_CLOSED_MS * 1000000ull, epoch = 0;
	int rc = epoch_above(c, &epoch);

	if (rc == 0)
		rc = dtx_settle_below(c->svc, c->cont, &c->oid.id, epoch, until);
	return rc == -DER_AGAIN ? 0 : rc;
}

static int co_fn
copy_round(struct copy *c)
{
	int rc = c->closed ? changes_end(c) : 0;
	uint64_t changes = vos_anew_changes(c->vos), upto = 0;

	if (rc == 0)
		rc = epoch_above(c, &upto);
	if (rc == 0)
		rc = copy_changes(c, upto);
	if (rc == -DER_AGAIN && c->g.shape.parity_nr > 0) {
		/* perhaps others have let go of a cell, and there is newer parity */
		co_sleep_ns(MEND_PAUSE_MS * 1000000ull);
		return 0;
	}
	if (rc < 0)
		return rc;
	c->lo = epoch_before(upto);
	if (rc == DTX_COMPUTED)
		return 0;
	rc = vos_anew_take(c->vos, changes);
	c->taken = rc == 0;
	return rc == -DER_AGAIN ? 0 : rc;
}

/* -DER_CSUM: what is there is damaged, too. */
static int co_fn
copy_make(struct copy *c)
{
	uint32_t map_ver = c->cont->pool->map_ver;
	int rc = vos_anew_begin(c->vos, &c->oid, &c->beside);

	if (rc != 0)
		return rc;
	INVARIANT(c->cont->replaced == NULL); /* EC aggregation spares only that one object */
	c->cont->replaced = &c->oid;
	c->lo = 0;
	c->closed = false;
	rc = folds_end(c);
	for (uint32_t i = 0; rc == 0 && !c->taken; i++) {
		if (i == MEND_OPEN) {
			vos_anew_close(c->vos);
			c->closed = true;
		}
		rc = i == MEND_ROUNDS || c->svc->stopping || c->cont->pool->map_ver != map_ver
			 ? -DER_AGAIN
			 : copy_round(c);
	}
	c->cont->replaced = NULL;
	vos_anew_end(c->vos);
	return rc;
}

/* From the first that can. -DER_CSUM: nobody has all of it. */
static int co_fn
copy_from_others(struct copy *c)
{
	const struct oclass_shape *shape = &c->g.shape;
	int rc = -DER_CSUM;

	c->from = move_next_source(&c->g, c->self, c->self);
	if (c->from == PLACE_NONE && shape->parity_nr > 0)
		/* What others with parity have, who are away now, must fit to what is here. */
		return shape->parity_nr == 1 && c->self >= shape->data_nr ? copy_make(c)
									  : -DER_AGAIN;
	while (rc == -DER_CSUM && c->from != PLACE_NONE) {
		rc = copy_make(c);
		c->from = move_next_source(&c->g, c->self, c->from);
	}
	return rc;
}

static int co_fn
copy_in_resync(struct copy c)
{
	int rc = dtx_group_of(c.cont, c.oid.id, c.oid.shard, &c.g);

	if (rc != 0 || !place_goes_on(&c.g.shape, c.g.members))
		return rc;
	c.self = c.oid.shard - c.g.first;
	c.from = move_next_source(&c.g, c.self, c.self);
	rc = changes_end(&c);
	return rc != 0 ? rc : copy_make(&c);
}

int co_fn
catch_empty(struct dtx_svc *svc, struct cont_shard *cont, struct vos_cont *vos,
	    const struct vos_oid *oid)
{
	return copy_in_resync(
	    (struct copy){.svc = svc, .cont = cont, .vos = vos, .oid = *oid, .empty = true});
}

int co_fn
catch_replace(struct dtx_svc *svc, struct cont_shard *cont, struct vos_cont *vos,
	      const struct vos_oid *oid)
{
	return copy_in_resync((struct copy){.svc = svc, .cont = cont, .vos = vos, .oid = *oid});
}

/* 0: there is nothing wrong with it. */
enum { MADE_ANEW = 1 };

static int co_fn
mend_object(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_oid *oid)
{
	struct copy c = {.svc = svc, .cont = cont, .self = PLACE_NONE, .oid = *oid};
	struct dtx_group *g = &c.g;
	enum dtx_self self;
	int rc = dtx_know(svc, cont);

	if (rc == 0)
		rc = cont_vos(cont, false, &c.vos);
	if (rc != 0 || c.vos == NULL)
		return rc;
	rc = vos_obj_check(c.vos, oid);
	if (rc != -DER_CSUM)
		return rc;
	self = dtx_self_of(svc, cont->pool, NULL);
	if (self != DTX_SELF_LIVE && self != DTX_SELF_BEHIND)
		return -DER_AGAIN;
	rc = dtx_group_of(cont, oid->id, oid->shard, g);
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < g->shape.group_size; i++)
		if (dtx_is_self(svc, cont, g->members[i].target_id))
			c.self = i;
	if (c.self == PLACE_NONE || g->first + c.self != oid->shard)
		return -DER_NONEXIST;
	rc = copy_from_others(&c);
	if (rc != 0)
		return rc;
	if (g->shape.parity_nr > 0) { /* server/ec: there may be something to fold */
		cont->pool->folded_ver = 0;
		co_waitq_wake_all(&svc->catch_wake);
	}
	log_warn("object %016lx.%016lx shard %u: index damaged, rebuilt from %s", oid->id.hi,
		 oid->id.lo, oid->shard, g->shape.parity_nr > 0 ? "the others" : "another copy");
	svc->stats.anew_nr++;
	return MADE_ANEW;
}

static int co_fn
mend(struct dtx_svc *svc, const struct dtx_mend *it)
{
	struct cont_shard *cont;
	uint32_t map_ver;
	int rc = cont_enter_known(svc->conts, it->pool, it->cont, &cont);

	if (rc != 0)
		return rc;
	map_ver = cont->pool->map_ver;
	rc = mend_object(svc, cont, &it->oid);
	/* A member that the repair lacked may have returned meanwhile. */
	if (rc == -DER_CSUM && cont->pool->map_ver != map_ver) {
		CODE_PROBE("repair-under-older-map", true);
		rc = -DER_AGAIN;
	}
	cont_leave(cont);
	return rc;
}

/* --- what there is to do --- */

static struct dtx_mend *
mend_find(struct dtx_svc *svc, const uuid_t cont, daos_obj_id_t id, uint32_t shard)
{
	struct list *l;

	list_for_each (l, &svc->mends) {
		struct dtx_mend *it = list_entry(l, struct dtx_mend, link);

		if (it->oid.id.lo == id.lo && it->oid.id.hi == id.hi && it->oid.shard == shard &&
		    uuid_compare(it->cont, cont) == 0)
			return it;
	}
	return NULL;
}

static void
mend_free(struct dtx_svc *svc, struct dtx_mend *it)
{
	list_del(&it->link);
	svc->mend_nr--;
	free(it);
}

/* Repairs that wait for space must not keep out those that could succeed. */
static bool
mend_make_room(struct dtx_svc *svc)
{
	struct list *l;

	if (svc->mend_nr < MEND_MAX)
		return true;
	list_for_each (l, &svc->mends) {
		struct dtx_mend *it = list_entry(l, struct dtx_mend, link);

		if (it->resting && it->lack_ms != 0) {
			mend_free(svc, it);
			return true;
		}
	}
	return false;
}

bool
rebuild_repair_is_full(struct dtx_svc *svc, const uuid_t pool)
{
	struct list *l;

	if (svc->mend_nr == 0)
		return false;
	list_for_each (l, &svc->mends) {
		const struct dtx_mend *it = list_entry(l, struct dtx_mend, link);

		if (it->full && uuid_compare(it->pool, pool) == 0)
			return true;
	}
	return false;
}

bool
dtx_mend_queue(struct dtx_svc *svc, const uuid_t pool, const uuid_t cont, daos_obj_id_t id,
	       uint32_t shard)
{
	struct dtx_mend *it = mend_find(svc, cont, id, shard);

	/* Its rest may have ended while the coroutine repairs other objects. */
	if (it != NULL && it->resting && it->due_ns <= xs_now_ns(svc->xs))
		it->resting = false;
	if (it != NULL || svc->stopping || !dtx_redundant(id) || !mend_make_room(svc))
		return it != NULL && !it->resting;
	it = mem_new(struct dtx_mend);
	if (it == NULL)
		return false;
	uuid_copy(it->pool, pool);
	uuid_copy(it->cont, cont);
	it->oid = (struct vos_oid){.id = id, .shard = shard};
	list_push_back(&svc->mends, &it->link);
	svc->mend_nr++;
	co_waitq_wake_all(&svc->mend_work);
	return true;
}

void
dtx_mend_again(struct dtx_svc *svc)
{
	struct list *l;

	list_for_each (l, &svc->mends)
		list_entry(l, struct dtx_mend, link)->due_ns = 0;
	co_waitq_wake_all(&svc->mend_work);
}

static void co_fn
mend_try(struct dtx_svc *svc, struct dtx_mend *it)
{
	uint64_t begin_ns = xs_now_ns(svc->xs), rest_ns = MEND_REST_MS * 1000000ull;
	int rc = mend(svc, it);
	bool again = rc == -DER_AGAIN || rc == -DER_BUSY || rc == -DER_STALE ||
		     rc == -DER_UNREACH || rc == -DER_TIMEDOUT;

	if (rc == MADE_ANEW) {
		mend_free(svc, it);
		return;
	}
	if (again && ++it->try_nr < MEND_TRIES) {
		it->due_ns = xs_now_ns(svc->xs) + it->try_nr * MEND_PAUSE_MS * 1000000ull;
		return;
	}
	if (rc != 0 && rc != -DER_NO_HDL)
		log_err("object %016lx.%016lx shard %u: index damaged, and not rebuilt: " ERR_F,
			it->oid.id.hi, it->oid.id.lo, it->oid.shard, ERR_P(rc));
	it->full = rc == -DER_NOSPACE || (again && it->full);
	if (it->full || rc == -DER_NOMEM) {
		it->lack_ms = MIN(MAX(2 * it->lack_ms, MEND_LACK_MS), MEND_REST_MS);
		rest_ns = MAX(it->lack_ms * 1000000ull,
			      MEND_LACK_RATIO * (xs_now_ns(svc->xs) - begin_ns));
	} else {
		it->lack_ms = 0;
	}
	it->resting = true;
	it->try_nr = 0;
	it->due_ns = xs_now_ns(svc->xs) + rest_ns;
}

void co_fn
dtx_mend_run(struct dtx_svc *svc)
{
	while (!svc->stopping) {
		struct dtx_mend *it = NULL;
		struct list *l;

		list_for_each (l, &svc->mends) {
			struct dtx_mend *other = list_entry(l, struct dtx_mend, link);

			if (it == NULL || other->due_ns < it->due_ns)
				it = other;
		}
		if (it == NULL || it->due_ns > xs_now_ns(svc->xs))
			co_waitq_wait(&svc->mend_work, it == NULL ? 0 : it->due_ns);
		else if (!it->resting)
			mend_try(svc, it);
		else if (it->lack_ms != 0)
			it->resting = false;
		else
			mend_free(svc, it);
	}
	while (!list_empty(&svc->mends))
		mend_free(svc, list_first(&svc->mends, struct dtx_mend, link));
}

/*
 * What containers must keep for snapshots.
 *
 * A container in VOS keeps the epochs of its list, and everything from its floor on; its floor is
 * infinite but while a snapshot is being taken (a hold), or for a view. Both are stored there and
 * known here, per container, whether or not the container is stored on this target yet: it is told
 * when it is opened. Until every list has come from the management service (no data request is
 * answered and nothing is aggregated before) what is stored is left as it is.
 *
 * A hold ends with the list that has its snapshot, with word that there will be none, or, when
 * nobody says anything, by the engine's decision (cont_snaps_expire); a newer attempt takes over
 * the hold of an older one.
 *
 * A view is a hold for transactions that only read. Nobody says when these end, so it goes by what
 * is seen here: once in a period the floor rises to the oldest epoch that was read in it, and after
 * a period without such a read the view ends. It is a courtesy: without it they begin again.
 *
 * Whoever changes what a container keeps holds its mutex `opening`: aggregation too, which stores
 * the list that it is given.
 */
#define LOG_FACILITY "cont"

#include "server/cont/cont_snaps.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/hlc.h"
#include "base/mem.h"
#include "proto/object/atime_defs.h"
#include "runtime/xs.h"
#include "server/cont/cont_pins.h"

enum {
	VIEW_PERIOD_SEC = 10, /* at least; twice the age of the oldest read if that is more */
	VIEW_AGE_SEC = 600,   /* older transactions are not waited for */
	VIEW_FREE_PCT = 20,   /* of both tiers; with less, writers come first */
};
#define SEC_UNITS (1000000000ull * HLC_UNITS_PER_NS)

/* All in units of epochs. */
struct view {
	uint64_t floor;  /* 0 = there is none */
	uint64_t oldest; /* read in this period; 0 = none was */
	uint64_t since;  /* its beginning */
	uint64_t period;
	uint64_t next_period; /* by the reads of this one alone */
	bool untold;          /* VOS may keep more than this says */
};

struct snaps {
	struct hnode node;
	uuid_t pool;
	uuid_t cont;
	uint64_t gen;  /* changes whenever something below does */
	uint64_t told; /* the one that VOS has */
	uint64_t version;
	uint64_t *keep; /* ascending */
	uint32_t keep_nr;
	uint64_t closed;     /* changes at or below are refused; 0 = none */
	uint64_t hold;       /* history is kept from here on; 0 = there is no hold */
	uint64_t hold_id;    /* of the attempt that asked last */
	uint64_t hold_epoch; /* its snapshot, once that is known */
	uint64_t hold_ns;    /* monotonic: when it asked last */
	struct view view;
	struct cont_pins pins;
};

static struct snaps *
snaps_find(struct cont_tab *tab, const uint8_t *pool, const uint8_t *cont)
{
	return HTABLE_FIND(s, struct snaps, node, &tab->snaps, cont_hash(pool, cont),
			   uuid_compare(s->cont, cont) == 0 && uuid_compare(s->pool, pool) == 0);
}

static struct snaps *
snaps_get(struct cont_tab *tab, const uint8_t *pool, const uint8_t *cont)
{
	struct snaps *s = snaps_find(tab, pool, cont);

	if (s != NULL)
		return s;
	s = mem_new(struct snaps);
	if (s == NULL)
		return NULL;
	uuid_copy(s->pool, pool);
	uuid_copy(s->cont, cont);
	htable_insert(&tab->snaps, &s->node, cont_hash(pool, cont));
	return s;
}

static void
snaps_free(struct cont_tab *tab, struct snaps *s)
{
	htable_remove(&tab->snaps, &s->node);
	free(s->keep);
	free(s);
}

uint64_t
cont_snaps_newest(const struct cont_shard *cont)
{
	const struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);

	return s != NULL && s->keep_nr > 0 ? s->keep[s->keep_nr - 1] : 0;
}

static bool
has_epoch(const uint64_t *v, uint32_t nr, uint64_t epoch)
{
	for (uint32_t i = 0; i < nr; i++)
		if (v[i] == epoch)
			return true;
	return false;
}

bool
cont_snaps_has(const struct cont_shard *cont, uint64_t epoch)
{
	const struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);

	return s != NULL && (s->hold_epoch == epoch || has_epoch(s->keep, s->keep_nr, epoch));
}

bool
cont_snaps_ever(const struct cont_shard *cont)
{
	const struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);

	return s != NULL && s->version != 0;
}

uint64_t
cont_snaps_asked_ns(const struct cont_shard *cont)
{
	const struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);

	return s != NULL && s->hold != 0 ? s->hold_ns : 0;
}

uint64_t
cont_snaps_next(const struct cont_shard *cont, uint64_t epoch)
{
	const struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);
	uint64_t next = UINT64_MAX;

	if (s != NULL && s->hold != 0)
		next = s->hold > epoch ? s->hold : epoch;
	for (uint32_t i = 0; s != NULL && i < s->keep_nr; i++)
		if (s->keep[i] >= epoch && s->keep[i] < next)
			next = s->keep[i];
	return next;
}

bool
cont_snaps_unsure(const struct cont_shard *cont, const struct vos_cont *vos)
{
	const struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);

	/* a floor is a hold's, unless VOS is known to have the present one, and that is a view's */
	return vos_cont_floor(vos) != UINT64_MAX &&
	       (s == NULL || s->hold != 0 || s->told != s->gen);
}

static void
hold_end(struct snaps *s)
{
	s->hold = 0;
	s->hold_id = 0;
	s->hold_epoch = 0;
	s->gen++;
}

/* History is kept from here on. */
static uint64_t
floor_of(const struct snaps *s)
{
	uint64_t floor = s != NULL && s->hold != 0 ? s->hold : UINT64_MAX;

	return s != NULL && s->view.floor != 0 && s->view.floor < floor ? s->view.floor : floor;
}

/* --- telling VOS --- */

/* What is known at this moment, to be freed. */
static int
keep_copy(const struct snaps *s, uint64_t **ret_keep, uint32_t *ret_nr)
{
	*ret_keep = NULL;
	*ret_nr = s != NULL ? s->keep_nr : 0;
	if (*ret_nr == 0)
		return 0;
	*ret_keep = mem_alloc(*ret_nr * sizeof(**ret_keep));
	if (*ret_keep == NULL)
		return -DER_NOMEM;
	memcpy(*ret_keep, s->keep, *ret_nr * sizeof(**ret_keep));
	return 0;
}

struct cont_pins *
cont_pins_of(const struct cont_shard *cont)
{
	struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);

	return s != NULL ? &s->pins : NULL;
}

int
cont_pins_search_all(struct cont_shard *cont)
{
	struct snaps *s = snaps_get(cont->tab, cont->pool->uuid, cont->uuid);

	if (s == NULL)
		return -DER_NOMEM;
	s->pins.destroyed = 1;
	return 0;
}

int
cont_pins_resume(struct cont_shard *cont)
{
	struct snaps *s = snaps_get(cont->tab, cont->pool->uuid, cont->uuid);

	if (s == NULL)
		return -DER_NOMEM;
	s->pins.restarted = s->pins.search.clean_to == 0;
	return 0;
}

bool
cont_pins_pending(struct cont_tab *tab, const uuid_t pool)
{
	htable_for_each (s, const struct snaps, node, &tab->snaps)
		if ((s->pins.restarted || s->pins.destroyed == 1 || s->pins.search.running) &&
		    uuid_compare(s->pool, pool) == 0)
			return true;
	return false;
}

/* VOS also knows the snapshots that went while this target was down. */
static void
destroyed_note(const struct cont_tab *tab, struct snaps *s, const struct vos_cont *vos)
{
	uint32_t nr;
	const uint64_t *kept = vos_cont_kept(vos, &nr);

	for (uint32_t i = 0; s != NULL && i < nr; i++) {
		if (i < s->keep_nr && kept[i] == s->keep[i])
			continue;
		if (s->pins.destroyed == 0 || kept[i] < s->pins.destroyed)
			s->pins.destroyed = kept[i];
		s->pins.destroyed_ns = xs_now_ns(tab->xs);
		return;
	}
}

int co_fn
cont_snaps_apply(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, struct vos_cont *vos)
{
	struct snaps *s;
	uint64_t gen;
	int rc;

	if (!tab->snaps_known)
		return 0;
	do {
		uint64_t *keep, floor;
		uint32_t nr;

		s = snaps_find(tab, pool, cont);
		gen = s != NULL ? s->gen : 0;
		floor = floor_of(s);
		if (s != NULL && s->closed != 0)
			vos_cont_read_floor(vos, s->closed);
		rc = keep_copy(s, &keep, &nr);
		if (rc != 0)
			return rc;
		destroyed_note(tab, s, vos);
		rc = vos_cont_set_keep(vos, floor, keep, nr);
		free(keep);
		s = snaps_find(tab, pool, cont); /* it may have come, or gone, meanwhile */
	} while (rc == 0 && (s != NULL ? s->gen : 0) != gen);
	if (rc == 0 && s != NULL)
		s->told = gen;
	return rc;
}

/* Is the pool's shard closed, by itself? */
static bool
is_shut(const struct cont_tab *tab, const uuid_t pool)
{
	const struct pool_shard *shard = pool_shard_find(tab->pools, pool);

	return shard != NULL &&
	       (shard->state == POOL_SHARD_LOST || shard->state == POOL_SHARD_FAILED ||
		shard->state == POOL_SHARD_ASLEEP);
}

/* The same for a container that may be in use. changed: aggregation has something to look for. */
static int co_fn
snaps_tell(struct cont_tab *tab, const uuid_t pool, const uuid_t uuid, bool changed)
{
	struct pool_shard *shard = pool_shard_find(tab->pools, pool);
	struct cont_shard *cont;
	struct vos_cont *vos;
	int rc;

	if (shard != NULL && shard->state == POOL_SHARD_ASLEEP) {
		shard->sleep.unfinished = true;
		pool_tab_poll_soon(tab->pools);
	}
	if (!tab->snaps_known || is_shut(tab, pool))
		return 0;
	rc = cont_enter_known(tab, pool, uuid, &cont);
	if (rc == -DER_NO_HDL)
		return 0; /* neither the container nor its pool is here */
	if (rc != 0)
		return rc;
	rc = cont_vos(cont, false, &vos);
	if (rc == 0 && vos != NULL) {
		co_mutex_lock(&cont->opening);
		rc = cont->dead ? 0 : cont_snaps_apply(tab, pool, uuid, vos);
		co_mutex_unlock(&cont->opening);
		if (rc == 0 && changed) {
			cont_work_set(cont, CONT_DIRTY, true);
			cont->written_ns = xs_now_ns(tab->xs);
		}
	}
	cont_leave(cont);
	return rc == -DER_NO_HDL ? 0 : rc;
}

/* --- lists --- */

int co_fn
cont_snaps_set(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t version,
	       const uint64_t *epochs, uint32_t nr)
{
	struct snaps *s = snaps_get(tab, pool, cont);
	bool fewer = false;
	uint64_t *keep;

	if (s == NULL)
		return -DER_NOMEM;
	if (version <= s->version)
		return 0;
	keep = mem_alloc((nr + 1) * sizeof(*keep));
	if (keep == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++)
		keep[i] = epochs[i];
	for (uint32_t i = 0; i < s->keep_nr; i++)
		fewer = fewer || !has_epoch(keep, nr, s->keep[i]);
	free(s->keep);
	s->keep = keep;
	s->keep_nr = nr;
	s->version = version;
	s->gen++;
	for (uint32_t i = 0; i < nr; i++)
		if (epochs[i] > s->closed)
			s->closed = epochs[i];
	if (s->hold_epoch != 0 && has_epoch(keep, nr, s->hold_epoch))
		hold_end(s);
	return snaps_tell(tab, pool, cont, fewer);
}

/* Names of containers, for work that yields between them. */
struct names {
	struct name {
		uuid_t pool, cont;
	} * v;
	uint32_t nr, cap;
};

static int
names_add(struct names *names, const uuid_t pool, const uuid_t cont)
{
	int rc = mem_grow(&names->v, NULL, &names->cap, names->nr + 1, sizeof(*names->v));

	if (rc != 0)
		return rc;
	uuid_copy(names->v[names->nr].pool, pool);
	uuid_copy(names->v[names->nr++].cont, cont);
	return 0;
}

int co_fn
cont_snaps_complete(struct cont_tab *tab)
{
	struct names open = {0};
	int rc = 0;

	if (tab->snaps_known)
		return 0;
	htable_for_each (cont, const struct cont_shard, node, &tab->conts)
		if (rc == 0 && cont->vos != NULL && !cont->dead)
			rc = names_add(&open, cont->pool->uuid, cont->uuid);
	tab->snaps_known = rc == 0;
	for (uint32_t i = 0; rc == 0 && i < open.nr; i++) {
		rc = snaps_tell(tab, open.v[i].pool, open.v[i].cont, false);
		if (i % CONT_TURN_NR == CONT_TURN_NR - 1)
			co_yield();
	}
	free(open.v);
	return rc;
}

/* --- a snapshot being taken --- */

struct change_search {
	uint64_t since;
	bool found;
};

static int
change_seen(const struct vos_change *change, void *arg)
{
	struct change_search *s = arg;

	s->found |= change->chg_epoch > s->since && !oid_holds_atimes(change->oid.id);
	return s->found;
}

static uint64_t co_fn
newest_but_atimes(struct vos_cont *vos, uint64_t since)
{
	const struct vos_changes q = {.kind = VOS_LIST_OBJ, .hi = UINT64_MAX, .skip_to = since};
	struct change_search s = {.since = since};
	uint64_t newest = vos_cont_newest(vos);
	struct vos_anchor anchor = {0};

	if (since == 0 || newest <= since)
		return newest;
	return vos_changes(vos, &q, &anchor, change_seen, &s) != 0 || s.found ? newest : since;
}

int co_fn
cont_snaps_newest_change(struct cont_tab *tab, const uuid_t pool, const uuid_t uuid, uint64_t since,
			 uint64_t *ret_epoch)
{
	struct vos_cont *vos = NULL;
	struct cont_shard *cont;
	const struct pool_shard *shard = pool_shard_find(tab->pools, pool);
	bool asleep = shard != NULL && shard->state == POOL_SHARD_ASLEEP;
	int rc;

	*ret_epoch = 0;
	if (asleep ? pool_shard_slept_newest(shard, uuid, ret_epoch) &&
			 (since == 0 || *ret_epoch <= since)
		   : is_shut(tab, pool))
		return 0;
	rc = cont_enter_known(tab, pool, uuid, &cont);
	if (rc == 0) {
		rc = cont_vos(cont, false, &vos);
		if (rc == 0 && vos != NULL)
			*ret_epoch = newest_but_atimes(vos, since);
		cont_leave(cont);
	}
	return rc == -DER_NO_HDL ? 0 : rc;
}

int co_fn
cont_snaps_hold(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t id,
		uint64_t from)
{
	struct snaps *s;

	/* What is kept from now on must be so after a crash, too. */
	if (is_shut(tab, pool) && pool_tab_counted_on(tab->pools, pool))
		return -DER_AGAIN;
	s = snaps_get(tab, pool, cont);
	if (s == NULL)
		return -DER_NOMEM;
	if (s->hold == 0 || from < s->hold) {
		s->hold = from;
		s->gen++;
	}
	if (s->hold_id != id)
		s->hold_epoch = 0;
	s->hold_id = id;
	s->hold_ns = xs_now_ns(tab->xs);
	return snaps_tell(tab, pool, cont, false);
}

int co_fn
cont_snaps_close(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t id,
		 uint64_t epoch)
{
	struct snaps *s = snaps_find(tab, pool, cont);

	if (s == NULL || s->hold == 0 || s->hold_id != id || epoch < s->hold)
		return -DER_NONEXIST;
	s->hold_epoch = epoch;
	s->hold_ns = xs_now_ns(tab->xs);
	if (epoch > s->closed) {
		s->closed = epoch;
		s->gen++;
	}
	return snaps_tell(tab, pool, cont, false);
}

int co_fn
cont_snaps_release(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t id)
{
	struct snaps *s = snaps_find(tab, pool, cont);

	if (s == NULL || s->hold == 0 || s->hold_id != id)
		return 0;
	hold_end(s);
	return snaps_tell(tab, pool, cont, true);
}

static bool
has_expired(const struct snaps *s, uint64_t before_ns)
{
	return s != NULL && s->hold != 0 && s->hold_ns < before_ns;
}

int co_fn
cont_snaps_expire(struct cont_tab *tab, uint64_t before_ns)
{
	struct names old = {0};
	int rc = 0;

	htable_for_each (s, const struct snaps, node, &tab->snaps)
		if (rc == 0 && has_expired(s, before_ns))
			rc = names_add(&old, s->pool, s->cont);
	for (uint32_t i = 0; rc == 0 && i < old.nr; i++) {
		struct snaps *s = snaps_find(tab, old.v[i].pool, old.v[i].cont);

		if (!has_expired(s, before_ns))
			continue;
		hold_end(s);
		rc = snaps_tell(tab, old.v[i].pool, old.v[i].cont, true);
	}
	free(old.v);
	return rc;
}

/* --- transactions that only read --- */

static uint64_t
epoch_now(const struct cont_tab *tab)
{
	return hlc_from_ns(env_real_ns(xs_env(tab->xs)));
}

static bool
has_room(const struct cont_shard *cont)
{
	struct vos_space space;

	vos_pool_space(cont->pool->vos, &space);
	return space.scm_free >= space.scm_total / 100 * VIEW_FREE_PCT &&
	       space.nvme_free >= space.nvme_total / 100 * VIEW_FREE_PCT;
}

static uint64_t
period_for(uint64_t now, uint64_t epoch)
{
	uint64_t twice = now > epoch ? 2 * (now - epoch) : 0;

	return twice > VIEW_PERIOD_SEC * SEC_UNITS ? twice : VIEW_PERIOD_SEC * SEC_UNITS;
}

bool
cont_snaps_view_pressed(const struct cont_shard *cont)
{
	return cont->viewed && !has_room(cont);
}

bool co_fn
cont_snaps_view(struct cont_shard *cont, uint64_t epoch)
{
	struct snaps *s = snaps_get(cont->tab, cont->pool->uuid, cont->uuid);
	uint64_t now = epoch_now(cont->tab), period = period_for(now, epoch);
	bool begins = s != NULL && s->view.floor == 0;

	if (s == NULL || epoch + VIEW_AGE_SEC * SEC_UNITS < now || (begins && !has_room(cont)))
		return false;
	if (begins)
		s->view = (struct view){.since = now};
	if (s->view.period < period)
		s->view.period = period;
	if (s->view.next_period < period)
		s->view.next_period = period;
	if (s->view.oldest == 0 || epoch < s->view.oldest)
		s->view.oldest = epoch;
	cont->viewed = true;
	if (!begins)
		return false;
	s->view.floor = epoch;
	s->gen++;
	(void)snaps_tell(cont->tab, cont->pool->uuid, cont->uuid, false);
	return true;
}

bool co_fn
cont_snaps_view_age(struct cont_shard *cont)
{
	struct snaps *s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);
	uint64_t now = epoch_now(cont->tab);
	struct view *v = s != NULL ? &s->view : NULL;
	bool room;

	if (v == NULL || (v->floor == 0 && !v->untold))
		return false;
	room = cont->pool->state == POOL_SHARD_OPEN && has_room(cont);
	if (v->floor != 0 && room && now < v->since + v->period)
		return true;
	if (v->oldest == 0 || !room) {
		*v = (struct view){0};
		cont->viewed = false;
	} else {
		/* also for those that began in this period, and have not come here yet */
		uint64_t floor = v->oldest < v->since ? v->oldest : v->since;

		*v = (struct view){.floor = floor > v->floor ? floor : v->floor,
				   .since = now,
				   .period = v->next_period};
	}
	s->gen++;
	if (snaps_tell(cont->tab, cont->pool->uuid, cont->uuid, true) != 0 &&
	    (s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid)) != NULL)
		s->view.untold = true;
	return true;
}

/* --- aggregation --- */

int co_fn
cont_snaps_aggregate(struct cont_shard *cont, struct vos_cont *vos, uint64_t below,
		     uint64_t budget_ns, bool *ret_more)
{
	struct snaps *s;
	uint64_t *keep;
	uint32_t nr;
	int rc;

	co_mutex_lock(&cont->opening);
	s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);
	if (floor_of(s) <= below)
		below = floor_of(s) - 1;
	destroyed_note(cont->tab, s, vos);
	rc = keep_copy(s, &keep, &nr);
	if (rc == 0)
		rc = vos_aggregate(vos, below, keep, nr, budget_ns, ret_more);
	free(keep);
	co_mutex_unlock(&cont->opening);
	return rc;
}

int co_fn
cont_snaps_sweep(struct cont_shard *cont, struct vos_cont *vos, uint64_t budget_ns, bool *ret_more)
{
	const struct snaps *s;
	int rc = 0;

	co_mutex_lock(&cont->opening);
	s = snaps_find(cont->tab, cont->pool->uuid, cont->uuid);
	if (s != NULL && s->told != s->gen)
		rc = cont_snaps_apply(cont->tab, cont->pool->uuid, cont->uuid, vos);
	if (rc == 0)
		rc = vos_sweep(vos, budget_ns, ret_more);
	co_mutex_unlock(&cont->opening);
	return rc;
}

/* --- ends --- */

void
cont_snaps_forget(struct cont_tab *tab, const uuid_t pool, const uint8_t *cont)
{
	struct snaps *one = cont != NULL ? snaps_find(tab, pool, cont) : NULL;

	if (one != NULL)
		snaps_free(tab, one);
	if (cont != NULL)
		return;
	htable_for_each (s, struct snaps, node, &tab->snaps)
		if (uuid_compare(s->pool, pool) == 0)
			snaps_free(tab, s);
}

void
cont_snaps_init(struct cont_tab *tab)
{
	htable_init(&tab->snaps);
}

void
cont_snaps_fini(struct cont_tab *tab)
{
	htable_for_each (s, struct snaps, node, &tab->snaps)
		snaps_free(tab, s);
	htable_fini(&tab->snaps);
}

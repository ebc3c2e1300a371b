/*
 * Containers and capabilities of one target.
 *
 * A capability's signature is checked once; after that its id (16 bytes of the signature, which
 * nobody can make up) finds an entry that points to the container, so the check of a request is one
 * hash lookup, a comparison of times and a test of a flag. Expired entries go when they are met;
 * when there are too many, the oldest goes: its client sends it again.
 *
 * A container exists in VOS only from the first update on. Its destruction must be final: a late
 * request with a capability that is still valid must not bring it back. So destroyed containers are
 * remembered here longer than any capability lives (after a restart the management service tells of
 * them again before the engine serves).
 */
#define LOG_FACILITY "cont"

#include "server/cont/cont_shard.h"
#include "server/cont/cont_pins.h"
#include "server/cont/cont_snaps.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "net/rpc/rpc_drop.h"
#include "proto/session.h"
#include "runtime/xs.h"
#include "server/pool/cont_list.h"
#include "store/vos/vos_staged.h"

struct cap_ent {
	struct hnode node;
	struct list age;
	uint8_t id[16];
	uint64_t rights;
	uint64_t expires_ms;
	uint64_t generation;
	uint64_t session;        /* 0: of a container handle */
	struct cont_shard *cont; /* referenced */
};

struct dead_ent {
	struct hnode node;
	struct list age;
	uuid_t pool;
	uuid_t cont;
	uint64_t forget_ms;
};

static uint64_t
cap_hash(const uint8_t id[16])
{
	uint64_t h;

	memcpy(&h, id, sizeof(h)); /* bytes of a signature: as good as random */
	return h;
}

void
cont_tab_init(struct cont_tab *tab, struct xs *xs, struct pool_tab *pools)
{
	*tab = (struct cont_tab){.xs = xs, .pools = pools};
	htable_init(&tab->conts);
	htable_init(&tab->caps);
	htable_init(&tab->dead);
	cont_revoked_init(&tab->revoked);
	cont_snaps_init(tab);
	list_init(&tab->conts_by_age);
	list_init(&tab->caps_by_age);
	list_init(&tab->dead_by_age);
	list_init(&tab->session_updates);
	for (int i = 0; i < CONT_WORK_NR; i++) {
		list_init(&tab->work[i].now);
		list_init(&tab->work[i].next);
	}
}

/* --- destroyed containers --- */

static struct dead_ent *
dead_find(struct cont_tab *tab, const uuid_t pool, const uuid_t cont)
{
	return HTABLE_FIND(d, struct dead_ent, node, &tab->dead, cont_hash(pool, cont),
			   uuid_compare(d->cont, cont) == 0 && uuid_compare(d->pool, pool) == 0);
}

static void
dead_free(struct cont_tab *tab, struct dead_ent *d)
{
	htable_remove(&tab->dead, &d->node);
	list_del(&d->age);
	free(d);
}

static int
dead_add(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t now_ms)
{
	struct dead_ent *d;

	while ((d = list_first(&tab->dead_by_age, struct dead_ent, age)) != NULL &&
	       d->forget_ms < now_ms)
		dead_free(tab, d);
	d = dead_find(tab, pool, cont);
	if (d == NULL) {
		d = mem_new(struct dead_ent);
		if (d == NULL)
			return -DER_NOMEM;
		uuid_copy(d->pool, pool);
		uuid_copy(d->cont, cont);
		htable_insert(&tab->dead, &d->node, cont_hash(pool, cont));
	} else {
		list_del(&d->age);
	}
	d->forget_ms = now_ms + 2 * (uint64_t)CAP_LIFE_MS + CONT_CAP_GRACE_MS;
	list_push_back(&tab->dead_by_age, &d->age);
	return 0;
}

/* --- containers --- */

struct cont_shard *
cont_find(struct cont_tab *tab, const uuid_t pool, const uuid_t cont)
{
	return HTABLE_FIND(c, struct cont_shard, node, &tab->conts, cont_hash(pool, cont),
			   uuid_compare(c->uuid, cont) == 0 &&
			       uuid_compare(c->pool->uuid, pool) == 0);
}

void
cont_losses_fini(struct cont_losses *losses)
{
	for (uint32_t i = 0; i < losses->nr; i++) {
		pool_map_put(losses->v[i].map);
		free(losses->v[i].program_ranges.v);
		free(losses->v[i].program_objects.v);
		free(losses->v[i].parted_groups.v);
	}
	free(losses->v);
	*losses = (struct cont_losses){0};
}

static void
cont_vos_close(struct cont_shard *cont)
{
	if (cont->vos == NULL)
		return;
	vos_staged_drop(cont->vos, 0);
	vos_cont_close(cont->vos);
	cont->vos = NULL;
}

static void
cont_put(struct cont_shard *cont)
{
	if (--cont->refs > 0)
		return;
	cont_vos_close(cont);
	for (int i = 0; i < CONT_WORK_NR; i++)
		cont_work_set(cont, i, false);
	list_del(&cont->age);
	cont_losses_fini(&cont->losses);
	pool_shard_put(cont->pool);
	free(cont->destinations);
	free(cont->held);
	free(cont);
}

static void
cont_remove(struct cont_tab *tab, struct cont_shard *cont)
{
	htable_remove(&tab->conts, &cont->node);
	cont_put(cont);
}

/* Then the target knows nothing of it that it would not learn again. */
static bool
cont_is_idle(const struct cont_shard *cont)
{
	const struct pool_map *map = cont->pool->map;

	for (int i = 0; i < CONT_WORK_NR; i++)
		if (!list_empty(&cont->work[i]))
			return false;
	return cont->refs == 1 && !cont->dead && !cont->viewed &&
	       (cont->vos == NULL || vos_dtx_oldest(cont->vos) == UINT64_MAX) &&
	       (map == NULL || pool_map_goal(map) == NULL);
}

/* Each use looks at a few, so the table shrinks faster than it grows. */
static void
conts_trim(struct cont_tab *tab)
{
	enum { LOOK_NR = 4 };

	for (int i = 0; i < LOOK_NR && htable_nr(&tab->conts) > CONT_KEPT_NR; i++) {
		struct cont_shard *cont = list_first(&tab->conts_by_age, struct cont_shard, age);

		list_del(&cont->age);
		if (cont_is_idle(cont))
			cont_remove(tab, cont);
		else
			list_push_back(&tab->conts_by_age, &cont->age);
	}
}

static int
cont_get(struct cont_tab *tab, struct pool_shard *pool, const uuid_t uuid,
	 const struct vos_cont_conf *conf, struct cont_shard **ret_cont)
{
	struct cont_shard *cont = cont_find(tab, pool->uuid, uuid);

	if (cont == NULL) {
		cont = mem_new(struct cont_shard);
		if (cont == NULL)
			return -DER_NOMEM;
		cont->tab = tab;
		cont->pool = pool;
		pool_shard_ref(pool);
		uuid_copy(cont->uuid, uuid);
		cont->conf = *conf;
		cont->refs = 1;
		for (int i = 0; i < CONT_WORK_NR; i++)
			list_init(&cont->work[i]);
		co_mutex_init(&cont->opening);
		co_mutex_init(&cont->admitting);
		for (size_t i = 0; i < CONT_SETTLING_NR; i++)
			co_mutex_init(&cont->settling[i]);
		htable_insert(&tab->conts, &cont->node, cont_hash(pool->uuid, uuid));
	} else {
		list_del(&cont->age);
	}
	list_push_back(&tab->conts_by_age, &cont->age);
	cont->refs++;
	conts_trim(tab);
	*ret_cont = cont;
	return 0;
}

int co_fn
cont_vos(struct cont_shard *cont, bool create, struct vos_cont **ret_vos)
{
	struct vos_cont *vos = NULL;
	int rc = 0;

	if (cont->vos != NULL && !cont->dead) {
		*ret_vos = cont->vos;
		return 0;
	}
	co_mutex_lock(&cont->opening);
	if (cont->dead) {
		rc = -DER_NO_HDL;
	} else if (cont->vos == NULL) {
		rc = vos_cont_open(cont->pool->vos, cont->uuid, &vos);
		if (rc == -DER_NONEXIST && create && !cont->known) {
			rc = -DER_AGAIN; /* it would be without its checksums for good */
		} else if (rc == -DER_NONEXIST && create) {
			rc = vos_cont_create_with(cont->pool->vos, cont->uuid, &cont->conf);
			if (rc == 0 || rc == -DER_EXIST)
				rc = vos_cont_open(cont->pool->vos, cont->uuid, &vos);
		} else if (rc == -DER_NONEXIST) {
			rc = 0;
			vos = NULL;
		}
		if (rc == 0 && vos != NULL) {
			rc = cont_snaps_apply(cont->tab, cont->pool->uuid, cont->uuid, vos);
			if (rc != 0)
				vos_cont_close(vos);
		}
		if (rc == 0)
			cont->vos = vos;
		if (rc == 0 && vos != NULL && vos_dtx_oldest(vos) != UINT64_MAX) {
			cont_work_set(cont, CONT_INTENTS, true);
			if (cont->tab->intents_found != NULL)
				cont->tab->intents_found(cont->tab->intents_arg);
		}
	}
	co_mutex_unlock(&cont->opening);
	if (rc == 0)
		*ret_vos = cont->vos;
	return rc;
}

/* --- capabilities --- */

static inline struct cap_ent *
cap_find(struct cont_tab *tab, const uint8_t id[16])
{
	return HTABLE_FIND(e, struct cap_ent, node, &tab->caps, cap_hash(id),
			   memcmp(e->id, id, sizeof(e->id)) == 0);
}

static void
cap_forget(struct cont_tab *tab, struct cap_ent *e)
{
	htable_remove(&tab->caps, &e->node);
	list_del(&e->age);
	tab->cap_nr--;
	if (e->cont->vos != NULL)
		vos_staged_drop(e->cont->vos, cont_cap_owner(e->id));
	cont_put(e->cont);
	free(e);
}

static void
caps_forget_all(struct cont_tab *tab)
{
	struct cap_ent *e;

	while ((e = list_first(&tab->caps_by_age, struct cap_ent, age)) != NULL)
		cap_forget(tab, e);
}

/* Those of one container, or (cont NULL) of one pool. */
static void
caps_forget(struct cont_tab *tab, const struct pool_shard *pool, const struct cont_shard *cont)
{
	list_for_each_entry_safe (e, struct cap_ent, age, &tab->caps_by_age)
		if (e->cont->pool == pool && (cont == NULL || e->cont == cont))
			cap_forget(tab, e);
}

void
cont_tab_set_key(struct cont_tab *tab, const uint8_t key[CAP_KEY_BYTES])
{
	if (tab->has_key && memcmp(tab->key, key, CAP_KEY_BYTES) == 0)
		return;
	caps_forget_all(tab);
	memcpy(tab->key, key, CAP_KEY_BYTES);
	tab->has_key = true;
}

int
cont_tab_revoke(struct cont_tab *tab, const uuid_t pool, const uint8_t *cont, uint64_t version,
		uint64_t now_ms)
{
	list_for_each_entry_safe (e, struct cap_ent, age, &tab->caps_by_age)
		if (e->generation < version && uuid_compare(e->cont->pool->uuid, pool) == 0 &&
		    (cont == NULL || uuid_compare(e->cont->uuid, cont) == 0))
			cap_forget(tab, e);
	return cont_revoked_add(&tab->revoked, pool, cont, 0, version, now_ms);
}

int
cont_tab_fence(struct cont_tab *tab, const uuid_t pool, const uuid_t cont, uint64_t session,
	       uint64_t now_ms)
{
	int rc = cont_revoked_add(&tab->revoked, pool, cont, session, 0, now_ms);
	bool busy = false;

	list_for_each_entry (update, struct cont_update, link, &tab->session_updates) {
		if (rc != 0 || update->session != session)
			continue;
		/* The data of a silent client would hold the fence up until the request's deadline.
		 */
		busy = update->is_fenced = true;
		rpc_request_drop(update->in);
	}
	/* An update may hang on a drive for good. Once the pool has given up on that target, it is
	 * as harmless as one on an engine without a lease. */
	return busy && pool_tab_counted_on(tab->pools, pool) ? -DER_BUSY : rc;
}

void
cont_learn(struct cont_shard *cont, const struct vos_cont_conf *conf, uint32_t place_flags,
	   uint32_t ec_cell)
{
	cont->conf = *conf;
	cont->place_flags = (uint8_t)place_flags;
	cont->ec_cell = ec_cell;
	cont->known = true;
}

static bool
cap_expired(uint64_t expires_ms, uint64_t now_ms)
{
	return now_ms > expires_ms && now_ms - expires_ms > CONT_CAP_GRACE_MS;
}

/* A capability not seen before. */
static int
cap_learn(struct cont_tab *tab, const uint8_t *encoded, uint32_t len, uint64_t now_ms,
	  struct cap_ent **ret_ent)
{
	struct vos_cont_conf conf;
	struct pool_shard *pool;
	struct capability cap;
	struct cap_ent *e, *oldest;
	int rc;

	if (!tab->has_key)
		return -DER_AGAIN;
	rc = cap_decode(encoded, len, tab->key, &cap);
	if (rc != 0)
		return rc;
	if (cap_expired(cap.expires_ms, now_ms) || dead_find(tab, cap.pool, cap.cont) != NULL ||
	    cap.generation < cont_revoked_below(&tab->revoked, cap.pool, cap.cont))
		return -DER_NO_HDL;
	rc = pool_shard_try_enter(tab->pools, cap.pool, &pool);
	if (rc != 0)
		return rc;
	conf = (struct vos_cont_conf){
	    .csum_type = cap.csum_type,
	    .csum_chunk = cap.csum_chunk,
	};
	e = mem_new(struct cap_ent);
	rc = e == NULL ? -DER_NOMEM : cont_get(tab, pool, cap.cont, &conf, &e->cont);
	pool_shard_leave(pool);
	if (rc != 0) {
		free(e);
		return rc;
	}
	/* known of before without */
	cont_learn(e->cont, &conf, place_flags_of(cap.rank_level, cap.placement_2), cap.ec_cell);
	if (cap.rd_fac_max != CAP_RD_FAC_UNKNOWN)
		e->cont->rd_fac_max = cap.rd_fac_max;
	cap_id(encoded, e->id);
	e->rights = cap.rights;
	e->expires_ms = cap.expires_ms;
	e->generation = cap.generation;
	e->session = (cap.rights & CAP_SESSION) != 0 ? session_of_uuid(cap.handle) : 0;
	while ((oldest = list_first(&tab->caps_by_age, struct cap_ent, age)) != NULL &&
	       (tab->cap_nr >= CONT_CAP_MAX || cap_expired(oldest->expires_ms, now_ms)))
		cap_forget(tab, oldest);
	htable_insert(&tab->caps, &e->node, cap_hash(e->id));
	list_push_back(&tab->caps_by_age, &e->age);
	tab->cap_nr++;
	*ret_ent = e;
	return 0;
}

/* A capability whose id, as the client has given it, is not known. */
static int
cap_take(struct cont_tab *tab, const uint8_t *cap, uint32_t cap_len, uint64_t now_ms,
	 struct cap_ent **ret_ent)
{
	uint8_t real_id[16];

	if (cap == NULL)
		return -DER_NO_HDL;
	if (cap_len != CAP_BYTES)
		return -DER_INVAL;
	cap_id(cap, real_id);
	*ret_ent = cap_find(tab, real_id);
	return *ret_ent != NULL ? 0 : cap_learn(tab, cap, cap_len, now_ms, ret_ent);
}

int
cont_enter(struct cont_tab *tab, const uint8_t id[16], const uint8_t *cap, uint32_t cap_len,
	   uint64_t rights, uint64_t now_ms, struct cont_update *update,
	   struct cont_shard **ret_cont)
{
	struct cap_ent *e = cap_find(tab, id);
	int rc;

	rc = e == NULL ? cap_take(tab, cap, cap_len, now_ms, &e) : 0;
	if (rc != 0)
		return rc;
	if (cap_expired(e->expires_ms, now_ms) ||
	    cont_revoked_session(&tab->revoked, e->cont->pool->uuid, e->cont->uuid, e->session)) {
		cap_forget(tab, e);
		return -DER_NO_HDL;
	}
	if ((e->rights & rights) != rights)
		return -DER_NO_PERM;
	if (e->cont->dead)
		return -DER_NO_HDL;
	pool_shard_use(e->cont->pool);
	rc = pool_shard_reenter(e->cont->pool);
	if (rc != 0)
		return rc;
	if (update != NULL && e->session != 0) {
		update->session = e->session;
		list_push_back(&tab->session_updates, &update->link);
	}
	e->cont->refs++;
	*ret_cont = e->cont;
	return 0;
}

const struct cont_shard *
cont_cap_peek(struct cont_tab *tab, const uint8_t id[16], const uint8_t *cap, uint32_t cap_len,
	      uint64_t *ret_rights)
{
	struct cap_ent *e = cap_find(tab, id);

	if (e == NULL &&
	    cap_take(tab, cap, cap_len, env_real_ns(xs_env(tab->xs)) / 1000000, &e) != 0)
		return NULL;
	*ret_rights = e->rights;
	return e->cont;
}

bool
cont_cap_may_write(struct cont_tab *tab, const uint8_t id[16])
{
	const struct cap_ent *e = cap_find(tab, id);

	return e != NULL && (e->rights & CAP_WRITE) != 0;
}

uint64_t
cont_cap_session(struct cont_tab *tab, const uint8_t id[16])
{
	const struct cap_ent *e = cap_find(tab, id);

	return e != NULL ? e->session : 0;
}

int co_fn
cont_enter_known(struct cont_tab *tab, const uuid_t pool_uuid, const uuid_t uuid,
		 struct cont_shard **ret_cont)
{
	static const struct vos_cont_conf none;
	struct pool_shard *pool;
	struct cont_shard *cont;
	int rc;

	if (dead_find(tab, pool_uuid, uuid) != NULL)
		return -DER_NO_HDL;
	rc = pool_shard_enter(tab->pools, pool_uuid, &pool);
	if (rc != 0)
		return rc;
	/* It may have been destroyed while the shard woke. */
	rc = dead_find(tab, pool_uuid, uuid) != NULL ? -DER_NO_HDL
						     : cont_get(tab, pool, uuid, &none, &cont);
	if (rc == 0 && cont->dead) {
		cont_put(cont);
		rc = -DER_NO_HDL;
	}
	if (rc != 0) {
		pool_shard_leave(pool);
		return rc;
	}
	*ret_cont = cont;
	return 0;
}

void
cont_leave(struct cont_shard *cont)
{
	struct pool_shard *pool = cont->pool;

	pool_shard_ref(pool);
	cont_put(cont);
	pool_shard_leave(pool);
	pool_shard_put(pool);
}

/* --- ends --- */

int co_fn
cont_tab_destroy(struct cont_tab *tab, const uuid_t pool_uuid, const uuid_t uuid, uint64_t now_ms)
{
	struct cont_shard *cont;
	struct pool_shard *pool;
	int rc;

	rc = dead_add(tab, pool_uuid, uuid, now_ms);
	if (rc != 0)
		return rc;
	cont = cont_find(tab, pool_uuid, uuid);
	if (cont != NULL)
		cont->dead = true; /* also if the pool is lost, and its storage has to wait */
	rc = pool_shard_try_enter(tab->pools, pool_uuid, &pool);
	if (rc == -DER_NO_HDL)
		return 0; /* the pool is not here: nothing is */
	if (rc != 0)
		return rc;
	if (cont != NULL) {
		cont->refs++;
		/* whoever is creating it right now comes first */
		co_mutex_lock(&cont->opening);
		co_waitq_wake_all(&pool->changed); /* a scrub may be sleeping in it */
	}
	cont_snaps_forget(tab, pool_uuid, uuid);
	rc = vos_cont_destroy(pool->vos, uuid);
	if (rc == -DER_NONEXIST)
		rc = 0;
	if (cont != NULL) {
		co_mutex_unlock(&cont->opening);
		caps_forget(tab, pool, cont);
		if (cont_find(tab, pool_uuid, uuid) == cont) {
			htable_remove(&tab->conts, &cont->node);
			cont->refs--; /* the table's; ours is still there */
		}
		cont_put(cont);
	}
	pool_shard_leave(pool);
	return rc;
}

void
cont_tab_drop_pool(struct cont_tab *tab, struct pool_shard *pool)
{
	caps_forget(tab, pool, NULL);
	cont_snaps_forget(tab, pool->uuid, NULL);
	htable_for_each (cont, struct cont_shard, node, &tab->conts) {
		if (cont->pool == pool) {
			assert(cont->refs == 1);
			cont_remove(tab, cont);
		}
	}
}

void
cont_tab_let_go(struct cont_tab *tab, struct pool_shard *pool)
{
	htable_for_each (cont, struct cont_shard, node, &tab->conts) {
		if (cont->pool != pool)
			continue;
		cont_vos_close(cont);
		/* The survey finds that work again, except for the end of a view. */
		for (int i = 0; !cont->viewed && i < CONT_WORK_NR; i++)
			cont_work_set(cont, i, false);
	}
}

struct cont_shard *co_fn
cont_tab_next(struct cont_tab *tab, enum cont_job work, uint32_t round)
{
	struct list *now = &tab->work[work].now, *next = &tab->work[work].next;

	if (tab->work[work].round != round)
		list_splice_back(now, next);
	tab->work[work].round = round;
	if (!list_empty(now))
		co_yield();
	while (!list_empty(now)) {
		struct list *link = now->next;
		struct cont_shard *cont = container_of(link - work, struct cont_shard, work);

		list_del(link);
		list_push_back(next, link);
		if (!cont->dead && cont->vos != NULL && pool_shard_reenter(cont->pool) == 0) {
			cont->refs++;
			return cont;
		}
	}
	return NULL;
}

/* --- what was left to aggregate when a pool was opened --- */

static int co_fn
survey_one(struct cont_tab *tab, struct pool_shard *pool, const uuid_t uuid)
{
	struct vos_cont_conf conf;
	struct cont_shard *cont;
	struct vos_cont *vos;
	bool settled;
	int rc;

	rc = vos_cont_open(pool->vos, uuid, &vos);
	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	/* before the question: a list that changed meanwhile leaves something to do */
	rc = cont_snaps_apply(tab, pool->uuid, uuid, vos);
	settled = vos_cont_settled(vos);
	vos_cont_conf_get(vos, &conf);
	vos_cont_close(vos);
	if (rc != 0)
		return rc == -DER_NO_HDL ? 0 : rc;
	cont = cont_find(tab, pool->uuid, uuid);
	if ((settled && (cont == NULL || !cont->viewed)) ||
	    dead_find(tab, pool->uuid, uuid) != NULL)
		return 0;
	rc = cont_get(tab, pool, uuid, &conf, &cont);
	if (rc != 0)
		return rc;
	rc = cont_vos(cont, false, &vos);
	if (rc == 0 && vos != NULL) {
		cont_work_set(cont, CONT_DIRTY, true);
		cont->written_ns = xs_now_ns(tab->xs); /* not known: perhaps lately */
		rc = cont_pins_resume(cont);
	}
	cont_put(cont);
	return rc == -DER_NO_HDL ? 0 : rc;
}

int co_fn
cont_tab_survey(struct cont_tab *tab, struct pool_shard *pool)
{
	struct catch_conts s = {0};
	uint32_t i;
	int rc;

	rc = vos_cont_list(pool->vos, catch_conts_add, &s);
	for (i = 0; rc == 0 && i < s.nr; i++) {
		rc = survey_one(tab, pool, s.v[i]);
		if (i % CONT_TURN_NR == CONT_TURN_NR - 1)
			co_yield();
	}
	free(s.v);
	return rc;
}

void
cont_tab_fini(struct cont_tab *tab)
{
	struct dead_ent *d;

	caps_forget_all(tab);
	while ((d = list_first(&tab->dead_by_age, struct dead_ent, age)) != NULL)
		dead_free(tab, d);
	assert(htable_nr(&tab->conts) == 0 && tab->cap_nr == 0);
	htable_fini(&tab->conts);
	htable_fini(&tab->caps);
	htable_fini(&tab->dead);
	cont_revoked_fini(&tab->revoked);
	cont_snaps_fini(tab);
}

/*
 * Reserves space and quota for the changes that mounts delay. Such a reservation is a grant, as in
 * Lustre. A mount delays a change only against space that every member of the change's group has
 * reserved (client/dfs/behind/README.md).
 *
 * Invariant: no direct update leaves a tier less free space than is reserved in it, and the quotas
 * count reserved bytes and files as taken. A delayed change therefore needs no check of its own.
 * The target does not subtract it from the grant: the mount's next request does.
 *
 * The table is in memory. Mounts renew their grants every GRANT_USE_MS. Until they have done so
 * after a restart, the target assumes that as much is reserved as it would ever grant.
 */
#include "server/quota/quota_slot.h"

#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/bounds.h"
#include "base/mem.h"
#include "base/ids/usage.h"
#include "base/time_units.h"
#include "proto/deleg_defs.h"
#include "proto/leases.h"
#include "runtime/xs.h"

enum {
	SPACE_LEASE_MS = 60000,
	TICK_MS = 1000,
	DRAW_MS = 1000,
	GRANTS_MAX = 1 << 17,
	/* The next three are divisors. The first two apply to the size of a tier. */
	MOST_SHARE = 8,          /* all grants together get at most this share */
	FLOOR_SHARE = 64,        /* with a smaller share free, nothing more is reserved */
	GRANT_SHARE = 2,         /* one request gets at most this share of the rest */
	SLACK_BYTES = 256 << 10, /* for the nodes of trees, which no estimate includes */
};

enum tier { TIER_META, TIER_BULK, TIER_NR };
enum { OF_CONTAINER, OF_PROJECT, ACCOUNT_NR };

struct pool_sum {
	struct list link;
	uuid_t uuid;
	uint32_t refs;
	uint64_t bytes[TIER_NR];
};

/* What one session has reserved for one project. */
struct grant {
	struct hnode node;
	struct list link;
	struct pool_sum *pool;
	uuid_t cont;
	uint64_t session, seq, renewed_ns;
	uint32_t project;
	bool busy;    /* a request waits for the quotas */
	bool allowed; /* the quotas have allowed it, and that lease has not ended */
	uint64_t bytes[TIER_NR];
	struct quota_ticket tickets[ACCOUNT_NR];
};

/* --- the table --- */

static struct pool_sum *
pool_find(const struct quota_target *qt, const uuid_t uuid)
{
	list_for_each_entry (sum, struct pool_sum, link, &qt->granting_pools)
		if (uuid_compare(sum->uuid, uuid) == 0)
			return sum;
	return NULL;
}

static void
bytes_set(struct grant *g, const uint64_t bytes[TIER_NR])
{
	for (int tier = 0; tier < TIER_NR; tier++) {
		g->pool->bytes[tier] += bytes[tier] - g->bytes[tier];
		g->bytes[tier] = bytes[tier];
	}
}

static void
quota_end(struct grant *g)
{
	for (int i = 0; i < ACCOUNT_NR; i++)
		quota_put(&g->tickets[i], true);
	g->allowed = false;
}

static void
grant_free(struct quota_target *qt, struct grant *g)
{
	quota_end(g);
	bytes_set(g, (uint64_t[TIER_NR]){0});
	if (--g->pool->refs == 0) {
		list_del(&g->pool->link);
		free(g->pool);
	}
	htable_remove(&qt->grants_by_session, &g->node);
	list_del(&g->link);
	free(g);
}

static void
tick(struct xs_timer *timer)
{
	struct quota_target *qt = container_of(timer, struct quota_target, grant_timer);
	uint64_t now_ns = xs_now_ns(qt->shards->xs);

	list_for_each_entry_safe (g, struct grant, link, &qt->grants) {
		if (!g->busy && now_ns > g->renewed_ns + SPACE_LEASE_MS * MS_NS)
			grant_free(qt, g);
		else if (!g->busy && now_ns > g->renewed_ns + QUOTA_LEASE_MS * MS_NS)
			quota_end(g);
	}
	if (!list_empty(&qt->grants))
		xs_timer_arm(qt->shards->xs, timer, now_ns + TICK_MS * MS_NS);
}

static struct grant *
grant_new(struct quota_target *qt, const struct cont_shard *cont, uint64_t session,
	  uint32_t project)
{
	struct pool_sum *pool = pool_find(qt, cont->pool->uuid);
	struct grant *g =
	    htable_nr(&qt->grants_by_session) < GRANTS_MAX ? mem_new(struct grant) : NULL;

	if (g != NULL && pool == NULL && (pool = mem_new(struct pool_sum)) != NULL) {
		uuid_copy(pool->uuid, cont->pool->uuid);
		list_push_back(&qt->granting_pools, &pool->link);
	}
	if (g == NULL || pool == NULL) {
		free(g);
		return NULL;
	}
	pool->refs++;
	g->pool = pool;
	g->session = session;
	g->project = project;
	uuid_copy(g->cont, cont->uuid);
	if (list_empty(&qt->grants))
		xs_timer_arm(qt->shards->xs, &qt->grant_timer,
			     xs_now_ns(qt->shards->xs) + TICK_MS * MS_NS);
	htable_insert(&qt->grants_by_session, &g->node, session >> 8);
	list_push_back(&qt->grants, &g->link);
	return g;
}

static struct grant *
grant_get(struct quota_target *qt, const struct cont_shard *cont, uint64_t session,
	  uint32_t project)
{
	for (struct hnode *n = htable_first(&qt->grants_by_session, session >> 8); n != NULL;
	     n = htable_next(n)) {
		struct grant *g = container_of(n, struct grant, node);

		if (g->session == session && g->project == project &&
		    uuid_compare(g->cont, cont->uuid) == 0)
			return g;
	}
	return grant_new(qt, cont, session, project);
}

void
quota_grants_init(struct quota_target *qt)
{
	htable_init(&qt->grants_by_session);
	list_init(&qt->grants);
	list_init(&qt->granting_pools);
	xs_timer_init(&qt->grant_timer, tick, NULL);
}

void
quota_grants_fini(struct quota_target *qt)
{
	xs_timer_cancel(&qt->grant_timer);
	list_for_each_entry_safe (grant, struct grant, link, &qt->grants)
		grant_free(qt, grant);
	htable_fini(&qt->grants_by_session);
}

/* --- space --- */

struct tiers {
	uint64_t total[TIER_NR], free[TIER_NR];
	uint64_t thresh; /* smaller values go to the metadata tier */
};

static struct tiers
tiers_of(const struct pool_shard *pool)
{
	struct vos_space s;

	vos_pool_space(pool->vos, &s);
	(void)pool_shard_spare(pool, &s);
	return (struct tiers){.total = {s.scm_total, s.nvme_total},
			      .free = {s.scm_free, s.nvme_free + s.nvme_freeing},
			      .thresh = s.nvme_total != 0 && pool->settings.data_thresh != 0
					    ? pool->settings.data_thresh
					    : UINT64_MAX};
}

/* Return whether a grant's data may be stored in this tier. It must be reserved in each such tier,
 * because the client does not know the pool's threshold. */
static bool
data_may_go(const struct tiers *s, enum tier tier)
{
	return tier == TIER_META ? s->thresh > GRANT_BLOCK : s->total[TIER_BULK] != 0;
}

static void
bytes_of(const struct tiers *s, const struct grant_amount *a, uint64_t ret_bytes[TIER_NR])
{
	for (int tier = 0; tier < TIER_NR; tier++)
		ret_bytes[tier] = data_may_go(s, tier) ? a->of[GRANT_DATA] : 0;
	ret_bytes[TIER_META] += a->of[GRANT_INDEX];
}

static void
space_hold(struct grant *g, const struct tiers *s, const struct grant_amount *keep,
	   const struct grant_amount *more)
{
	uint64_t bytes[TIER_NR], more_bytes[TIER_NR];

	bytes_of(s, keep, bytes);
	bytes_of(s, more, more_bytes);
	for (int tier = 0; tier < TIER_NR; tier++)
		bytes[tier] = MIN(bytes[tier] + more_bytes[tier],
				  sub_or_zero(s->total[tier] / MOST_SHARE,
					      g->pool->bytes[tier] - g->bytes[tier]));
	bytes_set(g, bytes);
}

/* Lower *more to what the tiers allow, beyond all that is held. */
static void
space_limit(const struct pool_sum *pool, const struct tiers *s, struct reserve_space reserved,
	    struct grant_amount *more)
{
	const uint64_t taken[TIER_NR] = {reserved.heap_bytes, reserved.large_bytes};
	uint64_t spare[TIER_NR];

	for (int tier = 0; tier < TIER_NR; tier++) {
		uint64_t floor = s->total[tier] / FLOOR_SHARE;

		spare[tier] = MIN(sub_or_zero(s->free[tier], taken[tier] + floor),
				  sub_or_zero(s->total[tier] / MOST_SHARE, pool->bytes[tier])) /
			      GRANT_SHARE;
	}
	more->of[GRANT_INDEX] =
	    MIN(more->of[GRANT_INDEX], spare[TIER_META] / (data_may_go(s, TIER_META) ? 4 : 1));
	spare[TIER_META] -= more->of[GRANT_INDEX];
	for (int tier = 0; tier < TIER_NR; tier++)
		if (data_may_go(s, tier))
			more->of[GRANT_DATA] = MIN(more->of[GRANT_DATA], spare[tier]);
}

/* --- quotas --- */

static void
quota_of(const struct grant_amount *a, uint64_t ret[QUOTA_UNIT_NR])
{
	ret[QUOTA_BYTES] = a->of[GRANT_INDEX] + a->of[GRANT_DATA];
	ret[QUOTA_FILES] = a->of[GRANT_FILES];
}

/* Lower *more to what the quota of one container or project allows. */
static int co_fn
account_limit(struct quota_target *qt, const struct cont_shard *cont, uint32_t project,
	      const struct grant_ask *ask, struct quota_ticket *ticket, struct grant_amount *more)
{
	uint64_t keep[QUOTA_UNIT_NR], unused[QUOTA_UNIT_NR], all[QUOTA_UNIT_NR], bytes;
	int rc;

	quota_of(&ask->keep, keep);
	quota_of(&ask->unused, unused);
	quota_of(more, all);
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		all[u] += keep[u];
	quota_trim(ticket, keep, unused);
	if ((all[QUOTA_BYTES] | all[QUOTA_FILES]) == 0)
		return 0;
	rc = quota_take_spare(qt, cont, project, xs_now_ns(qt->shards->xs) + DRAW_MS * MS_NS,
			      ticket, all);
	bytes = sub_or_zero(all[QUOTA_BYTES], keep[QUOTA_BYTES]);
	more->of[GRANT_FILES] = sub_or_zero(all[QUOTA_FILES], keep[QUOTA_FILES]);
	if (bytes < more->of[GRANT_INDEX] + more->of[GRANT_DATA]) {
		more->of[GRANT_INDEX] = MIN(more->of[GRANT_INDEX], bytes / 4);
		more->of[GRANT_DATA] = MIN(more->of[GRANT_DATA], bytes - more->of[GRANT_INDEX]);
	}
	return rc;
}

static void co_fn
quota_limit(struct quota_target *qt, const struct cont_shard *cont, struct grant *g,
	    const struct grant_ask *ask, struct grant_amount *more)
{
	uint64_t all[QUOTA_UNIT_NR], added[QUOTA_UNIT_NR];
	int rc = 0, rc2;

	g->busy = true;
	if (g->project != 0)
		rc = account_limit(qt, cont, g->project, ask, &g->tickets[OF_PROJECT], more);
	rc2 = account_limit(qt, cont, 0, ask, &g->tickets[OF_CONTAINER], more);
	g->busy = false;
	g->allowed = rc != -DER_QUOTA_LIMIT && rc2 != -DER_QUOTA_LIMIT;
	quota_of(&ask->keep, all);
	quota_of(more, added);
	for (int u = 0; u < QUOTA_UNIT_NR; u++)
		all[u] += added[u];
	quota_trim(&g->tickets[OF_PROJECT], all, (uint64_t[]){UINT64_MAX, UINT64_MAX});
}

/* --- requests --- */

int co_fn
quota_grant(struct quota_target *qt, const struct cont_shard *cont, const struct obj_reserve *m,
	    struct grant_amount *more)
{
	static const struct grant_amount none;
	uint64_t session = cont_cap_session(cont->tab, m->head.cap_id);
	struct tiers s = tiers_of(cont->pool);
	struct grant *g;

	if (cont->pool->map == NULL)
		return -DER_NOSYS;
	if ((session & SESSION_KINDS) == 0)
		return -DER_NO_PERM;
	g = grant_get(qt, cont, session, project_of(m->head.oid));
	if (g == NULL || g->busy || m->grant.seq < g->seq)
		return -DER_BUSY;
	g->seq = m->grant.seq;
	g->renewed_ns = xs_now_ns(qt->shards->xs);
	*more = m->grant.want;
	space_hold(g, &s, &m->grant.keep, &none);
	space_limit(g->pool, &s, quota_space_reserved(qt, cont->pool), more);
	/* Hold it now, because others run while the quotas are asked. */
	space_hold(g, &s, &m->grant.keep, more);
	if (quota_applies(cont))
		quota_limit(qt, cont, g, &m->grant, more);
	else
		g->allowed = true;
	space_hold(g, &s, &m->grant.keep, more);
	if (memcmp(&m->grant.keep, &none, sizeof(none)) == 0 &&
	    memcmp(more, &none, sizeof(none)) == 0)
		grant_free(qt, g);
	return 0;
}

/* --- updates --- */

enum quota_change_kind
quota_change_kind(const struct quota_target *qt, const struct cont_shard *cont,
		  const struct obj_head *head)
{
	uint64_t session = head->holder != 0 ? cont_cap_session(cont->tab, head->cap_id) : 0;

	if ((session & SESSION_KINDS) == 0 || cont->pool->map == NULL)
		return QUOTA_DIRECT;
	for (struct hnode *n = htable_first(&qt->grants_by_session, session >> 8); n != NULL;
	     n = htable_next(n)) {
		const struct grant *g = container_of(n, struct grant, node);

		if (g->session == session && g->allowed)
			return QUOTA_GRANTED;
	}
	return QUOTA_DELAYED;
}

struct reserve_space
quota_space_granted(const struct quota_target *qt, const struct pool_shard *pool)
{
	const struct pool_sum *sum = pool_find(qt, pool->uuid);

	return sum == NULL ? (struct reserve_space){0}
			   : (struct reserve_space){sum->bytes[TIER_META] + SLACK_BYTES,
						    sum->bytes[TIER_BULK]};
}

uint32_t
quota_grants_unknown(struct quota_target *qt, const struct pool_shard *pool)
{
	uint64_t now_ns = xs_now_ns(qt->shards->xs);

	if (qt->serving_ns == 0)
		qt->serving_ns = now_ns;
	return now_ns - qt->serving_ns < GRANT_RESTART_MS * MS_NS && !pool->is_new &&
		       pool->map != NULL
		   ? MOST_SHARE
		   : 0;
}

/*
 * Warns of pools whose tiers are nearly full, because one full target stops the writes of all
 * objects that use it. It also words the forecasts (forecast.c): a pool is too full to rebuild a
 * lost server, would not survive a rack's loss, or needs more room for its rebuild.
 */
#include <math.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/bytes.h"
#include "base/code_probe.h"
#include "proto/fault_path.h"
#include "proto/undelete.h"
#include "server/mgmt/health/health.h"
#include "server/mgmt/state/pools/pool_size.h"
#include "server/mgmt/state/prop.h"
#include "server/mgmt/state/pools/state_rebuild.h"
#include "server/mgmt/state/pools/state_seats.h"

enum {
	WARNING_PCT = 90,
	CRITICAL_PCT = 99,
	EARLY_PCT = 3,   /* a notice comes so many points before a rebuild stops fitting */
	PILED_PARTS = 8, /* of a tier's free space, that waiting replicas may take unreported */
	STEP_PCT = 5,    /* the room that is asked for is a multiple of this */
};

/* The used shares of a tier, on the members that have answered. */
struct fill {
	double most, mean;
	bool bulk;
	const char *name;
};

int co_fn
health_forecasts_fill(struct health *h)
{
	const uint32_t nr = h->mgmt->st->pools.nr;
	int rc = 0;

	h->forecasts = arena_alloc(h->findings->arena, nr * sizeof(*h->forecasts));
	if (h->forecasts == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; rc != -DER_NOMEM && i < MIN(nr, h->mgmt->st->pools.nr); i++) {
		const struct st_pool *pool = h->mgmt->st->pools.v[i];

		uuid_copy(h->forecasts[h->forecast_nr++].pool, pool->uuid);
		if (pool->state == POOL_ST_READY)
			rc = forecast_get(h->mgmt, pool, !state_rebuild_has_goal(pool),
					  &h->forecasts[i].ahead);
		co_yield();
	}
	return rc == -DER_NOMEM ? rc : 0;
}

static struct forecast
forecast_of(const struct health *h, const struct st_pool *pool)
{
	for (uint32_t i = 0; i < h->forecast_nr; i++)
		if (uuid_compare(h->forecasts[i].pool, pool->uuid) == 0)
			return h->forecasts[i].ahead;
	return (struct forecast){0};
}

/* Return the used share of a member's tier, or a negative number if it has not answered. */
static double
target_fill(const struct health *h, const struct st_pool *pool, const struct st_target *t,
	    bool bulk)
{
	const Met__Shard *shard = t->role == TGT_ROLE_IN ? health_shard(h, pool, t) : NULL;

	if (shard == NULL)
		return -1;
	return bulk ? tier_fill(shard->nvme_total, shard->nvme_free)
		    : tier_fill(shard->scm_total, shard->scm_free);
}

static struct fill
fill_of(const struct health *h, const struct st_pool *pool, bool bulk)
{
	struct fill fill = {.bulk = bulk, .name = bulk ? "bulk" : "metadata"};
	uint32_t nr = 0;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		const double used = target_fill(h, pool, t, bulk);

		if (used < 0)
			continue;
		fill.most = MAX(fill.most, used);
		fill.mean += (used - fill.mean) / ++nr;
	}
	return fill;
}

static struct fill
fuller_tier(const struct health *h, const struct st_pool *pool)
{
	const struct fill scm = fill_of(h, pool, false), nvme = fill_of(h, pool, true);

	return scm.most > nvme.most ? scm : nvme;
}

/* The working targets of a rank, then of a rack or server, and then of all those of one size. */
struct peers {
	const char *path;
	size_t path_len;
	uint32_t size, nr;
	double sum, most;
};

static int
peers_compare(const void *a, const void *b)
{
	const struct peers *x = a, *y = b;

	return (int)x->size - (int)y->size
		   ?: fault_path_cmp(x->path, x->path_len, y->path, y->path_len);
}

static uint32_t
peers_merge(struct peers *v, uint32_t nr)
{
	struct peers *last = v;

	qsort(v, nr, sizeof(*v), peers_compare);
	for (const struct peers *p = v + 1; p < v + nr; p++) {
		if (peers_compare(last, p) != 0) {
			*++last = *p;
			continue;
		}
		last->nr += p->nr;
		last->sum += p->sum;
		last->most = MAX(last->most, p->most);
	}
	return MIN(nr, last + 1 - v);
}

/* Return the largest excess of any target over its peers, and raise fill->most to the mean of the
 * fullest peers with that excess. The targets of a small rack or server hold more than those of a
 * large one, but a loss can make the latter the fullest. */
static double
excess_add(struct health *h, const struct st_pool *pool, struct fill *fill)
{
	const bool by_racks = prop_num(&pool->props, PROP_PO_BY_RACKS, 0) != 0;
	struct peers *v = arena_alloc(h->findings->arena, pool->rank_nr * sizeof(*v));
	uint32_t nr = 0, last_rank = MGMT_RANK_NONE;
	double mean = 0, excess = 0;

	if (v == NULL)
		return 0;
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		const double used = target_fill(h, pool, t, fill->bulk);

		if (used < 0 || t->state != TGT_ST_UPIN)
			continue;
		if (t->rank != last_rank) {
			const char *path = state_rank(h->st, last_rank = t->rank)->fault_domain;

			v[nr++] =
			    (struct peers){path, by_racks ? fault_path_rack(path) : strlen(path)};
		}
		v[nr - 1].nr++;
		v[nr - 1].sum += used;
		v[nr - 1].most = MAX(v[nr - 1].most, used);
	}
	nr = peers_merge(v, nr);
	for (struct peers *p = v; p < v + nr; p++) {
		p->size = p->nr;
		p->path_len = 0;
	}
	for (const struct peers *p = v, *end = v + peers_merge(v, nr); p < end; p++) {
		mean = MAX(mean, p->sum / p->nr);
		excess = MAX(excess, p->most - p->sum / p->nr);
	}
	CODE_PROBE("excess-in-larger-rack", by_racks && mean + excess > fill->most + 0.01);
	fill->most = MAX(fill->most, mean + excess);
	return excess;
}

static void
tier_judge(struct health *h, const struct st_pool *pool, struct fill fill)
{
	const uint32_t kept_pct =
	    fill.bulk == (pool->size.nvme != 0) ? state_rebuild_space_pct(pool) : 0;
	const uint32_t pct = MIN(100, (uint32_t)(100 * fill.most) + kept_pct);
	const char *name = health_pool_name(h, pool);

	if (pct < WARNING_PCT)
		return;
	health_say(
	    h,
	    (struct finding){.kind = "pool_full",
			     .severity = pct >= CRITICAL_PCT ? HEALTH_CRITICAL : HEALTH_WARNING,
			     .pool = pool,
			     .command = health_text(h, "dmg pool resize %s --size=SIZE", name)},
	    "The %s tier of pool %s is %u %% full on one target. Delete files, snapshots or "
	    "containers, or enlarge the pool.",
	    fill.name, name, pct);
}

/* Very small copies fill the metadata tier, so that counts too once it is half full. */
static uint64_t
piling_room(const Met__Shard *shard)
{
	if (shard->nvme_total == 0)
		return shard->scm_free;
	return shard->scm_free < shard->scm_total / 2 ? MIN(shard->scm_free, shard->nvme_free)
						      : shard->nvme_free;
}

/* The servers compute no parity in a group that lacks a member. */
static void
copies_judge(struct health *h, const struct st_pool *pool)
{
	bool lacks = state_rebuild_has_goal(pool), many = false;
	char text[BYTES_STR_LEN];
	uint64_t bytes = 0;

	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++) {
		const Met__Shard *shard = health_shard(h, pool, t);

		lacks |= t->role == TGT_ROLE_IN && t->state != TGT_ST_UPIN;
		if (shard == NULL || shard->piled_bytes == 0)
			continue;
		bytes += shard->piled_bytes;
		many |= shard->piled_bytes * PILED_PARTS >= piling_room(shard);
	}
	if (lacks && many)
		health_say(
		    h,
		    (struct finding){
			.kind = "copies_pile_up", .severity = HEALTH_WARNING, .pool = pool},
		    "Copies are piling up in pool %s, and may fill it: about %s of small writes "
		    "get no parity while a rank is down or being rebuilt. Bring the rank back, let "
		    "the rebuild end, or write in larger calls.",
		    health_pool_name(h, pool), bytes_fmt_dec(bytes, text));
}

/* Report the smallest loss whose rebuild does not fit, or soon will not. Only the loss of one
 * server is a warning, because after a larger loss the servers mostly return. */
static void
losses_judge(struct health *h, const struct st_pool *pool, const struct forecast *ahead)
{
	struct finding f = {.kind = "rebuild_would_not_fit", .pool = pool};
	const char *losses[] = {
	    "a failed server",
	    "a failed server and to renew its placement after that one's removal",
	    "as many servers as its rd_fac", "a rack"};
	const char *name = health_pool_name(h, pool);
	struct fill fill = fuller_tier(h, pool);
	const double excess = excess_add(h, pool, &fill);

	for (enum loss_kind kind = 0; kind < LOSS_KIND_NR; kind++) {
		const double growth = MAX(ahead->growth[kind], 1);
		const double most = forecast_fill_max(pool, growth);
		/* The shards that move spread as unevenly as those that are there. */
		const double at_risk = fill.most + excess * sqrt(growth - 1) / growth;
		const bool fits = at_risk <= most;

		if (most == 1 || at_risk <= most - EARLY_PCT / 100.0)
			continue;
		CODE_PROBE("warned-for-uneven-spread", fill.most <= most - EARLY_PCT / 100.0);
		f.severity = kind == LOSS_SERVER && !fits && ahead->has_spare ? HEALTH_WARNING
									      : HEALTH_NOTICE;
		f.command = health_text(h, "dmg pool resize %s --size=SIZE", name);
		health_say(h, f,
			   "Pool %s %s too little free space to rebuild %s, which would fill the "
			   "%s tier of one target to %.0f %%. The pool may be %.0f %% full, and is "
			   "%.0f %% full. %s",
			   name, fits ? "will soon have" : "has", losses[kind], fill.name,
			   100 * at_risk * growth, 100 * fill.mean * most / at_risk,
			   100 * fill.mean,
			   ahead->has_spare
			       ? "Delete data, or enlarge the pool."
			       : "This holds only if its data is replicated, as small files are; "
				 "then delete data, or enlarge the pool. Erasure-coded files need "
				 "no room, because no spare server could take them.");
		return;
	}
}

const char *
health_renewal_caveat(const struct health *h, const struct st_pool *pool)
{
	return !state_renews(pool) && state_renewal_widens(h->st, pool)
		   ? " With the present racks, 'dmg pool upgrade' would end the protection of some "
		     "classes against the loss of a rack for good."
		   : "";
}

static void
racks_judge(struct health *h, const struct st_pool *pool, bool needs_every_rack)
{
	struct finding f = {
	    .kind = "rack_protection_lost", .severity = HEALTH_WARNING, .pool = pool};
	const char *name = health_pool_name(h, pool), *caveat;
	const struct st_cont *first = NULL;
	uint32_t nr = 0;
	bool renews;

	uvec_for_each (cont, const struct st_cont, &pool->conts)
		if (cont->widened && !st_cont_is_destroyed(cont) && nr++ == 0)
			first = cont;
	if (!needs_every_rack && first != NULL)
		health_say(h, f,
			   "Container %s of pool %s and %u more have lost their protection against "
			   "the loss of a rack for good, because the racks were too unequal. Make "
			   "the racks about equal, and then copy the data into new containers.",
			   health_cont_name(h, first), name, nr - 1);
	if (!needs_every_rack)
		return;
	caveat = health_renewal_caveat(h, pool);
	renews = caveat[0] == '\0' && !state_renews(pool) && state_renewal_pct(h->st, pool) > 0;
	if (renews && pool->move.renewal_requested) {
		health_say(h, f,
			   "Pool %s does not survive the loss of every rack until its placement is "
			   "renewed, which begins after its rebuild. No command is needed.",
			   name);
		return;
	}
	f.command = health_text(
	    h, renews ? "dmg pool upgrade %s" : "dmg pool extend %s --ranks=RANKS", name);
	health_say(h, f, "%s %s does not survive the loss of every rack any more. %s%s",
		   state_rebuild_has_goal(pool) ? "After its rebuild, pool" : "Pool", name,
		   renews ? "Its placement still counts servers that have left; renew it."
			  : "Reintegrate or add servers until its racks are about equal.",
		   caveat);
}

void
health_space(struct health *h, const struct st_pool *pool)
{
	const struct forecast ahead = forecast_of(h, pool);

	tier_judge(h, pool, fill_of(h, pool, false));
	tier_judge(h, pool, fill_of(h, pool, true));
	copies_judge(h, pool);
	losses_judge(h, pool, &ahead);
	racks_judge(h, pool, ahead.needs_every_rack);
}

void
health_room_needed(struct health *h, struct finding *f)
{
	const struct fill fill = fuller_tier(h, f->pool);
	const double end = fill.most * MAX(forecast_of(h, f->pool).pending_growth, 1);
	const double lacking_pct = MAX(100 * (end / REBUILD_FILL - 1), 0);
	const uint32_t pct = ((uint32_t)lacking_pct / STEP_PCT + 1) * STEP_PCT;
	const uint64_t size = fill.bulk ? f->pool->size.nvme : f->pool->size.scm;
	const uint64_t more = roundup(size / 100 * pct, 1 << 20);
	const char *name = health_pool_name(h, f->pool);
	char text[BYTES_STR_LEN];

	f->text =
	    health_text(h,
			"The rebuild of pool %s waits for space, and leaves the rest to "
			"writers. It needs %s more in the %s tier of each target. Enlarge the "
			"pool, or delete %u %% of its data. It then goes on by itself.",
			name, bytes_fmt_dec(more, text), fill.name, 100 - 100 * 100 / (100 + pct));
	f->command = health_text(
	    h, "dmg pool resize %s --%s-size=%llu", name, fill.bulk ? "nvme" : "scm",
	    (unsigned long long)(size + more) * state_pool_first_rank_target_nr(f->pool));
}

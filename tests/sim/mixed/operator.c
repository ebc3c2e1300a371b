/* The administrator: the upgrade, a limit of rates, and the remedies that health names. */
#include <stdlib.h>
#include <string.h>

#include "mixed.h"
#include "proto/health_defs.h"
#include "proto/opcodes.h"
#include "proto/share.pb-c.h"
#include "server/engine/engine_internal.h"

enum {
	CALL_S = 30,
	COMPLAINT_S = 20,
	TIGHT_PCT = 75, /* from here on, reservations and a few writes may fill a target */
	ROOMLESS_PCT = 85,
	GROWTH_BYTES = 8 << 20,
};

static int
by_value(const void *a, const void *b)
{
	return *(const int *)a - *(const int *)b;
}

struct fullness
fullness_of(struct mixed *mx)
{
	struct sc *sc = &mx->st.sc;
	const uint32_t most_nr = 2 * sc->conf.target_nr;
	int pcts[2 * SC_ENGINES_MAX] = {0};
	struct fullness f = {0};
	uint32_t nr = 0;

	for (uint32_t i = 0; i < sc->conf.engine_nr * most_nr; i++) {
		const struct drive d = {i / most_nr, i % most_nr};
		const struct pool_shard *shard =
		    d.target < sc_target_nr(sc, d.node) ? drive_shard(sc, d, mx->st.pool) : NULL;
		struct vos_space space;

		if (shard == NULL || shard->state != POOL_SHARD_OPEN || shard->vos == NULL)
			continue;
		vos_pool_space(shard->vos, &space);
		pcts[nr++] = (int)(100 - 100 * space.nvme_free / space.nvme_total);
		f.used_bytes += space.nvme_used;
		for (uint32_t k = 0; shard->map != NULL && k < pool_map_target_nr(shard->map); k++)
			f.moved |= pool_map_target(shard->map, k).role != TGT_ROLE_IN;
	}
	qsort(pcts, nr, sizeof(pcts[0]), by_value);
	f.median_pct = pcts[nr / 2];
	f.most_pct = pcts[nr > 0 ? nr - 1 : 0];
	mx->tight |= f.most_pct >= TIGHT_PCT;
	if (f.moved)
		took_effect(mx, WITH_REBUILD);
	return f;
}

static void
limit_try(struct mixed *mx, uint64_t limit_ns)
{
	Share__LimitsReq req = SHARE__LIMITS_REQ__INIT;
	Share__Limit limit = SHARE__LIMIT__INIT;

	limit.user = "me@";
	limit.bytes = (2 + roll(mx, 8)) << 20;
	limit.requests = 100 + roll(mx, 400);
	req.limit = &limit;
	mx->has_limit =
	    sc_call(&mx->st.sc, OPC_MS_LIMITS, &req.base, NULL, NULL, NULL, limit_ns) == 0;
	trace_note(&mx->st, "limit of rates: %s", mx->has_limit ? "set" : "no answer");
	if (mx->has_limit)
		took_effect(mx, WITH_LIMITS);
}

static bool
upgrade_is_due(const struct mixed *mx, enum plan_feature upgrade, uint32_t round)
{
	return plan_has(&mx->plan, upgrade) && !has_met(mx, upgrade) && mx->round >= round;
}

static void
upgrade_try(struct mixed *mx, enum plan_feature upgrade, uint64_t limit_ns)
{
	const bool of_pool = upgrade == WITH_POOL_UPGRADE;
	const int rc = sc_upgrade(&mx->st.sc, of_pool ? "tank" : "", limit_ns);

	trace_note(&mx->st, "upgrade of the %s: %d", of_pool ? "pool" : "system", rc);
	if (rc == 0)
		took_effect(mx, upgrade);
}

void
operator_configure(struct mixed *mx, uint64_t limit_ns)
{
	if (upgrade_is_due(mx, WITH_SYSTEM_UPGRADE, mx->plan.system_round))
		upgrade_try(mx, WITH_SYSTEM_UPGRADE, limit_ns);
	else if (upgrade_is_due(mx, WITH_POOL_UPGRADE, mx->plan.pool_round))
		upgrade_try(mx, WITH_POOL_UPGRADE, limit_ns);
	else if (plan_has(&mx->plan, WITH_LIMITS) && !mx->has_limit)
		limit_try(mx, limit_ns);
}

/* --- health --- */

static void
targets_ask(struct mixed *mx, uint32_t op, const Health__Finding *f)
{
	struct sc *sc = &mx->st.sc;
	uint32_t nodes = 0;

	for (size_t i = 0; op != TARGETS_REBUILD_START && i < f->n_ranks; i++)
		for (uint32_t n = 0; n < sc->conf.engine_nr; n++)
			nodes |= (uint32_t)(sc->nodes[n].rank == f->ranks[i]) << n;
	trace_note(&mx->st, "the command returns %d",
		   sc_targets(sc, "tank", op, nodes, false, CALL_S * SC_SEC));
}

static void
size_apply(struct storm *st)
{
	const uint32_t target_nr = sc_first_target_nr(&st->sc);

	SC_RC(sc_resize(&st->sc, "tank", st->scm_bytes * target_nr, st->nvme_bytes * target_nr,
			CALL_S * SC_SEC));
	sim_run_for(st->sc.sim, 10 * SC_SEC);
}

void
operator_grow(struct mixed *mx)
{
	mx->st.nvme_bytes += GROWTH_BYTES;
	size_apply(&mx->st);
}

/* What a target held before fits on it again, so a resync needs no more room than its peers use.
 * The repair of an index does: it makes a second copy, and the blocks of the first stay allocated.
 */
static void
pool_grow(struct mixed *mx, const Health__Finding *f)
{
	struct storm *st = &mx->st;

	if (!plan_has(&mx->plan, WITH_REBUILD) && !st->hoard.open &&
	    strcmp(f->kind, "repair_waits") != 0 && fullness_of(mx).median_pct < ROOMLESS_PCT)
		return;
	operator_grow(mx);
}

static void
rebuild_resume(struct mixed *mx, const Health__Finding *f)
{
	if (strstr(f->text, "DER_NOSPACE") != NULL)
		pool_grow(mx, f);
	targets_ask(mx, TARGETS_REBUILD_START, f);
}

/* The faults stay within the redundancy, so a remedy that gives data up is never needed. */
static void
remedy_apply(struct mixed *mx, const Health__Finding *f)
{
	trace_note(&mx->st, "health: %s: %s [%s]", f->kind, f->text, f->command);
	if (f->loses[0] != '\0')
		return;
	if (strstr(f->command, "pool reintegrate") != NULL)
		targets_ask(mx, TARGETS_REINTEGRATE, f);
	else if (strcmp(f->kind, "rebuild_failed") == 0)
		rebuild_resume(mx, f);
	else if (strstr(f->text, "has not grown to its size") != NULL)
		size_apply(&mx->st);
	else if (strstr(f->command, "pool resize") != NULL)
		pool_grow(mx, f);
	else
		return;
	mx->remedy_nr++;
}

/* Return whether a finding only states what the plan has chosen. */
static bool
is_expected(struct mixed *mx, const Health__Finding *f)
{
	if (strcmp(f->kind, "device_failed") == 0)
		return mx->lacking_nr > 0;
	if (strcmp(f->kind, "pool_full") == 0)
		return mx->tight;
	if (strcmp(f->kind, "rebuild_would_not_fit") == 0)
		return fullness_of(mx).used_bytes > 0;
	if (strncmp(f->kind, "quota_", strlen("quota_")) == 0)
		return mx->has_quota;
	if (strstr(f->kind, "_not_upgraded") != NULL)
		return plan_has(&mx->plan, WITH_OLD_RELEASE) && !has_met(mx, WITH_POOL_UPGRADE);
	if (strcmp(f->kind, "system_time_differs") == 0 ||
	    strcmp(f->kind, "client_clock_wrong") == 0)
		return mx->st.time.all_stepped;
	return f->severity < HEALTH_WARNING && strcmp(f->kind, "targets_unused") != 0;
}

/* Act on the findings, and return whether there were none. */
static bool
health_follow(struct mixed *mx, bool print)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	bool clean = true;

	if (sc_call(&mx->st.sc, OPC_MS_HEALTH, &req.base, NULL, &health__reply__descriptor, &rep,
		    CALL_S * SC_SEC) != 0)
		return false;
	(void)fullness_of(mx);
	for (size_t i = 0; i < rep->n_findings; i++) {
		const Health__Finding *f = rep->findings[i];

		if (print)
			fprintf(stderr, "health: %s: %s\n", f->kind, f->text);
		if (is_expected(mx, f))
			continue;
		clean = false;
		remedy_apply(mx, f);
	}
	health__reply__free_unpacked(rep, NULL);
	return clean;
}

void
operator_await_programs(struct mixed *mx)
{
	for (uint32_t waited_s = 0; !sc_join(&mx->st.sc, COMPLAINT_S * SC_SEC);
	     waited_s += COMPLAINT_S) {
		SC_CHECK(waited_s < PATIENCE_S);
		(void)health_follow(mx, false);
	}
}

void
operator_restore(struct mixed *mx)
{
	struct sc *sc = &mx->st.sc;
	const uint64_t until_ns = sim_now_ns(sc->sim) + PATIENCE_S * SC_SEC;
	struct sc_whole whole;
	struct fullness f;

	while (sim_now_ns(sc->sim) < until_ns) {
		if (health_follow(mx, false) && sc_wait_joined(sc, SC_MS) &&
		    sc_ask_whole(sc, "tank", &whole) == 0 && whole.lacking_nr == mx->lacking_nr &&
		    !whole.rebuilds && !whole.degraded)
			return;
		sim_run_for(sc->sim, SC_SEC);
	}
	f = fullness_of(mx);
	(void)health_follow(mx, true);
	mixed_fail(
	    mx,
	    "the pool does not become healthy; the median target is %u %% full, the fullest %u %%",
	    f.median_pct, f.most_pct);
}

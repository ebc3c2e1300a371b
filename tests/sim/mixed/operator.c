/* The administrator: the upgrade, a limit of rates, and the remedies that health names. */
#include <string.h>
#include <sys/param.h>

#include "forecast.h"
#include "mixed.h"
#include "proto/health_defs.h"
#include "proto/opcodes.h"
#include "proto/share.pb-c.h"

enum {
	CALL_S = 30,
	COMPLAINT_S = 20,
	ROOM_WAIT_S = 10, /* for a deletion to take effect */
	SPARE_PCT = 30,   /* up to here, any loss leaves room */
	ROOMLESS_PCT = 85,
	GROWTH_BYTES = 8 << 20,
};

static int
limit_set(struct mixed *mx, uint64_t bytes, uint64_t requests, uint64_t limit_ns)
{
	Share__LimitsReq req = SHARE__LIMITS_REQ__INIT;
	Share__Limit limit = SHARE__LIMIT__INIT;

	limit.user = "me@";
	limit.bytes = bytes;
	limit.requests = requests;
	req.limit = &limit;
	return sc_call(&mx->st.sc, OPC_MS_LIMITS, &req.base, NULL, NULL, NULL, limit_ns);
}

void
operator_lift_limit(struct mixed *mx)
{
	trace_note(&mx->st, "the limit of rates is lifted");
	SC_RC(limit_set(mx, 0, 0, CALL_S * SC_SEC));
}

static void
limit_try(struct mixed *mx, uint64_t limit_ns)
{
	const uint64_t bytes = (2 + roll(mx, 8)) << 20;

	mx->has_limit = limit_set(mx, bytes, 100 + roll(mx, 400), limit_ns) == 0;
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
	if (nodes != 0 && (nodes &= ~(mx->leaving | mx->st.kept_off)) == 0)
		return;
	trace_note(&mx->st, "the command returns %d",
		   sc_targets(sc, "tank", op, nodes, op == TARGETS_REPLACE, CALL_S * SC_SEC));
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
operator_make_room(struct mixed *mx, const char *why)
{
	const uint64_t now_ns = sim_now_ns(mx->st.sc.sim);

	if (mx->has_promise)
		mixed_fail(mx, "health had not warned of a lack of space, but %s", why);
	if (now_ns < mx->room_made_ns + ROOM_WAIT_S * SC_SEC)
		return;
	mx->room_made_ns = now_ns;
	if (ballast_drop(mx))
		return;
	mx->growth_nr++;
	mx->st.nvme_bytes += GROWTH_BYTES;
	size_apply(&mx->st);
}

/* What a target held before fits on it again, so a resync needs no more room than its peers use.
 * The repair of an index does: it makes a second copy, and the blocks of the first stay allocated.
 */
static void
room_make_if_due(struct mixed *mx, const Health__Finding *f)
{
	struct storm *st = &mx->st;

	if (!plan_has(&mx->plan, WITH_REBUILD) && !fullness_of(mx).moved && mx->leaving == 0 &&
	    !st->hoard.open && !mx->has_promise && strcmp(f->kind, "repair_waits") != 0 &&
	    fullness_of(mx).median_pct < ROOMLESS_PCT)
		return;
	operator_make_room(mx, f->text);
}

static void
rebuild_resume(struct mixed *mx, const Health__Finding *f)
{
	if (strstr(f->text, "DER_NOSPACE") != NULL)
		room_make_if_due(mx, f);
	targets_ask(mx, TARGETS_REBUILD_START, f);
}

static void
storage_accept(struct mixed *mx, const Health__Finding *f)
{
	Mgmt__StorageAcceptReq req = MGMT__STORAGE_ACCEPT_REQ__INIT;

	req.ranks = f->ranks;
	req.n_ranks = f->n_ranks;
	mx->has_lost_data = true;
	trace_note(&mx->st, "the command returns %d",
		   sc_call(&mx->st.sc, OPC_MS_STORAGE_ACCEPT, &req.base, NULL, NULL, NULL,
			   CALL_S * SC_SEC));
}

static void
loss_accept(struct mixed *mx, const char *label)
{
	daos_handle_t coh;

	sc_use(&mx->st.sc, 0);
	SC_RC(daos_cont_open(mx->st.sc.clients[0].poh, label, DAOS_COO_RW | DAOS_COO_FORCE, &coh,
			     NULL, NULL));
	SC_RC(daos_cont_status_clear(coh, NULL));
	SC_RC(daos_cont_close(coh, NULL));
	mx->has_lost_data = true;
}

/* Apply a remedy that gives data up, or leave it for later, so that their order varies. Returns
 * whether the finding has such a remedy. */
static bool
loss_remedy_apply(struct mixed *mx, const Health__Finding *f)
{
	const bool now = roll(mx, 3) != 0;

	if (strstr(f->command, "accept-storage") != NULL) {
		if (now)
			storage_accept(mx, f);
	} else if (strstr(f->command, "status:HEALTHY") != NULL) {
		if (now)
			loss_accept(mx, f->container);
	} else if (strstr(f->command, "format --replace") != NULL) {
		if (now)
			targets_ask(mx, TARGETS_REPLACE, f);
	} else {
		return false;
	}
	return true;
}

/* Within the redundancy, a remedy that gives data up is never needed. */
static void
remedy_apply(struct mixed *mx, const Health__Finding *f)
{
	trace_note(&mx->st, "health: %s: %s [%s]", f->kind, f->text, f->command);
	if (mx->is_beyond ? loss_remedy_apply(mx, f) : f->loses[0] != '\0')
		return;
	if (strstr(f->command, "pool reintegrate") != NULL)
		targets_ask(mx, TARGETS_REINTEGRATE, f);
	else if (strcmp(f->kind, "rebuild_failed") == 0)
		rebuild_resume(mx, f);
	else if (strstr(f->text, "has not grown to its size") != NULL)
		size_apply(&mx->st);
	else if (strstr(f->command, "pool upgrade") != NULL && has_met(mx, WITH_POOL_UPGRADE))
		upgrade_try(mx, WITH_POOL_UPGRADE, CALL_S * SC_SEC);
	else if (strstr(f->command, "pool resize") != NULL)
		room_make_if_due(mx, f);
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
	if (strcmp(f->kind, "data_lost") == 0) /* it lasts until the next pass of scrubbing */
		return mx->has_lost_data;
	if (strcmp(f->kind, "pool_full") == 0)
		return mx->tight;
	if (strcmp(f->kind, "rebuild_would_not_fit") == 0)
		return fullness_of(mx).used_bytes > 0;
	if (strcmp(f->kind, "rack_protection_lost") == 0)
		return mx->racks_differ || mx->lacking_nr > 0;
	if (strncmp(f->kind, "quota_", strlen("quota_")) == 0)
		return mx->has_quota;
	if (strstr(f->kind, "_not_upgraded") != NULL)
		return plan_has(&mx->plan, WITH_OLD_RELEASE) && !has_met(mx, WITH_POOL_UPGRADE);
	if (strcmp(f->kind, "system_time_differs") == 0 ||
	    strcmp(f->kind, "client_clock_wrong") == 0)
		return mx->st.time.all_stepped;
	return f->severity < HEALTH_WARNING && strcmp(f->kind, "targets_unused") != 0;
}

/* Health names the smallest loss whose rebuild does not fit. */
static void
warning_note(struct mixed *mx, const Health__Finding *f)
{
	const bool is_full = strcmp(f->kind, "pool_full") == 0;
	const bool lacks_room = strcmp(f->kind, "rebuild_would_not_fit") == 0;

	mx->warned_full |= is_full;
	mx->warned_of_full |= is_full;
	mx->warned_of_space |= is_full || lacks_room;
	mx->warned_of_server |= is_full || (lacks_room && strstr(f->text, "a rack") == NULL &&
					    strstr(f->text, "servers") == NULL);
	mx->warned_of_racks |= strcmp(f->kind, "rack_protection_lost") == 0;
}

bool
health_follow(struct mixed *mx, bool print)
{
	Health__Request req = HEALTH__REQUEST__INIT;
	Health__Reply *rep = NULL;
	const struct fullness before = fullness_of(mx);
	struct fullness after;
	bool clean = true;

	if (sc_call(&mx->st.sc, OPC_MS_HEALTH, &req.base, NULL, &health__reply__descriptor, &rep,
		    CALL_S * SC_SEC) != 0)
		return false;
	after = fullness_of(mx);
	mx->warned_of_space = mx->warned_of_full = mx->warned_of_server = mx->warned_of_racks =
	    false;
	for (size_t i = 0; i < rep->n_findings; i++) {
		const Health__Finding *f = rep->findings[i];

		if (print)
			fprintf(stderr, "health: %s: %s\n", f->kind, f->text);
		warning_note(mx, f);
		if (is_expected(mx, f))
			continue;
		clean = false;
		remedy_apply(mx, f);
	}
	health__reply__free_unpacked(rep, NULL);
	if (clean && mx->stop && !after.moved && !mx->warned_of_space &&
	    has_stayed_full(mx, before))
		mixed_fail(mx, "health is silent, although a target is %u %% full", after.most_pct);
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

/* The forecast may be too low by two of the largest shards (docs/setup/sizing.md). Return
 * whether the rebuild of a loss would then not fit. */
static bool
is_within_margin(struct mixed *mx, bool of_rack)
{
	const bool is_coded =
	    !plan_has(&mx->plan, WITH_REPLICAS) && !plan_has(&mx->plan, WITH_UNPROTECTED);
	const uint32_t shard_bytes = FILLER_BYTES / (is_coded ? mx->plan.shape.data_nr : 1);

	return !forecast_fits(&mx->st.sc, "tank", of_rack, fullness_of(mx).most_pct / 100.0,
			      2.0 * shard_bytes / (double)mx->st.nvme_bytes);
}

/* Half of the operators delete data until the warning ends, which leaves the pool near its limit.
 */
void
operator_take_promise(struct mixed *mx, bool of_rack)
{
	const bool *warned = of_rack ? &mx->warned_of_space : &mx->warned_of_server;
	uint32_t pct;

	operator_restore(mx);
	for (bool obeys = roll(mx, 2) == 0;
	     obeys && (*warned || is_within_margin(mx, of_rack)) && ballast_drop(mx);) {
		sim_run_for(mx->st.sc.sim, SC_SEC);
		operator_restore(mx);
	}
	pct = fullness_of(mx).most_pct;
	mx->has_promise = !*warned && !is_within_margin(mx, of_rack);
	mx->write_bytes = mx->st.nvme_bytes / 100 * (pct < SPARE_PCT ? SPARE_PCT - pct : 1);
	trace_note(&mx->st, "the fullest target has %u %%, and health %s", pct,
		   mx->has_promise ? "is silent"
		   : *warned       ? "warns"
				   : "is silent within its margin");
}

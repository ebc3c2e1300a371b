/*
 * Enforces a job's rate limit across all engines. The limit is for the whole system, and a job may
 * use one engine or all. So every engine may serve the same fraction of the limit. The engines
 * report with each heartbeat what they have served, and the leader adjusts that fraction until the
 * sum is right. A job that has exceeded its limit meanwhile gets that much less afterwards.
 */
#include <sys/param.h>

#include <daos_errno.h>

#include "base/time_units.h"
#include "server/mgmt/jobs/jobs.h"

enum {
	STEP_MS = 2 * HEARTBEAT_MS,
	REPAY_S = 3, /* a credit or debt is spread over this time */
	CREDIT_MAX_S = 2,
	DEBT_MAX_S = 30,
};

static void
control_step(struct rate_control *c, double seconds, uint32_t engine_nr)
{
	double got = c->used / (double)c->limit / seconds, wanted; /* as fractions of the limit */

	c->credit_s += (1 - got) * seconds;
	c->credit_s = MAX(MIN(c->credit_s, c->waited ? CREDIT_MAX_S : 0), -DEBT_MAX_S);
	wanted = MAX(1 + c->credit_s / REPAY_S, 0.25);
	/* Correct only half of the error, because the engines follow a step later. */
	if (c->waited || got > wanted)
		c->fraction *= 2 * wanted / (wanted + got);
	c->fraction = engine_nr > 0 ? MIN(MAX(c->fraction, wanted / engine_nr), 1) : 0;
	c->used = 0;
	c->waited = false;
}

static void
limit_step(struct rate_limit *limit, uint64_t now_ns)
{
	uint32_t engine_nr = 0;

	if (now_ns - limit->step_ns < STEP_MS * MS_NS)
		return;
	for (size_t i = 0; i < RATE_RANK_BITS / 64; i++)
		engine_nr += __builtin_popcountll(limit->ranks[i]);
	for (int unit = 0; limit->step_ns != 0 && unit < RATE_UNIT_NR; unit++)
		if (limit->units[unit].limit != 0)
			control_step(&limit->units[unit],
				     (double)(now_ns - limit->step_ns) / SECOND_NS, engine_nr);
	memset(limit->ranks, 0, sizeof(limit->ranks));
	limit->step_ns = now_ns;
}

static void
report_take(struct rate_limit *limit, const Mgmt__Rate *rate, uint32_t rank)
{
	if (limit == NULL)
		return;
	limit->ranks[rank % RATE_RANK_BITS / 64] |= 1ull << rank % 64;
	limit->units[RATE_BYTES].used += rate->bytes;
	limit->units[RATE_REQUESTS].used += rate->requests;
	for (int unit = 0; unit < RATE_UNIT_NR; unit++)
		limit->units[unit].waited |= rate->waited >> unit & 1;
}

/* Return the rate that each engine may serve. A job that was idle gets an equal share on each,
 * because it may begin on all at once. */
static double
rate_of(const struct mgmt *mgmt, const struct rate_control *c)
{
	return (double)c->limit * (c->fraction > 0 ? c->fraction : 1.0 / mgmt->st->rank_nr);
}

int
ms_rates_beat(struct mgmt *mgmt, struct ms_req *req, Mgmt__HeartbeatRep *rep)
{
	const Mgmt__HeartbeatReq *msg = req->msg;
	struct ms_limits *limits = ms_limits(mgmt);

	if (limits == NULL)
		return -DER_NOMEM;
	for (size_t i = 0; i < msg->n_rates; i++)
		report_take(ms_limit_find(limits, msg->rates[i]->who), msg->rates[i], msg->rank);
	rep->rebuild_pct = limits->rebuild_pct;
	rep->rates = (Mgmt__Rate **)arena_alloc(&req->arena, limits->nr * sizeof(Mgmt__Rate *));
	for (struct rate_limit *limit = limits->all; limit < limits->all + limits->nr; limit++) {
		Mgmt__Rate *rate = ms_new(req, Mgmt__Rate, mgmt__rate__init);

		if (rate == NULL || rep->rates == NULL)
			return -DER_NOMEM;
		limit_step(limit, xs_now_ns(mgmt->xs));
		rate->who = limit->who;
		rate->bytes = rate_of(mgmt, &limit->units[RATE_BYTES]);
		rate->requests = rate_of(mgmt, &limit->units[RATE_REQUESTS]);
		rep->rates[rep->n_rates++] = rate;
	}
	return 0;
}

/*
 * Enforces the rate limits of users and jobs on one engine, with token buckets (buckets.h). A
 * bucket counts what was taken and what time has granted. A request takes its cost at once, and
 * begins when all that was taken before it has been granted. So the targets need no common queue to
 * keep the order, and a request of any size gets its turn.
 *
 * A user's `mkdir` must not stand behind the backlog of that user's busy job, because others wait
 * for the kernel's locks that it holds. Each limit therefore has a second set of buckets, the
 * second lane, with half of the rate. It is for modest requests, such as those of a caller with few
 * others under way. What they take is withheld from the first lane.
 */
#include "server/share/buckets.h"

#include <math.h>
#include <stdlib.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/code_probe.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/security/capability.h"
#include "proto/metrics/op_stats.h"

enum {
	BURST_MS = 500,
	/* A request that would wait between once and twice as long is put off. The client pauses
	 * for at most this time, so the bucket does not fill meanwhile. */
	QUEUE_MS = 4000,
	/* A new limit does not apply to urgent requests for this long, until mounts have stored
	 * what they had delayed. */
	NEW_MS = 2 * GRANT_USE_MS + 1000,
	SMALL_TIMES = 4,
	PRESSING_MS = 1000,
	POLL_MS = 250, /* a waiter looks so often for a new rate or for refunds */
};

struct bucket {
	double rate; /* per second; 0: no limit */
	double taken, granted;
	double used; /* since the last report */
};

struct share_limit {
	uint64_t who, granted_ns, came_ns;
	uint64_t last_bytes; /* of the last request in the first lane */
	uint32_t version;    /* share_limits.version when this limit was added */
	uint32_t waited;     /* as in Mgmt.Rate */
	struct bucket buckets[RATE_UNIT_NR], ahead[RATE_UNIT_NR]; /* the two lanes */
};

/* The place of a request in the buckets of one limit. */
struct place {
	uint64_t who;
	uint32_t version;
	bool ahead;
	double behind[RATE_UNIT_NR];
};

struct share_debt {
	struct place places[2];
	uint64_t until_ns;
};

static struct share_limit *
find_locked(const struct share_limits *l, uint64_t who)
{
	for (uint32_t i = 0; i < l->nr; i++)
		if (l->all[i].who == who)
			return &l->all[i];
	return NULL;
}

static void
bucket_grant(struct bucket *b, double seconds)
{
	b->granted = b->rate > 0
			 ? MIN(b->granted + b->rate * seconds, b->taken + b->rate * BURST_MS / 1000)
			 : b->taken;
}

/* Add to the buckets what the time since the last call grants. The clocks of the xstreams lag a
 * little behind each other, so that time may be negative. */
static void
grant(struct share_limit *limit, uint64_t now_ns)
{
	double seconds =
	    now_ns > limit->granted_ns ? (double)(now_ns - limit->granted_ns) / SECOND_NS : 0;

	limit->granted_ns = MAX(now_ns, limit->granted_ns);
	for (int unit = 0; unit < RATE_UNIT_NR; unit++) {
		bucket_grant(&limit->buckets[unit], seconds);
		bucket_grant(&limit->ahead[unit], seconds);
	}
}

void
share_limits_init(struct share_limits *l)
{
	*l = (struct share_limits){.lock = PTHREAD_MUTEX_INITIALIZER};
}

void
share_limits_fini(struct share_limits *l)
{
	free(l->all);
}

int
share_limits_set(struct share_limits *l, Mgmt__Rate *const *rates, size_t nr, uint64_t now_ns)
{
	struct share_limit *all = nr > 0 ? mem_calloc(nr, sizeof(*all)) : NULL;
	bool changed;

	if (nr > 0 && all == NULL)
		return -DER_NOMEM;
	pthread_mutex_lock(&l->lock);
	changed = nr != l->nr;
	for (size_t i = 0; i < nr; i++) {
		const struct share_limit *old = find_locked(l, rates[i]->who);

		changed |= old == NULL;
		all[i] = old != NULL ? *old
				     : (struct share_limit){.who = rates[i]->who,
							    .came_ns = now_ns,
							    .version = l->version + 1};
		grant(&all[i], now_ns);
		all[i].buckets[RATE_BYTES].rate = rates[i]->bytes;
		all[i].buckets[RATE_REQUESTS].rate = rates[i]->requests;
		for (int unit = 0; unit < RATE_UNIT_NR; unit++)
			all[i].ahead[unit].rate = all[i].buckets[unit].rate / 2;
	}
	free(l->all);
	l->all = all;
	l->nr = nr;
	if (changed)
		l->version++;
	pthread_mutex_unlock(&l->lock);
	return 0;
}

Mgmt__Rate **
share_limits_report(struct share_limits *l, size_t *ret_nr)
{
	Mgmt__Rate **rates = NULL;

	*ret_nr = 0;
	pthread_mutex_lock(&l->lock);
	if (l->nr > 0)
		rates = (Mgmt__Rate **)mem_calloc(l->nr, sizeof(Mgmt__Rate *) + sizeof(Mgmt__Rate));
	for (uint32_t i = 0; rates != NULL && i < l->nr; i++) {
		Mgmt__Rate *rate = (Mgmt__Rate *)(rates + l->nr) + i;
		struct share_limit *limit = &l->all[i];

		mgmt__rate__init(rate);
		rate->who = limit->who;
		rate->bytes = limit->buckets[RATE_BYTES].used;
		rate->requests = limit->buckets[RATE_REQUESTS].used;
		rate->waited = limit->waited;
		limit->buckets[RATE_BYTES].used = limit->buckets[RATE_REQUESTS].used = 0;
		limit->waited = 0;
		if (rate->requests > 0 || rate->waited != 0)
			rates[(*ret_nr)++] = rate;
	}
	pthread_mutex_unlock(&l->lock);
	return rates;
}

bool
share_limits_cover(struct share_limits *l, uint64_t who)
{
	bool found;

	pthread_mutex_lock(&l->lock);
	found = find_locked(l, who) != NULL || find_locked(l, who & CAP_USER_MASK) != NULL;
	pthread_mutex_unlock(&l->lock);
	return found;
}

/* Return the nanoseconds until the place's turn, at the present rates. */
static double
time_to(struct share_limit *limit, const struct place *place)
{
	double most = 0;

	for (int unit = 0; unit < RATE_UNIT_NR; unit++) {
		const struct bucket *b = place->ahead ? &limit->ahead[unit] : &limit->buckets[unit];

		if (b->rate > 0 && place->behind[unit] > b->granted) {
			limit->waited |= 1u << unit;
			most = MAX(most, (place->behind[unit] - b->granted) / b->rate * SECOND_NS);
		}
	}
	return most;
}

/* Returns how long the request would wait in that lane. */
static double
place_try(struct share_limit *limit, struct place *place, uint64_t bytes, bool ahead)
{
	const struct bucket *lane = ahead ? limit->ahead : limit->buckets;

	place->ahead = ahead;
	/* In the second lane a request pays in advance, so that a large one gains nothing there. */
	place->behind[RATE_BYTES] =
	    bytes > 0 ? lane[RATE_BYTES].taken + (double)(ahead ? bytes : 0) : -INFINITY;
	place->behind[RATE_REQUESTS] = lane[RATE_REQUESTS].taken;
	return time_to(limit, place);
}

static bool
place_take_locked(struct share_limit *limit, struct place *place, const struct share_request *req,
		  uint64_t most_ns)
{
	const double costs[RATE_UNIT_NR] = {[RATE_BYTES] = (double)req->bytes, [RATE_REQUESTS] = 1};
	double ns = place_try(limit, place, req->bytes, false);

	if (ns > BURST_MS * MS_NS && (req->modest || req->bytes * SMALL_TIMES < limit->last_bytes))
		ns = place_try(limit, place, req->bytes,
			       place_try(limit, place, req->bytes, true) < ns / 2);
	if (ns > (double)most_ns)
		return false;
	place->version = limit->version;
	for (int unit = 0; unit < RATE_UNIT_NR; unit++) {
		(place->ahead ? limit->ahead : limit->buckets)[unit].taken += costs[unit];
		limit->buckets[unit].granted -= place->ahead ? costs[unit] : 0;
	}
	if (!place->ahead && req->bytes > 0)
		limit->last_bytes = req->bytes;
	return true;
}

/* Take a place in the limit's buckets. Returns false if its turn would come after most_ns.
 * place->version stays 0 if no limit applies. */
static bool
place_take(struct share_limits *l, struct place *place, const struct share_request *req,
	   bool delayed, uint64_t most_ns)
{
	uint64_t now_ns = xs_now_ns(co_xs());
	struct share_limit *limit;
	bool soon = true;

	pthread_mutex_lock(&l->lock);
	limit = find_locked(l, place->who);
	if (limit != NULL && (!delayed || now_ns > limit->came_ns + NEW_MS * MS_NS)) {
		grant(limit, now_ns);
		soon = place_take_locked(limit, place, req, most_ns);
	}
	pthread_mutex_unlock(&l->lock);
	return soon;
}

/* Wait for the place's turn. Returns false if that has not come by until_ns. */
static bool co_fn
place_await(struct share_limits *l, const struct place *place, uint64_t until_ns)
{
	for (;;) {
		uint64_t now_ns = xs_now_ns(co_xs());
		struct share_limit *limit;
		double ns = 0;

		pthread_mutex_lock(&l->lock);
		limit = find_locked(l, place->who);
		if (limit != NULL && limit->version == place->version) {
			grant(limit, now_ns);
			ns = time_to(limit, place);
		}
		pthread_mutex_unlock(&l->lock);
		if (ns < MS_NS)
			return true;
		if (now_ns >= until_ns || l->closed)
			return false;
		co_sleep_ns((uint64_t)MIN(ns, POLL_MS * MS_NS));
	}
}

/* A request passes the limit of its job in step 0, and that of its user in step 1. Return that job
 * or user, or 0 if the request has none. */
static uint64_t
subject_of(uint64_t who, uint32_t step)
{
	if (step == 1)
		return who & CAP_USER_MASK;
	return (who & ~CAP_USER_MASK) != 0 ? who : 0;
}

int co_fn
share_limits_await(struct share_limits *l, struct share_request *req, uint64_t who,
		   uint64_t deadline_ns, enum share_urgency urgency)
{
	bool pressing = urgency >= SHARE_PRESSING;
	uint64_t left_ns = deadline_ns - MIN(deadline_ns, req->begin_ns);
	uint64_t queue_ns = MIN(QUEUE_MS * MS_NS, left_ns / 8);
	uint64_t until_ns = req->begin_ns + (pressing ? PRESSING_MS * MS_NS : 4 * queue_ns);

	if (urgency == SHARE_IMMEDIATE)
		until_ns = 0;
	if (req->changes) {
		req->debt = mem_new(struct share_debt);
		if (req->debt == NULL)
			return -DER_NOMEM;
		req->debt->until_ns = until_ns;
	}
	/* The accepted wait is random, because otherwise those who were just served would always
	 * get the free places. */
	if (!pressing)
		queue_ns += env_rand_below(xs_env(co_xs()), queue_ns + 1);
	else /* its debt must not shut ordinary requests out */
		queue_ns /= 2;
	for (uint32_t step = 0; step < 2; step++) {
		struct place place = {.who = subject_of(who, step)};

		if (!place_take(l, &place, req, urgency != SHARE_ORDINARY, queue_ns)) {
			if (!pressing)
				return -DER_OVERLOAD_RETRY;
			if (!req->changes && xs_now_ns(co_xs()) < until_ns)
				co_sleep_ns(until_ns - xs_now_ns(co_xs()));
		}
		if (place.version == 0)
			continue;
		req->charged |= 1u << step;
		req->ahead |= place.ahead << step;
		if (req->debt != NULL)
			req->debt->places[step] = place;
		else if (!place_await(l, &place, until_ns) && !pressing)
			return -DER_OVERLOAD_RETRY;
	}
	return 0;
}

void co_fn
share_limits_repay(struct share_limits *l, struct share_request *req)
{
	for (uint32_t step = 0; step < 2 && op_result_of(req->status) != OP_REPEATED; step++)
		(void)place_await(l, &req->debt->places[step], req->debt->until_ns);
	free(req->debt);
	req->debt = NULL;
}

void
share_limits_settle(struct share_limits *l, const struct share_request *req, uint64_t who,
		    uint64_t bytes)
{
	/* A request that has to be repeated is not charged. Otherwise the attempts at a failed
	 * target would use up the limit. */
	bool served = op_result_of(req->status) != OP_REPEATED;

	pthread_mutex_lock(&l->lock);
	for (uint32_t step = 0; step < 2; step++) {
		struct share_limit *limit =
		    req->charged >> step & 1 ? find_locked(l, subject_of(who, step)) : NULL;

		if (limit == NULL)
			continue;
		CODE_PROBE("limit-refunds-failed-attempt",
			   !served && req->status != -DER_OVERLOAD_RETRY);
		limit->buckets[RATE_BYTES].used += (double)bytes;
		limit->buckets[RATE_BYTES].granted += (double)(req->bytes - bytes);
		limit->buckets[RATE_REQUESTS].used += served;
		limit->buckets[RATE_REQUESTS].granted += !served;
		if (req->ahead >> step & 1) {
			limit->ahead[RATE_BYTES].granted += (double)(req->bytes - bytes);
			limit->ahead[RATE_REQUESTS].granted += !served;
		}
	}
	pthread_mutex_unlock(&l->lock);
}

/*
 * Admits a client's request to a target, and accounts for it when it ends. In overload, a request
 * can be put off, which means that the client is told to send it again later. An admitted request
 * may have to wait for its job's rate limit, and then for its fair share of a turn of the event
 * loop.
 */
#include <sys/param.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "net/rpc/rpc_alive.h"
#include "proto/object/obj_proto.h"
#include "server/share/buckets.h"
#include "server/share/sources.h"

enum {
	TURN_MAX_NR = 32,
	ALONE_NR = 2,
	SHARED_MS = 1000,
	PACE_SLACK_NS = MS_NS, /* a shorter wait is not worth a timer */
	/* A request that has waited less than this needs no probe of its caller, because the
	 * network can delay a request as long. */
	BRIEF_NS = 50000000,
};

/* --- turns of the event loop --- */

/* Return how many requests may begin in one turn of the event loop. Short turns cost some
 * throughput, so they are used only while several users are active. */
static uint32_t
turn_length(const struct share_target *t)
{
	if (xs_now_ns(t->xs) >= t->users_until_ns)
		return TURN_MAX_NR;
	return MIN(SHARE_TURN_NR * MAX(t->waiters.flow_nr[FAIR_USER], 1), TURN_MAX_NR);
}

static void
turn_ended(struct xs_hook *hook)
{
	struct share_target *t = hook->arg;
	uint32_t nr = turn_length(t);

	for (t->begun_nr = 0; t->begun_nr < nr && !fair_empty(&t->waiters); t->begun_nr++)
		fair_serve(&t->waiters, fair_next(&t->waiters));
	if (t->begun_nr == 0)
		xs_hook_del(t->xs, hook);
}

static void
owner_changed(struct share_target *t, uint64_t owner)
{
	if (t->last_owner != 0) {
		t->jobs_until_ns = xs_now_ns(t->xs) + SHARED_MS * MS_NS;
		if ((owner ^ t->last_owner) >> FAIR_USER_SHIFT != 0)
			t->users_until_ns = t->jobs_until_ns;
	}
	t->last_owner = owner;
}

static void co_fn
turn_await(struct share_target *t, uint64_t owner, uint64_t bytes)
{
	struct fair_waiter w = {.owner = owner, .cost = FAIR_REQUEST_COST + bytes};

	if ((!fair_empty(&t->waiters) || t->begun_nr >= turn_length(t)) &&
	    fair_push(&t->waiters, &w))
		(void)fair_wait(&t->waiters, &w, 0);
	else if (t->begun_nr++ == 0)
		xs_hook_add(t->xs, &t->turn_end);
}

/* --- overload --- */

/*
 * Decide whether the request may hold one more handler, or is put off. This uses dynamic thresholds
 * (Choudhury and Hahne, 1998). A job may hold twice as many handlers as are free, a user four
 * times, and a pool eight times. Whoever holds the most is thus put off first, and some handlers
 * stay free for a newcomer.
 */
static int
room_check(const struct share_target *t, const struct share_account *job, const struct rpc_in *in,
	   enum share_urgency urgency)
{
	uint32_t free_nr = SHARE_REQUESTS_MAX - MIN(t->held_nr, SHARE_REQUESTS_MAX);
	uint32_t held_nr =
	    MAX(job->held_nr, MAX(job->parent->held_nr / 2, job->parent->parent->held_nr / 4));

	if (urgency >= SHARE_PRESSING)
		held_nr /= 2;
	return rpc_ep_admit(in->ep, held_nr, 2 * free_nr);
}

static void co_fn
pace_await(struct share_target *t, uint32_t gap_ns)
{
	uint64_t now_ns;

	fair_mutex_lock(&t->pace, 0);
	now_ns = xs_now_ns(t->xs);
	if (t->pace_ns > now_ns + PACE_SLACK_NS)
		co_sleep_ns(t->pace_ns - now_ns);
	t->pace_ns = MAX(t->pace_ns, now_ns) + gap_ns;
	t->paced_nr++;
	fair_mutex_unlock(&t->pace);
}

static void
held_add(struct share_target *t, struct share_source *s, int nr)
{
	t->held_nr += nr;
	s->held_nr += nr;
	s->job->held_nr += nr;
	s->job->parent->held_nr += nr;
	s->job->parent->parent->held_nr += nr;
}

/* --- requests --- */

static bool
is_limited(const struct share_target *t, struct share_source *s)
{
	uint32_t version = atomic_load_explicit(&t->limits->version, memory_order_relaxed);

	if (s->limits_version != version) {
		s->limits_version = version;
		s->limited = share_limits_cover(t->limits, s->who);
	}
	return s->limited;
}

void
share_target_init(struct share_target *t, struct xs *xs)
{
	*t = (struct share_target){.xs = xs, .turn_end = {.fn = turn_ended, .arg = t}};
	htable_init(&t->sources);
	htable_init(&t->accounts);
	list_init(&t->sources_by_age);
	fair_init(&t->waiters);
	fair_mutex_init(&t->pace);
}

int co_fn
share_enter(struct share_target *t, struct share_request *req, const struct rpc_in *in,
	    const uuid_t pool, const uuid_t cont, uint64_t who, enum share_urgency urgency)
{
	const struct rpc_host *host;
	struct rpc_host mount;
	struct share_source *s;
	struct hnode *n;
	int rc = 0;

	if (urgency == SHARE_AWAITED) {
		fair_work_for(source_owner(pool, who));
		return 0;
	}
	host = rpc_peer_host(in->peer);
	if (req->caller != NULL) { /* a source apart from the user's own handles on that node */
		mount = *host;
		mount.hash++;
		host = &mount;
	}
	n = htable_first(&t->sources, source_hash(pool, cont, who, host->hash));
	s = n != NULL ? container_of(n, struct share_source, node)
		      : source_add(t, pool, cont, who, host);
	if (s == NULL)
		return -DER_NOMEM;
	if (req->caller != NULL)
		memcpy(s->caller, req->caller, CALLER_NAME_LEN);
	if (req->job_name != NULL && s->job_name == NULL)
		s->job_name = mem_strndup(req->job_name, CALLER_JOB_LEN);
	req->source = s;
	req->begin_ns = xs_now_ns(t->xs);
	req->bytes = MIN(req->bytes, OBJ_IO_BYTES_MAX); /* nobody has checked the request yet */
	held_add(t, s, 1);
	fair_work_for(s->owner);
	if (t->held_nr >= SHARE_REQUESTS_MAX / 2)
		rc = room_check(t, s->job, in, urgency);
	if (rc == 0 && is_limited(t, s)) {
		req->modest |= (req->caller != NULL ? s->held_nr : s->job->held_nr) <= ALONE_NR;
		rc = share_limits_await(t->limits, req, who, in->deadline_ns, urgency);
	}
	if (rc != 0)
		return rc;
	if (req->gap_ns > 0 && urgency < SHARE_PRESSING)
		pace_await(t, req->gap_ns);
	if (s->owner != t->last_owner)
		owner_changed(t, s->owner);
	if (req->begin_ns < t->jobs_until_ns)
		turn_await(t, s->owner, req->bytes);
	return 0;
}

/* Other requests may have overtaken a change that has waited, among them those of the successor of
 * a program that was killed. So after a long wait, this checks that the caller is still there. */
bool co_fn
share_change_is_wanted(const struct share_target *t, struct share_request *req,
		       const struct rpc_in *in)
{
	if (xs_now_ns(t->xs) < MAX(req->begin_ns, req->alive_ns) + BRIEF_NS)
		return !rpc_caller_has_left(in);
	if (!rpc_caller_probe(in))
		return false;
	req->alive_ns = xs_now_ns(t->xs);
	return true;
}

void
share_leave(struct share_target *t, const struct share_request *req)
{
	uint64_t now_ns = xs_now_ns(t->xs), bytes = MIN(req->moved_bytes, req->bytes);
	struct share_source *s = req->source;

	if (req->status == -DER_OVERLOAD_RETRY)
		bytes = 0;
	if (req->charged != 0)
		share_limits_settle(t->limits, req, s->who, bytes);
	held_add(t, s, -1);
	if (s->period != now_ns >> SOURCE_PERIOD_SHIFT)
		source_renew(t, s, now_ns >> SOURCE_PERIOD_SHIFT);
	s->now.wait_ns += now_ns - req->begin_ns;
	if (req->status == -DER_OVERLOAD_RETRY) {
		s->now.put_off_nr++;
		t->put_off_nr++;
	} else {
		s->now.request_nr++;
		s->now.bytes += bytes;
	}
}

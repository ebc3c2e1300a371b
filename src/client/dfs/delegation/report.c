/*
 * The mount's reports to the management service. After a target has failed, they show that the
 * mount no longer uses the delegations which that target had granted. No change then has to wait
 * for those leases to expire. server/object/delegation/README.md has the protocol, and table.h the
 * terms.
 *
 * The mount uses a delegation only within DELEG_REPORT_MS of a report that it holds some. It
 * accepts no lease by an older pool map than it has confirmed, or than the service had at that
 * report.
 */
#include "client/dfs/delegation/table.h"

#include <string.h>

#include "proto/session.h"

#define LEASE_NS LEASE_VALID_NS(DELEG_REPORT_MS)

/* Does the service count the mount as a holder of delegations, for certain? */
static bool
is_holder(const struct delegs *r)
{
	return r->report.sent_ns != 0 && !r->report.idle &&
	       mono_ns() < r->report.sent_ns + LEASE_NS;
}

uint64_t
report_limit(struct delegs *r, uint32_t map_ver, uint64_t until_ns)
{
	r->map_ver = max(r->map_ver, map_ver);
	return map_ver == r->map_ver && is_holder(r) ? min(until_ns, r->report.sent_ns + LEASE_NS)
						     : 0;
}

static bool
link_is_used(const struct link *l)
{
	const struct list *pos;

	list_for_each (pos, &l->target_leases)
		if (list_entry(pos, const struct target_lease, of_link)->cached->state ==
		    DELEG_HELD)
			return true;
	return false;
}

/* Do the targets of the newest map know every delegation that the mount relies on? */
static bool
is_confirmed(const struct delegs *r)
{
	const struct list *pos;

	if (r->draining_nr > 0 || !list_empty(&r->claims) ||
	    (r->brief_ver < r->map_ver && mono_ns() < r->brief_until_ns))
		return false;
	list_for_each (pos, &r->links) {
		const struct link *l = list_entry(pos, const struct link, link);

		if (l->map_ver < r->map_ver && link_is_used(l))
			return false;
	}
	return true;
}

/* Has the mount had no delegation for a while? The pause keeps a mount that gets and releases one
 * after the other from reporting each time. */
static bool
is_idle(const struct delegs *r)
{
	return list_empty(&r->held) && r->draining_nr == 0 &&
	       mono_ns() > max(r->brief_until_ns, r->granted_ns + DELEG_BRIEF_MS * MS_NS);
}

/* Has the mount delayed changes whose delegations some target may have forgotten? */
static bool
is_claiming(const struct delegs *r)
{
	const struct list *pos;

	list_for_each (pos, &r->claims)
		if (list_entry(pos, const struct cached, of_claims)->claim == DELEG_RECLAIM)
			return true;
	return false;
}

static bool
may_have_changes(const struct delegs *r, const struct cached *c)
{
	return c->write && (c->state == DELEG_HELD || c->seq > r->stored_seq);
}

/*
 * Return the newest map if its targets know every delegation under which the mount has delayed
 * changes or may delay some, and otherwise 0. The ranks in r->unreached are exempt. So is a new
 * directory, which nobody can find before its claim.
 */
static uint32_t
claimed_version(const struct delegs *r)
{
	const struct list *pos, *at;

	if (!r->delays || r->unreached.nr == DELEG_UNREACHED_MAX)
		return 0;
	list_for_each (pos, &r->claims) {
		const struct cached *c = list_entry(pos, const struct cached, of_claims);

		if (c->claim == DELEG_RECLAIM && c->claimed_ver < r->map_ver)
			return 0;
	}
	list_for_each (pos, &r->leaving[true]) {
		const struct cached *c = list_entry(pos, const struct cached, of_state);

		if (c->claim == 0 && c->claimed_ver != 0 && c->claimed_ver < r->map_ver &&
		    may_have_changes(r, c))
			return 0;
	}
	list_for_each (pos, &r->links) {
		const struct link *l = list_entry(pos, const struct link, link);

		if (l->map_ver >= r->map_ver)
			continue;
		list_for_each (at, &l->target_leases)
			if (may_have_changes(
				r, list_entry(at, const struct target_lease, of_link)->cached))
				return 0;
	}
	return r->map_ver;
}

bool
report_is_owing(const struct delegs *r)
{
	return !list_empty(&r->leaving[true]) || !list_empty(&r->releasing[true]) || is_claiming(r);
}

/* Is the mount or its host ending? Such a host does not empty its caches, so the mount confirms no
 * further pool map. */
static bool
is_ending(const struct delegs *r)
{
	return r->ending || r->ops->ending(r->host);
}

/* Send a report, and record the answer. The caller holds the lock, which is released meanwhile. */
static int
report_send(struct delegs *r, bool idle)
{
	uint64_t session = r->session, sent_ns = mono_ns();
	const struct dc_report sent = {
	    .map_ver = max(!is_ending(r) && is_confirmed(r) ? r->map_ver : r->report.map_ver, 1),
	    .ticket = idle ? r->report.ticket : 0,
	    .claims = is_claiming(r),
	    .stores = is_claiming(r) || r->stored_seq < r->leave_seq,
	    .claimed_ver = claimed_version(r),
	    .stalled_ms = report_is_owing(r) ? (sent_ns - min(r->progress_ns, sent_ns)) / MS_NS : 0,
	    .unreached = r->unreached};
	struct dc_report m = sent;
	int rc;

	INVARIANT(!idle || !is_claiming(r));
	r->reporting = true;
	r->report.idle |= idle;
	delegs_unlock(r);
	rc = dc_holder_report(r->dfs->coh, session, &m);
	delegs_lock(r);
	r->reporting = false;
	if (r->session != session)
		return 0;
	if (rc == 0) {
		r->map_ver = max(r->map_ver, m.map_ver);
		r->report = (struct report){.sent_ns = idle && m.ticket == 0 ? 0 : sent_ns,
					    .ticket = m.ticket,
					    .map_ver = sent.map_ver,
					    .claimed_ver = sent.claimed_ver,
					    .claims = sent.claims,
					    .unreached = sent.unreached};
	} else if (rc == -DER_EVICTED ||
		   /* The service fences a silent session that delays, unless it is idle. */
		   (idle && sent_ns > r->report.sent_ns + LEASE_NS &&
		    (session & SESSION_MAY_DELAY) == 0)) {
		r->report.sent_ns = 0;
	}
	return rc;
}

bool
report_holding(struct delegs *r)
{
	uint64_t pause_ns = 0, began_ns = r->granted_ns = mono_ns();
	int rc = 0;

	while (rc == 0 && !is_holder(r) && mono_ns() < began_ns + DELEG_BRIEF_MS * MS_NS) {
		if (!r->reporting) {
			rc = report_send(r, false);
			continue;
		}
		delegs_unlock(r);
		rc = jobs_pause(&pause_ns);
		delegs_lock(r);
	}
	return is_holder(r);
}

/* A mount that is ending reports only so that it is not fenced while it stores its changes. */
bool
report_is_due(const struct delegs *r)
{
	if (r->report.sent_ns == 0 || r->reporting || (is_ending(r) && r->change_nr == 0))
		return false;
	if (!is_ending(r) && (is_idle(r) || (r->report.map_ver < r->map_ver && is_confirmed(r))))
		return true;
	return mono_ns() > r->report.sent_ns + LEASE_NS / 2 ||
	       (r->report.claimed_ver < r->map_ver && claimed_version(r) != 0) ||
	       (r->report.claims && !is_claiming(r)) ||
	       memcmp(&r->report.unreached, &r->unreached, sizeof(r->unreached)) != 0;
}

void
report_job(struct delegs *r)
{
	int rc;

	delegs_lock(r);
	rc = report_is_due(r) ? report_send(r, !is_ending(r) && is_idle(r)) : 0;
	delegs_unlock(r);
	if (rc != 0)
		r->ops->sleep(r->host, DELEGS_TICK_MS * MS_NS);
}

/*
 * Tracks which mounts may hold delegations, and which have open files
 * (server/object/delegation/README.md). A target that has lost its list of delegations asks here
 * whether it must wait for a holder that it does not know.
 *
 * Each such mount reports regularly, and the reports stay in the leader's memory. A mount may use
 * its delegations only for DELEG_REPORT_MS after a report, so a new leader knows all holders after
 * that time. An idle mount sends nothing, and the leader would always have to wait that long for
 * it. So the leader logs that a session is idle. It logs that at a bounded rate, because even
 * readers cause such entries.
 */
#include "server/mgmt/clients/svc_holders.h"

#include <sys/param.h>

#include <daos_errno.h>

#include "base/invariant.h"
#include "base/time_units.h"
#include "proto/deleg_defs.h"
#include "proto/feature.h"
#include "proto/mgmt_defs.h"
#include "proto/msg.h"
#include "proto/opens_defs.h"
#include "proto/session.h"
#include "server/mgmt/state/state_fence.h"

enum { STALLED_MS = 10000 }; /* then a holder is overdue; the next report shows that */

static bool
has_reported(const struct mgmt *mgmt, const struct st_handle *session)
{
	return mgmt->watch_epoch == mgmt->epoch && session->report.heard_ns > mgmt->lead_since_ns;
}

static bool
may_store_idle(struct mgmt *mgmt)
{
	const uint64_t each_ns = 20000000, burst_ns = 1000 * each_ns, now_ns = xs_now_ns(mgmt->xs);

	if (mgmt->idle_paid_ns > now_ns + burst_ns)
		return false;
	mgmt->idle_paid_ns = (mgmt->idle_paid_ns > now_ns ? mgmt->idle_paid_ns : now_ns) + each_ns;
	return true;
}

static int co_fn
idle_store(struct mgmt *mgmt, struct st_handle *session, bool idle)
{
	uuid_t uuid;
	Ms__Cmd cmd;
	int rc;

	uuid_copy(uuid, session->uuid);
	ms_cmd_start(mgmt, &cmd, MS_CMD_SESSION_IDLE);
	cmd.handle = msg_uuid(uuid);
	session_idle_args_set(&cmd, (struct session_idle_args){.idle = idle});
	session->report.storing = true;
	rc = ms_commit(mgmt, &cmd, NULL);
	session = state_handle_or_session(mgmt->st, uuid);
	if (session != NULL)
		session->report.storing = false;
	return rc;
}

/* Handle the report of a session that stands for a mount's open files. Such a report does not
 * expire, so a silent session counts as idle only if that is logged. */
static int co_fn
opens_report(struct mgmt *mgmt, struct st_handle *session, const Mgmt__SessionReq *req,
	     Mgmt__SessionRep *rep)
{
	struct st_report *report = &session->report;
	const uint64_t now_ns = xs_now_fresh_ns(mgmt->xs);
	const bool follows = has_reported(mgmt, session) && req->idle_ticket != 0 &&
			     req->idle_ticket == report->ticket;
	const bool idle = req->confirmed_version == OPENS_NONE &&
			  (session->idle || (follows && may_store_idle(mgmt)));

	if (req->confirmed_version == OPENS_FIRST)
		report->renewed_ns = now_ns;
	else if (follows && req->confirmed_version != OPENS_SOME)
		report->renewed_ns = report->heard_ns;
	report->heard_ns = now_ns;
	rep->ticket = report->ticket = idle ? 0 : env_rand_u64(xs_env(mgmt->xs)) | 1;
	rep->map_version = session->pool->map_version;
	return idle != session->idle ? idle_store(mgmt, session, idle) : 0;
}

uint32_t
ms_opens_age_ms(struct mgmt *mgmt, const struct st_cont *cont)
{
	const uint64_t now_ns = xs_now_fresh_ns(mgmt->xs);
	uint64_t age_ms = 0;

	list_for_each_entry (h, const struct st_handle, link, &cont->sessions) {
		if (!session_is_of_opens(session_of_uuid(h->uuid)) ||
		    (h->idle && !h->report.storing))
			continue;
		if (h->report.renewed_ns == 0)
			return UINT32_MAX;
		age_ms = MAX(age_ms, (now_ns - h->report.renewed_ns) / MS_NS + 1);
	}
	return MIN(age_ms, UINT32_MAX);
}

static bool
any_rank_works(struct mgmt *mgmt, const uint32_t *ranks, size_t nr)
{
	const uint64_t now_ns = xs_now_ns(mgmt->xs);

	for (size_t i = 0; i < nr; i++) {
		const struct beat *b = ms_beat(mgmt, ranks[i], false);

		if (b != NULL && b->seen_ns != 0 && !ms_rank_gone(mgmt, ranks[i]) &&
		    b->stability.since_ns + SESSION_SILENT_MS * MS_NS <= now_ns)
			return true;
	}
	return false;
}

/* Does the holder wait for servers that are down, and for none that works? */
static bool
is_excused(struct mgmt *mgmt, const struct st_pool *pool, const Mgmt__SessionReq *req)
{
	if (!req->stores || req->n_unreached >= DELEG_UNREACHED_MAX ||
	    any_rank_works(mgmt, req->unreached, req->n_unreached) ||
	    any_rank_works(mgmt, req->silent, req->n_silent))
		return false;
	for (const struct st_target *t = pool->targets; t < pool->targets + pool->target_nr; t++)
		if (map_role_has_shards(t->role) &&
		    (t->state != TGT_ST_UPIN || ms_rank_gone(mgmt, t->rank)))
			return true;
	return false;
}

/* Time counts against a holder only while it is awake and reaches the service. */
static void
progress_note(struct mgmt *mgmt, struct st_handle *session, const Mgmt__SessionReq *req)
{
	struct st_report *report = &session->report;
	const uint64_t now_ns = xs_now_fresh_ns(mgmt->xs), gap_ns = now_ns - report->heard_ns;
	const bool wakes = !has_reported(mgmt, session) || gap_ns > DELEG_REPORT_GAP_MS * MS_NS;

	report->stalled_ns = wakes || is_excused(mgmt, session->pool, req)
				 ? 0
				 : MIN(report->stalled_ns + gap_ns, req->stalled_ms * MS_NS);
	report->heard_ns = now_ns;
}

/* Each answer has a new ticket, and a report of idleness counts only with the latest one. A delayed
 * report thus cannot undo a newer one. */
int co_fn
ms_holder_report(struct mgmt *mgmt, struct st_handle *session, const Mgmt__SessionReq *req,
		 Mgmt__SessionRep *rep)
{
	const bool delays = (session_of_uuid(session->uuid) & SESSION_MAY_DELAY) != 0;
	struct st_report *report = &session->report;
	bool idle = req->idle_ticket != 0 && req->idle_ticket == report->ticket &&
		    has_reported(mgmt, session);

	if (report->storing)
		return -DER_AGAIN;
	if (session_is_of_opens(session_of_uuid(session->uuid)))
		return opens_report(mgmt, session, req, rep);
	progress_note(mgmt, session, req);
	report->ticket = idle ? 0 : env_rand_u64(xs_env(mgmt->xs)) | 1;
	report->claimed_ver = req->claimed_version;
	report->unreached.nr = 0;
	deleg_unreached_add(&report->unreached, req->unreached, req->claims ? req->n_unreached : 0);
	if (req->confirmed_version > report->confirmed_ver)
		report->confirmed_ver = req->confirmed_version;
	rep->ticket = report->ticket;
	rep->map_version = session->pool->map_version;
	/* A new leader would fence a session that delays, if it took an idle one for silent. */
	return idle != session->idle && (!idle || delays || may_store_idle(mgmt))
		   ? idle_store(mgmt, session, idle)
		   : 0;
}

/* Is the session idle, or has it confirmed this map? Either stays true for that map, because its
 * next report tells the session the newest one. */
static bool
is_settled(const struct mgmt *mgmt, const struct st_handle *session, uint32_t map_ver)
{
	const struct st_report *report = &session->report;

	return (session->idle && !report->storing) ||
	       (has_reported(mgmt, session) &&
		(report->ticket == 0 || report->confirmed_ver >= map_ver));
}

bool
ms_holder_has_claimed(const struct mgmt *mgmt, const struct st_handle *session, uint32_t map_ver,
		      uint32_t rank)
{
	const struct deleg_unreached *unreached = &session->report.unreached;
	bool claimed = has_reported(mgmt, session) && session->report.claimed_ver >= map_ver;

	INVARIANT(map_ver != 0 && map_ver <= session->pool->map_version);
	for (uint32_t i = 0; i < unreached->nr; i++)
		claimed &= rank != MGMT_RANK_NONE && rank != unreached->ranks[i];
	return claimed || is_settled(mgmt, session, map_ver);
}

static uint64_t
age_ms_of(struct mgmt *mgmt, uint64_t wall_ms)
{
	Ms__Cmd now;

	ms_cmd_start(mgmt, &now, 0);
	return now.now_ms - MIN(now.now_ms, wall_ms);
}

static uint64_t
ms_since(const struct mgmt *mgmt, uint64_t ns)
{
	return (xs_now_ns(mgmt->xs) - MIN(ns, xs_now_ns(mgmt->xs))) / MS_NS;
}

static uint64_t
silence_ms(const struct mgmt *mgmt, const struct st_handle *h)
{
	return ms_since(mgmt, has_reported(mgmt, h) ? h->report.heard_ns : mgmt->lead_since_ns);
}

/* A gap in the rank's heartbeats may have been a stall of the service, which heard nobody then. */
bool
ms_holder_is_overdue(struct mgmt *mgmt, const struct st_handle *session, uint32_t waited_ms,
		     uint32_t rank)
{
	const struct beat *b = rank != MGMT_RANK_NONE ? ms_beat(mgmt, rank, false) : NULL;
	uint64_t silent_ms = silence_ms(mgmt, session);

	if (b != NULL)
		silent_ms = ms_since(mgmt, b->stability.heard_ns) > MS_GONE_MS
				? 0
				: MIN(silent_ms, ms_since(mgmt, b->stability.since_ns));
	if (mgmt->watch_epoch != mgmt->epoch)
		return false;
	if (waited_ms < SESSION_SILENT_MS)
		return silent_ms >= DELEG_REPORT_MS;
	return silent_ms >= SESSION_SILENT_MS ||
	       (has_reported(mgmt, session) && session->report.stalled_ns >= STALLED_MS * MS_NS);
}

/* Tell whether the targets of this map version know all delegations that the session uses. */
static bool
has_confirmed(const struct mgmt *mgmt, const struct st_handle *session, uint32_t map_ver)
{
	if (map_ver == 0 || (session_of_uuid(session->uuid) & SESSION_UNREPORTED) != 0 ||
	    mgmt->watch_epoch != mgmt->epoch)
		return false;
	return is_settled(mgmt, session, map_ver) || silence_ms(mgmt, session) > DELEG_REPORT_MS;
}

/* No table was lost if all ranks that have left or returned lately had recalled theirs first. A
 * session that was opened after the target lost its list has told the target of all its
 * delegations. */
uint64_t
ms_holders_unknown(struct mgmt *mgmt, const struct st_cont *cont, uint32_t age_ms, uint32_t map_ver)
{
	const uint64_t failure_ms = age_ms_of(mgmt, cont->pool->unsettled_ms);
	uint64_t kinds = 0;
	Ms__Cmd now;

	ms_cmd_start(mgmt, &now, 0);
	if (age_ms >= SESSION_SILENT_MS || failure_ms > DELEG_SETTLED_MS)
		return 0;
	list_for_each_entry (h, const struct st_handle, link, &cont->sessions) {
		bool old = h->opened_ms > now.now_ms ||
			   now.now_ms - h->opened_ms + DELEG_TRANSIT_MS >= age_ms;

		if (old && !has_confirmed(mgmt, h, map_ver))
			kinds |= session_of_uuid(h->uuid) & SESSION_KINDS;
	}
	return kinds;
}

/*
 * Warns, for judge.c, of fault paths that were probably configured by mistake: a path that has
 * changed while its rank is in a pool, paths of different depths, and a list of servers that are
 * all in one rack.
 */
#include "proto/fault_path.h"
#include "server/mgmt/health/health.h"

static void
changed_judge(struct health *h, const struct health_rank *r)
{
	const char *path =
	    r->engine != NULL && r->engine->checks != NULL ? r->engine->checks->fault_path : "";

	if (r->state != SYS_ST_JOINED || path[0] == '\0' ||
	    strcmp(path, r->rank->fault_domain) == 0)
		return;
	health_say(h,
		   (struct finding){.kind = "fault_path_changed",
				    .severity = HEALTH_NOTICE,
				    .ranks = &r->rank->rank,
				    .rank_nr = 1},
		   "Rank %u has the fault_path %s, but %s stays in force, because pools have "
		   "placed data by it. Set fault_path to that. If the server has moved, remove the "
		   "rank from the system and add the server again.",
		   r->rank->rank, path, r->rank->fault_domain);
}

static void
depths_judge(struct health *h)
{
	const struct st_rank *deepest = NULL, *other = NULL;
	uint32_t depth = 0, nr = 0;

	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		if (r->rank->state != SYS_ST_REMOVED &&
		    fault_path_depth(r->rank->fault_domain) > depth) {
			deepest = r->rank;
			depth = fault_path_depth(deepest->fault_domain);
		}
	}
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++) {
		if (r->rank->state != SYS_ST_REMOVED &&
		    fault_path_depth(r->rank->fault_domain) < depth) {
			other = other != NULL ? other : r->rank;
			h->scratch[nr++] = r->rank->rank;
		}
	}
	if (other == NULL || deepest == NULL)
		return;
	health_say(h,
		   (struct finding){.kind = "fault_paths_differ",
				    .severity = HEALTH_NOTICE,
				    .ranks = h->scratch,
				    .rank_nr = nr},
		   "%s than %s. For rank %u with %s, the rack %.*s is in force. Give all servers "
		   "paths of the same depth before they join a pool.",
		   findings_of_ranks(h->findings, h->scratch, nr,
				     "has a fault_path with fewer parts",
				     "have fault paths with fewer parts"),
		   deepest->fault_domain, other->rank, other->fault_domain,
		   (int)fault_path_rack(other->fault_domain), other->fault_domain);
}

/* Warn if all servers in mgmt_svc_replicas ("listed") are in one rack. Only a heartbeat says
 * whether a server is listed, so a silent rank prevents the finding. */
static void
listed_judge(struct health *h)
{
	const struct health_rank *end = h->ranks + h->st->rank_nr;
	const char *path = "";
	bool has_other_rack = false;

	for (const struct health_rank *r = h->ranks; r < end; r++) {
		const struct beat *b = ms_beat(h->mgmt, r->rank->rank, false);

		if (r->rank->state == SYS_ST_REMOVED ||
		    (b != NULL && b->has_heartbeat && !b->listed))
			continue;
		if (b == NULL || !b->has_heartbeat ||
		    (path[0] != '\0' && fault_path_cmp_racks(path, r->rank->fault_domain) != 0))
			return;
		path = r->rank->fault_domain;
	}
	for (const struct health_rank *r = h->ranks; r < end; r++)
		has_other_rack |= r->rank->state != SYS_ST_REMOVED &&
				  fault_path_cmp_racks(path, r->rank->fault_domain) != 0;
	if (!has_other_rack || fault_path_depth(path) < 2)
		return;
	health_say(h,
		   (struct finding){.kind = "access_points_in_one_rack", .severity = HEALTH_NOTICE},
		   "All servers of mgmt_svc_replicas are in rack %.*s. While it is off, new "
		   "servers cannot join, and new client nodes with the same access_points cannot "
		   "start. Name servers of several racks in both.",
		   (int)fault_path_rack(path), path);
}

void
health_fault_paths(struct health *h)
{
	for (const struct health_rank *r = h->ranks; r < h->ranks + h->st->rank_nr; r++)
		changed_judge(h, r);
	depths_judge(h);
	listed_judge(h);
}

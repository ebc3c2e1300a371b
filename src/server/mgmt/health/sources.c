/*
 * Collects those facts for the health findings that are not in the replicated state.
 *
 * Servers send reports by themselves, for as long as they have something to report, such as an
 * engine that has ended. health_ranks_fill() combines them with the survey (leader/survey.c) and
 * the heartbeats into one record for each rank.
 */
#include <daos_errno.h>

#include "base/time_units.h"
#include "server/mgmt/health/health.h"

enum {
	REPORT_LIFE_MS = 3 * HEALTH_REPORT_MS,
	REPORTS_MAX = 65536,
};

struct report {
	Health__ServerReport *msg;
	uint64_t came_ns;
};

struct health_sources {
	struct report *reports;
	uint32_t report_nr;
};

static struct health_sources *
sources_of(struct mgmt *mgmt)
{
	if (mgmt->health == NULL)
		mgmt->health = mem_new(struct health_sources);
	return mgmt->health;
}

void
ms_health_forget(struct mgmt *mgmt)
{
	struct health_sources *s = mgmt->health;

	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->report_nr; i++)
		health__server_report__free_unpacked(s->reports[i].msg, NULL);
	free(s->reports);
	free(s);
}

static void
reports_prune(struct mgmt *mgmt, const char *replaced_addr)
{
	struct health_sources *s = mgmt->health;
	uint64_t now = xs_now_fresh_ns(mgmt->xs);
	uint32_t kept = 0;

	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->report_nr; i++) {
		struct report *r = &s->reports[i];

		if (now - r->came_ns < REPORT_LIFE_MS * MS_NS &&
		    (replaced_addr == NULL || strcmp(r->msg->control_addr, replaced_addr) != 0))
			s->reports[kept++] = *r;
		else
			health__server_report__free_unpacked(r->msg, NULL);
	}
	s->report_nr = kept;
}

static Health__ServerReport *
report_copy(const Health__ServerReport *report)
{
	uint8_t *packed = mem_alloc(health__server_report__get_packed_size(report) + 1);
	Health__ServerReport *copy = NULL;

	if (packed != NULL)
		copy = health__server_report__unpack(
		    NULL, health__server_report__pack(report, packed), packed);
	free(packed);
	return copy;
}

int
health_report_store(struct mgmt *mgmt, const Health__ServerReport *report)
{
	struct health_sources *s = sources_of(mgmt);
	struct report *grown;

	if (s == NULL)
		return -DER_NOMEM;
	reports_prune(mgmt, report->control_addr);
	if (report->n_engines + report->n_certificates == 0 || s->report_nr == REPORTS_MAX)
		return 0;
	grown = mem_realloc(s->reports, s->report_nr + 1, sizeof(*grown));
	if (grown == NULL)
		return -DER_NOMEM;
	s->reports = grown;
	grown[s->report_nr] = (struct report){report_copy(report), xs_now_fresh_ns(mgmt->xs)};
	if (grown[s->report_nr].msg == NULL)
		return -DER_NOMEM;
	s->report_nr++;
	return 0;
}

const Health__ServerReport *
health_report(const struct health *h, uint32_t idx)
{
	const struct health_sources *s = h->mgmt->health;

	return s != NULL && idx < s->report_nr ? s->reports[idx].msg : NULL;
}

int co_fn
svc_server_report(struct mgmt *mgmt, struct ms_req *req)
{
	return health_report_store(mgmt, req->msg);
}

/* --- combining the facts for each rank --- */

/* Tell whether an ended engine in a server's report is this rank's. One that has not run since its
 * server started has no rank number, so its address is compared. */
static bool
is_engine_of(const Health__ServerReport *report, const Health__EndedEngine *engine,
	     const struct st_rank *rank)
{
	const char *port = strrchr(rank->uri, ':');

	return engine->rank == rank->rank ||
	       (strcmp(rank->control_addr, report->control_addr) == 0 && port != NULL &&
		strtoul(port + 1, NULL, 10) == engine->port);
}

static void
rank_take_reports(const struct health *h, struct health_rank *r)
{
	const Health__ServerReport *report;

	for (uint32_t i = 0; (report = health_report(h, i)) != NULL; i++) {
		for (size_t e = 0; e < report->n_engines; e++) {
			if (!is_engine_of(report, report->engines[e], r->rank))
				continue;
			r->state = report->engines[e]->state;
			r->reason = report->engines[e]->reason;
		}
	}
}

static bool
is_silent(struct mgmt *mgmt, const struct health_rank *r)
{
	return !ms_rank_runs(mgmt, r->rank) ||
	       (r->engine == NULL && !ms_heard_lately(mgmt, r->rank->rank));
}

void
health_ranks_fill(struct health *h)
{
	const struct ms_survey *s = &h->mgmt->survey;
	uint32_t at = 0;

	h->surveyed_version = s->version;
	reports_prune(h->mgmt, NULL);
	for (uint32_t i = 0; i < h->st->rank_nr; i++) {
		struct health_rank *r = &h->ranks[i];
		const struct beat *b = ms_beat(h->mgmt, h->st->ranks[i]->rank, false);

		r->rank = h->st->ranks[i];
		r->state = r->rank->state;
		while (at < s->answer_nr && s->answers[at].rank < r->rank->rank)
			at++;
		if (at < s->answer_nr && s->answers[at].rank == r->rank->rank) {
			r->engine = (const Met__Reply *)s->answers[at].rep;
			r->unchecked = ms_lacks_evidence(&s->answers[at]);
		}
		if (b != NULL && b->encryption.base.descriptor != NULL)
			r->encryption = &b->encryption;
		if (r->state == SYS_ST_JOINED && is_silent(h->mgmt, r))
			r->state = SYS_ST_UNRESPONSIVE;
		if (r->state != SYS_ST_JOINED)
			rank_take_reports(h, r);
	}
}

const Met__Shard *
health_shard(const struct health *h, const struct st_pool *pool, const struct st_target *t)
{
	const struct health_rank *r = health_rank(h, t->rank);
	const Met__Target *target;

	if (r == NULL || r->engine == NULL || t->index >= r->engine->n_targets)
		return NULL;
	target = r->engine->targets[t->index];
	for (size_t s = 0; s < target->n_shards; s++)
		if (target->shards[s]->pool.len == sizeof(uuid_t) &&
		    memcmp(target->shards[s]->pool.data, pool->uuid, sizeof(uuid_t)) == 0)
			return target->shards[s];
	return NULL;
}

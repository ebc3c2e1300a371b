/*
 * Collects the facts for the findings that are not in the replicated state.
 *
 * A survey asks every engine to check its storage and its links, whenever somebody asks for the
 * system's health. Engines that have not finished are asked again for a short time. Servers also
 * send reports by themselves, for as long as they have something to report, such as an engine that
 * has ended. health_ranks_fill() combines both with the heartbeats into one record for each rank.
 */
#include <daos_errno.h>

#include "base/compare.h"
#include "proto/metrics/metrics_pages.h"
#include "proto/opcodes.h"
#include "server/mgmt/health/health.h"

enum {
	SURVEY_MS = 700,
	SURVEY_PAUSE_MS = 50,
	SURVEY_AGAIN_MS = 2100, /* by then an engine calls a check overdue */
	/* An engine that misses the survey is only slow if it has sent a heartbeat within this. */
	SLOW_MS = 2 * HEARTBEAT_MS,
	REPORT_LIFE_MS = 3 * HEALTH_REPORT_MS,
	REPORTS_MAX = 65536,
};

struct report {
	Health__ServerReport *msg;
	uint64_t came_ns;
};

struct health_sources {
	struct co_mutex survey_lock;
	uint64_t survey_nr;        /* the number of surveys that have ended */
	uint64_t version;          /* of the system, when the last one began */
	struct ms_answer *answers; /* by rank */
	uint32_t answer_nr;
	struct report *reports;
	uint32_t report_nr;
};

static struct health_sources *
sources_of(struct mgmt *mgmt)
{
	if (mgmt->health == NULL) {
		mgmt->health = mem_new(struct health_sources);
		if (mgmt->health != NULL)
			co_mutex_init(&mgmt->health->survey_lock);
	}
	return mgmt->health;
}

void
ms_health_forget(struct mgmt *mgmt)
{
	struct health_sources *s = mgmt->health;

	if (s == NULL)
		return;
	ms_answers_free(s->answers, s->answer_nr);
	for (uint32_t i = 0; i < s->report_nr; i++)
		health__server_report__free_unpacked(s->reports[i].msg, NULL);
	free(s->reports);
	free(s);
}

/* --- engines --- */

static bool
heard_lately(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);

	return b != NULL && b->died_ns == 0 && b->seen_ns != 0 &&
	       xs_now_fresh_ns(mgmt->xs) - b->seen_ns <= SLOW_MS * 1000000ull;
}

/* Tell whether the answer says nothing about the rank's storage. An engine without a lease may be a
 * new process, on other storage. */
static bool
lacks_evidence(const struct ms_answer *answer)
{
	const Met__Reply *rep = (const Met__Reply *)answer->rep;

	return rep != NULL ? !rep->serving
			   : answer->rc == -DER_TIMEDOUT || ms_is_passing(answer->rc);
}

static bool
is_pending(struct mgmt *mgmt, const struct ms_answer *answer)
{
	const Met__Reply *rep = (const Met__Reply *)answer->rep;
	const Met__Checks *checks = rep != NULL ? rep->checks : NULL;

	for (size_t i = 0; checks != NULL && rep->serving && i < checks->n_unanswered; i++)
		if (heard_lately(mgmt, checks->unanswered[i]))
			return true;
	return (checks != NULL && checks->pending) ||
	       (lacks_evidence(answer) && heard_lately(mgmt, answer->rank));
}

/* Ask the engines again whose answers are pending. Returns false if there are none. */
static bool co_fn
survey_again(struct mgmt *mgmt, const Met__Request *msg, struct ms_answer *answers, uint32_t nr)
{
	struct ms_answer *again = mem_calloc(nr + 1, sizeof(*again));
	uint32_t again_nr = 0;

	for (uint32_t i = 0; again != NULL && i < nr; i++)
		if (is_pending(mgmt, &answers[i]))
			again[again_nr++].rank = answers[i].rank;
	if (again_nr > 0)
		co_sleep_ns(SURVEY_PAUSE_MS * 1000000ull);
	(void)ms_fanout(mgmt, OPC_ENG_METRICS, &msg->base, &met__reply__descriptor, again, again_nr,
			SURVEY_MS);
	for (uint32_t i = 0, k = 0; k < again_nr; i++) {
		struct ms_answer old = answers[i];

		if (old.rank == again[k].rank) {
			answers[i] = again[k];
			again[k++] = old;
		}
	}
	ms_answers_free(again, again_nr);
	return again_nr > 0;
}

struct asking {
	struct mgmt *mgmt;
	uint32_t rank;
};

static int co_fn
page_ask(const Met__Request *req, Met__Reply **ret_page, void *arg)
{
	const struct asking *a = arg;

	return ms_engine_call(a->mgmt, a->rank, OPC_ENG_METRICS, &req->base,
			      &met__reply__descriptor, (ProtobufCMessage **)ret_page, SURVEY_MS);
}

/* Fetch the remaining pages of the answers that have several. */
static void co_fn
survey_complete(struct mgmt *mgmt, const Met__Request *msg, struct ms_answer *answers, uint32_t nr)
{
	for (uint32_t i = 0; i < nr; i++) {
		Met__Reply *rep = (Met__Reply *)answers[i].rep;

		if (rep != NULL)
			answers[i].rc = metrics_fetch(
			    msg, page_ask, &(struct asking){mgmt, answers[i].rank}, &rep);
		answers[i].rep = (ProtobufCMessage *)rep;
	}
}

/* Survey the engines. Ranks that are out of service are asked too, because they may run and can say
 * why. */
static int co_fn
survey_run(struct mgmt *mgmt, struct health_sources *s)
{
	struct ms_answer *answers = mem_calloc(mgmt->st->rank_nr + 1, sizeof(*answers));
	uint64_t until = xs_now_fresh_ns(mgmt->xs) + SURVEY_AGAIN_MS * 1000000ull;
	uint64_t version = mgmt->st->sys_version;
	Met__Request msg = MET__REQUEST__INIT;
	uint32_t nr = mgmt->st->rank_nr;

	if (answers == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++)
		answers[i].rank = mgmt->st->ranks[i]->rank;
	msg.paged = msg.brief = msg.check = msg.await_check = true;
	(void)ms_fanout(mgmt, OPC_ENG_METRICS, &msg.base, &met__reply__descriptor, answers, nr,
			SURVEY_MS);
	msg.check = false;
	while (!mgmt->stopping && xs_now_fresh_ns(mgmt->xs) < until &&
	       survey_again(mgmt, &msg, answers, nr))
		;
	survey_complete(mgmt, &msg, answers, nr);
	s->version = version;
	ms_answers_free(s->answers, s->answer_nr);
	s->answers = answers;
	s->answer_nr = nr;
	s->survey_nr++;
	return 0;
}

int co_fn
health_survey(struct mgmt *mgmt)
{
	struct health_sources *s = sources_of(mgmt);
	uint64_t before;
	int rc = 0;

	if (s == NULL)
		return -DER_NOMEM;
	before = s->survey_nr;
	co_mutex_lock(&s->survey_lock);
	if (s->survey_nr == before)
		rc = survey_run(mgmt, s);
	co_mutex_unlock(&s->survey_lock);
	return rc;
}

bool
health_device_doubted(struct mgmt *mgmt, uint32_t rank, uint32_t target)
{
	const struct health_sources *s = mgmt->health;
	const struct ms_answer *a = NULL;
	const Met__Reply *rep;

	if (s != NULL && s->answer_nr > 0)
		a = bsearch(&rank, s->answers, s->answer_nr, sizeof(*a), compare_u32);
	rep = a != NULL ? (const Met__Reply *)a->rep : NULL;
	if (rep == NULL || !rep->serving || target >= rep->n_targets)
		return a != NULL;
	return rep->targets[target]->bulk_failed || rep->targets[target]->meta_failed ||
	       rep->targets[target]->bulk_trouble == MET__TROUBLE__FAILS;
}

/* --- servers --- */

static void
reports_prune(struct mgmt *mgmt, const char *replaced_addr)
{
	struct health_sources *s = mgmt->health;
	uint64_t now = xs_now_fresh_ns(mgmt->xs);
	uint32_t kept = 0;

	for (uint32_t i = 0; i < s->report_nr; i++) {
		struct report *r = &s->reports[i];

		if (now - r->came_ns < REPORT_LIFE_MS * 1000000ull &&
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

	return idx < s->report_nr ? s->reports[idx].msg : NULL;
}

int co_fn
svc_server_report(struct mgmt *mgmt, struct ms_req *req)
{
	return health_report_store(mgmt, req->msg);
}

/* --- all of it, by rank --- */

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
	       (r->engine == NULL && !heard_lately(mgmt, r->rank->rank));
}

void
health_ranks_fill(struct health *h)
{
	const struct health_sources *s = h->mgmt->health;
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
			r->unchecked = lacks_evidence(&s->answers[at]);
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

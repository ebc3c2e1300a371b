/*
 * A survey asks every engine to check its storage and its network links. The leader runs one when
 * somebody asks for the system's health, and before decisions that rely on working devices, such as
 * those of marks.c and rebuild.c. It polls engines that have not finished for up to
 * SURVEY_AGAIN_MS, and keeps the answers in mgmt->survey.
 */
#include <daos_errno.h>

#include "base/compare.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "proto/metrics/metrics_pages.h"
#include "proto/opcodes.h"
#include "server/mgmt/leader/leader.h"

enum {
	SURVEY_MS = 700, /* the timeout of one request */
	SURVEY_PAUSE_MS = 50,
	SURVEY_AGAIN_MS = 2100, /* just above OVERDUE_MS of server/engine/checks.c */
	/* A silent engine is asked again if it has sent a heartbeat this recently. */
	SLOW_MS = 2 * HEARTBEAT_MS,
};

bool
ms_heard_lately(struct mgmt *mgmt, uint32_t rank)
{
	const struct beat *b = ms_beat(mgmt, rank, false);

	return b != NULL && b->died_ns == 0 && b->seen_ns != 0 &&
	       xs_now_fresh_ns(mgmt->xs) - b->seen_ns <= SLOW_MS * MS_NS;
}

bool
ms_lacks_evidence(const struct ms_answer *answer)
{
	const Met__Reply *rep = (const Met__Reply *)answer->rep;

	return rep != NULL ? !rep->serving
			   : answer->rc == -DER_TIMEDOUT || ms_is_passing(answer->rc);
}

/* Is it worth asking again? It is if the engine's checks are still running, or if a rank with a
 * recent heartbeat has yet to answer this survey or the engine's network probe. */
static bool
is_pending(struct mgmt *mgmt, const struct ms_answer *answer)
{
	const Met__Reply *rep = (const Met__Reply *)answer->rep;
	const Met__Checks *checks = rep != NULL ? rep->checks : NULL;

	for (size_t i = 0; checks != NULL && rep->serving && i < checks->n_unanswered; i++)
		if (ms_heard_lately(mgmt, checks->unanswered[i]))
			return true;
	return (checks != NULL && checks->pending) ||
	       (ms_lacks_evidence(answer) && ms_heard_lately(mgmt, answer->rank));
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
		co_sleep_ns(SURVEY_PAUSE_MS * MS_NS);
	(void)ms_fanout(mgmt, OPC_ENG_METRICS, &msg->base, &met__reply__descriptor, again, again_nr,
			SURVEY_MS);
	/* Swap the new answers in, so that the old ones are freed. Both are in rank order. */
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
survey_run(struct mgmt *mgmt, struct ms_survey *s)
{
	struct ms_answer *answers = mem_calloc(mgmt->st->rank_nr + 1, sizeof(*answers));
	uint64_t until = xs_now_fresh_ns(mgmt->xs) + SURVEY_AGAIN_MS * MS_NS;
	uint64_t version = mgmt->st->sys_version;
	Met__Request msg = MET__REQUEST__INIT;
	uint32_t nr = mgmt->st->rank_nr;

	if (answers == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++)
		answers[i].rank = mgmt->st->ranks[i]->rank;
	msg.paged = true;
	msg.brief = true;       /* omit the statistics of operations */
	msg.check = true;       /* start the checks */
	msg.await_check = true; /* and wait a moment for their results */
	(void)ms_fanout(mgmt, OPC_ENG_METRICS, &msg.base, &met__reply__descriptor, answers, nr,
			SURVEY_MS);
	msg.check = false; /* further requests only collect the results */
	while (!mgmt->stopping && xs_now_fresh_ns(mgmt->xs) < until &&
	       survey_again(mgmt, &msg, answers, nr))
		;
	survey_complete(mgmt, &msg, answers, nr);
	s->version = version;
	ms_answers_free(s->answers, s->answer_nr);
	s->answers = answers;
	s->answer_nr = nr;
	s->nr++;
	return 0;
}

int co_fn
ms_survey(struct mgmt *mgmt)
{
	struct ms_survey *s = &mgmt->survey;
	uint64_t before = s->nr;
	int rc = 0;

	co_mutex_lock(&s->lock);
	if (s->nr == before) /* otherwise use the survey that ended while we waited */
		rc = survey_run(mgmt, s);
	co_mutex_unlock(&s->lock);
	return rc;
}

bool
ms_device_doubted(struct mgmt *mgmt, uint32_t rank, uint32_t target)
{
	const struct ms_survey *s = &mgmt->survey;
	const struct ms_answer *a = NULL;
	const Met__Reply *rep;

	if (s->answer_nr > 0)
		a = bsearch(&rank, s->answers, s->answer_nr, sizeof(*a), compare_u32);
	if (a == NULL) /* no survey has asked this rank */
		return false;
	rep = (const Met__Reply *)a->rep;
	if (rep == NULL || !rep->serving || target >= rep->n_targets)
		return true;
	return rep->targets[target]->bulk_failed || rep->targets[target]->meta_failed ||
	       rep->targets[target]->bulk_trouble == MET__TROUBLE__FAILS;
}

/*
 * The monitor's questions to engines and to the management service. All have short deadlines,
 * because the monitor matters most when some process does not answer.
 */
#include <stdlib.h>
#include <string.h>

#include <daos_pool.h>

#include "proto/mgmt_defs.h"
#include "proto/metrics/metrics_pages.h"
#include "proto/opcodes.h"
#include "server/control/monitor/monitor_internal.h"

enum {
	ENGINE_MS = 1000,
	ROUND_MS = 2000, /* after it, no further engine is asked */
	POOLS_MS = 1000, /* for all pools together */
};

/* --- engines --- */

static int
page_ask(const Met__Request *req, Met__Reply **ret_page, void *session)
{
	return session_call(session, OPC_ENG_METRICS, &req->base, &met__reply__descriptor,
			    (ProtobufCMessage **)ret_page, ENGINE_MS);
}

static void
engine_ask(const struct engine_round *round, struct engine_answer *answer)
{
	Met__Request req = MET__REQUEST__INIT;
	struct session *s = NULL;

	req.summary = round->summary;
	if (session_open_engine(round->net, answer->uri, &s) != 0)
		return;
	answer->silent = metrics_fetch(&req, page_ask, s, &answer->reply) != 0;
	session_close(s);
}

static void *
round_work(void *arg)
{
	struct engine_round *round = arg;
	uint32_t idx;

	while ((idx = atomic_fetch_add(&round->next, 1)) < round->nr &&
	       monotonic_ms() < round->deadline_ms)
		if (round->answers[idx].uri[0] != '\0')
			engine_ask(round, &round->answers[idx]);
	return NULL;
}

void
round_begin(struct engine_round *round)
{
	round->deadline_ms = monotonic_ms() + ROUND_MS;
	while (round->thread_nr < ASK_THREAD_MAX && round->thread_nr < round->nr &&
	       pthread_create(&round->threads[round->thread_nr], NULL, round_work, round) == 0)
		round->thread_nr++;
}

void
round_wait(struct engine_round *round)
{
	if (round->thread_nr == 0)
		round_work(round);
	for (uint32_t i = 0; i < round->thread_nr; i++)
		pthread_join(round->threads[i], NULL);
}

void
round_fini(struct engine_round *round)
{
	for (uint32_t i = 0; i < round->nr; i++)
		protobuf_c_message_free_unpacked((ProtobufCMessage *)round->answers[i].reply, NULL);
}

void
ops_of_msg(Met__Ops *const *msgs, size_t nr, struct op_stats ret[OP_KIND_NR])
{
	memset(ret, 0, OP_KIND_NR * sizeof(*ret));
	for (size_t k = 0; k < nr && k < OP_KIND_NR; k++) {
		ret[k].error_nr = msgs[k]->error_nr;
		ret[k].retry_nr = msgs[k]->retry_nr;
		ret[k].bytes = msgs[k]->bytes;
		ret[k].sum_ns = msgs[k]->sum_ns;
		for (size_t b = 0; b < msgs[k]->n_buckets && b < OP_BUCKET_NR; b++)
			ret[k].buckets[b] = msgs[k]->buckets[b];
	}
}

/* --- the management service --- */

Mgmt__PoolListRep *
ask_pool_list(struct api *api)
{
	struct call call = {.api = api};
	Mgmt__PoolListReq req = MGMT__POOL_LIST_REQ__INIT;
	Mgmt__PoolListRep *rep = NULL;

	(void)ms_ask(&call, OPC_MS_POOL_LIST, &req.base, &mgmt__pool_list_rep__descriptor,
		     (ProtobufCMessage **)&rep, MS_SHORT_MS);
	return rep;
}

static Mgmt__PoolQueryRep *
pool_ask(struct session *s, const Mgmt__PoolInfo *info, uint64_t mask, uint64_t deadline_ms)
{
	Mgmt__PoolQueryReq req = MGMT__POOL_QUERY_REQ__INIT;
	Mgmt__PoolQueryRep *rep = NULL;
	uint64_t now_ms = monotonic_ms();
	char uuid[37];

	uuid_text(&info->uuid, uuid);
	req.pool = uuid;
	req.mask = mask;
	if (now_ms < deadline_ms)
		(void)session_call(s, OPC_MS_POOL_QUERY, &req.base,
				   &mgmt__pool_query_rep__descriptor, (ProtobufCMessage **)&rep,
				   (uint32_t)(deadline_ms - now_ms));
	return rep;
}

/* For a pool's space, the service asks all of its engines, and one of them may hang. So a pool that
 * does not answer in time is asked again without its space. */
Mgmt__PoolQueryRep **
ask_pools(struct api *api, const Mgmt__PoolListRep *list, bool space)
{
	Mgmt__PoolQueryRep **pools = calloc(list->n_pools + 1, sizeof(Mgmt__PoolQueryRep *));
	uint64_t deadline_ms = monotonic_ms() + POOLS_MS;
	struct call call = {.api = api};
	struct session *s = NULL;
	size_t nr = 0;

	if (pools == NULL || call_session(&call, &s) != 0)
		return pools;
	for (size_t i = 0; i < list->n_pools; i++) {
		if (list->pools[i]->state != POOL_ST_READY)
			continue;
		if (space)
			pools[nr] = pool_ask(s, list->pools[i], DPI_ALL, deadline_ms);
		if (pools[nr] == NULL)
			pools[nr] = pool_ask(s, list->pools[i], DPI_ALL & ~DPI_SPACE,
					     deadline_ms + (space ? POOLS_MS : 0));
		nr += pools[nr] != NULL;
	}
	session_close(s);
	return pools;
}

void
pools_free(Mgmt__PoolQueryRep **pools)
{
	for (size_t i = 0; pools != NULL && pools[i] != NULL; i++)
		mgmt__pool_query_rep__free_unpacked(pools[i], NULL);
	free(pools);
}

json_t *
ask_system(struct api *api)
{
	json_auto_t *req = json_pack("{s:b}", "health", 1);
	struct call call = {.api = api, .req = req};

	(void)do_system_query(&call);
	return call.response;
}

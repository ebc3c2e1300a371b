/*
 * Handles OPC_ENG_TOP, for `dmg system top`. It adds up the requests that all targets have got in
 * the last 2 to 4 s, by job, user, container or node.
 */
#include <daos_errno.h>

#include "base/time_units.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/engine/engine_internal.h"
#include "server/mgmt/arena.h"
#include "server/share/sources.h"

struct part {
	struct arena arena;
	Share__Load **rows;
	size_t nr;
};

struct survey {
	enum load_by by;
	struct part *parts; /* of each target */
};

/* A row with copies of its names, because its source can be freed before the reply is sent. */
struct row {
	Share__Load msg;
	uuid_t pool, cont;
	char host[SOURCE_NODE_LEN], caller[CALLER_NAME_LEN + 1], job[CALLER_JOB_LEN + 1];
};

static void
row_name(struct row *row, const struct share_source *s, enum load_by by)
{
	share__load__init(&row->msg);
	if (by == LOAD_BY_NODE) {
		row->msg.node = memcpy(row->host, s->host, sizeof(row->host));
	} else if (by == LOAD_BY_CONT) {
		row->msg.pool_uuid = msg_uuid(memcpy(row->pool, s->pool, sizeof(uuid_t)));
		row->msg.cont_uuid = msg_uuid(memcpy(row->cont, s->cont, sizeof(uuid_t)));
	} else {
		row->msg.user = memcpy(row->caller, s->caller, CALLER_NAME_LEN);
		row->msg.who = by == LOAD_BY_USER ? s->who & CAP_USER_MASK : s->who;
		if (by == LOAD_BY_JOB && s->job_name != NULL)
			row->msg.job = memcpy(row->job, s->job_name, strlen(s->job_name) + 1);
	}
}

static void
row_add(Share__Load *msg, const struct share_counts *counts, double seconds)
{
	msg->requests += counts->request_nr / seconds;
	msg->put_off += counts->put_off_nr / seconds;
	msg->bytes += (double)counts->bytes / seconds;
	msg->wait_s += (double)counts->wait_ns / SECOND_NS / seconds;
}

static int co_fn
survey_there(struct target *t, void *arg)
{
	const struct survey *survey = arg;
	struct share_target *share = &t->objs.share;
	struct part *part = &survey->parts[t->idx];
	uint64_t now_ns = xs_now_ns(t->xs), period_ns = 1ull << SOURCE_PERIOD_SHIFT;
	double seconds = (double)(period_ns + now_ns % period_ns) / SECOND_NS;
	struct row *rows = arena_alloc(&part->arena, htable_nr(&share->sources) * sizeof(*rows));

	part->rows = (Share__Load **)arena_alloc(&part->arena, htable_nr(&share->sources) *
								   sizeof(Share__Load *));
	if (rows == NULL || part->rows == NULL)
		return -DER_NOMEM;
	list_for_each_entry (s, const struct share_source, age, &share->sources_by_age) {
		uint64_t age = now_ns / period_ns - s->period;
		struct row *row = &rows[part->nr];

		if (age > 1 && s->held_nr == 0)
			continue;
		row_name(row, s, survey->by);
		row->msg.in_flight = s->held_nr;
		if (age <= 1)
			row_add(&row->msg, &s->now, seconds);
		if (age == 0)
			row_add(&row->msg, &s->before, seconds);
		part->rows[part->nr++] = &row->msg;
	}
	part->nr = load_merge(part->rows, part->nr);
	return 0;
}

static void co_fn
survey_reply(struct engine *e, struct rpc_in *in, enum load_by by)
{
	struct arena arena = {0};
	struct survey survey = {by, arena_alloc(&arena, e->target_nr * sizeof(struct part))};
	Share__TopRep rep = SHARE__TOP_REP__INIT;
	int rc;

	rep.rows = (Share__Load **)arena_alloc(&arena, sizeof(Share__Load *) * LOAD_ROWS_MAX *
							   e->target_nr);
	rc = survey.parts == NULL || rep.rows == NULL
		 ? -DER_NOMEM
		 : engine_each_target(e, survey_there, &survey);
	for (uint32_t t = 0; rc == 0 && t < e->target_nr; t++)
		for (size_t i = 0; i < survey.parts[t].nr; i++)
			rep.rows[rep.n_rows++] = survey.parts[t].rows[i];
	rep.n_rows = load_merge(rep.rows, rep.n_rows);
	engine_reply_msg(in, rc, rc == 0 ? &rep.base : NULL);
	for (uint32_t t = 0; survey.parts != NULL && t < e->target_nr; t++)
		arena_fini(&survey.parts[t].arena);
	arena_fini(&arena);
}

static void
top_handle(struct rpc_in *in, void *arg)
{
	Share__TopReq *req = share__top_req__unpack(NULL, in->body_len, in->body);
	struct engine *e = arg;
	int rc = req == NULL || req->by >= LOAD_BY_NR ? -DER_INVAL : 0;

	if (rc == 0)
		rc = atomic_load(&e->has_joined) ? engine_helper_begin(e) : -DER_AGAIN;
	if (rc == 0) {
		survey_reply(e, in, req->by);
		engine_helper_end(e);
	} else {
		engine_reply_msg(in, rc, NULL);
	}
	share__top_req__free_unpacked(req, NULL);
}

int
engine_top_register(struct engine *e)
{
	return rpc_register(e->ep, OPC_ENG_TOP, top_handle, e);
}

/*
 * Serves OPC_MS_TOP, which lists the busiest users and jobs. The leader asks all engines for their
 * load, adds up the rows of each job, and fills in the names (names.c).
 */
#include <daos_errno.h>

#include "proto/opcodes.h"
#include "server/mgmt/jobs/jobs.h"

enum { ASK_MS = 1000 };

/* Copy a row into the request's arena, so that it outlives the engines' answers, and add the labels
 * of its pool and container. */
static Share__Load *
row_copy(struct mgmt *mgmt, struct ms_req *req, const Share__Load *from)
{
	Share__Load *row = ms_new(req, Share__Load, share__load__init);
	struct ms_limits *limits = ms_limits(mgmt);

	if (row == NULL)
		return NULL;
	row->who = from->who;
	row->user = arena_str(&req->arena, from->user);
	row->job = arena_str(&req->arena, from->job);
	row->node = arena_str(&req->arena, from->node);
	row->requests = from->requests;
	row->bytes = from->bytes;
	row->put_off = from->put_off;
	row->wait_s = from->wait_s;
	row->in_flight = from->in_flight;
	row->limited = ms_limit_find(limits, row->who) != NULL ||
		       ms_limit_find(limits, row->who & CAP_USER_MASK) != NULL;
	if (from->pool_uuid.len == sizeof(uuid_t) && from->cont_uuid.len == sizeof(uuid_t)) {
		const struct st_pool *pool = state_pool(mgmt->st, from->pool_uuid.data);
		const struct st_cont *cont =
		    pool != NULL ? state_cont(pool, from->cont_uuid.data) : NULL;

		row->pool = label_or_uuid(&req->arena, pool != NULL ? pool->label : "",
					  from->pool_uuid.data);
		row->cont =
		    label_or_uuid(&req->arena, cont != NULL && cont->labeled ? cont->label : "",
				  from->cont_uuid.data);
	}
	return row;
}

static int
reply_make(struct mgmt *mgmt, struct ms_req *req, const struct ms_answer *answers, uint32_t nr)
{
	Share__TopRep *rep = ms_new(req, Share__TopRep, share__top_rep__init);
	Share__Load **rows =
	    (Share__Load **)arena_alloc(&req->arena, sizeof(Share__Load *) * LOAD_ROWS_MAX * nr);
	uint32_t *silent = arena_alloc(&req->arena, nr * sizeof(*silent));

	if (rep == NULL || rows == NULL || silent == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < nr; i++) {
		const Share__TopRep *its =
		    answers[i].rc == 0 ? (const Share__TopRep *)answers[i].rep : NULL;

		if (its == NULL)
			silent[rep->n_silent_ranks++] = answers[i].rank;
		for (size_t k = 0; its != NULL && k < its->n_rows && k < LOAD_ROWS_MAX; k++)
			rows[rep->n_rows++] = its->rows[k];
	}
	rep->n_rows = load_merge(rows, rep->n_rows);
	for (size_t i = 0; i < rep->n_rows; i++) {
		rows[i] = row_copy(mgmt, req, rows[i]);
		if (rows[i] == NULL)
			return -DER_NOMEM;
	}
	ms_names_fill(mgmt, &req->arena, rows, rep->n_rows,
		      ((const Share__TopReq *)req->msg)->by == LOAD_BY_JOB);
	rep->rows = rows;
	rep->silent_ranks = silent;
	req->reply = &rep->base;
	return 0;
}

int co_fn
svc_top(struct mgmt *mgmt, struct ms_req *req)
{
	const Share__TopReq *msg = req->msg;
	struct ms_answer *answers = NULL;
	uint32_t nr = 0;
	int rc;

	if (msg->by >= LOAD_BY_NR)
		return -DER_INVAL;
	answers = mem_calloc(mgmt->st->rank_nr + 1, sizeof(*answers));
	if (answers == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < mgmt->st->rank_nr; i++)
		if (ms_rank_runs(mgmt, mgmt->st->ranks[i]))
			answers[nr++].rank = mgmt->st->ranks[i]->rank;
	(void)ms_fanout(mgmt, OPC_ENG_TOP, &msg->base, &share__top_rep__descriptor, answers, nr,
			ASK_MS);
	rc = reply_make(mgmt, req, answers, nr);
	ms_answers_free(answers, nr);
	return rc;
}

int co_fn
ms_jobs_survey(struct mgmt *mgmt)
{
	Share__TopReq msg = SHARE__TOP_REQ__INIT;
	struct ms_req req = {.msg = &msg.base};
	int rc;

	msg.by = LOAD_BY_JOB;
	rc = svc_top(mgmt, &req);
	arena_fini(&req.arena);
	return rc;
}

/*
 * Serves an administrator's request to close all handles of a user or a job (OPC_MS_EVICT_JOB). It
 * collects them from all pools into batches, and commits one eviction for each batch.
 */
#include <daos_errno.h>

#include "proto/msg.h"
#include "server/mgmt/jobs/jobs.h"

enum { BATCH_NR = 1024 };

/* The handles that one command evicts. All are of one pool. */
struct batch {
	struct batch *next;
	uuid_t pool;
	uint32_t nr;
	uuid_t handles[];
};

static int
batches_add(struct arena *a, struct st_pool *pool, const struct job_subject *subject,
	    struct batch **batches)
{
	uint32_t most = pool->handle_nr < BATCH_NR ? pool->handle_nr : BATCH_NR;
	struct batch *b = NULL;

	list_for_each_entry (h, const struct st_handle, link, &pool->handles) {
		if (!ms_subject_has(subject, h))
			continue;
		if (b == NULL || b->nr == most) {
			b = arena_alloc(a, sizeof(*b) + most * sizeof(uuid_t));
			if (b == NULL)
				return -DER_NOMEM;
			uuid_copy(b->pool, pool->uuid);
			b->next = *batches;
			*batches = b;
		}
		uuid_copy(b->handles[b->nr++], h->uuid);
	}
	return 0;
}

static int co_fn
batch_evict(struct mgmt *mgmt, struct arena *a, const struct batch *b, uint64_t *closed_nr)
{
	Mgmt__PoolEvictReq evict = MGMT__POOL_EVICT_REQ__INIT;
	uint64_t nr = 0;
	Ms__Cmd cmd;
	int rc;

	evict.handles = arena_alloc(a, b->nr * sizeof(*evict.handles));
	if (evict.handles == NULL)
		return -DER_NOMEM;
	for (; evict.n_handles < b->nr; evict.n_handles++)
		evict.handles[evict.n_handles] = msg_uuid(b->handles[evict.n_handles]);
	ms_cmd_start(mgmt, &cmd, MS_CMD_POOL_EVICT);
	cmd.pool = msg_uuid(b->pool);
	cmd.revoke = true;
	cmd.req.data = arena_alloc(a, mgmt__pool_evict_req__get_packed_size(&evict));
	if (cmd.req.data == NULL)
		return -DER_NOMEM;
	cmd.req.len = mgmt__pool_evict_req__pack(&evict, cmd.req.data);
	rc = ms_commit_number(mgmt, &cmd, &nr);
	*closed_nr += nr;
	if (rc == 0 && (b->next == NULL || uuid_compare(b->next->pool, b->pool) != 0))
		rc = ms_revoke(mgmt, b->pool, NULL);
	return rc == -DER_NONEXIST ? 0 : rc; /* the pool has gone meanwhile */
}

int co_fn
svc_evict_job(struct mgmt *mgmt, struct ms_req *req)
{
	const Share__EvictReq *msg = req->msg;
	Mgmt__PoolEvictRep *rep = ms_new(req, Mgmt__PoolEvictRep, mgmt__pool_evict_rep__init);
	struct batch *batches = NULL;
	struct job_subject subject;
	int rc = ms_subject_find(mgmt, msg->user, msg->job, SUBJECT_CONNECTED, &subject);

	if (rep == NULL)
		return -DER_NOMEM;
	for (uint32_t p = 0; rc == 0 && p < mgmt->st->pools.nr; p++)
		rc = batches_add(&req->arena, mgmt->st->pools.v[p], &subject, &batches);
	for (const struct batch *b = batches; rc == 0 && b != NULL; b = b->next)
		rc = batch_evict(mgmt, &req->arena, b, &rep->handle_nr);
	req->reply = &rep->base;
	return rc;
}

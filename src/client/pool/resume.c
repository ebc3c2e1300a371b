/*
 * Opening a pool handle again after the node's lease has expired.
 *
 * The client connects again, with the user's own credential and under the handle's old uuid, so
 * that the other processes that share the handle go on too. The service refuses that unless the
 * expiry closed the handle and no eviction has followed.
 */
#define LOG_FACILITY "pool"

#include "base/err.h"
#include "base/log.h"
#include "base/time_units.h"
#include "client/core/job_id.h"
#include "client/pool/pool_internal.h"
#include "proto/feature.h"
#include "proto/msg.h"
#include "proto/opcodes.h"

enum { AGENT_PAUSE_MS = 500 };

int co_fn
ms_request_send(struct op *op, const struct ms_request *r)
{
	if (r->id != NULL)
		return op_ms_cmd(op, r->opc, r->msg, r->id, r->rep_desc, r->ret_rep);
	return op_ms_call_until(op, r->opc, r->msg, r->rep_desc, r->ret_rep,
				r->deadline_ns != 0 ? r->deadline_ns : op->deadline_ns);
}

/* Get a credential from the agent. The lease may have expired because the agent is down, so it
 * waits for the agent as for a server. */
static int co_fn
credential_await(struct op *op, uint64_t deadline_ns, Mgmt__Credential **ret_cred)
{
	struct client *client = op->ctx->client;
	uint64_t begin_ns = xs_now_fresh_ns(op->ctx->xs);
	int rc;

	while ((rc = client_try_credential(client, ret_cred)) == -DER_AGENT_COMM) {
		uint64_t now_ns = xs_now_fresh_ns(op->ctx->xs);

		log_every(
		    60000, LOG_LVL_ERR,
		    "a handle of this process is closed, and daos_agent does not answer; start "
		    "it, so that the handle can be opened again");
		if (deadline_ns != 0 && now_ns + AGENT_PAUSE_MS * MS_NS >= deadline_ns)
			return -DER_TIMEDOUT;
		if (now_ns - begin_ns >= client_patience_ns(client))
			return rc;
		client_absence_nr++;
		rc = op_sleep(op, AGENT_PAUSE_MS * MS_NS);
		if (rc != 0)
			return rc;
	}
	return rc;
}

static int co_fn
connect_again(struct op *op, struct pool *pool, Mgmt__Release *release, bool resume,
	      uint64_t deadline_ns)
{
	Mgmt__PoolConnectReq req = MGMT__POOL_CONNECT_REQ__INIT;
	int rc = credential_await(op, deadline_ns, &req.cred);

	if (rc != 0)
		return rc;
	req.pool = pool->uuid_str;
	req.handle = msg_uuid(pool->handle);
	req.node = hold_node(&pool->hold);
	req.flags = pool->flags;
	req.release = release;
	req.job = job_id();
	req.resume = resume;
	rc = ms_request_send(op, &(struct ms_request){.opc = OPC_MS_POOL_CONNECT,
						      .msg = &req.base,
						      .deadline_ns = deadline_ns});
	mgmt__credential__free_unpacked(req.cred, NULL);
	return rc;
}

int co_fn
pool_resume(struct op *op, struct pool *pool, uint64_t deadline_ns)
{
	int rc = -DER_NO_HDL;

	if (!atomic_load(&pool->evicted) && hold_node(&pool->hold).len != 0 &&
	    (pool->flags & DAOS_PC_EX) == 0)
		rc = connect_again(op, pool, release_own(), true, deadline_ns);
	return rc == -DER_NO_PERM || rc == -DER_NONEXIST ? -DER_NO_HDL : rc;
}

int co_fn
pool_release_tell(struct op *op, struct pool *pool, Mgmt__Release *release, uint64_t deadline_ns)
{
	return atomic_load(&pool->evicted) ? -DER_NO_HDL
					   : connect_again(op, pool, release, false, deadline_ns);
}

int co_fn
pool_request(struct op *op, struct pool *pool, const struct ms_request *r)
{
	int rc = ms_request_send(op, r);

	if (rc != -DER_NO_HDL)
		return rc;
	rc = pool_resume(op, pool, r->deadline_ns);
	if (rc == 0)
		return ms_request_send(op, r);
	if (rc == -DER_NO_HDL) {
		atomic_store(&pool->evicted, true);
		client_say_evicted(pool->client);
	}
	return rc;
}

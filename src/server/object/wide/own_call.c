/*
 * Sends the object requests that a target makes in its own name, for example to finish a
 * truncation. The target signs a capability for them with the system's key. The groups therefore
 * admit and execute them like the requests of a client, and they belong to no session that could be
 * fenced.
 */
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "proto/feature.h"
#include "server/dtx/dtx_group.h"
#include "server/object/wide/cut.h"

enum {
	/* All calls in one such period use the same capability, so that the targets can cache
	 * it. */
	CAP_PERIOD_MS = 60000,
	WAIT_MS = 20000,
};

static int
cap_renew(struct own_caller *c)
{
	const struct cont_shard *cont = c->cont;
	const uint64_t now_ms = env_real_ns(xs_env(c->svc->xs)) / MS_NS;
	struct capability cap = {
	    .rights = CAP_READ | CAP_WRITE,
	    .expires_ms = (now_ms / CAP_PERIOD_MS + 2) * CAP_PERIOD_MS,
	    /* No eviction revokes it, because the targets need not know the same evictions. */
	    .generation = UINT64_MAX,
	    .csum_type = cont->conf.csum_type,
	    .csum_chunk = cont->conf.csum_chunk,
	    .rank_level = (cont->place_flags & PLACE_BY_RANK) != 0,
	    .placement_2 = (cont->place_flags & PLACE_VERSION_1) == 0,
	    .ec_cell = cont->ec_cell,
	    .rd_fac_max = CAP_RD_FAC_UNKNOWN,
	};

	if (now_ms < c->cap_until_ms)
		return 0;
	if (!cont->known || !cont->tab->has_key)
		return -DER_AGAIN;
	uuid_copy(cap.pool, cont->pool->uuid);
	uuid_copy(cap.cont, cont->uuid);
	c->cap_until_ms = cap.expires_ms - CAP_PERIOD_MS;
	return cap_encode(&cap, cont->tab->key, c->cap);
}

static int
receiver_find(const struct own_caller *c, const struct own_call *call, uint32_t *ret_shard,
	      struct rpc_peer **ret_peer)
{
	const daos_key_t *dkey = call->dkey != NULL ? call->dkey : &(daos_key_t){0};
	const daos_obj_id_t oid = call->head.oid;
	struct dtx_group group;
	uint32_t member = call->member;
	int rc = oclass_shape(c->cont->pool->map, daos_obj_id2class(oid), c->cont->place_flags,
			      &group.shape);

	if (rc == 0)
		rc = dtx_group_of(c->cont, oid, call->group * group.shape.group_size, &group);
	if (rc != 0)
		return rc;
	if (!call->to_member && group.shape.group_size > 1)
		member = dtx_leader_of(&group, oid, dkey->iov_buf, dkey->iov_len, 0);
	if (member == PLACE_NONE)
		return -DER_AGAIN;
	*ret_shard = group.members[member].shard;
	return dtx_peer(c->svc->dtx, c->cont, group.members[member].target_id, ret_peer);
}

static int co_fn
reply_take(struct own_caller *c, const struct own_call *call, const struct rpc_call *rpc)
{
	struct obj_svc *svc = c->svc;

	/* The next request has to follow what the group has done. */
	if (rpc->reply_hlc > svc->hlc.last &&
	    svc->dtx->ops->clock(svc->dtx->ops_arg, rpc->reply_hlc) != 0)
		return -DER_AGAIN;
	if (rpc->reply_map_ver > c->cont->pool->map_ver)
		svc->ops->map_behind(svc->ops_arg, c->cont->pool, rpc->reply_map_ver);
	switch (rpc->status) {
	case 0:
		return call->reply != NULL ? call->reply(rpc->reply, rpc->reply_len, call->arg) : 0;
	case -DER_NO_HDL: /* the capability has expired on the way */
		c->cap_until_ms = 0;
		return -DER_AGAIN;
	case -DER_NONEXIST:
	case -DER_NOSPACE:
	case -DER_QUOTA_LIMIT:
	case -DER_DATA_LOSS:
	case -DER_CSUM:
	case -DER_INVAL:
	case -DER_REC2BIG:
	case -DER_OVERLOAD_RETRY:
		return rpc->status;
	default:
		return -DER_AGAIN;
	}
}

int co_fn
own_call_send(struct own_caller *c, const struct own_call *call)
{
	CLEANUP(codec_wr_fini)
	struct codec_wr w;
	struct obj_svc *svc = c->svc;
	struct obj_head head = call->head;
	struct iovec body;
	struct rpc_call rpc = {.opc = call->opc,
			       .map_ver = c->map_ver,
			       .hlc = svc->hlc.last,
			       .body = &body,
			       .body_nr = 1,
			       .deadline_ns =
				   xs_now_ns(svc->xs) + (call->wait_ms ?: WAIT_MS) * MS_NS};
	struct rpc_peer *peer;
	int rc;

	codec_wr_init(&w, RPC_INLINE_MAX);
	/* A shard that is being closed waits for the caller, and refuses its requests meanwhile. */
	if (c->cont->pool->map_ver != c->map_ver || c->cont->dead ||
	    c->cont->pool->state != POOL_SHARD_OPEN || !svc->ops->may_serve(svc->ops_arg))
		return -DER_STALE;
	if (cap_renew(c) != 0 || receiver_find(c, call, &head.shard, &peer) != 0)
		return -DER_AGAIN;
	/* The client that has asked for the truncation tells the file's home, the target that keeps
	 * the delegations on it (../delegation/README.md). */
	head.note = (struct deleg_note){.user = 1, .flags = NOTE_TELLS};
	head.cap = c->cap;
	head.cap_len = sizeof(c->cap);
	cap_id(c->cap, head.cap_id);
	call->encode(&w, &head, call->arg);
	body = (struct iovec){.iov_base = w.base, .iov_len = w.len};
	rc = codec_wr_err(&w) ?: rpc_call_send(svc->dtx->ep, peer, &rpc);
	rpc_peer_put(peer);
	if (rc != 0)
		return -DER_AGAIN;
	rc = reply_take(c, call, &rpc);
	rpc_call_fini(&rpc);
	return rc;
}

struct each {
	uint64_t next, nr;
	int co_fn (*fn)(void *arg, uint64_t i);
	void *arg;
	int rc;
};

static int co_fn
worker_run(void *arg)
{
	struct each *e = arg;

	while (e->rc == 0 && e->next < e->nr) {
		const int rc = e->fn(e->arg, e->next++);

		e->rc = e->rc ?: rc;
	}
	return 0;
}

int co_fn
own_each(uint64_t nr, uint32_t par, int co_fn (*fn)(void *arg, uint64_t i), void *arg)
{
	struct each e = {.nr = nr, .fn = fn, .arg = arg};
	struct co_group workers;

	co_group_init(&workers);
	for (uint64_t i = 1; i < MIN(nr, par); i++)
		(void)co_group_spawn(&workers, worker_run, &e);
	worker_run(&e);
	(void)co_group_join(&workers);
	return e.rc;
}

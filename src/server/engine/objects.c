/*
 * Answers the management service's questions about stored objects. Before a drain, the service asks
 * for the object classes with the largest groups. When a user queries a container, it asks for the
 * space that snapshots hold, and for that of replicas which wait for EC aggregation.
 */
#include "server/engine/objects.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "base/time_units.h"
#include "cluster/map/class_shape.h"
#include "proto/msg.h"
#include "proto/opcodes.h"
#include "server/cont/cont_classes.h"
#include "server/cont/cont_held.h"
#include "server/ec/ec_note.h"
#include "server/pool/cont_list.h"

/* Does the map of this target give it shards of the pool? Without a map, that is assumed. */
static bool
is_member(struct target *t, const uuid_t pool)
{
	const struct pool_shard *shard = pool_shard_find(&t->pools, pool);
	const struct pool_map *map = shard != NULL ? shard->map : NULL;

	for (uint32_t i = 0; map != NULL && i < pool_map_target_nr(map); i++) {
		const struct map_target m = pool_map_target(map, i);

		if (m.rank == atomic_load(&t->engine->rank) && m.index == t->idx)
			return map_role_has_shards(m.role);
	}
	return map == NULL;
}

/* --- the widest classes --- */

enum { WIDEST_MAX = 256 }; /* containers in a reply; the service names only one */

struct widest_work {
	const Eng__WidestReq *req;
	_Atomic uint32_t nr;
	uuid_t conts[WIDEST_MAX];
	Eng__Widest rows[WIDEST_MAX], *list[WIDEST_MAX];
};

static int co_fn
widest_note(struct widest_work *w, struct pool_shard *pool, const uuid_t cont)
{
	struct vos_cont *vos;
	daos_oclass_id_t cid;
	uint32_t at;
	int rc = vos_cont_open(pool->vos, cont, &vos);

	if (rc != 0)
		return rc == -DER_NONEXIST ? 0 : rc;
	rc = cont_widest_class(vos, &cid);
	vos_cont_close(vos);
	if (rc != 0 || oclass_width(cid) <= w->req->width || (at = w->nr++) >= WIDEST_MAX)
		return rc == -DER_NO_HDL ? 0 : rc;
	uuid_copy(w->conts[at], cont);
	eng__widest__init(&w->rows[at]);
	w->rows[at].cont = msg_uuid(w->conts[at]);
	w->rows[at].oclass = cid;
	w->list[at] = &w->rows[at];
	return 0;
}

static int co_fn
widest_search(struct target *t, void *arg)
{
	struct widest_work *w = arg;
	struct catch_conts all = {0};
	struct pool_shard *pool;
	int rc;

	if (!is_member(t, w->req->pool.data) ||
	    pool_shard_enter(&t->pools, w->req->pool.data, &pool) != 0)
		return 0;
	rc = vos_cont_list(pool->vos, catch_conts_add, &all);
	for (uint32_t i = 0; rc == 0 && i < all.nr && w->nr < WIDEST_MAX; i++) {
		rc = widest_note(w, pool, all.v[i]);
		co_yield();
	}
	free(all.v);
	pool_shard_leave(pool);
	return rc;
}

static void co_fn
widest_handle(struct rpc_in *in, void *arg)
{
	Eng__WidestReq *req = eng__widest_req__unpack(NULL, in->body_len, in->body);
	Eng__WidestRep rep = ENG__WIDEST_REP__INIT;
	struct widest_work *w = mem_new(struct widest_work);
	int rc = w != NULL ? -DER_PROTO : -DER_NOMEM;

	if (w != NULL && req != NULL && req->pool.len == sizeof(uuid_t)) {
		w->req = req;
		rc = engine_each_target(arg, widest_search, w);
		rep.conts = w->list;
		rep.n_conts = w->nr < WIDEST_MAX ? w->nr : WIDEST_MAX;
	}
	engine_reply_msg(in, rc, &rep.base);
	eng__widest_req__free_unpacked(req, NULL);
	free(w);
}

/* --- what snapshots hold, and what waits for parity --- */

enum { COUNT_MS = 1000 }; /* the service waits twice as long */

struct overhead_work {
	const Eng__OverheadReq *req;
	_Atomic uint64_t snapshot_bytes, parity_wait_bytes;
	_Atomic bool partial;
};

static int co_fn
overhead_count(struct target *t, void *arg)
{
	struct overhead_work *w = arg;
	const struct held_question q = {w->req->snaps_version, w->req->oldest_snap,
					w->req->newest_snap, xs_now_ns(t->xs) + COUNT_MS * MS_NS};
	struct cont_shard *cont;
	bool partial = true;
	uint64_t bytes = 0;

	/* The leader of a dkey notes its replicas, and every parity member has them. */
	htable_for_each (e, const struct ec_noted, node, &t->objs.ec->noted)
		if (uuid_compare(e->cont, w->req->cont.data) == 0)
			w->parity_wait_bytes +=
			    e->bytes * oclass_tolerance(daos_obj_id2class(e->oid));
	if (q.oldest_snap == 0 || !is_member(t, w->req->pool.data))
		return 0;
	if (cont_enter_known(&t->conts, w->req->pool.data, w->req->cont.data, &cont) == 0) {
		(void)cont_held_count(cont, &q, &bytes, &partial);
		cont_leave(cont);
	}
	w->snapshot_bytes += bytes;
	if (partial)
		w->partial = true;
	return 0;
}

static void co_fn
overhead_handle(struct rpc_in *in, void *arg)
{
	Eng__OverheadReq *req = eng__overhead_req__unpack(NULL, in->body_len, in->body);
	Eng__OverheadRep rep = ENG__OVERHEAD_REP__INIT;
	struct overhead_work w = {.req = req};
	int rc = -DER_PROTO;

	if (req != NULL && req->pool.len == sizeof(uuid_t) && req->cont.len == sizeof(uuid_t))
		rc = engine_each_target(arg, overhead_count, &w);
	rep.snapshot_bytes = w.snapshot_bytes;
	rep.parity_wait_bytes = w.parity_wait_bytes;
	rep.partial = w.partial;
	engine_reply_msg(in, rc, &rep.base);
	eng__overhead_req__free_unpacked(req, NULL);
}

int
engine_objects_register(struct engine *e)
{
	int rc = rpc_register(e->ep, OPC_ENG_WIDEST, widest_handle, e);

	return rc != 0 ? rc : rpc_register(e->ep, OPC_ENG_OVERHEAD, overhead_handle, e);
}

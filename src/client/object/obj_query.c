/*
 * Queries: the largest or smallest integer dkey, akey, extent; the newest epoch.
 *
 * A query for the dkey asks every group that was ever used and takes the best answer: first, at
 * once, the home group, which says which groups those are, and those that this client knows
 * already; then what is left. Below a given dkey only its group is asked.
 */
#define LOG_FACILITY "object"

#include <endian.h>
#include <string.h>

#include "client/event/event.h"
#include "client/object/obj_alias.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "proto/opcodes.h"

enum { PAUSE_MIN_MS = 5, PAUSE_MAX_MS = 1000 };

struct query {
	struct obj_rpc rpc;
	uint64_t flags;
	daos_key_t dkey;
	daos_key_t akey;
	bool want_set;
	struct obj_query_rep rep;
};

static int
query_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct query *q = container_of(r, struct query, rpc);
	struct obj_query m = {
	    .head = *head,
	    .query_flags = q->flags & ~OBJ_QUERY_COUNT,
	    .dkey = q->dkey,
	    .akey = q->akey,
	    .want_set = q->want_set,
	    .want_dkey_nr = (q->flags & OBJ_QUERY_COUNT) != 0,
	};

	obj_query_encode(w, &m);
	return 0;
}

static int
query_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct query *q = container_of(r, struct query, rpc);

	if (status == 0)
		return obj_query_rep_decode(buf, len, &q->rep);
	memset(&q->rep, 0, sizeof(q->rep));
	return status == -DER_NONEXIST ? 0 : status; /* nothing in this shard */
}

struct query_all {
	struct op *op;
	struct obj *obj;
	uint64_t flags;
	const daos_key_t *dkey; /* NULL unless named */
	daos_key_t akey;
	struct obj_groups asked; /* by the first round */
	struct obj_groups set;
	struct obj_found best;
};

/* Is what the reply says further out than the best so far? In one dkey, and akey, several members
 * may have something (data members of an erasure-coded object). */
static bool
query_better(const struct query_all *all, const struct obj_query_rep *rep)
{
	const struct obj_found *best = &all->best;
	uint64_t end = rep->recx.rx_idx + rep->recx.rx_nr;
	uint64_t best_end = best->recx.rx_idx + best->recx.rx_nr;
	bool min = (all->flags & DAOS_GET_MIN) != 0;

	if (rep->dkey != best->dkey)
		return min ? rep->dkey < best->dkey : rep->dkey > best->dkey;
	if (rep->akey != best->akey)
		return min ? rep->akey < best->akey : rep->akey > best->akey;
	return min ? rep->recx.rx_idx < best->recx.rx_idx : end > best_end;
}

static void
query_merge(struct query_all *all, const struct obj_query_rep *rep)
{
	struct obj_found *best = &all->best;

	if (rep->max_epoch > best->max_epoch)
		best->max_epoch = rep->max_epoch;
	if (!rep->found || (best->found && !query_better(all, rep)))
		return;
	best->found = true;
	best->dkey = rep->dkey;
	best->akey = rep->akey;
	best->recx = rep->recx;
}

/* Nobody who has parity is there: all data members together know as much. */
static int co_fn
query_data(struct query_all *all, struct query *q)
{
	int rc = 0;

	q->rpc.from = OBJ_FROM_DATA;
	for (uint32_t m = 0; rc == 0 && m < all->obj->ec.k; m++) {
		q->rpc.member = m;
		rc = obj_rpc_run(&q->rpc);
		if (rc == 0)
			query_merge(all, &q->rep);
		if (rc == 0 && m + 1 < all->obj->ec.k)
			all->best.dkey_nr += q->rep.dkey_nr;
	}
	return rc;
}

/* An erasure-coded object: whoever is there first, who has parity or all who have data. */
static int co_fn
query_coded(struct query_all *all, struct query *q)
{
	struct pool *pool = all->obj->cont->pool;
	uint64_t pause_ms = PAUSE_MIN_MS, begin_ns = xs_now_ns(all->op->ctx->xs);

	q->rpc.no_wait = true;
	for (;;) {
		uint32_t map_ver = atomic_load(&pool->map_ver);
		int rc;

		q->rpc.from = OBJ_FROM_PARITY;
		rc = obj_rpc_run(&q->rpc);
		if (rc == -DER_UNREACH)
			rc = query_data(all, q);
		if (rc != -DER_UNREACH)
			return rc;
		log_every(60000, LOG_LVL_ERR,
			  "object %016lx.%016lx: size: waits for ranks that are down",
			  all->obj->oid.hi, all->obj->oid.lo);
		rc = pool_refresh(all->op, pool, map_ver);
		if (rc == 0)
			rc = obj_rpc_hopeless(&q->rpc, begin_ns, false);
		if (rc == 0)
			rc = op_sleep(all->op, pause_ms * 1000000);
		if (rc != 0)
			return rc;
		if (pause_ms < PAUSE_MAX_MS)
			pause_ms *= 2;
	}
}

static int co_fn
query_group(struct query_all *all, uint32_t group, bool home)
{
	struct query q = {
	    .rpc =
		{
		    .op = all->op,
		    .obj = all->obj,
		    .group = group,
		    .dkey = all->dkey,
		    .opc = OPC_OBJ_QUERY_KEY,
		    .build = query_build,
		    .reply = query_reply,
		},
	    .flags = all->flags,
	    .dkey = all->dkey != NULL ? *all->dkey : (daos_key_t){0},
	    .akey = all->akey,
	    .want_set = home,
	};
	int rc;

	rc = obj_is_ec(all->obj) ? query_coded(all, &q) : obj_rpc_run(&q.rpc);
	if (rc == 0 && home)
		rc = obj_groups_take(all->obj, &q.rep.set, &all->set);
	if (rc == 0) {
		query_merge(all, &q.rep);
		all->best.dkey_nr += q.rep.dkey_nr;
	}
	return rc;
}

static int co_fn
query_first(void *arg, uint32_t i)
{
	struct query_all *all = arg;
	uint32_t number = obj_groups_at(&all->asked, i);

	return query_group(all, obj_group_at(all->obj, number), number == 0);
}

static int co_fn
query_second(void *arg, uint32_t i)
{
	struct query_all *all = arg;
	uint32_t number = obj_groups_at(&all->set, i);

	if (obj_groups_have(&all->asked, number, number))
		return 0;
	return query_group(all, obj_group_at(all->obj, number), false);
}

int co_fn
obj_query(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
	  const daos_key_t *akey, struct obj_found *ret_found)
{
	struct query_all all = {.op = op, .obj = obj, .flags = flags, .dkey = dkey};
	uint32_t nr;
	int rc = 0;

	if (tx_rw_of(op) != NULL && flags != 0 && tx_changed(tx_rw_of(op), obj, dkey))
		return tx_result(tx_rw_of(op),
				 tx_query_merged(op, obj, flags, dkey, akey, ret_found));
	if (akey != NULL)
		all.akey = *akey;
	if (obj->shape.group_nr == 1 || dkey != NULL) {
		if (tx_rw_of(op) != NULL && flags != 0)
			rc = tx_query(op, obj, dkey, NULL);
		if (rc == 0)
			rc = query_group(&all, obj_group_of(obj, dkey), false);
	} else {
		all.asked = obj_groups_guess(obj);
		if (tx_rw_of(op) != NULL) { /* what is in no group yet is read, too */
			all.asked = (struct obj_groups){.prefix = obj->shape.group_nr};
			rc = flags != 0 ? tx_query(op, obj, NULL, NULL) : 0;
		}
		if (rc == 0)
			rc = op_for_each(obj_groups_nr(&all.asked), OBJ_PAR_MAX, query_first, &all);
		if (rc == 0)
			obj_groups_note(obj, &all.set);
		nr = obj_groups_nr(&all.set);
		if (rc == 0 && !(all.set.nr == 0 && all.set.prefix <= all.asked.prefix))
			rc = op_for_each(nr, OBJ_PAR_MAX, query_second, &all);
	}
	if (rc == 0)
		*ret_found = all.best;
	return tx_rw_of(op) != NULL ? tx_result(tx_rw_of(op), rc) : rc;
}

/* Any read will do: this one is of the size of a value. */
int co_fn
obj_epoch_now(struct op *op, struct obj *obj, const daos_key_t *dkey)
{
	uint64_t zero = 0, size = 0;
	daos_iod_t iod = {.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct obj_io io = {
	    .dkey = dkey, .iod_nr = 1, .iods = &iod, .sizes = &size, .size_only = true};

	d_iov_set(&iod.iod_name, &zero, sizeof(zero));
	op->epoch = OBJ_EPOCH_NOW;
	return obj_fetch_plain(op, obj, &io);
}

/* --- public calls --- */

struct query_args {
	daos_handle_t oh;
	daos_handle_t th;
	uint64_t flags;
	daos_key_t *dkey;
	daos_key_t *akey;
	daos_recx_t *recx;
};

static bool
key_has_room(const daos_key_t *key)
{
	return key != NULL && key->iov_buf != NULL && key->iov_buf_len >= sizeof(uint64_t);
}

static bool
names_akey(uint64_t flags)
{
	return (flags & DAOS_GET_RECX) && !(flags & DAOS_GET_AKEY);
}

static int
query_check(struct op *op, const struct obj *obj, const struct query_args *args)
{
	uint64_t f = args->flags;
	bool max = (f & DAOS_GET_MAX) != 0, min = (f & DAOS_GET_MIN) != 0;
	int rc = tx_join(op, obj->cont, args->th, false);

	if (rc != 0)
		return rc;
	if (max == min || (f & OBJ_QUERY_COUNT) != 0 ||
	    !(f & (DAOS_GET_DKEY | DAOS_GET_AKEY | DAOS_GET_RECX)))
		return -DER_INVAL;
	if (((f & DAOS_GET_DKEY) && !(daos_is_dkey_uint64(obj->oid) && key_has_room(args->dkey))) ||
	    ((f & DAOS_GET_AKEY) && !(daos_is_akey_uint64(obj->oid) && key_has_room(args->akey))) ||
	    ((f & DAOS_GET_RECX) && args->recx == NULL))
		return -DER_INVAL;
	if (!(f & DAOS_GET_DKEY))
		rc = obj_check_dkey(obj, args->dkey);
	if (rc == 0 && names_akey(f))
		rc = obj_check_akey(obj, args->akey);
	return rc;
}

static void
key_put_u64(daos_key_t *key, uint64_t v, bool found)
{
	memcpy(key->iov_buf, &v, sizeof(v));
	key->iov_len = found ? sizeof(v) : 0;
}

static int co_fn
query_run(struct op *op, struct obj *obj, const struct query_args *args)
{
	CLEANUP(aliases_fini)
	struct aliases aliases = {.op = op, .obj = obj};
	daos_key_t *dkey = args->flags & DAOS_GET_DKEY ? NULL : args->dkey;
	daos_key_t *akey = names_akey(args->flags) ? args->akey : NULL;
	struct obj_found found;
	int rc = alias_pair(&aliases, &dkey, &akey);

	if (rc == 0)
		rc = obj_query(op, obj, args->flags, dkey, akey, &found);
	if (rc != 0)
		return rc;
	if (!found.found)
		found = (struct obj_found){0};
	if (args->flags & DAOS_GET_DKEY)
		key_put_u64(args->dkey, found.dkey, found.found);
	if (args->flags & DAOS_GET_AKEY)
		key_put_u64(args->akey, found.akey, found.found);
	if (args->flags & DAOS_GET_RECX)
		*args->recx = found.recx;
	return 0;
}

static int co_fn
query_op(struct op *op, void *arg)
{
	struct query_args *args = arg;
	struct obj *obj = obj_hdl_get(op->ctx->client, args->oh);
	int rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = query_check(op, obj, args);
	if (rc == 0)
		rc = query_run(op, obj, args);
	obj_hdl_put(op->ctx->client, args->oh);
	return rc;
}

int
daos_obj_query_key(daos_handle_t oh, daos_handle_t th, uint64_t flags, daos_key_t *dkey,
		   daos_key_t *akey, daos_recx_t *recx, daos_event_t *ev)
{
	struct query_args args = {
	    .oh = oh, .th = th, .flags = flags, .dkey = dkey, .akey = akey, .recx = recx};

	return op_run(ev, query_op, &args, sizeof(args));
}

struct max_epoch_args {
	daos_handle_t oh;
	daos_handle_t th;
	daos_epoch_t *epoch;
};

static int co_fn
max_epoch_op(struct op *op, void *arg)
{
	struct max_epoch_args *args = arg;
	struct obj *obj = obj_hdl_get(op->ctx->client, args->oh);
	struct obj_found found;
	int rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = tx_join(op, obj->cont, args->th, false);
	if (rc == 0)
		rc = obj_query(op, obj, 0, NULL, NULL, &found);
	if (rc == 0)
		*args->epoch = found.max_epoch;
	obj_hdl_put(op->ctx->client, args->oh);
	return rc;
}

int
daos_obj_query_max_epoch(daos_handle_t oh, daos_handle_t th, daos_epoch_t *epoch, daos_event_t *ev)
{
	struct max_epoch_args args = {.oh = oh, .th = th, .epoch = epoch};

	if (epoch == NULL)
		return -DER_INVAL;
	return op_run(ev, max_epoch_op, &args, sizeof(args));
}

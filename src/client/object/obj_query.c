/*
 * Queries: the largest or smallest integer dkey, akey, extent; the newest epoch.
 *
 * A query for the dkey asks every group that was ever used and takes the best answer. It first asks
 * the home group, which says which groups those are, together with a few that this client knows
 * already. If only the last dkey matters and the array has a limit, it then asks that dkey's group,
 * which is usually enough. Below a given dkey only its group is asked.
 */
#define LOG_FACILITY "object"

#include <endian.h>
#include <string.h>
#include <sys/param.h>

#include "client/event/event.h"
#include "client/object/obj_alias.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "proto/opcodes.h"
#include "runtime/co_share.h"

enum { PAUSE_MIN_MS = 5, PAUSE_MAX_MS = 1000, SHARE_PATIENCE_MS = 1000 };

struct query {
	struct obj_rpc rpc;
	struct obj_query m; /* all but the head */
	struct obj_query_rep rep;
};

static int
query_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct query *q = container_of(r, struct query, rpc);

	q->m.head = *head;
	obj_query_encode(w, &q->m);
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
	const daos_key_t *dkey; /* NULL unless named */
	struct obj_query m; /* all but the head; only the home group gets want_set, want_summary */
	struct obj_groups asked;
	struct obj_query_rep best;
};

/* Nobody who has parity is there: all data members together know as much. Their counts of dkeys
 * overlap, so the largest one stands for all. That many chunks still hold all the data. */
static int co_fn
query_data(struct query_all *all, struct query *q)
{
	struct obj_query_rep sum = {0};
	uint64_t dkey_nr = 0;
	int rc = 0;

	q->rpc.from = OBJ_FROM_DATA;
	for (uint32_t m = 0; rc == 0 && m < all->obj->ec.k; m++) {
		q->rpc.member = m;
		rc = obj_rpc_run(&q->rpc);
		if (rc == 0)
			obj_query_rep_merge(&sum, &q->rep, q->m.query_flags);
		dkey_nr = MAX(dkey_nr, q->rep.dkey_nr);
	}
	q->rep = sum;
	q->rep.dkey_nr = dkey_nr;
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
query_group(struct query_all *all, uint32_t number, struct obj_query_rep *best)
{
	struct query q = {
	    .rpc =
		{
		    .op = all->op,
		    .obj = all->obj,
		    .group = obj_group_at(all->obj, number),
		    .dkey = all->dkey,
		    .opc = OPC_OBJ_QUERY_KEY,
		    .with_cap = number != 0 && all->dkey == NULL, /* it is rarely asked */
		    .build = query_build,
		    .reply = query_reply,
		},
	    .m = all->m,
	};
	int rc;

	q.m.want_set &= number == 0;
	q.m.want_summary &= number == 0;
	rc = obj_is_ec(all->obj) ? query_coded(all, &q) : obj_rpc_run(&q.rpc);
	if (rc == 0)
		obj_query_rep_merge(best, &q.rep, q.m.query_flags);
	return rc;
}

/* --- several groups --- */

struct round {
	struct obj_spread spread;
	struct query_all *all;
};

static int co_fn
round_ask(struct obj_spread *s, uint32_t number, struct op_ident *ident)
{
	return query_group(container_of(s, struct round, spread)->all, number, &s->found);
}

static int co_fn
round_run(void *arg)
{
	return obj_spread_run(arg);
}

/* Calls of this context that wait for the same groups share one round. */
static int co_fn
round_share(struct round *r)
{
	const struct query_all *all = r->all;
	struct obj_query m = all->m;
	uint8_t key[256];
	struct codec_wr w;

	m.head.oid = all->obj->oid;
	m.head.epoch = tx_read_epoch(all->op, all->obj->cont);
	codec_wr_init_fixed(&w, key, sizeof(key));
	codec_wr_u64(&w, (uintptr_t)all->obj->cont);
	codec_wr_bytes(&w, r->spread.set, sizeof(*r->spread.set));
	codec_wr_bytes(&w, &all->asked, sizeof(all->asked));
	obj_query_encode(&w, &m);
	if (codec_wr_err(&w) != 0 || all->op->tx != NULL || m.revoke != 0)
		return round_run(&r->spread);
	return co_share(&all->op->ctx->shared,
			&(struct co_question){.key = key,
					      .key_len = w.len,
					      .run = round_run,
					      .arg = &r->spread,
					      .answer = &r->spread.found,
					      .answer_len = sizeof(r->spread.found),
					      .patience_ns = SHARE_PATIENCE_MS * 1000000ull});
}

/* Ask those groups of a set that have not been asked yet. */
static int co_fn
query_set(struct query_all *all, const struct obj_groups *set)
{
	struct round r = {.spread = {.op = all->op,
				     .obj = all->obj,
				     .set = set,
				     .except = &all->asked,
				     .req.query = all->m,
				     .ask = round_ask},
			  .all = all};
	int rc;

	if (obj_groups_nr(set) == 1)
		return all->asked.prefix == 0 ? query_group(all, 0, &all->best) : 0;
	if (memcmp(set, &all->asked, sizeof(*set)) == 0)
		return 0;
	rc = round_share(&r);
	if (rc == 0)
		obj_query_rep_merge(&all->best, &r.spread.found, all->m.query_flags);
	return rc;
}

/* Ask the group of the limit. *ret_enough: no other group can have a higher dkey than was found. */
static int co_fn
query_limit(struct query_all *all, const struct obj_groups *set, bool *ret_enough)
{
	const uint64_t limit = all->best.limit;
	uint32_t number;
	int rc = 0;

	obj_groups_span(all->obj, limit, limit, &number, &(uint32_t){0});
	if (number != 0 && !(all->best.found && all->best.dkey > limit) &&
	    obj_groups_have(set, number, number)) {
		obj_groups_add(&all->asked, all->obj->shape.group_nr, number, number, false);
		rc = query_group(all, number, &all->best);
	}
	*ret_enough = all->best.found && all->best.dkey >= limit;
	return rc;
}

/* The home group, and then the groups that it names. */
static int co_fn
query_used(struct query_all *all, uint64_t flags, struct obj_found *found)
{
	struct obj *obj = all->obj;
	struct obj_groups first = obj_groups_guess(obj);
	bool summary = obj_has_summary(obj), enough = false;
	int rc;

	if (!summary && obj->shape.group_size > 1) { /* it keeps no set */
		found->set = first;
		return query_set(all, &found->set);
	}
	if (summary || obj_groups_nr(&first) > OBJ_SPREAD_MAX / 2)
		first = obj_groups_first(1);
	all->m.want_summary = summary;
	all->m.want_set = !summary;
	rc = query_set(all, &first);
	all->m.want_summary = all->m.want_set = false;
	all->asked = first;
	if (rc == 0)
		rc = obj_groups_take(obj, &all->best.set, &found->set);
	if (rc != 0 || ((flags & OBJ_QUERY_ANY) && all->best.found))
		return rc;
	found->summarized = summary && all->best.set.prefix != 0;
	obj_groups_note(obj, &found->set);
	if ((flags & OBJ_QUERY_LAST) && all->best.limit != 0)
		rc = query_limit(all, &found->set, &enough);
	if (rc != 0 || enough)
		return rc;
	found->asked_nr = obj_groups_nr(&found->set);
	return query_set(all, &found->set);
}

/*
 * A transaction depends on the unused groups staying empty. It reads them all, or else the summary,
 * with a read timestamp that keeps a later change of it above the epoch.
 */
static int co_fn
query_in_tx(struct query_all *all, uint64_t flags, struct obj_found *found)
{
	struct obj *obj = all->obj;
	struct tx_rw *rw = flags != 0 ? tx_rw_of(all->op) : NULL;
	uint64_t seen;
	int rc = 0;

	found->set = obj_groups_first(obj->shape.group_nr);
	if (!obj_has_summary(obj)) {
		rc = rw != NULL ? tx_query(all->op, obj, NULL, NULL) : 0;
		return rc != 0 ? rc : query_set(all, &found->set);
	}
	rc = obj_groups_get(all->op, obj, &found->set, &seen);
	for (uint32_t i = 0; rc == 0 && rw != NULL && i < obj_groups_nr(&found->set); i++)
		rc = tx_add_read(rw, obj, obj_group_at(obj, obj_groups_at(&found->set, i)), NULL,
				 NULL);
	return rc != 0 ? rc : query_set(all, &found->set);
}

static int co_fn
query_once(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
	   const daos_key_t *akey, struct obj_found *ret_found)
{
	struct query_all all = {
	    .op = op,
	    .obj = obj,
	    .dkey = dkey,
	    .m = {.query_flags = flags & ~OBJ_QUERY_OWN,
		  .dkey = dkey != NULL ? *dkey : (daos_key_t){0},
		  .akey = akey != NULL ? *akey : (daos_key_t){0},
		  .want_span = (flags & OBJ_QUERY_SPAN) != 0 && daos_is_array(obj->oid),
		  .want_dkey_nr = (flags & OBJ_QUERY_COUNT) != 0},
	};
	struct tx_rw *rw = tx_rw_of(op);
	struct obj_found found = {0};
	int rc = 0;

	if (obj->shape.group_nr == 1 || dkey != NULL) {
		if (rw != NULL && flags != 0)
			rc = tx_query(op, obj, dkey, NULL);
		if (rc == 0)
			rc = query_group(&all, obj_group_number(obj, obj_group_of(obj, dkey)),
					 &all.best);
	} else if (rw != NULL || (op->tx != NULL && obj_has_summary(obj))) {
		rc = query_in_tx(&all, flags, &found);
	} else {
		rc = query_used(&all, flags, &found);
	}
	found.found = all.best.found;
	found.dkey = all.best.dkey;
	found.akey = all.best.akey;
	found.recx = all.best.recx;
	found.max_epoch = all.best.max_epoch;
	found.dkey_nr = all.best.dkey_nr;
	found.span = all.best.span;
	found.punch_stamp = all.best.punch_stamp;
	if (rc == 0)
		*ret_found = found;
	return rc;
}

/* A group is busy while the write of a dead process is being cut. The answers of the others may be
 * from before the cut, so all are asked again. */
int co_fn
obj_query(struct op *op, struct obj *obj, uint64_t flags, const daos_key_t *dkey,
	  const daos_key_t *akey, struct obj_found *ret_found)
{
	struct tx_rw *rw = tx_rw_of(op);
	int rc;

	if (rw != NULL && flags != 0 && tx_changed(rw, obj, dkey))
		return tx_result(rw, tx_query_merged(op, obj, flags, dkey, akey, ret_found));
	rc = query_once(op, obj, flags, dkey, akey, ret_found);
	return rw != NULL ? tx_result(rw, rc) : rc;
}

int co_fn
obj_query_revoking(struct op *op, struct obj *obj, const struct obj_groups *set, uint64_t proof,
		   uint64_t *ret_dkey)
{
	struct query_all all = {
	    .op = op,
	    .obj = obj,
	    .m = {.query_flags = DAOS_GET_MAX | DAOS_GET_DKEY, .revoke = proof},
	    .asked = obj_groups_first(1), /* the home group takes no proofs */
	};
	int rc = query_set(&all, set);

	*ret_dkey = all.best.dkey;
	return rc;
}

/* A handle that may only write cannot query, and a damaged array must still be removable. */
static int co_fn
punch_announce(struct query_all *all, struct obj_found *ret_found)
{
	struct obj_found found = {.set = obj_groups_first(1), .truncation = all->m.truncation};
	int rc;

	*ret_found = (struct obj_found){0};
	if (all->op->tx != NULL || !daos_is_array(all->obj->oid))
		return 0;
	rc = all->obj->shape.group_nr == 1 ? query_group(all, 0, &all->best)
					   : query_used(all, 0, &found);
	found.dkey = all->best.found ? all->best.dkey : 0;
	found.found = rc == 0 && all->best.found;
	if (rc != -DER_NO_PERM)
		*ret_found = found;
	return rc == -DER_NO_PERM || rc == -DER_DATA_LOSS || rc == -DER_CSUM ? 0 : rc;
}

int co_fn
obj_spans_end(struct op *op, struct obj *obj)
{
	return punch_announce(&(struct query_all){.op = op, .obj = obj, .m.punches = true},
			      &(struct obj_found){0});
}

int co_fn
obj_truncation_begin(struct op *op, struct obj *obj, uint64_t size, struct obj_found *ret_found)
{
	struct query_all all = {.op = op,
				.obj = obj,
				.m = {.query_flags = DAOS_GET_MAX | DAOS_GET_DKEY,
				      .punches = true,
				      .span = {size, UINT64_MAX}}};

	if (obj_has_append(obj))
		all.m.truncation = env_rand_below(xs_env(op->ctx->xs), UINT64_MAX) + 1;
	return punch_announce(&all, ret_found);
}

/* This client's clock has passed the epochs of the punches. A group that misses the end waits for
 * the span to expire. */
void co_fn
obj_truncation_end(struct op *op, struct obj *obj, const struct obj_found *found)
{
	struct query_all all = {.op = op,
				.obj = obj,
				.m = {.punches = true,
				      .span.first = client_hlc(op->ctx->client),
				      .truncation = found->truncation}};
	const uint64_t deadline_ns = op->deadline_ns;

	if (found->truncation == 0)
		return;
	op->deadline_ns = xs_now_ns(op->ctx->xs) + OBJ_SPAN_MS * 1000000ull;
	(void)query_set(&all, &found->set);
	op->deadline_ns = deadline_ns;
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
	if (max == min || (f & OBJ_QUERY_OWN) != 0 ||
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
	OBJ_PIN(obj, op->ctx->client, args->oh);
	int rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = query_check(op, obj, args);
	if (rc == 0)
		rc = query_run(op, obj, args);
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
	OBJ_PIN(obj, op->ctx->client, args->oh);
	struct obj_found found;
	int rc;

	if (obj == NULL)
		return -DER_NO_HDL;
	rc = tx_join(op, obj->cont, args->th, false);
	if (rc == 0)
		rc = obj_query(op, obj, 0, NULL, NULL, &found);
	if (rc == 0)
		*args->epoch = found.max_epoch;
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

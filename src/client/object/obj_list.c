/*
 * Listings.
 *
 * A dkey listing walks the groups one after the other, those that were ever used. The public anchor
 * holds the number of the group, counted from the home group on, and, opaque, the position inside
 * it that the engine returned; bytes behind that give the end of the walk, for listings that were
 * split into parts:
 *
 *	da_type    ZERO at the start, KEY on the way, EOF
 *	da_shard   group
 *	da_buf     0-95 the engine's anchor, 96-99 group behind the last (0 = all), little-endian
 *
 * Which groups come next is asked again by each call that gets to the end of one: the anchor may
 * come from another process, which saw more than this one.
 *
 * akeys and extents belong to one dkey and so to one group.
 */
#define LOG_FACILITY "object"

#include <string.h>

#include "base/le.h"
#include "client/event/event.h"
#include "client/object/obj_alias.h"
#include "client/object/obj_internal.h"
#include "client/tx/tx_rw.h"
#include "base/cleanup.h"
#include "base/err.h"
#include "base/iov.h"
#include "proto/opcodes.h"

enum {
	ANCHOR_END_OFF = OBJ_ANCHOR_BYTES,
	LIST_BYTES_MAX = 32 * 1024, /* keys of one reply */
};
static_assert(ANCHOR_END_OFF + 4 <= DAOS_ANCHOR_BUF_MAX, "both positions fit the public anchor");

static uint32_t
anchor_end(const daos_anchor_t *anchor)
{
	return get32(anchor->da_buf + ANCHOR_END_OFF);
}

static void
anchor_set_end(daos_anchor_t *anchor, uint32_t end)
{
	put32(anchor->da_buf + ANCHOR_END_OFF, end);
}

/* --- one request --- */

struct list_rpc {
	struct obj_rpc rpc;
	struct obj_list m; /* all but the head */
	int (*take)(struct list_rpc *l, const struct obj_list_rep *rep);
	void *arg;
	/* of the reply */
	uint8_t anchor[OBJ_ANCHOR_BYTES];
	bool eof;
	struct obj_groups set; /* if asked for */
};

static int
list_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	struct list_rpc *l = container_of(r, struct list_rpc, rpc);

	l->m.head = *head;
	obj_list_encode(w, &l->m);
	return 0;
}

static int
list_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	struct list_rpc *l = container_of(r, struct list_rpc, rpc);
	struct obj_scratch scratch;
	struct obj_list_rep rep;
	int rc;

	if (status != 0) {
		l->eof = true;
		l->set = obj_groups_initial(r->obj);
		return status == -DER_NONEXIST ? 0 : status; /* nothing in this shard */
	}
	obj_scratch_init(&scratch);
	rc = obj_list_rep_decode(buf, len, l->m.kind, &scratch, &rep);
	if (rc == 0 && rep.nr > l->m.max_nr)
		rc = -DER_PROTO;
	if (rc == 0) {
		memcpy(l->anchor, rep.anchor, sizeof(l->anchor));
		l->eof = rep.eof;
		rc = obj_groups_take(r->obj, &rep.set, &l->set);
	}
	if (rc == 0) {
		rc = l->take(l, &rep);
	}
	obj_scratch_fini(&scratch);
	return rc;
}

static int co_fn
list_send(struct list_rpc *l, struct op *op, struct obj *obj, uint32_t group,
	  const daos_anchor_t *anchor)
{
	l->rpc.op = op;
	l->rpc.obj = obj;
	l->rpc.group = group;
	l->rpc.dkey = l->m.dkey.iov_buf != NULL ? &l->m.dkey : NULL;
	l->rpc.opc = OPC_OBJ_LIST;
	l->rpc.build = list_build;
	l->rpc.reply = list_reply;
	memcpy(l->m.anchor, anchor->da_buf, OBJ_ANCHOR_BYTES);
	return obj_rpc_run(&l->rpc);
}

/* Move on by what the reply said. False: at the end of this group. */
static bool
anchor_advance(daos_anchor_t *anchor, const struct list_rpc *l)
{
	anchor->da_type = DAOS_ANCHOR_TYPE_KEY;
	memcpy(anchor->da_buf, l->anchor, OBJ_ANCHOR_BYTES);
	return !l->eof;
}

/* To the next group of the set, or to the end. */
static void
anchor_next_group(daos_anchor_t *anchor, const struct obj_groups *set, uint32_t end)
{
	uint32_t next;

	memset(anchor->da_buf, 0, OBJ_ANCHOR_BYTES);
	if (obj_groups_next(set, (uint32_t)anchor->da_shard + 1, &next) && next < end)
		anchor->da_shard = (uint16_t)next;
	else
		anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
}

/* --- keys --- */

/* Where the keys go. */
struct key_sink {
	daos_key_desc_t *kds;
	uint32_t nr;
	uint32_t max;
	struct iov_iter it;
	uint64_t bytes;
	uint64_t room;
	uint64_t key2big; /* the next key needs this many bytes */
	/* dkeys with the beginning of an array; akey NULL: without */
	const daos_key_t *akey;
	uint32_t value_len;
	uint8_t *values;
	bool *there;
};

static int
keys_take(struct list_rpc *l, const struct obj_list_rep *rep)
{
	struct key_sink *sink = l->arg;
	uint32_t i;

	sink->key2big = rep->nr == 0 ? rep->key2big : 0;
	for (i = 0; i < rep->nr; i++) {
		const daos_key_t *key = &rep->keys[i];

		if (key->iov_len > sink->room - sink->bytes)
			return -DER_PROTO;
		iov_iter_write(&sink->it, key->iov_buf, key->iov_len);
		sink->bytes += key->iov_len;
		if (sink->akey != NULL) {
			const d_iov_t *value = &rep->values[i];
			uint8_t *to = sink->values + (size_t)sink->nr * sink->value_len;

			if (value->iov_len > sink->value_len)
				return -DER_PROTO;
			sink->there[sink->nr] = value->iov_len > 0;
			memset(to, 0, sink->value_len);
			if (sink->there[sink->nr])
				memcpy(to, value->iov_buf, value->iov_len);
		}
		sink->kds[sink->nr].kd_key_len = key->iov_len;
		sink->kds[sink->nr++].kd_val_type = 0;
	}
	return 0;
}

/* Fill the sink from where the anchor stands, group after group. */
static int co_fn
keys_walk(struct op *op, struct obj *obj, const daos_key_t *dkey, daos_anchor_t *anchor,
	  struct key_sink *sink)
{
	uint32_t end = anchor_end(anchor);
	struct obj_groups set = {0};
	uint64_t seen;
	int rc = 0;

	if (end == 0 || end > obj->shape.group_nr)
		end = obj->shape.group_nr;
	if (dkey != NULL) {
		anchor->da_shard = (uint16_t)obj_group_number(obj, obj_group_of(obj, dkey));
		end = (uint32_t)anchor->da_shard + 1;
	}
	if (anchor->da_shard >= end)
		return -DER_INVAL;
	while (sink->nr < sink->max && anchor->da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct list_rpc l = {.take = keys_take, .arg = sink};
		uint64_t room = sink->room - sink->bytes;

		l.m.kind = sink->akey != NULL ? OBJ_LIST_VALUE
			   : dkey == NULL     ? OBJ_LIST_DKEY
					      : OBJ_LIST_AKEY;
		l.m.max_nr = sink->max - sink->nr;
		if (l.m.max_nr > OBJ_LIST_MAX)
			l.m.max_nr = OBJ_LIST_MAX;
		l.m.max_bytes = room > LIST_BYTES_MAX ? LIST_BYTES_MAX : (uint32_t)room;
		l.m.want_set = anchor->da_shard == 0 && end > 1 && !obj_has_summary(obj);
		if (dkey != NULL)
			l.m.dkey = *dkey;
		if (sink->akey != NULL) {
			l.m.akey = *sink->akey;
			l.m.value_len = sink->value_len;
		}
		rc = list_send(&l, op, obj, obj_group_at(obj, anchor->da_shard), anchor);
		if (rc != 0)
			break;
		if (sink->key2big != 0) {
			/* What is there already is returned; the key comes first next time. */
			if (sink->nr > 0)
				break;
			sink->kds[0].kd_key_len = sink->key2big;
			return -DER_KEY2BIG;
		}
		if (l.m.want_set)
			set = l.set;
		if (tx_rw_of(op) != NULL) /* what is in no group yet is read, too */
			set = (struct obj_groups){.prefix = obj->shape.group_nr};
		if (anchor_advance(anchor, &l))
			continue;
		if (set.prefix == 0 && (uint32_t)anchor->da_shard + 1 < end)
			rc = obj_groups_get(op, obj, &set, &seen);
		if (rc != 0)
			break;
		anchor_next_group(anchor, &set, end);
	}
	/* An error after some keys is met again by the next call, if it lasts. */
	return sink->nr > 0 ? 0 : rc;
}

void
obj_anchor_range(const struct obj *obj, const daos_anchor_t *anchor, uint32_t *ret_first,
		 uint32_t *ret_end)
{
	uint32_t end = anchor_end(anchor);

	*ret_first = anchor->da_shard;
	*ret_end = end == 0 || end > obj->shape.group_nr ? obj->shape.group_nr : end;
}

int co_fn
obj_list_keys(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
	      daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor)
{
	bool done = false;
	int rc = 0;

	if (tx_rw_of(op) != NULL && anchor->da_type != DAOS_ANCHOR_TYPE_EOF)
		rc = tx_list_keys(op, obj, dkey, nr, kds, sgl, anchor, &done);
	if (rc == 0 && !done)
		rc = obj_list_keys_plain(op, obj, dkey, nr, kds, sgl, anchor);
	return tx_rw_of(op) != NULL ? tx_result(tx_rw_of(op), rc) : rc;
}

/* sink: what it has to hold of each. */
static int co_fn
keys_list(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
	  daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor, struct key_sink sink)
{
	struct sgl_vec vec;
	int rc;

	sink.kds = kds;
	sink.max = *nr;
	sink.room = sgl_room_bytes(sgl);

	if (anchor->da_type == DAOS_ANCHOR_TYPE_EOF) {
		*nr = 0;
		return 0;
	}
	sgl_vec_init(&vec);
	rc = sgl_to_vec(sgl, true, sink.room, &vec);
	if (rc == 0) {
		iov_iter_init(&sink.it, vec.iov, (int)vec.nr);
		rc = keys_walk(op, obj, dkey, anchor, &sink);
	}
	sgl_vec_fini(&vec);
	if (rc != 0)
		return rc; /* the caller may try again with all as it is */
	*nr = sink.nr;
	sgl_set_filled(sgl, sink.bytes);
	return 0;
}

int co_fn
obj_list_keys_plain(struct op *op, struct obj *obj, const daos_key_t *dkey, uint32_t *nr,
		    daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor)
{
	return keys_list(op, obj, dkey, nr, kds, sgl, anchor, (struct key_sink){0});
}

/* --- extents --- */

struct recx_sink {
	daos_size_t *size;
	daos_recx_t *recxs;
	daos_epoch_range_t *eprs;
	uint32_t nr;
	uint32_t max;
};

static int
recxs_take(struct list_rpc *l, const struct obj_list_rep *rep)
{
	struct recx_sink *sink = l->arg;
	uint32_t i;

	for (i = 0; i < rep->nr; i++) {
		if (sink->recxs != NULL)
			sink->recxs[sink->nr] = rep->recxs[i];
		if (sink->eprs != NULL) {
			sink->eprs[sink->nr].epr_lo = rep->epochs[i];
			sink->eprs[sink->nr].epr_hi = rep->epochs[i];
		}
		if (sink->size != NULL)
			*sink->size = rep->rec_sizes[i];
		sink->nr++;
	}
	return 0;
}

struct recx_args {
	daos_handle_t oh;
	daos_handle_t th;
	daos_key_t *dkey;
	daos_key_t *akey;
	daos_size_t *size;
	uint32_t *nr;
	daos_recx_t *recxs;
	daos_epoch_range_t *eprs;
	daos_anchor_t *anchor;
	bool descending;
};

static int co_fn
recx_walk(struct op *op, struct obj *obj, struct recx_args *args)
{
	struct recx_sink sink = {
	    .size = args->size, .recxs = args->recxs, .eprs = args->eprs, .max = *args->nr};
	daos_anchor_t *anchor = args->anchor;
	uint32_t group = obj_group_of(obj, args->dkey);
	int rc = 0;

	if (sink.size != NULL)
		*sink.size = 0;
	anchor->da_shard = (uint16_t)group;
	while (rc == 0 && sink.nr < sink.max && anchor->da_type != DAOS_ANCHOR_TYPE_EOF) {
		struct list_rpc l = {.take = recxs_take, .arg = &sink};

		l.m.kind = OBJ_LIST_RECX;
		l.m.descending = args->descending;
		l.m.max_nr = sink.max - sink.nr;
		if (l.m.max_nr > OBJ_LIST_MAX)
			l.m.max_nr = OBJ_LIST_MAX;
		l.m.max_bytes = LIST_BYTES_MAX;
		l.m.dkey = *args->dkey;
		l.m.akey = *args->akey;
		rc = list_send(&l, op, obj, group, anchor);
		if (rc == 0 && !anchor_advance(anchor, &l))
			anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	}
	*args->nr = sink.nr;
	return sink.nr > 0 ? 0 : rc;
}

int co_fn
obj_list_recxs_plain(struct op *op, struct obj *obj, const daos_key_t *dkey, const daos_key_t *akey,
		     daos_size_t *size, uint32_t *nr, daos_recx_t *recxs, daos_anchor_t *anchor)
{
	struct recx_args args = {
	    .dkey = (daos_key_t *)dkey,
	    .akey = (daos_key_t *)akey,
	    .size = size,
	    .nr = nr,
	    .recxs = recxs,
	    .anchor = anchor,
	};

	return recx_walk(op, obj, &args);
}

/* Within a transaction. */
static int co_fn
recx_tx(struct op *op, struct obj *obj, struct recx_args *args)
{
	struct tx_rw *rw = tx_rw_of(op);
	daos_anchor_t *anchor = args->anchor;
	int rc;

	if (anchor->da_type == DAOS_ANCHOR_TYPE_EOF) {
		*args->nr = 0;
		return 0;
	}
	if (anchor->da_sub_anchors != 0 ||
	    (anchor->da_type == DAOS_ANCHOR_TYPE_ZERO && tx_changed(rw, obj, args->dkey)))
		return tx_list_recxs(op, obj, args->dkey, args->akey, args->size, args->nr,
				     args->recxs, args->eprs, anchor, args->descending);
	rc = tx_query(op, obj, args->dkey, args->akey);
	return rc != 0 ? rc : recx_walk(op, obj, args);
}

static int co_fn
recx_list(struct op *op, struct obj *obj, struct recx_args *args)
{
	struct tx_rw *rw = tx_rw_of(op);

	return rw != NULL ? tx_result(rw, recx_tx(op, obj, args)) : recx_walk(op, obj, args);
}

static bool
recx_meets(const daos_recx_t *a, const daos_iod_t *iod)
{
	for (const daos_recx_t *b = iod->iod_recxs; b < iod->iod_recxs + iod->iod_nr; b++)
		if (b->rx_nr > 0 && a->rx_idx < b->rx_idx + b->rx_nr &&
		    b->rx_idx < a->rx_idx + a->rx_nr)
			return true;
	return false;
}

/* A listing from the end costs as much as there is data. A fetch of an erasure-coded array would
 * cost as much as there are cells in the extents. */
int co_fn
obj_has_records(struct op *op, struct obj *obj, daos_key_t *dkey, daos_iod_t *iod, bool *ret_has)
{
	enum { PAGE = 128 };
	daos_recx_t found[PAGE];
	daos_anchor_t anchor = {0};
	uint64_t lowest = UINT64_MAX;
	bool has = false, below = false;
	daos_size_t size;
	uint32_t nr;
	struct recx_args args = {.dkey = dkey,
				 .akey = &iod->iod_name,
				 .size = &size,
				 .nr = &nr,
				 .recxs = found,
				 .anchor = &anchor,
				 .descending = true};

	for (uint32_t i = 0; i < iod->iod_nr; i++)
		if (iod->iod_recxs[i].rx_idx < lowest)
			lowest = iod->iod_recxs[i].rx_idx;
	while (!has && !below && anchor.da_type != DAOS_ANCHOR_TYPE_EOF) {
		int rc;

		nr = PAGE;
		rc = recx_list(op, obj, &args);
		if (rc != 0)
			return rc;
		for (uint32_t i = 0; i < nr; i++) {
			has |= recx_meets(&found[i], iod);
			below |= found[i].rx_idx <= lowest;
		}
	}
	*ret_has = has;
	return 0;
}

/* Join the transaction, check the first key_nr keys, and replace long keys by their aliases. */
static int co_fn
listing_begin(struct aliases *a, daos_handle_t th, int key_nr, daos_key_t **dkey, daos_key_t **akey)
{
	int rc = a->obj != NULL ? tx_join(a->op, a->obj->cont, th, false) : -DER_NO_HDL;

	if (rc == 0 && key_nr > 0)
		rc = obj_check_dkey(a->obj, *dkey);
	if (rc == 0 && key_nr > 1)
		rc = obj_check_akey(a->obj, *akey);
	return rc != 0 ? rc : alias_pair(a, dkey, akey);
}

static int co_fn
recx_op(struct op *op, void *arg)
{
	struct recx_args *args = arg;
	OBJ_PIN(obj, op->ctx->client, args->oh);
	CLEANUP(aliases_fini)
	struct aliases aliases = {.op = op, .obj = obj};
	int rc = listing_begin(&aliases, args->th, 2, &args->dkey, &args->akey);

	return rc != 0 ? rc : recx_list(op, obj, args);
}

int
daos_obj_list_recx(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_key_t *akey,
		   daos_size_t *size, uint32_t *nr, daos_recx_t *recxs, daos_epoch_range_t *eprs,
		   daos_anchor_t *anchor, bool incr_order, daos_event_t *ev)
{
	struct recx_args args = {.oh = oh,
				 .th = th,
				 .dkey = dkey,
				 .akey = akey,
				 .size = size,
				 .nr = nr,
				 .recxs = recxs,
				 .eprs = eprs,
				 .anchor = anchor,
				 .descending = !incr_order};

	if (nr == NULL || *nr == 0 || anchor == NULL)
		return -DER_INVAL;
	return op_run(ev, recx_op, &args, sizeof(args));
}

/* --- public calls for keys --- */

struct keys_args {
	daos_handle_t oh;
	daos_handle_t th;
	daos_key_t *dkey;
	uint32_t *nr;
	daos_key_desc_t *kds;
	d_sg_list_t *sgl;
	daos_anchor_t *anchor;
	struct key_sink sink; /* dc_obj_list_values() */
};

static int co_fn
keys_op(struct op *op, void *arg)
{
	struct keys_args *args = arg;
	OBJ_PIN(obj, op->ctx->client, args->oh);
	CLEANUP(aliases_fini)
	struct aliases aliases = {.op = op, .obj = obj};
	int rc = listing_begin(&aliases, args->th, args->dkey != NULL, &args->dkey, NULL);

	if (rc == 0 && args->sink.akey != NULL)
		rc = obj->ec.p > 0 ? -DER_NOSYS
				   : keys_list(op, obj, NULL, args->nr, args->kds, args->sgl,
					       args->anchor, args->sink);
	else if (rc == 0)
		rc = obj_list_full_keys(op, obj, args->dkey, args->nr, args->kds, args->sgl,
					args->anchor);
	return rc;
}

static int
keys_run(struct keys_args *args, daos_event_t *ev)
{
	if (args->nr == NULL || *args->nr == 0 || args->kds == NULL || args->sgl == NULL ||
	    args->sgl->sg_nr == 0 || args->anchor == NULL)
		return -DER_INVAL;
	return op_run(ev, keys_op, args, sizeof(*args));
}

int
daos_obj_list_dkey(daos_handle_t oh, daos_handle_t th, uint32_t *nr, daos_key_desc_t *kds,
		   d_sg_list_t *sgl, daos_anchor_t *anchor, daos_event_t *ev)
{
	struct keys_args args = {
	    .oh = oh, .th = th, .nr = nr, .kds = kds, .sgl = sgl, .anchor = anchor};

	return keys_run(&args, ev);
}

int
daos_obj_list_akey(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, uint32_t *nr,
		   daos_key_desc_t *kds, d_sg_list_t *sgl, daos_anchor_t *anchor, daos_event_t *ev)
{
	struct keys_args args = {
	    .oh = oh, .th = th, .dkey = dkey, .nr = nr, .kds = kds, .sgl = sgl, .anchor = anchor};

	if (dkey == NULL)
		return -DER_INVAL;
	return keys_run(&args, ev);
}

int
dc_obj_list_values(daos_handle_t oh, uint32_t *nr, daos_key_desc_t *kds, d_sg_list_t *sgl,
		   daos_anchor_t *anchor, daos_key_t *akey, uint32_t len, void *values, bool *there)
{
	struct keys_args args = {
	    .oh = oh,
	    .nr = nr,
	    .kds = kds,
	    .sgl = sgl,
	    .anchor = anchor,
	    .sink = {.akey = akey, .value_len = len, .values = values, .there = there},
	};

	return len == 0 || len > OBJ_VALUE_MAX ? -DER_INVAL : keys_run(&args, NULL);
}

/* --- the position of a key --- */

struct seek_args {
	daos_handle_t oh;
	daos_handle_t th;
	daos_key_t *dkey;
	daos_key_t *akey; /* NULL: of the dkey among the others */
	daos_anchor_t *anchor;
};

struct seek_rpc {
	struct obj_rpc rpc;
	const struct seek_args *args;
};

static int
seek_build(struct obj_rpc *r, const struct obj_head *head, struct codec_wr *w)
{
	const struct seek_args *args = container_of(r, struct seek_rpc, rpc)->args;
	struct obj_query m = {.head = *head, .dkey = *args->dkey};

	if (args->akey != NULL)
		m.akey = *args->akey;
	obj_query_encode(w, &m);
	return 0;
}

static int
seek_reply(struct obj_rpc *r, int status, const uint8_t *buf, size_t len)
{
	daos_anchor_t *anchor = container_of(r, struct seek_rpc, rpc)->args->anchor;

	if (status != 0 || len != OBJ_ANCHOR_BYTES)
		return status != 0 ? status : -DER_PROTO;
	*anchor = (daos_anchor_t){
	    .da_type = DAOS_ANCHOR_TYPE_KEY,
	    .da_shard = (uint16_t)obj_group_number(r->obj, r->group),
	};
	memcpy(anchor->da_buf, buf, len);
	return 0;
}

static int co_fn
seek_run(struct op *op, struct obj *obj, const struct seek_args *args)
{
	const daos_key_t *above = args->akey != NULL ? args->dkey : NULL;
	const daos_key_t *key = args->akey != NULL ? args->akey : args->dkey;
	struct tx_rw *rw = tx_rw_of(op);
	struct seek_rpc s = {
	    .rpc =
		{
		    .op = op,
		    .obj = obj,
		    .group = obj_group_of(obj, args->dkey),
		    .dkey = above, /* the member that will be asked for the listing */
		    .opc = OPC_OBJ_ANCHOR,
		    .build = seek_build,
		    .reply = seek_reply,
		},
	    .args = args,
	};

	if (rw != NULL && tx_changed(rw, obj, above))
		return tx_result(rw, tx_list_seek(op, obj, above, key, args->anchor));
	return obj_rpc_run(&s.rpc);
}

static int co_fn
seek_op(struct op *op, void *arg)
{
	struct seek_args *args = arg;
	OBJ_PIN(obj, op->ctx->client, args->oh);
	CLEANUP(aliases_fini)
	struct aliases aliases = {.op = op, .obj = obj};
	int rc =
	    listing_begin(&aliases, args->th, 1 + (args->akey != NULL), &args->dkey, &args->akey);

	return rc != 0 ? rc : seek_run(op, obj, args);
}

int
daos_obj_key2anchor(daos_handle_t oh, daos_handle_t th, daos_key_t *dkey, daos_key_t *akey,
		    daos_anchor_t *anchor, daos_event_t *ev)
{
	struct seek_args args = {.oh = oh, .th = th, .dkey = dkey, .akey = akey, .anchor = anchor};

	return anchor == NULL ? -DER_INVAL : op_run(ev, seek_op, &args, sizeof(args));
}

/* --- parts of a listing --- */

int
daos_obj_anchor_split(daos_handle_t oh, uint32_t *nr, daos_anchor_t *anchors)
{
	struct client *client = client_default();
	uint32_t i, groups, parts;
	OBJ_PIN(obj, client, oh);

	if (client == NULL)
		return -DER_UNINIT;
	if (nr == NULL)
		return -DER_INVAL;
	if (obj == NULL)
		return -DER_NO_HDL;
	groups = obj->shape.group_nr;
	/* Without anchors the parts are those of daos_obj_anchor_set(): one for each group. */
	parts = anchors == NULL || *nr == 0 || *nr > groups ? groups : *nr;
	for (i = 0; anchors != NULL && i < parts; i++) {
		memset(&anchors[i], 0, sizeof(anchors[i]));
		anchors[i].da_shard = (uint16_t)((uint64_t)groups * i / parts);
		anchor_set_end(&anchors[i], (uint32_t)((uint64_t)groups * (i + 1) / parts));
	}
	*nr = parts;
	return 0;
}

int
daos_obj_anchor_set(daos_handle_t oh, uint32_t index, daos_anchor_t *anchor)
{
	struct client *client = client_default();
	uint32_t groups;
	OBJ_PIN(obj, client, oh);

	if (client == NULL)
		return -DER_UNINIT;
	if (obj == NULL)
		return -DER_NO_HDL;
	groups = obj->shape.group_nr;
	if (anchor == NULL || index >= groups)
		return -DER_INVAL;
	memset(anchor, 0, sizeof(*anchor));
	anchor->da_shard = (uint16_t)index;
	anchor_set_end(anchor, index + 1);
	return 0;
}

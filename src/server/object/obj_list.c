/*
 * Listings.
 *
 * A listing fills one reply: as many entries as the client wants and as fit into a message, then
 * the position after the last one. Keys are copied as they are met, for VOS does not hold them
 * longer than that.
 */
#define LOG_FACILITY "object"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "server/dtx/dtx.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/directory/directory.h"
#include "server/object/obj_list.h"
#include "server/dtx/move.h"

static_assert(sizeof(struct vos_anchor) == OBJ_ANCHOR_BYTES, "a position travels as its bytes");

enum {
	LIST_BYTES_MAX = RPC_INLINE_MAX - 1024, /* of encoded entries */
	LIST_ENTRY_BYTES = 40,                  /* bound of what an entry takes beside a key */
	LIST_FIRST_NR = 128,
};

void
list_out_init(struct list_out *out, const struct obj_list *m)
{
	*out = (struct list_out){
	    .kind = m->kind,
	    .max_nr = m->max_nr < OBJ_LIST_MAX ? m->max_nr : OBJ_LIST_MAX,
	    .max_bytes = m->max_bytes < LIST_BYTES_MAX ? m->max_bytes : LIST_BYTES_MAX,
	    .value_room = m->kind == OBJ_LIST_VALUE ? m->value_len + 2 : 0,
	};
}

static int
list_grow(struct list_out *out)
{
	struct obj_list_rep *r = &out->rep;
	uint32_t cap = out->cap == 0 ? (out->max_nr < LIST_FIRST_NR ? out->max_nr : LIST_FIRST_NR)
				     : out->cap * 2;
	bool ok = true;

#define GROW(field)                                                                                \
	do {                                                                                       \
		void *p_ = mem_realloc(r->field, cap, sizeof(*r->field));                          \
		if (p_ != NULL)                                                                    \
			r->field = p_;                                                             \
		else                                                                               \
			ok = false;                                                                \
	} while (0)
	switch (out->kind) {
	case OBJ_LIST_DKEY:
	case OBJ_LIST_AKEY:
	case OBJ_LIST_VALUE:
		GROW(keys);
		break;
	case OBJ_LIST_OBJ:
		GROW(oids);
		GROW(shards);
		GROW(epochs);
		break;
	case OBJ_LIST_RECX:
		GROW(recxs);
		/* fall through */
	case OBJ_LIST_SINGLE:
		GROW(rec_sizes);
		GROW(epochs);
		break;
	}
#undef GROW
	if (!ok)
		return -DER_NOMEM;
	out->cap = cap;
	return 0;
}

void
list_out_fini(struct list_out *out)
{
	free(out->rep.keys);
	free(out->rep.oids);
	free(out->rep.shards);
	free(out->rep.epochs);
	free(out->rep.recxs);
	free(out->rep.rec_sizes);
	free(out->keys);
	free(out->rep.values);
	free(out->values);
}

/* 1: does not fit any more. The key is kept by its offset: the block may move. */
static int
list_key(struct list_out *out, const struct vos_entry *e)
{
	uint32_t i = out->rep.nr;

	if (out->key_bytes + e->key_len > out->max_bytes) {
		if (i == 0)
			out->rep.key2big = e->key_len;
		return 1;
	}
	if (mem_grow(&out->keys, NULL, &out->key_cap, out->key_bytes + e->key_len, 1) != 0)
		return -DER_NOMEM;
	if (e->key_len > 0)
		memcpy(out->keys + out->key_bytes, e->key, e->key_len);
	out->rep.keys[i] = (daos_key_t){.iov_len = e->key_len, .iov_buf_len = out->key_bytes};
	out->key_bytes += e->key_len;
	return 0;
}

int
list_out_add(const struct vos_entry *e, void *arg)
{
	struct list_out *out = arg;
	struct obj_list_rep *r = &out->rep;
	uint32_t i = r->nr;
	int rc;

	if (out->kind == OBJ_LIST_OBJ && out->cont != NULL &&
	    move_is_stray(out->dtx, out->cont, &e->oid))
		return 0;
	if (i >= out->max_nr ||
	    out->encoded + LIST_ENTRY_BYTES + e->key_len + out->value_room > LIST_BYTES_MAX)
		return 1;
	if (i >= out->cap) {
		rc = list_grow(out);
		if (rc != 0)
			return rc;
	}
	switch (out->kind) {
	case OBJ_LIST_DKEY:
	case OBJ_LIST_AKEY:
	case OBJ_LIST_VALUE:
		rc = list_key(out, e);
		if (rc != 0)
			return rc;
		out->encoded += 3 + e->key_len + out->value_room;
		break;
	case OBJ_LIST_OBJ:
		r->oids[i] = e->oid.id;
		r->shards[i] = e->oid.shard;
		r->epochs[i] = e->epoch;
		out->encoded += LIST_ENTRY_BYTES;
		break;
	case OBJ_LIST_RECX:
		r->recxs[i] = e->recx;
		/* fall through */
	case OBJ_LIST_SINGLE:
		r->rec_sizes[i] = e->rec_size;
		r->epochs[i] = e->epoch;
		out->encoded += LIST_ENTRY_BYTES;
		break;
	}
	r->nr++;
	return 0;
}

static struct obj_ec_view
view_of(const struct vos_list *list, struct vos_cont *vos, const struct ec_layout *ec)
{
	return (struct obj_ec_view){
	    .vos = vos,
	    .ec = ec,
	    .oid = list->oid,
	    .epoch = list->epoch,
	    .dkey = list->dkey,
	    .akey = list->akey,
	    .order = list->order,
	};
}

/* Keys of an erasure-coded object, without those that have nothing but parity. So a reply may be
 * empty before the end. */
static int co_fn
list_ec_some(const struct vos_list *list, struct vos_cont *vos, const struct ec_layout *ec,
	     struct vos_anchor *anchor, struct list_out *out)
{
	struct obj_ec_view v = view_of(list, vos, ec);
	uint32_t nr = 0;
	daos_key_t key;
	int rc = vos_list(vos, list, anchor, list_out_add, out);

	v.dkey = list->kind == VOS_LIST_DKEY ? &key : list->dkey;
	v.akey = list->kind == VOS_LIST_DKEY ? NULL : &key;
	for (uint32_t i = 0; rc == 0 && i < out->rep.nr; i++) {
		const daos_key_t *kept = &out->rep.keys[i];

		d_iov_set(&key, out->keys + kept->iov_buf_len, kept->iov_len);
		rc = obj_ec_exists(&v);
		if (rc == 0)
			out->rep.keys[nr++] = *kept;
		else if (rc == -DER_NONEXIST)
			rc = 0;
	}
	out->rep.nr = nr;
	return rc;
}

/* The same; a key that finds no room is passed over, too, if it has nothing but parity. */
static int co_fn
list_ec_keys(const struct vos_list *list, struct vos_cont *vos, const struct ec_layout *ec,
	     struct vos_anchor *anchor, struct list_out *out)
{
	struct list_out one = {.kind = out->kind, .max_nr = 1, .max_bytes = LIST_BYTES_MAX};
	struct vos_anchor behind;
	int rc = list_ec_some(list, vos, ec, anchor, out);

	if (rc != 0 || out->rep.key2big == 0)
		return rc;
	behind = *anchor;
	rc = list_ec_some(list, vos, ec, &behind, &one);
	if (rc == 0 && one.rep.nr == 0) {
		*anchor = behind;
		out->rep.key2big = 0;
	}
	list_out_fini(&one);
	return rc;
}

/* Extents of an erasure-coded array. */
static int co_fn
list_ec_extents(const struct vos_list *list, struct vos_cont *vos, const struct ec_layout *ec,
		struct vos_anchor *anchor, struct list_out *out)
{
	struct obj_ec_view v = view_of(list, vos, ec);
	uint64_t pos = list->descending ? EC_PARITY_BIT : 0;
	struct vos_entry entry = {.oid = list->oid};
	struct obj_ec_extent e;
	int rc = 0;

	if (anchor->state == 1)
		memcpy(&pos, anchor->bytes, sizeof(pos));
	if (anchor->state == 2 || pos > EC_PARITY_BIT)
		return anchor->state == 2 ? 0 : -DER_INVAL;
	while (rc == 0) {
		rc = list->descending ? obj_ec_prev(&v, pos, &e) : obj_ec_next(&v, pos, &e);
		if (rc != 0)
			break;
		entry.recx = e.recx;
		entry.rec_size = e.rec_size;
		entry.epoch = e.epoch;
		rc = list_out_add(&entry, out);
		if (rc == 0)
			pos = list->descending ? e.recx.rx_idx : e.recx.rx_idx + e.recx.rx_nr;
	}
	vos_anchor_set_u64(anchor, pos);
	if (rc == -DER_NONEXIST)
		*anchor = (struct vos_anchor){.state = 2};
	return rc < 0 && rc != -DER_NONEXIST ? rc : 0;
}

static void
list_out_clear(struct list_out *out)
{
	out->rep.nr = 0;
	out->rep.key2big = 0;
	out->key_bytes = out->encoded = 0;
}

void
list_out_end(struct list_out *out, const struct vos_anchor *anchor)
{
	memcpy(out->rep.anchor, anchor, sizeof(*anchor));
	out->rep.eof = anchor->state == 2;
	for (uint32_t i = 0; out->rep.keys != NULL && i < out->rep.nr; i++) {
		daos_key_t *key = &out->rep.keys[i];

		key->iov_buf = out->keys + key->iov_buf_len;
		key->iov_buf_len = key->iov_len;
	}
}

struct vos_list
obj_list_of(const struct obj_list *m)
{
	static const enum vos_list_kind kinds[] = {
	    [OBJ_LIST_OBJ] = VOS_LIST_OBJ,       [OBJ_LIST_DKEY] = VOS_LIST_DKEY,
	    [OBJ_LIST_AKEY] = VOS_LIST_AKEY,     [OBJ_LIST_RECX] = VOS_LIST_RECX,
	    [OBJ_LIST_SINGLE] = VOS_LIST_SINGLE, [OBJ_LIST_VALUE] = VOS_LIST_DKEY,
	};

	return (struct vos_list){
	    .kind = kinds[m->kind],
	    .oid = obj_oid(&m->head),
	    .epoch = m->head.epoch != 0 ? m->head.epoch : UINT64_MAX,
	    .dkey = &m->dkey,
	    .akey = &m->akey,
	    .descending = m->descending,
	};
}

static void
array_copy(const struct vos_fetch *f, uint32_t idx, d_iov_t *to)
{
	uint32_t nr;
	const struct iovec *iov = vos_fetch_iov(f, idx, &nr);

	to->iov_len = 0;
	for (uint32_t i = 0; i < nr; to->iov_len += iov[i++].iov_len) {
		if (iov[i].iov_base == NULL || iov[i].iov_len > to->iov_buf_len - to->iov_len)
			break;
		memcpy((char *)to->iov_buf + to->iov_len, iov[i].iov_base, iov[i].iov_len);
	}
}

int co_fn
obj_arrays_read(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		struct vos_cont *vos, const struct obj_head *head, const daos_key_t *dkey,
		const daos_key_t *akeys, d_iov_t *arrays, uint32_t nr)
{
	daos_recx_t recxs[2];
	daos_iod_t iods[2];
	struct vos_io io = {
	    .oid = obj_oid(head),
	    .epoch = head->epoch != 0 ? head->epoch : UINT64_MAX,
	    .dkey = dkey,
	    .iods = iods,
	    .iod_nr = nr,
	};
	struct obj_read_order ro;
	struct vos_fetch *f;
	int rc;

	for (uint32_t i = 0; i < nr; i++) {
		recxs[i] = (daos_recx_t){.rx_nr = arrays[i].iov_buf_len};
		iods[i] = (daos_iod_t){.iod_name = akeys[i],
				       .iod_type = DAOS_IOD_ARRAY,
				       .iod_size = 1,
				       .iod_nr = 1,
				       .iod_recxs = &recxs[i]};
	}
	io.order = obj_read_order(&ro, in, head);
	do {
		rc = vos_fetch_begin(vos, &io, 0, &f);
	} while (obj_read_again(svc, cont, &ro, &rc));
	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < nr; i++)
		array_copy(f, i, &arrays[i]);
	vos_fetch_end(f);
	return 0;
}

static int co_fn
values_get(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	   const struct obj_list *m, struct list_out *out)
{
	struct obj_list_rep *r = &out->rep;
	struct vos_cont *vos;
	int rc = cont_vos(cont, false, &vos);

	if (rc != 0 || r->nr == 0)
		return rc;
	r->values = mem_calloc(r->nr, sizeof(*r->values));
	out->values = mem_alloc((size_t)r->nr * m->value_len + 1);
	if (r->values == NULL || out->values == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; rc == 0 && i < r->nr; i++) {
		d_iov_set(&r->values[i], out->values + (size_t)i * m->value_len, m->value_len);
		rc = obj_arrays_read(svc, in, cont, vos, &m->head, &r->keys[i], &m->akey,
				     &r->values[i], 1);
	}
	return rc;
}

int co_fn
obj_list_here(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	      const struct obj_list *m, const daos_key_t *after, struct list_out *out)
{
	bool on_parity =
	    m->kind != OBJ_LIST_OBJ && obj_is_ec(m->head.oid) && !obj_joint_needed(cont, &m->head);
	struct vos_list list = obj_list_of(m);
	struct vos_anchor from, anchor = {.state = 2};
	struct obj_read_order ro;
	struct vos_cont *vos;
	struct ec_layout ec;
	int rc;

	rc = cont_vos(cont, obj_read_fixed(&m->head), &vos);
	if (rc == 0 && on_parity)
		rc = obj_ec_layout(cont, m->head.oid, &ec);
	if (rc != 0 || vos == NULL) {
		list_out_end(out, &anchor);
		return rc;
	}
	memcpy(&from, m->anchor, sizeof(from));
	if (m->kind == OBJ_LIST_OBJ && from.state == 0)
		vos_anchor_after(&from, m->head.oid);
	if (after != NULL && after->iov_len > 0)
		rc = vos_anchor_behind(vos, &list, after, &from);
	if (rc != 0)
		return rc;
	list.order = obj_read_order(&ro, in, &m->head);
	do {
		anchor = from;
		list_out_clear(out);
		if (!on_parity || m->kind == OBJ_LIST_SINGLE)
			rc = vos_list(vos, &list, &anchor, list_out_add, out);
		else if (m->kind == OBJ_LIST_RECX)
			rc = list_ec_extents(&list, vos, &ec, &anchor, out);
		else
			rc = list_ec_keys(&list, vos, &ec, &anchor, out);
	} while (obj_read_again(svc, cont, &ro, &rc));
	if (rc == 0 && m->want_set)
		rc = obj_groups_read(vos, &m->head, &out->rep.set);
	list_out_end(out, &anchor);
	return rc;
}

static int
list_check(const struct obj_list *m)
{
	if (m->kind == OBJ_LIST_VALUE && (obj_is_ec(m->head.oid) || m->value_len == 0))
		return obj_is_ec(m->head.oid) ? -DER_NOSYS : -DER_INVAL;
	return m->max_nr == 0 || m->anchor[0] > 2 || m->anchor[1] > OBJ_ANCHOR_BYTES - 2
		   ? -DER_INVAL
		   : 0;
}

static bool
list_of_dkey(const struct obj_list *m)
{
	return m->kind == OBJ_LIST_AKEY || m->kind == OBJ_LIST_RECX || m->kind == OBJ_LIST_SINGLE;
}

static void
list_reply(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
	   const struct obj_list *m, int rc, struct list_out *out)
{
	struct codec_wr wr;

	codec_wr_init(&wr, RPC_INLINE_MAX);
	rc = obj_read_damaged(svc, cont, &m->head, rc);
	if (rc == 0) {
		out->rep.epoch = obj_read_epoch(svc, &m->head);
		obj_list_rep_encode(&wr, m->kind, &out->rep);
		rc = codec_wr_err(&wr);
	}
	obj_finish(svc, in, cont, rc, &wr);
	codec_wr_fini(&wr);
	list_out_fini(out);
}

void
obj_list_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct list_out out = {0};
	struct obj_list m;
	int rc;

	rc = obj_list_decode(in->body, in->body_len, &m);
	if (rc == 0)
		rc = m.kind == OBJ_LIST_OBJ ? obj_begin_cont(svc, in, &m.head, CAP_READ, &cont)
					    : obj_begin(svc, in, &m.head, CAP_READ, &cont);
	if (rc == 0)
		rc = list_check(&m);
	/* The shares of all targets add up only if they list by the same layout. */
	if (rc == 0 && m.kind == OBJ_LIST_OBJ && in->map_ver != cont->pool->map_ver)
		rc = -DER_AGAIN;
	/* Who catches up may have objects that were removed, and lack others. */
	if (rc == 0 && m.kind == OBJ_LIST_OBJ && !dtx_is_whole(svc->dtx, cont->pool))
		rc = -DER_AGAIN;
	if (rc == 0 && m.kind == OBJ_LIST_OBJ)
		rc = obj_read_now(svc, &m.head);
	else if (rc == 0)
		rc =
		    obj_read_begin(svc, in, cont, &m.head, list_of_dkey(&m) ? &m.dkey : NULL, NULL);
	if (rc == 0) {
		list_out_init(&out, &m);
		out.dtx = svc->dtx;
		out.cont = cont;
		rc = m.kind != OBJ_LIST_OBJ && obj_joint_needed(cont, &m.head)
			 ? obj_joint_list(svc, in, cont, &m, &out)
			 : obj_list_here(svc, in, cont, &m, NULL, &out);
		if (rc == 0 && m.kind == OBJ_LIST_VALUE)
			rc = values_get(svc, in, cont, &m, &out);
		if (rc == 0)
			rc = obj_dir_read_check(svc, in, cont, &m.head);
	}
	list_reply(svc, in, cont, &m, rc, &out);
}

void
obj_list_copy_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct list_out out = {0};
	struct codec_rd rd;
	uuid_t pool, uuid;
	struct obj_list m;
	daos_key_t after;
	int rc;

	codec_rd_init(&rd, in->body, in->body_len);
	codec_rd_uuid(&rd, pool);
	codec_rd_uuid(&rd, uuid);
	after.iov_len = after.iov_buf_len = codec_rd_u32(&rd);
	after.iov_buf = (void *)codec_rd_ref(&rd, after.iov_len);
	rc = rd.err != 0 ? -DER_PROTO : obj_list_decode(rd.p, codec_rd_left(&rd), &m);
	if (rc == 0)
		rc = m.kind == OBJ_LIST_VALUE ? -DER_INVAL : list_check(&m);
	if (rc == 0)
		rc = obj_member_begin(svc, in, pool, uuid, &m.head, &cont);
	if (rc == 0) {
		list_out_init(&out, &m);
		rc = obj_list_here(svc, in, cont, &m, &after, &out);
	}
	list_reply(svc, in, cont, &m, rc, &out);
}

static int co_fn
anchor_find(struct cont_shard *cont, const struct obj_query *m, struct vos_anchor *ret_anchor)
{
	bool akeys = m->akey.iov_len > 0;
	struct vos_list list = {.kind = akeys ? VOS_LIST_AKEY : VOS_LIST_DKEY,
				.oid = obj_oid(&m->head)};
	struct vos_cont *vos;
	int rc = cont_vos(cont, true, &vos);

	return rc != 0 ? rc : vos_anchor_at(vos, &list, akeys ? &m->akey : &m->dkey, ret_anchor);
}

void
obj_anchor_handle(struct rpc_in *in, void *arg)
{
	struct obj_svc *svc = arg;
	struct cont_shard *cont = NULL;
	struct vos_anchor anchor;
	struct iovec body = {.iov_base = &anchor, .iov_len = sizeof(anchor)};
	struct obj_query m;
	int rc;

	rc = obj_query_decode(in->body, in->body_len, &m);
	if (rc == 0)
		rc = obj_begin(svc, in, &m.head, CAP_READ, &cont);
	if (rc == 0)
		rc = anchor_find(cont, &m, &anchor);
	obj_reply(svc, in, cont, rc, &body, rc == 0 ? 1 : 0);
	if (cont != NULL)
		cont_leave(cont);
}

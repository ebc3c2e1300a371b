/*
 * What differs on this target between two snapshots (proto/object/diff_proto.h).
 *
 * A member that is up to date reads correctly at both, so it reports every difference in what it
 * stores. A parity member also reports what EC aggregation has rewritten. While all data members
 * answer, its report is therefore flagged as only_parity, or left out. Otherwise it replaces
 * theirs, and names whole dkeys.
 */
#define LOG_FACILITY "object"

#include "proto/object/summary_defs.h"
#include "server/object/obj_diff.h"

#include <assert.h>

#include <daos_errno.h>

#include "proto/object/diff_proto.h"
#include "server/dtx/dtx_group.h"
#include "server/object/obj_internal.h"
#include "server/dtx/move.h"
#include "store/vos/vos_diff.h"

static_assert((int)VOS_DIFF_RECX_MAX <= (int)OBJ_DIFF_RECX_MAX, "a reply holds a dkey's extents");

enum {
	KEYS_PER_REQUEST = 1 << 17,
	REPLY_BYTES = RPC_INLINE_MAX - 1024 - OBJ_DIFF_TAIL_BYTES,
};

struct differ {
	struct obj_svc *svc;
	struct cont_shard *cont;
	struct obj_diff m;
	struct codec_wr reply;
	bool only_parity; /* of the present shard */
};

enum member_kind { HOLDS_DATA, SPARE_PARITY, NEEDED_PARITY };

static enum member_kind
member_kind(const struct differ *d, const struct vos_oid *oid)
{
	struct dtx_group group;

	if (!obj_is_ec(oid->id))
		return HOLDS_DATA;
	if (dtx_group_of(d->cont, oid->id, oid->shard, &group) != 0)
		return NEEDED_PARITY;
	if (oid->shard - group.first < group.shape.data_nr)
		return HOLDS_DATA;
	for (uint32_t i = 0; i < group.shape.data_nr; i++)
		if (group.members[i].absent)
			return NEEDED_PARITY;
	return d->m.degraded ? NEEDED_PARITY : SPARE_PARITY;
}

static enum vos_diff_depth
depth_of(const struct vos_oid *oid, void *arg)
{
	static const enum vos_diff_depth of_one_object[] = {
	    [HOLDS_DATA] = VOS_DIFF_RECX,
	    [SPARE_PARITY] = VOS_DIFF_SKIP,
	    [NEEDED_PARITY] = VOS_DIFF_DKEY,
	};
	const uint32_t type = daos_obj_id2type(oid->id);
	struct differ *d = arg;
	enum member_kind kind;

	/* The set of used groups is no data of the object. */
	if (oid->shard == UINT32_MAX || oid_is_summary(oid->id) ||
	    move_is_stray(d->svc->dtx, d->cont, oid))
		return VOS_DIFF_SKIP;
	kind = member_kind(d, oid);
	d->only_parity = kind == SPARE_PARITY;
	if (!daos_obj_id_is_nil(d->m.head.oid))
		return of_one_object[kind];
	return type <= DAOS_OT_MAX && (d->m.key_types >> type & 1) ? VOS_DIFF_DKEY : VOS_DIFF_OBJ;
}

static int
difference_add(const struct vos_difference *found, void *arg)
{
	struct differ *d = arg;
	const struct obj_difference out = {
	    .oid = found->oid.id,
	    .only_parity = d->only_parity,
	    .dkey = found->dkey != NULL ? *found->dkey : (daos_key_t){0},
	    .recx_nr = found->recx_nr,
	    .recxs = found->recxs,
	};

	if (d->reply.len + obj_difference_bytes(&out) > REPLY_BYTES)
		return 1;
	obj_difference_encode(&d->reply, &out);
	return codec_wr_err(&d->reply);
}

static struct vos_diff_pos
pos_decode(const uint8_t bytes[OBJ_DIFF_POS_BYTES])
{
	struct vos_diff_pos pos = {0};
	struct codec_rd rd;

	codec_rd_init(&rd, bytes, OBJ_DIFF_POS_BYTES);
	codec_rd_bytes(&rd, &pos.obj, sizeof(pos.obj));
	codec_rd_bytes(&rd, &pos.dkey, sizeof(pos.dkey));
	pos.in.id.hi = codec_rd_u64(&rd);
	pos.in.id.lo = codec_rd_u64(&rd);
	pos.in.shard = codec_rd_u32(&rd);
	return pos;
}

static void
tail_encode(struct codec_wr *w, const struct vos_diff_pos *pos)
{
	codec_wr_bytes(w, &pos->obj, sizeof(pos->obj));
	codec_wr_bytes(w, &pos->dkey, sizeof(pos->dkey));
	codec_wr_u64(w, pos->in.id.hi);
	codec_wr_u64(w, pos->in.id.lo);
	codec_wr_u32(w, pos->in.shard);
	codec_wr_bool(w, pos->obj.state == VOS_ANCHOR_END);
}

/* Check that this target can give a complete report. The reports of all targets add up only if they
 * have the same map, and a lost group reports nothing. */
static int
may_report(const struct differ *d, const struct rpc_in *in)
{
	const struct cont_shard *cont = d->cont;

	if (in->map_ver < cont->pool->map_ver)
		return -DER_STALE;
	if (in->map_ver > cont->pool->map_ver || !dtx_is_whole(d->svc->dtx, cont->pool) ||
	    !loss_all_known(cont))
		return -DER_AGAIN;
	return cont->losses.nr > 0 ? -DER_NOTSUPPORTED : 0;
}

static int co_fn
differences_list(struct differ *d, const struct rpc_in *in)
{
	struct vos_diff_pos pos = pos_decode(d->m.pos);
	struct obj_read_order ro;
	const struct vos_diff diff = {
	    .lo = d->m.lo,
	    .hi = d->m.head.epoch,
	    .only = d->m.head.oid,
	    .order = obj_read_order(&ro, in, &d->m.head),
	    .budget = KEYS_PER_REQUEST,
	    .depth = depth_of,
	    .fn = difference_add,
	    .arg = d,
	};
	struct vos_cont *vos;
	int rc = cont_vos(d->cont, true, &vos);

	if (rc != 0)
		return rc;
	do {
		rc = vos_diff(vos, &diff, &pos);
	} while (obj_read_again(d->svc, d->cont, &ro, &rc));
	tail_encode(&d->reply, &pos);
	return rc != 0 ? rc : codec_wr_err(&d->reply);
}

void
obj_diff_handle(struct rpc_in *in, void *arg)
{
	struct differ d = {.svc = arg};
	int rc = obj_diff_decode(in->body, in->body_len, &d.m);

	codec_wr_init(&d.reply, RPC_INLINE_MAX);
	if (rc == 0)
		rc = obj_begin_cont(d.svc, in, &d.m.head, CAP_READ, &d.cont);
	if (rc == 0)
		rc = d.m.head.epoch >= OBJ_EPOCH_NOW ? -DER_INVAL : may_report(&d, in);
	if (rc == 0)
		rc = differences_list(&d, in);
	if (rc == 0)
		rc = may_report(&d, in);
	obj_finish(d.svc, in, d.cont, rc, &d.reply);
	codec_wr_fini(&d.reply);
}

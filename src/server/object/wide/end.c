/*
 * Checks the conditions of updates that depend on where their array ends. An append must begin at
 * or beyond the end. An update that takes a write back requires that the cells have not changed
 * since that write.
 *
 * The leader reads the end just below the update's epoch, with a read timestamp, so no other write
 * can come between the two.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>

#include <daos_errno.h>

#include "cluster/map/ec_layout.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/obj_list.h"
#include "server/object/wide/wide_internal.h"
#include "store/vos/vos_modified.h"

/* Find the last extent of the chunk by asking the data members. This is needed when no parity
 * member is up to date, because each data member knows only its own cells. */
static int co_fn
last_of_members(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
		const struct obj_rw *m, uint64_t epoch, daos_recx_t *ret_last)
{
	const struct obj_list list = {
	    .head = {.oid = m->head.oid, .shard = m->head.shard, .epoch = epoch},
	    .kind = OBJ_LIST_RECX,
	    .descending = true,
	    .max_nr = 1,
	    .max_bytes = RPC_INLINE_MAX,
	    .dkey = m->dkey,
	    .akey = m->iods[0].iod_name,
	};
	struct list_out out;
	int rc;

	list_out_init(&out, &list);
	rc = obj_joint_list(svc, in, cont, &list, &out);
	if (rc == 0 && out.rep.nr > 0)
		*ret_last = out.rep.recxs[0];
	list_out_fini(&out);
	return rc;
}

static int co_fn
last_here(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	  const struct obj_rw *m, uint64_t epoch, const struct vos_dtx_id *self,
	  daos_recx_t *ret_last)
{
	struct vos_query q = {.oid = obj_oid(&m->head),
			      .epoch = epoch,
			      .flags = DAOS_GET_MAX | DAOS_GET_RECX,
			      .dkey = &m->dkey,
			      .akey = &m->iods[0].iod_name};
	bool coded = obj_is_ec(m->head.oid);
	struct obj_read_order ro;
	struct vos_cont *vos;
	struct ec_layout ec;
	int rc = cont_vos(cont, true, &vos);

	if (rc == 0 && coded)
		rc = obj_ec_layout(cont, m->head.oid, &ec);
	if (rc != 0)
		return rc;
	q.order = obj_read_order(&ro, in, &(struct obj_head){.epoch = epoch});
	ro.order.self = self;
	do
		rc = coded ? obj_ec_query(vos, &ec, &q) : vos_query_key(vos, &q);
	while (obj_read_again(svc, cont, &ro, &rc));
	if (rc == 0)
		*ret_last = q.recx;
	return rc == -DER_NONEXIST ? 0 : rc;
}

static int co_fn
end_at(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
       const struct obj_rw *m, uint64_t epoch, const struct vos_dtx_id *self, uint64_t *ret_end)
{
	daos_recx_t last = {0};
	int rc = obj_joint_needed(cont, &m->head) ? last_of_members(svc, in, cont, m, epoch, &last)
						  : last_here(svc, in, cont, m, epoch, self, &last);

	*ret_end = last.rx_idx + last.rx_nr;
	return rc;
}

uint64_t co_fn
obj_end_at(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	   const struct obj_rw *m, uint64_t epoch)
{
	uint64_t end;

	return m->iod_nr == 1 && end_at(svc, in, cont, m, epoch, NULL, &end) == 0 ? end
										  : UINT64_MAX;
}

static bool
obj_is_inside(const struct obj_rw *m, uint64_t end)
{
	bool inside = end != UINT64_MAX && m->iod_nr == 1 && m->iods[0].iod_type == DAOS_IOD_ARRAY;

	for (uint32_t i = 0; inside && i < m->iods[0].iod_nr; i++)
		inside = m->iods[0].iod_recxs[i].rx_idx + m->iods[0].iod_recxs[i].rx_nr <= end;
	return inside;
}

int co_fn
obj_inside_check(struct obj_svc *svc, struct cont_shard *cont, struct obj_rw *m, uint64_t end,
		 uint64_t *ret_epoch)
{
	if ((m->head.flags & OBJ_COND_INSIDE) == 0)
		return 1;
	m->head.flags &= ~OBJ_COND_INSIDE;
	if (m->iod_nr != 1 || m->iods[0].iod_type != DAOS_IOD_ARRAY)
		return -DER_INVAL;
	return obj_is_inside(m, end) ? 1
				     : obj_refuse(svc, cont, &m->head, -DER_NONEXIST, ret_epoch);
}

static int co_fn
begins_at_end(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	      const struct obj_rw *m, uint64_t epoch, const struct vos_dtx_id *self)
{
	uint64_t begin = m->iods[0].iod_recxs[0].rx_idx, end;
	int rc = end_at(svc, in, cont, m, epoch, self, &end);

	if (rc != 0 || begin == end || (begin > end && (m->head.flags & OBJ_COND_AT_END) == 0))
		return rc;
	return -DER_NONEXIST;
}

static int co_fn
is_unchanged(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	     const struct obj_rw *m, uint64_t epoch, const struct vos_dtx_id *self)
{
	const struct vos_range range = {.oid = obj_oid(&m->head),
					.dkey = &m->dkey,
					.akey = &m->iods[0].iod_name,
					.recx = m->iods[0].iod_recxs[0]};
	struct vos_part *parts = NULL;
	uint64_t modified = UINT64_MAX;
	struct obj_read_order ro;
	struct vos_cont *vos;
	uint32_t nr = 0;
	int rc = cont_vos(cont, true, &vos);

	if (rc != 0)
		return rc;
	/* Without parity, this member sees only its own cells. */
	if (obj_joint_needed(cont, &m->head) || obj_chunk_is_kept(svc, m))
		return -DER_NONEXIST;
	obj_read_order(&ro, in, &(struct obj_head){.epoch = epoch});
	ro.order.self = self;
	do
		rc = vos_since(vos, &range, m->head.epoch, epoch, 1, &ro.order, &parts, &nr);
	while (obj_read_again(svc, cont, &ro, &rc));
	if (rc == 0 && nr > 0 && vos_op_is_encoding(parts->op))
		rc = vos_modified_get(vos, &range.oid, &modified);
	free(parts);
	return rc == 0 && nr > 0 && modified > m->head.epoch ? -DER_NONEXIST : rc;
}

int co_fn
obj_end_holds(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
	      const struct obj_rw *m, uint64_t epoch)
{
	const struct vos_dtx_id self = {.client = {m->head.client[0], m->head.client[1]},
					.seq = m->head.seq};
	struct vos_dtx_info info;
	struct vos_cont *vos;
	int rc;

	if (obj_span_is_cut(svc, cont, m))
		return -DER_NONEXIST;
	if ((m->head.flags & OBJ_COND_END_MASK) == 0)
		return 0;
	if (m->iod_nr != 1 || m->iods[0].iod_type != DAOS_IOD_ARRAY || m->iods[0].iod_nr != 1)
		return -DER_INVAL;
	rc = (m->head.flags & OBJ_COND_UNCHANGED) != 0
		 ? is_unchanged(svc, in, cont, m, epoch - 1, &self)
		 : begins_at_end(svc, in, cont, m, epoch - 1, &self);
	if (rc != -DER_NONEXIST)
		return rc;
	/* This very update may have moved the end, and its reply was lost. */
	rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = vos_dtx_status(vos, &self, &info);
	return rc != 0 || info.state == VOS_DTX_COMMITTED ? rc : -DER_NONEXIST;
}

/*
 * A member's side of an erasure-coded update with deltas (stream_lead.c has the leader's). Every
 * participant puts up a fence, which makes it refuse older writes to the array. A parity member
 * then adds its old parity, the parity of its replicas and the delta, and prepares the sum in the
 * form that EC aggregation writes: parity, an extent list, and a hole over the replicas.
 */
#define LOG_FACILITY "object"
#include "server/ec/request/stream_internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/code_probe.h"
#include "base/coding/crc.h"
#include "base/invariant.h"
#include "base/mem.h"
#include "net/rpc/rpc_credit.h"
#include "server/ec/request/obj_ec.h"
#include "server/object/directory/directory.h"
#include "server/quota/quota.h"
#include "store/vos/vos_stream.h"

/* Add stored parity to `sum`. If `code` is given, recx is a replica instead, and its contribution
 * to parity cell i is added. VOS verifies the checksums of both, so corruption does not spread. */
static int co_fn
stored_add(const struct stream_array *a, daos_recx_t recx, const struct ec_code *code, uint32_t i,
	   uint8_t *sum)
{
	static const struct vos_order committed = {.flags = VOS_ORDER_IGNORE};
	const daos_iod_t iod = {
	    .iod_name = *a->key.akey, .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &recx};
	const struct vos_io io = {.oid = a->g.oid,
				  .epoch = UINT64_MAX,
				  .dkey = a->key.dkey,
				  .iods = &iod,
				  .iod_nr = 1,
				  .order = &committed};
	const struct iovec *iov;
	struct vos_fetch *f;
	uint32_t nr;
	int rc = vos_fetch_begin(a->g.vos, &io, VOS_FETCH_HINT, &f);

	if (rc != 0)
		return rc;
	iov = vos_fetch_iov(f, 0, &nr);
	if (vos_fetch_size(f, 0) != a->rec_size)
		rc = -DER_NONEXIST;
	for (; rc == 0 && nr > 0; nr--, sum += iov++->iov_len) {
		if (iov->iov_base == NULL)
			rc = -DER_NONEXIST;
		else if (code == NULL)
			ec_add(iov->iov_len, iov->iov_base, sum);
		else
			ec_encode_add(code, ec_member_of(&a->g.l, recx.rx_idx), i, iov->iov_len,
				      iov->iov_base, sum);
	}
	vos_fetch_end(f);
	return rc;
}

/* Add the parity of the stripe's replicas to `sum`, for parity member i. */
static int co_fn
replicas_add(const struct stream_array *a, const struct ec_extents *replicas, uint32_t i,
	     uint8_t *sum)
{
	const struct ec_layout *l = &a->g.l;
	struct ec_code *code = NULL;
	int rc = ec_code_create(l->k, l->p, &code);

	for (uint32_t r = 0; rc == 0 && r < replicas->nr; r++) {
		daos_recx_t left = replicas->v[r], cell;
		uint32_t m;

		while (rc == 0 && ec_next_cell(l, &left, &m, &cell))
			rc = stored_add(a, cell, code, i,
					sum + cell.rx_idx % l->cell_rec * a->rec_size);
	}
	ec_code_destroy(code);
	return rc;
}

/* Compute the new parity of one stripe into `sum`, which has zeros. */
static int co_fn
parity_sum(const struct stream_keep *k, const struct stream_array *a, const struct stream_plan *p,
	   const struct obj_delta *delta, const uint8_t *part, uint8_t *sum)
{
	const uint32_t me = a->g.me - a->g.l.k;
	const uint64_t len = stream_part_bytes(&a->g.l, k->m, delta);
	CLEANUP(stream_plan_fini)
	struct stream_plan again = {0};
	int rc = 0;

	/* The sum has each record once: from the old parity, a replica or the delta. */
	INVARIANT(p->after.rec_nr ==
		  p->replicas.rec_nr + delta->recx.rx_nr +
		      (p->found.st.parity == 0
			   ? 0
			   : ec_extents_count(&p->found.st.extents,
					      ec_stripe_recx(&a->g.l, p->found.stripe))));
	if (crc32c(0, part, len) != delta->crc[me])
		return -DER_CSUM;
	memcpy(sum + ec_delta_range(&a->g.l, &delta->recx).rx_idx * a->rec_size, part, len);
	if (p->found.st.parity != 0)
		rc = stored_add(a, (daos_recx_t){p->after.parity.rx_idx, p->found.old_parity_rec},
				NULL, 0, sum);
	if (rc == 0 && p->replicas.nr > 0)
		rc = replicas_add(a, &p->replicas, me, sum);
	/* The reads have yielded, and a resync may store versions below the fence. */
	if (rc == 0 && (p->found.st.parity != 0 || p->replicas.nr > 0) &&
	    (rc = stream_plan_make(a, &delta->recx, &again)) == 0 &&
	    (again.newest != p->newest || stream_plan_hash(&again) != delta->state))
		return STREAM_DECLINED;
	return rc;
}

static int co_fn
quota_begin(void *arg, struct vos_cont *vos, const struct vos_io *io, struct vos_update **ret_up)
{
	const struct stream_keep *k = arg;

	return quota_update_begin(k->svc->quota, k->cont, k->head, vos, io, ret_up);
}

/* Begin the update of one stripe's parity, and fill it. */
static int co_fn
parity_begin(const struct stream_keep *k, const struct stream_array *a,
	     const struct obj_delta *delta, const uint8_t *part, struct ec_fold *f,
	     struct ec_write *w, struct vos_update **ret_up)
{
	CLEANUP(stream_plan_fini)
	struct stream_plan p = {0};
	CLEANUP(freep)
	uint8_t *sum = NULL;
	int rc = stream_plan_make(a, &delta->recx, &p);

	if (rc != 0 || p.newest >= k->head->epoch || stream_plan_hash(&p) != delta->state)
		return STREAM_DECLINED;
	*f = (struct ec_fold){.stripe = ec_stripe_of(&a->g.l, delta->recx.rx_idx),
			      .rec_size = (uint32_t)a->rec_size,
			      .data_bytes = p.after.parity.rx_nr * a->rec_size};
	sum = mem_calloc(1, f->data_bytes);
	*w = (struct ec_write){.g = &a->g,
			       .key = a->key,
			       .origin = EC_ORIGIN_STREAM,
			       .io = {.oid = a->g.oid, .epoch = 1},
			       .data = sum,
			       .begin = quota_begin,
			       .arg = (void *)k};
	rc = sum == NULL ? -DER_NOMEM : parity_sum(k, a, &p, delta, part, sum);
	if (rc == 0)
		rc = ec_fold_list(&a->g.l, &p.after, f);
	if (rc == 0)
		rc = ec_write(w, f, ret_up);
	if (rc != 0)
		return rc;
	CODE_PROBE("delta-added-to-parity", p.found.st.parity != 0);
	CODE_PROBE("delta-added-to-replicas", p.replicas.nr > 0);
	/* The next call of the stream reads the parity of an incomplete stripe. */
	if (p.after.rec_nr == ec_stripe_rec(&a->g.l))
		vos_update_evict(*ret_up);
	return 0;
}

int co_fn
stream_parity_keep(const struct stream_keep *k, uint64_t *ret_clock)
{
	struct ec_fold folds[EC_DELTA_MAX] = {0};
	struct ec_write writes[EC_DELTA_MAX];
	struct vos_op ops[1 + EC_DELTA_MAX] = {0}, *first = ops + (k->op != NULL);
	const uint8_t *part = k->bytes;
	struct stream_array a;
	struct ec_layout l;
	int rc = obj_ec_layout(k->cont, k->head->oid, &l);

	if (rc == 0)
		rc = stream_array_init(&a, k->cont, &l, k->m);
	for (uint32_t i = 0; rc == 0 && i < k->deltas->nr; i++) {
		first[i] =
		    (struct vos_op){.kind = VOS_OP_UPDATE,
				    .op_nr = ec_origin_op(EC_ORIGIN_STREAM) + i * EC_OP_STREAM_STEP,
				    .led = k->led,
				    .oid = a.g.oid,
				    .dkey = a.key.dkey};
		rc = parity_begin(k, &a, &k->deltas->v[i], part, &folds[i], &writes[i],
				  &first[i].up);
		part += stream_part_bytes(&l, k->m, &k->deltas->v[i]);
	}
	if (k->op != NULL)
		ops[0] = *k->op;
	/* If the delta cannot be used, the leader falls back to replicas. Those need neither the
	 * old parity nor room for a whole cell. */
	rc = rc != 0 ? STREAM_DECLINED
		     : dtx_keep(k->svc->dtx, k->cont, k->head, k->map_ver, k->parts, ops,
				(uint32_t)(first - ops) + k->deltas->nr, ret_clock);
	if (k->op != NULL)
		*k->op = ops[0];
	for (uint32_t i = 0; i < EC_DELTA_MAX; i++) {
		if (first[i].up != NULL)
			vos_update_cancel(first[i].up);
		ec_fold_fini(&folds[i]);
	}
	return rc;
}

/* --- a member other than the leader --- */

/* Does the request name partial stripes of an array on a parity member? */
static bool
is_well_formed(const struct ec_layout *l, const struct obj_rw *m)
{
	bool ok = ec_is_parity(l, m->head.shard % (l->k + l->p)) &&
		  m->iods->iod_type == DAOS_IOD_ARRAY && m->iods->iod_size > 0 &&
		  m->iods->iod_size <= EC_DELTA_CELL_BYTES_MAX / l->cell_rec;

	for (uint32_t i = 0; ok && i < m->deltas->nr; i++) {
		const daos_recx_t *recx = &m->deltas->v[i].recx;

		ok = ec_recx_ok(recx) && recx->rx_nr > 0 &&
		     recx->rx_nr <= ec_stripe_rec(l) - recx->rx_idx % ec_stripe_rec(l);
	}
	return ok;
}

static int co_fn
parts_pull(struct obj_svc *svc, struct rpc_in *in, const struct ec_layout *l,
	   const struct obj_rw *m, uint8_t **ret_bytes)
{
	const struct obj_deltas *d = m->deltas;
	const struct rpc_bulk_desc desc = {.bytes = d->bulk, .len = d->bulk_len};
	char uri[RPC_URI_MAX] = "";
	struct iovec all = {0};

	for (uint32_t i = 0; i < d->nr; i++)
		all.iov_len += stream_part_bytes(l, m, &d->v[i]);
	if (d->bulk_len == 0 || rpc_bulk_desc_size(&desc) < all.iov_len)
		return -DER_INVAL;
	all.iov_base = *ret_bytes = mem_alloc(all.iov_len);
	if (all.iov_base == NULL)
		return -DER_NOMEM;
	if (d->uri_len == 0)
		return rpc_bulk_pull(in, &desc, 0, &all, 1, in->deadline_ns);
	memcpy(uri, d->uri, d->uri_len);
	return obj_direct_pull(svc, in, uri, &desc, &all, 1);
}

int co_fn
obj_stream_keep(struct obj_svc *svc, struct rpc_in *in, struct cont_shard *cont,
		const struct obj_rw *m, struct vos_op *op, uint64_t *ret_clock)
{
	struct stream_keep k = {.svc = svc,
				.cont = cont,
				.head = &m->head,
				.m = m,
				.map_ver = in->map_ver,
				.parts = m->members,
				.deltas = m->deltas,
				.op = m->iod_nr > 1 || m->iods->iod_nr > 0 ? op : NULL};
	CLEANUP(freep)
	uint8_t *bytes = NULL;
	struct ec_layout l;
	int rc = obj_ec_layout(cont, m->head.oid, &l);

	if (rc == 0 && m->deltas->nr > 0)
		rc = is_well_formed(&l, m) ? parts_pull(svc, in, &l, m, &bytes) : -DER_INVAL;
	if (rc != 0)
		return rc;
	if (obj_fence_here(svc, cont, &m->head, &m->dkey, &m->iods->iod_name) != 0)
		return STREAM_DECLINED;
	k.bytes = bytes;
	return m->deltas->nr > 0
		   ? stream_parity_keep(&k, ret_clock)
		   : obj_keep(svc, cont, &m->head, in->map_ver, m->members, op, ret_clock);
}

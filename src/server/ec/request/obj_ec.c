/*
 * Updates of erasure-coded objects, on the leader.
 *
 * The leader of a dkey holds parity, unless all who do are absent: then it holds data. It cuts the
 * update, data and the parity that the client computed, into each member's part (obj_ec_parts.c).
 * Members that nothing of it concerns take no part, unless they lead; parity members always do.
 * dtx_lead() carries all parts through as one change at one epoch.
 *
 * Each member pulls its part from the client (obj_direct.c): the leader cuts memory of which it
 * fills at most its own part, and hands on the offsets. Small parts cost less inside a message:
 * such updates pass through its memory.
 *
 * An update with deltas is first tried with them (README.md), and if any member declines,
 * once more with replicas.
 */
#define LOG_FACILITY "object"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/code_probe.h"
#include "base/coding/csum.h"
#include "base/err.h"
#include "base/iov.h"
#include "base/log.h"
#include "base/mem.h"
#include "cluster/map/ec_layout.h"
#include "net/rpc/rpc_credit.h"
#include "server/ec/ec_svc.h"
#include "server/ec/request/obj_ec.h"
#include "server/ec/request/obj_ec_parts.h"
#include "server/ec/request/stream.h"
#include "server/object/wide/wide_internal.h"
#include "server/object/window/window.h"
#include "server/quota/quota.h"
#include "store/vos/vos_stream.h"

int
obj_ec_layout(const struct cont_shard *cont, daos_obj_id_t oid, struct ec_layout *ret_layout)
{
	const struct pool_map *map = cont->pool->map;
	struct oclass_shape shape;
	int rc;

	if (map == NULL)
		return -DER_AGAIN;
	rc = oclass_shape(map, daos_obj_id2class(oid), cont->place_flags, &shape);
	if (rc == 0 && shape.group_size > OBJ_EC_MEMBER_MAX)
		rc = -DER_INVAL;
	return rc != 0 ? rc : ec_layout_init(ret_layout, &shape, cont->ec_cell);
}

/* --- what came --- */

/* Bytes of the parity that belongs to an update. -DER_INVAL: it should have none. */
static int
parity_bytes(const struct ec_layout *l, const struct obj_rw *m, uint64_t *ret_bytes)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];

		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			uint64_t first, nr = ec_whole_stripes(l, &iod->iod_recxs[r], &first);

			/* no more than the extent itself times p / k: no overflow */
			sum += nr * l->cell_rec * iod->iod_size * l->p;
		}
		if (iod->iod_type == DAOS_IOD_SINGLE && ec_single_cut(l, iod->iod_size))
			sum += ec_part_max(l, iod->iod_size) * l->p;
	}
	*ret_bytes = sum;
	return sum == 0 || !ec_iods_plain(m->iods, m->iod_nr) ? -DER_INVAL : 0;
}

int
obj_ec_update_check(const struct obj_rw *m, const struct cont_shard *cont, uint64_t *ret_bytes)
{
	const uint32_t known =
	    OBJ_RW_BULK | OBJ_RW_PROOF | OBJ_RW_PARITY | OBJ_RW_SUMS | OBJ_RW_DELTAS;
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	uint64_t data, parity = 0, deltas = 0;
	struct ec_layout l;
	int rc;

	if (m->iod_nr == 0 || (m->rw_flags & ~known) != 0)
		return -DER_INVAL;
	rc = obj_ec_layout(cont, m->head.oid, &l);
	if (rc == 0)
		rc = obj_rw_bytes(m, &data);
	if (rc != 0)
		return rc;
	if (data > OBJ_IO_BYTES_MAX)
		return -DER_INVAL;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];

		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++)
			if (!ec_recx_ok(&iod->iod_recxs[r]))
				return -DER_INVAL;
	}
	if (m->rw_flags & OBJ_RW_PARITY)
		rc = parity_bytes(&l, m, &parity);
	if (rc == 0)
		rc = obj_stream_bytes(&l, m, &deltas);
	if (rc != 0)
		return rc;
	*ret_bytes = data + deltas + parity;
	if (m->rw_flags & OBJ_RW_BULK)
		return m->bulk == NULL || rpc_bulk_desc_size(&desc) < *ret_bytes ? -DER_INVAL : 0;
	return m->inl_len != *ret_bytes ? -DER_INVAL : 0;
}

/* How an update spreads over the members, as far as that is known before it is cut. */
struct spread {
	uint64_t range_nr;   /* that one member's part lies in, at most */
	uint64_t cell_nr;    /* with data, at most */
	uint64_t copy_bytes; /* that all with parity keep as they are */
};

static void
spread_extent(const struct ec_layout *l, const daos_recx_t *recx, uint64_t rec_size, bool coded,
	      struct spread *s)
{
	uint64_t first, whole = ec_whole_stripes(l, recx, &first);
	uint64_t rest = recx->rx_nr - whole * ec_stripe_rec(l);

	s->range_nr += whole + (rest > 0 ? 2 : 0);
	s->cell_nr += (recx->rx_idx % l->cell_rec + recx->rx_nr + l->cell_rec - 1) / l->cell_rec;
	s->copy_bytes += (coded ? rest : recx->rx_nr) * rec_size;
}

/* Return how many records get their parity from these deltas, which may be NULL. */
static uint64_t
streamed_rec(const struct obj_deltas *deltas)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; deltas != NULL && i < deltas->nr; i++)
		nr += deltas->v[i].recx.rx_nr;
	return nr;
}

static struct spread
spread_of(const struct obj_ec_parts *all, const struct obj_rw *m)
{
	const struct ec_layout *l = &all->ec;
	bool coded = m->rw_flags & OBJ_RW_PARITY;
	struct spread s = {0};

	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];

		if (iod->iod_size != 0 && iod->iod_type == DAOS_IOD_SINGLE) {
			bool cut = coded && ec_single_cut(l, iod->iod_size);

			s.range_nr++;
			s.cell_nr += cut ? l->k : 1;
			s.copy_bytes += cut ? 0 : iod->iod_size;
		} else if (iod->iod_size != 0) {
			for (uint32_t r = 0; r < iod->iod_nr; r++)
				spread_extent(l, &iod->iod_recxs[r], iod->iod_size, coded, &s);
		}
	}
	s.copy_bytes -= streamed_rec(all->deltas) * m->iods->iod_size;
	return s;
}

struct update {
	struct dtx_change c;
	uint64_t data_bytes, delta_bytes, parity_bytes; /* that came, in this order */
	struct obj_svc *svc;
	const struct obj_rw *m;
	struct obj_ec_parts cut;
	struct obj_stream stream; /* in use if cut.deltas is set */
	bool *was_cut;
	uint32_t leader; /* ourselves */
	uint8_t *buf;    /* all data, all parity; in the request, if they came with it */
	struct obj_sums_in sums;
	bool direct;   /* buf is not filled */
	bool copies;   /* direct: but for our own part, of which others keep some too */
	bool unpulled; /* direct: our own part is still at the client */
	struct rpc_bulk_desc slice[OBJ_EC_MEMBER_MAX]; /* direct: of the client's bulk */
	struct rpc_bulk *bulk[OBJ_EC_MEMBER_MAX];
	struct vos_update *up; /* our own part; NULL: nothing of it concerns us */
	struct vos_io io;      /* of it */
};

/* --- the change --- */

static int
update_build(struct dtx_change *c, const struct obj_head *head, struct codec_wr *w,
	     const struct iovec **ret_tail, uint32_t *ret_tail_nr)
{
	struct update *u = container_of(c, struct update, c);
	uint32_t member = head->shard % (u->cut.ec.k + u->cut.ec.p);
	const struct obj_ec_part *p = &u->cut.part[member];
	struct obj_rw m = {
	    .head = *head,
	    .dkey = u->m->dkey,
	    .iod_nr = p->iod_nr,
	    .iods = p->iods,
	    .rw_flags = OBJ_RW_PARTS | obj_ec_hold(&u->cut, member),
	    .members = c->parts,
	    .span = u->m->span,
	    .stage = u->m->stage,
	    .uncut_since = u->m->uncut_since,
	};
	struct obj_deltas deltas;

	if (p->iod_nr > OBJ_IOD_MAX) /* an akey may be in a part several times */
		return -DER_OVERFLOW;
	/* Conditions are the leader's business. An earlier update that could overlap an append has
	 * a part on these members too, so their fences are enough for that. */
	m.head.flags &= OBJ_COND_END_MASK;
	if (u->cut.deltas != NULL) {
		deltas = obj_stream_for(&u->stream, member);
		m.rw_flags |= OBJ_RW_DELTAS;
		m.deltas = &deltas;
	}
	if (p->iod_sums != NULL) {
		m.rw_flags |= OBJ_RW_SUMS;
		m.sums = (struct obj_sums){
		    .bytes = p->iod_sums,
		    .total = p->sums_nr,
		    .in_bulk = p->sums_nr > OBJ_SUMS_INLINE_MAX,
		    .sum = p->sums,
		};
	}
	if (u->direct && p->bytes > 0) {
		m.rw_flags |= OBJ_RW_BULK | OBJ_RW_DIRECT;
		m.bulk = u->slice[member].bytes;
		m.bulk_len = u->slice[member].len;
		m.origin = obj_direct_origin(c->in, &m, u->copies ? p->iov : NULL, p->iov_nr);
	} else if (u->bulk[member] != NULL) {
		struct rpc_bulk_desc desc = rpc_bulk_describe(u->bulk[member]);

		c->bulk = u->bulk[member];
		m.rw_flags |= OBJ_RW_BULK;
		m.bulk = desc.bytes;
		m.bulk_len = desc.len;
	} else if (p->bytes > 0) {
		if (p->iov_nr > *ret_tail_nr)
			return -DER_OVERFLOW;
		m.inl_len = (uint32_t)p->bytes;
		*ret_tail = p->iov;
		*ret_tail_nr = p->iov_nr;
	}
	obj_rw_encode(w, &m);
	return 0;
}

static int co_fn
update_would(struct dtx_change *c, uint64_t epoch)
{
	struct update *u = container_of(c, struct update, c);
	struct obj_head head = *c->head;
	int rc = obj_groups_proven(u->svc, u->m)
		     ? obj_end_holds(u->svc, c->in, c->cont, u->m, epoch)
		     : -DER_EP_OLD;

	if (rc == 0 && u->cut.deltas != NULL)
		return obj_stream_secure(&u->stream, c->parts, epoch);
	if (rc != 0 || (head.flags & ~OBJ_COND_END_MASK) == 0)
		return rc;
	if (!ec_is_parity(&u->cut.ec, u->leader))
		return obj_joint_holds(u->svc, c->in, c->cont, u->m, epoch - 1);
	rc = obj_update_would(u->svc, c, u->up, epoch);
	head.epoch = epoch;
	/* also with those whom this change does not concern: an earlier one may */
	return rc != 0 ? rc : obj_fence(u->svc, c->in, c->cont, &head, c->dkey, NULL);
}

static int co_fn
own_pull_late(struct update *u)
{
	int rc = u->unpulled ? obj_direct_pull_own(u->svc, u->c.in, &u->slice[u->leader], u->up,
						   u->io.iod_nr)
			     : 0;

	u->unpulled = rc != 0;
	return rc;
}

static int co_fn
update_keep(struct dtx_change *c, const struct obj_head *head, uint64_t *ret_clock)
{
	struct update *u = container_of(c, struct update, c);
	struct vos_op op = {
	    .kind = VOS_OP_UPDATE, .oid = u->io.oid, .dkey = c->dkey, .up = u->up, .led = true};
	const int rc = own_pull_late(u);

	if (rc != 0)
		return rc;
	if (u->cut.deltas != NULL)
		return obj_stream_keep_own(&u->stream, c, u->up != NULL ? &op : NULL, head,
					   ret_clock);
	return obj_update_keep(u->svc, c, u->up, head, ret_clock);
}

/* Nothing of it concerns us: the identity alone is the decision. */
static int co_fn
update_commit(struct dtx_change *c, uint64_t epoch)
{
	struct update *u = container_of(c, struct update, c);
	struct vos_opid opid;
	struct vos_cont *vos;
	int rc = cont_vos(c->cont, true, &vos);

	if (rc == 0)
		rc = vos_ids_note(vos, obj_opid(&u->m->head, &opid), epoch);
	return rc == -DER_ALREADY ? 0 : rc;
}

/* Memory that a member pulls from: data, and checksums behind it if they are many. */
static int
part_expose(struct update *u, uint32_t member)
{
	const struct obj_ec_part *p = &u->cut.part[member];
	bool sums = p->sums_nr > OBJ_SUMS_INLINE_MAX;
	struct iovec iov[OBJ_EC_PIECE_MAX + 1];

	if (!sums && obj_rw_fits(p->bytes, &u->m->dkey, p->iods, p->iod_nr, p->sums_nr))
		return 0;
	memcpy(iov, p->iov, p->iov_nr * sizeof(*iov));
	if (sums)
		iov[p->iov_nr] = (struct iovec){.iov_base = p->sums, .iov_len = p->sums_nr};
	return rpc_bulk_create(u->c.in->ep, iov, p->iov_nr + sums, RPC_BULK_READ | RPC_BULK_AHEAD,
			       &u->bulk[member]);
}

/* Where a member's part is in the client's memory. */
static int
part_slice(struct update *u, uint32_t member)
{
	const struct obj_ec_part *p = &u->cut.part[member];
	struct rpc_bulk_desc all = {.bytes = u->m->bulk, .len = u->m->bulk_len};
	struct rpc_bulk_range ranges[OBJ_EC_PIECE_MAX];

	for (uint32_t i = 0; i < p->iov_nr; i++)
		ranges[i] = (struct rpc_bulk_range){.off = (uint8_t *)p->iov[i].iov_base - u->buf,
						    .len = p->iov[i].iov_len};
	return rpc_bulk_desc_slice(&all, ranges, p->iov_nr, &u->slice[member]);
}

static int co_fn
own_pull(struct update *u)
{
	const struct obj_ec_part *own = &u->cut.part[u->leader];
	struct obj_rw m = {.rw_flags = OBJ_RW_BULK, .iod_nr = own->iod_nr};
	int rc = part_slice(u, u->leader);

	u->unpulled = !u->copies && obj_direct_attended(u->m);
	if (u->unpulled)
		return rc;
	m.bulk = u->slice[u->leader].bytes;
	m.bulk_len = u->slice[u->leader].len;
	if (rc == 0 && !u->copies)
		rc = update_fill(u->c.in, &m, u->up, own->bytes);
	if (rc == 0 && u->copies)
		rc = obj_pull(u->c.in, &u->slice[u->leader], 0, own->iov, own->iov_nr);
	if (rc == 0 && u->copies)
		rc = obj_ec_part_fill(own, u->up);
	return rc != 0 ? rc : vos_update_check(u->up);
}

/* Our own part into VOS's buffers. */
static int co_fn
own_ready(struct update *u, struct vos_cont *vos)
{
	struct obj_ec_part *own = &u->cut.part[u->leader];
	bool parity = ec_is_parity(&u->cut.ec, u->leader);
	int rc;

	if (own->iod_nr == 0 || (u->cut.deltas != NULL && own->recx_nr == 0))
		return 0;
	u->io = (struct vos_io){
	    .oid = obj_oid(&u->m->head),
	    .epoch = 1,                                  /* replaced when the members have agreed */
	    .cond_flags = parity ? u->m->head.flags : 0, /* else nobody knows alone */
	    .dkey = &u->m->dkey,
	    .iods = own->iods,
	    .iod_nr = own->iod_nr,
	    .hold = obj_hold_of(obj_ec_hold(&u->cut, u->leader)),
	    .stages = u->m->stage.id != 0,
	};
	rc = obj_ec_part_sums(own, &u->io.sums);
	if (rc == 0)
		rc = quota_update_begin(u->svc->quota, u->c.cont, &u->m->head, vos, &u->io, &u->up);
	if (rc != 0)
		return rc;
	/* A whole group reads no parity, so the next update may have its warm memory. */
	if (parity && spread_of(&u->cut, u->m).copy_bytes == 0)
		vos_update_evict(u->up);
	return u->direct ? own_pull(u) : obj_ec_part_fill(own, u->up);
}

/* ... and the others' where they can be fetched. */
static int co_fn
parts_ready(struct update *u, struct vos_cont *vos)
{
	int rc = own_ready(u, vos);

	for (uint32_t n = 0; rc == 0 && n < u->cut.ec.k + u->cut.ec.p; n++)
		if (n != u->leader)
			rc = u->direct && u->cut.part[n].bytes > 0 ? part_slice(u, n)
								   : part_expose(u, n);
	u->stream.direct = u->direct;
	return rc == 0 && u->cut.deltas != NULL ? obj_stream_expose(&u->stream) : rc;
}

/* Only a leader with parity has all that several members keep, and can make sure that it is the
 * same on them. */
static void
choose_way(struct update *u, uint64_t bytes)
{
	const struct ec_layout *l = &u->cut.ec;
	struct spread s = spread_of(&u->cut, u->m);
	uint64_t member_nr = (s.cell_nr < l->k ? s.cell_nr : l->k) + l->p;

	u->copies = s.copy_bytes > 0;
	u->direct = !u->cut.as_replicas && (!u->copies || ec_is_parity(l, u->leader)) &&
		    s.range_nr <= OBJ_EC_PIECE_MAX &&
		    (bytes + s.copy_bytes * l->p) / member_nr > OBJ_INLINE_MAX &&
		    obj_direct_possible(u->svc, u->c.in, u->m, s.range_nr);
}

/* Bring checksums into memory, and data and parity unless each member gets its own. */
static int co_fn
update_take(struct update *u, uint64_t bytes, const struct vos_cont *vos)
{
	const struct obj_rw *m = u->m;
	struct rpc_bulk_desc desc = {.bytes = m->bulk, .len = m->bulk_len};
	struct iovec all = {.iov_base = u->buf, .iov_len = bytes};
	struct vos_cont_conf conf;
	int rc = 0;

	choose_way(u, bytes);
	if (bytes > 0 && (m->rw_flags & OBJ_RW_BULK) && !u->direct)
		rc = obj_pull(u->c.in, &desc, 0, &all, 1);
	vos_cont_conf_get(vos, &conf);
	/* Copies that each member compares with the client's checksums are equal anyway. */
	if (csum_len(conf.csum_type) != 0 && m->sums.bytes != NULL)
		u->copies = false;
	if (rc != 0 || m->sums.bytes == NULL || csum_len(conf.csum_type) == 0)
		return rc;
	rc = obj_sums_begin(&u->sums, m, bytes);
	if (rc == 0)
		rc = obj_sums_pull(&u->sums, u->c.in, m);
	if (rc == 0)
		rc = obj_ec_sums_check(&u->cut.ec, &conf, m, &u->sums, u->buf,
				       u->data_bytes + u->delta_bytes, u->direct);
	u->cut.sum_len = csum_len(conf.csum_type);
	u->cut.sum_chunk = conf.csum_chunk;
	if (rc == -DER_CSUM)
		u->svc->repair.stats.wire_nr++;
	return rc;
}

/*
 * Small single values go to few members; where a large one was, others keep parts of it. So look
 * how large they are. If another one comes at this moment, the parts may stay until the next
 * change: they take space, but nobody takes them for anything.
 */
static int co_fn
sizes_look(struct update *u, struct vos_cont *vos)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	const struct obj_rw *m = u->m;
	struct vos_io io = {
	    .oid = obj_oid(&m->head),
	    .epoch = UINT64_MAX,
	    .dkey = &m->dkey,
	    .iods = m->iods,
	    .iod_nr = m->iod_nr,
	    .order = &blind,
	};
	struct vos_fetch *f;
	bool any = false;
	int rc;

	for (uint32_t i = 0; i < m->iod_nr; i++)
		any |= m->iods[i].iod_type == DAOS_IOD_SINGLE;
	if (!any)
		return 0;
	u->was_cut = mem_calloc(m->iod_nr, sizeof(*u->was_cut));
	if (u->was_cut == NULL)
		return -DER_NOMEM;
	rc = vos_fetch_begin(vos, &io, VOS_FETCH_SIZE_ONLY | VOS_FETCH_HINT, &f);
	if (rc != 0)
		return 0; /* the update will tell */
	for (uint32_t i = 0; i < m->iod_nr; i++)
		u->was_cut[i] = m->iods[i].iod_type == DAOS_IOD_SINGLE &&
				ec_single_cut(&u->cut.ec, vos_fetch_size(f, i));
	vos_fetch_end(f);
	u->cut.was_cut = u->was_cut;
	return 0;
}

/* Does it leave anything to fold: parts of stripes, or holes? *ret_bytes: of those parts. */
static bool
leaves_parts(const struct update *u, uint64_t *ret_bytes)
{
	const struct obj_rw *m = u->m;
	bool any = false;

	*ret_bytes = 0;
	for (uint32_t i = 0; i < m->iod_nr; i++) {
		const daos_iod_t *iod = &m->iods[i];
		bool coded = (m->rw_flags & OBJ_RW_PARITY) && iod->iod_size != 0;

		for (uint32_t r = 0; iod->iod_type == DAOS_IOD_ARRAY && r < iod->iod_nr; r++) {
			const daos_recx_t *recx = &iod->iod_recxs[r];
			uint64_t first,
			    whole = coded ? ec_whole_stripes(&u->cut.ec, recx, &first) : 0;
			uint64_t nr = recx->rx_nr - whole * ec_stripe_rec(&u->cut.ec) -
				      streamed_rec(u->cut.deltas);

			any |= nr > 0;
			*ret_bytes += nr * iod->iod_size;
		}
	}
	return any;
}

static int co_fn
update_stage(struct update *u)
{
	struct staged_lead lead = {.is_leader = true, .members = u->c.parts};
	const int rc = dtx_stage(u->svc->dtx, &u->c);

	if (rc != 0)
		return rc;
	(void)leaves_parts(u, &lead.replica_bytes);
	return obj_staged_add(u->svc, u->m, u->c.map_ver, lead, steal_ptr(u->up));
}

static int co_fn
update_run(struct update *u, uint64_t bytes, uint64_t *ret_epoch)
{
	struct vos_cont *vos;
	int rc;

	rc = cont_vos(u->c.cont, true, &vos);
	if (rc == 0)
		rc = obj_rw_bytes(u->m, &u->data_bytes);
	if (rc == 0)
		rc = obj_stream_bytes(&u->cut.ec, u->m, &u->delta_bytes);
	u->parity_bytes = bytes - u->data_bytes - u->delta_bytes;
	if (rc == 0)
		rc = update_take(u, bytes, vos);
	if (rc == 0)
		rc = sizes_look(u, vos);
	if (rc == 0)
		rc = obj_ec_parts_make(
		    &u->cut, u->m, u->buf,
		    u->m->rw_flags & OBJ_RW_PARITY ? u->buf + bytes - u->parity_bytes : NULL,
		    &u->sums);
	u->c.parts = u->cut.among;
	u->c.parts_vary = u->was_cut != NULL && !ec_is_parity(&u->cut.ec, u->leader);
	if (rc == 0)
		rc = parts_ready(u, vos);
	if (rc == -DER_NOSPACE) { /* somebody may hold an earlier attempt */
		u->c.refusal = rc;
		rc = 0;
	}
	if (rc == 0 && u->c.refusal == 0 && u->m->stage.id != 0)
		return update_stage(u);
	return rc ?: dtx_lead(u->svc->dtx, &u->c, ret_epoch);
}

static void
update_fini(struct update *u)
{
	if (u->up != NULL)
		vos_update_cancel(u->up);
	for (uint32_t n = 0; n < OBJ_EC_MEMBER_MAX; n++) {
		rpc_bulk_destroy(u->bulk[n]);
		free((void *)u->slice[n].bytes);
	}
	obj_stream_fini(&u->stream);
	obj_ec_parts_fini(&u->cut);
	obj_sums_end(&u->sums);
	free(u->was_cut);
	if (u->m->rw_flags & OBJ_RW_BULK)
		free(u->buf);
	free(u);
}

static bool co_fn
empties_array(const struct update *u, struct vos_cont *vos)
{
	static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED};
	struct obj_ec_view v = {.vos = vos,
				.ec = &u->cut.ec,
				.oid = obj_oid(&u->m->head),
				.epoch = UINT64_MAX,
				.dkey = &u->m->dkey,
				.order = &blind};

	for (const daos_iod_t *iod = u->m->iods; iod < u->m->iods + u->m->iod_nr; iod++) {
		v.akey = &iod->iod_name;
		if (iod->iod_type == DAOS_IOD_ARRAY && iod->iod_size == 0 &&
		    obj_ec_exists(&v) == -DER_NONEXIST)
			return true;
	}
	return false;
}

/* Parity that outlasts an array's records keeps its key alive for conditions, and fixes its record
 * size. The leader therefore removes it before it answers the last punch. */
static void co_fn
parity_drop_if_empty(const struct update *u, struct cont_shard *cont)
{
	const struct obj_head *head = &u->m->head;
	struct vos_cont *vos;
	struct ec_bound b;

	if (cont_vos(cont, false, &vos) == 0 && vos != NULL && empties_array(u, vos) &&
	    ec_bind(u->svc->ec, cont, head->oid, head->shard, 0, &b) == 0 && b.away == 0 &&
	    !b.moves)
		(void)ec_fold_dkey(&b, &u->m->dkey, false, false); /* else its note does it later */
}

/* An update that uses deltas runs alone on its dkey, because it builds on the stripes' state. */
static void co_fn
deltas_choose(struct update *u)
{
	u->stream = (struct obj_stream){.svc = u->svc,
					.in = u->c.in,
					.cont = u->c.cont,
					.m = u->m,
					.ec = &u->cut.ec,
					.buf = u->buf};
	obj_stream_choose(&u->stream);
	if (u->stream.used.nr == 0)
		return;
	u->cut.deltas = &u->stream.used;
	u->c.conditional = true;
}

static int co_fn
update_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m, struct cont_shard *cont,
	    uint64_t bytes, int refusal, bool with_deltas, uint64_t *ret_epoch)
{
	struct update *u = mem_new(struct update);
	uint64_t part_bytes;
	int rc;

	if (u == NULL)
		return -DER_NOMEM;
	u->c = (struct dtx_change){
	    .in = in,
	    .cont = cont,
	    .head = &m->head,
	    .dkey = &m->dkey,
	    .conditional = m->head.flags != 0,
	    .patient = bytes > 0,
	    .opc = OPC_DTX_UPDATE,
	    .build = update_build,
	    .would = update_would,
	    .keep = update_keep,
	    .commit = update_commit,
	    .refusal = refusal,
	};
	u->svc = svc;
	u->m = m;
	rc = obj_ec_layout(cont, m->head.oid, &u->cut.ec);
	if (rc == 0)
		u->leader = m->head.shard % (u->cut.ec.k + u->cut.ec.p);
	/* Nobody with parity is live. One that is away will get copies from those with data, so one
	 * that is back already must not have parity instead: it could not be used without the
	 * other's. */
	u->cut.as_replicas = u->cut.ec.p > 1 && !ec_is_parity(&u->cut.ec, u->leader);
	if (rc == 0 && bytes > 0) {
		u->buf = m->rw_flags & OBJ_RW_BULK ? mem_alloc(bytes) : (uint8_t *)m->inl;
		if (u->buf == NULL)
			rc = -DER_NOMEM;
	}
	if (rc == 0 && with_deltas)
		deltas_choose(u);
	if (rc == 0)
		rc = update_run(u, bytes, ret_epoch);
	if (with_deltas && !u->c.settled) /* a repeated request has found its own records */
		m->deltas->overwrites = false;
	if (u->direct)
		obj_direct_ended(svc, in, u->m, rc);
	if (rc == 0 && m->stage.id == 0 && ec_is_parity(&u->cut.ec, u->leader) &&
	    leaves_parts(u, &part_bytes)) {
		ec_note(svc->ec, cont, m->head.oid, m->head.shard, &m->dkey, part_bytes);
		parity_drop_if_empty(u, cont);
	}
	update_fini(u);
	return rc;
}

int co_fn
obj_ec_update_lead(struct obj_svc *svc, struct rpc_in *in, const struct obj_rw *m,
		   struct cont_shard *cont, uint64_t bytes, int refusal, uint64_t *ret_epoch)
{
	int rc = update_lead(svc, in, m, cont, bytes, refusal, m->deltas != NULL && refusal == 0,
			     ret_epoch);

	CODE_PROBE("delta-declined", rc == STREAM_DECLINED);
	return rc != STREAM_DECLINED
		   ? rc
		   : update_lead(svc, in, m, cont, bytes, refusal, false, ret_epoch);
}

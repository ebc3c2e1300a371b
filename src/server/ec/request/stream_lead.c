/*
 * The leader's side of an erasure-coded update with deltas. A delta is the parity of only the new
 * records of a partial stripe, which the client has computed (README.md). This file chooses the
 * deltas that the leader uses, makes the members refuse older writes to their stripes, and hands
 * each parity member its part of them. obj_ec.c leads the update itself.
 */
#define LOG_FACILITY "object"
#include "server/ec/request/stream_internal.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/code_probe.h"
#include "base/iov.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/rpc/rpc_credit.h"
#include "proto/feature.h"
#include "server/dtx/dtx_group.h"
#include "server/dtx/move.h"
#include "server/ec/ec_svc.h"
#include "server/object/directory/directory.h"
#include "server/object/wide/wide_internal.h"

/* A silent member delays a write for at most this long. Then the write stores replicas instead. */
enum { PIN_MS = 1000 };

_Static_assert((int)EC_DELTA_MAX == OBJ_DELTA_MAX && (int)EC_PARITY_MAX == OBJ_DELTA_PARTS,
	       "the message has room for all deltas");

int
obj_stream_bytes(const struct ec_layout *l, const struct obj_rw *m, uint64_t *ret_bytes)
{
	const struct obj_deltas *d = m->deltas;
	daos_recx_t pieces[EC_DELTA_MAX];

	*ret_bytes = 0;
	if (d == NULL)
		return 0;
	if (!ec_delta_suits(l, m->iods, m->iod_nr) ||
	    (d->nr != 0 && d->nr != ec_delta_pieces(l, m->iods->iod_recxs, pieces)))
		return -DER_INVAL;
	for (uint32_t i = 0; i < d->nr; i++) {
		if (d->v[i].recx.rx_idx != pieces[i].rx_idx ||
		    d->v[i].recx.rx_nr != pieces[i].rx_nr)
			return -DER_INVAL;
		*ret_bytes += l->p * stream_part_bytes(l, m, &d->v[i]);
	}
	return 0;
}

/* --- choosing --- */

static uint32_t
absent_members(const struct obj_stream *s)
{
	struct dtx_group g;
	uint32_t mask = 0;

	if (dtx_group_of(s->cont, s->m->head.oid, s->m->head.shard, &g) != 0)
		return UINT32_MAX;
	for (uint32_t i = 0; i < g.shape.group_size; i++)
		mask |= (uint32_t)g.members[i].absent << i;
	return mask;
}

/* Keep pool->stream_from up to date. Each update with deltas passes here before it gets an epoch.
 */
static int co_fn
map_note(const struct obj_stream *s)
{
	struct pool_shard *pool = s->cont->pool;
	const uint32_t map_ver = pool->map_ver;
	uint64_t epoch;
	int rc;

	if (pool->stream_ver == map_ver)
		return 0;
	rc = obj_epoch_next(s->svc, &epoch);
	if (rc == 0 && pool->stream_ver != map_ver) {
		pool->stream_from = epoch;
		pool->stream_ver = map_ver;
	}
	return rc;
}

/* Can the absent members recover from parity that is built on this state? See README.md, "Members
 * that are absent". */
static bool
group_allows(const struct obj_stream *s, const struct stream_plan *p)
{
	const struct obj_head *head = &s->m->head;
	const struct pool_shard *pool = s->cont->pool;
	const uint32_t absent = absent_members(s);
	const uint64_t base = p->found.st.parity;

	if (absent == 0)
		return base == 0 || !loss_rolled_back(s->cont, head->oid, head->shard, base);
	if (loss_rolled_back(s->cont, head->oid, head->shard, 0) || (p->changed & absent) != 0 ||
	    (p->changed != 0 && absent >> s->ec->k != 0))
		return false;
	return base == 0 || (p->found.st.origin == EC_ORIGIN_STREAM &&
			     pool->stream_ver == pool->map_ver && base > pool->stream_from);
}

/* Return whether to use the delta instead of storing replicas. Replicas are cheaper for a short
 * update, and for a stripe whose parity would be as long as its data. The next delta encodes those
 * replicas too, unless the stripe is complete or a member is absent. */
static bool
is_worth_it(const struct obj_stream *s, const struct stream_plan *p)
{
	return (s->m->iods->iod_recxs->rx_nr > s->ec->cell_rec &&
		p->after.rec_nr > p->after.parity.rx_nr) ||
	       p->after.rec_nr == ec_stripe_rec(s->ec) || absent_members(s) != 0;
}

static bool
may_use_deltas(const struct obj_stream *s)
{
	const struct obj_head *head = &s->m->head;

	return (head->flags & ~OBJ_COND_END_MASK) == 0 && !obj_dir_stores_time(head, &head->note) &&
	       !loss_group_is_lost(s->cont, head->oid, head->shard);
}

void co_fn
obj_stream_choose(struct obj_stream *s)
{
	struct obj_deltas *offered = s->m->deltas;
	daos_recx_t pieces[EC_DELTA_MAX];
	const uint32_t nr = ec_delta_pieces(s->ec, s->m->iods->iod_recxs, pieces);
	uint64_t off = s->m->iods->iod_recxs->rx_nr * s->m->iods->iod_size;
	struct stream_array a;

	if (!ec_is_parity(s->ec, s->m->head.shard % (s->ec->k + s->ec->p)) || !may_use_deltas(s) ||
	    map_note(s) != 0 || stream_array_init(&a, s->cont, s->ec, s->m) != 0)
		return;
	for (uint32_t i = 0; i < nr; i++) {
		CLEANUP(stream_plan_fini)
		struct stream_plan p = {0};
		const bool fits = stream_plan_make(&a, &pieces[i], &p) == 0 &&
				  group_allows(s, &p) && is_worth_it(s, &p);

		offered->overwrites = p.overwrites; /* the next call continues the last piece */
		if (offered->nr == 0)
			continue;
		if (fits) {
			s->off[s->used.nr] = off;
			s->used.v[s->used.nr++] = offered->v[i];
		}
		off += s->ec->p * stream_part_bytes(s->ec, s->m, &offered->v[i]);
	}
}

/* --- the parts of the parity members --- */

static int
part_expose(struct obj_stream *s, uint32_t i, bool is_own)
{
	const struct rpc_bulk_desc all = {.bytes = s->m->bulk, .len = s->m->bulk_len};
	struct rpc_bulk_range ranges[EC_DELTA_MAX];
	struct iovec iov[EC_DELTA_MAX];
	uint64_t bytes = 0;

	for (uint32_t d = 0; d < s->used.nr; d++) {
		const uint64_t len = stream_part_bytes(s->ec, s->m, &s->used.v[d]);

		ranges[d] = (struct rpc_bulk_range){.off = s->off[d] + i * len, .len = len};
		iov[d] = (struct iovec){.iov_base = s->buf + ranges[d].off, .iov_len = len};
		bytes += len;
	}
	if (s->direct)
		return rpc_bulk_desc_slice(&all, ranges, s->used.nr, &s->slice[i]);
	if (!is_own)
		return rpc_bulk_create(s->in->ep, iov, s->used.nr, RPC_BULK_READ, &s->bulk[i]);
	s->own = mem_alloc(bytes);
	if (s->own == NULL)
		return -DER_NOMEM;
	iov_to_buf(iov, (int)s->used.nr, 0, s->own, bytes);
	return 0;
}

static uint32_t
own_index(const struct obj_stream *s)
{
	return s->m->head.shard % (s->ec->k + s->ec->p) - s->ec->k;
}

/* Pull the leader's own part of the deltas from the client. Once the update has an epoch, the pull
 * has the same time limit as those of the members. */
static int co_fn
own_pull(struct obj_stream *s, bool has_epoch)
{
	const struct rpc_bulk_desc *desc = &s->slice[own_index(s)];
	struct iovec all = {.iov_len = rpc_bulk_desc_size(desc)};
	int rc;

	all.iov_base = mem_alloc(all.iov_len);
	if (all.iov_base == NULL)
		return -DER_NOMEM;
	rc = has_epoch ? obj_direct_pull(s->svc, s->in, rpc_peer_uri(s->in->peer), desc, &all, 1)
		       : rpc_bulk_pull(s->in, desc, 0, &all, 1, s->in->deadline_ns);
	if (rc == 0)
		s->own = all.iov_base;
	else
		free(all.iov_base);
	return rc;
}

int co_fn
obj_stream_expose(struct obj_stream *s)
{
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && i < s->ec->p; i++)
		rc = part_expose(s, i, i == own_index(s));
	return rc == 0 && s->direct && !obj_direct_attended(s->m) ? own_pull(s, false) : rc;
}

struct obj_deltas
obj_stream_for(const struct obj_stream *s, uint32_t member)
{
	struct obj_deltas d = s->used;
	struct rpc_bulk_desc desc;

	if (!ec_is_parity(s->ec, member))
		return (struct obj_deltas){0};
	member -= s->ec->k;
	desc = s->direct ? s->slice[member] : rpc_bulk_describe(s->bulk[member]);
	d.bulk = desc.bytes;
	d.bulk_len = desc.len;
	if (s->direct) {
		d.uri = (const uint8_t *)rpc_peer_uri(s->in->peer);
		d.uri_len = strlen(rpc_peer_uri(s->in->peer));
	}
	return d;
}

int co_fn
obj_stream_keep_own(struct obj_stream *s, const struct dtx_change *c, struct vos_op *op,
		    const struct obj_head *head, uint64_t *ret_clock)
{
	int rc = s->own == NULL ? own_pull(s, true) : 0;

	return rc != 0 ? rc
		       : stream_parity_keep(&(struct stream_keep){.svc = s->svc,
								  .cont = s->cont,
								  .head = head,
								  .m = s->m,
								  .map_ver = c->map_ver,
								  .parts = c->parts,
								  .deltas = &s->used,
								  .bytes = s->own,
								  .op = op,
								  .led = true},
					    ret_clock);
}

void
obj_stream_fini(struct obj_stream *s)
{
	for (uint32_t i = 0; i < EC_PARITY_MAX; i++) {
		rpc_bulk_destroy(s->bulk[i]);
		free((void *)s->slice[i].bytes);
	}
	free(s->own);
}

/* --- closing the stripes --- */

/* Have these data members pin their cells and make them durable, as EC aggregation does. */
static int co_fn
cells_pin(const struct obj_stream *s, uint64_t stripe, uint32_t members, uint64_t epoch)
{
	const struct ec_key key = {.dkey = &s->m->dkey, .akey = &s->m->iods->iod_name};
	CLEANUP(freep)
	struct ec_bound *b = mem_new(struct ec_bound);
	int rc = b == NULL ? -DER_NOMEM
			   : ec_bind(s->svc->ec, s->cont, s->m->head.oid, s->m->head.shard,
				     xs_now_ns(s->svc->xs) + PIN_MS * MS_NS, b);

	/* A member also refuses writes at the next epoch, which must not be the update's. */
	return rc != 0 ? rc : ec_cells_hold(&b->g, &key, stripe, members, epoch - 2);
}

static int co_fn
stripe_secure(struct obj_stream *s, const struct stream_array *a, uint32_t i, uint64_t epoch)
{
	struct obj_delta *delta = &s->used.v[i];
	CLEANUP(stream_plan_fini)
	struct stream_plan p = {0};

	if (stream_plan_make(a, &delta->recx, &p) != 0 || !group_allows(s, &p) || p.newest >= epoch)
		return STREAM_DECLINED;
	/* A later attempt takes over the parity that the leader has prepared for the first. */
	if (s->newest[i] != 0 && (s->newest[i] != p.newest || delta->state != stream_plan_hash(&p)))
		return STREAM_DECLINED;
	s->newest[i] = p.newest;
	delta->state = stream_plan_hash(&p);
	CODE_PROBE("delta-beside-absent-member", absent_members(s) != 0);
	return p.changed == 0
		   ? 0
		   : cells_pin(s, ec_stripe_of(s->ec, delta->recx.rx_idx), p.changed, epoch);
}

int co_fn
obj_stream_secure(struct obj_stream *s, uint32_t parts, uint64_t epoch)
{
	const daos_key_t *dkey = &s->m->dkey, *akey = &s->m->iods->iod_name;
	struct obj_head head = s->m->head;
	struct stream_array a;
	int rc = stream_array_init(&a, s->cont, s->ec, s->m);

	head.epoch = epoch;
	if (rc == 0)
		rc = obj_fence_here(s->svc, s->cont, &head, dkey, akey);
	for (uint32_t i = 0; rc == 0 && i < s->used.nr; i++)
		rc = stripe_secure(s, &a, i, epoch);
	if (rc == 0)
		rc = obj_fence_others(s->svc, s->in, s->cont, &head, dkey, akey, parts);
	return rc != 0 ? STREAM_DECLINED : 0;
}

/*
 * Computes parity on a parity member that is being resynced, rebuilt or repaired while no other
 * parity member is up to date. See README.md, "Encoding during a copy".
 *
 * Such a member copies from the k data members. Storing their versions as replicas is always
 * correct, but takes k times the space of parity. So server/rebuild calls ec_parity_rebuild() for
 * each version that it copies, and the member does this:
 *
 * 1. It makes the plan of the version's stripe, which tells whether parity would save space.
 * 2. It chooses an epoch, and has every data member pin its cell as of that epoch (OPC_EC_PIN).
 * 3. It reads the cells, computes its parity, and stores that in place of the stripe's replicas.
 *
 * If the stripe cannot be encoded now, the caller stores the version as a replica. Each interval
 * between two snapshots is encoded separately, because each snapshot needs its own parity. The file
 * begins with the data member's side of step 2.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include <sys/param.h>

#include "base/invariant.h"
#include "base/time_units.h"
#include "proto/feature.h"
#include "proto/object/ec_proto.h"
#include "proto/opcodes.h"
#include "server/cont/cont_pins.h"
#include "server/ec/ec_internal.h"
#include "store/vos/vos_pin.h"

enum {
	TRIES_MAX = 4, /* attempts at a stripe that programs keep writing */
	SNAPSHOT_WAIT_MS = 1000,
	PAUSE_MS = 10,
	CALL_MS = 10000,
};

/* The records of a cell or a stripe. Here an empty list means none. */
struct records {
	struct ec_extents extents;
	uint32_t rec_size;
};

static void
records_fini(struct records *r)
{
	ec_extents_fini(&r->extents);
}

static int
records_add(struct records *r, const struct ec_layout *l, daos_recx_t recx, uint64_t rec_size)
{
	if (rec_size == 0 || (r->extents.nr > 0 && r->rec_size != rec_size))
		return -DER_MISMATCH;
	r->rec_size = (uint32_t)rec_size;
	return ec_extents_add(&r->extents, l, recx);
}

/* --- the data member --- */

/* Write the record size and the extents of a cell, as of that epoch, into the reply. */
static int co_fn
cell_describe(const struct ec_group *g, const struct vos_range *cell, uint64_t epoch,
	      struct codec_wr *reply)
{
	CLEANUP(records_fini)
	struct records r = {0};
	CLEANUP(freep)
	struct vos_part *stored = NULL;
	uint32_t nr = 0;
	int rc = ec_local_parts(g->vos, cell, epoch, &stored, &nr);

	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		if (!stored[i].hole)
			rc = records_add(&r, &g->l, stored[i].recx, stored[i].rec_size);
	if (rc != 0 || r.extents.nr > EC_EXTENTS_MAX)
		return rc != 0 ? rc : -DER_MISMATCH;
	codec_wr_varint(reply, r.rec_size);
	ec_extents_encode(reply, &g->l, &r.extents);
	return codec_wr_err(reply);
}

/* Refuse further writes up to the epoch, pin the cell, and describe it. */
static int co_fn
pin_serve(struct ec_svc *svc, struct cont_shard *cont, const struct ec_msg *m,
	  struct codec_wr *reply)
{
	struct vos_range cell = {
	    .oid = {.id = m->oid, .shard = m->shard}, .dkey = &m->dkey, .akey = &m->akey};
	struct vos_cont *vos;
	struct ec_bound b;
	int rc = ec_fence_begin(svc, cont, m->epoch);

	if (rc == 0) /* a member with an empty cell needs the read timestamp too */
		rc = cont_vos(cont, true, &vos);
	if (rc == 0)
		rc = ec_bind_any(svc, cont, m->oid, m->shard, 0, &b);
	if (rc != 0)
		return rc;
	if (ec_is_parity(&b.g.l, b.g.me) || m->recx.rx_idx >= EC_EXTENTS_REC_MAX)
		return -DER_MISMATCH;
	cell.recx = ec_cell_recx(&b.g.l, ec_stripe_of(&b.g.l, m->recx.rx_idx), b.g.me);
	/* A former parity member that returns must see that its cells are still pinned. */
	rc = ec_local_pin(&b.g, &cell, m->epoch, VOS_PIN_KEEPS_PARTS);
	/* No EC aggregation will release the versions that were pinned for the lost parity, so
	 * ec_unpin.c must find them. */
	if (rc == 0 && vos_has_older(vos, &cell))
		rc = cont_pins_search_all(cont);
	svc->dtx->ops->wrote(svc->dtx->ops_arg, cont);
	return rc != 0 ? rc : cell_describe(&b.g, &cell, m->epoch, reply);
}

void co_fn
ec_pin_handle(struct rpc_in *in, void *arg)
{
	CLEANUP(freep)
	uint64_t *needed = mem_calloc(EC_NEEDED_MAX, sizeof(*needed));
	struct ec_svc *svc = arg;
	struct cont_shard *cont;
	struct codec_wr w;
	struct ec_msg m;
	int rc = needed == NULL ? -DER_NOMEM : ec_msg_decode(in->body, in->body_len, needed, &m);

	codec_wr_init(&w, RPC_INLINE_MAX);
	if (rc == 0)
		rc = ec_admit(svc, in, &m, &cont);
	if (rc == 0) {
		rc = pin_serve(svc, cont, &m, &w);
		cont_leave(cont);
	}
	if (rc == 0 && !svc->dtx->ops->may_serve(svc->dtx->ops_arg))
		rc = -DER_AGAIN;
	rpc_reply(in, rc, &(struct iovec){.iov_base = w.base, .iov_len = w.len}, rc == 0);
	codec_wr_fini(&w);
}

/* --- the parity member --- */

struct stripe {
	struct ec_bound b;
	const struct vos_io *io; /* the version that is being copied */
	struct ec_key key;
	struct ec_plan plan; /* of the interval between two snapshots that has the version */
};

static int co_fn
stripe_examine(struct stripe *s)
{
	const struct ec_interval interval = ec_interval_of(s->b.g.vos, s->io->epoch);
	struct ec_group g = s->b.g;

	g.oid = s->io->oid;
	g.copying = true;
	g.after = interval.after;
	return ec_plan_make(&g, &s->key, interval.until, false, &s->plan);
}

struct pin {
	struct stripe *s;
	uint32_t member;
	uint64_t epoch;
	struct records cell;
};

static int co_fn
pin_request(void *arg)
{
	struct pin *p = arg;
	struct ec_bound *b = &p->s->b;
	daos_recx_t cell = ec_cell_recx(&b->g.l, p->s->plan.stripe, p->member);
	struct ec_msg m = ec_msg_of(b, p->member, &p->s->key, &cell, p->epoch);
	struct rpc_call call = {.opc = OPC_EC_PIN};
	struct ec_extents *extents = &p->cell.extents;
	struct codec_rd rd;
	int rc;

	if (ec_send(b, p->member, &m, &call) != 0)
		return -DER_UNREACH;
	rc = call.status;
	if (rc == 0) {
		codec_rd_init(&rd, call.reply, call.reply_len);
		p->cell.rec_size = (uint32_t)codec_rd_varint_max(&rd, UINT32_MAX);
		rc = ec_extents_decode(&rd, &b->g.l, p->s->plan.stripe, extents);
	}
	if (rc == 0 && extents->nr > 0 && ec_extents_count(extents, cell) != extents->rec_nr)
		rc = -DER_PROTO;
	rpc_call_fini(&call);
	return rc;
}

/* Have all data members pin their cells, and add their records to `all`. */
static int co_fn
cells_pin(struct stripe *s, uint64_t epoch, struct records *all)
{
	const struct ec_layout *l = &s->b.g.l;
	struct pin pins[EC_DATA_MAX];
	struct co_group group;
	uint32_t nr = 0;
	int rc = 0, join_rc;

	co_group_init(&group);
	for (; rc == 0 && nr < l->k; nr++) {
		pins[nr] = (struct pin){.s = s, .member = nr, .epoch = epoch};
		rc = co_group_spawn(&group, pin_request, &pins[nr]);
	}
	join_rc = co_group_join(&group);
	rc = rc != 0 ? rc : join_rc;
	for (struct pin *p = pins; p < pins + nr; p++) {
		for (uint32_t i = 0; rc == 0 && i < p->cell.extents.nr; i++)
			rc = records_add(all, l, p->cell.extents.v[i], p->cell.rec_size);
		records_fini(&p->cell);
	}
	return rc;
}

/* Store the parity and its extent list, and punch the stripe's replicas, in one local update. */
static int co_fn
parity_write(const struct stripe *s, const struct ec_fold *f)
{
	struct ec_write w = {.g = &s->b.g,
			     .key = s->key,
			     .origin = EC_ORIGIN_LOCAL,
			     .io = *s->io,
			     .data = ec_fold_data(f, s->b.g.me - s->b.g.l.k)};
	struct vos_update *up;
	int rc;

	/* The parity includes the version that it replaces, and no data member is absent. */
	INVARIANT(f->epoch >= s->io->epoch && f->epoch > s->plan.st.parity);
	INVARIANT((s->b.away & ((1u << s->b.g.l.k) - 1)) == 0);
	w.io.epoch = f->epoch;
	w.io.gives_back |= s->plan.st.rec_nr + s->plan.replica_rec >= f->recxs[0].rx_nr &&
			   ec_short_has_room(s->b.g.pool, true);
	rc = ec_write(&w, f, &up);
	return rc != 0 ? rc : vos_update_end(up);
}

/* Choose the parity's epoch: that of the snapshot that follows the version, or else the present
 * one. Wait while a snapshot is being taken. A snapshot that begins after this call has a higher
 * epoch. */
static int co_fn
epoch_choose(const struct stripe *s, uint64_t *ret_epoch)
{
	const struct dtx_svc *dtx = s->b.svc->dtx;
	int rc = dtx->ops->clock(dtx->ops_arg, MAX(s->io->epoch, vos_pool_max_epoch(s->b.g.pool)));

	for (uint32_t ms = 0; rc == 0 && ms < SNAPSHOT_WAIT_MS && !ec_attempt_is_over(&s->b);
	     ms += PAUSE_MS) {
		uint64_t now = 0, snapshot;

		rc = dtx->ops->epoch(dtx->ops_arg, &now);
		snapshot = ec_interval_of(s->b.g.vos, s->io->epoch).until;
		if (snapshot != UINT64_MAX || !cont_snaps_unsure(s->b.cont, s->b.g.vos)) {
			*ret_epoch = snapshot != UINT64_MAX ? snapshot : now;
			return rc;
		}
		co_sleep_ns(PAUSE_MS * MS_NS);
	}
	return -DER_BUSY;
}

static int co_fn
stripe_encode(struct stripe *s)
{
	CLEANUP(ec_fold_fini)
	struct ec_fold f = {.stripe = s->plan.stripe};
	CLEANUP(records_fini)
	struct records all = {0};
	int rc = epoch_choose(s, &f.epoch);

	s->b.deadline_ns = xs_now_ns(s->b.svc->xs) + CALL_MS * MS_NS;
	s->b.read_flags = EC_READ_UNCHANGED;
	if (rc == 0)
		rc = cells_pin(s, f.epoch, &all);
	if (rc != 0)
		return rc;
	if (!ec_suits_parity(&s->b.g, s->plan.stripe, &all.extents, all.rec_size))
		return -DER_MISMATCH;
	f.rec_size = all.rec_size;
	rc = ec_fold_from_cells(&s->b.g, &s->key, &all.extents, &f);
	if (rc == 0)
		rc = ec_attempt_is_over(&s->b) ? -DER_STALE : parity_write(s, &f);
	log_debug("object %016lx.%016lx: stripe %lu encoded during a copy @%lx: " ERR_F,
		  s->b.oid.hi, s->b.oid.lo, s->plan.stripe, f.epoch, ERR_P(rc));
	return rc;
}

/* Return DTX_COMPUTED if the stripe is encoded now, DTX_THERE if an earlier call has encoded the
 * version, and 0 if the caller is to store a replica. */
static int co_fn
version_encode(struct stripe *s)
{
	const daos_recx_t *recx = s->io->iods->iod_recxs;
	int rc = -DER_AGAIN;

	s->plan.stripe = ec_stripe_of(&s->b.g.l, recx->rx_idx);
	if (s->plan.stripe != ec_stripe_of(&s->b.g.l, recx->rx_idx + recx->rx_nr - 1) ||
	    stripe_examine(s) != 0)
		return 0;
	if (s->plan.st.parity >= s->io->epoch)
		return s->plan.st.origin == EC_ORIGIN_LOCAL ? DTX_THERE : 0;
	if (!ec_plan_encodes_copy(&s->b.g, &s->plan, s->io, s->b.cont->pool->resync.full))
		return 0;
	for (uint32_t i = 0; (rc == -DER_AGAIN || rc == -DER_UNREACH) && i < TRIES_MAX; i++)
		rc = stripe_encode(s);
	if (rc == 0)
		return DTX_COMPUTED;
	/* These failures would recur and turn all following stripes into replicas, so the copy is
	 * retried. */
	return rc == -DER_UNREACH || rc == -DER_STALE || ec_attempt_is_over(&s->b) ? -DER_AGAIN : 0;
}

int co_fn
ec_parity_rebuild(void *arg, struct cont_shard *cont, const struct vos_io *io)
{
	CLEANUP(freep)
	struct stripe *s = mem_new(struct stripe);
	struct ec_svc *svc = arg;
	int rc;

	if (s == NULL || svc->stopping)
		return s == NULL ? -DER_NOMEM : -DER_SHUTDOWN;
	s->io = io;
	s->key = (struct ec_key){.dkey = io->dkey, .akey = &io->iods->iod_name};
	svc->catching_nr++;
	rc = ec_bind_fetching(svc, cont, &io->oid, &s->b);
	if (rc == 0)
		rc = version_encode(s);
	ec_plan_fini(&s->plan);
	svc->catching_nr--;
	co_waitq_wake_all(&svc->work);
	return rc;
}

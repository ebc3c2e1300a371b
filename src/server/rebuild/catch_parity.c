/*
 * Stores the versions of an erasure-coded object that need more than a copy. A replica may replace
 * or invalidate this member's parity. The source's parity stands for a cell, which server/ec
 * computes. Without another parity member, server/ec encodes the data members' versions.
 */
#include "base/cleanup.h"
#include "base/code_probe.h"
#include "server/cont/cont_snaps.h"
#include "server/ec/ec.h"
#include "server/ec/ec_extents.h"
#include "server/rebuild/catch_apply.h"
#include "server/share/steps.h"
#include "store/vos/vos_modified.h"

bool
catch_parity_of(const struct catch_work *a, const struct catch_change *c,
		struct vos_range *ret_range)
{
	const struct ec_layout *l = &a->into->coded.l;

	if (l->p == 0 || !ec_is_parity(l, a->into->coded.to) || c->single || c->size == 0 ||
	    c->recx.rx_idx >= EC_PARITY_BIT)
		return false;
	*ret_range = (struct vos_range){
	    .oid = a->into->oid,
	    .dkey = &a->r.dkey,
	    .akey = &a->r.akey,
	    .recx = ec_parity_recx(l, ec_stripe_of(l, c->recx.rx_idx)),
	};
	return true;
}

static int co_fn
parity_punch(struct vos_cont *vos, const struct vos_range *parity, const struct vos_io *copy)
{
	struct vos_io io = *copy;

	io.op_nr = EC_OP_REMOVAL;
	io.hold = VOS_HOLD_PUNCHED;
	io.lost = false;
	return ec_write_extent(vos, io, parity->recx, 0, NULL);
}

static uint64_t
snapshot_before(const struct vos_cont *vos, uint64_t epoch)
{
	return ec_interval_of(vos, epoch).after;
}

/* Return whether this parity came with a hole over its stripe. The lost parity that parity_doubt()
 * adds has none. */
static bool co_fn
parity_has_hole(const struct catch_into *into, const struct vos_range *parity, uint64_t epoch)
{
	const struct ec_layout *l = &into->coded.l;
	struct vos_range stripe = *parity;
	struct vos_part part;

	stripe.recx = ec_stripe_recx(l, ec_parity_stripe(l, parity->recx.rx_idx));
	return vos_first_at(into->vos, &stripe, epoch, &catch_order, &part) == 0 && part.hole;
}

/* Get the newest parity, but for the lost parity that was added for writes after this epoch. Those
 * may come first. A stripe without parity gives a hole. */
static int co_fn
parity_find(const struct catch_into *into, const struct vos_range *parity, uint64_t epoch,
	    bool has_replica, struct vos_part *ret_part)
{
	uint64_t hi = UINT64_MAX;
	struct vos_part part;

	do {
		struct vos_part *found;
		uint32_t nr;
		int rc = vos_since(into->vos, parity, 0, hi, 1, &catch_order, &found, &nr);

		if (rc != 0)
			return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
		part = nr > 0 ? *found : (struct vos_part){.hole = true};
		free(found);
		hi = snapshot_before(into->vos, part.epoch);
	} while (!part.hole && ec_op_is_invalid(part.op) && hi >= epoch &&
		 !(has_replica && parity_has_hole(into, parity, part.epoch)));
	*ret_part = part;
	return 0;
}

/* Does a snapshot from before this write need the old parity for the cell of a lost member? */
static bool
snapshot_needs(const struct catch_into *into, const struct vos_part *old, uint64_t epoch)
{
	return !ec_op_is_invalid(old->op) && snapshot_before(into->vos, epoch - 1) >= old->epoch &&
	       loss_rolled_back_without(into->cont, &into->oid, epoch, into->coded.l.k);
}

/*
 * This member has the last copy of some parity, and a data member has since written its cell
 * without it. That member may have dropped the cell that the parity encodes. It usually says so
 * when it is asked for that cell, but beneath a snapshot it would give the snapshot's instead. The
 * parity then counts as lost. A partial write pins what it hides, and says so until a fold begins.
 * Only storage from the past can have missed the end of that fold. Any write also names the pinned
 * version beneath it, which is the cell itself if it has the parity's epoch. A newer one is judged
 * when it comes.
 *
 * The data members keep the cells for a snapshot between the parity and a write of the full stripe,
 * but only until it is destroyed. So that parity stays for the snapshot alone, and lost parity
 * hides it from just before the write.
 */
static int co_fn
parity_doubt(const struct catch_work *a, uint64_t pins_to, const struct vos_range *parity,
	     const struct vos_io *copy)
{
	const struct catch_into *into = a->into;
	struct vos_io io = *copy;
	struct vos_range replica = *parity;
	struct vos_part old, part;
	bool has_replica;
	int rc;

	if (into->folded_to == 0 || pins_to >= copy->epoch || !cont_snaps_ever(into->cont) ||
	    !loss_rolled_back(into->cont, io.oid.id, io.oid.shard, io.epoch))
		return 0;
	replica.recx = *io.iods->iod_recxs;
	/* A replica shows a partial write, unless an interrupted resync may have brought it. */
	has_replica = vos_first_at(into->vos, &replica, io.epoch, &catch_order, &part) == 0;
	if (into->folded_to == UINT64_MAX && has_replica &&
	    loss_copy_of(into->cont, &io.oid, into->cont->pool->self_id) != LOSS_COPY_MIXED)
		return 0;
	rc = parity_find(into, parity, copy->epoch, has_replica, &old);
	if (rc == 0 && !old.hole && old.epoch < copy->epoch && old.epoch > pins_to) {
		const bool is_full = into->folded_to == UINT64_MAX && !has_replica;

		io.epoch = is_full && snapshot_needs(into, &old, copy->epoch) ? copy->epoch - 1
									      : old.epoch;
		io.op_nr = ec_origin_op(EC_ORIGIN_INVALID);
		io.hold = 0;
		io.lost = true;
		rc = ec_write_extent(into->vos, io, parity->recx, old.rec_size, NULL);
	}
	return rc == -DER_INVAL ? 0 : rc;
}

static int co_fn
has_data(struct vos_cont *vos, struct vos_range range, daos_recx_t recx, bool *ret_yes)
{
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint32_t nr = 0;
	int rc;

	range.recx = recx;
	rc = vos_since(vos, &range, 0, UINT64_MAX, 0, &catch_order, &parts, &nr);
	*ret_yes = false;
	for (uint32_t i = 0; rc == 0 && i < nr; i++)
		*ret_yes |= !parts[i].hole;
	return rc == -DER_TX_RESTART ? -DER_AGAIN : rc;
}

int co_fn
catch_parity_lose(struct vos_cont *vos, const struct ec_layout *l, struct vos_range range,
		  uint64_t epoch, uint64_t rec_size)
{
	const uint64_t first = range.recx.rx_idx, last = first + range.recx.rx_nr - 1;
	daos_iod_t iod = {.iod_name = *range.akey, .iod_type = DAOS_IOD_ARRAY};
	const struct vos_io io = {.oid = range.oid,
				  .epoch = epoch,
				  .op_nr = ec_origin_op(EC_ORIGIN_INVALID),
				  .dkey = range.dkey,
				  .iods = &iod,
				  .iod_nr = 1,
				  .lost = true,
				  .order = &catch_order};
	int rc = 0;

	if (first < EC_PARITY_BIT || first >= EC_EXTENTS_IDX || range.recx.rx_nr == 0)
		return 0;
	for (uint64_t i = ec_parity_stripe(l, first); rc == 0 && i <= ec_parity_stripe(l, last);
	     i++) {
		bool has;

		rc = has_data(vos, range, ec_parity_recx(l, i), &has);
		if (rc == 0 && !has)
			rc = has_data(vos, range, ec_stripe_recx(l, i), &has);
		CODE_PROBE("first-parity-of-dropped-attempt", rc == 0 && !has);
		if (rc == 0 && !has)
			rc = ec_write_extent(vos, io, ec_parity_recx(l, i), rec_size, NULL);
	}
	return rc == -DER_INVAL ? 0 : rc; /* it is still a single value here */
}

/* Do newer versions here hide all of this one from the next snapshot on? */
static bool co_fn
is_hidden(const struct catch_into *into, const struct vos_io *io)
{
	const struct vos_range range = {.oid = io->oid,
					.dkey = io->dkey,
					.akey = &io->iods->iod_name,
					.recx = *io->iods->iod_recxs};
	CLEANUP(freep)
	struct vos_part *parts = NULL;
	uint64_t hi = UINT64_MAX, hidden_nr = 0;
	uint32_t nr;

	while (snapshot_before(into->vos, hi) >= io->epoch)
		hi = snapshot_before(into->vos, hi);
	if (cont_snaps_unsure(into->cont, into->vos) ||
	    vos_since(into->vos, &range, io->epoch, hi, 0, &catch_order, &parts, &nr) != 0)
		return false;
	for (uint32_t i = 0; i < nr; i++)
		hidden_nr += parts[i].recx.rx_nr;
	return hidden_nr == range.recx.rx_nr;
}

/* A parity member that is full does without a replica that newer parity or replicas have replaced.
 * Only transactions could read it, and they then have to restart. */
static int co_fn
replica_write(const struct catch_work *a, const struct catch_change *c, const struct vos_io *io)
{
	int rc = catch_value_write(a, c, io);

	if (rc != -DER_NOSPACE || !is_hidden(a->into, io))
		return rc;
	a->into->from_others = true;
	return 0;
}

/* A replica belongs to a stripe whose parity this member already has. Compute that parity again if
 * its bytes may be missing. */
static int co_fn
parity_renew(const struct catch_work *a, const struct vos_range *parity, const struct vos_io *copy)
{
	const struct catch_into *into = a->into;
	daos_recx_t recx = parity->recx;
	daos_iod_t iod = copy->iods[0];
	struct vos_io io = *copy;
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	int rc;

	if (into->coded.from != 0 || into->svc->compute == NULL ||
	    !dtx_must_copy_again(into->cont, into->vos, copy))
		return 0;
	iod.iod_recxs = &recx;
	io.iods = &iod;
	rc = ec_extents_load(into->vos, parity, &into->coded.l,
			     ec_parity_stripe(&into->coded.l, recx.rx_idx), io.epoch, &extents);
	if (rc != 0)
		return rc;
	co_sem_get(&into->budget->stripes);
	rc = into->svc->compute(into->svc->compute_arg, into->cont, &io, &extents, false);
	co_sem_put(&into->budget->stripes);
	return rc > 0 ? 0 : rc;
}

/*
 * These records may have come with a whole stripe, whose parity this member has stored. If the
 * source is a data member, the copy is not needed then.
 *
 * If the source is another parity member that has a replica, it has missed that stripe, and got it
 * from the data members. Parity that only one member has is of no use, and the others would fold
 * and unfold as if it were not there. So the parity is punched, and the replicas replace the hole
 * that came with it.
 */
int co_fn
catch_replica_write(const struct catch_work *a, const struct vos_range *parity, struct vos_io *io,
		    const struct catch_change *c)
{
	const struct catch_into *into = a->into;
	struct vos_part part;
	int rc = parity_doubt(a, c->pins_to, parity, io);

	if (rc == 0)
		rc = vos_first_at(into->vos, parity, io->epoch, &catch_order, &part);
	if (rc == -DER_NONEXIST || rc == -DER_INVAL) /* or it is still a single value here */
		return replica_write(a, c, io);
	if (rc == 0 && !part.hole && !ec_is_parity(&into->coded.l, into->coded.from))
		return parity_renew(a, parity, io);
	/* This parity also encodes older records, so the replica cannot take its place. */
	if (rc == 0 && !part.hole && ec_origin_of(part.op) == EC_ORIGIN_STREAM) {
		a->into->differs = true;
		return 0;
	}
	if (rc == 0 && !part.hole)
		rc = parity_punch(into->vos, parity, io);
	if (io->lost && io->op_nr == 0) /* else the hole would stay, as what is here already */
		io->op_nr = 1;
	return rc != 0 ? rc : dtx_copy_write(into->vos, io, c->data);
}

/* The copy pins what the version pinned when it was new (server/ec/request/obj_ec.c). */
uint8_t
catch_hold_of(const struct catch_work *a, const struct catch_change *c)
{
	const struct ec_layout *l = &a->into->coded.l;

	if (l->p == 0 || c->single)
		return 0;
	if (!ec_is_parity(l, a->into->coded.to))
		return VOS_HOLD_HIDDEN | (catch_between_data(&a->into->coded) ? VOS_HOLD_THERE : 0);
	if (c->rec != CATCH_HELD)
		return 0;
	/* The holes of a data member reach over the cells of others, which the same update may have
	 * written afterwards. */
	return VOS_HOLD_PUNCHED | (ec_is_parity(l, a->into->coded.from) ? 0 : VOS_HOLD_THERE);
}

/* May this data member have the cell of this parity already? Nothing is folded while somebody is
 * away, and before a fold every data member had its cell. Of a stream it may have some records. */
static bool
may_have_cell(const struct catch_into *into, const struct vos_io *io)
{
	if (into->coded.l.p == 0 || ec_is_parity(&into->coded.l, into->coded.to))
		return false;
	if (ec_origin_of(io->op_nr) == EC_ORIGIN_STREAM)
		return into->was_there && into->folded_to == 0;
	return ec_origin_of(io->op_nr) == EC_ORIGIN_AGGREGATION &&
	       (into->was_there || io->epoch <= into->folded_to);
}

uint64_t
catch_stored_bytes(const struct catch_into *into, const struct catch_change *c)
{
	uint64_t len = c->size * c->recx.rx_nr;

	return c->rec == CATCH_PART && into->coded.l.p > 0 ? len / into->coded.l.k : len;
}

int co_fn
catch_cell_compute(struct catch_work *a, const struct catch_change *c, struct vos_io *io)
{
	const struct ec_layout *l = &a->into->coded.l;
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	struct dtx_svc *svc = a->into->svc;
	struct share_copy copy;
	bool had;
	int rc;

	if (c->rec == CATCH_PARITY && ec_origin_of(io->op_nr) == EC_ORIGIN_LOCAL)
		io->op_nr = ec_origin_op(EC_ORIGIN_AGGREGATION);
	/* The store would take a computed cell with this number for lost too. */
	if (c->rec == CATCH_PARITY && ec_origin_of(io->op_nr) == EC_ORIGIN_LOST)
		io->op_nr = ec_origin_op(EC_ORIGIN_INVALID);
	had = c->rec == CATCH_PARITY && may_have_cell(a->into, io);
	if (had && ec_origin_of(io->op_nr) != EC_ORIGIN_STREAM &&
	    (a->into->folded_to != 0 || io->epoch <= a->into->stamped_to))
		return 0;
	if (svc->stopping || svc->compute == NULL || a->into->coded.l.p == 0)
		return -DER_AGAIN;
	if (loss_group_is_lost(a->into->cont, io->oid.id, vos_anew_shard(&io->oid)))
		return 0;
	if (c->list_len > 0) {
		struct codec_rd rd;

		codec_rd_init(&rd, c->data, c->list_len);
		rc = ec_extents_decode(&rd, l, ec_parity_stripe(l, c->recx.rx_idx), &extents);
		if (rc != 0)
			return rc;
	}
	co_sem_get(&a->into->budget->stripes);
	copy = share_copy_begin(svc->steps, &svc->steps->stripes, 0);
	rc = svc->compute(svc->compute_arg, a->into->cont, io, &extents, had);
	share_copy_end(svc->steps, copy);
	co_sem_put(&a->into->budget->stripes);
	/* The whole stripe has been replaced. The encoder learns of that only in the next round. */
	if (rc == -DER_FETCH_AGAIN && a->into->follows)
		rc = 0;
	a->into->from_others |= !had || rc != DTX_THERE;
	if (rc >= 0 && rc != DTX_THERE)
		a->into->computed_bytes += catch_stored_bytes(a->into, c);
	a->into->computed = a->into->computed || rc == DTX_COMPUTED;
	return rc > 0 ? 0 : rc;
}

static bool co_fn
has_parity_since(const struct catch_into *into, const struct vos_range *parity, uint64_t epoch)
{
	CLEANUP(freep)
	struct vos_part *found = NULL;
	uint32_t nr;

	return vos_since(into->vos, parity, epoch - 1, UINT64_MAX, 1, &catch_order, &found, &nr) ==
		   0 &&
	       nr > 0;
}

int co_fn
catch_stripe_encode(const struct catch_work *a, const struct catch_change *c,
		    const struct vos_range *parity, const struct vos_io *io)
{
	struct catch_into *into = a->into;
	struct dtx_svc *svc = into->svc;
	struct share_copy copy;
	int rc, how;

	INVARIANT(!ec_is_parity(&into->coded.l, into->coded.from)); /* else it copies that form */
	if (a->roomless && !has_parity_since(into, parity, c->epoch))
		return 0;
	co_sem_get(&into->budget->stripes);
	copy = share_copy_begin(svc->steps, &svc->steps->stripes, 0);
	how = svc->stopping ? -DER_AGAIN : svc->encode(svc->compute_arg, into->cont, io);
	share_copy_end(svc->steps, copy);
	co_sem_put(&into->budget->stripes);
	if (how <= 0)
		return how;
	into->from_others = true;
	if (how == DTX_COMPUTED && c->head) {
		into->computed_bytes += into->coded.l.cell_rec * c->size;
		into->rec_nr++;
	}
	rc = vos_op_is_encoding(io->op_nr) ? 0
					   : vos_modified_raise(into->vos, &into->oid, io->epoch);
	return rc != 0 ? rc : how;
}

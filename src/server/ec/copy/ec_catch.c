/*
 * What a member that was away keeps of whole stripes that were written meanwhile (server/dtx,
 * catch_coded.c): computed from what the others keep.
 *
 * A stripe with parity of epoch F encodes the cells as they were at F, and whoever has parity or
 * data can give its cell as of F for as long as that parity may be used (README.md). So any k of
 * them do. It is entered at F, beneath or above whatever is here.
 *
 * Somebody may write the stripe again while this is done, and the others let go of their cells.
 * That change was handed to this member too, so when it has arrived nothing is missing any more.
 * But that a cell is hidden is no reason to do without it while a snapshot may need it.
 *
 * What this member has may be that cell already, when its object is made anew (below), but it
 * cannot know. When damage elsewhere keeps the cell from being computed that matters: then its own
 * cell is taken if it proves right (ec_gather.c), and the damaged one can be repaired with it.
 *
 * Of large single values the part is computed in the same way (ec_part.c).
 *
 * What nobody has, because too much of it is damaged, is entered as a damaged value: this member
 * has everything else, and whoever reads that goes elsewhere, or hears that it is lost. The same
 * holds in a group that went on with older copies, where a member may have dropped its cell for a
 * write that the others have lost.
 *
 * An object whose index is damaged here is made anew out of the same (server/dtx, catch_mend.c)
 * while stripes are folded and the others let go of cells. So what is computed for the copy that
 * stands beside it may be wrong, if the parity was not in force any more. Whoever makes the copy
 * looks once more whether there is newer parity; then the cell as of that covers the wrong one.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include <string.h>

#include "base/code_probe.h"
#include "base/invariant.h"
#include "server/cont/cont_snaps.h"
#include "server/ec/ec_internal.h"
#include "server/dtx/move.h"
#include "store/vos/vos_modified.h"
#include "store/vos/vos_pin.h"

enum {
	TRIES_MAX = 40,
	LOST_MAX = 4, /* tries that say that too much is damaged */
	PAUSE_MS = 25,
	CATCH_MS = 10000,
};

static const struct vos_order blind = {.flags = VOS_ORDER_IGNORE | VOS_ORDER_REPLAY};

struct cell {
	struct ec_bound *b;
	const struct vos_io *io;
	struct ec_key key;
	uint64_t stripe;
	const struct ec_extents *extents;
	struct vos_range at; /* what this member keeps of the stripe, or one extent of that */
};

static bool
borders_hole(const struct cell *c)
{
	return c->at.recx.rx_idx < EC_PARITY_BIT && c->at.recx.rx_nr < c->b->g.l.cell_rec;
}

static int co_fn
all_newer(const struct cell *c, const struct vos_range *at, bool *ret_yes)
{
	struct vos_part *parts;
	uint64_t nr_recs = 0;
	uint32_t nr;
	int rc = vos_since(c->b->g.vos, at, c->io->epoch, UINT64_MAX, 0, &blind, &parts, &nr);

	if (rc != 0)
		return rc;
	for (uint32_t i = 0; i < nr; i++)
		nr_recs += parts[i].recx.rx_nr;
	free(parts);
	*ret_yes = nr_recs == at->recx.rx_nr;
	return 0;
}

/* Is all of it newer here? A whole stripe that was written while nobody with parity was live has
 * come as replicas: the cells beneath it are gone, and their parity means nothing. */
static int co_fn
overwritten(const struct cell *c, bool *ret_yes)
{
	struct vos_range stripe = c->at;
	int rc = all_newer(c, &c->at, ret_yes);

	if (rc != 0 || *ret_yes || !ec_is_parity(&c->b->g.l, c->b->g.me))
		return rc;
	stripe.recx = ec_stripe_recx(&c->b->g.l, c->stripe);
	rc = all_newer(c, &stripe, ret_yes);
	CODE_PROBE("parity-under-newer-replicas", rc == 0 && *ret_yes);
	return rc;
}

/* It could not be computed: can this member do without it? released: somebody has said that it does
 * not have its own any more, so no snapshot needs them. Until then parity refers to a cell of data,
 * whatever was written over it, and others are computed from it. */
static bool co_fn
is_needless(const struct cell *c, bool released)
{
	const struct ec_bound *b = c->b;
	bool newer = false;

	if (!released && !ec_is_parity(&b->g.l, b->g.me))
		return false;
	if (!released &&
	    (cont_snaps_newest(b->cont) >= c->io->epoch || cont_snaps_unsure(b->cont, b->g.vos)))
		return false;
	return overwritten(c, &newer) == 0 && newer;
}

/* The service lets a target overtake others if its groups have enough members without them. It does
 * not know of corrupt cells. */
static bool
later_member_may_help(const struct ec_bound *b)
{
	struct map_target own = dtx_resyncing(b->svc->dtx, b->cont->pool);

	if ((b->away & ~(1u << b->g.me)) != 0)
		own.copy &= ~TGT_COPY_OVERTAKES;
	return pool_map_waits_for_later(b->cont->pool->map, &own);
}

/* Is there no hope? Where there are no checksums what is damaged is no value but the index. Who
 * went away while this member catches up may have it, and is waited for. */
static bool
is_lost(const struct ec_bound *b, int rc, uint32_t *lost_nr)
{
	struct vos_cont_conf conf;

	if (ec_attempt_is_over(b) || (!b->coming && later_member_may_help(b)))
		return false;
	/* The shard's present owner still has it, and the others can be repaired from that. */
	if (b->coming && (b->away & 1u << b->g.me) == 0 && !ec_needs_owner(b))
		return false;
	vos_cont_conf_get(b->g.vos, &conf);
	return rc == -DER_DATA_LOSS && ++*lost_nr == LOST_MAX &&
	       conf.csum_type != DAOS_PROP_CO_CSUM_OFF;
}

/* Does it come from a time about which the members may disagree? Nothing that arrives later then
 * makes up for a cell that one of them lacks. */
static bool
went_back(const struct ec_bound *b, const struct vos_io *io)
{
	/* A rebuild runs only while all targets are there that the pool still waits for. */
	return !ec_attempt_is_over(b) &&
	       (b->coming || !dtx_others_first(b->svc->dtx, b->cont->pool)) &&
	       loss_rolled_back(b->cont, b->oid, b->first, io->epoch);
}

/* Only a group that has all its data can check a member's bytes. */
static bool
is_doubted(const struct ec_bound *b, const struct vos_io *io)
{
	return !b->coming && dtx_must_copy_again(b->cont, b->g.vos, io) &&
	       !loss_rolled_back(b->cont, b->oid, b->first, io->epoch);
}

static int co_fn
enter(const struct cell *c, const uint8_t *data, bool lost)
{
	struct vos_io io = *c->io;

	/* No zeros are stored for a hole. */
	INVARIANT(ec_extents_count(c->extents, c->at.recx) == c->at.recx.rx_nr);
	if (lost && loss_awaits_good_copy(c->b->svc->dtx, c->b->cont, &io))
		return -DER_RF;
	io.hold = borders_hole(c) ? VOS_HOLD_WRITTEN : 0;
	io.lost = lost;
	return ec_write_extent(c->b->g.vos, io, c->at.recx, io.iods->iod_size, data);
}

static daos_recx_t
recx_of(const struct ec_layout *l, uint64_t stripe, uint32_t member)
{
	return ec_is_parity(l, member) ? ec_parity_recx(l, stripe)
				       : ec_cell_recx(l, stripe, member);
}

/* Compute the cells of the other lost members with this one, and hand them over (ec_forward.c). */
static int co_fn
cells_share(const struct cell *c, struct ec_gather x, uint8_t *own)
{
	uint32_t targets[EC_CELL_MAX], others = ec_forward_members(c->b, targets), nr = 0;
	uint64_t len = c->at.recx.rx_nr * c->io->iods[0].iod_size;
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	uint8_t *buf = others != 0 ? mem_alloc(__builtin_popcount(others) * len) : NULL;
	int rc;

	if (buf == NULL)
		return -DER_AGAIN;
	for (uint32_t m = 0; m < EC_CELL_MAX; m++)
		if ((others & 1u << m) != 0)
			cells[m] = buf + nr++ * len;
	cells[c->b->g.me] = own;
	x.own_perhaps = false;
	rc = ec_gather(&x, others | 1u << c->b->g.me, cells);
	for (uint32_t m = 0; rc == 0 && m < EC_CELL_MAX; m++) {
		if ((others & 1u << m) != 0) {
			daos_recx_t recx = recx_of(&c->b->g.l, c->stripe, m);

			ec_forward_cell(c->b, m, targets[m], c->io, &recx, cells[m]);
		}
	}
	free(buf);
	return rc;
}

static int co_fn
cell_get(const struct cell *c, uint8_t *buf, bool *ret_released)
{
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	uint32_t me = c->b->g.me;
	struct ec_gather x = {
	    .g = &c->b->g,
	    .key = &c->key,
	    .stripe = c->stripe,
	    .off = (c->at.recx.rx_idx & ~EC_PARITY_BIT) % c->b->g.l.cell_rec,
	    .nr = c->at.recx.rx_nr,
	    .extents = c->extents,
	    .parity = c->io->epoch,
	    .rec_size = (uint32_t)c->io->iods[0].iod_size,
	    .lost = 1u << me | c->b->away,
	    .own_perhaps = !ec_is_parity(&c->b->g.l, me),
	};
	int rc;

	*ret_released = false;
	/* The present owner has the cell itself, which saves reading k others. */
	if (c->b->coming && (c->b->away & 1u << me) == 0) {
		rc = c->b->g.ops->read(c->b->g.arg, me, &c->key, &c->at.recx, x.parity, x.rec_size,
				       buf);
		*ret_released = rc == -DER_NONEXIST;
		if (rc == -DER_CSUM)
			rc = -DER_DATA_LOSS;
		if (rc == 0 || ec_needs_owner(c->b))
			return rc == 0 || rc == -DER_DATA_LOSS ? rc : -DER_AGAIN;
	}
	if (c->extents->nr == 0 && cells_share(c, x, buf) == 0)
		return 0;
	cells[me] = buf;
	rc = ec_gather(&x, 1u << me, cells);
	*ret_released = x.missing != 0;
	return rc;
}

/* For a copy that stands beside the object: who makes it comes again. What is lost the object may
 * have. */
static int
not_now(int rc)
{
	return rc == -DER_DATA_LOSS ? -DER_CSUM : -DER_AGAIN;
}

static int co_fn
cell_beside(const struct cell *c, uint8_t *buf)
{
	bool released;
	int rc;

	c->b->deadline_ns = xs_now_ns(c->b->svc->xs) + CATCH_MS * 1000000ull;
	rc = cell_get(c, buf, &released);
	if (rc != 0)
		return released && is_needless(c, released) ? 0 : not_now(rc);
	rc = enter(c, buf, false);
	if (rc != 0)
		return rc;
	/* not there: hidden by something newer, and nobody needs it */
	rc = vos_written_at(c->b->g.vos, &c->at, c->io->epoch, &blind);
	return rc == 0 ? DTX_COMPUTED : rc == -DER_NONEXIST ? 0 : rc;
}

/* Has this data member a whole cell from before a fold or delta that it has missed
 * (ec_invalidate.c)? */
static bool co_fn
keeps_own(const struct cell *c, uint8_t *buf)
{
	const struct ec_bound *b = c->b;

	return !b->coming && !ec_is_parity(&b->g.l, b->g.me) &&
	       ec_origin_of(c->io->op_nr) != EC_ORIGIN_CLIENT &&
	       loss_older_copy_epoch(b->cont, b->oid, c->at.oid.shard, 0) != 0 &&
	       ec_local_read(b->g.vos, &c->at.oid, &c->key, &c->at.recx, c->io->epoch,
			     (uint32_t)c->io->iods[0].iod_size, buf, NULL, NULL) == 0;
}

static int co_fn
cell_catch(const struct cell *c)
{
	uint64_t len = c->at.recx.rx_nr * c->io->iods[0].iod_size;
	struct ec_svc *svc = c->b->svc;
	uint32_t lost_nr = 0;
	uint8_t *buf;
	int rc = vos_written_at(c->b->g.vos, &c->at, c->io->epoch, &blind);

	if (rc != -DER_NONEXIST)
		return rc == 0 ? DTX_THERE : rc; /* it came with the change, or was copied before */
	buf = mem_alloc(len);
	if (buf == NULL)
		return -DER_NOMEM;
	if (vos_anew_is(&c->at.oid)) {
		rc = cell_beside(c, buf);
		free(buf);
		return rc;
	}
	for (uint32_t n = 0;; n++) {
		bool released;

		c->b->deadline_ns = xs_now_ns(svc->xs) + CATCH_MS * 1000000ull;
		rc = cell_get(c, buf, &released);
		if (rc == 0) {
			rc = enter(c, buf, false);
			break;
		}
		if (is_needless(c, released)) {
			rc = 0;
			break;
		}
		if ((released || rc == -DER_DATA_LOSS) && went_back(c->b, c->io)) {
			rc = keeps_own(c, buf) ? ec_invalidate_parity(c->b, c->io, c->stripe)
					       : enter(c, buf, true);
			break;
		}
		/* A future owner gets no writes: the giver must tell what replaced the stripe. */
		if (released && c->b->coming) {
			rc = -DER_FETCH_AGAIN;
			break;
		}
		if (is_lost(c->b, rc, &lost_nr)) {
			rc = enter(c, buf, true);
			break;
		}
		if (n == TRIES_MAX || ec_attempt_is_over(c->b))
			break;
		co_sleep_ns(PAUSE_MS * 1000000ull);
	}
	free(buf);
	return rc;
}

/* An extent beside a hole may have lost its pin. Unlike a new copy, a pin takes no room. */
static int co_fn
edges_pin(const struct cell *c)
{
	struct vos_range whole = c->at;

	whole.recx = recx_of(&c->b->g.l, c->stripe, c->b->g.me);
	return borders_hole(c) ? vos_pin(c->b->g.vos, &whole, c->io->epoch, VOS_PIN_HIDDEN) : 0;
}

/* This member has stored its cell, or confirmed it for a fold, but its storage may have lost that
 * since. It keeps its own cell if the others cannot compute one. */
static int co_fn
cell_compare(const struct cell *c, bool folded)
{
	uint32_t rec_size = (uint32_t)c->io->iods[0].iod_size;
	uint64_t len = c->at.recx.rx_nr * rec_size;
	struct vos_cont *vos = c->b->g.vos;
	uint8_t *buf = mem_alloc(2 * len);
	bool released;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	/* A failure makes the resync begin the object again, so one lost message must not cause it.
	 */
	for (uint32_t n = 0;; n++) {
		c->b->deadline_ns = xs_now_ns(c->b->svc->xs) + CATCH_MS * 1000000ull;
		rc = cell_get(c, buf, &released);
		if (rc != -DER_AGAIN || released || n == TRIES_MAX || ec_attempt_is_over(c->b))
			break;
		co_sleep_ns(PAUSE_MS * 1000000ull);
	}
	if (rc != 0)
		rc = released || rc == -DER_DATA_LOSS ? DTX_THERE : rc;
	else if (edges_pin(c) != 0 ||
		 ec_local_read(vos, &c->at.oid, &c->key, &c->at.recx, c->io->epoch, rec_size,
			       buf + len, NULL, NULL) != 0 ||
		 memcmp(buf, buf + len, len) != 0)
		rc = enter(c, buf, false);
	else if (!folded || (rc = vos_hold_at(vos, &c->at, c->io->epoch)) == 0 || rc == -DER_AGAIN)
		rc = DTX_THERE; /* what has outlasted a newer write is pinned */
	free(buf);
	return rc;
}

/* Does this data member have records at the parity's epoch, of whichever version? */
static bool co_fn
has_records(const struct cell *c)
{
	const uint32_t rec_size = (uint32_t)c->io->iods[0].iod_size;
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(c->at.recx.rx_nr * rec_size);

	return buf != NULL && ec_local_read(c->b->g.vos, &c->at.oid, &c->key, &c->at.recx,
					    c->io->epoch, rec_size, buf, NULL, NULL) == 0;
}

/* A stream only fills holes, so the records that this member has are those of its parity, although
 * they are older. It must not depend on the others for them (server/ec/request/README.md). */
static int co_fn
streamed_catch(const struct cell *c)
{
	int rc = vos_written_at(c->b->g.vos, &c->at, c->io->epoch, &blind);

	if (rc == 0 && !is_doubted(c->b, c->io))
		return DTX_THERE;
	return has_records(c) ? cell_compare(c, false) : cell_catch(c);
}

/* All stripes that the parity touches. A repair cuts a cell into pieces, which come one by one: the
 * first brings the whole. */
static int co_fn
stripes_catch(struct ec_svc *svc, struct cont_shard *cont, const struct vos_io *io,
	      const struct ec_extents *extents, bool had)
{
	const daos_iod_t *iod = &io->iods[0];
	const daos_recx_t *recx = &iod->iod_recxs[0];
	struct ec_bound *b = mem_new(struct ec_bound);
	int rc = b == NULL ? -DER_NOMEM : ec_bind_fetching(svc, cont, &io->oid, b);
	uint64_t last = recx->rx_idx + recx->rx_nr - 1, end = 0, stripe = 0;
	bool computed = false, there = true;

	if (rc == 0 && (iod->iod_size == 0 || recx->rx_idx < EC_PARITY_BIT || last < recx->rx_idx))
		rc = -DER_PROTO;
	if (rc == 0) {
		stripe = ec_parity_stripe(&b->g.l, recx->rx_idx);
		end = ec_parity_stripe(&b->g.l, last) + 1;
	}
	for (; rc == 0 && stripe < end; stripe++) {
		struct cell c = {
		    .b = b,
		    .io = io,
		    .key = {.dkey = io->dkey, .akey = &iod->iod_name},
		    .stripe = stripe,
		    .extents = extents,
		    .at = {.oid = io->oid, .dkey = io->dkey, .akey = &iod->iod_name},
		};
		daos_recx_t left = recx_of(&b->g.l, stripe, b->g.me);

		rc = ec_write_holes(&b->g, *io, left, extents);
		while (rc == 0 && ec_extents_next(extents, &left, &c.at.recx)) {
			if (had && ec_origin_of(io->op_nr) == EC_ORIGIN_STREAM)
				rc = streamed_catch(&c);
			else
				rc = had ? cell_compare(&c, true) : cell_catch(&c);
			if (!had && rc == DTX_THERE && is_doubted(b, io))
				rc = cell_compare(&c, false);
			computed = computed || rc == DTX_COMPUTED;
			there = there && rc == DTX_THERE;
			rc = rc > 0 ? 0 : rc;
		}
	}
	free(b);
	return rc != 0 ? rc : computed ? DTX_COMPUTED : there ? DTX_THERE : 0;
}

static int co_fn
part_enter(const struct ec_bound *b, const struct vos_io *from, const uint8_t *data, uint64_t len,
	   bool lost)
{
	daos_iod_t iod = from->iods[0];
	struct vos_io io = *from;

	if (lost && loss_awaits_good_copy(b->svc->dtx, b->cont, from))
		return -DER_RF;
	iod.iod_flags = vos_iod_part_of(iod.iod_size);
	iod.iod_size = len;
	io.iods = &iod;
	io.lost = lost;
	return dtx_copy_write(b->g.vos, &io, data);
}

/* Has it come with the change? Damaged or not: repairs are made elsewhere. */
static int co_fn
part_is_here(const struct ec_bound *b, const struct vos_io *from, bool *ret_yes)
{
	const uint32_t flags = VOS_FETCH_VERSION | VOS_FETCH_EXACT | VOS_FETCH_SIZE_ONLY;
	struct vos_io io = *from;
	struct vos_fetch *f;
	int rc;

	io.order = &blind;
	rc = vos_fetch_begin(b->g.vos, &io, flags, &f);
	if (rc != 0)
		return rc;
	*ret_yes = vos_fetch_size(f, 0) == io.iods[0].iod_size;
	vos_fetch_end(f);
	return 0;
}

static int co_fn
part_get(struct ec_bound *b, const struct vos_io *io, uint8_t *buf, uint64_t len)
{
	struct ec_key key = {.dkey = io->dkey, .akey = &io->iods[0].iod_name};
	uint32_t whole = (uint32_t)io->iods[0].iod_size, lost_nr = 0;
	bool here = false;
	int rc = part_is_here(b, io, &here);

	if (rc != 0 || (here && !is_doubted(b, io)))
		return rc;
	for (uint32_t n = 0;; n++) {
		b->deadline_ns = xs_now_ns(b->svc->xs) + CATCH_MS * 1000000ull;
		rc = ec_part_compute(b, &key, io->epoch, whole, buf);
		if (rc == 0)
			return part_enter(b, io, buf, len, false);
		if (here && rc == -DER_DATA_LOSS)
			return 0;
		if ((rc == -DER_NONEXIST || rc == -DER_DATA_LOSS) && !vos_anew_is(&io->oid) &&
		    went_back(b, io))
			return part_enter(b, io, buf, len, true);
		if (rc == -DER_NONEXIST)
			return 0; /* nobody needs it any more */
		if (vos_anew_is(&io->oid))
			return not_now(rc);
		if (is_lost(b, rc, &lost_nr)) {
			return part_enter(b, io, buf, len, true);
		}
		if (n == TRIES_MAX || ec_attempt_is_over(b))
			return rc;
		co_sleep_ns(PAUSE_MS * 1000000ull);
	}
}

static int co_fn
part_catch(struct ec_svc *svc, struct cont_shard *cont, const struct vos_io *io)
{
	struct ec_bound *b = mem_new(struct ec_bound);
	int rc = b == NULL ? -DER_NOMEM : ec_bind_fetching(svc, cont, &io->oid, b);
	uint8_t *buf = NULL;

	if (rc == 0 && (!ec_single_cut(&b->g.l, io->iods[0].iod_size) ||
			io->iods[0].iod_size > UINT32_MAX >> 1))
		rc = -DER_PROTO;
	if (rc == 0) {
		uint64_t len = ec_part_bytes(&b->g.l, io->iods[0].iod_size, b->g.me);

		buf = mem_alloc(len);
		rc = buf == NULL ? -DER_NOMEM : part_get(b, io, buf, len);
	}
	free(buf);
	free(b);
	return rc;
}

int co_fn
ec_catch(void *arg, struct cont_shard *cont, const struct vos_io *io,
	 const struct ec_extents *extents, bool had)
{
	bool single = io->iods[0].iod_type == DAOS_IOD_SINGLE;
	struct ec_svc *svc = arg;
	int rc;

	if (svc->stopping)
		return -DER_SHUTDOWN;
	svc->catching_nr++;
	rc = single ? part_catch(svc, cont, io) : stripes_catch(svc, cont, io, extents, had);
	svc->catching_nr--;
	co_waitq_wake_all(&svc->work);
	return rc;
}

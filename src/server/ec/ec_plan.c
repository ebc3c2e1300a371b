/*
 * Makes the plan of an erasure-coded stripe: which records exist, which of them the parity encodes,
 * and what the stripe needs. It comes from a parity member's index alone. Streams, EC aggregation
 * and rebuilds all begin with it.
 *
 * A stripe with replicas or holes newer than its parity is folded, which means that it gets new
 * parity. An incomplete stripe gets it only if that saves space. Otherwise it stays replicated, or
 * is unfolded: what only the parity had is written back as replicas, and the parity is punched.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include <sys/param.h>

#include "base/invariant.h"
#include "store/vos/vos_reserve.h"

enum {
	NEXT_PARTS = 64,
	/* A fold of an incomplete stripe must save more than 1/GAIN_PARTS of its parity's
	 * length. */
	GAIN_PARTS = 8,
	/* While a snapshot keeps the replicas, such a fold runs only if 1/FREE_PARTS of the tier is
	 * free. */
	FREE_PARTS = 4,
	/* Overwrites wait for more of them while their copies take at most 1/WAITING_PARTS of a
	 * stripe's space. */
	WAITING_PARTS = 16,
	/* Copied replicas on top of parity may take 1/COPIED_PARTS of its length. */
	COPIED_PARTS = 16,
	SHORT_PARITY_BYTES_MAX = 16 << 20, /* a fold needs k + p times as much memory */
};

void
ec_plan_fini(struct ec_plan *p)
{
	ec_state_fini(&p->st);
	ec_extents_fini(&p->now);
}

daos_recx_t
ec_plan_unchanged(const struct ec_group *g, const struct ec_plan *p, uint32_t i)
{
	const struct vos_part *part = p->st.part;
	daos_recx_t all = ec_stripe_recx(&g->l, p->stripe);
	uint64_t pos = i > 0 ? part[i - 1].recx.rx_idx + part[i - 1].recx.rx_nr : all.rx_idx;
	uint64_t end = i < p->st.nr ? part[i].recx.rx_idx : all.rx_idx + all.rx_nr;

	return (daos_recx_t){.rx_idx = pos, .rx_nr = end - pos};
}

static int
plan_add(const struct ec_group *g, struct ec_plan *p, const struct vos_part *part)
{
	if (part->hole) {
		p->holes = true;
		p->punched |= p->st.parity != 0 && ec_extents_count(&p->st.extents, part->recx) > 0;
		return 0;
	}
	if (p->rec_size == 0)
		p->rec_size = part->rec_size;
	p->mixed |= p->rec_size != part->rec_size;
	p->replica_rec += part->recx.rx_nr;
	return ec_extents_add(&p->now, &g->l, part->recx);
}

/* A fold gives each parity member new parity. It frees the old parity and the replicas, except what
 * snapshots need. */
bool
ec_plan_gives_back(const struct ec_group *g, const struct ec_plan *p)
{
	const struct ec_state *st = &p->st;
	uint32_t kept_nr;
	const uint64_t *kept = vos_cont_kept(g->vos, &kept_nr);
	uint64_t last = kept_nr > 0 ? kept[kept_nr - 1] : 0;
	uint64_t gone = st->parity > last ? p->old_parity_rec : 0;

	for (uint32_t i = 0; i < st->nr; i++)
		if (!st->part[i].hole && st->part[i].epoch > last)
			gone += st->part[i].recx.rx_nr;
	return gone >= p->now.parity.rx_nr;
}

bool
ec_short_has_room(struct vos_pool *pool, bool frees_more)
{
	struct vos_space space;

	if (frees_more) /* the fold frees data, but the index may still grow */
		return !vos_pool_reserve_is_scarce(pool);
	vos_pool_space(pool, &space);
	return space.nvme_free >= space.nvme_total / FREE_PARTS &&
	       space.scm_free >= space.scm_total / FREE_PARTS;
}

/* Return whether the new parity is enough smaller than the rec_nr records that each parity member
 * stores now. */
static bool
gains_over(const struct ec_plan *p, uint64_t rec_nr)
{
	return rec_nr > p->now.parity.rx_nr + p->now.parity.rx_nr / GAIN_PARTS;
}

static bool
suits_parity(const struct ec_group *g, const struct ec_plan *p)
{
	return gains_over(p, p->now.rec_nr) && p->now.nr <= EC_EXTENTS_MAX &&
	       p->stripe < ec_stripe_of(&g->l, EC_EXTENTS_REC_MAX) &&
	       p->now.parity.rx_nr * p->rec_size <= SHORT_PARITY_BYTES_MAX;
}

bool
ec_suits_parity(const struct ec_group *g, uint64_t stripe, const struct ec_extents *records,
		uint32_t rec_size)
{
	return records->rec_nr == ec_stripe_rec(&g->l) ||
	       suits_parity(
		   g, &(struct ec_plan){.stripe = stripe, .now = *records, .rec_size = rec_size});
}

/* Have the replicas only replaced records that the parity encodes? */
static bool
is_overwritten(const struct ec_group *g, const struct ec_plan *p)
{
	return p->st.parity != 0 && !p->holes && !p->st.is_lost &&
	       p->now.rec_nr == ec_extents_count(&p->st.extents, ec_stripe_recx(&g->l, p->stripe));
}

/* Return whether the fold should wait for more overwrites. Each fold writes p whole cells, so a few
 * small overwrites share one. An overwrite leaves p replicas and a pinned version. */
static bool
waits_for_more(const struct ec_group *g, const struct ec_plan *p)
{
	return g->overwrites_wait && g->encodes == EC_SHORT_PUNCHED && is_overwritten(g, p) &&
	       p->replica_rec * (g->l.p + 1) * WAITING_PARTS <= (g->l.k + g->l.p) * g->l.cell_rec &&
	       ec_short_has_room(g->pool, false);
}

/* Return whether the data members may no longer have the cells that this parity encodes. After a
 * rollback to older copies, they may have released them for a later fold, which this member has
 * lost. */
static bool
may_lack_cells(const struct ec_group *g, const struct ec_plan *p)
{
	return p->st.is_lost || (p->st.parity != 0 && p->st.parity <= g->older_to);
}

enum ec_step
ec_plan_step(const struct ec_group *g, const struct ec_plan *p)
{
	bool has_parity = p->st.parity != 0;

	if (p->st.nr == 0 && !p->st.is_lost)
		return EC_STEP_NONE;
	if (p->mixed) /* records of two sizes, until one is written over the other */
		return has_parity ? EC_STEP_NONE : EC_STEP_WAIT;
	if (p->now.rec_nr == ec_stripe_rec(&g->l))
		return waits_for_more(g, p) ? EC_STEP_BUSY : EC_STEP_FOLD;
	if (!suits_parity(g, p))
		return has_parity ? EC_STEP_UNFOLD : p->holes ? EC_STEP_WAIT : EC_STEP_GROWING;
	if (waits_for_more(g, p))
		return EC_STEP_BUSY;
	/* The copies of an overwrite must not take space for good, so they need no gain. */
	if (!p->punched && !may_lack_cells(g, p) && g->encodes != EC_SHORT_ALL &&
	    !(is_overwritten(g, p) && ec_plan_gives_back(g, p))) {
		if (!gains_over(p, p->old_parity_rec + p->replica_rec))
			return EC_STEP_NONE;
		if (g->encodes == EC_SHORT_PUNCHED)
			return EC_STEP_BUSY;
	}
	return ec_short_has_room(g->pool, ec_plan_gives_back(g, p)) ? EC_STEP_FOLD
								    : EC_STEP_NO_ROOM;
}

static uint64_t
overlap_of(daos_recx_t a, daos_recx_t b)
{
	uint64_t from = MAX(a.rx_idx, b.rx_idx), to = MIN(a.rx_idx + a.rx_nr, b.rx_idx + b.rx_nr);

	return to > from ? to - from : 0;
}

/* Tell whether a version touches a border between two cells of its stripe. The data then mostly
 * goes on beyond it, and the pins show that before any replica is stored. */
static bool
borders_a_cell(const struct ec_layout *l, daos_recx_t recx)
{
	const uint64_t from = recx.rx_idx % ec_stripe_rec(l), to = from + recx.rx_nr;

	return (from > 0 && from % l->cell_rec == 0) ||
	       (to < ec_stripe_rec(l) && to % l->cell_rec == 0);
}

/* If newer versions hide this one, only a full target encodes. It thereby replaces the replicas
 * that programs have written during its resync. */
bool
ec_plan_encodes_copy(const struct ec_group *g, const struct ec_plan *p, const struct vos_io *io,
		     bool is_full)
{
	const daos_recx_t version = *io->iods->iod_recxs;
	const uint64_t reach = MIN(version.rx_idx % g->l.cell_rec + version.rx_nr, g->l.cell_rec);
	/* The replicas and the version together; only the counts are set. */
	struct ec_extents both = {.rec_nr = p->replica_rec + version.rx_nr,
				  .parity.rx_nr = MAX(p->now.parity.rx_nr, reach)};
	uint64_t hidden_rec = 0;

	for (const struct vos_part *part = p->st.part; part < p->st.part + p->st.nr; part++) {
		const uint64_t common = overlap_of(part->recx, version);

		hidden_rec += part->epoch >= io->epoch ? common : 0;
		both.rec_nr -= part->hole ? 0 : common;
	}
	if (hidden_rec == version.rx_nr && (p->replica_rec == 0 || !is_full))
		return false;
	if (p->st.parity != 0)
		return both.rec_nr > p->st.rec_nr / COPIED_PARTS;
	return borders_a_cell(&g->l, version) ||
	       ec_suits_parity(g, p->stripe, &both, (uint32_t)io->iods->iod_size);
}

int co_fn
ec_plan_make(const struct ec_group *g, const struct ec_key *key, uint64_t epoch, bool strict,
	     struct ec_plan *p)
{
	daos_recx_t recx = ec_stripe_recx(&g->l, p->stripe);
	int rc = ec_state_get(g, key, &recx, epoch, strict, &p->st);

	p->rec_size = p->st.rec_size;
	if (p->st.parity != 0)
		p->old_parity_rec =
		    ec_extents_count(&p->st.extents, ec_parity_recx(&g->l, p->stripe));
	for (uint32_t i = 0; rc == 0 && i <= p->st.nr; i++) {
		daos_recx_t left = ec_plan_unchanged(g, p, i);

		while (rc == 0 && p->st.parity != 0 &&
		       ec_extents_next(&p->st.extents, &left, &recx))
			rc = ec_extents_add(&p->now, &g->l, recx);
		if (rc == 0 && i < p->st.nr)
			rc = plan_add(g, p, &p->st.part[i]);
	}
	return rc;
}

int co_fn
ec_fold_peek(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
	     enum ec_step *ret_step, uint64_t *ret_bytes)
{
	CLEANUP(ec_plan_fini)
	struct ec_plan p = {.stripe = stripe};
	int rc = ec_plan_make(g, key, UINT64_MAX, false, &p);

	if (rc == 0)
		*ret_step = ec_plan_step(g, &p);
	if (rc == 0 && ret_bytes != NULL)
		*ret_bytes = p.replica_rec * p.rec_size;
	return rc;
}

/* --- what there is to do --- */

/* Find the first stripe under a hole whose parity is older than that hole. -DER_NONEXIST: there is
 * none. */
static int co_fn
next_beneath(const struct ec_group *g, const struct ec_key *key, const struct vos_part *hole,
	     uint64_t *ret_stripe)
{
	uint64_t a = ec_stripe_of(&g->l, hole->recx.rx_idx);
	uint64_t b = ec_stripe_of(&g->l, hole->recx.rx_idx + hole->recx.rx_nr - 1) + 1;
	struct vos_part *part;
	uint32_t nr;

	while (a < b) {
		daos_recx_t recx = ec_parity_recx(&g->l, a);
		int rc;

		recx.rx_nr = (b - a) * g->l.cell_rec;
		rc = ec_since(g, key, &recx, 0, UINT64_MAX, NEXT_PARTS, false, &part, &nr);
		if (rc != 0)
			return rc;
		for (uint32_t i = 0; i < nr; i++) {
			uint64_t end = part[i].recx.rx_idx + part[i].recx.rx_nr - 1;

			if (!part[i].hole && part[i].epoch < hole->epoch) {
				*ret_stripe = ec_parity_stripe(&g->l, part[i].recx.rx_idx);
				free(part);
				return 0;
			}
			a = ec_parity_stripe(&g->l, end) + 1;
		}
		free(part);
		if (nr < NEXT_PARTS)
			break;
	}
	return -DER_NONEXIST;
}

int co_fn
ec_fold_next(const struct ec_group *g, const struct ec_key *key, uint64_t *stripe)
{
	uint64_t pos = *stripe * ec_stripe_rec(&g->l);
	struct vos_part *part;
	uint32_t nr;
	int rc = 0;

	while (pos < EC_PARITY_BIT) {
		daos_recx_t recx = {.rx_idx = pos, .rx_nr = EC_PARITY_BIT - pos};

		rc = ec_since(g, key, &recx, 0, UINT64_MAX, NEXT_PARTS, false, &part, &nr);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			if (part[i].hole)
				rc = next_beneath(g, key, &part[i], stripe);
			else
				*stripe = ec_stripe_of(&g->l, part[i].recx.rx_idx);
			if (rc == 0) {
				free(part);
				return 0;
			}
			if (rc == -DER_NONEXIST)
				rc = 0;
			pos = part[i].recx.rx_idx + part[i].recx.rx_nr;
		}
		if (rc != 0)
			return rc;
		free(part);
		if (nr < NEXT_PARTS)
			break;
	}
	return -DER_NONEXIST;
}

int co_fn
ec_parity_epoch(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
		uint64_t *ret_epoch)
{
	daos_recx_t recx = ec_parity_recx(&g->l, stripe);
	struct vos_part *part;
	uint32_t nr;
	int rc;

	recx.rx_nr = 1;
	rc = ec_since(g, key, &recx, 0, UINT64_MAX, 1, true, &part, &nr);
	if (rc != 0)
		return rc;
	rc = nr == 1 && !part[0].hole ? 0 : -DER_NONEXIST;
	if (rc == 0)
		*ret_epoch = part[0].epoch;
	free(part);
	return rc;
}

int co_fn
ec_needed(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint64_t epoch,
	  uint64_t **ret_needed, uint32_t *ret_nr)
{
	daos_recx_t recx = ec_parity_recx(&g->l, stripe);
	uint64_t *needed = NULL, *keep = NULL;
	const uint64_t *kept;
	uint32_t nr = 0, keep_nr;
	int rc = 0;

	kept = vos_cont_kept(g->vos, &keep_nr);
	if (keep_nr > 0) {
		keep = mem_dup(kept, keep_nr * sizeof(*keep));
		needed = mem_calloc(keep_nr, sizeof(*needed));
		if (keep == NULL || needed == NULL)
			rc = -DER_NOMEM;
	}
	for (uint32_t i = 0; rc == 0 && i < keep_nr && keep[i] < epoch; i++) {
		struct vos_part *part;
		uint32_t part_nr;

		rc = ec_since(g, key, &recx, 0, keep[i], 1, true, &part, &part_nr);
		if (rc != 0)
			break;
		INVARIANT(part_nr == 0 || part[0].epoch <= keep[i]); /* the snapshot's parity */
		if (part_nr == 1 && !part[0].hole && (nr == 0 || needed[nr - 1] != part[0].epoch))
			needed[nr++] = part[0].epoch;
		free(part);
	}
	free(keep);
	if (rc != 0) {
		free(needed);
		return rc;
	}
	*ret_needed = needed;
	*ret_nr = nr;
	return 0;
}

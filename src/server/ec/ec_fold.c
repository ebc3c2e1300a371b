/*
 * Folding: what a stripe's replicas become.
 *
 * A stripe with replicas or holes newer than its parity gets new parity, computed from the replicas
 * and, where there are none, from the cells as they were at the old parity; the replicas go in the
 * same transaction (a hole over all of the stripe, which VOS lets drop what it hides). An
 * incomplete stripe gets parity only if that saves space. Otherwise it stays replicated, or is
 * unfolded: what only parity had is written back as replicas, and the parity is punched.
 * After a small change the old parity is updated instead (ec_delta.c).
 *
 * This file says what is to be written; whoever calls writes it on all parity members, or none, at
 * the epoch for which it was worked out, and lets nobody else change the stripe in between.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include <sys/param.h>

#include "base/invariant.h"
#include "store/vos/vos_reserve.h"

enum {
	NEXT_PARTS = 64,
	/* A fold of an incomplete stripe must save more than this part of its parity's length. */
	GAIN_PARTS = 8,
	/* While a snapshot keeps the replicas, it runs only if this part of the tier is free. */
	FREE_PARTS = 4,
	/* Overwrites wait for more while their copies take at most this part of a stripe's space.
	 */
	WAITING_PARTS = 16,
	SHORT_PARITY_BYTES_MAX = 16 << 20, /* a fold needs k + p times as much memory */
};

/* A stripe as a fold finds it. */
struct plan {
	uint64_t stripe;
	struct ec_state st;
	struct ec_extents now; /* the records that exist; here an empty list means none */
	uint64_t replica_rec;
	uint64_t old_parity_rec;
	uint32_t rec_size;
	bool holes;   /* newer than the parity */
	bool punched; /* some of them hide records that it encodes */
	bool mixed;   /* the records differ in size */
	enum ec_step step;
};

static void
plan_fini(struct plan *p)
{
	ec_state_fini(&p->st);
	ec_extents_fini(&p->now);
}

/* The records between the newer parts i - 1 and i, for i from 0 to their number. */
static daos_recx_t
unchanged_before(const struct ec_group *g, const struct plan *p, uint32_t i)
{
	const struct vos_part *part = p->st.part;
	daos_recx_t all = ec_stripe_recx(&g->l, p->stripe);
	uint64_t pos = i > 0 ? part[i - 1].recx.rx_idx + part[i - 1].recx.rx_nr : all.rx_idx;
	uint64_t end = i < p->st.nr ? part[i].recx.rx_idx : all.rx_idx + all.rx_nr;

	return (daos_recx_t){.rx_idx = pos, .rx_nr = end - pos};
}

static int
plan_add(const struct ec_group *g, struct plan *p, const struct vos_part *part)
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

/* Will there be more space than before? Each parity member gets new parity, and loses the old one
 * and the replicas, but for what snapshots need. */
static bool
gives_back(const struct ec_group *g, const struct plan *p)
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

	if (frees_more) /* of data; the index may still grow */
		return !vos_pool_reserve_is_scarce(pool);
	vos_pool_space(pool, &space);
	return space.nvme_free >= space.nvme_total / FREE_PARTS &&
	       space.scm_free >= space.scm_total / FREE_PARTS;
}

/* Is the new parity enough of a gain over so many records on each parity member? */
static bool
gains_over(const struct plan *p, uint64_t rec_nr)
{
	return rec_nr > p->now.parity.rx_nr + p->now.parity.rx_nr / GAIN_PARTS;
}

static bool
suits_parity(const struct ec_group *g, const struct plan *p)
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
		   g, &(struct plan){.stripe = stripe, .now = *records, .rec_size = rec_size});
}

/* Have the replicas only replaced records that the parity encodes? */
static bool
is_overwritten(const struct ec_group *g, const struct plan *p)
{
	return p->st.parity != 0 && !p->holes && !p->st.is_lost &&
	       p->now.rec_nr == ec_extents_count(&p->st.extents, ec_stripe_recx(&g->l, p->stripe));
}

/* Each fold writes p whole cells, so a few small overwrites share one. An overwrite leaves p
 * replicas and a pinned version. */
static bool
waits_for_more(const struct ec_group *g, const struct plan *p)
{
	return g->overwrites_wait && g->encodes == EC_SHORT_PUNCHED && is_overwritten(g, p) &&
	       p->replica_rec * (g->l.p + 1) * WAITING_PARTS <= (g->l.k + g->l.p) * g->l.cell_rec &&
	       ec_short_has_room(g->pool, false);
}

/* After a rollback to older copies, the data members may have released this parity's cells for a
 * later fold, which this member has lost. */
static bool
may_lack_cells(const struct ec_group *g, const struct plan *p)
{
	return p->st.is_lost || (p->st.parity != 0 && p->st.parity <= g->older_to);
}

/* What the stripe needs. */
static enum ec_step
step_of(const struct ec_group *g, const struct plan *p)
{
	bool has_parity = p->st.parity != 0;

	if (p->st.nr == 0 && !p->st.is_lost)
		return EC_STEP_NONE;
	if (p->mixed) /* until one size is written over the other */
		return has_parity ? EC_STEP_NONE : EC_STEP_WAIT;
	if (p->now.rec_nr == ec_stripe_rec(&g->l))
		return waits_for_more(g, p) ? EC_STEP_BUSY : EC_STEP_FOLD;
	if (!suits_parity(g, p))
		return has_parity ? EC_STEP_UNFOLD : p->holes ? EC_STEP_WAIT : EC_STEP_GROWING;
	if (waits_for_more(g, p))
		return EC_STEP_BUSY;
	/* The copies of an overwrite must not take space for good, so they need no gain. */
	if (!p->punched && !may_lack_cells(g, p) && g->encodes != EC_SHORT_ALL &&
	    !(is_overwritten(g, p) && gives_back(g, p))) {
		if (!gains_over(p, p->old_parity_rec + p->replica_rec))
			return EC_STEP_NONE;
		if (g->encodes == EC_SHORT_PUNCHED)
			return EC_STEP_BUSY;
	}
	return ec_short_has_room(g->pool, gives_back(g, p)) ? EC_STEP_FOLD : EC_STEP_NO_ROOM;
}

/* Fill in a plan that has only its stripe. strict: as in ec_state_get(). */
static int co_fn
plan_make(const struct ec_group *g, const struct ec_key *key, uint64_t epoch, bool strict,
	  struct plan *p)
{
	daos_recx_t recx = ec_stripe_recx(&g->l, p->stripe);
	int rc = ec_state_get(g, key, &recx, epoch, strict, &p->st);

	p->rec_size = p->st.rec_size;
	if (p->st.parity != 0)
		p->old_parity_rec =
		    ec_extents_count(&p->st.extents, ec_parity_recx(&g->l, p->stripe));
	for (uint32_t i = 0; rc == 0 && i <= p->st.nr; i++) {
		daos_recx_t left = unchanged_before(g, p, i);

		while (rc == 0 && p->st.parity != 0 &&
		       ec_extents_next(&p->st.extents, &left, &recx))
			rc = ec_extents_add(&p->now, &g->l, recx);
		if (rc == 0 && i < p->st.nr)
			rc = plan_add(g, p, &p->st.part[i]);
	}
	if (rc == 0)
		p->step = step_of(g, p);
	return rc;
}

/* --- the data --- */

/* The first `width` records of each data cell, one cell after the other. */
struct cells {
	uint8_t *buf;
	uint64_t width;
	uint32_t rec_size;
};

static uint8_t *
record_at(const struct ec_layout *l, const struct cells *c, uint64_t idx)
{
	return c->buf + (ec_member_of(l, idx) * c->width + idx % l->cell_rec) * c->rec_size;
}

/* Data members with records that have no replica. */
static uint32_t
members_behind(const struct ec_group *g, const struct plan *p)
{
	uint32_t mask = 0, member;

	for (uint32_t i = 0; i <= p->st.nr; i++) {
		daos_recx_t left = unchanged_before(g, p, i), part;

		while (ec_next_cell(&g->l, &left, &member, &part))
			if (ec_extents_count(&p->st.extents, part) > 0)
				mask |= 1u << member;
	}
	return mask;
}

/* Read at least the records that only the old parity has. */
static int co_fn
old_cells_load(const struct ec_group *g, const struct ec_key *key, const struct plan *p,
	       uint64_t epoch, const struct cells *c)
{
	uint32_t behind = p->st.parity != 0 ? members_behind(g, p) : 0, failed;
	struct ec_gather x = {.g = g,
			      .key = key,
			      .stripe = p->stripe,
			      .nr = c->width,
			      .parity = p->st.parity,
			      .extents = &p->st.extents,
			      .rec_size = p->rec_size};
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	int rc = 0;

	for (uint32_t m = 0; m < g->l.k; m++)
		cells[m] = record_at(&g->l, c, m * g->l.cell_rec);
	if (behind != 0)
		rc = ec_ask(&x, behind, cells, &failed);
	/* They were released for newer parity, which this member's storage has lost. The present
	 * cells differ from them only beneath the replicas and holes. */
	if (rc != 0 && failed == x.missing) {
		struct ec_gather now = x;

		now.parity = epoch;
		now.extents = &p->now;
		rc = ec_ask(&now, x.missing, cells, &failed) == 0 && failed == 0 ? 0 : -DER_AGAIN;
	}
	if (rc == 0 && x.lost != 0) /* damaged: the others give them */
		rc = ec_gather(&x, x.lost, cells);
	return rc;
}

/* Lay the replicas over the old cells, and make all holes zeros. */
static int co_fn
changes_load(const struct ec_group *g, const struct ec_key *key, const struct plan *p,
	     uint64_t epoch, const struct cells *c)
{
	int rc = 0;

	for (uint32_t m = 0; m < g->l.k; m++) {
		daos_recx_t left = ec_cell_recx(&g->l, p->stripe, m), gap;

		left.rx_nr = c->width;
		while (ec_extents_next_hole(&p->now, &left, &gap))
			memset(record_at(&g->l, c, gap.rx_idx), 0, gap.rx_nr * c->rec_size);
	}
	/* A replica that crosses the end of a cell makes the width a whole cell. */
	for (uint32_t i = 0; rc == 0 && i < p->st.nr; i++) {
		const struct vos_part *part = &p->st.part[i];

		if (!part->hole)
			rc = ec_local_read(g->vos, &g->oid, key, &part->recx, epoch, c->rec_size,
					   record_at(&g->l, c, part->recx.rx_idx), g->ops, g->arg);
	}
	return rc;
}

static void
punch_add(struct ec_fold *f, daos_recx_t recx)
{
	f->recxs[f->data_nr + f->punch_nr++] = recx;
}

static bool
holes_are_zeros(const struct ec_layout *l, const struct ec_extents *records, const struct cells *c,
		uint64_t stripe)
{
	for (uint32_t m = 0; m < l->k; m++) {
		daos_recx_t left = {ec_cell_recx(l, stripe, m).rx_idx, c->width}, gap;

		while (ec_extents_next_hole(records, &left, &gap)) {
			const uint8_t *hole = record_at(l, c, gap.rx_idx);

			if (hole[0] != 0 ||
			    memcmp(hole, hole + 1, gap.rx_nr * c->rec_size - 1) != 0)
				return false;
		}
	}
	return true;
}

static int
fold_encode(const struct ec_group *g, const struct plan *p, const struct cells *c,
	    struct ec_fold *f)
{
	const uint8_t *data[EC_DATA_MAX];
	uint8_t *parity[EC_PARITY_MAX];

	/* The parity encodes the listed records, and zeros for all others. */
	INVARIANT(c->width == p->now.parity.rx_nr);
	INVARIANT(holes_are_zeros(&g->l, &p->now, c, f->stripe));
	f->data_bytes = c->width * f->rec_size;
	f->data = mem_alloc(g->l.p * f->data_bytes);
	if (f->data == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < g->l.k; m++)
		data[m] = c->buf + m * f->data_bytes;
	for (uint32_t i = 0; i < g->l.p; i++)
		parity[i] = f->data + i * f->data_bytes;
	ec_encode(g->code, f->data_bytes, data, parity);
	return ec_fold_list(&g->l, &p->now, f);
}

static int
unfold_encode(const struct ec_group *g, const struct plan *p, const struct cells *c,
	      struct ec_fold *f)
{
	daos_recx_t left, recx;

	f->recxs = mem_calloc(p->st.nr + p->st.extents.nr + p->now.nr + 3, sizeof(*f->recxs));
	f->data = mem_alloc(MAX(p->now.rec_nr - p->replica_rec, 1) * f->rec_size);
	if (f->recxs == NULL || f->data == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i <= p->st.nr; i++) {
		left = unchanged_before(g, p, i);
		while (ec_extents_next(&p->st.extents, &left, &recx)) {
			memcpy(f->data + f->data_bytes, record_at(&g->l, c, recx.rx_idx),
			       recx.rx_nr * f->rec_size);
			f->data_bytes += recx.rx_nr * f->rec_size;
			f->recxs[f->data_nr++] = recx;
		}
	}
	/* Every record that only the parity had becomes a replica. */
	INVARIANT(f->data_bytes == (p->now.rec_nr - p->replica_rec) * f->rec_size);
	punch_add(f, ec_parity_recx(&g->l, f->stripe));
	/* This includes the holes that only the old list knew. A rebuilt data member needs them to
	 * hide what snapshots keep there. */
	left = ec_stripe_recx(&g->l, f->stripe);
	if (p->now.nr == 0)
		punch_add(f, left);
	while (ec_extents_next_hole(&p->now, &left, &recx))
		punch_add(f, recx);
	return 0;
}

/* --- cells that new parity refers to --- */

struct holder {
	const struct ec_group *g;
	const struct ec_key *key;
	uint64_t stripe, epoch;
	uint32_t member;
};

static int co_fn
holder_run(void *arg)
{
	const struct holder *h = arg;
	daos_recx_t cell = ec_cell_recx(&h->g->l, h->stripe, h->member);

	return h->g->ops->hold(h->g->arg, h->member, h->key, &cell, h->epoch);
}

int co_fn
ec_cells_hold(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint32_t members,
	      uint64_t epoch)
{
	struct holder h[EC_DATA_MAX];
	struct co_group grp;
	int rc = 0, rc2;

	co_group_init(&grp);
	for (uint32_t member = 0; rc == 0 && member < g->l.k; member++) {
		h[member] = (struct holder){
		    .g = g, .key = key, .stripe = stripe, .epoch = epoch, .member = member};
		if ((members & 1u << member) != 0)
			rc = co_group_spawn(&grp, holder_run, &h[member]);
	}
	rc2 = co_group_join(&grp);
	return rc != 0 ? rc : rc2 != 0 ? -DER_AGAIN : 0;
}

/* Compute the fold from all cells. */
static int co_fn
fold_anew(const struct ec_group *g, const struct ec_key *key, const struct plan *p,
	  struct ec_fold *f)
{
	uint64_t width = p->step == EC_STEP_FOLD ? p->now.parity.rx_nr : p->old_parity_rec;
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(g->l.k * width * p->rec_size);
	struct cells c = {.buf = buf, .width = width, .rec_size = p->rec_size};
	int rc = buf == NULL ? -DER_NOMEM : old_cells_load(g, key, p, f->epoch, &c);

	if (rc != 0)
		return rc;
	if (p->step == EC_STEP_UNFOLD)
		return unfold_encode(g, p, &c, f);
	rc = changes_load(g, key, p, f->epoch, &c);
	return rc != 0 ? rc : fold_encode(g, p, &c, f);
}

static int co_fn
fold_fill(const struct ec_group *g, const struct ec_key *key, const struct plan *p,
	  struct ec_fold *f)
{
	int rc = -DER_NONEXIST;

	if (p->step == EC_STEP_UNFOLD)
		return fold_anew(g, key, p, f);
	if (p->now.parity.rx_nr == p->old_parity_rec)
		rc = ec_delta_make(g, key, &p->st, f);
	if (rc == 0)
		rc = ec_fold_list(&g->l, &p->now, f);
	else if (rc == -DER_NONEXIST)
		rc = fold_anew(g, key, p, f);
	f->gives_back = gives_back(g, p);
	/* The unchanged cells are pinned already, but perhaps not durable. A member that comes back
	 * relies on having what a fold has encoded (EC_ORIGIN_AGGREGATION). */
	return rc != 0 ? rc : ec_cells_hold(g, key, f->stripe, (1u << g->l.k) - 1, f->epoch);
}

int co_fn
ec_fold_make(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint64_t epoch,
	     struct ec_fold *ret_f)
{
	CLEANUP(plan_fini)
	struct plan p = {.stripe = stripe};
	int rc = plan_make(g, key, epoch, true, &p);

	*ret_f = (struct ec_fold){
	    .step = p.step, .stripe = stripe, .epoch = epoch, .rec_size = p.rec_size};
	if (rc == 0 && (p.step == EC_STEP_FOLD || p.step == EC_STEP_UNFOLD))
		rc = fold_fill(g, key, &p, ret_f);
	if (rc != 0)
		ec_fold_fini(ret_f);
	return rc;
}

int co_fn
ec_fold_from_cells(const struct ec_group *g, const struct ec_key *key,
		   const struct ec_extents *records, struct ec_fold *f)
{
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(g->l.k * records->parity.rx_nr * f->rec_size);
	const struct cells c = {
	    .buf = buf, .width = records->parity.rx_nr, .rec_size = f->rec_size};
	struct ec_gather x = {.g = g,
			      .key = key,
			      .stripe = f->stripe,
			      .nr = c.width,
			      .parity = f->epoch,
			      .extents = records,
			      .rec_size = f->rec_size};
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	uint32_t failed;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < g->l.k; m++)
		cells[m] = record_at(&g->l, &c, m * g->l.cell_rec);
	rc = ec_ask(&x, (1u << g->l.k) - 1, cells, &failed);
	if (failed != 0)
		return x.lost != 0 ? -DER_DATA_LOSS : rc;
	f->step = EC_STEP_FOLD;
	return fold_encode(g, &(struct plan){.now = *records}, &c, f);
}

int co_fn
ec_fold_peek(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
	     enum ec_step *ret_step, uint64_t *ret_bytes)
{
	CLEANUP(plan_fini)
	struct plan p = {.stripe = stripe};
	int rc = plan_make(g, key, UINT64_MAX, false, &p);

	if (rc == 0)
		*ret_step = p.step;
	if (rc == 0 && ret_bytes != NULL)
		*ret_bytes = p.replica_rec * p.rec_size;
	return rc;
}

const uint8_t *
ec_fold_data(const struct ec_fold *f, uint32_t i)
{
	return f->step == EC_STEP_FOLD ? f->data + i * f->data_bytes : f->data;
}

void
ec_fold_fini(struct ec_fold *f)
{
	free(f->data);
	free(f->recxs);
	*f = (struct ec_fold){0};
}

/* --- what there is to do --- */

/* A hole over [a, b), written at epoch: the first stripe in it with older parity. */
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

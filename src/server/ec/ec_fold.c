/*
 * Computes what EC aggregation or a rebuild writes for one stripe. ec_plan.c has chosen the step,
 * and ec_write.c stores the result. Nobody else may change the stripe in between.
 *
 * New parity comes from the replicas and, where there are none, from the cells as they were at the
 * old parity. After a small change only the overwritten records are read. The code is linear, so
 * the new parity is the old one plus the delta: the parity of the old records plus the new ones.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include <sys/param.h>

#include "base/code_probe.h"
#include "base/invariant.h"

enum { READS_MAX = 256 }; /* of overwritten extents; with more, whole cells are cheaper */

/* The same `width` records of each data cell, one cell after the other. */
struct cells {
	uint8_t *cell[EC_CELL_MAX];
	uint64_t off, width;
	uint32_t rec_size;
};

static int
cells_alloc(const struct ec_layout *l, struct cells *c)
{
	c->cell[0] = mem_alloc(l->k * c->width * c->rec_size);
	for (uint32_t m = 1; c->cell[0] != NULL && m < l->k; m++)
		c->cell[m] = c->cell[m - 1] + c->width * c->rec_size;
	return c->cell[0] == NULL ? -DER_NOMEM : 0;
}

static void
cells_fini(struct cells *c)
{
	free(c->cell[0]);
}

/* Describe the read of these cells as of an epoch. */
static struct ec_gather
gather_of(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
	  const struct cells *c, uint64_t epoch, const struct ec_extents *records)
{
	return (struct ec_gather){.g = g,
				  .key = key,
				  .stripe = stripe,
				  .off = c->off,
				  .nr = c->width,
				  .parity = epoch,
				  .extents = records,
				  .rec_size = c->rec_size};
}

static int
cells_encode(const struct ec_group *g, const struct cells *c, struct ec_fold *f)
{
	uint8_t *parity[EC_PARITY_MAX];

	f->data_bytes = c->width * c->rec_size;
	f->data = mem_alloc(g->l.p * f->data_bytes);
	if (f->data == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < g->l.p; i++)
		parity[i] = f->data + i * f->data_bytes;
	ec_encode(g->code, f->data_bytes, (const uint8_t *const *)c->cell, parity);
	return 0;
}

static uint8_t *
record_at(const struct ec_layout *l, const struct cells *c, uint64_t idx)
{
	return c->cell[ec_member_of(l, idx)] + (idx % l->cell_rec - c->off) * c->rec_size;
}

/* --- from all cells --- */

/* Data members with records that have no replica. */
static uint32_t
members_behind(const struct ec_group *g, const struct ec_plan *p)
{
	uint32_t mask = 0, member;

	for (uint32_t i = 0; i <= p->st.nr; i++) {
		daos_recx_t left = ec_plan_unchanged(g, p, i), part;

		while (ec_next_cell(&g->l, &left, &member, &part))
			if (ec_extents_count(&p->st.extents, part) > 0)
				mask |= 1u << member;
	}
	return mask;
}

/* Read at least the records that only the old parity has. */
static int co_fn
old_cells_load(const struct ec_group *g, const struct ec_key *key, const struct ec_plan *p,
	       uint64_t epoch, const struct cells *c)
{
	uint32_t behind = p->st.parity != 0 ? members_behind(g, p) : 0, failed;
	struct ec_gather x = gather_of(g, key, p->stripe, c, p->st.parity, &p->st.extents);
	int rc = 0;

	if (behind != 0)
		rc = ec_ask(&x, behind, c->cell, &failed);
	/* They were released for newer parity, which this member's storage has lost. The present
	 * cells differ from them only beneath the replicas and holes. */
	if (rc != 0 && failed == x.missing) {
		struct ec_gather now = x;

		now.parity = epoch;
		now.extents = &p->now;
		rc = ec_ask(&now, x.missing, c->cell, &failed) == 0 && failed == 0 ? 0 : -DER_AGAIN;
	}
	if (rc == 0 && x.lost != 0) /* damaged: the others give them */
		rc = ec_gather(&x, x.lost, c->cell);
	return rc;
}

/* Lay the replicas over the old cells, and make all holes zeros. */
static int co_fn
changes_load(const struct ec_group *g, const struct ec_key *key, const struct ec_plan *p,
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

/* Return the data members of the replicas from before a rollback to older copies. */
static uint32_t
members_of_older_replicas(const struct ec_group *g, const struct ec_state *st)
{
	uint32_t mask = 0, member;

	for (const struct vos_part *part = st->part; part < st->part + st->nr; part++) {
		daos_recx_t left = part->recx, recx;

		while (!part->hole && part->epoch <= g->older_to &&
		       ec_next_cell(&g->l, &left, &member, &recx))
			mask |= 1u << member;
	}
	return mask;
}

/*
 * Older copies can be of different times, so a data member may lack a write that this member has,
 * or the reverse. Decoding uses the data members' cells, so they replace what this member has
 * assembled. The step becomes EC_STEP_NONE if a member cannot give records that may differ.
 */
static int co_fn
present_cells_load(const struct ec_group *g, const struct ec_key *key, const struct ec_plan *p,
		   const struct cells *c, struct ec_fold *f)
{
	const uint32_t doubtful = members_of_older_replicas(g, &p->st);
	struct ec_gather x = gather_of(g, key, p->stripe, c, f->epoch, &p->now);
	CLEANUP(cells_fini)
	struct cells now = {.width = c->width, .rec_size = c->rec_size};
	uint32_t failed;
	int rc;

	if (doubtful == 0 && (p->st.parity == 0 || p->st.parity > g->older_to))
		return 0;
	rc = cells_alloc(&g->l, &now);
	if (rc != 0)
		return rc;
	rc = ec_ask(&x, (1u << g->l.k) - 1, now.cell, &failed);
	if (failed != (x.lost | x.missing))
		return rc;
	if (x.missing != 0 || (x.lost & doubtful) != 0) {
		f->step = EC_STEP_NONE;
		return 0;
	}
	for (uint32_t m = 0; m < g->l.k; m++) {
		const uint64_t bytes = c->width * c->rec_size;

		if ((failed & 1u << m) != 0)
			continue;
		CODE_PROBE("replica-missing-in-older-copy",
			   memcmp(c->cell[m], now.cell[m], bytes) != 0);
		memcpy(c->cell[m], now.cell[m], bytes);
	}
	return 0;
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
fold_encode(const struct ec_group *g, const struct ec_extents *records, const struct cells *c,
	    struct ec_fold *f)
{
	int rc = cells_encode(g, c, f);

	/* The parity encodes the listed records, and zeros for all others. */
	INVARIANT(c->width == records->parity.rx_nr);
	INVARIANT(holes_are_zeros(&g->l, records, c, f->stripe));
	return rc != 0 ? rc : ec_fold_list(&g->l, records, f);
}

static int
unfold_encode(const struct ec_group *g, const struct ec_plan *p, const struct cells *c,
	      struct ec_fold *f)
{
	daos_recx_t left, recx;

	f->recxs = mem_calloc(p->st.nr + p->st.extents.nr + p->now.nr + 3, sizeof(*f->recxs));
	f->data = mem_alloc(MAX(p->now.rec_nr - p->replica_rec, 1) * f->rec_size);
	if (f->recxs == NULL || f->data == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i <= p->st.nr; i++) {
		left = ec_plan_unchanged(g, p, i);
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

static int co_fn
fold_anew(const struct ec_group *g, const struct ec_key *key, const struct ec_plan *p,
	  struct ec_fold *f)
{
	CLEANUP(cells_fini)
	struct cells c = {.width =
			      f->step == EC_STEP_FOLD ? p->now.parity.rx_nr : p->old_parity_rec,
			  .rec_size = p->rec_size};
	int rc = cells_alloc(&g->l, &c);

	if (rc == 0)
		rc = old_cells_load(g, key, p, f->epoch, &c);
	if (rc != 0)
		return rc;
	if (f->step == EC_STEP_UNFOLD)
		return unfold_encode(g, p, &c, f);
	rc = changes_load(g, key, p, f->epoch, &c);
	if (rc == 0)
		rc = present_cells_load(g, key, p, &c, f);
	return rc != 0 || f->step == EC_STEP_NONE ? rc : fold_encode(g, &p->now, &c, f);
}

int co_fn
ec_fold_from_cells(const struct ec_group *g, const struct ec_key *key,
		   const struct ec_extents *records, struct ec_fold *f)
{
	CLEANUP(cells_fini)
	struct cells c = {.width = records->parity.rx_nr, .rec_size = f->rec_size};
	struct ec_gather x = gather_of(g, key, f->stripe, &c, f->epoch, records);
	uint32_t failed;
	int rc = cells_alloc(&g->l, &c);

	if (rc != 0)
		return rc;
	rc = ec_ask(&x, (1u << g->l.k) - 1, c.cell, &failed);
	if (failed != 0)
		return x.lost != 0 ? -DER_DATA_LOSS : rc;
	f->step = EC_STEP_FOLD;
	return fold_encode(g, records, &c, f);
}

/* --- from the change alone --- */

/* What differs from the records that the old parity encodes. */
struct stripe_change {
	struct ec_extents hidden; /* those of them that were overwritten or punched */
	uint32_t members;         /* a mask of their data members */
	uint64_t lo, hi;          /* all changes lie between these offsets in their cells */
};

static void
stripe_change_fini(struct stripe_change *c)
{
	ec_extents_fini(&c->hidden);
}

/* Widen the span to these records, and return the mask of their members. */
static uint32_t
span_widen(struct stripe_change *c, const struct ec_layout *l, daos_recx_t left)
{
	uint32_t member, members = 0;
	daos_recx_t part;

	while (ec_next_cell(l, &left, &member, &part)) {
		c->lo = MIN(c->lo, part.rx_idx % l->cell_rec);
		c->hi = MAX(c->hi, part.rx_idx % l->cell_rec + part.rx_nr);
		members |= 1u << member;
	}
	return members;
}

static int
stripe_change_find(const struct ec_layout *l, const struct ec_state *st, struct stripe_change *c)
{
	int rc = 0;

	for (const struct vos_part *part = st->part; rc == 0 && part < st->part + st->nr; part++) {
		daos_recx_t left = part->recx, recx;

		if (!part->hole)
			(void)span_widen(c, l, part->recx);
		while (rc == 0 && ec_extents_next(&st->extents, &left, &recx)) {
			c->members |= span_widen(c, l, recx);
			rc = ec_extents_add(&c->hidden, l, recx);
		}
	}
	return rc;
}

static int co_fn
replicas_add(const struct ec_group *g, const struct ec_key *key, const struct ec_state *st,
	     uint64_t epoch, const struct cells *c)
{
	CLEANUP(freep)
	uint8_t *buf = mem_alloc(c->width * c->rec_size);
	int rc = buf == NULL ? -DER_NOMEM : 0;

	for (const struct vos_part *part = st->part; rc == 0 && part < st->part + st->nr; part++) {
		daos_recx_t left = part->recx, recx;
		uint32_t member;

		while (rc == 0 && !part->hole && ec_next_cell(&g->l, &left, &member, &recx)) {
			rc = ec_local_read(g->vos, &g->oid, key, &recx, epoch, c->rec_size, buf,
					   g->ops, g->arg);
			if (rc == 0)
				ec_add(recx.rx_nr * c->rec_size, buf,
				       record_at(&g->l, c, recx.rx_idx));
		}
	}
	return rc;
}

static int co_fn
deltas_encode(const struct ec_group *g, const struct ec_key *key, const struct ec_state *st,
	      const struct stripe_change *change, struct ec_fold *f)
{
	CLEANUP(cells_fini)
	struct cells c = {
	    .off = change->lo, .width = change->hi - change->lo, .rec_size = f->rec_size};
	struct ec_gather x = gather_of(g, key, f->stripe, &c, st->parity, &change->hidden);
	uint32_t failed;
	int rc = cells_alloc(&g->l, &c);

	if (rc != 0)
		return rc;
	memset(c.cell[0], 0, g->l.k * c.width * c.rec_size);
	rc = ec_ask(&x, change->members, c.cell, &failed);
	if (failed != 0)
		return failed == (x.lost | x.missing) ? -DER_NONEXIST : rc;
	rc = replicas_add(g, key, st, f->epoch, &c);
	if (rc == 0)
		rc = cells_encode(g, &c, f);
	if (rc == 0)
		f->delta = (struct ec_delta){.base = st->parity, .off_bytes = c.off * c.rec_size};
	return rc;
}

/* -DER_NONEXIST: the stripe is to be encoded anew. A fault in the old parity would pass into the
 * new one, so this needs checksums. After a rollback, parity may disagree with its cells. */
static int co_fn
fold_by_deltas(const struct ec_group *g, const struct ec_key *key, const struct ec_plan *p,
	       struct ec_fold *f)
{
	const uint64_t encoded_nr =
	    ec_extents_count(&p->st.extents, ec_stripe_recx(&g->l, p->stripe));
	CLEANUP(stripe_change_fini)
	struct stripe_change c = {.lo = UINT64_MAX};
	int rc;

	if (!g->adds_deltas || ec_loses_for_good(g->vos) || g->older_to != 0 || p->st.is_lost ||
	    p->now.parity.rx_nr != p->old_parity_rec)
		return -DER_NONEXIST;
	rc = stripe_change_find(&g->l, &p->st, &c);
	if (rc != 0)
		return rc;
	/* The other way reads the records that have not changed. */
	if (c.hi == 0 || c.hidden.nr > READS_MAX ||
	    c.hidden.rec_nr + p->old_parity_rec > encoded_nr - c.hidden.rec_nr)
		return -DER_NONEXIST;
	rc = deltas_encode(g, key, &p->st, &c, f);
	return rc != 0 ? rc : ec_fold_list(&g->l, &p->now, f);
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

static int co_fn
fold_fill(const struct ec_group *g, const struct ec_key *key, const struct ec_plan *p,
	  struct ec_fold *f)
{
	int rc = fold_by_deltas(g, key, p, f);

	if (rc == -DER_NONEXIST)
		rc = fold_anew(g, key, p, f);
	if (f->step == EC_STEP_NONE)
		return rc;
	f->gives_back = ec_plan_gives_back(g, p);
	/* The unchanged cells are pinned already, but perhaps not durable. A member that comes back
	 * relies on having what a fold has encoded (EC_ORIGIN_AGGREGATION). */
	return rc != 0 ? rc : ec_cells_hold(g, key, f->stripe, (1u << g->l.k) - 1, f->epoch);
}

int co_fn
ec_fold_make(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint64_t epoch,
	     struct ec_fold *ret_f)
{
	CLEANUP(ec_plan_fini)
	struct ec_plan p = {.stripe = stripe};
	int rc = ec_plan_make(g, key, epoch, true, &p);

	*ret_f = (struct ec_fold){.step = rc == 0 ? ec_plan_step(g, &p) : EC_STEP_NONE,
				  .stripe = stripe,
				  .epoch = epoch,
				  .rec_size = p.rec_size};
	if (ret_f->step == EC_STEP_FOLD)
		rc = fold_fill(g, key, &p, ret_f);
	else if (ret_f->step == EC_STEP_UNFOLD)
		rc = fold_anew(g, key, &p, ret_f);
	if (rc != 0)
		ec_fold_fini(ret_f);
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

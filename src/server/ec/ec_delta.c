/*
 * Updates a stripe's parity by the change, so that a small overwrite does not move the stripe.
 *
 * The code is linear: the new parity is the old one plus the parity of (old records + new records),
 * which is the delta. The leader reads only the overwritten records and computes the deltas. Each
 * parity member adds its delta to its own parity of one named epoch, and stores the sum as a new
 * version. A repeated request therefore stores the same bytes, and no delta counts twice.
 *
 * A fault in the old parity would pass into the new one, under a fresh checksum. So this needs a
 * container with checksums, which VOS verifies in each of these reads.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include <sys/param.h>

enum { READS_MAX = 256 }; /* of overwritten extents; with more, whole cells are cheaper */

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

/* Add the replicas to the cells, which begin at offset lo. tmp has room for one of them. */
static int co_fn
replicas_add(const struct ec_group *g, const struct ec_key *key, const struct ec_state *st,
	     uint64_t epoch, uint64_t lo, uint8_t *const *cells, uint8_t *tmp)
{
	int rc = 0;

	for (const struct vos_part *part = st->part; rc == 0 && part < st->part + st->nr; part++) {
		daos_recx_t left = part->recx, recx;
		uint32_t member;

		while (rc == 0 && !part->hole && ec_next_cell(&g->l, &left, &member, &recx)) {
			const uint64_t off = recx.rx_idx % g->l.cell_rec - lo;

			rc = ec_local_read(g->vos, &g->oid, key, &recx, epoch, st->rec_size, tmp,
					   g->ops, g->arg);
			if (rc == 0)
				ec_add(recx.rx_nr * st->rec_size, tmp,
				       cells[member] + off * st->rec_size);
		}
	}
	return rc;
}

static int co_fn
deltas_encode(const struct ec_group *g, const struct ec_key *key, const struct ec_state *st,
	      const struct stripe_change *c, struct ec_fold *f)
{
	const uint64_t len = (c->hi - c->lo) * st->rec_size;
	struct ec_gather x = {.g = g,
			      .key = key,
			      .stripe = f->stripe,
			      .off = c->lo,
			      .nr = c->hi - c->lo,
			      .parity = st->parity,
			      .extents = &c->hidden,
			      .rec_size = st->rec_size};
	CLEANUP(freep)
	uint8_t *buf = mem_calloc(g->l.k + 1, len);
	uint8_t *cells[EC_CELL_MAX] = {NULL}, *deltas[EC_PARITY_MAX];
	uint32_t failed;
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < g->l.k; m++)
		cells[m] = buf + m * len;
	rc = ec_ask(&x, c->members, cells, &failed);
	if (failed != 0)
		return failed == (x.lost | x.missing) ? -DER_NONEXIST : rc;
	rc = replicas_add(g, key, st, f->epoch, c->lo, cells, buf + g->l.k * len);
	if (rc != 0)
		return rc;
	f->data = mem_alloc(g->l.p * len);
	if (f->data == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; i < g->l.p; i++)
		deltas[i] = f->data + i * len;
	ec_encode(g->code, len, (const uint8_t *const *)cells, deltas);
	f->data_bytes = len;
	f->delta = (struct ec_delta){.base = st->parity, .off_bytes = c->lo * st->rec_size};
	return 0;
}

int co_fn
ec_delta_make(const struct ec_group *g, const struct ec_key *key, const struct ec_state *st,
	      struct ec_fold *f)
{
	const uint64_t encoded_nr =
	    ec_extents_count(&st->extents, ec_stripe_recx(&g->l, f->stripe));
	const uint64_t parity_nr = ec_extents_count(&st->extents, ec_parity_recx(&g->l, f->stripe));
	CLEANUP(stripe_change_fini)
	struct stripe_change c = {.lo = UINT64_MAX};
	int rc;

	/* After a rollback to older copies, parity may disagree with its cells. */
	if (!g->adds_deltas || ec_loses_for_good(g->vos) || g->older_to != 0 || st->parity == 0 ||
	    st->is_lost)
		return -DER_NONEXIST;
	rc = stripe_change_find(&g->l, st, &c);
	if (rc != 0)
		return rc;
	/* The other way reads the records that have not changed. */
	if (c.hi == 0 || c.hidden.nr > READS_MAX ||
	    c.hidden.rec_nr + parity_nr > encoded_nr - c.hidden.rec_nr)
		return -DER_NONEXIST;
	return deltas_encode(g, key, st, &c, f);
}

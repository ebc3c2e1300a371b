/*
 * Comparing parity with data: for every stripe that has parity, the data cells as they were at its
 * epoch give that parity, on every parity member that can be asked.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

enum { AGAIN_MAX = 4, NEXT_PARTS = 64 };

/* The next stripe with parity, from *stripe on. */
static int co_fn
next_folded(const struct ec_group *g, const struct ec_key *key, uint64_t *stripe)
{
	uint64_t at = *stripe * g->l.cell_rec;
	struct vos_part *part;
	uint32_t nr, i;

	do {
		daos_recx_t recx = {.rx_idx = EC_PARITY_BIT | at,
				    .rx_nr = EC_EXTENTS_IDX - EC_PARITY_BIT - at};
		int rc = ec_since(g, key, &recx, 0, UINT64_MAX, NEXT_PARTS, false, &part, &nr);

		if (rc != 0)
			return rc;
		for (i = 0; i < nr; i++) {
			if (!part[i].hole) {
				*stripe = ec_parity_stripe(&g->l, part[i].recx.rx_idx);
				free(part);
				return 0;
			}
			at = (part[i].recx.rx_idx & ~EC_PARITY_BIT) + part[i].recx.rx_nr;
		}
		free(part);
	} while (nr == NEXT_PARTS);
	return -DER_NONEXIST;
}

/* Is every record newer than the parity? A whole stripe that was written while nobody with parity
 * was live has come as replicas, and the cells beneath it are gone. */
static bool
is_void(const struct ec_group *g, const struct ec_state *st)
{
	uint64_t nr = 0;

	for (uint32_t i = 0; i < st->nr; i++)
		nr += st->part[i].recx.rx_nr;
	return nr == ec_stripe_rec(&g->l);
}

/* What is wrong, and with whom. */
struct finding {
	const char *what;
	uint32_t members;
};

/* The cells, as they are. */
static int co_fn
compare(const struct ec_group *g, struct ec_gather *x, uint8_t *buf, struct finding *ret_f)
{
	uint32_t n = g->l.k + g->l.p, all = (1u << n) - 1, failed, bad = 0;
	size_t len = x->nr * x->rec_size;
	const uint8_t *data[EC_DATA_MAX];
	uint8_t *cells[EC_CELL_MAX], *parity[EC_PARITY_MAX];

	for (uint32_t m = 0; m < n; m++)
		cells[m] = buf + m * len;
	for (uint32_t i = 0; i < g->l.p; i++)
		parity[i] = buf + (n + i) * len;
	for (uint32_t m = 0; m < g->l.k; m++)
		data[m] = cells[m];
	(void)ec_ask(x, all, cells, &failed);
	if (x->missing != 0) {
		*ret_f = (struct finding){.what = "a cell is missing", .members = x->missing};
		return -DER_CSUM;
	}
	/* data, and at least the own parity */
	if ((failed & ((1u << g->l.k) - 1)) != 0 || (failed & 1u << g->me) != 0)
		return -DER_AGAIN;
	ec_encode(g->code, len, data, parity);
	for (uint32_t i = 0; i < g->l.p; i++)
		if ((failed & 1u << (g->l.k + i)) == 0 &&
		    memcmp(parity[i], cells[g->l.k + i], len) != 0)
			bad |= 1u << (g->l.k + i);
	*ret_f = (struct finding){.what = "parity differs from data", .members = bad};
	return bad != 0 ? -DER_CSUM : 0;
}

int co_fn
ec_scrub_next(const struct ec_group *g, const struct ec_key *key, uint64_t *stripe)
{
	uint8_t *buf = NULL;
	int rc, rc2;

	rc = next_folded(g, key, stripe);
	if (rc != 0)
		return rc;
	for (uint32_t again = 0; again < AGAIN_MAX; again++) {
		daos_recx_t recx = ec_stripe_recx(&g->l, *stripe);
		struct ec_state st;
		struct ec_gather x = {.g = g, .key = key, .stripe = *stripe};
		struct finding f = {0};
		bool holds;

		rc = ec_state_get(g, key, &recx, UINT64_MAX, false, &st);
		if (rc != 0)
			break;
		if (st.parity == 0 || is_void(g, &st)) { /* 0: unfolded meanwhile */
			ec_state_fini(&st);
			break;
		}
		x.parity = st.parity;
		x.rec_size = st.rec_size;
		x.extents = &st.extents;
		x.nr = ec_extents_count(&st.extents, ec_parity_recx(&g->l, *stripe));
		free(buf);
		buf = mem_alloc((g->l.k + 2 * g->l.p) * x.nr * x.rec_size);
		rc = buf == NULL ? -DER_NOMEM : compare(g, &x, buf, &f);
		g->stats->checked_bytes += (g->l.k + g->l.p) * x.nr * x.rec_size;
		rc2 = ec_state_holds(g, key, &recx, UINT64_MAX, &st, &holds);
		ec_state_fini(&st);
		if (rc2 != 0)
			rc = rc2;
		if (rc == -DER_CSUM && holds)
			log_err(
			    "object %016lx.%016lx, stripe %lu: %s, members %#x (parity of %016lx)",
			    g->oid.id.hi, g->oid.id.lo, *stripe, f.what, f.members, x.parity);
		if (rc2 != 0 || holds)
			break;
		rc = -DER_AGAIN;
	}
	free(buf);
	if (rc == 0 || rc == -DER_CSUM) {
		g->stats->checked_nr++;
		g->stats->bad_nr += rc != 0;
		++*stripe;
	}
	return rc;
}

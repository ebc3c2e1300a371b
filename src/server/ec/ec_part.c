/*
 * Large single values, which are cut into parts (cluster/map/ec_layout.h), on a member that lacks
 * its part: because it was away, or because the part is damaged.
 *
 * All parts of a value, parity too, are versions of one epoch, and nobody changes them afterwards.
 * So any k of them give the others, at any time. A member that has no version of that epoch any
 * more has dropped it for a newer one, because no read needs it: then nobody needs the part here.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_svc.h"

#include "server/ec/ec_internal.h"

struct gather {
	struct ec_bound *b;
	const struct ec_key *key;
	uint64_t epoch;
	uint32_t whole;
	uint8_t *cells[EC_CELL_MAX];
	uint32_t have, damaged; /* masks */
	bool gone;              /* somebody has let go of it */
};

struct ask {
	struct gather *x;
	uint32_t member;
};

static int co_fn
ask_run(void *arg)
{
	const struct ask *a = arg;
	struct gather *x = a->x;
	int rc = ec_part_ask(x->b, a->member, x->key, x->epoch, x->whole, x->cells[a->member]);

	if (rc == 0)
		x->have |= 1u << a->member;
	else if (rc == -DER_CSUM || rc == -DER_DATA_LOSS)
		x->damaged |= 1u << a->member;
	x->gone |= rc == -DER_NONEXIST;
	return 0;
}

/* Ask as many of these as are still needed, all at once; returns whom. */
static uint32_t co_fn
ask_some(struct gather *x, uint32_t members)
{
	uint32_t need = x->b->g.l.k - (uint32_t)__builtin_popcount(x->have), nr = 0, asked = 0;
	struct ask ask[EC_CELL_MAX];
	struct co_group grp;

	co_group_init(&grp);
	for (uint32_t m = 0; m < EC_CELL_MAX && nr < need; m++) {
		if ((members & 1u << m) == 0)
			continue;
		asked |= 1u << m;
		ask[nr] = (struct ask){.x = x, .member = m};
		(void)co_group_spawn(&grp, ask_run, &ask[nr++]);
	}
	co_group_join(&grp);
	return asked;
}

int co_fn
ec_part_compute(struct ec_bound *b, const struct ec_key *key, uint64_t epoch, uint32_t whole,
		uint8_t *buf)
{
	struct gather x = {.b = b, .key = key, .epoch = epoch, .whole = whole};
	const struct ec_layout *l = &b->g.l;
	uint64_t max = ec_part_max(l, whole);
	uint32_t out = b->away | 1u << b->g.me, left = ((1u << (l->k + l->p)) - 1) & ~out;
	uint8_t *all;
	int rc;

	if (ec_needs_owner(b)) {
		rc = ec_part_ask(b, b->g.me, key, epoch, whole, buf);
		return rc == -DER_CSUM || rc == -DER_DATA_LOSS ? -DER_DATA_LOSS
		       : rc == 0 || rc == -DER_NONEXIST        ? rc
							       : -DER_AGAIN;
	}
	/* zeros behind the last part, which may be shorter */
	all = mem_calloc(l->k + l->p, max);
	if (all == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < l->k + l->p; m++)
		x.cells[m] = all + m * max;
	while (left != 0 && __builtin_popcount(x.have) < (int)l->k)
		left &= ~ask_some(&x, left);
	if (__builtin_popcount(x.have) >= (int)l->k)
		rc = ec_recover(b->g.code, max, x.have, 1u << b->g.me, x.cells);
	else if (x.gone)
		rc = -DER_NONEXIST;
	else
		rc = __builtin_popcount(out | x.damaged) > (int)l->p ? -DER_DATA_LOSS : -DER_AGAIN;
	if (rc == 0) {
		memcpy(buf, x.cells[b->g.me], ec_part_bytes(l, whole, b->g.me));
		b->g.stats->rebuilt_nr++;
	}
	free(all);
	return rc;
}

/*
 * Answers to degraded reads: records of lost members, put together cell by cell from the replicas
 * that are here and from what ec_gather() computes.
 *
 * Each cell is looked at, read, and looked at once more (README.md, "A degraded read"), by itself;
 * so several are read at the same time, and put behind each other when all are there.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include "base/invariant.h"
#include "base/mem.h"

enum {
	AGAIN_MAX = 8,
	PAR_MAX = 8, /* cells under way for one read; each takes k times its size while computed */
	CELL_MAX = 1 << 16, /* whole cells of one read */
};
/* Records of one read: with the largest that VOS stores (128 MiB) their bytes stay below 2^63. */
#define REC_MAX (1ull << 35)

/* --- the answer ----------------------------------------------------------------------------- */

void
ec_data_fini(struct ec_data *d)
{
	for (uint32_t i = 0; i < d->own_nr; i++)
		free(d->own[i]);
	free(d->own);
	free(d->run);
	*d = (struct ec_data){0};
}

/* The memory p becomes d's. */
static int
data_own(struct ec_data *d, uint8_t *p)
{
	if (mem_grow(&d->own, NULL, &d->own_cap, d->own_nr + 1, sizeof(*d->own)) != 0)
		return -DER_NOMEM;
	d->own[d->own_nr++] = p;
	return 0;
}

static uint8_t *
data_alloc(struct ec_data *d, size_t len)
{
	uint8_t *p = mem_alloc(len);

	if (p != NULL && data_own(d, p) != 0) {
		free(p);
		return NULL;
	}
	return p;
}

static int
data_add(struct ec_data *d, uint64_t idx, uint64_t nr, uint8_t *data)
{
	if (nr == 0)
		return 0;
	if (mem_grow(&d->run, NULL, &d->cap, d->nr + 1, sizeof(*d->run)) != 0)
		return -DER_NOMEM;
	d->run[d->nr++] = (struct ec_run){.recx = {.rx_idx = idx, .rx_nr = nr}, .data = data};
	return 0;
}

static int
data_size(struct ec_data *d, uint64_t rec_size)
{
	if (d->rec_size != 0 && d->rec_size != rec_size)
		return -DER_INVAL; /* records of several sizes: cannot be one answer */
	d->rec_size = rec_size;
	return 0;
}

/* All that `from` has is behind what d has. */
static int
data_join(struct ec_data *d, struct ec_data *from)
{
	int rc = from->rec_size == 0 ? 0 : data_size(d, from->rec_size);

	for (uint32_t i = 0; rc == 0 && i < from->nr; i++)
		rc = data_add(d, from->run[i].recx.rx_idx, from->run[i].recx.rx_nr,
			      from->run[i].data);
	while (rc == 0 && from->own_nr > 0) {
		rc = data_own(d, from->own[from->own_nr - 1]);
		from->own_nr -= rc == 0;
	}
	return rc;
}

/* --- records of one cell -------------------------------------------------------------------- */

/* A damaged replica comes from its data member, which has it as long as nothing lies over it. */
static int co_fn
replica_fetch(const struct ec_group *g, const struct ec_key *key, const struct vos_part *part,
	      uint64_t epoch, uint8_t *buf)
{
	struct vos_part *newer;
	uint32_t nr;
	int rc = ec_own_read(g, key, &part->recx, epoch, part->rec_size, buf);

	if (rc != 0 || !g->fleeting)
		return rc;
	rc = ec_since(g, key, &part->recx, epoch, UINT64_MAX, 1, false, &newer, &nr);
	if (rc != 0)
		return rc;
	free(newer);
	return nr == 0 ? 0 : -DER_TX_RESTART;
}

/* A replica, which is here. */
static int co_fn
take_replica(const struct ec_group *g, const struct ec_key *key, const struct vos_part *part,
	     uint64_t epoch, struct ec_data *d)
{
	uint8_t *buf;
	int rc = data_size(d, part->rec_size);

	if (rc != 0)
		return rc;
	buf = data_alloc(d, part->recx.rx_nr * part->rec_size);
	if (buf == NULL)
		return -DER_NOMEM;
	rc = ec_local_read(g->vos, &g->oid, key, &part->recx, epoch, part->rec_size, buf, NULL,
			   NULL);
	if (rc == -DER_CSUM)
		rc = replica_fetch(g, key, part, epoch, buf);
	/* overwritten meanwhile, and not kept: the second look finds the same */
	if (rc == -DER_NONEXIST)
		rc = -DER_AGAIN;
	return rc != 0 ? rc : data_add(d, part->recx.rx_idx, part->recx.rx_nr, buf);
}

/* Records that only parity has. Who is damaged here may be whole elsewhere in the stripe: so what
 * is found out is forgotten. */
static int co_fn
take_computed(const struct ec_gather *stripe, uint32_t member, uint64_t idx, uint64_t nr,
	      struct ec_data *d)
{
	struct ec_gather x = *stripe;
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	int rc = data_size(d, x.rec_size);

	if (rc != 0)
		return rc;
	x.off = idx % x.g->l.cell_rec;
	x.nr = nr;
	cells[member] = data_alloc(d, nr * x.rec_size);
	if (cells[member] == NULL)
		return -DER_NOMEM;
	rc = ec_gather(&x, 1u << member, cells);
	if (rc == -DER_AGAIN && x.parity <= x.g->older_to &&
	    __builtin_popcount((x.lost & ~x.behind & ~x.silent) | x.missing) > (int)x.g->l.p)
		return -DER_DATA_LOSS;
	return rc != 0 ? rc : data_add(d, idx, nr, cells[member]);
}

/* Records that have not changed since the parity. Those that it does not list are holes. */
static int co_fn
take_encoded(const struct ec_gather *stripe, uint32_t member, uint64_t pos, uint64_t end,
	     struct ec_data *d)
{
	daos_recx_t left = {.rx_idx = pos, .rx_nr = end - pos}, recx;
	int rc = 0;

	for (; rc == 0 && ec_extents_next(stripe->extents, &left, &recx); pos = left.rx_idx) {
		rc = data_add(d, pos, recx.rx_idx - pos, NULL);
		if (rc == 0)
			rc = take_computed(stripe, member, recx.rx_idx, recx.rx_nr, d);
	}
	return rc != 0 ? rc : data_add(d, pos, end - pos, NULL);
}

static int co_fn
cell_take(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	  uint64_t epoch, const struct ec_state *st, uint32_t lost, struct ec_data *d)
{
	uint64_t pos = recx->rx_idx, end = pos + recx->rx_nr;
	uint32_t member = ec_member_of(&g->l, pos);
	const struct ec_gather x = {.g = g,
				    .key = key,
				    .stripe = ec_stripe_of(&g->l, pos),
				    .parity = st->parity,
				    .extents = &st->extents,
				    .rec_size = st->rec_size,
				    .lost = lost,
				    .silent = lost & g->silent,
				    .behind = lost & g->behind};
	int rc = 0;

	for (uint32_t i = 0; rc == 0 && pos < end; i++) {
		const struct vos_part *part = i < st->nr ? &st->part[i] : NULL;
		uint64_t next = part != NULL ? part->recx.rx_idx : end;

		if (next > pos && st->parity == 0)
			rc = data_add(d, pos, next - pos, NULL);
		else if (next > pos)
			rc = take_encoded(&x, member, pos, next, d);
		if (rc != 0 || part == NULL)
			break;
		rc = part->hole ? data_add(d, next, part->recx.rx_nr, NULL)
				: take_replica(g, key, part, epoch, d);
		pos = next + part->recx.rx_nr;
	}
	return rc;
}

/* Old parity may be here, kept for a transaction, when the others have let go of its cells: what
 * they gave may be older ones. */
static int co_fn
still_newest(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	     const struct ec_state *st)
{
	struct ec_state now;
	int rc = ec_state_get(g, key, recx, UINT64_MAX, false, &now);

	if (rc != 0)
		return rc;
	rc = now.parity == st->parity ? 0 : -DER_TX_RESTART;
	ec_state_fini(&now);
	return rc;
}

static bool
has_each_record_once(const struct ec_data *d, const daos_recx_t *recx)
{
	uint64_t pos = recx->rx_idx;

	for (uint32_t i = 0; i < d->nr; pos += d->run[i++].recx.rx_nr)
		if (d->run[i].recx.rx_idx != pos)
			return false;
	return pos == recx->rx_idx + recx->rx_nr;
}

static int co_fn
cell_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	  uint64_t epoch, uint32_t lost, struct ec_data *ret_d)
{
	int rc, rc2;

	for (uint32_t again = 0; again < AGAIN_MAX; again++) {
		struct ec_state st;
		bool holds;

		rc = ec_state_get(g, key, recx, epoch, g->fixed, &st);
		if (rc != 0)
			return rc;
		rc = cell_take(g, key, recx, epoch, &st, lost, ret_d);
		INVARIANT(rc != 0 || has_each_record_once(ret_d, recx));
		rc2 = ec_state_holds(g, key, recx, epoch, &st, &holds);
		if (rc2 == 0 && holds && g->fleeting && st.parity != 0)
			rc2 = still_newest(g, key, recx, &st);
		ec_state_fini(&st);
		if (rc2 != 0)
			return rc2;
		if (holds)
			return rc;
		ec_data_fini(ret_d);
	}
	return -DER_AGAIN;
}

/* --- many cells ----------------------------------------------------------------------------- */

struct cell {
	daos_recx_t recx;
	struct ec_data data;
};

struct cells {
	const struct ec_group *g;
	const struct ec_key *key;
	uint64_t epoch;
	uint32_t lost;
	struct cell *cell;
	uint32_t nr, next; /* next: the first that nobody reads yet */
	int rc;
};

/* One of several that read cells until there are none left. */
static int co_fn
cells_run(void *arg)
{
	struct cells *c = arg;

	while (c->rc == 0 && c->next < c->nr) {
		struct cell *cell = &c->cell[c->next++];
		int rc = cell_read(c->g, c->key, &cell->recx, c->epoch, c->lost, &cell->data);

		if (rc != 0 && c->rc == 0)
			c->rc = rc;
	}
	return 0;
}

static uint32_t
cells_cut(const struct ec_layout *l, const daos_recx_t *recxs, uint32_t recx_nr, struct cell *cell)
{
	uint32_t nr = 0, member;

	for (uint32_t i = 0; i < recx_nr; i++) {
		daos_recx_t left = recxs[i], part;

		for (; ec_next_cell(l, &left, &member, &part); nr++)
			if (cell != NULL)
				cell[nr].recx = part;
	}
	return nr;
}

int co_fn
ec_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recxs,
	uint32_t recx_nr, uint64_t epoch, uint32_t lost, struct ec_data *d)
{
	struct cells c = {.g = g, .key = key, .epoch = epoch, .lost = lost};
	struct co_group grp;
	uint64_t rec_nr = 0;

	if (epoch == 0 || epoch == UINT64_MAX)
		return -DER_INVAL;
	for (uint32_t i = 0; i < recx_nr; i++) {
		if (!ec_recx_ok(&recxs[i]))
			return -DER_INVAL;
		rec_nr += recxs[i].rx_nr;
		if (rec_nr > REC_MAX || rec_nr / g->l.cell_rec > CELL_MAX)
			return -DER_OVERFLOW;
	}
	c.nr = cells_cut(&g->l, recxs, recx_nr, NULL);
	c.cell = mem_calloc(c.nr, sizeof(*c.cell));
	if (c.cell == NULL)
		return -DER_NOMEM;
	(void)cells_cut(&g->l, recxs, recx_nr, c.cell);
	co_group_init(&grp);
	for (uint32_t i = 1; i < c.nr && i < PAR_MAX; i++)
		(void)co_group_spawn(&grp, cells_run, &c); /* without memory: fewer */
	(void)cells_run(&c);
	(void)co_group_join(&grp);
	for (uint32_t i = 0; i < c.nr; i++) {
		if (c.rc == 0)
			c.rc = data_join(d, &c.cell[i].data);
		ec_data_fini(&c.cell[i].data);
	}
	free(c.cell);
	return c.rc;
}

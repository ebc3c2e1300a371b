/*
 * Folding: what a stripe's replicas become.
 *
 * A complete stripe with replicas newer than its parity gets new parity, computed from the replicas
 * and, where there are none, from the cells as they were at the old parity; the replicas go in the
 * same transaction (a hole over all of the stripe, which VOS lets drop what it hides). A stripe
 * that has parity but lost records since is unfolded: what only parity had is written back as
 * replicas, parity is punched. A stripe without parity that is not complete stays.
 *
 * This file says what is to be written; whoever calls writes it on all parity members, or none, at
 * the epoch for which it was worked out, and lets nobody else change the stripe in between.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

enum { NEXT_PARTS = 64 };

/* What the stripe needs. */
static enum ec_step
step_of(const struct ec_group *g, const struct ec_state *st, uint32_t *ret_rec_size)
{
	uint64_t covered = 0, rec_size = st->rec_size;
	bool holes = false;

	for (uint32_t i = 0; i < st->nr; i++) {
		const struct vos_part *part = &st->part[i];

		if (part->hole) {
			holes = true;
			continue;
		}
		covered += part->recx.rx_nr;
		if (rec_size == 0)
			rec_size = part->rec_size;
		else if (rec_size != part->rec_size)
			/* until one size is written over the other */
			return st->parity != 0 ? EC_STEP_NONE : EC_STEP_WAIT;
	}
	*ret_rec_size = rec_size;
	if (st->parity != 0)
		return holes ? EC_STEP_UNFOLD : st->nr > 0 ? EC_STEP_FOLD : EC_STEP_NONE;
	if (st->nr == 0)
		return EC_STEP_NONE;
	if (!holes && covered < ec_stripe_rec(&g->l))
		return EC_STEP_GROWING;
	return covered == ec_stripe_rec(&g->l) ? EC_STEP_FOLD : EC_STEP_WAIT;
}

/* Data members with records that have no replica. */
static uint32_t
members_behind(const struct ec_group *g, const struct ec_state *st, uint64_t stripe)
{
	uint64_t pos = stripe * ec_stripe_rec(&g->l), end = pos + ec_stripe_rec(&g->l);
	uint32_t mask = 0, member;

	for (uint32_t i = 0; pos < end; i++) {
		uint64_t next = i < st->nr ? st->part[i].recx.rx_idx : end;
		daos_recx_t left = {.rx_idx = pos, .rx_nr = next - pos}, part;

		while (ec_next_cell(&g->l, &left, &member, &part))
			mask |= 1u << member;
		pos = i < st->nr ? next + st->part[i].recx.rx_nr : end;
	}
	return mask;
}

/* All records of the stripe, one behind the other; holes are left as they are. */
static int co_fn
stripe_load(const struct ec_group *g, const struct ec_key *key, const struct ec_state *st,
	    uint64_t stripe, uint64_t epoch, uint32_t rec_size, uint8_t *buf)
{
	uint64_t first = stripe * ec_stripe_rec(&g->l), cell_bytes = g->l.cell_rec * rec_size;
	uint32_t behind = st->parity != 0 ? members_behind(g, st, stripe) : 0, failed;
	struct ec_gather x = {.g = g,
			      .key = key,
			      .stripe = stripe,
			      .nr = g->l.cell_rec,
			      .parity = st->parity,
			      .rec_size = rec_size};
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	int rc = 0;

	for (uint32_t m = 0; m < g->l.k; m++)
		cells[m] = buf + m * cell_bytes;
	if (behind != 0)
		rc = ec_ask(&x, behind, cells, &failed);
	/* They were released for newer parity, which this member's storage has lost. The present
	 * cells differ from them only beneath the replicas. */
	if (rc != 0 && failed == x.missing) {
		struct ec_gather now = x;

		now.parity = epoch;
		rc = ec_ask(&now, x.missing, cells, &failed) == 0 && failed == 0 ? 0 : -DER_AGAIN;
	}
	if (rc == 0 && x.lost != 0) /* damaged: the others give them */
		rc = ec_gather(&x, x.lost, cells);
	for (uint32_t i = 0; rc == 0 && i < st->nr; i++) {
		const struct vos_part *part = &st->part[i];

		if (!part->hole)
			rc = ec_local_read(g->vos, &g->oid, key, &part->recx, epoch, rec_size,
					   buf + (part->recx.rx_idx - first) * rec_size, g->ops,
					   g->arg);
	}
	return rc;
}

static int
fold_encode(const struct ec_group *g, uint8_t *buf, struct ec_fold *f)
{
	const uint8_t *data[EC_DATA_MAX];
	uint8_t *parity[EC_PARITY_MAX];

	f->data_bytes = g->l.cell_rec * f->rec_size;
	f->data = mem_alloc(g->l.p * f->data_bytes);
	f->recxs = mem_calloc(2, sizeof(*f->recxs));
	if (f->data == NULL || f->recxs == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < g->l.k; m++)
		data[m] = buf + m * f->data_bytes;
	for (uint32_t i = 0; i < g->l.p; i++)
		parity[i] = f->data + i * f->data_bytes;
	ec_encode(g->code, f->data_bytes, data, parity);
	f->recxs[0] = ec_parity_recx(&g->l, f->stripe);
	f->recxs[1] = ec_stripe_recx(&g->l, f->stripe);
	f->data_nr = f->punch_nr = 1;
	return 0;
}

static int
unfold_encode(const struct ec_group *g, const struct ec_state *st, const uint8_t *buf,
	      struct ec_fold *f)
{
	uint64_t first = f->stripe * ec_stripe_rec(&g->l), pos = first;
	uint64_t end = pos + ec_stripe_rec(&g->l);

	f->recxs = mem_calloc(2 * st->nr + 2, sizeof(*f->recxs));
	f->data = mem_alloc(ec_stripe_rec(&g->l) * f->rec_size);
	if (f->recxs == NULL || f->data == NULL)
		return -DER_NOMEM;
	for (uint32_t i = 0; pos < end; i++) {
		uint64_t next = i < st->nr ? st->part[i].recx.rx_idx : end;
		uint64_t bytes = (next - pos) * f->rec_size;

		if (next > pos) {
			memcpy(f->data + f->data_bytes, buf + (pos - first) * f->rec_size, bytes);
			f->data_bytes += bytes;
			f->recxs[f->data_nr++] = (daos_recx_t){.rx_idx = pos, .rx_nr = next - pos};
		}
		pos = i < st->nr ? next + st->part[i].recx.rx_nr : end;
	}
	f->recxs[f->data_nr + f->punch_nr++] = ec_parity_recx(&g->l, f->stripe);
	for (uint32_t i = 0; i < st->nr; i++)
		if (st->part[i].hole)
			f->recxs[f->data_nr + f->punch_nr++] = st->part[i].recx;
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

/* Also those that were not written since the last parity. They are held already, but perhaps not
 * durable: what came of an intent is not written by itself, and a member that comes back relies on
 * having what a fold encoded (EC_OP_FOLD). */
static int co_fn
cells_hold(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint64_t epoch)
{
	struct holder h[EC_DATA_MAX];
	struct co_group grp;
	int rc = 0, rc2;

	co_group_init(&grp);
	for (uint32_t member = 0; rc == 0 && member < g->l.k; member++) {
		h[member] = (struct holder){
		    .g = g, .key = key, .stripe = stripe, .epoch = epoch, .member = member};
		rc = co_group_spawn(&grp, holder_run, &h[member]);
	}
	rc2 = co_group_join(&grp);
	return rc != 0 ? rc : rc2 != 0 ? -DER_AGAIN : 0;
}

/* Will there be more space than before? Each parity member gets a cell, and loses the old one and
 * the replicas, but for what snapshots need. */
static bool
gives_back(const struct ec_group *g, const struct ec_state *st)
{
	const uint64_t *kept;
	uint64_t gone = 0, last;
	uint32_t kept_nr;

	kept = vos_cont_kept(g->vos, &kept_nr);
	last = kept_nr > 0 ? kept[kept_nr - 1] : 0;
	if (st->parity > last)
		return true;
	for (uint32_t i = 0; i < st->nr; i++)
		gone += st->part[i].epoch > last ? st->part[i].recx.rx_nr : 0;
	return gone >= g->l.cell_rec;
}

int co_fn
ec_fold_make(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint64_t epoch,
	     struct ec_fold *ret_f)
{
	struct ec_fold f = {.stripe = stripe, .epoch = epoch};
	daos_recx_t recx = ec_stripe_recx(&g->l, stripe);
	struct ec_state st;
	uint8_t *buf = NULL;
	int rc;

	*ret_f = f;
	rc = ec_state_get(g, key, &recx, epoch, true, &st);
	if (rc != 0)
		return rc;
	f.step = step_of(g, &st, &f.rec_size);
	if (f.step == EC_STEP_FOLD || f.step == EC_STEP_UNFOLD) {
		buf = mem_alloc(ec_stripe_rec(&g->l) * f.rec_size);
		rc = buf == NULL ? -DER_NOMEM
				 : stripe_load(g, key, &st, stripe, epoch, f.rec_size, buf);
		if (rc == 0 && f.step == EC_STEP_FOLD) {
			f.gives_back = gives_back(g, &st);
			rc = fold_encode(g, buf, &f);
			if (rc == 0)
				rc = cells_hold(g, key, stripe, epoch);
		} else if (rc == 0) {
			rc = unfold_encode(g, &st, buf, &f);
		}
		free(buf);
	}
	ec_state_fini(&st);
	if (rc != 0)
		ec_fold_fini(&f);
	*ret_f = f;
	return rc;
}

int co_fn
ec_fold_peek(const struct ec_group *g, const struct ec_key *key, uint64_t stripe,
	     enum ec_step *ret_step)
{
	daos_recx_t recx = ec_stripe_recx(&g->l, stripe);
	struct ec_state st;
	uint32_t rec_size;
	int rc = ec_state_get(g, key, &recx, UINT64_MAX, false, &st);

	if (rc != 0)
		return rc;
	*ret_step = step_of(g, &st, &rec_size);
	ec_state_fini(&st);
	return 0;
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

/*
 * Reading on a parity member what other members keep, or kept.
 *
 * For one stripe the truth at an epoch is the newest parity at or below it, of epoch F, with the
 * cells as they were at F behind it; over that lie replicas and holes newer than F, which every
 * parity member has itself. So records without a replica are computed from cells at F of any k
 * members, each of which keeps them as long as this parity is in force (README.md).
 *
 * Nothing is locked meanwhile. Instead the state is looked at once more when all has been read: if
 * parity and replicas are what they were, every cell that was used was still kept when it was read;
 * if not, everything is done again. Before that second look changes of parity that were decided
 * but are not entered here yet are had entered, because other members may have let go of cells
 * since.
 */
#define LOG_FACILITY "ec"
#include "server/ec/ec_internal.h"

#include "base/invariant.h"

enum { ROUNDS_MAX = 16, IGNORE_MAX = 64 };

/* --- looking at the own shard --------------------------------------------------------------- */

int co_fn
ec_since(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx, uint64_t lo,
	 uint64_t hi, uint32_t max_nr, bool strict, struct vos_part **ret_parts, uint32_t *ret_nr)
{
	struct vos_range range = {
	    .oid = g->oid, .dkey = key->dkey, .akey = key->akey, .recx = *recx};
	struct vos_conflict conflict = {0};
	struct vos_dtx_id ignore[IGNORE_MAX];
	struct vos_order order = {.flags = g->fixed && hi != UINT64_MAX ? VOS_ORDER_READ : 0,
				  .ignore = ignore,
				  .conflict = &conflict};
	uint32_t rounds, nr;
	int rc;

	if (g->fenced || g->copying)
		order.flags = VOS_ORDER_IGNORE | VOS_ORDER_UNSYNCED;
	if (g->fenced && max_nr == 0)
		max_nr = EC_EXTENTS_MAX;
	lo = lo > g->after ? lo : g->after;
	for (rounds = 0;; rounds++) {
		rc = vos_since(g->vos, &range, lo, hi, max_nr, &order, ret_parts, ret_nr);
		if (rc != -DER_INPROGRESS)
			return rc;
		nr = order.ignore_nr;
		if (rounds == ROUNDS_MAX || nr + conflict.dtx_nr > IGNORE_MAX)
			return -DER_AGAIN;
		rc = g->ops->settle(g->arg, &conflict, ignore, &nr);
		if (rc != 0)
			return rc;
		if (strict && nr > 0)
			return -DER_AGAIN;
		order.ignore_nr = nr;
	}
}

void
ec_state_fini(struct ec_state *st)
{
	free(st->part);
	ec_extents_fini(&st->extents);
	*st = (struct ec_state){0};
}

static int co_fn
extents_own(const struct ec_group *g, const struct ec_key *key, uint64_t stripe, uint64_t parity,
	    struct ec_extents *ret_e)
{
	struct vos_range array = {.oid = g->oid, .dkey = key->dkey, .akey = key->akey};

	return ec_extents_load(g->vos, &array, &g->l, stripe, parity, ret_e);
}

bool
ec_loses_for_good(struct vos_cont *vos)
{
	struct vos_cont_conf conf;

	vos_cont_conf_get(vos, &conf);
	return conf.csum_type == DAOS_PROP_CO_CSUM_OFF;
}

bool
ec_is_lost(struct vos_cont *vos, const struct vos_part *parity)
{
	return !parity->hole && ec_origin_of(parity->op) == EC_ORIGIN_LOST &&
	       ec_loses_for_good(vos);
}

int co_fn
ec_state_get(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	     uint64_t epoch, bool strict, struct ec_state *ret_st)
{
	daos_recx_t parity = ec_parity_recx(&g->l, ec_stripe_of(&g->l, recx->rx_idx));
	struct ec_state st = {0};
	struct vos_part *part;
	uint32_t nr;
	int rc;

	rc = ec_since(g, key, &parity, 0, epoch, 2, strict, &part, &nr);
	if (rc != 0)
		return rc;
	if (nr > 0 && !part[0].hole) {
		st.parity = part[0].epoch;
		st.rec_size = part[0].rec_size;
		st.rec_nr = part[0].recx.rx_nr;
		st.origin = ec_origin_of(part[0].op);
		st.is_lost = ec_is_lost(g->vos, part);
	}
	if ((st.parity != 0 && part[0].recx.rx_idx != parity.rx_idx) || (nr > 1 && !part[1].hole)) {
		log_err("object %016lx.%016lx, stripe %lu: parity of several pieces", g->oid.id.hi,
			g->oid.id.lo, ec_stripe_of(&g->l, recx->rx_idx));
		rc = -DER_CSUM;
	}
	free(part);
	if (rc == 0 && st.parity != 0)
		rc = extents_own(g, key, ec_stripe_of(&g->l, recx->rx_idx), st.parity, &st.extents);
	if (rc == 0)
		rc = ec_since(g, key, recx, st.parity, epoch, 0, strict, &st.part, &st.nr);
	/* Only later writes overlay the parity. The hole of its own epoch is no user's punch. */
	for (uint32_t i = 0; invariants_are_checked() && rc == 0 && i < st.nr; i++)
		INVARIANT(st.part[i].epoch > st.parity && st.part[i].epoch <= epoch);
	if (rc == 0)
		*ret_st = st;
	else
		ec_state_fini(&st);
	return rc;
}

int co_fn
ec_state_holds(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	       uint64_t epoch, const struct ec_state *st, bool *ret_holds)
{
	daos_recx_t parity = ec_parity_recx(&g->l, ec_stripe_of(&g->l, recx->rx_idx));
	struct ec_state now;
	struct vos_part *part;
	uint32_t nr;
	int rc;

	*ret_holds = true;
	/* what is decided is entered */
	rc = ec_since(g, key, &parity, 0, UINT64_MAX, 1, false, &part, &nr);
	if (rc != 0)
		return rc;
	free(part);
	rc = ec_state_get(g, key, recx, epoch, g->fixed, &now);
	if (rc != 0)
		return rc;
	*ret_holds = now.parity == st->parity && now.rec_size == st->rec_size && now.nr == st->nr;
	for (uint32_t i = 0; *ret_holds && i < now.nr; i++)
		*ret_holds = now.part[i].recx.rx_idx == st->part[i].recx.rx_idx &&
			     now.part[i].recx.rx_nr == st->part[i].recx.rx_nr &&
			     now.part[i].epoch == st->part[i].epoch;
	ec_state_fini(&now);
	return 0;
}

/* --- cells ---------------------------------------------------------------------------------- */

struct ask {
	const struct ec_gather *x;
	uint32_t member;
	uint8_t *buf;
	int rc;
};

static daos_recx_t
recs_of(const struct ec_gather *x, uint32_t member)
{
	daos_recx_t recx = ec_is_parity(&x->g->l, member)
			       ? ec_parity_recx(&x->g->l, x->stripe)
			       : ec_cell_recx(&x->g->l, x->stripe, member);

	recx.rx_idx += x->off;
	recx.rx_nr = x->nr;
	return recx;
}

/* The members that had only holes there. Nobody needs to ask them, so their loss does not count. */
static uint32_t
empty_members(const struct ec_gather *x)
{
	uint32_t mask = 0;

	for (uint32_t m = 0; m < x->g->l.k + x->g->l.p; m++)
		if (ec_extents_count(x->extents, recs_of(x, m)) == 0)
			mask |= 1u << m;
	return mask;
}

/* Only the listed extents are read. In a hole, the member may find a version from before a punch.
 */
static int co_fn
ask_run(void *arg)
{
	struct ask *a = arg;
	const struct ec_gather *x = a->x;
	daos_recx_t all = recs_of(x, a->member), left = all, recx;

	while (ec_extents_next_hole(x->extents, &left, &recx))
		memset(a->buf + (recx.rx_idx - all.rx_idx) * x->rec_size, 0,
		       recx.rx_nr * x->rec_size);
	a->rc = 0;
	for (left = all; a->rc == 0 && ec_extents_next(x->extents, &left, &recx);) {
		uint8_t *buf = a->buf + (recx.rx_idx - all.rx_idx) * x->rec_size;

		if (a->member == x->g->me)
			a->rc = ec_local_read(x->g->vos, &x->g->oid, x->key, &recx, x->parity,
					      x->rec_size, buf, x->g->ops, x->g->arg);
		else
			a->rc = x->g->ops->read(x->g->arg, a->member, x->key, &recx, x->parity,
						x->rec_size, buf);
	}
	return 0;
}

int co_fn
ec_ask(struct ec_gather *x, uint32_t members, uint8_t *const *cells, uint32_t *ret_failed)
{
	struct ask ask[EC_CELL_MAX];
	uint32_t m, nr = 0;
	struct co_group grp;
	int rc = 0;

	*ret_failed = 0;
	co_group_init(&grp);
	for (m = 0; m < x->g->l.k + x->g->l.p; m++) {
		struct ask *a = &ask[nr];

		if ((members & 1u << m) == 0)
			continue;
		nr++;
		*a = (struct ask){.x = x, .member = m, .buf = cells[m], .rc = -DER_NOMEM};
		(void)co_group_spawn(&grp, ask_run, a);
	}
	co_group_join(&grp);
	for (uint32_t i = 0; i < nr; i++) {
		if (ask[i].rc == 0)
			continue;
		log_debug("stripe %lu at %016lx: member %u: " ERR_F, x->stripe, x->parity,
			  ask[i].member, ERR_P(ask[i].rc));
		*ret_failed |= 1u << ask[i].member;
		/* damaged is as good as lost; others may come back */
		if (ask[i].rc == -DER_CSUM || ask[i].rc == -DER_DATA_LOSS) {
			x->lost |= 1u << ask[i].member;
			x->damaged |= 1u << ask[i].member;
		} else {
			rc = -DER_AGAIN;
		}
		if (ask[i].rc == -DER_NONEXIST)
			x->missing |= 1u << ask[i].member;
	}
	return rc;
}

/* -DER_DATA_LOSS, which is logged. */
static int
data_loss(const struct ec_gather *x)
{
	x->g->stats->lost_nr++;
	log_err("object %016lx.%016lx, stripe %lu (records %lu to %lu): members %#x are lost, more "
		"than %u of %u",
		x->g->oid.id.hi, x->g->oid.id.lo, x->stripe, x->stripe * ec_stripe_rec(&x->g->l),
		(x->stripe + 1) * ec_stripe_rec(&x->g->l) - 1, x->lost, x->g->l.p,
		x->g->l.k + x->g->l.p);
	return -DER_DATA_LOSS;
}

/* Whom to ask so that there will be k: the own cell first, then data, then other parity. */
static uint32_t
pick(const struct ec_gather *x, uint32_t have, uint32_t may)
{
	const struct ec_layout *l = &x->g->l;
	uint32_t ask = may & 1u << x->g->me;

	if (__builtin_popcount(have) >= (int)l->k)
		return 0;
	for (uint32_t m = 0; m < l->k + l->p; m++)
		if (__builtin_popcount(have | ask) < (int)l->k)
			ask |= may & 1u << m;
	return ask;
}

/* -DER_DATA_LOSS: with as many members as are lost it cannot be had, as a whole. */
static int co_fn
gather_once(struct ec_gather *x, uint32_t want, uint8_t *const *cells)
{
	const struct ec_layout *l = &x->g->l;
	uint32_t n = l->k + l->p, all = (1u << n) - 1, away = 0, failed, ask, todo;
	uint32_t have = empty_members(x);
	size_t len = x->nr * x->rec_size;
	uint8_t *all_cells[EC_CELL_MAX], *own;
	int rc;

	own = mem_alloc(n * len);
	if (own == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < n; m++) {
		all_cells[m] = want & 1u << m ? cells[m] : own + m * len;
		if (have & 1u << m)
			memset(all_cells[m], 0, len);
	}
	/* those that are wanted may be able to give it themselves */
	ask = want & ~(x->lost | have);
	if (ask == 0)
		ask = pick(x, have, all & ~(x->lost | have));
	while (ask != 0 && (want & ~have) != 0) {
		INVARIANT((ask & (x->lost | empty_members(x))) == 0);
		(void)ec_ask(x, ask, all_cells, &failed);
		have |= ask & ~failed;
		away |= failed;
		ask = pick(x, have, all & ~(x->lost | away | have));
	}
	todo = want & ~have;
	if (todo == 0) {
		rc = 0;
	} else if (__builtin_popcount(have) >= (int)l->k) {
		rc = ec_recover(x->g->code, len, have, todo, all_cells);
		x->g->stats->rebuilt_nr += __builtin_popcount(todo);
	} else {
		rc = __builtin_popcount(x->lost & ~have) > (int)l->p ? -DER_DATA_LOSS : -DER_AGAIN;
	}
	free(own);
	return rc;
}

/* Records under one checksum: damage of one does not mean damage of others. */
static uint64_t
grain(const struct ec_gather *x)
{
	struct vos_cont_conf conf;

	vos_cont_conf_get(x->g->vos, &conf);
	return conf.csum_type == DAOS_PROP_CO_CSUM_OFF
		   ? x->nr
		   : csum_chunk_recs(conf.csum_chunk, x->rec_size);
}

/* Is this what a damaged member had: zeros in its holes, and elsewhere what its checksums say? */
static int co_fn
cell_agrees(const struct ec_gather *x, uint32_t member, const uint8_t *cell)
{
	daos_recx_t all = recs_of(x, member), left = all, recx;
	int rc = 0;

	while (ec_extents_next_hole(x->extents, &left, &recx))
		for (uint64_t i = 0; i < recx.rx_nr * x->rec_size; i++)
			if (cell[(recx.rx_idx - all.rx_idx) * x->rec_size + i] != 0)
				return -DER_CSUM;
	for (left = all; rc == 0 && ec_extents_next(x->extents, &left, &recx);)
		rc = x->g->ops->agree(x->g->arg, member, x->key, &recx, x->parity, x->rec_size,
				      cell + (recx.rx_idx - all.rx_idx) * x->rec_size);
	return rc;
}

/*
 * The own cell, when damage elsewhere keeps it from being computed. If what is here is that cell,
 * then with it, and with those of the others, the damaged one comes out; and whoever had that can
 * tell, for it has checksums. If not, nothing comes out that could agree.
 */
static int co_fn
own_proven(struct ec_gather *x, uint8_t *own)
{
	const struct ec_group *g = x->g;
	uint32_t n = g->l.k + g->l.p, have = 1u << g->me;
	uint32_t others = (((1u << n) - 1) & ~x->lost) | empty_members(x);
	uint32_t bad = (uint32_t)__builtin_ctz(x->damaged & x->lost), failed = 0;
	size_t len = x->nr * x->rec_size;
	uint8_t *cells[EC_CELL_MAX], *buf = mem_alloc(n * len);
	daos_recx_t recx = recs_of(x, g->me);
	int rc;

	if (buf == NULL)
		return -DER_NOMEM;
	for (uint32_t m = 0; m < n; m++)
		cells[m] = m == g->me ? own : buf + m * len;
	rc = ec_local_read(g->vos, &g->oid, x->key, &recx, x->parity, x->rec_size, own, NULL, NULL);
	if (rc == 0)
		(void)ec_ask(x, others, cells, &failed);
	have |= others & ~failed;
	if (rc == 0 && __builtin_popcount(have) != (int)g->l.k)
		rc = -DER_AGAIN;
	if (rc == 0)
		rc = ec_recover(g->code, len, have, 1u << bad, cells);
	if (rc == 0)
		rc = cell_agrees(x, bad, cells[bad]);
	free(buf);
	return rc;
}

int co_fn
ec_gather(struct ec_gather *x, uint32_t want, uint8_t *const *cells)
{
	uint32_t lost = x->lost, all_lost, empty;
	uint64_t off = x->off, nr = x->nr, recs = grain(x), half;
	uint8_t *rest[EC_CELL_MAX] = {NULL};
	int rc = gather_once(x, want, cells);

	if (rc == -DER_DATA_LOSS && x->silent != 0) {
		x->lost = lost = lost & ~x->silent;
		x->silent = 0;
		rc = gather_once(x, want, cells);
	}
	if (rc != -DER_DATA_LOSS)
		return rc;
	/* Members that are damaged may be so at different places: by halves, down to one chunk. */
	half = (off + nr / 2) / recs * recs;
	empty = empty_members(x);
	if (__builtin_popcount(lost & ~empty) > (int)x->g->l.p || half <= off) {
		if (x->own_perhaps && (x->damaged & x->lost) != 0 && x->g->ops->agree != NULL &&
		    own_proven(x, cells[x->g->me]) == 0)
			return 0;
		return __builtin_popcount(x->lost & ~x->behind & ~empty) > (int)x->g->l.p
			   ? data_loss(x)
			   : -DER_FETCH_AGAIN;
	}
	all_lost = x->lost;
	x->lost = lost;
	x->nr = half - off;
	rc = ec_gather(x, want, cells);
	for (uint32_t m = 0; m < EC_CELL_MAX; m++)
		if (want & 1u << m)
			rest[m] = cells[m] + x->nr * x->rec_size;
	if (rc == 0) {
		x->lost = lost;
		x->off = half;
		x->nr = off + nr - half;
		rc = ec_gather(x, want, rest);
	}
	x->off = off;
	x->nr = nr;
	x->lost = all_lost;
	return rc;
}

/* --- what is damaged here ------------------------------------------------------------------- */

/* A replica: the data member has these records too, and so have the other parity members. */
static int co_fn
replica_ask(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	    uint64_t epoch, uint32_t rec_size, uint8_t *buf)
{
	struct ec_gather x = {.g = g,
			      .stripe = ec_stripe_of(&g->l, recx->rx_idx),
			      .parity = epoch,
			      .lost = 1u << g->me};
	int rc = -DER_CSUM;

	for (uint32_t i = 0; i <= g->l.p; i++) {
		uint32_t m = i == 0 ? ec_member_of(&g->l, recx->rx_idx) : g->l.k + i - 1;
		int rc2;

		if (m == g->me)
			continue;
		rc2 = g->ops->read(g->arg, m, key, recx, epoch, rec_size, buf);
		if (rc2 == 0)
			return 0;
		if (rc2 == -DER_CSUM)
			x.lost |= 1u << m;
		else
			rc = -DER_AGAIN;
	}
	return rc == -DER_CSUM ? data_loss(&x) : rc;
}

int co_fn
ec_own_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	    uint64_t epoch, uint32_t rec_size, uint8_t *buf)
{
	uint64_t pos = recx->rx_idx, end = pos + recx->rx_nr, next;
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	int rc = 0;

	for (; rc == 0 && pos < end; pos = next) {
		uint64_t in = (pos & ~EC_PARITY_BIT) % g->l.cell_rec;
		daos_recx_t part = {.rx_idx = pos};
		struct ec_gather x = {.g = g,
				      .key = key,
				      .off = in,
				      .parity = epoch,
				      .rec_size = rec_size,
				      .lost = 1u << g->me};

		next = pos - in + g->l.cell_rec < end ? pos - in + g->l.cell_rec : end;
		part.rx_nr = x.nr = next - pos;
		if (pos < EC_PARITY_BIT) {
			rc = replica_ask(g, key, &part, epoch, rec_size, buf);
		} else {
			CLEANUP(ec_extents_fini)
			struct ec_extents extents = {0};

			x.stripe = ec_parity_stripe(&g->l, pos);
			x.extents = &extents;
			cells[g->me] = buf;
			rc = extents_own(g, key, x.stripe, epoch, &extents);
			if (rc == 0)
				rc = ec_gather(&x, 1u << g->me, cells);
		}
		buf += part.rx_nr * rec_size;
	}
	return rc;
}

int co_fn
ec_held_read(const struct ec_group *g, const struct ec_key *key, const daos_recx_t *recx,
	     uint64_t parity, uint32_t rec_size, uint8_t *buf)
{
	struct ec_gather x = {.g = g,
			      .key = key,
			      .stripe = ec_stripe_of(&g->l, recx->rx_idx),
			      .off = recx->rx_idx % g->l.cell_rec,
			      .nr = recx->rx_nr,
			      .parity = parity,
			      .rec_size = rec_size,
			      .lost = 1u << g->me};
	uint8_t *cells[EC_CELL_MAX] = {NULL};
	CLEANUP(ec_extents_fini)
	struct ec_extents extents = {0};
	int rc = -DER_AGAIN;

	if (x.off + x.nr > g->l.cell_rec)
		return -DER_INVAL;
	for (uint32_t m = g->l.k; rc != 0 && m < g->l.k + g->l.p; m++)
		rc = g->ops->extents(g->arg, m, key, x.stripe, parity, &extents);
	if (rc != 0)
		return -DER_AGAIN;
	if (ec_extents_count(&extents, *recx) == 0)
		return -DER_NONEXIST; /* they were punched before that parity */
	x.extents = &extents;
	cells[g->me] = buf;
	return ec_gather(&x, 1u << g->me, cells);
}

/*
 * A whole redundancy group in one process: k + p VOS shards, and a plain model of the protocol that
 * keeps them together (prepare everywhere, decide at the leader, tell the others some time). A
 * random walk of writes, punches, folds, releases that get lost, aggregations, restarts, snapshots
 * and writers that stop in the middle; all the time parity members are asked for what up to p
 * others keep, with more changes coming while they gather it. The truth is the whole history in
 * memory. At the end everything is decided and folded: parity must equal data, and nothing may be
 * held that nobody needs.
 *
 * EC_SEED=n runs one seed, EC_OPS=n longer.
 */
#include "store/vos/test_vos_util.h"

#include <daos_prop.h>

#include "base/hash.h"
#include "base/mem.h"
#include "server/ec/ec_internal.h"
#include "store/heap/heap.h"
#include "store/vos/test_vos_older.h"
#include "store/vos/vos_internal.h"

enum {
	STRIPES = 5,
	REC = 3, /* bytes of a record */
	OPS_MAX = 3000,
	SNAPS_MAX = 3,
	TX_MAX = 8000,
	PENDING_MAX = 64,
	RECX_MAX = 64,
	NEST_MAX = 1, /* changes come one after the other */
};

static const uuid_t uuid = {3};

enum tx_state { TX_OPEN, TX_COMMITTED, TX_ABORTED };

/* Somebody to be told. */
struct pending {
	uint32_t tx;  /* a decision, or */
	bool release; /* ... parity in force */
	uint64_t stripe;
	uint64_t epoch;
	uint32_t member;
};

struct shard {
	struct group *grp;
	uint32_t member;
	struct vos_pool *pool;
	struct vos_pool_conf conf;
	char name[64];
	struct vos_cont *cont;
};

struct group {
	struct env env;
	struct xs *xs;
	struct mem_disk *disk;
	struct dev_dir *dir;
	struct ec_layout l;
	struct ec_code *code;
	struct ec_stats stats;
	struct shard shard[EC_CELL_MAX];
	uint64_t rnd, seed;
	uint32_t ops;
	uint32_t nest;
	bool has_holes;
	bool racing;                      /* a degraded read may be overtaken */
	bool overtake;                    /* the next one is, by a new stripe */
	uint32_t damaged, behind, silent; /* masks; the latter as in struct ec_group */
	uint32_t held;                    /* those that hold their cells for a fold; a mask */

	/* truth */
	uint32_t now, recs;
	uint8_t *val;       /* [epoch][rec]: 0 = nothing there */
	uint8_t tx[TX_MAX]; /* by epoch: enum tx_state */
	uint64_t snap[SNAPS_MAX];
	uint32_t snap_nr;
	struct pending pending[PENDING_MAX];
	uint32_t pending_nr;
	uint32_t reads, answered;
};

static uint64_t
rnd(struct group *g, uint64_t n)
{
	g->rnd = hash_u64(g->rnd + 0x9e3779b97f4a7c15ull);
	return g->rnd % n;
}

static uint8_t *
val(struct group *g, uint32_t epoch)
{
	return g->val + (size_t)epoch * g->recs;
}

static struct vos_oid
oid_of(uint32_t member)
{
	return (struct vos_oid){.id = {.lo = 5, .hi = (uint64_t)DAOS_OT_MULTI_HASHED << 56},
				.shard = member};
}

static char dkey_buf[] = "dkey", akey_buf[] = "akey";
static const daos_key_t dkey = {.iov_buf = dkey_buf, .iov_len = 4, .iov_buf_len = 4};
static const daos_key_t akey = {.iov_buf = akey_buf, .iov_len = 4, .iov_buf_len = 4};
static const struct ec_key key = {.dkey = &dkey, .akey = &akey};

static struct vos_dtx_ref
ref_of(uint32_t epoch)
{
	return (struct vos_dtx_ref){
	    .id = {.client = {7, 7}, .seq = epoch}, .attempt = epoch, .epoch = epoch, .map_ver = 1};
}

/* --- what the code under test asks for ------------------------------------------------------- */

static int co_fn random_change(struct group *g);
static int co_fn tell(struct group *g, uint32_t i);
static int co_fn aggregate(struct group *g, uint32_t member);
static int co_fn stripe_write_told(struct group *g);

static int co_fn
settle(void *arg, const struct vos_conflict *conflict, struct vos_dtx_id *ignore,
       uint32_t *ret_ignore_nr)
{
	struct shard *s = arg;

	for (uint32_t i = 0; i < conflict->dtx_nr; i++) {
		const struct vos_dtx_ref *ref = &conflict->dtx[i];
		int rc = 0;

		switch (s->grp->tx[ref->epoch]) {
		case TX_COMMITTED:
			rc = vos_dtx_commit(s->cont, ref);
			break;
		case TX_ABORTED:
			rc = vos_dtx_abort(s->cont, ref);
			break;
		default:
			ignore[(*ret_ignore_nr)++] = ref->id;
		}
		if (rc != 0)
			return rc;
	}
	return 0;
}

static const struct ec_ops ops;

static int co_fn
read_member(void *arg, uint32_t member, const struct ec_key *k, const daos_recx_t *recx,
	    uint64_t epoch, uint32_t rec_size, uint8_t *buf)
{
	struct shard *me = arg, *s = &me->grp->shard[member];
	struct group *g = me->grp;

	if (g->damaged & 1u << member)
		return -DER_CSUM;
	if (g->overtake) {
		g->overtake = false;
		co_yield(); /* who asks reads its parity */
		check_rc(stripe_write_told(g), 0);
	}
	if (g->racing && g->nest < NEST_MAX && rnd(g, 3) == 0) {
		int rc;

		g->nest++;
		rc = random_change(g);
		for (uint32_t i = rnd(g, 12); rc == 0 && i > 0 && g->pending_nr > 0; i--)
			rc = tell(g, rnd(g, g->pending_nr));
		if (rc == 0 && rnd(g, 3) == 0)
			rc = aggregate(g, rnd(g, g->l.k + g->l.p));
		g->nest--;
		if (rc != 0)
			return rc;
	}
	return ec_local_read(s->cont, &(struct vos_oid){.id = oid_of(member).id, .shard = member},
			     k, recx, epoch, rec_size, buf, &ops, s);
}

static int co_fn
hold_member(void *arg, uint32_t member, const struct ec_key *k, const daos_recx_t *cell,
	    uint64_t epoch)
{
	struct shard *s = &((struct shard *)arg)->grp->shard[member];
	const struct vos_order late = {.flags = VOS_ORDER_LATE};
	struct vos_oid oid = oid_of(member);
	int rc = ec_local_hold(s->cont, &oid, k, cell, epoch, &ops, s);

	/* and nothing comes beneath the parity any more */
	if (rc == 0)
		check_rc(vos_punch_would(s->cont, &oid, epoch + 1, DAOS_COND_PUNCH, k->dkey, NULL,
					 0, &late),
			 -DER_TX_RESTART);
	s->grp->held |= rc == 0 ? 1u << member : 0;
	return rc;
}

/* As checksums would tell. */
static int co_fn
agree_member(void *arg, uint32_t member, const struct ec_key *k, const daos_recx_t *recx,
	     uint64_t epoch, uint32_t rec_size, const uint8_t *buf)
{
	struct group *g = ((struct shard *)arg)->grp;

	check(!ec_is_parity(&g->l, member) && rec_size == REC);
	for (uint64_t i = 0; i < recx->rx_nr * REC; i++)
		if (buf[i] != val(g, epoch)[recx->rx_idx + i / REC])
			return -DER_CSUM;
	return 0;
}

static const struct ec_ops ops = {
    .read = read_member, .hold = hold_member, .agree = agree_member, .settle = settle};

static struct ec_group
view(struct group *g, uint32_t member)
{
	return (struct ec_group){
	    .l = g->l,
	    .code = g->code,
	    .me = member,
	    .behind = g->behind,
	    .silent = g->silent,
	    .encodes = EC_SHORT_ALL,
	    .adds_deltas = true,
	    .pool = g->shard[member].pool,
	    .vos = g->shard[member].cont,
	    .oid = oid_of(member),
	    .ops = &ops,
	    .arg = &g->shard[member],
	    .stats = &g->stats,
	};
}

/* --- changes --------------------------------------------------------------------------------- */

/* What one member gets of a change. */
struct part {
	daos_recx_t data[RECX_MAX], punch[RECX_MAX];
	uint32_t data_nr, punch_nr;
	uint32_t whole_nr; /* the first so many of data: cells of stripes that have parity */
	uint8_t buf[4096];
	uint32_t bytes;
	uint8_t hold;
	const struct ec_fold *fold; /* not NULL: its iods are used */
};

static void
part_data(struct part *p, const daos_recx_t *recx, const uint8_t *bytes)
{
	p->data[p->data_nr++] = *recx;
	memcpy(p->buf + p->bytes, bytes, recx->rx_nr * REC);
	p->bytes += recx->rx_nr * REC;
}

static int co_fn
part_begin(struct group *g, uint32_t member, uint64_t epoch, struct part *p, daos_iod_t iods[3],
	   struct vos_update **ret_up)
{
	struct shard *s = &g->shard[member];
	struct vos_io io = {
	    .oid = oid_of(member), .epoch = epoch, .dkey = &dkey, .iods = iods, .hold = p->hold};
	uint32_t done = 0, data_iods;
	int rc;

	if (p->whole_nr > 0)
		iods[io.iod_nr++] = (daos_iod_t){.iod_name = akey,
						 .iod_type = DAOS_IOD_ARRAY,
						 .iod_size = REC,
						 .iod_flags = VOS_IOD_HOLDS_NOTHING,
						 .iod_nr = p->whole_nr,
						 .iod_recxs = p->data};
	if (p->data_nr > p->whole_nr)
		iods[io.iod_nr++] = (daos_iod_t){.iod_name = akey,
						 .iod_type = DAOS_IOD_ARRAY,
						 .iod_size = REC,
						 .iod_nr = p->data_nr - p->whole_nr,
						 .iod_recxs = p->data + p->whole_nr};
	data_iods = io.iod_nr;
	if (p->punch_nr > 0)
		iods[io.iod_nr++] = (daos_iod_t){.iod_name = akey,
						 .iod_type = DAOS_IOD_ARRAY,
						 .iod_nr = p->punch_nr,
						 .iod_recxs = p->punch};
	if (p->fold != NULL)
		ec_fold_io(&akey, REC, p->fold->recxs, p->data_nr, p->data_nr + p->punch_nr, iods,
			   &io);
	rc = vos_update_begin(s->cont, &io, ret_up);
	for (uint32_t n = 0; rc == 0 && n < data_iods; n++) {
		uint32_t nr;
		const struct iovec *iov = vos_update_iov(*ret_up, n, &nr);

		for (uint32_t i = 0; i < nr; i++) {
			memcpy(iov[i].iov_base, p->buf + done, iov[i].iov_len);
			done += iov[i].iov_len;
		}
	}
	return rc != 0 ? rc : done == p->bytes ? 0 : -DER_TRUNC;
}

static void
tell_later(struct group *g, struct pending p)
{
	/* what does not fit is never told */
	if (g->pending_nr < PENDING_MAX)
		g->pending[g->pending_nr++] = p;
}

/* Prepare on all but the leader, decide there. Some stop in between; some others look. */
static int co_fn
carry_through(struct group *g, uint32_t epoch, uint32_t leader, struct part *parts, bool may_stop,
	      bool *ret_done)
{
	uint32_t n = g->l.k + g->l.p;
	struct vos_dtx_ref ref = ref_of(epoch);
	bool stop = may_stop && rnd(g, 12) == 0;
	daos_iod_t iods[3];
	int rc;

	*ret_done = false;
	g->tx[epoch] = TX_OPEN;
	for (uint32_t m = 0; m < n; m++) {
		struct vos_conflict conflict = {0};
		struct vos_op op = {.kind = VOS_OP_UPDATE, .oid = oid_of(m), .dkey = &dkey};

		if (m == leader || parts[m].data_nr + parts[m].punch_nr == 0)
			continue;
		if (stop && rnd(g, 3) == 0)
			break;
		rc = part_begin(g, m, epoch, &parts[m], iods, &op.up);
		check_rc(rc, 0);
		rc = vos_dtx_prepare(g->shard[m].cont, &ref, 0, NULL, 0, &op, 1, &conflict);
		if (rc == -DER_TX_RESTART) { /* overtaken by one that nested */
			vos_update_cancel(op.up);
			g->tx[epoch] = TX_ABORTED;
			return 0;
		}
		check_rc(rc, 0);
	}
	if (!stop) {
		struct vos_update *up;

		check_rc(part_begin(g, leader, epoch, &parts[leader], iods, &up), 0);
		check_rc(vos_update_end(up), 0);
		g->tx[epoch] = TX_COMMITTED;
		*ret_done = true;
	} else {
		g->tx[epoch] = TX_ABORTED;
	}
	for (uint32_t m = 0; m < n; m++)
		if (m != leader && parts[m].data_nr + parts[m].punch_nr > 0)
			tell_later(g, (struct pending){.tx = epoch, .member = m});
	return 0;
}

static uint32_t
any_parity(struct group *g)
{
	return g->l.k + rnd(g, g->l.p);
}

/* The cells of an extent to their members; `from` is where its bytes begin. */
static void
cut_cells(struct group *g, const daos_recx_t *recx, uint64_t from, const uint8_t *bytes, bool punch,
	  struct part *parts)
{
	daos_recx_t left = *recx, cell;
	uint32_t member;

	while (ec_next_cell(&g->l, &left, &member, &cell)) {
		if (punch)
			parts[member].punch[parts[member].punch_nr++] = cell;
		else
			part_data(&parts[member], &cell, bytes + (cell.rx_idx - from) * REC);
	}
}

static int co_fn
change(struct group *g, const daos_recx_t *recx, bool punch)
{
	uint32_t n = g->l.k + g->l.p, epoch = ++g->now, prev = epoch - 1;
	struct part *parts = calloc(n, sizeof(*parts));
	uint8_t *bytes = malloc(recx->rx_nr * REC), values[256];
	uint64_t first, whole_nr = ec_whole_stripes(&g->l, recx, &first);
	daos_recx_t head, whole, tail;
	bool done;
	int rc;

	for (uint32_t i = 0; i < recx->rx_nr; i++) {
		values[i] = punch ? 0 : 1 + rnd(g, 255);
		memset(bytes + i * REC, values[i], REC);
	}
	ec_split(&g->l, recx, &head, &whole, &tail);
	if (punch) {
		cut_cells(g, recx, recx->rx_idx, bytes, true, parts);
	} else {
		cut_cells(g, &whole, recx->rx_idx, bytes, false, parts);
		for (uint32_t m = 0; m < g->l.k; m++)
			parts[m].whole_nr = parts[m].data_nr;
		cut_cells(g, &head, recx->rx_idx, bytes, false, parts);
		cut_cells(g, &tail, recx->rx_idx, bytes, false, parts);
	}
	for (uint32_t m = 0; m < n; m++) {
		struct part *p = &parts[m];

		if (!ec_is_parity(&g->l, m)) {
			if (head.rx_nr + tail.rx_nr > 0 || punch)
				p->hold = VOS_HOLD_HIDDEN;
			continue;
		}
		if (punch) {
			p->hold = VOS_HOLD_PUNCHED;
			p->punch[p->punch_nr++] = *recx;
			for (uint64_t s = first; s < first + whole_nr; s++)
				p->punch[p->punch_nr++] = ec_parity_recx(&g->l, s);
			continue;
		}
		if (head.rx_nr > 0)
			part_data(p, &head, bytes);
		if (tail.rx_nr > 0)
			part_data(p, &tail, bytes + (tail.rx_idx - recx->rx_idx) * REC);
		for (uint64_t s = first; s < first + whole_nr; s++) {
			uint8_t out[EC_PARITY_MAX][256], *parity[EC_PARITY_MAX];
			const uint8_t *data[EC_DATA_MAX];
			daos_recx_t at = ec_parity_recx(&g->l, s);

			for (uint32_t d = 0; d < g->l.k; d++)
				data[d] =
				    bytes + (ec_cell_recx(&g->l, s, d).rx_idx - recx->rx_idx) * REC;
			for (uint32_t i = 0; i < g->l.p; i++)
				parity[i] = out[i];
			ec_encode(g->code, g->l.cell_rec * REC, data, parity);
			part_data(p, &at, out[m - g->l.k]);
		}
		if (whole_nr > 0)
			p->punch[p->punch_nr++] = whole;
	}
	memcpy(val(g, epoch), val(g, prev), g->recs);
	rc = carry_through(g, epoch, any_parity(g), parts, true, &done);
	if (rc == 0 && done)
		memcpy(val(g, epoch) + recx->rx_idx, values, recx->rx_nr);
	free(parts);
	free(bytes);
	return rc;
}

static int co_fn
fold(struct group *g, uint64_t stripe, bool may_stop, bool *ret_step)
{
	uint32_t n = g->l.k + g->l.p, epoch = ++g->now, leader = any_parity(g);
	struct ec_group v = view(g, leader);
	struct part *parts;
	struct ec_fold f;
	bool done = false, racing = g->racing;
	int rc;

	memcpy(val(g, epoch), val(g, epoch - 1), g->recs);
	g->tx[epoch] = TX_ABORTED;
	g->racing = false; /* its dkey is its own */
	g->held = 0;
	rc = ec_fold_make(&v, &key, stripe, epoch, &f);
	g->racing = racing;
	if (ret_step != NULL)
		*ret_step = false;
	check_rc(rc, 0);
	/* who comes back relies on it */
	check(f.step != EC_STEP_FOLD || g->held == (1u << g->l.k) - 1);
	if (f.step != EC_STEP_FOLD && f.step != EC_STEP_UNFOLD) {
		ec_fold_fini(&f);
		return 0;
	}
	parts = calloc(n, sizeof(*parts));
	for (uint32_t i = 0; i < g->l.p; i++) {
		struct part *p = &parts[g->l.k + i];
		const uint8_t *bytes = ec_fold_data(&f, i);
		uint8_t sum[sizeof(p->buf)];

		if (f.delta.base != 0) {
			const struct vos_range old = {oid_of(g->l.k + i), &dkey, &akey, f.recxs[0]};
			struct shard *s = &g->shard[g->l.k + i];

			/* The member has that parity entered first, as keep_settle() does. */
			check_rc(ec_local_read(s->cont, &old.oid, &key, &old.recx, f.delta.base,
					       REC, sum, &ops, s),
				 0);
			check_rc(ec_delta_base(s->cont, &old, REC, &f.delta, f.data_bytes, sum), 0);
			ec_add(f.data_bytes, bytes, sum + f.delta.off_bytes);
			bytes = sum;
			g->stats.delta_nr += i == 0;
		}
		for (uint32_t j = 0; j < f.data_nr; j++) {
			part_data(p, &f.recxs[j], bytes);
			bytes += f.recxs[j].rx_nr * REC;
		}
		p->fold = &f;
		p->punch_nr = f.punch_nr;
	}
	rc = carry_through(g, epoch, leader, parts, may_stop, &done);
	if (rc == 0 && done)
		for (uint32_t m = 0; m < g->l.k; m++)
			tell_later(
			    g, (struct pending){
				   .release = true, .stripe = stripe, .epoch = epoch, .member = m});
	if (ret_step != NULL)
		*ret_step = done;
	if (done && f.step == EC_STEP_FOLD)
		g->stats.folded_nr++;
	else if (done)
		g->stats.unfolded_nr++;
	free(parts);
	ec_fold_fini(&f);
	return rc;
}

static int co_fn
tell(struct group *g, uint32_t i)
{
	struct pending p = g->pending[i];
	struct shard *s = &g->shard[p.member];
	struct vos_dtx_ref ref = ref_of(p.tx);
	struct ec_group v = view(g, any_parity(g));
	daos_recx_t cell = ec_cell_recx(&g->l, p.stripe, p.member);
	struct vos_oid oid = oid_of(p.member);
	uint64_t *needed;
	uint32_t nr;
	int rc;

	g->pending[i] = g->pending[--g->pending_nr];
	if (!p.release) {
		rc = g->tx[p.tx] == TX_COMMITTED ? vos_dtx_commit(s->cont, &ref)
						 : vos_dtx_abort(s->cont, &ref);
		return rc;
	}
	check_rc(ec_needed(&v, &key, p.stripe, p.epoch, &needed, &nr), 0);
	rc = ec_local_release(s->cont, &oid, &key, &cell, p.epoch, needed, nr, NULL, NULL);
	free(needed);
	return rc;
}

static int co_fn
set_keep(struct group *g)
{
	for (uint32_t m = 0; m < g->l.k + g->l.p; m++)
		check_rc(vos_cont_set_keep(g->shard[m].cont, UINT64_MAX, g->snap, g->snap_nr), 0);
	return 0;
}

/* Everybody has what was decided up to now: a snapshot at this moment. */
static int co_fn
snapshot(struct group *g)
{
	if (g->snap_nr == SNAPS_MAX || (g->snap_nr > 0 && rnd(g, 2) == 0)) {
		uint32_t i = rnd(g, g->snap_nr);

		memmove(g->snap + i, g->snap + i + 1, (--g->snap_nr - i) * sizeof(g->snap[0]));
	} else if (g->now > 0 && (g->snap_nr == 0 || g->snap[g->snap_nr - 1] < g->now)) {
		g->snap[g->snap_nr++] = g->now;
	}
	return set_keep(g);
}

static int co_fn
aggregate(struct group *g, uint32_t member)
{
	bool more = true;
	int rc = 0;

	while (rc == 0 && more && g->now > 0)
		rc = vos_aggregate(g->shard[member].cont, g->now, g->snap, g->snap_nr, 0, &more);
	return rc == -DER_BUSY ? 0 : rc;
}

static int co_fn
shard_open(struct shard *s)
{
	check_rc(vos_pool_open(s->grp->dir, s->grp->xs, &s->conf, &s->pool), 0);
	return vos_cont_open(s->pool, uuid, &s->cont);
}

static int co_fn
restart(struct shard *s)
{
	vos_cont_close(s->cont);
	vos_pool_close(s->pool);
	return shard_open(s);
}

static int co_fn
random_change(struct group *g)
{
	daos_recx_t recx;
	uint64_t stripe = rnd(g, STRIPES), what = rnd(g, 100);

	if (g->now + 4 >= TX_MAX || g->now >= g->ops * 2)
		return 0;
	recx.rx_idx = rnd(g, g->recs);
	recx.rx_nr = 1 + rnd(g, g->recs - recx.rx_idx < 20 ? g->recs - recx.rx_idx : 20);
	if (g->has_holes && what < 45) { /* many holes, and writes beside them */
		recx.rx_nr = 1 + (recx.rx_nr - 1) % g->l.cell_rec;
		return change(g, &recx, what < 10);
	}
	if (what < 35)
		return change(g, &recx, false);
	if (what < 50) {
		recx = ec_stripe_recx(&g->l, stripe);
		return change(g, &recx, false);
	}
	if (what < 58)
		return change(g, &recx, true);
	return fold(g, stripe, true, NULL);
}

/* --- reading ---------------------------------------------------------------------------------- */

static int co_fn
compare_read(struct group *g, uint32_t reader, uint64_t epoch, const daos_recx_t *recx,
	     uint32_t lost)
{
	struct ec_group v = view(g, reader);
	struct ec_data d = {0};
	uint64_t at = recx->rx_idx;
	int rc;

	g->reads++;
	rc = ec_read(&v, &key, recx, 1, epoch, lost, &d);
	/* overtaken, and history is not kept */
	if (g->racing && (rc == -DER_TX_RESTART || rc == -DER_AGAIN)) {
		ec_data_fini(&d);
		return 0;
	}
	check_rc(rc, 0);
	g->answered++;
	for (uint32_t i = 0; i < d.nr; i++) {
		check(d.run[i].recx.rx_idx == at);
		for (uint64_t j = 0; j < d.run[i].recx.rx_nr; j++, at++) {
			uint8_t want = val(g, epoch)[at];

			check((d.run[i].data != NULL) == (want != 0));
			for (uint32_t b = 0; want != 0 && b < REC; b++)
				check(d.run[i].data[j * REC + b] == want);
		}
	}
	check(at == recx->rx_idx + recx->rx_nr);
	ec_data_fini(&d);
	return 0;
}

static int co_fn
random_read(struct group *g, bool racing)
{
	uint32_t n = g->l.k + g->l.p, lost = 0, lost_nr = rnd(g, g->l.p + 1);
	uint32_t reader = any_parity(g), snap = rnd(g, g->snap_nr + 2);
	uint64_t epoch = snap < g->snap_nr ? g->snap[snap] : g->now;
	daos_recx_t recx;
	int rc;

	if (g->now == 0)
		return 0;
	while ((uint32_t)__builtin_popcount(lost) < lost_nr) {
		uint32_t m = rnd(g, n);

		if (m != reader)
			lost |= 1u << m;
	}
	recx.rx_idx = rnd(g, g->recs);
	recx.rx_nr = 1 + rnd(g, g->recs - recx.rx_idx);
	g->racing = racing;
	rc = compare_read(g, reader, epoch, &recx, lost);
	g->racing = false;
	if (rc != 0)
		fprintf(stderr, "  read [%lu, +%lu) at %lu of %u by %u without %#x%s\n",
			recx.rx_idx, recx.rx_nr, epoch, g->now, reader, lost,
			racing ? ", racing" : "");
	return rc;
}

/* --- the walk --------------------------------------------------------------------------------- */

static int co_fn
group_open(struct group *g)
{
	for (uint32_t m = 0; m < g->l.k + g->l.p; m++) {
		struct shard *s = &g->shard[m];

		s->grp = g;
		s->member = m;
		snprintf(s->name, sizeof(s->name), "00000000-0000-0000-0000-00000000beef.%u", m);
		s->conf = (struct vos_pool_conf){.name = s->name,
						 .scm_bytes = 16 << 20,
						 .wal_bytes = 2 << 20,
						 .cache_bytes = 1 << 20,
						 .debug_shadow = true};
		memset(s->conf.pool_uuid, 0xbe, sizeof(uuid_t));
		check_rc(vos_pool_create(g->dir, g->xs, &s->conf), 0);
		check_rc(vos_pool_open(g->dir, g->xs, &s->conf, &s->pool), 0);
		/* Deltas need checksums. */
		check_rc(vos_cont_create_with(
			     s->pool, uuid,
			     &(struct vos_cont_conf){.csum_type = g->seed % 3 != 0
								      ? DAOS_PROP_CO_CSUM_CRC32
								      : DAOS_PROP_CO_CSUM_OFF,
						     .csum_chunk = 32 << 10}),
			 0);
		check_rc(vos_cont_open(s->pool, uuid, &s->cont), 0);
	}
	return 0;
}

static void co_fn
group_close(struct group *g)
{
	for (uint32_t m = 0; m < g->l.k + g->l.p; m++) {
		vos_cont_close(g->shard[m].cont);
		vos_pool_close(g->shard[m].pool);
	}
}

static int co_fn
scrub(struct group *g, uint32_t member, uint32_t *ret_nr)
{
	struct ec_group v = view(g, member);
	uint64_t stripe = 0;
	int rc;

	*ret_nr = 0;
	while ((rc = ec_scrub_next(&v, &key, &stripe)) == 0)
		++*ret_nr;
	return rc == -DER_NONEXIST ? 0 : rc;
}

/* Everything decided, told and folded. */
static int co_fn
quiesce(struct group *g)
{
	uint64_t stripe;
	bool stepped = true;

	while (stepped) {
		struct ec_group v;

		stepped = false;
		v = view(g, any_parity(g));
		for (stripe = 0; ec_fold_next(&v, &key, &stripe) == 0; stripe++) {
			check_rc(fold(g, stripe, false, &stepped), 0);
			while (g->pending_nr > 0)
				check_rc(tell(g, 0), 0);
			v = view(g, any_parity(g));
		}
	}
	return 0;
}

/* Only stripes that are not complete have replicas. */
static int co_fn
check_folded(struct group *g)
{
	struct ec_group v = view(g, any_parity(g));
	uint64_t stripe;

	for (stripe = 0; ec_fold_next(&v, &key, &stripe) == 0; stripe++) {
		enum ec_step step;

		check_rc(ec_fold_peek(&v, &key, stripe, &step, NULL), 0);
		check(step == EC_STEP_WAIT || step == EC_STEP_GROWING);
	}
	return 0;
}

static bool
wants_parity(struct group *g, uint32_t stripe)
{
	uint64_t size = ec_stripe_rec(&g->l), nr = 0, longest = 0;

	for (uint64_t i = 0; i < size; i++) {
		if (val(g, g->now)[stripe * size + i] == 0)
			continue;
		nr++;
		if (i % g->l.cell_rec >= longest)
			longest = i % g->l.cell_rec + 1;
	}
	return nr > longest;
}

static int co_fn
finish(struct group *g)
{
	uint32_t encoded = 0, nr;
	daos_recx_t all = {.rx_idx = 0, .rx_nr = g->recs};

	/* those that were never told ask */
	for (uint32_t m = 0; m < g->l.k + g->l.p; m++) {
		for (uint32_t e = 1; e <= g->now; e++) {
			struct vos_dtx_ref ref = ref_of(e);
			struct vos_dtx_info info;

			check_rc(vos_dtx_status(g->shard[m].cont, &ref.id, &info), 0);
			if (info.state != VOS_DTX_PREPARED)
				continue;
			check_rc(g->tx[e] == TX_COMMITTED ? vos_dtx_commit(g->shard[m].cont, &ref)
							  : vos_dtx_abort(g->shard[m].cont, &ref),
				 0);
		}
	}
	g->pending_nr = 0;
	check_rc(quiesce(g), 0);
	check_rc(check_folded(g), 0);
	for (uint32_t s = 0; s < STRIPES; s++)
		encoded += wants_parity(g, s);
	for (uint32_t m = g->l.k; m < g->l.k + g->l.p; m++) {
		check_rc(scrub(g, m, &nr), 0);
		check(nr == encoded);
		for (uint32_t lost = 0; lost < g->l.k; lost++)
			check_rc(compare_read(g, m, g->now, &all, 1u << lost), 0);
		for (uint32_t i = 0; i < g->snap_nr; i++)
			check_rc(compare_read(g, m, g->snap[i], &all, 1), 0);
	}
	/* without snapshots, and each stripe written once more, nothing old is left */
	g->snap_nr = 0;
	check_rc(set_keep(g), 0);
	for (uint64_t s = 0; s < STRIPES; s++) {
		daos_recx_t recx = ec_stripe_recx(&g->l, s);

		do {
			check_rc(change(g, &recx, false), 0);
		} while (g->tx[g->now] != TX_COMMITTED);
		recx.rx_nr = 1;
		do {
			check_rc(change(g, &recx, false), 0);
		} while (g->tx[g->now] != TX_COMMITTED);
	}
	while (g->pending_nr > 0)
		check_rc(tell(g, 0), 0);
	check_rc(quiesce(g), 0);
	for (uint32_t m = 0; m < g->l.k + g->l.p; m++) {
		struct heap_stats hs;

		check_rc(aggregate(g, m), 0);
		heap_stats(g->shard[m].pool->heap, &hs);
		check(hs.used_bytes - vos_pool_slot_bytes(g->shard[m].pool) < 16384);
		check_rc(vos_pool_verify(g->shard[m].pool), 0);
	}
	return 0;
}

static int
walk(void *arg)
{
	struct group *g = arg;

	check_rc(group_open(g), 0);
	for (uint32_t i = 0; i < g->ops; i++) {
		uint32_t what = rnd(g, 100);

		if (what < 45)
			check_rc(random_change(g), 0);
		else if (what < 65)
			check_rc(random_read(g, false), 0);
		else if (what < 75)
			check_rc(random_read(g, true), 0);
		else if (what < 88 && g->pending_nr > 0)
			check_rc(tell(g, rnd(g, g->pending_nr)), 0);
		else if (what < 89 && g->pending_nr > 0)
			g->pending_nr--; /* lost */
		else if (what < 92)
			check_rc(snapshot(g), 0);
		else if (what < 97)
			check_rc(aggregate(g, rnd(g, g->l.k + g->l.p)), 0);
		else if (what < 98)
			check_rc(restart(&g->shard[rnd(g, g->l.k + g->l.p)]), 0);
	}
	check_rc(finish(g), 0);
	group_close(g);
	return 0;
}

static int
walk_short(void *arg)
{
	((struct group *)arg)->has_holes = true;
	return walk(arg);
}

/* --- what is lost ----------------------------------------------------------------------------- */

static int co_fn
stripe_write(struct group *g)
{
	daos_recx_t recx = ec_stripe_recx(&g->l, 0);

	do
		check_rc(change(g, &recx, false), 0);
	while (g->tx[g->now] != TX_COMMITTED);
	return 0;
}

static int co_fn
stripe_write_told(struct group *g)
{
	check_rc(stripe_write(g), 0);
	while (g->pending_nr > 0)
		check_rc(tell(g, 0), 0);
	return 0;
}

static int co_fn
read_without(struct group *g, uint32_t reader, const daos_recx_t *recx, uint32_t lost)
{
	struct ec_group v = view(g, reader);
	struct ec_data d = {0};
	int rc = ec_read(&v, &key, recx, 1, g->now, lost, &d);

	ec_data_fini(&d);
	return rc;
}

/* As many members are damaged as the class bears, and one more is not to be asked: what that means
 * depends on why. */
static int
lost(void *arg)
{
	struct group *g = arg;
	uint32_t reader = g->l.k + g->l.p - 1, one = 1u << g->l.p;
	daos_recx_t recx = ec_cell_recx(&g->l, 0, 0);

	check_rc(group_open(g), 0);
	check_rc(stripe_write(g), 0);
	/* more bytes, and more cells, than can be counted */
	check_rc(read_without(g, reader, &(daos_recx_t){0, 1ull << 62}, 1), -DER_OVERFLOW);
	check_rc(read_without(g, reader, &(daos_recx_t){0, g->l.cell_rec << 17}, 1), -DER_OVERFLOW);
	g->damaged = one - 1;
	check_rc(compare_read(g, reader, g->now, &recx, 0), 0);
	check_rc(read_without(g, reader, &recx, one), -DER_DATA_LOSS);
	g->behind = one; /* it will have it */
	check_rc(read_without(g, reader, &recx, one), -DER_FETCH_AGAIN);
	g->behind = 0;
	g->silent = one; /* it is there */
	check_rc(compare_read(g, reader, g->now, &recx, one), 0);
	g->damaged |= one;
	check_rc(read_without(g, reader, &recx, one), -DER_DATA_LOSS);
	group_close(g);
	return 0;
}

/* A cell that a fold needs is damaged: it is computed, and the new parity is right. */
static int
fold_damaged(void *arg)
{
	struct group *g = arg;
	daos_recx_t first = {.rx_nr = 1}, all = ec_stripe_recx(&g->l, 0);
	bool folded;

	check_rc(group_open(g), 0);
	check_rc(stripe_write(g), 0);
	do
		check_rc(change(g, &first, false), 0);
	while (g->tx[g->now] != TX_COMMITTED);
	g->damaged = 1u << 1;
	check_rc(fold(g, 0, false, &folded), 0);
	check(folded);
	check_rc(compare_read(g, g->l.k, g->now, &all, g->damaged), 0);
	group_close(g);
	return 0;
}

/* While a cell is asked for it is written over, and an older one, which a snapshot keeps, is given
 * in its place. Nothing is computed from that. */
static int
overtaken(void *arg)
{
	struct group *g = arg;
	daos_recx_t recx = ec_cell_recx(&g->l, 0, 0);

	check_rc(group_open(g), 0);
	check_rc(stripe_write_told(g), 0);
	check_rc(snapshot(g), 0);
	check_rc(stripe_write_told(g), 0);
	g->overtake = true;
	check_rc(read_without(g, g->l.k, &recx, 1), -DER_TX_RESTART);
	g->overtake = true; /* at the read's own epoch: it begins again */
	check_rc(compare_read(g, g->l.k, g->now + 1, &recx, 1), 0);
	group_close(g);
	return 0;
}

static void
run(uint64_t seed, int (*fn)(void *arg))
{
	static const struct {
		uint32_t k, p;
	} shapes[] = {{2, 1}, {2, 2}, {4, 2}, {3, 3}};
	struct group *g = calloc(1, sizeof(*g));
	const char *ops_env = getenv("EC_OPS");

	g->seed = g->rnd = seed;
	g->ops = ops_env != NULL ? strtoul(ops_env, NULL, 0) : 250;
	if (g->ops > OPS_MAX)
		g->ops = OPS_MAX;
	g->l = (struct ec_layout){
	    .k = shapes[seed % 4].k, .p = shapes[seed % 4].p, .cell_rec = 3 + seed % 3};
	g->recs = STRIPES * ec_stripe_rec(&g->l);
	g->val = calloc(TX_MAX, g->recs);
	assert_int_equal(ec_code_create(g->l.k, g->l.p, &g->code), 0);
	env_init_real(&g->env);
	assert_int_equal(
	    xs_create(&(struct xs_conf){.name = "test", .env = &g->env, .cpu = -1}, &g->xs), 0);
	assert_int_equal(mem_disk_create(NULL, 8ull << 30, &g->disk), 0);
	assert_int_equal(mem_disk_open(g->disk, &g->dir), 0);
	assert_int_equal(xs_call(g->xs, fn, g), 0);
	print_message("EC_SEED=%lu: EC_%uP%u, %u of %u reads answered, %lu folded (%lu deltas), "
		      "%lu unfolded, "
		      "%lu cells computed\n",
		      seed, g->l.k, g->l.p, g->answered, g->reads, g->stats.folded_nr,
		      g->stats.delta_nr, g->stats.unfolded_nr, g->stats.rebuilt_nr);
	dev_dir_close(g->dir);
	mem_disk_destroy(g->disk);
	xs_destroy(g->xs);
	ec_code_destroy(g->code);
	free(g->val);
	free(g);
}

static void
test_walk(void **state)
{
	const char *seed = getenv("EC_SEED");

	if (seed != NULL) {
		run(strtoull(seed, NULL, 0), walk);
		run(strtoull(seed, NULL, 0), walk_short);
		return;
	}
	for (uint64_t i = 1; i <= 12; i++) {
		run(i, walk);
		run(i, walk_short);
	}
}

/* What the first member has of its cell, while others are damaged. */
static int co_fn
own_gather(struct group *g, bool perhaps, uint8_t *buf)
{
	struct ec_group v = view(g, 0);
	uint8_t *cells[EC_CELL_MAX] = {buf};
	struct ec_gather x = {.g = &v,
			      .key = &key,
			      .nr = g->l.cell_rec,
			      .parity = g->now,
			      .rec_size = REC,
			      .lost = 1,
			      .own_perhaps = perhaps};

	return ec_gather(&x, 1, cells);
}

/* A member cannot know whether its cell is the right one; with it the damaged ones come out, or do
 * not. */
static int
proven(void *arg)
{
	struct group *g = arg;
	uint8_t buf[64];

	check_rc(group_open(g), 0);
	check_rc(stripe_write_told(g), 0);
	g->damaged = ((1u << g->l.p) - 1) << 1;
	check_rc(own_gather(g, false, buf), -DER_DATA_LOSS);
	check_rc(own_gather(g, true, buf), 0);
	for (uint32_t i = 0; i < g->l.cell_rec * REC; i++)
		check(buf[i] == val(g, g->now)[i / REC]);
	check_rc(stripe_write(g), 0); /* which this member has not heard of */
	check_rc(own_gather(g, true, buf), -DER_DATA_LOSS);
	group_close(g);
	return 0;
}

/* A part that was let go of is not there, though an older one that is read in its place is damaged.
 */
static int
let_go(void *arg)
{
	static const struct vos_cont_conf conf = {.csum_type = DAOS_PROP_CO_CSUM_CRC32,
						  .csum_chunk = 32 << 10};
	static const uuid_t other = {4};
	uint8_t buf[100];
	daos_iod_t iod = {.iod_name = akey,
			  .iod_type = DAOS_IOD_SINGLE,
			  .iod_size = sizeof(buf),
			  .iod_flags = vos_iod_part_of(2 * sizeof(buf)),
			  .iod_nr = 1};
	struct vos_io io = {
	    .oid = oid_of(0), .epoch = 10, .dkey = &dkey, .iods = &iod, .iod_nr = 1, .lost = true};
	struct group *g = arg;
	struct vos_update *up;
	struct vos_cont *cont;

	check_rc(group_open(g), 0);
	check_rc(vos_cont_create_with(g->shard[0].pool, other, &conf), 0);
	check_rc(vos_cont_open(g->shard[0].pool, other, &cont), 0);
	check_rc(vos_update_begin(cont, &io, &up), 0);
	check_rc(vos_update_end(up), 0);
	for (uint64_t epoch = 10; epoch <= 11; epoch++)
		check_rc(ec_local_part(cont, &io.oid, &key, epoch, 2 * sizeof(buf), sizeof(buf),
				       buf, NULL, NULL),
			 epoch == 10 ? -DER_CSUM : -DER_NONEXIST);
	vos_cont_close(cont);
	group_close(g);
	return 0;
}

static void
test_let_go(void **state)
{
	run(1, let_go);
}

static void
test_lost(void **state)
{
	for (uint64_t i = 1; i <= 4; i++)
		run(i, lost);
}

static void
test_proven(void **state)
{
	for (uint64_t i = 1; i <= 4; i++)
		run(i, proven);
}

static void
test_fold_damaged(void **state)
{
	for (uint64_t i = 1; i <= 4; i++)
		run(i, fold_damaged);
}

static void
test_overtaken(void **state)
{
	run(4, overtaken);
}

static void
test_bad_extent_lists(void **state)
{
	static const struct ec_layout l = {.k = 2, .p = 1, .cell_rec = 8};
	static const struct {
		uint8_t bytes[5];
		int rc;
	} lists[] = {
	    {{2, 0, 3, 9, 4}, 0},          {{2, 0, 3, 2, 4}, -DER_PROTO}, /* they overlap */
	    {{2, 0, 3, 9, 0}, -DER_PROTO},                                /* one is empty */
	    {{2, 0, 3, 9, 8}, -DER_PROTO},                                /* beyond the stripe */
	    {{3, 0, 3, 9, 4}, -DER_PROTO},                                /* cut off */
	};

	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
		struct ec_extents e;
		struct codec_rd rd;

		codec_rd_init(&rd, lists[i].bytes, sizeof(lists[i].bytes));
		assert_int_equal(ec_extents_decode(&rd, &l, 1, &e), lists[i].rc);
		assert_int_equal(e.rec_nr, lists[i].rc == 0 ? 7 : 0);
		assert_int_equal(e.parity.rx_nr, lists[i].rc == 0 ? 5 : 0);
		ec_extents_fini(&e);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_walk),
	    cmocka_unit_test(test_lost),
	    cmocka_unit_test(test_proven),
	    cmocka_unit_test(test_let_go),
	    cmocka_unit_test(test_fold_damaged),
	    cmocka_unit_test(test_overtaken),
	    cmocka_unit_test(test_bad_extent_lists),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/*
 * What is held: what data members of erasure-coded objects must still be able to give, and what
 * parity members must remember. A random walk of writes, punches, releases, aggregations and
 * reopenings of one small array against its whole history, kept in plain memory; and what
 * vos_since() says, against the same.
 */
#include "store/vos/test_vos_util.h"

#include "base/hash.h"
#include "store/vos/test_vos_older.h"
#include "store/vos/vos_internal.h"
#include "store/vos/vos_pin.h"

enum { RECS = 48, OPS = 400, HELD = 100, EPOCHS = 700, NEEDED_MAX = 4, SEEDS = 12 };

static const uuid_t uuid = {2};
static const struct vos_oid oid = {.id = {.lo = 9, .hi = (uint64_t)DAOS_OT_MULTI_HASHED << 56}};

struct walk {
	struct tpool t;
	struct vos_cont *cont;
	uint64_t rnd;
	bool parity;                 /* a parity member: what is newer than the last release */
	uint32_t now;                /* epoch of the last change, from 1 */
	uint16_t val[EPOCHS][RECS];  /* after each epoch: 0 = nothing, else what was written */
	uint32_t at[EPOCHS][RECS];   /* ... and when that changed */
	uint32_t released;           /* epoch of the last release */
	uint64_t needed[NEEDED_MAX]; /* epochs that were readable when it was made, ascending */
	uint32_t needed_nr;
	uint32_t whole[RECS]; /* epoch of the newest write that held nothing */
};

static uint64_t
rnd(struct walk *w, uint64_t n)
{
	w->rnd = hash_u64(w->rnd + 1);
	return w->rnd % n;
}

static int co_fn
write_at(struct walk *w, uint32_t lo, uint32_t nr, bool punch, uint8_t hold)
{
	daos_recx_t recx = {.rx_idx = 100 + lo, .rx_nr = nr};
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {
	    .iod_name = skey("a"),
	    .iod_type = DAOS_IOD_ARRAY,
	    .iod_size = punch ? 0 : 2,
	    .iod_nr = 1,
	    .iod_recxs = &recx,
	};
	struct vos_io io = {
	    .oid = oid,
	    .epoch = w->now + 1,
	    .dkey = &dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	    .hold = hold,
	};
	uint32_t now = ++w->now, i, iov_nr;
	const struct iovec *iov;
	struct vos_update *up;

	memcpy(w->val[now], w->val[now - 1], sizeof(w->val[0]));
	memcpy(w->at[now], w->at[now - 1], sizeof(w->at[0]));
	for (i = lo; i < lo + nr; i++) {
		w->val[now][i] = punch ? 0 : 1 + rnd(w, 60000);
		w->at[now][i] = now;
		if ((hold & VOS_HOLD_HIDDEN) == 0)
			w->whole[i] = now;
	}
	check_rc(vos_update_begin(w->cont, &io, &up), 0);
	iov = vos_update_iov(up, 0, &iov_nr);
	check(punch || (iov_nr == 1 && iov[0].iov_len == nr * 2));
	if (!punch)
		memcpy(iov[0].iov_base, &w->val[now][lo], nr * 2);
	return vos_update_end(up);
}

/* What is kept of an epoch, from record lo on. */
static int co_fn
check_version(struct walk *w, uint32_t epoch, uint32_t lo, uint32_t nr)
{
	daos_recx_t recx = {.rx_idx = 100 + lo, .rx_nr = nr};
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {
	    .iod_name = skey("a"), .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &recx};
	struct vos_io io = {.oid = oid, .epoch = epoch, .dkey = &dkey, .iods = &iod, .iod_nr = 1};
	uint16_t got[RECS] = {0};
	const struct iovec *iov;
	struct vos_fetch *f;
	uint32_t i, iov_nr;
	size_t at = 0;
	bool none;

	check_rc(vos_fetch_begin(w->cont, &io, VOS_FETCH_VERSION, &f), 0);
	none = vos_fetch_size(f, 0) == 0;
	iov = vos_fetch_iov(f, 0, &iov_nr);
	for (i = 0; !none && i < iov_nr; at += iov[i++].iov_len)
		if (iov[i].iov_base != NULL)
			memcpy((uint8_t *)got + at, iov[i].iov_base, iov[i].iov_len);
	vos_fetch_end(f);
	for (i = 0; i < nr; i++)
		check(got[i] == w->val[epoch][lo + i]);
	return 0;
}

static int co_fn
check_since(struct walk *w, uint32_t lo)
{
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range range = {
	    .oid = oid, .dkey = &dkey, .akey = &akey, .recx = {.rx_idx = 100, .rx_nr = RECS}};
	struct vos_part *part;
	uint32_t i = 0, j, nr;
	int rc;

	rc = vos_since(w->cont, &range, lo, UINT64_MAX, 0, NULL, &part, &nr);
	check_rc(rc, 0);
	for (j = 0; j < RECS; j++) {
		uint64_t rec = 100 + j;
		bool newer = w->at[w->now][j] > lo;

		while (i < nr && part[i].recx.rx_idx + part[i].recx.rx_nr <= rec)
			i++;
		check((i < nr && part[i].recx.rx_idx <= rec) == newer);
		if (!newer)
			continue;
		check(part[i].epoch >= w->at[w->now][j]); /* merged */
		check(part[i].hole == (w->val[w->now][j] == 0));
		check(part[i].rec_size == (part[i].hole ? 0 : 2));
	}
	free(part);
	return 0;
}

/* Nothing but the newest version and what a verified pool has anyway. */
static int
check_small(struct walk *w)
{
	struct heap_stats hs;

	heap_stats(w->t.pool->heap, &hs);
	check(hs.used_bytes - vos_pool_slot_bytes(w->t.pool) < 8192);
	return 0;
}

/* The newest state, and what was needed as far as nothing that held nothing came over it. */
static int co_fn
check_kept(struct walk *w)
{
	uint32_t i, j;

	check_rc(check_version(w, w->now, 0, RECS), 0);
	if (w->parity)
		return check_since(w, w->released);
	for (i = 0; i < w->needed_nr; i++)
		for (j = 0; j < RECS; j++)
			if (w->whole[j] <= w->needed[i])
				check_rc(check_version(w, w->needed[i], j, 1), 0);
	return 0;
}

static int co_fn
release(struct walk *w)
{
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range range = {
	    .oid = oid, .dkey = &dkey, .akey = &akey, .recx = {.rx_idx = 100, .rx_nr = RECS}};
	uint32_t i;

	/* parity was written: nothing of the data is here any more */
	if (w->parity) {
		w->released = w->now + 1;
		return write_at(w, 0, RECS, true, 0);
	}
	/* parity is of complete stripes only */
	for (i = 0; i < RECS; i++)
		if (w->val[w->now][i] == 0)
			return write_at(w, i, 1, false, VOS_HOLD_HIDDEN);
	if (w->needed_nr == NEEDED_MAX || rnd(w, 2) == 0)
		w->needed_nr = 0;
	if (rnd(w, 2) == 0)
		check_rc(vos_hold_at(w->cont, &range, w->now), 0);
	else
		check_rc(vos_pin(w->cont, &range, w->now, VOS_PIN_KEEPS_PARTS), 0);
	w->released = w->now;
	w->needed[w->needed_nr++] = w->now;
	return vos_release(w->cont, &range, w->now, w->needed, w->needed_nr);
}

static int co_fn
reopen(struct walk *w)
{
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	return vos_cont_open(w->t.pool, uuid, &w->cont);
}

static int co_fn
aggregate(struct walk *w)
{
	uint32_t steps = 0;
	bool more = true;
	int rc = 0;

	while (rc == 0 && more) {
		check(++steps < 10000); /* it ends */
		rc = vos_aggregate(w->cont, w->now, NULL, 0, 0, &more);
	}
	return rc;
}

/* Some visible records are written again as the version they are (what was held beneath stays). */
static int co_fn
repair(struct walk *w)
{
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range range = {
	    .oid = oid, .dkey = &dkey, .akey = &akey, .recx = {.rx_idx = 100, .rx_nr = RECS}};
	struct vos_damage d = {.oid = oid, .dkey = dkey, .akey = akey};
	daos_iod_t iod = {.iod_name = akey, .iod_type = DAOS_IOD_ARRAY, .iod_size = 2, .iod_nr = 1};
	struct vos_io io = {.oid = oid, .dkey = &dkey, .iods = &iod, .iod_nr = 1, .repair = true};
	struct vos_damage_seen seen;
	const struct iovec *iov;
	struct vos_part *part;
	struct vos_update *up;
	uint32_t nr, i;

	check_rc(vos_since(w->cont, &range, 0, UINT64_MAX, 0, NULL, &part, &nr), 0);
	i = nr > 0 ? rnd(w, nr) : 0;
	if (nr == 0 || part[i].hole) {
		free(part);
		return 0;
	}
	d.epoch = io.epoch = part[i].epoch;
	d.recx = part[i].recx;
	free(part);
	d.recx.rx_idx += rnd(w, d.recx.rx_nr);
	d.recx.rx_nr = 1;
	check_rc(vos_damage_look(w->cont, &d, &seen), 0);
	check(seen.nr == 1);
	iod.iod_recxs = &d.recx;
	io.op_nr = seen.op_nr + 1;
	check_rc(vos_update_begin(w->cont, &io, &up), 0);
	iov = vos_update_iov(up, 0, &nr);
	memcpy(iov[0].iov_base, &w->val[w->now][d.recx.rx_idx - 100], 2);
	return vos_update_end(up);
}

static int
walk(void *arg)
{
	struct walk *w = arg;
	uint8_t hold = w->parity ? VOS_HOLD_PUNCHED : VOS_HOLD_HIDDEN;

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	check_rc(vos_cont_create(w->t.pool, uuid), 0);
	check_rc(vos_cont_open(w->t.pool, uuid, &w->cont), 0);
	check_rc(write_at(w, 0, RECS, false, 0), 0);
	check_rc(release(w), 0);
	while (w->now < OPS) {
		uint32_t lo = rnd(w, RECS), nr = 1 + rnd(w, RECS - lo), what = rnd(w, 100);

		if (what < 60)
			check_rc(write_at(w, lo, nr < 12 ? nr : 12, false, hold), 0);
		else if (what < 70)
			check_rc(write_at(w, lo, nr < 12 ? nr : 12, true, hold), 0);
		else if (what < 75 && !w->parity)
			check_rc(write_at(w, 0, RECS, false, 0), 0);
		else if (what < 85)
			check_rc(release(w), 0);
		else if (what < 92)
			check_rc(aggregate(w), 0);
		else if (what < 94)
			check_rc(reopen(w), 0);
		else
			check_rc(repair(w), 0);
		check_rc(check_kept(w), 0);
	}
	check_rc(vos_pool_verify(w->t.pool), 0);
	/* only the newest state is needed any more: what was held goes, by a release ... */
	for (uint32_t i = 0; i < 30; i++)
		check_rc(write_at(w, 0, RECS, false, hold), 0);
	w->needed_nr = 0;
	check_rc(release(w), 0);
	check_rc(aggregate(w), 0);
	check_rc(check_small(w), 0);
	/* ... and by an update that holds nothing */
	for (uint32_t i = 0; i < HELD; i++)
		check_rc(write_at(w, 0, RECS, false, hold), 0);
	w->needed_nr = 0;
	check_rc(write_at(w, 0, RECS, false, 0), 0);
	check_rc(check_small(w), 0);
	check_rc(aggregate(w), 0);
	check_rc(check_version(w, w->now, 0, RECS), 0);
	check_rc(check_version(w, w->now - 1, 0, 0), 0);
	check_rc(check_small(w), 0);
	check_rc(vos_pool_verify(w->t.pool), 0);
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_walk(void **state)
{
	const char *seed = getenv("VOS_SEED");
	uint64_t first = seed != NULL ? strtoull(seed, NULL, 0) : 1, i;

	for (i = first; i < first + (seed != NULL ? 1 : SEEDS); i++) {
		struct walk *w = calloc(1, sizeof(*w));

		print_message("VOS_SEED=%lu\n", (unsigned long)i);
		w->rnd = i;
		w->parity = i % 2 == 0;
		tpool_init(&w->t, 16 << 20, 0);
		tpool_run(&w->t, walk, w);
		tpool_fini(&w->t);
		free(w);
	}
}

/* --- cases ---------------------------------------------------------------------------------- */

/* An intent remembers what it is to hold. */
static int
intent(void *arg)
{
	struct walk *w = arg;
	daos_recx_t recx = {.rx_idx = 100, .rx_nr = 4};
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {.iod_name = skey("a"),
			  .iod_type = DAOS_IOD_ARRAY,
			  .iod_size = 2,
			  .iod_nr = 1,
			  .iod_recxs = &recx};
	struct vos_io io = {.oid = oid,
			    .epoch = 2,
			    .dkey = &dkey,
			    .iods = &iod,
			    .iod_nr = 1,
			    .hold = VOS_HOLD_HIDDEN};
	struct vos_dtx_ref ref = {
	    .id = {.client = {1, 2}, .seq = 1}, .attempt = 1, .epoch = 2, .map_ver = 1};
	struct vos_op op = {.kind = VOS_OP_UPDATE, .oid = oid, .dkey = &dkey};
	const struct iovec *iov;
	uint32_t nr;

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	check_rc(vos_cont_create(w->t.pool, uuid), 0);
	check_rc(vos_cont_open(w->t.pool, uuid, &w->cont), 0);
	check_rc(write_at(w, 0, RECS, false, 0), 0);
	check_rc(vos_update_begin(w->cont, &io, &op.up), 0);
	iov = vos_update_iov(op.up, 0, &nr);
	memset(iov[0].iov_base, 0x77, iov[0].iov_len);
	check_rc(vos_dtx_prepare(w->cont, &ref, 0, NULL, 0, &op, 1, NULL), 0);
	check_rc(reopen(w), 0);
	check_rc(vos_dtx_commit(w->cont, &ref), 0);
	check_rc(check_version(w, 1, 0, RECS), 0);
	check_rc(vos_pool_verify(w->t.pool), 0);
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_intent(void **state)
{
	struct walk *w = calloc(1, sizeof(*w));

	tpool_init(&w->t, 16 << 20, 0);
	tpool_run(&w->t, intent, w);
	tpool_fini(&w->t);
	free(w);
}

/* What parity refers to stays, and the newest, however often it is written: so parts of it can be
 * written any time, too. */
static int
over_and_over(void *arg)
{
	struct walk *w = arg;
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range range = {
	    .oid = oid, .dkey = &dkey, .akey = &akey, .recx = {.rx_idx = 100, .rx_nr = RECS}};
	struct heap_stats hs;

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	check_rc(vos_cont_create(w->t.pool, uuid), 0);
	check_rc(vos_cont_open(w->t.pool, uuid, &w->cont), 0);
	check_rc(write_at(w, 0, RECS, false, VOS_HOLD_HIDDEN), 0);
	check_rc(vos_hold_at(w->cont, &range, 1), 0);
	for (uint32_t i = 0; i < 300; i++) {
		check_rc(write_at(w, 0, RECS, false, VOS_HOLD_HIDDEN), 0);
		check_rc(write_at(w, i % RECS, 1, i % 3 == 0, VOS_HOLD_HIDDEN), 0);
		check_rc(check_version(w, 1, 0, RECS), 0);
		check_rc(check_version(w, w->now, 0, RECS), 0);
	}
	heap_stats(w->t.pool->heap, &hs); /* two versions of each record by itself */
	check(hs.used_bytes < 4096 + RECS * 512);
	/* too late for what was hidden meanwhile */
	check_rc(vos_hold_at(w->cont, &range, w->now - 2), -DER_AGAIN);
	check_rc(vos_pool_verify(w->t.pool), 0);
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_over_and_over(void **state)
{
	struct walk *w = calloc(1, sizeof(*w));

	tpool_init(&w->t, 16 << 20, 0);
	tpool_run(&w->t, over_and_over, w);
	tpool_fini(&w->t);
	free(w);
}

/* Extents where parity is keep their epochs, those of one epoch and all others merge. */
static int
exact(void *arg)
{
	struct walk *w = arg;
	static const uint64_t idx[] = {VOS_EXACT_IDX + 10, VOS_EXACT_IDX + 14, 10, 14};
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range range = {.oid = oid, .dkey = &dkey, .akey = &akey};
	struct vos_part *part;
	bool more = true;
	uint32_t i, nr;

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	check_rc(vos_cont_create(w->t.pool, uuid), 0);
	check_rc(vos_cont_open(w->t.pool, uuid, &w->cont), 0);
	for (i = 0; i < 4; i++) {
		daos_recx_t recx = {.rx_idx = idx[i], .rx_nr = 4};

		check_rc(tput(w->cont, oid, 10 + i, 0, dkey, "a", &recx, 1, "abcd", 4, NULL), 0);
	}
	while (more)
		check_rc(vos_aggregate(w->cont, 100, NULL, 0, 0, &more), 0);
	range.recx = (daos_recx_t){.rx_idx = 0, .rx_nr = 100};
	check_rc(vos_since(w->cont, &range, 0, UINT64_MAX, 0, NULL, &part, &nr), 0);
	check(nr == 1 && part[0].recx.rx_nr == 8 && part[0].epoch == 13);
	free(part);
	range.recx.rx_idx |= VOS_EXACT_IDX;
	check_rc(vos_since(w->cont, &range, 0, UINT64_MAX, 0, NULL, &part, &nr), 0);
	check(nr == 2 && part[0].epoch == 10 && part[1].epoch == 11 && part[1].recx.rx_nr == 4);
	free(part);
	check_rc(vos_since(w->cont, &range, 0, UINT64_MAX, 1, NULL, &part, &nr), 0);
	check(nr == 1 && part[0].epoch == 10);
	free(part);
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_exact(void **state)
{
	struct walk *w = calloc(1, sizeof(*w));

	tpool_init(&w->t, 16 << 20, 0);
	tpool_run(&w->t, exact, w);
	tpool_fini(&w->t);
	free(w);
}

/* The end of a short cell keeps the epoch that parity knows, also beside a later append. */
static int co_fn
appended(void *arg)
{
	struct walk *w = arg;
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range cell = {.oid = oid, .dkey = &dkey, .akey = &akey, .recx = {100, RECS}};
	struct vos_part part;

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	check_rc(vos_cont_create(w->t.pool, uuid), 0);
	check_rc(vos_cont_open(w->t.pool, uuid, &w->cont), 0);
	check_rc(write_at(w, 0, 4, false, VOS_HOLD_HIDDEN), 0);
	check_rc(vos_hold_at(w->cont, &cell, 1), 0);
	check_rc(vos_release(w->cont, &cell, 1, NULL, 0), 0);
	check_rc(write_at(w, 4, 4, false, VOS_HOLD_HIDDEN), 0);
	for (bool more = true; more;)
		check_rc(vos_aggregate(w->cont, 100, NULL, 0, 0, &more), 0);
	check_rc(vos_first_at(w->cont, &cell, 1, NULL, &part), 0);
	check(!part.hole && part.recx.rx_nr == 4);
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_appended(void **state)
{
	struct walk *w = calloc(1, sizeof(*w));

	tpool_init(&w->t, 16 << 20, 0);
	tpool_run(&w->t, appended, w);
	tpool_fini(&w->t);
	free(w);
}

enum { PIECE_NR = 8, PIECE_RECS = RECS / PIECE_NR };

static int
change_copy(const struct vos_change *change, void *arg)
{
	*(struct vos_change *)arg = *change;
	return 0;
}

/* All pieces are partial stripe writes, except the one that is `whole` (PIECE_NR: none). */
static int co_fn
merge_pieces(struct walk *w, uint32_t whole)
{
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_changes q = {.kind = VOS_LIST_RECX, .oid = oid, .dkey = &dkey, .akey = &akey};
	struct vos_anchor anchor = {0};
	struct vos_change last = {0};

	for (uint32_t i = 0; i < PIECE_NR; i++) {
		uint8_t hold = i == whole ? 0 : VOS_HOLD_HIDDEN;

		check_rc(write_at(w, i * PIECE_RECS, PIECE_RECS, false, hold), 0);
	}
	check_rc(aggregate(w), 0);
	q.hi = w->now;
	check_rc(vos_changes(w->cont, &q, &anchor, change_copy, &last), 0);
	check(last.recx.rx_nr == RECS);
	check(!last.kept);
	check(last.pins == (whole == PIECE_NR));
	if (whole == PIECE_NR)
		return 0;
	check_rc(write_at(w, 0, RECS, false, VOS_HOLD_HIDDEN), 0);
	check_rc(aggregate(w), 0);
	return check_version(w, q.hi, whole * PIECE_RECS, PIECE_RECS);
}

/* Merging pins nothing. If parity refers to a piece, a later partial write still pins that. */
static int co_fn
merged(void *arg)
{
	struct walk *w = arg;

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	for (uint32_t whole = 0; whole <= PIECE_NR; whole++) {
		const uuid_t id = {3, (uint8_t)whole};

		check_rc(vos_cont_create(w->t.pool, id), 0);
		check_rc(vos_cont_open(w->t.pool, id, &w->cont), 0);
		check_rc(merge_pieces(w, whole), 0);
		vos_cont_close(w->cont);
	}
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_merged(void **state)
{
	struct walk *w = calloc(1, sizeof(*w));

	tpool_init(&w->t, 16 << 20, 0);
	tpool_run(&w->t, merged, w);
	tpool_fini(&w->t);
	free(w);
}

static int
partial_count(const struct vos_change *change, void *arg)
{
	*(uint32_t *)arg += change->pins;
	return 0;
}

static int co_fn
check_partial(struct walk *w, uint32_t expected_nr)
{
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_changes q = {
	    .kind = VOS_LIST_RECX, .oid = oid, .dkey = &dkey, .akey = &akey, .hi = w->now};
	uint32_t nr = 0;

	check_rc(vos_changes(w->cont, &q, &(struct vos_anchor){0}, partial_count, &nr), 0);
	check(nr == expected_nr);
	return 0;
}

/* A write is listed as partial for as long as what it hides is pinned, and is pinned throughout. */
static int co_fn
parts_kept(void *arg)
{
	struct walk *w = arg;
	daos_key_t dkey = skey("d"), akey = skey("a");
	struct vos_range cell = {.oid = oid, .dkey = &dkey, .akey = &akey, .recx = {100, RECS}};

	check_rc(vos_pool_create(w->t.dir, w->t.xs, &w->t.conf), 0);
	check_rc(vos_pool_open(w->t.dir, w->t.xs, &w->t.conf, &w->t.pool), 0);
	check_rc(vos_cont_create(w->t.pool, uuid), 0);
	check_rc(vos_cont_open(w->t.pool, uuid, &w->cont), 0);
	check_rc(write_at(w, 0, RECS, false, 0), 0);
	check_rc(write_at(w, 0, RECS, false, VOS_HOLD_HIDDEN), 0);
	for (uint32_t epoch = 2; epoch <= 3; epoch++) {
		check_rc(vos_pin(w->cont, &cell, epoch, VOS_PIN_KEEPS_PARTS), 0);
		check_rc(check_partial(w, 1), 0);
		check_rc(check_version(w, epoch - 1, 0, RECS), 0);
		if (epoch == 2) { /* released while it is the newest, and then while it is hidden */
			check_rc(vos_release(w->cont, &cell, epoch, NULL, 0), 0);
			check_rc(check_partial(w, 0), 0);
		}
		check_rc(write_at(w, 0, RECS, false, VOS_HOLD_HIDDEN), 0);
	}
	check_rc(check_partial(w, 2), 0);
	check_rc(vos_release(w->cont, &cell, 3, NULL, 0), 0);
	check_rc(check_partial(w, 1), 0);
	check_rc(aggregate(w), 0);
	check_rc(check_version(w, 3, 0, RECS), 0);
	vos_cont_close(w->cont);
	vos_pool_close(w->t.pool);
	return 0;
}

static void
test_parts_kept(void **state)
{
	struct walk *w = calloc(1, sizeof(*w));

	tpool_init(&w->t, 16 << 20, 0);
	tpool_run(&w->t, parts_kept, w);
	tpool_fini(&w->t);
	free(w);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_intent),     cmocka_unit_test(test_over_and_over),
	    cmocka_unit_test(test_exact),      cmocka_unit_test(test_appended),
	    cmocka_unit_test(test_merged),     cmocka_unit_test(test_walk),
	    cmocka_unit_test(test_parts_kept),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

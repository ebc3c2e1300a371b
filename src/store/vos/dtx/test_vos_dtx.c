/* Order and intents through the interface: what is refused, what waits, what a decision does. */
#include "store/vos/test_vos_util.h"

#include "base/hlc.h"
#include "base/mem.h"
#include "store/vos/test_vos_older.h"

static const uuid_t cont_uuid = {0xc1};
static bool with_slots;

struct fix {
	struct tpool t;
	struct vos_cont *cont;
	struct vos_oid oid;
	uint64_t rec_size; /* of arrays */
};

static struct vos_dtx_ref
dref(uint64_t seq, uint64_t attempt, uint64_t epoch)
{
	return (struct vos_dtx_ref){
	    .id = {.client = {77, 88}, .seq = seq},
	    .map_ver = 5,
	    .attempt = attempt,
	    .epoch = epoch,
	};
}

/* An update ready to be given to a transaction. Everything it points to must outlive it. */
struct one {
	daos_key_t dkey;
	daos_recx_t recx;
	daos_iod_t iod;
	struct vos_update *up;
};

static int co_fn
begin(struct fix *f, struct one *o, const char *dkey, const char *akey, uint64_t idx, uint64_t nr,
      uint64_t cond, char fill)
{
	struct vos_io io = {
	    .oid = f->oid,
	    .epoch = 1,
	    .cond_flags = cond,
	    .dkey = &o->dkey,
	    .iods = &o->iod,
	    .iod_nr = 1,
	};
	const struct iovec *iov;
	uint32_t i, iov_nr;
	int rc;

	o->dkey = skey(dkey);
	o->recx = (daos_recx_t){.rx_idx = idx, .rx_nr = nr};
	o->iod = (daos_iod_t){
	    .iod_name = skey(akey),
	    .iod_type = idx == UINT64_MAX ? DAOS_IOD_SINGLE : DAOS_IOD_ARRAY,
	    .iod_size = idx == UINT64_MAX ? nr : f->rec_size,
	    .iod_nr = 1,
	    .iod_recxs = idx == UINT64_MAX ? NULL : &o->recx,
	};
	rc = vos_update_begin(f->cont, &io, &o->up);
	if (rc != 0)
		return rc;
	iov = vos_update_iov(o->up, 0, &iov_nr);
	for (i = 0; i < iov_nr; i++)
		memset(iov[i].iov_base, fill, iov[i].iov_len);
	return 0;
}

/* Prepare one single value or extent. */
static int co_fn
prep(struct fix *f, struct vos_dtx_ref ref, const char *dkey, const char *akey, uint64_t idx,
     uint64_t nr, uint64_t cond, char fill, struct vos_conflict *conflict)
{
	struct one o;
	struct vos_op op = {.kind = VOS_OP_UPDATE};
	int rc;

	rc = begin(f, &o, dkey, akey, idx, nr, cond, fill);
	if (rc != 0)
		return rc;
	op.up = o.up;
	rc = vos_dtx_prepare(f->cont, &ref, 1, "part", 4, &op, 1, conflict);
	vos_update_cancel(op.up);
	return rc;
}
#define SINGLE UINT64_MAX

static int co_fn
punch_dkey(struct fix *f, struct vos_dtx_ref ref, const char *dkey, uint64_t cond,
	   struct vos_conflict *conflict)
{
	daos_key_t key = skey(dkey);
	struct vos_op op = {.kind = VOS_OP_PUNCH, .oid = f->oid, .dkey = &key, .cond_flags = cond};

	return vos_dtx_prepare(f->cont, &ref, 1, NULL, 0, &op, 1, conflict);
}

static int co_fn
reopen(struct fix *f)
{
	vos_cont_close(f->cont);
	vos_pool_close(f->t.pool);
	check_rc(vos_pool_open(f->t.dir, f->t.xs, &f->t.conf, &f->t.pool), 0);
	check_rc(vos_cont_open(f->t.pool, cont_uuid, &f->cont), 0);
	check_rc(vos_pool_verify(f->t.pool), 0);
	return 0;
}

/* The first byte of a value or extent; 0 = nothing there; negative: an error. */
static int co_fn
get_at(struct fix *f, uint64_t epoch, const char *dkey, const char *akey, uint64_t idx)
{
	daos_recx_t recx = {.rx_idx = idx, .rx_nr = 1};
	static char buf[1 << 20];
	int64_t n;

	n = tget(f->cont, f->oid, epoch, 0, skey(dkey), akey, idx == SINGLE ? NULL : &recx, buf,
		 sizeof(buf), NULL);
	return n < 0 ? n : n == 0 || (uint8_t)buf[0] == 0xee ? 0 : buf[0];
}

static enum vos_dtx_state co_fn
state_of(struct fix *f, uint64_t seq)
{
	struct vos_dtx_ref ref = dref(seq, 0, 0);
	struct vos_dtx_info info = {.state = 99};

	vos_dtx_status(f->cont, &ref.id, &info);
	return info.state;
}

#define REF(...) (&(struct vos_dtx_ref[]){dref(__VA_ARGS__)}[0])

/* --- life of an intent --- */

static int
life(struct fix *f, uint64_t bytes)
{
	struct vos_space before, held, after;
	struct vos_conflict c;

	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, bytes, 0, 'x', &c), 0);
	vos_pool_space(f->t.pool, &before);
	check(state_of(f, 1) == VOS_DTX_PREPARED);
	check(vos_dtx_oldest(f->cont) == 100);
	check_rc(vos_pool_verify(f->t.pool), 0);
	/* reads meet it at and above its epoch */
	check_rc(get_at(f, 99, "d", "a", SINGLE), 0);
	check_rc(get_at(f, 100, "d", "a", SINGLE), -DER_INPROGRESS);
	check_rc(get_at(f, UINT64_MAX, "d", "a", SINGLE), -DER_INPROGRESS);
	check_rc(get_at(f, 100, "d", "b", SINGLE), 0);
	/* again: known */
	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, bytes, 0, 'x', &c), -DER_ALREADY);
	check_rc(reopen(f), 0);
	check(state_of(f, 1) == VOS_DTX_PREPARED);
	check_rc(get_at(f, 100, "d", "a", SINGLE), -DER_INPROGRESS);
	/* another attempt is not meant */
	check_rc(vos_dtx_commit(f->cont, REF(1, 2, 0)), -DER_MISMATCH);
	check_rc(vos_dtx_commit(f->cont, REF(2, 1, 0)), -DER_NONEXIST);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 50)), -DER_INVAL);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	check_rc(vos_dtx_abort(f->cont, REF(1, 1, 0)), -DER_MISMATCH);
	check(state_of(f, 1) == VOS_DTX_COMMITTED);
	check(vos_dtx_oldest(f->cont) == UINT64_MAX);
	check_rc(get_at(f, 100, "d", "a", SINGLE), 'x');
	check_rc(get_at(f, 99, "d", "a", SINGLE), 0);
	check_rc(vos_pool_verify(f->t.pool), 0);
	check_rc(prep(f, dref(1, 2, 200), "d", "a", SINGLE, bytes, 0, 'y', &c), -DER_ALREADY);

	/* abort gives everything back */
	vos_pool_space(f->t.pool, &before);
	check_rc(prep(f, dref(3, 1, 200), "d", "a", SINGLE, bytes, 0, 'y', &c), 0);
	vos_pool_space(f->t.pool, &held);
	check(held.scm_free < before.scm_free);
	check_rc(vos_dtx_abort(f->cont, REF(3, 1, 0)), 0);
	check_rc(vos_dtx_abort(f->cont, REF(3, 1, 0)), 0);
	check(state_of(f, 3) == VOS_DTX_ABORTED);
	check_rc(vos_dtx_commit(f->cont, REF(3, 1, 0)), -DER_MISMATCH);
	check_rc(prep(f, dref(3, 1, 300), "d", "a", SINGLE, bytes, 0, 'y', &c), -DER_STALE);
	check_rc(get_at(f, 300, "d", "a", SINGLE), 'x');
	/* an abort that comes first holds */
	check_rc(vos_dtx_abort(f->cont, REF(4, 3, 0)), 0);
	check_rc(prep(f, dref(4, 3, 300), "d", "a", SINGLE, bytes, 0, 'z', &c), -DER_STALE);
	check_rc(prep(f, dref(4, 4, 300), "d", "a", SINGLE, bytes, 0, 'z', &c), 0);
	check_rc(vos_dtx_abort(f->cont, REF(4, 3, 0)), 0);
	check(state_of(f, 4) == VOS_DTX_PREPARED);
	/* a newer attempt takes its place; commit later than it asked for */
	check_rc(prep(f, dref(4, 5, 310), "d", "a", SINGLE, bytes / 2, 0, 'w', &c), 0);
	check_rc(vos_pool_verify(f->t.pool), 0);
	check_rc(vos_dtx_commit(f->cont, REF(4, 4, 0)), -DER_MISMATCH);
	check_rc(vos_dtx_commit(f->cont, REF(4, 5, 320)), 0);
	check_rc(get_at(f, 319, "d", "a", SINGLE), 'x');
	check_rc(get_at(f, 320, "d", "a", SINGLE), 'w');
	check(state_of(f, 1) == VOS_DTX_COMMITTED);
	check_rc(vos_pool_verify(f->t.pool), 0);
	vos_pool_settle(f->t.pool);
	vos_pool_space(f->t.pool, &after);
	check(bytes < 8192 || after.nvme_free + bytes / 2 + 8192 >= before.nvme_free);
	return 0;
}

static int
test_life_small_main(void *arg)
{
	return life(arg, 60);
}

static int
test_life_large_main(void *arg)
{
	return life(arg, 100000);
}

/* --- order --- */

/* A single value without an intent. */
static int co_fn
put_plain(struct fix *f, uint64_t epoch, const char *dkey, const char *akey, char fill,
	  const struct vos_order *order)
{
	daos_key_t key = skey(dkey);
	daos_iod_t iod = {
	    .iod_name = skey(akey), .iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	struct vos_io io = {
	    .oid = f->oid,
	    .epoch = epoch,
	    .dkey = &key,
	    .iods = &iod,
	    .iod_nr = 1,
	    .order = order,
	};
	struct vos_update *up;
	uint32_t nr;
	int rc;

	rc = vos_update_begin(f->cont, &io, &up);
	if (rc != 0)
		return rc;
	memset(vos_update_iov(up, 0, &nr)->iov_base, fill, 1);
	return vos_update_end(up);
}

static int co_fn
read_at(struct fix *f, uint64_t epoch, const char *dkey, const char *akey,
	const struct vos_order *order)
{
	daos_key_t key = skey(dkey);
	daos_iod_t iod = {.iod_name = skey(akey), .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct vos_io io = {
	    .oid = f->oid,
	    .epoch = epoch,
	    .dkey = &key,
	    .iods = &iod,
	    .iod_nr = 1,
	    .order = order,
	};
	struct vos_fetch *fetch;
	int rc;

	rc = vos_fetch_begin(f->cont, &io, 0, &fetch);
	if (rc == 0)
		vos_fetch_end(fetch);
	return rc;
}

static int
none(const struct vos_entry *e, void *arg)
{
	return 0;
}

static int co_fn
list_at(struct fix *f, enum vos_list_kind kind, const char *dkey, uint64_t epoch,
	const struct vos_order *order)
{
	daos_key_t key = skey(dkey);
	struct vos_list list = {
	    .kind = kind, .oid = f->oid, .epoch = epoch, .dkey = &key, .order = order};
	struct vos_anchor anchor = {0};

	return vos_list(f->cont, &list, &anchor, none, NULL);
}

static int
test_order_main(void *arg)
{
	struct fix *f = arg;
	daos_key_t key = skey("n");
	struct vos_conflict c, rc_c;
	struct vos_dtx_id self = dref(50, 0, 0).id;
	struct vos_order read = {.flags = VOS_ORDER_READ, .conflict = &rc_c};
	struct vos_order mine = {.flags = VOS_ORDER_READ, .self = &self, .conflict = &rc_c};
	struct vos_order blind = {.flags = VOS_ORDER_IGNORE};
	struct vos_order but = {.ignore = &self, .ignore_nr = 1, .conflict = &rc_c};

	/* what was read stays as it was */
	check_rc(read_at(f, 100, "d", "a", &read), 0);
	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 101);
	check_rc(prep(f, dref(1, 1, 100), "d", "b", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	/* also what is above it, when punched */
	check_rc(punch_dkey(f, dref(2, 1, 99), "d", 0, &c), -DER_TX_RESTART);
	check(c.min_epoch == 101);
	/* a listing covers what is beneath */
	check_rc(list_at(f, VOS_LIST_AKEY, "e", 120, &read), 0);
	check_rc(prep(f, dref(2, 1, 110), "e", "new", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 121);
	check_rc(list_at(f, VOS_LIST_DKEY, "", 130, &read), 0);
	check_rc(prep(f, dref(2, 1, 125), "q", "new", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 131);
	check_rc(list_at(f, VOS_LIST_OBJ, "", 140, &read), 0);
	f->oid.id.lo += 7;
	check_rc(prep(f, dref(2, 1, 140), "q", "new", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 141);
	f->oid.id.lo -= 7;
	/* a transaction's own reads do not hinder it; others' at the same epoch do */
	check_rc(read_at(f, 150, "d", "a", &mine), 0);
	check_rc(prep(f, dref(50, 1, 150), "d", "a", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(vos_dtx_abort(f->cont, REF(50, 1, 0)), 0);
	check_rc(read_at(f, 150, "d", "a", &read), 0);
	check_rc(prep(f, dref(50, 2, 150), "d", "a", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	/* committed changes */
	check_rc(prep(f, dref(3, 1, 200), "d", "a", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(3, 1, 0)), 0);
	check_rc(prep(f, dref(4, 1, 200), "d", "a", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 201);
	check_rc(punch_dkey(f, dref(5, 1, 220), "d", 0, &c), 0);
	/* an intent above, an intent below */
	check_rc(prep(f, dref(6, 1, 210), "d", "zz", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 221);
	check_rc(prep(f, dref(6, 1, 230), "d", "zz", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(prep(f, dref(7, 1, 240), "d", "zz", SINGLE, 8, DAOS_COND_AKEY_INSERT, 'x', &c),
		 -DER_INPROGRESS);
	check(c.dtx_nr == 2 && !c.more);
	check_rc(vos_dtx_commit(f->cont, REF(5, 1, 0)), 0);
	check_rc(prep(f, dref(7, 1, 210), "d", "zz", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 241);
	check_rc(vos_dtx_abort(f->cont, REF(6, 1, 0)), 0);
	check_rc(prep(f, dref(7, 1, 240), "d", "zz", SINGLE, 8, DAOS_COND_AKEY_UPDATE, 'x', &c),
		 -DER_NONEXIST);
	check_rc(prep(f, dref(8, 1, 245), "d", "zz", SINGLE, 8, DAOS_COND_AKEY_INSERT, 'x', &c), 0);
	/* a condition that was seen holds */
	check_rc(prep(f, dref(9, 1, 244), "d", "zz", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 246);
	/* reads: who is in the way, and who may pass */
	check_rc(read_at(f, 250, "d", "zz", &read), -DER_INPROGRESS);
	check(rc_c.dtx_nr == 1 && rc_c.dtx[0].id.seq == 8 && rc_c.dtx[0].epoch == 245);
	self.seq = 8;
	check_rc(read_at(f, 250, "d", "zz", &but), 0);
	check_rc(read_at(f, 250, "d", "zz", &blind), 0);
	check_rc(read_at(f, 244, "d", "zz", &blind), 0);
	check_rc(list_at(f, VOS_LIST_AKEY, "d", 250, &read), -DER_INPROGRESS);
	check_rc(list_at(f, VOS_LIST_AKEY, "d", 250, &but), 0);
	check_rc(list_at(f, VOS_LIST_DKEY, "", 250, NULL), -DER_INPROGRESS);
	check_rc(list_at(f, VOS_LIST_OBJ, "", 250, NULL), -DER_INPROGRESS);
	check_rc(list_at(f, VOS_LIST_OBJ, "", 244, NULL), 0);
	check_rc(vos_dtx_commit(f->cont, REF(8, 1, 0)), 0);
	/* whether it is a value or an array must be decided first */
	check_rc(prep(f, dref(10, 1, 300), "d", "arr", 0, 10, 0, 'x', &c), 0);
	check_rc(prep(f, dref(11, 1, 310), "d", "arr", SINGLE, 10, 0, 'x', &c), -DER_INPROGRESS);
	check_rc(prep(f, dref(11, 1, 310), "d", "arr", 5, 10, 0, 'y', &c), 0);
	/* other extents are free */
	check_rc(prep(f, dref(12, 1, 305), "d", "arr", 15, 10, 0, 'z', &c), 0);
	check_rc(prep(f, dref(13, 1, 305), "d", "arr", 14, 10, 0, 'z', &c), -DER_TX_RESTART);
	check(c.min_epoch == 311);
	check_rc(get_at(f, 320, "d", "arr", 30), 0);
	check_rc(get_at(f, 320, "d", "arr", 20), -DER_INPROGRESS);
	/* in any order */
	check_rc(vos_dtx_commit(f->cont, REF(11, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(10, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(12, 1, 0)), 0);
	check_rc(get_at(f, 320, "d", "arr", 4), 'x');
	check_rc(get_at(f, 320, "d", "arr", 5), 'y');
	check_rc(get_at(f, 320, "d", "arr", 16), 'z');
	/* a punch is in the way of what it would hide, whatever is there */
	check_rc(prep(f, dref(20, 1, 330), "pd", "a", SINGLE, 1, 0, 'x', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(20, 1, 0)), 0);
	check_rc(punch_dkey(f, dref(21, 1, 340), "pd", 0, &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(21, 1, 0)), 0);
	check_rc(prep(f, dref(22, 1, 335), "pd", "b", SINGLE, 1, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 341);
	/* snapshots: all of the container was read */
	vos_cont_read_floor(f->cont, 400);
	check_rc(prep(f, dref(14, 1, 400), "n", "n", SINGLE, 1, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 401);
	/* also for changes that ask for no order, but not for copies of what is elsewhere */
	check_rc(put_plain(f, 400, "n", "n", 'p', NULL), -DER_TX_RESTART);
	check_rc(vos_punch(f->cont, &f->oid, 399, 0, &key, NULL, 0, NULL), -DER_TX_RESTART);
	check_rc(put_plain(f, 390, "n", "n", 'r', &(struct vos_order){.flags = VOS_ORDER_REPLAY}),
		 0);
	check_rc(put_plain(f, 401, "n", "n", 'q', NULL), 0);
	check_rc(get_at(f, 402, "n", "n", SINGLE), 'q');
	/* what was read before a restart is below the floor given */
	f->t.conf.ts_floor = 500;
	check_rc(reopen(f), 0);
	check_rc(put_plain(f, 450, "n", "n", 'x', &(struct vos_order){.flags = VOS_ORDER_LATE}),
		 -DER_TX_RESTART);
	check_rc(prep(f, dref(14, 1, 450), "n", "n", SINGLE, 1, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 501);
	return vos_pool_verify(f->t.pool);
}

/* The table of timestamps is small: it may answer too high, never too low. */
static int
test_ts_main(void *arg)
{
	struct fix *f = arg;
	struct vos_order read = {.flags = VOS_ORDER_READ};
	struct vos_conflict c;
	char name[16];
	int i;

	for (i = 0; i < 400; i++) {
		snprintf(name, sizeof(name), "k%d", i);
		check_rc(read_at(f, 1000 + i, name, "a", &read), 0);
	}
	for (i = 0; i < 400; i++) {
		snprintf(name, sizeof(name), "k%d", i);
		check_rc(prep(f, dref(1, 1, 1000 + i), name, "a", SINGLE, 1, 0, 'x', &c),
			 -DER_TX_RESTART);
		check(c.min_epoch > 1000 + i && c.min_epoch <= 1400);
		check_rc(punch_dkey(f, dref(1, 1, 1000 + i), name, 0, &c), -DER_TX_RESTART);
		check(c.min_epoch > 1000 + i && c.min_epoch <= 1400);
	}
	check_rc(prep(f, dref(1, 1, 1400), "k1", "a", SINGLE, 1, 0, 'x', &c), 0);
	return 0;
}

/* --- several at once --- */

static int
seen_cb(const struct vos_dtx_info *info, void *arg)
{
	uint64_t *sum = arg;

	*sum = *sum * 100 + info->ref.id.seq * 10 + info->key_nr;
	return info->part_len == 4 && memcmp(info->part, "four", 4) == 0 ? 0 : -DER_MISC;
}

static int
test_ops_main(void *arg)
{
	struct fix *f = arg;
	struct vos_oid first = f->oid, second = toid(DAOS_OT_MULTI_HASHED, 4711);
	struct vos_dtx_id after = {0};
	struct vos_conflict c;
	struct one a, b, x;
	daos_key_t d = skey("d");
	uint64_t sum = 0;

	/* a later condition sees what an earlier operation did; either all or nothing */
	check_rc(begin(f, &a, "d", "a", SINGLE, 100, 0, 'a'), 0);
	f->oid = second;
	check_rc(begin(f, &b, "e", "b", 0, 50000, DAOS_COND_DKEY_INSERT, 'b'), 0);
	f->oid = first;
	check_rc(begin(f, &x, "d", "x", SINGLE, 10, DAOS_COND_DKEY_UPDATE, 'c'), 0);
	{
		struct vos_op ops[] = {
		    {.kind = VOS_OP_UPDATE, .op_nr = 1, .up = a.up},
		    {.kind = VOS_OP_UPDATE, .op_nr = 2, .up = b.up},
		    {.kind = VOS_OP_PUNCH, .op_nr = 3, .oid = first, .dkey = &d},
		    {.kind = VOS_OP_UPDATE, .op_nr = 4, .up = x.up},
		};

		check_rc(vos_apply(f->cont, 100, ops, 4, NULL, NULL), -DER_NONEXIST);
		check(ops[0].up != NULL && ops[3].up != NULL);
		check_rc(get_at(f, 200, "d", "a", SINGLE), 0);
		check_rc(vos_pool_verify(f->t.pool), 0);
		/* other way round: the update is there when it is asked for, then punched */
		ops[2].op_nr = 4;
		ops[3].op_nr = 3;
		{
			struct vos_op t = ops[2];

			ops[2] = ops[3];
			ops[3] = t;
		}
		check_rc(vos_apply(f->cont, 100, ops, 4, NULL, NULL), 0);
		check(ops[0].up == NULL && ops[1].up == NULL && ops[2].up == NULL);
	}
	check_rc(get_at(f, 200, "d", "a", SINGLE), 0);
	check_rc(get_at(f, 200, "d", "x", SINGLE), 0);
	f->oid = second;
	check_rc(get_at(f, 200, "e", "b", 49999), 'b');
	f->oid = first;
	check_rc(vos_pool_verify(f->t.pool), 0);

	/* the same as an intent, over two objects, across a restart, then at another epoch */
	check_rc(begin(f, &a, "d", "a", SINGLE, 100, DAOS_COND_DKEY_INSERT, 'A'), 0);
	f->oid = second;
	check_rc(begin(f, &b, "e", "b", 10, 50000, 0, 'B'), 0);
	f->oid = first;
	{
		struct vos_op ops[] = {
		    {.kind = VOS_OP_UPDATE, .op_nr = 1, .up = a.up},
		    {.kind = VOS_OP_UPDATE, .op_nr = 2, .up = b.up},
		    {.kind = VOS_OP_PUNCH, .op_nr = 3, .oid = toid(DAOS_OT_MULTI_HASHED, 9)},
		};

		check_rc(vos_dtx_prepare(f->cont, REF(1, 1, 300), 1, "four", 4, ops, 3, &c), 0);
	}
	check_rc(reopen(f), 0);
	check_rc(get_at(f, 400, "d", "a", SINGLE), -DER_INPROGRESS);
	f->oid = second;
	check_rc(get_at(f, 400, "e", "b", 49999), -DER_INPROGRESS);
	check_rc(get_at(f, 400, "e", "b", 5), 'b');
	check_rc(vos_dtx_list(f->cont, 1 << VOS_DTX_PREPARED, &after, seen_cb, &sum), 0);
	check(sum == 13);
	check_rc(vos_dtx_move(f->cont, REF(1, 1, 0), REF(1, 2, 90), &c), -DER_TX_RESTART);
	check(c.min_epoch == 101);
	check_rc(vos_dtx_move(f->cont, REF(1, 7, 0), REF(1, 8, 310), &c), -DER_NONEXIST);
	check_rc(vos_dtx_move(f->cont, REF(1, 1, 0), REF(1, 2, 310), &c), 0);
	check_rc(vos_pool_verify(f->t.pool), 0);
	check_rc(get_at(f, 309, "e", "b", 49999), 'b');
	check_rc(get_at(f, 310, "e", "b", 49999), -DER_INPROGRESS);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), -DER_MISMATCH);
	check_rc(vos_dtx_enter(f->cont, REF(9, 1, 0)), -DER_NONEXIST);
	check_rc(vos_dtx_enter(f->cont, REF(1, 2, 0)), 0);
	check_rc(get_at(f, 400, "e", "b", 49999), 'B');
	check_rc(get_at(f, 309, "e", "b", 49999), 'b');
	f->oid = first;
	check_rc(get_at(f, 310, "d", "a", SINGLE), 'A');
	return vos_pool_verify(f->t.pool);
}

/* --- space --- */

/* Fill the pool with plain updates while intents are outstanding: they can all be committed. */
static int
test_full_main(void *arg)
{
	struct fix *f = arg;
	static char data[6000];
	struct vos_conflict c;
	char name[32];
	uint64_t i, nr = 40;
	bool more = true;
	int rc = 0;

	for (i = 0; i < nr; i++) {
		snprintf(name, sizeof(name), "dkey%d", (int)i);
		check_rc(prep(f, dref(i + 1, 1, 1000 + i), name, "a", SINGLE, 3000, 0, 'x', &c), 0);
	}
	for (i = 0; rc == 0; i++) {
		snprintf(name, sizeof(name), "fill%d", (int)i);
		rc = tput(f->cont, f->oid, 5000 + i, 0, skey(name), "a", NULL, 3000, data, 3000,
			  NULL);
	}
	check_rc(rc, -DER_NOSPACE);
	/* aggregation stays below them, whatever is asked for */
	check_rc(vos_aggregate(f->cont, 100000, NULL, 0, 1000000000, &more), 0);
	check_rc(punch_dkey(f, dref(99, 1, 999), "dkey0", 0, &c), -DER_TX_RESTART);
	check(c.min_epoch == 1001);
	check_rc(punch_dkey(f, dref(99, 1, 1000), "other", 0, &c), 0);
	check_rc(vos_dtx_abort(f->cont, REF(99, 1, 0)), 0);
	for (i = 0; i < nr; i++) {
		if (i % 8 == 7)
			check_rc(vos_dtx_abort(f->cont, REF(i + 1, 1, 0)), 0);
		else
			check_rc(vos_dtx_commit(f->cont, REF(i + 1, 1, 0)), 0);
	}
	check_rc(vos_pool_verify(f->t.pool), 0);
	for (i = 0; i < nr; i++) {
		snprintf(name, sizeof(name), "dkey%d", (int)i);
		check_rc(get_at(f, UINT64_MAX, name, "a", SINGLE), i % 8 == 7 ? 0 : 'x');
	}
	check_rc(vos_aggregate(f->cont, 100000, NULL, 0, 1000000000, &more), 0);
	check_rc(punch_dkey(f, dref(98, 1, 4000), "late", 0, &c), -DER_TX_RESTART);
	check(c.min_epoch == 100001);
	return vos_pool_verify(f->t.pool);
}

/* Without history a commit that comes late may have no place any more: its space comes back. */
static int
test_late_main(void *arg)
{
	struct fix *f = arg;
	struct vos_conflict c;

	check_rc(vos_cont_set_keep(f->cont, UINT64_MAX, NULL, 0), 0);
	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, 100000, 0, 'x', &c), 0);
	check_rc(prep(f, dref(2, 1, 200), "d", "a", SINGLE, 100000, 0, 'y', &c), 0);
	check_rc(prep(f, dref(3, 1, 100), "d", "b", 0, 100000, 0, 'x', &c), 0);
	check_rc(prep(f, dref(4, 1, 200), "d", "b", 0, 100000, 0, 'y', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(2, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(4, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(3, 1, 0)), 0);
	check_rc(get_at(f, UINT64_MAX, "d", "a", SINGLE), 'y');
	check_rc(get_at(f, UINT64_MAX, "d", "b", 0), 'y');
	return vos_pool_verify(f->t.pool);
}

/* A container goes with intents in it: nothing stays. */
static int
test_destroy_main(void *arg)
{
	struct fix *f = arg;
	struct vos_space before, after;
	struct vos_conflict c;

	vos_pool_space(f->t.pool, &before);
	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, 200000, 0, 'x', &c), 0);
	check_rc(prep(f, dref(2, 1, 100), "d", "b", SINGLE, 20, 0, 'x', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(2, 1, 0)), 0);
	check_rc(vos_cont_destroy(f->t.pool, cont_uuid), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), -DER_NO_HDL);
	vos_cont_close(f->cont);
	vos_pool_settle(f->t.pool);
	check_rc(vos_pool_verify(f->t.pool), 0);
	vos_pool_space(f->t.pool, &after);
	check(after.nvme_free == before.nvme_free);
	check_rc(vos_cont_create(f->t.pool, cont_uuid), 0);
	return vos_cont_open(f->t.pool, cont_uuid, &f->cont);
}

/* --- main --- */

struct job {
	struct fix f;
	int (*fn)(void *arg);
};

static int
job_main(void *arg)
{
	struct job *j = arg;
	struct fix *f = &j->f;
	int rc;

	check_rc(vos_pool_create(f->t.dir, f->t.xs, &f->t.conf), 0);
	check_rc(vos_pool_open(f->t.dir, f->t.xs, &f->t.conf, &f->t.pool), 0);
	check_rc(with_slots ? 0 : vos_pool_make_older(f->t.pool), 0);
	check_rc(vos_cont_create(f->t.pool, cont_uuid), 0);
	check_rc(vos_cont_open(f->t.pool, cont_uuid, &f->cont), 0);
	check_rc(vos_cont_set_keep(f->cont, 1, NULL, 0), 0);
	rc = j->fn(f);
	if (rc != 0)
		return rc;
	vos_cont_close(f->cont);
	vos_pool_close(f->t.pool);
	return 0;
}

static void
run_in_tiers(int (*fn)(void *arg), uint64_t scm_bytes, uint64_t nvme_bytes, uint32_t ts_entries)
{
	struct job j = {.fn = fn, .f.oid = toid(DAOS_OT_MULTI_HASHED, 1), .f.rec_size = 1};

	tpool_init(&j.f.t, scm_bytes, nvme_bytes);
	j.f.t.conf.ts_entries = ts_entries;
	tpool_run(&j.f.t, job_main, &j);
	tpool_fini(&j.f.t);
}

static void
run(int (*fn)(void *arg), uint64_t scm_bytes, uint32_t ts_entries)
{
	run_in_tiers(fn, scm_bytes, 64 << 20, ts_entries);
}

static void
test_life(void **state)
{
	run(test_life_small_main, 16 << 20, 0);
	run(test_life_large_main, 16 << 20, 0);
}

static void
test_order(void **state)
{
	run(test_order_main, 16 << 20, 0);
}

/* Transaction 1 has read many more keys than there are timestamps, and somebody else one of them.
 */
static int
test_ts_own_main(void *arg)
{
	struct fix *f = arg;
	struct vos_dtx_id self = REF(1, 1, 0)->id;
	struct vos_order own = {.flags = VOS_ORDER_READ, .self = &self};
	struct vos_order other = {.flags = VOS_ORDER_READ};
	struct vos_conflict c;
	char name[16];

	for (uint64_t epoch = 1000; epoch <= 1001; epoch++) {
		if (epoch == 1001)
			check_rc(read_at(f, epoch, "k0", "a", &other), 0);
		for (int i = 0; i < 400; i++) {
			snprintf(name, sizeof(name), "k%d", i);
			check_rc(read_at(f, epoch, name, "a", &own), 0);
		}
		check_rc(prep(f, dref(2, epoch, epoch), "k0", "a", SINGLE, 1, 0, 'y', &c),
			 -DER_TX_RESTART);
		check_rc(prep(f, dref(1, epoch, epoch), "k0", "a", SINGLE, 1, 0, 'x', &c),
			 epoch == 1000 ? 0 : -DER_TX_RESTART);
		check_rc(vos_dtx_abort(f->cont, REF(1, epoch, epoch)), 0);
	}
	return 0;
}

/* As many small changes as a transaction may have fit into a small pool. */
static int
test_many_main(void *arg)
{
	enum { NR = 4096 };
	static struct one ones[NR];
	static struct vos_op ops[NR];
	static char names[NR][8];
	struct fix *f = arg;
	struct vos_conflict c;

	for (int i = 0; i < NR; i++) {
		snprintf(names[i], sizeof(names[i]), "k%d", i);
		check_rc(begin(f, &ones[i], names[i], "a", SINGLE, 8, 0, 'x'), 0);
		ops[i] = (struct vos_op){.kind = VOS_OP_UPDATE, .op_nr = i, .up = ones[i].up};
	}
	check_rc(vos_dtx_prepare(f->cont, REF(1, 1, 100), 1, "part", 4, ops, NR, &c), 0);
	check_rc(reopen(f), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 100)), 0);
	check(get_at(f, UINT64_MAX, names[NR - 1], "a", SINGLE) == 'x');
	return vos_pool_verify(f->t.pool);
}

static void
test_many(void **state)
{
	run(test_many_main, 32 << 20, 0);
}

static void
test_timestamps(void **state)
{
	run(test_ts_main, 16 << 20, 64);
	run(test_ts_main, 16 << 20, 4);
	run(test_ts_own_main, 16 << 20, 64);
}

/* --- reads looked at again --- */

/* A read of an object, a dkey or an akey, done at since and looked at again for transaction 90. */
static int co_fn
again(struct fix *f, const char *dkey, const char *akey, uint64_t since, uint64_t at,
      struct vos_conflict *conflict)
{
	struct vos_dtx_id self = REF(90, 1, 0)->id;
	struct vos_order order = {.self = &self, .conflict = conflict};
	daos_key_t d = dkey == NULL ? (daos_key_t){0} : skey(dkey);
	daos_key_t a = akey == NULL ? (daos_key_t){0} : skey(akey);
	struct vos_read read = {
	    .oid = f->oid,
	    .dkey = dkey == NULL ? NULL : &d,
	    .akeys = akey == NULL ? NULL : &a,
	    .akey_nr = akey != NULL,
	};

	return vos_unchanged(f->cont, &read, 1, since, at, &order);
}

static int
test_again_main(void *arg)
{
	struct vos_order late = {.flags = VOS_ORDER_LATE};
	struct fix *f = arg;
	struct vos_conflict c;
	daos_key_t d;
	struct one o;

	check_rc(again(f, "d", "a", 10, 20, &c), 0);
	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, 8, 0, 'x', &c), 0);
	/* undecided: above the look it does not matter, below it does */
	check_rc(again(f, "d", "a", 50, 99, &c), 0);
	check_rc(again(f, "d", "a", 50, 110, &c), -DER_INPROGRESS);
	check(c.dtx_nr == 1 && c.dtx[0].id.seq == 1);
	check_rc(again(f, "d", "b", 50, 110, &c), 0);
	check_rc(again(f, "d", NULL, 50, 110, &c), -DER_INPROGRESS);
	check_rc(again(f, NULL, NULL, 50, 110, &c), -DER_INPROGRESS);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	check_rc(again(f, "d", "a", 50, 120, &c), -DER_TX_RESTART);
	check_rc(again(f, "d", NULL, 99, 120, &c), -DER_TX_RESTART);
	check_rc(again(f, NULL, NULL, 99, 120, &c), -DER_TX_RESTART);
	check_rc(again(f, "d", "b", 50, 120, &c), 0);
	check_rc(again(f, "e", NULL, 50, 120, &c), 0);
	check_rc(again(f, "d", "a", 100, 120, &c), 0);
	/* nobody comes below the look any more, but for the transaction itself */
	check_rc(prep(f, dref(2, 1, 120), "d", "b", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check(c.min_epoch == 121);
	check_rc(prep(f, dref(2, 1, 120), "e", "new", SINGLE, 8, 0, 'x', &c), -DER_TX_RESTART);
	check_rc(again(f, "own", "a", 100, 130, &c), 0);
	check_rc(prep(f, dref(90, 1, 130), "own", "a", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(again(f, "own", "a", 100, 140, &c), 0);
	check_rc(prep(f, dref(90, 2, 140), "own", "a", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(90, 2, 0)), 0);
	/* a punch of what is above counts */
	check_rc(punch_dkey(f, dref(3, 1, 150), "d", 0, &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(3, 1, 0)), 0);
	check_rc(again(f, "d", "b", 140, 160, &c), -DER_TX_RESTART);
	check_rc(again(f, "e", "b", 140, 160, &c), 0);
	/* plain operations are late for what was looked at, and only for that */
	d = skey("e");
	check_rc(vos_punch_ordered(f->cont, &f->oid, 160, 0, &d, NULL, 0, NULL, &late),
		 -DER_TX_RESTART);
	check_rc(vos_punch_ordered(f->cont, &f->oid, 161, 0, &d, NULL, 0, NULL, &late), 0);
	check_rc(begin(f, &o, "f", "a", SINGLE, 4, 0, 'p'), 0);
	vos_update_set_epoch(o.up, 150);
	check_rc(vos_update_end(o.up), 0);
	check_rc(again(f, "f", "a", 155, 170, &c), 0);
	check_rc(again(f, "f", "a", 0, 170, &c), -DER_INVAL);
	check_rc(again(f, "f", "a", 171, 170, &c), -DER_INVAL);
	return vos_pool_verify(f->t.pool);
}

static void
test_again(void **state)
{
	run(test_again_main, 16 << 20, 0);
}

/* Records of another size, over those that an undecided punch takes away. */
static int
test_resize_main(void *arg)
{
	struct fix *f = arg;
	struct vos_conflict c;

	check_rc(prep(f, dref(1, 1, 100), "d", "a", 0, 4, 0, 'x', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	f->rec_size = 8;
	check_rc(prep(f, dref(2, 1, 110), "d", "a", 0, 4, 0, 'y', &c), -DER_INVAL);
	check_rc(punch_dkey(f, dref(3, 1, 120), "d", 0, &c), 0);
	check_rc(prep(f, dref(2, 1, 130), "d", "a", 0, 4, 0, 'y', &c), -DER_INPROGRESS);
	check(c.dtx_nr == 1 && c.dtx[0].id.seq == 3);
	check_rc(vos_dtx_commit(f->cont, REF(3, 1, 0)), 0);
	check_rc(prep(f, dref(2, 1, 130), "d", "a", 0, 4, 0, 'y', &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(2, 1, 0)), 0);
	check_rc(get_at(f, 140, "d", "a", 0), 'y');
	return 0;
}

static int co_fn
punch_would(struct fix *f, uint64_t epoch, const char *dkey, const struct vos_order *order)
{
	daos_key_t key = skey(dkey);

	return vos_punch_would(f->cont, &f->oid, epoch, DAOS_COND_PUNCH, &key, NULL, 0, order);
}

/* Whether a condition would hold: not while an intent decides that. */
static int
test_would_main(void *arg)
{
	struct fix *f = arg;
	struct vos_dtx_id first = dref(1, 0, 0).id;
	struct vos_conflict c;
	struct vos_order ask = {.conflict = &c};
	struct vos_order past = {.ignore = &first, .ignore_nr = 1, .conflict = &c};
	struct one o;

	check_rc(prep(f, dref(1, 1, 100), "d", "a", SINGLE, 8, 0, 'x', &c), 0);
	check_rc(begin(f, &o, "d", "b", SINGLE, 8, DAOS_COND_DKEY_INSERT, 'y'), 0);
	vos_update_set_epoch(o.up, 99);
	check_rc(vos_update_would(o.up, &ask), 0);
	vos_update_set_epoch(o.up, 110);
	check_rc(vos_update_would(o.up, &ask), -DER_INPROGRESS);
	check(c.dtx_nr == 1 && c.dtx[0].id.seq == 1);
	check_rc(vos_update_would(o.up, &past), 0);
	check_rc(punch_would(f, 99, "d", &ask), -DER_NONEXIST);
	check_rc(punch_would(f, 110, "d", &ask), -DER_INPROGRESS);
	check_rc(punch_would(f, 110, "d", &past), -DER_NONEXIST);
	check_rc(punch_would(f, 110, "e", &ask), -DER_NONEXIST);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	check_rc(vos_update_would(o.up, &ask), -DER_EXIST);
	check_rc(punch_would(f, 110, "d", &ask), 0);
	vos_update_cancel(o.up);
	/* the other way round */
	check_rc(punch_dkey(f, dref(2, 1, 120), "d", 0, &c), 0);
	check_rc(punch_would(f, 130, "d", &ask), -DER_INPROGRESS);
	check_rc(vos_dtx_commit(f->cont, REF(2, 1, 0)), 0);
	check_rc(punch_would(f, 130, "d", &ask), -DER_NONEXIST);
	return 0;
}

/* Intents of who decides them: reads of the latest state pass over them, nobody else does. */
static int
test_led_main(void *arg)
{
	struct fix *f = arg;
	struct vos_dtx_ref first = dref(1, 1, 100), moved = dref(1, 2, 120),
			   other = dref(2, 1, 130);
	struct vos_op op = {.kind = VOS_OP_UPDATE, .led = true};
	const struct iovec *iov;
	struct vos_conflict c;
	struct one o, o2;
	uint32_t nr;

	check_rc(begin(f, &o, "d", "a", 0, 100000, 0, 'x'), 0);
	op.up = o.up;
	check_rc(vos_dtx_prepare(f->cont, &first, 1, "part", 4, &op, 1, &c), 0);
	check(op.up == o.up);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 0), 0);
	check_rc(get_at(f, 99, "d", "a", 0), 0);
	check_rc(get_at(f, 110, "d", "a", 0), -DER_INPROGRESS);
	check_rc(vos_dtx_move(f->cont, &first, &moved, &c), 0);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 0), 0);
	check_rc(get_at(f, 110, "d", "a", 0), 0);
	/* others read the data from there until it is canceled */
	iov = vos_update_iov(o.up, 0, &nr);
	check(nr > 0 && *(const char *)iov->iov_base == 'x');
	check_rc(vos_dtx_enter(f->cont, &moved), 0);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 0), 'x');
	check_rc(get_at(f, 119, "d", "a", 0), 0);
	vos_update_cancel(o.up);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 99999), 'x');
	/* given up: it is in the way of everybody */
	check_rc(begin(f, &o2, "d", "a", 0, 100000, 0, 'y'), 0);
	op.up = o2.up;
	check_rc(vos_dtx_prepare(f->cont, &other, 1, "part", 4, &op, 1, &c), 0);
	vos_update_cancel(o2.up);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 0), 'x');
	vos_dtx_unled(f->cont, &other.id);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 0), -DER_INPROGRESS);
	check_rc(vos_dtx_abort(f->cont, &other), 0);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 0), 'x');
	check_rc(reopen(f), 0);
	check_rc(get_at(f, UINT64_MAX, "d", "a", 5), 'x');
	return 0;
}

/* Who is refused again and again takes no more and more space with it. */
static int
test_refused_main(void *arg)
{
	enum { EARLY = 1100, LATE = 2600 };
	struct vos_space early, late;
	struct fix *f = arg;

	for (uint64_t seq = 1; seq <= LATE; seq++) {
		check_rc(vos_dtx_abort(f->cont, REF(seq, 1, 0)), 0);
		if (seq == EARLY)
			vos_pool_space(f->t.pool, &early);
	}
	vos_pool_space(f->t.pool, &late);
	check(late.scm_used < early.scm_used + 16384);
	check(state_of(f, 1) == VOS_DTX_UNKNOWN && state_of(f, LATE) == VOS_DTX_ABORTED);
	return 0;
}

static uint64_t still_ns;

static uint64_t
still_clock(void *ctx)
{
	return still_ns;
}

static int co_fn
fill_up(struct fix *f, const char *prefix)
{
	static char data[3000];
	char name[32];
	int rc = 0;

	for (int i = 0; rc == 0; i++) {
		snprintf(name, sizeof(name), "%s%d", prefix, i);
		rc = tput(f->cont, f->oid, 2000 + i, 0, skey(name), "a", NULL, sizeof(data), data,
			  sizeof(data), NULL);
	}
	return rc;
}

/* Nor do many clients in a full pool take what is kept for removing, and for deciding. */
static int
test_refused_full_main(void *arg)
{
	enum { CLIENTS = 40, REMOVALS = 6000, NOTES_MAX = 65536 };
	static struct clock_ops still = {.mono_ns = still_clock};
	struct fix *f = arg;
	const struct clock_ops *clock = f->t.env.clock;
	struct vos_conflict c;

	check_rc(prep(f, dref(1, 1, 1000), "held", "a", SINGLE, 100, 0, 'x', &c), 0);
	check_rc(fill_up(f, "fill"), -DER_NOSPACE);
	still.real_ns = clock->real_ns;
	still_ns = env_mono_ns(&f->t.env);
	f->t.env.clock = &still;
	check_rc(vos_dtx_abort(f->cont, REF(2, 5, 0)), 0);
	check_rc(vos_dtx_abort(f->cont, REF(2, 3, 0)), 0);
	/* some had found room here; at last there are too many to remember */
	for (uint32_t i = 1; i <= NOTES_MAX; i++) {
		struct vos_dtx_ref ref = dref(1 + i / CLIENTS, 1, 80000);

		ref.id.client[0] = 1000 + i % CLIENTS;
		if (i < REMOVALS)
			check_rc(punch_dkey(f, ref, "fill1", 0, &c), 0);
		check_rc(vos_dtx_abort(f->cont, &ref), i < NOTES_MAX ? 0 : -DER_AGAIN);
	}
	check_rc(vos_dtx_abort(f->cont, REF(1, 1, 0)), 0);
	check(state_of(f, 1) == VOS_DTX_ABORTED);
	/* the first holds all the same */
	check(state_of(f, 2) == VOS_DTX_ABORTED && state_of(f, 3) == VOS_DTX_UNKNOWN);
	check_rc(punch_dkey(f, dref(2, 5, 90000), "fill0", 0, &c), -DER_STALE);
	/* later there is place for others */
	check_rc(fill_up(f, "more"), -DER_NOSPACE); /* what was held for the intent */
	check_rc(vos_dtx_abort(f->cont, REF(6000, 1, 0)), -DER_AGAIN);
	still_ns += 30000000000ull;
	check_rc(vos_dtx_abort(f->cont, REF(6000, 1, 0)), 0);
	/* a later attempt is another matter */
	check_rc(vos_dtx_abort(f->cont, REF(2, 5, 0)), 0);
	check_rc(punch_dkey(f, dref(2, 6, 90000), "fill0", 0, &c), 0);
	check_rc(vos_dtx_commit(f->cont, REF(2, 6, 0)), 0);
	check(state_of(f, 2) == VOS_DTX_COMMITTED);
	check_rc(vos_ids_note(f->cont, &(struct vos_opid){{77, 88}, 5000, 5000}, 90001), 0);
	check(state_of(f, 2) == VOS_DTX_FORGOTTEN);
	f->t.env.clock = clock;
	return vos_pool_verify(f->t.pool);
}

static int co_fn
aggregate_in(struct fix *f, uint64_t hours)
{
	bool more = true;
	int rc = 0;

	while (rc == 0 && more)
		rc = vos_aggregate(f->cont,
				   hlc_from_ns(env_real_ns(&f->t.env) + hours * 3600000000000ull),
				   NULL, 0, 1000000000, &more);
	return rc;
}

/* What was refused to a client that never comes again goes after a day. */
static int
test_refused_silent_main(void *arg)
{
	enum { NR = 300 };
	struct vos_space before, after;
	struct fix *f = arg;
	struct vos_conflict c;

	check_rc(aggregate_in(f, 0), 0);
	vos_pool_space(f->t.pool, &before);
	for (uint64_t seq = 1; seq <= NR; seq++)
		check_rc(vos_dtx_abort(f->cont, REF(seq, UINT64_MAX, 0)), 0);
	check_rc(punch_dkey(f, dref(NR + 1, 1, UINT64_MAX - 1), "d", 0, &c), 0);
	check_rc(reopen(f), 0);
	check_rc(aggregate_in(f, 23), 0);
	check(state_of(f, 1) == VOS_DTX_ABORTED && state_of(f, NR) == VOS_DTX_ABORTED);
	check_rc(aggregate_in(f, 25), 0);
	check(state_of(f, 1) == VOS_DTX_UNKNOWN && state_of(f, NR) == VOS_DTX_UNKNOWN);
	check(state_of(f, NR + 1) == VOS_DTX_PREPARED);
	vos_pool_space(f->t.pool, &after);
	check(after.scm_used < before.scm_used + 8192);
	return vos_pool_verify(f->t.pool);
}

static void
test_refused(void **state)
{
	(void)state;
	run(test_refused_main, 16 << 20, 0);
	run(test_refused_full_main, 8 << 20, 0);
	run(test_refused_silent_main, 16 << 20, 0);
}

static void
test_led(void **state)
{
	(void)state;
	run(test_led_main, 16 << 20, 8 << 20);
}

static void
test_would(void **state)
{
	(void)state;
	run(test_would_main, 16 << 20, 0);
}

static void
test_resize(void **state)
{
	(void)state;
	run(test_resize_main, 16 << 20, 0);
}

static void
test_ops(void **state)
{
	run(test_ops_main, 16 << 20, 0);
}

static void
test_full(void **state)
{
	run(test_full_main, 8 << 20, 0);
}

static void
test_late(void **state)
{
	run(test_late_main, 16 << 20, 0);
}

static void
test_destroy(void **state)
{
	run(test_destroy_main, 16 << 20, 0);
}

/* The records between the extents of one intent can be read, up to their very ends. */
/* Fill the heap with values of one slab each, and free every other one. */
static int co_fn
fragment(struct fix *f)
{
	static char data[16000];
	uint32_t nr = 0;
	bool more = true;
	char name[32];
	int rc = 0;

	while (rc == 0) {
		snprintf(name, sizeof(name), "fill%u", nr);
		rc = tput(f->cont, f->oid, 2000, 0, skey(name), "a", NULL, sizeof(data), data,
			  sizeof(data), NULL);
		nr += rc == 0;
	}
	check_rc(rc, -DER_NOSPACE);
	check_rc(vos_cont_set_keep(f->cont, UINT64_MAX, NULL, 0), 0);
	for (uint32_t i = 0; i < nr; i += 2) {
		snprintf(name, sizeof(name), "fill%u", i);
		check_rc(tput(f->cont, f->oid, 3000, 0, skey(name), "a", NULL, 1, data, 1, NULL),
			 0);
	}
	return vos_aggregate(f->cont, 4000, NULL, 0, 1000000000, &more);
}

/* Later updates leave enough free slabs, but take those that lie in a row. */
static int co_fn
commit_fragmented(struct fix *f, bool restarts)
{
	enum { LARGE = 70000 };
	static char data[20000];
	struct vos_conflict c;
	char name[32];
	int rc = 0;

	check_rc(fragment(f), 0);
	check_rc(prep(f, dref(1, 1, 5000), "single", "a", SINGLE, LARGE, 0, 'x', &c), 0);
	check_rc(prep(f, dref(2, 1, 5000), "array", "a", 0, LARGE, 0, 'y', &c), 0);
	if (restarts)
		check_rc(reopen(f), 0);
	for (int i = 0; rc == 0; i++) {
		snprintf(name, sizeof(name), "wide%d", i);
		rc = tput(f->cont, f->oid, 6000, 0, skey(name), "a", NULL, sizeof(data), data,
			  sizeof(data), NULL);
	}
	check_rc(rc, -DER_NOSPACE);
	check_rc(vos_pool_verify(f->t.pool), 0);
	check_rc(vos_dtx_commit(f->cont, REF(1, 1, 0)), 0);
	check_rc(vos_dtx_commit(f->cont, REF(2, 1, 0)), 0);
	check_rc(get_at(f, UINT64_MAX, "single", "a", SINGLE), 'x');
	check_rc(get_at(f, UINT64_MAX, "array", "a", LARGE - 1), 'y');
	return vos_pool_verify(f->t.pool);
}

static int
test_fragmented_main(void *arg)
{
	return commit_fragmented(arg, false);
}

static int
test_fragmented_restart_main(void *arg)
{
	return commit_fragmented(arg, true);
}

static void
test_fragmented(void **state)
{
	run_in_tiers(test_fragmented_main, 16 << 20, 0, 0);
	run_in_tiers(test_fragmented_restart_main, 16 << 20, 0, 0);
}

static int
test_gap_main(void *arg)
{
	struct fix *f = arg;
	daos_recx_t recxs[] = {{.rx_idx = 0, .rx_nr = 10}, {.rx_idx = 12, .rx_nr = 10}};
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {
	    .iod_name = skey("a"), .iod_type = DAOS_IOD_ARRAY, .iod_nr = 2, .iod_recxs = recxs};
	struct vos_io io = {.oid = f->oid, .epoch = 1, .dkey = &dkey, .iods = &iod, .iod_nr = 1};
	struct vos_op op = {.kind = VOS_OP_UPDATE};
	struct vos_conflict c;

	check_rc(vos_update_begin(f->cont, &io, &op.up), 0);
	check_rc(vos_dtx_prepare(f->cont, REF(1, 1, 100), 1, NULL, 0, &op, 1, &c), 0);
	vos_update_cancel(op.up);
	check_rc(get_at(f, 100, "d", "a", 9), -DER_INPROGRESS);
	check_rc(get_at(f, 100, "d", "a", 10), 0);
	check_rc(get_at(f, 100, "d", "a", 11), 0);
	check_rc(get_at(f, 100, "d", "a", 12), -DER_INPROGRESS);
	return vos_dtx_abort(f->cont, REF(1, 1, 0));
}

static void
test_gap(void **state)
{
	run(test_gap_main, 16 << 20, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_life),       cmocka_unit_test(test_order),
	    cmocka_unit_test(test_timestamps), cmocka_unit_test(test_ops),
	    cmocka_unit_test(test_full),       cmocka_unit_test(test_destroy),
	    cmocka_unit_test(test_late),       cmocka_unit_test(test_again),
	    cmocka_unit_test(test_resize),     cmocka_unit_test(test_would),
	    cmocka_unit_test(test_led),        cmocka_unit_test(test_refused),
	    cmocka_unit_test(test_many),       cmocka_unit_test(test_gap),
	    cmocka_unit_test(test_fragmented),
	};
	int failed_nr = cmocka_run_group_tests_name("without slots", tests, NULL, NULL);

	with_slots = true;
	return failed_nr + cmocka_run_group_tests_name("with slots", tests, NULL, NULL);
}

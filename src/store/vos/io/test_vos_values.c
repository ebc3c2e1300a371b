/* VOS through its interface: values, arrays, punches, conditions, history. */
#include "store/vos/test_vos_frame.h"

/* --- values --- */

static int
singles(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 7);
	static const uint64_t sizes[] = {1, 64, 100, 4095, 4096, 4097, 70000, 3 << 20, 9 << 20};
	uint8_t *data = malloc((9 << 20) + 16), *back = malloc(9 << 20);
	uint64_t size;
	uint32_t i, j;

	for (i = 0; i < (9 << 20) + 16; i++)
		data[i] = i * 7 + i / 256;
	check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 10, &size) == 0);
	check(size == 0);
	for (j = 0; j < 2; j++) {
		for (i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
			uint64_t n = sizes[j == 0 ? i : 8 - i];

			check_rc(tput(w->cont, oid, 100 + j * 50 + i, 0, skey("d"), "a", NULL, n,
				      data + i, n, NULL),
				 0);
			check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 9 << 20,
				   &size) == (int64_t)n);
			check(size == n);
			check(memcmp(back, data + i, n) == 0);
			if (i % 3 == 1)
				check_rc(reopen(w), 0);
			check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 9 << 20,
				   &size) == (int64_t)n);
			check(memcmp(back, data + i, n) == 0);
		}
	}
	/* punch the value, and write again */
	check_rc(tput(w->cont, oid, 300, 0, skey("d"), "a", NULL, 0, NULL, 0, NULL), 0);
	check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 10, &size) == 0);
	check(size == 0);
	check_rc(tput(w->cont, oid, 299, 0, skey("d"), "a", NULL, 3, "old", 3, NULL), 0);
	check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 10, &size) == 0);
	check_rc(tput(w->cont, oid, 301, 0, skey("d"), "a", NULL, 3, "new", 3, NULL), 0);
	check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 10, &size) == 3);
	check(memcmp(back, "new", 3) == 0);
	free(data);
	free(back);
	return 0;
}

static void
test_singles(void **state)
{
	run_with_pool(singles, 32 << 20, 64 << 20);
	run_with_mapped_pool(singles, 32 << 20, 64 << 20);
}

/* Of some values only a part is kept here. late: as an intent, which a restart survives. */
static int co_fn
put_part(struct with_pool *w, struct vos_oid oid, uint64_t epoch, uint64_t whole, uint64_t bytes,
	 const uint8_t *data, bool late)
{
	struct vos_dtx_ref ref = {
	    .id = {.client = {1, 2}, .seq = epoch}, .attempt = 1, .epoch = epoch, .map_ver = 1};
	struct vos_op op = {.kind = VOS_OP_UPDATE};
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {
	    .iod_name = skey("a"),
	    .iod_type = DAOS_IOD_SINGLE,
	    .iod_size = bytes,
	    .iod_flags = vos_iod_part_of(whole),
	    .iod_nr = 1,
	};
	struct vos_io io = {.oid = oid, .epoch = epoch, .dkey = &dkey, .iods = &iod, .iod_nr = 1};
	struct vos_update *up;
	const struct iovec *iov;
	uint32_t nr;

	check_rc(vos_update_begin(w->cont, &io, &up), 0);
	iov = vos_update_iov(up, 0, &nr);
	for (uint32_t i = 0; i < nr; data += iov[i++].iov_len)
		memcpy(iov[i].iov_base, data, iov[i].iov_len);
	if (!late)
		return vos_update_end(up);
	op.up = up;
	check_rc(vos_dtx_prepare(w->cont, &ref, 1, NULL, 0, &op, 1, NULL), 0);
	vos_update_cancel(op.up);
	check_rc(reopen(w), 0);
	return vos_dtx_commit(w->cont, &ref);
}

static int co_fn
check_part(struct with_pool *w, struct vos_oid oid, uint64_t epoch, uint64_t whole, uint64_t bytes,
	   const uint8_t *data)
{
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {.iod_name = skey("a"), .iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	struct vos_io io = {
	    .oid = oid, .epoch = UINT64_MAX, .dkey = &dkey, .iods = &iod, .iod_nr = 1};
	const struct iovec *iov;
	struct vos_fetch *f;
	uint8_t back[16];
	uint64_t size, at = 0;
	uint32_t nr;

	/* who does not ask for parts gets none, and the size of the whole */
	check(tget(w->cont, oid, UINT64_MAX, 0, dkey, "a", NULL, back, sizeof(back), &size) == 0);
	check(size == whole);
	check_rc(vos_fetch_begin(w->cont, &io, VOS_FETCH_PART, &f), 0);
	check(vos_fetch_size(f, 0) == whole && vos_fetch_epoch(f, 0) == epoch);
	iov = vos_fetch_iov(f, 0, &nr);
	for (uint32_t i = 0; i < nr; at += iov[i++].iov_len)
		check(memcmp(iov[i].iov_base, data + at, iov[i].iov_len) == 0);
	check(at == bytes);
	vos_fetch_end(f);
	for (io.epoch = epoch; io.epoch <= epoch + 1; io.epoch++) {
		check_rc(vos_fetch_begin(w->cont, &io, VOS_FETCH_EXACT, &f), 0);
		check(vos_fetch_size(f, 0) == (io.epoch == epoch ? whole : 0));
		vos_fetch_end(f);
	}
	return 0;
}

static int
parts(struct with_pool *w)
{
	static const uint64_t sizes[] = {1, 100, 4096, 70000, 60, 3 << 20};
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 9);
	uint8_t *data = malloc((3 << 20) + 16), *back = malloc(100);
	uint64_t epoch = 100, size = 0;

	for (uint32_t i = 0; i < (3 << 20) + 16; i++)
		data[i] = i * 5 + i / 251;
	for (uint32_t i = 0; i < 6; i++, epoch++) {
		check_rc(put_part(w, oid, epoch, sizes[i] * 4 - 1, sizes[i], data + i, i > 2), 0);
		check_rc(check_part(w, oid, epoch, sizes[i] * 4 - 1, sizes[i], data + i), 0);
		if (i % 2 == 1)
			check_rc(reopen(w), 0);
		check_rc(check_part(w, oid, epoch, sizes[i] * 4 - 1, sizes[i], data + i), 0);
	}
	/* a whole one of the same size as the part before, and the reverse */
	check_rc(put_part(w, oid, epoch++, 400, 100, data, false), 0);
	check_rc(tput(w->cont, oid, epoch++, 0, skey("d"), "a", NULL, 100, data + 1, 100, NULL), 0);
	check(tget(w->cont, oid, UINT64_MAX, 0, skey("d"), "a", NULL, back, 100, &size) == 100);
	check(size == 100 && memcmp(back, data + 1, 100) == 0);
	check_rc(put_part(w, oid, epoch, 401, 100, data + 2, false), 0);
	check_rc(check_part(w, oid, epoch, 401, 100, data + 2), 0);
	free(data);
	free(back);
	return 0;
}

static void
test_parts(void **state)
{
	run_with_pool(parts, 32 << 20, 64 << 20);
}

static int
bad_args(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_UINT64, 7);
	daos_recx_t recx = {.rx_idx = UINT64_MAX, .rx_nr = 2};
	daos_key_t dkey = {.iov_buf = "12345678", .iov_buf_len = 8, .iov_len = 8};
	uint64_t size;

	check_rc(tput(w->cont, oid, 1, 0, skey("abc"), "12345678", NULL, 1, "x", 1, NULL),
		 -DER_INVAL);
	check_rc(tput(w->cont, oid, 1, 0, dkey, "abc", NULL, 1, "x", 1, NULL), -DER_INVAL);
	check_rc(tput(w->cont, oid, 0, 0, dkey, "12345678", NULL, 1, "x", 1, NULL), -DER_INVAL);
	check_rc(tput(w->cont, oid, UINT64_MAX, 0, dkey, "12345678", NULL, 1, "x", 1, NULL),
		 -DER_INVAL);
	check_rc(tput(w->cont, oid, 1, 0, dkey, "12345678", &recx, 1, "xy", 2, NULL), -DER_INVAL);
	recx.rx_idx = 5;
	check_rc(tput(w->cont, oid, 1, 0, dkey, "12345678", &recx, 1, "xy", 2, NULL), 0);
	/* other record size, other kind of value */
	check_rc(tput(w->cont, oid, 2, 0, dkey, "12345678", &recx, 2, "xyxy", 4, NULL), -DER_INVAL);
	check_rc(tput(w->cont, oid, 2, 0, dkey, "12345678", NULL, 2, "xy", 2, NULL), -DER_INVAL);
	check(tget(w->cont, oid, UINT64_MAX, 0, dkey, "12345678", NULL, &size, 8, &size) ==
	      -DER_INVAL);
	/* after a punch the record size may change */
	check_rc(vos_punch(w->cont, &oid, 5, 0, &dkey, NULL, 0, NULL), 0);
	check_rc(tput(w->cont, oid, 6, 0, dkey, "12345678", &recx, 2, "xyxy", 4, NULL), 0);
	/* whichever level was punched */
	check_rc(vos_punch(w->cont, &oid, 7, 0, NULL, NULL, 0, NULL), 0);
	check_rc(tput(w->cont, oid, 8, 0, dkey, "12345678", &recx, 3, "xyzxyz", 6, NULL), 0);
	return 0;
}

static void
test_bad_args(void **state)
{
	run_with_pool(bad_args, 16 << 20, 16 << 20);
}

/* Answers of more bytes than 64 bits count. */
static int
too_long(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_ARRAY_BYTE, 8);
	daos_key_t dkey = {.iov_buf = "12345678", .iov_buf_len = 8, .iov_len = 8};
	daos_recx_t recx[2] = {{.rx_idx = 0, .rx_nr = 1}, {.rx_idx = 1}};
	daos_iod_t iod = {.iod_name = skey("a"), .iod_type = DAOS_IOD_ARRAY, .iod_recxs = recx};
	struct vos_io io = {
	    .oid = oid, .epoch = UINT64_MAX, .dkey = &dkey, .iods = &iod, .iod_nr = 1};
	const struct iovec *iov;
	struct vos_fetch *f;
	uint32_t nr;

	check_rc(tput(w->cont, oid, 1, 0, dkey, "a", recx, 8, "abcdefgh", 8, NULL), 0);
	for (uint32_t i = 0; i < 2; i++) {
		iod.iod_nr = 1;
		recx[0].rx_nr = (1ull << 61) + 1;
		check_rc(vos_fetch_begin(w->cont, &io, 0, &f), -DER_OVERFLOW);
		check_rc(vos_fetch_begin(w->cont, &io, VOS_FETCH_SIZE_ONLY, &f), 0);
		check(vos_fetch_size(f, 0) == (i == 0 ? 8 : 0));
		vos_fetch_end(f);
		recx[0].rx_nr = (1ull << 61) - 1;
		check_rc(vos_fetch_begin(w->cont, &io, 0, &f), 0);
		iov = vos_fetch_iov(f, 0, &nr);
		check(nr == 2 - i && iov[nr - 1].iov_len == UINT64_MAX - 7 - (i == 0 ? 8 : 0));
		vos_fetch_end(f);
		/* each of them would do */
		iod.iod_nr = 2;
		recx[1].rx_nr = recx[0].rx_nr;
		check_rc(vos_fetch_begin(w->cont, &io, 0, &f), -DER_OVERFLOW);
		/* where nothing is, records have the size that the caller tells */
		iod.iod_name = skey("b");
		iod.iod_size = 8;
	}
	return 0;
}

static void
test_too_long(void **state)
{
	run_with_pool(too_long, 16 << 20, 16 << 20);
}

static int
arrays(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_ARRAY_BYTE, 9);
	uint64_t chunk = 1, size, free0;
	daos_key_t dkey = {.iov_buf = &chunk, .iov_buf_len = 8, .iov_len = 8};
	uint8_t *data = malloc(2 << 20), *back = malloc(2 << 20);
	struct vos_space space;
	daos_recx_t recx;
	uint32_t i;

	vos_pool_space(w->t.pool, &space);
	free0 = space.nvme_free;
	for (i = 0; i < 2 << 20; i++)
		data[i] = i * 13 + i / 251;
	/* 1 MiB, then holes punched and overwritten inside */
	recx = (daos_recx_t){.rx_idx = 0, .rx_nr = 1 << 20};
	check_rc(tput(w->cont, oid, 10, 0, dkey, "0", &recx, 1, data, 1 << 20, NULL), 0);
	vos_pool_space(w->t.pool, &space);
	check(free0 - space.nvme_free == 1 << 20);
	recx = (daos_recx_t){.rx_idx = 8192, .rx_nr = 4096};
	check_rc(tput(w->cont, oid, 11, 0, dkey, "0", &recx, 0, NULL, 0, NULL), 0);
	vos_pool_space(w->t.pool, &space);
	check(free0 - space.nvme_free == (1 << 20) - 4096);
	recx = (daos_recx_t){.rx_idx = 100, .rx_nr = 10};
	check_rc(tput(w->cont, oid, 12, 0, dkey, "0", &recx, 1, "ABCDEFGHIJ", 10, NULL), 0);
	recx = (daos_recx_t){.rx_idx = 50000, .rx_nr = 10000};
	check_rc(tput(w->cont, oid, 13, 0, dkey, "0", &recx, 1, data, 10000, NULL), 0);
	for (i = 0; i < 2; i++) {
		recx = (daos_recx_t){.rx_idx = 0, .rx_nr = 2 << 20};
		check(tget(w->cont, oid, UINT64_MAX, 0, dkey, "0", &recx, back, 2 << 20, &size) ==
		      2 << 20);
		check(size == 1);
		check(memcmp(back, data, 100) == 0 && memcmp(back + 100, "ABCDEFGHIJ", 10) == 0);
		check(memcmp(back + 110, data + 110, 8192 - 110) == 0);
		check(back[8192] == 0xee && back[12287] == 0xee);
		check(memcmp(back + 12288, data + 12288, 50000 - 12288) == 0);
		check(memcmp(back + 50000, data, 10000) == 0);
		check(memcmp(back + 60000, data + 60000, (1 << 20) - 60000) == 0);
		check(back[1 << 20] == 0xee);
		check_rc(reopen(w), 0);
	}
	/* cut the head off a long extent, far in and not at a block border */
	recx = (daos_recx_t){.rx_idx = 60000, .rx_nr = 40001};
	check_rc(tput(w->cont, oid, 14, 0, dkey, "0", &recx, 1, data + 3, 40001, NULL), 0);
	recx = (daos_recx_t){.rx_idx = 0, .rx_nr = 1 << 20};
	check(tget(w->cont, oid, UINT64_MAX, 0, dkey, "0", &recx, back, 2 << 20, &size) == 1 << 20);
	check(memcmp(back + 60000, data + 3, 40001) == 0);
	check(memcmp(back + 100001, data + 100001, (1 << 20) - 100001) == 0);
	/* overwrite everything: only the new data remain */
	recx = (daos_recx_t){.rx_idx = 0, .rx_nr = 1 << 20};
	check_rc(tput(w->cont, oid, 20, 0, dkey, "0", &recx, 1, data + 5, 1 << 20, NULL), 0);
	vos_pool_space(w->t.pool, &space);
	check(free0 - space.nvme_free == 1 << 20);
	/* and nothing after punch and aggregation */
	check_rc(vos_punch(w->cont, &oid, 30, 0, NULL, NULL, 0, NULL), 0);
	vos_pool_settle(w->t.pool);
	vos_pool_space(w->t.pool, &space);
	check(space.nvme_free == free0);
	free(data);
	free(back);
	return 0;
}

static void
test_arrays(void **state)
{
	run_with_pool(arrays, 32 << 20, 64 << 20);
	run_with_mapped_pool(arrays, 32 << 20, 64 << 20);
}

/* --- conditions --- */

/* They hold at the end of an update, whatever was there at its beginning. */
static int
overtaken(struct with_pool *w)
{
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {
	    .iod_name = skey("a"), .iod_type = DAOS_IOD_SINGLE, .iod_size = 1, .iod_nr = 1};
	struct vos_io io = {
	    .oid = toid(DAOS_OT_MULTI_HASHED, 3),
	    .epoch = 11,
	    .cond_flags = DAOS_COND_DKEY_INSERT,
	    .dkey = &dkey,
	    .iods = &iod,
	    .iod_nr = 1,
	};
	struct vos_update *up;
	uint32_t nr;

	check_rc(vos_update_begin(w->cont, &io, &up), 0);
	memset(vos_update_iov(up, 0, &nr)->iov_base, 'y', 1);
	check_rc(tput(w->cont, io.oid, 10, 0, dkey, "a", NULL, 1, "x", 1, NULL), 0);
	check_rc(vos_update_end(up), -DER_EXIST);

	io.oid.id.lo++;
	io.cond_flags = DAOS_COND_DKEY_UPDATE;
	check_rc(vos_update_begin(w->cont, &io, &up), 0);
	memset(vos_update_iov(up, 0, &nr)->iov_base, 'y', 1);
	check_rc(tput(w->cont, io.oid, 10, 0, dkey, "a", NULL, 1, "x", 1, NULL), 0);
	check_rc(vos_update_end(up), 0);
	return 0;
}

static void
test_overtaken(void **state)
{
	run_with_pool(overtaken, 32 << 20, 16 << 20);
}

static int
conditions(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 3);
	daos_key_t d = skey("d"), a = skey("a");
	uint8_t buf[8];
	struct vos_opid id = {.client = {1, 2}, .seq = 5, .low_seq = 1};

	check_rc(tput(w->cont, oid, 10, DAOS_COND_DKEY_UPDATE, d, "a", NULL, 1, "x", 1, NULL),
		 -DER_NONEXIST);
	check(tget(w->cont, oid, UINT64_MAX, DAOS_COND_DKEY_FETCH, d, "a", NULL, buf, 8, NULL) ==
	      -DER_NONEXIST);
	check_rc(vos_punch(w->cont, &oid, 10, DAOS_COND_PUNCH, &d, NULL, 0, NULL), -DER_NONEXIST);
	check_rc(tput(w->cont, oid, 10, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "x", 1, &id), 0);
	check_rc(tput(w->cont, oid, 11, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "y", 1, NULL),
		 -DER_EXIST);
	/* the same request again is known, before any condition is looked at */
	check_rc(tput(w->cont, oid, 11, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "x", 1, &id),
		 -DER_ALREADY);
	check_rc(reopen(w), 0);
	check_rc(tput(w->cont, oid, 11, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "x", 1, &id),
		 -DER_ALREADY);
	/* a failed one is not recorded */
	id.seq = 6;
	check_rc(tput(w->cont, oid, 11, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "x", 1, &id),
		 -DER_EXIST);
	check_rc(tput(w->cont, oid, 12, DAOS_COND_AKEY_INSERT, d, "b", NULL, 1, "x", 1, &id), 0);
	check_rc(tput(w->cont, oid, 13, DAOS_COND_AKEY_INSERT, d, "b", NULL, 1, "x", 1, NULL),
		 -DER_EXIST);
	check_rc(tput(w->cont, oid, 13, DAOS_COND_AKEY_UPDATE, d, "c", NULL, 1, "x", 1, NULL),
		 -DER_NONEXIST);
	/* the mark moved far: everything below is refused */
	id.seq = 5000;
	id.low_seq = 4000;
	check_rc(tput(w->cont, oid, 14, 0, d, "b", NULL, 1, "z", 1, &id), 0);
	id.seq = 7;
	check_rc(tput(w->cont, oid, 15, 0, d, "b", NULL, 1, "w", 1, &id), -DER_STALE);
	check(tget(w->cont, oid, UINT64_MAX, DAOS_COND_AKEY_FETCH, d, "b", NULL, buf, 8, NULL) ==
	      1);
	check(buf[0] == 'z');
	/* a key whose values are all punched does not exist */
	check_rc(vos_punch(w->cont, &oid, 20, DAOS_COND_PUNCH, &d, &a, 1, NULL), 0);
	check_rc(vos_punch(w->cont, &oid, 21, DAOS_COND_PUNCH, &d, &a, 1, NULL), -DER_NONEXIST);
	check_rc(tput(w->cont, oid, 22, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "x", 1, NULL),
		 -DER_EXIST);
	check_rc(vos_punch(w->cont, &oid, 23, DAOS_COND_PUNCH, &d, NULL, 0, NULL), 0);
	check_rc(tput(w->cont, oid, 24, DAOS_COND_DKEY_INSERT, d, "a", NULL, 1, "x", 1, NULL), 0);
	/* what was punched as a whole stays so for those who ask for that */
	check_rc(tput(w->cont, oid, 25, DAOS_COND_NOT_PUNCHED, d, "a", NULL, 1, "x", 1, NULL), 0);
	check_rc(vos_punch(w->cont, &oid, 26, 0, NULL, NULL, 0, NULL), 0);
	for (uint64_t epoch = 27; epoch < 30; epoch++)
		check_rc(tput(w->cont, oid, epoch, epoch == 28 ? 0 : DAOS_COND_NOT_PUNCHED, d, "a",
			      NULL, 1, "x", 1, NULL),
			 epoch == 28 ? 0 : -DER_NONEXIST);
	return 0;
}

static void
test_conditions(void **state)
{
	run_with_pool(conditions, 16 << 20, 16 << 20);
}

/* --- history --- */

static int
history(struct with_pool *w)
{
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 3);
	daos_key_t d = skey("d");
	uint64_t keep[] = {15, 15, 5}, i, epoch;
	uint8_t buf[8];
	bool more;

	check_rc(vos_cont_set_keep(w->cont, 1, NULL, 0), 0);
	for (i = 1; i <= 30; i++)
		check_rc(tput(w->cont, oid, i, 0, d, "a", NULL, 1, &(uint8_t){i}, 1, NULL), 0);
	check_rc(reopen(w), 0);
	for (i = 1; i <= 30; i++) {
		check(tget(w->cont, oid, i, 0, d, "a", NULL, buf, 8, NULL) == 1);
		check(buf[0] == i);
	}
	check_rc(vos_aggregate(w->cont, 20, keep, 3, UINT64_MAX / 2, &more), 0);
	check(!more);
	for (i = 1; i <= 30; i++) {
		int64_t rc = tget(w->cont, oid, i, 0, d, "a", NULL, buf, 8, NULL);

		if (i == 5 || i == 15 || i >= 20)
			check(rc == 1 && buf[0] == i);
		else
			check(rc == -DER_TX_RESTART);
	}
	check_rc(tput(w->cont, oid, 20, 0, d, "a", NULL, 1, "x", 1, NULL), -DER_TX_RESTART);
	check_rc(vos_punch(w->cont, &oid, 20, 0, &d, NULL, 0, NULL), -DER_TX_RESTART);
	check_rc(vos_punch(w->cont, &oid, 40, 0, NULL, NULL, 0, NULL), 0);
	check_rc(vos_obj_max_epoch(w->cont, &oid, &epoch), 0);
	check(epoch == 40);
	check_rc(vos_aggregate(w->cont, 50, NULL, 0, UINT64_MAX / 2, &more), 0);
	check_rc(vos_obj_max_epoch(w->cont, &oid, &epoch), -DER_NONEXIST);
	/* what is gone altogether was there: a read from that time is not told "nothing" */
	check(tget(w->cont, oid, 35, 0, d, "a", NULL, buf, 8, NULL) == -DER_TX_RESTART);
	/* a punched value above an aggregation still hides what comes late */
	check_rc(tput(w->cont, oid, 100, 0, d, "a", NULL, 0, NULL, 0, NULL), 0);
	check_rc(vos_aggregate(w->cont, 60, NULL, 0, UINT64_MAX / 2, &more), 0);
	check_rc(tput(w->cont, oid, 90, 0, d, "a", NULL, 1, "x", 1, NULL), 0);
	check(tget(w->cont, oid, UINT64_MAX, 0, d, "a", NULL, buf, 8, NULL) == 0);
	/* a copy whose origin had dropped versions: only what has not changed since is certain */
	check_rc(tput(w->cont, oid, 200, 0, d, "a", NULL, 1, "x", 1, NULL), 0);
	check_rc(tput(w->cont, oid, 220, 0, d, "a", NULL, 1, "y", 1, NULL), 0);
	check(tget(w->cont, oid, 205, 0, d, "a", NULL, buf, 8, NULL) == 1 && buf[0] == 'x');
	check_rc(vos_cont_set_exact_from(w->cont, 210), 0);
	check_rc(vos_cont_set_exact_from(w->cont, 100), 0);
	check_rc(reopen(w), 0);
	check(vos_cont_exact_from(w->cont) == 210);
	check(tget(w->cont, oid, 205, 0, d, "a", NULL, buf, 8, NULL) == -DER_TX_RESTART);
	check(tget(w->cont, oid, 215, 0, d, "a", NULL, buf, 8, NULL) == 1 && buf[0] == 'x');
	return 0;
}

static void
test_history(void **state)
{
	run_with_pool(history, 16 << 20, 16 << 20);
}

/* A reader keeps its bytes while they are overwritten and freed, and holds up no other space. */
static int
slow_reader(struct with_pool *w)
{
	static uint8_t buf[1 << 20];
	struct vos_oid oid = toid(DAOS_OT_MULTI_HASHED, 7);
	daos_recx_t recx = {.rx_nr = sizeof(buf)};
	daos_key_t dkey = skey("d");
	daos_iod_t iod = {
	    .iod_name = skey("a"), .iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &recx};
	struct vos_io io = {.oid = oid, .epoch = 1, .dkey = &dkey, .iods = &iod, .iod_nr = 1};
	const struct iovec *iov;
	struct vos_fetch *f;
	uint32_t nr;

	check(w->t.pool->mapped);
	for (uint64_t epoch = 1; epoch <= 99; epoch += 2) { /* six times the device */
		memset(buf, (int)epoch, sizeof(buf));
		check_rc(tput(w->cont, oid, epoch, 0, dkey, "a", &recx, 1, buf, sizeof(buf), NULL),
			 0);
		if (epoch == 1)
			check_rc(vos_fetch_begin(w->cont, &io, 0, &f), 0);
		for (bool more = true; more;)
			check_rc(vos_aggregate(w->cont, epoch + 1, NULL, 0, 0, &more), 0);
	}
	iov = vos_fetch_iov(f, 0, &nr);
	memset(buf, 1, sizeof(buf));
	check(nr == 1 && iov->iov_len == sizeof(buf) &&
	      memcmp(iov->iov_base, buf, sizeof(buf)) == 0);
	vos_fetch_end(f);
	check_rc(reopen(w), 0);
	check(tget(w->cont, oid, 200, 0, dkey, "a", &recx, buf, sizeof(buf), NULL) == sizeof(buf));
	check(buf[0] == 99 && memcmp(buf, buf + 1, sizeof(buf) - 1) == 0);
	return 0;
}

static void
test_slow_reader(void **state)
{
	run_with_mapped_pool(slow_reader, 16 << 20, 8 << 20);
}

int
values_tests(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_singles),     cmocka_unit_test(test_parts),
	    cmocka_unit_test(test_bad_args),    cmocka_unit_test(test_too_long),
	    cmocka_unit_test(test_arrays),      cmocka_unit_test(test_overtaken),
	    cmocka_unit_test(test_conditions),  cmocka_unit_test(test_history),
	    cmocka_unit_test(test_slow_reader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

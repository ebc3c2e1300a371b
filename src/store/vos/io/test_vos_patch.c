/* Patches against a model: their bytes, epochs and space, whatever comes before their commit. */
#include "store/vos/test_vos_util.h"

#include "store/vos/aggregate/vos_reclaim.h"
#include "store/vos/vos_patch.h"

enum {
	BLOCK = 4096,
	CELL = 32 * BLOCK,
	CELL_NR = 3, /* of the extent; the middle one is patched */
	PIECE_MAX = 9,
	BASE = 10,
	PATCH = 20,
	LATER = 30,
};

static const uuid_t uuid = {0xc8};
static const struct vos_oid oid = {.id = {.lo = 1, .hi = (uint64_t)DAOS_OT_MULTI_HASHED << 56}};
static const daos_key_t key = {.iov_buf = (void *)"k", .iov_buf_len = 1, .iov_len = 1};
static const daos_recx_t cell = {VOS_EXACT_IDX + CELL, CELL};

struct site {
	struct tpool t;
	struct vos_cont *cont;
	uint32_t csum_type;
	int co_fn (*scene)(struct site *s);
	daos_recx_t extent, changed;
	daos_iod_t iods[2];
	uint8_t old[CELL], now[CELL], buf[CELL_NR * CELL];
};

static int co_fn
site_open(struct site *s)
{
	check_rc(vos_pool_open(s->t.dir, s->t.xs, &s->t.conf, &s->t.pool), 0);
	return vos_cont_open(s->t.pool, uuid, &s->cont);
}

static int co_fn
site_close(struct site *s)
{
	check_rc(vos_pool_verify(s->t.pool), 0);
	vos_cont_close(s->cont);
	vos_pool_close(s->t.pool);
	return 0;
}

static uint64_t co_fn
used_bytes(struct site *s)
{
	struct vos_space space;

	vos_pool_settle(s->t.pool);
	vos_pool_space(s->t.pool, &space);
	return space.nvme_used;
}

/* Write all cells as one extent. */
static int co_fn
write_whole(struct site *s, uint64_t epoch)
{
	daos_recx_t all = {VOS_EXACT_IDX, sizeof(s->buf)};

	for (uint32_t i = 0; i < sizeof(s->buf); i++)
		s->buf[i] = (i + (uint32_t)epoch) * 2654435761u >> 24;
	memcpy(s->now, s->buf + CELL, CELL);
	return tput(s->cont, oid, epoch, 0, key, "k", &all, 1, s->buf, sizeof(s->buf), NULL);
}

static int co_fn
split(struct site *s, uint64_t base, uint32_t block)
{
	s->changed = (daos_recx_t){cell.rx_idx + (uint64_t)block * BLOCK, BLOCK};
	return vos_patch_split(s->cont, &(struct vos_patch){.extent = {oid, &key, &key, cell},
							    .base = base,
							    .rec_size = 1,
							    .bytes = s->now,
							    .changed = &s->changed,
							    .changed_nr = 1,
							    .piece_max = PIECE_MAX});
}

/* Begin a patch of the block that was split off last. */
static int co_fn
begin(struct site *s, uint64_t base, uint64_t epoch, struct vos_update **ret_up)
{
	const struct vos_io io = {
	    .oid = oid, .epoch = epoch, .base = base, .dkey = &key, .iods = s->iods, .iod_nr = 2};
	uint32_t nr;

	s->extent = cell;
	for (uint32_t i = 0; i < 2; i++)
		s->iods[i] = (daos_iod_t){.iod_name = key,
					  .iod_type = DAOS_IOD_ARRAY,
					  .iod_size = 1,
					  .iod_nr = 1,
					  .iod_recxs = i == 0 ? &s->extent : &s->changed};
	check_rc(vos_update_begin(s->cont, &io, ret_up), 0);
	memset(vos_update_iov(*ret_up, 1, &nr)->iov_base, (int)epoch, BLOCK);
	memset(s->now + (s->changed.rx_idx - cell.rx_idx), (int)epoch, BLOCK);
	return 0;
}

static int co_fn
patch(struct site *s, uint64_t base, uint64_t epoch, uint32_t block)
{
	struct vos_update *up;

	check_rc(split(s, base, block), 0);
	check_rc(begin(s, base, epoch, &up), 0);
	return vos_update_end(up);
}

static const struct vos_dtx_ref ref = {
    .id = {.client = {1, 1}, .seq = 1}, .map_ver = 1, .attempt = 1, .epoch = PATCH};

/* Prepare a patch, and forget all that is in memory. */
static int co_fn
prepare(struct site *s)
{
	struct vos_op op = {.kind = VOS_OP_UPDATE};

	memcpy(s->old, s->now, CELL);
	check_rc(split(s, BASE, 3), 0);
	check_rc(begin(s, BASE, PATCH, &op.up), 0);
	check_rc(vos_dtx_prepare(s->cont, &ref, 1, NULL, 0, &op, 1, NULL), 0);
	check_rc(site_close(s), 0);
	return site_open(s);
}

/* The whole cell has a version of this epoch, with these bytes. */
static int co_fn
expect(struct site *s, uint64_t epoch, const uint8_t *bytes)
{
	daos_recx_t recx = cell;

	check_rc(vos_written_at(s->cont, &(struct vos_range){oid, &key, &key, cell}, epoch, NULL),
		 0);
	check_rc(tget(s->cont, oid, epoch, 0, key, "k", &recx, s->buf, CELL, NULL), CELL);
	check(memcmp(s->buf, bytes, CELL) == 0);
	return 0;
}

static int co_fn
keep_nothing(struct site *s, uint64_t newest)
{
	check_rc(vos_cont_set_keep(s->cont, UINT64_MAX, NULL, 0), 0);
	for (bool more = true; more;)
		check_rc(vos_aggregate(s->cont, newest, NULL, 0, UINT32_MAX, &more), 0);
	check(used_bytes(s) == sizeof(s->buf));
	return 0;
}

/* Each patch frees as much as it takes, until the cell has too many pieces. */
static int co_fn
repeated(struct site *s)
{
	static const uint32_t blocks[] = {3, 3, 0, 31, 4, 8, 20};
	uint64_t epoch = BASE;

	for (uint32_t i = 0; i < sizeof(blocks) / sizeof(*blocks); i++, epoch++) {
		const int rc = split(s, epoch, blocks[i]);

		check_rc(rc, blocks[i] == 20 ? -DER_OVERFLOW : 0);
		check_rc(expect(s, epoch, s->now), 0);
		if (rc != 0)
			break;
		check_rc(patch(s, epoch, epoch + 1, blocks[i]), 0);
		check(used_bytes(s) == sizeof(s->buf));
	}
	for (uint64_t i = 0; i < CELL_NR; i += 2) { /* the neighbours keep their epoch */
		const struct vos_range other = {oid, &key, &key, {VOS_EXACT_IDX + i * CELL, CELL}};

		check_rc(vos_written_at(s->cont, &other, BASE, NULL), 0);
	}
	check_rc(site_close(s), 0);
	check_rc(site_open(s), 0);
	return expect(s, epoch, s->now);
}

static int co_fn
committed(struct site *s)
{
	check_rc(prepare(s), 0);
	check_rc(vos_dtx_commit(s->cont, &ref), 0);
	check(used_bytes(s) == sizeof(s->buf));
	return expect(s, PATCH, s->now);
}

static int co_fn
aborted(struct site *s)
{
	check_rc(prepare(s), 0);
	check_rc(vos_dtx_abort(s->cont, &ref), 0);
	check(used_bytes(s) == sizeof(s->buf));
	return expect(s, BASE, s->old);
}

/* A snapshot of the base comes before the commit. */
static int co_fn
base_kept(struct site *s)
{
	struct vos_backlog backlog;

	check_rc(prepare(s), 0);
	check_rc(vos_cont_set_keep(s->cont, UINT64_MAX, (uint64_t[]){BASE}, 1), 0);
	check_rc(vos_dtx_commit(s->cont, &ref), 0);
	check(used_bytes(s) == sizeof(s->buf) + BLOCK);
	check_rc(vos_pool_verify(s->t.pool), 0);
	check_rc(expect(s, BASE, s->old), 0);
	check_rc(expect(s, PATCH, s->now), 0);
	check_rc(keep_nothing(s, PATCH), 0);
	vos_pool_backlog(s->t.pool, &backlog);
	check(backlog.dead_bytes == 0);
	return expect(s, PATCH, s->now);
}

/* A snapshot of the patch and a later write come before the commit. */
static int co_fn
overtaken_and_kept(struct site *s)
{
	check_rc(prepare(s), 0);
	memcpy(s->old, s->now, CELL);
	check_rc(vos_cont_set_keep(s->cont, UINT64_MAX, (uint64_t[]){PATCH}, 1), 0);
	check_rc(write_whole(s, LATER), 0);
	check_rc(vos_dtx_commit(s->cont, &ref), 0);
	check_rc(vos_pool_verify(s->t.pool), 0);
	check_rc(expect(s, PATCH, s->old), 0);
	check_rc(keep_nothing(s, LATER), 0);
	return expect(s, LATER, s->now);
}

/* Another version replaces the base before the commit. No part of the patch may lie over it. */
static int co_fn
base_replaced(struct site *s)
{
	check_rc(prepare(s), 0);
	check_rc(write_whole(s, BASE + 1), 0);
	check_rc(vos_dtx_commit(s->cont, &ref), 0);
	check(used_bytes(s) == sizeof(s->buf));
	check_rc(
	    vos_written_at(s->cont, &(struct vos_range){oid, &key, &key, s->changed}, PATCH, NULL),
	    -DER_NONEXIST);
	return expect(s, BASE + 1, s->now);
}

static int co_fn
punched(struct site *s)
{
	check_rc(prepare(s), 0);
	check_rc(vos_punch(s->cont, &oid, LATER, 0, &key, NULL, 0, NULL), 0);
	check_rc(vos_dtx_commit(s->cont, &ref), 0);
	check(used_bytes(s) == 0);
	return 0;
}

/* Without its base, a patch is refused as long as it can be. So are bytes of another version. */
static int co_fn
refused(struct site *s)
{
	struct vos_op op = {.kind = VOS_OP_UPDATE};

	memcpy(s->old, s->now, CELL);
	s->now[0] ^= 1;
	check_rc(split(s, BASE, 3), -DER_NONEXIST);
	s->now[0] ^= 1;
	check_rc(split(s, BASE - 1, 3), -DER_NONEXIST);
	check_rc(begin(s, BASE - 1, PATCH, &op.up), 0);
	check_rc(vos_dtx_prepare(s->cont, &ref, 1, NULL, 0, &op, 1, NULL), -DER_NONEXIST);
	check_rc(vos_update_end(op.up), -DER_NONEXIST);
	return expect(s, BASE, s->old);
}

static int co_fn
scene_run(void *arg)
{
	struct site *s = arg;

	check_rc(vos_pool_create(s->t.dir, s->t.xs, &s->t.conf), 0);
	check_rc(vos_pool_open(s->t.dir, s->t.xs, &s->t.conf, &s->t.pool), 0);
	check_rc(
	    vos_cont_create_with(s->t.pool, uuid, &(struct vos_cont_conf){s->csum_type, 8 * BLOCK}),
	    0);
	check_rc(vos_cont_open(s->t.pool, uuid, &s->cont), 0);
	check_rc(write_whole(s, BASE), 0);
	check_rc(s->scene(s), 0);
	return site_close(s);
}

static void
scenes_run(uint32_t csum_type)
{
	static int co_fn (*const scenes[])(struct site * s) = {
	    repeated,           committed,     aborted, base_kept,
	    overtaken_and_kept, base_replaced, punched, refused};
	static struct site s;

	for (uint32_t i = 0; i < sizeof(scenes) / sizeof(*scenes); i++) {
		s.csum_type = csum_type;
		s.scene = scenes[i];
		tpool_init(&s.t, 16 << 20, 16 << 20);
		tpool_run(&s.t, scene_run, &s);
		tpool_fini(&s.t);
	}
}

static void
test_short_checksums(void **state)
{
	scenes_run(DAOS_PROP_CO_CSUM_CRC32);
}

static void
test_long_checksums(void **state)
{
	scenes_run(DAOS_PROP_CO_CSUM_CRC64);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_short_checksums),
	    cmocka_unit_test(test_long_checksums),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

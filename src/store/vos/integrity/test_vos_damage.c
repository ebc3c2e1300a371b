/*
 * One bit wrong in the metadata of one value: scrubbing and aggregation pass over it and do
 * everything else, and so does the reclamation of a container that is destroyed. Nor are changes of
 * other objects concerned, though there is room beside the damage.
 *
 * Damage to what objects have in common is told from that.
 */
#include "store/vos/test_vos_util.h"

#include "store/heap/heap_internal.h"
#include "store/space/space_format.h"
#include "store/vos/dtx/vos_dtx.h"

enum {
	OBJS = 200,
	VERSIONS = 10,
	LEN = 3000,
	DAMAGED = 5, /* the object */
};

struct damage {
	struct tpool t;
	struct vos_cont *cont;
	uint64_t epoch;
	uint64_t page; /* on the device: where the newest value of an object lies */
};

static const uuid_t uuid = {1}, other = {2};

static struct vos_oid
oid_of(uint64_t n)
{
	return toid(DAOS_OT_MULTI_HASHED, n);
}

/* The page of the heap with the newest value of an object. */
static int co_fn
find_page(struct damage *d)
{
	const struct vos_key dkey = {.buf = (void *)"d", .len = 1},
			     akey = {.buf = (void *)"a", .len = 1};
	struct heap *heap = d->t.pool->heap;
	struct vos_oid oid = oid_of(DAMAGED);
	struct vos_krec k;
	uint64_t off;

	check_rc(vos_obj_find(d->cont, &oid, &off), 0);
	check_rc(vos_child_find(heap, off, VOS_KEY_OBJ, vos_dkey_kind(oid.id), &dkey, &off), 0);
	check_rc(vos_child_find(heap, off, VOS_KEY_DKEY, vos_akey_kind(oid.id), &akey, &off), 0);
	check_rc(vos_krec_get(heap, off, VOS_KEY_AKEY, &k), 0);
	d->page = heap->super.page_blk + k.child / HEAP_PAGE;
	return 0;
}

static int co_fn
fill(struct damage *d)
{
	uint8_t data[LEN] = {1};

	check_rc(vos_cont_set_keep(d->cont, 1, NULL, 0), 0);
	for (uint64_t n = 1; n <= OBJS; n++)
		for (uint32_t v = 0; v < VERSIONS; v++)
			check_rc(tput(d->cont, oid_of(n), ++d->epoch, 0, skey("d"), "a", NULL, LEN,
				      data, LEN, NULL),
				 0);
	return find_page(d);
}

static int co_fn
open_again(struct damage *d)
{
	struct tpool *t = &d->t;

	vos_cont_close(d->cont);
	vos_pool_close(t->pool);
	mem_disk_flip_bit(t->disk, POOL_NAME ".heap", (d->page * HEAP_PAGE + 1000) * 8);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	return vos_cont_open(t->pool, uuid, &d->cont);
}

/* All that can be reached is compared. */
static int co_fn
scrub(struct damage *d)
{
	struct vos_csum_stats before, after;
	struct vos_scrub *s;
	uint64_t bytes;
	bool more = true;

	vos_pool_csum_stats(d->t.pool, &before);
	check_rc(vos_scrub_create(d->cont, &s), 0);
	while (more)
		check_rc(vos_scrub_step(s, 1 << 20, &bytes, &more), 0);
	vos_scrub_destroy(s);
	vos_pool_csum_stats(d->t.pool, &after);
	check(after.scrub_bad_nr == before.scrub_bad_nr);
	check(after.scrub_sum_nr - before.scrub_sum_nr >= (OBJS - 4) * VERSIONS);
	return 0;
}

/* But for the damaged one, and those next to it. */
static int co_fn
write_again(struct damage *d)
{
	uint8_t data[LEN] = {2};
	uint32_t nr = 0;

	for (uint64_t n = 1; n <= OBJS; n++) {
		int rc = tput(d->cont, oid_of(n), ++d->epoch, 0, skey("d"), "a", NULL, LEN, data,
			      LEN, NULL);

		check(rc == 0 || rc == -DER_CSUM);
		nr += rc != 0;
	}
	check(nr <= 4);
	return 0;
}

static int
damaged(void *arg)
{
	struct damage *d = arg;
	static const struct vos_cont_conf sums = {.csum_type = DAOS_PROP_CO_CSUM_CRC32,
						  .csum_chunk = 4096};
	struct tpool *t = &d->t;
	struct vos_oid oid = oid_of(DAMAGED);
	struct vos_cont_space space;
	struct vos_space all;
	struct vos_cont *cont;
	uint8_t data[LEN];
	bool more = true;

	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_create_with(t->pool, uuid, &sums), 0);
	check_rc(vos_cont_open(t->pool, uuid, &d->cont), 0);
	d->epoch = 100;
	check_rc(fill(d), 0);
	check_rc(open_again(d), 0);
	check_rc(scrub(d), 0);
	check_rc(write_again(d), 0);
	while (more)
		check_rc(vos_aggregate(d->cont, d->epoch, NULL, 0, 1000000, &more), 0);
	vos_cont_space(d->cont, &space);
	check(space.scm_used < (OBJS + 4 * VERSIONS) * 4096);
	for (uint64_t n = 1; n <= OBJS; n++) {
		int64_t got =
		    tget(d->cont, oid_of(n), UINT64_MAX, 0, skey("d"), "a", NULL, data, LEN, NULL);

		check(got == LEN || got == -DER_CSUM);
	}
	/* what a punch left is looked for there alone, and given up */
	check_rc(vos_punch(d->cont, &oid, ++d->epoch, 0, NULL, NULL, 0, NULL), 0);
	vos_pool_settle(t->pool);
	/* nor is what was destroyed later in the way of what was destroyed before */
	check_rc(vos_cont_create(t->pool, other), 0);
	check_rc(vos_cont_open(t->pool, other, &cont), 0);
	check_rc(tput(cont, oid_of(1), ++d->epoch, 0, skey("d"), "a", NULL, LEN, data, LEN, NULL),
		 0);
	vos_cont_close(cont);
	vos_cont_close(d->cont);
	check_rc(vos_cont_destroy(t->pool, other), 0);
	check_rc(vos_cont_destroy(t->pool, uuid), 0);
	vos_pool_settle(t->pool);
	vos_pool_space(t->pool, &all);
	check(all.scm_used < 4 * VERSIONS * 4096);
	vos_pool_close(t->pool);
	return 0;
}

static void
test_damaged(void **state)
{
	struct damage d = {0};

	(void)state;
	tpool_init(&d.t, 64 << 20, 8 << 20);
	tpool_run(&d.t, damaged, &d);
	tpool_fini(&d.t);
}

/* --- what objects have in common --- */

enum common {
	ONE_OBJECT,
	OBJECTS,
	IDENTITIES,
	ATTEMPTS,
	INTENT,
	SPACE_MAP,
	UNPROTECTED,
	COMMON_NR
};

struct nodes {
	uint64_t off[4096];
	uint32_t nr;
};

static int
node_add(void *arg, uint64_t off)
{
	struct nodes *nodes = arg;

	if (nodes->nr < sizeof(nodes->off) / sizeof(nodes->off[0]))
		nodes->off[nodes->nr++] = off;
	return 0;
}

static struct vos_oid
unprotected_oid(uint64_t n)
{
	struct vos_oid oid = oid_of(n);

	oid.id.hi |= (uint64_t)OR_RP_1 << OID_FMT_CLASS_SHIFT;
	return oid;
}

static uint64_t
common_off(const struct damage *d, enum common what)
{
	static const size_t roots[] = {[OBJECTS] = offsetof(struct vos_cont_df, objs),
				       [IDENTITIES] = offsetof(struct vos_cont_df, opids),
				       [ATTEMPTS] = offsetof(struct vos_cont_df, dtxs)};
	struct heap *heap = d->t.pool->heap;
	const struct space_df *space = (const void *)&d->t.pool->df->space;
	static struct nodes nodes;
	const struct vos_oid lone = unprotected_oid(500);
	uint64_t nr;

	if (what == UNPROTECTED)
		return vos_obj_find(d->cont, &lone, &nr) == 0 ? nr : 0;
	if (what == ONE_OBJECT)
		return (d->page - heap->super.page_blk) * HEAP_PAGE;
	if (what == INTENT)
		return list_first(&d->cont->intents->all, struct vos_intent, link)->body_off;
	if (what == SPACE_MAP)
		return ((const struct space_group_df *)heap_ptr(heap, space->table))->map;
	nodes.nr = 0;
	btree_verify(btree_at(heap, d->cont->df_off + roots[what]), node_add, &nodes, &nr);
	return nodes.off[nodes.nr / 2];
}

/* So many of each, one kind after the other, that those in the middle have pages to themselves. */
static int co_fn
fill_common(struct damage *d)
{
	enum { NR = 1100, LONG = 3 * SPACE_BLOCK };
	static uint8_t data[LONG];
	struct vos_op op = {.kind = VOS_OP_PUNCH, .oid = oid_of(1)};
	struct vos_dtx_ref ref = {.attempt = 1};

	check_rc(fill(d), 0);
	check_rc(
	    tput(d->cont, oid_of(1), ++d->epoch, 0, skey("e"), "a", NULL, LONG, data, LONG, NULL),
	    0);
	for (uint64_t n = 1; n <= NR; n++)
		check_rc(tput(d->cont, oid_of(OBJS + n), ++d->epoch, 0, skey("d"), "a", NULL, 1,
			      data, 1, NULL),
			 0);
	for (uint64_t n = 1; n <= NR; n++)
		check_rc(tput(d->cont, unprotected_oid(n), ++d->epoch, 0, skey("d"), "a", NULL, 1,
			      data, 1, NULL),
			 0);
	for (uint64_t n = 1; n <= NR; n++)
		check_rc(tput(d->cont, oid_of(2), ++d->epoch, 0, skey("d"), "a", NULL, 1, data, 1,
			      &(struct vos_opid){.client = {n}, .seq = 1, .low_seq = 1}),
			 0);
	for (uint64_t n = 1; n <= NR; n++) {
		ref.id = (struct vos_dtx_id){.client = {n, 1}, .seq = 1};
		ref.epoch = ++d->epoch;
		check_rc(vos_dtx_prepare(d->cont, &ref, 1, NULL, 0, &op, 1, NULL), 0);
		if (n < NR)
			check_rc(vos_dtx_abort(d->cont, &ref), 0);
	}
	return 0;
}

static void
count(void *arg)
{
	++*(uint32_t *)arg;
}

static bool
is_wanted(void *arg)
{
	return arg == NULL;
}

static int co_fn
scrub_pages(struct vos_pool *pool)
{
	uint32_t pos = 0, bad_nr;
	uint64_t bytes;

	do
		check_rc(vos_pool_scrub(pool, 1 << 20, &pos, &bytes, &bad_nr), 0);
	while (pos != 0);
	return 0;
}

static int
common(void *arg)
{
	struct damage *d = arg;
	struct tpool *t = &d->t;
	uint64_t bits[COMMON_NR];

	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_create(t->pool, uuid), 0);
	check_rc(vos_cont_open(t->pool, uuid, &d->cont), 0);
	check_rc(fill_common(d), 0);
	check_rc(vos_common_check(t->pool, is_wanted, NULL), 0);
	check_rc(vos_common_check(t->pool, is_wanted, d), -DER_CANCELED);
	for (int what = 0; what < COMMON_NR; what++)
		bits[what] = (t->pool->heap->super.page_blk * HEAP_PAGE + common_off(d, what)) * 8;
	vos_cont_close(d->cont);
	vos_pool_close(t->pool);
	/* what the double-write area has would be put back */
	mem_disk_flip_bit(t->disk, POOL_NAME ".heap", (2 * DEV_BLOCK + 8) * 8);
	for (int what = 0; what < COMMON_NR; what++) {
		uint32_t told = 0, scrubbed;

		mem_disk_flip_bit(t->disk, POOL_NAME ".heap", bits[what]);
		check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
		vos_pool_on_damage(t->pool, count, &told);
		check_rc(scrub_pages(t->pool), 0);
		scrubbed = told;
		check_rc(vos_common_check(t->pool, is_wanted, NULL),
			 what == ONE_OBJECT ? 0 : -DER_CSUM);
		check(scrubbed > 0 && (told > scrubbed) == (what != ONE_OBJECT));
		vos_pool_close(t->pool);
		mem_disk_flip_bit(t->disk, POOL_NAME ".heap", bits[what]);
	}
	return 0;
}

static void
test_common(void **state)
{
	struct damage d = {.epoch = 100};

	(void)state;
	tpool_init(&d.t, 64 << 20, 8 << 20);
	tpool_run(&d.t, common, &d);
	tpool_fini(&d.t);
}

/* The object, its dkey and its akey each get a list of punches, and each list is damaged in turn.
 */
static int
punches(void *arg)
{
	static const enum vos_key_kind kinds[] = {VOS_KEY_OBJ, VOS_KEY_DKEY, VOS_KEY_AKEY};
	const daos_key_t dkey = skey("d"), akey = skey("a");
	const struct vos_oid oid = oid_of(1);
	struct damage *d = arg;
	struct tpool *t = &d->t;
	uint8_t data[LEN] = {1};
	uint64_t offs[3];
	struct heap *heap;

	check_rc(vos_pool_create(t->dir, t->xs, &t->conf), 0);
	check_rc(vos_pool_open(t->dir, t->xs, &t->conf, &t->pool), 0);
	check_rc(vos_cont_create(t->pool, uuid), 0);
	check_rc(vos_cont_open(t->pool, uuid, &d->cont), 0);
	check_rc(vos_cont_set_keep(d->cont, 1, NULL, 0), 0);
	heap = t->pool->heap;
	for (int level = 0; level < 3; level++) {
		check_rc(tput(d->cont, oid, ++d->epoch, 0, dkey, "a", NULL, LEN, data, LEN, NULL),
			 0);
		check_rc(vos_punch(d->cont, &oid, ++d->epoch, 0, level > 0 ? &dkey : NULL,
				   level > 1 ? &akey : NULL, level > 1, NULL),
			 0);
	}
	check_rc(vos_obj_find(d->cont, &oid, &offs[0]), 0);
	check_rc(vos_child_find(heap, offs[0], VOS_KEY_OBJ, vos_dkey_kind(oid.id),
				&(struct vos_key){.buf = (void *)"d", .len = 1}, &offs[1]),
		 0);
	check_rc(vos_child_find(heap, offs[1], VOS_KEY_DKEY, vos_akey_kind(oid.id),
				&(struct vos_key){.buf = (void *)"a", .len = 1}, &offs[2]),
		 0);
	for (int level = 0; level < 3; level++) {
		struct vos_punches_df *list;
		struct vos_krec k;

		check_rc(vos_krec_get(heap, offs[level], kinds[level], &k), 0);
		check(k.punch != 0);
		list = (struct vos_punches_df *)heap_ptr(heap, k.punch);
		list->nr += list->cap;
		check_rc(vos_obj_check(d->cont, &oid), -DER_CSUM);
		list->nr -= list->cap;
		check_rc(vos_obj_check(d->cont, &oid), 0);
	}
	vos_cont_close(d->cont);
	vos_pool_close(t->pool);
	return 0;
}

static void
test_punches(void **state)
{
	struct damage d = {.epoch = 100};

	tpool_init(&d.t, 64 << 20, 8 << 20);
	tpool_run(&d.t, punches, &d);
	tpool_fini(&d.t);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_damaged),
					   cmocka_unit_test(test_common),
					   cmocka_unit_test(test_punches)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Tests the outcome for a group of three replicas after several losses, and its cost in
 * placements. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/mem.h"
#include "cluster/map/map_testing.h"
#include "proto/mgmt.pb-c.h"
#include "server/cont/cont_shard.h"
#include "server/dtx/move.h"

enum { MEMBER_NR = 3, EPOCH = 1000 };

static const daos_obj_id_t oid = {
    .lo = 1, .hi = (uint64_t)OR_RP_3 << OID_FMT_CLASS_SHIFT | 1ull << OID_FMT_META_SHIFT};
static uint32_t placed_nr;

__typeof__(place_group) real_place_group __asm__("__real_place_group");
__typeof__(place_group) counted_place_group __asm__("__wrap_place_group");

int
counted_place_group(const struct pool_map *map, daos_obj_id_t id, const struct oclass_shape *shape,
		    uint32_t group, struct place_shard *ret_members)
{
	placed_nr++;
	return real_place_group(map, id, shape, group, ret_members);
}

/* Record a loss, with one letter for each target in the order of their failures. L: lost now. E:
 * empty. O: an older copy. D: a diverged copy. R: reverted storage. N: a copy that is newer than
 * that storage. W: an older copy that is lost now, before its resync. */
static void
loss_add(struct cont_shard *cont, const char *targets)
{
	struct cont_losses *all = &cont->losses;
	struct test_map tm;

	test_map_init(&tm, MEMBER_NR, 1, (const uint32_t[]){1}, 1);
	tm.msg->version = MEMBER_NR + 1 + all->nr;
	for (uint32_t i = 0; i < MEMBER_NR; i++) {
		Mgmt__Target *t = tm.msg->targets[i];
		char kind = targets[i];

		test_map_state(&tm, i, strchr("LRW", kind) != NULL ? TGT_ST_DOWN : TGT_ST_UP,
			       1 + i);
		t->lacks_from = kind == 'L' || kind == 'E' ? 0 : EPOCH + i;
		t->lacks_unsure = kind == 'R';
		t->up_ver = kind == 'N';
		t->copy = (kind == 'D' ? TGT_COPY_DIVERGED : 0) |
			  (strchr("ER", kind) == NULL ? TGT_COPY_KEPT : 0);
	}
	all->v = mem_realloc(all->v, all->nr + 1, sizeof(*all->v));
	assert_non_null(all->v);
	all->v[all->nr++] = (struct cont_loss){
	    .map = test_map_make(&tm), .oid_from = UINT64_MAX, .to = 2ull * EPOCH};
	test_map_fini(&tm);
}

static bool
is_lost_after(const char *first, const char *between, uint32_t between_nr, const char *last)
{
	static struct pool_shard pool;
	struct cont_shard cont = {.pool = &pool};
	bool lost;

	loss_add(&cont, first);
	for (uint32_t i = 0; i < between_nr; i++)
		loss_add(&cont, between);
	loss_add(&cont, last);
	placed_nr = 0;
	lost = loss_group_is_lost(&cont, oid, 0);
	assert_int_equal(placed_nr, cont.losses.nr);
	cont_losses_fini(&cont.losses);
	return lost;
}

static void
test_diverged_copy(void **state)
{
	for (uint32_t nr = 10; nr <= 1000; nr *= 100) {
		/* The diverged copy was emptied in favour of a later one, so it cannot replace that
		 * one. */
		assert_true(is_lost_after("DOL", "DOE", nr, "DLE"));
		assert_false(is_lost_after("ODL", "ODE", nr, "LDE"));
		assert_false(is_lost_after("OOL", "OOE", nr, "OLE"));
		/* It is not emptied while it waits for that one's resync. */
		assert_false(is_lost_after("DOL", "DOE", nr, "OWE"));
		assert_false(is_lost_after("DOL", "OWE", nr, "OEL"));
		/* It is emptied in favour of reverted storage only if that is newer. */
		assert_true(is_lost_after("DRE", "DOE", nr, "OLE"));
		assert_false(is_lost_after("RDE", "ODE", nr, "LOE"));
		/* The emptied member would resync before the only copy that is left. */
		assert_true(is_lost_after("LDO", "EDO", nr, "ROE"));
	}
}

static bool
keeps_shard_after(const char *first, const char *last)
{
	struct cont_shard cont = {0};
	bool kept;

	loss_add(&cont, first);
	loss_add(&cont, last);
	kept = loss_keeps_reverted_shard(&cont, 1, 0, &(struct vos_oid){.id = oid});
	cont_losses_fini(&cont.losses);
	return kept;
}

static void
test_reverted_storage(void **state)
{
	assert_true(keeps_shard_after("OOL", "ORE"));
	assert_false(keeps_shard_after("OOL", "NRE"));
	/* The newer copy does not count, because its target has given it up. */
	assert_true(keeps_shard_after("DOL", "NRE"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_diverged_copy),
	    cmocka_unit_test(test_reverted_storage),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The usage counters. vos_pool_verify() compares them with a count; the model's test does so too.
 */
#include "store/vos/test_vos_frame.h"

#include "store/vos/usage/vos_usage.h"

enum { DIR_NR = 3, NAME_NR = 5000, PROJECT = 7 };

struct heard {
	struct vos_usage cont, project;
	uint32_t nr;
};

static int
hear(const uuid_t cont, uint32_t project, const struct vos_usage *usage, void *arg)
{
	struct heard *h = arg;

	*(project != 0 ? &h->project : &h->cont) = *usage;
	h->nr++;
	return 0;
}

/* Of three replicas. */
static struct vos_oid
dir_of(uint64_t lo)
{
	return (struct vos_oid){.id = {.lo = lo, .hi = (uint64_t)OR_RP_3 << OID_FMT_CLASS_SHIFT}};
}

static int co_fn
entry_change(struct vos_cont *cont, struct vos_oid dir, uint32_t n, uint32_t bytes)
{
	static uint8_t data[8192];
	static uint64_t epoch;
	daos_key_t name = {.iov_buf = &n, .iov_buf_len = sizeof(n), .iov_len = sizeof(n)};

	if (bytes == 0)
		return vos_punch(cont, &dir, ++epoch, 0, &name, NULL, 0, NULL);
	return tput(cont, dir, ++epoch, 0, name, "inode", NULL, bytes, data, bytes, NULL);
}

static int co_fn
counted_later(struct with_pool *w)
{
	uint64_t entry_nr = DIR_NR * NAME_NR;
	struct heard h = {0};
	uint32_t step_nr = 0;
	bool more = true;

	for (uint32_t n = 0; n < entry_nr; n++)
		check_rc(entry_change(w->cont, dir_of(1 + n % DIR_NR), n, 8), 0);
	check_rc(vos_usage_list(w->t.pool, hear, &h), 0);
	check(h.cont.uncounted && h.cont.scm_bytes > entry_nr * 8);
	check(w->t.pool->df->version == VOS_FORMAT_UNCOUNTED);
	for (; more; step_nr++) {
		check_rc(vos_usage_count(w->t.pool, cont_a, &more), 0);
		for (uint32_t n = step_nr * 90; n < (step_nr + 1) * 90; n++) {
			check_rc(entry_change(w->cont, dir_of(1 + n % DIR_NR), n, 0), 0);
			check_rc(
			    entry_change(w->cont, dir_of(1 + n % DIR_NR), 1000000 + n, n % 2 * 8),
			    0);
			entry_nr -= n % 2 == 0;
		}
		check_rc(reopen(w), 0);
	}
	check_rc(vos_usage_list(w->t.pool, hear, &h), 0);
	check(step_nr > 2 && !h.cont.uncounted && h.cont.entries == entry_nr * ENTRY_UNIT / 3);
	return 0;
}

static int co_fn
changes_are_told(struct with_pool *w)
{
	struct vos_oid dir = dir_of(project_lo(1, PROJECT));
	static _Atomic bool changed;
	struct heard h = {0};
	bool more;

	check_rc(vos_usage_count(w->t.pool, cont_a, &more), 0);
	check_rc(vos_usage_changes(w->t.pool, &changed, hear, &h), -DER_STALE);
	check_rc(vos_usage_changes(w->t.pool, &changed, hear, &h), 0);
	check(!more && h.nr == 0 && !changed);
	for (uint32_t n = 0; n < 30; n++)
		check_rc(entry_change(w->cont, dir, n, 8192), 0);
	check_rc(entry_change(w->cont, dir_of(1), 0, 8192), 0);
	check_rc(vos_usage_changes(w->t.pool, &changed, hear, &h), 0);
	check(changed && h.nr == 2 && h.project.nvme_bytes == 30 * 8192);
	check(h.cont.nvme_bytes == 31 * 8192 && h.project.entries == 10 * ENTRY_UNIT);
	check_rc(vos_pool_verify(w->t.pool), 0);
	for (uint32_t n = 0; n < 30; n++)
		check_rc(entry_change(w->cont, dir, n, 0), 0);
	vos_pool_settle(w->t.pool);
	check_rc(vos_usage_changes(w->t.pool, &changed, hear, &h), 0);
	check(h.project.nvme_bytes == 0 && h.project.entries == 0 &&
	      h.cont.entries == ENTRY_UNIT / 3);
	return 0;
}

/* Make an empty container count stand-ins for itself, as those from before level 9 do. */
static int
older_usage_tx(struct heap_tx *tx, void *arg)
{
	const struct vos_cont *cont = arg;
	struct vos_usage_df *df = heap_ptr(heap_tx_heap(tx), cont->df->usage);

	check_rc(heap_tx_add(tx, cont->df->usage, sizeof(*df)), 0);
	check(df->omits_stand_ins);
	df->omits_stand_ins = false;
	return 0;
}

static int co_fn
stand_ins_count_once(struct with_pool *w)
{
	const struct vos_oid stand_ins = dir_of(project_lo(0, USER_PROJECT_MIN));
	struct heard h = {0};
	bool more;

	check_rc(heap_tx_run(w->t.pool->heap, 0, 0, 0, older_usage_tx, w->cont, NULL), 0);
	for (uint32_t n = 0; n < 6; n++) {
		check_rc(entry_change(w->cont, dir_of(1), n, 8), 0);
		check_rc(entry_change(w->cont, stand_ins, n, 8), 0);
	}
	check_rc(vos_usage_list(w->t.pool, hear, &h), 0);
	check(h.project.uncounted && h.cont.entries == 4 * ENTRY_UNIT);
	check_rc(vos_pool_verify(w->t.pool), 0);
	check_rc(vos_usage_count(w->t.pool, cont_a, &more), 0);
	check_rc(reopen(w), 0);
	for (uint32_t n = 0; n < 3; n++)
		check_rc(entry_change(w->cont, stand_ins, n, 0), 0);
	check_rc(vos_usage_list(w->t.pool, hear, &h), 0);
	check(!more && !h.project.uncounted && h.project.entries == ENTRY_UNIT);
	check(h.cont.entries == 2 * ENTRY_UNIT);
	return vos_pool_verify(w->t.pool);
}

static bool
is_odd(void *arg, const struct vos_pool *pool, const uuid_t cont, const struct vos_oid *oid)
{
	return project_of(oid->id) == PROJECT && oid->id.lo % 2 == 1;
}

static int co_fn
strays_are_left_out(struct with_pool *w)
{
	struct vos_oid stray = dir_of(project_lo(1, PROJECT)), own = dir_of(project_lo(2, PROJECT));
	struct heard h = {0};
	bool more;

	check_rc(vos_usage_count(w->t.pool, cont_a, &more), 0);
	check_rc(vos_strays_watch(w->t.pool, 7, is_odd, NULL), 0);
	for (uint32_t n = 0; n < 60; n++)
		check_rc(entry_change(w->cont, stray, n % 30, 8192), 0);
	for (uint32_t n = 0; n < 3; n++) {
		check_rc(entry_change(w->cont, stray, n, 0), 0);
		check_rc(entry_change(w->cont, own, n, 8192), 0);
	}
	vos_pool_settle(w->t.pool);
	vos_strays_follow(w->t.pool, 7);
	check_rc(vos_usage_list(w->t.pool, hear, &h), 0);
	check(h.cont.nvme_bytes == 3 * 8192 && h.cont.entries == ENTRY_UNIT);
	check(h.project.nvme_bytes == 3 * 8192 && h.project.entries == ENTRY_UNIT);
	vos_strays_follow(w->t.pool, 8);
	check_rc(vos_usage_list(w->t.pool, hear, &h), 0);
	check(h.cont.nvme_bytes == 30 * 8192 && h.project.entries == 10 * ENTRY_UNIT);
	return 0;
}

static void
test_strays_are_left_out(void **state)
{
	run_with_pool(strays_are_left_out, 32 << 20, 16 << 20);
}

static void
test_counted_later(void **state)
{
	run_with_older_pool(counted_later, 32 << 20, 16 << 20);
}

static void
test_changes_are_told(void **state)
{
	run_with_pool(changes_are_told, 32 << 20, 16 << 20);
}

static void
test_stand_ins_count_once(void **state)
{
	run_with_pool(stand_ins_count_once, 32 << 20, 16 << 20);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_counted_later),
					   cmocka_unit_test(test_changes_are_told),
					   cmocka_unit_test(test_stand_ins_count_once),
					   cmocka_unit_test(test_strays_are_left_out)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

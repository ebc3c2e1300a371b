/* Compaction gives the space of deleted records back, and long walks survive a restart. */
#include "store/vos/test_vos_frame.h"

#include <limits.h>

#include "store/vos/aggregate/vos_compact.h"
#include "store/vos/aggregate/vos_trim.h"

enum { SCM = 8 << 20, PER_DIR = 1500, INODE = 128, BODY_MAX = 900, LARGE = 20000, NAME_LEN = 48 };

static uint64_t epoch;

/* Every second directory has lexical keys, which are too long for a node. */
static struct vos_oid
dir_of(uint32_t n)
{
	return toid(n / PER_DIR % 2 ? DAOS_OT_MULTI_LEXICAL : DAOS_OT_MULTI_HASHED, n / PER_DIR);
}

static daos_key_t
name_of(uint32_t n)
{
	static char name[NAME_LEN];

	snprintf(name, sizeof(name), "%040u", n);
	return skey(name);
}

static int co_fn
file_make(struct with_pool *w, uint32_t n)
{
	daos_recx_t recx = {.rx_nr = BODY_MAX >> n % 3};
	uint8_t data[BODY_MAX];
	int rc;

	memset(data, (int)n, sizeof(data));
	rc = tput(w->cont, dir_of(n), ++epoch, 0, name_of(n), "inode", NULL, INODE, data, INODE,
		  NULL);
	for (int i = 0; rc == 0 && i < 1 + (n % 5 == 0); i++, recx.rx_idx += 2ull * BODY_MAX)
		rc = tput(w->cont, dir_of(n), ++epoch, 0, name_of(n), "body", &recx, 1, data,
			  recx.rx_nr, NULL);
	return rc;
}

static int co_fn
file_check(struct with_pool *w, uint32_t n, uint64_t at)
{
	daos_recx_t recx = {.rx_nr = BODY_MAX >> n % 3};
	uint8_t data[BODY_MAX] = {0};

	check(tget(w->cont, dir_of(n), at, 0, name_of(n), "body", &recx, data, BODY_MAX, NULL) ==
	      (int64_t)recx.rx_nr);
	check(data[0] == (uint8_t)n && memcmp(data, data + 1, recx.rx_nr - 1) == 0);
	return 0;
}

static int co_fn
files_make(struct with_pool *w, uint32_t nr)
{
	check_rc(vos_pool_index_changes(w->t.pool), 0);
	for (uint32_t n = 0; n < nr; n++)
		check_rc(file_make(w, n), 0);
	return 0;
}

static int co_fn
remove_three_of_four(struct with_pool *w, uint32_t nr)
{
	for (uint32_t n = 0; n < nr; n++) {
		struct vos_oid dir = dir_of(n);
		daos_key_t name = name_of(n);

		if (n % 4 != 0)
			check_rc(vos_punch(w->cont, &dir, ++epoch, 0, &name, NULL, 0, NULL), 0);
	}
	vos_pool_settle(w->t.pool);
	return 0;
}

/* Both return the number of steps that they have made. */
static int co_fn
aggregate(struct with_pool *w, uint64_t keep, int step_max)
{
	int nr = 0;

	for (bool more = true; more && nr < step_max; nr++)
		check_rc(vos_aggregate(w->cont, epoch, &keep, keep != 0, 0, &more), 0);
	return nr;
}

static int co_fn
compact(struct with_pool *w, bool always, int step_max)
{
	int nr = 0;

	for (bool more = true; more && nr < step_max; nr++)
		check_rc(vos_compact(w->t.pool, 0, always, &more), 0);
	return nr;
}

static struct vos_space
space_of(const struct with_pool *w)
{
	struct vos_space space;

	vos_pool_space(w->t.pool, &space);
	return space;
}

static int co_fn
space_returns(struct with_pool *w)
{
	static const uint8_t large[LARGE];
	uint32_t nr = 0;

	check_rc(files_make(w, 0), 0);
	while (file_make(w, nr) == 0)
		nr++;
	check(!vos_compact_wanted(w->t.pool));
	check_rc(remove_three_of_four(w, nr), 0);
	check(aggregate(w, 0, INT_MAX) > 0);
	check(space_of(w).scm_free < space_of(w).scm_total / 10);
	check_rc(reopen(w), 0); /* steps abort for missing pages */
	check(vos_compact_wanted(w->t.pool));
	check(compact(w, false, INT_MAX) > 0);
	check(!vos_compact_wanted(w->t.pool));
	check(space_of(w).scm_free > space_of(w).scm_total / 100 * 68);
	for (uint32_t n = 0; n < SCM / 2 / heap_alloc_size(LARGE); n++)
		check_rc(tput(w->cont, dir_of(2 * nr), ++epoch, 0, name_of(n), "a", NULL, LARGE,
			      large, LARGE, NULL),
			 0);
	for (uint32_t n = 0; n < nr; n += 4)
		check_rc(file_check(w, n, UINT64_MAX), 0);
	return 0;
}

/* Neither walk would end if each restart sent it back to the beginning of its object. */
static int co_fn
walks_continue(struct with_pool *w)
{
	enum { NR = 600, STEPS = 10, RESTARTS_MAX = 40 };
	int restart_nr;

	check_rc(files_make(w, NR), 0);
	check_rc(remove_three_of_four(w, NR), 0);
	for (restart_nr = 0; compact(w, true, STEPS) == STEPS; restart_nr++) {
		check_rc(reopen(w), 0);
		check(restart_nr < RESTARTS_MAX);
	}
	check(restart_nr > 1 && !vos_compact_wanted(w->t.pool));
	for (restart_nr = 0; !vos_cont_settled(w->cont); restart_nr++) {
		check(aggregate(w, 0, STEPS) > 0 && restart_nr < RESTARTS_MAX);
		check_rc(reopen(w), 0);
		check(vos_aggregate_unfinished(w->cont) == (vos_cont_settled(w->cont) ? 0 : epoch));
	}
	check(restart_nr > 1);
	return 0;
}

/* A snapshot keeps the first file of a punched directory, and a pass stops behind that file. */
static int co_fn
stop_behind_snapshot(struct with_pool *w, uint64_t *ret_snapshot)
{
	struct vos_oid dir = dir_of(PER_DIR);

	check_rc(files_make(w, 0), 0);
	check_rc(vos_cont_set_keep(w->cont, 1, NULL, 0), 0);
	check_rc(file_make(w, PER_DIR), 0);
	*ret_snapshot = epoch;
	for (uint32_t n = 1; n < 300; n++)
		check_rc(file_make(w, PER_DIR + n), 0);
	check_rc(vos_punch(w->cont, &dir, ++epoch, 0, NULL, NULL, 0, NULL), 0);
	vos_pool_settle(w->t.pool);
	check(aggregate(w, *ret_snapshot, 6) == 6 && vos_agg_is_saved(w->cont));
	return reopen(w);
}

static int co_fn
tombstone_stays(struct with_pool *w)
{
	uint8_t data[INODE];
	uint64_t snapshot;

	check_rc(stop_behind_snapshot(w, &snapshot), 0);
	check(aggregate(w, snapshot, INT_MAX) > 0);
	check(tget(w->cont, dir_of(PER_DIR), UINT64_MAX, 0, name_of(PER_DIR), "inode", NULL, data,
		   INODE, NULL) == 0);
	return file_check(w, PER_DIR, snapshot);
}

static int co_fn
snapshot_goes_meanwhile(struct with_pool *w)
{
	struct vos_oid dir = dir_of(PER_DIR);
	uint64_t snapshot;

	check_rc(stop_behind_snapshot(w, &snapshot), 0);
	check(aggregate(w, 0, INT_MAX) > 0);
	check_rc(vos_obj_max_epoch(w->cont, &dir, &snapshot), -DER_NONEXIST);
	return 0;
}

/* Long histories cannot move. They must not cause one pass after the other. */
static int co_fn
futile_pass(struct with_pool *w)
{
	static const uint8_t data[BODY_MAX];
	uint64_t keep[200];

	check_rc(vos_cont_set_keep(w->cont, 1, NULL, 0), 0);
	for (uint32_t n = 0; n < 800; n++)
		check_rc(tput(w->cont, dir_of(0), keep[n / 4] = ++epoch, 0, name_of(0), "a", NULL,
			      BODY_MAX, data, BODY_MAX, NULL),
			 0);
	for (bool more = true; more;)
		check_rc(vos_aggregate(w->cont, epoch, keep, 200, 0, &more), 0);
	check(vos_compact_wanted(w->t.pool));
	check(compact(w, false, INT_MAX) > 0);
	check_rc(reopen(w), 0);
	check(!vos_compact_wanted(w->t.pool));
	return 0;
}

static int co_fn
container_goes_meanwhile(struct with_pool *w)
{
	check_rc(files_make(w, 200), 0);
	check(compact(w, true, 2) == 2);
	check_rc(vos_cont_destroy(w->t.pool, cont_a), 0);
	vos_pool_settle(w->t.pool);
	check(compact(w, true, INT_MAX) == 2 && !vos_compact_wanted(w->t.pool));
	return 0;
}

static void
run(void **state)
{
	run_with_pool(((struct with_pool *)*state)->fn, SCM, 0);
}

#define CASE(f)                                                                                    \
	{                                                                                          \
		.name = #f, .test_func = run, .initial_state = &(struct with_pool)                 \
		{                                                                                  \
			.fn = (f)                                                                  \
		}                                                                                  \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    CASE(space_returns),           CASE(walks_continue), CASE(tombstone_stays),
	    CASE(snapshot_goes_meanwhile), CASE(futile_pass),    CASE(container_goes_meanwhile),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Access times: two mounts against a model, and their cost. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/dfs/atime/blocks.h"
#include "client/dfs/atime/prune.h"
#include "client/dfs/test_dfs.h"

enum { LONG_AGO_S = 1000000000, FILE_NR = 12, STEP_NR = 3000, NAME_BYTES = 16 };

static const char *
name_of(uint32_t i)
{
	static char name[NAME_BYTES];

	snprintf(name, sizeof(name), "f%u", i);
	return name;
}

static void
age(dfs_t *dfs, const char *name)
{
	dfs_obj_t *obj;

	ok(dfs_lookup_rel(dfs, NULL, name, O_PATH, &obj, NULL, NULL));
	ok(dfs_osetattr(dfs, obj, &(struct stat){.st_atim.tv_sec = LONG_AGO_S},
			DFS_SET_ATTR_ATIME));
	ok(dfs_release(obj));
}

static void
open_with(dfs_t *dfs, const char *name, int flags)
{
	dfs_obj_t *obj;

	ok(dfs_open(dfs, NULL, name, S_IFREG, flags, 0, 0, NULL, &obj));
	ok(dfs_release(obj));
}

static bool
looks_used(dfs_t *dfs, const char *name)
{
	struct stat st;

	ok(dfs_stat(dfs, NULL, name, &st));
	return st.st_atime != LONG_AGO_S;
}

static void
settle(dfs_t *dfs)
{
	memdaos_pause(60 * ATIME_SECOND_NS);
	records_store_if_due(dfs);
}

static void
test_model(void **state)
{
	dfs_t *mounts[] = {t_dfs, t_client()};
	bool used[FILE_NR] = {false};
	unsigned int seed = 1;

	for (uint32_t i = 0; i < FILE_NR; i++) {
		(i % 2 ? t_file : t_array_file)(NULL, name_of(i), "x");
		age(t_dfs, name_of(i));
	}
	for (int step = 0; step < STEP_NR; step++) {
		uint32_t i = rand_r(&seed) % FILE_NR, who = rand_r(&seed) % 2;
		bool was = used[i];

		switch (rand_r(&seed) % 5) {
		case 0:
			age(mounts[who], name_of(i));
			used[i] = false;
			break;
		case 1:
			open_with(mounts[who], name_of(i), step % 2 ? O_RDONLY : O_RDWR);
			used[i] = true;
			break;
		case 2:
			open_with(mounts[who], name_of(i), step % 2 ? O_WRONLY : O_NOATIME);
			break;
		case 3:
			ok(dfs_exchange(mounts[who], NULL, name_of(i), NULL, "f0"));
			used[i] = used[0];
			used[0] = was;
			break;
		default:
			t_client_end(mounts[1]);
			mounts[1] = t_client();
		}
		assert_int_equal(looks_used(mounts[who], name_of(i)), used[i]);
		settle(mounts[who]);
		assert_int_equal(looks_used(mounts[!who], name_of(i)), used[i]);
	}
	t_client_end(mounts[1]);
}

static void
test_first_read_of_new_file(void **state)
{
	struct stat before, first, second;

	t_file(NULL, "f", "x");
	ok(dfs_stat(t_dfs, NULL, "f", &before));
	usleep(10);
	open_with(t_dfs, "f", O_RDONLY);
	ok(dfs_stat(t_dfs, NULL, "f", &first));
	open_with(t_dfs, "f", O_RDONLY);
	ok(dfs_stat(t_dfs, NULL, "f", &second));
	assert_true(time_after(first.st_atim, before.st_mtim));
	assert_int_equal(ns_of_time(first.st_atim), ns_of_time(second.st_atim));
	assert_int_equal(ns_of_time(before.st_ctim), ns_of_time(second.st_ctim));
}

/* A new mount stores nothing before it ends, as dfuse within one tick. */
static uint32_t
updates_of_reading(uint32_t file_nr)
{
	dfs_t *dfs = t_client();

	dfs_serve(dfs);
	memdaos_count_reset();
	for (uint32_t i = 0; i < file_nr; i++) {
		dfs_obj_t *obj;

		ok(dfs_lookup_rel(dfs, NULL, name_of(i * 7 % file_nr), O_PATH, &obj, NULL, NULL));
		dfs_accessed(obj, O_RDONLY);
		ok(dfs_release(obj));
	}
	t_client_end(dfs);
	assert_int_equal(memdaos_count(MEM_OP_FETCH), file_nr + file_nr / ATIME_BLOCK_FILES);
	return memdaos_count(MEM_OP_UPDATE);
}

static void
test_cost(void **state)
{
	for (uint32_t block_nr = 1; block_nr <= 8; block_nr *= 8) {
		uint32_t file_nr = block_nr * ATIME_BLOCK_FILES;

		for (uint32_t i = 0; i < file_nr; i++) {
			if (t_exists(NULL, name_of(i)) != 0)
				t_file(NULL, name_of(i), "x");
			age(t_dfs, name_of(i));
		}
		assert_int_equal(updates_of_reading(file_nr), block_nr);
		assert_int_equal(updates_of_reading(file_nr), 0);
	}
}

static int
updates_fail(enum mem_op op, void *arg)
{
	return op == MEM_OP_UPDATE ? -DER_NOSPACE : 0;
}

static void
test_stored_after_failure(void **state)
{
	dfs_t *other = t_client();
	uint64_t before_ns = dc_clock_ns(true), since_ns;

	t_file(NULL, "f", "x");
	age(t_dfs, "f");
	ok(dfs_atimes_since(other, &since_ns));
	assert_int_equal(since_ns, ATIMES_ALWAYS);
	memdaos_set_hook(updates_fail, NULL);
	open_with(t_dfs, "f", O_RDONLY);
	memdaos_set_hook(NULL, NULL);
	assert_false(looks_used(other, "f"));
	ok(dfs_atimes_since(other, &since_ns));
	assert_in_range(since_ns, before_ns, dc_clock_ns(true));
	settle(t_dfs);
	assert_true(looks_used(other, "f"));
	t_client_end(other);
}

static void
test_removal(void **state)
{
	daos_obj_id_t oid;
	uint64_t record;
	struct stat st;

	t_file(NULL, "f", "x");
	oid = t_oid(NULL, "f");
	settle(t_dfs);
	ok(record_read(t_dfs, oid, &record));
	assert_int_not_equal(record, 0);
	ok(dfs_stat_exact(t_dfs, NULL, "f", &st));
	ok(dfs_chmod(t_dfs, NULL, "f", 0600));
	rc_is(dfs_remove_unchanged(t_dfs, NULL, "f", &st), ESTALE);
	ok(dfs_stat_exact(t_dfs, NULL, "f", &st));
	ok(dfs_remove_unchanged(t_dfs, NULL, "f", &st));
	settle(t_dfs);
	ok(record_read(t_dfs, oid, &record));
	assert_int_equal(record, 0);
}

static bool
is_recorded(daos_obj_id_t oid)
{
	dfs_t *dfs = t_client();
	uint64_t record;

	ok(record_read(dfs, oid, &record));
	t_client_end(dfs);
	return record != 0;
}

static void
test_records_end_with_files(void **state)
{
	struct atime_prune prune = {0};
	daos_obj_id_t oids[FILE_NR];
	dfs_t *other = t_client();

	for (uint32_t i = 0; i < FILE_NR; i++) {
		t_file(NULL, name_of(i), "x");
		oids[i] = t_oid(NULL, name_of(i));
	}
	settle(t_dfs);
	assert_true(is_recorded(oids[0]));
	ok(dfs_remove(other, NULL, name_of(0), false, &oids[0]));
	t_client_end(other);
	assert_false(is_recorded(oids[0]));
	atime_prune_begin(&prune, t_dfs);
	for (uint32_t i = 1; i < FILE_NR; i += 2)
		atime_prune_keep(&prune, oids[i]);
	ok(atime_prune_run(&prune, t_dfs));
	free(prune.blocks);
	for (uint32_t i = 0; i < FILE_NR; i++)
		assert_int_equal(is_recorded(oids[i]), i % 2);
}

enum { THREAD_NR = 3, KEPT_NR = 64, KEPT_RECORD = 1000 };
static _Atomic bool reuse_ended;

/* Their blocks have changes, so they stay in the cache. */
static void *
kept_read(void *wrong)
{
	while (!reuse_ended) {
		for (uint64_t lo = 1; lo <= KEPT_NR; lo++)
			*(int *)wrong += record_known(t_dfs, (daos_obj_id_t){.lo = lo}).record !=
					 KEPT_RECORD + lo;
		sched_yield();
	}
	return NULL;
}

static void
test_read_while_blocks_are_reused(void **state)
{
	enum { OTHER_NR = 12000 }; /* more than the cache holds */
	pthread_t threads[THREAD_NR];
	int wrong[THREAD_NR] = {0};
	uint64_t record;

	for (uint64_t lo = 1; lo <= KEPT_NR; lo++)
		record_change(t_dfs, (daos_obj_id_t){.lo = lo}, KEPT_RECORD + lo, false);
	for (int i = 0; i < THREAD_NR; i++)
		ok(pthread_create(&threads[i], NULL, kept_read, &wrong[i]));
	for (uint64_t i = 1; i <= OTHER_NR; i++) {
		ok(record_read(t_dfs, (daos_obj_id_t){.lo = KEPT_NR + i}, &record));
		assert_int_equal(record, 0);
	}
	reuse_ended = true;
	for (int i = 0; i < THREAD_NR; i++) {
		ok(pthread_join(threads[i], NULL));
		assert_int_equal(wrong[i], 0);
	}
	assert_int_equal(record_known(t_dfs, (daos_obj_id_t){.lo = KEPT_NR + 1}).read_ns, 0);
	assert_int_not_equal(record_known(t_dfs, (daos_obj_id_t){.lo = KEPT_NR + OTHER_NR}).read_ns,
			     0);
}

#define T(_f) cmocka_unit_test_setup_teardown(_f, t_setup, t_teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {T(test_model),
					   T(test_first_read_of_new_file),
					   T(test_cost),
					   T(test_stored_after_failure),
					   T(test_removal),
					   T(test_records_end_with_files),
					   T(test_read_while_blocks_are_reused)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

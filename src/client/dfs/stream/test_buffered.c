/* Buffered mounts. usage: test_dfs_buffered [SEEDS] */
#include "client/dfs/stream/buffered.h"
#include "client/dfs/stream/file.h"
#include "client/dfs/test_dfs.h"
#include "stream_model.h"

#define RECORD 47008LL

static uint64_t seed_nr = 3;
static dfs_t *dfs, *stranger;

static int
setup(void **state)
{
	t_setup(state);
	stranger = stream_model_stranger(t_poh, t_coh);
	return dfs_mount(t_poh, t_coh, O_RDWR | DFS_BUFFERED, &dfs);
}

static int
teardown(void **state)
{
	ok(dfs_umount(dfs));
	ok(dfs_umount(stranger));
	return t_teardown(state);
}

static dfs_obj_t *
file_open(dfs_t *mount, const char *name, int flags)
{
	dfs_obj_t *obj;

	ok(dfs_open(mount, NULL, name, S_IFREG | 0644, O_RDWR | O_CREAT | flags, 0, 0, NULL, &obj));
	return obj;
}

static int
record_write(dfs_obj_t *obj, int idx)
{
	char buf[RECORD];

	memset(buf, 1 + idx % 100, RECORD);
	return io_buffer(obj->dfs, obj, buf, RECORD, idx * RECORD, NULL, true, NULL);
}

static bool
record_is_right(dfs_obj_t *obj, int idx)
{
	char buf[RECORD];
	daos_size_t got;

	return io_buffer(obj->dfs, obj, buf, RECORD, idx * RECORD, &got, false, NULL) == 0 &&
	       got == RECORD && buf[0] == 1 + idx % 100 && memcmp(buf, buf + 1, RECORD - 1) == 0;
}

static off_t
stored_bytes(const char *name)
{
	struct stat st;

	ok(dfs_stat(stranger, NULL, name, &st));
	return st.st_size;
}

static void
test_model(void **state)
{
	for (uint64_t seed = 1; seed <= seed_nr; seed++)
		stream_model_run(t_poh, t_coh, seed, 400, NULL);
}

static void
test_batches(void **state)
{
	for (int stride = 1; stride <= 2; stride++) {
		dfs_obj_t *obj = file_open(dfs, "f", O_TRUNC);

		memdaos_count_reset();
		for (int i = 0; i < 200; i++)
			ok(record_write(obj, i * stride));
		rc_is(memdaos_count(MEM_OP_ARRAY_WRITE), 1);
		assert_true(stride > 1 || stored_bytes("f") == 8 << 20);
		for (int i = 0; i < 200; i++)
			assert_true(record_is_right(obj, i * stride));
		assert_in_range(memdaos_count(MEM_OP_ARRAY_READ), 1, 12);
		ok(dfs_release(obj));
	}
}

static int
delay_once(enum mem_op op, void *arg)
{
	uint64_t *ns = arg;

	if (op == MEM_OP_ARRAY_WRITE && *ns > 0) {
		memdaos_pause(*ns);
		*ns = 0;
	}
	return 0;
}

/* The trials belong to the process, so this test comes first. A batch of eight writes saves an
 * eighth of their time, which does not pay for its copy. */
static void
test_large_calls_try_both_ways(void **state)
{
	enum { MIB = 1 << 20, BATCHED_NR = 32, DIRECT_NR = 16 };
	static char buf[MIB];
	dfs_obj_t *obj = file_open(dfs, "f", O_TRUNC);
	uint64_t delay_ns;
	daos_size_t got;

	memdaos_set_hook(delay_once, &delay_ns);
	for (int i = 0; i <= BATCHED_NR + DIRECT_NR; i++) {
		const off_t batched_nr = (i + 1) / 8 * 8;

		delay_ns = (i < BATCHED_NR ? 70000 : 10000) * MS_NS;
		ok(io_buffer(dfs, obj, memset(buf, i, MIB), MIB, (off_t)i * MIB, NULL, true, NULL));
		rc_is(stored_bytes("f"), (i < BATCHED_NR ? batched_nr : i + 1) * MIB);
	}
	memdaos_set_hook(NULL, NULL);
	memdaos_count_reset();
	for (int i = 0; i < BATCHED_NR + DIRECT_NR; i++) {
		if (i == BATCHED_NR) {
			assert_in_range(memdaos_count(MEM_OP_ARRAY_READ), 1, BATCHED_NR / 2);
			memdaos_count_reset();
		}
		ok(io_buffer(dfs, obj, buf, MIB, (off_t)i * MIB, &got, false, NULL));
		assert_true(got == MIB && buf[0] == i && memcmp(buf, buf + 1, MIB - 1) == 0);
	}
	rc_is(memdaos_count(MEM_OP_ARRAY_READ), DIRECT_NR);
	ok(dfs_release(obj));
}

static bool
write_is_buffered(dfs_t *mount, int flags)
{
	dfs_obj_t *obj = file_open(mount, "f", O_TRUNC | flags);
	bool buffered;

	ok(record_write(obj, 0));
	buffered = stored_bytes("f") == 0;
	ok(dfs_release(obj));
	rc_is(stored_bytes("f"), RECORD);
	return buffered;
}

static void
test_choice(void **state)
{
	static const struct {
		const char *value;
		int flags, rc;
		bool buffered;
	} rows[] = {{""},
		    {"0"},
		    {"1", 0, 0, true},
		    {"1", DFS_UNBUFFERED},
		    {"0", DFS_BUFFERED, 0, true},
		    {"much", 0, EINVAL},
		    {"much", DFS_UNBUFFERED},
		    {"", BUFFERING_FLAGS, EINVAL}};
	char bytes[1024];
	d_iov_t glob = {.iov_buf = bytes, .iov_buf_len = sizeof(bytes)};
	dfs_t *mount;

	ok(dfs_local2global(dfs, &glob));
	for (size_t i = 0; i < 2 * ARRAY_SIZE(rows); i++) {
		setenv(DFS_BUFFERED_ENV, rows[i / 2].value, 1);
		rc_is(i % 2 == 0 ? dfs_mount(t_poh, t_coh, O_RDWR | rows[i / 2].flags, &mount)
				 : dfs_global2local(t_poh, t_coh, rows[i / 2].flags, glob, &mount),
		      rows[i / 2].rc);
		if (rows[i / 2].rc != 0)
			continue;
		rc_is(write_is_buffered(mount, 0), rows[i / 2].buffered);
		ok(dfs_umount(mount));
	}
	assert_false(write_is_buffered(dfs, O_DSYNC));
	assert_false(write_is_buffered(dfs, O_DIRECT));
}

static void
test_array_handle(void **state)
{
	dfs_obj_t *obj = file_open(dfs, "f", 0);

	ok(record_write(obj, 0));
	t_promote(obj);
	rc_is(stored_bytes("f"), RECORD);
	assert_false(write_is_buffered(dfs, 0));
	ok(dfs_release(obj));
}

static int
no_space(enum mem_op op, void *arg)
{
	return op == MEM_OP_ARRAY_WRITE ? -DER_NOSPACE : 0;
}

static void
test_removal_makes_room(void **state)
{
	dfs_obj_t *obj = file_open(dfs, "new", 0);

	t_file(NULL, "old", "whole");
	ok(record_write(obj, 0));
	memdaos_set_hook(no_space, NULL);
	ok(dfs_remove(dfs, NULL, "old", false, NULL));
	memdaos_set_hook(NULL, NULL);
	ok(record_write(obj, 1));
	assert_true(record_is_right(obj, 0));
	ok(dfs_release(obj));
	rc_is(stored_bytes("new"), 2 * RECORD);
}

static void
test_attributes_follow_data(void **state)
{
	dfs_obj_t *obj = file_open(dfs, "f", 0);

	ok(record_write(obj, 0));
	ok(dfs_setxattr(dfs, obj, "user.done", "1", 1, 0));
	rc_is(stored_bytes("f"), RECORD);
	ok(record_write(obj, 1));
	ok(dfs_removexattr(dfs, obj, "user.done"));
	rc_is(stored_bytes("f"), 2 * RECORD);
	ok(record_write(obj, 2));
	ok(dfs_chmod(dfs, NULL, "f", 0444));
	rc_is(stored_bytes("f"), 3 * RECORD);
	ok(record_write(obj, 3));
	memdaos_set_hook(no_space, NULL);
	rc_is(dfs_setxattr(dfs, obj, "user.done", "1", 1, 0), ENOSPC);
	memdaos_set_hook(NULL, NULL);
	rc_is(dfs_release(obj), ENOSPC);
	rc_is(dfs_sync(dfs), ENOSPC);
}

static void
test_reads_reach_the_size(void **state)
{
	dfs_obj_t *writer = file_open(stranger, "f", 0), *reader = file_open(dfs, "f", 0);
	daos_size_t size;
	struct stat st;

	for (int i = 0; i < 12; i++) {
		ok(record_write(writer, i));
		ok(i % 3 == 0   ? dfs_get_size(dfs, reader, &size)
		   : i % 3 == 1 ? dfs_ostat(dfs, reader, &st)
				: dfs_stat(dfs, NULL, "f", &st));
		assert_true(record_is_right(reader, i));
	}
	ok(dfs_release(reader));
	ok(dfs_release(writer));
}

static void
test_failure(void **state)
{
	dfs_obj_t *obj = file_open(dfs, "new", 0);

	t_file(NULL, "old", "whole");
	ok(record_write(obj, 0));
	memdaos_set_hook(no_space, NULL);
	rc_is(dfs_move(dfs, NULL, "new", NULL, "old", NULL), ENOSPC);
	memdaos_set_hook(NULL, NULL);
	ok(dfs_move(dfs, NULL, "old", NULL, "kept", NULL));
	t_content(NULL, "kept", "whole");
	rc_is(record_write(obj, 1), ENOSPC);
	rc_is(dfs_sync(dfs), ENOSPC);
	rc_is(dfs_sync(dfs), ENOSPC);
	rc_is(dfs_release(obj), ENOSPC);
	ok(dfs_sync(dfs));

	obj = file_open(dfs, "new", 0);
	ok(record_write(obj, 0));
	memdaos_set_hook(no_space, NULL);
	rc_is(dfs_release(obj), ENOSPC);
	rc_is(dfs_sync(dfs), ENOSPC);
}

static void
test_bound(void **state)
{
	enum { FILE_NR = 26, RECORD_NR = 32 };
	off_t unstored = RECORD * FILE_NR * RECORD_NR;
	dfs_obj_t *objs[FILE_NR];

	for (int i = 0; i < FILE_NR; i++)
		objs[i] = file_open(dfs, (char[]){(char)('a' + i), '\0'}, 0);
	for (int i = 0; i < FILE_NR * RECORD_NR; i++)
		ok(record_write(objs[i % FILE_NR], i / FILE_NR));
	for (int i = 0; i < FILE_NR; i++)
		unstored -= stored_bytes((char[]){(char)('a' + i), '\0'});
	assert_in_range(unstored, 1, WRITE_MAX_BYTES);
	for (int i = 0; i < FILE_NR * RECORD_NR; i++)
		assert_true(record_is_right(objs[i % FILE_NR], i / FILE_NR));
	for (int i = 0; i < FILE_NR; i++)
		ok(dfs_release(objs[i]));
}

static char *
numbered(int width, int n)
{
	static char name[32];

	snprintf(name, sizeof(name), "r3-%0*d.h5", width, n);
	return name;
}

/* File n has n bytes. Returns how many of the calls have asked the servers. */
static int
stat_run(int width, int first, int end)
{
	struct stat st;
	int wait_nr = 0;

	for (int n = first; n < end; n++) {
		uint32_t before = memdaos_count_all();

		ok(dfs_stat(dfs, NULL, numbered(width, n), &st));
		rc_is(st.st_size, n);
		wait_nr += memdaos_count_all() != before;
	}
	return wait_nr;
}

static void
numbered_create(int width, int nr)
{
	for (int n = 0; n < nr; n++) {
		dfs_obj_t *obj = file_open(dfs, numbered(width, n), 0);

		ok(dfs_punch(dfs, obj, n, DFS_MAX_FSIZE));
		ok(dfs_release(obj));
	}
}

static void
test_stat_ahead(void **state)
{
	for (int width = 1; width <= 4; width += 3) {
		numbered_create(width, 200);
		memdaos_count_reset();
		assert_in_range(stat_run(width, 0, 200), 1, 25);
		assert_in_range(memdaos_count(MEM_OP_FETCH), 200, 250);
		memdaos_count_reset();
		rc_is(dfs_stat(dfs, NULL, numbered(width, 200), &(struct stat){0}), ENOENT);
		rc_is(memdaos_count(MEM_OP_FETCH), 1);
	}
}

static void
test_stat_ahead_ends(void **state)
{
	enum { AT = 30 };
	dfs_obj_t *obj;
	struct stat st;

	numbered_create(1, 2 * AT);
	stat_run(1, 0, AT);
	rc_is(stat_run(1, AT, AT + 1), 0);
	rc_is(stat_run(1, AT, AT + 1), 1);
	stat_run(1, 0, AT);
	ok(dfs_sync(dfs));
	rc_is(stat_run(1, AT, AT + 1), 1);
	stat_run(1, 0, AT);
	obj = file_open(dfs, numbered(1, AT), 0);
	rc_is(stat_run(1, AT, AT + 1), 1);
	stat_run(1, 0, AT);
	ok(record_write(obj, 0));
	ok(dfs_stat(dfs, NULL, numbered(1, AT), &st));
	rc_is(st.st_size, RECORD);
	ok(dfs_release(obj));
	stat_run(1, 0, AT);
	ok(dfs_remove(stranger, NULL, numbered(1, AT), false, NULL));
	rc_is(dfs_stat(dfs, NULL, numbered(1, AT), &st), ENOENT);
}

enum { THREAD_NR = 4, THREAD_RECORD_NR = 400 };

/* Returns NULL after a fault. */
static void *
thread_run(void *arg)
{
	static _Atomic int started_nr;
	const int first = started_nr++;
	dfs_obj_t *obj;
	bool good = dfs_dup(dfs, arg, O_RDWR, &obj) == 0;

	for (int i = first; good && i < THREAD_RECORD_NR; i += THREAD_NR)
		good = record_write(obj, i) == 0 && (i % 37 != 0 || record_is_right(obj, i)) &&
		       (i % 101 != 0 || dfs_sync(dfs) == 0);
	for (int i = first; good && i < THREAD_RECORD_NR; i += THREAD_NR)
		good = record_is_right(obj, i);
	return good && dfs_release(obj) == 0 ? arg : NULL;
}

static void
test_threads(void **state)
{
	dfs_obj_t *obj = file_open(dfs, "f", 0);
	pthread_t threads[THREAD_NR];
	void *result;

	for (int i = 0; i < THREAD_NR; i++)
		ok(pthread_create(&threads[i], NULL, thread_run, obj));
	for (int i = 0; i < THREAD_NR; i++) {
		ok(pthread_join(threads[i], &result));
		assert_non_null(result);
	}
	rc_is(stored_bytes("f"), THREAD_RECORD_NR * RECORD);
	ok(dfs_release(obj));
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	    TEST(test_large_calls_try_both_ways),
	    TEST(test_model),
	    TEST(test_batches),
	    TEST(test_choice),
	    TEST(test_array_handle),
	    TEST(test_failure),
	    TEST(test_bound),
	    TEST(test_threads),
	    TEST(test_stat_ahead),
	    TEST(test_stat_ahead_ends),
	    TEST(test_removal_makes_room),
	    TEST(test_attributes_follow_data),
	    TEST(test_reads_reach_the_size),
	};

	if (argc > 1)
		seed_nr = strtoull(argv[1], NULL, 0);
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Open files beside other clients: renames, unlinks, dying clients, locks and delayed writes. */
#include "client/dfs/test_dfs.h"

static dfs_t *other;
static bool in_array;

static dfs_obj_t *
file_open(dfs_t *dfs, const char *path)
{
	dfs_obj_t *obj;

	ok(dfs_lookup(dfs, path, O_RDWR, &obj, NULL, NULL));
	return obj;
}

static void
make(const char *name, const char *content)
{
	(in_array ? t_array_file : t_file)(NULL, name, content);
}

static void
put(dfs_obj_t *obj, daos_off_t off, const char *text)
{
	ok(io_buffer(obj->dfs, obj, (void *)text, strlen(text), off, NULL, true, NULL));
}

static void
holds(dfs_obj_t *obj, const char *text, nlink_t nlink)
{
	char buf[64] = {0};
	daos_size_t got;
	struct stat st;

	ok(io_buffer(obj->dfs, obj, buf, sizeof(buf) - 1, 0, &got, false, NULL));
	assert_string_equal(buf, text);
	ok(dfs_ostat(obj->dfs, obj, &st));
	assert_int_equal(st.st_size, strlen(text));
	assert_int_equal(st.st_nlink, nlink);
}

/* After a sweep, only the superblock and what it had at the start are left. */
static void
nothing_left(void)
{
	daos_key_desc_t kds[8];
	daos_anchor_t anchor = {0};
	uint32_t nr = 8;
	char keys[512];
	d_iov_t iov;
	bool waiting;

	ok(dfs_sweep(t_dfs, &waiting));
	assert_false(waiting);
	assert_int_equal(memdaos_objects(t_coh), 1);
	d_iov_set(&iov, keys, sizeof(keys));
	ok(daos_obj_list_dkey(t_dfs->super_oh, DAOS_TX_NONE, &nr, kds,
			      &(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov}, &anchor, NULL));
	assert_int_equal(nr, 2);
	for (uint32_t i = 0; i < t_dfs->orphan_object_nr; i++) {
		daos_handle_t oh;
		bool empty;

		ok(object_open(t_dfs, orphan_object(t_dfs, i), &oh));
		ok(dir_is_empty(oh, DAOS_TX_NONE, &empty));
		assert_true(empty);
		ok(daos_obj_close(oh, NULL));
	}
}

/* Its handle closes while it still has the object. */
static void
other_dies(dfs_obj_t *obj)
{
	daos_handle_t coh = other->coh;

	ok(dfs_umount(other));
	ok(dfs_release(obj));
	ok(daos_cont_close(coh, NULL));
	other = t_client();
}

static void
test_renamed(void **state)
{
	dfs_obj_t *d = t_dir(NULL, "d"), *f;

	make("f", "one");
	f = file_open(other, "/f");
	ok(dfs_move(t_dfs, NULL, "f", d, "g", NULL));
	make("f", "another");
	ok(dfs_move(t_dfs, d, "g", d, "h", NULL));
	ok(dfs_move(t_dfs, NULL, "d", NULL, "e", NULL));
	put(f, 3, " two");
	ok(dfs_osetattr(other, f, &(struct stat){.st_mode = 0600}, DFS_SET_ATTR_MODE));
	ok(dfs_setxattr(other, f, "user.a", "b", 1, 0));
	holds(f, "one two", 1);
	t_content(d, "h", "one two");
	t_content(NULL, "f", "another");
	ok(dfs_release(f));
	ok(dfs_release(d));
	ok(dfs_remove(t_dfs, NULL, "e", true, NULL));
	ok(dfs_remove(t_dfs, NULL, "f", true, NULL));
	nothing_left();
}

static void
test_unlinked(void **state)
{
	for (int how = 0; how < 4; how++) {
		dfs_obj_t *f;
		bool waiting;

		make("f", "one");
		f = file_open(how % 2 == 0 ? other : t_dfs, "/f");
		if (how < 2) {
			ok(dfs_remove(t_dfs, NULL, "f", false, NULL));
			make("f", "another");
		} else {
			make("new", "another");
			ok(dfs_move(t_dfs, NULL, "new", NULL, "f", NULL));
		}
		ok(dfs_sweep(t_dfs, &waiting));
		holds(f, "one", 0);
		put(f, 3, " two");
		ok(dfs_sweep(t_dfs, &waiting));
		assert_true(waiting);
		holds(f, "one two", 0);
		t_content(NULL, "f", "another");
		ok(dfs_remove(t_dfs, NULL, "f", false, NULL));
		ok(dfs_release(f));
		assert_int_equal(memdaos_objects(t_coh), 1);
		nothing_left();
	}
}

static void
test_user_dies(void **state)
{
	dfs_obj_t *f;

	make("f", "one");
	f = file_open(other, "/f");
	ok(dfs_remove(t_dfs, NULL, "f", false, NULL));
	put(f, 3, " two");
	other_dies(f);
	nothing_left();
}

static int
die_after(enum mem_op op, void *arg)
{
	return (*(int *)arg)-- > 0 ? 0 : -DER_IO;
}

static void
test_remover_dies(void **state)
{
	for (int steps = 0, left = -1; left < 0; steps++) {
		make("f", "one");
		left = steps;
		memdaos_set_hook(die_after, &left);
		dfs_remove(other, NULL, "f", false, NULL);
		memdaos_set_hook(NULL, NULL);
		if (t_exists(NULL, "f") == 0) {
			t_content(NULL, "f", "one");
			ok(dfs_remove(t_dfs, NULL, "f", false, NULL));
		}
		nothing_left();
	}
}

static int
full(enum mem_op op, void *arg)
{
	return op == MEM_OP_UPDATE || op == MEM_OP_TX_COMMIT || op == MEM_OP_ARRAY_WRITE
		   ? -DER_NOSPACE
		   : 0;
}

static void
test_remove_from_full_pool(void **state)
{
	make("f", "one");
	memdaos_set_hook(full, NULL);
	ok(dfs_remove(t_dfs, NULL, "f", false, NULL));
	memdaos_set_hook(NULL, NULL);
	nothing_left();
}

static uint64_t
session_of(const dfs_t *dfs)
{
	uint64_t session;

	ok(dc_session_get(dfs->coh, &session));
	return session;
}

static int
lock(dfs_obj_t *obj, uint64_t first, uint64_t last, bool exclusive)
{
	const struct dfs_range_lock l = {
	    .first = first, .last = last, .exclusive = exclusive, .pid = 7};

	return dfs_locks_set(obj, &(struct dfs_locks){session_of(obj->dfs), &l, 1}, &l, NULL);
}

static void
test_locks(void **state)
{
	struct dfs_range_lock wanted = {.last = 100, .exclusive = true}, found;
	dfs_obj_t *mine, *theirs;

	make("f", "one");
	mine = file_open(t_dfs, "/f");
	theirs = file_open(other, "/f");
	ok(lock(theirs, 10, 19, false));
	ok(lock(mine, 0, 100, false));
	rc_is(lock(mine, 19, 19, true), EAGAIN);
	rc_is(lock(theirs, 50, 50, true), EAGAIN);
	ok(lock(mine, 20, 29, true));
	rc_is(dfs_lock_test(mine, session_of(t_dfs), &wanted, &found), EAGAIN);
	assert_true(found.first == 10 && found.last == 19 && found.pid == 7 && !found.exclusive);
	wanted.is_flock = true;
	ok(dfs_lock_test(mine, session_of(t_dfs), &wanted, &found));
	/* They hold under another name, and without one. */
	ok(dfs_move(t_dfs, NULL, "f", NULL, "g", NULL));
	rc_is(lock(theirs, 25, 25, false), EAGAIN);
	ok(dfs_remove(t_dfs, NULL, "g", false, NULL));
	rc_is(lock(theirs, 25, 25, false), EAGAIN);
	ok(dfs_locks_set(mine, &(struct dfs_locks){session_of(t_dfs)}, NULL, NULL));
	ok(lock(theirs, 0, 100, true));
	rc_is(lock(mine, 0, 0, false), EAGAIN);
	other_dies(theirs);
	ok(lock(mine, 0, 100, true));
	ok(dfs_release(mine));
	nothing_left();
}

static dfs_obj_t *delayed;

static int
delay_end_hook(enum mem_op op, void *arg)
{
	daos_range_t rg = {.rg_len = 4};
	d_iov_t iov;

	if (op != MEM_OP_FETCH || --*(int *)arg > 0)
		return 0;
	memdaos_set_hook(NULL, NULL);
	d_iov_set(&iov, "late", 4);
	ok(dfs_delay_end(other, delayed, &(dfs_iod_t){1, &rg}, &(d_sg_list_t){1, 0, &iov},
			 &(struct stat){.st_mode = 0600}, DFS_SET_ATTR_MODE));
	return 0;
}

static void
test_delayed_writes(void **state)
{
	const struct dfs_new what = {.mode = S_IFREG | 0644, .delayer = session_of(other)};
	struct stat st;
	int reads = 3;

	ok(dfs_create_as(other, NULL, "f", &what, &delayed, &st));
	if (in_array)
		t_promote(delayed);
	memdaos_set_hook(delay_end_hook, &reads);
	t_content(NULL, "f", "late");
	ok(dfs_stat(t_dfs, NULL, "f", &st));
	assert_int_equal(st.st_mode, S_IFREG | 0600);
	ok(dfs_release(delayed));
	ok(dfs_create_as(other, NULL, "g", &what, &delayed, &st));
	other_dies(delayed);
	t_content(NULL, "g", "");
}

static void
test_requests_of_a_small_file(void **state)
{
	const struct dfs_new what = {.mode = S_IFREG | 0644, .delayer = session_of(t_dfs)};
	daos_range_t rg = {.rg_len = 4};
	dfs_obj_t *f, *opened;
	daos_size_t got;
	struct stat st;
	char buf[8];
	d_iov_t iov;

	t_file(NULL, "first", "");
	memdaos_count_reset();
	ok(dfs_create_as(t_dfs, NULL, "f", &what, &f, &st));
	d_iov_set(&iov, "data", 4);
	ok(dfs_delay_end(t_dfs, f, &(dfs_iod_t){1, &rg}, &(d_sg_list_t){1, 0, &iov}, &st,
			 DFS_SET_ATTR_MODE | DFS_SET_ATTR_MTIME));
	ok(dfs_release(f));
	assert_int_equal(memdaos_count_all(), t_dfs->balanced ? 4 : 2);
	ok(dfs_lookup(other, "/f", O_RDONLY | O_PATH, &f, NULL, NULL));
	memdaos_count_reset();
	ok(dfs_reopen(f, DFS_REOPEN_READ, &opened));
	assert_true(dfs_read_known(opened, buf, sizeof(buf), 0, UINT64_MAX, &got));
	assert_true(got == 4 && memcmp(buf, "data", 4) == 0);
	ok(dfs_release(opened));
	assert_int_equal(memdaos_count_all(), 1);
	ok(dfs_release(f));
}

static int
setup(void **state)
{
	in_array = *state != NULL;
	t_setup(state);
	other = t_client();
	return 0;
}

static int
teardown(void **state)
{
	t_client_end(other);
	return t_teardown(state);
}

static int
pause_in_read(enum mem_op op, void *arg)
{
	if (op != MEM_OP_ARRAY_READ)
		return 0;
	memdaos_set_hook(NULL, NULL);
	memdaos_pause(60000000000ull);
	ok(dfs_remove(other, NULL, "f", false, NULL));
	return 0;
}

/* Others may have freed the file meanwhile, so the bytes count only if it can be claimed again. */
static void
test_paused_in_read(void **state)
{
	char buf[8];
	daos_size_t got;
	daos_event_t ev;
	bool done;

	ok(daos_event_init(&ev, DAOS_HDL_INVAL, NULL));
	for (int async = 0; async < 2; async++) {
		dfs_obj_t *obj;
		int rc;

		t_array_file(NULL, "f", "content");
		obj = file_open(t_dfs, "/f");
		holds(obj, "content", 1);
		memdaos_set_hook(pause_in_read, NULL);
		rc = io_buffer(t_dfs, obj, buf, sizeof(buf), 0, &got, false, async ? &ev : NULL);
		if (async) {
			ok(rc);
			ok(daos_event_test(&ev, DAOS_EQ_WAIT, &done));
			rc = ev.ev_error;
		}
		assert_int_equal(rc, async ? EIO : ESTALE); /* an event carries a DER code */
		ok(dfs_release(obj));
	}
	ok(daos_event_fini(&ev));
}

/* Each test runs on files in their entries, and on files in their arrays. */
#define T(_f)                                                                                      \
	{#_f, _f, setup, teardown, NULL},                                                          \
	{                                                                                          \
#_f "_array", _f, setup, teardown, &in_array                                       \
	}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    T(test_renamed),
	    T(test_unlinked),
	    T(test_user_dies),
	    T(test_remover_dies),
	    T(test_remove_from_full_pool),
	    T(test_locks),
	    T(test_delayed_writes),
	    cmocka_unit_test_setup_teardown(test_requests_of_a_small_file, setup, teardown),
	    cmocka_unit_test_setup_teardown(test_paused_in_read, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

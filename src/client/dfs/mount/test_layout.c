/* Containers of layout 3, their upgrade, and a sample of a migrated file. */
#include "client/dfs/core/superblock.h"
#include "client/dfs/test_dfs.h"

static void
value_write(daos_handle_t oh, const char *key, const char *akey, void *buf, size_t len, bool array)
{
	daos_recx_t recx = {.rx_nr = len};
	daos_iod_t iod = {.iod_type = array ? DAOS_IOD_ARRAY : DAOS_IOD_SINGLE,
			  .iod_size = array ? 1 : len,
			  .iod_nr = 1,
			  .iod_recxs = array ? &recx : NULL};
	d_iov_t dkey, iov;

	d_iov_set(&dkey, (void *)key, strlen(key));
	d_iov_set(&iod.iod_name, (void *)akey, strlen(akey));
	d_iov_set(&iov, buf, len);
	ok(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &(d_sg_list_t){1, 0, &iov}, NULL));
}

/* Store an entry as a client of layout 3 does. */
static void
entry_shorten(struct slot s)
{
	uint8_t buf[DFS_INODE_BYTES];
	struct dfs_entry e;

	ok(entry_read(s, DAOS_TX_NONE, NULL, &e));
	ok(entry_remove(s, DAOS_TX_NONE, &e));
	entry_encode(&e, buf);
	value_write(s.oh, s.key, INODE_AKEY, buf, DFS_INODE_3_BYTES, true);
}

/* Layout 3 has data only in arrays. */
static void
array_file(dfs_obj_t *dir, const char *name, const char *text)
{
	dfs_obj_t *f;

	t_file(dir, name, text);
	ok(dfs_lookup_rel(t_dfs, dir, name, O_RDWR, &f, NULL, NULL));
	ok(dfs_punch(t_dfs, f, 2 * DFS_SMALL_MAX, DFS_MAX_FSIZE));
	ok(dfs_punch(t_dfs, f, strlen(text), DFS_MAX_FSIZE));
	ok(dfs_release(f));
	assert_true(memdaos_object_exists(t_coh, t_oid(dir, name)));
}

static void
remount(void)
{
	ok(dfs_umount(t_dfs));
	ok(dfs_mount(t_poh, t_coh, O_RDWR, &t_dfs));
}

static int
setup(void **state)
{
	dfs_obj_t *d;

	t_setup(state);
	d = t_dir(NULL, "d");
	ok(dfs_mkdir(t_dfs, d, "sub", 0755, 0));
	array_file(d, "f", "old");
	entry_shorten(slot_in(d->inode, "f"));
	entry_shorten(slot_in(d->inode, "sub"));
	entry_shorten(slot_in(t_dfs->root->inode, "d"));
	entry_shorten((struct slot){t_dfs->super_oh, ROOT_NAME});
	value_write(t_dfs->super_oh, "DFS_SB_METADATA", "DFS_LAYOUT_VERSION", &(uint16_t){3}, 2,
		    false);
	ok(dfs_release(d));
	remount();
	return 0;
}

static int
link_f(void)
{
	dfs_obj_t *f;
	int rc;

	ok(dfs_lookup(t_dfs, "/d/f", O_RDONLY, &f, NULL, NULL));
	rc = dfs_link(t_dfs, f, NULL, "link");
	ok(dfs_release(f));
	return rc;
}

static void
test_read_only(void **state)
{
	dfs_obj_t *d, *obj;

	ok(dfs_lookup(t_dfs, "/d", O_RDONLY, &d, NULL, NULL));
	t_content(d, "f", "old");
	rc_is(dfs_chmod(t_dfs, d, "f", 0600), EROFS);
	rc_is(link_f(), EROFS);
	rc_is(dfs_open(t_dfs, d, "g", S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &obj), EROFS);
	rc_is(dfs_move(t_dfs, d, "f", d, "g", NULL), EROFS);
	rc_is(dfs_remove(t_dfs, NULL, "d", true, NULL), EROFS);
	t_content(d, "f", "old");
	ok(dfs_release(d));
}

static int
stop_after(enum mem_op op, void *arg)
{
	return op != MEM_OP_UPDATE || (*(int *)arg)-- > 0 ? 0 : -DER_IO;
}

static int
upgrade(int update_nr)
{
	int rc;

	memdaos_set_hook(stop_after, &update_nr);
	rc = dfs_cont_upgrade(t_poh, t_coh, &(struct dfs_upgrade){0});
	memdaos_set_hook(NULL, NULL);
	remount();
	return rc;
}

static void
test_upgrade_in_steps(void **state)
{
	struct stat was, st;
	dfs_obj_t *d;
	int runs = 0;

	ok(dfs_stat(t_dfs, NULL, "d", &was));
	while (upgrade(2) != 0) {
		assert_in_range(++runs, 1, 3);
		ok(dfs_lookup(t_dfs, "/d", O_RDONLY, &d, NULL, NULL));
		t_content(d, "f", "old");
		ok(dfs_release(d));
	}
	assert_int_not_equal(runs, 0);
	ok(upgrade(1));
	ok(link_f());
	t_content(NULL, "link", "old");
	ok(dfs_stat(t_dfs, NULL, "d", &st));
	assert_memory_equal(&was, &st, sizeof(st));
	t_file(NULL, "small", "x");
	assert_false(memdaos_object_exists(t_coh, t_oid(NULL, "small")));
}

static void
test_stored_migrated_inode(void **state)
{
	static const uint8_t stored[DFS_INODE_BYTES] = {
	    [1] = 0x80, [4] = 7, [44] = 0xff, 0xff, 0, OR_RS_4P2, [72] = 5, 0,    0x34,
	    0x12,       4,       3,           2,    1, [88] = 3,  0,        0x30, [120] = 9};
	uint8_t again[DFS_INODE_BYTES];
	struct dfs_entry e;

	ok(entry_decode(stored, &e));
	assert_true(e.oid.lo == 7 && e.body_len == 5 && entry_array(&e).lo == 9);
	assert_int_equal(entry_array(&e).hi, 0x0da3123401020304);
	assert_int_equal(daos_obj_id2ord(entry_array(&e)), OR_RS_4P2);
	entry_encode(&e, again);
	assert_memory_equal(again, stored, sizeof(stored));
}

#define T(_f) cmocka_unit_test_setup_teardown(_f, setup, t_teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {T(test_read_only), T(test_upgrade_in_steps),
					   T(test_stored_migrated_inode)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

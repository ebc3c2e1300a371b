/* Remove, rename, exchange: every combination of kinds, races, and a stop after each step. */
#include "client/dfs/test_dfs.h"

/* --- remove --- */

static void
test_remove(void **state)
{
	dfs_obj_t *d = t_dir(NULL, "d"), *e = t_dir(d, "e"), *obj;
	daos_obj_id_t oid, got;

	t_array_file(e, "f", "x");
	t_link(d, "l", "nowhere");
	oid = t_oid(e, "f");
	assert_true(memdaos_object_exists(t_coh, oid));
	rc_is(dfs_remove(t_dfs, NULL, "d", false, NULL), ENOTEMPTY);
	rc_is(dfs_remove(t_dfs, d, "e", false, NULL), ENOTEMPTY);
	rc_is(dfs_remove(t_dfs, d, "x", false, NULL), ENOENT);
	ok(dfs_remove(t_dfs, d, "l", false, NULL));
	ok(dfs_remove(t_dfs, e, "f", false, &got));
	assert_true(same_oid(oid, got));
	assert_false(memdaos_object_exists(t_coh, oid));
	ok(dfs_remove(t_dfs, d, "e", false, NULL));
	ok(dfs_remove(t_dfs, NULL, "d", false, NULL));
	rc_is(dfs_lookup(t_dfs, "/d", O_RDONLY, &obj, NULL, NULL), ENOENT);
	ok(dfs_release(e));
	ok(dfs_release(d));
	assert_int_equal(memdaos_objects(t_coh), 1); /* the superblock */
}

static void
test_remove_tree(void **state)
{
	dfs_obj_t *d = t_dir(NULL, "d"), *sub;
	char name[32];
	int i, j;

	for (i = 0; i < 5; i++) {
		snprintf(name, sizeof(name), "sub%d", i);
		sub = t_dir(d, name);
		for (j = 0; j < 150; j++) {
			snprintf(name, sizeof(name), "f%d", j);
			t_file(sub, name, "1");
		}
		ok(dfs_release(sub));
	}
	ok(dfs_release(d));
	memdaos_set_page(7, true);
	ok(dfs_remove(t_dfs, NULL, "d", true, NULL));
	rc_is(t_exists(NULL, "d"), ENOENT);
	assert_int_equal(memdaos_objects(t_coh), 1);
}

static void
test_remove_costs(void **state)
{
	t_file(NULL, "f", "x");
	memdaos_count_reset();
	ok(dfs_remove(t_dfs, NULL, "f", false, NULL));
	assert_int_equal(memdaos_count(t_dfs->balanced ? MEM_OP_TX_COMMIT : MEM_OP_PUNCH_DKEYS), 1);
	assert_int_equal(memdaos_count_all(), t_dfs->balanced ? 2 : 1);
}

/* --- rename --- */

static void
make(dfs_obj_t *dir, const char *name, char kind)
{
	dfs_obj_t *obj;

	switch (kind) {
	case 'f':
		t_array_file(dir, name, name);
		break;
	case 'l':
		t_link(dir, name, "somewhere");
		break;
	case 'd':
	case 'D': /* with something inside */
		obj = t_dir(dir, name);
		if (kind == 'D')
			t_file(obj, "inside", "x");
		ok(dfs_release(obj));
		break;
	default: /* nothing */
		break;
	}
}

static const struct {
	char src, dst;
	int rc;
} matrix[] = {
    {'-', '-', ENOENT},  {'-', 'f', ENOENT},    {'f', '-', 0},         {'f', 'f', 0},
    {'f', 'l', 0},       {'f', 'd', EISDIR},    {'f', 'D', EISDIR},    {'l', '-', 0},
    {'l', 'f', 0},       {'l', 'l', 0},         {'l', 'd', EISDIR},    {'l', 'D', EISDIR},
    {'d', '-', 0},       {'d', 'd', 0},         {'D', 'd', 0},         {'d', 'f', ENOTDIR},
    {'d', 'l', ENOTDIR}, {'d', 'D', ENOTEMPTY}, {'D', 'D', ENOTEMPTY}, {'D', '-', 0},
};

static void
test_rename_matrix(void **state)
{
	size_t i, same;

	for (i = 0; i < sizeof(matrix) / sizeof(matrix[0]); i++) {
		for (same = 0; same < 2; same++) {
			dfs_obj_t *a = t_dir(NULL, "a"), *b = same ? a : t_dir(NULL, "b");
			daos_obj_id_t src = {0}, dst = {0}, gone = {0}, now_there;
			struct stat st;

			make(a, "src", matrix[i].src);
			make(b, "dst", matrix[i].dst);
			if (matrix[i].src != '-')
				src = t_oid(a, "src");
			if (matrix[i].dst != '-')
				dst = t_oid(b, "dst");
			rc_is(dfs_move(t_dfs, a, "src", b, "dst", &gone), matrix[i].rc);
			if (matrix[i].rc == 0) {
				rc_is(t_exists(a, "src"), ENOENT);
				now_there = t_oid(b, "dst");
				assert_true(same_oid(src, now_there));
				ok(dfs_stat(t_dfs, b, "dst", &st));
				assert_int_equal(st.st_mode & S_IFMT, matrix[i].src == 'f' ? S_IFREG
								      : matrix[i].src == 'l'
									  ? S_IFLNK
									  : S_IFDIR);
				if (matrix[i].dst == 'f' || matrix[i].dst == 'd') {
					assert_true(same_oid(gone, dst));
					assert_false(memdaos_object_exists(t_coh, dst));
				} else {
					assert_true(daos_obj_id_is_nil(gone));
				}
			} else {
				if (matrix[i].src != '-')
					assert_true(same_oid(src, t_oid(a, "src")));
				if (matrix[i].dst != '-')
					assert_true(same_oid(dst, t_oid(b, "dst")));
			}
			ok(dfs_release(a));
			if (!same)
				ok(dfs_release(b));
			ok(dfs_remove(t_dfs, NULL, "a", true, NULL));
			if (!same)
				ok(dfs_remove(t_dfs, NULL, "b", true, NULL));
			assert_int_equal(memdaos_objects(t_coh), 1);
		}
	}
}

static void
test_rename_special(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a"), *b = t_dir(a, "b"), *c = t_dir(b, "c"), *obj;
	daos_obj_id_t oid;

	/* into itself, at any depth */
	rc_is(dfs_move(t_dfs, NULL, "a", a, "x", NULL), EINVAL);
	rc_is(dfs_move(t_dfs, NULL, "a", b, "x", NULL), EINVAL);
	rc_is(dfs_move(t_dfs, NULL, "a", c, "x", NULL), EINVAL);
	ok(dfs_lookup(t_dfs, "/a/b/c", O_RDWR, &obj, NULL, NULL));
	rc_is(dfs_move(t_dfs, NULL, "a", obj, "x", NULL), EINVAL);
	ok(dfs_release(obj));
	/* onto itself is nothing */
	t_array_file(a, "f", "x");
	oid = t_oid(a, "f");
	ok(dfs_move(t_dfs, a, "f", a, "f", NULL));
	assert_true(memdaos_object_exists(t_coh, oid));
	/* a parent as target is a directory with something in it */
	rc_is(dfs_move(t_dfs, b, "c", a, "b", NULL), ENOTEMPTY);
	rc_is(dfs_move(t_dfs, a, "..", a, "x", NULL), EINVAL);
	ok(dfs_lookup(t_dfs, "/a/f", O_RDONLY, &obj, NULL, NULL));
	rc_is(dfs_move(t_dfs, NULL, "a", obj, "x", NULL), ENOTDIR);
	ok(dfs_release(obj));
	/* a moved directory is where it was moved to, for its open handle too */
	ok(dfs_move(t_dfs, b, "c", NULL, "c", NULL));
	ok(dfs_update_parent(c, a, "c"));
	ok(dfs_ostat(t_dfs, c, &(struct stat){0}));
	ok(dfs_release(c));
	ok(dfs_release(b));
	ok(dfs_release(a));
}

static void
test_rename_carries(void **state)
{
	char value[64], list[128];
	struct stat before, after;
	daos_size_t size;
	dfs_obj_t *src, *dst;

	t_file(NULL, "src", "data");
	t_file(NULL, "dst", "old");
	ok(dfs_lookup(t_dfs, "/src", O_RDWR, &src, NULL, NULL));
	ok(dfs_lookup(t_dfs, "/dst", O_RDWR, &dst, NULL, NULL));
	ok(dfs_setxattr(t_dfs, src, "user.a", "from src", 8, 0));
	ok(dfs_setxattr(t_dfs, src, "user.both", "src", 3, 0));
	ok(dfs_setxattr(t_dfs, src, "user.empty", NULL, 0, 0));
	ok(dfs_setxattr(t_dfs, dst, "user.both", "dst is longer", 13, 0));
	ok(dfs_setxattr(t_dfs, dst, "user.stale", "x", 1, 0));
	ok(dfs_chmod(t_dfs, NULL, "src", 0751));
	ok(dfs_ostat(t_dfs, src, &before));
	ok(dfs_move(t_dfs, NULL, "src", NULL, "dst", NULL));
	ok(dfs_ostat(t_dfs, dst, &after));
	assert_true(after.st_nlink == 0 && after.st_size == 3);
	ok(dfs_release(dst));
	ok(dfs_ostat(t_dfs, src, &after));
	assert_int_equal(after.st_mode, before.st_mode);
	assert_int_equal(after.st_ino, before.st_ino);
	assert_int_equal(after.st_mtim.tv_nsec, before.st_mtim.tv_nsec);
	size = sizeof(value);
	ok(dfs_getxattr(t_dfs, src, "user.a", value, &size));
	assert_int_equal(size, 8);
	assert_memory_equal(value, "from src", 8);
	size = sizeof(value);
	ok(dfs_getxattr(t_dfs, src, "user.both", value, &size));
	assert_int_equal(size, 3);
	size = sizeof(value);
	ok(dfs_getxattr(t_dfs, src, "user.empty", value, &size));
	assert_int_equal(size, 0);
	size = sizeof(value);
	rc_is(dfs_getxattr(t_dfs, src, "user.stale", value, &size), ENODATA);
	size = sizeof(list);
	ok(dfs_listxattr(t_dfs, src, list, &size));
	assert_int_equal(size, strlen("user.a") + strlen("user.both") + strlen("user.empty") + 3);
	ok(dfs_release(src));
	t_content(NULL, "dst", "data");
	/* links: the target, also when a longer one is replaced */
	t_link(NULL, "long", "a/rather/long/target");
	t_link(NULL, "short", "t");
	ok(dfs_move(t_dfs, NULL, "short", NULL, "long", NULL));
	ok(dfs_lookup(t_dfs, "/long", O_RDONLY | O_NOFOLLOW, &src, NULL, NULL));
	size = sizeof(value);
	ok(dfs_get_symlink_value(src, value, &size));
	assert_string_equal(value, "t");
	ok(dfs_release(src));
}

static void
test_rename_many_xattrs(void **state)
{
	char name[300], value[DFS_MAX_XATTR_LEN];
	daos_size_t size;
	dfs_obj_t *obj;
	int i;

	t_file(NULL, "f", "x");
	ok(dfs_lookup(t_dfs, "/f", O_RDWR, &obj, NULL, NULL));
	memset(value, 'v', sizeof(value));
	for (i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "user.%0*d", i == 0 ? 250 : 20, i);
		ok(dfs_setxattr(t_dfs, obj, name, value, i == 1 ? sizeof(value) : (daos_size_t)i,
				0));
	}
	memdaos_set_page(3, true);
	ok(dfs_move(t_dfs, NULL, "f", NULL, "g", NULL));
	ok(dfs_update_parent(obj, obj, "g"));
	for (i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "user.%0*d", i == 0 ? 250 : 20, i);
		size = 0;
		ok(dfs_getxattr(t_dfs, obj, name, NULL, &size));
		assert_int_equal(size, i == 1 ? sizeof(value) : (daos_size_t)i);
	}
	ok(dfs_release(obj));
}

/* --- stopping after each step --- */

struct stop {
	int after; /* changes that are still made */
	int seen;
};

static bool
is_change(enum mem_op op)
{
	return op == MEM_OP_UPDATE || op == MEM_OP_PUNCH_OBJ || op == MEM_OP_PUNCH_DKEYS ||
	       op == MEM_OP_PUNCH_AKEYS || op == MEM_OP_TX_COMMIT;
}

static int
stop_hook(enum mem_op op, void *arg)
{
	struct stop *s = arg;

	if (!is_change(op))
		return 0;
	return s->seen++ < s->after ? 0 : -DER_IO;
}

/* However far it came, the file has the old name or the new one, never both and never none. */
static void
test_rename_crash(void **state)
{
	struct stop s = {0};
	int rc;

	for (s.after = 0; s.after < 10; s.after++) {
		t_file(NULL, "src", "moved");
		t_file(NULL, "dst", "old");
		s.seen = 0;
		memdaos_set_hook(stop_hook, &s);
		rc = dfs_move(t_dfs, NULL, "src", NULL, "dst", NULL);
		memdaos_set_hook(NULL, NULL);
		if (t_exists(NULL, "src") == 0) {
			t_content(NULL, "src", "moved");
			t_content(NULL, "dst", "old");
			ok(dfs_remove(t_dfs, NULL, "src", false, NULL));
		} else {
			t_content(NULL, "dst", "moved");
		}
		ok(dfs_remove(t_dfs, NULL, "dst", false, NULL));
		if (rc == 0)
			break;
	}
	assert_int_equal(s.after, 1);
}

static void
test_remove_crash(void **state)
{
	struct stop s = {0};
	int rc;

	for (s.after = 0; s.after < 10; s.after++) {
		t_file(NULL, "f", "content");
		s.seen = 0;
		memdaos_set_hook(stop_hook, &s);
		rc = dfs_remove(t_dfs, NULL, "f", false, NULL);
		memdaos_set_hook(NULL, NULL);
		if (t_exists(NULL, "f") == 0)
			t_content(NULL, "f", "content");
		if (rc == 0)
			break;
	}
	assert_int_equal(s.after, 1);
}

/* --- somebody else in between --- */

struct other {
	int seen; /* changes */
	void (*act)(void);
};

static dfs_t *o_dfs; /* the other mount */

static int
other_hook(enum mem_op op, void *arg)
{
	struct other *o = arg;

	if (is_change(op) && o->seen++ == 0) {
		memdaos_set_hook(NULL, NULL);
		o->act();
	}
	return 0;
}

/* act() happens right before the first change that is made between these two. */
static void
with(struct other *o, void (*act)(void))
{
	*o = (struct other){.act = act};
	ok(dfs_mount(t_poh, t_coh, O_RDWR, &o_dfs));
	memdaos_set_hook(other_hook, o);
}

static void
without(const struct other *o)
{
	memdaos_set_hook(NULL, NULL);
	assert_int_equal(o->seen, 1);
	ok(dfs_umount(o_dfs));
}

static void
act_unlink(void)
{
	ok(dfs_remove(o_dfs, NULL, "src", false, NULL));
}

static void
act_rename(void)
{
	ok(dfs_move(o_dfs, NULL, "src", NULL, "theirs", NULL));
}

static void
act_create_dst(void)
{
	t_file(NULL, "dst", "theirs");
}

static void
act_remove_dst(void)
{
	ok(dfs_remove(o_dfs, NULL, "dst", false, NULL));
}

static int
move_with(void (*act)(void))
{
	struct other o;
	int rc;

	with(&o, act);
	rc = dfs_move(t_dfs, NULL, "src", NULL, "dst", NULL);
	without(&o);
	return rc;
}

static void
test_rename_races(void **state)
{
	daos_obj_id_t oid;

	/* what is to be renamed is unlinked: nothing is left */
	t_file(NULL, "src", "x");
	oid = t_oid(NULL, "src");
	rc_is(move_with(act_unlink), ENOENT);
	rc_is(t_exists(NULL, "dst"), ENOENT);
	assert_false(memdaos_object_exists(t_coh, oid));
	/* it is renamed to something else: that holds, and there is one name */
	t_file(NULL, "src", "x");
	rc_is(move_with(act_rename), ENOENT);
	rc_is(t_exists(NULL, "dst"), ENOENT);
	t_content(NULL, "theirs", "x");
	ok(dfs_remove(t_dfs, NULL, "theirs", false, NULL));
	/* and what would have been replaced stays */
	t_file(NULL, "src", "x");
	t_file(NULL, "dst", "not replaced");
	rc_is(move_with(act_rename), ENOENT);
	t_content(NULL, "theirs", "x");
	t_content(NULL, "dst", "not replaced");
	ok(dfs_remove(t_dfs, NULL, "theirs", false, NULL));
	ok(dfs_remove(t_dfs, NULL, "dst", false, NULL));
	/* the target appears meanwhile: it is replaced */
	t_file(NULL, "src", "mine");
	ok(move_with(act_create_dst));
	t_content(NULL, "dst", "mine");
	/* the target goes meanwhile */
	t_file(NULL, "src", "mine again");
	ok(move_with(act_remove_dst));
	t_content(NULL, "dst", "mine again");
	ok(dfs_remove(t_dfs, NULL, "dst", false, NULL));
	assert_int_equal(memdaos_objects(t_coh), 1);
}

/* Two replace the same file: the object that was in between goes, too. */
static void
act_replace_dst(void)
{
	t_file(NULL, "other", "theirs");
	ok(dfs_move(o_dfs, NULL, "other", NULL, "dst", NULL));
}

static void
test_replace_race(void **state)
{
	t_file(NULL, "src", "mine");
	t_file(NULL, "dst", "old");
	ok(move_with(act_replace_dst));
	t_content(NULL, "dst", "mine");
	ok(dfs_remove(t_dfs, NULL, "dst", false, NULL));
	assert_int_equal(memdaos_objects(t_coh), 1);
}

static void
act_link_dst(void)
{
	t_link(NULL, "link", "elsewhere");
	ok(dfs_move(o_dfs, NULL, "link", NULL, "dst", NULL));
}

/* Attributes are changed of a name that gets another object at that moment: that stays. */
static void
test_attr_race(void **state)
{
	struct other o;
	struct stat st;
	int rc;

	t_file(NULL, "dst", "old");
	dfs_closings_send(t_dfs, &(bool){false});
	with(&o, act_replace_dst);
	rc = dfs_chown(t_dfs, NULL, "dst", 7, 7, 0);
	without(&o);
	rc_is(rc, ENOENT);
	t_content(NULL, "dst", "theirs");
	dfs_closings_send(t_dfs, &(bool){false});
	with(&o, act_link_dst);
	rc = dfs_chmod(t_dfs, NULL, "dst", 0600);
	without(&o);
	rc_is(rc, ENOENT);
	ok(dfs_stat(t_dfs, NULL, "dst", &st));
	assert_true(S_ISLNK(st.st_mode));
}

/* The name that is removed gets something else at that moment: that is what is removed, a file with
 * its object; a directory is not a file, and stays. */
static void
act_mkdir_dst(void)
{
	dfs_obj_t *d;

	ok(dfs_remove(o_dfs, NULL, "dst", false, NULL));
	d = t_dir(NULL, "dst");
	t_file(d, "f", "x");
	ok(dfs_release(d));
}

static void
test_unlink_race(void **state)
{
	struct dfs_entry e;
	struct other o;
	int rc;

	t_file(NULL, "dst", "old");
	with(&o, act_replace_dst);
	rc = dfs_remove(t_dfs, NULL, "dst", false, NULL);
	without(&o);
	ok(rc);
	rc_is(t_exists(NULL, "dst"), ENOENT);
	assert_int_equal(memdaos_objects(t_coh), 1);
	t_file(NULL, "dst", "old");
	with(&o, act_mkdir_dst);
	rc = dfs_unlink(t_dfs, NULL, "dst", false, &e);
	without(&o);
	rc_is(rc, EISDIR);
	ok(dfs_remove(t_dfs, NULL, "dst", true, NULL));
	t_file(NULL, "dst", "old");
	with(&o, act_remove_dst);
	rc = dfs_remove(t_dfs, NULL, "dst", false, NULL);
	without(&o);
	rc_is(rc, ENOENT);
}

/* --- directories, with somebody else in between --- */

static dfs_obj_t *o_dir; /* opened before */

static void
act_fill(void)
{
	dfs_obj_t *f;

	ok(dfs_open(o_dfs, o_dir, "f", S_IFREG | 0644, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &f));
	ok(dfs_release(f));
}

/* Whoever creates something in a directory that is being removed keeps it, and the directory. */
static void
test_rmdir_fill(void **state)
{
	struct other o;
	int rc;

	for (int replace = 0; replace < 2; replace++) {
		o_dir = t_dir(NULL, "d");
		ok(dfs_release(t_dir(NULL, "e")));
		with(&o, act_fill);
		rc = replace ? dfs_move(t_dfs, NULL, "e", NULL, "d", NULL)
			     : dfs_remove(t_dfs, NULL, "d", false, NULL);
		without(&o);
		rc_is(rc, ENOTEMPTY);
		ok(t_exists(o_dir, "f"));
		assert_true(same_oid(t_oid(NULL, "d"), o_dir->oid));
		ok(dfs_release(o_dir));
		ok(dfs_remove(t_dfs, NULL, "d", true, NULL));
		ok(dfs_remove(t_dfs, NULL, "e", true, NULL));
	}
}

static void
act_remove_dir(void)
{
	ok(dfs_remove(o_dfs, NULL, "d", false, NULL));
}

/* The other way round: nothing comes into a directory that is gone. */
static void
test_fill_removed(void **state)
{
	dfs_obj_t *d = t_dir(NULL, "d");
	struct dfs_entry e;
	struct other o;
	int rc;

	t_file(NULL, "f", "x");
	with(&o, act_remove_dir);
	rc = dfs_move(t_dfs, NULL, "f", d, "f", NULL);
	without(&o);
	rc_is(rc, ENOENT);
	t_content(NULL, "f", "x");
	ok(dfs_release(d));
	d = t_dir(NULL, "d");
	ok(dfs_entry_get(t_dfs, NULL, "d", &e));
	with(&o, act_remove_dir);
	rc = dfs_mkdir(t_dfs, d, "sub", 0755, 0);
	without(&o);
	rc_is(rc, ENOENT);
	/* until it is there again, as a rollback to a snapshot brings it back */
	ok(entry_insert(slot_in(t_dfs->root->inode, "d"), DAOS_TX_NONE, &e, NULL));
	ok(dfs_mkdir(t_dfs, d, "sub", 0755, 0));
	ok(t_exists(d, "sub"));
	ok(dfs_release(d));
}

static void
act_remove_dir_long_ago(void)
{
	act_remove_dir();
	memdaos_forget(t_coh);
	o_dir->inode->sure_ns = 0;
}

/* Nor when that was so long ago that the servers have forgotten it. */
static void
test_fill_removed_long_ago(void **state)
{
	dfs_obj_t *f;
	struct other o;
	int rc;

	o_dir = t_dir(NULL, "d");
	ok(dfs_mount(t_poh, t_coh, O_RDWR, &o_dfs));
	act_remove_dir_long_ago();
	ok(dfs_umount(o_dfs));
	rc_is(dfs_mkdir(t_dfs, o_dir, "sub", 0755, 0), ENOENT);
	ok(dfs_release(o_dir));
	/* during a creation that took very long */
	o_dir = t_dir(NULL, "d");
	with(&o, act_remove_dir_long_ago);
	rc = dfs_open(t_dfs, o_dir, "f", S_IFREG | 0644, O_CREAT | O_RDWR, 0, 0, NULL, &f);
	without(&o);
	rc_is(rc, ENOENT);
	assert_int_equal(memdaos_objects(t_coh), 1);
	ok(dfs_release(o_dir));
	/* one that another mount renamed is there */
	o_dir = t_dir(NULL, "d");
	o_dfs = t_client();
	ok(dfs_move(o_dfs, NULL, "d", NULL, "e", NULL));
	t_client_end(o_dfs);
	o_dir->inode->sure_ns = 0;
	ok(dfs_mkdir(t_dfs, o_dir, "sub", 0755, 0));
	ok(dfs_release(o_dir));
}

static void
act_cross(void)
{
	dfs_obj_t *a;

	ok(dfs_lookup(o_dfs, "/a", O_RDWR, &a, NULL, NULL));
	ok(dfs_move(o_dfs, NULL, "b", a, "b", NULL));
	ok(dfs_release(a));
}

static void
act_cross_exchange(void)
{
	dfs_obj_t *a;

	ok(dfs_lookup(o_dfs, "/a", O_RDWR, &a, NULL, NULL));
	ok(dfs_exchange(o_dfs, NULL, "b", a, "x"));
	ok(dfs_release(a));
}

/* Two renames that would put two directories into each other, out of everybody's reach. */
static void
test_rename_crossing(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a"), *b = t_dir(NULL, "b"), *c = t_dir(b, "c");
	struct other o;
	int rc;

	t_file(a, "x", "x");
	with(&o, act_cross);
	rc = dfs_move(t_dfs, NULL, "a", c, "a", NULL);
	without(&o);
	rc_is(rc, EINVAL);
	ok(t_exists(NULL, "a"));
	assert_true(same_oid(t_oid(a, "b"), b->oid));
	/* what is known of the way to c is out of date: found all the same */
	rc_is(dfs_move(t_dfs, NULL, "a", c, "a", NULL), EINVAL);
	ok(dfs_move(t_dfs, a, "b", NULL, "b", NULL));
	with(&o, act_cross_exchange);
	rc = dfs_exchange(t_dfs, NULL, "a", b, "c");
	without(&o);
	rc_is(rc, EINVAL);
	assert_true(same_oid(t_oid(a, "x"), b->oid));
	t_content(NULL, "b", "x");
	ok(dfs_release(c));
	ok(dfs_release(b));
	ok(dfs_release(a));
}

/* A directory above the target was renamed: the way to it is out of date, but leads nowhere bad. */
static void
test_rename_old_way(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a"), *b = t_dir(a, "b"), *d = t_dir(NULL, "d");

	ok(dfs_release(t_dir(d, "e")));
	ok(dfs_move(t_dfs, NULL, "a", NULL, "new", NULL));
	ok(dfs_move(t_dfs, NULL, "d", b, "d", NULL));
	assert_true(same_oid(t_oid(b, "d"), d->oid));
	ok(dfs_release(d));
	ok(dfs_release(b));
	ok(dfs_release(a));
}

/* A tree that is moved below a renamed directory is not searched. */
static void
test_rename_told(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a"), *b = t_dir(a, "b"), *d = t_dir(NULL, "d");
	char name[16];

	for (int i = 0; i < 100; i++) {
		snprintf(name, sizeof(name), "f%d", i);
		t_file(d, name, "x");
	}
	ok(dfs_move(t_dfs, NULL, "a", NULL, "new", NULL));
	memdaos_count_reset();
	ok(dfs_move(t_dfs, NULL, "d", b, "d", NULL));
	/* the two names, the way up, and whether b is there */
	assert_int_equal(memdaos_count(MEM_OP_FETCH), 5);
	assert_int_equal(memdaos_count(MEM_OP_LIST_DKEY), 0);
	ok(dfs_release(d));
	ok(dfs_release(b));
	ok(dfs_release(a));
}

static dfs_obj_t *placed;

static int
place_hook(enum mem_op op, void *arg)
{
	if (op == MEM_OP_FETCH)
		inode_rename(t_dfs, placed->inode, t_dfs->root->inode, "b");
	return 0;
}

/* Another thread of the mount renames the target directory while the way to it is looked at. */
static void
test_rename_target_placed(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a");

	placed = t_dir(a, "b");
	ok(dfs_release(t_dir(NULL, "d")));
	ok(dfs_move(t_dfs, a, "b", NULL, "b", NULL));
	memdaos_set_hook(place_hook, NULL);
	ok(dfs_move(t_dfs, NULL, "d", placed, "d", NULL));
	memdaos_set_hook(NULL, NULL);
	ok(t_exists(placed, "d"));
	ok(dfs_release(placed));
	ok(dfs_release(a));
}

/* Two directories that were in each other by turns, renamed by others: no way goes in a circle. */
static void
test_ways_no_circle(void **state)
{
	dfs_obj_t *x = t_dir(NULL, "x"), *y = t_dir(NULL, "y");

	inode_rename(t_dfs, x->inode, y->inode, "x");
	inode_rename(t_dfs, y->inode, x->inode, "y");
	assert_false(inode_is_below(y->inode, t_dfs->root_oid));
	assert_true(inode_is_below(y->inode, x->oid));
	assert_false(inode_is_below(x->inode, y->oid));
	ok(dfs_release(x));
	ok(dfs_release(y));
}

/* Another mount turns a/b/c into c/a/b. This one forgets b's parent, but b has never moved. */
static void
test_unmoved_in_cycle(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a"), *b = t_dir(a, "b"), *c = t_dir(b, "c"), *dir;
	struct stat st;

	ok(dfs_mount(t_poh, t_coh, O_RDWR, &o_dfs));
	ok(dfs_lookup(o_dfs, "/a/b", O_RDWR, &dir, NULL, NULL));
	ok(dfs_move(o_dfs, dir, "c", NULL, "c", NULL));
	ok(dfs_release(dir));
	ok(dfs_lookup(o_dfs, "/c", O_RDWR, &dir, NULL, NULL));
	ok(dfs_move(o_dfs, NULL, "a", dir, "a", NULL));
	ok(dfs_release(dir));
	ok(dfs_umount(o_dfs));

	ok(dfs_ostat(t_dfs, a, &st));
	t_file(NULL, "f", "x");
	ok(dfs_move(t_dfs, NULL, "f", b, "f", NULL));
	t_content(b, "f", "x");
	ok(dfs_ostat(t_dfs, b, &st));
	ok(dfs_ostat(t_dfs, c, &st));
	ok(dfs_release(c));
	ok(dfs_release(b));
	ok(dfs_release(a));
}

/* A rename by an older version that was interrupted left both names: another one mends that. */
static void
test_rename_both_names(void **state)
{
	dfs_obj_t *d = t_dir(NULL, "old");
	struct dfs_entry e;

	ok(dfs_entry_get(t_dfs, NULL, "old", &e));
	ok(entry_insert(slot_in(t_dfs->root->inode, "new"), DAOS_TX_NONE, &e, NULL));
	t_file(d, "f", "x");
	ok(dfs_move(t_dfs, NULL, "old", NULL, "new", NULL));
	rc_is(t_exists(NULL, "old"), ENOENT);
	assert_true(same_oid(t_oid(NULL, "new"), d->oid));
	t_content(d, "f", "x");
	ok(dfs_release(d));
}

/* --- exchange --- */

static void
test_exchange(void **state)
{
	dfs_obj_t *a = t_dir(NULL, "a"), *b = t_dir(a, "b"), *obj;
	char value[32];
	daos_size_t size;
	struct stat st;

	t_file(a, "f", "in a");
	t_file(b, "g", "in b");
	ok(dfs_lookup(t_dfs, "/a/f", O_RDWR, &obj, NULL, NULL));
	ok(dfs_setxattr(t_dfs, obj, "user.x", "of f", 4, 0));
	ok(dfs_release(obj));
	ok(dfs_exchange(t_dfs, a, "f", b, "g"));
	t_content(a, "f", "in b");
	t_content(b, "g", "in a");
	ok(dfs_lookup(t_dfs, "/a/b/g", O_RDWR, &obj, NULL, NULL));
	size = sizeof(value);
	ok(dfs_getxattr(t_dfs, obj, "user.x", value, &size));
	ok(dfs_release(obj));
	ok(dfs_lookup(t_dfs, "/a/f", O_RDWR, &obj, NULL, NULL));
	rc_is(dfs_getxattr(t_dfs, obj, "user.x", value, &size), ENODATA);
	ok(dfs_release(obj));
	/* different kinds */
	t_link(NULL, "l", "a/f");
	ok(dfs_exchange(t_dfs, NULL, "l", a, "f"));
	ok(dfs_stat(t_dfs, a, "f", &st));
	assert_int_equal(st.st_mode & S_IFMT, S_IFLNK);
	t_content(NULL, "l", "in b");
	/* a directory with what is in it, and what cannot be */
	rc_is(dfs_exchange(t_dfs, NULL, "a", b, "g"), EINVAL);
	rc_is(dfs_exchange(t_dfs, NULL, "a", a, "nothing"), ENOENT);
	ok(dfs_exchange(t_dfs, a, "f", a, "f"));
	ok(dfs_release(b));
	ok(dfs_release(a));
	/* the name in between is gone */
	ok(dfs_remove(t_dfs, NULL, "a", true, NULL));
	ok(dfs_remove(t_dfs, NULL, "l", true, NULL));
	assert_int_equal(memdaos_objects(t_coh), 1);
}

#define T(_f) cmocka_unit_test_setup_teardown(_f, t_setup, t_teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    T(test_remove),
	    T(test_remove_tree),
	    T(test_remove_costs),
	    T(test_rename_matrix),
	    T(test_rename_special),
	    T(test_rename_carries),
	    T(test_rename_many_xattrs),
	    T(test_rename_crash),
	    T(test_remove_crash),
	    T(test_rename_races),
	    T(test_replace_race),
	    T(test_attr_race),
	    T(test_unlink_race),
	    T(test_rmdir_fill),
	    T(test_fill_removed),
	    T(test_fill_removed_long_ago),
	    T(test_rename_crossing),
	    T(test_rename_old_way),
	    T(test_rename_told),
	    T(test_rename_target_placed),
	    T(test_ways_no_circle),
	    T(test_unmoved_in_cycle),
	    T(test_rename_both_names),
	    T(test_exchange),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

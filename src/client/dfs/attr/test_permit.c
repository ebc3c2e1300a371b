/* The permission checks. Root acts for other users with setfsuid(). */
#include "client/dfs/test_dfs.h"

#include <grp.h>
#include <sys/fsuid.h>

enum { ANN = 4301, BOB = 4302, EVE = 4303, STAFF = 4400 };
enum { OWNER = 1, USER = 2, GROUP_OWNER = 4, GROUP = 8, MASK = 16, OTHER = 32 };

struct acl {
	uint32_t version;
	struct {
		uint16_t tag, perm;
		uint32_t id;
	} entries[6];
};

static dfs_obj_t *top; /* anybody may write it */

/* The user's own group has the user's number. Ann and Bob are also in STAFF. */
static void
become(uid_t uid)
{
	const gid_t staff = STAFF;

	setfsuid(0);
	ok(setgroups(uid == ANN || uid == BOB, &staff));
	setfsgid(uid);
	setfsuid(uid);
}

static int
try_open(const char *path, int flags)
{
	dfs_obj_t *obj;
	int rc = dfs_lookup(t_dfs, path, flags, &obj, NULL, NULL);

	return rc == 0 ? dfs_release(obj) : rc;
}

static dfs_obj_t *
named(const char *path)
{
	dfs_obj_t *obj;

	ok(dfs_lookup(t_dfs, path, O_RDWR | O_PATH, &obj, NULL, NULL));
	return obj;
}

static struct stat
stat_in(dfs_obj_t *dir, const char *name)
{
	struct stat st;

	ok(dfs_stat(t_dfs, dir, name, &st));
	return st;
}

static int
set(const char *path, struct stat st, int flags)
{
	dfs_obj_t *obj = named(path);
	int rc = dfs_osetattr(t_dfs, obj, &st, flags);

	ok(dfs_release(obj));
	return rc;
}

static int
acl_set(const char *path, const char *name, const struct acl *acl)
{
	dfs_obj_t *obj = named(path);
	int rc = dfs_setxattr(t_dfs, obj, name, acl, sizeof(*acl), 0);

	ok(dfs_release(obj));
	return rc;
}

static void
start(void)
{
	if (geteuid() != 0) {
		print_message("skipped: only root can act as other users\n");
		skip();
	}
	become(ANN);
}

static void
test_modes(void **state)
{
	start();
	t_file(top, "f", "text");
	ok(dfs_chown(t_dfs, top, "f", -1, STAFF, 0));
	ok(dfs_chmod(t_dfs, top, "f", 0460));
	rc_is(try_open("/top/f", O_WRONLY), EACCES); /* the group's bits are not the owner's */
	ok(try_open("/top/f", O_RDONLY));
	rc_is(try_open("/top/f", O_RDONLY | O_TRUNC), EACCES);
	become(BOB);
	ok(try_open("/top/f", O_RDWR));
	become(EVE);
	rc_is(try_open("/top/f", O_RDONLY), EACCES);
	rc_is(dfs_open(t_dfs, top, "f", S_IFREG, O_CREAT | O_RDWR, 0, 0, NULL, &(dfs_obj_t *){0}),
	      EACCES);
	rc_is(set("/top/f", (struct stat){0}, DFS_SET_ATTR_SIZE), EACCES);
	ok(try_open("/top/f", O_PATH));
	become(0);
	t_content(top, "f", "text");
}

static void
test_directories(void **state)
{
	dfs_obj_t *dir, *sub;
	struct dirent name;

	start();
	dir = t_dir(top, "d");
	t_file(dir, "f", "text");
	t_link(top, "link", "d/f");
	become(BOB);
	rc_is(dfs_mkdir(t_dfs, dir, "new", 0755, 0), EACCES);
	rc_is(dfs_mkdir(t_dfs, dir, "f", 0755, 0), EEXIST);
	rc_is(dfs_remove(t_dfs, dir, "f", false, NULL), EACCES);
	rc_is(dfs_remove(t_dfs, dir, "none", false, NULL), ENOENT);
	rc_is(dfs_move(t_dfs, dir, "f", top, "g", NULL), EACCES);
	rc_is(dfs_remove(t_dfs, top, "d", true, NULL), EACCES);
	sub = t_dir(top, "own");
	rc_is(dfs_move(t_dfs, top, "d", sub, "d", NULL), EACCES);
	rc_is(dfs_move(t_dfs, top, "own", dir, "own", NULL), EACCES);
	ok(dfs_release(sub));
	become(ANN);
	ok(dfs_chmod(t_dfs, top, "d", 0711));
	become(BOB);
	sub = named("/top/d");
	rc_is(dfs_readdir(t_dfs, sub, &(daos_anchor_t){0}, &(uint32_t){1}, &name), EACCES);
	ok(dfs_release(sub));
	ok(try_open("/top/link", O_RDONLY));
	become(ANN);
	ok(dfs_chmod(t_dfs, top, "d", 0744));
	become(BOB);
	rc_is(try_open("/top/link", O_RDONLY), EACCES);
	rc_is(try_open("/top/d/none", O_PATH), EACCES);
	rc_is(try_open("/top/d/..", O_PATH), EACCES);
	become(ANN);
	ok(dfs_remove(t_dfs, top, "d", true, NULL));
	ok(dfs_release(dir));
}

static void
test_sticky(void **state)
{
	start();
	t_file(top, "ann", "a");
	become(0);
	ok(dfs_chmod(t_dfs, NULL, "top", 01777));
	become(BOB);
	t_file(top, "bob", "b");
	rc_is(dfs_remove(t_dfs, top, "ann", false, NULL), EPERM);
	rc_is(dfs_move(t_dfs, top, "ann", top, "new", NULL), EPERM);
	rc_is(dfs_move(t_dfs, top, "bob", top, "ann", NULL), EPERM);
	ok(dfs_move(t_dfs, top, "bob", top, "new", NULL));
	ok(dfs_remove(t_dfs, top, "new", false, NULL));
	become(0);
	ok(dfs_remove(t_dfs, top, "ann", false, NULL));
}

static void
test_acls(void **state)
{
	const struct acl acl = {2,
				{{OWNER, 7},
				 {USER, 6, EVE},
				 {GROUP_OWNER, 7},
				 {GROUP, 0, STAFF},
				 {MASK, 7},
				 {OTHER, 5}}};
	dfs_obj_t *dir;

	start();
	t_file(top, "f", "text");
	ok(acl_set("/top/f", ACL_ACCESS, &acl));
	ok(dfs_move(t_dfs, top, "f", top, "g", NULL));
	become(EVE);
	ok(try_open("/top/g", O_RDWR));
	rc_is(acl_set("/top/g", ACL_ACCESS, &acl), EPERM);
	become(BOB);
	rc_is(try_open("/top/g", O_RDONLY), EACCES); /* although others may */
	become(ANN);
	ok(dfs_chmod(t_dfs, top, "g", 0640)); /* the mask */
	dir = t_dir(top, "d");
	ok(acl_set("/top/d", ACL_DEFAULT, &acl));
	ok(dfs_mkdir(t_dfs, dir, "sub", 0777, 0));
	assert_int_equal(stat_in(dir, "sub").st_mode, S_IFDIR | 0775); /* no umask */
	become(EVE);
	rc_is(try_open("/top/g", O_RDWR), EACCES);
	ok(try_open("/top/g", O_RDONLY));
	rc_is(try_open("/top/d/sub/none", O_PATH), EACCES);
	ok(dfs_release(dir));
}

static void
test_new_entries(void **state)
{
	const struct dfs_new device = {.mode = S_IFCHR | 0600};
	struct stat st;
	dfs_obj_t *obj;

	start();
	umask(027);
	t_file(top, "f", "");
	st = stat_in(top, "f");
	assert_true(st.st_mode == (S_IFREG | 0640) && st.st_uid == ANN && st.st_gid == ANN);
	rc_is(dfs_create_as(t_dfs, top, "dev", &device, &obj, &st), EPERM);
	become(0);
	ok(dfs_chown(t_dfs, NULL, "top", 0, STAFF, 0));
	ok(dfs_chmod(t_dfs, NULL, "top", 02777));
	become(EVE);
	ok(dfs_mkdir(t_dfs, top, "d", 0777, 0));
	st = stat_in(top, "d");
	assert_true(st.st_mode == (S_IFDIR | 02750) && st.st_uid == EVE && st.st_gid == STAFF);
	ok(dfs_open(t_dfs, top, "run", S_IFREG | 02550, O_CREAT | O_RDWR, 0, 0, NULL, &obj));
	assert_int_equal(stat_in(top, "run").st_mode, S_IFREG | 0550);
	ok(dfs_release(obj));
}

static void
test_attributes(void **state)
{
	const int times = DFS_SET_ATTR_ATIME | DFS_SET_ATTR_MTIME;
	daos_size_t size = 0;
	dfs_obj_t *obj;

	start();
	t_file(top, "f", "text");
	obj = named("/top/f");
	rc_is(dfs_chown(t_dfs, top, "f", BOB, -1, 0), EPERM);
	rc_is(dfs_chown(t_dfs, top, "f", -1, EVE, 0), EPERM);
	ok(dfs_setxattr(t_dfs, obj, "user.a", "b", 1, 0));
	ok(dfs_chmod(t_dfs, top, "f", 0600));
	become(BOB);
	rc_is(dfs_chmod(t_dfs, top, "f", 0666), EPERM);
	rc_is(dfs_chown(t_dfs, top, "f", -1, STAFF, 0), EPERM);
	rc_is(dfs_getxattr(t_dfs, obj, "user.a", NULL, &size), EACCES);
	rc_is(dfs_removexattr(t_dfs, obj, "user.a"), EACCES);
	rc_is(dfs_link(t_dfs, obj, top, "second"), EPERM);
	rc_is(set("/top/f", (struct stat){0}, times | DFS_SET_ATTR_NOW), EACCES);
	rc_is(dfs_obj_set_chunk_size(t_dfs, t_dfs->root, 0, 4096), EACCES);
	become(ANN);
	ok(dfs_chmod(t_dfs, top, "f", 04666));
	become(BOB);
	ok(set("/top/f", (struct stat){0}, times | DFS_SET_ATTR_NOW));
	rc_is(set("/top/f", (struct stat){0}, times), EPERM);
	ok(set("/top/f", (struct stat){0}, DFS_SET_ATTR_SIZE));
	assert_int_equal(stat_in(top, "f").st_mode, S_IFREG | 0666);
	become(0);
	ok(dfs_chown(t_dfs, top, "f", EVE, STAFF, 0));
	become(EVE);
	ok(dfs_chmod(t_dfs, top, "f", 02755));
	assert_int_equal(stat_in(top, "f").st_mode, S_IFREG | 0755);
	ok(dfs_release(obj));
}

/* The other client's mount has no checks, and this one does not refuse on what it remembers. */
static void
test_other_client(void **state)
{
	dfs_obj_t *dir;
	dfs_t *other;

	start();
	other = t_client();
	dir = t_dir(top, "d");
	become(BOB);
	rc_is(dfs_mkdir(t_dfs, dir, "new", 0755, 0), EACCES);
	ok(dfs_mkdir(other, NULL, "unchecked", 0777, 0));
	assert_int_equal(stat_in(NULL, "unchecked").st_mode, S_IFDIR | 0777);
	rc_is(dfs_mkdir(t_dfs, NULL, "new", 0755, 0), EACCES);
	ok(dfs_chmod(other, NULL, NULL, 0777));
	ok(dfs_mkdir(t_dfs, NULL, "new", 0755, 0));
	ok(dfs_release(dir));
	t_client_end(other);
}

static int
setup(void **state)
{
	umask(022);
	t_setup(state);
	top = t_dir(NULL, "top");
	ok(dfs_chmod(t_dfs, NULL, "top", 0777));
	ok(dfs_chmod(t_dfs, NULL, NULL, 0755));
	dfs_check_permissions(t_dfs);
	return 0;
}

static int
teardown(void **state)
{
	if (geteuid() == 0)
		become(0);
	ok(dfs_release(top));
	return t_teardown(state);
}

#define T(_f) cmocka_unit_test_setup_teardown(_f, setup, teardown)

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    T(test_modes),       T(test_directories), T(test_sticky),       T(test_acls),
	    T(test_new_entries), T(test_attributes),  T(test_other_client),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

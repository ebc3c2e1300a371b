/*
 * libdfs in children of fork(), before real engines on threads of the parent.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>
#include <daos_fs_sys.h>

#include "base/sanitize.h"
#include "cluster.h"

#define MIB      (1ull << 20)
#define ok(call) assert_int_equal(call, 0)

enum { PORT = 27316, CHILD_S = 120, FORK_NR = 100 };

static struct sc cluster;
static dfs_t *dfs;

/* The cluster would lend a client its network, but a child needs one that opens its own. */
static int
start(void **state)
{
	struct sc_conf conf = {.engine_nr = 1, .target_nr = 1, .real_port = PORT, .reserve = true};
	const char *uri;
	struct client_conf own = {.ms_uris = &uri, .ms_uri_nr = 1, .user = "me@", .group = "us@"};
	struct client *client;

	setenv("D_INTERFACE", "lo", 1);
	sc_open(&cluster, &conf);
	uri = cluster.nodes[0].uri;
	ok(sc_pool_create(&cluster, "tank", 64 * MIB, 256 * MIB));
	ok(dfs_init());
	ok(client_create(&own, &client));
	client_destroy(client_set_default(client));
	ok(dfs_connect("tank", NULL, "home", O_RDWR | O_CREAT, NULL, &dfs));
	return dfs_mkdir(dfs, NULL, "dir", 0755, 0);
}

static int
stop(void **state)
{
	ok(dfs_disconnect(dfs));
	ok(dfs_fini());
	sc_close(&cluster);
	return 0;
}

/* The status of a child that calls fn. */
static int
in_child(int (*fn)(void))
{
	pid_t pid = fork();
	int status;

	assert_true(pid >= 0);
	if (pid == 0) {
		alarm(CHILD_S);
		_exit(daos_reinit() != 0 || fn() != 0 || dfs_disconnect(dfs) != 0 ||
		      dfs_fini() != 0);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return status;
}

static int
list_root(void)
{
	daos_anchor_t anchor = {0};
	struct dirent ent;
	struct stat st;
	uint32_t nr = 1;
	dfs_obj_t *root;
	int rc = dfs_lookup(dfs, "/", O_RDONLY, &root, NULL, NULL);

	if (rc != 0)
		return rc;
	rc = dfs_readdirplus(dfs, root, &anchor, &nr, &ent, &st);
	dfs_release(root);
	return rc != 0 || nr != 1;
}

/* The mount has kept the event queue of the parent's listing. */
static void
test_readdirplus(void **state)
{
	ok(list_root());
	ok(in_child(list_root));
	ok(list_root());
}

static void
test_child_leaves_handles_open(void **state)
{
	pid_t pid = fork();
	daos_handle_t coh;
	int status;

	assert_true(pid >= 0);
	if (pid == 0)
		_exit(dfs_disconnect(dfs) != 0 || dfs_fini() != 0);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	ok(status);
	ok(dfs_cont_get(dfs, &coh));
	ok(daos_cont_query(coh, &(daos_cont_info_t){0}, NULL, NULL));
	ok(dfs_cont_put(dfs, coh));
}

static int parent_left[2], child_connected[2]; /* pipes */

static int
connect_and_outlive(void)
{
	struct stat st;
	dfs_t *own;
	char c = 0;

	return daos_reinit() != 0 || dfs_connect("tank", NULL, "other", O_RDWR, NULL, &own) != 0 ||
	       write(child_connected[1], &c, 1) != 1 || read(parent_left[0], &c, 1) != 1 ||
	       dfs_mkdir(own, NULL, "dir", 0755, 0) != 0 || dfs_stat(own, NULL, "dir", &st) != 0 ||
	       dfs_disconnect(own) != 0;
}

/* A child's connection does not end with that of the parent to the same container. */
static void
test_connect(void **state)
{
	dfs_t *other;
	char c = 0;
	int status;
	pid_t pid;

	ok(pipe(parent_left));
	ok(pipe(child_connected));
	ok(dfs_connect("tank", NULL, "other", O_RDWR | O_CREAT, NULL, &other));
	pid = fork();
	assert_true(pid >= 0);
	if (pid == 0) {
		alarm(CHILD_S);
		_exit(connect_and_outlive());
	}
	close(child_connected[1]);
	assert_int_equal(read(child_connected[0], &c, 1), 1);
	ok(dfs_disconnect(other));
	assert_int_equal(write(parent_left[1], &c, 1), 1);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
	close(child_connected[0]);
	close(parent_left[0]);
	close(parent_left[1]);
}

static _Atomic bool forks_over;
static dfs_sys_t *sys;

/* Each mount reserves object ids with its first directory. */
static int
connect_and_make(void)
{
	dfs_t *own;
	int rc = dfs_connect("tank", NULL, "other", O_RDWR | O_CREAT, NULL, &own);

	if (rc != 0)
		return rc;
	rc = dfs_mkdir(own, NULL, "dir", 0755, 0);
	return dfs_disconnect(own) != 0 || (rc != 0 && rc != EEXIST);
}

static void *
busy_connecting(void *arg)
{
	while (!atomic_load(&forks_over))
		ok(connect_and_make());
	return NULL;
}

/* Calls that never wait, and so are under a lock for much of their time. */
static void *
busy_locking(void *arg)
{
	daos_handle_t poh;
	dfs_obj_t *obj;

	while (!atomic_load(&forks_over)) {
		ok(dfs_pool_get(arg, &poh));
		ok(dfs_pool_put(arg, poh));
		ok(dfs_lookup(arg, "/", O_RDONLY, &obj, NULL, NULL));
		ok(dfs_release(obj));
	}
	return NULL;
}

static int
busy_child(void)
{
	struct stat st;
	dfs_t *base;

	return connect_and_make() != 0 || dfs_sys_stat(sys, "/dir", 0, &st) != 0 ||
	       dfs_sys2base(sys, &base) != 0 || dfs_mkdir(base, NULL, "dir", 0755, 0) != EEXIST;
}

/* Whatever other threads are in the middle of, the child can work and end. */
static void
test_busy(void **state)
{
	pthread_t connecting, locking;
	int status = 0;
	dfs_t *base;

	ok(dfs_sys_connect("tank", NULL, "home", O_RDWR, 0, NULL, &sys));
	ok(dfs_sys2base(sys, &base));
	ok(pthread_create(&connecting, NULL, busy_connecting, NULL));
	ok(pthread_create(&locking, NULL, busy_locking, base));
	for (int i = 0; i < FORK_NR && status == 0; i++)
		status = in_child(busy_child);
	atomic_store(&forks_over, true);
	pthread_join(connecting, NULL);
	pthread_join(locking, NULL);
	ok(dfs_sys_disconnect(sys));
	ok(status);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_readdirplus),
	    cmocka_unit_test(test_child_leaves_handles_open),
	    cmocka_unit_test(test_connect),
	    cmocka_unit_test(test_busy),
	};

#if defined(WITH_ASAN) || defined(WITH_TSAN)
	/* fork() may leave the sanitizer's own allocator locked. */
	cmocka_set_skip_filter("test_busy");
#endif
	return cmocka_run_group_tests(tests, start, stop);
}

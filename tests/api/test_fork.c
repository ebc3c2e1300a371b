/*
 * libdfs in children of fork(), before real engines on threads of the parent.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <daos.h>
#include <daos_fs.h>

#include "support/cluster.h"

#define MIB      (1ull << 20)
#define ok(call) assert_int_equal(call, 0)

enum { PORT = 27316, CHILD_S = 30 };

static struct cluster cluster;
static dfs_t *dfs;

/* The cluster's own client was lent its network; a child needs one that opens it itself. */
static int
start(void **state)
{
	struct cluster_conf conf = {.engine_nr = 1, .target_nr = 1, .port = PORT};
	const char *uri = cluster.nodes[0].uri;
	struct client_conf own = {.ms_uris = &uri, .ms_uri_nr = 1, .user = "me@", .group = "us@"};
	struct client *client;

	setenv("D_INTERFACE", "lo", 1);
	ok(cluster_start(&cluster, &conf));
	ok(cluster_pool_create(&cluster, "tank", 64 * MIB, 256 * MIB));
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
	cluster_stop(&cluster);
	return 0;
}

/* fn must return 0 in a child. */
static void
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
	assert_int_equal(status, 0);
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
	in_child(list_root);
	ok(list_root());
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

int
main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(test_readdirplus),
	    cmocka_unit_test(test_connect),
	};

	return cmocka_run_group_tests(tests, start, stop);
}

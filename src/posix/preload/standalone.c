/*
 * Standalone mode, in which libpil4dfs works without a mount (standalone.h): its settings, its
 * connection, and the steps that all its calls share.
 */
#include <string.h>

#include "posix/preload/standalone.h"

#define FAILS "calls on its paths fail"

char standalone_root[PATH_MAX];

static char pool[DAOS_PROP_LABEL_MAX_LEN + 2];
static char cont[DAOS_PROP_LABEL_MAX_LEN + DAOS_SNAPSHOT_MAX_LEN + 2]; /* or CONTAINER@SNAPSHOT */
static dfs_t *_Atomic connection;
static _Atomic int connect_err;
static bool shared_by_fork;

bool
standalone_configured(void)
{
	return standalone_root[0] != '\0';
}

/* Set standalone_root to the path, without repeated or trailing slashes. Returns false unless it is
 * an absolute path other than "/", without "." and "..". */
static bool
root_set(const char *path)
{
	size_t len = 0;

	if (path[0] != '/' || strlen(path) >= PATH_MAX)
		return false;
	while (*(path += strspn(path, "/")) != '\0') {
		size_t name_len = strcspn(path, "/");

		if (name_len <= 2 && strspn(path, ".") == name_len) {
			len = 0;
			break;
		}
		standalone_root[len++] = '/';
		memcpy(standalone_root + len, path, name_len);
		len += name_len;
		path += name_len;
	}
	standalone_root[len] = '\0';
	return len > 0;
}

static bool
is_set(const char *value)
{
	return value != NULL && value[0] != '\0';
}

static void
fork_prepare(void)
{
	shared_by_fork = connection != NULL;
}

void
standalone_init(void)
{
	const char *point = getenv("D_IL_MOUNT_POINT"), *pool_name = getenv("D_IL_POOL");
	const char *cont_name = getenv("D_IL_CONTAINER");

	if (!is_set(point) && !is_set(pool_name) && !is_set(cont_name))
		return;
	/* A mount serves the path, with all calls. */
	if (is_set(point) && REAL(getxattr)(point, IL_XATTR_MOUNT, NULL, 0) > 0)
		return;
	if (!is_set(point) || !is_set(pool_name) || !is_set(cont_name)) {
		say("%s is not set; set D_IL_MOUNT_POINT, D_IL_POOL and D_IL_CONTAINER together, "
		    "or "
		    "none of them",
		    !is_set(point)       ? "D_IL_MOUNT_POINT"
		    : !is_set(pool_name) ? "D_IL_POOL"
					 : "D_IL_CONTAINER");
		return;
	}
	if (!root_set(point)) {
		say("D_IL_MOUNT_POINT is '%.200s'; set it to an absolute path such as /daos, "
		    "without "
		    "'.' and '..'",
		    point);
		return;
	}
	/* A name that is too long stays too long, for libdaos to refuse. */
	snprintf(pool, sizeof(pool), "%s", pool_name);
	snprintf(cont, sizeof(cont), "%s", cont_name);
	pthread_atfork(fork_prepare, NULL, NULL);
	streams_hook();
}

static int
connect_locked(void)
{
	dfs_t *dfs;
	int err;

	report_begin();
	if (!libdfs_agent_check("", FAILS) || !libdfs_load(FAILS))
		return ENOTCONN;
	err = libdfs.dfs_connect_checked(pool, cont, O_RDWR, &dfs);
	if (err == EPERM || err == EACCES)
		err = libdfs.dfs_connect_checked(pool, cont, O_RDONLY, &dfs);
	if (err == 0) {
		connection = dfs;
		return 0;
	}
	say("cannot open container '%s' of pool '%s' for %s: %s; %s; " FAILS, cont, pool,
	    standalone_root, strerror(err),
	    err == EPERM || err == EACCES
		? "ask its owner for an ACL entry"
		: "check D_IL_POOL and D_IL_CONTAINER with `daos container query`");
	return err == EPERM ? EACCES : err;
}

int
standalone_connect(dfs_t **ret_dfs)
{
	if (connection == NULL && connect_err == 0) {
		if (!connect_lock(true))
			return ENOTCONN;
		if (connection == NULL && connect_err == 0)
			connect_err = connect_locked();
		connect_unlock();
	}
	*ret_dfs = connection;
	return connect_err;
}

/* Disconnect at the end of the process, unless a child may still use the handles. The agent then
 * closes them when the last process has ended. */
static void
disconnect(void *arg)
{
	fd_table_forget(0, INT_MAX);
	fd_table_release();
	guard_shut();
	if (!shared_by_fork)
		libdfs.dfs_disconnect(connection);
}

void
standalone_exit(void)
{
	if (connection != NULL)
		guard_run(disconnect, NULL);
}

static int
call_work(struct call *c, struct target *t)
{
	int err;

	if (t->obj == NULL && !c->creates)
		return ENOENT;
	if (t->obj != NULL && t->wants_dir && !S_ISDIR(t->entry.mode) && c->work != work_make)
		return ENOTDIR;
	err = c->work != NULL ? c->work(t, c) : ENOTSUP;
	return err == EPERM && t->dfs->amode == O_RDONLY ? EROFS : err;
}

/* Do the call's work. Another client may free a file between the path's resolution and the work.
 * The call then applies to whatever has the name now. */
static int
call_work_on_latest(struct call *c, struct target *t)
{
	for (;;) {
		int err = call_work(c, t), find_err;
		daos_obj_id_t missed;

		if ((err != ENOENT && err != ESTALE) || t->obj == NULL || t->dir == NULL)
			return err;
		missed = t->obj->oid;
		target_close(t);
		find_err = target_find(c, t);
		if (find_err != 0)
			return find_err;
		if (t->obj != NULL && t->obj->oid.lo == missed.lo && t->obj->oid.hi == missed.hi)
			return err;
	}
}

/* Finish a call with two paths whose first is outside the container. Returns EXDEV if the second is
 * inside. */
static int
second_only(struct call *c)
{
	struct target t;
	int err = target_find(c->second, &t);

	target_close(&t);
	return err == 0 ? EXDEV : err;
}

static void
call_guarded(void *arg)
{
	struct call *c = arg;
	struct target t;

	c->result = 0;
	c->err = target_find(c, &t);
	if (c->err == 0)
		c->err = call_work_on_latest(c, &t);
	else if (c->err == TARGET_OUTSIDE && c->second != NULL)
		c->err = second_only(c);
	target_close(&t);
}

/* End the lazy descriptors that a call may affect. One becomes the kernel's by opening its path, so
 * that must happen before any call that may change where a path leads, or who may open it. */
static void
lazy_prepare(const struct call *c)
{
	if (c->work == work_stat || c->work == work_open || c->work == work_access ||
	    c->work == work_make || c->work == work_readlink || c->work == work_realpath)
		lazy_end_at(c->fd, c->path);
	else
		lazy_end_all();
}

bool
standalone_call(struct call *c)
{
	lazy_prepare(c);
	if (!standalone_configured() || (c->path != NULL && !memory_readable(c->path, 1)) ||
	    !guard_run(call_guarded, c))
		return false;
	if (c->err > 0)
		c->result = result_of(c->err);
	return c->err != TARGET_OUTSIDE;
}

bool
standalone_refuses(int fd)
{
	struct call c = {.fd = fd};

	return standalone_call(&c);
}

/*
 * dfs_connect(): pool, container and mount in one call. Connections to pools and containers are
 * kept by name and shared by the mounts of one process; the last one closes them. libdaos shares
 * their handles with the user's other processes on the node.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/core/snapshots.h"
#include "client/dfs/mount/mount.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"
#include "proto/rollback.h"
#include "client/lib/cont_private.h"

enum { CONNECT_ALONE = 1 << 30 }; /* beside the flags of open() */

struct dfs_connection {
	struct dfs_connection *next;
	char pool[DAOS_PROP_LABEL_MAX_LEN + 1];
	char cont[DAOS_PROP_LABEL_MAX_LEN + 1];
	char sys[DAOS_SYS_NAME_MAX + 1];
	int amode;
	bool alone; /* of dfs_connect_checked(): no other mount gets it */
	bool for_snapshots;
	uint64_t process; /* that made it: it ends when that one is done with it */
	daos_handle_t poh, coh;
	uint32_t refs;
};

/* Under DFS_LOCK_CONNECTING; changed under DFS_LOCK_MOUNTS as well, which fork() waits for. */
static struct dfs_connection *connections;

static void
connection_link_locked(struct dfs_connection *c)
{
	dfs_lock(DFS_LOCK_MOUNTS);
	c->next = connections;
	connections = c;
	dfs_unlock(DFS_LOCK_MOUNTS);
}

static void
connection_unlink_locked(struct dfs_connection *c)
{
	struct dfs_connection **p = &connections;

	while (*p != c)
		p = &(*p)->next;
	dfs_lock(DFS_LOCK_MOUNTS);
	*p = c->next;
	dfs_unlock(DFS_LOCK_MOUNTS);
}

static bool
same(const struct dfs_connection *c, const char *pool, const char *sys, const char *cont, int amode,
     bool snap)
{
	return !c->alone && c->for_snapshots == snap && c->amode == amode &&
	       strcmp(c->pool, pool) == 0 && strcmp(c->cont, cont) == 0 &&
	       strcmp(c->sys, sys == NULL ? "" : sys) == 0 && c->process == this_process();
}

struct creation {
	bool wanted;
	dfs_attr_t *attr;
};

static int
cont_open_or_create(struct dc_connection *c, const struct creation *creation)
{
	int rc = daos_cont_open(c->poh, c->cont, c->cont_flags, &c->coh, NULL, NULL);

	if (rc != -DER_NONEXIST || !creation->wanted)
		return daos_der2errno(rc);
	rc = dfs_cont_create_with_label(c->poh, c->cont, creation->attr, NULL, NULL, NULL);
	if (rc != 0 && rc != EEXIST)
		return rc;
	return daos_der2errno(daos_cont_open(c->poh, c->cont, c->cont_flags, &c->coh, NULL, NULL));
}

static int
handles_open(struct dc_connection *c, void *creation)
{
	int rc = daos_pool_connect(c->pool, c->sys, c->pool_flags, &c->poh, NULL, NULL);

	/* Whoever may not create containers may still write to one. */
	if (rc == -DER_NO_PERM && c->pool_flags == DAOS_PC_RW)
		rc = daos_pool_connect(c->pool, c->sys, DAOS_PC_RO, &c->poh, NULL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = cont_open_or_create(c, creation);
	if (rc != 0)
		daos_pool_disconnect(c->poh, NULL);
	return rc;
}

static int
connection_open(struct dfs_connection *c, int flags, dfs_attr_t *attr)
{
	const bool reads = c->alone || (c->amode == O_RDONLY && (flags & O_CREAT) == 0);
	struct dc_connection made = {c->pool, c->sys, c->cont, reads ? DAOS_PC_RO : DAOS_PC_RW,
				     c->amode == O_RDONLY ? DAOS_COO_RO : DAOS_COO_RW};
	int rc;

	made.cont_flags |= c->for_snapshots ? COO_SNAPSHOTS : 0;
	rc = dc_connect_shared(&made, handles_open,
			       &(struct creation){(flags & O_CREAT) != 0, attr});
	c->poh = made.poh;
	c->coh = made.coh;
	return rc;
}

/* Called with the lock held: connecting twice to the same place at a time gives one connection. */
static int
connection_get_locked(const char *pool, const char *sys, const char *cont, int flags,
		      dfs_attr_t *attr, bool snap, struct dfs_connection **ret)
{
	int amode = (flags & O_ACCMODE) == O_RDONLY ? O_RDONLY : O_RDWR;
	struct dfs_connection *c;
	int rc;

	for (c = connections; c != NULL && (flags & CONNECT_ALONE) == 0; c = c->next) {
		if (same(c, pool, sys, cont, amode, snap)) {
			c->refs++;
			*ret = c;
			return 0;
		}
	}
	c = calloc(1, sizeof(*c));
	if (c == NULL)
		return ENOMEM;
	snprintf(c->pool, sizeof(c->pool), "%s", pool);
	snprintf(c->cont, sizeof(c->cont), "%s", cont);
	snprintf(c->sys, sizeof(c->sys), "%s", sys == NULL ? "" : sys);
	c->amode = amode;
	c->for_snapshots = snap;
	c->alone = (flags & CONNECT_ALONE) != 0;
	c->process = this_process();
	c->refs = 1;
	rc = connection_open(c, flags, attr);
	if (rc != 0) {
		free(c);
		return rc;
	}
	connection_link_locked(c);
	*ret = c;
	return 0;
}

static int
connection_put(struct dfs_connection *c)
{
	int rc = 0, rc2;

	dfs_lock(DFS_LOCK_CONNECTING);
	if (--c->refs == 0) {
		connection_unlink_locked(c);
		rc = daos_cont_close(c->coh, NULL);
		rc2 = daos_pool_disconnect(c->poh, NULL);
		rc = rc != 0 ? rc : rc2;
		free(c);
	}
	dfs_unlock(DFS_LOCK_CONNECTING);
	return daos_der2errno(rc);
}

/* snap: mount one, by epoch or name. */
static int
connect_any(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr,
	    bool snap, daos_epoch_t epoch, const char *name, dfs_t **dfs)
{
	struct dfs_connection *c = NULL;
	int rc;

	if (!dfs_is_init())
		return EACCES;
	if (pool == NULL || cont == NULL || dfs == NULL || pool[0] == '\0' || cont[0] == '\0' ||
	    strlen(pool) > DAOS_PROP_LABEL_MAX_LEN || strlen(cont) > DAOS_PROP_LABEL_MAX_LEN ||
	    (sys != NULL && strlen(sys) > DAOS_SYS_NAME_MAX))
		return EINVAL;
	dfs_lock(DFS_LOCK_CONNECTING);
	rc = connection_get_locked(pool, sys, cont, flags, attr, snap, &c);
	dfs_unlock(DFS_LOCK_CONNECTING);
	if (rc != 0)
		return rc;
	if ((flags & CONNECT_ALONE) != 0)
		flags |= DFS_UNBUFFERED;
	flags &= O_ACCMODE | DFS_BALANCED | BUFFERING_FLAGS;
	rc = snap ? dfs_mount_snap(c->poh, c->coh, flags, epoch, name, dfs)
		  : dfs_mount_as_made(c->poh, c->coh, flags, dfs);
	if (rc != 0) {
		connection_put(c);
		return rc;
	}
	(*dfs)->conn = c;
	return 0;
}

int
dfs_connect(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr,
	    dfs_t **dfs)
{
	return connect_any(pool, sys, cont, flags & ~CONNECT_ALONE, attr, false, 0, NULL, dfs);
}

/* A connection that was evicted would otherwise serve the next mount too. */
int
dfs_connect_checked(const char *pool, const char *cont, int access, dfs_t **dfs)
{
	const char *mark = cont != NULL ? strchr(cont, DFS_SNAPSHOT_MARK) : NULL;
	char label[DAOS_PROP_LABEL_MAX_LEN + 2]; /* one that is too long stays so */
	int rc;

	if (mark == NULL) {
		rc = connect_any(pool, NULL, cont, access | CONNECT_ALONE, NULL, false, 0, NULL,
				 dfs);
	} else {
		snprintf(label, sizeof(label), "%.*s", (int)(mark - cont), cont);
		rc = connect_any(pool, NULL, label, O_RDONLY | CONNECT_ALONE, NULL, true, 0,
				 mark + 1, dfs);
	}
	if (rc == 0)
		dfs_check_permissions(*dfs);
	return rc;
}

int
dfs_connect_snap(const char *pool, const char *sys, const char *cont, int flags, daos_epoch_t epoch,
		 const char *name, dfs_t **dfs)
{
	return connect_any(pool, sys, cont, O_RDONLY | (flags & BUFFERING_FLAGS), NULL, true, epoch,
			   name, dfs);
}

int
dfs_disconnect(dfs_t *dfs)
{
	struct dfs_connection *c;
	int rc, rc2;

	if (dfs == NULL || dfs->conn == NULL)
		return EINVAL;
	c = dfs->conn;
	dfs->conn = NULL;
	rc = dfs_umount(dfs);
	if (rc == EBUSY) {
		dfs->conn = c;
		return rc;
	}
	rc2 = connection_put(c);
	return rc != 0 ? rc : rc2;
}

int
dfs_destroy(const char *pool, const char *sys, const char *cont, int force, daos_event_t *ev)
{
	daos_handle_t poh;
	int rc;

	if (!dfs_is_init())
		return EACCES;
	if (pool == NULL || cont == NULL)
		return EINVAL;
	rc = daos_pool_connect(pool, sys, DAOS_PC_RW, &poh, NULL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	rc = daos_cont_destroy(poh, cont, force, NULL);
	/* It is several calls, and the event can be that of the last one only. */
	if (rc == 0 && ev != NULL) {
		daos_event_errno_rc(ev);
		rc = daos_pool_disconnect(poh, ev);
		if (rc == 0)
			return 0;
	}
	daos_pool_disconnect(poh, NULL);
	return daos_der2errno(rc);
}

/* --- all handles in one blob: of each its length, then their contents --- */

enum { ALL_MAGIC = 0xdf5a1101 };
struct all_head {
	uint32_t magic;
	uint32_t pool_len, cont_len, mount_len;
};

/* Parts without a buffer get their lengths. */
static int
parts_export(dfs_t *dfs, d_iov_t *pool, d_iov_t *cont, d_iov_t *mount)
{
	int rc = daos_pool_local2global(dfs->poh, pool);

	if (rc == 0)
		rc = daos_cont_local2global(dfs->coh, cont);
	return rc != 0 ? daos_der2errno(rc) : dfs_local2global(dfs, mount);
}

int
dfs_local2global_all(dfs_t *dfs, d_iov_t *glob)
{
	d_iov_t pool = {0}, cont = {0}, mount = {0};
	int rc = dfs != NULL && glob != NULL ? parts_export(dfs, &pool, &cont, &mount) : EINVAL;
	const struct all_head h = {ALL_MAGIC, pool.iov_buf_len, cont.iov_buf_len,
				   mount.iov_buf_len};
	const size_t need = sizeof(h) + h.pool_len + h.cont_len + h.mount_len;

	if (rc != 0)
		return rc;
	if (glob->iov_buf == NULL || glob->iov_buf_len < need) {
		glob->iov_buf_len = need;
		return glob->iov_buf == NULL ? 0 : ENOBUFS;
	}
	pool.iov_buf = (char *)glob->iov_buf + sizeof(h);
	cont.iov_buf = (char *)pool.iov_buf + h.pool_len;
	mount.iov_buf = (char *)cont.iov_buf + h.cont_len;
	rc = parts_export(dfs, &pool, &cont, &mount);
	if (rc != 0)
		return rc;
	memcpy(glob->iov_buf, &h, sizeof(h));
	glob->iov_len = need;
	return 0;
}

int
dfs_global2local_all(int flags, d_iov_t glob, dfs_t **dfs)
{
	struct dfs_connection *c;
	struct all_head h;
	d_iov_t pool, cont, mount;
	char *p;
	int rc;

	if (dfs == NULL || glob.iov_buf == NULL || glob.iov_len < sizeof(h))
		return EINVAL;
	memcpy(&h, glob.iov_buf, sizeof(h));
	if (h.magic != ALL_MAGIC ||
	    (uint64_t)h.pool_len + h.cont_len + h.mount_len + sizeof(h) > glob.iov_len)
		return EINVAL;
	p = (char *)glob.iov_buf + sizeof(h);
	d_iov_set(&pool, p, h.pool_len);
	d_iov_set(&cont, p + h.pool_len, h.cont_len);
	d_iov_set(&mount, p + h.pool_len + h.cont_len, h.mount_len);
	c = calloc(1, sizeof(*c));
	if (c == NULL)
		return ENOMEM;
	c->refs = 1;
	rc = daos_der2errno(daos_pool_global2local(pool, &c->poh));
	if (rc != 0) {
		free(c);
		return rc;
	}
	rc = daos_der2errno(daos_cont_global2local(c->poh, cont, &c->coh));
	if (rc == 0) {
		rc = dfs_global2local(c->poh, c->coh, flags, mount, dfs);
		if (rc != 0)
			daos_cont_close(c->coh, NULL);
	}
	if (rc != 0) {
		daos_pool_disconnect(c->poh, NULL);
		free(c);
		return rc;
	}
	dfs_lock(DFS_LOCK_CONNECTING);
	connection_link_locked(c);
	dfs_unlock(DFS_LOCK_CONNECTING);
	(*dfs)->conn = c;
	return 0;
}

/*
 * Close-to-open consistency: an open gets the file that has the name now, with its present size,
 * contents and permissions, whatever the kernel has cached.
 *
 * dfuse reads the file's inode at each open, and those of the directories above it if it has not
 * done so within DFS_DIR_NAME_MS. If the kernel's path walk or permission check relied on something
 * that is no longer true, dfuse answers ESTALE. The kernel then repeats the system call once, and
 * looks up every name of the path again. A second ESTALE would reach the program, so dfuse
 * remembers what it has told each thread.
 */
#include <fcntl.h>

#include "posix/fuse/dfuse.h"

enum {
	JUST_NS = 1000000, /* a lookup and the kernel's next request belong to one system call */
	RETRY_MS = 200,    /* so do an ESTALE and the kernel's second walk */
	SLOW_RETRY_MS = 10000, /* the same if that walk has to wait for another node */
	DEPTH_MAX = 64,        /* directories above a file that are checked */
};

static struct walker *
walker_locked(fuse_req_t req)
{
	pid_t pid = fuse_req_ctx(req)->pid;
	struct walker *w = &dfuse_of(req)->walkers[(uint32_t)pid % WALKER_NR];

	if (w->pid != pid)
		*w = (struct walker){.pid = pid};
	return w;
}

static struct walker
walker_get(fuse_req_t req)
{
	struct walker w;

	dfuse_lock(dfuse_of(req));
	w = *walker_locked(req);
	dfuse_unlock(dfuse_of(req));
	return w;
}

void
walker_looked(fuse_req_t req, struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct walker *w;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	w->looked_ino = n->changed_ns < request_began_ns() ? node_ino(n) : 0;
	w->looked_ns = now_ns;
	w->echoed = false;
	dfuse_unlock(dfuse_of(req));
}

bool
walker_just_looked(fuse_req_t req, struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct walker *w;
	bool just;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	just = w->pid != 0 && !w->echoed && w->looked_ino == node_ino(n) &&
	       now_ns - w->looked_ns < JUST_NS && n->changed_ns < w->looked_ns;
	w->echoed |= just;
	dfuse_unlock(dfuse_of(req));
	return just;
}

static bool
retries(const struct walker *w)
{
	return w->stale_ino != 0 && dfuse_now_ns() - w->stale_ns < RETRY_MS * MS_NS;
}

bool
walker_retries(fuse_req_t req)
{
	struct walker w = walker_get(req);

	return retries(&w);
}

bool
walker_may_retry(fuse_req_t req)
{
	struct walker w = walker_get(req);

	return w.stale_ino != 0 && request_began_ns() < w.stale_ns + SLOW_RETRY_MS * MS_NS;
}

/* n NULL: the system call is over. */
static void
walker_stale(fuse_req_t req, const struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct walker *w;

	dfuse_lock(dfuse_of(req));
	w = walker_locked(req);
	w->stale_ino = n != NULL ? node_ino(n) : 0;
	if (n != NULL)
		w->stale_ns = now_ns;
	w->echoed = true;
	dfuse_unlock(dfuse_of(req));
}

/* A second walk can end at the same node: through /proc/PID/fd, or in the working directory. */
int
stale_once(fuse_req_t req, const struct node *n, int otherwise)
{
	bool again = walker_get(req).stale_ino == node_ino(n);

	walker_stale(req, again ? NULL : n);
	return again ? otherwise : ESTALE;
}

/* --- directories --- */

struct chain {
	struct node *dirs[DEPTH_MAX];
	uint32_t nr, old_nr; /* the first old_nr have to be read */
};

static int
chain_read(void *arg, uint32_t i)
{
	dfs_obj_check(((struct chain *)arg)->dirs[i]->obj);
	return 0;
}

/* It takes the reference to dir. */
static void
chain_collect(struct chain *c, struct node *dir, uint32_t age_ms)
{
	uint64_t now_ns = dfuse_now_ns();

	c->nr = c->old_nr = 0;
	while (dir != NULL) {
		struct dfs_known known;

		dfs_obj_known(dir->obj, &known);
		c->dirs[c->nr++] = dir;
		if (now_ns - known.sure_ns >= age_ms * MS_NS) {
			c->dirs[c->nr - 1] = c->dirs[c->old_nr];
			c->dirs[c->old_nr++] = dir;
		}
		dir = c->nr == DEPTH_MAX || daos_obj_id_is_nil(known.parent)
			  ? NULL
			  : node_by_oid(dir->vol, known.parent);
	}
}

/* May the kernel still have what it was told before the directory strayed? */
static bool
dir_is_stale(struct node *dir, uint64_t told_ns)
{
	struct dfs_known known;
	bool stale;

	dfs_obj_known(dir->obj, &known);
	if (known.strayed_ns <= told_ns)
		return false;
	dfuse_lock(dir->vol->d);
	stale =
	    known.strayed_ns > dir->looked_ns &&
	    (double)(dfuse_now_ns() - dir->looked_ns) / SECOND_NS < dir->vol->cache.dentry_dir + 1;
	dfuse_unlock(dir->vol->d);
	/* The root has no name, and the working directory may have been reached without one. */
	if (known.strayed_ns > request_began_ns() || stale) {
		node_attrs_drop(dir);
		bypass_dirs_changed(dir->vol->d);
	}
	return stale || known.strayed_ns > request_began_ns();
}

static bool
chain_is_stale(struct chain *c, uint64_t told_ns)
{
	bool stale = false;

	for (uint32_t i = 0; i < c->nr; i++) {
		stale |= dir_is_stale(c->dirs[i], told_ns);
		node_forget(c->dirs[i], 1);
	}
	return stale;
}

static bool
path_is_stale(fuse_req_t req, struct node *dir, uint32_t age_ms)
{
	struct chain c;

	if (!dir->vol->cache.close_to_open || dir->vol->dfs->epoch != 0)
		return false;
	node_ref(dir);
	chain_collect(&c, dir, age_ms);
	if (c.old_nr > 0)
		dc_together(c.old_nr, chain_read, &c);
	return chain_is_stale(&c, walker_get(req).stale_ns);
}

int
path_revalidate_within(fuse_req_t req, struct node *dir, uint32_t age_ms)
{
	if (!path_is_stale(req, dir, age_ms))
		return 0;
	walker_stale(req, dir);
	return ESTALE;
}

int
path_revalidate(fuse_req_t req, struct node *dir)
{
	return path_revalidate_within(req, dir, DFS_DIR_NAME_MS);
}

/* The kernel does not repeat mkdir(), mknod(), symlink() or link() if the lookup of the new name
 * fails with ESTALE. A name that is free on both ways is therefore left to the request that
 * follows. */
int
lookup_revalidate(fuse_req_t req, struct node *dir, const char *name, const dfs_obj_t *found)
{
	char path[PATH_MAX];
	dfs_obj_t *now = NULL;
	bool same;

	if (!path_is_stale(req, dir, DFS_DIR_NAME_MS) || !node_path(dir, name, path))
		return 0;
	if (dfs_lookup(dir->vol->dfs, path, O_PATH | O_NOFOLLOW, &now, NULL, NULL) != 0)
		now = NULL;
	same = now == NULL || found == NULL ? now == found : same_oid(now->oid, found->oid);
	if (now != NULL)
		dfs_release(now);
	if (same)
		return 0;
	/* If the kernel was checking a cached name, it only drops that and sends another lookup. */
	if (!node_name_drop(dir, name))
		walker_stale(req, dir);
	return ESTALE;
}

/* --- files --- */

bool
pages_still_good(struct node *n)
{
	uint64_t now_ns = dfuse_now_ns();
	struct dfs_known known;
	bool good;

	dfs_obj_known(n->obj, &known);
	dfuse_lock(n->vol->d);
	good = n->data_ns != 0 && n->version == known.version &&
	       (double)(now_ns - n->data_ns) / SECOND_NS < n->vol->cache.data;
	n->data_ns = now_ns;
	n->version = known.version;
	dfuse_unlock(n->vol->d);
	return good;
}

/* A file may have several names in the kernel, so only the thread's own lookup vouches for one. */
static bool
file_is_stale(fuse_req_t req, struct node *n)
{
	struct walker w = walker_get(req);
	struct dfs_known known;

	dfs_obj_known(n->obj, &known);
	if (known.strayed_ns == 0 ||
	    (double)(dfuse_now_ns() - known.strayed_ns) / SECOND_NS > n->vol->cache.dentry)
		return false;
	return w.looked_ino != node_ino(n) ||
	       (w.looked_ns < known.strayed_ns && !(retries(&w) && w.looked_ns > w.stale_ns));
}

static int
parent_revalidate(fuse_req_t req, struct node *n)
{
	struct dfs_known known;
	struct node *dir;
	int rc = 0;

	dfs_obj_known(n->obj, &known);
	dir = known.gone ? NULL : node_by_oid(n->vol, known.parent);
	if (dir != NULL) {
		rc = path_revalidate(req, dir);
		node_forget(dir, 1);
	}
	return rc;
}

/* A lookup does not watch a small file, and libdfs would read only one with data again. */
static bool
just_read(fuse_req_t req, struct node *n)
{
	struct dfs_known known;

	if (!bypass_looked_up(req, n))
		return false;
	dfs_obj_known(n->obj, &known);
	return (known.e.flags & E_SMALL) == 0;
}

int
open_revalidate(fuse_req_t req, struct node *n, int flags, dfs_obj_t **ret_obj)
{
	const struct dfuse_cache *cache = &n->vol->cache;
	bool ask = cache->close_to_open || (cache->data > 0 && (flags & O_TRUNC) == 0);
	int rc = cache->close_to_open ? parent_revalidate(req, n) : 0;

	if (rc != 0)
		return rc;
	rc = dfs_reopen(n->obj, !ask || just_read(req, n) ? DFS_REOPEN_KNOWN : DFS_REOPEN_READ,
			ret_obj);
	if (rc != 0)
		return rc == ENOENT ? stale_once(req, n, ENOENT) : rc;
	node_attrs_check(n);
	if (cache->close_to_open && file_is_stale(req, n))
		rc = stale_once(req, n, 0);
	if (rc == 0)
		walker_stale(req, NULL);
	else
		dfs_release(*ret_obj);
	return rc;
}

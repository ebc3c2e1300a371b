/*
 * Close-to-open consistency: an open gets the file that has the name now, with its present size,
 * contents and permissions, whatever the kernel has cached.
 *
 * dfuse asks the servers at each open. If the kernel's path walk or permission check relied on
 * something that is no longer true, dfuse answers ESTALE. The kernel then repeats the system call
 * once, and looks up every name of the path again.
 */
#include <fcntl.h>

#include "posix/fuse/dfuse.h"

/* A second walk can end at the same node: through /proc/PID/fd, or in the working directory. */
int
stale_once(fuse_req_t req, const struct node *n, int otherwise)
{
	struct dfuse *d = fuse_req_userdata(req);
	pid_t pid = fuse_req_ctx(req)->pid;
	struct retry *retry = &d->retries[pid % RETRY_NR];
	bool again;

	pthread_mutex_lock(&d->lock);
	again = retry->pid == pid && retry->ino == node_ino(n);
	*retry = again ? (struct retry){0} : (struct retry){.pid = pid, .ino = node_ino(n)};
	pthread_mutex_unlock(&d->lock);
	return again ? otherwise : ESTALE;
}

static void
stale_forget(fuse_req_t req)
{
	struct dfuse *d = fuse_req_userdata(req);
	pid_t pid = fuse_req_ctx(req)->pid;

	pthread_mutex_lock(&d->lock);
	if (d->retries[pid % RETRY_NR].pid == pid)
		d->retries[pid % RETRY_NR] = (struct retry){0};
	pthread_mutex_unlock(&d->lock);
}

static bool
same_time(struct timespec a, struct timespec b)
{
	return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* A program can set the modification time back, but not the change time. */
static bool
same_data(const struct stat *a, const struct stat *b)
{
	return a->st_size == b->st_size && same_time(a->st_mtim, b->st_mtim) &&
	       same_time(a->st_ctim, b->st_ctim);
}

/* May the kernel keep the pages that it has from earlier opens? */
static bool
pages_still_good(const struct dfuse *d, struct node *n, const struct stat *st)
{
	uint64_t now_ns = dfuse_now_ns();
	bool good;

	pthread_mutex_lock(&n->lock);
	good = n->data_ns != 0 && (double)(now_ns - n->data_ns) / 1e9 < d->cache.data &&
	       n->data_size == st->st_size && same_time(n->data_mtime, st->st_mtim) &&
	       same_time(n->data_ctime, st->st_ctim);
	n->data_ns = now_ns;
	n->data_size = st->st_size;
	n->data_mtime = st->st_mtim;
	n->data_ctime = st->st_ctim;
	pthread_mutex_unlock(&n->lock);
	return good;
}

int
open_revalidate(fuse_req_t req, struct node *n, int flags, bool *ret_keep_pages)
{
	struct dfuse *d = fuse_req_userdata(req);
	bool pages_matter = d->cache.data > 0 && (flags & O_TRUNC) == 0;
	struct stat before, st;
	int rc = 0;

	*ret_keep_pages = false;
	if (n->unlinked || (!d->cache.close_to_open && !pages_matter))
		return 0;
	node_stat_get(n, &before);
	st = before;
	if (!bypass_looked_up(req, n))
		rc = node_stat_named(d, n, &st);
	/* A file whose size cannot be had may still be readable in part. */
	if (rc != 0)
		return rc == ENOENT && d->cache.close_to_open ? stale_once(req, n, 0) : 0;
	stale_forget(req);
	*ret_keep_pages = pages_matter && pages_still_good(d, n, &st);
	if (!d->cache.close_to_open || (same_data(&before, &st) && before.st_mode == st.st_mode))
		return 0;
	node_size_unsure(n);
	fuse_lowlevel_notify_inval_inode(d->session, node_id(d, n), -1, 0);
	if (before.st_mode != st.st_mode || before.st_uid != st.st_uid ||
	    before.st_gid != st.st_gid)
		return ESTALE;
	return 0;
}

void
node_size_unsure(struct node *n)
{
	pthread_mutex_lock(&n->lock);
	n->size_unsure = true;
	pthread_mutex_unlock(&n->lock);
}

/* The kernel appends at the size that it has, without asking for a new one. */
int
append_offset(struct dfuse *d, struct node *n, off_t *off)
{
	daos_size_t size;
	bool unsure;
	int rc;

	pthread_mutex_lock(&n->lock);
	unsure = n->size_unsure && !d->conf.wb_cache; /* the servers lack what it delays */
	pthread_mutex_unlock(&n->lock);
	rc = unsure ? dfs_get_size(d->dfs, n->obj, &size) : 0;
	if (!unsure || rc != 0)
		return rc;
	pthread_mutex_lock(&n->lock);
	n->size_unsure = (off_t)size != *off;
	pthread_mutex_unlock(&n->lock);
	*off = (off_t)size;
	return 0;
}

/* The kernel checks no permissions on a file that it believes to be new. */
static bool
may_open_unchecked(fuse_req_t req, const struct stat *st)
{
	uid_t uid = fuse_req_ctx(req)->uid;

	return S_ISREG(st->st_mode) && st->st_uid == uid &&
	       (st->st_mode & (S_IRUSR | S_IWUSR)) == (S_IRUSR | S_IWUSR);
}

int
create_existing(fuse_req_t req, struct node *dir, const char *name, int flags,
		struct node **ret_node, struct stat *ret_st)
{
	struct dfuse *d = fuse_req_userdata(req);
	dfs_obj_t *obj;
	int rc = dfs_lookup_rel(d->dfs, dir->obj, name, O_RDWR | O_NOFOLLOW, &obj, NULL, ret_st);

	if (rc != 0)
		return rc;
	if (!may_open_unchecked(req, ret_st))
		rc = ESTALE;
	if (rc == 0 && (flags & O_TRUNC) != 0) {
		rc = dfs_punch(d->dfs, obj, 0, DFS_MAX_FSIZE);
		if (rc == 0)
			rc = dfs_ostat(d->dfs, obj, ret_st);
	}
	if (rc == 0)
		return node_get(d, obj, ret_st, ret_node);
	dfs_release(obj);
	return rc;
}

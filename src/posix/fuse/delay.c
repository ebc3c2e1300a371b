/* dfuse as the host of a mount's write-behind (client/dfs/behind/README.md). */
#include <fcntl.h>

#include "posix/fuse/callers/charge.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/loss.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/takeover/takeover.h"
#include "posix/fuse/tend.h"

static int
host_start(void *host, void (*fn)(void *arg), void *arg)
{
	return job_start_charged(fn, arg);
}

static bool
host_ending(void *host)
{
	return serve_ending(((struct volume *)host)->d);
}

static int
host_wait(const void *key, uint64_t ns)
{
	return ns != 0 ? job_wait(key, ns) : job_await(key);
}

static void
host_count(void *host, int delta)
{
	struct volume *vol = host;

	vol->unstored_nr += delta;
	unstored_count(delta);
	if (vol == vol->d->home && vol->d->bypass.shared != NULL)
		vol->d->bypass.state->unstored_nr += delta;
}

/* After a fence the reply may be late, and the next lock holder may have made the last change. */
static void
host_ended(void *host, daos_obj_id_t oid, bool stored)
{
	struct volume *vol = host;
	struct node *n = node_by_oid(vol, oid);

	if (n == NULL)
		return;
	if (stored && !dc_session_ended(vol->coh, locks_session(vol), true))
		node_stored(n);
	else
		node_outdated(n);
	node_attrs_drop(n);
	node_forget(n, 1);
}

static int
host_refusal(void *host)
{
	const struct admission *a = request_admission();
	const struct volume *vol = host;

	if (a != NULL && a->handle != NULL && delay_error(a->handle) != 0)
		return delay_error(a->handle);
	return a != NULL && a->changes && vol->refusal.is_on ? EROFS : 0;
}

static bool
host_file_lost(void *host, daos_obj_id_t oid, int err)
{
	struct node *n = node_by_oid(host, oid);
	bool any = n != NULL && writes_lost(n, err);

	if (n != NULL)
		node_forget(n, 1);
	return any;
}

static void
host_order_lost(void *host, const char *path)
{
	loss_add(host, path);
}

static void
host_lost(void *host, bool with_locks)
{
	struct volume *vol = host;

	state_get()->loss_nr = ++vol->d->loss_nr;
	if (with_locks)
		locks_abandon(vol);
	if (vol->refusal.is_on)
		loss_announce(vol);
}

static void
host_tell(void *host, const char *line)
{
	user_tell(((struct volume *)host)->d, line);
}

void
behind_begin(struct volume *vol)
{
	static const struct dfs_behind_host ops = {.start = host_start,
						   .ending = host_ending,
						   .wait = host_wait,
						   .wake = job_wake,
						   .insist = request_insist,
						   .hold = request_hold,
						   .release = request_release,
						   .count = host_count,
						   .ended = host_ended,
						   .refusal = host_refusal,
						   .file_lost = host_file_lost,
						   .order_lost = host_order_lost,
						   .lost = host_lost,
						   .tell = host_tell};

	if (vol->dfs != NULL && vol->cache.write_behind && vol->dfs->amode != O_RDONLY &&
	    dfs_behind_begin(vol->dfs, &ops, vol) != 0)
		user_tell(vol->d, "write-behind is off, because there is no memory");
}

static bool
flags_allow(int flags)
{
	return (flags & (O_SYNC | O_DSYNC | O_DIRECT)) == 0;
}

uint64_t
delay_wanted(struct node *dir, const char *name, int flags)
{
	return flags_allow(flags) ? dfs_delay_session(dir->obj, name) : 0;
}

static bool
has_handles(struct node *n)
{
	const struct list *pos;
	bool has = false;

	node_lock(n);
	list_for_each (pos, &n->opened->handles)
		has |= !list_entry(pos, const struct handle, link)->closing;
	node_unlock(n);
	return has;
}

/* A library that has the file open reads past the mount. One that comes later sees the delay. */
void
delay_overwrite(struct node *n, dfs_obj_t *obj, int flags)
{
	if (n->vol->cache.write_behind && flags_allow(flags) && (flags & O_ACCMODE) != O_RDONLY &&
	    !has_handles(n) && delay_end(n) == 0 && dfs_delay_overwrite(obj) && has_handles(n))
		(void)delay_end(n);
}

int
delay_error(const struct handle *h)
{
	return h->holder.loss == LOST_WRITES ? h->holder.err : 0;
}

void
op_fsyncdir(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	struct node *dir = request_node();
	int rc = datasync ? 0 : dir_times_store(dir->vol);

	if (rc == 0 && dir->obj != NULL)
		rc = dfs_obj_sync(dir->obj);
	if (rc == 0)
		rc = node_synced(dir, request_began_ns());
	reply_rc(req, rc == 0 && loss_refusal(dir->vol) != 0 ? EIO : rc);
}

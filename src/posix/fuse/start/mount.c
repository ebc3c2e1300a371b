/* Mounting: the session with the kernel, from its start to its end. */
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/dfs/stream/ahead.h"
#include "client/cont/adopt.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/delay.h"
#include "posix/fuse/names/kernel_cache.h"
#include "posix/fuse/loss.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/ops/protection.h"
#include "posix/fuse/pages/pages.h"
#include "posix/fuse/pressure.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/session.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/fuse/start/start.h"
#include "posix/fuse/takeover/takeover.h"

/* Buffers of requests come and go all the time, and fresh memory costs page faults. */
enum { MMAP_MIN_BYTES = 8 << 20, TRIM_MIN_BYTES = 32 << 20 };

static void
op_init(void *userdata, struct fuse_conn_info *conn)
{
	struct dfuse *d = userdata;

	conn->max_write = DFUSE_MAX_IO;
	conn->max_read = DFUSE_MAX_IO;
	conn->max_readahead = DFUSE_MAX_IO;
	conn->max_background = d->conf.multi_user ? SITE_BACKGROUND_NR : DFUSE_BACKGROUND_NR;
	/* One more copy is cheaper than pipes. */
	conn->want &=
	    ~(unsigned)(FUSE_CAP_SPLICE_READ | FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE);
	conn->want |=
	    conn->capable & (FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_PARALLEL_DIROPS |
			     FUSE_CAP_READDIRPLUS | FUSE_CAP_READDIRPLUS_AUTO | FUSE_CAP_ASYNC_DIO |
			     FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_ATOMIC_O_TRUNC |
			     FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK | FUSE_CAP_CACHE_SYMLINKS);
	conn->want |= conn->capable & (FUSE_CAP_EXPORT_SUPPORT | FUSE_CAP_IOCTL_DIR);
	if (d->conf.local_locks)
		conn->want &= ~(unsigned)(FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS);
	if (d->ready_fd >= 0) {
		setsid(); /* no earlier: autofs knows its mount helper by the process group */
		if (write(d->ready_fd, "R", 1) != 1)
			fprintf(stderr, "dfuse: nobody waits for the mount any more\n");
		/* whoever reads what the caller prints would otherwise wait until we end */
		dup2(STDOUT_FILENO, STDERR_FILENO);
		close(d->ready_fd);
		d->ready_fd = -1;
	}
}

static const struct fuse_lowlevel_ops dfuse_ops = {
    .init = op_init,
    .lookup = op_lookup,
    .forget = op_forget,
    .forget_multi = op_forget_multi,
    .getattr = op_getattr,
    .setattr = op_setattr,
    .readlink = op_readlink,
    .mknod = op_mknod,
    .mkdir = op_mkdir,
    .symlink = op_symlink,
    .link = op_link,
    .unlink = op_unlink,
    .rmdir = op_rmdir,
    .rename = op_rename,
    .create = op_create,
    .open = op_open,
    .release = op_release,
    .read = op_read,
    .write = op_write,
    .flush = op_flush,
    .fsync = op_fsync,
    .fsyncdir = op_fsyncdir,
    .lseek = op_lseek,
    .getlk = op_getlk,
    .setlk = op_setlk,
    .flock = op_flock,
    .fallocate = op_fallocate,
    .copy_file_range = op_copy_file_range,
    .ioctl = any_ioctl,
    .opendir = any_opendir,
    .readdir = any_readdir,
    .readdirplus = any_readdirplus,
    .releasedir = any_releasedir,
    .statfs = op_statfs,
    .setxattr = op_setxattr,
    .getxattr = op_getxattr,
    .listxattr = op_listxattr,
    .removexattr = op_removexattr,
};

void
session_create(struct dfuse *d)
{
	struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
	char opts[256], *source = NULL;

	snprintf(opts, sizeof(opts), "-osubtype=daos,default_permissions,max_read=%d%s%s%s",
		 DFUSE_MAX_IO, d->conf.read_only ? ",ro" : "",
		 d->conf.multi_user ? ",allow_other" : "", d->conf.no_atime ? ",noatime" : "");
	fuse_opt_add_arg(&args, "dfuse");
	fuse_opt_add_arg(&args, opts);
	if (d->conf.source == NULL && d->conf.pool != NULL)
		snprintf(opts, sizeof(opts), "-ofsname=dfuse:%s/%s", d->conf.pool,
			 d->conf.cont ?: "");
	else
		snprintf(opts, sizeof(opts), "-ofsname=%s", d->conf.source ?: "dfuse");
	if (fuse_opt_add_opt_escaped(&source, opts) == 0 &&
	    (d->conf.kernel_options == NULL ||
	     fuse_opt_add_opt(&source, d->conf.kernel_options) == 0) &&
	    fuse_opt_add_arg(&args, source) == 0)
		d->session = fuse_session_new(&args, &dfuse_ops, sizeof(dfuse_ops), d);
	free(source);
	fuse_opt_free_args(&args);
}

static int
session_open(struct dfuse *d, char *err, size_t err_len)
{
	char path[32];

	session_create(d);
	if (d->session == NULL) {
		snprintf(err, err_len, "cannot set up the FUSE session");
		return EIO;
	}
	if (d->conf.role == ROLE_TRIAL) {
		state_get()->trial_layout = dc_layout_supported();
		_exit(0);
	}
	if (d->conf.role == ROLE_SUCCESSOR) {
		snprintf(path, sizeof(path), "/dev/fd/%d", state_get()->device_fd);
		return fuse_session_mount(d->session, path) == 0 ? 0 : EBADF;
	}
	if (mountpoint_mount(d->session, d->conf.mountpoint) != 0) {
		snprintf(err, err_len, "cannot mount %s%s", d->conf.mountpoint,
			 access("/dev/fuse", R_OK | W_OK) != 0 ? " (is /dev/fuse usable by you?)"
							       : "");
		return EIO;
	}
	state_get()->device_fd = fuse_session_fd(d->session);
	snprintf(state_get()->mountpoint, PATH_MAX, "%s", d->conf.mountpoint);
	return 0;
}

static int
session_serve(struct dfuse *d, char *err, size_t err_len)
{
	bool notifies;
	int rc;

	crashes_watch(&d->conf);
	reserves_begin(d);
	if (d->conf.keeper && (d->keeper = keeper_fork(&d->conf, NULL)) == 0)
		user_tell(d, "the limits of this process allow no keeper, so a crash of dfuse ends "
			     "the mount");
	supervision_sessions_begin();
	if (!d->resuming) {
		keeper_appoint(d->keeper);
		supervisor_tell(NEWS_SERVING);
	}
	alias_init(d);
	rc = notifier_start(d);
	notifies = rc == 0;
	if (rc == 0)
		rc = serve(d);
	if (d->resuming)
		successor_fail(d, strerror(rc));
	if (d->leaving == LEAVING_NOW && !state_get()->ending)
		replace_finish(d);
	keeper_appoint(0);
	if (notifies)
		notifier_dismiss(d);
	if (d->conf.role == ROLE_FIRST)
		fuse_session_unmount(d->session);
	else
		mountpoint_unmount(state_get()->device_fd, d->conf.mountpoint);
	ending_watch(d);
	if (notifies)
		notifier_stop(d);
	if (rc != 0)
		snprintf(err, err_len, "serving %s ended: %s", d->conf.mountpoint, strerror(rc));
	return rc;
}

/* For a file that was open at the end. */
static int
handle_close(struct hnode *entry, void *arg)
{
	struct handle *h = container_of(entry, struct handle, of_mount);

	dfs_ahead_destroy(ahead_detach_locked(h->node->opened));
	dfs_release(h->obj);
	free(h->name);
	free(h);
	return 0;
}

struct dfuse *
dfuse_create(const struct dfuse_conf *conf, int ready_fd)
{
	struct dfuse *d = aligned_alloc(_Alignof(struct dfuse), sizeof(*d));

	if (d == NULL)
		return NULL;
	memset(d, 0, sizeof(*d));
	d->conf = *conf;
	d->ready_fd = ready_fd;
	d->uid = getuid();
	d->resuming = conf->role != ROLE_FIRST;
	d->lock = BRIEF_LOCK;
	list_init(&d->volumes);
	shards_init(d->handles);
	node_table_init(d);
	list_init(&d->due_times);
	list_init(&d->lock_waiters);
	for (uint32_t i = 0; i < HOLDER_BUCKET_NR; i++)
		list_init(&d->holders[i]);
	return d;
}

int
dfuse_run(const struct dfuse_conf *conf, int ready_fd, char *err, size_t err_len)
{
	struct dfuse *d = dfuse_create(conf, ready_fd);
	int rc;

	if (d == NULL)
		return ENOMEM;
	mallopt(M_MMAP_THRESHOLD, MMAP_MIN_BYTES);
	mallopt(M_TRIM_THRESHOLD, TRIM_MIN_BYTES);
	if (conf->of_job && conf->role != ROLE_TRIAL && !is_supervised())
		state_claim(); /* for the standbys of other jobs */
	pressure_init();
	d->sees_callers = callers_are_visible(conf);
	if (conf->role != ROLE_TRIAL)
		bypass_init(d);
	rc = mappings_init(d) ?: kernel_cache_init(d);
	if (rc == 0)
		rc = volume_home(d, err, err_len);
	if (rc == 0)
		bypass_names_init(d);
	if (rc == 0 && conf->hard)
		dc_wait_without_limit();
	if (rc == 0 && !conf->foreground && chdir("/") != 0)
		rc = errno;
	if (rc == 0)
		rc = session_open(d, err, err_len);
	if (rc == ESTALE && d->resuming)
		successor_give_up(d, err[0] != '\0' ? err : strerror(rc));
	if (rc != 0 && d->resuming)
		successor_fail(d, err[0] != '\0' ? err : strerror(rc));
	if (rc == 0)
		rc = session_serve(d, err, err_len);
	if (d->session != NULL)
		fuse_session_destroy(d->session);
	bypass_early_opens_end(d, true);
	refusals_free(d);
	bypass_fini(d);
	for (size_t i = 0; i < SHARD_NR; i++)
		htable_walk(&d->handles[i].table, handle_close, NULL);
	shards_fini(d->handles);
	kernel_cache_free(d);
	node_table_fini(d);
	daos_fini();
	ending_unwatch();
	free(d->mappings);
	free(d->server); /* the notifiers use it too */
	free(d);
	return rc;
}

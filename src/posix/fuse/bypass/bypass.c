/* What the interception libraries ask of the mount. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/duns/place.h"
#include "client/duns/snapshot.h"
#include "client/duns/usage.h"
#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/charge.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/snapshots/snapshots.h"
#include "posix/intercept_job.h"

static uint32_t
to_ms(double seconds)
{
	return (uint32_t)((seconds < DAY_S ? seconds : DAY_S) * 1000);
}

/* Whoever has dfuse's handles can change everything in the container, whatever the modes say. */
bool
bypass_allowed(fuse_req_t req)
{
	const struct dfuse *d = fuse_req_userdata(req);
	uid_t uid = fuse_req_ctx(req)->uid;

	return d->bypass.shared != NULL && d->home->dfs != NULL && !d->conf.keeps_handles &&
	       (uid == d->uid || uid == 0);
}

/* A program in another mount namespace may be confined to a bind of one directory. */
static bool
gets_handles(fuse_req_t req)
{
	return bypass_allowed(req) &&
	       caller_shares_namespace(caller_id(dfuse_of(req), fuse_req_ctx(req)->pid), "mnt");
}

struct il_mailbox *
bypass_opener(fuse_req_t req)
{
	const struct dfuse *d = fuse_req_userdata(req);
	uint32_t tid = fuse_req_ctx(req)->pid;
	struct il_mailbox *mailbox;
	uint64_t claim;

	if (!bypass_allowed(req))
		return NULL;
	mailbox = &d->bypass.shared->mailboxes[tid % IL_MAILBOX_NR];
	claim = atomic_load(&mailbox->claim);
	if (claim >> 32 != tid || !il_claim_holds(claim))
		return NULL;
	return mailbox->purpose != IL_IDLE ? mailbox : NULL;
}

int
bypass_describe(struct node *n, struct il_object *ret_object)
{
	d_iov_t global = {.iov_buf = ret_object->global, .iov_buf_len = sizeof(ret_object->global)};
	int rc = n->vol == n->vol->d->home ? 0 : EXDEV;

	if (rc == 0) /* a library would read the holes that only the mount hides */
		rc = dfs_obj_hides_holes(n->obj) ? EBUSY
						 : dfs_obj_describe(n->vol->dfs, n->obj, &global);
	ret_object->len = global.iov_len;
	ret_object->ino = rc == 0 ? node_ino(n) : 0;
	return rc;
}

void
bypass_busy(const struct node *n, int delta)
{
	struct il_shared *shared = n->vol->d->bypass.shared;

	if (shared != NULL)
		atomic_fetch_add(&shared->busy_nr[il_busy_idx(node_ino(n))], delta);
}

void
bypass_unmounted(struct dfuse *d)
{
	if (d->bypass.shared != NULL)
		atomic_store(&d->bypass.state->serves, 0);
}

void
bypass_reply(fuse_req_t req, const void *value, size_t len, size_t size)
{
	if (size == 0)
		fuse_reply_xattr(req, len);
	else if (size < len)
		fuse_reply_err(req, ERANGE);
	else
		fuse_reply_buf(req, value, len);
}

static void
container_name(const struct volume *vol, struct il_mount *mount)
{
	uuid_t pool, cont;

	dc_cont_uuids(vol->coh, pool, cont);
	uuid_unparse_lower(pool, mount->pool);
	uuid_unparse_lower(cont, mount->cont);
}

static void
reply_mount(fuse_req_t req, size_t size)
{
	const struct dfuse *d = fuse_req_userdata(req);
	const char *agent_dir = getenv("DAOS_AGENT_DRPC_DIR");
	struct il_mount mount = {
	    .version = IL_VERSION,
	    .refusal = d->bypass.shared != NULL ? IL_ALLOWED : IL_NO_MEMORY,
	    .uid = fuse_req_ctx(req)->uid,
	    .gid = fuse_req_ctx(req)->gid,
	    .attr_ms = to_ms(d->home->cache.attr),
	    .missing_ms = to_ms(d->home->cache.negative),
	    .hard = d->conf.hard,
	    .delays = d->home->cache.delays_all || d->home->refusal.is_on,
	    .gathers = d->home->cache.write_behind,
	    .data_ms = d->home->cache.pages ? to_ms(d->home->cache.attr) : 0,
	    .coherent = others_may_write(d->home),
	};
	const bool is_guest = !gets_handles(req);

	/* A guest's own handles would show the present state of a mounted snapshot. */
	if (d->home->dfs != NULL && (!is_guest || d->home->dfs->epoch == 0) &&
	    bypass_segment(req, &mount.shm_id) != NULL) {
		mount.state_shm_id = d->bypass.state_shm_id;
		mount.cookie = d->bypass.state->cookie;
		if (is_guest)
			container_name(d->home, &mount);
		snprintf(mount.agent_dir, sizeof(mount.agent_dir), "%s",
			 agent_dir != NULL ? agent_dir : "");
	} else if (mount.refusal == IL_ALLOWED) {
		mount.refusal = d->home->dfs != NULL ? IL_NOT_OWNER : IL_NO_CONTAINER;
	}
	snprintf(mount.path, sizeof(mount.path), "%s", d->conf.mountpoint);
	snprintf(mount.snapshots, sizeof(mount.snapshots), "%s", catalog_dir_name(d->home));
	bypass_reply(req, &mount, sizeof(mount), size);
}

static bool
begins_with(const char *name, const char *request)
{
	return strncmp(name, request, strlen(request)) == 0;
}

static bool
has_secret(const struct dfuse *d, const char *name)
{
	const char *given = strchr(name, ' ');
	char secret[32];

	snprintf(secret, sizeof(secret), IL_SECRET_FORMAT, d->bypass.secret);
	return given != NULL && strcmp(given, secret) == 0;
}

static void
reply_handle(fuse_req_t req, const char *name, size_t size)
{
	struct dfuse *d = fuse_req_userdata(req);
	d_iov_t global = {.iov_buf = malloc(IL_HANDLE_BYTES), .iov_buf_len = IL_HANDLE_BYTES};
	int rc = ENODATA;

	if (global.iov_buf == NULL)
		rc = ENOMEM;
	else if (!has_secret(d, name) || !gets_handles(req))
		rc = EPERM;
	else if (begins_with(name, IL_XATTR_POOL " "))
		rc = daos_pool_local2global(d->home->poh, &global) == 0 ? 0 : E2BIG;
	else if (begins_with(name, IL_XATTR_CONT " "))
		rc = daos_cont_local2global(d->home->coh, &global) == 0 ? 0 : E2BIG;
	else if (begins_with(name, IL_XATTR_DFS " "))
		rc = dfs_local2global(d->home->dfs, &global);
	if (rc == 0)
		bypass_reply(req, global.iov_buf, global.iov_len, size);
	else
		fuse_reply_err(req, rc);
	free(global.iov_buf);
}

void
bypass_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size)
{
	if (strcmp(name, IL_XATTR_MOUNT) == 0) {
		reply_mount(req, size);
	} else if (strcmp(name, IL_XATTR_CALLER) == 0) {
		bypass_reply(req, &fuse_req_ctx(req)->pid, sizeof(pid_t), size);
	} else if (strncmp(name, IL_XATTR_JOB, strlen(IL_XATTR_JOB)) == 0) {
		charge_job_note(request_charged_uid(), fuse_req_ctx(req)->pid,
				name + strlen(IL_XATTR_JOB));
		bypass_reply(req, NULL, 0, size);
	} else if (strncmp(name, USAGE_XATTR, strlen(USAGE_XATTR)) == 0) {
		usage_getxattr(req, n, name, size);
	} else if (strcmp(name, PLACE_XATTR) == 0) {
		place_getxattr(req, n, size);
	} else if (strcmp(name, SNAPSHOT_XATTR) == 0) {
		daos_epoch_t epoch = n->vol->dfs != NULL ? n->vol->dfs->epoch : 0;

		bypass_reply(req, &epoch, sizeof(epoch), size);
	} else if (!bypass_allowed(req)) {
		fuse_reply_err(req, EPERM);
	} else if (!bypass_names_getxattr(req, n, name, size)) {
		reply_handle(req, name, size);
	}
}

/* dfuse's side of `daos filesystem query`, `evict` and `unmount`. */
#include "client/duns/usage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "posix/fuse/dfuse.h"
#include "posix/fuse/takeover/takeover.h"

struct eviction {
	struct notice notice;
	struct node *node; /* the request keeps it known to the kernel */
};

struct census {
	struct dfuse_usage *usage;
	uint64_t ino;
};

static void
node_add(struct node *n, void *arg)
{
	const struct census *c = arg;

	c->usage->inode_nr += n->obj != NULL;
	c->usage->open_nr += n->opened != NULL ? n->opened->handle_nr : 0;
	c->usage->resident |= node_ino(n) == c->ino;
}

/* Returns the number of open files. */
static uint64_t
usage_reply(struct dfuse *d, fuse_req_t req, uint64_t ino, size_t size)
{
	struct dfuse_usage u = {.loss_nr = d->loss_nr};

	dfuse_lock(d);
	volumes_count(d, &u.pool_nr, &u.cont_nr);
	dfuse_unlock(d);
	nodes_visit(d, node_add, &(struct census){&u, ino});
	fuse_reply_buf(req, (const char *)&u,
		       size < sizeof(u) ? offsetof(struct dfuse_usage, loss_nr) : sizeof(u));
	return u.open_nr;
}

static void
evict(struct dfuse *d, struct notice *notice)
{
	struct node *n = ((struct eviction *)notice)->node;
	char name[DFS_MAX_NAME + 1];
	fuse_ino_t dir = node_parent_id(n, name);

	fuse_lowlevel_notify_inval_inode(d->session, node_id(n), 0, 0);
	if (dir != 0)
		fuse_lowlevel_notify_inval_entry(d->session, dir, name, strlen(name));
	usage_reply(d, notice->req, 0, 0);
}

/* As SIGTERM does, which the mount of a job ignores. */
static void
end_unless_used(struct dfuse *d, fuse_req_t req, size_t size)
{
	uid_t caller = fuse_req_ctx(req)->uid;

	if (caller != 0 && caller != geteuid()) {
		fuse_reply_err(req, EPERM);
	} else if (usage_reply(d, req, 0, size) == 0) {
		state_get()->ending = true;
		serve_end(d);
	}
}

void
usage_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size)
{
	struct dfuse *d = fuse_req_userdata(req);
	struct eviction *e;

	if (size < offsetof(struct dfuse_usage, loss_nr)) {
		fuse_reply_err(req, ERANGE);
	} else if (strcmp(name, USAGE_XATTR_END) == 0) {
		end_unless_used(d, req, size);
	} else if (strcmp(name, USAGE_XATTR_EVICT) != 0) {
		usage_reply(d, req, strtoull(name + strlen(USAGE_XATTR), NULL, 10), size);
	} else if ((e = malloc(sizeof(*e))) == NULL) {
		fuse_reply_err(req, ENOMEM);
	} else {
		*e = (struct eviction){.notice = {.send = evict, .req = req}, .node = n};
		notify(d, &e->notice);
	}
}

/* dfuse's side of `daos filesystem query`, `evict`, `unmount` and `accept-loss`. */
#include "client/duns/usage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "posix/fuse/calls.h"
#include "posix/fuse/loss.h"
#include "posix/fuse/serve/serve.h"
#include "posix/fuse/takeover/takeover.h"

struct eviction {
	struct notice notice;
	size_t size;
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

/* Returns the number of open files. Only a job can count the refusals. */
static uint64_t
usage_reply(struct dfuse *d, fuse_req_t req, uint64_t ino, size_t size, bool is_job)
{
	struct dfuse_usage u = {.refusing_nr = is_job ? refusals_count(d) : 0};

	u.loss_nr = d->loss_nr;
	dfuse_lock(d);
	volumes_count(d, &u.pool_nr, &u.cont_nr);
	dfuse_unlock(d);
	nodes_visit(d, node_add, &(struct census){&u, ino});
	fuse_reply_buf(req, (const char *)&u, MIN(size, sizeof(u)));
	return u.open_nr;
}

static void
evict(struct dfuse *d, struct notice *notice)
{
	struct node *n = ((struct eviction *)notice)->node;
	char name[DFS_MAX_NAME + 1];
	fuse_ino_t dir = node_parent_id(n, name);

	pages_invalidate(d, node_id(n));
	if (dir != 0)
		name_invalidate(d, dir, name);
	usage_reply(d, notice->req, 0, ((struct eviction *)notice)->size, false);
}

static bool
is_owner(fuse_req_t req)
{
	return fuse_req_ctx(req)->uid == 0 || fuse_req_ctx(req)->uid == geteuid();
}

/* The paths may be those of other users. What does not fit is left out. */
static void
lost_reply(struct dfuse *d, fuse_req_t req, size_t size)
{
	char *text = NULL;
	size_t len = 0;
	FILE *f = open_memstream(&text, &len);

	if (f != NULL)
		losses_print(d, is_owner(req), f);
	if (f == NULL || fclose(f) != 0) {
		fuse_reply_err(req, ENOMEM);
	} else {
		for (len = MIN(len, size); len > 0 && text[len - 1] != '\0';)
			len--;
		fuse_reply_buf(req, text, len);
	}
	free(text);
}

static void
accept_reply(struct dfuse *d, fuse_req_t req, size_t size)
{
	struct dfuse_usage u = {0};

	if (!is_owner(req)) {
		fuse_reply_err(req, EPERM);
		return;
	}
	u.refusing_nr = refusals_count(d);
	u.loss_nr = d->loss_nr;
	losses_accept(d);
	fuse_reply_buf(req, (const char *)&u, MIN(size, sizeof(u)));
}

/* As SIGTERM does, which the mount of a job ignores. */
static void
end_unless_used(struct dfuse *d, fuse_req_t req, size_t size)
{
	if (!is_owner(req)) {
		fuse_reply_err(req, EPERM);
	} else if (usage_reply(d, req, 0, size, true) == 0) {
		state_get()->ending = true;
		serve_end(d);
	}
}

bool
usage_is_of_mount(const char *name)
{
	return strncmp(name, USAGE_XATTR, strlen(USAGE_XATTR)) == 0 &&
	       strcmp(name, USAGE_XATTR_EVICT) != 0;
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
	} else if (strcmp(name, USAGE_XATTR_CALLS) == 0) {
		struct dfuse_calls calls = {0};

		serve_calls(d, &calls);
		calls.delay = n->vol->cache.delays_all     ? DELAYS_ALL
			      : n->vol->cache.write_behind ? DELAYS_WRITES
							   : DELAYS_NOTHING;
		fuse_reply_buf(req, (const char *)&calls, MIN(size, sizeof(calls)));
	} else if (strcmp(name, USAGE_XATTR_LOST) == 0) {
		lost_reply(d, req, size);
	} else if (strcmp(name, USAGE_XATTR_ACCEPT) == 0) {
		accept_reply(d, req, size);
	} else if (strcmp(name, USAGE_XATTR_EVICT) != 0) {
		usage_reply(d, req, strtoull(name + strlen(USAGE_XATTR), NULL, 10), size, true);
	} else if ((e = malloc(sizeof(*e))) == NULL) {
		fuse_reply_err(req, ENOMEM);
	} else {
		*e = (struct eviction){
		    .notice = {.send = evict, .req = req}, .node = n, .size = size};
		notify(d, &e->notice);
	}
}

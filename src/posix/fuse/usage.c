/* dfuse's side of `daos filesystem query` and `daos filesystem evict`. */
#include "client/duns/usage.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/dfuse.h"

struct eviction {
	struct notice notice;
	struct node *node; /* the request keeps it known to the kernel */
};

static void
usage_reply(struct dfuse *d, fuse_req_t req, uint64_t ino)
{
	struct dfuse_usage u = {.pool_nr = 1, .cont_nr = 1};

	pthread_mutex_lock(&d->lock);
	for (uint32_t i = 0; i < NODE_BUCKETS; i++) {
		for (const struct node *n = d->buckets[i]; n != NULL; n = n->next) {
			u.inode_nr++;
			u.open_nr += n->open_nr;
			u.resident |= node_ino(n) == ino;
		}
	}
	pthread_mutex_unlock(&d->lock);
	fuse_reply_buf(req, (const char *)&u, sizeof(u));
}

static void
evict(struct dfuse *d, struct notice *notice)
{
	struct node *n = ((struct eviction *)notice)->node, *dir;
	char name[DFS_MAX_NAME + 1];
	daos_obj_id_t dir_oid;

	pthread_mutex_lock(&d->lock);
	dir_oid = n->obj->parent_oid;
	memcpy(name, n->obj->name, sizeof(name));
	pthread_mutex_unlock(&d->lock);
	fuse_lowlevel_notify_inval_inode(d->session, node_id(d, n), 0, 0);
	dir = n != d->root ? node_by_oid(d, dir_oid) : NULL;
	if (dir != NULL) {
		fuse_lowlevel_notify_inval_entry(d->session, node_id(d, dir), name, strlen(name));
		node_forget(d, dir, 1);
	}
	usage_reply(d, notice->req, 0);
}

void
usage_getxattr(fuse_req_t req, struct node *n, const char *name, size_t size)
{
	struct dfuse *d = fuse_req_userdata(req);
	struct eviction *e;

	if (size < sizeof(struct dfuse_usage)) {
		fuse_reply_err(req, ERANGE);
	} else if (strcmp(name, USAGE_XATTR_EVICT) != 0) {
		usage_reply(d, req, strtoull(name + strlen(USAGE_XATTR), NULL, 10));
	} else if ((e = malloc(sizeof(*e))) == NULL) {
		fuse_reply_err(req, ENOMEM);
	} else {
		*e = (struct eviction){.notice = {.send = evict, .req = req}, .node = n};
		bypass_notify(d, &e->notice);
	}
}

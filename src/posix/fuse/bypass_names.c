/* Names that an interception library has changed on the servers, and that the kernel must learn. */
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/dfuse.h"

/*
 * The kernel's copy of the directory's times is stale. Dropping it costs the next path walk a
 * request to the servers, so a burst of changes shares one drop for each tick; meanwhile
 * bypass_attr_timeout() lets the kernel keep the attributes for a tick only.
 */
static void
dir_changed(struct dfuse *d, struct node *dir)
{
	uint64_t now_ns = dfuse_now_ns();
	bool drop;

	node_changed(dir);
	pthread_mutex_lock(&dir->lock);
	drop = now_ns - dir->bypass.changed_ns > BYPASS_TICK_NS;
	if (drop)
		dir->bypass.changed_ns = now_ns;
	pthread_mutex_unlock(&dir->lock);
	if (drop)
		fuse_lowlevel_notify_inval_inode(d->session, node_id(d, dir), -1, 0);
}

struct node *
bypass_created(fuse_req_t req, struct node *dir, const char *name, struct stat *ret_st)
{
	struct dfuse *d = fuse_req_userdata(req);
	struct il_mailbox *mailbox = bypass_opener(req);
	struct il_object object;
	struct node *n;
	dfs_obj_t *obj;
	d_iov_t global;

	if (mailbox == NULL || mailbox->purpose != IL_OPENS_CREATED ||
	    il_ino(mailbox->change[0].dir) != node_ino(dir) ||
	    strncmp(mailbox->change[0].name, name, NAME_MAX + 1) != 0)
		return NULL;
	object = mailbox->object;
	*ret_st = mailbox->st;
	d_iov_set(&global, object.global, sizeof(object.global));
	if (dfs_obj_global2local(d->dfs, O_RDWR, global, &obj) != 0)
		return NULL;
	dfs_set_place(obj, dir->obj, name);
	if (node_get(d, obj, ret_st, &n) != 0)
		return NULL;
	dir_changed(d, dir);
	mailbox->change_nr = 0;
	return n;
}

struct changes {
	struct notice notice;
	uint32_t nr;
	struct il_change changes[2];
	bool punch[2];
};

static void
drop_attrs(struct dfuse *d, struct node *n)
{
	if (n == NULL)
		return;
	node_changed(n);
	fuse_lowlevel_notify_inval_inode(d->session, node_id(d, n), -1, 0);
	node_forget(d, n, 1);
}

/* Returns whether the file that lost its name can be freed now; else its last release frees it. */
static bool
change_apply(struct dfuse *d, const struct il_change *c)
{
	struct node *dir = node_by_oid(d, c->dir);
	bool punch = false;

	if (dir != NULL) {
		/* This waits for lookups in the directory, which may have seen the old entry. */
		fuse_lowlevel_notify_inval_entry(d->session, node_id(d, dir), c->name,
						 strlen(c->name));
		if (!daos_obj_id_is_nil(c->moved))
			node_moved(d, c->moved, dir, c->name);
		drop_attrs(d, dir);
	}
	if (!daos_obj_id_is_nil(c->unlinked)) {
		struct node *n = node_by_oid(d, c->unlinked);

		punch = node_unlinked(d, c->unlinked);
		drop_attrs(d, n);
	}
	return punch;
}

static void
changes_send(struct dfuse *d, struct notice *notice)
{
	struct changes *c = (struct changes *)notice;

	for (uint32_t i = 0; i < c->nr; i++)
		c->punch[i] = change_apply(d, &c->changes[i]);
	fuse_reply_buf(notice->req, NULL, 0);
}

/* dfuse frees the data, and not the library, whose process may end at any moment. */
static void
changes_finish(struct dfuse *d, struct notice *notice)
{
	const struct changes *c = (struct changes *)notice;

	for (uint32_t i = 0; i < c->nr; i++)
		if (c->punch[i])
			dfs_punch_object(d->dfs, c->changes[i].unlinked, S_IFREG);
}

void
bypass_changed(fuse_req_t req, const struct il_mailbox *mailbox)
{
	struct changes *c;

	if (mailbox->purpose != IL_CHANGED) {
		fuse_reply_err(req, EINVAL);
		return;
	}
	c = malloc(sizeof(*c));
	if (c == NULL) {
		fuse_reply_err(req, ENOMEM);
		return;
	}
	c->notice = (struct notice){.send = changes_send, .finish = changes_finish, .req = req};
	c->nr = mailbox->change_nr < 2 ? mailbox->change_nr : 2;
	memcpy(c->changes, mailbox->change, sizeof(c->changes));
	c->changes[0].name[NAME_MAX] = c->changes[1].name[NAME_MAX] = '\0';
	bypass_notify(fuse_req_userdata(req), &c->notice);
}

/* Names that an interception library has changed on the servers, and that the kernel must learn. */
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/dfuse.h"

/*
 * A library creates a file on the servers while the kernel creates it here, from the mailbox. The
 * kernel may not cache the name, since the library's request may yet fail.
 */
static struct il_mailbox *
creator(fuse_req_t req, const struct node *dir, const char *name)
{
	struct il_mailbox *mailbox = bypass_opener(req);

	if (mailbox == NULL || mailbox->purpose != IL_CREATES ||
	    il_ino(mailbox->change[0].dir) != node_ino(dir) ||
	    strncmp(mailbox->change[0].name, name, NAME_MAX + 1) != 0)
		return NULL;
	return mailbox;
}

/* A name that this mount knows probably exists, so the library must wait for the servers' answer.
 * EINTR is an error that leaves the kernel's entry in place, for those who have the file open. */
bool
bypass_lookup(fuse_req_t req, struct node *dir, const char *name)
{
	struct dfuse *d = fuse_req_userdata(req);
	struct node *known;

	if (creator(req, dir, name) == NULL)
		return false;
	known = node_expect(d, dir, name);
	if (known != NULL)
		node_forget(d, known, 1);
	fuse_reply_err(req, known != NULL ? EINTR : ENOENT);
	return true;
}

static int
tentative_node(struct dfuse *d, struct node *dir, const char *name, struct il_object object,
	       const struct stat *st, struct node **ret_node)
{
	dfs_obj_t *obj;
	d_iov_t global;
	int rc;

	d_iov_set(&global, object.global, sizeof(object.global));
	rc = dfs_obj_global2local(d->dfs, O_RDWR, global, &obj);
	if (rc != 0)
		return rc;
	dfs_set_place(obj, dir->obj, name);
	rc = node_get(d, obj, st, ret_node);
	if (rc != 0)
		return rc;
	pthread_mutex_lock(&(*ret_node)->lock);
	(*ret_node)->bypass.tentative = true;
	pthread_mutex_unlock(&(*ret_node)->lock);
	node_changed(dir);
	pthread_mutex_lock(&dir->lock);
	dir->bypass.changed_ns = dfuse_now_ns();
	pthread_mutex_unlock(&dir->lock);
	return 0;
}

bool
bypass_create(fuse_req_t req, struct node *dir, const char *name, struct fuse_file_info *fi)
{
	struct dfuse *d = fuse_req_userdata(req);
	struct il_mailbox *mailbox = creator(req, dir, name);
	struct node *n;
	struct stat st;
	int rc;

	if (mailbox == NULL)
		return false;
	st = mailbox->st;
	rc = tentative_node(d, dir, name, mailbox->object, &st, &n);
	if (rc != 0) {
		fuse_reply_err(req, rc);
		return true;
	}
	mailbox->change_nr = 0;
	reply_created(req, dir, name, n, &st, fi, false);
	return true;
}

bool
bypass_name_pending(struct dfuse *d, struct node *dir, const char *name)
{
	struct node *n = node_expect(d, dir, name);
	bool pending;

	if (n == NULL)
		return false;
	pthread_mutex_lock(&n->lock);
	pending = n->bypass.tentative && n->bypass.library_nr + n->bypass.kernel_nr > 0;
	pthread_mutex_unlock(&n->lock);
	node_forget(d, n, 1);
	return pending;
}

struct changes {
	struct notice notice;
	uint32_t nr;
	struct il_change changes[2];
	bool punch[2];
};

/* Takes the reference to n. */
static void
changed(struct dfuse *d, struct node *n, bool drop_attrs)
{
	node_changed(n);
	if (drop_attrs)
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
		/* This waits for lookups in the directory, which may have seen the old entry. With
		 * an entry the kernel drops the directory's times, too. */
		bool dropped = c->name[0] != '\0' &&
			       fuse_lowlevel_notify_inval_entry(d->session, node_id(d, dir),
								c->name, strlen(c->name)) == 0;

		if (!daos_obj_id_is_nil(c->moved))
			node_moved(d, c->moved, dir, c->name);
		changed(d, dir, !dropped);
	}
	if (!daos_obj_id_is_nil(c->unlinked)) {
		struct node *n = node_by_oid(d, c->unlinked);

		punch = node_unlinked(d, c->unlinked);
		if (n != NULL)
			changed(d, n, true);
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

/* Names that an interception library has changed on the servers, and that the kernel must learn. */
#include <stdlib.h>
#include <string.h>

#include "posix/fuse/dfuse.h"

/*
 * A library has created a file on the servers, and the kernel creates it here, from the mailbox.
 * The kernel may not cache the name, since another node may have changed it meanwhile.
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

/* The create that follows fails if the name exists, so the lookup need not ask the servers. */
static bool
insert_follows(fuse_req_t req, struct node *dir, const char *name)
{
	const struct il_mailbox *mailbox = bypass_opener(req);

	return mailbox != NULL && mailbox->purpose == IL_INSERTS &&
	       mailbox->change[0].dir.lo == node_ino(dir) &&
	       strncmp(mailbox->change[0].name, name, NAME_MAX + 1) == 0 && dir->shared &&
	       !dfs_name_trust(dir->obj, NULL, dir->obj->oid, &(struct dfs_trust){0});
}

/* If this mount knows the name as that of an earlier file, the library must open it anew.
 * EINTR is an error that leaves the kernel's entry in place, for those who have the file open. */
bool
bypass_lookup(fuse_req_t req, struct node *dir, const char *name)
{
	bool inserts = insert_follows(req, dir, name);
	struct node *known;

	if (!inserts && creator(req, dir, name) == NULL)
		return false;
	known = node_by_name(dir, name);
	if (known != NULL)
		node_forget(known, 1);
	if (inserts && known != NULL)
		return false;
	fuse_reply_err(req, known != NULL ? EINTR : ENOENT);
	return true;
}

static int
object_import(dfs_t *dfs, struct il_object object, dfs_obj_t **ret_obj)
{
	d_iov_t global;

	d_iov_set(&global, object.global, sizeof(object.global));
	return dfs_obj_global2local(dfs, O_RDWR | O_PATH, global, ret_obj);
}

/* A file that a library is creating. */
struct creating {
	dfs_obj_t *obj;
	struct dfs_proxy_open proxy;
};

/* c may be NULL. The mailbox may have passed to another thread. */
static void
creating_end(struct creating *c, const struct il_mailbox *mailbox)
{
	struct dfs_proxy_open told = mailbox->proxy;

	if (c == NULL)
		return;
	dfs_proxy_open_end(c->obj, told.grant == c->proxy.grant ? &told : &c->proxy);
	dfs_release(c->obj);
	free(c);
}

static void
creating_set(struct dfuse *d, size_t mailbox_idx, struct creating *c)
{
	dfuse_lock(d);
	c = atomic_exchange(&d->bypass.creating[mailbox_idx], c);
	dfuse_unlock(d);
	creating_end(c, &d->bypass.shared->mailboxes[mailbox_idx]);
}

void
bypass_creates(fuse_req_t req, uint32_t mailbox_idx)
{
	struct dfuse *d = dfuse_of(req);
	struct il_mailbox *mailbox = &d->bypass.shared->mailboxes[mailbox_idx];
	struct creating *c = malloc(sizeof(*c));
	struct dfs_proxy_open proxy;
	dfs_obj_t *named;
	int rc = c != NULL && mailbox->purpose == IL_CREATES && il_claim_holds(mailbox->claim)
		     ? object_import(d->home->dfs, mailbox->object, &named)
		     : EINVAL;

	if (rc == 0) {
		rc =
		    S_ISREG(named->mode) ? dfs_proxy_open_begin(named, &c->proxy, &c->obj) : EINVAL;
		dfs_release(named);
	}
	if (rc != 0) {
		free(c);
		reply_rc(req, rc);
		return;
	}
	proxy = c->proxy;
	creating_set(d, mailbox_idx, c);
	mailbox->proxy = proxy;
	tend_soon(d, false);
	fuse_reply_buf(req, NULL, 0);
}

bool
bypass_creations_end(struct dfuse *d, bool all)
{
	bool left = false;

	for (uint32_t i = 0; i < IL_MAILBOX_NR; i++) {
		struct creating *c = NULL;

		if (d->bypass.creating[i] == NULL)
			continue;
		dfuse_lock(d);
		if (all || !il_claim_holds(d->bypass.shared->mailboxes[i].claim))
			c = atomic_exchange(&d->bypass.creating[i], NULL);
		dfuse_unlock(d);
		left |= c == NULL;
		creating_end(c, &d->bypass.shared->mailboxes[i]);
	}
	return left;
}

static int
tentative_node(struct node *dir, struct il_object object, struct node **ret_node,
	       dfs_obj_t **ret_obj)
{
	dfs_obj_t *obj;
	int rc = object_import(dir->vol->dfs, object, &obj);

	if (rc == 0)
		rc = node_get(dir->vol, obj, ret_node);
	if (rc != 0)
		return rc;
	rc = dfs_reopen((*ret_node)->obj, DFS_REOPEN_NEW, ret_obj);
	if (rc == 0 && (rc = node_open(*ret_node)) != 0)
		dfs_release(*ret_obj);
	if (rc != 0) {
		node_forget(*ret_node, 1);
		return rc;
	}
	node_changed(dir);
	node_lock(*ret_node);
	(*ret_node)->opened->bypass.tentative = true;
	node_unlock(*ret_node);
	node_lock(dir);
	dir->direct_ns = dfuse_now_ns();
	dir->echo = true;
	node_unlock(dir);
	return 0;
}

bool
bypass_create(fuse_req_t req, struct node *dir, const char *name, struct fuse_file_info *fi)
{
	struct il_mailbox *mailbox = creator(req, dir, name);
	struct dfs_known known;
	dfs_obj_t *obj;
	struct node *n;
	int rc;

	if (mailbox == NULL)
		return false;
	rc = tentative_node(dir, mailbox->object, &n, &obj);
	creating_set(dir->vol->d, mailbox - dir->vol->d->bypass.shared->mailboxes, NULL);
	if (rc != 0) {
		fuse_reply_err(req, rc);
		return true;
	}
	mailbox->change_nr = 0;
	dfs_obj_known(obj, &known);
	dfs_dir_changed(dir->obj, ns_of_time(known.e.ctime));
	tend_dir(dir);
	reply_created(req, dir, name, n, obj, fi, false, false);
	node_close(n);
	return true;
}

bool
bypass_name_pending(struct node *dir, const char *name)
{
	struct node *n = node_by_name(dir, name);
	bool pending;

	if (n == NULL)
		return false;
	node_lock(n);
	pending = n->opened != NULL && n->opened->bypass.tentative;
	node_unlock(n);
	node_forget(n, 1);
	return pending;
}

struct changes {
	struct notice notice;
	uint32_t nr;
	struct il_change changes[2];
};

/* The kernel may know the file by another name. */
static void
link_count_drop(struct dfuse *d, daos_obj_id_t oid)
{
	struct node *n = daos_obj_id_is_nil(oid) ? NULL : node_by_oid(d->home, oid);

	if (n == NULL)
		return;
	node_changed(n);
	node_attrs_drop(n);
	node_forget(n, 1);
}

static void
change_apply(struct dfuse *d, const struct il_change *c)
{
	struct node *dir = node_by_oid(d->home, c->dir), *n;

	if (dir == NULL)
		return;
	n = c->name[0] != '\0' ? node_by_name(dir, c->name) : NULL;
	node_changed(dir);
	/* This waits for lookups in the directory, which may have seen the old entry. With an entry
	 * the kernel drops the directory's times, too. */
	if (c->name[0] == '\0' || fuse_lowlevel_notify_inval_entry(d->session, node_id(dir),
								   c->name, strlen(c->name)) != 0)
		fuse_lowlevel_notify_inval_inode(d->session, node_id(dir), -1, 0);
	if (n != NULL) {
		node_named(n, NULL, NULL);
		node_changed(n);
		node_attrs_drop(n);
		node_forget(n, 1);
	}
	node_forget(dir, 1);
}

static void
changes_send(struct dfuse *d, struct notice *notice)
{
	struct changes *c = (struct changes *)notice;

	for (uint32_t i = 0; i < c->nr; i++) {
		change_apply(d, &c->changes[i]);
		link_count_drop(d, c->changes[i].unlinked);
	}
	fuse_reply_buf(notice->req, NULL, 0);
}

/* The library's process may end at any moment, so dfuse stamps the directory and frees the file.
 */
static void
change_finish(struct dfuse *d, const struct il_change *c)
{
	struct node *dir = node_by_oid(d->home, c->dir);

	if (!daos_obj_id_is_nil(c->orphan)) {
		dfs_orphan_adopt(d->home->dfs, c->orphan);
		tend_soon(d, true);
	}
	if (dir == NULL)
		return;
	if (c->vacated) {
		dfs_name_vacated(dir->obj, c->name);
		bypass_dir_left(d);
	}
	dfs_dir_changed(dir->obj, c->time_ns);
	tend_dir(dir);
	node_lock(dir);
	dir->echo = !c->of_dir;
	if (c->of_dir && dir->nlink > 1)
		dir->nlink = 0; /* the subdirectories have to be counted again */
	node_unlock(dir);
	node_forget(dir, 1);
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
	c->notice = (struct notice){.send = changes_send, .req = req};
	c->nr = mailbox->change_nr < 2 ? mailbox->change_nr : 2;
	memcpy(c->changes, mailbox->change, sizeof(c->changes));
	c->changes[0].name[NAME_MAX] = c->changes[1].name[NAME_MAX] = '\0';
	for (uint32_t i = 0; i < c->nr; i++)
		change_finish(dfuse_of(req), &c->changes[i]);
	request_insist();
	notify(dfuse_of(req), &c->notice);
}

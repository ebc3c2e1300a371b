/*
 * Carrying out a request once, although dfuse may die before it has answered. Before its change, a
 * request notes an intent by which the change can be recognized. The kernel holds its locks on the
 * directory or file until the answer, so nothing on this node comes in between.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include "posix/fuse/takeover/takeover.h"

/* Zero if the name does not exist. */
static int
name_oid(const struct node *dir, const char *name, daos_obj_id_t *ret_oid)
{
	struct dfs_entry e;
	int rc = dfs_entry_get(dir->vol->dfs, dir->obj, name, &e);

	*ret_oid = rc == 0 ? e.oid : (daos_obj_id_t){0};
	return rc == ENOENT ? 0 : rc;
}

static void
intent_note(struct intent *intent)
{
	atomic_signal_fence(memory_order_seq_cst);
	intent->noted = true;
}

/* --- removing and renaming --- */

/* The kernel has just looked the name up, so the mount mostly knows its file. */
static void
leaving_note(struct node *dir, const char *name)
{
	struct intent *intent = request_intent();
	struct node *n = node_by_name(dir, name);

	if (n != NULL && n->vol == dir->vol)
		intent->oid = n->obj->oid;
	else
		name_oid(dir, name, &intent->oid);
	if (n != NULL)
		node_forget(n, 1);
	if (!daos_obj_id_is_nil(intent->oid))
		intent_note(intent);
}

/* to is NULL for a removal. A rename has failed if another node has taken the file elsewhere. */
static int
leaving_admit(struct node *dir, const char *name, struct node *to, const char *new_name)
{
	const struct intent *intent = request_intent();
	daos_obj_id_t oid;
	struct node *n;
	int rc;

	if (to != NULL && to->vol != dir->vol)
		return 0;
	if (!intent->noted) {
		leaving_note(dir, name);
		return 0;
	}
	rc = name_oid(dir, name, &oid);
	if (rc != 0 || same_oid(oid, intent->oid))
		return rc;
	if (to != NULL && ((rc = name_oid(to, new_name, &oid)) != 0 || !same_oid(oid, intent->oid)))
		return rc != 0 ? rc : ENOENT;
	if (to != NULL)
		node_name_drop(to, new_name);
	n = node_by_oid(dir->vol, intent->oid);
	if (n != NULL) {
		node_named(n, to, new_name);
		node_forget(n, 1);
	}
	return REPEAT_DONE;
}

static int
rename_admit(struct node *dir, const struct fuse_in_header *in)
{
	const struct fuse_rename_in *body = (const void *)(in + 1);
	const char *name =
	    (const char *)body +
	    (in->opcode == FUSE_RENAME ? sizeof(*body) : sizeof(struct fuse_rename2_in));

	return leaving_admit(dir, name, node_of(dir->vol->d, body->newdir),
			     name + strlen(name) + 1);
}

/* If the predecessor's exchange was still under way, this one has undone it. */
int
rename_once(struct node *from, const char *name, struct node *to, const char *new_name,
	    unsigned int flags, struct dfs_entry ret_e[2])
{
	dfs_t *dfs = from->vol->dfs;
	int rc = dfs_rename(dfs, from->obj, name, to->obj, new_name, flags, ret_e);

	if (rc == 0 && flags == RENAME_EXCHANGE && request_is_repeated() &&
	    same_oid(ret_e[1].oid, request_intent()->oid))
		rc = dfs_rename(dfs, from->obj, name, to->obj, new_name, flags, ret_e);
	return rc;
}

/* --- extended attributes --- */

static int
xattr_admit(struct node *n, const char *name, bool creates)
{
	struct intent *intent = request_intent();
	daos_size_t size = 0;
	int rc;

	if (strncmp(name, "system.", strlen("system.")) == 0 ||
	    strcmp(name, "security.capability") == 0)
		return 0; /* their callers do not mind */
	rc = dfs_getxattr(n->vol->dfs, n->obj, name, NULL, &size);
	if (rc == (creates ? ENODATA : 0))
		intent_note(intent);
	return intent->noted && rc == (creates ? 0 : ENODATA) ? REPEAT_DONE : 0;
}

int
repeat_admit(struct dfuse *d, const struct fuse_in_header *in)
{
	const char *body = (const char *)(in + 1);
	struct handle *unknown;

	switch (d->keeper != 0 ? in->opcode : 0) {
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		return leaving_admit(node_of(d, in->nodeid), body, NULL, NULL);
	case FUSE_RENAME:
	case FUSE_RENAME2:
		return rename_admit(node_of(d, in->nodeid), in);
	case FUSE_SETXATTR:
		if ((((const struct fuse_setxattr_in *)body)->flags & XATTR_CREATE) == 0)
			return 0;
		return xattr_admit(node_of(d, in->nodeid), body + 2 * sizeof(uint32_t), true);
	case FUSE_REMOVEXATTR:
		return xattr_admit(node_of(d, in->nodeid), body, false);
	case FUSE_OPEN:
	case FUSE_CREATE:
		unknown = fh_object(request_intent()->fh); /* to the kernel */
		if (unknown != NULL)
			handle_release(unknown);
		return 0;
	default:
		return 0;
	}
}

/* --- new names --- */

/* The file is found even if another node has renamed it since. */
static int
created_find(struct node *dir, const char *name, mode_t mode, daos_obj_id_t oid,
	     dfs_obj_t **ret_obj)
{
	dfs_obj_t *obj;
	int rc = dfs_obj_at(dir->vol->dfs, oid, mode, dir->obj->oid, name, &obj);

	if (rc != 0)
		return rc;
	rc = dfs_obj_load(obj);
	if (rc == 0)
		rc = S_ISREG(mode) ? dfs_reopen(obj, DFS_REOPEN_READ, ret_obj)
				   : dfs_dup(obj->dfs, obj, O_RDWR, ret_obj);
	dfs_release(obj);
	return rc;
}

int
create_once(struct node *dir, const char *name, struct dfs_new *what, dfs_obj_t **ret_obj)
{
	const daos_obj_id_t former = request_intent()->oid;
	bool repeats = former.lo != 0 && former.hi != 0;
	int rc = repeats ? created_find(dir, name, what->mode, former, ret_obj) : ENOENT;
	struct stat st;

	if (rc == ENOENT) {
		what->chosen_oid = &request_intent()->oid;
		rc = dfs_create_as(dir->vol->dfs, dir->obj, name, what, ret_obj, &st);
		if (rc != EEXIST || !repeats ||
		    created_find(dir, name, what->mode, former, ret_obj) != 0)
			return rc;
		request_intent()->oid = former; /* it was still on its way */
		rc = 0;
	}
	what->delayer = 0;
	return rc;
}

int
link_once(struct node *n, struct node *dir, const char *name)
{
	bool repeats = request_intent()->noted;
	daos_obj_id_t oid;
	int rc;

	intent_note(request_intent());
	rc = dfs_link(dir->vol->dfs, n->obj, dir->obj, name);
	return rc == EEXIST && repeats && name_oid(dir, name, &oid) == 0 &&
		       same_oid(oid, n->obj->oid)
		   ? 0
		   : rc;
}

/* --- appending --- */

static int
data_is_at(struct handle *h, const d_iov_t *data, daos_off_t off, bool *ret_there)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got = 0;
	int rc;

	d_iov_set(&iov, malloc(data->iov_len), data->iov_len);
	if (iov.iov_buf == NULL)
		return ENOMEM;
	rc = dfs_read(h->obj->dfs, h->obj, &sgl, off, &got, NULL);
	*ret_there =
	    rc == 0 && got == data->iov_len && memcmp(iov.iov_buf, data->iov_buf, got) == 0;
	free(iov.iov_buf);
	return rc;
}

/* libdfs stores the offset before each attempt. The predecessor's last one may still be under way,
 * so the successor competes for the same offset. Once the end has moved, the data decides. */
int
append_once(struct handle *h, d_sg_list_t *sgl, daos_off_t *ret_off)
{
	struct intent *intent = request_intent();
	bool done = false;
	int rc = 0;

	if (intent->noted && intent->off != DFS_MAX_FSIZE) {
		rc = dfs_append_at(h->obj, sgl, intent->off);
		done = rc == 0;
		if (rc == EEXIST)
			rc = data_is_at(h, sgl->sg_iovs, intent->off, &done);
	}
	if (rc == 0 && !done) {
		intent->off = DFS_MAX_FSIZE;
		intent_note(intent);
		rc = dfs_append(h->obj->dfs, h->obj, sgl, &intent->off);
	}
	if (rc == 0)
		*ret_off = intent->off;
	return rc;
}

/*
 * Carrying out a request once, although dfuse may die before it has answered. Before its change, a
 * request notes an intent by which the change can be recognized. The kernel holds its locks on the
 * directory or file until the answer, so nothing on this node comes in between. Another node may
 * have made the same change, so the request's receipt has to confirm it.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#include <daos/common.h>

#include "client/dfs/data/held.h"
#include "posix/fuse/ops/ops.h"
#include "posix/fuse/request.h"
#include "posix/fuse/serve/serve.h"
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

/* Call after reading what the request changes. REPEAT_DONE: a predecessor has made an update for
 * it. 0: none has. EIO: nobody can tell. A delayed change is stored without a receipt. */
static int
outcome_get(const struct volume *vol)
{
	int rc = dc_receipt_outcome(vol->coh, &request_intent()->receipt);

	if (rc == 0)
		return REPEAT_DONE;
	if (rc == -DER_NONEXIST && !vol->cache.delays_all)
		return 0;
	D_WARN("a call fails, because its outcome in the former dfuse is unknown: %s\n",
	       d_errstr(rc));
	return EIO;
}

/* The request is carried out from its beginning, unless rc says otherwise. The receipt keeps the
 * updates that a predecessor may have made, for repeat_error(). */
static int
tracking_begin(int rc)
{
	struct dc_receipt *receipt = &request_intent()->receipt;

	if (rc != 0)
		return rc;
	if (!request_is_repeated() ||
	    dc_receipt_outcome(request_node()->vol->coh, receipt) == -DER_NONEXIST)
		dc_receipt_clear(receipt);
	dc_receipt_track(true);
	return 0;
}

static bool
has_updates(const struct dc_receipt *receipt)
{
	bool has = receipt->executed || receipt->overflowed;

	for (int i = 0; i < RECEIPT_UPDATE_MAX; i++)
		has |= receipt->updates[i].seq != 0;
	return has;
}

/* Another node may have hidden the effect of the first attempt, by a change of the same name. */
int
repeat_error(const struct fuse_in_header *in, int err)
{
	const bool is_about_names = err == ENOENT || err == EEXIST || err == ENODATA ||
				    err == ENOTEMPTY || err == ENOTDIR || err == EISDIR ||
				    err == ESTALE;

	if (!is_about_names || !request_is_repeated() || request_effect(in) == CHANGES_NOTHING)
		return err;
	if (has_updates(&request_intent()->receipt))
		return EIO;
	return request_node() != NULL && request_node()->vol->cache.delays_all ? EIO : err;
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

/* to is NULL for a removal. If the file has neither name, the update in the receipt may only have
 * prepared the rename, and another node may have taken the file first. */
static int
leaving_admit(struct node *dir, const char *name, struct node *to, const char *new_name)
{
	struct intent *intent = request_intent();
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
	rc = outcome_get(dir->vol);
	if (rc != REPEAT_DONE) {
		if (rc == 0 && !daos_obj_id_is_nil(oid))
			intent->oid = oid;
		return rc;
	}
	if (to != NULL && ((rc = name_oid(to, new_name, &oid)) != 0 || !same_oid(oid, intent->oid)))
		return rc ?: EIO;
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
	const char *name = request_old_name(in);

	return leaving_admit(dir, name, node_of(dir->vol->d, body->newdir),
			     name + strlen(name) + 1);
}

/* --- extended attributes --- */

static int
xattr_admit(struct node *n, const char *name, bool creates)
{
	daos_size_t size = 0;
	int rc;

	if (!request_is_repeated())
		return 0;
	if (strncmp(name, "system.", strlen("system.")) == 0 ||
	    strcmp(name, "security.capability") == 0)
		return 0; /* their callers do not mind */
	rc = dfs_getxattr(n->vol->dfs, n->obj, name, NULL, &size);
	if (rc != 0 && rc != ENODATA)
		return rc;
	return rc == (creates ? 0 : ENODATA) ? outcome_get(n->vol) : 0;
}

/* --- any request --- */

/* Nothing tells whether an append that has joined delayed writes was stored with them. */
static int
write_admit(const struct node *n, const struct fuse_write_in *body)
{
	struct intent *intent = request_intent();

	if (intent->noted || (body->flags & O_APPEND) == 0 ||
	    (body->write_flags & FUSE_WRITE_CACHE) != 0)
		return 0;
	if (intent->delayed)
		return EIO;
	intent->delayed = dfs_delay_stat(n->obj, &(struct stat){0});
	return 0;
}

int
repeat_admit_change(struct dfuse *d)
{
	struct intent *intent = request_intent();

	INVARIANT(!request_is_repeated() || intent->receipt.session == 0); /* it was fenced */
	if (intent->receipt.unfenced) {
		D_WARN(
		    "a call fails, because its change by the former dfuse could not be fenced\n");
		return EIO;
	}
	if (d->keeper != 0 || request_is_repeated())
		dc_receipt_bind(&intent->receipt);
	return 0;
}

int
repeat_admit(struct dfuse *d, const struct fuse_in_header *in)
{
	const char *body = (const char *)(in + 1);
	struct intent *intent = request_intent();
	struct node *n;

	if ((in->opcode == FUSE_OPEN || in->opcode == FUSE_CREATE) && request_is_repeated() &&
	    fh_object(intent->fh) != NULL)
		handle_release(fh_object(intent->fh)); /* the kernel does not know it */
	if ((d->keeper == 0 && !request_is_repeated()) || request_effect(in) == CHANGES_NOTHING)
		return 0;
	if (repeat_admit_change(d) != 0)
		return EIO;
	n = request_node();
	switch (in->opcode) {
	case FUSE_WRITE:
		return write_admit(n, (const struct fuse_write_in *)body);
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		return tracking_begin(leaving_admit(n, body, NULL, NULL));
	case FUSE_RENAME:
	case FUSE_RENAME2:
		return tracking_begin(rename_admit(n, in));
	case FUSE_SETXATTR:
		if ((((const struct fuse_setxattr_in *)body)->flags & XATTR_CREATE) == 0)
			return 0;
		return tracking_begin(xattr_admit(n, body + 2 * sizeof(uint32_t), true));
	case FUSE_REMOVEXATTR:
		return tracking_begin(xattr_admit(n, body, false));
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
		tracking_begin(0);
		what->chosen_oid = &request_intent()->oid;
		return dfs_create_as(dir->vol->dfs, dir->obj, name, what, ret_obj, &st);
	}
	what->delayer = 0;
	return rc;
}

int
link_once(struct node *n, struct node *dir, const char *name)
{
	daos_obj_id_t oid = {0};
	int rc = request_is_repeated() ? name_oid(dir, name, &oid) : 0;

	if (rc == 0 && same_oid(oid, n->obj->oid))
		rc = outcome_get(dir->vol);
	if (tracking_begin(rc) == 0)
		return dfs_link(dir->vol->dfs, n->obj, dir->obj, name);
	return rc == REPEAT_DONE ? 0 : rc;
}

/* --- appending --- */

static int
append_outcome(struct handle *h, size_t bytes, daos_off_t off)
{
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_size_t got;
	int rc;

	d_iov_set(&iov, malloc(bytes), bytes);
	if (iov.iov_buf == NULL)
		return ENOMEM;
	rc = dfs_read(h->obj->dfs, h->obj, &sgl, off, &got, NULL);
	free(iov.iov_buf);
	return rc == 0 ? outcome_get(h->node->vol) : rc;
}

/* libdfs stores the offset before each attempt, and tracks only the update that has the data. */
int
append_once(struct handle *h, d_sg_list_t *sgl, struct dc_append_hold *hold, daos_off_t *ret_off)
{
	struct intent *intent = request_intent();
	int rc = intent->noted ? append_outcome(h, sgl->sg_iovs->iov_len, intent->off) : 0;

	if (rc == 0) {
		dc_receipt_clear(&intent->receipt);
		intent_note(intent);
		rc = hold != NULL ? dfs_append_held(h->obj, sgl, hold, &intent->off)
				  : dfs_append(h->obj->dfs, h->obj, sgl, &intent->off);
	}
	if (rc != 0 && rc != REPEAT_DONE)
		return rc;
	*ret_off = intent->off;
	return 0;
}

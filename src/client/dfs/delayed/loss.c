/*
 * Reporting delayed changes that could not be stored. This file decides which open files fail,
 * writes the lines for the log, and keeps the errors for fsync().
 */
#include <stdio.h>

#include "client/dfs/delayed/state.h"

enum { LOSSES_MAX = 1 << 16, LINES_MAX = 100 };

/* An error that fsync() reports for a file, or for a directory below which something was lost. */
struct loss {
	struct hnode node;
	struct list link;
	daos_obj_id_t oid;
	int err;
	bool told; /* a program has got the error, or a descriptor has it */
};

static struct loss *
loss_find(struct behind *b, daos_obj_id_t oid)
{
	return HTABLE_FIND(l, struct loss, node, &b->losses, hash_combine(oid.lo, oid.hi),
			   same_oid(l->oid, oid));
}

static void
loss_free(struct behind *b, struct loss *l)
{
	htable_remove(&b->losses, &l->node);
	list_del(&l->link);
	free(l);
}

static int
error_of(const struct losing *losing)
{
	return no_room(losing->err) ? losing->err : EIO;
}

static void
loss_add(const struct losing *losing, daos_obj_id_t oid, bool told)
{
	struct behind *b = losing->behind;
	struct loss *l;

	behind_lock(b);
	b->has_lost = true;
	l = loss_find(b, oid);
	if (l != NULL)
		list_del(&l->link);
	else if ((l = malloc(sizeof(*l))) != NULL)
		htable_insert(&b->losses, &l->node, hash_combine(oid.lo, oid.hi));
	if (l != NULL) {
		l->oid = oid;
		l->err = error_of(losing);
		l->told = told;
		list_push_back(&b->losses_by_age, &l->link);
	}
	if (htable_nr(&b->losses) > LOSSES_MAX)
		loss_free(b, list_entry(b->losses_by_age.next, struct loss, link));
	behind_unlock(b);
}

void
dfs_losses_forget(dfs_t *dfs)
{
	struct behind *b = dfs->behind;
	struct list *pos, *next;

	if (b == NULL)
		return;
	behind_lock(b);
	list_for_each_safe (pos, next, &b->losses_by_age)
		loss_free(b, list_entry(pos, struct loss, link));
	behind_unlock(b);
}

/* --- losing --- */

/* Drop the file's delayed changes, and stop trusting its remembered inode, which may never have
 * been stored. Returns whether the file is open. */
static bool
inode_doubt(struct behind *b, struct dfs_inode *inode, bool born)
{
	bool open;

	delays_lock(delay_shard(b, inode));
	if (inode->delay != NULL)
		b->buffers->drop(inode->delay);
	delays_unlock(delay_shard(b, inode));
	inode_lock(inode);
	inode->sure_ns = 0;
	open = S_ISREG(inode->type) && inode->open != NULL;
	if (open)
		inode->open->lost |= born;
	inode_unlock(inode);
	return open;
}

void
loss_of_file(struct losing *l, daos_obj_id_t oid, bool born)
{
	struct behind *b = l->behind;
	struct dfs_inode *inode = inode_find(b->dfs, oid);
	bool open = inode != NULL && inode_doubt(b, inode, born);

	b->has_lost = true;
	inode_put(b->dfs, inode);
	loss_add(l, oid, open && b->ops->file_lost(b->host, oid, error_of(l)));
}

/* Record the error for the directories above a name. Returns the name's path, which is in buf. */
static const char *
ancestors_note(const struct losing *l, struct dfs_inode *dir, const char *last, char buf[PATH_MAX])
{
	char name[DFS_MAX_NAME + 1], *path = buf + PATH_MAX - 1;

	*path = '\0';
	snprintf(name, sizeof(name), "%s", last);
	for (dir = dir != NULL ? inode_ref(dir) : NULL; dir != NULL;) {
		size_t len = strlen(name);
		struct dfs_inode *up;

		if (len < (size_t)(path - buf)) {
			path -= len + 1;
			path[0] = '/';
			memcpy(path + 1, name,
			       len); /* NOLINT(bugprone-not-null-terminated-result) */
		}
		if (l->behind->ordered)
			loss_add(l, dir->oid, false);
		up = inode_parent(dir, name);
		inode_put(l->behind->dfs, dir);
		dir = up;
	}
	return path;
}

static const char *
cause_of(int err)
{
	return err == ESTALE ? "this node was silent and was fenced, the mount was evicted, or the "
			       "container was rolled back"
			     : strerror(err);
}

void
loss_of_name(struct losing *l, struct dfs_inode *dir, const char *name)
{
	const struct behind *b = l->behind;
	char buf[PATH_MAX], line[PATH_MAX + 256];
	const char *path = ancestors_note(l, dir, name, buf);

	if (b->ordered && b->ops->order_lost != NULL)
		b->ops->order_lost(b->host, *path != '\0' ? path : "/");
	snprintf(line, sizeof(line), "a delayed change of '%s' is lost: %s", path,
		 cause_of(l->err));
	if (l->name_nr++ < LINES_MAX)
		b->ops->tell(b->host, line);
}

void
loss_of_inode(struct losing *l, struct dfs_inode *inode)
{
	char name[DFS_MAX_NAME + 1];
	struct dfs_inode *dir = inode_parent(inode, name);

	loss_of_file(l, inode->oid, false);
	loss_of_name(l, dir, name);
	inode_put(l->behind->dfs, dir);
}

void
loss_end(struct losing *l)
{
	struct behind *b = l->behind;
	char line[256];

	if (l->name_nr == 0) /* only the times of directories were lost */
		return;
	b->ops->lost(b->host, b->ordered || l->err == ESTALE);
	if (!b->ordered)
		return;
	loss_add(l, b->dfs->root_oid, false);
	snprintf(line, sizeof(line),
		 "delayed changes of %u names are lost; all earlier ones are stored. Remove the "
		 "cause and run their programs again",
		 l->name_nr);
	b->ops->tell(b->host, line);
}

/* --- reporting --- */

int
loss_get(struct behind *b, daos_obj_id_t oid, bool takes)
{
	struct loss *l;
	int err;

	if (b == NULL || !b->has_lost)
		return 0;
	behind_lock(b);
	l = loss_find(b, oid);
	err = l != NULL && !l->told ? l->err : 0;
	if (l != NULL)
		l->told |= takes;
	behind_unlock(b);
	return err;
}

int
dfs_obj_loss(dfs_obj_t *obj)
{
	return loss_get(obj->dfs->behind, obj->oid, false);
}

/*
 * Where an open object is: the directory and name of its entry, and the chain of directories above.
 * Renames change that while other threads use the object; one lock guards all of it.
 */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

bool
same_oid(daos_obj_id_t a, daos_obj_id_t b)
{
	return a.lo == b.lo && a.hi == b.hi;
}

struct dfs_node *
dfs_node_new(struct dfs_node *up, daos_obj_id_t oid, const char *name)
{
	struct dfs_node *node = malloc(sizeof(*node));

	if (node == NULL)
		return NULL;
	atomic_init(&node->refs, 1);
	node->up = dfs_node_get(up);
	node->oid = oid;
	snprintf(node->name, sizeof(node->name), "%s", name);
	return node;
}

struct dfs_node *
dfs_node_get(struct dfs_node *node)
{
	if (node != NULL)
		atomic_fetch_add_explicit(&node->refs, 1, memory_order_relaxed);
	return node;
}

void
dfs_node_put(struct dfs_node *node)
{
	while (node != NULL &&
	       atomic_fetch_sub_explicit(&node->refs, 1, memory_order_acq_rel) == 1) {
		struct dfs_node *up = node->up;

		free(node);
		node = up;
	}
}

struct dfs_node *
dfs_node_place(struct dfs_node *node, char name[DFS_MAX_NAME + 1])
{
	struct dfs_node *up;

	dfs_lock(DFS_LOCK_PLACES);
	up = dfs_node_get(node->up);
	snprintf(name, DFS_MAX_NAME + 1, "%s", node->name);
	dfs_unlock(DFS_LOCK_PLACES);
	return up;
}

bool
dfs_node_is_below(const struct dfs_node *node, daos_obj_id_t oid)
{
	bool found = false;

	dfs_lock(DFS_LOCK_PLACES);
	for (; node != NULL && !found; node = node->up)
		found = same_oid(node->oid, oid);
	dfs_unlock(DFS_LOCK_PLACES);
	return found;
}

/* The directory was renamed: for everything below it, too. */
static void
node_move(struct dfs_node *node, struct dfs_node *up, const char *name)
{
	struct dfs_node *old, *n, *stale = NULL;

	dfs_lock(DFS_LOCK_PLACES);
	/* What was above the new place may have been in this directory when last seen, and have
	 * been moved out by another client: that is not known any more, and no circle comes about.
	 */
	for (n = up; n != NULL && stale == NULL; n = n->up) {
		if (n->up == node) {
			stale = n->up;
			n->up = NULL;
		}
	}
	old = node->up;
	node->up = dfs_node_get(up);
	if (name != node->name)
		snprintf(node->name, sizeof(node->name), "%s", name);
	dfs_unlock(DFS_LOCK_PLACES);
	dfs_node_put(old);
	dfs_node_put(stale);
}

void
where_get(const dfs_obj_t *obj, struct where *ret_w)
{
	dfs_lock(DFS_LOCK_PLACES);
	ret_w->parent_oid = obj->parent_oid;
	ret_w->up = dfs_node_get(obj->up);
	snprintf(ret_w->name, sizeof(ret_w->name), "%s", obj->name);
	dfs_unlock(DFS_LOCK_PLACES);
}

/* The object's entry is elsewhere now. */
static void
obj_place(dfs_obj_t *obj, struct dfs_node *up, daos_obj_id_t parent_oid, const char *name)
{
	struct dfs_node *old;

	if (obj->node != NULL)
		node_move(obj->node, up, name);
	dfs_lock(DFS_LOCK_PLACES);
	old = obj->up;
	obj->up = dfs_node_get(up);
	obj->parent_oid = parent_oid;
	snprintf(obj->name, sizeof(obj->name), "%s", name);
	dfs_unlock(DFS_LOCK_PLACES);
	dfs_node_put(old);
}

int
dfs_update_parent(dfs_obj_t *obj, dfs_obj_t *src_obj, const char *name)
{
	struct where w, own;
	int rc = 0;

	if (obj == NULL || src_obj == NULL)
		return EINVAL;
	if (name != NULL)
		rc = name_check(name, NULL);
	if (rc != 0)
		return rc;
	where_get(src_obj, &w);
	where_get(obj, &own);
	obj_place(obj, w.up, w.parent_oid, name != NULL ? name : own.name);
	dfs_node_put(w.up);
	dfs_node_put(own.up);
	return 0;
}

int
place_get(dfs_t *dfs, const dfs_obj_t *obj, struct place *ret_p)
{
	daos_obj_id_t parent;

	dfs_lock(DFS_LOCK_PLACES);
	parent = obj->parent_oid;
	snprintf(ret_p->name, sizeof(ret_p->name), "%s", obj->name);
	dfs_unlock(DFS_LOCK_PLACES);
	if (daos_obj_id_is_nil(parent) || same_oid(obj->oid, dfs->root_oid)) {
		ret_p->dir = dfs->super_oh;
		return 0;
	}
	if (dfs->root != NULL && same_oid(parent, dfs->root_oid)) {
		ret_p->dir = dfs->root->oh;
		return 0;
	}
	return dir_open_oid(dfs, parent, dfs->amode, &ret_p->dir);
}

void
place_put(dfs_t *dfs, const struct place *p)
{
	if (p->dir.cookie != dfs->super_oh.cookie &&
	    (dfs->root == NULL || p->dir.cookie != dfs->root->oh.cookie))
		daos_obj_close(p->dir, NULL);
}

int
dir_there(dfs_t *dfs, daos_handle_t th, const dfs_obj_t *dir)
{
	struct dfs_entry e;
	struct place at;
	int rc;

	if (same_oid(dir->oid, dfs->root_oid))
		return 0;
	rc = place_get(dfs, dir, &at);
	if (rc != 0)
		return rc;
	rc = entry_fetch_in(at.dir, th, at.name, &e);
	place_put(dfs, &at);
	return rc == 0 && !same_oid(e.oid, dir->oid) ? ENOENT : rc;
}

void
dfs_set_place(dfs_obj_t *obj, const dfs_obj_t *parent, const char *name)
{
	obj_place(obj, parent->node, parent->oid, name);
}

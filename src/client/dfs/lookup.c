/*
 * Lookup by name, and by path: a walk from directory to directory that follows ".." and symbolic
 * links.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_internal.h"

/*
 * A walk: where it stands, and what is left of the path. It goes down by entries, and up by the
 * chain of nodes. Symbolic links on the way are followed (a target takes the place of the name),
 * the last one unless O_NOFOLLOW.
 */
struct walk {
	dfs_t *dfs;
	struct dfs_node *at; /* counted */
	daos_handle_t oh;    /* of that directory */
	bool own;            /* oh is to be closed */
	uint32_t depth;      /* names below the start: bounds the walk */
	int links;
	char *path; /* what is left; owned */
};

/* Stand in another directory: the reference is taken over, the handle too if own. */
static void
walk_stand(struct walk *w, struct dfs_node *node, daos_handle_t oh, bool own)
{
	if (w->own)
		daos_obj_close(w->oh, NULL);
	dfs_node_put(w->at);
	w->at = node;
	w->oh = oh;
	w->own = own;
}

static void
walk_to_root(struct walk *w)
{
	walk_stand(w, dfs_node_get(w->dfs->root->node), w->dfs->root->oh, false);
}

/* name: that of the directory which is left. */
static int
walk_up(struct walk *w, char name[DFS_MAX_NAME + 1])
{
	struct dfs_node *up;
	daos_handle_t oh;
	int rc;

	if (same_oid(w->at->oid, w->dfs->root_oid))
		return 0; /* above the root is the root */
	up = dfs_node_place(w->at, name);
	if (up == NULL)
		return ENOTSUP; /* came from another process: nobody knows what is above */
	if (same_oid(up->oid, w->dfs->root_oid)) {
		dfs_node_put(up);
		walk_to_root(w);
		return 0;
	}
	rc = dir_open_oid(w->dfs, up->oid, w->dfs->amode, &oh);
	if (rc == 0)
		walk_stand(w, up, oh, true);
	else
		dfs_node_put(up);
	return rc;
}

static int
walk_down(struct walk *w, const char *name, const struct dfs_entry *e)
{
	struct dfs_node *node;
	daos_handle_t oh;
	int rc;

	if (++w->depth > DFS_MAX_PATH * DFS_MAX_LINKS)
		return ELOOP;
	node = dfs_node_new(w->at, e->oid, name);
	if (node == NULL)
		return ENOMEM;
	rc = dir_open_oid(w->dfs, e->oid, w->dfs->amode, &oh);
	if (rc != 0) {
		dfs_node_put(node);
		return rc;
	}
	walk_stand(w, node, oh, true);
	return 0;
}

/* What is left of a path that begins with a link's target. */
static int
path_splice(char **path, const char *target, const char *rest)
{
	char *joined;

	if (strlen(target) + strlen(rest) + 1 > DFS_MAX_PATH)
		return ENAMETOOLONG;
	if (asprintf(&joined, "%s%s", target, rest) < 0)
		return ENOMEM;
	free(*path);
	*path = joined;
	return 0;
}

/* Put the target of the link name, which stands before rest, into the path. */
static int
walk_follow(struct walk *w, const char *target, const char *rest)
{
	int rc;

	if (++w->links > DFS_MAX_LINKS)
		return ELOOP;
	rc = path_splice(&w->path, target, rest);
	if (rc == 0 && w->path[0] == '/')
		walk_to_root(w);
	return rc;
}

/* The result: the entry name of the directory the walk stands in; name empty: that directory. */
static int
walk(struct walk *w, int flags, char name[DFS_MAX_NAME + 1], struct dfs_entry *e, char **ret_value)
{
	char *p = w->path;
	char *value, *rest;
	size_t len;
	bool last;
	int rc;

	for (;;) {
		name[0] = '\0';
		p += strspn(p, "/");
		if (*p == '\0')
			return 0;
		len = strcspn(p, "/");
		rest = p + len;
		last = rest[strspn(rest, "/")] == '\0';
		if (len > DFS_MAX_NAME)
			return ENAMETOOLONG;
		memcpy(name, p, len);
		name[len] = '\0';
		p = rest;
		if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
			rc = name[1] == '.' ? walk_up(w, name) : 0;
			if (rc != 0)
				return rc;
			continue;
		}
		rc = entry_fetch(w->oh, name, e);
		if (rc != 0)
			return rc;
		if (S_ISLNK(e->mode)) {
			rc = entry_value(w->oh, name, e, &value);
			if (rc != 0)
				return rc;
			if (*rest == '\0' && (flags & O_NOFOLLOW) != 0) {
				*ret_value = value;
				return 0;
			}
			rc = walk_follow(w, value, rest);
			free(value);
			if (rc != 0)
				return rc;
			p = w->path;
			continue;
		}
		if (last && (S_ISDIR(e->mode) || *rest == '\0'))
			return 0;
		if (!S_ISDIR(e->mode))
			return ENOTDIR;
		rc = walk_down(w, name, e);
		if (rc != 0)
			return rc;
	}
}

/* The walk ended in a directory without a name behind it: find that directory's own entry. */
static int
walk_own_entry(struct walk *w, char name[DFS_MAX_NAME + 1], struct dfs_entry *e)
{
	daos_obj_id_t oid = w->at->oid;
	int rc;

	if (same_oid(oid, w->dfs->root_oid)) {
		snprintf(name, DFS_MAX_NAME + 1, "/");
		walk_stand(w, NULL, w->dfs->super_oh, false);
		return entry_fetch(w->oh, name, e);
	}
	rc = walk_up(w, name);
	if (rc == 0)
		rc = entry_fetch(w->oh, name, e);
	/* it was moved or replaced */
	return rc == 0 && !same_oid(e->oid, oid) ? ENOENT : rc;
}

/* Open what a walk from start finds; fills mode and stbuf. */
static int
lookup(dfs_t *dfs, const dfs_obj_t *start, const char *path, int flags, dfs_obj_t **obj,
       mode_t *mode, struct stat *stbuf)
{
	static const daos_obj_id_t none;
	struct walk w = {.dfs = dfs, .at = dfs_node_get(start->node), .oh = start->oh};
	char name[DFS_MAX_NAME + 1];
	struct dfs_entry e;
	char *value = NULL;
	int rc;

	w.path = strdup(path);
	rc = w.path == NULL ? ENOMEM : walk(&w, flags, name, &e, &value);
	if (rc == 0 && name[0] == '\0')
		rc = walk_own_entry(&w, name, &e);
	if (rc == 0) {
		rc = obj_open_entry(dfs, w.at == NULL ? &none : &w.at->oid, w.at, name, &e, flags,
				    value, obj);
		value = NULL;
	}
	if (rc == 0)
		atomic_init(&(*obj)->there_ns, mono_ns());
	if (rc == 0 && S_ISREG(e.mode) && (flags & O_TRUNC) != 0)
		rc = dfs_punch(dfs, *obj, 0, DFS_MAX_FSIZE);
	else if (rc != 0)
		*obj = NULL;
	if (rc == 0 && stbuf != NULL)
		rc = entry_stat(dfs, &e, (*obj)->oh, stbuf);
	if (rc == 0 && mode != NULL)
		*mode = e.mode;
	if (rc != 0 && *obj != NULL) {
		dfs_release(*obj);
		*obj = NULL;
	}
	free(value);
	walk_stand(&w, NULL, DAOS_HDL_INVAL, false);
	free(w.path);
	return rc;
}

int
dfs_lookup(dfs_t *dfs, const char *path, int flags, dfs_obj_t **obj, mode_t *mode,
	   struct stat *stbuf)
{
	int rc;

	if (dfs == NULL || obj == NULL || path == NULL || path[0] != '/')
		return EINVAL;
	if (strlen(path) >= DFS_MAX_PATH)
		return ENAMETOOLONG;
	rc = open_flags_check(dfs, flags);
	if (rc != 0)
		return rc;
	dfs_lock(DFS_LOCK_MOUNTS);
	if (dfs->prefix != NULL) {
		if (strncmp(path, dfs->prefix, dfs->prefix_len) != 0 ||
		    (path[dfs->prefix_len] != '/' && path[dfs->prefix_len] != '\0'))
			rc = EINVAL;
		else
			path += dfs->prefix_len;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	if (rc != 0)
		return rc;
	return lookup(dfs, dfs->root, path, flags, obj, mode, stbuf);
}

int
dfs_lookup_rel(dfs_t *dfs, dfs_obj_t *parent, const char *name, int flags, dfs_obj_t **obj,
	       mode_t *mode, struct stat *stbuf)
{
	int rc;

	if (dfs == NULL || obj == NULL)
		return EINVAL;
	rc = name_check(name, NULL);
	if (rc == 0)
		rc = open_flags_check(dfs, flags);
	if (rc != 0)
		return rc;
	parent = dir_or_root(dfs, parent);
	if (!S_ISDIR(parent->mode))
		return ENOTDIR;
	return lookup(dfs, parent, name, flags, obj, mode, stbuf);
}

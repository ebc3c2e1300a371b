/*
 * Lookup by name, and by path: a walk from directory to directory that follows ".." and symbolic
 * links.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/attr/found.h"
#include "client/dfs/attr/permit.h"
#include "client/dfs/names/cont_link.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"

/*
 * A walk: where it stands, and what is left of the path. It goes down by entries, and up by the
 * chain of inodes. Symbolic links on the way are followed (a target takes the place of the name),
 * the last one unless O_NOFOLLOW.
 */
struct walk {
	dfs_t *dfs;
	struct dfs_inode *at;  /* counted */
	struct dfs_entry e;    /* of at, ... */
	bool read;             /* ... if the walk has read that */
	struct for_open *open; /* of the last name; NULL: that is not wanted */
	int links;
	char *path;                  /* what is left; owned */
	struct dfs_link_path *found; /* not NULL: the walk searches a link to a container */
};

/* The reference is taken over. */
static void
walk_stand(struct walk *w, struct dfs_inode *inode, bool read)
{
	inode_put(w->dfs, w->at);
	w->at = inode;
	w->read = read;
}

static void
walk_to_root(struct walk *w)
{
	walk_stand(w, inode_ref(w->dfs->root->inode), false);
}

static int
walk_up(struct walk *w)
{
	char name[DFS_MAX_NAME + 1];
	struct dfs_inode *up;

	if (same_oid(w->at->oid, w->dfs->root_oid))
		return 0; /* above the root is the root */
	up = inode_parent(w->at, name);
	if (up == NULL)
		return ENOTSUP; /* came from another process: nobody knows what is above */
	walk_stand(w, up, false);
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

/* EREMOTE: the walk stands at a link to a container, and has to stop there. */
static int
walk_check_link(struct walk *w, int flags, const char *rest)
{
	struct dfs_cont_link link;
	int rc;

	if (w->found == NULL &&
	    (!w->dfs->stops_at_links || (*rest == '\0' && (flags & O_NOFOLLOW) != 0)))
		return 0;
	rc = cont_link_read(w->at, &link);
	if (rc == 0 && w->found != NULL) {
		w->found->link = link;
		snprintf(w->found->rest, sizeof(w->found->rest), "%s", rest);
	}
	return rc == 0 ? EREMOTE : rc == ENODATA ? 0 : rc;
}

/* *rest: the path after name. It moves if name is a link that is followed. */
static int
walk_name(struct walk *w, const char *name, int flags, char **rest)
{
	struct dfs_inode *inode;
	const char *target;
	int rc = inode_lookup(w->dfs, w->at, name, **rest == '\0' ? w->open : NULL, &w->e, &inode);

	if (rc != 0)
		return rc;
	if (!S_ISLNK(w->e.mode) || (**rest == '\0' && (flags & O_NOFOLLOW) != 0)) {
		walk_stand(w, inode, true);
		if (S_ISDIR(w->e.mode))
			return walk_check_link(w, flags, *rest);
		return **rest == '\0' ? 0 : ENOTDIR;
	}
	w->read = false;
	rc = link_target(w->dfs, inode, &target);
	if (rc == 0)
		rc = walk_follow(w, target, *rest);
	inode_put(w->dfs, inode);
	*rest = w->path;
	return rc;
}

static int
walk(struct walk *w, int flags)
{
	char name[DFS_MAX_NAME + 1];
	char *p = w->path;
	int rc = 0;

	while (rc == 0 && *(p += strspn(p, "/")) != '\0') {
		size_t len = strcspn(p, "/");

		if (len > DFS_MAX_NAME)
			return ENAMETOOLONG;
		memcpy(name, p, len);
		name[len] = '\0';
		p += len;
		if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
			rc = walk_name(w, name, flags, &p);
		else if ((rc = may_access(w->dfs, w->at, X_OK)) == 0 && name[1] == '.')
			rc = walk_up(w);
	}
	return rc == 0 && !w->read ? inode_read(w->dfs, w->at, DAOS_TX_NONE, NULL, &w->e, NULL)
				   : rc;
}

/* Go up to the root, and write the path of where the walk stood. */
static int
walk_retrace(struct walk *w, char path[DFS_MAX_PATH])
{
	char name[DFS_MAX_NAME + 1];
	size_t at = DFS_MAX_PATH - 1;
	struct dfs_inode *up;

	path[at] = '\0';
	while (!same_oid(w->at->oid, w->dfs->root_oid) &&
	       (up = inode_parent(w->at, name)) != NULL) {
		const size_t len = strlen(name);

		walk_stand(w, up, false);
		if (len >= at)
			return ENAMETOOLONG;
		at -= len + 1;
		path[at] = '/';
		memcpy(path + at + 1, name, len);
	}
	memmove(path, path + at, DFS_MAX_PATH - at);
	return 0;
}

int
dfs_cont_link_find(dfs_t *dfs, const char *path, int flags, struct dfs_link_path *ret_found)
{
	struct walk w = {.dfs = dfs,
			 .at = inode_ref(dfs->root->inode),
			 .path = strdup(path),
			 .found = ret_found};
	int rc = w.path == NULL                 ? ENOMEM
		 : strlen(path) >= DFS_MAX_PATH ? ENAMETOOLONG
						: walk(&w, flags);

	rc = rc == EREMOTE ? walk_retrace(&w, ret_found->path) : rc == 0 ? ENODATA : rc;
	inode_put(dfs, w.at);
	free(w.path);
	return rc;
}

/* Open what a walk from start finds. ESTALE: it was freed right after the walk. */
static int
lookup_once(dfs_t *dfs, const dfs_obj_t *start, const char *path, int flags, dfs_obj_t **obj)
{
	struct walk w = {.dfs = dfs, .at = inode_ref(start->inode), .path = strdup(path)};
	int rc = w.path == NULL ? ENOMEM : 0;

	if (rc == 0 && (flags & O_PATH) == 0) {
		w.open = for_open_create(true);
		rc = w.open == NULL ? ENOMEM : 0;
	}
	if (rc == 0)
		rc = walk(&w, flags);
	if (rc == 0)
		rc = may_open(dfs, w.at, flags);
	if (rc == 0)
		rc = obj_opened(dfs, w.at, &w.e, w.open, flags, obj);
	else
		inode_put(dfs, w.at);
	for_open_destroy(dfs, w.open);
	free(w.path);
	return rc;
}

static int
lookup(dfs_t *dfs, const dfs_obj_t *start, const char *path, int flags, dfs_obj_t **obj,
       mode_t *mode, struct stat *stbuf)
{
	daos_obj_id_t missed, found = {0};
	int rc;

	if (stbuf != NULL)
		buffered_flush_all(dfs);
	*obj = NULL;
	do {
		do
			rc = lookup_once(dfs, start, path, flags, obj);
		while (rc == ESTALE);
		if (rc == 0 && stbuf != NULL)
			rc = dfs_stat_found(*obj, stbuf);
		missed = found;
		if (rc != 0 && *obj != NULL) {
			found = (*obj)->oid;
			dfs_release(*obj);
			*obj = NULL;
		}
	} while (rc == ESTALE && !same_oid(found, missed));
	if (rc == 0 && mode != NULL)
		*mode = (*obj)->mode;
	return rc;
}

/* NULL: the path is outside the prefix. */
static const char *
prefix_skip(dfs_t *dfs, const char *path)
{
	const char *rest = NULL;

	dfs_lock(DFS_LOCK_MOUNTS);
	if (dfs->prefix == NULL || strncmp(path, dfs->prefix, dfs->prefix_len) == 0)
		rest = path + dfs->prefix_len;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return rest != NULL && (*rest == '/' || *rest == '\0') ? rest : NULL;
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
	if (dfs->prefix != NULL && (path = prefix_skip(dfs, path)) == NULL)
		return EINVAL;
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

int
dfs_stat_exact(dfs_t *dfs, dfs_obj_t *parent, const char *name, struct stat *ret_st)
{
	uint64_t began_ns = mono_ns();
	struct dfs_entry e;
	dfs_obj_t *obj;
	int rc = dfs_lookup_rel(dfs, parent, name, O_PATH | O_NOFOLLOW, &obj, NULL, ret_st);

	if (rc != 0)
		return rc;
	e = inode_entry(obj->inode);
	dfs_release(obj);
	return atime_read(dfs, &e, began_ns, &ret_st->st_atim);
}

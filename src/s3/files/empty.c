/*
 * Finds and removes trees that hold only directories. S3 shows no key in such a tree, so it must
 * not keep a bucket from being deleted, or an object from being stored under its name.
 */
#include "s3/files/files.h"

enum { TREE_DEPTH_MAX = 128 };

struct level {
	struct bucket *bucket;
	enum { CHECK_BUCKET, CHECK_TREE, REMOVE_TREE } purpose;
	dfs_obj_t *dir;
	uint32_t depth;
};

static int
name_visit(const char *name, mode_t mode, void *arg)
{
	const struct level *l = arg;
	CLEANUP(obj_releasep)
	dfs_obj_t *dir = NULL;
	CLEANUP(object_fini)
	struct object o = {0};
	daos_obj_id_t oid;
	int rc;

	if (S_ISDIR(mode) && l->purpose == CHECK_BUCKET && starts_with(name, STAGING_PREFIX))
		return 0;
	if (!S_ISDIR(mode) || l->depth == TREE_DEPTH_MAX)
		return ENOTEMPTY;
	rc = record_get(l->bucket, l->dir, name, false, &o);
	if (rc == 0 && equal(pairs_get(&o.meta, "dir"), "object"))
		return ENOTEMPTY;
	if (rc == 0)
		rc = dir_open(l->bucket, l->dir, name, &dir);
	if (rc == 0 && l->purpose != CHECK_BUCKET && (rc = dfs_permits(l->dir, W_OK, false)) == 0 &&
	    project_of_obj(l->bucket->dfs, dir) != project_of_obj(l->bucket->dfs, l->dir))
		rc = ENOTEMPTY; /* a project directory has its quota */
	if (rc == 0)
		rc = dir_each(l->bucket, dir, name_visit,
			      &(struct level){l->bucket, l->purpose, dir, l->depth + 1});
	if (rc == 0 && l->purpose == REMOVE_TREE)
		rc = dfs_rmdir(l->bucket->dfs, l->dir, name, &oid);
	return rc == ENOENT                                                   ? 0
	       : rc == LINKED && (l->depth > 0 || l->purpose == CHECK_BUCKET) ? ENOTEMPTY
									      : rc;
}

int
root_check_empty(struct bucket *b)
{
	int rc = dir_each(b, b->root, name_visit, &(struct level){b, CHECK_BUCKET, b->root});

	return rc == EACCES ? ENOTEMPTY : rc;
}

/* The whole tree is checked before anything is removed, so that a refused key changes nothing. */
int
tree_remove_empty(struct bucket *b, dfs_obj_t *parent, const char *name)
{
	int rc = name_visit(name, S_IFDIR, &(struct level){b, CHECK_TREE, parent});

	return rc != 0 ? rc : name_visit(name, S_IFDIR, &(struct level){b, REMOVE_TREE, parent});
}

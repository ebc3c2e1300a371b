/*
 * Links to containers: directories whose attribute DUNS_XATTR_NAME names another POSIX container.
 * A mount shows that container in their place. Results are errno values.
 */
#ifndef CLIENT_DFS_NAMES_CONT_LINK_H
#define CLIENT_DFS_NAMES_CONT_LINK_H

#include <daos.h>
#include <daos_fs.h>

struct dfs_inode;

struct dfs_cont_link {
	char pool[DAOS_UUID_STR_SIZE], cont[DAOS_UUID_STR_SIZE];
	bool has_entries; /* the directory itself is not empty */
};

/* A path that reaches a link. */
struct dfs_link_path {
	struct dfs_cont_link link;
	char path[DFS_MAX_PATH]; /* of the link, without symbolic links */
	char rest[DFS_MAX_PATH]; /* what follows it: "", or a path with its first slash */
};

/* Do what dfs_cont_link_read() does, for an inode. */
int cont_link_read(struct dfs_inode *dir, struct dfs_cont_link *ret_link);
/* Return EREMOTE if dir is a link and does not have this name yet, and otherwise 0. */
int cont_link_refusal(struct dfs_inode *dir, const char *name);

#pragma GCC visibility push(default)

/*
 * Read where a directory links to. ENODATA: it is no link. That includes a directory with entries
 * whose container does not exist, as in a copy from another system, because a mount shows those
 * entries. The mount's first call for such a directory fills *ret_link.
 */
int dfs_cont_link_read(dfs_obj_t *dir, struct dfs_cont_link *ret_link);
/* Tell whether the container belongs to the user uid, and its owner has named this process's user
 * in its ACL. */
bool dfs_cont_link_is_admitted(const char *sys, const char *pool, const char *cont, uid_t uid);
/* Find the first link on a path. flags: 0, or O_NOFOLLOW for a symbolic link at its end. ENODATA:
 * the path reaches none. Other errors are those of a lookup. */
int dfs_cont_link_find(dfs_t *dfs, const char *path, int flags, struct dfs_link_path *ret_found);
/* Do the same, and give the link's path and the daos:// URL of the place that the path names. The
 * caller frees both. */
int dfs_cont_link_describe(dfs_t *dfs, const char *path, char **ret_link, char **ret_url);
/* Make the lookups of this mount fail with EREMOTE when they reach a link. With O_NOFOLLOW, a link
 * at the end of the path is opened itself. */
void dfs_stop_at_links(dfs_t *dfs);

#pragma GCC visibility pop

#endif

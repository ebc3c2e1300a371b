/*
 * Files that are read and replaced as a whole, together with one extended attribute that holds
 * text. The S3 gateway and the mover use these calls. They follow no symbolic link. Results are
 * errno values.
 */
#ifndef CLIENT_DFS_NAMES_WHOLE_H
#define CLIENT_DFS_NAMES_WHOLE_H

#include "client/dfs/dfs_ext.h"

/* What a name was at one moment. */
struct dfs_whole {
	struct stat st; /* a directory's times do not count the changes of its names */
	daos_obj_id_t oid;
	uint64_t serial;
	struct dfs_entry e;
	bool readable;   /* by the caller; if not, the fields below are NULL */
	char *attr;      /* NULL: there is none */
	uint8_t *data;   /* if the data was asked for: that of a small file, */
	dfs_obj_t *file; /* or else the open file */
};

/* A file that is about to get its name. */
struct dfs_whole_new {
	struct dfs_new what;
	struct timespec time;         /* its mtime and ctime */
	const char *attr_name, *attr; /* may be NULL */
	/* If not NULL, a small file with a new name gets these as by dfs_osetattr(), in place of
	 * the time. */
	const struct stat *attrs;
	int attr_flags;
	daos_size_t size;
	const void *data;      /* at most DFS_SMALL_MAX bytes, */
	dfs_obj_t *staged_dir; /* or a file that nobody writes any more and that leaves this name */
	const char *staged_name;
	/* NULL: it replaces any file. Else only this file, or with an id of zero none. */
	const daos_obj_id_t *replaces;
};

#pragma GCC visibility push(default)

/* Read a file's inode, one extended attribute and, if asked, its data. It takes one request for a
 * small file. Call dfs_whole_fini() in any case. */
int dfs_whole_get(dfs_t *dfs, dfs_obj_t *dir, const char *name, const char *attr_name,
		  bool with_data, struct dfs_whole *ret_whole);
void dfs_whole_fini(struct dfs_whole *whole);
/*
 * Store a whole file. The name appears atomically, with the owner, mode and ACL of a file that is
 * created there. In place of another file it has that one's permission bits and ACL, and its owner
 * and group if the caller owns it or may write it. EKEYREJECTED: another owner would change who has
 * access. ESTALE: `replaces` does not hold. EISDIR, ELOOP: the name is a directory, or
 * something else that is no regular file. ENOTSUP: this directory takes only a staged file.
 */
int dfs_whole_put(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole_new *file);
/* Change the attribute, but not the ctime. ESTALE: the inode is no longer as seen. */
int dfs_whole_set_attr(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole *seen,
		       const char *attr_name, const char *attr);
/* Remove a regular file. ESTALE: the name is not that of this file. */
int dfs_whole_remove(dfs_t *dfs, dfs_obj_t *dir, const char *name, daos_obj_id_t oid);

#pragma GCC visibility pop

#endif

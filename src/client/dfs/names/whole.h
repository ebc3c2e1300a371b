/*
 * Files that are read, replaced and removed as a whole, together with one extended attribute that
 * holds text. The S3 gateway, pydaos and the mover use these calls. Results are errno values.
 */
#ifndef CLIENT_DFS_NAMES_WHOLE_H
#define CLIENT_DFS_NAMES_WHOLE_H

#include "client/dfs/dfs_ext.h"

enum { DFS_WHOLE_MAX = 1 << 20 }; /* the most bytes that one call reads or stores */

/* What a caller wants to know of a name. */
struct dfs_whole_ask {
	const char *attr_name; /* may be NULL */
	/* The most data to fetch, or 0 for none. A small file comes whole with any other value. */
	daos_size_t data_max;
	/* If not NULL, it returns the size that the attribute records for these times, or 0. That
	 * saves a request. Only a call that reads the data confirms this size. */
	daos_size_t (*size_of)(const char *attr, const struct dfs_entry *e);
};

/* What a name was at one moment. */
struct dfs_whole {
	struct stat st; /* a directory's times do not count the changes of its names */
	daos_obj_id_t oid;
	uint64_t serial;
	struct dfs_entry e;
	bool is_linked; /* the file has hard links, so e is not from the name's entry */
	bool readable;  /* by the caller; if not, the fields below are NULL */
	char *attr;     /* NULL: there is none */
	/* If the data was asked for, the result has either all of it in `data`, or the open file in
	 * `file`. */
	uint8_t *data;
	dfs_obj_t *file;
};

/* A file that is about to get its name. */
struct dfs_whole_new {
	struct dfs_new what;
	struct timespec time;         /* its mtime and ctime */
	const char *attr_name, *attr; /* may be NULL */
	/* If not NULL, a file whose name is new gets these attributes as by dfs_osetattr(), and
	 * `time` is ignored. */
	const struct stat *attrs;
	int attr_flags;
	daos_size_t size;
	/* The contents are either all in `data`, or in a staged file: one that the caller has
	 * written under another name, and that nobody writes any more. The staged file loses that
	 * name. */
	const void *data;
	dfs_obj_t *staged_dir;
	const char *staged_name;
	/* NULL: it replaces any file. Otherwise it replaces only the file with this id, and with an
	 * id of zeros the name must be free. */
	const daos_obj_id_t *replaces;
	/* Fail with ENOTSUP unless a replaced file is writable and has the same owner and group. */
	bool own_only;
};

#pragma GCC visibility push(default)

/* Read a file's inode and what else is asked for. It follows no symbolic link. Call
 * dfs_whole_fini() in any case. */
int dfs_whole_get(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole_ask *ask,
		  struct dfs_whole *ret_whole);
void dfs_whole_fini(struct dfs_whole *whole);
/*
 * Store a whole file. The name appears atomically, with the owner, mode and ACL of a file that is
 * created there. In place of another file it has that one's permission bits and ACL, and its owner
 * and group if the caller owns it or may write it. EKEYREJECTED: another owner would change who has
 * access. ESTALE: `replaces` does not hold. EISDIR, ELOOP: the name is a directory, or
 * something else that is no regular file. ENOTSUP: only a staged file can have this size here.
 */
int dfs_whole_put(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole_new *file);
/* Change the attribute, but not the ctime. ESTALE: the inode is no longer as seen. */
int dfs_whole_set_attr(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole *seen,
		       const char *attr_name, const char *attr);
/* Remove the regular file that was seen, or with NULL anything but a directory (EISDIR). ESTALE:
 * the name is that of another file. */
int dfs_whole_remove(dfs_t *dfs, dfs_obj_t *dir, const char *name, const struct dfs_whole *seen);

/* --- for pydaos, which sees only public headers --- */

/* Get a file's data in memory from malloc(), or else what dfs_lookup_rel() opens for reading. */
int dfs_whole_load(dfs_t *dfs, dfs_obj_t *dir, const char *name, void **ret_data,
		   daos_size_t *ret_size, dfs_obj_t **ret_obj);
/* dfs_whole_put() with own_only, the caller's umask and the present time. */
int dfs_whole_store(dfs_t *dfs, dfs_obj_t *dir, const char *name, mode_t mode, bool exclusive,
		    const void *data, daos_size_t size);

#pragma GCC visibility pop

#endif

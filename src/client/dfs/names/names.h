/*
 * Open objects, and the operations on names. ../dfs_types.h defines the terms. Results are errno
 * values.
 */
#ifndef CLIENT_DFS_NAMES_NAMES_H
#define CLIENT_DFS_NAMES_NAMES_H

#include "client/dfs/data/data.h"

struct dfs_new;

/* --- setattr.c --- */

/* Apply new attributes to ed, in an edit function. If the mtime is set, `changed` is the last
 * change so far, as in struct measure. */
int attrs_apply(struct edit *ed, const struct stat *st, int flags, uint64_t changed);
/* Give the top directory to the owner whom an administrator has set (proto/new_owner.h). After a
 * failure, the next mount tries again. */
void new_owner_settle(dfs_t *dfs);

/* --- obj.c --- */

int open_flags_check(dfs_t *dfs, int flags);
/* Make an object that names the inode without opening the file. It takes the caller's reference to
 * the inode, also after an error. */
int obj_new(dfs_t *dfs, struct dfs_inode *inode, int flags, dfs_obj_t **ret_obj);
/* Is this the address of an object that is not released? It may be any address. */
bool obj_is_live(const dfs_obj_t *obj);
/* Count a regular file as open. body is its data if that was just read with e, or NULL. */
int obj_enter(dfs_obj_t *obj, bool user, const struct dfs_entry *e, const uint8_t *body);
/* obj_new() for an inode that was just read, with the results e and open. It also opens the file,
 * unless flags has O_PATH. ESTALE: the file has been freed since. */
int obj_opened(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e,
	       struct for_open *open, int flags, dfs_obj_t **ret_obj);
int link_target(dfs_t *dfs, struct dfs_inode *inode, const char **ret_target);

/* --- open.c --- */

/* Make an object for a new file without giving it its name, and fill its entry. This checks
 * nothing, and ignores the directory's default ACL. */
int file_draft(dfs_t *dfs, struct dfs_inode *dir, const char *name, const struct dfs_new *what,
	       struct dfs_entry *ret_e, dfs_obj_t **ret_obj);

/* --- move.c --- */

/* Check, in a transaction that has read the name's entry e, that it still matches `was`. ESTALE:
 * the inode number differs, or the size or mtime of something other than a directory. */
int name_expect(dfs_obj_t *dir, daos_handle_t th, const char *name, const struct dfs_entry *e,
		const struct stat *was, struct stat *ret_st);

/* --- remove.c --- */

/* The inode that has lost a name in a transaction. */
struct dropped {
	struct dfs_entry old, e; /* its inode before and after; e.mode 0: nothing was dropped */
	uint8_t at;              /* where e is; AT_UNKNOWN: nowhere */
};
/* In a transaction: remove the entry e. nc may be NULL for a directory. */
int name_drop(dfs_t *dfs, daos_handle_t th, struct name_change *nc, struct slot s,
	      const struct dfs_entry *e, struct dropped *ret_d);
/* Update the mount after that transaction, and free the file if it has become an unused orphan. */
void dropped_finish(dfs_t *dfs, const struct dropped *d);
/* Return by how much the servers' time is ahead of the monotonic clock. */
int64_t servers_lead_ns(void);
/* Call after an insert outside a transaction, to check that the directory still existed. ENOENT: it
 * was gone, and the new name is too. */
int insert_confirm(dfs_t *dfs, struct dfs_inode *dir, const char *name, const struct dfs_entry *e);
/* For tx_run(): punch what a late creation has stored in the removed directory with this inode. */
int dir_end_again(dfs_t *dfs, daos_handle_t th, void *arg);
/* Invalidate cached paths after a name of this type has gone. */
void paths_changed(dfs_t *dfs, mode_t mode);
/* Check that this name may be changed in *parent. If *parent is NULL, it becomes the root. */
int name_prepare(dfs_t *dfs, dfs_obj_t **parent, const char *name);

/* --- dir_grow.c --- */

/* Count a name that the mount has added, and widen the directory if that is due. */
void dir_grown(struct dfs_inode *dir);

/* Would a small file that moves between these directories cease to count for any user? */
bool leaves_account(const dfs_t *dfs, const struct dfs_inode *from, const struct dfs_inode *to);
/* If the name is that of a small file, move its data from the entry to the file's array. */
int name_promote(dfs_t *dfs, struct dfs_inode *dir, const char *name);

#endif

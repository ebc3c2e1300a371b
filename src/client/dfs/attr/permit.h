/*
 * Linux's permission checks, for a mount that has called dfs_check_permissions(). On any other
 * mount these functions change nothing, and check only a directory's immutable and append-only
 * flags (E_PROTECTED). Results are errno values.
 */
#ifndef CLIENT_DFS_PERMIT_H
#define CLIENT_DFS_PERMIT_H

#include "client/dfs/attr/attr.h"
#include "proto/leases.h"

/* --- caller.c: the calling thread, as the kernel's file systems see it --- */

/* Return the calling thread's file system id, or with real the id that access() uses. */
uid_t caller_uid(bool real);
gid_t caller_gid(bool real);
bool caller_in_group(gid_t gid, bool real);
/* Has the calling thread this capability, such as CAP_FOWNER? */
bool caller_capable(int capability, bool real);
mode_t caller_umask(void);

/* --- permit.c --- */

/* Return EPERM if the inode has one of these flags of E_PROTECTED. It uses the remembered inode,
 * but reads that again before it refuses. */
int inode_refusal(dfs_t *dfs, struct dfs_inode *inode, uint32_t flags);
int may_access(dfs_t *dfs, struct dfs_inode *inode, int access);
/* Check the permission for an open() with these flags. */
int may_open(dfs_t *dfs, struct dfs_inode *inode, int flags);
/* Check the permission to list a directory. A directory that was opened with O_PATH is checked when
 * it is listed. */
int may_list(dfs_t *dfs, dfs_obj_t *dir, bool with_attrs);
/* Check the permission to create a name, and give the new entry its owner, group and set-group-id
 * bit. name is NULL for a file without one. */
int may_create(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct dfs_new *what);
int may_link(dfs_t *dfs, struct dfs_inode *inode, struct dfs_inode *dir, const char *name);
int may_remove(dfs_t *dfs, struct dfs_inode *dir, const char *name);
/* Check the permission to replace the regular file e by a new file with the same mode and ACL.
 * *ret_keeps_owner tells whether the new file may get e's owner and group. Otherwise it gets the
 * caller's, and the result is EKEYREJECTED if that could change who has access. */
int may_replace(dfs_t *dfs, struct dfs_inode *dir, const char *name, const struct dfs_entry *e,
		bool has_acl, bool *ret_keeps_owner);
int may_rename(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct dfs_inode *new_dir,
	       const char *new_name, unsigned int flags);
/* Check the permission for dfs_osetattr() with these flags. Depending on the caller's rights, it
 * adds flags and clears bits of the mode. */
int may_set_attrs(dfs_t *dfs, dfs_obj_t *obj, struct stat *st, int *flags);
int may_set_defaults(dfs_t *dfs, struct dfs_inode *dir);
/* Check the permission to read (R_OK) or write (W_OK) an extended attribute. */
int may_use_xattr(dfs_t *dfs, struct dfs_inode *inode, const char *name, int access);
/* Does a file of this group keep its set-group-id bit when the caller sets its permissions? */
bool may_keep_setgid(const dfs_t *dfs, gid_t gid);

#endif

/* What only a pool without FEAT_DELEGATIONS needs. README.md explains it. */
#ifndef CLIENT_DFS_OLDER_POOLS_H
#define CLIENT_DFS_OLDER_POOLS_H

#include "client/dfs/inode/opens.h"
#include "proto/watch.h"

/* --- users.c --- */

/* Register as a user if that is necessary, or with force in any case. is_new: the file has no name
 * yet. ret_others may be NULL. ESTALE: the file was freed. */
int older_register(dfs_t *dfs, struct dfs_inode *inode, bool force, bool is_new, bool *ret_others);
/* Renew the watch of a small file if that is due. */
void older_watch_renew(dfs_t *dfs, struct dfs_inode *inode);
/* Watch or register a file that was opened under a delegation. */
void older_announce(dfs_t *dfs, struct dfs_inode *inode);

/* --- copies.c --- */

/* Store a small file that is gone as an orphan, from the mount's copy. */
int older_revive(dfs_t *dfs, struct dfs_inode *inode);
/* entry_replace() for inode_edit(). It sets E_WATCHED if others may have a copy. */
int older_replace(struct dfs_inode *inode, struct edit *ed, const struct dfs_entry *old,
		  enum place_kind at);
/* The same after a transaction has moved the data to the array. */
int older_promoted(dfs_t *dfs, struct dfs_inode *inode);

/* --- delays.c --- */

/* Ask for a file that another mount delays. A client that wants a delayed file registers as its
 * user. *ret_busy: so has the mount that delays it, which keeps looking for other users. */
int older_delay_ask(dfs_t *dfs, struct dfs_inode *inode, bool *ret_busy);
bool older_delay_is_wanted(dfs_obj_t *obj);

/* --- names.c --- */

/* Record that a directory has lost this name; and wait until no client can still believe that it
 * has it. */
void name_vacated(dfs_t *dfs, const struct dfs_inode *dir, const char *name);
void name_vacated_wait(dfs_t *dfs, const struct dfs_inode *dir, const char *name);

#endif

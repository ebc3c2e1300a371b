/*
 * The calls by which the rest of libdfs keeps a mount and its helpers in step (README.md). To
 * publish is to copy to the memory that they share, and to withdraw is to make such a copy invalid.
 * Without helpers, these functions do nothing.
 */
#ifndef CLIENT_DFS_HELPER_HOOKS_H
#define CLIENT_DFS_HELPER_HOOKS_H

#include "client/dfs/delegation/helper/helper.h"
#include "client/dfs/entry/entry.h"

struct cached;
struct delegs;
struct item;

/* --- follow.c --- */

/* Count a file that gets its first user (delta 1) or loses its last (-1), under its lock. */
void helpers_open_count(struct dfs_inode *inode, int delta);
void helpers_free(dfs_t *dfs);

/* --- publish.c; with the lock of the delegations --- */

/* Publish an item of this directory, unless it is published. */
void item_publish(struct delegs *r, struct item *item, daos_obj_id_t dir);
void item_withdraw(struct delegs *r, struct item *item);
/* Publish the time at which a delegation's lease ends. With until_ns 0, it has ended. */
void lease_publish(struct delegs *r, const struct cached *c, uint64_t until_ns);
bool lease_is_published(const struct delegs *r, const struct cached *c);

/* --- call.c --- */

/* Does the running dfs_helper_run() end with ETXTBSY when the target says that a file is open? */
bool helper_yields(const dfs_t *dfs);
/* Check an entry that is about to lose its name. EBUSY: only the mount may do that. */
int helper_entry_check(const dfs_t *dfs, const struct dfs_entry *e);
/* Note that a request is about to store e in the slot, or with NULL to empty it. EBUSY: the call
 * has not announced that slot. */
int helper_request_begin(struct slot s, const struct dfs_entry *e, bool born);
/* Note the result of that request, or of its transaction. */
void helper_request_end(const dfs_t *dfs, int rc);

#endif

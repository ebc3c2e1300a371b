/*
 * The migration of one file: its data is copied to a new array, which then replaces the old one.
 * README.md has the protocol.
 */
#ifndef CLIENT_DFS_MIGRATE_TRANSFER_H
#define CLIENT_DFS_MIGRATE_TRANSFER_H

#include "client/dfs/inode/guard.h"
#include "client/dfs/migrate/reserve.h"

/* The orphan that owns the new array during the copy, and the old array afterwards. If the
 * migration dies, a sweep frees it. */
struct stage {
	struct dfs_entry e; /* mode 0: there is none */
	struct file_grant open;
	uint64_t opened_ns;
};

/* A copy of raw_bytes has found no space in this project, so no copy that is as large is tried. */
struct shortage {
	int rc; /* 0: there is none */
	uint32_t project;
	uint64_t raw_bytes;
};

struct transfer {
	dfs_t *dfs;
	struct dfs_migration *m;
	struct dfs_inode *inode;
	struct dfs_migrated result;
	struct stage stage;
	struct dfs_entry old, e;
	struct name_change change;
	uint8_t *body; /* of a small file */
	struct shortage shortage;
	struct reserve *reserve;
	bool alone; /* it has found no room beside others, and now runs without them */
	uint64_t commit_ns;
	bool may_have_won; /* the transaction that exchanges the arrays was sent */
};

static inline bool
transfer_is_too_large(const struct transfer *t)
{
	return t->shortage.rc != 0 && t->shortage.project == project_of(t->inode->oid) &&
	       t->result.raw_bytes >= t->shortage.raw_bytes;
}

/* --- transfer.c --- */

/* Choose the file's class and chunk size. EALREADY and ETXTBSY are as in struct dfs_migrated. */
int transfer_plan(dfs_t *dfs, const struct dfs_migration *m, const struct dfs_entry *e,
		  struct dfs_migrated *ret_plan);
/* Set E_MIGRATING, and copy the file's data. After a success, call one of the next two functions.
 * In the end the caller frees t->stage, and with t->may_have_won only after ARRAY_GRACE_MS. */
int transfer_prepare(struct transfer *t);
/* Switch the file to its new array, or abandon the transfer on an error. Do not call it before
 * t->commit_ns. */
int transfer_commit(struct transfer *t);
void transfer_abandon(struct transfer *t);
/* Report progress and keep the new array open, between the parts of the copy. An error ends the
 * copy. */
int transfer_tick(struct transfer *t);
/* Close and free the staged array. EBUSY: it cannot be freed yet. */
int stage_free(dfs_t *dfs, struct stage *s);

/* --- copy.c --- */

/* Copy the data and the holes of t->old, whose size is in m, to the array of t->e. It sets
 * t->result.bytes to the amount of data. With only_count it copies nothing. */
int transfer_copy(struct transfer *t, const struct measure *m, bool only_count);

#endif

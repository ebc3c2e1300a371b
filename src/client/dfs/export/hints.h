/*
 * The table of hints. A hint names an entry that a file once had, so that the file can be found by
 * its number (README.md).
 */
#ifndef CLIENT_DFS_EXPORT_HINTS_H
#define CLIENT_DFS_EXPORT_HINTS_H

#include "base/htable.h"
#include "base/ids/oid_range.h"
#include "client/dfs/export/export.h"
#include "client/dfs/names/names.h"

struct hint {
	daos_obj_id_t oid, dir;
	/* The position of its name in the listing of dir. */
	uint64_t position;
	uint32_t type;    /* S_IFMT bits; 0: a search has not found the number */
	uint32_t noted_s; /* by the wall clock */
};

struct dfs_hints {
	dfs_t *dfs;
	_Atomic bool searching;
	_Atomic uint64_t lo_end; /* the container has allocated only ids whose `lo` is below this */
	/* A thread is removing old hints. It owns the next two fields. */
	_Atomic bool expiring;
	uint32_t expiry_idx; /* the index of the hint object that it examines next */
	daos_anchor_t expiry_anchor;
	pthread_mutex_t lock; /* guards the fields below */
	struct htable table;
	struct list by_age;
	struct hint *unstored;
	uint32_t unstored_nr;
};

struct hint hint_make(const struct dfs_entry *e, const struct dfs_inode *dir, const char *name);
void hint_remember(struct dfs_hints *hints, const struct hint *hint);
/* Look up a hint in memory, and then in the container. ENOENT: none is available. */
int hint_get(struct dfs_hints *hints, uint64_t number, struct hint *ret_hint);

#endif

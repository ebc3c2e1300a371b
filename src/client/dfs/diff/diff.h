/* What has changed in a tree between two snapshots, for `daos filesystem`. */
#ifndef CLIENT_DFS_DIFF_H
#define CLIENT_DFS_DIFF_H

#include <daos.h>
#include <daos_fs.h>

enum dfs_change_kind {
	DFS_REMOVED,
	DFS_ADDED,
	DFS_RENAMED,
	DFS_STAYED, /* it has kept its name; without data and attrs only its time may differ */
};

/* One name. Paths are relative to the top, whose own path is "". */
struct dfs_change {
	char *path;     /* DFS_REMOVED: where it would be after the renames of directories */
	char *old_path; /* NULL with DFS_ADDED */
	daos_obj_id_t oid;
	daos_obj_id_t old_dir; /* that had the name; zeros: none */
	mode_t type;
	uint8_t kind;
	bool data;   /* its contents were written */
	bool attrs;  /* its mode, owner, times or the like were set */
	bool linked; /* it may have other names, and all those in the new tree are listed too */
};

struct dfs_diff {
	/* The same directory in mounts of two snapshots. They must not check permissions yet. */
	dfs_obj_t *old_top, *new_top;
	/* A directory that has moved is removed and added, and each file in it is renamed. */
	bool by_file;
	/* Called now and then with the number of entries read; may be NULL. An error ends it. */
	int (*tell)(void *arg, uint64_t entry_nr);
	void *arg;

	/* The result, sorted by path and then by kind. It includes the top, every directory whose
	 * entries were written, and everything in a directory that was added or removed. */
	struct dfs_change *changes;
	uint64_t nr;
};

#pragma GCC visibility push(default)
/* Find the changes between two trees. EXDEV: the tops are different directories. ENOTSUP: the
 * servers cannot tell. ESTALE: a snapshot is gone. Call dfs_diff_free() in every case. */
int dfs_diff(struct dfs_diff *diff);
void dfs_diff_free(struct dfs_diff *diff);
/* Get the bytes below size in which a file can differ from its older self: ascending, to be freed.
 * ENOTSUP: all of them. */
int dfs_diff_ranges(dfs_obj_t *old_file, dfs_obj_t *new_file, daos_size_t size,
		    daos_range_t **ret_ranges, uint64_t *ret_nr);
#pragma GCC visibility pop

#endif

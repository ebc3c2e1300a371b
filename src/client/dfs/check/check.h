/*
 * What the checker offers to `daos filesystem` beyond the public interface (README.md). An object
 * is leaked if no name leads to it, and to relink it is to give it a name in /lost+found. Results
 * are errno values.
 */
#ifndef DFS_CHECK_H
#define DFS_CHECK_H

#include <stdio.h>

#include <daos.h>
#include <daos_fs.h>

/* With DFS_CHECK_REMOVE: also remove the objects that programs store beside the file system. */
enum { DFS_CHECK_FOREIGN = 1 << 16 };
/* Read every file. Its size alone does not show a lost stripe or a corrupt value. */
enum { DFS_CHECK_READ = 1 << 17 };
/* Remove the names of damaged files, and repair the directories that have lost names. */
enum { DFS_CHECK_UNLINK = 1 << 18 };

struct dfs_check {
	uint64_t flags;
	/* The run's directory in /lost+found; NULL: it is named after the time. */
	const char *dir_name;
	/* The chunk size for relinked files whose data does not show theirs, or 0. */
	daos_size_t chunk_size;
	daos_obj_id_t oid; /* not nil: chunk_size is that of this file alone */
	FILE *out;         /* for the report */
	/* Called often, and with step NULL before each line of the report. May be NULL. */
	void (*progress)(struct dfs_check *check, const char *step, uint64_t done, uint64_t total);
};

#pragma GCC visibility push(default)
/* Run dfs_cont_check() with all its options. ENOMEDIUM: the superblock is lost. EHOSTDOWN: the run
 * needs a rank that is down, or one has failed meanwhile. ESRCH: asked->oid is not leaked. */
int dfs_check_run(daos_handle_t poh, const char *cont, struct dfs_check *asked);
/* dfs_cont_check(). chunk_size, unless 0, is that of the relinked files that do not show theirs. */
int dfs_cont_check_with(daos_handle_t poh, const char *cont, uint64_t flags, const char *name,
			daos_size_t chunk_size);
/* Remove the entry of a file or directory that has lost a part. A mount cannot do that, because the
 * kernel asks for the size first. The rest of the file becomes leaked objects. EEXIST: it is not
 * damaged. */
int dfs_unlink_damaged(dfs_t *dfs, dfs_obj_t *parent, const char *name);
/* Tell whether the file system uses this object although no entry has its id. That is so for a side
 * object, a header, an orphan and the array of a migrated file. */
int dfs_object_is_internal(dfs_t *dfs, daos_obj_id_t oid, bool *ret_is);
#pragma GCC visibility pop

#endif

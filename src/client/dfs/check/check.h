/* What the checker offers to `daos filesystem` beyond the public interface. */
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
	const char *dir_name;   /* in /lost+found; NULL: the time */
	daos_size_t chunk_size; /* of the relinked files that do not show theirs, or 0 */
	daos_obj_id_t oid;      /* not nil: chunk_size is that of this file alone */
	FILE *out;              /* for the report */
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
/* Remove the entry of a file or directory that has lost a part. A mount cannot, because the kernel
 * asks for its size first. What is left of it becomes leaked objects. EEXIST: it is not damaged. */
int dfs_unlink_damaged(dfs_t *dfs, dfs_obj_t *parent, const char *name);
/* Does the file system use this object, whose id no entry has? It does if that is a side object, a
 * header, an orphan or the array of a migrated file. */
int dfs_object_is_internal(dfs_t *dfs, daos_obj_id_t oid, bool *ret_is);
#pragma GCC visibility pop

#endif

/* Repairs that `daos filesystem fix-*` makes. The container is open exclusively. Results are errno
 * values. */
#ifndef DFS_FIX_H
#define DFS_FIX_H

#include <daos.h>
#include <daos_fs.h>

#pragma GCC visibility push(default)
/* Write a superblock with these attributes, and the root's entry. EEXIST: the superblock is sound.
 * EHOSTDOWN: a rank is down or is resyncing. */
int dfs_fix_sb(daos_handle_t coh, const dfs_attr_t *attr);
/* Write the root's entry if the superblock has none. ENOENT: there is no superblock. */
int dfs_fix_root(daos_handle_t coh);

struct dfs_entry_fix {
	bool type;              /* make the entry's file type agree with its object */
	daos_size_t chunk_size; /* a file's new chunk size; 0: keep it */
};
/* Repair an entry as `fix` says. *ret_mode: the entry's mode afterwards. EINVAL: a chunk size for
 * something other than a file. */
int dfs_fix_entry(daos_handle_t coh, dfs_obj_t *parent, const char *name,
		  const struct dfs_entry_fix *fix, mode_t *ret_mode);
#pragma GCC visibility pop

#endif

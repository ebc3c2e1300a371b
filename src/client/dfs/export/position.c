/*
 * The positions of names in a directory's listing. dfuse uses them as offsets that stay valid
 * (README.md).
 */
#include <stdlib.h>
#include <string.h>

#include "base/compare.h"
#include "client/dfs/export/export.h"
#include "client/dfs/names/names.h"

uint64_t
dfs_name_position(const dfs_obj_t *dir, const char *name)
{
	return dir_position(dir->inode, name);
}

daos_anchor_t
dfs_anchor_at(const dfs_obj_t *dir, uint64_t position)
{
	return position != 0 ? dir_anchor_at(dir->inode, position) : (daos_anchor_t){0};
}

struct dfs_listing *
dfs_listing_sorted(dfs_obj_t *dir)
{
	struct dfs_listing *l = dfs_listing_get(dir);

	if (l == NULL)
		return NULL;
	for (uint32_t i = 0; i < l->nr; i++)
		l->v[i].position = dfs_name_position(dir, l->v[i].name);
	qsort(l->v, l->nr, sizeof(l->v[0]), compare_u64);
	return l;
}

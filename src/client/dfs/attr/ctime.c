/* Giving a restored file its old ctime. */
#include "client/dfs/attr/ctime.h"

#include "client/dfs/attr/attr.h"
#include "client/dfs/attr/permit.h"

static int
ctime_fn(struct edit *ed, void *ns)
{
	ed->e.ctime = time_of_ns(*(uint64_t *)ns);
	return 0;
}

int
dfs_ctime_set(dfs_t *dfs, dfs_obj_t *obj, uint64_t ns)
{
	int flags = DFS_SET_ATTR_MTIME, rc = writable(dfs);

	if (rc == 0)
		rc = may_set_attrs(dfs, obj, &(struct stat){0}, &flags);
	return rc != 0 ? rc : inode_edit(dfs, obj->inode, 0, ctime_fn, &ns);
}

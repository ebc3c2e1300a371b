/* Waiting for writers that do not know a new set-user-id or set-group-id bit yet. */
#include "client/dfs/inode/set_id.h"

#include <daos/common.h>

#include "client/dfs/inode/inode.h"

/* May another mount have the file open? It asks with FREE, which has no side effect at an entry.
 * At a home, FREE would keep others from opening the file as an orphan. */
static bool
others_may_have_open(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dc_deleg_call call = {
	    .op = DELEG_FREE, .user = dfs_user(dfs), .tag = file_tag(inode->oid)};
	struct place p;
	int rc;

	if ((inode_entry(inode).flags & E_OPENED) != 0 || place_last(dfs, inode, &p) != 0)
		return true;
	call.oid = slot_object(p.slot);
	call.name = p.key;
	rc = dc_deleg_call(dfs->coh, &call);
	place_put(dfs, &p);
	return rc != 0 || (call.flags & DELEG_OPENED) != 0;
}

/* May a writer that does not know the bit still hold a write delegation? */
static bool
others_may_write(dfs_t *dfs, const struct dfs_inode *inode)
{
	struct dc_deleg_call call = home_call(dfs, inode->oid, DELEG_RECALL);

	call.tag = file_tag(inode->oid);
	return dc_deleg_call(dfs->coh, &call) != 0 || call.flags != DELEG_SET_ID;
}

int
set_id_await_expiry(dfs_t *dfs, struct dfs_inode *inode)
{
	const uint64_t lease_ns = LEASE_EXPIRED_MS(DELEG_WRITE_MS) * MS_NS;
	uint64_t began_ns, waited_ns = 0;

	if (inode_entry(inode).nlink == 0 || !others_may_have_open(dfs, inode) ||
	    !others_may_write(dfs, inode))
		return 0;
	began_ns = mono_ns();
	do {
		if (dc_sleep(min(MS_NS + waited_ns / 4, lease_ns - waited_ns)) != 0)
			return ECANCELED;
		waited_ns = mono_ns() - began_ns;
	} while (waited_ns < lease_ns && others_may_write(dfs, inode));
	return 0;
}

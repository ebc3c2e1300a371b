/* Waiting for writers that do not know a new set-user-id or set-group-id bit yet. */
#include "client/dfs/share/set_id.h"

#include <daos/common.h>

#include "client/dfs/share/opens.h"

enum { OUTWAIT_MS = SET_ID_LENT_MS + DELEG_WRITE_MS };

static_assert(OUTWAIT_MS * 10 >= SET_ID_LEASE_MS * 11, "clocks run at different speeds");

/* At an entry FREE only asks. At a home it would keep others from opening the file as an orphan. */
static bool
others_may_have_open(dfs_t *dfs, struct dfs_inode *inode)
{
	struct dc_deleg_call call = {
	    .op = DELEG_FREE, .user = dfs_user(dfs), .tag = file_tag(inode->oid)};
	struct place p;
	int rc;

	if ((inode_entry(inode).flags & E_OPENED) != 0 || place_last(dfs, inode, &p) != 0)
		return true;
	call.oid = p.slot.oid;
	call.name = p.key;
	rc = dc_deleg_call(dfs->coh, &call);
	place_put(dfs, &p);
	return rc != 0 || (call.flags & DELEG_OPENED) != 0;
}

int
set_id_outwait(dfs_t *dfs, struct dfs_inode *inode)
{
	uint64_t until_ns = mono_ns() + OUTWAIT_MS * MS_NS;

	if (!dfs_delegates(dfs) || inode_entry(inode).nlink == 0 ||
	    !others_may_have_open(dfs, inode))
		return 0;
	for (uint64_t now_ns = mono_ns(); now_ns < until_ns; now_ns = mono_ns())
		if (dc_sleep(until_ns - now_ns) != 0)
			return ECANCELED;
	return 0;
}

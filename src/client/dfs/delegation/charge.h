/*
 * Charging users for their names at the top of a shared container. Targets count an entry for the
 * project of its directory, and that directory has none. Each such name therefore has a stand-in: a
 * dkey in an object of the user's project, with a copy of the entry's values.
 */
#ifndef CLIENT_DFS_DELEGATION_CHARGE_H
#define CLIENT_DFS_DELEGATION_CHARGE_H

#include "client/dfs/entry/entry.h"

/* Can names in this directory have stand-ins? They then change only in transactions. dir may be
 * NULL. */
bool dir_needs_stand_ins(const struct dfs_inode *dir);
/* Has a name of this file in this directory a stand-in? */
bool name_has_stand_in(const struct dfs_inode *dir, daos_obj_id_t oid);
/* The dkey of a stand-in, as it is stored. */
struct stand_in_key {
	uint64_t words[3];
};
struct stand_in_key stand_in_key(struct slot s, daos_obj_id_t oid);
/* If the name has one, store a value in its stand-in, or with v NULL remove the stand-in. The flags
 * are those of daos_obj_update(). */
int stand_in_change(struct slot s, daos_handle_t th, daos_obj_id_t oid, const struct value *v,
		    uint64_t flags);

#endif

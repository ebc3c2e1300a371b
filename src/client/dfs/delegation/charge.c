/*
 * Charging a user for a name in a directory that belongs to no project, such as the top of a shared
 * container. Targets count an entry for the project of its directory. Each such name therefore has
 * a stand-in: a dkey in an object of the user's project, which holds a copy of the entry's values.
 * The transaction that adds or removes the name does the same to the stand-in.
 */
#include "client/dfs/delegation/charge.h"

#include <endian.h>

#include <daos/common.h>

#include "base/hash.h"
#include "base/ids/usage.h"
#include "client/dfs/core/value.h"
#include "client/dfs/delegation/delegation.h"
#include "client/quota/room.h"

bool
dir_needs_stand_ins(const struct dfs_inode *dir)
{
	return dir != NULL && project_of(dir->oid) == 0 &&
	       dc_cont_has_user_directories(dir->dfs->coh);
}

bool
name_has_stand_in(const struct dfs_inode *dir, daos_obj_id_t oid)
{
	return project_of(oid) >= USER_PROJECT_MIN && dir_needs_stand_ins(dir);
}

/* Return the object with the stand-ins of the project of oid. It has one group, and the
 * superblock's redundancy. */
static daos_obj_id_t
stand_ins_of(const dfs_t *dfs, daos_obj_id_t oid)
{
	return (daos_obj_id_t){.lo = project_lo(0, project_of(oid)),
			       .hi = (uint64_t)DAOS_OT_MULTI_HASHED << OID_FMT_TYPE_SHIFT |
				     (dfs->super_oid.hi & OID_FMT_CLASS_MASK) |
				     1ULL << OID_FMT_META_SHIFT};
}

struct stand_in_key
stand_in_key(struct slot s, daos_obj_id_t oid)
{
	const uint64_t name = hash_bytes(s.key, strlen(s.key), hash_combine(s.oid.lo, s.oid.hi));

	return (struct stand_in_key){{htole64(oid.lo), htole64(oid.hi), htole64(name)}};
}

int
stand_in_change(struct slot s, daos_handle_t th, daos_obj_id_t oid, const struct value *v,
		uint64_t flags)
{
	struct stand_in_key key;
	daos_handle_t oh;
	daos_key_t dkey;
	int rc;

	if (!name_has_stand_in(s.dir, oid))
		return 0;
	if (delegs_tx_is_delayed(s.dfs, th))
		return delegs_tx_miss(s.dfs, th);
	rc = object_open(s.dfs, stand_ins_of(s.dfs, oid), &oh);
	if (rc != 0)
		return rc;
	key = stand_in_key(s, oid);
	d_iov_set(&dkey, &key, sizeof(key));
	if (v != NULL) {
		struct piece p;
		d_sg_list_t sgl;
		daos_iod_t iod;

		iod_set(&iod, &sgl, &p, v->akey, v->buf, v->len);
		rc = daos_obj_update(oh, th, flags, &dkey, 1, &iod, &sgl, NULL);
	} else {
		rc = daos_obj_punch_dkeys(oh, th, 0, 1, &dkey, NULL);
	}
	daos_obj_close(oh, NULL);
	return rc == -DER_NONEXIST ? 0 : daos_der2errno(rc);
}

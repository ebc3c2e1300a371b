/*
 * Telling from its keys what an object without a name is (leak.h). ../FORMAT.md and
 * client/array/README.md describe the keys.
 */
#include "client/dfs/check/leak.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include <daos/common.h>

#include "base/ids/oid_range.h"
#include "client/dfs/check/check.h"
#include "client/dfs/inode/guard.h"
#include "client/dfs/core/superblock.h"

enum { KEY_PAGE = 128, KEY_PAGE_BYTES = 4096, EXTENT_PAGE = 64, ENOUGH = -1 };

#define USED_GROUPS UINT32_MAX

int
group_dkeys_each(dfs_t *dfs, daos_obj_id_t oid, uint32_t group, key_fn *fn, void *arg)
{
	char buf[KEY_PAGE_BYTES];
	daos_key_desc_t kds[KEY_PAGE];
	daos_anchor_t anchor = {0};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	daos_handle_t oh;
	int rc = daos_der2errno(daos_obj_open(dfs->coh, oid, DAOS_OO_RW, &oh, NULL));

	if (rc != 0)
		return rc;
	if (group != USED_GROUPS)
		rc = daos_der2errno(daos_obj_anchor_set(oh, group, &anchor));
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = KEY_PAGE;
		char *at = buf;

		d_iov_set(&iov, buf, sizeof(buf));
		rc = daos_obj_list_dkey(oh, DAOS_TX_NONE, &nr, kds, &sgl, &anchor, NULL);
		rc = rc == -DER_KEY2BIG ? E2BIG : daos_der2errno(rc);
		for (uint32_t i = 0; rc == 0 && fn != NULL && i < nr; at += kds[i++].kd_key_len) {
			daos_key_t dkey;

			d_iov_set(&dkey, at, kds[i].kd_key_len);
			rc = dkey.iov_len > DFS_MAX_NAME ? E2BIG : fn(oh, &dkey, arg);
		}
	}
	daos_obj_close(oh, NULL);
	return rc;
}

int
dkeys_each(dfs_t *dfs, daos_obj_id_t oid, key_fn *fn, void *arg)
{
	return group_dkeys_each(dfs, oid, USED_GROUPS, fn, arg);
}

int
dkeys_left_each(dfs_t *dfs, daos_obj_id_t oid, key_fn *fn, void *arg)
{
	int rc = dkeys_each(dfs, oid, fn, arg);

	if (rc != EIO)
		return rc;
	for (uint32_t group = 0; (rc == 0 || rc == EIO) && group < daos_obj_id2grp_nr(oid); group++)
		rc = group_dkeys_each(dfs, oid, group, fn, arg);
	return rc == 0 ? EIO : rc;
}

int
bytes_end(daos_handle_t oh, daos_key_t *dkey, const char *name, uint64_t *ret_end)
{
	daos_epoch_range_t epochs[EXTENT_PAGE];
	daos_recx_t extents[EXTENT_PAGE];
	daos_anchor_t anchor = {0};
	uint64_t end = 0;
	daos_key_t akey;

	d_iov_set(&akey, (void *)name, strlen(name));
	while (!daos_anchor_is_eof(&anchor)) {
		uint32_t nr = EXTENT_PAGE;
		daos_size_t cell_size = 0;
		int rc = daos_obj_list_recx(oh, DAOS_TX_NONE, dkey, &akey, &cell_size, &nr, extents,
					    epochs, &anchor, true, NULL);

		if (rc != 0)
			return rc == -DER_INVAL ? ENOENT : daos_der2errno(rc);
		for (uint32_t i = 0; cell_size == 1 && i < nr; i++)
			end = max(end, extents[i].rx_idx + extents[i].rx_nr);
	}
	*ret_end = end;
	return end != 0 ? 0 : ENOENT;
}

/* --- who has stored it --- */

static int
first_has(daos_handle_t oh, daos_key_t *dkey, void *akey)
{
	int rc = bytes_end(oh, dkey, akey, &(uint64_t){0});

	return rc == 0 ? ENOUGH : rc;
}

static int
is_side_key(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	const char *key = dkey->iov_buf;
	const size_t len = dkey->iov_len;

	if (len == 1 && (key[0] == 'i' || key[0] == TICKET_DKEY[0] || key[0] == OWNER_DKEY[0]))
		return first_has(oh, dkey, INODE_AKEY);
	return (len == 2 || len == 3) && key[0] == 't' && isdigit((unsigned char)key[1]) &&
		       isdigit((unsigned char)key[len - 1])
		   ? 0
		   : ENOENT;
}

int
leak_kind_of(dfs_t *dfs, daos_obj_id_t oid, enum leak_kind *ret_kind)
{
	int rc = ENOENT;

	if (oid_is_dir_header(oid) || project_plain_lo(oid) >= OID_UNREACHED) {
		*ret_kind = oid_is_dir_header(oid) ? LEAK_SIDE : LEAK_FOREIGN;
		return 0;
	}
	switch (daos_obj_id2type(oid)) {
	case DAOS_OT_ARRAY_BYTE:
		*ret_kind = LEAK_FILE;
		rc = dkeys_left_each(dfs, oid, first_has, CELL_AKEY);
		break;
	case DAOS_OT_MULTI_HASHED:
		*ret_kind = LEAK_DIRECTORY;
		rc = dkeys_left_each(dfs, oid, first_has, INODE_AKEY);
		break;
	case DAOS_OT_DKEY_LEXICAL:
		*ret_kind = LEAK_SIDE;
		rc = is_orphan_object(oid) ? 0 : dkeys_left_each(dfs, oid, is_side_key, NULL);
		break;
	default:
		break;
	}
	if (rc != ENOENT && rc != E2BIG)
		return rc == ENOUGH ? 0 : rc;
	*ret_kind = LEAK_FOREIGN;
	return 0;
}

/* Return 0 if the place has an entry, and ENOENT if not. It releases the place. */
static int
entry_exists(dfs_t *dfs, struct place *p)
{
	int rc = entry_fetch(p->slot, DAOS_TX_NONE, NULL, &(struct dfs_entry){0});

	place_put(dfs, p);
	return rc;
}

int
dfs_object_is_internal(dfs_t *dfs, daos_obj_id_t oid, bool *ret_is)
{
	enum leak_kind kind;
	struct place p;
	int rc = leak_kind_of(dfs, oid, &kind);

	*ret_is = rc == 0 && kind == LEAK_SIDE;
	if (rc != 0 || kind != LEAK_FILE)
		return rc;
	rc = place_side_key(dfs, oid, OWNER_DKEY, &p);
	if (rc == 0 && (rc = entry_exists(dfs, &p)) == ENOENT &&
	    (rc = place_orphan(dfs, oid, &p)) == 0)
		rc = entry_exists(dfs, &p);
	*ret_is = rc == 0;
	return rc == ENOENT ? 0 : rc;
}

static int
name_punch(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	return daos_der2errno(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, dkey, NULL));
}

int
leak_names_remove(dfs_t *dfs, daos_obj_id_t dir)
{
	return dkeys_each(dfs, dir, name_punch, NULL);
}

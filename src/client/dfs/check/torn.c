/*
 * Removing the incomplete entries that a reset of lost groups has kept. A replica that was being
 * filled when its source was lost can have an inode without its data, which would read as zeros.
 * libdfs leaves no hole in an inode or its data, so a hole shows such an entry.
 */
#include <string.h>

#include <daos/common.h>

#include "client/dfs/check/checker.h"

enum { EXTENT_PAGE = 64 };

struct sweep {
	struct walk *w;
	daos_obj_id_t oid;
};

/* Count the bytes of an akey before its first hole. */
static int
leading_bytes(daos_handle_t oh, daos_key_t *dkey, const char *name, uint64_t *ret_len)
{
	daos_epoch_range_t epochs[EXTENT_PAGE];
	daos_recx_t extents[EXTENT_PAGE];
	daos_anchor_t anchor = {0};
	daos_key_t akey;
	int rc = 0;

	*ret_len = 0;
	d_iov_set(&akey, (void *)name, strlen(name));
	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = EXTENT_PAGE;

		rc = daos_obj_list_recx(oh, DAOS_TX_NONE, dkey, &akey, &(daos_size_t){0}, &nr,
					extents, epochs, &anchor, true, NULL);
		for (uint32_t i = 0; rc == 0 && i < nr && extents[i].rx_idx == *ret_len; i++)
			*ret_len += extents[i].rx_nr;
	}
	return daos_der2errno(rc);
}

/* Check that an entry is complete. Returns ENOENT if a part is missing. */
static int
entry_examine(daos_handle_t oh, daos_key_t *dkey, const char *name)
{
	struct dfs_entry e;
	uint64_t len;
	int rc = leading_bytes(oh, dkey, INODE_AKEY, &len);

	if (rc != 0 || len < DFS_INODE_3_BYTES)
		return rc ?: ENOENT;
	rc = entry_read((struct slot){.oh = oh, .key = name}, DAOS_TX_NONE, NULL, &e);
	if (rc != 0 || e.body_len == 0)
		return rc;
	return leading_bytes(oh, dkey, BODY_AKEY, &len) ?: len < e.body_len ? ENOENT : 0;
}

static int
entry_sweep(daos_handle_t oh, daos_key_t *dkey, void *arg)
{
	char name[DFS_MAX_NAME + 1], text[OID_TEXT];
	const struct sweep *s = arg;
	int rc;

	if (!usage_is_directory(s->oid) && dkey->iov_len > 1) /* a time stamp, or a setting */
		return 0;
	snprintf(name, sizeof(name), "%.*s", (int)dkey->iov_len, (const char *)dkey->iov_buf);
	rc = entry_examine(oh, dkey, name);
	if (rc != ENOENT)
		return rc == EIO ? damage_confirm(s->w) : rc; /* the walk reports a corrupt one */
	walk_print(s->w, "unlinking incomplete entry of %s: %s", oid_text(s->oid, text), name);
	return daos_der2errno(daos_obj_punch_dkeys(oh, DAOS_TX_NONE, 0, 1, dkey, NULL));
}

/* Examine the entries of a group if it was reset. Such a group refuses reads at the epoch of its
 * reset, so the run after a killed one finds it too. */
static int
group_sweep(struct sweep *s, daos_handle_t oh, daos_handle_t th, uint32_t group)
{
	char name[DFS_MAX_NAME + 1];
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &(d_iov_t){name, sizeof(name), 0}};
	daos_anchor_t anchor = {0};
	int rc = daos_obj_anchor_set(oh, group, &anchor);

	if (rc == 0)
		rc = daos_obj_list_dkey(oh, th, &(uint32_t){1}, &(daos_key_desc_t){0}, &sgl,
					&anchor, NULL);
	if (rc == -DER_DATA_LOSS)
		return group_dkeys_each(s->w->dfs, s->oid, group, entry_sweep, s);
	return rc == -DER_TX_RESTART || rc == -DER_KEY2BIG ? 0 : daos_der2errno(rc);
}

int
torn_entries_remove(struct walk *w, daos_obj_id_t oid)
{
	daos_handle_t oh, th;
	int rc;

	if (!reset_keeps_remains(oid) || w->losses.reset_epoch == 0)
		return 0;
	rc = object_open(w->dfs, oid, &oh);
	if (rc != 0)
		return rc;
	rc = daos_der2errno(daos_tx_open_snap(w->coh, w->losses.reset_epoch, &th, NULL));
	if (rc == 0) {
		for (uint32_t group = 0; rc == 0 && group < daos_obj_id2grp_nr(oid); group++)
			rc = group_sweep(&(struct sweep){w, oid}, oh, th, group);
		daos_tx_close(th, NULL);
	}
	daos_obj_close(oh, NULL);
	return rc == E2BIG || rc == EINVAL ? 0 : rc; /* the keys are those of a program */
}

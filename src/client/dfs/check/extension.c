/* Restoring the layout of a widened directory after a reset has emptied some of its groups. */
#include <endian.h>
#include <stdlib.h>

#include <daos/common.h>

#include "client/dfs/check/extension.h"
#include "client/dfs/widen/layout.h"

static int
generation_write(dfs_t *dfs, daos_obj_id_t extension, uint32_t generation_le)
{
	daos_iod_t iod =
	    dir_value_iod(&generation_le, sizeof(generation_le), sizeof(generation_le));
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iod.iod_name};
	daos_handle_t oh;
	int rc = object_open(dfs, dir_header_oid(extension), &oh);

	if (rc != 0)
		return rc;
	for (uint32_t group = 0; rc == 0 && group < dir_group_nr(extension); group++) {
		struct dir_key key;
		daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, group);

		rc = daos_obj_update(oh, DAOS_TX_NONE, DAOS_COND_AKEY_INSERT, &dkey, 1, &iod, &sgl,
				     NULL);
		rc = rc == -DER_EXIST ? 0 : rc;
	}
	daos_obj_close(oh, NULL);
	return daos_der2errno(rc);
}

int
dir_extension_repair(dfs_t *dfs, daos_obj_id_t dir)
{
	struct layout_df *record;
	int rc = daos_der2errno(record_fetch(dfs, DAOS_TX_NONE, dir, &record));

	if (record != NULL)
		rc = generation_write(dfs, dir_with_groups(dir, le16toh(record->group_nr)),
				      record->generation);
	free(record);
	return rc;
}

/* Read the generation from any group of an extension. Returns ENOENT if no group has one, which
 * means that the object is a directory of a wide class. */
static int
generation_find(dfs_t *dfs, daos_obj_id_t extension, uint32_t *ret_generation_le)
{
	d_iov_t iov = {.iov_buf = ret_generation_le, .iov_buf_len = sizeof(*ret_generation_le)};
	daos_handle_t oh;
	uint32_t nr = 0;
	int rc = object_open(dfs, dir_header_oid(extension), &oh);

	if (rc != 0)
		return rc;
	for (uint32_t group = 0; rc == 0 && nr == 0 && group < dir_group_nr(extension); group++) {
		struct dir_key key;
		daos_key_t dkey = dir_key_make(&key, DIR_KEY_LAYOUT, group);

		nr = 1;
		rc = daos_obj_list_akey(oh, DAOS_TX_NONE, &dkey, &nr, &(daos_key_desc_t){0},
					&(d_sg_list_t){.sg_nr = 1, .sg_iovs = &iov},
					&(daos_anchor_t){0}, NULL);
	}
	daos_obj_close(oh, NULL);
	return rc == 0 && nr == 0 ? ENOENT : daos_der2errno(rc);
}

int
dir_extension_test(dfs_t *dfs, daos_obj_id_t oid)
{
	if (dir_group_nr(oid) == 1 || dir_group_nr(oid) > DIR_GROUPS_MAX)
		return ENOENT;
	return generation_find(dfs, oid, &(uint32_t){0});
}

/* Give the base a new layout whose filter accepts no name, so that all names go to the
 * extension. */
static int
layout_write(dfs_t *dfs, daos_obj_id_t extension, uint32_t generation)
{
	struct layout_df *record = record_create(generation, dir_group_nr(extension), NULL, 0);
	daos_handle_t oh;
	int rc = record == NULL
		     ? ENOMEM
		     : object_open(dfs, dir_header_oid(dir_with_groups(extension, 1)), &oh);

	if (rc == 0) {
		rc = daos_der2errno(record_store(oh, DAOS_TX_NONE, record));
		daos_obj_close(oh, NULL);
	}
	free(record);
	return rc;
}

static int
base_is_blank(dfs_t *dfs, daos_obj_id_t base, bool *ret_blank)
{
	daos_obj_id_t extension;
	daos_handle_t oh;
	int rc = dir_extension_read(dfs, base, &extension);

	*ret_blank = false;
	if (rc != 0 || !daos_obj_id_is_nil(extension) || (rc = object_open(dfs, base, &oh)) != 0)
		return rc;
	rc = dir_is_empty(oh, DAOS_TX_NONE, ret_blank);
	daos_obj_close(oh, NULL);
	return rc;
}

int
dir_base_repair(dfs_t *dfs, daos_obj_id_t extension)
{
	uint32_t generation_le = 0;
	bool blank = false;
	int rc = dir_group_nr(extension) <= DIR_GROUPS_MAX
		     ? generation_find(dfs, extension, &generation_le)
		     : ENOENT;

	if (rc == 0)
		rc = base_is_blank(dfs, dir_with_groups(extension, 1), &blank);
	if (rc != 0 || !blank)
		return rc == ENOENT ? 0 : rc;
	rc = generation_write(dfs, extension, generation_le);
	return rc == 0 ? layout_write(dfs, extension, le32toh(generation_le)) : rc;
}

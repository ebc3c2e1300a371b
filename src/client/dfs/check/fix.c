/* Repairing the superblock, the root's entry, and the type or chunk size of another entry. */
#include "client/dfs/check/fix.h"

#include <errno.h>
#include <string.h>

#include <daos/common.h>

#include "client/dfs/core/superblock.h"
#include "client/dfs/mount/mount.h"
#include "client/lib/cont_private.h"
#include "client/lib/losses.h"

enum {
	INODE_HEAD_BYTES = 44, /* from the mode to the chunk size */
	REBUILD_POLL_MS = 1000,
	MOVE_TRIES = 32, /* how many ids are tried, to find one in a group that is not lost */
};

static int
sb_read_at(daos_handle_t coh, daos_obj_id_t oid, struct sb *sb)
{
	daos_handle_t oh;
	int rc = daos_der2errno(daos_obj_open(coh, oid, DAOS_OO_RO, &oh, NULL));

	memset(sb, 0, sizeof(*sb));
	if (rc != 0)
		return rc;
	rc = dfs_sb_read(oh, sb);
	daos_obj_close(oh, NULL);
	return rc;
}

/* A superblock that cannot be written in place moves to a new object. It keeps its class, because
 * the ids of side objects follow from that. */
static int
sb_move(daos_handle_t coh, const struct sb *sb, struct daos_prop_co_roots *roots)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_ROOTS, .dpe_val_ptr = roots};
	daos_prop_t prop = {.dpp_nr = 1, .dpp_entries = &entry};
	daos_obj_id_t *oid = &roots->cr_oids[0];
	const daos_oclass_id_t class = daos_obj_id2class(*oid);
	uint64_t lo;
	int rc = daos_der2errno(dc_cont_alloc_file_ids(coh, &(uint64_t){1}, &lo));

	for (uint32_t hi = 0; hi < MOVE_TRIES && (hi == 0 ? rc == 0 : rc == EIO); hi++) {
		*oid = (daos_obj_id_t){.lo = lo, .hi = hi};
		rc = daos_der2errno(
		    daos_obj_generate_oid(coh, oid, DAOS_OT_MULTI_HASHED, class, 0, 0));
		if (rc == 0)
			rc = dfs_sb_write(coh, sb, *oid, roots->cr_oids[1]);
	}
	return rc != 0 ? rc : daos_der2errno(daos_cont_set_prop(coh, &prop, NULL));
}

/* Reset the lost groups of the superblock, and wait for a rebuild if necessary. Returns EHOSTDOWN
 * if the superblock may only be on a rank that is down. */
static int
sb_groups_reset(daos_handle_t coh, const struct dc_losses *before)
{
	struct dc_losses losses;
	int rc = dc_losses_query(coh, &losses);

	if (rc == 0 && !dc_errors_were_final(before, &losses))
		return EHOSTDOWN;
	if (rc == 0 && (losses.pending & 1 << RESET_SUPERBLOCK) != 0)
		do
			rc = dc_losses_reset(coh, 1 << RESET_SUPERBLOCK, losses.loss_ver);
		while (rc == -DER_BUSY && (rc = dc_sleep(REBUILD_POLL_MS * MS_NS)) == 0);
	return rc == -DER_UNREACH ? EHOSTDOWN : daos_der2errno(rc);
}

/* Unless a class is named, new directories get that of the root. */
static int
sb_prepare(daos_handle_t coh, const dfs_attr_t *attr, daos_obj_id_t root, struct sb *sb)
{
	int rc = dfs_sb_prepare(coh, attr, sb);

	if (rc == 0 && !sb->dir_class_named && sb->hints[0] == '\0' &&
	    sb->dir_oclass != daos_obj_id2class(root) &&
	    class_usable(coh, daos_obj_id2class(root)) == 0) {
		sb->dir_oclass = daos_obj_id2class(root);
		sb->dir_class_named = true;
	}
	return rc;
}

/* Remove what a reset has left of the superblock's key or the root's entry, because it would be in
 * the way of a new one. Errors are ignored here, and the write of the new key reports them. */
static void
torn_keys_remove(daos_handle_t coh, daos_obj_id_t super)
{
	struct slot root = {.key = ROOT_NAME};
	daos_key_t keys[2];
	uint32_t nr = 0;

	if (daos_obj_open(coh, super, DAOS_OO_RW, &root.oh, NULL) != 0)
		return;
	if (dfs_sb_read(root.oh, &(struct sb){0}) == ENOENT)
		d_iov_set(&keys[nr++], SB_DKEY, strlen(SB_DKEY));
	if (entry_read(root, DAOS_TX_NONE, NULL, &(struct dfs_entry){0}) == ENOENT)
		d_iov_set(&keys[nr++], ROOT_NAME, strlen(ROOT_NAME));
	for (uint32_t i = 0; i < nr; i++)
		(void)daos_obj_punch_dkeys(root.oh, DAOS_TX_NONE, 0, 1, &keys[i], NULL);
	daos_obj_close(root.oh, NULL);
}

static int
sb_complete(daos_handle_t coh, const struct sb *sb, const struct daos_prop_co_roots *roots)
{
	torn_keys_remove(coh, roots->cr_oids[0]);
	return dfs_sb_write(coh, sb, roots->cr_oids[0], roots->cr_oids[1]);
}

/* Is the root's entry lost? A superblock with several groups can lose that entry alone. */
static bool
root_entry_is_lost(daos_handle_t coh, daos_obj_id_t super)
{
	struct slot root = {.key = ROOT_NAME};
	int rc;

	if (daos_obj_open(coh, super, DAOS_OO_RO, &root.oh, NULL) != 0)
		return false;
	rc = entry_read(root, DAOS_TX_NONE, NULL, &(struct dfs_entry){0});
	daos_obj_close(root.oh, NULL);
	return rc == EIO || rc == ENOENT;
}

int
dfs_fix_sb(daos_handle_t coh, const dfs_attr_t *attr)
{
	struct daos_prop_co_roots roots = {0};
	struct sb sb, fresh;
	struct dc_losses losses;
	int rc = cont_roots_get(coh, &roots, NULL);

	if (rc == 0)
		rc = daos_der2errno(dc_losses_query(coh, &losses));
	if (rc != 0 || (rc = sb_prepare(coh, attr, roots.cr_oids[1], &fresh)) != 0)
		return rc;
	rc = sb_read_at(coh, roots.cr_oids[0], &sb);
	if (rc == EIO && (rc = sb_groups_reset(coh, &losses)) == 0)
		rc = sb_read_at(coh, roots.cr_oids[0], &sb);
	if (rc == 0 && losses.pending != 0 && root_entry_is_lost(coh, roots.cr_oids[0]))
		return dfs_fix_root(coh);
	if (rc == 0 || (rc == EINVAL && sb.magic == SB_MAGIC))
		return EEXIST; /* perhaps of a later layout */
	if (rc == ENOENT)
		return sb_complete(coh, &fresh, &roots);
	return rc == EINVAL || rc == EIO ? sb_move(coh, &fresh, &roots) : rc;
}

int
dfs_fix_root(daos_handle_t coh)
{
	struct daos_prop_co_roots roots = {0};
	struct sb sb;
	struct dc_losses losses;
	int rc = cont_roots_get(coh, &roots, NULL);

	if (rc == 0)
		rc = daos_der2errno(dc_losses_query(coh, &losses));
	if (rc != 0 || (rc = sb_read_at(coh, roots.cr_oids[0], &sb)) != 0)
		return rc;
	rc = sb_complete(coh, &sb, &roots);
	if (rc == EIO &&
	    /* One with several groups has lost another. */
	    (rc = sb_groups_reset(coh, &losses)) == 0)
		rc = sb_complete(coh, &sb, &roots);
	return rc;
}

static bool
entry_is_valid(const struct dfs_entry *e)
{
	uint8_t buf[DFS_INODE_BYTES];
	struct dfs_entry again;

	entry_encode(e, buf);
	return entry_decode(buf, &again) == 0;
}

/* Guess the type of an entry whose mode is wrong. Its object is an array unless it is a directory.
 * Of the others, it is a symbolic link if it is valid as one. */
static void
type_fix(struct dfs_entry *e)
{
	const bool is_dir = !daos_is_array(e->oid);

	if (entry_is_valid(e) && S_ISDIR(e->mode) == is_dir)
		return;
	e->mode = is_dir ? S_IFDIR | 0700 : S_IFLNK | 0777;
	if (!entry_is_valid(e))
		e->mode = S_IFREG | 0700;
}

static int
inode_fix(daos_handle_t oh, const char *name, const struct dfs_entry_fix *fix, mode_t *ret_mode)
{
	uint8_t buf[DFS_INODE_BYTES] = {0};
	daos_recx_t recx = {.rx_nr = sizeof(buf)};
	daos_iod_t iod = {
	    .iod_type = DAOS_IOD_ARRAY, .iod_size = 1, .iod_nr = 1, .iod_recxs = &recx};
	d_iov_t iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
	struct dfs_entry e;
	daos_key_t dkey;
	int rc;

	d_iov_set(&dkey, (void *)name, strlen(name));
	d_iov_set(&iod.iod_name, INODE_AKEY, strlen(INODE_AKEY));
	d_iov_set(&iov, buf, sizeof(buf));
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, DAOS_COND_AKEY_FETCH, &dkey, 1, &iod, &sgl, NULL,
			    NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	(void)entry_decode(buf, &e); /* it fills e also if that is not valid */
	if (fix->type)
		type_fix(&e);
	if (!entry_is_valid(&e))
		return EIO;
	if (fix->chunk_size != 0 && !S_ISREG(e.mode))
		return EINVAL;
	if (fix->chunk_size != 0)
		e.chunk_size = fix->chunk_size;
	*ret_mode = e.mode;
	entry_encode(&e, buf);
	recx.rx_nr = INODE_HEAD_BYTES;
	d_iov_set(&iov, buf, INODE_HEAD_BYTES);
	return daos_der2errno(daos_obj_update(oh, DAOS_TX_NONE, 0, &dkey, 1, &iod, &sgl, NULL));
}

int
dfs_fix_entry(daos_handle_t coh, dfs_obj_t *parent, const char *name,
	      const struct dfs_entry_fix *fix, mode_t *ret_mode)
{
	daos_handle_t oh;
	int rc = name[0] == '\0' || parent == NULL ? EINVAL : S_ISDIR(parent->mode) ? 0 : ENOTDIR;

	if (rc == 0 && fix->chunk_size != 0)
		rc = daos_der2errno(
		    dc_cont_alloc_file_ids(coh, &(uint64_t){fix->chunk_size}, &(uint64_t){0}));
	if (rc == 0) /* the mount learns whether the directory has widened */
		rc = dir_anchor_of(parent->inode, name, &(daos_anchor_t){0});
	if (rc == 0)
		rc = daos_der2errno(daos_obj_open(coh, slot_object(slot_in(parent->inode, name)),
						  DAOS_OO_RW, &oh, NULL));
	if (rc != 0)
		return rc;
	rc = inode_fix(oh, name, fix, ret_mode);
	daos_obj_close(oh, NULL);
	return rc;
}

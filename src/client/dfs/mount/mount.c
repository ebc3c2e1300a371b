/*
 * Mounts of POSIX containers and of their snapshots: what a mount holds and lends, and
 * passing it to other processes.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <daos/common.h>

#include "base/ids/oid_range.h"
#include "client/dfs/atime/atime.h"
#include "client/dfs/behind/behind.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/core/exit.h"
#include "client/dfs/mount/mount.h"
#include "client/dfs/mount/resume.h"
#include "client/dfs/names/names.h"
#include "client/dfs/stream/buffered.h"
#include "client/dfs/stream/stat_ahead.h"
#include "client/dfs/core/layout.h"
#include "client/dfs/core/superblock.h"
#include "client/lib/cont_private.h"
#include "client/dfs/core/snapshots.h"

enum { ROOTS_TURNS = 200, ROOTS_TURN_US = 10000 };

static _Atomic int init_nr; /* calls of dfs_init() without their dfs_fini() */

int
dfs_init(void)
{
	int rc = daos_init();

	if (rc == 0)
		atomic_fetch_add(&init_nr, 1);
	return daos_der2errno(rc);
}

int
dfs_fini(void)
{
	int nr = atomic_load(&init_nr);

	while (nr > 0 && !atomic_compare_exchange_weak(&init_nr, &nr, nr - 1))
		;
	return nr == 0 ? EINVAL : daos_der2errno(daos_fini());
}

bool
dfs_is_init(void)
{
	return atomic_load(&init_nr) > 0;
}

/* --- mount --- */

/*
 * The property is set by the creator's last step, so a container may be met without it by somebody
 * who only just lost the race to create it: wait a little for the winner.
 */
static int
roots_wait(daos_handle_t coh, daos_obj_id_t *super, daos_obj_id_t *root, bool *has_new_owner)
{
	struct daos_prop_co_roots roots;

	for (int turn = 0; turn < ROOTS_TURNS; turn++) {
		int rc = cont_roots_get(coh, &roots, has_new_owner);

		if (rc != 0)
			return rc;
		*super = roots.cr_oids[0];
		*root = roots.cr_oids[1];
		if (!daos_obj_id_is_nil(*super) && !daos_obj_id_is_nil(*root))
			return 0;
		usleep(ROOTS_TURN_US);
	}
	return EINVAL;
}

/* The handle to be used: a view of our own for a snapshot. */
static int
view_of(daos_handle_t coh, daos_epoch_t epoch, daos_handle_t *ret_coh)
{
	*ret_coh = coh;
	return epoch == 0 ? 0 : daos_der2errno(dc_cont_open_view(coh, epoch, ret_coh));
}

static dfs_t *
dfs_alloc(daos_handle_t poh, daos_handle_t coh, int flags)
{
	dfs_t *dfs = calloc(1, sizeof(*dfs));

	if (dfs == NULL || (dfs->orphans = orphans_create()) == NULL) {
		free(dfs);
		return NULL;
	}
	for (int i = 0; i < DFS_SHARD_NR; i++) {
		htable_init(&dfs->shards[i].inodes);
		list_init(&dfs->shards[i].opens);
		list_init(&dfs->shards[i].due);
	}
	dfs->refs = 1;
	dfs->poh = poh;
	dfs->coh = coh;
	dfs->id = dc_random();
	dfs->lead_ns = servers_lead_ns();
	d_getenv_uint32_t("DFS_WIDEN_NAMES", &dfs->widen_names);
	dfs->amode = (flags & O_ACCMODE) == O_RDONLY ? O_RDONLY : O_RDWR;
	return dfs;
}

/* Objects that the program has not released keep the mount's memory. */
static void
dfs_free(dfs_t *dfs)
{
	behind_stop(dfs);
	delegs_end(dfs);
	behind_end(dfs);
	atimes_end(dfs);
	orphans_end(dfs);
	layouts_forget(dfs);
	dir_writes_free(dfs);
	if (dfs->root != NULL)
		dfs_release(dfs->root);
	if (daos_handle_is_valid(dfs->super_oh))
		daos_obj_close(dfs->super_oh, NULL);
	if (dfs->epoch != 0)
		daos_cont_close(dfs->coh, NULL);
	inodes_abandon(dfs);
}

/* Open superblock and root; attr is read from the superblock unless it is known. */
static int
mount_roots(dfs_t *dfs, bool attr_known)
{
	unsigned mode = dfs->amode == O_RDONLY ? DAOS_OO_RO : DAOS_OO_RW;
	struct dfs_inode *inode;
	struct dfs_entry e;
	struct sb sb;
	int rc;

	rc = idmap_init();
	if (rc == 0)
		rc = daos_der2errno(
		    daos_obj_open(dfs->coh, dfs->super_oid, mode, &dfs->super_oh, NULL));
	if (rc != 0)
		return rc;
	if (!attr_known) {
		rc = dfs_sb_read(dfs->super_oh, &sb);
		if (rc != 0)
			return rc;
		dfs->attr.da_chunk_size = sb.chunk_size;
		dfs->attr.da_oclass_id = sb.oclass;
		dfs->attr.da_dir_oclass_id = sb.dir_oclass;
		dfs->attr.da_file_oclass_id = sb.file_oclass;
		dfs->attr.da_mode = sb.mode;
		dfs->automatic = automatic_of(dfs->coh, &sb);
		dfs->layout = sb.layout_version;
		dfs->under_repair = (sb.sb_version & SB_UNDER_REPAIR) != 0;
		dfs->orphan_object_nr = sb.orphan_object_nr;
		dfs->atimes_since_ns = sb.atimes_since_ns;
		memcpy(dfs->attr.da_hints, sb.hints, sizeof(sb.hints));
	}
	if (dfs->layout < LAYOUT_VERSION && dfs->amode != O_RDONLY && !dfs->ignores_protection) {
		dfs->amode = O_RDONLY;
		old_layout_tell();
	}
	rc = inode_get(dfs, dfs->root_oid, S_IFDIR, &inode);
	if (rc == 0)
		rc = obj_new(dfs, inode, dfs->amode, &dfs->root);
	if (rc == 0)
		rc = inode_read(dfs, inode, DAOS_TX_NONE, NULL, &e, NULL);
	if (rc == 0)
		dfs->root->mode = e.mode;
	return rc == ENOTSUP ? ENOENT : rc;
}

/* A balanced container is mounted so by everybody, or it would not be; a relaxed one as this
 * process likes. */
static int
mode_choose(dfs_t *dfs, bool balanced)
{
	if (dfs->attr.da_mode == DFS_BALANCED && !balanced)
		return EPERM;
	dfs->balanced = balanced;
	if (dfs->attr.da_mode == DFS_RELAXED)
		d_getenv_bool("DFS_USE_DTX", &dfs->balanced);
	return 0;
}

enum mount_kind { MOUNT_PLAIN, MOUNT_AS_MADE, MOUNT_FOR_REPAIR };

/* epoch 0: the latest state. */
static int
mount_at(daos_handle_t poh, daos_handle_t coh, int flags, daos_epoch_t epoch, enum mount_kind kind,
	 dfs_t **ret_dfs)
{
	bool has_new_owner = false;
	dfs_t *dfs;
	int rc;

	dfs = dfs_alloc(poh, coh, flags);
	if (dfs == NULL)
		return ENOMEM;
	rc = buffering_choose(dfs, flags);
	if (rc == 0)
		rc = view_of(coh, epoch, &dfs->coh);
	if (rc == 0) {
		dfs->epoch = epoch;
		rc = roots_wait(coh, &dfs->super_oid, &dfs->root_oid, &has_new_owner);
	}
	dfs->ignores_protection = kind == MOUNT_FOR_REPAIR;
	if (rc == 0)
		rc = mount_roots(dfs, false);
	if (rc == 0 && dfs->under_repair && kind != MOUNT_FOR_REPAIR) {
		D_ERROR("the repair of the container was interrupted; repeat `daos filesystem "
			"check`\n");
		rc = EUCLEAN;
	}
	if (rc == 0 && has_new_owner && dfs->amode != O_RDONLY && kind != MOUNT_FOR_REPAIR) {
		new_owner_settle(dfs);
		rc = inode_read(dfs, dfs->root->inode, DAOS_TX_NONE, NULL, &(struct dfs_entry){0},
				NULL);
	}
	if (rc == 0)
		rc = mode_choose(dfs,
				 (flags & DFS_BALANCED) != 0 ||
				     (kind != MOUNT_PLAIN && dfs->attr.da_mode == DFS_BALANCED));
	if (rc != 0) {
		dfs_free(dfs);
		return rc;
	}
	*ret_dfs = dfs;
	return 0;
}

int
dfs_mount(daos_handle_t poh, daos_handle_t coh, int flags, dfs_t **ret_dfs)
{
	return ret_dfs == NULL ? EINVAL : mount_at(poh, coh, flags, 0, MOUNT_PLAIN, ret_dfs);
}

int
dfs_mount_for_repair(daos_handle_t poh, daos_handle_t coh, dfs_t **ret_dfs)
{
	return mount_at(poh, coh, O_RDWR, 0, MOUNT_FOR_REPAIR, ret_dfs);
}

int
dfs_mount_as_made(daos_handle_t poh, daos_handle_t coh, int flags, dfs_t **ret_dfs)
{
	return mount_at(poh, coh, flags, 0, MOUNT_AS_MADE, ret_dfs);
}

int
dfs_mount_snap(daos_handle_t poh, daos_handle_t coh, int flags, daos_epoch_t epoch,
	       const char *name, dfs_t **ret_dfs)
{
	int rc = 0;

	if (ret_dfs == NULL || epoch == DAOS_EPOCH_MAX ||
	    (epoch == 0 && (name == NULL || name[0] == '\0')))
		return EINVAL;
	if (epoch == 0)
		rc = snapshot_find(coh, name, &epoch);
	/* nothing changes there: every mode will do */
	flags = O_RDONLY | DFS_BALANCED | (flags & BUFFERING_FLAGS);
	return rc != 0 ? rc : mount_at(poh, coh, flags, epoch, MOUNT_PLAIN, ret_dfs);
}

static int
umount_check(dfs_t *dfs)
{
	bool busy;

	if (exit_has_interrupted())
		return EBUSY;
	dfs_lock(DFS_LOCK_MOUNTS);
	busy = dfs->borrowed > 0;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return busy ? EBUSY : 0;
}

int
dfs_umount(dfs_t *dfs)
{
	int rc;

	if (dfs == NULL || dfs->conn != NULL)
		return EINVAL; /* of dfs_connect(): dfs_disconnect() ends it */
	rc = umount_check(dfs);
	if (rc != 0)
		return rc;
	rc = buffered_sync(dfs, true);
	dfs_free(dfs);
	return rc;
}

int
dfs_query(dfs_t *dfs, dfs_attr_t *attr)
{
	if (dfs == NULL || attr == NULL)
		return EINVAL;
	*attr = dfs->attr;
	attr->da_file_oclass_id = class_shown(dfs, class_of_files(dfs));
	attr->da_props = NULL;
	return 0;
}

/* A handle of the mount is lent: it cannot be unmounted until that is put back. */
static int
lend(dfs_t *dfs, daos_handle_t own, daos_handle_t *ret)
{
	dfs_lock(DFS_LOCK_MOUNTS);
	dfs->borrowed++;
	dfs_unlock(DFS_LOCK_MOUNTS);
	*ret = own;
	return 0;
}

static int
put_back(dfs_t *dfs, daos_handle_t own, daos_handle_t lent)
{
	int rc = EINVAL;

	dfs_lock(DFS_LOCK_MOUNTS);
	if (own.cookie == lent.cookie && dfs->borrowed > 0) {
		dfs->borrowed--;
		rc = 0;
	}
	dfs_unlock(DFS_LOCK_MOUNTS);
	return rc;
}

int
dfs_pool_get(dfs_t *dfs, daos_handle_t *poh)
{
	return dfs == NULL || poh == NULL ? EINVAL : lend(dfs, dfs->poh, poh);
}

int
dfs_pool_put(dfs_t *dfs, daos_handle_t poh)
{
	return dfs == NULL ? EINVAL : put_back(dfs, dfs->poh, poh);
}

int
dfs_cont_get(dfs_t *dfs, daos_handle_t *coh)
{
	return dfs == NULL || coh == NULL ? EINVAL : lend(dfs, dfs->coh, coh);
}

int
dfs_cont_put(dfs_t *dfs, daos_handle_t coh)
{
	return dfs == NULL ? EINVAL : put_back(dfs, dfs->coh, coh);
}

int
dfs_set_prefix(dfs_t *dfs, const char *prefix)
{
	char *copy = NULL;
	size_t len = 0;

	if (dfs == NULL)
		return EINVAL;
	if (prefix != NULL) {
		len = strlen(prefix);
		if (prefix[0] != '/' || len >= DFS_MAX_PATH)
			return EINVAL;
		while (len > 0 && prefix[len - 1] == '/')
			len--;
		copy = strndup(prefix, len);
		if (copy == NULL)
			return ENOMEM;
	}
	dfs_lock(DFS_LOCK_MOUNTS);
	free(dfs->prefix);
	dfs->prefix = copy;
	dfs->prefix_len = len;
	dfs_unlock(DFS_LOCK_MOUNTS);
	return 0;
}

/* Without buffering, whatever was acknowledged is durable already. */
int
dfs_sync(dfs_t *dfs)
{
	if (dfs == NULL)
		return EINVAL;
	stat_ahead_forget();
	return dfs->buffered ? buffered_sync(dfs, false) : writable(dfs);
}

/* --- passing mounts to other processes --- */

enum { GLOB_MAGIC = 0xdf5610b1, GLOB_VERSION = 6 };
struct mount_glob { /* between processes of one job and one build of the library */
	uint32_t magic, version;
	uint64_t super_lo, super_hi, root_lo, root_hi;
	uint64_t chunk_size;
	uint32_t oclass, dir_oclass, file_oclass, mode;
	int32_t amode;
	uint8_t balanced, automatic;
	uint16_t layout;
	uint64_t epoch; /* of a snapshot */
	char hints[DAOS_CONT_HINT_MAX_LEN];
	uint64_t orphan_object_nr, atimes_since_ns;
};

int
dfs_local2global(dfs_t *dfs, d_iov_t *glob)
{
	struct mount_glob g = {.magic = GLOB_MAGIC, .version = GLOB_VERSION};

	if (dfs == NULL || glob == NULL)
		return EINVAL;
	if (glob->iov_buf == NULL || glob->iov_buf_len < sizeof(g)) {
		bool asked = glob->iov_buf == NULL;

		glob->iov_buf_len = sizeof(g);
		return asked ? 0 : ENOBUFS;
	}
	buffered_flush_all(dfs);
	g.super_lo = dfs->super_oid.lo;
	g.super_hi = dfs->super_oid.hi;
	g.root_lo = dfs->root_oid.lo;
	g.root_hi = dfs->root_oid.hi;
	g.chunk_size = dfs->attr.da_chunk_size;
	g.oclass = dfs->attr.da_oclass_id;
	g.dir_oclass = dfs->attr.da_dir_oclass_id;
	g.file_oclass = dfs->attr.da_file_oclass_id;
	g.mode = dfs->attr.da_mode;
	g.amode = dfs->amode;
	g.balanced = dfs->balanced;
	g.automatic = dfs->automatic;
	g.layout = dfs->layout;
	g.orphan_object_nr = dfs->orphan_object_nr;
	g.atimes_since_ns = dfs->atimes_since_ns;
	g.epoch = dfs->epoch;
	memcpy(g.hints, dfs->attr.da_hints, sizeof(g.hints));
	memcpy(glob->iov_buf, &g, sizeof(g));
	glob->iov_len = sizeof(g);
	return 0;
}

static int
mount_import(daos_handle_t poh, daos_handle_t coh, int flags, d_iov_t glob, bool needs_root,
	     dfs_t **ret_dfs)
{
	struct mount_glob g;
	dfs_t *dfs;
	int rc;

	if (ret_dfs == NULL || glob.iov_buf == NULL || glob.iov_len < sizeof(g))
		return EINVAL;
	memcpy(&g, glob.iov_buf, sizeof(g));
	if (g.magic != GLOB_MAGIC || g.version != GLOB_VERSION)
		return EINVAL;
	if (g.layout < LAYOUT_VERSION && g.amode != O_RDONLY)
		return EROFS; /* of release 9, whose open files may be being written */
	dfs =
	    dfs_alloc(poh, coh, (flags & ~BUFFERING_FLAGS) != 0 && g.epoch == 0 ? flags : g.amode);
	if (dfs == NULL)
		return ENOMEM;
	rc = buffering_choose(dfs, flags);
	if (rc == 0)
		rc = view_of(coh, g.epoch, &dfs->coh);
	if (rc != 0) {
		dfs_free(dfs);
		return rc;
	}
	dfs->epoch = g.epoch;
	dfs->balanced = g.balanced != 0;
	dfs->automatic = g.automatic;
	dfs->layout = g.layout;
	dfs->orphan_object_nr = g.orphan_object_nr;
	dfs->atimes_since_ns = g.atimes_since_ns;
	dfs->super_oid = (daos_obj_id_t){.lo = g.super_lo, .hi = g.super_hi};
	dfs->root_oid = (daos_obj_id_t){.lo = g.root_lo, .hi = g.root_hi};
	dfs->attr.da_chunk_size = g.chunk_size;
	dfs->attr.da_oclass_id = g.oclass;
	dfs->attr.da_dir_oclass_id = g.dir_oclass;
	dfs->attr.da_file_oclass_id = g.file_oclass;
	dfs->attr.da_mode = g.mode;
	memcpy(dfs->attr.da_hints, g.hints, sizeof(g.hints));
	rc = mount_roots(dfs, true);
	if (rc != 0 && (needs_root || rc != EIO || dfs->root == NULL)) {
		dfs_free(dfs);
		return rc;
	}
	*ret_dfs = dfs;
	return 0;
}

int
dfs_global2local(daos_handle_t poh, daos_handle_t coh, int flags, d_iov_t glob, dfs_t **ret_dfs)
{
	return mount_import(poh, coh, flags, glob, true, ret_dfs);
}

int
dfs_inherit(daos_handle_t poh, daos_handle_t coh, d_iov_t glob, dfs_t **ret_dfs)
{
	return mount_import(poh, coh, 0, glob, false, ret_dfs);
}

/*
 * Reading and writing the superblock. It is written with a condition, so that two creators of the
 * same container agree on one.
 */
#include <errno.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/atime/atime.h"
#include "client/dfs/core/idmap.h"
#include "client/dfs/core/superblock.h"
#include "client/dfs/inode/inode.h"

enum { SB_REQUIRED_NR = 4 }; /* the first values, which have no default */

struct sb_io {
	daos_key_t dkey;
	daos_iod_t iods[SB_NR];
	d_sg_list_t sgls[SB_NR];
	d_iov_t iovs[SB_NR];
};

static void
sb_io_init(struct sb_io *io, struct sb *sb)
{
	const struct {
		const char *akey;
		void *p;
		size_t len;
	} fields[SB_NR] = {
	    {"DFS_MAGIC", &sb->magic, 8},
	    {"DFS_SB_VERSION", &sb->sb_version, 2},
	    {"DFS_LAYOUT_VERSION", &sb->layout_version, 2},
	    {"DFS_CHUNK_SIZE", &sb->chunk_size, 8},
	    {"DFS_OBJ_CLASS", &sb->oclass, 4},
	    {"DFS_DIR_OBJ_CLASS", &sb->dir_oclass, 4},
	    {"DFS_FILE_OBJ_CLASS", &sb->file_oclass, 4},
	    {"DFS_MODE", &sb->mode, 4},
	    {"DFS_HINTS", sb->hints, sizeof(sb->hints)},
	    {"DFS_ORPHAN_OBJECTS", &sb->orphan_object_nr, 4},
	    {"DFS_ATIMES_SINCE", &sb->atimes_since_ns, 8},
	    {"DFS_DIR_CLASS_NAMED", &sb->dir_class_named, 1},
	    {"DFS_AUTOMATIC", &sb->automatic, 1},
	};
	int i;

	memset(io, 0, sizeof(*io));
	d_iov_set(&io->dkey, SB_DKEY, sizeof(SB_DKEY) - 1);
	for (i = 0; i < SB_NR; i++) {
		d_iov_set(&io->iods[i].iod_name, (void *)fields[i].akey, strlen(fields[i].akey));
		io->iods[i].iod_type = DAOS_IOD_SINGLE;
		io->iods[i].iod_size = fields[i].len;
		io->iods[i].iod_nr = 1;
		d_iov_set(&io->iovs[i], fields[i].p, fields[i].len);
		io->sgls[i].sg_nr = 1;
		io->sgls[i].sg_iovs = &io->iovs[i];
	}
}

int
dfs_sb_read(daos_handle_t oh, struct sb *sb)
{
	struct sb_io io;
	int rc;

	memset(sb, 0, sizeof(*sb));
	sb_io_init(&io, sb);
	rc = daos_obj_fetch(oh, DAOS_TX_NONE, 0, &io.dkey, SB_NR, io.iods, io.sgls, NULL, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	if (io.iods[0].iod_size == 0)
		return ENOENT;
	if (sb->magic != SB_MAGIC)
		return EINVAL;
	if ((sb->sb_version & ~SB_UNDER_REPAIR) > SB_VERSION ||
	    sb->layout_version > LAYOUT_VERSION || sb->orphan_object_nr > ORPHAN_OBJECTS_MAX)
		return EINVAL; /* made by something newer */
	for (uint32_t i = 0; i < SB_REQUIRED_NR; i++)
		if (io.iods[i].iod_size == 0)
			return ENOENT; /* a loss has left only a part of it */
	sb->hints[sizeof(sb->hints) - 1] = '\0';
	return 0;
}

/* About one replica on each target. */
static uint32_t
orphan_objects_for(daos_handle_t coh, daos_obj_id_t super)
{
	return min(dc_cont_orphan_targets(coh) / max(usage_replica_nr(super), 1),
		   ORPHAN_OBJECTS_MAX);
}

static int
sb_update(dfs_t *dfs, struct sb *sb)
{
	struct sb_io io;

	sb_io_init(&io, sb);
	return daos_der2errno(daos_obj_update(dfs->super_oh, DAOS_TX_NONE, 0, &io.dkey, SB_NR,
					      io.iods, io.sgls, NULL));
}

int
dfs_sb_upgrade(dfs_t *dfs)
{
	struct sb sb;
	int rc = dfs_sb_read(dfs->super_oh, &sb);

	if (rc != 0)
		return rc;
	sb.layout_version = LAYOUT_VERSION;
	sb.orphan_object_nr = orphan_objects_for(dfs->coh, dfs->super_oid);
	if (sb.atimes_since_ns == 0)
		sb.atimes_since_ns = dc_clock_ns(true);
	return sb_update(dfs, &sb);
}

int
dfs_sb_repair_mark(dfs_t *dfs, bool under_repair)
{
	struct sb sb;
	int rc = dfs_sb_read(dfs->super_oh, &sb);

	if (rc != 0)
		return rc;
	sb.sb_version = (sb.sb_version & ~SB_UNDER_REPAIR) | (under_repair ? SB_UNDER_REPAIR : 0);
	dfs->under_repair = under_repair;
	return sb_update(dfs, &sb);
}

int
dfs_sb_write(daos_handle_t coh, const struct sb *sb, daos_obj_id_t super, daos_obj_id_t root)
{
	struct dfs_entry e = {.mode = S_IFDIR | 0755,
			      .oid = root,
			      .uid = geteuid(),
			      .gid = getegid(),
			      .nlink = 1,
			      .flags = E_EXTENDED | E_STAMPED | E_HEADER};
	struct sb copy = *sb;
	struct sb_io io;
	daos_handle_t oh;
	int rc = idmap_init();

	if (rc != 0)
		return rc;
	rc = daos_obj_open(coh, super, DAOS_OO_RW, &oh, NULL);
	if (rc != 0)
		return open_errno(rc);
	now(&e.mtime);
	e.atime = e.ctime = e.mtime;
	entry_advance(&e);
	rc = entry_insert((struct slot){oh, ROOT_NAME}, DAOS_TX_NONE, &e, NULL);
	if (rc == 0 || rc == EEXIST) {
		copy.orphan_object_nr = orphan_objects_for(coh, super);
		copy.atimes_since_ns = ATIMES_ALWAYS;
		sb_io_init(&io, &copy);
		rc = daos_obj_update(oh, DAOS_TX_NONE, DAOS_COND_DKEY_INSERT, &io.dkey, SB_NR,
				     io.iods, io.sgls, NULL);
		rc = rc == -DER_EXIST ? 0 : daos_der2errno(rc);
	}
	daos_obj_close(oh, NULL);
	return rc;
}

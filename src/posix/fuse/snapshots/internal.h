/* What the files of this folder share. Results are errno values. */
#ifndef POSIX_FUSE_SNAPSHOTS_INTERNAL_H
#define POSIX_FUSE_SNAPSHOTS_INTERNAL_H

#include "client/dfs/core/snapshots.h"
#include "posix/fuse/node.h"
#include "posix/fuse/snapshots/snapshots.h"

enum { SNAPDIR_BUCKET_NR = 256 };

/* The snapshots of one volume's container. All but vol and dir_name is under the mount's lock. */
struct catalog {
	struct volume *vol;
	char dir_name[DFS_MAX_NAME + 1];
	struct dfs_snapshot *snaps; /* with the names that the directory shows */
	uint32_t snap_nr;
	uint64_t listed_ns;                      /* when they were asked for; 0: never */
	struct list mounts;                      /* struct snap_mount */
	struct list snapdirs[SNAPDIR_BUCKET_NR]; /* struct snapdir, by dir */
};

/* One snapshot in libdfs. All volumes that show a part of it share this. */
struct snap_mount {
	struct list link;
	uint32_t refs;
	dfs_t *dfs;
};

/* The volume of DIR/.snapshots, or with mount that of DIR/.snapshots/NAME. */
struct snapdir {
	struct volume vol;
	struct catalog *catalog; /* its volume is counted */
	daos_obj_id_t dir;
	struct snap_mount *mount;
	dfs_obj_t *top; /* what was at path in the snapshot */
	char path[];
};

/* --- catalog.c --- */

/* Get a copy of the present list, for the caller to free. */
int catalog_list(struct catalog *c, struct dfs_snapshot **ret_snaps, uint32_t *ret_nr);
/* Get the epoch of a name, or with NULL of any snapshot. It may have been destroyed a second
 * ago. */
int catalog_find(struct catalog *c, const char *name, daos_epoch_t *ret_epoch);
int snap_mount_get(struct catalog *c, daos_epoch_t epoch, struct snap_mount **ret_mount);
void snap_mount_put(struct catalog *c, struct snap_mount *mount);
/* Return what sets the inode numbers of a snapshot apart. */
ino_t snap_ino_bits(const struct catalog *c, daos_epoch_t epoch);

/* --- dirs.c --- */

struct snapdir *snapdir_of(const struct node *n);
/* Get the path in the container of the directory that a .snapshots is in; "" for the root. */
int snapdir_path(const struct snapdir *s, char path[PATH_MAX]);
/* Get the directory that was at this path, if the caller of req could reach it then. */
int snapdir_get(fuse_req_t req, const struct snapdir *s, const char *path, daos_epoch_t epoch,
		struct snapdir **ret_view);

/* --- permit.c --- */

/* Check that the caller of req may search every directory above dir, or return EACCES. base has
 * the present state. */
int ancestors_permit(fuse_req_t req, dfs_obj_t *dir, struct volume *base, const char *path);

#endif

/* The directory in which `daos container bench` works. The functions return errno values. */
#ifndef CLI_DAOS_BENCH_SCRATCH_H
#define CLI_DAOS_BENCH_SCRATCH_H

#include "cli/daos/daos_cmd.h"

struct scratch {
	dfs_t *dfs;                  /* NULL: it is reached through a mount */
	char mounted_path[PATH_MAX]; /* in that mount */
	dfs_obj_t *parent;
	char parent_path[PATH_MAX]; /* without ".." and symbolic links; "" for the root */
	char name[DFS_MAX_NAME];
	int lock_fd;
};

/* Opens the directory of f as the parent, and removes what a killed run of this user and node has
 * left there. EADDRINUSE: such a run is under way. Call scratch_close() in every case. */
int scratch_open(const struct fs_target *f, struct scratch *s);
/* Does the same for a directory of a mount, whose container has that UUID. */
int scratch_open_mounted(const char *dir, const char *cont, struct scratch *s);
/* Makes the mount drop what the kernel has cached of the directory. */
void scratch_evict(const struct scratch *s);
/* Creates the directory, with the subdirectories 0 to nr - 1. */
int scratch_create(const struct scratch *s, uint32_t nr);
int scratch_remove(const struct scratch *s);
void scratch_close(struct scratch *s);

#endif

/*
 * The sizes and times that stat shows. An entry does not hold all of them: a large file's size and
 * time are in its array, and a directory's time is in its time stamps. To measure an inode is to
 * ask the servers for those. Results are errno values.
 */
#ifndef CLIENT_DFS_ATTR_ATTR_H
#define CLIENT_DFS_ATTR_ATTR_H

#include "client/dfs/inode/inode.h"

/* --- stat.c --- */

int entry_measure(dfs_t *dfs, const struct dfs_entry *e, struct measure *ret_m);
/* Measure the inode, and remember the answer. */
int inode_measure(dfs_t *dfs, struct dfs_inode *inode);
/* The same for a directory. */
int dir_measure(dfs_t *dfs, struct dfs_inode *inode, const struct dfs_entry *e);
/* Read the inode and measure it, in one round trip if possible. body is a buffer for a small file's
 * data, or NULL. */
int inode_refresh(dfs_t *dfs, struct dfs_inode *inode, uint8_t *body);
/* Fill a struct stat from what the mount remembers. It makes no request. */
void inode_stat(dfs_t *dfs, struct dfs_inode *inode, struct stat *ret_st);
/* Is the remembered size of a file right, at the time of this probe? */
bool measure_is_known(struct dfs_inode *inode, struct generation_probe probe);
/* Remember a size that was asked for after the probe. */
void measure_note(struct dfs_inode *inode, struct generation_probe probe, struct measure m);

/* --- sizes.c --- */

/* Measure as many listed files as possible, with few requests. Each of those gets its inode in
 * ret_inodes, with a reference. began_ns is the time at which the listing was asked for. */
void files_measure(struct dfs_inode *dir, const struct dirent *dirs,
		   const struct dfs_entry *entries, uint32_t nr, uint64_t began_ns,
		   struct dfs_inode **ret_inodes);
/* On a mount with delegations: measure a file with its neighbours, if those are likely to follow.
 */
void files_measure_ahead(struct dfs_inode *inode);

/* --- permit.c --- */

/* inode_of_name() for a caller who may search the directory. */
int inode_lookup(dfs_t *dfs, struct dfs_inode *dir, const char *name, struct for_open *open,
		 struct dfs_entry *ret_e, struct dfs_inode **ret_inode);

/* --- file_times.c --- */

/* May a client have set or stored the mtime of this erasure-coded file after that time? */
bool mtime_may_be_newer(const struct dfs_entry *e, struct timespec time);
/* Return the time of this mount's last write, or that of another node's change if it is later. */
uint64_t last_write_ns(const dfs_t *dfs, const struct dfs_entry *e, const struct measure *m,
		       uint64_t wrote_ns);
/* Before a write to the array: clear E_SETTLED, so that the array's epochs give the mtime again, or
 * set E_WRITERS. */
int file_unsettle(dfs_t *dfs, struct dfs_inode *inode);
/* Would that change the entry? A library leaves it to its dfuse (dfs_obj_unsettle()). */
bool file_needs_unsettling(const dfs_t *dfs, const struct dfs_inode *inode);
int file_settle(dfs_t *dfs, struct dfs_inode *inode);
/* Store the times that the file shows now. */
void file_times_store(dfs_t *dfs, struct dfs_inode *inode);
/* The same after a refused write or a hole, unless a close will store them. */
void file_times_keep(dfs_t *dfs, struct dfs_inode *inode);
/* file_leave() for a caller that may have written. If `user` is set, it first calls
 * file_settle(). */
void file_settle_leave(dfs_t *dfs, struct dfs_inode *inode, bool user);

#endif

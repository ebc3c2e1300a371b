/*
 * Listing a directory with a filter that the servers apply. The filter is a pipeline
 * (client/pipeline/README.md). Results are errno values.
 */
#ifndef CLIENT_DFS_FILTERED_H
#define CLIENT_DFS_FILTERED_H

#include "client/dfs/find/find.h"
#include "client/dfs/names/names.h"

/* A condition in the form of a pipeline. Threads may share it. */
struct entry_filter;
/* Compile a condition for the servers. cond NULL: all entries pass. with_dirs: directories pass in
 * any case. E2BIG: the condition is beyond the limits of a pipeline. */
int entry_filter_create(const struct dfs_cond *cond, bool with_dirs, struct entry_filter **ret_f);
/* The most ids of entry_filter_of_ids(). Its filter passes directories, the entries with those ids,
 * and possibly a few others. */
enum { FILTER_IDS_MAX = 256 };
int entry_filter_of_ids(const daos_obj_id_t *ids, uint32_t nr, struct entry_filter **ret_f);
void entry_filter_destroy(struct entry_filter *f); /* accepts NULL */

enum { FILTERED_MAX = 256 };
/* One page of a filtered listing. */
struct filtered {
	uint32_t nr;
	uint64_t scanned_nr;
	uint64_t began_ns;
	struct dfs_entry entries[FILTERED_MAX];
	const char *names[FILTERED_MAX]; /* in text */
	/* Buffers for the request. */
	daos_key_desc_t kds[FILTERED_MAX];
	daos_size_t sizes[FILTERED_MAX];
	uint8_t inodes[FILTERED_MAX][DFS_INODE_BYTES];
	char keys[FILTERED_MAX * DFS_MAX_NAME];
	char text[FILTERED_MAX * (DFS_MAX_NAME + 1)];
};
/* Read up to max entries that pass the filter. A page may be empty although the listing has not
 * ended. */
int filtered_read(dfs_t *dfs, struct dfs_inode *dir, struct entry_filter *f, daos_anchor_t *anchor,
		  uint32_t max, struct filtered *ret_page);
/* Get the inode of entry i of the page. If that is a hard link, the file's own inode replaces it in
 * the page. */
int filtered_inode(dfs_t *dfs, struct dfs_inode *dir, struct filtered *page, uint32_t i,
		   struct dfs_inode **ret_inode);

#endif

/*
 * The layout of a widened directory. Its Bloom filter tells whether a name is in the directory's
 * first object, the base, or in the second, the extension (README.md). The stored form of a layout
 * is called its record.
 */
#ifndef CLIENT_DFS_WIDEN_LAYOUT_H
#define CLIENT_DFS_WIDEN_LAYOUT_H

#include <assert.h>

#include "client/dfs/widen/widen.h"

enum { LAYOUT_RECORD_VERSION = 1 };

/* The value DIR_LAYOUT_AKEY (../FORMAT.md), little-endian. The filter follows it. */
struct layout_df {
	uint32_t checksum; /* of the rest, with the filter */
	uint8_t version;
	uint8_t probe_nr;
	uint16_t group_nr;
	uint32_t generation;
	uint32_t filter_bytes;
};
static_assert(sizeof(struct layout_df) == 16, "a stored format");

/* The layout of a widened directory in memory. Only refs changes. NULL stands for a directory that
 * has not widened. */
struct dir_layout {
	_Atomic uint32_t refs;
	struct dir_objects objects;
	struct layout_df *record;
};

/* --- record.c --- */

/* Return a record whose filter accepts the names with these positions in the listing. It comes from
 * malloc(), and is NULL without memory. */
struct layout_df *record_create(uint32_t generation, uint32_t group_nr, const uint64_t *positions,
				uint64_t nr);
size_t record_bytes(const struct layout_df *record);
bool record_is_valid(const struct layout_df *record, size_t bytes);
/* Does a name with this position in the base belong there? */
bool record_accepts(const struct layout_df *record, uint64_t position);

/* --- layout.c --- */

struct dir_layout *layout_get(const struct dfs_inode *dir);
void layout_put(struct dir_layout *layout);
/* Read the layout from the servers. Outside transactions the mount remembers it. Returns a DER
 * code. */
int layout_read(struct dfs_inode *dir, daos_handle_t th, struct dir_layout **ret_layout);
/* Read the stored layout, which the caller frees; NULL if there is none. Returns a DER code. */
int record_fetch(dfs_t *dfs, daos_handle_t th, daos_obj_id_t dir, struct layout_df **ret_record);

/* --- widen.c --- */

/* Store the layout in the base's header. Returns a DER code. */
int record_store(daos_handle_t header, daos_handle_t th, struct layout_df *record);
/* Widen the directory if it has at least so many names. A failure leaves it as it is. */
void dir_widen(daos_handle_t coh, daos_obj_id_t dir, uint32_t name_nr);

#endif

/*
 * What dfuse needs to be exported over NFS: finding a file by its number, and positions in listings
 * that stay valid (README.md). Results are errno values.
 */
#ifndef CLIENT_DFS_EXPORT_H
#define CLIENT_DFS_EXPORT_H

#include "client/dfs/delegation/host.h"

/* A mount's table of hints. A hint names an entry that a file once had. Threads may share the
 * table. */
struct dfs_hints;

#pragma GCC visibility push(default)

/* Create an empty table of hints, or return NULL without memory. */
struct dfs_hints *dfs_hints_create(dfs_t *dfs);
void dfs_hints_destroy(struct dfs_hints *hints);
/* Remember the entry in which the mount has seen obj. Returns whether dfs_hints_store() now has
 * hints to write to the container. */
bool dfs_hint_note(struct dfs_hints *hints, dfs_obj_t *obj);
void dfs_hints_store(struct dfs_hints *hints);
/* Get an object that only names the file, with its present attributes. ESTALE: no file with a name
 * has this number. */
int dfs_lookup_number(struct dfs_hints *hints, uint64_t number, dfs_obj_t **ret_obj);

/* Return the position of a name in a listing. It is below 2^62. */
uint64_t dfs_name_position(const dfs_obj_t *dir, const char *name);
daos_anchor_t dfs_anchor_at(const dfs_obj_t *dir, uint64_t position);
/* dfs_listing_get() in the order of positions. */
struct dfs_listing *dfs_listing_sorted(dfs_obj_t *dir);

#pragma GCC visibility pop

#endif

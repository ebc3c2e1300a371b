/*
 * Finds the records that a walk of a B+tree will need next, so that the caller can prefetch them
 * into the CPU's cache. This works in trees whose leaves hold a hash of each key, while the key
 * itself is in a separate record (BTREE_CELL_APART). If a page is not in memory or is damaged,
 * these functions just find nothing.
 */
#ifndef STORE_BTREE_AHEAD_H
#define STORE_BTREE_AHEAD_H

#include "store/tree/btree.h"

/* Get the cursor's record and those that follow in its leaf. Returns how many, at most max. */
uint32_t btree_records_ahead(const struct btree_cursor *cur, uint64_t *ret_recs, uint32_t max);
/* Return the offset of a tree's root node if that is its only node, and otherwise 0. */
uint64_t btree_only_node(struct heap *heap, uint64_t root_off);
/* Return the record of that node whose key may have this hash, or 0. The caller compares the
 * keys. */
uint64_t btree_record_guess(struct heap *heap, uint64_t node_off, const uint64_t hash[2]);

#endif

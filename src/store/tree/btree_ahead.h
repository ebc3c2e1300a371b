/*
 * Hints for a walk that wants the processor to fetch many records at once, in trees whose keys are
 * apart. These functions load no page and report no damage; they just give no hint then.
 */
#ifndef STORE_BTREE_AHEAD_H
#define STORE_BTREE_AHEAD_H

#include "store/tree/btree.h"

/* Get the cursor's record and those that follow in its leaf. Returns how many, at most max. */
uint32_t btree_records_ahead(const struct btree_cursor *cur, uint64_t *ret_recs, uint32_t max);
/* Return the only node of a tree, or 0. */
uint64_t btree_only_node(struct heap *heap, uint64_t root_off);
/* Return the record of that node whose key may have this hash, or 0. The caller compares the
 * keys. */
uint64_t btree_record_guess(struct heap *heap, uint64_t node_off, const uint64_t hash[2]);

#endif

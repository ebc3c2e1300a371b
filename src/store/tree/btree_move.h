/* Moving the nodes of a tree out of sparse slabs (store/heap/heap_move.h). */
#ifndef STORE_BTREE_MOVE_H
#define STORE_BTREE_MOVE_H

#include "store/heap/heap_move.h"
#include "store/tree/btree.h"

/* Offer the nodes and long keys on the way to a key, which must be in the tree. A call for each key
 * thus offers all that the tree owns. *ret_val_off as for btree_lookup(). */
int btree_move_path(struct heap_tx *tx, struct btree bt, const struct btree_key *key,
		    struct heap_mover *mover, uint64_t *ret_val_off);

#endif

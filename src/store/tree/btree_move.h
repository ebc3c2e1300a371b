/* Moving the nodes of a tree out of sparse slabs (store/heap/heap_move.h). */
#ifndef STORE_BTREE_MOVE_H
#define STORE_BTREE_MOVE_H

#include "store/heap/heap_move.h"
#include "store/tree/btree.h"

/* Call heap_move() for the nodes and separately stored long keys on the path to a key, which must
 * be in the tree. Calling this for every key thus covers all of the tree's allocations.
 * *ret_val_off is the offset of the key's value, as in btree_lookup(). */
int btree_move_path(struct heap_tx *tx, struct btree bt, const struct btree_key *key,
		    struct heap_mover *mover, uint64_t *ret_val_off);

#endif

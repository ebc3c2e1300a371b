/*
 * Moves the nodes of a B+tree when its heap is defragmented (btree_move.h). Each move updates one
 * pointer: only its parent points to a node, and only one entry of a node to a long key.
 */
#include "store/tree/btree_move.h"

#include "store/tree/btree_internal.h"

int
btree_move_path(struct heap_tx *tx, struct btree bt, const struct btree_key *key,
		struct heap_mover *mover, uint64_t *ret_val_off)
{
	uint64_t ref = bt.root_off + offsetof(struct btree_df, node), node;
	struct bt_op op;
	struct skey skey;
	bool equal = false;
	int rc = bt_op_init(&op, bt, tx);

	if (rc == 0)
		rc = bt_skey_init(&op, key, &skey);
	if (rc == 0)
		rc = bt_descend(&op, &skey, &equal);
	if (rc == 0 && !equal)
		return -DER_CSUM;
	for (uint32_t step = 0; rc == 0 && step < op.depth; step++) {
		const struct bt_step *s = &op.path[step];
		const uint8_t *cell = bt_entry(s->node, s->pos);
		uint32_t level = op.depth - 1 - step;

		rc = heap_move_ref(tx, mover, ref, &node);
		ref = node + (cell - (const uint8_t *)s->node) +
		      (level == 0 ? op.leaf_cell : op.cell);
		if (rc == 0 && (level == 0 || s->pos > 0) && bt_cell_owned(&op, level, cell) != 0)
			rc = heap_move_ref(tx, mover, ref - sizeof(uint64_t), NULL);
	}
	*ret_val_off = ref;
	return rc;
}

/*
 * Records in a B+tree where keys have changed.
 *
 * The root record and every node below the root node hold an epoch that is at or above the newest
 * change of every key beneath them. A walk that looks for changes thus leaves out whole subtrees.
 * These epochs only rise. A node that splits gives its epoch to both halves, and two that merge
 * keep the higher one.
 *
 * A node with enough spare bytes also has a bitmap of the entries that have changed since its last
 * pause, which is a period without changes. The walk then reads only those entries.
 */
#define LOG_FACILITY "btree"
#include <string.h>

#include "store/tree/btree_internal.h"

/* A pause is at least epoch >> PAUSE_SHIFT, which is about 20 s. */
enum { PAUSE_SHIFT = 23, SLOT_BITS = 64 };

/* Return how many bytes of a btree_changed_df the node has room for. It stores the last ones. */
static uint32_t
kept_bytes(const struct btree_node_df *node)
{
	uint32_t end = bt_entries_at(node->cap) + node->cap * node->entry_words * 8u;

	if (node->size_log2 != BTREE_SIZE_MAX_LOG2 || end + sizeof(uint64_t) > BTREE_NODE_MAX)
		return 0;
	return end + sizeof(struct btree_changed_df) <= BTREE_NODE_MAX && node->cap <= SLOT_BITS
		   ? sizeof(struct btree_changed_df)
		   : sizeof(uint64_t);
}

static struct btree_changed_df
changed_get(const struct btree_node_df *node)
{
	const uint8_t *end = (const uint8_t *)node + BTREE_NODE_MAX;
	struct btree_changed_df c = {0};
	uint32_t len = kept_bytes(node);

	if (len == 0)
		c.newest = UINT64_MAX;
	else if (node->has_epoch && len == sizeof(c))
		memcpy(&c, end - sizeof(c), sizeof(c));
	else if (node->has_epoch)
		memcpy(&c.newest, end - sizeof(c.newest), sizeof(c.newest));
	if (len != sizeof(c))
		c.older = c.newest;
	return c;
}

static int
changed_put(struct bt_op *op, struct btree_node_df *node, const struct btree_changed_df *c)
{
	static const uint8_t yes = 1;
	uint64_t off = heap_off(op->heap, node);
	uint32_t len = kept_bytes(node);
	int rc = 0;

	if (!node->has_epoch)
		rc = heap_tx_write(op->tx, off + offsetof(struct btree_node_df, has_epoch), &yes,
				   sizeof(yes));
	return rc != 0 ? rc
		       : heap_tx_write(op->tx, off + BTREE_NODE_MAX - len,
				       (const uint8_t *)(c + 1) - len, len);
}

static uint64_t
slot_bit(const struct btree_node_df *node, uint32_t pos)
{
	return 1ull << node->order[pos] % SLOT_BITS;
}

uint64_t
bt_node_changed(const struct btree_node_df *node)
{
	return changed_get(node).newest;
}

uint64_t
bt_entry_changed(const struct bt_op *op, uint32_t step, uint32_t pos)
{
	const struct btree_node_df *node = op->path[step].node;
	struct btree_changed_df c;

	if (step == 0)
		return op->root.changed;
	c = changed_get(node);
	return c.recent & slot_bit(node, pos) ? c.newest : c.older;
}

int
bt_node_raise(struct bt_op *op, struct btree_node_df *node, uint64_t epoch)
{
	struct btree_changed_df c = changed_get(node);

	if (epoch <= c.older)
		return 0;
	c.older = epoch;
	if (epoch > c.newest)
		c.newest = epoch;
	return changed_put(op, node, &c);
}

int
bt_entry_raise(struct bt_op *op, uint32_t step, uint32_t pos, uint64_t epoch)
{
	struct btree_node_df *node;
	struct btree_changed_df c;

	if (epoch <= (step == 0 ? op->root.changed : bt_entry_changed(op, step, pos)))
		return 0;
	if (step == 0) {
		op->root.changed = epoch;
		return heap_tx_write(op->tx, op->root_off + offsetof(struct btree_df, changed),
				     &epoch, sizeof(epoch));
	}
	node = op->path[step].node;
	c = changed_get(node);
	if (epoch - (epoch >> PAUSE_SHIFT) > c.newest)
		c = (struct btree_changed_df){.older = c.newest};
	if (epoch > c.newest)
		c.newest = epoch;
	c.recent |= slot_bit(node, pos);
	return changed_put(op, node, &c);
}

int
bt_path_raise(struct bt_op *op, uint64_t epoch)
{
	int rc = bt_entry_raise(op, 0, 0, epoch);

	/* A key that is not there may lie behind the last entry of its leaf. */
	for (uint32_t step = 1; rc == 0 && step < op->depth; step++)
		if (op->path[step].pos < op->path[step].node->nr)
			rc = bt_entry_raise(op, step, op->path[step].pos, epoch);
	return rc;
}

int
btree_note_change(struct heap_tx *tx, struct btree bt, const struct btree_key *key, uint64_t epoch)
{
	struct bt_op op;
	struct skey skey;
	bool equal;
	int rc = bt_op_init(&op, bt, tx);

	if (rc == 0 && op.depth > 1) {
		rc = bt_skey_init(&op, key, &skey);
		if (rc == 0)
			rc = bt_descend(&op, &skey, &equal);
	}
	return rc != 0 ? rc : bt_path_raise(&op, epoch);
}

/* Continue the path with the child of the entry at path[step]. */
static int
enter_child(struct bt_op *op, uint32_t step)
{
	struct bt_step *child = &op->path[step + 1];
	int rc;

	child->off = bt_child(op, op->path[step].node, op->path[step].pos);
	rc = bt_node_get(op, child->off, op->depth - 2 - step, &child->node);
	return rc == 0 && child->node->nr == 0 ? -DER_CSUM : rc;
}

/* Move path[step] to its first entry, from position `from` on, that may have changed after the
 * epoch, and enter that entry's child. -DER_NONEXIST: there is none. */
static int
choose_entry(struct bt_op *op, uint32_t step, uint32_t from, uint64_t after)
{
	struct bt_step *s = &op->path[step];

	for (s->pos = from; s->pos < s->node->nr; s->pos++) {
		int rc;

		if (bt_entry_changed(op, step, s->pos) <= after)
			continue;
		if (step + 1 == op->depth)
			return 0;
		rc = enter_child(op, step);
		if (rc != 0 || bt_node_changed(op->path[step + 1].node) > after)
			return rc;
	}
	return -DER_NONEXIST;
}

/* Advance the path to the next key that may have changed after the epoch. The epoch of a node may
 * be higher than those of all its entries. The path then ends on the last key beneath that node,
 * which bounds the work of one call. */
int
bt_path_skip(struct bt_op *op, uint64_t after)
{
	uint32_t step = 0;
	int rc;

	while (bt_entry_changed(op, step, op->path[step].pos) > after)
		if (++step == op->depth)
			return 0;
	while ((rc = choose_entry(op, step, op->path[step].pos + 1, after)) == -DER_NONEXIST &&
	       step > 0)
		step--;
	while (rc == 0 && ++step < op->depth) {
		rc = choose_entry(op, step, 0, after);
		if (rc != -DER_NONEXIST)
			continue;
		op->path[step].pos = op->path[step].node->nr - 1;
		rc = step + 1 < op->depth ? enter_child(op, step) : 0;
	}
	return rc;
}

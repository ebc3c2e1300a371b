/* Private parts of the tree. */
#ifndef STORE_BTREE_INTERNAL_H
#define STORE_BTREE_INTERNAL_H

#include "store/tree/btree.h"
#include "store/tree/btree_format.h"

/* A key as a search needs it: its image in two pieces. */
struct skey {
	uint64_t num;                   /* UINT */
	uint8_t hash[BTREE_HASH_BYTES]; /* HASH */
	const uint8_t *body;
	uint32_t len; /* of body */
};

/* One call on one tree. */
struct bt_op {
	struct heap *heap;
	int (*key_of)(struct heap *heap, uint64_t rec, struct btree_key *ret_key); /* if apart */
	struct heap_tx *tx; /* NULL when only reading */
	uint64_t root_off;
	struct btree_df root; /* as it was when the call began, kept up to date */
	uint32_t cell;        /* bytes, in inner nodes */
	uint32_t leaf_cell;   /* the same in leaves */
	bool apart;           /* keys are apart */
	uint32_t hash_len;    /* BTREE_HASH_BYTES or 0 */
	uint32_t depth;       /* of the path: root.depth */
	struct bt_step {
		uint64_t off;
		struct btree_node_df *node;
		uint32_t pos;
	} path[BTREE_DEPTH_MAX]; /* from the root node to the leaf */
};

/* A key's image taken from a leaf's cell. */
struct kview {
	uint64_t num;
	const uint8_t *hash; /* hash_len bytes; may be hash_buf */
	const uint8_t *body;
	uint32_t len;
	uint8_t hash_buf[BTREE_HASH_BYTES];
};

/* Entries that a node of this size holds. Padding the order costs none: all else is in words. */
static inline uint32_t
bt_cap(uint32_t size_log2, uint32_t entry_bytes)
{
	return ((1u << size_log2) - (uint32_t)sizeof(struct btree_node_df)) / (entry_bytes + 1);
}

/* Bytes from the start of a node to its entries. */
static inline uint32_t
bt_entries_at(uint32_t cap)
{
	return sizeof(struct btree_node_df) + (cap + 7) / 8 * 8;
}

/* A damaged order is found by btree_verify(); here it must only not lead out of the node. */
static inline uint32_t
bt_slot(const struct btree_node_df *node, uint8_t slot)
{
	return slot < node->cap ? slot : 0;
}

/* btree_num.c: bt_lower_bound() in a tree of numbers. */
uint32_t bt_num_lower_bound(const struct btree_node_df *node, uint32_t from, uint64_t num,
			    bool *ret_equal);

/* btree_changed.c */
uint64_t bt_node_changed(const struct btree_node_df *node);
/* Of the entry at pos in the node of path[step]. */
uint64_t bt_entry_changed(const struct bt_op *op, uint32_t step, uint32_t pos);
int bt_entry_raise(struct bt_op *op, uint32_t step, uint32_t pos, uint64_t epoch);
/* Of all entries. */
int bt_node_raise(struct bt_op *op, struct btree_node_df *node, uint64_t epoch);
int bt_path_raise(struct bt_op *op, uint64_t epoch);
/* Move the path as btree_skip_unchanged() does. */
int bt_path_skip(struct bt_op *op, uint64_t after);

/* btree_node.c */
__attribute__((cold)) void bt_damage_log(uint64_t root_off, uint64_t off, const char *what);
int bt_op_init(struct bt_op *op, struct btree bt, struct heap_tx *tx);
/* -DER_KEY2BIG */
int bt_skey_init(const struct bt_op *op, const struct btree_key *key, struct skey *ret);
int bt_node_get(struct bt_op *op, uint64_t off, uint32_t level, struct btree_node_df **ret_node);
uint32_t bt_entry_bytes(const struct bt_op *op, uint32_t level);
/* Cell of the entry at position pos; what follows the cell is the value or the child. */
uint8_t *bt_entry(const struct btree_node_df *node, uint32_t pos);
uint64_t bt_child(const struct bt_op *op, const struct btree_node_df *node, uint32_t pos);
/* Compare key with a cell: *ret_cmp < 0: the key is smaller. HEAP_MISS. */
int bt_cmp(struct bt_op *op, uint32_t level, const struct skey *key, const uint8_t *cell,
	   int *ret_cmp);
/* First position at or after from whose key is not below key. */
int bt_lower_bound(struct bt_op *op, const struct btree_node_df *node, uint32_t from,
		   const struct skey *key, uint32_t *ret_pos, bool *ret_equal);
/* Fill the path to the leaf where key belongs; the last pos is the lower bound there. */
int bt_descend(struct bt_op *op, const struct skey *key, bool *ret_equal);
/* Path to the first or last leaf below what path[level] points to. */
int bt_descend_edge(struct bt_op *op, uint32_t from, bool last);
/* Of a leaf's cell. ret must stay where it is. */
int bt_view(struct bt_op *op, const uint8_t *cell, struct kview *ret);
/* Heap object a cell owns, or 0. */
uint64_t bt_cell_owned(const struct bt_op *op, uint32_t level, const uint8_t *cell);

#endif

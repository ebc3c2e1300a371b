/*
 * B+tree: searching numbers. Every fetch and update of an array does that twice, for the chunk and
 * for the segment, so it goes without a path and without the comparisons that other keys need.
 *
 * The chunks of an array that one target has are keys at equal distances, and ascending inserts
 * fill nodes completely. Then where a key lies can be computed, and a lookup reads two or three
 * lines of a node instead of all sixteen. A guess is always compared with the keys; a wrong one is
 * followed by a search.
 */
#include "store/tree/btree_internal.h"

enum { INNER_BYTES = BTREE_CELL_UINT + sizeof(uint64_t) }; /* of an entry */

/* A node, and the size of its entries: for inner nodes the compiler knows it. */
struct nums {
	const struct btree_node_df *node;
	const uint8_t *entries;
	uint32_t entry_bytes;
};

/* The keys that a child seems to have. */
struct key_range {
	uint64_t first;
	uint64_t span; /* 0: keys are not at equal distances, as far as is known */
};

static inline struct nums
nums_of(const struct btree_node_df *node, uint32_t entry_bytes)
{
	return (struct nums){node, (const uint8_t *)node + bt_entries_at(node->cap), entry_bytes};
}

static inline const uint64_t *
entry_at(struct nums n, uint32_t pos)
{
	return (const uint64_t *)(n.entries + bt_slot(n.node, n.node->order[pos]) * n.entry_bytes);
}

static inline uint64_t
num_at(struct nums n, uint32_t pos)
{
	return entry_at(n, pos)[0];
}

/* Without branches that depend on the keys: they would be mispredicted every second time. */
static inline uint32_t
lower_bound(struct nums n, uint32_t pos, uint64_t num, bool *ret_equal)
{
	/* A mask, as compilers make a branch of a conditional expression. */
	for (uint32_t nr = n.node->nr - pos; nr > 0; nr /= 2)
		pos += (nr - nr / 2) & -(uint32_t)(num_at(n, pos + nr / 2) < num);
	*ret_equal = pos < n.node->nr && num_at(n, pos) == num;
	return pos;
}

uint32_t
bt_num_lower_bound(const struct btree_node_df *node, uint32_t from, uint64_t num, bool *ret_equal)
{
	return lower_bound(nums_of(node, node->entry_words * 8), from, num, ret_equal);
}

/* Is it such a node, and not empty? As bt_node_get() checks. */
static inline bool
node_is(const struct btree_node_df *node, uint64_t off, uint32_t level, uint32_t entry_bytes)
{
	return node->magic == BTREE_NODE_MAGIC && node->kind == BTREE_UINT &&
	       node->level == level && node->entry_words == entry_bytes / 8 &&
	       node->nr - 1u < node->cap && node->size_log2 >= BTREE_SIZE_MIN_LOG2 &&
	       node->size_log2 <= BTREE_SIZE_MAX_LOG2 && off % (1u << node->size_log2) == 0 &&
	       bt_entries_at(node->cap) + node->cap * entry_bytes <= 1u << node->size_log2;
}

/* Many processors take four times as long to divide 64 bits as 32, whatever the numbers are. */
static inline uint64_t
divide(uint64_t a, uint64_t b)
{
	return (a | b) > UINT32_MAX ? a / b : (uint32_t)a / (uint32_t)b;
}

/* The position of the child that has num. */
static inline uint32_t
child_of(struct nums n, uint64_t num, struct key_range *ret_range)
{
	uint32_t last = n.node->nr - 1, pos;
	uint64_t span = last < 2 ? 0 : num_at(n, 2) - num_at(n, 1);
	bool equal;

	if (span != 0) {
		uint64_t first = num_at(n, 1) - span, guess = divide(num - first, span);

		pos = guess < last ? guess : last;
		*ret_range = (struct key_range){.first = first + pos * span, .span = span};
		if ((pos == 0 || num_at(n, pos) <= num) &&
		    (pos == last || num < num_at(n, pos + 1)))
			return pos;
	}
	ret_range->span = 0;
	pos = lower_bound(n, 1, num, &equal);
	return equal ? pos : pos - 1;
}

static int
damaged(uint64_t root_off, uint64_t off, const char *what)
{
	bt_damage_log(root_off, off, what);
	return -DER_CSUM;
}

int
btree_leaf_of(struct heap *heap, uint64_t root_off, uint64_t num, struct btree_leaf *ret)
{
	const struct btree_df *root = heap_try_df(heap, root_off, sizeof(*root));
	struct key_range range = {0};
	uint32_t level, cap;
	uint64_t off;

	if (root == NULL)
		return HEAP_MISS;
	if (root->version != BTREE_VERSION || root->kind != BTREE_UINT ||
	    (root->flags & BTREE_APART) || root->val_bytes > BTREE_VAL_MAX ||
	    root->depth > BTREE_DEPTH_MAX || (root->depth == 0) != (root->node == 0))
		return damaged(root_off, root_off, "bad root");
	if (root->depth == 0)
		return -DER_NONEXIST;
	for (off = root->node, level = root->depth - 1; level > 0; level--) {
		const struct btree_node_df *node = heap_try_df(heap, off, sizeof(*node));
		struct nums n;

		if (node == NULL)
			return HEAP_MISS;
		if (!node_is(node, off, level, INNER_BYTES))
			return damaged(root_off, off, "bad node");
		n = nums_of(node, INNER_BYTES);
		off = entry_at(n, child_of(n, num, &range))[1];
		heap_prefetch(heap, off, 1);
		if (range.span == 0)
			heap_prefetch(heap, off, BTREE_NODE_MAX);
	}
	*ret = (struct btree_leaf){
	    .root_off = root_off,
	    .num = num,
	    .off = off,
	    .entry_bytes = BTREE_CELL_UINT + (root->val_bytes + 7) / 8 * 8,
	    .guess = UINT32_MAX,
	};
	if (range.span == 0)
		return 0;
	cap = bt_cap(BTREE_SIZE_MAX_LOG2, ret->entry_bytes);
	ret->guess = divide((num - range.first) * cap, range.span);
	off += bt_entries_at(cap) + (uint64_t)ret->guess * ret->entry_bytes;
	heap_prefetch(heap, off, 1);
	heap_prefetch(heap, off + ret->entry_bytes - 1, 1);
	return 0;
}

int
btree_leaf_near(struct heap *heap, const struct btree_leaf *leaf, uint64_t *ret_key,
		uint64_t *ret_val_off)
{
	const struct btree_node_df *node = heap_try_df(heap, leaf->off, sizeof(*node));
	uint32_t pos = leaf->guess;
	const uint64_t *entry;
	bool equal = true;
	struct nums n;

	if (node == NULL)
		return HEAP_MISS;
	if (!node_is(node, leaf->off, 0, leaf->entry_bytes))
		return damaged(leaf->root_off, leaf->off, "bad node");
	n = nums_of(node, leaf->entry_bytes);
	if (pos >= node->nr || num_at(n, pos) != leaf->num)
		pos = lower_bound(n, 0, leaf->num, &equal);
	if (!equal && pos-- == 0)
		return -DER_NONEXIST;
	entry = entry_at(n, pos);
	*ret_key = entry[0];
	*ret_val_off = leaf->off + ((const uint8_t *)&entry[1] - (const uint8_t *)node);
	return 0;
}

__attribute__((flatten)) int
btree_near_num(struct heap *heap, uint64_t root_off, uint64_t num, uint64_t *ret_key,
	       uint64_t *ret_val_off)
{
	struct btree_leaf leaf;
	int rc = btree_leaf_of(heap, root_off, num, &leaf);

	return rc != 0 ? rc : btree_leaf_near(heap, &leaf, ret_key, ret_val_off);
}

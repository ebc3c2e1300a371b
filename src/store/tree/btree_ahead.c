/* Finds the records that a walk of a B+tree will need next, for prefetching (btree_ahead.h). */
#include "store/tree/btree_ahead.h"

#include "store/tree/btree_internal.h"

/* An entry of a leaf whose keys are stored in separate records. */
struct apart_entry {
	uint64_t hash_be; /* the more significant half of the key's hash */
	uint64_t rec;
};
static_assert(sizeof(struct apart_entry) == BTREE_CELL_APART + sizeof(uint64_t), "format");

/* Return the leaf at this offset with its entries. NULL: it is not in memory, or does not consist
 * of struct apart_entry. */
static const struct btree_node_df *
apart_leaf(struct heap *heap, uint64_t off, const struct apart_entry **ret_entries)
{
	const struct btree_node_df *node = heap_try_df(heap, off, sizeof(*node));
	uint32_t at;

	if (node == NULL || node->magic != BTREE_NODE_MAGIC || node->kind != BTREE_HASH ||
	    node->level != 0 || node->nr > node->cap ||
	    node->entry_words * 8 != sizeof(**ret_entries))
		return NULL;
	at = bt_entries_at(node->cap);
	*ret_entries = (const void *)((const uint8_t *)node + at);
	return heap_try_more(heap, off, at + node->cap * sizeof(**ret_entries)) ? node : NULL;
}

uint32_t
btree_records_ahead(const struct btree_cursor *cur, uint64_t *ret_recs, uint32_t max)
{
	const struct apart_entry *entries;
	const struct btree_node_df *node;
	uint32_t nr = 0;

	if (!cur->placed || cur->seq != heap_change_seq(cur->bt.heap))
		return 0;
	node = apart_leaf(cur->bt.heap, cur->path[cur->depth - 1].node, &entries);
	if (node == NULL)
		return 0;
	for (uint32_t pos = cur->path[cur->depth - 1].pos; pos < node->nr && nr < max; pos++)
		ret_recs[nr++] = entries[bt_slot(node, node->order[pos])].rec;
	return nr;
}

uint64_t
btree_only_node(struct heap *heap, uint64_t root_off)
{
	const struct btree_df *root = heap_try_df(heap, root_off, sizeof(*root));

	return root != NULL && root->version == BTREE_VERSION && root->depth == 1 ? root->node : 0;
}

uint64_t
btree_record_guess(struct heap *heap, uint64_t node_off, const uint64_t hash[2])
{
	const struct apart_entry *entries;
	const struct btree_node_df *node = apart_leaf(heap, node_off, &entries);

	for (uint32_t pos = 0; node != NULL && pos < node->nr; pos++) {
		const struct apart_entry *e = &entries[bt_slot(node, node->order[pos])];

		if (e->hash_be == __builtin_bswap64(hash[0]))
			return e->rec;
	}
	return 0;
}

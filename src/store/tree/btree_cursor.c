/*
 * B+tree: cursors.
 *
 * A cursor keeps a copy of the key it sits on and the path to it. The path may be used as long as
 * nothing in the heap changed (heap_change_seq); otherwise the key is searched for again. So a walk
 * through an unchanging tree costs one step per record, and no cursor is ever wrong.
 */
#define LOG_FACILITY "btree"
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "store/tree/btree_internal.h"

void
btree_cursor_init(struct btree_cursor *cur, struct btree bt)
{
	memset(cur, 0, offsetof(struct btree_cursor, key_inl));
	cur->bt = bt;
	cur->key_buf = cur->key_inl;
	cur->key_cap = sizeof(cur->key_inl);
}

void
btree_cursor_fini(struct btree_cursor *cur)
{
	if (cur->key_buf != cur->key_inl)
		free(cur->key_buf);
	cur->key_buf = cur->key_inl;
	cur->key_cap = sizeof(cur->key_inl);
	cur->valid = false;
}

static int
keep_key(struct btree_cursor *cur, const struct bt_op *op, const struct kview *view)
{
	if (view->len > cur->key_cap) {
		uint8_t *buf = mem_alloc(view->len);

		if (buf == NULL)
			return -DER_NOMEM;
		if (cur->key_buf != cur->key_inl)
			free(cur->key_buf);
		cur->key_buf = buf;
		cur->key_cap = view->len;
	}
	cur->num = view->num;
	cur->key_len = view->len;
	if (view->len > 0)
		memcpy(cur->key_buf, view->body, view->len);
	if (op->hash_len > 0) {
		uint64_t be[2];

		memcpy(be, view->hash, sizeof(be));
		cur->hash[0] = __builtin_bswap64(be[0]);
		cur->hash[1] = __builtin_bswap64(be[1]);
	}
	return 0;
}

/* The path of op leads to a record: sit on it. */
static int
sit(struct btree_cursor *cur, struct bt_op *op)
{
	const struct bt_step *leaf = &op->path[op->depth - 1];
	const uint8_t *entry = bt_entry(leaf->node, leaf->pos);
	struct kview view;
	uint32_t i;
	int rc;

	rc = bt_view(op, entry, &view);
	if (rc == 0)
		rc = keep_key(cur, op, &view);
	if (rc != 0)
		return rc;
	for (i = 0; i < op->depth; i++) {
		cur->path[i].node = op->path[i].off;
		cur->path[i].pos = op->path[i].pos;
	}
	cur->depth = op->depth;
	cur->val_off = leaf->off + (entry - (const uint8_t *)leaf->node) + op->leaf_cell;
	cur->seq = heap_change_seq(op->heap);
	cur->valid = true;
	cur->placed = true;
	return 0;
}

static bool
path_holds(const struct btree_cursor *cur)
{
	return cur->placed && cur->seq == heap_change_seq(cur->bt.heap);
}

/* The cursor's path as that of an operation. False when it may no longer be right. */
static int
path_restore(const struct btree_cursor *cur, struct bt_op *op, bool *ret_ok)
{
	uint32_t i;
	int rc = 0;

	*ret_ok = path_holds(cur) && cur->depth == op->depth;
	for (i = 0; rc == 0 && *ret_ok && i < cur->depth; i++) {
		op->path[i].off = cur->path[i].node;
		op->path[i].pos = cur->path[i].pos;
		rc = bt_node_get(op, cur->path[i].node, op->depth - 1 - i, &op->path[i].node);
	}
	return rc;
}

/* Move the path to the next record, or the previous one. -DER_NONEXIST. */
static int
step_path(struct bt_op *op, bool forward)
{
	uint32_t step = op->depth;

	while (step-- > 0) {
		struct bt_step *s = &op->path[step];

		if (forward ? s->pos + 1 < s->node->nr : s->pos > 0) {
			s->pos += forward ? 1 : -1;
			return bt_descend_edge(op, step + 1, !forward);
		}
	}
	return -DER_NONEXIST;
}

/* To the next or previous record, with which the search has not compared the key. In a damaged tree
 * it may lie on the wrong side: who goes on from key to key would walk in a circle. */
static int
step_from(struct bt_op *op, const struct skey *key, bool forward)
{
	const struct bt_step *leaf = &op->path[op->depth - 1];
	int cmp, rc;

	rc = step_path(op, forward);
	if (rc == 0)
		rc = bt_cmp(op, 0, key, bt_entry(leaf->node, leaf->pos), &cmp);
	if (rc != 0 || (forward ? cmp < 0 : cmp > 0))
		return rc;
	log_err("tree at %#llx: keys out of order", (unsigned long long)op->root_off);
	return -DER_CSUM;
}

/* The path is at the lower bound of a key in its leaf: go to the record asked for. */
static int
settle(struct bt_op *op, enum btree_seek how, const struct skey *key, bool equal)
{
	struct bt_step *leaf = &op->path[op->depth - 1];

	switch (how) {
	case BTREE_EQ:
		return equal ? 0 : -DER_NONEXIST;
	case BTREE_GE:
	case BTREE_GT:
		if (equal && how == BTREE_GT)
			return step_from(op, key, true);
		if (leaf->pos < leaf->node->nr)
			return 0;
		leaf->pos--;
		return step_from(op, key, true);
	default:
		if (equal && how == BTREE_LE)
			return 0;
		return step_from(op, key, false);
	}
}

static int
seek(struct btree_cursor *cur, struct bt_op *op, enum btree_seek how, const struct skey *key)
{
	bool equal;
	int rc;

	if (op->depth == 0)
		return -DER_NONEXIST;
	if (how == BTREE_FIRST || how == BTREE_LAST) {
		rc = bt_descend_edge(op, 0, how == BTREE_LAST);
	} else {
		rc = bt_descend(op, key, &equal);
		if (rc == 0)
			rc = settle(op, how, key, equal);
	}
	return rc == 0 ? sit(cur, op) : rc;
}

int
btree_seek(struct btree_cursor *cur, enum btree_seek how, const struct btree_key *key)
{
	struct bt_op op;
	struct skey skey = {0};
	int rc;

	rc = bt_op_init(&op, cur->bt, NULL);
	if (rc == 0 && how != BTREE_FIRST && how != BTREE_LAST)
		rc = bt_skey_init(&op, key, &skey);
	return rc == 0 ? seek(cur, &op, how, &skey) : rc;
}

int
btree_seek_hash(struct btree_cursor *cur, const uint64_t hash[2])
{
	struct btree_key key = {.has_hash = true, .hash = {hash[0], hash[1]}};
	struct bt_op op;
	struct skey skey;
	int rc;

	rc = bt_op_init(&op, cur->bt, NULL);
	if (rc == 0 && op.root.kind != BTREE_HASH)
		rc = -DER_INVAL;
	if (rc == 0)
		rc = bt_skey_init(&op, &key, &skey);
	return rc == 0 ? seek(cur, &op, BTREE_GE, &skey) : rc;
}

static struct btree_key
held_key(const struct btree_cursor *cur)
{
	return (struct btree_key){
	    .num = cur->num,
	    .buf = cur->key_buf,
	    .len = cur->key_len,
	    .has_hash = true,
	    .hash = {cur->hash[0], cur->hash[1]},
	};
}

/* Records lie in the order of their creation, so a listing would miss the cache at each key. */
static void
next_key_prefetch(const struct bt_op *op)
{
	const struct bt_step *leaf = &op->path[op->depth - 1];
	uint64_t rec;

	if (leaf->pos + 1 == leaf->node->nr)
		return;
	memcpy(&rec, bt_entry(leaf->node, leaf->pos + 1) + op->leaf_cell, sizeof(rec));
	heap_prefetch(op->heap, rec, 128);
}

static int
move(struct btree_cursor *cur, bool forward)
{
	struct btree_key key = held_key(cur);
	struct bt_op op;
	bool ok;
	int rc;

	if (!cur->valid)
		return -DER_NONEXIST;
	rc = bt_op_init(&op, cur->bt, NULL);
	if (rc == 0)
		rc = path_restore(cur, &op, &ok);
	if (rc != 0)
		return rc;
	if (!ok)
		return btree_seek(cur, forward ? BTREE_GT : BTREE_LT, &key);
	rc = step_path(&op, forward);
	if (rc == 0 && forward && op.apart)
		next_key_prefetch(&op);
	return rc == 0 ? sit(cur, &op) : rc;
}

int
btree_next(struct btree_cursor *cur)
{
	return move(cur, true);
}

int
btree_prev(struct btree_cursor *cur)
{
	return move(cur, false);
}

/* The path to the record under the cursor. */
static int
path_find(struct btree_cursor *cur, struct bt_op *op)
{
	bool ok;
	int rc = btree_cursor_get(cur, NULL, NULL);

	if (rc == 0)
		rc = bt_op_init(op, cur->bt, NULL);
	if (rc == 0)
		rc = path_restore(cur, op, &ok);
	return rc != 0 || ok ? rc : -DER_CSUM;
}

int
btree_skip_unchanged(struct btree_cursor *cur, uint64_t after)
{
	struct bt_op op;
	int rc;

	if (after == 0)
		return 0;
	rc = path_find(cur, &op);
	if (rc == 0)
		rc = bt_path_skip(&op, after);
	if (rc != 0 || (op.path[op.depth - 1].off == cur->path[op.depth - 1].node &&
			op.path[op.depth - 1].pos == cur->path[op.depth - 1].pos))
		return rc;
	return sit(cur, &op);
}

int
btree_cursor_changed(struct btree_cursor *cur, uint64_t *ret_epoch)
{
	struct bt_op op;
	int rc = path_find(cur, &op);

	if (rc != 0)
		return rc;
	*ret_epoch = UINT64_MAX;
	for (uint32_t step = 0; step < op.depth; step++) {
		uint64_t epoch = bt_entry_changed(&op, step, op.path[step].pos);

		if (epoch < *ret_epoch)
			*ret_epoch = epoch;
	}
	return 0;
}

int
btree_cursor_get(struct btree_cursor *cur, struct btree_key *ret_key, uint64_t *ret_val_off)
{
	if (!cur->valid)
		return -DER_NONEXIST;
	if (!path_holds(cur)) {
		struct btree_key key = held_key(cur);
		int rc = btree_seek(cur, BTREE_EQ, &key);

		if (rc != 0)
			return rc;
	}
	/* a node lies within one page */
	if (heap_try(cur->bt.heap, cur->path[cur->depth - 1].node, 1) == NULL)
		return HEAP_MISS;
	if (ret_val_off != NULL)
		*ret_val_off = cur->val_off;
	if (ret_key != NULL)
		*ret_key = held_key(cur);
	return 0;
}

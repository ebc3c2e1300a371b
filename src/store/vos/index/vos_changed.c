/*
 * Maintains the index of changes (vos_changed.h). The index is only an epoch in each tree node, so
 * it takes no space of its own and needs no cleaning.
 *
 * One transaction enables it in an older pool, by recording the newest epoch at that moment. A node
 * without an epoch has not changed since then, so no walk has to build the index.
 */
#define LOG_FACILITY "vos"
#include "store/vos/index/vos_changed.h"

/* Tell whether the index already covers a change of this key at the transaction's epoch. */
static bool
is_recorded(const struct vos_tx *t, const struct vos_krec *k)
{
	return k->chg_epoch > t->pool->df->indexed_from &&
	       vos_changed_round(k->chg_epoch) >= t->ord.epoch;
}

static int
note_child(struct vos_tx *t, const struct vos_krec *parent, enum btree_kind kind,
	   const struct vos_key *name)
{
	struct btree_key key = vos_tree_key(kind, name);

	return btree_note_change(t->tx, vos_key_tree(t->heap, parent->child), &key,
				 vos_changed_round(t->ord.epoch));
}

int
vos_changed_obj(struct vos_tx *t, const struct vos_oid *oid, uint64_t epoch)
{
	uint8_t buf[VOS_OID_KEY];
	struct btree_key key = btree_key_buf(buf, sizeof(buf));

	vos_oid_encode(oid, buf);
	return btree_note_change(
	    t->tx, btree_at(t->heap, t->cont->df_off + offsetof(struct vos_cont_df, objs)), &key,
	    vos_changed_epoch(t->pool, epoch));
}

int
vos_changed_path(struct vos_tx *t, const struct vos_path *path)
{
	struct vos_krec obj, dkey;
	int rc;

	if (path->obj == 0 || !vos_is_indexed(t->pool))
		return 0;
	rc = vos_krec_get(t->heap, path->obj, VOS_KEY_OBJ, &obj);
	if (rc == 0 && !is_recorded(t, &obj))
		rc = vos_changed_obj(t, path->oid, t->ord.epoch);
	if (rc != 0 || path->dkey == 0 || obj.tag != VOS_CHILD_TREE)
		return rc;
	rc = vos_krec_get(t->heap, path->dkey, VOS_KEY_DKEY, &dkey);
	if (rc != 0 || is_recorded(t, &dkey))
		return rc;
	return note_child(t, &obj, vos_dkey_kind(path->oid->id), path->dkey_name);
}

int
vos_changed_akey(struct vos_tx *t, const struct vos_path *path)
{
	struct vos_krec dkey;
	int rc;

	if (!vos_is_indexed(t->pool))
		return 0;
	rc = vos_krec_get(t->heap, path->dkey, VOS_KEY_DKEY, &dkey);
	if (rc != 0 || dkey.tag != VOS_CHILD_TREE)
		return rc;
	return note_child(t, &dkey, vos_akey_kind(path->oid->id), path->akey_name);
}

static int
enable_tx(struct vos_tx *t, void *arg)
{
	struct vos_pool *pool = t->pool;
	int rc = heap_tx_add(t->tx, pool->df_off, sizeof(*pool->df));

	if (rc != 0)
		return rc;
	if (!vos_is_indexed(pool))
		pool->df->indexed_from = pool->max_epoch;
	pool->df->version = VOS_FORMAT_PAIRS;
	pool->df->csum = vos_root_csum(pool->df);
	return 0;
}

int co_fn
vos_pool_index_changes(struct vos_pool *pool)
{
	struct vos_tx_args args = {
	    .pool = pool, .flags = HEAP_RESV_TRIM, .trim = true, .fn = enable_tx};

	return pool->df->version >= VOS_FORMAT_PAIRS ? 0 : vos_tx_run(&args);
}

uint64_t
vos_pool_folded(const struct vos_pool *pool, uint32_t layout_ver)
{
	const struct vos_folded_df *df = &pool->df->folded;

	return df->layout_ver == layout_ver ? (uint64_t)df->epoch_hi << 32 : 0;
}

int
vos_folded_write(struct vos_tx *t, void *df)
{
	return heap_tx_write(t->tx, t->pool->df_off + offsetof(struct vos_pool_df, folded), df,
			     sizeof(struct vos_folded_df));
}

int co_fn
vos_pool_set_folded(struct vos_pool *pool, uint32_t layout_ver, uint64_t epoch)
{
	struct vos_folded_df df = {.layout_ver = layout_ver};
	struct vos_tx_args args = {.pool = pool,
				   .flags = HEAP_RESV_TRIM,
				   .trim = true,
				   .fn = vos_folded_write,
				   .arg = &df};
	uint64_t was = vos_pool_folded(pool, layout_ver);

	if (!vos_is_indexed(pool) || was >= pool->max_epoch)
		return 0;
	list_for_each_entry (cont, struct vos_cont, link, &pool->conts) {
		uint64_t oldest = vos_dtx_oldest(cont);

		epoch = oldest <= epoch ? oldest - 1 : epoch;
	}
	df.epoch_hi = epoch >> 32;
	return df.epoch_hi > was >> 32 ? vos_tx_run(&args) : 0;
}

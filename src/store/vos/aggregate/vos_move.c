/*
 * Moves the heap objects of one key out of sparse slabs (store/heap/heap_move.h). The walk of a
 * compaction (vos_trim.c) calls this for each key.
 *
 * Only objects with a single reference can move. The older versions of a long history stay, because
 * their index refers to them too. So does the small record of an extent that several segments
 * share.
 */
#include "store/vos/aggregate/vos_trim_walk.h"

#include "store/tree/btree_move.h"
#include "store/vos/index/vos_key.h"

static int
move_ref(struct walk *w, uint64_t ref, uint64_t *ret_off)
{
	return heap_move_ref(w->t->tx, w->mover, ref, ret_off);
}

/* --- keys --- */

static int
move_in_tree(struct walk *w, struct btree tree, struct btree_key key, uint64_t *ret_off)
{
	uint64_t ref;
	int rc = btree_move_path(w->t->tx, tree, &key, w->mover, &ref);

	return rc != 0 ? rc : move_ref(w, ref, ret_off);
}

/* Move what a key's record points to, except other keys. */
static int
move_parts(struct walk *w, uint64_t off, enum vos_key_kind kind)
{
	struct vos_krec k;
	int rc = vos_krec_get(w->t->heap, off, kind, &k);

	if (rc != 0 || k.fold_top != 0)
		return rc;
	if (kind == VOS_KEY_AKEY || k.tag == VOS_CHILD_TREE)
		rc = move_ref(w, off + offsetof(struct vos_key_df, child), NULL);
	return rc != 0 ? rc : move_ref(w, off + offsetof(struct vos_key_df, punch), NULL);
}

int
vos_move_obj(struct walk *w, const struct vos_key *name, uint64_t *off)
{
	uint64_t root = w->t->cont->df_off + offsetof(struct vos_cont_df, objs);
	int rc = move_in_tree(w, btree_at(w->t->heap, root), vos_tree_key(BTREE_LEX, name), off);

	return rc != 0 ? rc : move_parts(w, *off, VOS_KEY_OBJ);
}

int
vos_move_child(struct walk *w, uint64_t parent, enum vos_key_kind parent_kind, enum btree_kind kind,
	       const struct vos_key *name, uint64_t *off)
{
	uint64_t was = *off;
	struct vos_krec k;
	int rc = vos_krec_get(w->t->heap, parent, parent_kind, &k);

	if (rc != 0)
		return rc;
	if (k.tag == VOS_CHILD_TREE) {
		rc = move_in_tree(w, vos_key_tree(w->t->heap, k.child), vos_tree_key(kind, name),
				  off);
	} else {
		rc = heap_move(w->t->tx, w->mover, off);
		if (rc == 0 && *off != was)
			rc = vos_child_replace(w->t, parent, parent_kind, kind, name, *off);
	}
	return rc != 0 ? rc : move_parts(w, *off, parent_kind + 1);
}

/* --- values --- */

static int
move_shared(struct walk *w, uint64_t ref, uint64_t off)
{
	const struct vos_ext_df *ext = heap_try_df(w->t->heap, off, sizeof(*ext));
	int rc = ext == NULL ? HEAP_MISS : 0;

	if (rc == 0 && ext->kind == VOS_VER_INLINE)
		rc = move_ref(w, off + offsetof(struct vos_ext_df, addr), NULL);
	return rc == 0 && ext->refs == 1 ? move_ref(w, ref, NULL) : rc;
}

/* Move the data and the checksums of the vos_ver_df at off. */
static int
move_storage(struct walk *w, uint64_t off)
{
	struct vos_ver_df *ver = heap_try_df(w->t->heap, off, sizeof(*ver));
	uint64_t ref = off + offsetof(struct vos_ver_df, addr), sums;
	int rc = 0;

	if (ver == NULL)
		return HEAP_MISS;
	if (ver->kind == VOS_VER_INLINE)
		rc = move_ref(w, ref, NULL);
	else if (ver->kind == VOS_VER_COUNTED)
		rc = move_shared(w, ref, ver->addr);
	sums = vos_sums_off(ver);
	if (rc == 0)
		rc = heap_move(w->t->tx, w->mover, &sums);
	if (rc != 0 || sums == vos_sums_off(ver))
		return rc;
	rc = heap_tx_add(w->t->tx, off, sizeof(*ver));
	if (rc == 0)
		vos_sums_at(ver, sums);
	return rc;
}

/* Move a chain of versions, starting with the newest one at off. */
static int
move_versions(struct walk *w, uint64_t off, bool array)
{
	size_t link =
	    array ? offsetof(struct vos_ver_df, older) : offsetof(struct vos_sv_df, older);
	int rc = 0;

	for (int i = 0; rc == 0 && i <= VOS_HIST_LIST && off != 0 && !vos_hist_indexed(off); i++) {
		rc = array ? move_storage(w, off) : 0;
		if (rc == 0)
			rc = move_ref(w, off + link, &off);
		spend(w, COST_RECORD);
	}
	return rc;
}

int
vos_move_value(struct walk *w, const struct vos_krec *akey)
{
	struct vos_trim_pos *pos = w->pos;
	struct vos_seg seg;
	int rc;

	if (akey->tag == VOS_CHILD_SV || akey->child == 0)
		return move_versions(w, akey->child, false);
	while ((rc = vos_seg_find(w->t->heap, akey, pos->seg_set ? BTREE_GT : BTREE_FIRST, pos->seg,
				  &seg)) == 0) {
		struct btree_key key = btree_key_num(seg.start);

		if (!spend(w, COST_RECORD))
			return PAUSED;
		if (akey->tag == VOS_CHILD_TREE)
			rc = btree_move_path(w->t->tx, btree_at(w->t->heap, akey->child), &key,
					     w->mover, &seg.off);
		if (rc == 0)
			rc = move_versions(w, seg.off + offsetof(struct vos_seg_df, ver), true);
		if (rc != 0)
			return rc;
		pos->seg_set = true;
		pos->seg = seg.start;
	}
	return rc == -DER_NONEXIST ? 0 : rc;
}

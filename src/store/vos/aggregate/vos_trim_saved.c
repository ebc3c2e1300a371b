/*
 * Lets a pool's aggregation and compaction continue after a restart. Both walk through a container
 * in key order, in steps of one transaction each (vos_trim.h). The position of a walk is the object
 * and the dkey that it has reached.
 *
 * A step stores the position in the same transaction as its work, so after a crash everything
 * before the stored position is done. A step that changes nothing stores it only once in SAVE_STEPS
 * steps. A resumed walk starts again at the beginning of the stored dkey.
 *
 * A pool has room for the position of only one container's aggregation. If another container's
 * position is stored there, a walk overwrites it only once in SAVE_STEPS steps, so a short walk
 * never does.
 */
#include "store/vos/aggregate/vos_trim.h"

enum { SAVE_STEPS = 256 };

static int
position_put(struct vos_tx *t, struct vos_walk_df *df, const struct vos_trim_pos *pos)
{
	const struct vos_trim_level *obj = &pos->level[VOS_TRIM_OBJ];
	const struct vos_trim_level *dkey = &pos->level[VOS_TRIM_DKEY];
	uint32_t len = dkey->set && dkey->key.len <= sizeof(df->dkey) ? dkey->key.len : 0;
	int rc =
	    heap_tx_add(t->tx, heap_off(t->heap, df), offsetof(struct vos_walk_df, dkey) + len);

	if (rc != 0)
		return rc;
	df->cont_id = t->cont->id;
	df->retained = obj->retained;
	memcpy(df->obj, obj->key.buf, sizeof(df->obj));
	df->inside = obj->inside;
	df->dkey_len = (uint16_t)len;
	if (len > 0)
		memcpy(df->dkey, dkey->key.buf, len);
	return 0;
}

static int
position_get(const struct vos_walk_df *df, struct vos_trim_pos *pos)
{
	struct vos_trim_level *obj = &pos->level[VOS_TRIM_OBJ], *dkey = &pos->level[VOS_TRIM_DKEY];
	int rc = vos_keybuf_set(&obj->key, df->obj, sizeof(df->obj));

	if (rc == 0 && df->dkey_len <= sizeof(df->dkey))
		rc = vos_keybuf_set(&dkey->key, df->dkey, df->dkey_len);
	if (rc != 0)
		return rc;
	obj->set = true;
	obj->inside = df->inside != 0;
	obj->retained = df->retained;
	dkey->set = dkey->inside = dkey->key.len > 0;
	dkey->retained = UINT64_MAX; /* the dkey starts again, so no version was kept in it yet */
	return 0;
}

int
vos_trim_save(struct vos_tx *t, const struct vos_trim *trim, bool changed)
{
	struct vos_walks_df *df = vos_walks(t->pool);
	bool due = trim->step_nr % SAVE_STEPS == SAVE_STEPS - 1;
	const uint64_t epochs[] = {trim->below, trim->done_to};
	int rc;

	if (!(due || changed) || !trim->next.level[VOS_TRIM_OBJ].set)
		return 0;
	if (trim->mode == VOS_TRIM_MOVE) {
		rc = heap_tx_write(t->tx, heap_off(t->heap, df->compact_cont), t->cont->uuid,
				   sizeof(df->compact_cont));
		return rc != 0 ? rc : position_put(t, &df->compact, &trim->next);
	}
	if (trim->mode != VOS_TRIM_BELOW || trim->incomplete ||
	    t->pool->df->version < VOS_FORMAT_PAIRS ||
	    (!due && df->agg.cont_id != 0 && df->agg.cont_id != t->cont->id))
		return 0;
	rc = heap_tx_write(t->tx, heap_off(t->heap, &df->agg_below), epochs, sizeof(epochs));
	return rc != 0 ? rc : position_put(t, &df->agg, &trim->next);
}

int
vos_trim_restore(struct vos_trim *trim)
{
	const struct vos_walks_df *df = vos_walks(trim->cont->pool);

	if (trim->mode == VOS_TRIM_MOVE)
		return df->compact.cont_id == trim->cont->id
			   ? position_get(&df->compact, &trim->pos)
			   : 0;
	if (!vos_agg_is_saved(trim->cont))
		return 0;
	trim->done_to = df->agg_done_to;
	return position_get(&df->agg, &trim->pos);
}

bool
vos_agg_is_saved(const struct vos_cont *cont)
{
	const struct vos_walks_df *df = vos_walks(cont->pool);

	return df->agg.cont_id == cont->id && df->agg_below == cont->df->agg_epoch;
}

int
vos_agg_forget(struct vos_tx *t)
{
	static const uint64_t none;
	const uint64_t *id = &vos_walks(t->pool)->agg.cont_id;

	return *id == t->cont->id ? heap_tx_write(t->tx, heap_off(t->heap, id), &none, sizeof(none))
				  : 0;
}

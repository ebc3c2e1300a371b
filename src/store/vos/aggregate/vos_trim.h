/*
 * Trimming: a walk over a container (or one object, or one dkey) that drops what nobody needs, in
 * small transactions. Private to VOS.
 */
#ifndef STORE_VOS_TRIM_H
#define STORE_VOS_TRIM_H

#include "base/hlc.h"
#include "store/heap/heap_move.h"
#include "store/vos/dtx/vos_dtx_format.h"
#include "store/vos/vos_internal.h"

enum vos_trim_mode {
	VOS_TRIM_FLOOR, /* versions that the container's floor and keep do not need */
	VOS_TRIM_BELOW, /* aggregation: the same for `below`, and tombstones */
	VOS_TRIM_ALL,   /* everything */
	VOS_TRIM_MOVE,  /* nothing: compaction moves the records that the walk meets */
};

/* A key that lives across yields. */
struct vos_keybuf {
	uint8_t *buf;
	uint32_t len, cap;
};

/* How far the walk is at one level. */
struct vos_trim_level {
	bool set;          /* a key is held */
	bool inside;       /* its work is not finished; otherwise go on behind it */
	uint64_t retained; /* lowest epoch of a version that stayed beneath it so far */
	struct vos_keybuf key;
};

enum { VOS_TRIM_OBJ, VOS_TRIM_DKEY, VOS_TRIM_AKEY, VOS_TRIM_LEVELS };

struct vos_trim_pos {
	struct vos_trim_level level[VOS_TRIM_LEVELS];
	bool seg_set;
	uint64_t seg; /* segments up to this start are done */
	/* the array whose segments are all trimmed: merging goes on at this record; merged: done */
	bool merge, merged;
	uint64_t merge_at;
	/* inside a long history: versions down to this order are done; hist_done: all of them */
	bool hist_set, hist_done;
	struct vos_ord hist;
	uint64_t hist_seg; /* the segment it belongs to */
	uint8_t opid[VOS_OPID_KEY];
	uint8_t refusal[VOS_DTX_KEY];
	bool objs_done;
};

struct vos_trim {
	struct vos_cont *cont;
	enum vos_trim_mode mode;
	uint64_t below; /* VOS_TRIM_BELOW */
	uint64_t want;  /* ... as asked for; below stays under changes under way */
	/* what has not changed since this epoch needs no look; 0 = everything does */
	uint64_t clean;
	uint64_t done_to; /* at its end; lower than `below` if a kept epoch went meanwhile */
	/* scope */
	bool one_obj, one_dkey, one_akey;
	struct vos_oid oid;
	struct vos_keybuf dkey, akey;
	struct vos_trim_pos pos, next;
	struct vos_merge *merge; /* while pos.merge */
	bool incomplete;         /* not everything that could be done was done */
	uint32_t careful;        /* small steps still to be made around damage */
	uint32_t cold; /* how often the size of a step is halved, because pages are missing */
	uint32_t step_nr;
	struct heap_mover *mover; /* VOS_TRIM_MOVE */
};

int vos_trim_create(struct vos_cont *cont, enum vos_trim_mode mode, uint64_t below,
		    struct vos_trim **ret_trim);
/* Restrict a fresh one. */
int vos_trim_scope(struct vos_trim *trim, const struct vos_oid *oid, const struct vos_key *dkey);
/* Restrict a walk of VOS_TRIM_FLOOR within its dkey. */
int vos_trim_scope_akey(struct vos_trim *trim, const struct vos_key *akey);
/* One transaction. *ret_more false: the walk is over. What lies beneath damaged metadata stays, and
 * the walk is incomplete. */
int co_fn vos_trim_step(struct vos_trim *trim, bool *ret_more);

enum {
	VOS_TRIM_COST = 16,  /* of a record that is looked at, in units of a step's budget */
	VOS_TRIM_PAUSED = 1, /* result: out of budget */
};

/* Does a version go that is hidden from the next newer one on (NULL: is the newest, or is held
 * against newer ones)? */
bool vos_trim_drops(struct vos_tx *t, const struct vos_trim *trim, struct vos_ord ord,
		    const struct vos_ord *newer, const struct vos_punches *p);
/* Trim one segment, long histories included, at once. */
int vos_trim_seg(struct vos_tx *t, struct vos_trim *trim, uint64_t akey, struct vos_seg *seg,
		 const struct vos_punches *p);
/* Trim what is behind the newest version (of order top) where that is long; h->older may change.
 * len: of the segment. VOS_TRIM_PAUSED: to be continued. */
int vos_trim_hist(struct vos_tx *t, const struct vos_trim *trim, struct vos_trim_pos *pos,
		  uint32_t *budget, struct vos_hist *h, struct vos_ord top, uint64_t len,
		  const struct vos_punches *p);

/* Merging (vos_merge.c): a bounded part of the array at the position. Clears pos.merge at its end.
 */
int co_fn vos_merge_step(struct vos_trim *trim);
void vos_merge_destroy(struct vos_merge *merge);

/* Positions that survive a restart (vos_trim_saved.c). */
static inline struct vos_walks_df *
vos_walks(const struct vos_pool *pool)
{
	return heap_ptr(pool->heap, pool->df_off + HEAP_ROOT_BYTES);
}
/* At the end of a step: store trim->next, if that is due. changed: the step is logged anyway. */
int vos_trim_save(struct vos_tx *t, const struct vos_trim *trim, bool changed);
/* Put a fresh walk at its stored position, if it has one. */
int vos_trim_restore(struct vos_trim *trim);
/* Is a position of the container's present aggregation stored? */
bool vos_agg_is_saved(const struct vos_cont *cont);
/* What lies before that position needs another look, or the pass is over. */
int vos_agg_forget(struct vos_tx *t);

int vos_keybuf_set(struct vos_keybuf *kb, const void *buf, uint32_t len);
/* For walks that keep their place by key: the first child (BTREE_FIRST), or the first at or behind
 * `from`; its key is copied. -DER_NONEXIST: none. -DER_CSUM also if it would lead the walk back.
 * after: as for btree_skip_unchanged(). */
int vos_child_from(struct heap *heap, uint64_t parent, enum vos_key_kind parent_kind,
		   enum btree_kind kind, enum btree_seek how, const struct vos_keybuf *from,
		   uint64_t after, struct vos_keybuf *ret_key, uint64_t *ret_off);

/* Clients silent for longer than this are forgotten by aggregation, and so are refusals. */
#define VOS_SILENT_UNITS (24ull * 3600 * 1000000000 * HLC_UNITS_PER_NS)
/* A step of each; pos starts as zeros. */
int vos_opid_expire(struct vos_tx *t, uint64_t now, uint8_t pos[VOS_OPID_KEY], bool *ret_more);
int vos_refusal_expire(struct vos_tx *t, uint64_t now, uint8_t pos[VOS_DTX_KEY], bool *ret_more);

#endif

/* One step of trimming: what the walk over keys and the trimming of values share. */
#ifndef STORE_VOS_VOS_TRIM_WALK_H
#define STORE_VOS_VOS_TRIM_WALK_H

#include "store/vos/aggregate/vos_trim.h"

enum {
	/* What a step may cost: a record looked at, a key that is passed over, all together. */
	COST_RECORD = VOS_TRIM_COST,
	COST_SKIP = 1,
	STEP_COST = 64 * COST_RECORD,
	/* an object, a dkey, an akey, a segment and one version in it */
	CAREFUL_COST = 5 * COST_RECORD,
	CAREFUL_STEPS = 2 * STEP_COST / COST_RECORD,
	COLD_MAX = 3, /* leaves a step more than CAREFUL_COST */
	STEP_LOG_BYTES = 256 << 10,
	PAUSED = VOS_TRIM_PAUSED, /* result of the walk functions */
};

struct walk {
	uint32_t removed_nr; /* dkeys and akeys */
	struct vos_tx *t;
	struct vos_trim *trim;
	struct vos_trim_pos *pos;
	uint32_t budget;
	struct heap_mover *mover; /* NULL: nothing moves */
};

static inline bool
spend(struct walk *w, uint32_t cost)
{
	if (w->budget < cost) {
		w->budget = 0;
		return false;
	}
	w->budget -= cost;
	return true;
}

/* --- vos_trim_value.c --- */

int vos_trim_single(struct walk *w, uint64_t akey, const struct vos_krec *k,
		    const struct vos_punches *p);
int vos_trim_array(struct walk *w, uint64_t akey, const struct vos_punches *p);
/* A folded record with all that is beneath it: it stays, or goes as a whole (the caller unlinks
 * it).
 */
int vos_trim_folded(struct walk *w, int level, const struct vos_krec *k,
		    const struct vos_punches *p, bool *ret_gone);

/* --- vos_move.c --- */

/* Offer the record of a key with its punches, and its place in the parent. *off may change. */
int vos_move_obj(struct walk *w, const struct vos_key *name, uint64_t *off);
int vos_move_child(struct walk *w, uint64_t parent, enum vos_key_kind parent_kind,
		   enum btree_kind kind, const struct vos_key *name, uint64_t *off);
/* Offer the value of an akey that is not folded. */
int vos_move_value(struct walk *w, const struct vos_krec *akey);

#endif

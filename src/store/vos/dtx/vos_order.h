/*
 * Order between operations: may this be read, or written, at this epoch? Private to VOS.
 *
 * Reads and conditions must not pass an intent at or below their epoch. Writes that ask for it must
 * stay above what was read, what was committed and what is prepared where they write. Nothing here
 * yields; checks are part of the turn in which the operation looks or commits.
 */
#ifndef STORE_VOS_ORDER_H
#define STORE_VOS_ORDER_H

#include "store/vos/dtx/vos_dtx.h"

/* Is there anything to be checked? Hardly ever for plain operations. */
static inline bool
vos_order_needed(const struct vos_cont *cont, const struct vos_order *order)
{
	return __builtin_expect(cont->intents != NULL || order != NULL, 0);
}

/* The same for a change at epoch. */
static inline bool
vos_order_needed_at(const struct vos_cont *cont, const struct vos_order *order, uint64_t epoch)
{
	if (order != NULL && order->flags == VOS_ORDER_LATE)
		return cont->pool->ts != NULL || cont->intents != NULL ||
		       epoch <= cont->pool->ts_floor;
	return vos_order_needed(cont, order);
}

/* Forget what an earlier attempt found. */
void vos_order_begin(const struct vos_order *order);
/* Read the scope at epoch. -DER_INPROGRESS. */
int vos_order_read(const struct vos_cont *cont, const struct vos_scope *scope, uint64_t epoch,
		   const struct vos_order *order);
/* Write at t->ord.epoch. order may be NULL. -DER_TX_RESTART, -DER_INPROGRESS. */
int vos_order_ops(struct vos_tx *t, const struct vos_ops *ops, const struct vos_order *order);
/* Does an undecided punch stand over what updates write? What they meet there may be gone when it
 * is decided. -DER_INPROGRESS: yes. */
int vos_order_hidden(const struct vos_tx *t, const struct vos_ops *ops,
		     const struct vos_order *order);
/*
 * An intent is about to be kept. Of two with the same records either may be committed first and cut
 * the other, which no trial has seen. What that may cost is counted against both, also if nothing
 * comes of this one. -DER_INPROGRESS: a commit might not fit a log record any more.
 */
int vos_order_cuts(const struct vos_cont *cont, struct vos_intent *in,
		   const struct vos_order *order);
/* The same as vos_order_ops() for a single one. */
int vos_order_update(struct vos_tx *t, struct vos_update *up);
int vos_order_punch(struct vos_tx *t, struct vos_punch *p, const struct vos_order *order);
/* In whose name conditions raise read timestamps. */
uint64_t vos_order_owner(struct vos_cont *cont, const struct vos_order *order);

#endif

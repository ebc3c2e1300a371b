/*
 * Explicit transactions, on one target: carrying one through as its coordinator, keeping a part of
 * one as a participant. See README.md for the protocol; server/object/obj_tx.c moves the data.
 */
#ifndef SERVER_DTX_TX_H
#define SERVER_DTX_TX_H

#include "proto/object/tx_proto.h"
#include "server/dtx/dtx.h"

/* --- who takes part (tx_plan.c) --- */

/* A change or a read as the client named it. */
struct tx_item {
	daos_obj_id_t oid;
	uint32_t shard;         /* any one of its group */
	const daos_key_t *dkey; /* NULL: the whole object */
	uint32_t among;         /* a change of coded data: members that it concerns; 0: all */
	bool read;
};
/* What one target has to do of it. */
struct tx_take {
	uint32_t item;
	uint32_t shard; /* of the object, here */
	bool fence;     /* a read that another member looks at: it only has to stay as it is here */
};
struct tx_part {
	uint32_t target_id;
	uint32_t nr, cap;
	struct tx_take *take; /* in the order of items */
	uint32_t change_nr, read_nr;
	uint32_t fence_nr; /* of the reads */
};
struct tx_plan {
	uint32_t map_ver;
	uint32_t absence; /* the least dtx_absence_tolerance() of its groups */
	uint8_t wide;     /* pool_map_rack_wide() of all objects that it changes */
	uint32_t nr, cap;
	struct tx_part *part; /* the coordinator's own is the first */
	uint32_t *who;        /* as in tx_who.h */
	uint32_t who_nr;
};
/* Changes go to all members that they concern and that are not away, reads to one that sees all
 * that is committed there, or to several that see it together, and as fences to the others.
 * Item lead is a change, whose leader coordinates. -DER_STALE: that is another target.
 * -DER_AGAIN: nobody is left of a group. */
int tx_plan_create(struct dtx_svc *svc, const struct cont_shard *cont, const struct tx_item *items,
		   uint32_t nr, uint32_t lead, struct tx_plan **ret_plan);
void tx_plan_destroy(struct tx_plan *plan);

/* --- coordinator (tx_lead.c) --- */

struct dtx_tx {
	/* in, cont, head (of the client's message) and patient are filled in by the caller */
	struct dtx_change c;
	uint64_t since; /* the reads were done at it; 0: none */
	const struct tx_plan *plan;
	struct vos_update *writing; /* of the own part, from keep() until its vote */
	/* Append what a participant has to look at again (reads), or to keep. Sets their number
	 * in msg, and what of it the participant pulls from the client (direct.bulk is to be
	 * freed). */
	int (*build)(struct dtx_tx *tx, const struct tx_part *part, bool reads, struct codec_wr *w,
		     struct tx_msg *msg);
	/* The same for the coordinator's own part: tx_reads_hold(), tx_keep(). */
	int co_fn (*check)(struct dtx_tx *tx, const struct obj_head *head);
	int co_fn (*keep)(struct dtx_tx *tx, const struct obj_head *head, uint64_t *ret_clock);
};
/*
 * Carry it through. 0: committed, *ret_epoch its epoch (or that of the repetition, if it was
 * committed before). -DER_AGAIN, -DER_STALE, -DER_NO_HDL, -DER_EP_OLD: not now, repeat with the
 * same identity. Anything else is final: it did not happen and never will; -DER_TX_RESTART: because
 * somebody changed what it read.
 */
int co_fn tx_lead(struct dtx_svc *svc, struct dtx_tx *tx, uint64_t *ret_epoch);

/* --- participant (tx_keep.c) --- */

struct vos_dtx_id;
struct vos_read;
struct vos_op;
/* Have the reads stayed as they were at since, and will they until epoch? Waits for what is
 * undecided below. -DER_MISMATCH: no; -DER_AGAIN: that cannot be found out now. */
int co_fn tx_reads_hold(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
			const struct vos_read *reads, uint32_t nr, uint64_t since, uint64_t epoch);
struct tx_keep {
	const struct obj_head *head;
	const void *who; /* tx_who.h */
	uint32_t who_len;
	uint32_t map_ver; /* the coordinator's */
	struct vos_op *ops;
	uint32_t op_nr;
	struct dtx_tx
	    *own; /* NULL, or the coordinator's, which waits for its drives in tx_lead() */
};
/* Keep the changes as an intent. *ret_clock: for -DER_TX_RESTART, what would do. */
int co_fn tx_keep(struct dtx_svc *svc, struct cont_shard *cont, const struct tx_keep *k,
		  uint64_t *ret_clock);

/* --- without the coordinator (tx_adopt.c) --- */

/* Who decides about a transaction, by this map: a target id, or PLACE_NONE. */
uint32_t tx_decider(const struct cont_shard *cont, const void *who, uint32_t who_len,
		    uint32_t attempt_ver);
struct vos_dtx_info;
/* Is the intent of a transaction that cannot commit before a member of one of its groups has
 * returned or resynced? */
bool tx_awaits_group(const struct cont_shard *cont, const struct vos_dtx_info *info);
/* The coordinator calls this before it tells anybody to abort the attempt that it holds. */
int co_fn tx_abandon(struct cont_shard *cont, const struct vos_dtx_id *id);
/* Decide one that is found here as an intent. 0: it is decided, or there is none; *ret_tx false: it
 * is no transaction. leading: by who carries it through here, between two attempts. -DER_AGAIN. */
int co_fn tx_adopt(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id,
		   bool leading, bool *ret_tx);

#endif

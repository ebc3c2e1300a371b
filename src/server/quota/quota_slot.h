/*
 * A slot is a target's record of one account, which is a container or a project directory. It has
 * the usage that the target has reported to its engine, and the allowance that it has drawn from it
 * (quota.h). Private to this folder.
 */
#ifndef SERVER_QUOTA_SLOT_H
#define SERVER_QUOTA_SLOT_H

#include "server/quota/quota.h"

/* The entries that a member has missed while it was down. */
struct quota_absent {
	uint32_t target_id;
	int64_t entries;
};

struct quota_slot {
	struct quota_node node;
	struct vos_usage told; /* the usage that was reported to the engine */
	uint64_t listing_nr;   /* the listing of its pool in which it was last read */
	struct list uncounted; /* in its pool's list, or empty */
	struct list active;
	struct quota_absent *absent;
	uint32_t absent_nr, absent_cap;
	uint32_t refs;                       /* its tickets, and its draws under way */
	uint64_t owed[QUOTA_UNIT_NR];        /* drawn, and not yet reported as returned or spent */
	uint64_t written_off[QUOTA_UNIT_NR]; /* reported as spent while tickets still held it */
	/* Each call of quota_collect() resets the following fields. */
	/* The version of the limits for which `unlimited`, `blocked` and `left` are valid. 0: they
	 * are not. */
	uint64_t version;
	bool unlimited[QUOTA_UNIT_NR], blocked;
	uint64_t left[QUOTA_UNIT_NR], spent[QUOTA_UNIT_NR];
	uint64_t settled[QUOTA_UNIT_NR]; /* what was spent before ops->settle() */
	uint64_t stale[QUOTA_UNIT_NR];   /* what was left over under older limits, or from grants */
};

/* Find or create an account's slot. NULL: there is no memory. */
struct quota_slot *quota_slot_get(struct quota_target *qt, const struct quota_key *key);

/* Count a new or removed entry for the group's members that are down. It is a vos_entry_fn, whose
 * arg is the quota_target. */
void quota_absent_note(void *arg, const struct vos_pool *vos, const uuid_t cont,
		       const struct vos_oid *oid, int64_t entries);
/* Return these entries plus those that absent members have missed. */
uint64_t quota_absent_add(const struct quota_slot *slot, uint64_t entries);
/* Forget the members that the shard's map no longer waits for. Returns true if figures may have
 * changed. */
bool quota_absent_follow(struct quota_target *qt, const struct pool_shard *shard);

/* End the reservations whose lease has run out by then. */
void quota_reservations_expire(struct quota_target *qt, uint64_t now_ns);
/* Return the space that grants and reservations hold in the pool. */
struct reserve_space quota_space_reserved(struct quota_target *qt, const struct pool_shard *pool);

/* For a mount's grant: raise the ticket to at most `amount`, and lower `amount` to what the ticket
 * then holds. -DER_QUOTA_LIMIT: the account is blocked. */
int co_fn quota_take_spare(struct quota_target *qt, const struct cont_shard *cont, uint32_t project,
			   uint64_t deadline_ns, struct quota_ticket *ticket,
			   uint64_t amount[QUOTA_UNIT_NR]);
/* Lower a ticket to at most `keep`. Of the difference, up to `unused` goes back to the allowance,
 * and the rest counts as spent. */
void quota_trim(struct quota_ticket *ticket, const uint64_t keep[QUOTA_UNIT_NR],
		const uint64_t unused[QUOTA_UNIT_NR]);

void quota_grants_init(struct quota_target *qt);
void quota_grants_fini(struct quota_target *qt);
struct reserve_space quota_space_granted(const struct quota_target *qt,
					 const struct pool_shard *pool);
/* Just after a restart, the target does not know what it had granted. Return n if up to 1/n of each
 * tier may have been granted, and otherwise 0. */
uint32_t quota_grants_unknown(struct quota_target *qt, const struct pool_shard *pool);

#endif

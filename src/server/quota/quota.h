/*
 * Usage and quotas on one target (README.md). An account is a container or a project directory. The
 * engine holds an allowance for each account with a limit, and its targets draw from that before
 * they write. Everything here runs on the target's xstream.
 */
#ifndef SERVER_QUOTA_H
#define SERVER_QUOTA_H

#include "proto/object/reserve_proto.h"
#include "proto/quota_defs.h"
#include "proto/quota_key.h"
#include "runtime/xs.h"
#include "server/cont/cont_shard.h"
#include "store/vos/usage/vos_usage.h"

/* A target asks its engine for a part of an account's allowance. */
struct quota_draw {
	struct quota_key key;
	uint64_t version; /* of the pool's limits, as the target knows it */
	uint64_t need[QUOTA_UNIT_NR];
	uint64_t deadline_ns;
	/* The draw is for a mount's grant. It gets at most `need`, and only what no update waits
	 * for. */
	bool spare;
	/* The answer. If `need` is all zeros, the engine answers at once, even if it has not heard
	 * from the service yet. */
	uint64_t got[QUOTA_UNIT_NR]; /* at least need, or QUOTA_UNLIMITED */
	bool blocked;                /* as in Quota.Grant */
};

struct quota_target_ops {
	/* Draw from the engine's allowance. -DER_QUOTA_LIMIT; -DER_AGAIN: there was no decision in
	 * time. */
	int co_fn (*draw)(void *arg, struct quota_draw *draw);
	/* Have the other members enter the updates that this target has committed, and so count
	 * them. */
	void co_fn (*settle)(void *arg);
	/* Is the target in this pool's layout, so that what it stores counts? */
	bool (*counts)(void *arg, const struct pool_map *map);
	/* If this target is the first live member of the shard's group, list the members that are
	 * down. Returns their number. */
	uint32_t (*down_members)(void *arg, const uuid_t pool, const uuid_t cont,
				 const struct vos_oid *oid, uint32_t ret_ids[PLACE_SHARD_MAX]);
	/* Tell whether a client must repeat its update, because space is being freed. The update
	 * has reserved `taken`, or with `refused` has failed to. */
	bool co_fn (*puts_off)(void *arg, const struct cont_shard *cont, const struct vos_io *io,
			       struct reserve_space taken, bool refused);
};

struct quota_target {
	struct pool_tab *shards;
	const struct quota_target_ops *ops;
	void *ops_arg;
	_Atomic bool *changed; /* set when quota_collect() has something to do */
	struct htable slots;   /* a struct quota_slot for each account */
	bool has_absent;       /* some slot may count for absent members */
	struct list active;    /* the slots that were charged since the last collection */
	struct list pools;
	struct list reservations;
	/* quota_grant.c: */
	struct htable grants_by_session;
	struct list grants, granting_pools;
	struct xs_timer grant_timer; /* armed while there are grants */
	uint64_t serving_ns;         /* when it got its first update, or 0 */
};

void quota_target_init(struct quota_target *qt, struct pool_tab *shards, _Atomic bool *changed,
		       const struct quota_target_ops *ops, void *ops_arg);
void quota_target_fini(struct quota_target *qt);

/* --- charging updates (quota_charge.c) --- */

static inline bool
quota_applies(const struct cont_shard *cont)
{
	return cont->pool->settings.quota_version != 0;
}

/* What an update has taken from the allowance of one account. Initialize it with zeros. */
struct quota_ticket {
	struct quota_slot *slot;
	uint64_t taken[QUOTA_UNIT_NR];
};

/* Take need from the allowance, or wait for more. If need is all zeros, it only asks whether the
 * account is blocked. Errors as for ops->draw(). */
int co_fn quota_take(struct quota_target *qt, const struct cont_shard *cont, uint32_t project,
		     const uint64_t need[QUOTA_UNIT_NR], uint64_t deadline_ns,
		     struct quota_ticket *ret_ticket);
/* Return the ticket of an update that has ended. begun: it may have stored something, so the amount
 * counts as spent. */
void quota_put(struct quota_ticket *ticket, bool begun);

/* --- space and quota that a client has set aside (quota_reserve.c) --- */

/* Serve the request. *ret_space is its reply. */
int co_fn quota_reserve(struct quota_target *qt, struct cont_shard *cont,
			const struct obj_reserve *m, uint64_t deadline_ns,
			struct reserve_space *ret_space);
/* Take a ticket from the client's reservation, in place of quota_take(). Returns false if the
 * client has not reserved that much. */
bool quota_take_reserved(struct quota_target *qt, const struct cont_shard *cont,
			 const uint64_t client[2], uint32_t project,
			 const uint64_t need[QUOTA_UNIT_NR], struct quota_ticket *ret_ticket);
/* Call vos_update_begin() for a client's update, on any member. The result is also -DER_NOSPACE if
 * the update would take what others have reserved, and -DER_AGAIN if the target does not know that
 * yet. -DER_UPDATE_AGAIN: EC aggregation is freeing space. */
int co_fn quota_update_begin(struct quota_target *qt, const struct cont_shard *cont,
			     const struct obj_head *head, struct vos_cont *vos,
			     const struct vos_io *io, struct vos_update **ret_up);
/* Repeat that check for a staged update that is about to be prepared, because its blocks have
 * counted as free meanwhile. */
int quota_staged_check(struct quota_target *qt, const struct cont_shard *cont,
		       const struct obj_head *head, const struct vos_io *staged);

/* --- room for the changes that mounts delay (quota_grant.c) --- */

enum quota_change_kind {
	QUOTA_DIRECT,
	QUOTA_DELAYED, /* it comes under a holder's session, whose grants may have lapsed */
	QUOTA_GRANTED, /* delayed, and that session has lately got a grant of quota here */
};

/* Serve RESERVE_GRANT. */
int co_fn quota_grant(struct quota_target *qt, const struct cont_shard *cont,
		      const struct obj_reserve *m, struct grant_amount *ret_granted);
/* Classify the change whose request has this head. */
enum quota_change_kind quota_change_kind(const struct quota_target *qt,
					 const struct cont_shard *cont,
					 const struct obj_head *head);

/* --- telling the engine (quota_collect.c) --- */

/* What has happened to an account on this target since the last collection. */
struct quota_change {
	struct quota_key key;
	int64_t scm_bytes, nvme_bytes, entries, uncounted;
	uint64_t returned[QUOTA_UNIT_NR], spent[QUOTA_UNIT_NR];
};
struct quota_changes {
	struct quota_change *v; /* the caller frees it */
	uint32_t nr, cap;
};

/* Append the changes, and give back all allowance that no running update has taken. What cannot be
 * read now comes with a later call. One call runs at a time. */
void co_fn quota_collect(struct quota_target *qt, struct quota_changes *changes);

#endif

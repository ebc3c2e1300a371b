/* Between the files of server/dtx. */
#ifndef SERVER_DTX_INTERNAL_H
#define SERVER_DTX_INTERNAL_H

#include <daos_errno.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/invariant.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/leases.h"
#include "proto/object/obj_text.h"
#include "proto/opcodes.h"
#include "runtime/xs.h"
#include "server/dtx/dtx.h"

enum {
	DTX_TELL_MS = 10,        /* decisions wait this long for company, */
	DTX_RIDE_MS = 500,       /* and those that free no space this long for a prepare request */
	DTX_UNTOLD_MAX = 1024,   /* decisions that wait on one leader */
	DTX_TELL_NR = 256,       /* decisions of one message */
	DTX_ASK_AGE_MS = 1000,   /* intents older than this are asked about */
	DTX_SETTLE_PAUSE_MS = 5, /* between questions about those that must be decided */
	DTX_ASK_MS = 5000,       /* deadline of a question */
	DTX_REST_MS = 500,       /* what is left to tell when the service stops */
	DTX_ATTEMPTS_MAX = 8,    /* of one request, before its client is told to repeat */
};

/* For debugging: an attempt (struct vos_dtx_ref) is `what` here from now on, or why it is not. */
#define dtx_log_state(ref, what, rc)                                                               \
	log_debug(CHANGE_F ": %s%s%s%s", CHANGE_P(&(ref)->id, (ref)->attempt),                     \
		  (rc) == 0 ? "" : "not ", what, (rc) == 0 ? "" : ": ",                            \
		  (rc) == 0 ? "" : err_name(rc))

/* --- dtx.c --- */
/* Where the members of the group of a shard are; the caller's map stays referenced as long as it
 * holds the container. -DER_AGAIN: no map. -DER_INVAL: no such group. */
struct dtx_group {
	struct oclass_shape shape;
	uint32_t first; /* shard number of member 0 */
	struct place_shard members[PLACE_SHARD_MAX];
};
/* place_group(), but a vacant member has no target id: its last owner is no member any more. */
int dtx_place(const struct pool_map *map, daos_obj_id_t oid, const struct oclass_shape *shape,
	      uint32_t group, struct place_shard *ret_members);
int dtx_group_of(const struct cont_shard *cont, daos_obj_id_t oid, uint32_t shard,
		 struct dtx_group *ret_group);
/* The member that leads changes of the dkey (NULL: of the whole object) by this map, or PLACE_NONE;
 * of those in the mask (0: all), who decides about a change that concerns only them. */
static inline uint32_t
dtx_leader_of(const struct dtx_group *group, daos_obj_id_t oid, const void *dkey, size_t len,
	      uint32_t among)
{
	return place_leader_now(oid, &group->shape, dkey, len, group->members, among);
}
static inline bool
dtx_concerns(uint32_t among, uint32_t member)
{
	return among == 0 || (member < 32 && (among >> member & 1));
}
/* Does it take part in changes? */
static inline bool
dtx_takes_part(const struct place_shard *member)
{
	return !member->absent || member->behind;
}
enum dtx_self {
	DTX_SELF_LIVE,
	DTX_SELF_BEHIND, /* takes part in changes, lacks older ones */
	DTX_SELF_AWAY,   /* by the map, which is about to change */
};
enum dtx_self dtx_self_of(struct dtx_svc *svc, struct pool_shard *pool, uint32_t *ret_up_ver);
/* Is the intent from before an absence that this target has yet to resync in all groups that it
 * changes here, because those belong to gaps? */
struct vos_dtx_info;
bool dtx_in_gap(const struct cont_shard *cont, const struct vos_dtx_info *info);
/* The record of the shard's owner that counts in its group. */
struct map_target dtx_owner_of(const struct cont_shard *cont, const struct vos_oid *oid);
/* Have the container known (struct cont_shard). */
int co_fn dtx_know(struct dtx_svc *svc, struct cont_shard *cont);
/* The endpoint of a target; referenced. */
int dtx_peer(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	     struct rpc_peer **ret_peer);
bool dtx_is_self(const struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id);

/* --- dtx_lead.c --- */
struct dtx_change *dtx_active_find(struct dtx_svc *svc, const struct cont_shard *cont,
				   const uint64_t client[2], uint64_t seq);
/* A transaction under way. */
void dtx_active_enter(struct dtx_svc *svc, struct dtx_change *c);
void dtx_active_leave(struct dtx_svc *svc, struct dtx_change *c);
/* What a member that asks is told. */
int co_fn dtx_state_of(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
		       uint8_t *ret_state);

/* --- dtx_tell.c --- */
/* Tell a target, some time soon, that a change was committed. Best effort: who is not told asks. */
void dtx_tell(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	      const struct dtx_ref *ref);
/* The same for a change that can wait for the next prepare request to that target. */
void dtx_tell_later(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
		    const struct dtx_ref *ref);
/* Is that commit still waiting for a prepare request? */
bool dtx_is_untold(const struct dtx_svc *svc, const struct dtx_ref *ref);
/* A prepare request, which carries the waiting commits. */
struct dtx_prepare {
	struct rpc_call call;
	uint8_t *commits;
	size_t commits_len;
};
/* rpc_call_start() and rpc_call_wait() for it. first is the free piece before the call's body. */
int co_fn dtx_prepare_start(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			    struct rpc_peer *peer, struct dtx_prepare *p, struct iovec *first);
int co_fn dtx_prepare_wait(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			   struct dtx_prepare *p);
void dtx_tell_now(struct dtx_svc *svc);
void co_fn dtx_tell_run(struct dtx_svc *svc);
/* Tell all that is left; waits a moment for it to arrive. */
void co_fn dtx_tell_rest(struct dtx_svc *svc);
void dtx_tell_fini(struct dtx_svc *svc);
/* One message; states: room for nr, or NULL. map_ver: of who speaks. */
int co_fn dtx_resolve_call(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			   uint8_t verb, struct dtx_ref *refs, uint32_t nr, uint32_t map_ver,
			   uint64_t deadline_ns, uint8_t *states);

/* --- dtx_settle.c --- */
/* There may be intents to ask about. */
void dtx_intents_there(struct dtx_svc *svc, struct cont_shard *cont);
/* Is this intent from before we were away, and ours to drop or commit before we are live? */
struct vos_dtx_ref;
bool co_fn dtx_is_stale(struct dtx_svc *svc, const struct cont_shard *cont, struct vos_cont *vos,
			const struct vos_dtx_ref *ref);
/* As dtx_keep(), of what was kept at another epoch before. */
int co_fn dtx_keep_moved(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
			 uint32_t map_ver, uint64_t before, uint64_t *ret_clock);

/* --- dtx_adopt.c --- */
struct vos_dtx_info;
/* Decide what a former leader left, found here as an intent; 0: it is decided. -DER_AGAIN.
 * -DER_CSUM: it is, but what is here of the index is damaged, and the intent stays. */
int co_fn dtx_adopt(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id);
/* The same, of a single change, when its leader cannot say what came of it: by what the others
 * have, as if the leader was away. Several may do this at a time, and come to the same end. */
int co_fn dtx_adopt_instead(struct dtx_svc *svc, struct cont_shard *cont,
			    const struct vos_dtx_id *id);
/* What is kept with the intent of a change of coded data: whom it concerns. In the place of the
 * target that a transaction names first is none. */
struct dtx_part {
	uint32_t none; /* PLACE_NONE */
	uint32_t among;
};
/* Is this of a change of one group? Not of a transaction. ret_among: whom it concerns. */
bool dtx_of_group(const struct vos_dtx_info *info, uint32_t *ret_among);
/* Who decides about an intent by this map: the leader's target id, or PLACE_NONE. */
uint32_t dtx_decider(const struct cont_shard *cont, const struct vos_dtx_info *info);
/* What a leader is told that collects. */
int co_fn dtx_collected(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
			uint8_t *ret_state);
/* ... and one that does not know whether a change was done before: COMMITTED, ACTIVE (not decided
 * yet), or UNKNOWN: no attempt by an older map ever will be. */
int co_fn dtx_sought(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
		     uint8_t *ret_state);
struct vos_dtx_ref dtx_vos_ref(const struct dtx_ref *ref);
struct dtx_ref dtx_wire_ref(const struct vos_dtx_ref *ref);

/* --- dtx_settle.c --- */
void dtx_resolve_handle(struct rpc_in *in, void *arg);
void co_fn dtx_ask_run(struct dtx_svc *svc);

static inline struct vos_dtx_id
dtx_change_id(const struct dtx_change *c)
{
	return (struct vos_dtx_id){
	    .client = {c->head->client[0], c->head->client[1]},
	    .seq = c->head->seq,
	};
}

#endif

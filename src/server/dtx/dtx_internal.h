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
#include "server/dtx/dtx_group.h"
#include "server/dtx/dtx_resolve.h"

enum {
	DTX_TELL_MS = 10,      /* decisions wait this long for company, */
	DTX_RIDE_MS = 500,     /* and those that free no space this long for a prepare request */
	DTX_UNTOLD_MAX = 1024, /* decisions that wait on one leader */
	DTX_TELL_NR = 256,     /* decisions of one message */
	DTX_ASK_AGE_MS = 1000, /* intents older than this are asked about */
	DTX_REST_MS = 500,     /* what is left to tell when the service stops */
	DTX_ATTEMPTS_MAX = 8,  /* of one request, before its client is told to repeat */
};

/* --- dtx_lead.c --- */
struct dtx_change *dtx_active_find(struct dtx_svc *svc, const struct cont_shard *cont,
				   const uint64_t client[2], uint64_t seq);
/* A transaction under way. */
void dtx_active_enter(struct dtx_svc *svc, struct dtx_change *c);
void dtx_active_leave(struct dtx_svc *svc, struct dtx_change *c);

/* --- dtx_tell.c --- */
/* Tell a target, some time soon, that a change was committed. Best effort: who is not told asks. */
void dtx_tell(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
	      const struct dtx_ref *ref);
/* The same for a change that can wait for the next prepare request to that target. */
void dtx_tell_later(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
		    const struct dtx_ref *ref);
/* Is that commit still waiting for a prepare request? */
bool dtx_is_untold(const struct dtx_svc *svc, const struct dtx_ref *ref);
void dtx_tell_now(struct dtx_svc *svc);
void co_fn dtx_tell_run(struct dtx_svc *svc);
void dtx_tell_fini(struct dtx_svc *svc);

/* --- dtx_settle.c --- */
/* Is this intent from before we were away, and ours to drop or commit before we are live? */
bool co_fn dtx_is_stale(struct dtx_svc *svc, const struct cont_shard *cont, struct vos_cont *vos,
			const struct vos_dtx_ref *ref);
/* As dtx_keep(), of what was kept at another epoch before. */
int co_fn dtx_keep_moved(struct dtx_svc *svc, struct cont_shard *cont, const struct obj_head *head,
			 uint32_t map_ver, uint64_t before, uint64_t *ret_clock);

/* --- dtx_adopt.c --- */
/* What is kept with the intent of a change of coded data: whom it concerns. In the place of the
 * target that a transaction names first is none. */
struct dtx_part {
	uint32_t none; /* PLACE_NONE */
	uint32_t among;
};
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

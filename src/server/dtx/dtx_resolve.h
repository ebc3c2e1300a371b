/*
 * Sends the outcomes of prepared transactions to the other members of a group, and finds out the
 * outcomes that this target has missed. A prepared transaction is also called an intent.
 */
#ifndef SERVER_DTX_RESOLVE_H
#define SERVER_DTX_RESOLVE_H

#include "base/err.h"
#include "base/log.h"
#include "proto/object/obj_text.h"
#include "server/dtx/dtx.h"

enum {
	DTX_SETTLE_PAUSE_MS = 5, /* between two questions about an outcome that is needed */
	DTX_ASK_MS = 5000,       /* deadline of a question */
};

/* Log for debugging that an attempt (struct vos_dtx_ref) has entered the state `what` on this
 * target, or why it has not. */
#define dtx_log_state(ref, what, rc)                                                               \
	log_debug(CHANGE_F ": %s%s%s%s", CHANGE_P(&(ref)->id, (ref)->attempt),                     \
		  (rc) == 0 ? "" : "not ", what, (rc) == 0 ? "" : ": ",                            \
		  (rc) == 0 ? "" : err_name(rc))

struct vos_dtx_info;
struct vos_dtx_ref;
/* Get the state of an attempt, as the answer to a member that asks for it. */
int co_fn dtx_state_of(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
		       uint8_t *ret_state);
/* A prepare request. It also carries the commits that this leader has yet to send to that
 * member. */
struct dtx_prepare {
	struct rpc_call call;
	uint8_t *commits;
	size_t commits_len;
};
/* Send a prepare request and wait for its reply, like rpc_call_start() and rpc_call_wait(). `first`
 * is an unused iovec just before the call's body. */
int co_fn dtx_prepare_start(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			    struct rpc_peer *peer, struct dtx_prepare *p, struct iovec *first);
int co_fn dtx_prepare_wait(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			   struct dtx_prepare *p);
/* Send all commits that are still waiting, and wait a moment for them to arrive. */
void co_fn dtx_tell_rest(struct dtx_svc *svc);
/* Send one message about nr attempts to a target. `states` receives their states, and may be NULL.
 * map_ver is the sender's map version. */
int co_fn dtx_resolve_call(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			   uint8_t verb, struct dtx_ref *refs, uint32_t nr, uint32_t map_ver,
			   uint64_t deadline_ns, uint8_t *states);
/* Note that the container may have prepared transactions whose outcome this target must ask for. */
void dtx_intents_there(struct dtx_svc *svc, struct cont_shard *cont);
/* Take over and decide a transaction that a former leader has left prepared on this target. 0: it
 * is decided. -DER_AGAIN: try again later. -DER_CSUM: it is decided, but stays prepared here
 * because the local index is corrupt. */
int co_fn dtx_adopt(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id);
/* Like dtx_adopt(), for an update of one group whose leader cannot tell the outcome. The other
 * members' states decide, as if the leader were down. Several members may do this at once, and all
 * reach the same outcome. */
int co_fn dtx_adopt_instead(struct dtx_svc *svc, struct cont_shard *cont,
			    const struct vos_dtx_id *id);
/* Tell whether this is an update of one group, and not a multi-object transaction. *ret_among is
 * the mask of its participants. */
bool dtx_of_group(const struct vos_dtx_info *info, uint32_t *ret_among);
struct dtx_ref dtx_wire_ref(const struct vos_dtx_ref *ref);

#endif

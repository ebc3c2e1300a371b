/* Passing on and finding out the outcomes of prepared transactions, for the modules above. */
#ifndef SERVER_DTX_RESOLVE_H
#define SERVER_DTX_RESOLVE_H

#include "base/err.h"
#include "base/log.h"
#include "proto/object/obj_text.h"
#include "server/dtx/dtx.h"

enum {
	DTX_SETTLE_PAUSE_MS = 5, /* between questions about those that must be decided */
	DTX_ASK_MS = 5000,       /* deadline of a question */
};

/* For debugging: an attempt (struct vos_dtx_ref) is `what` here from now on, or why it is not. */
#define dtx_log_state(ref, what, rc)                                                               \
	log_debug(CHANGE_F ": %s%s%s%s", CHANGE_P(&(ref)->id, (ref)->attempt),                     \
		  (rc) == 0 ? "" : "not ", what, (rc) == 0 ? "" : ": ",                            \
		  (rc) == 0 ? "" : err_name(rc))

struct vos_dtx_info;
struct vos_dtx_ref;
/* What a member that asks is told. */
int co_fn dtx_state_of(struct dtx_svc *svc, struct cont_shard *cont, const struct dtx_ref *ref,
		       uint8_t *ret_state);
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
/* Tell all that is left; waits a moment for it to arrive. */
void co_fn dtx_tell_rest(struct dtx_svc *svc);
/* One message; states: room for nr, or NULL. map_ver: of who speaks. */
int co_fn dtx_resolve_call(struct dtx_svc *svc, const struct cont_shard *cont, uint32_t target_id,
			   uint8_t verb, struct dtx_ref *refs, uint32_t nr, uint32_t map_ver,
			   uint64_t deadline_ns, uint8_t *states);
/* There may be intents to ask about. */
void dtx_intents_there(struct dtx_svc *svc, struct cont_shard *cont);
/* Decide what a former leader left, found here as an intent; 0: it is decided. -DER_AGAIN.
 * -DER_CSUM: it is, but what is here of the index is damaged, and the intent stays. */
int co_fn dtx_adopt(struct dtx_svc *svc, struct cont_shard *cont, const struct vos_dtx_id *id);
/* The same, of a single change, when its leader cannot say what came of it: by what the others
 * have, as if the leader was away. Several may do this at a time, and come to the same end. */
int co_fn dtx_adopt_instead(struct dtx_svc *svc, struct cont_shard *cont,
			    const struct vos_dtx_id *id);
/* Is this of a change of one group? Not of a transaction. ret_among: whom it concerns. */
bool dtx_of_group(const struct vos_dtx_info *info, uint32_t *ret_among);
struct dtx_ref dtx_wire_ref(const struct vos_dtx_ref *ref);

#endif

/*
 * Long writes in two steps (README.md). A piece is the part of a write that lies in one chunk. The
 * members of its group first stage their parts of it, which puts them on the drives where no reader
 * sees them. One transaction, a window, then commits consecutive pieces together.
 */
#ifndef SERVER_WINDOW_H
#define SERVER_WINDOW_H

#include "proto/object/tx_proto.h"
#include "proto/object/window_proto.h"
#include "server/object/obj_internal.h"

/* --- staged.c: a target's own parts --- */

/* What only the leader of a piece knows. */
struct staged_lead {
	bool is_leader;
	uint32_t members;       /* as in struct piece_state */
	uint64_t replica_bytes; /* of partial stripes, which EC aggregation has to encode */
};

/* Stage this target's part of a piece, until a window takes it. `up` has its data, and the caller
 * must not use it afterwards. map_ver is the version of the map by which the leader has divided the
 * piece among the members. */
[[nodiscard]] int co_fn obj_staged_add(struct obj_svc *svc, const struct obj_rw *m,
				       uint32_t map_ver, struct staged_lead lead,
				       struct vos_update *up);
/* Tell the coordinator that a piece will not be staged. epoch is that at which it is stored, or 0
 * if it has failed. */
void obj_piece_ended(struct obj_svc *svc, uint64_t id, uint64_t epoch);

/* Take the part that a change of a window names for this shard. The caller prepares or cancels
 * *ret_up, also after an error. WINDOW_LOST: the part is not here. */
[[nodiscard]] int obj_staged_take(struct obj_svc *svc, const struct cont_shard *cont,
				  const struct obj_head *window, const struct obj_rw *change,
				  uint32_t shard, struct vos_update **ret_up,
				  struct staged_lead *ret_lead);

/* Serve a request of this target's own coordinator. ret_states has room for m->nr. */
int co_fn obj_staged_serve(struct obj_svc *svc, const struct staged_req *m,
			   struct piece_state *ret_states);

/* --- window.c: the transaction --- */

/* Check a change of a window that has just been decoded. */
int obj_window_change_check(const struct obj_rw *change);
/* Coordinator: ask the leaders what has become of the pieces, and raise the clock above theirs.
 * WINDOW_NOT_READY: some piece is neither staged nor stored. */
int co_fn obj_window_ask(struct obj_svc *svc, const struct cont_shard *cont,
			 const struct obj_rw *const *changes, uint32_t nr, bool waits,
			 struct piece_state *ret_states);
/* Coordinator: have all members free what they have staged of the pieces. */
void co_fn obj_window_drop(struct obj_svc *svc, const struct cont_shard *cont,
			   const struct obj_rw *const *changes, uint32_t nr);
/* Participant: may it prepare this change of a window? The change has this target's shard. */
int obj_window_admit(struct obj_svc *svc, const struct cont_shard *cont,
		     const struct obj_head *window, const struct obj_rw *change, bool is_leader);

#endif

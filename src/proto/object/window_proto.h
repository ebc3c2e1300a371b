/*
 * Windows: transactions that commit staged pieces of a write (server/object/window/README.md).
 *
 * The client sends OPC_TX_COMMIT with tx_msg.window. Each change is an update without data, whose
 * `stage` names a piece. Beside the statuses of a transaction, it can get those below.
 */
#ifndef PROTO_WINDOW_PROTO_H
#define PROTO_WINDOW_PROTO_H

#include <daos_errno.h>

#include "base/codec.h"

enum {
	/* Only for TX_WINDOW_EARLY: the coordinator has not attempted it. The client waits for the
	 * answers to the pieces, and commits the staged ones under the same request id. */
	WINDOW_NOT_READY = -DER_BUSY,
	/* Final: some staged data is gone, so the client stages the pieces again. */
	WINDOW_LOST = -DER_MISMATCH,
	/* Final: a truncation may have removed an earlier part of the write. */
	WINDOW_CUT = -DER_VOS_PARTIAL_UPDATE,
};

enum { WINDOW_PIECES_MAX = 64 };

/* --- OPC_OBJ_STAGED, from the coordinator of a window --- */

enum staged_verb : uint8_t {
	STAGED_ASK,   /* to a leader: what has become of these pieces? */
	STAGED_AWAIT, /* the same, but it waits for those that are on their way */
	STAGED_DROP,  /* to a member; the reply has no body */
	STAGED_VERB_NR,
};

struct staged_req {
	enum staged_verb verb;
	uint32_t nr;
	uint64_t ids[WINDOW_PIECES_MAX];
};

/* The reply has one of these for each id. If a piece is neither staged nor stored, the status is
 * WINDOW_NOT_READY instead. */
struct piece_state {
	bool is_staged;   /* false: it was an overwrite, and is stored */
	uint64_t epoch;   /* as in struct obj_stage, or that at which it is stored */
	uint32_t members; /* a mask of those that have staged a part; 0: all of its group */
};

enum { STAGED_MSG_BYTES = 16 + WINDOW_PIECES_MAX * 16 }; /* of a request or a reply, at most */

void staged_req_encode(struct codec_wr *w, const struct staged_req *m);
int staged_req_decode(const uint8_t *buf, size_t len, struct staged_req *ret_m);
void piece_states_encode(struct codec_wr *w, const struct piece_state *states, uint32_t nr);
int piece_states_decode(const uint8_t *buf, size_t len, struct piece_state *ret_states,
			uint32_t nr);

#endif

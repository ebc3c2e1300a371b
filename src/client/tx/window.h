/*
 * Committing the pieces of a large write in order. The pieces are sent in parallel and staged: the
 * targets keep them without showing them. A window is a series of them that one commit makes
 * visible (server/object/window/README.md).
 */
#ifndef CLIENT_TX_WINDOW_H
#define CLIENT_TX_WINDOW_H

#include "client/object/obj.h"
#include "proto/object/tx_proto.h"
#include "proto/object/window_proto.h"

/* An update that has been sent with obj_io.stage_id. */
struct window_piece {
	uint64_t id;
	uint64_t dkey;
	daos_iod_t iod;
	struct obj_span span;
	uint64_t name; /* as in struct obj_io */
};

/* The most extents that the pieces of a window have together, so that the commit fits into a
 * message. */
enum { WINDOW_RECX_MAX = 1024 };

struct window {
	struct op *op;
	struct obj *obj;
	struct op_ident ident; /* the caller begins and ends it */
	uint64_t uncut_since;  /* as in struct obj_rw */
	uint32_t nr;
	struct window_piece pieces[WINDOW_PIECES_MAX]; /* in the order of the array */
	uint64_t epoch;                                /* that of the commit, or a later one */
	uint64_t doubt_epoch;                          /* as in struct obj_rpc */
};

/* Commit a window whose pieces may still be on their way. This sends one request at most.
 * WINDOW_NOT_READY: nothing has happened. -DER_TX_UNCERTAIN: the outcome is not known, and the
 * caller has to call window_commit() with the same pieces. */
[[nodiscard]] int co_fn window_commit_early(struct window *w);
/* Commit a window whose pieces are all staged. */
[[nodiscard]] int co_fn window_commit(struct window *w);
/* Have the targets free what they have staged for a window that is not committed. */
void co_fn window_drop(struct window *w);

#endif

/*
 * Transaction handles: what stands behind the `th` of object, array and key-value calls.
 */
#ifndef CLIENT_TX_H
#define CLIENT_TX_H

#include <stdatomic.h>
#include <stdint.h>

#include "client/cont/cont.h"

enum tx_kind {
	TX_SNAP, /* reads at a fixed epoch, no changes */
	TX_RW,   /* a transaction: tx_rw.h */
};

struct tx {
	enum tx_kind kind;
	struct client *client;
	struct cont *cont;       /* counted */
	uint64_t epoch;          /* reads are done at it; 0: not known yet */
	uint64_t waits_since_ns; /* as in struct obj_head */
	bool view; /* it only reads: engines are asked to keep what was there at the epoch */
};

/* A handle for tx, which is freed by free_fn with its last use; on failure it stays the caller's.
 */
int tx_publish(struct tx *tx, void (*free_fn)(void *tx), daos_handle_t *th);
/* The transaction behind a handle, pinned until tx_hdl_put(); NULL if it is none. */
struct tx *tx_hdl_get(struct client *client, daos_handle_t th);
void tx_hdl_put(struct client *client, daos_handle_t th);
#define TX_PIN(var, client, hdl)                                                                   \
	PIN(tx, var, handle_pin(client_handles(client), hdl, DAOS_HTYPE_TX))

/*
 * Make op part of the transaction: the first thing that an operation with a th does. From now on
 * op->tx and op->epoch say what is to be done; DAOS_TX_NONE leaves them 0. change: the operation
 * wants to change something. -DER_NO_HDL, -DER_INVAL (a transaction of another container),
 * -DER_NO_PERM (it may only read).
 */
int tx_join(struct op *op, const struct cont *cont, daos_handle_t th, bool change);
/* The same check for calls that make no request. */
int tx_check(struct client *client, const struct cont *cont, daos_handle_t th, bool change);

/* The epoch for a read of op in this container. */
static inline uint64_t
tx_read_epoch(const struct op *op, const struct cont *cont)
{
	if (op->epoch != 0)
		return op->epoch;
	return cont->read_epoch != 0 ? cont->read_epoch : DAOS_EPOCH_MAX;
}

#endif

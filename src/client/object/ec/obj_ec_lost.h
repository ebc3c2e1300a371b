/* Cells of whole stripes that the client computes itself, see obj_ec_lost.c. */
#ifndef CLIENT_OBJ_EC_LOST_H
#define CLIENT_OBJ_EC_LOST_H

#include "client/object/obj_internal.h"

struct ec_lost;

/*
 * Before a fetch: which cells are to be computed, because their data members are away? Reads the
 * parity for them. *ret_lost NULL: none. To be freed with ec_lost_free() (NULL is fine).
 */
int co_fn ec_lost_find(struct op *op, struct obj *obj, const struct obj_io *io,
		       struct ec_lost **ret_lost);
void ec_lost_free(struct ec_lost *lost);

/* Is this one of them? Of the others: what was read, and how new it was (OBJ_RW_NEWEST). */
bool ec_lost_has(const struct ec_lost *lost, uint32_t member, const daos_recx_t *cell);
void ec_lost_note(struct ec_lost *lost, const daos_recx_t *cell, uint64_t newest);

/*
 * When all others are in the caller's memory. Calls done() for each cell that could be computed,
 * with its place in that memory; the rest, of which ec_lost_has() stays true, must be asked for.
 */
int ec_lost_compute(struct ec_lost *lost,
		    int (*done)(void *arg, const daos_recx_t *cell, uint64_t off, uint64_t len),
		    void *arg);

#endif

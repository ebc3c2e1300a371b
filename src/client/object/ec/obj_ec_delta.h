/*
 * The deltas that a client sends with an update of a part of a stripe, from which the parity
 * members bring their parity up to date (cluster/map/ec_delta.h).
 */
#ifndef CLIENT_OBJ_EC_DELTA_H
#define CLIENT_OBJ_EC_DELTA_H

#include "client/object/obj.h"
#include "cluster/map/ec_delta.h"

/* The deltas of one update. They live as long as its request. */
struct ec_deltas {
	struct obj_deltas msg;
	struct sgl_vec vec; /* the memory of the request: the data, and then the deltas */
	uint8_t *buf[EC_DELTA_MAX];
};

/* Should this update carry deltas? It should if it covers a stripe only partly, and its call or the
 * one before is longer than a cell. Call it once for each update. */
bool ec_deltas_wanted(struct obj *obj, const struct obj_io *io);
/* Compute the deltas of such an update, and make `io` send them. The caller calls ec_deltas_fini()
 * after the request, also if this call has failed. */
int ec_deltas_add(struct ec_deltas *d, struct obj *obj, struct obj_io *io);
void ec_deltas_fini(struct ec_deltas *d);

#endif

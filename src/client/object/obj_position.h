/*
 * Positions in the listing of an object with hashed dkeys, as numbers below 2^62. A position has
 * the number of the key's group and the first bits of its hash, so it depends on no other key.
 * These calls make no request.
 */
#ifndef CLIENT_OBJECT_OBJ_POSITION_H
#define CLIENT_OBJECT_OBJ_POSITION_H

#include <daos_types.h>

enum { OBJ_POSITION_BITS = 62 };

#pragma GCC visibility push(default)

/* Return the position of a dkey in a listing, or 0 if the handle is not open. */
uint64_t dc_obj_position(daos_handle_t oh, const void *dkey, size_t len);
/* Return an anchor before the first key that has this position or a later one. */
daos_anchor_t dc_obj_anchor_at(daos_handle_t oh, uint64_t position);

#pragma GCC visibility pop

#endif

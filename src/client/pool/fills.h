/*
 * How full the pool's targets are (proto/fill_defs.h), as far as this process has heard.
 *
 * The figures cost no request. The management service adds them to new object ids and to renewed
 * capabilities, and a target adds its own to the reply to a file's update. They only steer the
 * choice among ids, so a wrong one does no harm.
 */
#ifndef CLIENT_POOL_FILLS_H
#define CLIENT_POOL_FILLS_H

#include "client/pool/pool.h"
#include "proto/mgmt.pb-c.h"

void pool_fill_note(struct pool *pool, uint32_t target_id, uint32_t fill);
/* Replace all figures. msg may be NULL. */
void pool_fills_take(struct pool *pool, const Mgmt__Fills *msg);
/* Is any target much fuller than the mean, by fill_excess()? */
bool pool_fills_differ(struct pool *pool);
/* Rate how overfull these members are: return the sum of the squares of their fill_excess(). */
uint32_t pool_fills_excess(struct pool *pool, const struct place_shard *members, uint32_t nr);

#endif

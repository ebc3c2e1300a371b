/*
 * Plans the renewal of a pool's layout. Placement gives each rank a position, its seat
 * (cluster/map/seat.h). A renewal reassigns the seats, so that ranks which have left for good no
 * longer have one. state_rebuild.c moves the data. See cluster/map/README.md, "Seats".
 */
#ifndef MGMT_STATE_SEATS_H
#define MGMT_STATE_SEATS_H

#include "server/mgmt/arena.h"
#include "server/mgmt/state/state.h"

/* Tell whether a renewal is planned or under way. */
static inline bool
state_renews(const struct st_pool *pool)
{
	return pool->next_seats.nr > 0;
}

static inline bool
state_seat_is_gone(struct map_seats seats, uint32_t rank)
{
	const struct map_seat *seat = map_seat_find(seats, rank);

	return seat != NULL && seat->in_ver == 0;
}

/* Replace pool->seats or pool->next_seats, whichever `list` points to, by a copy of `from`. Returns
 * 0 or -DER_NOMEM. */
int state_seats_set(struct st_pool *pool, struct map_seats *list, struct map_seats from);
/* Copy the present and the next seats into a message. Returns false without memory. */
bool state_seats_msg(struct arena *a, const struct st_pool *pool, Mgmt__PoolMap *m);
/* Turn ranks without a seat that are to return into new ones, so that they enter as by an
 * extension. */
void state_seats_readmit(struct st_pool *pool);
/* Choose the next seats from the targets' goals. If `may` is false, plan no renewal. Returns
 * whether the next seats have changed. */
bool state_seats_plan(const struct state *st, struct st_pool *pool, bool may);
/* Make the next seats the present ones. */
void state_seats_commit(struct st_pool *pool);
/* Return about how many percent of the data `dmg pool upgrade` would move. 0: none. */
uint32_t state_renewal_pct(const struct state *st, const struct st_pool *pool);
/* Tell whether `dmg pool upgrade` would make some object class unable to survive the loss of a
 * rack. */
bool state_renewal_widens(const struct state *st, const struct st_pool *pool);
/* Drop the removed ranks without a seat, if nothing refers to them. Returns whether there were
 * any. The caller begins a new map version. */
bool state_seats_forget(const struct state *st, struct st_pool *pool);

#endif

/* Storing the pieces of a write in order while their data moves in parallel (README.md). */
#ifndef SERVER_WIDE_ORDER_H
#define SERVER_WIDE_ORDER_H

#include "server/object/obj_internal.h"

/* --- order.c: the leader --- */

/* Count the data of an update that waits with it in memory. False: there is no room. */
bool obj_order_room_take(struct obj_svc *svc, uint64_t bytes);
void obj_order_room_put(struct obj_svc *svc, uint64_t bytes);

/* Wait until the piece that an update follows is stored, and raise the clock above its epoch. up
 * has the data, which is first written to the drive, or is NULL. -DER_NONEXIST: the piece has
 * failed or has not come in time, or the quotas have not allowed the update. */
int co_fn obj_order_wait(struct obj_svc *svc, const struct rpc_in *in, struct cont_shard *cont,
			 const struct obj_rw *m, struct vos_update *up);
/* Tell those who wait for an update of the reply that it has got. order->after is the piece that it
 * has not waited for. */
void obj_order_post(struct obj_svc *svc, const struct share_request *request,
		    const struct obj_order *order, uint64_t epoch);

/* --- staged.c: the other members --- */

struct staged;

/* Return the data that was staged for this prepare, or NULL. body is its message. After storing or
 * cancelling the update, the caller must call obj_staged_put(). */
struct staged *co_fn obj_staged_get(struct obj_svc *svc, const struct cont_shard *cont,
				    const uint8_t *body, size_t len, struct vos_update **ret_up);
void obj_staged_put(struct staged *staged);

#endif

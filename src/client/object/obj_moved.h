/*
 * Keeping a change from being executed twice when it is repeated after its group has moved to other
 * targets. obj_moved.c has the protocol.
 */
#ifndef CLIENT_OBJ_MOVED_H
#define CLIENT_OBJ_MOVED_H

#include "client/object/obj_internal.h"
#include "client/object/obj_layout.h"

/* What is known of the earlier attempts of a change. Zero at first. */
struct obj_sent {
	/* The layout of the last attempt, with a reference; NULL: none. */
	struct obj_layout *layout;
	uint32_t first_ver; /* the map version of the first attempt */
	uint64_t first_real_ns;
	bool executed; /* a former member has said that it executed the change */
};

/*
 * Make sure that the target `to` of *layout will not execute the change a second time. Call it
 * before each attempt. On 0, sent has taken over the layout. -DER_UNREACH, -DER_STALE: try again.
 */
int co_fn obj_moved_check(struct obj_rpc *r, const struct op_ident *ident, struct obj_sent *sent,
			  struct obj_layout **layout, const struct obj_target *to);
/* Ask a member of r's group whether it has committed the request. Returns 0 if it has, and
 * -DER_NONEXIST if not. */
int co_fn obj_executed_ask(const struct obj_rpc *r, const struct op_ident *ident,
			   const struct pool_map *map, const struct obj_target *target);

#endif

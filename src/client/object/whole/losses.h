/* The calls of client/lib/losses.h as coroutines, for use inside libdaos. */
#ifndef CLIENT_OBJECT_LOSSES_H
#define CLIENT_OBJECT_LOSSES_H

#include "client/lib/losses.h"
#include "client/object/obj_internal.h"

/* dc_losses_query() as a part of an operation. */
int co_fn cont_losses_query(struct op *op, struct cont *cont, struct dc_losses *ret_losses);
/* The same for dc_obj_groups_use_all() and dc_obj_punch_everywhere(). */
int co_fn obj_groups_use_all(struct op *op, struct obj *obj);
int co_fn obj_punch_everywhere(struct op *op, struct obj *obj);

#endif

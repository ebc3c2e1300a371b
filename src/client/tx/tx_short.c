/*
 * Punching a short array, which has one chunk of at most 1 MiB, within a transaction. See
 * client/lib/short_punch.h and server/object/wide/short.c.
 */
#define LOG_FACILITY "tx"

#include "client/event/event.h"
#include "client/lib/short_punch.h"
#include "client/object/obj_internal.h"
#include "client/object/obj_layout.h"
#include "client/tx/tx_rw.h"

struct short_args {
	daos_handle_t th, oh;
	daos_size_t size;
};

static bool
home_is_complete(struct obj *obj)
{
	struct obj_layout *layout = NULL;
	struct obj_target target;
	bool complete = obj_layout_get(obj, &layout) == 0;

	for (uint32_t m = 0; complete && m < obj->shape.group_size; m++)
		complete = obj_layout_target(obj, layout, obj_group_at(obj, 0), m, &target) == 0 &&
			   !target.absent;
	obj_layout_put(layout);
	return complete;
}

static bool
is_possible(struct obj *obj)
{
	return obj->shape.group_size > 1 && (obj->shape.group_nr == 1 || obj_has_summary(obj)) &&
	       home_is_complete(obj);
}

/* Ask for the size of an array. Returns -DER_OVERFLOW if it has used more than its first chunk. The
 * home group knows whether other groups were used. */
static int co_fn
size_ask(struct op *op, struct obj *obj, daos_size_t *ret_size)
{
	struct obj_found found;
	daos_key_t akey;
	int rc;

	d_iov_set(&akey, "0", 1); /* that of an array's data */
	rc = obj_query(op, obj, DAOS_GET_MAX | DAOS_GET_DKEY | DAOS_GET_RECX | OBJ_QUERY_ANY, NULL,
		       &akey, &found);
	if (rc != 0)
		return rc;
	*ret_size = found.found ? found.recx.rx_idx + found.recx.rx_nr : 0;
	return obj_groups_nr(&found.set) > 1 || (found.found && found.dkey != 1) ? -DER_OVERFLOW
										 : 0;
}

/* Return a mask of the members that store a part of an array of this size, or 0 for all. */
static uint32_t
members_storing(const struct obj *obj, daos_size_t size)
{
	const struct ec_layout *ec = &obj->ec;
	uint64_t cell_nr;

	if (!obj_is_ec(obj))
		return 0;
	cell_nr = size > 0 ? (size - 1) / ec->cell_rec + 1 : 1;
	return cell_nr < ec->k ? ((1u << ec->p) - 1) << ec->k | ((1u << cell_nr) - 1) : 0;
}

static int co_fn
punch_add(struct op *op, struct obj *obj, struct short_args *args)
{
	struct tx_change *c;
	int rc = is_possible(obj) ? obj_check_removable(obj) : -DER_NOSYS;

	if (rc == 0 && args->size == DC_SIZE_UNKNOWN)
		rc = size_ask(op, obj, &args->size);
	if (rc == 0)
		rc = args->size > DC_SHORT_BYTES ? -DER_OVERFLOW
						 : tx_join(op, obj->cont, args->th, true);
	if (rc == 0)
		rc = tx_rw_of(op) != NULL ? tx_add_punch(tx_rw_of(op), obj, NULL, 0, NULL)
					  : -DER_INVAL;
	if (rc != 0)
		return rc;
	c = list_entry(tx_rw_of(op)->changes.prev, struct tx_change, link);
	c->is_short = true;
	c->members = members_storing(obj, args->size);
	return 0;
}

static int co_fn
short_op(struct op *op, void *arg)
{
	struct short_args *args = arg;
	OBJ_PIN(obj, op->ctx->client, args->oh);

	return obj != NULL ? punch_add(op, obj, args) : -DER_NO_HDL;
}

int
dc_tx_punch_short(daos_handle_t th, daos_handle_t oh, daos_size_t size)
{
	struct short_args args = {.th = th, .oh = oh, .size = size};

	return op_run(NULL, short_op, &args, sizeof(args));
}

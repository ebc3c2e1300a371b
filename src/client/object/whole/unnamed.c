/*
 * Finds an object of a program in a POSIX container (unnamed.h). It has a type that libdfs never
 * uses, or an id that the program has allocated. Targets list ids in the order of their types, so
 * the first kind costs two requests to each. Only a container with allocated ids is listed whole.
 */
#define LOG_FACILITY "object"
#include "client/object/whole/unnamed.h"

#include <stdlib.h>

#include <daos_errno.h>

#include "client/cont/cont_internal.h"
#include "client/event/event.h"
#include "client/lib/losses.h"
#include "client/object/obj_internal.h"
#include "client/object/whole/oit.h"
#include "proto/object/reset_defs.h"

enum { FIND_PAGE = 256 };

struct find_args {
	daos_handle_t coh;
	daos_epoch_t epoch;
	struct loss_list ranges;
	daos_obj_id_t *ret_oid;
};

static bool
is_type_of_programs(uint32_t type)
{
	return type == DAOS_OT_AKEY_UINT64 || type == DAOS_OT_MULTI_UINT64 ||
	       (type >= DAOS_OT_MULTI_LEXICAL && type <= DAOS_OT_ARRAY_ATTR);
}

/* Move the anchor to the first type of programs that is not below `type`. Returns false if there is
 * none. */
static bool
anchor_skip(daos_anchor_t *anchor, uint32_t type)
{
	while (type < DAOS_OT_MAX && !is_type_of_programs(type))
		type++;
	oit_anchor_set(anchor, (daos_obj_id_t){.hi = ((uint64_t)type << OID_FMT_TYPE_SHIFT) - 1,
					       .lo = UINT64_MAX});
	return type < DAOS_OT_MAX;
}

static int co_fn
objects_search(struct op *op, struct oit *oit, const struct find_args *args)
{
	const bool lists_all = args->ranges.nr > 0;
	daos_obj_id_t oids[FIND_PAGE];
	daos_anchor_t anchor = {0};
	bool more = lists_all || anchor_skip(&anchor, 0);

	while (more) {
		uint32_t nr = 0;
		int rc = oit_next(op, oit, &anchor, oids, lists_all ? FIND_PAGE : 1, &nr);

		if (rc != 0)
			return rc;
		for (uint32_t i = 0; i < nr; i++) {
			*args->ret_oid = oids[i];
			if (is_type_of_programs(daos_obj_id2type(oids[i])) ||
			    program_ranges_have(args->ranges, oids[i]))
				return 0;
		}
		more = anchor.da_type != DAOS_ANCHOR_TYPE_EOF &&
		       (lists_all || nr == 0 || anchor_skip(&anchor, daos_obj_id2type(oids[0])));
	}
	return -DER_NONEXIST;
}

static int co_fn
find_op(struct op *op, void *arg)
{
	const struct find_args *args = arg;
	CONT_PIN(cont, op->ctx->client, args->coh);
	struct oit *oit = NULL;
	int rc = cont != NULL ? oit_create(cont, args->epoch, &oit) : -DER_NO_HDL;

	if (args->ranges.nr > 0)
		op->deadline_ns = 0; /* the time grows with the container */
	if (rc == 0)
		rc = objects_search(op, oit, args);
	oit_destroy(oit);
	return rc;
}

int
dc_program_object_find(daos_handle_t coh, daos_epoch_t epoch, daos_obj_id_t *ret_oid)
{
	struct find_args args = {.coh = coh, .epoch = epoch, .ret_oid = ret_oid};
	int rc = dc_program_ranges(coh, &args.ranges) ?: op_run(NULL, find_op, &args, sizeof(args));

	free(args.ranges.v);
	return rc;
}

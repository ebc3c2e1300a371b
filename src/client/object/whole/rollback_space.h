/* The space that a rollback will need on each target and under each quota, added up before it
 * changes anything. */
#ifndef CLIENT_ROLLBACK_SPACE_H
#define CLIENT_ROLLBACK_SPACE_H

#include "client/object/obj_walk.h"
#include "client/object/whole/rollback.h"

struct demand;

int co_fn demand_create(struct op *op, struct cont *cont, struct demand **ret_demand);
void demand_destroy(struct demand *demand);

/* Count a write of these records, or with rec_size 0 a punch of them. `before` is where the last
 * write to this array has ended, or 0. */
int demand_records(struct demand *demand, const struct obj_place *at, daos_recx_t recx,
		   uint64_t rec_size, uint64_t before);
/* Count a write of a single value. With bytes 0 it counts a punch of the akey, or of the dkey if
 * `at` has no akey. */
int demand_value(struct demand *demand, const struct obj_place *at, uint64_t bytes);
int demand_object_punch(struct demand *demand, struct obj *obj);
/* Count a name that the directory does not have now. */
int demand_name(struct demand *demand, struct obj *dir, const daos_key_t *name);
/* Count a name or a value toward the usage that the quotas see after the rollback. sign is 1 for
 * what the snapshot has, and -1 for what is there now. */
int demand_net_name(struct demand *demand, const struct obj *dir, int sign);
int demand_net_value(struct demand *demand, const struct obj_place *at, const struct obj_value *v,
		     int sign);

/* Check that every target has enough free space. Otherwise return -DER_NOSPACE and the largest
 * shortfall. */
int co_fn demand_check(struct op *op, const struct demand *demand, struct rollback_lack *ret_lack);
/* Check the quotas. Returns -DER_QUOTA_LIMIT and the first one that leaves too little. */
int co_fn demand_check_quotas(struct op *op, struct demand *demand, bool frees_nothing,
			      struct rollback_excess *ret_excess);
/* Run fn while the targets keep the counted space reserved for it. The errors are those of
 * reservation_run(). */
int co_fn demand_reserve(struct op *op, struct demand *demand, int co_fn (*fn)(void *arg),
			 void *arg);

#endif

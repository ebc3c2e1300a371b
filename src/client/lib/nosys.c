/*
 * Functions of the interface that are not there yet. Each says so: -DER_NOSYS, from the call or
 * through its event, and touches nothing.
 */
#include <daos.h>

#include "client/event/event.h"

/* --- snapshots and history --- */

int
daos_cont_subscribe(daos_handle_t coh, daos_epoch_t *epoch, daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}

/* --- objects --- */

int
daos_obj_query(daos_handle_t oh, struct daos_obj_attr *oa, d_rank_list_t *ranks, daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}

/* --- diagnostics --- */

int
daos_debug_set_params(const char *grp, d_rank_t rank, unsigned int key_id, uint64_t value,
		      uint64_t value_extra, daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}

int
daos_debug_add_mark(const char *mark)
{
	return -DER_NOSYS;
}

int
daos_mgmt_get_bs_state(const char *group, uuid_t blobstore_uuid, int *blobstore_state,
		       daos_event_t *ev)
{
	return op_done(ev, -DER_NOSYS);
}

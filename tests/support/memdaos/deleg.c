/* This double is a pool without the feature of delegations. The simulator tests them. */
#include "client/object/caller.h"
#include "memdaos_internal.h"

#include "client/lib/for_dfs.h"
#include "client/lib/delegation.h"
#include "client/lib/grant.h"

int
dc_rights_intend(daos_handle_t coh, uint64_t kinds)
{
	return -DER_NOSYS;
}

bool
dc_right_possible(daos_handle_t coh, daos_obj_id_t oid, bool write)
{
	return false;
}

int
dc_right_get(daos_handle_t coh, daos_obj_id_t oid, struct dc_deleg *deleg)
{
	return -DER_NOSYS;
}

int
dc_rights_wait(daos_handle_t coh, uint64_t session, struct dc_deleg_target target, bool at_once,
	       uint32_t *map_ver, struct deleg_rep *ret_rep)
{
	return -DER_NOSYS;
}

int
dc_rights_release(daos_handle_t coh, uint64_t session, uint64_t user, struct dc_deleg_target target,
		  const struct deleg_list *list, uint64_t up_to)
{
	return -DER_NOSYS;
}

uint32_t
dc_map_version(daos_handle_t coh)
{
	return 1;
}

bool
dc_rank_is_down(daos_handle_t coh, uint32_t rank)
{
	return false;
}

int
dc_holder_report(daos_handle_t coh, uint64_t session, struct dc_report *report)
{
	return -DER_NOSYS;
}

bool
dc_delegs_enabled(daos_handle_t coh)
{
	return false;
}

bool
dc_delegs_have_level_7(daos_handle_t coh)
{
	return false;
}

int
dc_noted(struct dc_note *note, dc_job_fn_t fn, void *arg)
{
	return -DER_NOSYS;
}

int
dc_deleg_call(daos_handle_t coh, struct dc_deleg_call *call)
{
	return -DER_NOSYS;
}

int
dc_deleg_close_former(daos_handle_t coh, uint64_t user, uint32_t nr)
{
	return -DER_NOSYS;
}

int
dc_deleg_close(daos_handle_t coh, uint64_t user, struct dc_deleg_target target,
	       struct deleg_list *list)
{
	return -DER_NOSYS;
}

/* Only a mount with delegations calls these. */

struct dc_job *
dc_job_self(void)
{
	return NULL;
}

void
dc_job_wake(struct dc_job *job)
{
}

void
dc_job_cancel(struct dc_job *job, bool canceled)
{
}

uint64_t
dc_session_bind(uint64_t token)
{
	return 0;
}

const struct obj_caller *
dc_caller_bind(const struct obj_caller *caller)
{
	return NULL;
}

struct dc_deputy *
dc_deputy(void)
{
	return NULL;
}

int
dc_deputy_run(struct dc_deputy *deputy, int (*fn)(void *arg), void *arg)
{
	return -DER_NOSYS;
}

bool
dc_grant_possible(daos_handle_t coh)
{
	return false;
}

int
dc_members_get(daos_handle_t coh, daos_obj_id_t oid, const daos_key_t *dkey,
	       struct dc_members *ret_members)
{
	return -DER_NOSYS;
}

int
dc_grant_get(daos_handle_t coh, uint64_t session, daos_obj_id_t oid, struct dc_member target,
	     const struct grant_ask *ask, struct grant_amount *ret_granted)
{
	return -DER_NOSYS;
}

/* Only a mount with delegations calls these. */

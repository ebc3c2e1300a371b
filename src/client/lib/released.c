/* Release 4.0.0 exported these functions, so they stay although the product no longer calls them.
 */
#include <stdbool.h>

#include <daos_errno.h>
#include <daos_types.h>

#pragma GCC visibility push(default)

/* Every pool has these features. */
#define ALWAYS_TRUE __attribute__((alias("dc_delegs_enabled")))
bool dc_delegs_enabled(daos_handle_t coh);
bool dc_cont_has_atimes(daos_handle_t coh) ALWAYS_TRUE;
bool dc_cont_has_sessions(daos_handle_t coh) ALWAYS_TRUE;
bool dc_cont_has_target_locks(daos_handle_t coh) ALWAYS_TRUE;
bool dc_grant_possible(daos_handle_t coh) ALWAYS_TRUE;

/* Only the open delegations of a file tell whether it may be freed. */
int dc_obj_may_free(daos_handle_t coh, daos_obj_id_t oid);

#pragma GCC visibility pop

bool
dc_delegs_enabled(daos_handle_t coh)
{
	return true;
}

int
dc_obj_may_free(daos_handle_t coh, daos_obj_id_t oid)
{
	return -DER_NOTSUPPORTED;
}

/*
 * Computes the rights that the ACLs give to pool and container handles. Like those of state.h,
 * these functions read no clock and do no I/O.
 */
#ifndef MGMT_STATE_RIGHTS_H
#define MGMT_STATE_RIGHTS_H

#include "server/mgmt/state/prop.h"

/* Return the user of a pool handle. The result points into the handle. */
struct access_who access_who_of(const struct st_handle *pool_handle);
/* The same for a credential, which may be NULL. */
struct access_who access_who_of_cred(const Mgmt__Credential *cred);
/* Get the rights that a new handle with these flags would have. -DER_INVAL, -DER_NO_PERM. */
int access_connect_rights(const struct st_pool *pool, struct access_who who, uint64_t flags,
			  uint64_t *ret_rights);
int access_open_rights(const struct st_cont *cont, struct access_who who, uint64_t flags,
		       uint64_t *ret_rights);
/* Tell whether a list of pools includes this one. Administrators have no credential. */
bool access_may_list(const struct st_pool *pool, const Mgmt__Credential *cred);
/* Tell whether the user has the permission d on the container or on its pool. */
bool access_may_delete(const struct st_cont *cont, struct access_who who);
/* Tell the same for the user of a container handle. Any operation that destroys other users' work
 * needs that permission. */
bool access_may_destroy(const struct st_handle *cont_handle);
/* Lower a handle's rights to what the ACL grants now. Returns false if the handle must be closed,
 * because the ACL refuses it or no longer lets it read or write a container's data. */
bool access_handle_recheck(struct st_handle *h);

#endif

/* Turns the permissions of a user (access.c) into the rights of a pool or container handle. */
#include "server/mgmt/state/rights.h"

#include <daos_cont.h>
#include <daos_errno.h>

struct access_who
access_who_of(const struct st_handle *h)
{
	return (struct access_who){h->user, h->group, h->groups, h->group_nr};
}

struct access_who
access_who_of_cred(const Mgmt__Credential *cred)
{
	if (cred == NULL)
		return (struct access_who){0};
	return (struct access_who){cred->user, cred->group, cred->groups, (uint32_t)cred->n_groups};
}

int
access_connect_rights(const struct st_pool *pool, struct access_who who, uint64_t flags,
		      uint64_t *ret_rights)
{
	static const uint64_t changes = DAOS_ACL_PERM_CREATE_CONT | DAOS_ACL_PERM_DEL_CONT;
	uint64_t mode = flags & (DAOS_PC_RO | DAOS_PC_RW | DAOS_PC_EX);
	uint64_t perms = access_perms(&pool->props, false, &who);

	if (mode != DAOS_PC_RO && mode != DAOS_PC_RW && mode != DAOS_PC_EX)
		return -DER_INVAL;
	if ((perms & DAOS_ACL_PERM_READ) == 0 || (mode != DAOS_PC_RO && (perms & changes) == 0) ||
	    (mode == DAOS_PC_EX && !access_names(&pool->props, DAOS_PROP_PO_OWNER, who.user)))
		return -DER_NO_PERM;
	*ret_rights = mode == DAOS_PC_RO ? perms & ~(changes | DAOS_ACL_PERM_WRITE) : perms;
	return 0;
}

int
access_open_rights(const struct st_cont *cont, struct access_who who, uint64_t flags,
		   uint64_t *ret_rights)
{
	static const uint64_t read_any =
	    DAOS_ACL_PERM_READ | DAOS_ACL_PERM_GET_PROP | DAOS_ACL_PERM_GET_ACL;
	static const uint64_t write_any = DAOS_ACL_PERM_WRITE | DAOS_ACL_PERM_SET_PROP |
					  DAOS_ACL_PERM_SET_ACL | DAOS_ACL_PERM_SET_OWNER;
	uint64_t mode = flags & DAOS_COO_IO_BASE_MASK;
	uint64_t perms = access_perms(&cont->props, true, &who);

	if ((flags & ~(uint64_t)DAOS_COO_MASK) != 0)
		return -DER_INVAL;
	if (mode != DAOS_COO_RO && mode != DAOS_COO_RW && mode != DAOS_COO_EX)
		return -DER_INVAL;
	/* An exclusive open may evict all other handles, and any other only those of its user. */
	if ((flags & (mode == DAOS_COO_EX ? DAOS_COO_EVICT : DAOS_COO_EVICT_ALL)) != 0)
		return -DER_INVAL;
	if ((perms & read_any) == 0 || (mode != DAOS_COO_RO && (perms & write_any) == 0) ||
	    (mode == DAOS_COO_EX && !access_is_owner(&cont->props, who.user)))
		return -DER_NO_PERM;
	*ret_rights = mode == DAOS_COO_RO ? perms & read_any : perms;
	return 0;
}

bool
access_may_list(const struct st_pool *pool, const Mgmt__Credential *cred)
{
	struct access_who who = access_who_of_cred(cred);

	return cred == NULL || (access_perms(&pool->props, false, &who) & DAOS_ACL_PERM_READ) != 0;
}

bool
access_may_delete(const struct st_cont *cont, struct access_who who)
{
	return ((access_perms(&cont->props, true, &who) |
		 access_perms(&cont->pool->props, false, &who)) &
		DAOS_ACL_PERM_DEL_CONT) != 0;
}

bool
access_may_destroy(const struct st_handle *h)
{
	return h->up != NULL && access_may_delete(h->cont, access_who_of(h->up));
}

bool
access_handle_recheck(struct st_handle *h)
{
	uint64_t rights = 0, data = h->cont != NULL ? DAOS_ACL_PERM_READ | DAOS_ACL_PERM_WRITE : 0;
	int rc = -DER_NO_PERM;

	if (h->cont == NULL)
		rc = access_connect_rights(h->pool, access_who_of(h), h->flags, &rights);
	else if (h->up != NULL)
		rc = access_open_rights(h->cont, access_who_of(h->up), h->flags & DAOS_COO_MASK,
					&rights);
	if (rc != 0 || (h->rights & ~rights & data) != 0)
		return false;
	h->rights &= rights;
	return true;
}

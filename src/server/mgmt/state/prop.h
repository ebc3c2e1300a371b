/*
 * Properties of pools and containers as the service keeps them: which exist, of what kind, within
 * which limits, with what default; lists of them as packed messages, ordered by number.
 */
#ifndef MGMT_PROP_H
#define MGMT_PROP_H

#include <stdint.h>
#include <sys/param.h>

#include <daos_security.h>

#include "proto/default_redundancy.h"
#include "proto/rollback.h"
#include "server/mgmt/state/state.h"

enum prop_when {
	PROP_AT_CREATE, /* given by the creator */
	PROP_AT_SET,    /* changed later */
};

/* Known, right kind, allowed now, within limits: 0, or -DER_INVAL. -DER_NOTSUPPORTED: nothing would
 * do what it asks for. */
int prop_check(const Mgmt__Prop *prop, bool is_cont, enum prop_when when);
int prop_check_all(Mgmt__Prop *const *props, size_t nr, bool is_cont, enum prop_when when);
/* A container's value as it is told: older versions stored what nothing did. */
uint64_t prop_num_done(const Mgmt__Prop *prop);
/* How encryption:aes-xts256 is stored. The first release stored the plain value and ignored it. */
#define PROP_ENCRYPT_KEPT (1ull << 32 | DAOS_PROP_CO_ENCRYPT_AES_XTS256)

/*
 * The full list of a new pool or container: defaults, then what is given. For a container, from
 * (the pool's list) gives the inherited ones. Packed Mgmt.PropGetRep.
 */
int prop_complete(Mgmt__Prop *const *given, size_t nr, bool is_cont, const struct blob *from,
		  struct blob *ret_list);
/* Replace or add entries of a list. */
int prop_merge(struct blob *list, Mgmt__Prop *const *props, size_t nr);

/* The caller frees it: mgmt__prop_get_rep__free_unpacked(). NULL: no memory. */
Mgmt__PropGetRep *prop_unpack(const struct blob *list);
const Mgmt__Prop *prop_find(Mgmt__Prop *const *props, size_t nr, uint32_t type);
/* The same among attributes, by name. */
const Mgmt__Attr *attr_find(Mgmt__Attr *const *attrs, size_t nr, const char *name);
/* Is one of them a pool's that engines need to know (Mgmt.PoolSettings)? */
bool prop_for_engines(Mgmt__Prop *const *props, size_t nr);
uint64_t prop_num(const struct blob *list, uint32_t type, uint64_t otherwise);
/* A string or blob inside the list, without a final zero. It is empty if there is none. */
const char *prop_chars(const struct blob *list, uint32_t type, size_t *ret_len);
int prop_set_num(struct blob *list, uint32_t type, uint64_t v);

/* --- access control (semantics as in daos_security.h) ---------------------------------------- */

struct access_who {
	const char *user;  /* "name@" */
	const char *group; /* primary */
	char *const *groups;
	uint32_t group_nr;
};
/* Bounds, order of principals and names of an ACL as it lies in memory. 0 or -DER_INVAL. */
int access_acl_check(const void *acl, size_t len);
/* The entry at off; false when it is malformed. *ret_size is what it occupies. */
bool access_ace_at(const uint8_t *acl, size_t len, size_t off, struct daos_ace *ret_ace,
		   const char **ret_name, size_t *ret_size);
/* DAOS_ACL_PERM_* that a list of properties (owner, group, ACL) grants. None of these allocates, so
 * commands may use them. */
uint64_t access_perms(const struct blob *props, bool is_cont, const struct access_who *who);
/* Tell whether the property of this type is the user, who may be NULL. */
bool access_names(const struct blob *props, uint32_t type, const char *user);
bool access_is_owner(const struct blob *cont_props, const char *user);
/* Tell whether an entry names the user, and no administrator has made it. */
bool access_owner_admits(const struct blob *cont_props, const char *user);
/* Tell whether the ACL has the entry for GROUP@ that was a default until release 9. */
bool access_has_old_default(const struct blob *props, bool is_cont);

/* --- lists from outside (acl_change.c) ------------------------------------------------------- */

/* access_acl_check(), and everything else that the client library asks of a list: sound entries,
 * one per principal, only permissions that pools, or containers, have. */
int acl_check(const void *acl, size_t len, bool is_cont);
/* A list changed by another (how: ACL_UPDATE, ACL_REMOVE); *ret_acl malloced. -DER_NONEXIST: there
 * is no entry to remove; -DER_OVERFLOW. */
int acl_change(const void *acl, size_t len, const void *given, size_t given_len, uint32_t how,
	       uint8_t **ret_acl, size_t *ret_len);
/* Replace changes of ACLs among props (malloced, of an unpacked message) by the lists that they
 * make of those in list. */
int acl_changes_resolve(const struct blob *list, Mgmt__Prop **props, size_t nr);

static inline uint32_t
cont_rd_fac(const struct st_cont *cont)
{
	return (uint32_t)prop_num(&cont->props, DAOS_PROP_CO_REDUN_FAC, 0);
}

static inline uint32_t
cont_default_fac(const struct st_cont *cont)
{
	return (uint32_t)prop_num(&cont->props, PROP_CO_DEFAULT_RD_FAC, 0);
}

/* Return the rd_fac by which the container's clients choose classes. */
static inline uint32_t
cont_choice_fac(const struct st_cont *cont)
{
	return MAX(cont_default_fac(cont), cont_rd_fac(cont));
}

/* Return the snapshot of the container's unfinished rollback, or 0. */
static inline uint64_t
cont_rollback_epoch(const struct st_cont *cont)
{
	return prop_num(&cont->props, PROP_CO_ROLLBACK, 0);
}

#endif

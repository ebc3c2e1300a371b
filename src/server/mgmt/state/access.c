/*
 * Who may do what: evaluation of the ACL kept among the properties, on its bytes (layout of
 * daos_security.h, checked before it is looked at).
 */
#include <string.h>

#include <daos_errno.h>
#include <daos_security.h>

#include "proto/mgmt_defs.h"
#include "server/mgmt/state/prop.h"

bool
access_ace_at(const uint8_t *acl, size_t len, size_t off, struct daos_ace *ret_ace,
	      const char **ret_name, size_t *ret_size)
{
	size_t size;

	if (len - off < sizeof(*ret_ace))
		return false;
	memcpy(ret_ace, acl + off, sizeof(*ret_ace));
	size = sizeof(*ret_ace) + ((ret_ace->dae_principal_len + 7u) & ~7u);
	if (size > len - off || ret_ace->dae_principal_type >= NUM_DAOS_ACL_TYPES)
		return false;
	*ret_name = (const char *)acl + off + sizeof(*ret_ace);
	if (ret_ace->dae_principal_type == DAOS_ACL_USER ||
	    ret_ace->dae_principal_type == DAOS_ACL_GROUP) {
		if (ret_ace->dae_principal_len < 2 ||
		    ret_ace->dae_principal_len > DAOS_ACL_MAX_PRINCIPAL_BUF_LEN ||
		    memchr(*ret_name, 0, ret_ace->dae_principal_len) == NULL)
			return false;
	}
	*ret_size = size;
	return true;
}

static bool
header_ok(const uint8_t *acl, size_t len, size_t *ret_end)
{
	struct daos_acl h;

	if (len < sizeof(h))
		return false;
	memcpy(&h, acl, sizeof(h));
	if (h.dal_ver != DAOS_ACL_VERSION || h.dal_len > DAOS_ACL_MAX_ACE_LEN ||
	    h.dal_len != len - sizeof(h))
		return false;
	*ret_end = len;
	return true;
}

int
access_acl_check(const void *acl, size_t len)
{
	size_t off = sizeof(struct daos_acl);
	int last_type = -1;
	size_t end;

	if (acl == NULL || !header_ok(acl, len, &end))
		return -DER_INVAL;
	while (off < end) {
		struct daos_ace ace;
		const char *name;
		size_t size;

		if (!access_ace_at(acl, end, off, &ace, &name, &size))
			return -DER_INVAL;
		if (ace.dae_principal_type < last_type)
			return -DER_INVAL;
		if (ace.dae_principal_type == last_type &&
		    ace.dae_principal_type != DAOS_ACL_USER &&
		    ace.dae_principal_type != DAOS_ACL_GROUP)
			return -DER_INVAL;
		last_type = ace.dae_principal_type;
		off += size;
	}
	return 0;
}

/* Stored owners may have the form "name@domain@", which means "name@domain". */
static size_t
name_len(const char *name, size_t len)
{
	return len > 0 && name[len - 1] == '@' ? len - 1 : len;
}

/* "name@", "name@a" and "name@b" are three different principals. a may be NULL. */
static bool
same(const char *a, const char *b, size_t b_len)
{
	size_t n = name_len(b, b_len);

	return a != NULL && n > 0 && n == name_len(a, strlen(a)) && memcmp(a, b, n) == 0;
}

static bool
in_group(const struct access_who *who, const char *group, size_t len)
{
	uint32_t i;

	for (i = 0; i < who->group_nr; i++)
		if (same(who->groups[i], group, len))
			return true;
	return same(who->group, group, len);
}

struct found {
	bool owner, user, group, everyone;
	bool user_by_admin;
	uint64_t owner_perms, user_perms, group_perms, everyone_perms;
	uint64_t owner_group_perms; /* whether or not the user is a member */
};

static void
look(const struct blob *props, bool is_cont, const struct access_who *who, struct found *f)
{
	size_t off = sizeof(struct daos_acl), len, group_len;
	const uint8_t *acl =
	    (const uint8_t *)prop_chars(props, is_cont ? DAOS_PROP_CO_ACL : DAOS_PROP_PO_ACL, &len);
	const char *owner_group = prop_chars(
	    props, is_cont ? DAOS_PROP_CO_OWNER_GROUP : DAOS_PROP_PO_OWNER_GROUP, &group_len);

	if (access_acl_check(acl, len) != 0)
		return;
	while (off < len) {
		struct daos_ace ace;
		const char *name;
		size_t size;
		uint64_t perms;

		if (!access_ace_at(acl, len, off, &ace, &name, &size))
			return;
		off += size;
		perms =
		    (ace.dae_access_types & DAOS_ACL_ACCESS_ALLOW) != 0 ? ace.dae_allow_perms : 0;
		switch (ace.dae_principal_type) {
		case DAOS_ACL_OWNER:
			f->owner = true;
			f->owner_perms = perms;
			break;
		case DAOS_ACL_USER:
			if (same(who->user, name, strlen(name))) {
				f->user = true;
				f->user_by_admin = ace.dae_reserv == ACE_BY_ADMIN;
				f->user_perms = perms;
			}
			break;
		case DAOS_ACL_OWNER_GROUP:
			f->owner_group_perms = perms;
			if (in_group(who, owner_group, group_len)) {
				f->group = true;
				f->group_perms |= perms;
			}
			break;
		case DAOS_ACL_GROUP:
			if (in_group(who, name, strlen(name))) {
				f->group = true;
				f->group_perms |= perms;
			}
			break;
		case DAOS_ACL_EVERYONE:
			f->everyone = true;
			f->everyone_perms = perms;
			break;
		}
	}
}

/* Pools know r = t and w = c + d. */
static uint64_t
pool_aliases(uint64_t p)
{
	if ((p & (DAOS_ACL_PERM_READ | DAOS_ACL_PERM_GET_PROP)) != 0)
		p |= DAOS_ACL_PERM_READ | DAOS_ACL_PERM_GET_PROP;
	if ((p & DAOS_ACL_PERM_WRITE) != 0)
		p |= DAOS_ACL_PERM_CREATE_CONT | DAOS_ACL_PERM_DEL_CONT;
	return p;
}

bool
access_names(const struct blob *props, uint32_t type, const char *user)
{
	size_t len;
	const char *name = prop_chars(props, type, &len);

	return same(user, name, len);
}

bool
access_is_owner(const struct blob *cont_props, const char *user)
{
	return access_names(cont_props, DAOS_PROP_CO_OWNER, user);
}

bool
access_owner_admits(const struct blob *cont_props, const char *user)
{
	struct found f = {0};

	look(cont_props, true, &(struct access_who){.user = user}, &f);
	return f.user_perms != 0 && !f.user_by_admin;
}

bool
access_has_old_default(const struct blob *props, bool is_cont)
{
	struct found f = {0};

	look(props, is_cont, &(struct access_who){0}, &f);
	return f.owner_group_perms ==
	       (DAOS_ACL_PERM_READ | DAOS_ACL_PERM_WRITE |
		(is_cont ? DAOS_ACL_PERM_GET_PROP | DAOS_ACL_PERM_SET_PROP : 0));
}

uint64_t
access_perms(const struct blob *props, bool is_cont, const struct access_who *who)
{
	bool owns =
	    access_names(props, is_cont ? DAOS_PROP_CO_OWNER : DAOS_PROP_PO_OWNER, who->user);
	struct found f = {0};
	uint64_t perms = 0;

	if (who->user == NULL)
		return 0;
	look(props, is_cont, who, &f);
	if (owns && f.owner)
		perms = f.owner_perms;
	else if (f.user)
		perms = f.user_perms;
	else if (f.group)
		perms = f.group_perms;
	else if (f.everyone)
		perms = f.everyone_perms;
	if (is_cont && owns)
		perms |= DAOS_ACL_PERM_GET_ACL | DAOS_ACL_PERM_SET_ACL;
	return is_cont ? perms : pool_aliases(perms);
}

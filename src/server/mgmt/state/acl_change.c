/*
 * Access control lists that come from outside: are they sound, and what a change makes of a list.
 *
 * Checks are as strict as those of the client library, so that nobody can store a list that others
 * cannot read. A change names entries; the service puts them into the list, or takes them out, when
 * it applies the command. Clients that read, changed and wrote the list would lose what another did
 * in between.
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_security.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "proto/mgmt_defs.h"
#include "server/mgmt/state/prop.h"

struct entry {
	const char *name;
	const uint8_t *bytes;
	size_t size;
	struct daos_ace ace; /* without its name */
};

/* The entries of a list that access_acl_check() found right; *ret_v malloced. */
static int
entries_of(const uint8_t *acl, size_t len, struct entry **ret_v, size_t *ret_nr)
{
	size_t max = (len - sizeof(struct daos_acl)) / sizeof(struct daos_ace) + 1;
	struct entry *v = mem_calloc(max, sizeof(*v));
	size_t off = sizeof(struct daos_acl), nr = 0;

	if (v == NULL)
		return -DER_NOMEM;
	while (off < len) {
		struct entry *e = &v[nr++];

		if (!access_ace_at(acl, len, off, &e->ace, &e->name, &e->size)) {
			free(v);
			return -DER_INVAL;
		}
		e->bytes = acl + off;
		off += e->size;
	}
	*ret_v = v;
	*ret_nr = nr;
	return 0;
}

static bool
is_named(const struct daos_ace *ace)
{
	return ace->dae_principal_type == DAOS_ACL_USER ||
	       ace->dae_principal_type == DAOS_ACL_GROUP;
}

static bool
same_principal(const struct entry *a, const struct entry *b)
{
	return a->ace.dae_principal_type == b->ace.dae_principal_type &&
	       (!is_named(&a->ace) || strcmp(a->name, b->name) == 0);
}

static const struct entry *
entry_find(const struct entry *v, size_t nr, const struct entry *like)
{
	size_t i;

	for (i = 0; i < nr; i++)
		if (same_principal(&v[i], like))
			return &v[i];
	return NULL;
}

/* --- soundness --- */

static bool
name_ok(const struct entry *e)
{
	const char *at;
	size_t i;

	if (!is_named(&e->ace))
		return e->ace.dae_principal_len == 0;
	if (e->ace.dae_principal_len % 8 != 0 || strlen(e->name) > DAOS_ACL_MAX_PRINCIPAL_LEN)
		return false;
	for (i = 0; e->name[i] != '\0'; i++)
		if (e->name[i] == ':' || iscntrl((unsigned char)e->name[i]))
			return false;
	at = strchr(e->name, '@');
	return at != NULL && at != e->name && strchr(at + 1, '@') == NULL;
}

static bool
perms_ok(const struct daos_ace *ace, unsigned type, uint64_t perms, uint64_t known)
{
	return (perms & ~known) == 0 && (perms == 0 || (ace->dae_access_types & type) != 0);
}

static bool
entry_ok(const struct entry *e, uint64_t known)
{
	const struct daos_ace *ace = &e->ace;
	bool group = ace->dae_principal_type == DAOS_ACL_GROUP ||
		     ace->dae_principal_type == DAOS_ACL_OWNER_GROUP;
	bool audits =
	    (ace->dae_access_types & (DAOS_ACL_ACCESS_AUDIT | DAOS_ACL_ACCESS_ALARM)) != 0;
	bool when = (ace->dae_access_flags &
		     (DAOS_ACL_FLAG_ACCESS_FAIL | DAOS_ACL_FLAG_ACCESS_SUCCESS)) != 0;

	return ace->dae_access_types != 0 && (ace->dae_access_types & ~DAOS_ACL_ACCESS_ALL) == 0 &&
	       (ace->dae_access_flags & ~DAOS_ACL_FLAG_ALL) == 0 &&
	       group == ((ace->dae_access_flags & DAOS_ACL_FLAG_GROUP) != 0) && audits == when &&
	       name_ok(e) && perms_ok(ace, DAOS_ACL_ACCESS_ALLOW, ace->dae_allow_perms, known) &&
	       perms_ok(ace, DAOS_ACL_ACCESS_AUDIT, ace->dae_audit_perms, known) &&
	       perms_ok(ace, DAOS_ACL_ACCESS_ALARM, ace->dae_alarm_perms, known);
}

int
acl_check(const void *acl, size_t len, bool is_cont)
{
	uint64_t known = is_cont ? DAOS_ACL_PERM_CONT_ALL : DAOS_ACL_PERM_POOL_ALL;
	CLEANUP(freep)
	struct entry *v = NULL;
	size_t nr, i;
	int rc = access_acl_check(acl, len);

	if (rc == 0)
		rc = entries_of(acl, len, &v, &nr);
	for (i = 0; rc == 0 && i < nr; i++)
		if (!entry_ok(&v[i], known) || entry_find(v, i, &v[i]) != NULL)
			rc = -DER_INVAL;
	return rc;
}

/* --- changes --- */

struct out {
	uint8_t *buf;
	size_t len;
};

static void
put(struct out *out, const struct entry *e)
{
	memcpy(out->buf + out->len, e->bytes, e->size);
	out->len += e->size;
}

static int
change(const struct entry *was, size_t was_nr, const struct entry *given, size_t given_nr,
       uint32_t how, struct out *out)
{
	const struct entry *e;
	size_t i;
	int type;

	for (i = 0; how == ACL_REMOVE && i < given_nr; i++)
		if (entry_find(was, was_nr, &given[i]) == NULL)
			return -DER_NONEXIST;
	/* by type; within one, new ones last */
	for (type = 0; type < NUM_DAOS_ACL_TYPES; type++) {
		for (i = 0; i < was_nr; i++) {
			if (was[i].ace.dae_principal_type != type)
				continue;
			e = entry_find(given, given_nr, &was[i]);
			if (e == NULL)
				put(out, &was[i]);
			else if (how == ACL_UPDATE)
				put(out, e);
		}
		for (i = 0; how == ACL_UPDATE && i < given_nr; i++)
			if (given[i].ace.dae_principal_type == type &&
			    entry_find(was, was_nr, &given[i]) == NULL)
				put(out, &given[i]);
	}
	return 0;
}

int
acl_change(const void *acl, size_t len, const void *given, size_t given_len, uint32_t how,
	   uint8_t **ret_acl, size_t *ret_len)
{
	struct daos_acl head = {.dal_ver = DAOS_ACL_VERSION};
	CLEANUP(freep)
	struct entry *was = NULL;
	CLEANUP(freep)
	struct entry *v = NULL;
	struct out out = {.len = sizeof(head)};
	size_t was_nr, nr;
	int rc;

	rc = access_acl_check(acl, len);
	if (rc == 0)
		rc = access_acl_check(given, given_len);
	if (rc == 0)
		rc = entries_of(acl, len, &was, &was_nr);
	if (rc == 0)
		rc = entries_of(given, given_len, &v, &nr);
	if (rc != 0)
		return rc;
	out.buf = mem_alloc(len + given_len);
	if (out.buf == NULL)
		return -DER_NOMEM;
	rc = change(was, was_nr, v, nr, how, &out);
	head.dal_len = (uint32_t)(out.len - sizeof(head));
	if (rc == 0 && head.dal_len > DAOS_ACL_MAX_ACE_LEN)
		rc = -DER_OVERFLOW;
	if (rc != 0) {
		free(out.buf);
		return rc;
	}
	memcpy(out.buf, &head, sizeof(head));
	*ret_acl = out.buf;
	*ret_len = out.len;
	return 0;
}

int
acl_changes_resolve(const struct blob *list, Mgmt__Prop **props, size_t nr)
{
	Mgmt__PropGetRep *rep = NULL;
	size_t i;
	int rc = 0;

	for (i = 0; rc == 0 && i < nr; i++) {
		const Mgmt__Prop *was;
		uint8_t *acl;
		size_t len;

		if (props[i]->how == ACL_REPLACE)
			continue;
		if (rep == NULL)
			rep = prop_unpack(list);
		was = rep != NULL ? prop_find(rep->props, rep->n_props, props[i]->type) : NULL;
		rc = rep == NULL ? -DER_NOMEM : was == NULL ? -DER_NONEXIST : 0;
		if (rc == 0)
			rc = acl_change(was->blob.data, was->blob.len, props[i]->blob.data,
					props[i]->blob.len, props[i]->how, &acl, &len);
		if (rc != 0)
			break;
		free(props[i]->blob.data);
		props[i]->blob.data = acl;
		props[i]->blob.len = len;
		props[i]->how = ACL_REPLACE;
	}
	mgmt__prop_get_rep__free_unpacked(rep, NULL);
	return rc;
}

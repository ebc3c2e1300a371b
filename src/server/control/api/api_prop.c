/*
 * Methods of the management API that read and change properties: those of pools, and the access
 * control lists and owners of pools and containers. A request with "cont" is about that container.
 */
#define LOG_FACILITY "control"
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>
#include <daos_prop.h>

#include "base/err.h"
#include "toolkit/cmdline/cli.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "proto/undelete.h"
#include "server/control/api/api_internal.h"

/* Without the name of the command: dmg says it. */
static int
fail_prop(struct call *call, int rc, const char *pool)
{
	if (rc == 0 || rc == -DER_NONEXIST)
		return rc == 0 ? 0 : fail_pool(call, rc, "", pool);
	if (call->error[0] != '\0')
		return rc;
	return fail(call, rc, "%s(%d): %s", err_name(rc), rc, err_text(rc));
}

static int
fail_cont_prop(struct call *call, int rc, const char *pool, const char *cont)
{
	if (rc == -DER_NONEXIST && cont[0] != '\0' && call->error[0] == '\0')
		return fail(call, rc,
			    "there is no pool \"%s\" with a container \"%s\"; 'dmg pool list' and "
			    "'dmg pool list-quotas %s' show what exists",
			    pool, cont, pool);
	return fail_prop(call, rc, pool);
}

/* --- properties --- */

static int
get_props(struct call *call, Mgmt__PropGetRep **ret_rep)
{
	Mgmt__PropGetReq req = MGMT__PROP_GET_REQ__INIT;

	req.pool = (char *)str_of(call, "pool");
	req.cont = (char *)str_of(call, "cont");
	return call_ask(call, req.cont[0] != '\0' ? OPC_MS_CONT_GET_PROP : OPC_MS_POOL_GET_PROP,
			&req.base, &mgmt__prop_get_rep__descriptor, ret_rep, MS_QUERY_MS);
}

static int
set_props(struct call *call, uint32_t opc, const char *cont, Mgmt__Prop **props, size_t nr)
{
	Mgmt__PropSetReq req = MGMT__PROP_SET_REQ__INIT;

	req.pool = (char *)str_of(call, "pool");
	req.cont = (char *)cont;
	req.props = props;
	req.n_props = nr;
	return call_change(call, opc, &req.base, &req.id, NULL, NULL);
}

/* [{type, num|str}]; others (lists) are left out. */
static json_t *
props_json(const Mgmt__PropGetRep *rep)
{
	json_t *a = json_array();
	size_t i;

	for (i = 0; i < rep->n_props; i++) {
		const Mgmt__Prop *p = rep->props[i];

		if (p->kind == PROP_KIND_NUM)
			json_array_append_new(a, json_pack("{s:I,s:I}", "type", (json_int_t)p->type,
							   "num", (json_int_t)p->num));
		else if (p->kind == PROP_KIND_STR)
			json_array_append_new(a, json_pack("{s:I,s:o}", "type", (json_int_t)p->type,
							   "str", cli_json_text(p->str)));
	}
	return a;
}

/* {"props": [...], "svc_reps": [ranks]} */
int
do_pool_get_prop(struct call *call)
{
	Mgmt__PoolQueryReq query = MGMT__POOL_QUERY_REQ__INIT;
	Mgmt__PoolQueryRep *found = NULL;
	Mgmt__PropGetRep *rep = NULL;
	int rc = get_props(call, &rep);

	query.pool = (char *)str_of(call, "pool");
	if (rc == 0)
		rc = call_ask(call, OPC_MS_POOL_QUERY, &query.base,
			      &mgmt__pool_query_rep__descriptor, &found, MS_QUERY_MS);
	if (rc == 0)
		call->response =
		    json_pack("{s:o,s:o}", "props", props_json(rep), "svc_reps",
			      cli_json_ranks(found->info->svc_ranks, found->info->n_svc_ranks));
	return fail_prop(call, rc, query.pool);
}

int
do_pool_set_prop(struct call *call)
{
	Mgmt__Prop props[API_PROP_MAX];
	Mgmt__Prop *ptrs[API_PROP_MAX];
	const char *pool = str_of(call, "pool");
	int rc = set_props(call, OPC_MS_POOL_SET_PROP, "", ptrs,
			   props_of(call, props, ptrs, API_PROP_MAX));

	if (rc == -DER_DOMAIN)
		return fail(call, rc,
			    "rd_fac must be below the number of the pool's fault domains; add "
			    "servers with 'dmg pool extend' first: %s(%d)",
			    err_name(rc), rc);
	if (rc == -DER_INVAL)
		return fail(call, rc,
			    "a value is out of range, or the property is fixed "
			    "when the pool is created: %s(%d)",
			    err_name(rc), rc);
	return fail_prop(call, rc, pool);
}

/* --- access control --- */

int
acl_of(struct call *call, const char *key, struct daos_acl **ret_acl)
{
	const json_t *a = json_object_get(call->req, key);
	size_t nr = json_array_size(a), i;
	const char **strs;
	int rc = 0;

	if (nr == 0)
		return fail(call, -DER_INVAL, "the access control list is empty");
	strs = calloc(nr, sizeof(*strs));
	if (strs == NULL)
		return -DER_NOMEM;
	for (i = 0; rc == 0 && i < nr; i++) {
		struct daos_ace *ace = NULL;

		strs[i] = json_string_value(json_array_get(a, i));
		if (strs[i] == NULL || daos_ace_from_str(strs[i], &ace) != 0)
			rc = fail(call, -DER_INVAL, "invalid access control entry \"%.100s\"",
				  strs[i] == NULL ? "" : strs[i]);
		daos_ace_free(ace);
	}
	if (rc == 0) {
		rc = daos_acl_from_strs(strs, nr, ret_acl);
		if (rc == -DER_INVAL)
			fail(call, rc, "a principal has two access control entries");
	}
	free(strs);
	return rc;
}

void
acl_prop(struct daos_acl *acl, uint32_t type, Mgmt__Prop *ret_prop)
{
	mgmt__prop__init(ret_prop);
	ret_prop->type = type;
	ret_prop->kind = PROP_KIND_BLOB;
	ret_prop->blob.data = (uint8_t *)acl;
	ret_prop->blob.len = daos_acl_get_size(acl);
}

/* The copy is aligned. */
static int
acl_take(struct call *call, const ProtobufCBinaryData *blob, struct daos_acl **ret_acl)
{
	struct daos_acl *acl = arena_dup(&call->arena, blob->data, blob->len);

	if (acl == NULL)
		return -DER_NOMEM;
	if (blob->len < sizeof(*acl) || sizeof(*acl) + acl->dal_len != blob->len ||
	    daos_acl_validate(acl) != 0)
		return -DER_PROTO;
	*ret_acl = acl;
	return 0;
}

struct access {
	struct daos_acl *acl;
	const char *user, *group;
};

/* The results lie in the call's arena. */
static int
access_get(struct call *call, struct access *ret)
{
	static struct daos_acl none = {.dal_ver = DAOS_ACL_VERSION};
	Mgmt__PropGetRep *rep = NULL;
	int rc = get_props(call, &rep);

	*ret = (struct access){.acl = &none, .user = "", .group = ""};
	for (size_t i = 0; rc == 0 && i < rep->n_props; i++) {
		const Mgmt__Prop *p = rep->props[i];

		if (p->type == DAOS_PROP_PO_ACL || p->type == DAOS_PROP_CO_ACL)
			rc = acl_take(call, &p->blob, &ret->acl);
		else if (p->type == DAOS_PROP_PO_OWNER || p->type == DAOS_PROP_CO_OWNER)
			ret->user = p->str;
		else if (p->type == DAOS_PROP_PO_OWNER_GROUP || p->type == DAOS_PROP_CO_OWNER_GROUP)
			ret->group = p->str;
	}
	return rc;
}

int
do_get_acl(struct call *call)
{
	struct access now;
	json_t *entries;
	char **strs = NULL;
	size_t nr = 0;
	int rc = access_get(call, &now);

	if (rc != 0)
		return fail_cont_prop(call, rc, str_of(call, "pool"), str_of(call, "cont"));
	if (daos_acl_to_strs(now.acl, &strs, &nr) != 0)
		return fail(call, -DER_MISC, "the list cannot be shown as text");
	entries = json_array();
	for (size_t i = 0; i < nr; i++) {
		json_array_append_new(entries, cli_json_text(strs[i]));
		free(strs[i]);
	}
	free(strs);
	call->response =
	    json_pack("{s:{s:o,s:o,s:o}}", "ACL", "entries", entries, "owner_user",
		      cli_json_text(now.user), "owner_group", cli_json_text(now.group));
	return 0;
}

/* The entry that stands for a principal. */
static int
principal_of(struct call *call, struct daos_acl **ret_acl)
{
	const char *text = str_of(call, "principal");
	enum daos_acl_principal_type type;
	struct daos_ace *ace;
	char *name = NULL;
	int rc;

	rc = daos_acl_principal_from_str(text, &type, &name);
	if (rc != 0)
		return fail(call, rc, "invalid principal \"%.100s\"", text);
	ace = daos_ace_create(type, name);
	free(name);
	if (ace == NULL)
		return -DER_NOMEM;
	ace->dae_access_types = DAOS_ACL_ACCESS_ALLOW; /* an entry has one */
	*ret_acl = daos_acl_create(&ace, 1);
	daos_ace_free(ace);
	return *ret_acl == NULL ? -DER_NOMEM : 0;
}

/* "how": overwrite or update with "entries", or delete "principal". */
static int
change_of(struct call *call, struct daos_acl **ret_acl, uint32_t *ret_how)
{
	static const char *const names[] = {
	    [ACL_REPLACE] = "overwrite", [ACL_UPDATE] = "update", [ACL_REMOVE] = "delete"};
	const char *how = str_of(call, "how");
	uint32_t i;

	for (i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcmp(how, names[i]) == 0)
			break;
	if (i == sizeof(names) / sizeof(names[0]))
		return fail(call, -DER_INVAL, "no such change: \"%.20s\"", how);
	*ret_how = i;
	return i == ACL_REMOVE ? principal_of(call, ret_acl) : acl_of(call, "entries", ret_acl);
}

/* Without an entry for OWNER@, the owner's rights come from the entries that match her. */
static bool
may_concern_owner(const struct access *now, struct daos_ace *ace)
{
	struct daos_ace *owners;

	if (daos_acl_get_ace_for_principal(now->acl, DAOS_ACL_OWNER, NULL, &owners) == 0)
		return ace->dae_principal_type == DAOS_ACL_OWNER;
	return ace->dae_principal_type != DAOS_ACL_USER ||
	       strcmp(ace->dae_principal, now->user) == 0;
}

/* Tell whether the list has an entry for that principal that no administrator has made. */
static bool
has_owners_entry(struct daos_acl *acl, const struct daos_ace *ace)
{
	struct daos_ace *old;

	return daos_acl_get_ace_for_principal(
		   acl, ace->dae_principal_type,
		   ace->dae_principal_len > 0 ? ace->dae_principal : NULL, &old) == 0 &&
	       old->dae_reserv != ACE_BY_ADMIN;
}

/* Refuse a change that could close the owner's handles or replace an entry of hers, and mark the
 * entries of any other. She may work through a site's mount that her entry admits. */
static int
cont_change_prepare(struct call *call, const struct access *now, struct daos_acl *acl, uint32_t how)
{
	for (struct daos_ace *ace = daos_acl_get_next_ace(acl, NULL); ace != NULL;
	     ace = daos_acl_get_next_ace(acl, ace)) {
		if (how == ACL_REPLACE || may_concern_owner(now, ace))
			return fail(call, -DER_NO_PERM,
				    "that could change the rights of the owner %s; name another "
				    "user, or use 'dmg container set-owner'",
				    now->user);
		if (how != ACL_REMOVE && has_owners_entry(now->acl, ace))
			return fail(call, -DER_EXIST,
				    "the owner %s has made an entry for that user or group, which "
				    "jobs may need; use it and leave it in place, or name "
				    "another user",
				    now->user);
		ace->dae_reserv = ACE_BY_ADMIN;
	}
	return 0;
}

static int
change_run(struct call *call, struct daos_acl *acl, uint32_t how)
{
	const char *pool = str_of(call, "pool"), *cont = str_of(call, "cont");
	const bool of_cont = cont[0] != '\0';
	Mgmt__Prop prop, *ptr = &prop;
	struct access now;
	int rc = access_get(call, &now);

	if (rc != 0)
		return fail_cont_prop(call, rc, pool, cont);
	rc = of_cont ? cont_change_prepare(call, &now, acl, how) : 0;
	if (rc != 0)
		return rc;
	acl_prop(acl, of_cont ? DAOS_PROP_CO_ACL : DAOS_PROP_PO_ACL, &prop);
	prop.how = how;
	rc = set_props(call, of_cont ? OPC_MS_CONT_SET_PROP : OPC_MS_POOL_SET_PROP, cont, &ptr, 1);
	if (rc == -DER_NONEXIST)
		return fail(call, rc, "\"%.100s\" has no entry: %s(%d)", str_of(call, "principal"),
			    err_name(rc), rc);
	return rc != 0 ? fail_prop(call, rc, pool) : do_get_acl(call);
}

int
do_change_acl(struct call *call)
{
	struct daos_acl *acl = NULL;
	uint32_t how = ACL_REPLACE;
	int rc = change_of(call, &acl, &how);

	if (rc != 0)
		return rc;
	rc = change_run(call, acl, how);
	daos_acl_free(acl);
	return rc;
}

/* --- containers --- */

int
do_cont_set_owner(struct call *call)
{
	const char *pool = str_of(call, "pool"), *cont = str_of(call, "cont"),
		   *user = str_of(call, "user"), *group = str_of(call, "group");
	Mgmt__Prop props[2];
	Mgmt__Prop *ptrs[2] = {&props[0], &props[1]};
	size_t nr = 0;

	if (user[0] != '\0') {
		mgmt__prop__init(&props[nr]);
		props[nr].type = DAOS_PROP_CO_OWNER;
		props[nr].kind = PROP_KIND_STR;
		props[nr++].str = (char *)user;
	}
	if (group[0] != '\0') {
		mgmt__prop__init(&props[nr]);
		props[nr].type = DAOS_PROP_CO_OWNER_GROUP;
		props[nr].kind = PROP_KIND_STR;
		props[nr++].str = (char *)group;
	}
	if (nr == 0 || cont[0] == '\0')
		return fail(call, -DER_INVAL, "no container or no owner is named");
	return fail_cont_prop(call, set_props(call, OPC_MS_CONT_SET_PROP, cont, ptrs, nr), pool,
			      cont);
}

int
do_cont_unprotect(struct call *call)
{
	const char *pool = str_of(call, "pool"), *cont = str_of(call, "cont");
	Mgmt__Prop off = MGMT__PROP__INIT, *one = &off;

	off.type = PROP_CO_PROTECT;
	off.kind = PROP_KIND_NUM;
	return fail_cont_prop(call, set_props(call, OPC_MS_CONT_SET_PROP, cont, &one, 1), pool,
			      cont);
}

/* Methods of the management API on destroyed and protected containers. */
#include <daos_errno.h>

#include "base/err.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/reports/undelete.h"
#include "proto/opcodes.h"
#include "server/control/api/api_quota.h"

static int
page_fetch(void *call, Undelete__ListReq *req, Undelete__ListRep **ret_rep)
{
	req->pool = (char *)str_of(call, "pool");
	return ms_ask(call, OPC_MS_CONT_LIST_KEPT, &req->base, &undelete__list_rep__descriptor,
		      (ProtobufCMessage **)ret_rep, MS_QUERY_MS);
}

static int
destroyed_fetch(struct call *call, json_t **ret_list)
{
	int rc = kept_fetch(page_fetch, call, str_of(call, "cont"), false, ret_list);

	return rc == 0 ? 0 : fail_pool(call, rc, "query", str_of(call, "pool"));
}

int
do_cont_list_destroyed(struct call *call)
{
	json_auto_t *report = NULL;
	int rc = destroyed_fetch(call, &call->response);

	if (json_array_size(call->response) > 0 &&
	    usage_report_get(call, str_of(call, "pool"), true, MS_QUERY_MS, &report) == 0)
		kept_sizes_add(call->response, report);
	return rc;
}

int
do_cont_list_protected(struct call *call)
{
	int rc = kept_fetch(page_fetch, call, "", true, &call->response);

	return call->response != NULL ? 0 : fail_pool(call, rc, "query", str_of(call, "pool"));
}

static int
old_acls_page_fetch(void *call, Undelete__ListReq *req, Undelete__ListRep **ret_rep)
{
	req->old_acls = true;
	return page_fetch(call, req, ret_rep);
}

json_t *
old_acls_list(struct call *call)
{
	json_t *list = NULL;

	(void)kept_fetch(old_acls_page_fetch, call, "", false, &list);
	return list;
}

static int
change(struct call *call, uint32_t opc)
{
	Undelete__ChangeReq req = UNDELETE__CHANGE_REQ__INIT;
	Undelete__ChangeRep *rep = NULL;
	json_auto_t *list = NULL;
	int rc =
	    destroyed_fetch(call, &list); /* this tells an unknown pool from an unknown container */

	if (rc != 0)
		return rc;
	req.pool = (char *)str_of(call, "pool");
	req.cont = (char *)str_of(call, "cont");
	req.label = (char *)str_of(call, "label");
	rc = call_change(call, opc, &req.base, &req.id, &undelete__change_rep__descriptor, &rep);
	if (kept_error_text(rc) != NULL)
		return fail(call, rc, "%s: %s(%d)", kept_error_text(rc), err_name(rc), rc);
	if (rc != 0)
		return rc;
	call->response = json_pack("{s:s}", "container_uuid", rep->uuid);
	return 0;
}

int
do_cont_undelete(struct call *call)
{
	return change(call, OPC_MS_CONT_UNDELETE);
}

int
do_cont_purge(struct call *call)
{
	return change(call, OPC_MS_CONT_PURGE);
}

int
fail_protected(struct call *call)
{
	const char *pool = str_of(call, "pool"), *name;
	const int rc = -DER_NO_PERM;
	json_auto_t *list = NULL;
	const json_t *first;

	(void)kept_fetch(page_fetch, call, "", true, &list);
	first = json_array_get(list, 0);
	if (first == NULL)
		return fail(call, rc,
			    "pool destroy failed: the pool is protected; 'dmg pool set-prop %s "
			    "protect:off' lifts that: %s(%d)",
			    pool, err_name(rc), rc);
	name = json_str(first, json_str(first, "label")[0] != '\0' ? "label" : "uuid");
	return fail(call, rc,
		    "pool destroy failed: its container %s is protected (%zu in all); 'dmg "
		    "container unprotect %s %s' lifts that: %s(%d)",
		    name, json_array_size(list), pool, name, err_name(rc), rc);
}

bool
keeps_destroyed(struct call *call)
{
	json_auto_t *list = NULL;

	return kept_fetch(page_fetch, call, "", false, &list) == 0 && json_array_size(list) > 0;
}

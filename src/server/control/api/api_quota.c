/* The methods of the management API for usage and quotas: see api_quota.h. */
#include "server/control/api/api_quota.h"

#include <string.h>

#include <daos_errno.h>

#include "toolkit/reports/quota.h"
#include "proto/opcodes.h"

int
usage_report_get(struct call *call, const char *pool, bool fresh, uint32_t timeout_ms,
		 json_t **ret_report)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	json_t *report = NULL;
	bool more = true;

	req.pool = (char *)pool;
	while (more) {
		Quota__UsageRep *rep = NULL;
		int rc;

		req.fresh = fresh && req.skip == 0;
		rc = ms_ask(call, OPC_MS_USAGE_QUERY, &req.base, &quota__usage_rep__descriptor,
			    (ProtobufCMessage **)&rep, timeout_ms);
		if (rc != 0) {
			json_decref(report);
			return rc;
		}
		report = usage_report_add(report, rep);
		req.skip += (uint32_t)rep->n_rows;
		more = rep->more && rep->n_rows > 0;
		quota__usage_rep__free_unpacked(rep, NULL);
	}
	*ret_report = report;
	return 0;
}

int
do_pool_list_quotas(struct call *call)
{
	const char *pool = str_of(call, "pool");
	int rc = pool[0] == '\0' ? -DER_NONEXIST
				 : usage_report_get(call, pool, true, MS_QUERY_MS, &call->response);

	return rc == 0 ? 0 : fail_pool(call, rc, "list-quotas", pool);
}

int
do_pool_set_quota(struct call *call)
{
	Quota__SetReq req = QUOTA__SET_REQ__INIT;
	Quota__Limit limit = QUOTA__LIMIT__INIT;
	int rc;

	for (uint32_t kind = QUOTA_USER; kind <= QUOTA_DEFAULT_USER; kind++)
		if (strcmp(str_of(call, "type"), quota_kind_name(kind)) == 0)
			limit.kind = kind;
	limit.name = (char *)str_of(call, "name");
	limit.bytes = u64_of(call, "bytes");
	limit.files = u64_of(call, "files");
	req.keep_bytes = json_object_get(call->req, "bytes") == NULL;
	req.keep_files = json_object_get(call->req, "files") == NULL;
	req.pool = (char *)str_of(call, "pool");
	req.limit = &limit;
	rc = call_change(call, OPC_MS_QUOTA_SET, &req.base, &req.id, NULL, NULL);
	if (rc == -DER_OVERFLOW)
		return fail(call, rc,
			    "pool set-quota failed: a pool holds at most %d quotas; use --default",
			    QUOTA_LIMIT_NR_MAX);
	if (rc != 0)
		return fail_pool(call, rc, "set-quota", req.pool);
	if (usage_report_get(call, req.pool, true, MS_QUERY_MS, &call->response) != 0) {
		call->error[0] = '\0';
		call->response = json_object();
	}
	return 0;
}

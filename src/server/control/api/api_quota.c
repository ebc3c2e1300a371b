/* The methods of the management API for usage and quotas: see api_quota.h. */
#include "server/control/api/api_quota.h"

#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "base/mem.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/reports/quota.h"
#include "proto/opcodes.h"
#include "runtime/os_clock.h"

enum { ESTIMATES_MS = 20000 };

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

static void
estimate_add(struct call *call, const char *pool, json_t *row)
{
	Quota__UsageReq req = QUOTA__USAGE_REQ__INIT;
	Quota__UsageRep *rep = NULL;

	req.pool = (char *)pool;
	req.cont = (char *)json_str(row, "container_uuid");
	req.overhead = true;
	if (ms_ask(call, OPC_MS_USAGE_QUERY, &req.base, &quota__usage_rep__descriptor,
		   (ProtobufCMessage **)&rep, MS_QUERY_MS) != 0) {
		call->error[0] = '\0';
		return;
	}
	if (rep->overhead != NULL)
		usage_overhead_add(row, rep->overhead);
	quota__usage_rep__free_unpacked(rep, NULL);
}

static int
larger_first(const void *a, const void *b)
{
	const uint64_t x = json_u64(*(json_t *const *)a, "bytes");
	const uint64_t y = json_u64(*(json_t *const *)b, "bytes");

	return (x < y) - (x > y);
}

/* Add the space that only snapshots hold, for as many containers as there is time for. The engines
 * remember their counts, so the next call gets further. */
static void
estimates_add(struct call *call, const char *pool, const json_t *report)
{
	const json_t *usage = json_object_get(report, "usage");
	const uint64_t until_ms = monotonic_ms() + ESTIMATES_MS;
	json_t **rows = mem_calloc(json_array_size(usage) + 1, sizeof(json_t *));
	size_t nr = 0;

	if (rows == NULL)
		return;
	json_array_each (row, usage) {
		if (json_object_get(row, "owner") == NULL)
			continue;
		if (json_u64(row, "snapshots") > 0)
			rows[nr++] = row;
		else
			json_object_set_new(row, "snapshot_bytes", json_integer(0));
	}
	qsort(rows, nr, sizeof(json_t *), larger_first);
	for (size_t i = 0; i < nr && monotonic_ms() < until_ms; i++)
		estimate_add(call, pool, rows[i]);
	free(rows);
}

int
do_pool_list_quotas(struct call *call)
{
	const char *pool = str_of(call, "pool");
	int rc = pool[0] == '\0' ? -DER_NONEXIST
				 : usage_report_get(call, pool, true, MS_QUERY_MS, &call->response);

	if (rc != 0)
		return fail_pool(call, rc, "list-quotas", pool);
	estimates_add(call, pool, call->response);
	return 0;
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

/*
 * The methods of the management API behind `dmg system top`, the rate limits and the eviction of
 * jobs. Each passes its JSON request to the management service, and turns the reply into JSON.
 */
#include "server/control/api/api_jobs.h"

#include <netdb.h>
#include <string.h>
#include <sys/param.h>

#include <daos_errno.h>

#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "proto/metrics/load.h"
#include "proto/opcodes.h"

static json_t *
load_json(const Share__Load *row, enum load_by by)
{
	double ended = row->requests + row->put_off;
	json_t *o;

	if (by == LOAD_BY_NODE)
		o = json_pack("{s:o}", "node", cli_json_text(row->node));
	else if (by == LOAD_BY_CONT)
		o = json_pack("{s:s,s:s}", "pool", row->pool, "container", row->cont);
	else
		o = json_pack("{s:o,s:b}", "user", cli_json_text(row->user), "limited",
			      row->limited);
	if (by == LOAD_BY_JOB)
		json_object_set_new(o, "job", cli_json_text(row->job));
	json_object_set_new(o, "requests_per_second", json_real(row->requests));
	json_object_set_new(o, "bytes_per_second", json_real(row->bytes));
	json_object_set_new(
	    o, "wait_seconds",
	    json_real(ended > 0 ? row->wait_s / (row->requests > 0 ? row->requests : ended) : 0));
	json_object_set_new(o, "in_flight", json_integer((json_int_t)row->in_flight));
	json_object_set_new(o, "put_off_per_second", json_real(row->put_off));
	return o;
}

/* Add the name of each row's node, or null. A name service that does not answer is asked once. */
static void
node_names_add(json_t *rows)
{
	int rc = 0;

	json_array_each (row, rows) {
		const char *node = json_string_value(json_object_get(row, "node"));
		struct addrinfo *address = NULL;
		char name[NI_MAXHOST];

		if (rc != EAI_AGAIN)
			rc = getaddrinfo(node, NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST},
					 &address)
				 ?: getnameinfo(address->ai_addr, address->ai_addrlen, name,
						sizeof(name), NULL, 0, NI_NAMEREQD);
		json_object_set_new(row, "name", rc == 0 ? cli_json_text(name) : json_null());
		if (address != NULL)
			freeaddrinfo(address);
	}
}

int
top_get(struct call *call, const char *by, uint64_t row_nr, uint32_t timeout_ms)
{
	static const char *const names[LOAD_BY_NR] = {"job", "user", "container", "node"};
	Share__TopReq req = SHARE__TOP_REQ__INIT;
	Share__TopRep *rep = NULL;
	json_t *rows;
	int rc;

	while (req.by < LOAD_BY_NR && strcmp(by, names[req.by]) != 0)
		req.by++;
	if (req.by == LOAD_BY_NR)
		return fail(call, -DER_INVAL, "--by must be job, user, container or node");
	rc = ms_ask(call, OPC_MS_TOP, &req.base, &share__top_rep__descriptor,
		    (ProtobufCMessage **)&rep, timeout_ms);
	if (rc != 0)
		return fail_der(call, rc, "system top failed");
	rows = json_array();
	for (size_t i = 0; i < MIN(rep->n_rows, row_nr); i++)
		json_array_append_new(rows, load_json(rep->rows[i], req.by));
	if (req.by == LOAD_BY_NODE)
		node_names_add(rows);
	call->response = json_pack("{s:s,s:o,s:o}", "by", by, "rows", rows, "silent_ranks",
				   cli_json_ranks(rep->silent_ranks, rep->n_silent_ranks));
	share__top_rep__free_unpacked(rep, NULL);
	return 0;
}

int
do_system_top(struct call *call)
{
	return top_get(call, str_of(call, "by"), u64_of(call, "rows"), MS_QUERY_MS);
}

static int
fail_subject(struct call *call, int rc, const char *what)
{
	char job[NAME_TEXT_LEN];

	(void)name_escape(str_of(call, "job"), job);
	if (rc == -DER_NONEXIST)
		return fail(call, rc,
			    "%s: no job \"%s\" is connected; see 'dmg system top', or add --user",
			    what, job);
	if (rc == -DER_MISMATCH)
		return fail(call, -DER_INVAL, "%s: several users have a job \"%s\"; add --user",
			    what, job);
	if (rc == -DER_OVERFLOW)
		return fail(
		    call, rc,
		    "%s: a system holds at most %d limits; remove some with 'dmg system del-limit'",
		    what, RATE_LIMITS_MAX);
	return fail_der(call, rc, what);
}

static uint64_t
rate_of(const struct call *call, const char *key)
{
	return json_object_get(call->req, key) != NULL ? u64_of(call, key) : RATE_KEEP;
}

static json_t *
rate_json(uint64_t rate)
{
	return rate != 0 ? json_integer((json_int_t)rate) : json_null();
}

int
do_system_limits(struct call *call)
{
	Share__LimitsReq req = SHARE__LIMITS_REQ__INIT;
	Share__Limit limit = SHARE__LIMIT__INIT;
	Share__LimitsRep *rep = NULL;
	struct session *s = NULL;
	json_t *limits;
	int rc = call_session(call, &s);

	if (rc != 0)
		return rc;
	limit.user = (char *)str_of(call, "user");
	limit.job = (char *)str_of(call, "job");
	limit.bytes = rate_of(call, "bytes");
	limit.requests = rate_of(call, "requests");
	req.limit = limit.bytes != RATE_KEEP || limit.requests != RATE_KEEP ? &limit : NULL;
	req.rebuild_pct = MIN(u64_of(call, "rebuild_share"), UINT32_MAX);
	req.id = session_cmd_id(s);
	rc = session_call(s, OPC_MS_LIMITS, &req.base, &share__limits_rep__descriptor,
			  (ProtobufCMessage **)&rep, MS_QUERY_MS);
	call_session_end(call, s);
	if (rc != 0)
		return fail_subject(call, rc,
				    req.limit != NULL || req.rebuild_pct != 0
					? "changing the limit failed"
					: "listing the limits failed");
	limits = json_array();
	for (size_t i = 0; i < rep->n_limits; i++) {
		const Share__Limit *l = rep->limits[i];

		json_array_append_new(limits,
				      json_pack("{s:o,s:o,s:o,s:o}", "user", cli_json_text(l->user),
						"job", cli_json_text(l->job), "bytes_per_second",
						rate_json(l->bytes), "requests_per_second",
						rate_json(l->requests)));
	}
	call->response =
	    json_pack("{s:o,s:i}", "limits", limits, "rebuild_share", rep->rebuild_pct);
	if (rep->user_unseen || rep->had_none)
		json_object_set_new(call->response,
				    rep->had_none ? "had_no_limit" : "user_not_connected",
				    json_true());
	share__limits_rep__free_unpacked(rep, NULL);
	return 0;
}

int
do_system_evict(struct call *call)
{
	Share__EvictReq req = SHARE__EVICT_REQ__INIT;
	Mgmt__PoolEvictRep *rep = NULL;
	int rc;

	req.user = (char *)str_of(call, "user");
	req.job = (char *)str_of(call, "job");
	rc = call_ask(call, OPC_MS_EVICT_JOB, &req.base, &mgmt__pool_evict_rep__descriptor, &rep,
		      MS_CHANGE_MS);
	if (rc != 0)
		return fail_subject(call, rc, "system evict failed");
	call->response = json_pack("{s:I}", "count", (json_int_t)rep->handle_nr);
	return 0;
}

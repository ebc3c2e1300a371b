/*
 * Records the calls with which administrators change the system, and lists that history
 * (api_history.h). Each record goes to the log file and to the management service. Records that the
 * service cannot take now wait in a queue, and are sent later.
 */
#include "server/control/api/api_history.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/mem.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/cmdline/json_fields.h"
#include "toolkit/cmdline/times.h"
#include "proto/mgmt_defs.h"
#include "proto/opcodes.h"
#include "runtime/os_clock.h"
#include "server/control/health/health.h"
#include "server/mgmt/history/record.h"

/* At most so many records wait for the service. Callers that are no administrators may use half of
 * that. */
enum { UNSENT_MAX = 512 };

struct change {
	struct list link;  /* in api.unsent */
	uint64_t begun_ms; /* monotonic */
	struct change_record record;
};

/* --- describing a call --- */

static void
numbers_add(struct change_record *r, struct call *call, const char *key)
{
	char *text = cli_json_ranks_text(json_object_get(call->req, key), false);

	record_detail(r, "%s:%s", key, text ?: "");
	free(text);
}

static void
member_add(struct change_record *r, struct call *call, const char *key)
{
	json_t *value = json_object_get(call->req, key);

	if (json_is_true(value))
		record_detail(r, "%s", key);
	else if (json_is_integer(value))
		record_detail(r, "%s:%lld", key, (long long)json_integer_value(value));
	else if (json_string_length(value) > 0)
		record_detail(r, "%s:%s", key, json_string_value(value));
	else if (json_is_integer(json_array_get(value, 0)))
		numbers_add(r, call, key);
	for (size_t i = 0; json_is_string(json_array_get(value, i)); i++)
		record_detail(r, "%s", json_string_value(json_array_get(value, i)));
	for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it))
		record_detail(r, "%s", json_object_iter_key(it));
}

static void
details_add(struct change_record *r, struct call *call, const struct change_method *method)
{
	Mgmt__Prop props[API_PROP_MAX], *ptrs[API_PROP_MAX];
	size_t prop_nr = props_of(call, props, ptrs, API_PROP_MAX);
	char keys[RECORD_NAME_LEN], *rest = keys;

	if ((method->flags & CHANGE_OF_SERVER) != 0)
		record_detail(r, "server:%s", call->api->c.control_addr);
	for (size_t i = 0; i < prop_nr; i++)
		record_prop(r, &props[i]);
	record_name(keys, method->details);
	while (rest != NULL && *rest != '\0')
		member_add(r, call, strsep(&rest, " "));
}

/* Make the record of a call. Only an administrator is believed about the user, the node and the job
 * that the request states. */
static struct change *
change_create(struct call *call, const struct change_method *method, const struct caller *caller)
{
	const json_t *said =
	    (caller->roles & CERT_ADMIN) != 0 ? json_object_get(call->req, "caller") : NULL;
	struct change *c = mem_new(struct change);
	uint64_t run = json_u64(said, "run");
	struct change_record *r;

	if (c == NULL)
		return NULL;
	c->begun_ms = monotonic_ms();
	r = &c->record;
	record_init(r);
	record_name(r->certificate, caller->certificate[0] != '\0' ? caller->certificate : "none");
	record_name(r->address, caller->addr);
	record_name(r->user, json_str(said, "user"));
	record_name(r->node, said != NULL ? json_str(said, "node") : caller->addr);
	record_name(r->job, json_str(said, "job"));
	change_operation(method, call->req, r->operation, sizeof(r->operation));
	record_name(r->pool, str_of(call, str_of(call, "pool")[0] != '\0' ? "pool" : "label"));
	record_name(r->container, str_of(call, "cont"));
	details_add(r, call, method);
	if (run == 0 && getrandom(&run, sizeof(run), 0) < 0)
		run = c->begun_ms;
	r->msg.id = record_hash(r, run);
	return c;
}

/* --- getting it to the service --- */

/* Send the record to the management service. Returns false if the service has not answered. */
static bool
change_send(struct api *api, struct change *c)
{
	History__AddReq req = HISTORY__ADD_REQ__INIT;
	struct call call = {.api = api};
	History__AddRep *rep = NULL;
	int rc;

	req.entry = &c->record.msg;
	req.age_ms = monotonic_ms() - c->begun_ms;
	rc = ms_ask(&call, OPC_MS_HISTORY_ADD, &req.base, &history__add_rep__descriptor,
		    (ProtobufCMessage **)&rep, MS_SHORT_MS);
	if (rc != 0)
		return rc == -DER_INVAL;
	record_name(c->record.pool, rep->pool);
	record_name(c->record.container, rep->container);
	history__add_rep__free_unpacked(rep, NULL);
	return true;
}

static struct change *
unsent_take(struct api *api)
{
	struct change *c;

	pthread_mutex_lock(&api->unsent_lock);
	c = list_first(&api->unsent, struct change, link);
	if (c != NULL) {
		list_del(&c->link);
		api->unsent_nr--;
	}
	pthread_mutex_unlock(&api->unsent_lock);
	return c;
}

/* Queue the record for a later attempt, or free it if `max` records wait already. Then only the log
 * file has it. */
static void
unsent_add(struct api *api, struct change *c, uint32_t max)
{
	pthread_mutex_lock(&api->unsent_lock);
	if (api->unsent_nr < max) {
		list_push_back(&api->unsent, &c->link);
		api->unsent_nr++;
	} else {
		free(c);
	}
	pthread_mutex_unlock(&api->unsent_lock);
}

/* Send the waiting records. Returns whether none is left. */
static bool
unsent_flush(struct api *api)
{
	for (uint32_t i = 0; i < UNSENT_MAX; i++) {
		struct change *c = unsent_take(api);

		if (c == NULL)
			return true;
		if (!change_send(api, c)) {
			unsent_add(api, c, UINT32_MAX);
			break;
		}
		free(c);
	}
	return false;
}

static bool
has_joined_rank(const struct api *api)
{
	struct sup_engine e = {0};

	for (uint32_t i = 0; i < sup_engine_nr(api->c.sup) && e.state != SYS_ST_JOINED; i++)
		sup_snapshot(api->c.sup, i, &e);
	return e.state == SYS_ST_JOINED;
}

bool
changes_resend(struct api *api)
{
	return has_joined_rank(api) && !unsent_flush(api);
}

void
changes_fini(struct api *api)
{
	for (struct change *c; (c = unsent_take(api)) != NULL;)
		free(c);
}

static void
change_defer(struct api *api, struct change *c, const struct caller *caller)
{
	unsent_add(api, c, (caller->roles & CERT_ADMIN) != 0 ? UNSENT_MAX : UNSENT_MAX / 2);
	reporter_wake(api->reporter);
}

void
change_refuse(struct call *call, const struct change_method *method, const struct caller *caller,
	      int rc)
{
	struct change *c = change_create(call, method, caller);

	if (c == NULL)
		return;
	c->record.msg.status = rc;
	if (rc != -DER_NO_PERM)
		record_detail(&c->record, "(meant for another system)");
	record_log(&c->record);
	change_defer(call->api, c, caller);
}

int
change_run(struct call *call, const struct change_method *method, const struct caller *caller,
	   int (*fn)(struct call *call))
{
	bool local = (method->flags & CHANGE_LOCAL) != 0,
	     stops = (method->flags & CHANGE_STOPS) != 0;
	struct change *c = change_create(call, method, caller);
	bool announced, reachable;
	int rc;

	if (c == NULL)
		return -DER_NOMEM;
	/* The result of a stop can be recorded only if it fails. */
	c->record.msg.status = stops ? 0 : -DER_INPROGRESS;
	c->record.msg.provisional = true;
	announced = !local && change_send(call->api, c);
	rc = fn(call);
	c->record.msg.status = rc;
	c->record.msg.provisional = false;
	record_log(&c->record);
	reachable = local ? has_joined_rank(call->api) : announced || rc == 0;
	if (stops && rc == 0 ? announced : reachable && change_send(call->api, c))
		free(c);
	else
		change_defer(call->api, c, caller);
	return rc;
}

/* --- listing --- */

static const char *
result_name(int status)
{
	if (status == -DER_INPROGRESS)
		return "unfinished";
	return status == 0 ? "done" : "refused";
}

static json_t *
entry_json(const History__Entry *e)
{
	char time[CLI_TIME_LEN];
	const char *const members[][2] = {
	    {"time", cli_time_text((time_t)(e->time_ms / 1000), time)},
	    {"user", e->user},
	    {"certificate", e->certificate},
	    {"node", e->node},
	    {"address", e->address},
	    {"job", e->job},
	    {"operation", e->operation},
	    {"pool", e->pool},
	    {"container", e->container},
	    {"details", e->details},
	    {"result", result_name(e->status)},
	    {"error", e->status != 0 && e->status != -DER_INPROGRESS ? err_name(e->status) : ""},
	};
	json_t *o = json_object();

	for (size_t i = 0; i < countof(members); i++)
		json_object_set_new(o, members[i][0], cli_json_text(members[i][1]));
	json_object_set_new(o, "time_ms", json_integer((json_int_t)e->time_ms));
	return o;
}

/* Insert an entry in the order of time. Entries that have waited for the service were stored
 * late. */
static void
insert_by_time(json_t *list, const History__Entry *e)
{
	size_t at = json_array_size(list);

	while (at > 0 && json_u64(json_array_get(list, at - 1), "time_ms") > e->time_ms)
		at--;
	json_array_insert_new(list, at, entry_json(e));
}

int
do_system_history(struct call *call)
{
	History__ListReq req = HISTORY__LIST_REQ__INIT;
	History__ListRep *rep = NULL;
	int rc;

	(void)unsent_flush(call->api);
	rc = ms_ask(call, OPC_MS_HISTORY_LIST, &req.base, &history__list_rep__descriptor,
		    (ProtobufCMessage **)&rep, MS_QUERY_MS);
	if (rc != 0)
		return call->error[0] != '\0' ? rc : fail_der(call, rc, "system history failed");
	call->response = json_array();
	for (size_t i = 0; rc == 0 && i < rep->n_entries; i++) {
		History__Entry *e =
		    history__entry__unpack(NULL, rep->entries[i].len, rep->entries[i].data);

		if (e == NULL) {
			rc = -DER_PROTO;
			break;
		}
		insert_by_time(call->response, e);
		history__entry__free_unpacked(e, NULL);
	}
	history__list_rep__free_unpacked(rep, NULL);
	return rc;
}

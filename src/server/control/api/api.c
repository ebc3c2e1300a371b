/*
 * The management API (see api.h). libmicrohttpd gives each connection a thread; a method is a row
 * of the table: a function from a JSON request to a JSON response. Most of them ask the management
 * service through a session; what concerns this server alone (its processes, its storage
 * directories) is answered from the supervisor. A method that changes something also needs a row in
 * toolkit/control/changes.c.
 */
#define LOG_FACILITY "control"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <jansson.h>
#include <microhttpd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/log.h"
#include "toolkit/cmdline/cli.h"
#include "toolkit/control/http.h"
#include "proto/mgmt.pb-c.h"
#include "proto/opcodes.h"
#include "server/control/api/api.h"
#include "server/control/api/api_bench.h"
#include "server/control/api/api_history.h"
#include "server/control/api/api_internal.h"
#include "server/control/api/api_jobs.h"
#include "server/control/api/api_quota.h"
#include "server/control/api/callers.h"
#include "server/control/certs/identity.h"
#include "server/control/health/health.h"

enum {
	REQUEST_MAX = 1 << 20, /* bytes of a request */
	MS_ATTACH_MS = 2500,   /* the agent does not wait longer */
};

static const struct method {
	const char *name;
	int (*fn)(struct call *call); /* NULL: the attach info, which is not JSON */
	unsigned roles;               /* enum cert_role: who may call it */
} methods[] = {
    {"attach-info", NULL, CERT_AGENT | CERT_ADMIN},
    {"system-query", do_system_query, CERT_ADMIN},
    {"system-stop", do_system_stop, CERT_ADMIN},
    {"system-stopped", do_system_stopped, CERT_ADMIN},
    {"server-engines", do_server_engines, CERT_SERVER},
    {"ms-inventory", do_ms_inventory, CERT_SERVER},
    {"ms-image", do_ms_image, CERT_SERVER},
    {"key-is-revoked", do_key_is_revoked, CERT_SERVER},
    {"system-backup", do_system_backup, CERT_ADMIN},
    {"system-start", do_system_start, CERT_ADMIN},
    {"restart-plan", do_restart_plan, CERT_ADMIN},
    {"server-restart-check", do_server_restart_check, CERT_ADMIN},
    {"server-restart", do_server_restart, CERT_ADMIN},
    {"upgrade", do_upgrade, CERT_ADMIN},
    {"bench-describe", do_bench_describe, CERT_ADMIN},
    {"bench-start", do_bench_start, CERT_ADMIN},
    {"bench-result", do_bench_result, CERT_ADMIN},
    {"system-top", do_system_top, CERT_ADMIN},
    {"system-limits", do_system_limits, CERT_ADMIN},
    {"system-evict", do_system_evict, CERT_ADMIN},
    {"system-list-keys", do_system_list_keys, CERT_ADMIN},
    {"system-revoke-key", do_system_revoke_key, CERT_ADMIN},
    {"pool-list-quotas", do_pool_list_quotas, CERT_ADMIN},
    {"pool-set-quota", do_pool_set_quota, CERT_ADMIN},
    {"storage-format", do_storage_format, CERT_ADMIN},
    {"storage-await-join", do_storage_await_join, CERT_ADMIN},
    {"storage-usage", do_storage_usage, CERT_ADMIN},
    {"storage-scan", do_storage_scan, CERT_ADMIN},
    {"network-scan", do_network_scan, CERT_ADMIN},
    {"storage-smd", do_storage_smd, CERT_ADMIN},
    {"storage-set-faulty", do_storage_set_faulty, CERT_ADMIN},
    {"storage-replace", do_storage_replace, CERT_ADMIN},
    {"pool-create", do_pool_create, CERT_ADMIN},
    {"pool-destroy", do_pool_destroy, CERT_ADMIN},
    {"pool-list", do_pool_list, CERT_ADMIN},
    {"pool-query", do_pool_query, CERT_ADMIN},
    {"pool-get-prop", do_pool_get_prop, CERT_ADMIN},
    {"pool-set-prop", do_pool_set_prop, CERT_ADMIN},
    {"pool-get-acl", do_get_acl, CERT_ADMIN},
    {"pool-change-acl", do_change_acl, CERT_ADMIN},
    {"cont-get-acl", do_get_acl, CERT_ADMIN},
    {"cont-change-acl", do_change_acl, CERT_ADMIN},
    {"cont-set-owner", do_cont_set_owner, CERT_ADMIN},
    {"cont-list-destroyed", do_cont_list_destroyed, CERT_ADMIN},
    {"cont-list-protected", do_cont_list_protected, CERT_ADMIN},
    {"cont-undelete", do_cont_undelete, CERT_ADMIN},
    {"cont-purge", do_cont_purge, CERT_ADMIN},
    {"cont-unprotect", do_cont_unprotect, CERT_ADMIN},
    {"system-history", do_system_history, CERT_ADMIN},
    {"pool-evict", do_pool_evict, CERT_ADMIN},
    {"system-exclude", do_system_exclude, CERT_ADMIN},
    {"system-accept-storage", do_system_accept_storage, CERT_ADMIN},
    {"pool-targets", do_pool_targets, CERT_ADMIN},
    {"pool-resize", do_pool_resize, CERT_ADMIN},
    {"system-remove", do_system_remove, CERT_ADMIN},
    {"pool-query-targets", do_pool_query_targets, CERT_ADMIN},
    {"system-get-attr", do_system_get_attr, CERT_ADMIN},
    {"system-set-attr", do_system_set_attr, CERT_ADMIN},
    {"server-version", do_server_version, CERT_ADMIN},
    {"server-set-logmasks", do_server_set_logmasks, CERT_ADMIN},
    {"support-files", do_support_files, CERT_ADMIN},
    {"support-read", do_support_read, CERT_ADMIN},
};

/* key: for an agent, or NULL. */
static enum MHD_Result
send_body(struct MHD_Connection *conn, unsigned code, const char *type, void *body, size_t len,
	  const struct mac_key *key)
{
	struct MHD_Response *r = MHD_create_response_from_buffer(len, body, MHD_RESPMEM_MUST_FREE);
	enum MHD_Result res;

	if (r == NULL) {
		free(body);
		return MHD_NO;
	}
	MHD_add_response_header(r, "Content-Type", type);
	if (code == 403) /* a withdrawn key must not use up the connections */
		MHD_add_response_header(r, "Connection", "close");
	if (key != NULL) {
		char text[32 + 2 * MAC_KEY_BYTES];
		int at = snprintf(text, sizeof(text), "%" PRIu64 ":", key->expires_s);

		for (size_t i = 0; i < MAC_KEY_BYTES; i++)
			snprintf(text + at + 2 * i, 3, "%02x", key->bytes[i]);
		MHD_add_response_header(r, HTTP_KEY_HEADER, text);
	}
	res = MHD_queue_response(conn, code, r);
	MHD_destroy_response(r);
	return res;
}

static enum MHD_Result
send_answer(const struct api *api, struct MHD_Connection *conn, unsigned code, int status,
	    const char *error, json_t *response)
{
	json_auto_t *doc =
	    json_pack("{s:i,s:o,s:o,s:s}", "status", status, "error",
		      status == 0 ? json_null() : cli_json_text(error), "response",
		      response == NULL ? json_null() : response, "system", api->c.conf->name);
	char *text = json_dumps(doc, JSON_COMPACT);

	if (text == NULL)
		return MHD_NO;
	return send_body(conn, code, "application/json", text, strlen(text), NULL);
}

static enum MHD_Result
refuse(const struct api *api, struct MHD_Connection *conn, const char *why)
{
	log_every(1000, LOG_LVL_WARN, "a request is refused: %s", why);
	return send_answer(api, conn, 403, -DER_NO_PERM, why, NULL);
}

static enum MHD_Result
serve_attach_info(struct api *api, struct MHD_Connection *conn, const struct caller *caller,
		  const Mgmt__AttachInfoReq *req)
{
	const struct identity *id = api->c.conf->identity;
	bool with_key = id != NULL && caller->roles == CERT_AGENT;
	struct mac_key key;
	struct call call = {.api = api};
	const char *auth_key = server_conf_net(&api->c.conf->engines[0]).auth_key;
	Mgmt__AttachInfoRep *rep = NULL, answer;
	uint8_t *buf;
	size_t len;
	int rc;

	rc = ms_ask(&call, OPC_MS_ATTACH_INFO, &req->base, &mgmt__attach_info_rep__descriptor,
		    (ProtobufCMessage **)&rep, MS_ATTACH_MS);
	if (rc == -DER_NO_PERM)
		return refuse(api, conn, KEY_WITHDRAWN_TEXT);
	if (rc != 0) {
		if (call.error[0] == '\0')
			fail_der(&call, rc, "where the ranks are");
		return send_answer(api, conn, 503, -DER_NO_SERVICE, call.error, NULL);
	}
	reporter_saw(api->reporter, caller);
	if (with_key)
		rc = key_of_agent(&id->system_key,
				  key_number_make(rep->key_serial, caller->expires_s), &key);
	answer = *rep;
	answer.encrypt_fabric = server_conf_encrypts(api->c.conf, rep->provider);
	if (auth_key != NULL && net_auth_key_check(rep->provider, auth_key) == 0)
		answer.fabric_auth_key = (char *)auth_key;
	len = mgmt__attach_info_rep__get_packed_size(&answer);
	buf = rc == 0 ? malloc(len + 1) : NULL;
	if (buf != NULL)
		mgmt__attach_info_rep__pack(&answer, buf);
	mgmt__attach_info_rep__free_unpacked(rep, NULL);
	return buf == NULL ? MHD_NO
			   : send_body(conn, 200, "application/octet-stream", buf, len,
				       with_key ? &key : NULL);
}

struct upload {
	struct caller caller;
	const char *refusal; /* why the caller has no role, or NULL */
	char *data;
	size_t len;
	bool too_large;
};

static const struct method *
method_find(const char *name, size_t len)
{
	for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
		if (strlen(methods[i].name) == len && strncmp(methods[i].name, name, len) == 0)
			return &methods[i];
	return NULL;
}

/* system: the one that the caller means, or NULL. */
static int
method_run(struct call *call, const struct method *method, const struct caller *caller,
	   const char *system)
{
	const struct change_method *change = change_method_of(method->name, call->req);
	const struct api_conf *c = &call->api->c;

	if (change == NULL)
		return method->fn(call);
	if (system == NULL || strcmp(system, c->conf->name) == 0)
		return change_run(call, change, caller, method->fn);
	change_refuse(call, change, caller, -DER_INVAL);
	return fail(call, -DER_INVAL, WRONG_SYSTEM_F, c->control_addr, c->conf->name, system);
}

/* path: METHOD or METHOD@SYSTEM. */
static enum MHD_Result
serve_method(struct api *api, struct MHD_Connection *conn, const char *verb, const char *path,
	     const struct upload *up)
{
	const char *at = strchrnul(path, '@');
	const struct method *method = method_find(path, at - path);
	json_auto_t *req = up->len == 0 ? json_object() : json_loadb(up->data, up->len, 0, NULL);
	CLEANUP(call_fini)
	struct call call = {.api = api, .req = req, .key_id = up->caller.key_id};
	Mgmt__AttachInfoReq check = MGMT__ATTACH_INFO_REQ__INIT;
	Mgmt__Key key = MGMT__KEY__INIT;
	const struct change_method *change;
	struct caller caller = up->caller;
	const char *why = "the role of this certificate may not call this method";
	enum MHD_Result res;
	int rc;

	if (method == NULL)
		return send_answer(api, conn, 404, -DER_NOSYS, "this server has no such method",
				   NULL);
	change = change_method_of(method->name, req);
	key.id = caller.key_id;
	key.name = caller.key_name;
	key.used_from = caller.addr;
	check.key = api->c.conf->identity != NULL ? &key : NULL;
	check.only_key = method->fn != NULL;
	if ((method->roles & caller.roles) != 0)
		why = admission_judge(&call, caller.roles, &check, change != NULL);
	if (why != NULL) {
		caller.roles = 0; /* so the history does not believe what it says of itself */
		if (change != NULL)
			change_refuse(&call, change, &caller, -DER_NO_PERM);
		return refuse(api, conn, why);
	}
	idle_conn_busy(conn);
	if (method->fn == NULL && strcmp(verb, "GET") == 0)
		return serve_attach_info(api, conn, &caller, &check);
	reporter_saw(api->reporter, &caller);
	if (method->fn == NULL || strcmp(verb, "POST") != 0)
		return send_answer(api, conn, 405, -DER_INVAL, "methods are called by POST", NULL);
	if (up->too_large)
		return send_answer(api, conn, 413, -DER_INVAL, "the request is too large", NULL);
	if (!json_is_object(req))
		return send_answer(api, conn, 400, -DER_INVAL, "the request is not a JSON object",
				   NULL);
	rc = method_run(&call, method, &up->caller, *at == '@' ? at + 1 : NULL);
	if (rc != 0 && call.error[0] == '\0')
		fail_der(&call, rc, method->name);
	if (rc != 0)
		log_note("%s: %s", method->name, call.error);
	res = send_answer(api, conn, 200, rc, call.error, rc == 0 ? call.response : NULL);
	if (rc != 0)
		json_decref(call.response);
	return res;
}

static enum MHD_Result
on_request(void *arg, struct MHD_Connection *conn, const char *url, const char *method,
	   const char *version, const char *data, size_t *data_len, void **con_cls)
{
	struct api *api = arg;
	struct upload *up = *con_cls;
	static const char prefix[] = "/v1/";

	if (up == NULL) {
		*con_cls = up = calloc(1, sizeof(*up));
		if (up != NULL)
			up->refusal = caller_identify(api->c.conf, conn, &up->caller);
		return up == NULL ? MHD_NO : MHD_YES;
	}
	if (*data_len > 0) {
		char *more = up->refusal != NULL || up->len + *data_len > REQUEST_MAX
				 ? NULL
				 : realloc(up->data, up->len + *data_len);

		if (more == NULL) {
			up->too_large = true;
		} else {
			up->data = more;
			memcpy(up->data + up->len, data, *data_len);
			up->len += *data_len;
		}
		*data_len = 0;
		return MHD_YES;
	}
	if (up->refusal != NULL)
		return refuse(api, conn, up->refusal);
	if (strncmp(url, prefix, sizeof(prefix) - 1) != 0)
		return send_answer(api, conn, 404, -DER_NOSYS, "this server has no such path",
				   NULL);
	return serve_method(api, conn, method, url + sizeof(prefix) - 1, up);
}

static void
on_done(void *arg, struct MHD_Connection *conn, void **con_cls,
	enum MHD_RequestTerminationCode code)
{
	struct upload *up = *con_cls;

	if (up != NULL)
		free(up->data);
	free(up);
	*con_cls = NULL;
	restart_if_asked();
}

/* Writers wait for this report, and asking the other servers for addresses would delay it. */
static int
tell_known_replicas(struct api *api, const Mgmt__RankDiedReq *req)
{
	char known[SUP_REPLICA_MAX][RPC_URI_MAX];
	uint32_t nr = sup_replicas(api->c.sup, known);
	const char *uris[SUP_REPLICA_MAX];
	struct session *s = NULL;
	int rc;

	for (uint32_t i = 0; i < nr; i++)
		uris[i] = known[i];
	rc = nr > 0 ? session_open(api->c.net, uris, nr, &s) : -DER_UNREACH;
	if (rc == 0)
		rc = session_call(s, OPC_MS_RANK_DIED, &req->base, NULL, NULL, MS_SHORT_MS);
	session_close(s);
	return rc;
}

void
api_rank_died(struct api *api, uint32_t rank, uint64_t incarnation)
{
	struct call call = {.api = api};
	Mgmt__RankDiedReq req = MGMT__RANK_DIED_REQ__INIT;
	int rc;

	req.rank = rank;
	req.incarnation = incarnation;
	if (tell_known_replicas(api, &req) == 0)
		return;
	/* long enough for an election: the rank may have led the service */
	rc = ms_ask(&call, OPC_MS_RANK_DIED, &req.base, NULL, NULL, MS_QUERY_MS - MS_SHORT_MS);
	if (rc != 0)
		log_note("the management service was not told that rank %u died: " ERR_F, rank,
			 ERR_P(rc));
}

static void
on_connection(void *arg, struct MHD_Connection *conn, void **context,
	      enum MHD_ConnectionNotificationCode code)
{
	struct api *api = arg;

	if (code == MHD_CONNECTION_NOTIFY_STARTED)
		caller_connects(api->c.conf, conn);
	idle_conns_notify(&api->unknown, conn, context, code);
}

static struct MHD_Daemon *
daemon_start(struct api *api, int fd)
{
	const struct identity *id = api->c.conf->identity;
	unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION |
			 MHD_USE_POLL | MHD_USE_ITC;
	struct MHD_OptionItem tls[5] = {{MHD_OPTION_END, 0, NULL}};

	if (id != NULL) {
		flags |= MHD_USE_TLS;
		tls[0] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_KEY, 0, id->newest->key_pem};
		tls[1] =
		    (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_CERT, 0, id->newest->cert_pem};
		tls[2] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_TRUST, 0, id->newest->ca_pem};
		tls[3] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_PRIORITIES, 0,
						 "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"};
	}
	return MHD_start_daemon(flags, 0, NULL, NULL, on_request, api, MHD_OPTION_LISTEN_SOCKET, fd,
				MHD_OPTION_CONNECTION_LIMIT, CALLERS_MAX,
				MHD_OPTION_CONNECTION_TIMEOUT, 30u, MHD_OPTION_NOTIFY_COMPLETED,
				on_done, NULL, MHD_OPTION_NOTIFY_CONNECTION, on_connection, api,
				MHD_OPTION_ARRAY, tls, MHD_OPTION_END);
}

int
api_start(const struct api_conf *conf, struct api **ret_api)
{
	struct api *api = calloc(1, sizeof(*api));

	if (api == NULL)
		return -DER_NOMEM;
	api->c = *conf;
	pthread_mutex_init(&api->paged_lock, NULL);
	pthread_mutex_init(&api->unsent_lock, NULL);
	list_init(&api->unsent);
	admission_init(&api->admission);
	idle_conns_init(&api->unknown, CALLERS_UNKNOWN_MAX);
	if (reporter_start(api) != 0) {
		api_stop(api);
		return -DER_NOMEM;
	}
	for (uint32_t i = 0; i < conf->listeners->nr; i++) {
		api->daemons[i] = daemon_start(api, conf->listeners->fds[i]);
		if (api->daemons[i] == NULL) {
			api_stop(api);
			return -DER_NOMEM;
		}
	}
	api_reload(api);
	*ret_api = api;
	return 0;
}

void
api_reload(struct api *api)
{
	api->admission.reloaded = true;
	reporter_wake(api->reporter);
}

void
api_stop(struct api *api)
{
	if (api == NULL)
		return;
	sessions_give_up();
	for (uint32_t i = 0; i < LISTENERS_MAX && api->daemons[i] != NULL; i++)
		MHD_stop_daemon(api->daemons[i]);
	reporter_stop(api->reporter);
	changes_fini(api);
	admission_fini(&api->admission);
	for (int i = 0; i < PAGED_NR; i++)
		free(api->paged[i].data);
	free(api);
}

/*
 * The management API (see api.h). libmicrohttpd gives each connection a thread; a method is a row
 * of the table: a function from a JSON request to a JSON response. Most of them ask the management
 * service through a session; what concerns this server alone (its processes, its storage
 * directories) is answered from the supervisor.
 */
#define LOG_FACILITY "control"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <jansson.h>
#include <microhttpd.h>
#include <uuid/uuid.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "proto/mgmt.pb-c.h"
#include "proto/opcodes.h"
#include "server/control/api.h"
#include "server/control/api_internal.h"

enum {
	REQUEST_MAX = 1 << 20, /* bytes of a request */
	CONNECTION_MAX = 128,
	MS_ATTACH_MS = 2500, /* the agent does not wait longer */
};

static const struct method {
	const char *name;
	int (*fn)(struct call *call);
} methods[] = {
    {"system-query", do_system_query},
    {"system-stop", do_system_stop},
    {"system-stopped", do_system_stopped},
    {"server-engines", do_server_engines},
    {"system-start", do_system_start},
    {"storage-format", do_storage_format},
    {"storage-usage", do_storage_usage},
    {"storage-scan", do_storage_scan},
    {"network-scan", do_network_scan},
    {"storage-smd", do_storage_smd},
    {"pool-create", do_pool_create},
    {"pool-destroy", do_pool_destroy},
    {"pool-list", do_pool_list},
    {"pool-query", do_pool_query},
    {"pool-get-prop", do_pool_get_prop},
    {"pool-set-prop", do_pool_set_prop},
    {"pool-get-acl", do_pool_get_acl},
    {"pool-change-acl", do_pool_change_acl},
    {"cont-set-owner", do_cont_set_owner},
    {"pool-evict", do_pool_evict},
    {"system-exclude", do_system_exclude},
    {"pool-targets", do_pool_targets},
    {"pool-query-targets", do_pool_query_targets},
    {"system-get-attr", do_system_get_attr},
    {"system-set-attr", do_system_set_attr},
    {"server-version", do_server_version},
    {"server-set-logmasks", do_server_set_logmasks},
    {"support-files", do_support_files},
    {"support-read", do_support_read},
};

static enum MHD_Result
send_body(struct MHD_Connection *conn, unsigned code, const char *type, void *body, size_t len)
{
	struct MHD_Response *r = MHD_create_response_from_buffer(len, body, MHD_RESPMEM_MUST_FREE);
	enum MHD_Result res;

	if (r == NULL) {
		free(body);
		return MHD_NO;
	}
	MHD_add_response_header(r, "Content-Type", type);
	res = MHD_queue_response(conn, code, r);
	MHD_destroy_response(r);
	return res;
}

static enum MHD_Result
send_answer(const struct api *api, struct MHD_Connection *conn, unsigned code, int status,
	    const char *error, json_t *response)
{
	json_t *doc =
	    json_pack("{s:i,s:o,s:o,s:s}", "status", status, "error",
		      status == 0 ? json_null() : json_string(error), "response",
		      response == NULL ? json_null() : response, "system", api->c.conf->name);
	char *text = json_dumps(doc, JSON_COMPACT);

	json_decref(doc);
	if (text == NULL)
		return MHD_NO;
	return send_body(conn, code, "application/json", text, strlen(text));
}

static enum MHD_Result
serve_attach_info(struct api *api, struct MHD_Connection *conn)
{
	struct call call = {.api = api};
	Mgmt__AttachInfoReq req = MGMT__ATTACH_INFO_REQ__INIT;
	Mgmt__AttachInfoRep *rep = NULL;
	uint8_t *buf;
	size_t len;
	int rc;

	rc = ms_ask(&call, OPC_MS_ATTACH_INFO, &req.base, &mgmt__attach_info_rep__descriptor,
		    (ProtobufCMessage **)&rep, MS_ATTACH_MS);
	if (rc != 0) {
		if (call.error[0] == '\0')
			fail_der(&call, rc, "where the ranks are");
		return send_answer(api, conn, 503, -DER_NO_SERVICE, call.error, NULL);
	}
	len = mgmt__attach_info_rep__get_packed_size(rep);
	buf = malloc(len + 1);
	if (buf != NULL)
		mgmt__attach_info_rep__pack(rep, buf);
	mgmt__attach_info_rep__free_unpacked(rep, NULL);
	return buf == NULL ? MHD_NO : send_body(conn, 200, "application/octet-stream", buf, len);
}

struct upload {
	char *data;
	size_t len;
	bool too_large;
};

static enum MHD_Result
serve_method(struct api *api, struct MHD_Connection *conn, const char *name,
	     const struct upload *up)
{
	struct call call = {.api = api};
	json_error_t je;
	enum MHD_Result res;
	size_t i;
	int rc;

	for (i = 0; i < sizeof(methods) / sizeof(methods[0]); i++)
		if (strcmp(methods[i].name, name) == 0)
			break;
	if (i == sizeof(methods) / sizeof(methods[0]))
		return send_answer(api, conn, 404, -DER_NOSYS, "this server has no such method",
				   NULL);
	if (up->too_large)
		return send_answer(api, conn, 413, -DER_INVAL, "the request is too large", NULL);
	call.req = up->len == 0 ? json_object() : json_loadb(up->data, up->len, 0, &je);
	if (!json_is_object(call.req)) {
		json_decref(call.req);
		return send_answer(api, conn, 400, -DER_INVAL, "the request is not a JSON object",
				   NULL);
	}
	rc = methods[i].fn(&call);
	if (rc != 0 && call.error[0] == '\0')
		fail_der(&call, rc, name);
	if (rc != 0)
		log_note("%s: %s", name, call.error);
	res = send_answer(api, conn, 200, rc, call.error, rc == 0 ? call.response : NULL);
	if (rc != 0)
		json_decref(call.response);
	json_decref(call.req);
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
		*con_cls = calloc(1, sizeof(*up));
		return *con_cls == NULL ? MHD_NO : MHD_YES;
	}
	if (*data_len > 0) {
		char *more = up->len + *data_len > REQUEST_MAX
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
	if (strncmp(url, prefix, sizeof(prefix) - 1) != 0)
		return send_answer(api, conn, 404, -DER_NOSYS, "this server has no such path",
				   NULL);
	if (strcmp(method, "GET") == 0 && strcmp(url, "/v1/attach-info") == 0)
		return serve_attach_info(api, conn);
	if (strcmp(method, "POST") != 0)
		return send_answer(api, conn, 405, -DER_INVAL, "methods are called by POST", NULL);
	return serve_method(api, conn, url + sizeof(prefix) - 1, up);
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
}

void
api_rank_died(struct api *api, uint32_t rank, uint64_t incarnation)
{
	struct call call = {.api = api};
	Mgmt__RankDiedReq req = MGMT__RANK_DIED_REQ__INIT;
	int rc;

	req.rank = rank;
	req.incarnation = incarnation;
	/* long enough for an election: the rank may have led the service */
	rc = ms_ask(&call, OPC_MS_RANK_DIED, &req.base, NULL, NULL, MS_QUERY_MS);
	if (rc != 0)
		log_note("the management service was not told that rank %u died: " ERR_F, rank,
			 ERR_P(rc));
}

int
api_start(const struct api_conf *conf, struct api **ret_api)
{
	struct api *api = calloc(1, sizeof(*api));

	if (api == NULL)
		return -DER_NOMEM;
	api->c = *conf;
	for (uint32_t i = 0; i < conf->listeners->nr; i++) {
		api->daemons[i] =
		    MHD_start_daemon(MHD_USE_INTERNAL_POLLING_THREAD |
					 MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL | MHD_USE_ITC,
				     0, NULL, NULL, on_request, api, MHD_OPTION_LISTEN_SOCKET,
				     conf->listeners->fds[i], MHD_OPTION_CONNECTION_LIMIT,
				     CONNECTION_MAX, MHD_OPTION_CONNECTION_TIMEOUT, 30u,
				     MHD_OPTION_NOTIFY_COMPLETED, on_done, NULL, MHD_OPTION_END);
		if (api->daemons[i] == NULL) {
			api_stop(api);
			return -DER_NOMEM;
		}
	}
	*ret_api = api;
	return 0;
}

void
api_stop(struct api *api)
{
	if (api == NULL)
		return;
	for (uint32_t i = 0; i < LISTENERS_MAX && api->daemons[i] != NULL; i++)
		MHD_stop_daemon(api->daemons[i]);
	free(api);
}

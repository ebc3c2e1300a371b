/* The HTTP service of a telemetry port (see web.h). Each connection has a thread. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <microhttpd.h>

#include <daos_errno.h>

#include "toolkit/web/idle.h"
#include "toolkit/web/web.h"

enum { CONNECTION_MAX = 256, IDLE_MAX = 64, CONNECTION_IDLE_S = 30 };

struct web {
	struct web_conf conf;
	struct idle_conns idle; /* those for which no page is being made */
	struct MHD_Daemon *daemons[LISTENERS_MAX];
};

/* Queue a response. It takes over `body`, which must come from malloc(). */
static enum MHD_Result
respond(struct MHD_Connection *conn, unsigned code, const char *type, char *body, size_t len)
{
	struct MHD_Response *response =
	    body != NULL ? MHD_create_response_from_buffer(len, body, MHD_RESPMEM_MUST_FREE) : NULL;
	enum MHD_Result result;

	if (response == NULL) {
		free(body);
		return MHD_NO;
	}
	MHD_add_response_header(response, "Content-Type", type);
	MHD_add_response_header(response, "Cache-Control", "no-store");
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	MHD_add_response_header(response, "Content-Security-Policy",
				"default-src 'self'; img-src data:");
	MHD_add_response_header(response, "Allow", "GET, HEAD");
	result = MHD_queue_response(conn, code, response);
	MHD_destroy_response(response);
	return result;
}

static enum MHD_Result
refuse(struct MHD_Connection *conn, unsigned code, const char *text)
{
	return respond(conn, code, "text/plain; charset=utf-8", strdup(text), strlen(text));
}

/* A web site can point its own name at 127.0.0.1, and its scripts would then count as local. So the
 * request must also name loopback. */
static bool
is_from_loopback(struct MHD_Connection *conn)
{
	const union MHD_ConnectionInfo *info =
	    MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
	const char *host = MHD_lookup_connection_value(conn, MHD_HEADER_KIND, "Host");
	char name[HOST_NAME_LEN];
	struct in_addr v4;
	uint16_t port;

	if (info == NULL || !host_addr_is_loopback(info->client_addr) || host == NULL ||
	    !host_split(host, name, &port))
		return false;
	return strcasecmp(name, "localhost") == 0 || strcmp(name, "::1") == 0 ||
	       (inet_pton(AF_INET, name, &v4) == 1 && ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET);
}

static enum MHD_Result
page_serve(const struct web *web, const struct web_page *page, struct MHD_Connection *conn)
{
	char *body = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&body, &len);
	int rc;

	if (out == NULL)
		return MHD_NO;
	idle_conn_busy(conn);
	rc = page->write(web->conf.arg, page, out);
	idle_conn_done(conn);
	if (ferror(out))
		rc = -DER_NOMEM;
	if (fclose(out) == 0 && rc == 0)
		return respond(conn, MHD_HTTP_OK, page->content_type, body, len);
	free(body);
	return refuse(conn, MHD_HTTP_INTERNAL_SERVER_ERROR, "The daemon is out of memory.\n");
}

static enum MHD_Result
on_request(void *arg, struct MHD_Connection *conn, const char *url, const char *method,
	   const char *version, const char *data, size_t *data_len, void **state)
{
	const struct web *web = arg;
	const struct web_page *page = web->conf.pages;

	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return refuse(conn, MHD_HTTP_METHOD_NOT_ALLOWED, "This port is read-only.\n");
	/* An answer to the first call, which has only the headers, would close the connection. */
	if (*state == NULL || *data_len > 0) {
		*state = arg;
		*data_len = 0;
		return MHD_YES;
	}
	while (page->path != NULL && strcmp(page->path, url) != 0)
		page++;
	if (page->path == NULL || (page->restricted && web->conf.restriction == WEB_NOBODY))
		return refuse(conn, MHD_HTTP_NOT_FOUND,
			      "There is no such page. The metrics are at /metrics.\n");
	if (page->restricted && web->conf.restriction == WEB_ONLY_LOOPBACK &&
	    !is_from_loopback(conn))
		return refuse(
		    conn, MHD_HTTP_FORBIDDEN,
		    "The status page is served only as http://localhost. Use an SSH tunnel, or "
		    "set 'status_page: any' and telemetry_iface in daos_server.yml.\n");
	return page_serve(web, page, conn);
}

int
web_start(const struct web_conf *conf, struct web **ret_web, char err[CONF_ERR_LEN])
{
	struct listeners_conf where = {
	    .file = conf->file,
	    .iface_key = "telemetry_iface",
	    .iface = conf->iface,
	    .port_key = "telemetry_port",
	    .port = conf->port,
	};
	struct listeners listeners;
	int rc = listeners_open(&where, &listeners, err);

	*ret_web = NULL;
	if (rc == -DER_BUSY) {
		conf_warn(conf->file, "telemetry_port",
			  "cannot listen on port %u, so there are no metrics; choose a free port",
			  conf->port);
		err[0] = '\0';
		return 0;
	}
	return rc != 0 ? rc : web_serve(conf, &listeners, ret_web);
}

int
web_serve(const struct web_conf *conf, const struct listeners *listeners, struct web **ret_web)
{
	struct web *web = calloc(1, sizeof(*web));

	if (web == NULL)
		return -DER_NOMEM;
	web->conf = *conf;
	idle_conns_init(&web->idle, IDLE_MAX);
	for (uint32_t i = 0; i < listeners->nr; i++) {
		web->daemons[i] = MHD_start_daemon(
		    MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL |
			MHD_USE_ITC,
		    0, NULL, NULL, on_request, web, MHD_OPTION_LISTEN_SOCKET, listeners->fds[i],
		    MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTION_MAX,
		    MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)CONNECTION_IDLE_S,
		    MHD_OPTION_NOTIFY_CONNECTION, idle_conns_notify, &web->idle, MHD_OPTION_END);
		if (web->daemons[i] == NULL) {
			web_stop(web);
			return -DER_NOMEM;
		}
	}
	*ret_web = web;
	return 0;
}

void
web_stop(struct web *web)
{
	for (uint32_t i = 0; web != NULL && i < LISTENERS_MAX && web->daemons[i] != NULL; i++)
		MHD_stop_daemon(web->daemons[i]);
	free(web);
}

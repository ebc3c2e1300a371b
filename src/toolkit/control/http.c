/* Calls to the management API over libcurl (see http.h). Each call is a connection of its own:
 * control traffic is rare. */
#define LOG_FACILITY "control"
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <curl/curl.h>
#include <openssl/crypto.h>
#include <openssl/ssl.h>

#include <daos_errno.h>

#include "base/log.h"
#include "toolkit/control/certs.h"
#include "toolkit/control/hostlist.h"
#include "toolkit/control/http.h"

enum { CALLS_MAX = 256 }; /* at a time */

#define ORIGINAL_HINT                                                                              \
	"; if that is a server of the original DAOS, name this system's configuration with -o"
#define CERTS_HINT                                                                                 \
	"; if that server uses certificates, name yours in transport_config, without "             \
	"allow_insecure and -i"

static const struct conf_transport *certs; /* NULL: plain HTTP */

void
http_use_certs(const struct conf_transport *files)
{
	certs = files;
}

bool
http_has_certs(void)
{
	return certs != NULL;
}

struct body {
	char *data;
	size_t len;
};

static size_t
body_add(char *ptr, size_t size, size_t nmemb, void *arg)
{
	struct body *body = arg;
	size_t n = size * nmemb;
	char *more;

	if (n > HTTP_BODY_MAX - body->len)
		return 0;
	more = realloc(body->data, body->len + n + 1);
	if (more == NULL)
		return 0;
	body->data = more;
	memcpy(body->data + body->len, ptr, n);
	body->len += n;
	body->data[body->len] = '\0';
	return n;
}

static int
curl_to_der(CURLcode code)
{
	switch (code) {
	case CURLE_OPERATION_TIMEDOUT:
		return -DER_TIMEDOUT;
	case CURLE_COULDNT_CONNECT:
	case CURLE_COULDNT_RESOLVE_HOST:
		return -DER_UNREACH;
	case CURLE_OUT_OF_MEMORY:
		return -DER_NOMEM;
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CERTPROBLEM:
	case CURLE_SSL_CACERT_BADFILE:
		return -DER_BAD_CERT;
	default:
		return -DER_PROTO;
	}
}

/* One request on its way. */
struct transfer {
	CURL *curl;
	struct curl_slist *headers;
	struct curl_slist *route;
	char detail[CURL_ERROR_SIZE];
	char where[HOST_TEXT_LEN];
	char url[HOST_TEXT_LEN + 128];
	struct body body;
	long code;
};

/* The common name "server" identifies a server, whatever host names its certificate has too. */
static int
server_verify(X509_STORE_CTX *store, void *arg)
{
	if (X509_verify_cert(store) != 1)
		return 0;
	if (cert_role_of(X509_STORE_CTX_get0_cert(store)) == CERT_SERVER)
		return 1;
	X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
	return 0;
}

static CURLcode
tls_prepare(CURL *curl, void *ssl_ctx, void *arg)
{
	SSL_CTX_set_cert_verify_callback(ssl_ctx, server_verify, NULL);
	return CURLE_OK;
}

static bool
transfer_secure(struct transfer *t, const char *method)
{
	char route[HOST_TEXT_LEN + 16];

	snprintf(route, sizeof(route), "server::%s", t->where);
	snprintf(t->url, sizeof(t->url), "https://server/v1/%s", method);
	t->route = curl_slist_append(NULL, route);
	curl_easy_setopt(t->curl, CURLOPT_CAPATH, NULL); /* not the machine's own CAs */
	/* A curl with another TLS library can only demand "server" among the host names. */
	if (strncmp(curl_version_info(CURLVERSION_NOW)->ssl_version, "OpenSSL", 7) == 0 &&
	    curl_easy_setopt(t->curl, CURLOPT_SSL_CTX_FUNCTION, tls_prepare) == CURLE_OK)
		curl_easy_setopt(t->curl, CURLOPT_SSL_VERIFYHOST, 0L);
	return t->route != NULL &&
	       curl_easy_setopt(t->curl, CURLOPT_CONNECT_TO, t->route) == CURLE_OK &&
	       curl_easy_setopt(t->curl, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) ==
		   CURLE_OK &&
	       curl_easy_setopt(t->curl, CURLOPT_CAINFO, certs->ca_cert) == CURLE_OK &&
	       curl_easy_setopt(t->curl, CURLOPT_SSLCERT, certs->cert) == CURLE_OK &&
	       curl_easy_setopt(t->curl, CURLOPT_SSLKEY, certs->key) == CURLE_OK;
}

/* post: NULL for GET. */
static int
transfer_init(struct transfer *t, const char *host, uint16_t port, const char *method,
	      const char *post, uint32_t timeout_ms, char err[HTTP_ERR_LEN])
{
	char name[HOST_NAME_LEN];

	if (!host_split(host, name, &port)) {
		snprintf(err, HTTP_ERR_LEN, "'%.100s' is not HOST, HOST:PORT or [IPV6]:PORT", host);
		return -DER_INVAL;
	}
	host_join(name, port, t->where);
	snprintf(t->url, sizeof(t->url), "http://%s/v1/%s", t->where, method);
	t->curl = curl_easy_init();
	if (t->curl == NULL || (certs != NULL && !transfer_secure(t, method))) {
		curl_slist_free_all(t->route);
		curl_easy_cleanup(t->curl);
		snprintf(err, HTTP_ERR_LEN, "out of memory");
		return -DER_NOMEM;
	}
	curl_easy_setopt(t->curl, CURLOPT_URL, t->url);
	curl_easy_setopt(t->curl, CURLOPT_ERRORBUFFER, t->detail);
	curl_easy_setopt(t->curl, CURLOPT_NOSIGNAL, 1L);
	curl_easy_setopt(t->curl, CURLOPT_PROXY, "");
#if LIBCURL_VERSION_NUM >= 0x075500
	curl_easy_setopt(t->curl, CURLOPT_PROTOCOLS_STR, "http,https");
#else
	curl_easy_setopt(t->curl, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
	curl_easy_setopt(t->curl, CURLOPT_FORBID_REUSE, 1L);
	curl_easy_setopt(t->curl, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
	curl_easy_setopt(t->curl, CURLOPT_CONNECTTIMEOUT_MS,
			 (long)(timeout_ms < 5000 ? timeout_ms : 5000));
	curl_easy_setopt(t->curl, CURLOPT_WRITEFUNCTION, body_add);
	curl_easy_setopt(t->curl, CURLOPT_WRITEDATA, &t->body);
	curl_easy_setopt(t->curl, CURLOPT_PRIVATE, t);
	if (post != NULL) {
		t->headers = curl_slist_append(NULL, "Content-Type: application/json");
		t->headers = curl_slist_append(t->headers, "Expect:");
		curl_easy_setopt(t->curl, CURLOPT_HTTPHEADER, t->headers);
		curl_easy_setopt(t->curl, CURLOPT_POSTFIELDS, post);
	}
	return 0;
}

/* Tell whether the server has reacted as if only one side used certificates. */
static bool
is_mismatch(CURLcode code)
{
	if (certs != NULL)
		return code == CURLE_SSL_CONNECT_ERROR;
	return code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_GOT_NOTHING ||
	       code == CURLE_RECV_ERROR;
}

static void
failure_explain(const struct transfer *t, CURLcode code, char err[HTTP_ERR_LEN])
{
	const char *hint = "";

	if (code == CURLE_COULDNT_CONNECT) {
		snprintf(err, HTTP_ERR_LEN, "%s: no daos_server answers there (connection refused)",
			 t->where);
		return;
	}
	if (certs != NULL && curl_to_der(code) == -DER_BAD_CERT) {
		snprintf(
		    err, HTTP_ERR_LEN,
		    "%.80s: %.120s with the CA %.120s; both sides need valid certificates from one "
		    "run of daos_server generate-certs",
		    t->where, t->detail, certs->ca_cert);
		return;
	}
	if (code == CURLE_SSL_CONNECT_ERROR)
		hint = "; that server is stopping, runs with allow_insecure, or has a certificate "
		       "from another CA";
	else if (code == CURLE_UNSUPPORTED_PROTOCOL && certs != NULL)
		hint = ORIGINAL_HINT;
	else if (code == CURLE_UNSUPPORTED_PROTOCOL)
		hint = ORIGINAL_HINT CERTS_HINT;
	else if (certs == NULL && (code == CURLE_GOT_NOTHING || code == CURLE_RECV_ERROR))
		hint = CERTS_HINT;
	snprintf(err, HTTP_ERR_LEN, "%s: %s%s", t->where, curl_easy_strerror(code), hint);
}

/* Leaves t->body to the caller. */
static int
transfer_end(struct transfer *t, CURLcode code, char err[HTTP_ERR_LEN])
{
	if (code == CURLE_OK)
		curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &t->code);
	else
		failure_explain(t, code, err);
	log_debug("%s %s: %s, HTTP %ld", t->where, t->url, curl_easy_strerror(code), t->code);
	curl_slist_free_all(t->route);
	curl_slist_free_all(t->headers);
	curl_easy_cleanup(t->curl);
	t->curl = NULL;
	return code == CURLE_OK ? 0 : curl_to_der(code);
}

/* Take the answer apart; -DER_PROTO when it is not of our form. */
static int
answer_parse(const struct transfer *t, struct http_answer *a)
{
	json_error_t je;
	json_auto_t *doc =
	    t->body.data == NULL ? NULL : json_loadb(t->body.data, t->body.len, 0, &je);
	json_t *status = json_object_get(doc, "status");
	const char *text = json_string_value(json_object_get(doc, "error"));
	const char *system = json_string_value(json_object_get(doc, "system"));
	int rc;

	if (!json_is_integer(status)) {
		snprintf(a->err, HTTP_ERR_LEN,
			 "%s: the answer (HTTP %ld) is not one of a daos_server", a->host, t->code);
		return -DER_PROTO;
	}
	snprintf(a->system, sizeof(a->system), "%s", system != NULL ? system : "");
	rc = json_integer_value(status);
	if (rc == -DER_NOSYS && t->code == 404) {
		snprintf(a->err, HTTP_ERR_LEN,
			 "%s runs an earlier release, which lacks this command; install the new "
			 "release there and restart daos_server",
			 a->host);
	} else if (rc != 0) {
		snprintf(a->err, HTTP_ERR_LEN, "%s", text == NULL ? "no reason given" : text);
	} else {
		json_t *response = json_object_get(doc, "response");

		a->response = response == NULL ? json_null() : json_incref(response);
	}
	return rc;
}

static void
call_end(CURLM *multi, struct transfer *t, CURLcode code, struct http_answer *a)
{
	curl_multi_remove_handle(multi, t->curl);
	a->rc = transfer_end(t, code, a->err);
	a->turned_away = code == CURLE_SSL_CONNECT_ERROR ||
			 code == CURLE_PEER_FAILED_VERIFICATION || (a->rc == 0 && t->code == 403);
	if (a->rc == 0)
		a->rc = answer_parse(t, a);
	free(t->body.data);
}

/* Wait for progress; returns how many calls have ended. */
static uint32_t
calls_progress(CURLM *multi, struct transfer *all, struct http_answer *answers)
{
	const CURLMsg *msg;
	uint32_t ended = 0;
	int unused;

	curl_multi_perform(multi, &unused);
	while ((msg = curl_multi_info_read(multi, &unused)) != NULL) {
		struct transfer *t;

		curl_easy_getinfo(msg->easy_handle, CURLINFO_PRIVATE, (char **)&t);
		call_end(multi, t, msg->data.result, &answers[t - all]);
		ended++;
	}
	if (ended == 0)
		curl_multi_poll(multi, NULL, 0, 1000, NULL);
	return ended;
}

static void
library_init(void)
{
	curl_global_init(CURL_GLOBAL_DEFAULT);
}

void
http_library_init(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, library_init);
}

static CURLM *
multi_create(void)
{
	http_library_init();
	return curl_multi_init();
}

static void
call_all(struct http_answer *answers, uint32_t nr, uint16_t port_default, const char *method,
	 const json_t *req, uint32_t timeout_ms)
{
	char *post = req == NULL ? strdup("{}") : json_dumps(req, JSON_COMPACT);
	struct transfer *all = calloc(nr + 1, sizeof(*all));
	CURLM *multi = multi_create();
	uint32_t next = post != NULL && all != NULL && multi != NULL ? 0 : nr, running = 0;

	for (uint32_t i = 0; i < nr; i++)
		answers[i] = (struct http_answer){
		    .host = answers[i].host, .rc = -DER_NOMEM, .err = "out of memory"};
	while (next < nr || running > 0) {
		for (; next < nr && running < CALLS_MAX; next++) {
			struct http_answer *a = &answers[next];

			a->rc = transfer_init(&all[next], a->host, port_default, method, post,
					      timeout_ms, a->err);
			if (a->rc == 0 && curl_multi_add_handle(multi, all[next].curl) != CURLM_OK)
				call_end(multi, &all[next], CURLE_OUT_OF_MEMORY, a);
			running += a->rc == 0;
		}
		if (running > 0)
			running -= calls_progress(multi, all, answers);
	}
	curl_multi_cleanup(multi);
	free(all);
	free(post);
}

static size_t
header_take(char *line, size_t size, size_t nmemb, void *arg)
{
	static const char name[] = HTTP_KEY_HEADER ":";
	size_t len = size * nmemb;
	struct mac_key *key = arg;
	unsigned char *bytes;
	char text[128], *end;
	uint64_t expires_s;
	long got = 0;

	if (len < sizeof(name) || len >= sizeof(text) ||
	    strncasecmp(line, name, sizeof(name) - 1) != 0)
		return len;
	memcpy(text, line, len);
	text[len] = '\0';
	text[strcspn(text, "\r\n")] = '\0';
	expires_s = strtoull(text + sizeof(name) - 1, &end, 10);
	bytes = *end == ':' ? OPENSSL_hexstr2buf(end + 1, &got) : NULL;
	if (bytes != NULL && got == MAC_KEY_BYTES) {
		key->expires_s = expires_s;
		memcpy(key->bytes, bytes, MAC_KEY_BYTES);
	}
	OPENSSL_free(bytes);
	return len;
}

/* Replaces "paged" in a response by "sealed". */
static void
pages_fetch(struct http_answer *a, uint16_t port_default, const char *method, uint32_t timeout_ms)
{
	json_t *id = json_object_get(a->response, "paged");
	struct http_answer page = {0};
	char *text = NULL;
	size_t len = 0;
	FILE *all = open_memstream(&text, &len);
	bool more = true, ok = all != NULL;

	for (int nr = 0; ok && more; nr++) {
		json_auto_t *req = json_pack("{s:O,s:i}", "paged", id, "page", nr);
		const char *part;

		page = (struct http_answer){.host = a->host};
		call_all(&page, 1, port_default, method, req, timeout_ms);
		part = json_string_value(json_object_get(page.response, "sealed"));
		more = json_is_true(json_object_get(page.response, "more"));
		ok = part != NULL && nr < HTTP_PAGE_NR_MAX && fputs(part, all) >= 0;
		json_decref(page.response);
	}
	ok = all != NULL && fclose(all) == 0 && ok &&
	     json_object_set_new(a->response, "sealed", json_stringn_nocheck(text, len)) == 0;
	free(text);
	json_object_del(a->response, "paged");
	if (ok)
		return;
	json_decref(a->response);
	a->response = NULL;
	a->rc = page.rc != 0 ? page.rc : -DER_PROTO;
	snprintf(a->err, sizeof(a->err), "%s",
		 page.rc != 0 ? page.err : "the pages of the answer cannot be joined");
}

void
http_call(struct http_answer *answers, uint32_t nr, uint16_t port_default, const char *method,
	  const json_t *req, uint32_t timeout_ms)
{
	call_all(answers, nr, port_default, method, req, timeout_ms);
	for (uint32_t i = 0; i < nr; i++)
		if (answers[i].rc == 0 &&
		    json_is_integer(json_object_get(answers[i].response, "paged")))
			pages_fetch(&answers[i], port_default, method, timeout_ms);
}

int
http_get_raw(const char *host, uint16_t port_default, const char *method, uint32_t timeout_ms,
	     uint8_t **ret_buf, size_t *ret_len, struct mac_key *ret_key, char err[HTTP_ERR_LEN])
{
	struct transfer t = {0};
	int rc;

	err[0] = '\0';
	rc = transfer_init(&t, host, port_default, method, NULL, timeout_ms, err);
	if (rc == 0 && ret_key != NULL) {
		ret_key->expires_s = 0;
		curl_easy_setopt(t.curl, CURLOPT_HEADERFUNCTION, header_take);
		curl_easy_setopt(t.curl, CURLOPT_HEADERDATA, ret_key);
	}
	if (rc == 0) {
		const CURLcode code = curl_easy_perform(t.curl);

		rc = transfer_end(&t, code, err);
		rc = is_mismatch(code) ? -DER_NO_CERT : rc;
	}
	if (rc == 0 && t.code != 200) {
		struct http_answer a = {.host = host};

		rc = answer_parse(&t, &a);
		json_decref(a.response);
		memcpy(err, a.err, HTTP_ERR_LEN);
		if (rc == 0)
			rc = -DER_PROTO;
	}
	if (rc != 0) {
		free(t.body.data);
		return rc;
	}
	*ret_buf = (uint8_t *)t.body.data;
	*ret_len = t.body.len;
	return 0;
}

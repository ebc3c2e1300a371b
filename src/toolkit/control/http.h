/*
 * Calls to daos_server's management API: one POST of a JSON document, one JSON document back, or
 * raw bytes.
 *
 * Path /v1/<method>. The answer of a JSON method is {"status": 0 | negative DER, "error": null |
 * text, "response": ..., "system": name}.
 *
 * A response whose string "sealed" would be too long has "paged": id instead. The same method then
 * answers {"paged": id, "page": n} with {"sealed": part, "more": bool}. http_call() joins the
 * parts.
 */
#ifndef TOOLKIT_CONTROL_HTTP_H
#define TOOLKIT_CONTROL_HTTP_H

#include <stddef.h>
#include <stdint.h>
#include <jansson.h>

#include "toolkit/control/conf.h"
#include "net/rpc/key.h"

enum { HTTP_ERR_LEN = 512, HTTP_BODY_MAX = 64 << 20, HTTP_PAGE_NR_MAX = 128 };

/* In the answer to an agent: "EXPIRES_S:HEX", its struct mac_key. */
#define HTTP_KEY_HEADER "Daos-Agent-Key"

/* Call this before any other use of libcurl. Its own initialization has no lock before 7.84. */
void http_library_init(void);

/* All later calls of this process use HTTPS with these files, which must stay; NULL: plain HTTP. */
void http_use_certs(const struct conf_transport *files);
bool http_has_certs(void);

/* The call to one server. */
struct http_answer {
	const char *host; /* set by the caller: as host_split() takes it */
	/* 0, the answer's status, or -DER_UNREACH (no connection), -DER_TIMEDOUT, -DER_PROTO (not
	 * our protocol), -DER_BAD_CERT. Unless it is 0, err says in one line what happened. */
	int rc;
	json_t *response; /* with rc 0: a new reference, which may be to JSON's null */
	char system[32];  /* that the server belongs to; "" if it did not say */
	char err[HTTP_ERR_LEN];
	bool turned_away; /* in the handshake or for its certificate, so the request has not run */
};

/* Call the same method on nr servers at the same time. req may be NULL. timeout_ms bounds each
 * call. */
void http_call(struct http_answer *answers, uint32_t nr, uint16_t port_default, const char *method,
	       const json_t *req, uint32_t timeout_ms);

/* GET of raw bytes (the attach info for agents): *ret_buf malloced. ret_key may be NULL; its
 * expires_s is 0 if the server sent no key. */
int http_get_raw(const char *host, uint16_t port_default, const char *method, uint32_t timeout_ms,
		 uint8_t **ret_buf, size_t *ret_len, struct mac_key *ret_key,
		 char err[HTTP_ERR_LEN]);

#endif

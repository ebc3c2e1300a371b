/*
 * Identifies the callers of the management API. A caller's certificate gives its role:
 * administrator, agent or server. Any thread may call these functions.
 */
#ifndef SERVER_CONTROL_CALLERS_H
#define SERVER_CONTROL_CALLERS_H

#include <microhttpd.h>

#include "proto/security/key_id.h"
#include "server/control/config/server_conf.h"

enum {
	CALLER_ADDR_LEN = 64,
	CALLERS_MAX = 512, /* the most connections to one address of the server */
	/* The most connections without a role. Beyond that, the oldest of them is closed. */
	CALLERS_UNKNOWN_MAX = 256,
};

struct caller {
	unsigned roles;     /* enum cert_role; all of them in an insecure system */
	uint64_t expires_s; /* of its certificate */
	uint64_t key_id;
	char key_name[KEY_NAME_LEN];
	char addr[CALLER_ADDR_LEN];
	char certificate[24]; /* ROLE:FINGERPRINT, with the first 4 bytes of its SHA-256; or "" */
};

/* Give a new connection the certificates that were loaded last. */
void caller_connects(const struct server_conf *conf, struct MHD_Connection *conn);
/* Find the caller's roles and address. Returns NULL, or why the caller has no role. */
const char *caller_identify(const struct server_conf *conf, struct MHD_Connection *conn,
			    struct caller *ret_caller);

#endif

/* Who calls the management API: the role of a connection's certificate, and a bound on connections
 * that have shown none. For any thread. */
#ifndef SERVER_CONTROL_CALLERS_H
#define SERVER_CONTROL_CALLERS_H

#include <microhttpd.h>

#include "server/control/config/server_conf.h"

enum {
	CALLERS_MAX = 512,         /* connections to one address of the server */
	CALLERS_UNKNOWN_MAX = 256, /* beyond it, the oldest one without a role is closed */
};

struct caller {
	unsigned roles;     /* enum cert_role; all of them in an insecure system */
	uint64_t expires_s; /* of its certificate */
};

/* For MHD_OPTION_NOTIFY_CONNECTION. arg: the struct identity, or NULL. */
void callers_notify(void *arg, struct MHD_Connection *conn, void **context,
		    enum MHD_ConnectionNotificationCode code);
/* NULL, or why the caller has no role. */
const char *caller_identify(const struct server_conf *conf, struct MHD_Connection *conn,
			    struct caller *ret_caller);

#endif

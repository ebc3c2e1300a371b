/*
 * A limit on the HTTP connections that are idle, so that they cannot shut out the others. Beyond
 * it, the oldest one is closed. Any thread may call these functions.
 */
#ifndef TOOLKIT_WEB_IDLE_H
#define TOOLKIT_WEB_IDLE_H

#include <pthread.h>
#include <stdint.h>

#include <microhttpd.h>

#include "base/list.h"

struct idle_conns {
	pthread_mutex_t lock;
	struct list all; /* oldest first */
	uint32_t nr, max;
};

/* Initialise a set of at most max idle connections. max must leave room below the daemon's limit,
 * because closing takes a moment. */
void idle_conns_init(struct idle_conns *idle, uint32_t max);
/* Track a connection that opens or closes. It is the callback of MHD_OPTION_NOTIFY_CONNECTION, with
 * the set as its argument. A new connection is idle. */
void idle_conns_notify(void *arg, struct MHD_Connection *conn, void **context,
		       enum MHD_ConnectionNotificationCode code);
void idle_conn_busy(struct MHD_Connection *conn);
/* Mark the connection as the newest idle one. */
void idle_conn_done(struct MHD_Connection *conn);

#endif

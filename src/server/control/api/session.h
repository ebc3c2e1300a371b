/*
 * A short-lived client of the management service, for one request of the management API: its own
 * event loop and endpoint, so that requests of several administrators do not wait for each other.
 */
#ifndef SERVER_CONTROL_SESSION_H
#define SERVER_CONTROL_SESSION_H

#include <stdint.h>
#include <uuid/uuid.h>

#include "client/core/ms.h"
#include "proto/mgmt.pb-c.h"

struct session;
struct net;

/* uris: tag-0 addresses of ranks. Not for coroutines. */
int session_open(struct net *net, const char *const *uris, uint32_t uri_nr,
		 struct session **ret_session);
/* For requests that one engine answers for itself. */
int session_open_engine(struct net *net, const char *uri, struct session **ret_session);
void session_close(struct session *s);
/* Take answers only from this system, unless the UUID is null. */
void session_set_system(struct session *s, const uuid_t system);
/* Make calls only after the service has accepted the key in this request. NULL: there is none. */
void session_check_first(struct session *s, const Mgmt__AttachInfoReq *req);
/* From now on, end a call with -DER_CANCELED as soon as no rank answers. For a server that ends. */
void sessions_give_up(void);
/* ms_call() with a deadline from now, and for a minute at most if nobody answers; blocks the
 * calling thread. */
int session_call(struct session *s, uint32_t opc, const ProtobufCMessage *req,
		 const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
		 uint32_t timeout_ms);
/* Does the service still owe an answer? Then text names who of it is silent (ms_conn_missing()). */
bool session_missing(struct session *s, uint32_t (*rank_of)(void *arg, const char *uri), void *arg,
		     char text[MS_MISSING_LEN]);
/* A command identity for requests that change state; valid until the session closes. */
Mgmt__CmdId *session_cmd_id(struct session *s);

#endif

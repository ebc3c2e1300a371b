/* A short-lived client of the management service: see session.h. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <daos_errno.h>

#include "net/rpc/rpc.h"
#include "proto/opcodes.h"
#include "runtime/xs.h"
#include "server/control/api/session.h"

#define GIVE_UP_NS 60000000000ull

/* Who led when a session ended last: the next one begins there. Without that each of them would
 * wait for the same silent rank first. */
static struct {
	pthread_mutex_t lock;
	char uri[RPC_URI_MAX];
	uint32_t turn; /* who is asked first while none is known */
} leader = {.lock = PTHREAD_MUTEX_INITIALIZER};

static atomic_bool ending;

struct session {
	struct env env;
	struct xs *xs;
	struct rpc_ep *ep;
	struct ms_conn *conn;
	struct ms_silence silence;
	struct ms_cmd cmd;
	const Mgmt__AttachInfoReq *check; /* still to be answered, or NULL */
	bool to_engine;                   /* who answers need not be the leader */
	bool cmd_begun;
};

struct call {
	struct session *s;
	uint32_t opc;
	const ProtobufCMessage *req;
	const ProtobufCMessageDescriptor *rep_desc;
	ProtobufCMessage **ret_rep;
	uint32_t timeout_ms;
};

static int co_fn
call_fn(void *arg)
{
	struct call *c = arg;
	uint64_t deadline = xs_now_fresh_ns(c->s->xs) + c->timeout_ms * 1000000ull;
	int rc = c->s->check != NULL ? ms_call(c->s->conn, OPC_MS_ATTACH_INFO, &c->s->check->base,
					       NULL, NULL, deadline)
				     : 0;

	if (rc != 0)
		return rc;
	c->s->check = NULL;
	return ms_call(c->s->conn, c->opc, c->req, c->rep_desc, c->ret_rep, deadline);
}

void
session_set_system(struct session *s, const uuid_t system)
{
	ms_conn_set_system(s->conn, ms_system_tag(system, sizeof(uuid_t)));
}

void
session_check_first(struct session *s, const Mgmt__AttachInfoReq *req)
{
	s->check = req;
}

int
session_call(struct session *s, uint32_t opc, const ProtobufCMessage *req,
	     const ProtobufCMessageDescriptor *rep_desc, ProtobufCMessage **ret_rep,
	     uint32_t timeout_ms)
{
	struct call c = {s, opc, req, rep_desc, ret_rep, timeout_ms};

	return xs_call(s->xs, call_fn, &c);
}

bool
session_missing(struct session *s, uint32_t (*rank_of)(void *arg, const char *uri), void *arg,
		char text[MS_MISSING_LEN])
{
	bool silent = atomic_load(&s->silence.since_ns) != 0;

	if (silent)
		ms_conn_missing(s->conn, rank_of, arg, text);
	return silent;
}

static int co_fn
cmd_fn(void *arg)
{
	struct session *s = arg;

	ms_cmd_begin(s->conn, &s->cmd);
	return 0;
}

Mgmt__CmdId *
session_cmd_id(struct session *s)
{
	if (!s->cmd_begun) {
		xs_call(s->xs, cmd_fn, s);
		s->cmd_begun = true;
	}
	return &s->cmd.id;
}

void
sessions_give_up(void)
{
	ending = true;
}

static void
service_lost(struct ms_conn *conn, void *arg)
{
	if (ending)
		ms_conn_cancel(conn);
}

static int
open_at(struct net *net, const char *first, const char *const *uris, uint32_t uri_nr,
	struct session **ret_session)
{
	struct session *s = calloc(1, sizeof(*s));
	struct xs_conf xc = {.name = "control", .cpu = -1};
	struct rpc_ep_conf ec = {.net = net};
	int rc;

	if (s == NULL)
		return -DER_NOMEM;
	env_init_real(&s->env);
	xc.env = &s->env;
	rc = xs_create(&xc, &s->xs);
	if (rc == 0) {
		ec.xs = s->xs;
		rc = rpc_ep_open(&ec, &s->ep);
	}
	if (rc == 0)
		rc = ms_conn_create(s->ep, &first, 1, &s->conn);
	if (rc == 0)
		rc = ms_conn_set_uris(s->conn, uris, uri_nr);
	if (rc != 0) {
		session_close(s);
		return rc;
	}
	ms_conn_give_up_after(s->conn, &s->silence, GIVE_UP_NS);
	ms_conn_on_lost(s->conn, service_lost, NULL);
	*ret_session = s;
	return 0;
}

int
session_open(struct net *net, const char *const *uris, uint32_t uri_nr,
	     struct session **ret_session)
{
	char first[RPC_URI_MAX];

	pthread_mutex_lock(&leader.lock);
	memcpy(first, leader.uri, sizeof(first));
	/* An engine that is frozen can take all the time of a call, so the first one changes. */
	if (first[0] == '\0' && uri_nr > 0)
		snprintf(first, sizeof(first), "%s", uris[leader.turn++ % uri_nr]);
	pthread_mutex_unlock(&leader.lock);
	return open_at(net, first, uris, uri_nr, ret_session);
}

int
session_open_engine(struct net *net, const char *uri, struct session **ret_session)
{
	int rc = open_at(net, uri, &uri, 1, ret_session);

	if (rc == 0)
		(*ret_session)->to_engine = true;
	return rc;
}

static int co_fn
close_fn(void *arg)
{
	struct session *s = arg;
	const char *uri = s->conn != NULL ? ms_conn_leader(s->conn) : NULL;

	if (s->conn != NULL && !s->to_engine) {
		pthread_mutex_lock(&leader.lock);
		snprintf(leader.uri, sizeof(leader.uri), "%s", uri != NULL ? uri : "");
		pthread_mutex_unlock(&leader.lock);
	}
	if (s->cmd_begun)
		ms_cmd_end(&s->cmd);
	ms_conn_destroy(s->conn);
	rpc_ep_close(s->ep);
	return 0;
}

void
session_close(struct session *s)
{
	if (s == NULL)
		return;
	if (s->ep != NULL)
		xs_call(s->xs, close_fn, s);
	if (s->xs != NULL)
		xs_destroy(s->xs);
	free(s);
}

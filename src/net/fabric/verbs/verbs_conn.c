/*
 * Makes and ends the RDMA connections of an endpoint.
 *
 * Two endpoints have one reliable connection, which either of them may make. If both try at once,
 * the attempt of the one with the greater address goes on. This file creates the queue pairs and
 * moves them through their states itself, because librdmacm would do so in its own context.
 */
#define LOG_FACILITY "net"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/fabric/verbs/verbs_internal.h"

enum {
	RESOLVE_MS = 2000,
	/* The highest number of retries. For a receiver that is not ready, it means no limit. */
	RETRIES = 7,
	RNR_PAUSE = 12, /* 0.64 ms before such a retry; the default is 655 ms */
	/* When both ends connect at once, the request that has lost may arrive this late. */
	CROSSING_MS = 1000,
	POLL_MS = 10, /* between polls of closed connections */
	SETTLE_MAX_MS =
	    1000, /* for an adapter that has failed, or does not report its last request */
	EVENT_BATCH = 64,
};

/* --- the tables --- */

struct verbs_conn *
verbs_conn_to(struct verbs_ep *ep, const union ip_addr *addr)
{
	return HTABLE_FIND(conn, struct verbs_conn, addr_node, &ep->conns_by_addr, ip_hash(addr),
			   ip_same(&conn->addr, addr));
}

struct verbs_conn *
verbs_conn_of_qp(struct verbs_ep *ep, uint32_t qp_num)
{
	return HTABLE_FIND(conn, struct verbs_conn, qp_node, &ep->conns_by_qp, hash_u64(qp_num),
			   conn->qp->qp_num == qp_num);
}

static void
state_set(struct verbs_conn *conn, enum verbs_state state)
{
	conn->state = state;
	conn->since_ns = xs_now_ns(conn->ep->base.xs);
}

static struct verbs_conn *
conn_create(struct verbs_ep *ep, const union ip_addr *addr, enum verbs_state state)
{
	struct verbs_conn *conn = mem_new(struct verbs_conn);

	if (conn == NULL)
		return NULL;
	conn->ep = ep;
	conn->addr = *addr;
	conn->serial = ++ep->conn_serial;
	state_set(conn, state);
	list_init(&conn->posted);
	list_push_back(&ep->conns, &conn->link);
	conn->indexed = verbs_conn_to(ep, addr) == NULL;
	if (conn->indexed)
		htable_insert(&ep->conns_by_addr, &conn->addr_node, ip_hash(addr));
	conn->used_ns = conn->since_ns;
	ep->conn_nr++;
	if (!ep->bounded)
		verbs_ep_wake_in(ep, POLL_MS * MS_NS); /* for verbs_sweep() */
	ep->net->conn_nr += ep->bounded;
	return conn;
}

void
verbs_conn_used(struct verbs_conn *conn)
{
	conn->used_ns = xs_now_ns(conn->ep->base.xs);
	conn->used = true;
	conn->checking = false;
	list_del(&conn->link);
	list_push_back(&conn->ep->conns, &conn->link);
}

void
verbs_conn_ready(struct verbs_conn *conn)
{
	state_set(conn, VERBS_READY);
	conn->ep->news = true;
}

/* --- ending --- */

void
verbs_conn_close(struct verbs_conn *conn, bool lost)
{
	struct verbs_ep *ep = conn->ep;

	if (conn->state == VERBS_CLOSED)
		return;
	if (conn->qp != NULL)
		(void)ep->lib->modify_qp(conn->qp, &(struct ibv_qp_attr){.qp_state = IBV_QPS_ERR},
					 IBV_QP_STATE);
	if (conn->id != NULL)
		ep->lib->destroy_id(conn->id); /* the kernel tells the peer */
	conn->id = NULL;
	if (conn->indexed)
		htable_remove(&ep->conns_by_addr, &conn->addr_node);
	conn->indexed = false;
	conn->lost = lost;
	state_set(conn, VERBS_CLOSED);
	list_del(&conn->link);
	list_push_back(&ep->closed, &conn->link);
	ep->conn_nr--;
	ep->net->conn_nr -= ep->bounded;
	ep->news = true;
	verbs_ep_wake_in(ep, POLL_MS * MS_NS);
}

static void
conn_fail(struct verbs_conn *conn)
{
	if (conn->state == VERBS_RESOLVING || conn->state == VERBS_REQUESTED)
		verbs_peers_refused(conn);
	verbs_conn_close(conn, !conn->checking);
}

/* Mark the closed connections whose queue pair may be destroyed, because it receives nothing more.
 * One that is destroyed earlier loses the shared receive buffer that it is filling. */
void
verbs_conns_settle(struct verbs_ep *ep)
{
	uint64_t now = xs_now_ns(ep->base.xs);

	list_for_each_entry (conn, struct verbs_conn, link, &ep->closed)
		conn->settled = !conn->receives || now >= conn->since_ns + SETTLE_MAX_MS * MS_NS;
}

void
verbs_conns_reap(struct verbs_ep *ep, bool all)
{
	list_for_each_entry_safe (conn, struct verbs_conn, link, &ep->closed) {
		if (!all && !conn->settled) {
			verbs_ep_wake_in(ep, POLL_MS * MS_NS);
			continue;
		}
		list_del(&conn->link);
		if (conn->qp != NULL) {
			htable_remove(&ep->conns_by_qp, &conn->qp_node);
			ep->lib->destroy_qp(conn->qp);
		}
		verbs_requests_end(conn, !all);
		free(conn->partial);
		free(conn);
	}
}

/* --- queue pairs --- */

static int
qp_create(struct verbs_conn *conn)
{
	struct verbs_ep *ep = conn->ep;
	struct ibv_qp_init_attr attr = {
	    .qp_context = conn,
	    .send_cq = ep->cq,
	    .recv_cq = ep->cq,
	    .srq = ep->srq,
	    .cap = {.max_send_wr = ep->send_depth, .max_send_sge = ep->sge_max},
	    .qp_type = IBV_QPT_RC,
	    .sq_sig_all = 1,
	};

	conn->qp = ep->lib->create_qp(ep->pd, &attr);
	if (conn->qp == NULL)
		return verbs_failed(ep->net, "create an RDMA connection");
	htable_insert(&ep->conns_by_qp, &conn->qp_node, hash_u64(conn->qp->qp_num));
	return 0;
}

static uint8_t
at_most(uint8_t wanted, int possible)
{
	return wanted < possible ? wanted : (uint8_t)possible;
}

/* Move the queue pair into the state in which it can send, with the parameters that the connection
 * manager has negotiated. */
static int
qp_start(struct verbs_conn *conn)
{
	static const enum ibv_qp_state states[] = {IBV_QPS_INIT, IBV_QPS_RTR, IBV_QPS_RTS};
	const struct verbs_net *net = conn->ep->net;

	for (size_t i = 0; i < countof(states); i++) {
		struct ibv_qp_attr attr = {.qp_state = states[i]};
		int mask;

		if (net->lib.init_qp_attr(conn->id, &attr, &mask) != 0)
			return -DER_UNREACH; /* the peer has given up meanwhile */
		attr.min_rnr_timer = RNR_PAUSE;
		attr.max_dest_rd_atomic =
		    at_most(attr.max_dest_rd_atomic, net->device.max_qp_rd_atom);
		attr.max_rd_atomic = at_most(attr.max_rd_atomic, net->device.max_qp_init_rd_atom);
		errno = net->lib.modify_qp(conn->qp, &attr, mask);
		if (errno != 0)
			return verbs_failed(net, "start an RDMA connection");
		conn->receives = true;
	}
	return 0;
}

static struct rdma_conn_param
param_of(const struct verbs_conn *conn, const uint8_t *private_data, uint8_t len)
{
	return (struct rdma_conn_param){
	    .private_data = private_data,
	    .private_data_len = len,
	    .responder_resources = RDMA_MAX_RESP_RES,
	    .initiator_depth = RDMA_MAX_INIT_DEPTH,
	    .retry_count = RETRIES,
	    .rnr_retry_count = RETRIES,
	    .srq = 1,
	    .qp_num = conn->qp->qp_num,
	};
}

static struct verbs_hello
own_hello(const struct verbs_ep *ep)
{
	return (struct verbs_hello){.port = ip_port(&ep->addr), .instance = ep->instance};
}

/* --- connecting --- */

int
verbs_connect(struct verbs_ep *ep, const union ip_addr *addr)
{
	struct verbs_conn *conn = conn_create(ep, addr, VERBS_RESOLVING);
	union ip_addr from = ep->net->addr;
	int rc = 0;

	if (conn == NULL)
		return -DER_NOMEM;
	if (ep->lib->create_id(ep->port.channel, &conn->id, conn, RDMA_PS_TCP) != 0)
		rc = verbs_failed(ep->net, "create an RDMA connection");
	else if (ep->lib->resolve_addr(conn->id, &from.sa, &conn->addr.sa, RESOLVE_MS) != 0)
		rc = -DER_UNREACH;
	if (rc != 0)
		verbs_conn_close(conn, false);
	return rc;
}

/* The route carries the traffic class, and the accepting side takes it from there. */
static int
route_resolve(struct verbs_conn *conn)
{
	const struct verbs_net *net = conn->ep->net;
	uint8_t tos = (uint8_t)net->tos;

	if (net->tos >= 0 && net->lib.set_option(conn->id, RDMA_OPTION_ID, RDMA_OPTION_ID_TOS, &tos,
						 sizeof(tos)) != 0)
		return verbs_failed(net, "apply DAOS_VERBS_TOS");
	return net->lib.resolve_route(conn->id, RESOLVE_MS);
}

static int
request_send(struct verbs_conn *conn)
{
	struct verbs_hello hello = own_hello(conn->ep);
	uint8_t bytes[VERBS_PRIVATE_MAX];
	struct rdma_conn_param param;
	int rc = qp_create(conn);

	if (rc != 0)
		return rc;
	param = param_of(conn, bytes, verbs_request_encode(bytes, &hello));
	state_set(conn, VERBS_REQUESTED);
	return conn->ep->lib->connect(conn->id, &param);
}

static int
acceptance_take(struct verbs_conn *conn, const uint8_t *bytes, size_t len)
{
	int rc = verbs_acceptance_decode(bytes, len, &conn->theirs);

	if (rc == 0)
		rc = qp_start(conn);
	if (rc == 0)
		rc = conn->ep->lib->establish(conn->id);
	if (rc == 0)
		verbs_conn_ready(conn);
	return rc;
}

/* --- accepting --- */

/* Compare two addresses as libfabric's RxM does, by their bytes on the wire. */
static int
addr_compare(const union ip_addr *a, const union ip_addr *b)
{
	int order = a->sa.sa_family == AF_INET6
			? memcmp(&a->v6.sin6_addr, &b->v6.sin6_addr, sizeof(a->v6.sin6_addr))
			: memcmp(&a->v4.sin_addr, &b->v4.sin_addr, sizeof(a->v4.sin_addr));

	return order != 0 ? order : ip_port(a) - ip_port(b);
}

/* A request has come from the other end of the connection `old`. Return whether `old` stays, so
 * that the request is refused. An endpoint that asks long after it had a connection has lost that
 * one. */
static bool
old_prevails(const struct verbs_conn *old, const struct verbs_hello *hello)
{
	if (old->state == VERBS_RESOLVING)
		return false;
	if (old->state == VERBS_REQUESTED)
		return addr_compare(&old->addr, &old->ep->addr) < 0;
	return old->theirs.instance == hello->instance &&
	       xs_now_ns(old->ep->base.xs) < old->since_ns + CROSSING_MS * MS_NS;
}

static void
request_refuse(struct verbs_ep *ep, struct rdma_cm_id *id, bool connected)
{
	uint8_t bytes[VERBS_PRIVATE_MAX];

	(void)ep->lib->reject(id, bytes, verbs_refusal_encode(bytes, connected));
	ep->lib->destroy_id(id);
}

static int
acceptance_send(struct verbs_conn *conn)
{
	struct verbs_hello hello = own_hello(conn->ep);
	uint8_t bytes[VERBS_PRIVATE_MAX];
	struct rdma_conn_param param;
	int rc = qp_create(conn);

	if (rc == 0)
		rc = qp_start(conn);
	if (rc != 0)
		return rc;
	param = param_of(conn, bytes, verbs_acceptance_encode(bytes, &hello));
	return conn->ep->lib->accept(conn->id, &param);
}

static void
request_take(struct verbs_ep *ep, struct rdma_cm_id *id, const uint8_t *bytes, size_t len)
{
	struct verbs_conn *conn, *old;
	struct verbs_hello hello;
	union ip_addr addr;

	if (verbs_request_decode(bytes, len, &hello) != 0) {
		log_every(10000, LOG_LVL_WARN,
			  "an RDMA connection was refused: its protocol or its "
			  "FI_OFI_RXM_BUFFER_SIZE is not the default");
		request_refuse(ep, id, false);
		return;
	}
	memcpy(&addr, rdma_get_peer_addr(id), sizeof(addr));
	ip_set_port(&addr, hello.port);
	old = ip_same(&addr, &ep->addr) ? NULL : verbs_conn_to(ep, &addr);
	if (old != NULL && old_prevails(old, &hello)) {
		request_refuse(ep, id, true);
		return;
	}
	if (old != NULL)
		verbs_conn_close(old, old->state == VERBS_READY);
	conn = conn_create(ep, &addr, VERBS_ACCEPTED);
	if (conn == NULL) {
		request_refuse(ep, id, false);
		return;
	}
	conn->id = id;
	conn->theirs = hello;
	id->context = conn;
	if (acceptance_send(conn) != 0)
		verbs_conn_close(conn, false);
}

/* --- events --- */

static void
conn_event(struct verbs_conn *conn, enum rdma_cm_event_type type, const uint8_t *bytes, size_t len)
{
	int rc = 0;

	switch (type) {
	case RDMA_CM_EVENT_ADDR_RESOLVED:
		rc = route_resolve(conn);
		break;
	case RDMA_CM_EVENT_ROUTE_RESOLVED:
		rc = request_send(conn);
		break;
	case RDMA_CM_EVENT_CONNECT_RESPONSE:
		rc = acceptance_take(conn, bytes, len);
		break;
	case RDMA_CM_EVENT_ESTABLISHED:
		verbs_conn_ready(conn);
		break;
	case RDMA_CM_EVENT_REJECTED:
		if (verbs_refusal_says_connected(bytes, len))
			verbs_conn_close(conn, false); /* the peer's request is on its way */
		else
			rc = -DER_UNREACH;
		break;
	default:
		/* Deliver the connection's last messages first. It is not freed in this turn of the
		 * loop in any case. */
		(void)verbs_cq_drain(conn->ep, conn->ep->cq_depth);
		rc = -DER_UNREACH;
		break;
	}
	if (rc != 0)
		conn_fail(conn);
}

/* Copy the event and acknowledge it before handling it. An identifier cannot be destroyed before
 * its event is acknowledged, and acknowledging frees the event. */
static void
event_take(struct verbs_ep *ep, struct rdma_cm_event *event)
{
	const struct rdma_conn_param *param = &event->param.conn;
	enum rdma_cm_event_type type = event->event;
	struct rdma_cm_id *id = event->id;
	uint8_t bytes[VERBS_PRIVATE_MAX];
	size_t len =
	    param->private_data != NULL ? at_most(param->private_data_len, sizeof(bytes)) : 0;

	if (len > 0)
		memcpy(bytes, param->private_data, len);
	ep->lib->ack_cm_event(event);
	if (type == RDMA_CM_EVENT_CONNECT_REQUEST)
		request_take(ep, id, bytes, len);
	else if (id != ep->port.id)
		conn_event(id->context, type, bytes, len);
	else if (type == RDMA_CM_EVENT_DEVICE_REMOVAL)
		log_err("the RDMA adapter was removed; restart this program when it is back");
}

uint32_t
verbs_cm_drain(struct verbs_ep *ep)
{
	struct rdma_cm_event *event;
	uint32_t nr = 0;

	for (; nr < EVENT_BATCH && ep->lib->get_cm_event(ep->port.channel, &event) == 0; nr++)
		event_take(ep, event);
	if (nr < EVENT_BATCH)
		ep->cm_empty_ns = xs_now_ns(ep->base.xs);
	return nr;
}

/*
 * A bound on the connections of a client process.
 *
 * Each thread has an endpoint, and would keep a connection to every target that it has ever used.
 * Once the process has used up its budget, an endpoint closes its least recently used idle
 * connection for each new one, and a second while it has more than an equal share. Only its own
 * thread can do that, so every endpoint may have a few connections whatever the others hold. When
 * none is idle, the message waits. Connections that a server makes are always accepted: a call may
 * be waiting for what comes over them.
 */
#include "net/fabric/tcp_tls.h"

enum { CONNS_ALWAYS = 8 };

void
tcp_conn_count(struct tcp_ep *ep, int change)
{
	ep->conn_nr += change;
	if (ep->budget != NULL)
		atomic_fetch_add_explicit(&ep->budget->conn_nr, change, memory_order_relaxed);
}

void
tcp_conn_used(struct tcp_conn *conn)
{
	if (conn->ep->budget == NULL)
		return;
	list_del(&conn->link);
	list_push_back(&conn->ep->conns, &conn->link);
}

static bool
is_idle(const struct tcp_conn *conn)
{
	const struct fab_ep *base = &conn->ep->base;

	return conn->known && list_empty(&conn->txq) && list_empty(&conn->rmas) &&
	       conn->rx == RX_HEAD && conn->head_nr == 0 &&
	       (conn->tls == NULL || tcp_tls_idle(conn)) &&
	       (conn->peer == NULL || !base->events->waits_for(base->arg, conn->peer->arg));
}

static bool
close_one(struct tcp_ep *ep)
{
	uint64_t now = xs_now_ns(ep->base.xs);
	struct list *pos;

	if (ep->full_ns == now) /* thousands of messages may be waiting */
		return false;
	list_for_each (pos, &ep->conns) {
		struct tcp_conn *conn = list_entry(pos, struct tcp_conn, link);

		if (is_idle(conn)) {
			tcp_conn_close(conn, false);
			return true;
		}
	}
	ep->full_ns = now;
	return false;
}

bool
tcp_make_room(struct tcp_ep *ep)
{
	struct tcp_budget *budget = ep->budget;

	if (budget == NULL || ep->conn_nr < CONNS_ALWAYS ||
	    atomic_load_explicit(&budget->conn_nr, memory_order_relaxed) < budget->max)
		return true;
	if (!close_one(ep))
		return false;
	if (ep->conn_nr > budget->max / atomic_load_explicit(&budget->ep_nr, memory_order_relaxed))
		close_one(ep);
	return true;
}

/*
 * Limits the number of a process's TCP connections, and closes idle ones.
 *
 * Each thread has an endpoint, and would keep a connection to every peer that it has ever used.
 * Once the process has used up its budget, an endpoint closes its least recently used idle
 * connection for each new one, and a second while it has more than an equal share. Only its own
 * thread can do that.
 *
 * A client's endpoint may have a few connections whatever the others hold. When none is idle, its
 * message waits. It accepts every connection, because a call may be waiting for what comes over it.
 *
 * A server's endpoint never waits, because its busy connections may be waiting for the new one. It
 * may have its equal share in any case, and a timer takes back what it has beyond that. The same
 * timer closes the connections that have been unused for long.
 *
 * An idle client runs no event loop, and does not see that a server has closed a connection. So
 * every sender checks a connection that has been unused for a while, and connects again instead of
 * losing its message.
 */
#include <poll.h>
#include <sys/resource.h>

#include "base/time_units.h"
#include "net/fabric/tcp_sock.h"
#include "net/fabric/tls/tcp_tls.h"

enum {
	CONNS_ALWAYS = 8,
	/* The highest automatic limit. It is enough for 32 threads that each use all 4,096 targets
	 * of a large pool. */
	CONNS_AUTO = 1 << 17,
	IDLE_MS = 30000,
	CHECK_MS = 50,
	/* A connection must be unused for this long before a server closes it to keep the limit. */
	UNUSED_MS = 2 * CHECK_MS,
	TRIM_MS = 1000,
};

void
tcp_budget_init(struct tcp_budget *budget, const struct net_conf *conf)
{
	budget->max = conf->conn_max;
	budget->idle_ns = (conf->conn_idle_ms != 0 ? conf->conn_idle_ms : IDLE_MS) * MS_NS;
}

/* The process needs descriptors for other things too, and its limit may change while it runs. */
static uint32_t
conn_max(const struct tcp_ep *ep)
{
	struct rlimit limit;

	if (ep->budget->max != NET_CONN_AUTO)
		return ep->budget->max;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_max / 2 > CONNS_AUTO)
		return CONNS_AUTO;
	return (uint32_t)(limit.rlim_max / 2);
}

static bool
exceeds_share(const struct tcp_ep *ep, uint32_t max)
{
	return ep->conn_nr > max / atomic_load_explicit(&ep->budget->ep_nr, memory_order_relaxed);
}

/* Raise the soft limit on open files when a connection's descriptor reaches its last quarter. That
 * leaves the program descriptors of its own, and is not needed if an interception library has moved
 * the connections above the limit. The limit rises no earlier, because select() fails on high
 * numbers. */
static void
soft_limit_fit(const struct tcp_conn *conn)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == limit.rlim_max ||
	    (rlim_t)conn->fd >= limit.rlim_cur || (rlim_t)conn->fd < limit.rlim_cur / 4 * 3)
		return;
	limit.rlim_cur = limit.rlim_cur < limit.rlim_max / 2 ? 2 * limit.rlim_cur : limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit);
}

static void
sweep_by(struct tcp_ep *ep, uint64_t at_ns)
{
	if (ep->sweep_timer.heap_idx == 0 || at_ns < ep->sweep_timer.at_ns)
		xs_timer_arm(ep->base.xs, &ep->sweep_timer, at_ns);
}

void
tcp_conn_opened(struct tcp_conn *conn)
{
	struct tcp_ep *ep = conn->ep;

	ep->conn_nr++;
	ep->net->net.conn_nr++;
	ep->net->net.conn_made_nr++;
	conn->used_ns = xs_now_ns(ep->base.xs);
	if (ep->budget == NULL)
		return;
	soft_limit_fit(conn);
	if (!ep->is_client)
		sweep_by(ep, conn->used_ns + ep->budget->idle_ns);
	if (!ep->is_client && exceeds_share(ep, conn_max(ep)))
		sweep_by(ep, conn->used_ns + TRIM_MS * MS_NS);
}

void
tcp_conn_closed(struct tcp_conn *conn)
{
	conn->ep->conn_nr--;
	conn->ep->net->net.conn_nr--;
}

void
tcp_conn_used(struct tcp_conn *conn)
{
	conn->used_ns = xs_now_ns(conn->ep->base.xs);
	if (conn->ep->budget == NULL || conn->closed || (conn->stranger && !conn->ep->is_client))
		return;
	list_del(&conn->link);
	list_push_back(&conn->ep->conns, &conn->link);
}

static bool
unused_for(const struct tcp_conn *conn, uint64_t ns)
{
	return xs_now_ns(conn->ep->base.xs) >= conn->used_ns + ns;
}

/* A reply that was still unread in the closed connection counts as lost. The ping for its call
 * finds that out. */
void
tcp_conn_revalidate(struct tcp_conn *conn)
{
	if (!conn->connecting && conn != conn->ep->receiving &&
	    unused_for(conn, CHECK_MS * MS_NS) && tcp_sock_shows(conn->fd, POLLRDHUP))
		tcp_conn_close(conn, false);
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
close_one(struct tcp_ep *ep, uint64_t unused_ns)
{
	uint64_t now = xs_now_ns(ep->base.xs);

	/* No connection was idle in this turn, and thousands of messages may be waiting. */
	if (ep->full_ns == now)
		return false;
	list_for_each_entry (conn, struct tcp_conn, link, &ep->conns) {
		if (!is_idle(conn))
			continue;
		if (!unused_for(conn, unused_ns))
			return false;
		tcp_conn_close(conn, false);
		return true;
	}
	ep->full_ns = now;
	return false;
}

bool
tcp_free_descriptor(struct tcp_ep *ep)
{
	return ep->budget != NULL && close_one(ep, 0);
}

/* Return whether the connections take so many descriptors that too few may be left for files.
 * Clients that keep trying again must not take the descriptors for which their requests wait. */
static bool
crowds_out_files(const struct tcp_ep *ep, uint32_t max)
{
	return ep->budget->max == NET_CONN_AUTO && max < CONNS_AUTO &&
	       ep->net->net.conn_nr >= max + max / 4;
}

static void
server_trim(struct tcp_ep *ep, uint32_t max)
{
	while (ep->net->net.conn_nr >= max && exceeds_share(ep, max) &&
	       close_one(ep, crowds_out_files(ep, max) ? 0 : UNUSED_MS * MS_NS))
		;
}

bool
tcp_make_room(struct tcp_ep *ep)
{
	uint32_t max;

	if (ep->budget == NULL || ep->conn_nr < CONNS_ALWAYS)
		return true;
	max = conn_max(ep);
	if (!ep->is_client)
		server_trim(ep, max);
	if (!ep->is_client || ep->net->net.conn_nr < max)
		return true;
	if (!close_one(ep, 0))
		return false;
	if (exceeds_share(ep, max))
		close_one(ep, 0);
	return true;
}

void
tcp_sweep(struct xs_timer *timer)
{
	struct tcp_ep *ep = timer->arg;
	uint64_t now = xs_now_ns(ep->base.xs), idle_ns = ep->budget->idle_ns;
	uint64_t oldest_ns = now;
	uint32_t max = conn_max(ep);

	server_trim(ep, max);
	list_for_each_entry_safe (conn, struct tcp_conn, link, &ep->conns) {
		if (!unused_for(conn, idle_ns))
			oldest_ns = conn->used_ns < oldest_ns ? conn->used_ns : oldest_ns;
		else if (is_idle(conn) || (conn->accepted && !conn->known))
			tcp_conn_close(conn, false);
	}
	/* The timer fires a little later than needed, so that one sweep finds several idle
	 * connections. */
	if (ep->conn_nr > 0)
		sweep_by(ep, oldest_ns + idle_ns + idle_ns / 8);
	if (exceeds_share(ep, max))
		sweep_by(ep, now + TRIM_MS * MS_NS);
}

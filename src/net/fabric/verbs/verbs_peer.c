/*
 * Finds or makes the connection to a peer, and limits the number of a process's connections.
 *
 * A peer with a port publishes where it listens (ofi_address.c). That changes with each start, so
 * it is looked up before every new connection. The bound works as in tcp_bound.c.
 */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/fabric/verbs/verbs_internal.h"

enum {
	CONNS_ALWAYS = 8,
	CHECK_MS = 50,
	/* A connection must be unused for this long before a server closes it to keep the limit. */
	UNUSED_MS = 2 * CHECK_MS,
	LOOKUP_MAX = 64, /* lookups under way at a time; each takes a descriptor */
	LOOKUP_STALE_MS = 100,
};

/* --- addresses --- */

static void
peer_unlocate(struct verbs_ep *ep, struct fab_peer *peer)
{
	if (peer->located)
		htable_remove(&ep->peers, &peer->node);
	peer->located = false;
	peer->fresh = false;
}

static int
peer_locate(struct verbs_ep *ep, struct fab_peer *peer, const struct ofi_address *address)
{
	union ip_addr addr = {.v6 = {0}};

	if (address->len != ip_len(&ep->addr))
		return -DER_INVAL;
	memcpy(&addr, address->bytes, address->len);
	if (addr.sa.sa_family != ep->addr.sa.sa_family)
		return -DER_INVAL;
	peer_unlocate(ep, peer);
	peer->addr = addr;
	peer->located = true;
	htable_insert(&ep->peers, &peer->node, ip_hash(&addr));
	return 0;
}

/* Return the peer after `prev` that listens at addr. A target has two peers if it is known both by
 * its published port and by this address. */
static struct fab_peer *
peer_next_at(const struct verbs_ep *ep, const union ip_addr *addr, const struct fab_peer *prev)
{
	struct hnode *n =
	    prev != NULL ? htable_next(&prev->node) : htable_first(&ep->peers, ip_hash(addr));

	while (n != NULL && !ip_same(&container_of(n, struct fab_peer, node)->addr, addr))
		n = htable_next(n);
	return n != NULL ? container_of(n, struct fab_peer, node) : NULL;
}

static struct verbs_conn *
conn_of(struct verbs_ep *ep, const struct fab_peer *peer)
{
	return peer->located ? verbs_conn_to(ep, &peer->addr) : NULL;
}

static void
lookup_end(struct verbs_ep *ep, struct fab_peer *peer)
{
	close_fdp(&peer->lookup_fd);
	ep->lookup_nr -= !list_empty(&peer->lookup_link);
	list_del(&peer->lookup_link);
}

static bool
lookup_stale(struct verbs_ep *ep, const struct fab_peer *peer)
{
	return xs_now_ns(ep->base.xs) >= peer->lookup_ns + LOOKUP_STALE_MS * MS_NS;
}

/* Count a new lookup of a peer's address. If LOOKUP_MAX are under way, the oldest one is given up
 * if it has had no answer for a while. It starts again later. */
static int
lookup_begin(struct verbs_ep *ep, struct fab_peer *peer)
{
	if (ep->lookup_nr == LOOKUP_MAX) {
		struct fab_peer *oldest =
		    list_entry(ep->lookups.next, struct fab_peer, lookup_link);

		if (!lookup_stale(ep, oldest))
			return -DER_AGAIN;
		lookup_end(ep, oldest);
	}
	list_push_back(&ep->lookups, &peer->lookup_link);
	ep->lookup_nr++;
	peer->lookup_ns = xs_now_ns(ep->base.xs);
	peer->fresh = false;
	return 0;
}

/* Make sure that the address of a peer without a connection is known and recent. The results are
 * those of fab_send(). */
static int
peer_look_up(struct verbs_ep *ep, struct fab_peer *peer)
{
	struct ofi_address address;
	int rc = 0;

	if (peer->refused) {
		peer->refused = false;
		return -DER_UNREACH;
	}
	if (!peer->published || (peer->fresh && !lookup_stale(ep, peer)))
		return 0;
	if (peer->lookup_fd < 0)
		rc = lookup_begin(ep, peer);
	if (rc == 0)
		rc = ofi_address_lookup(&ep->net->addr, &peer->publisher, &peer->lookup_fd,
					&address);
	if (peer->lookup_fd < 0)
		lookup_end(ep, peer);
	if (rc != 0)
		return rc;
	if (peer_locate(ep, peer, &address) != 0)
		return -DER_UNREACH;
	peer->fresh = true;
	peer->lookup_ns = xs_now_ns(ep->base.xs);
	return 0;
}

/* --- the bound --- */

static bool
is_idle(const struct verbs_conn *conn)
{
	const struct fab_ep *base = &conn->ep->base;
	const struct fab_peer *peer = NULL;

	if (conn->state != VERBS_READY || conn->posted_nr > 0 || conn->partial != NULL)
		return false;
	while ((peer = peer_next_at(conn->ep, &conn->addr, peer)) != NULL)
		if (base->events->waits_for(base->arg, peer->arg))
			return false;
	return true;
}

static bool
close_one(struct verbs_ep *ep)
{
	if (ep->full_ns == xs_now_ns(ep->base.xs))
		return false;
	list_for_each_entry (conn, struct verbs_conn, link, &ep->conns) {
		if (is_idle(conn)) {
			verbs_conn_close(conn, false);
			return true;
		}
	}
	ep->full_ns = xs_now_ns(ep->base.xs);
	return false;
}

static bool
make_room(struct verbs_ep *ep)
{
	const struct verbs_net *net = ep->net;

	if (!ep->bounded || net->conn_max == 0 || ep->conn_nr < CONNS_ALWAYS ||
	    net->conn_nr < net->conn_max)
		return true;
	if (!close_one(ep))
		return false;
	if (ep->conn_nr > net->conn_max / net->ep_nr)
		(void)close_one(ep);
	return true;
}

static bool
unused_for(const struct verbs_conn *conn, uint64_t ns)
{
	return xs_now_ns(conn->ep->base.xs) >= conn->used_ns + ns;
}

static uint64_t
idle_limit_ns(const struct verbs_ep *ep)
{
	const struct verbs_net *net = ep->net;
	bool over = net->served_max != 0 && ep->conn_nr > CONNS_ALWAYS &&
		    ep->conn_nr > net->served_max / net->server_nr;

	return over ? UNUSED_MS * MS_NS : net->idle_ns;
}

void
verbs_sweep(struct verbs_ep *ep)
{
	if (ep->bounded || ep->conn_nr == 0)
		return;
	list_for_each_entry_safe (conn, struct verbs_conn, link, &ep->conns) {
		if (!unused_for(conn, idle_limit_ns(ep)))
			break;
		/* A peer connects because it has a request, which may be slow to arrive. */
		if (is_idle(conn) && (conn->used || unused_for(conn, ep->net->idle_ns)))
			verbs_conn_close(conn, false);
	}
	verbs_ep_wake_in(ep, idle_limit_ns(ep) / 2);
}

/* Return whether the connection manager's events must be read before the connection is used, and
 * have the next poll read them. An idle client has not read the events that say which connections
 * the servers have closed. */
static bool
check_begin(struct verbs_conn *conn)
{
	struct verbs_ep *ep = conn->ep;

	if (!ep->bounded || !unused_for(conn, CHECK_MS * MS_NS) ||
	    xs_now_ns(ep->base.xs) < ep->cm_empty_ns + CHECK_MS * MS_NS)
		return false;
	conn->checking = true;
	ep->cm_poll.slept = true;
	ep->news = true;
	return true;
}

/* --- connections --- */

static int
peer_connect(struct verbs_ep *ep, struct fab_peer *peer)
{
	int rc = peer_look_up(ep, peer);

	if (rc != 0 || conn_of(ep, peer) != NULL) /* or the peer has connected to this side */
		return rc;
	if (!make_room(ep))
		return -DER_BUSY;
	peer->fresh = false;
	return verbs_connect(ep, &peer->addr);
}

int
verbs_peer_conn(struct verbs_ep *ep, struct fab_peer *peer, struct verbs_conn **ret_conn)
{
	struct verbs_conn *conn = conn_of(ep, peer);

	if (conn == NULL) {
		int rc = peer_connect(ep, peer);

		if (rc != 0)
			return rc;
		conn = conn_of(ep, peer);
	}
	if (conn->state != VERBS_READY || check_begin(conn))
		return -DER_AGAIN;
	peer->refused = false;
	*ret_conn = conn;
	return 0;
}

void
verbs_peers_refused(const struct verbs_conn *conn)
{
	struct fab_peer *peer = NULL;

	while ((peer = peer_next_at(conn->ep, &conn->addr, peer)) != NULL)
		peer->refused = true;
}

void
verbs_peers_tell_lost(const struct verbs_conn *conn)
{
	const struct fab_ep *base = &conn->ep->base;
	struct fab_peer *peer = NULL;

	while ((peer = peer_next_at(conn->ep, &conn->addr, peer)) != NULL) {
		peer->fresh = false;
		base->events->lost(base->arg, peer->arg);
	}
}

/* --- the interface --- */

int
verbs_peer_open(struct fab_ep *base, const char *uri, void *arg, struct fab_peer **ret_peer)
{
	struct fab_peer *peer = mem_new(struct fab_peer);
	struct ofi_address address;

	if (peer == NULL)
		return -DER_NOMEM;
	peer->arg = arg;
	peer->lookup_fd = -1;
	list_init(&peer->lookup_link);
	peer->published = ip_parse_uri(uri, &peer->publisher) == 0;
	if (!peer->published && (ofi_address_parse(uri, &address) != 0 ||
				 peer_locate(verbs_ep(base), peer, &address) != 0)) {
		free(peer);
		return -DER_INVAL;
	}
	*ret_peer = peer;
	return 0;
}

void
verbs_peer_close(struct fab_ep *base, struct fab_peer *peer)
{
	struct verbs_ep *ep = verbs_ep(base);
	struct verbs_conn *conn = conn_of(ep, peer);

	lookup_end(ep, peer);
	peer_unlocate(ep, peer);
	if (conn != NULL && peer_next_at(ep, &conn->addr, NULL) == NULL &&
	    !verbs_inherited(ep->net))
		verbs_conn_close(conn, false);
	free(peer);
}

/* The peer's kernel ends the connections of a process that dies. */
int
verbs_peer_probe(struct fab_ep *base, struct fab_peer *peer)
{
	struct verbs_ep *ep = verbs_ep(base);
	int rc = conn_of(ep, peer) != NULL ? 0 : peer_look_up(ep, peer);

	return rc == -DER_AGAIN || rc == -DER_UNREACH ? rc : 0;
}

void
verbs_peer_renew(struct fab_ep *base, struct fab_peer *peer)
{
	lookup_end(verbs_ep(base), peer);
	peer->refused = false;
	if (peer->published)
		peer_unlocate(verbs_ep(base), peer);
}

int
verbs_peer_reset(struct fab_ep *base, struct fab_peer *peer)
{
	struct verbs_conn *conn = conn_of(verbs_ep(base), peer);

	/* Other calls may have been waiting on it. */
	if (conn != NULL)
		verbs_conn_close(conn, true);
	lookup_end(verbs_ep(base), peer);
	peer->refused = false;
	peer->fresh = false;
	return 0;
}

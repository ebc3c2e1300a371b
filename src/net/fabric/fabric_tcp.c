/*
 * The fabric on TCP sockets, and on local ones within a host (tcp_sock.h): any number of
 * connections per endpoint, all driven from the endpoint's event source.
 *
 * libfabric can do this too, but its TCP provider of Debian 12 costs 0.28 s and 3.5 MiB to start,
 * cannot take a transfer back, does not tell when a connection breaks, and loses its way in several
 * of the situations that tests of a storage system create (see fabric_ofi.c). Here transfers are
 * taken back at once (tcp_rma.c), a connection that breaks is reported, so a killed peer is noticed
 * within a millisecond, and everything that waited for it ends with an error.
 *
 * Messages to a peer leave on one connection, the peer's "tx"; an answer to a transfer leaves on
 * the connection its request came on. Whoever sends first connects; when both do so at the same
 * time there are two connections and each side sends on its own. tcp_identity.c says when an
 * accepted connection may be the "tx".
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/mem.h"
#include "net/fabric/fabric_internal.h"
#include "net/fabric/ip.h"
#include "net/fabric/tcp_ring.h"
#include "net/fabric/tcp_sock.h"
#include "net/fabric/tls/tcp_tls.h"
#include "net/rpc/rpc.h"
#include "runtime/fork_gen.h"
#include "runtime/workers.h"

/* --- the loop's side ------------------------------------------------------------------------- */

static uint32_t
conn_event(struct tcp_conn *conn, uint32_t events)
{
	uint32_t nr = 0;

	if (conn->closed)
		return 0;
	if (conn->connecting) {
		if ((events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) != 0)
			tcp_conn_connected(conn);
		return 1;
	}
	if ((events & (EPOLLIN | EPOLLERR | EPOLLHUP)) != 0) {
		if (conn->rx_shared)
			tcp_ring_woken(conn);
		else
			nr += tcp_conn_read(conn);
	}
	if ((events & EPOLLOUT) != 0 && !conn->closed) {
		tcp_conn_flush(conn);
		nr++;
	}
	return nr;
}

void
tcp_conn_ready(struct xs_watch *watch, uint32_t events)
{
	struct tcp_conn *conn = container_of(watch, struct tcp_conn, watch);
	struct tcp_ep *ep = conn->ep;

	ep->socket_event_ns = xs_now_ns(ep->base.xs);
	ep->expected_nr = conn == ep->expected ? ep->expected_nr + 1 : 0;
	ep->handled_nr += conn_event(conn, events);
}

static void
listener_ready(struct xs_watch *watch, uint32_t events)
{
	struct tcp_ep *ep = container_of(watch, struct tcp_ep, listen_watch);

	ep->socket_event_ns = xs_now_ns(ep->base.xs);
	ep->handled_nr += tcp_accept(ep);
}

/*
 * A look at the sockets costs a system call, which is as much as a whole exchange over a ring. An
 * endpoint with one exchange at a time finds nothing in the turn after a read, in which it starts
 * the next call, nor in the two turns between a send and the loop's first wait.
 */
static bool
look_is_useless(struct tcp_ep *ep, uint64_t now)
{
	if (ep->skip_nr > 0) {
		ep->skip_nr--;
		if (!ep->epoll_busy && now - ep->look_ns < TCP_SKIP_NS)
			return true;
	}
	return !list_empty(&ep->awake) && now - ep->epoll_ns < TCP_EPOLL_GAP_NS &&
	       now - ep->socket_event_ns > TCP_QUIET_NS;
}

/* With one exchange at a time, the next bytes come where the last ones went. Reading there saves
 * the system call that would only announce them. The other sockets wait for TCP_SKIP_NS at most. */
static bool
expected_suffices(const struct tcp_ep *ep, uint64_t now)
{
	const struct tcp_conn *conn = ep->expected;

	return conn != NULL && ep->expected_nr >= TCP_EXPECTED_MIN && !conn->local &&
	       !conn->pollout && now - ep->epoll_ns < TCP_SKIP_NS;
}

static void
sockets_look(struct tcp_ep *ep, uint64_t now)
{
	uint32_t nr;

	ep->skip_nr = 0;
	if (!xs_watches_woke(ep->base.xs) && expected_suffices(ep, now)) {
		nr = tcp_conn_read(ep->expected) > 0;
		ep->handled_nr += nr;
		if (nr > 0)
			ep->socket_event_ns = now;
	} else {
		ep->epoll_ns = now;
		nr = xs_watches_poll(ep->base.xs);
	}
	ep->look_ns = now;
	ep->epoll_busy = nr > 1;
	if (ep->skip_nr == 0) /* no handler has sent anything */
		ep->skip_nr = nr == 1;
}

static uint32_t
sockets_poll(struct tcp_ep *ep)
{
	uint64_t now = xs_now_ns(ep->base.xs);
	uint32_t nr;

	if (xs_watches_woke(ep->base.xs) || !look_is_useless(ep, now))
		sockets_look(ep, now);
	nr = ep->handled_nr;
	ep->handled_nr = 0;
	return nr;
}

static uint32_t
tcp_poll(struct xs_source *src)
{
	struct tcp_ep *ep = src->arg;
	uint32_t nr;

	nr = tcp_flush(ep);
	nr += tcp_ended_report(ep);
	nr += sockets_poll(ep);
	nr += tcp_rings_poll(ep);
	nr += tcp_tls_poll(ep);
	nr += tcp_flush(ep);
	nr += tcp_ended_report(ep);
	nr += tcp_lost_report(ep);
	tcp_dead_free(ep);
	return nr;
}

static bool
tcp_prepare_sleep(struct xs_source *src)
{
	struct tcp_ep *ep = src->arg;

	ep->skip_nr = 0;
	return ep->handled_nr == 0 && list_empty(&ep->ended) && list_empty(&ep->flush) &&
	       list_empty(&ep->lost) && tcp_tls_prepare_sleep(ep) && tcp_rings_sleep(ep);
}

/* --- peers and messages ---------------------------------------------------------------------- */

/* Move what has not left of a message into its own buffer. */
static void
rest_keep(struct tcp_item *item, const struct fab_tx *tx)
{
	uint8_t *end = tx->buf + tx->len, *at = end;

	for (int i = item->more_nr; i >= 0; i--) {
		const struct iovec *piece = i > 0 ? &item->more[i - 1] : &item->piece;

		at -= piece->iov_len;
		if (piece->iov_len > 0 && piece->iov_base != at)
			memcpy(at, piece->iov_base, piece->iov_len);
	}
	item->piece = (struct iovec){.iov_base = at, .iov_len = end - at};
	item->more = NULL;
	item->more_nr = 0;
}

static int
tcp_send_pieces(struct fab_ep *base, struct fab_peer *peer, struct fab_tx *tx,
		const struct iovec *iov, uint32_t iov_nr)
{
	struct tcp_item *item = &((struct tcp_tx_priv *)tx->priv)->item;
	struct tcp_ep *ep = tcp_ep(base);
	struct tcp_conn *conn;
	int rc;

	rc = tcp_peer_conn(ep, peer, false, &conn);
	if (rc != 0)
		return rc;
	tcp_item_init(item, ITEM_MSG);
	tcp_head_put(item, BLOCK_MSG, tx->len);
	item->more = iov;
	item->more_nr = (uint8_t)iov_nr;
	tcp_conn_push(conn, item);
	if (conn->tls != NULL && workers_nr() > 0) /* they read the pieces after this call */
		rest_keep(item, tx);
	/* The owner has gathered already: no reason to wait. */
	tcp_conn_flush(conn);
	rest_keep(item, tx);
	ep->skip_nr = 2;
	return 0;
}

static int
tcp_send(struct fab_ep *base, struct fab_peer *peer, struct fab_tx *tx)
{
	return tcp_send_pieces(base, peer, tx, &(struct iovec){tx->buf, tx->len}, 1);
}

static int
tcp_peer_open(struct fab_ep *base, const char *uri, void *peer_arg, struct fab_peer **ret_peer)
{
	struct tcp_ep *ep = tcp_ep(base);
	struct fab_peer *peer;
	struct tcp_conn *conn;
	union ip_addr sin;
	struct hnode *n;
	uint64_t token;

	if (tcp_uri_parse(uri, &sin, &token) != 0)
		return -DER_INVAL;
	peer = mem_new(struct fab_peer);
	if (peer == NULL)
		return -DER_NOMEM;
	peer->sin = sin;
	peer->token = token;
	peer->arg = peer_arg;
	peer->probe_fd = -1;
	list_init(&peer->lost_link);
	htable_insert(&ep->peers, &peer->node, ip_hash(&sin));
	/* It may have come to us first. */
	for (n = htable_first(&ep->by_sin, ip_hash(&sin)); n != NULL; n = htable_next(n)) {
		conn = container_of(n, struct tcp_conn, node);
		if (!tcp_conn_is_of(conn, peer))
			continue;
		conn->peer = peer;
		tcp_conn_offer(conn);
	}
	*ret_peer = peer;
	return 0;
}

static void
peer_conns_close(struct tcp_ep *ep, struct fab_peer *peer)
{
	struct tcp_conn *conn;
	struct hnode *n, *next;

	for (n = htable_first(&ep->by_sin, ip_hash(&peer->sin)); n != NULL; n = next) {
		next = htable_next(n);
		conn = container_of(n, struct tcp_conn, node);
		if (tcp_conn_is_of(conn, peer))
			tcp_conn_close(conn, false);
	}
}

static void
tcp_peer_close(struct fab_ep *base, struct fab_peer *peer)
{
	struct tcp_ep *ep = tcp_ep(base);

	peer_conns_close(ep, peer);
	htable_remove(&ep->peers, &peer->node);
	list_del(&peer->lost_link);
	close_fdp(&peer->probe_fd);
	free(peer);
}

static int
tcp_peer_reset(struct fab_ep *base, struct fab_peer *peer)
{
	peer_conns_close(tcp_ep(base), peer);
	return 0;
}

/* A connection that stands breaks when the process ends. */
static bool
tcp_peer_watched(const struct fab_peer *peer)
{
	return peer->tx != NULL && !peer->tx->connecting;
}

static int
tcp_peer_probe(struct fab_ep *base, struct fab_peer *peer)
{
	/* A probe needs room too. */
	if (tcp_peer_watched(peer) || (peer->tx == NULL && peer->waits_for_room)) {
		close_fdp(&peer->probe_fd);
		return 0;
	}
	return ip_probe(&peer->sin, &peer->probe_fd);
}

/* --- opening and closing --------------------------------------------------------------------- */

static void
list_free_items(struct list *head)
{
	struct tcp_item *item;

	while ((item = list_pop_front(head, struct tcp_item, link)) != NULL)
		free(item);
}

static void
list_free_tx(struct list *head)
{
	struct fab_tx *tx;

	while ((tx = list_pop_front(head, struct fab_tx, link)) != NULL)
		free(tx);
}

static void
ep_free(struct tcp_ep *ep)
{
	struct fab_rx *rx;
	struct tcp_end *end;

	while ((end = list_pop_front(&ep->ended, struct tcp_end, link)) != NULL)
		free(end->tx);
	tcp_dead_free(ep);
	list_free_tx(&ep->tx_small);
	list_free_tx(&ep->tx_large);
	list_free_items(&ep->answers);
	tcp_block_put(ep, ep->rx);
	while ((rx = list_pop_front(&ep->rx_pool, struct fab_rx, link)) != NULL)
		free(rx);
	htable_fini(&ep->peers);
	htable_fini(&ep->by_sin);
	htable_fini(&ep->mrs);
	htable_fini(&ep->rmas);
	tcp_tls_ep_fini(ep);
	free(ep);
}

static void
tcp_ep_close(struct fab_ep *base)
{
	struct tcp_ep *ep = tcp_ep(base);
	struct tcp_conn *conn;

	if (ep->src_added)
		xs_source_del(base->xs, &ep->src);
	xs_timer_cancel(&ep->accept_timer);
	xs_timer_cancel(&ep->sweep_timer);
	/* In the child of a fork these close only its own copies of the descriptors. */
	while ((conn = list_first(&ep->conns, struct tcp_conn, link)) != NULL)
		tcp_conn_close(conn, false);
	if (ep->budget != NULL)
		atomic_fetch_sub(&ep->budget->ep_nr, 1);
	tcp_listen_watch(ep, false);
	close_fdp(&ep->listen_fd);
	close_fdp(&ep->local_fd);
	close_fdp(&ep->proof_fd);
	ep_free(ep);
}

static const struct fab_ops tcp_ops = {
    .ep_close = tcp_ep_close,
    .peer_open = tcp_peer_open,
    .peer_close = tcp_peer_close,
    .peer_probe = tcp_peer_probe,
    .peer_watched = tcp_peer_watched,
    .peer_reset = tcp_peer_reset,
    .tx_alloc = tcp_tx_alloc,
    .tx_free = tcp_tx_free,
    .send = tcp_send,
    .send_pieces = tcp_send_pieces,
    .rx_hold = tcp_rx_hold,
    .rx_put = tcp_rx_put,
    .mr_open = tcp_mr_open,
    .mr_close = tcp_mr_close,
    .rma = tcp_rma,
    .rma_cancel = tcp_rma_cancel,
    .sender = tcp_sender,
    .sender_proven = tcp_sender_proven,
    .peer_admit = tcp_peer_admit,
};

static int
ep_listen(struct tcp_ep *ep, const struct tcp_net *net, uint16_t port)
{
	int rc;

	ep->listen_watch.ready = listener_ready;
	ep->sin = net->ip;
	ip_set_port(&ep->sin, port);
	rc = tcp_sock_listen(&ep->sin, &ep->listen_fd);
	if (rc == 0 && !net->no_local)
		rc = tcp_sock_listen_local(&ep->sin, false, &ep->local_fd);
	if (rc == 0 && !net->no_local && ep->has_key && !ep->is_client)
		rc = tcp_sock_listen_local(&ep->sin, true, &ep->proof_fd);
	if (rc != 0)
		return rc;
	tcp_listen_watch(ep, true);
	return ip_uri("tcp", &ep->sin, ep->base.uri, sizeof(ep->base.uri));
}

static int
tcp_ep_open(struct net *base, const struct fab_ep_conf *conf, struct fab_ep **ret_ep)
{
	struct tcp_net *own = container_of(base, struct tcp_net, net);
	struct tcp_net *net =
	    base->first != NULL ? container_of(base->first, struct tcp_net, net) : own;
	struct tcp_ep *ep = mem_new(struct tcp_ep);
	int rc;

	if (ep == NULL)
		return -DER_NOMEM;
	ep->base.ops = &tcp_ops;
	ep->base.xs = conf->xs;
	ep->base.events = conf->events;
	ep->base.arg = conf->arg;
	ep->base.revokes = true;
	ep->base.ordered = true;
	ep->base.rma_iov_max = FAB_RMA_IOV_MAX;
	ep->base.rx_hold_max = TCP_RX_HELD;
	ep->net = net;
	ep->has_key = base->has_key;
	ep->key = base->key;
	ep->fork_gen = fork_gen();
	ep->is_client = conf->bounded;
	if (ep->is_client) {
		env_rand_fill(xs_env(conf->xs), ep->secret, sizeof(ep->secret));
		ep->base.token = tcp_token_of(ep->secret);
	}
	if (net->budget.max != 0) {
		ep->budget = &net->budget;
		atomic_fetch_add(&ep->budget->ep_nr, 1);
	}
	ep->listen_fd = -1;
	ep->local_fd = ep->proof_fd = -1;
	ep->src.fd = -1;
	ep->src.poll = tcp_poll;
	ep->src.prepare_sleep = tcp_prepare_sleep;
	ep->src.arg = ep;
	memory_keys_init(&ep->memory_keys, xs_env(conf->xs));
	tcp_tls_ep_init(ep);
	list_init(&ep->conns);
	list_init(&ep->dead);
	list_init(&ep->flush);
	list_init(&ep->ended);
	list_init(&ep->lost);
	list_init(&ep->awake);
	list_init(&ep->rx_pool);
	list_init(&ep->tx_small);
	list_init(&ep->tx_large);
	list_init(&ep->answers);
	htable_init(&ep->peers);
	htable_init(&ep->by_sin);
	htable_init(&ep->mrs);
	htable_init(&ep->rmas);
	xs_timer_init(&ep->accept_timer, tcp_accept_again, ep);
	xs_timer_init(&ep->sweep_timer, tcp_sweep, ep);
	rc = ep_listen(ep, own, conf->port);
	if (rc == 0) {
		rc = xs_source_add(conf->xs, &ep->src);
		ep->src_added = rc == 0;
	}
	if (rc != 0) {
		tcp_ep_close(&ep->base);
		return rc;
	}
	*ret_ep = &ep->base;
	return 0;
}

static void
tcp_net_close(struct net *base)
{
	struct tcp_net *net = container_of(base, struct tcp_net, net);

	tcp_keys_fini(&net->keys);
	free(net);
}

static const struct net_ops tcp_net_ops = {
    .close = tcp_net_close,
    .ep_open = tcp_ep_open,
    .encrypt = tcp_net_encrypt,
    .set_client_key = tcp_net_set_client_key,
};

int
net_open_tcp(const struct net_conf *conf, struct net **ret_net)
{
	struct tcp_net *net = mem_new(struct tcp_net);
	union ip_addr toward;
	int rc;

	if (net == NULL)
		return -DER_NOMEM;
	rc = ip_choose(conf->interface, conf->toward, &net->ip, NULL);
	if (rc != 0) {
		free(net);
		return rc;
	}
	net->net.ops = &tcp_net_ops;
	tcp_keys_init(&net->keys);
	net->no_local = conf->no_local || strcmp(getenv("DAOS_TEST_TRANSPORT") ?: "", "tcp") == 0;
	net->beside_server = conf->toward != NULL && ip_parse_uri(conf->toward, &toward) == 0 &&
			     ip_same_host(&toward, &net->ip);
	tcp_budget_init(&net->budget, conf);
	snprintf(net->net.provider, sizeof(net->net.provider), "tcp");
	*ret_net = &net->net;
	return 0;
}

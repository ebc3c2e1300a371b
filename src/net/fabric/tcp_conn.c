/*
 * Connections of the TCP fabric: made, accepted, closed.
 *
 * Closing a connection only marks it and ends everything that waits for it; it is freed at the end
 * of the poll, so callbacks may break any connection at any time.
 */
#define LOG_FACILITY "net"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/fabric/ip.h"
#include "net/fabric/tcp_internal.h"
#include "net/fabric/tcp_ring.h"
#include "net/fabric/tcp_sock.h"
#include "net/fabric/tls/tcp_tls.h"
#include "runtime/fork_gen.h"

/* --- closing --------------------------------------------------------------------------------- */

void
tcp_conn_close(struct tcp_conn *conn, bool lost)
{
	struct tcp_ep *ep = conn->ep;
	struct fab_peer *peer = conn->peer;
	struct tcp_rma_priv *p;
	struct tcp_item *item;

	if (conn->closed)
		return;
	conn->closed = true;
	if (ep->expected == conn)
		ep->expected = NULL;
	/* A child may have a copy of the descriptor: closing ours would neither end the connection
	 * nor keep epoll from naming it. The child itself must leave both alone. */
	if (ep->fork_gen == fork_gen()) {
		xs_watch_del(ep->base.xs, conn->fd, &conn->watch);
		(void)shutdown(conn->fd, SHUT_RDWR);
	}
	close(conn->fd);
	if (conn->tls != NULL)
		tcp_tls_close(conn);
	if (lost)
		tcp_tls_lost(conn);
	tcp_ring_free(conn);
	tcp_conn_closed(conn);
	list_del(&conn->link);
	list_push_back(&ep->dead, &conn->link);
	list_del(&conn->flush_link);
	list_del(&conn->mr_link);
	tcp_block_put(ep, conn->msg);
	conn->msg = NULL;
	while ((p = list_first(&conn->rmas, struct tcp_rma_priv, conn_link)) != NULL)
		tcp_rma_end(ep, rma_of_item(&p->item), -DER_UNREACH);
	while ((item = list_pop_front(&conn->txq, struct tcp_item, link)) != NULL) {
		if (item->kind == ITEM_MSG)
			tcp_tx_end(ep, tx_of_item(item), -DER_UNREACH);
		else
			tcp_item_put(ep, item);
	}
	if (conn->known)
		htable_remove(&ep->by_sin, &conn->node);
	tcp_conn_admit(conn);
	if (peer == NULL)
		return;
	if (peer->tx == conn)
		peer->tx = NULL;
	if (lost && list_empty(&peer->lost_link))
		list_push_back(&ep->lost, &peer->lost_link);
}

void
tcp_dead_free(struct tcp_ep *ep)
{
	struct tcp_conn *conn;

	while ((conn = list_pop_front(&ep->dead, struct tcp_conn, link)) != NULL) {
		tcp_tls_free(conn->tls);
		free(conn);
	}
}

static const char *
host_of(const struct tcp_conn *conn, char ip[INET6_ADDRSTRLEN])
{
	union ip_addr sin;

	if (conn->known)
		return ip_host_text(&conn->sin, ip);
	return tcp_sock_peer(conn->fd, &conn->ep->sin, &sin) == 0 ? ip_host_text(&sin, ip) : "?";
}

/* The other end does not keep to the format. */
void
tcp_conn_bad(struct tcp_conn *conn, const char *what)
{
	char ip[INET6_ADDRSTRLEN];

	log_every(1000, LOG_LVL_WARN, "connection %s %s closed: %s", conn->accepted ? "from" : "to",
		  host_of(conn, ip), what);
	tcp_conn_close(conn, true);
}

void
tcp_conn_refuse(struct tcp_conn *conn, const char *why)
{
	char ip[INET6_ADDRSTRLEN];

	log_every(10000, LOG_LVL_NOTE, "connection from %s refused: %s", host_of(conn, ip), why);
	tcp_conn_close(conn, true);
}

uint32_t
tcp_lost_report(struct tcp_ep *ep)
{
	struct fab_peer *peer;
	uint32_t nr = 0;

	while ((peer = list_pop_front(&ep->lost, struct fab_peer, lost_link)) != NULL) {
		ep->base.events->lost(ep->base.arg, peer->arg);
		nr++;
	}
	return nr;
}

/* --- connecting ------------------------------------------------------------------------------ */

/* Takes over fd. */
struct tcp_conn *
tcp_conn_new(struct tcp_ep *ep, int fd, bool accepted)
{
	struct tcp_conn *conn = mem_new(struct tcp_conn);

	if (conn == NULL || xs_watch_add(ep->base.xs, fd, EPOLLIN, &conn->watch) != 0) {
		free(conn);
		close(fd);
		return NULL;
	}
	conn->ep = ep;
	conn->watch.ready = tcp_conn_ready;
	conn->fd = fd;
	conn->accepted = accepted;
	conn->local = tcp_sock_is_local(fd);
	conn->undecided = !conn->local;
	list_init(&conn->flush_link);
	list_init(&conn->mr_link);
	list_init(&conn->txq);
	list_init(&conn->rmas);
	list_push_back(&ep->conns, &conn->link);
	conn->stranger = accepted;
	ep->stranger_nr += accepted;
	tcp_conn_opened(conn);
	return conn;
}

int
tcp_hello_push(struct tcp_conn *conn)
{
	uint32_t len = TCP_HELLO + (conn->ep->is_client ? TCP_SECRET : 0);
	struct tcp_item *item = tcp_conn_answer(conn);

	if (item == NULL)
		return -DER_NOMEM;
	tcp_head_put(item, BLOCK_HELLO, len);
	put64(item->head + 8, TCP_MAGIC);
	put32(item->head + 16, ip_port(&conn->ep->sin) | (uint32_t)TCP_VERSION << 16);
	put32(item->head + 20, 0);
	memcpy(item->head + TCP_HEAD + TCP_HELLO, conn->ep->secret, TCP_SECRET);
	item->head_len = TCP_HEAD + len;
	tcp_conn_push(conn, item);
	return 0;
}

/* Every release answers a READ, also one of no memory. Nothing waits for the id 0. */
static int
question_push(struct tcp_conn *conn)
{
	struct tcp_item *item = tcp_conn_answer(conn);

	if (item == NULL)
		return -DER_NOMEM;
	tcp_head_put_read(item, 0, 0, UINT64_MAX, 1);
	tcp_conn_push(conn, item);
	return 0;
}

static int
socket_try(struct tcp_ep *ep, struct fab_peer *peer, const char *challenge, int *ret_fd,
	   bool *ret_connecting)
{
	if (tcp_is_neighbour(ep, &peer->sin) &&
	    tcp_sock_connect_local(&peer->sin, challenge, ret_fd))
		return 0;
	return tcp_sock_connect(&ep->sin, &peer->sin, ret_fd, ret_connecting);
}

/* A client that has connections waits until one is idle. One without any would wait in vain. */
static int
socket_connect(struct tcp_ep *ep, struct fab_peer *peer, const char *challenge, int *ret_fd,
	       bool *ret_connecting)
{
	int rc = -DER_BUSY;

	if (tcp_make_room(ep))
		rc = socket_try(ep, peer, challenge, ret_fd, ret_connecting);
	if (rc == -DER_NOMEM && tcp_free_descriptor(ep))
		rc = socket_try(ep, peer, challenge, ret_fd, ret_connecting);
	if (rc == -DER_NOMEM && ep->is_client)
		rc = ep->conn_nr > 0 && ep->budget != NULL ? -DER_BUSY : -DER_OVERFLOW;
	peer->waits_for_room = rc == -DER_BUSY;
	return rc;
}

/* The connection messages to the peer leave on, made if there is none. */
int
tcp_peer_conn(struct tcp_ep *ep, struct fab_peer *peer, bool reads, struct tcp_conn **ret_conn)
{
	char challenge[TCP_CHALLENGE_LEN + 1];
	uint8_t proof[MAC_BYTES] = {};
	struct tcp_conn *conn;
	struct hnode *n;
	bool connecting = false, asks;
	int fd = -1;
	int rc;

	if (peer->tx != NULL)
		tcp_conn_revalidate(peer->tx);
	for (n = htable_first(&ep->by_sin, ip_hash(&peer->sin)); peer->tx == NULL && n != NULL;
	     n = htable_next(n)) {
		conn = container_of(n, struct tcp_conn, node);
		if (conn->peer == peer)
			tcp_conn_offer(conn);
	}
	/* Another user may listen on the port of a client that has ended. */
	if (peer->token != 0 && !reads && (peer->tx == NULL || !peer->tx->accepted))
		return -DER_UNREACH;
	*ret_conn = peer->tx;
	if (peer->tx != NULL)
		return 0;
	asks = peer->token == 0 && tcp_is_neighbour(ep, &peer->sin) && tcp_has_key(ep);
	if (asks && !tcp_challenge_make(ep, &peer->sin, challenge, proof))
		return -DER_UNREACH;
	rc = socket_connect(ep, peer, asks ? challenge : NULL, &fd, &connecting);
	if (rc != 0)
		return rc;
	conn = tcp_conn_new(ep, fd, false);
	if (conn == NULL)
		return -DER_NOMEM;
	tcp_conn_identify(conn, &peer->sin, peer->token);
	conn->connecting = connecting;
	conn->undecided |= asks;
	memcpy(conn->proof, proof, sizeof(proof));
	rc = conn->local ? 0 : tcp_tls_connect(conn, peer, asks);
	if (rc == 0)
		rc = tcp_hello_push(conn);
	if (rc == 0 && conn->held)
		rc = question_push(conn);
	if (rc != 0) {
		tcp_conn_close(conn, false);
		return rc;
	}
	tcp_conn_pollout(conn, connecting);
	*ret_conn = conn;
	return 0;
}

void
tcp_conn_connected(struct tcp_conn *conn)
{
	socklen_t len = sizeof(int);
	int err = 0;

	(void)getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &err, &len);
	if (err != 0) {
		tcp_conn_close(conn, true);
		return;
	}
	conn->connecting = false;
	tcp_sock_known(conn->fd, &conn->ep->sin, &conn->sin);
	tcp_conn_flush(conn);
}

/* --- accepting ------------------------------------------------------------------------------- */

void
tcp_listen_watch(struct tcp_ep *ep, bool on)
{
	const int fds[] = {ep->listen_fd, ep->local_fd, ep->proof_fd};

	for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++) {
		if (fds[i] >= 0 && on)
			(void)xs_watch_add(ep->base.xs, fds[i], EPOLLIN, &ep->listen_watch);
		else if (fds[i] >= 0)
			xs_watch_del(ep->base.xs, fds[i], &ep->listen_watch);
	}
	ep->accept_off = !on;
}

void
tcp_accept_again(struct xs_timer *t)
{
	tcp_listen_watch(t->arg, true);
}

/* Make room among those that have shown no right. */
static void
strangers_trim(struct tcp_ep *ep)
{
	if (ep->stranger_nr < TCP_STRANGERS)
		return;
	list_for_each_entry (conn, struct tcp_conn, link, &ep->conns) {
		if (conn->stranger) {
			tcp_conn_close(conn, false);
			return;
		}
	}
}

/* A third party that cannot connect would wait for the client's memory until its deadline. The
 * calls under way fail instead, and their next attempts send the data through the peer that they
 * call. */
static void
sharing_end(struct tcp_ep *ep)
{
	struct tcp_conn *conn;

	ep->base.unshared = true;
	while ((conn = list_first(&ep->conns, struct tcp_conn, link)) != NULL)
		tcp_conn_close(conn, true);
}

static uint32_t
accept_from(struct tcp_ep *ep, int listen_fd)
{
	uint32_t nr;
	int fd;

	for (nr = 0; nr < TCP_EVENTS; nr++) {
		fd = tcp_sock_accept(listen_fd);
		if (fd == -ECONNABORTED || fd == -EINTR)
			continue;
		if (fd == -EAGAIN)
			break;
		/* The kernel takes a descriptor before it looks for a connection. */
		if (fd == -EMFILE && !tcp_sock_shows(listen_fd, POLLIN))
			break;
		if (fd == -EMFILE && tcp_free_descriptor(ep))
			continue;
		if (fd < 0) {
			/* Out of descriptors or memory: look again in a while. */
			log_every(10000, LOG_LVL_ERR, "accept: %s", strerror(-fd));
			(void)err_from_errno(fd); /* names the limit of open files */
			if (ep->is_client && !ep->base.unshared)
				sharing_end(ep);
			tcp_listen_watch(ep, false);
			xs_timer_arm(ep->base.xs, &ep->accept_timer,
				     xs_now_ns(ep->base.xs) + 100000000);
			break;
		}
		if (listen_fd == ep->proof_fd && !tcp_proof_send(ep, fd)) {
			close(fd);
			continue;
		}
		strangers_trim(ep);
		(void)tcp_make_room(ep);
		(void)tcp_conn_new(ep, fd, true);
	}
	return nr;
}

uint32_t
tcp_accept(struct tcp_ep *ep)
{
	uint32_t nr = accept_from(ep, ep->listen_fd);

	if (ep->local_fd >= 0 && !ep->accept_off)
		nr += accept_from(ep, ep->local_fd);
	if (ep->proof_fd >= 0 && !ep->accept_off)
		nr += accept_from(ep, ep->proof_fd);
	return nr;
}

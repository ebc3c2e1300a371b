/*
 * Decides who is at the other end of a TCP connection, and whether messages to a peer may use it.
 *
 * The kernel vouches for the host of an accepted connection, but the port in its HELLO is only a
 * claim, which any user of that host can make. Messages must not go to such a user:
 *
 *  - A client sends a random secret in each HELLO. Its address here is "HOST:PORT/TOKEN", where the
 *    token is a hash of the secret. All servers compute the same token, and logs may show it.
 *  - A server sends none. Messages to it leave on a connection that this side has made, or on an
 *    accepted one after the layer above has verified the sender.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include <openssl/sha.h>

#include "net/fabric/tcp_internal.h"

enum { TOKEN_DIGITS = 16 };

uint64_t
tcp_token_of(const uint8_t secret[TCP_SECRET])
{
	uint8_t digest[SHA256_DIGEST_LENGTH] = {0};

	if (SHA256(secret, TCP_SECRET, digest) == NULL)
		abort(); /* a common token would let clients read each other's replies */
	return get64(digest) | 1;
}

int
tcp_uri_parse(const char *uri, union ip_addr *ret_sin, uint64_t *ret_token)
{
	const char *addr = strstr(uri, "://"), *rest;
	char plain[FAB_URI_MAX];

	if (addr == NULL || strlen(uri) >= sizeof(plain))
		return -DER_INVAL;
	addr += 3;
	rest = strchrnul(addr, '/');
	if (*rest != '\0' && (strspn(rest + 1, "0123456789abcdef") != TOKEN_DIGITS ||
			      rest[1 + TOKEN_DIGITS] != '\0'))
		return -DER_INVAL;
	*ret_token = *rest != '\0' ? strtoull(rest + 1, NULL, 16) : 0;
	snprintf(plain, sizeof(plain), "%.*s", (int)(rest - addr), addr);
	return ip_parse(plain, ret_sin);
}

bool
tcp_conn_is_of(const struct tcp_conn *conn, const struct fab_peer *peer)
{
	return conn->token == peer->token && ip_same(&conn->sin, &peer->sin);
}

void
tcp_conn_offer(struct tcp_conn *conn)
{
	struct fab_peer *peer = conn->peer;

	if (peer == NULL || !conn->trusted)
		return;
	/* Also replace a connection of this side that is still connecting. That one may never come
	 * about, because a firewall can allow connections in only one direction. */
	if (peer->tx == NULL || peer->tx->connecting || (conn->token != 0 && conn->accepted))
		peer->tx = conn;
}

static void
conn_trust(struct tcp_conn *conn)
{
	struct hnode *n, *next;

	conn->trusted = true;
	/* A peer that connects again has lost its earlier connection, or has restarted. Close that
	 * one. */
	for (n = htable_first(&conn->ep->by_sin, ip_hash(&conn->sin)); conn->accepted && n != NULL;
	     n = next) {
		struct tcp_conn *old = container_of(n, struct tcp_conn, node);

		next = htable_next(n);
		if (old != conn && old->accepted && old->trusted && old->token == conn->token &&
		    ip_same(&old->sin, &conn->sin))
			tcp_conn_close(old, true);
	}
	tcp_conn_offer(conn);
}

void
tcp_conn_identify(struct tcp_conn *conn, const union ip_addr *sin, uint64_t token)
{
	struct tcp_ep *ep = conn->ep;
	size_t len;

	conn->sin = *sin;
	conn->token = token;
	conn->known = true;
	(void)ip_uri("tcp", sin, conn->uri, sizeof(conn->uri));
	len = strlen(conn->uri);
	if (token != 0)
		snprintf(conn->uri + len, sizeof(conn->uri) - len, "/%016" PRIx64, token);
	htable_insert(&ep->by_sin, &conn->node, ip_hash(sin));
	for (struct hnode *n = htable_first(&ep->peers, ip_hash(sin)); n != NULL;
	     n = htable_next(n))
		if (tcp_conn_is_of(conn, container_of(n, struct fab_peer, node)))
			conn->peer = container_of(n, struct fab_peer, node);
	if (!conn->accepted || token != 0)
		conn_trust(conn);
}

void
tcp_conn_admit(struct tcp_conn *conn)
{
	conn->ep->stranger_nr -= conn->stranger;
	conn->stranger = false;
}

const char *
tcp_sender(struct fab_ep *base)
{
	return tcp_ep(base)->receiving->uri;
}

void
tcp_sender_proven(struct fab_ep *base)
{
	struct tcp_conn *conn = tcp_ep(base)->receiving;

	tcp_conn_admit(conn);
	if (!conn->trusted && !conn->closed)
		conn_trust(conn);
}

void
tcp_peer_admit(struct fab_ep *base, struct fab_peer *peer)
{
	if (peer->tx != NULL)
		tcp_conn_admit(peer->tx);
}

/*
 * Starts and ends TLS on a TCP connection. It chooses the pre-shared key, decides from the first
 * byte whether an accepted connection is encrypted, and drives the handshake. A local socket is not
 * encrypted; there the server only proves that it has the key. tcp_tls.h has the design.
 */
#define LOG_FACILITY "net"

#include "net/fabric/tls/tcp_tls.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <openssl/crypto.h>

#include "base/log.h"
#include "base/mem.h"
#include "net/fabric/tls/tls_handshake.h"
#include "net/fabric/tls/tls_internal.h"

enum {
	ALERT_INSUFFICIENT_SECURITY = 71,
	RETRY_NS = 100000000, /* the pause after a failed handshake */
};

/* --- keys --- */

void
tcp_keys_init(struct tcp_keys *keys)
{
	pthread_mutex_init(&keys->lock, NULL);
	keys->records_per_key = TLS_RECORDS_PER_KEY;
}

void
tcp_keys_fini(struct tcp_keys *keys)
{
	pthread_mutex_destroy(&keys->lock);
	OPENSSL_cleanse(&keys->client_key, sizeof(keys->client_key));
}

int
tcp_net_encrypt(struct net *net)
{
	/* A program on an engine's host may never need the library. */
	if (!container_of(net, struct tcp_net, net)->beside_server && !tls_library_load())
		return -DER_NOTSUPPORTED;
	net->encrypts = true;
	return 0;
}

void
tcp_net_set_client_key(struct net *net, const struct fabric_key *key)
{
	struct tcp_keys *keys = &container_of(net, struct tcp_net, net)->keys;

	pthread_mutex_lock(&keys->lock);
	keys->client_key = *key;
	pthread_mutex_unlock(&keys->lock);
}

/* Bind the key to the end of the connection that was called. `called` is the address of that
 * engine, or NULL if the connection ends at a client. */
static bool
key_bind(struct fabric_key *key, const union ip_addr *called)
{
	char uri[FAB_URI_MAX] = "client";

	return (called == NULL || ip_uri("tcp", called, uri, sizeof(uri)) == 0) &&
	       fabric_key_bind(key, uri) == 0;
}

static bool
own_key(const struct tcp_ep *ep, const union ip_addr *called, struct fabric_key *ret_key)
{
	struct tcp_keys *keys = &ep->net->keys;

	pthread_mutex_lock(&keys->lock);
	*ret_key = keys->client_key;
	pthread_mutex_unlock(&keys->lock);
	if (ep->has_key ? fabric_key_own(&ep->key, ret_key) == 0 : ret_key->name[0] != '\0')
		return key_bind(ret_key, called);
	log_every(60000, LOG_LVL_ERR,
		  "the fabric is encrypted, and this program has no key for it; daos_agent and "
		  "daos_server must be of this release and run without allow_insecure");
	return false;
}

static bool
key_find(void *arg, struct fabric_key *key)
{
	const struct tcp_conn *conn = arg;

	return fabric_key_find(&conn->ep->key, key) == 0 &&
	       key_bind(key, conn->accepted ? &conn->ep->sin : NULL);
}

bool
tcp_has_key(const struct tcp_ep *ep)
{
	struct tcp_keys *keys = &ep->net->keys;
	bool has;

	pthread_mutex_lock(&keys->lock);
	has = ep->has_key || keys->client_key.name[0] != '\0';
	pthread_mutex_unlock(&keys->lock);
	return has;
}

/* --- the proof on a local socket --- */

static bool
proof_of(struct fabric_key *key, const char *challenge, uint8_t ret_proof[MAC_BYTES])
{
	struct mac_key mac = {};
	int rc;

	memcpy(mac.bytes, key->bytes, sizeof(mac.bytes));
	rc = key_mac(&mac, "local socket", challenge, TCP_CHALLENGE_LEN, ret_proof);
	OPENSSL_cleanse(&mac, sizeof(mac));
	OPENSSL_cleanse(key, sizeof(*key));
	return rc == 0;
}

bool
tcp_challenge_make(const struct tcp_ep *ep, const union ip_addr *to,
		   char ret_challenge[TCP_CHALLENGE_LEN + 1], uint8_t ret_proof[MAC_BYTES])
{
	struct fabric_key key;
	uint64_t random[2];

	static_assert(TCP_CHALLENGE_LEN == FABRIC_KEY_NAME_LEN + 2 * sizeof(random));
	if (!own_key(ep, to, &key))
		return false;
	env_rand_fill(xs_env(ep->base.xs), random, sizeof(random));
	snprintf(ret_challenge, TCP_CHALLENGE_LEN + 1, "%s%016" PRIx64 "%016" PRIx64, key.name,
		 random[0], random[1]);
	return proof_of(&key, ret_challenge, ret_proof);
}

bool
tcp_proof_send(const struct tcp_ep *ep, int fd)
{
	char challenge[TCP_CHALLENGE_LEN];
	struct fabric_key key = {};
	uint8_t proof[MAC_BYTES];

	if (!tcp_sock_challenge(fd, challenge))
		return false;
	memcpy(key.name, challenge, FABRIC_KEY_NAME_LEN);
	return fabric_key_find(&ep->key, &key) == 0 && key_bind(&key, &ep->sin) &&
	       proof_of(&key, challenge, proof) &&
	       send(fd, proof, sizeof(proof), MSG_NOSIGNAL | MSG_DONTWAIT) == sizeof(proof);
}

/* Read and check the server's proof, which it has sent in one piece. Returns false if the
 * connection was closed. */
static bool
proof_take(struct tcp_conn *conn)
{
	uint8_t proof[MAC_BYTES];

	if (recv(conn->fd, proof, sizeof(proof), 0) == sizeof(proof) &&
	    CRYPTO_memcmp(proof, conn->proof, sizeof(proof)) == 0)
		tcp_conn_flush_later(conn);
	else
		tcp_conn_bad(
		    conn, "no proof of the key; is it of this system, with the same server.key?");
	return !conn->closed;
}

/* --- the start and the end of a connection --- */

void
tcp_tls_handshake(struct tcp_conn *conn, const uint8_t *record, size_t len)
{
	struct tcp_tls *tls = conn->tls;
	const char *why = "";
	char text[200];
	int rc = tls_handshake_step(tls->handshake, record, tls->invited ? 0 : len, &tls->rx,
				    &tls->tx, &why);

	tls->invited = false;
	if (rc == 0) {
		tls_handshake_destroy(tls->handshake);
		tls->handshake = NULL;
	}
	if (rc == 0 && conn->ep->is_client && !tcp_is_neighbour(conn->ep, &conn->sin))
		conn->ep->net->net.encrypts = true;
	if (rc == 0 || rc == -DER_INPROGRESS) {
		tcp_conn_flush_later(conn);
		return;
	}
	if (tls->unsent != NULL && tls->unsent_off == 0)
		(void)tls_send_some(conn, tls->unsent, tls->unsent_len, 0); /* the alert */
	snprintf(text, sizeof(text),
		 "no TLS handshake; is it of this system, with the same server.key? (%s)", why);
	tls->refused = true;
	tcp_conn_bad(conn, text);
}

/* Set up TLS for the connection. With `leads`, this side is the client of the handshake, and names
 * its key. Returns false on failure. */
static bool
tls_begin(struct tcp_conn *conn, bool leads)
{
	static const struct tls_handshake_ops ops = {.send = tls_unsent_add, .find_key = key_find};
	struct tcp_ep *ep = conn->ep;
	struct fabric_key key;

	if (ep->tls.in == NULL)
		ep->tls.in = mem_alloc(TLS_BATCH_BYTES);
	if (ep->tls.out == NULL)
		ep->tls.out = mem_alloc(TLS_BATCH_BYTES);
	conn->undecided = false;
	conn->tls = ep->tls.in != NULL && ep->tls.out != NULL ? mem_new(struct tcp_tls) : NULL;
	if (conn->tls == NULL)
		return false;
	tls_queue_init(&conn->tls->opening, conn);
	tls_queue_init(&conn->tls->sealing, conn);
	if (!leads || own_key(ep, conn->accepted ? NULL : &conn->sin, &key))
		conn->tls->handshake = tls_handshake_create(leads ? &key : NULL, &ops, conn);
	OPENSSL_cleanse(&key, sizeof(key));
	conn->tls->invited = leads && conn->accepted;
	return conn->tls->handshake != NULL;
}

int
tcp_tls_connect(struct tcp_conn *conn, struct fab_peer *peer, bool insists)
{
	/* The HelloRequest of TLS 1.2. */
	static const uint8_t invitation[] = {TLS_HANDSHAKE, 3, 3, 0, 4, 0, 0, 0, 0};
	struct tcp_ep *ep = conn->ep;
	bool encrypt = ep->net->net.encrypts || peer->wants_tls || insists;

	peer->wants_tls = false;
	if (!encrypt) {
		conn->held = ep->net->keys.lost;
		return 0;
	}
	if (xs_now_ns(ep->base.xs) < peer->tls_retry_ns || !tls_begin(conn, peer->token == 0))
		return -DER_UNREACH;
	conn->unproven = peer->token != 0;
	if (conn->unproven)
		return tls_unsent_add(conn, invitation, sizeof(invitation)) ? 0 : -DER_NOMEM;
	tcp_tls_handshake(conn, NULL, 0);
	return conn->closed ? -DER_UNREACH : 0;
}

static bool
accepted_decide(struct tcp_conn *conn, uint8_t first)
{
	static const uint8_t alert[] = {TLS_ALERT, 3, 3, 0, 2, 2, ALERT_INSUFFICIENT_SECURITY};
	const struct tcp_ep *ep = conn->ep;

	if (first != TLS_HANDSHAKE && ep->net->net.encrypts) {
		(void)tls_send_some(conn, alert, sizeof(alert), 0);
		tcp_conn_refuse(conn, "it is not encrypted, and may try again with TLS");
	} else if (first == TLS_HANDSHAKE && !ep->has_key && !ep->is_client) {
		tcp_conn_bad(conn, "it is encrypted, and this program has no system key");
	} else if (first == TLS_HANDSHAKE && (!tls_begin(conn, ep->is_client) ||
					      (ep->is_client && tcp_hello_push(conn) != 0))) {
		tcp_conn_close(conn, true);
	}
	return !conn->closed;
}

bool
tcp_tls_decide(struct tcp_conn *conn)
{
	uint8_t first;
	ssize_t got = recv(conn->fd, &first, 1, MSG_PEEK);

	if (got <= 0) {
		if (got == 0 || (errno != EAGAIN && errno != EINTR))
			tcp_conn_close(conn, true);
		return false;
	}
	conn->undecided = false;
	if (conn->local)
		return proof_take(conn);
	if (conn->accepted)
		return accepted_decide(conn, first);
	if (first == TLS_ALERT) {
		if (conn->peer != NULL)
			conn->peer->wants_tls = true;
		tcp_conn_close(conn, true);
		return false;
	}
	if (conn->held)
		tcp_conn_flush_later(conn);
	conn->held = false;
	return true;
}

void
tcp_tls_lost(struct tcp_conn *conn)
{
	struct tcp_ep *ep = conn->ep;

	if (ep->is_client && !conn->accepted && !conn->local && conn->tls == NULL)
		ep->net->keys.lost = true;
	if (conn->tls == NULL || conn->tls->handshake == NULL || conn->connecting ||
	    conn->peer == NULL)
		return;
	conn->peer->tls_retry_ns = xs_now_ns(ep->base.xs) + RETRY_NS;
	/* A peer with another key sends an alert first. */
	if (!conn->tls->refused && conn->token == 0)
		log_every(60000, LOG_LVL_WARN, "%s did not finish the TLS handshake", conn->uri);
}

bool
tcp_tls_idle(const struct tcp_conn *conn)
{
	return conn->tls->unsent == NULL && conn->tls->unopened == NULL;
}

void
tcp_tls_free(struct tcp_tls *tls)
{
	if (tls == NULL)
		return;
	tls_handshake_destroy(tls->handshake);
	tls_cipher_fini(&tls->rx);
	tls_cipher_fini(&tls->tx);
	free(tls->unopened);
	free(tls->unsent);
	free(tls);
}

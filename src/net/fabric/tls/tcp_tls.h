/*
 * TLS 1.3 under a connection of the TCP fabric. The blocks inside are the same. Local sockets and
 * shared memory stay plain.
 *
 * An endpoint whose network encrypts (net_encrypt()) makes and accepts no plain TCP connection. It
 * answers one with an alert of TLS. The others adapt, which lets a system change over one server at
 * a time without any shared state:
 *
 *  - An endpoint with the system key always accepts TLS, which it tells by the first byte.
 *  - After the alert, the next connection to that peer uses TLS. A client then encrypts everywhere.
 *  - A server that has restarted may refuse plain connections now. A client that has lost a
 *    connection therefore holds back its messages on each new plain one until the peer has
 * answered.
 *
 * The key of a connection is derived from the connecting side's key (net/rpc/key.h) and from the
 * address that it calls, so nobody can lead it to another target.
 *
 * An engine also connects to a client, to read its memory. A client cannot derive the keys of
 * others, so the engine only invites it to begin the handshake with its own key. Every user has
 * such a key. The client therefore sends its HELLO inside TLS, and the engine neither asks for nor
 * takes anything until the secret in it matches the token of the address (tcp_identity.c).
 *
 * Within a host, any user can take the sockets of a server that is down. An endpoint with a key
 * therefore sends nothing on a local socket until the server has answered its challenge, which has
 * the name of the key and a random number. The challenge is the address of the caller's socket, so
 * nobody can pass it on to the real server. Without such a socket it uses TLS, whatever its
 * setting.
 */
#ifndef NET_FABRIC_TCP_TLS_H
#define NET_FABRIC_TCP_TLS_H

#include <sys/types.h>

#include "net/fabric/tcp_internal.h"
#include "net/fabric/tcp_sock.h"

void tcp_keys_init(struct tcp_keys *keys);
void tcp_keys_fini(struct tcp_keys *keys);
int tcp_net_encrypt(struct net *net);
void tcp_net_set_client_key(struct net *net, const struct fabric_key *key);

bool tcp_has_key(const struct tcp_ep *ep);
/* Make a challenge for the server at `to`, and the proof that it must send. */
bool tcp_challenge_make(const struct tcp_ep *ep, const union ip_addr *to,
			char ret_challenge[TCP_CHALLENGE_LEN + 1], uint8_t ret_proof[MAC_BYTES]);
/* Answer the challenge of a socket that was just accepted. */
bool tcp_proof_send(const struct tcp_ep *ep, int fd);

/* Begin TLS on a new, unused connection that this side has made, if the peer needs it or `insists`
 * is set. After an error the caller closes the connection. */
int tcp_tls_connect(struct tcp_conn *conn, struct fab_peer *peer, bool insists);
/* Read the first bytes of a connection with conn->undecided, and decide whether it uses TLS, or has
 * the proof for its challenge. Returns false if there is nothing to read. */
bool tcp_tls_decide(struct tcp_conn *conn);
void tcp_tls_lost(struct tcp_conn *conn);
void tcp_tls_free(struct tcp_tls *tls);

void tcp_tls_ep_init(struct tcp_ep *ep);
void tcp_tls_ep_fini(struct tcp_ep *ep);
/* Go on with the connections for which a worker has sealed or opened records. Returns how many. */
uint32_t tcp_tls_poll(struct tcp_ep *ep);
/* Prepare for the loop's sleep. Returns false if a connection was waiting for a worker that has
 * finished now. */
bool tcp_tls_prepare_sleep(struct tcp_ep *ep);

/* The rest is for connections with conn->tls. */

/* Read and decrypt, as tcp_conn_read() does for a plain connection. */
uint32_t tcp_tls_read(struct tcp_conn *conn);
/* Encrypt and write, like tcp_stream_write(). Call it only after tcp_tls_flush() has returned true.
 * It may keep encrypted bytes that the socket has not taken. Workers may also read the caller's
 * bytes beyond the returned count, so those must not move or change until tcp_tls_finish_sealing().
 * 0: the connection will be flushed again when workers have encrypted them. */
ssize_t tcp_tls_write(struct tcp_conn *conn, const struct iovec *iov, uint32_t nr);
/* Send the bytes that were kept. False: no blocks can be written now, and the connection will be
 * flushed again when that changes. */
bool tcp_tls_flush(struct tcp_conn *conn);
bool tcp_tls_idle(const struct tcp_conn *conn);
/* Wait until no worker reads the connection's queue. Returns how many more of its bytes have been
 * taken. It may close the connection. */
size_t tcp_tls_finish_sealing(struct tcp_conn *conn);
/* Wait until no worker is decrypting into a payload's destination, and erase the bytes there that
 * its owner has not been told of. */
void tcp_tls_erase_unreported(struct tcp_conn *conn);
/* Take all memory back from the workers, before the owners hear that the connection is closed. */
void tcp_tls_close(struct tcp_conn *conn);

#endif

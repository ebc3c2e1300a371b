/*
 * Shared memory in place of a local socket, for a busy connection of the TCP fabric. The bytes are
 * the same, so only tcp_tx.c and tcp_rx.c know the difference.
 *
 * 1. The side that accepted the connection creates a ring for each direction, and passes their
 *    descriptor along with its next bytes. A peer that cannot use it just closes it.
 * 2. The other side maps the rings and sends SWITCH, its last block on the socket.
 * 3. The first side answers with SWITCH.
 *
 * From then on the socket carries single bytes that wake a sleeping peer, and the end of the
 * connection. Neither side trusts the shared memory: it checks the peer's position, and copies
 * bytes out before it looks at them.
 */
#ifndef NET_FABRIC_TCP_RING_H
#define NET_FABRIC_TCP_RING_H

#include <sys/socket.h>

#include "net/fabric/tcp_internal.h"

enum {
	TCP_RING_BYTES = 256 << 10, /* of one direction */
	TCP_RING_NR_MAX = 32,       /* connections that one endpoint creates rings for */
	TCP_RING_BUSY = 32,         /* a socket is busy after this many reads within a second */
};

/* As readv() and sendmsg() on a socket that does not block. EPROTO: the peer broke the rules. */
ssize_t tcp_stream_read(struct tcp_conn *conn, struct iovec *iov, uint32_t nr);
ssize_t tcp_stream_write(struct tcp_conn *conn, struct iovec *iov, uint32_t nr);

void tcp_ring_switch_sent(struct tcp_conn *conn);
void tcp_ring_switch_received(struct tcp_conn *conn);
/* Handle a wake-up on the socket of a connection with rx_shared. */
void tcp_ring_woken(struct tcp_conn *conn);
void tcp_ring_free(struct tcp_conn *conn);

/* Read and write on the rings that have been used since the last sleep. */
uint32_t tcp_rings_poll(struct tcp_ep *ep);
/* Ask the peers of those rings for a wake-up, before the loop sleeps. Returns false if there is
 * work to do first. */
bool tcp_rings_sleep(struct tcp_ep *ep);

#endif

/*
 * The sockets of the TCP fabric.
 *
 * An endpoint listens on a TCP port and, for those on the same host, on a local (Unix) socket that
 * is named after that port. What flows through both is the same; a message through the local one
 * costs both sides together 1.3 us less CPU, and a GiB half. Who finds no local socket (another
 * network namespace, an earlier version) takes TCP.
 *
 * Any user can take such a name while its endpoint is down. A server with the system key therefore
 * has a second local socket, on which it first proves that key (tcp_tls.h).
 */
#ifndef NET_FABRIC_TCP_SOCK_H
#define NET_FABRIC_TCP_SOCK_H

#include "net/fabric/ip.h"

/* Listen at sin, whose port is filled in when it is 0. -DER_BUSY: the port is in use. */
int tcp_sock_listen(union ip_addr *sin, int *ret_fd);
/* A local socket of the port at sin. -DER_BUSY: somebody has it. */
int tcp_sock_listen_local(const union ip_addr *sin, bool proves, int *ret_fd);
/* One connection of either kind, or -errno. */
int tcp_sock_accept(int listen_fd);
/* On the way over TCP from one endpoint's address to another's. -DER_UNREACH: nobody is there. */
int tcp_sock_connect(const union ip_addr *from, const union ip_addr *to, int *ret_fd,
		     bool *ret_connecting);
/* Connect to a local socket. A challenge, if not NULL, selects the one that proves, and becomes the
 * name of this end. No other socket can have that name meanwhile. */
enum { TCP_CHALLENGE_LEN = 80 };
bool tcp_sock_connect_local(const union ip_addr *to, const char *challenge, int *ret_fd);
/* Read the challenge of an accepted connection. False: it has none. */
bool tcp_sock_challenge(int fd, char ret_challenge[TCP_CHALLENGE_LEN]);
/* Let the kernel end a connection whose other host has gone. Accepted sockets inherit that. */
void tcp_sock_keep_alive(int fd);
bool tcp_sock_is_local(int fd);
/* Does poll() report that event, or an error, right now? */
bool tcp_sock_shows(int fd, short event);
/* The host at the other end of an accepted connection to own; the port means nothing. */
int tcp_sock_peer(int fd, const union ip_addr *own, union ip_addr *ret_sin);
/* The other end is an endpoint at there. */
void tcp_sock_known(int fd, const union ip_addr *own, const union ip_addr *there);

#endif

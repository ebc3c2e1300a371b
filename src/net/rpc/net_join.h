/*
 * For a process that uses several interfaces, and so has several networks: lets them share their
 * keys and limits.
 */
#ifndef NET_RPC_NET_JOIN_H
#define NET_RPC_NET_JOIN_H

#include <stdint.h>

struct net;

/* Make a new network share the first one's keys for TLS, its bound on TCP connections, and its
 * account of locked memory. Close the first one last. */
void net_join(struct net *net, struct net *first);
/* Return how many client endpoints the process can open, and still have enough locked memory for
 * their transfers. */
uint32_t net_endpoints_max(const struct net *net);

#endif

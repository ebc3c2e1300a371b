/* IP addresses: of interfaces, and as the text that endpoints are known by ("10.0.0.1:31416",
 * "[fd00::1]:31416"). */
#ifndef NET_FABRIC_IP_H
#define NET_FABRIC_IP_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

/* An address with a port. */
union ip_addr {
	struct sockaddr sa;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

static inline socklen_t
ip_len(const union ip_addr *addr)
{
	return addr->sa.sa_family == AF_INET6 ? sizeof(addr->v6) : sizeof(addr->v4);
}

/* Both families have the port at the same offset. */
static inline uint16_t
ip_port(const union ip_addr *addr)
{
	return ntohs(addr->v4.sin_port);
}

static inline void
ip_set_port(union ip_addr *addr, uint16_t port)
{
	addr->v4.sin_port = htons(port);
}

bool ip_same_host(const union ip_addr *a, const union ip_addr *b);
bool ip_same(const union ip_addr *a, const union ip_addr *b);
uint64_t ip_hash(const union ip_addr *addr);

/*
 * This host's address for a network, with port 0. interface NULL: the one with the route to the URI
 * `toward`; without that the first that is up, preferring any to loopback. The family is that of
 * `toward`, or else IPv4 if there is such an address. Sends nothing. -DER_NONEXIST if there is
 * none. ret_interface (may be NULL) has room for IF_NAMESIZE bytes.
 */
int ip_choose(const char *interface, const char *toward, union ip_addr *ret_addr,
	      char *ret_interface);
/* The address from which this host reaches `to`. False: it has no route. Sends nothing. */
bool ip_toward(const union ip_addr *to, union ip_addr *ret_addr);

/* -DER_INVAL unless text is an address, a colon and a port other than zero. */
int ip_parse(const char *text, union ip_addr *ret_addr);
/* The same for what follows "://". */
int ip_parse_uri(const char *uri, union ip_addr *ret_addr);
/* Without port and brackets. Returns text. */
const char *ip_host_text(const union ip_addr *addr, char text[INET6_ADDRSTRLEN]);
/* "ofi+PROVIDER://ADDRESS:PORT". */
int ip_uri(const char *provider, const union ip_addr *addr, char *buf, size_t size);

/*
 * Try to connect to a listening port, only to see whether it is there: 0 it is, or nothing can be
 * said; -DER_UNREACH refused; -DER_AGAIN not known yet, call again. *fd is the attempt under way,
 * -1 when there is none (and before the first call).
 */
int ip_probe(const union ip_addr *addr, int *fd);

#endif

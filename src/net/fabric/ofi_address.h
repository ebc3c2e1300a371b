/*
 * Most providers of libfabric have opaque addresses, which change with each restart. An endpoint
 * therefore publishes its address on a fixed TCP port, where peers look it up. ofi_address.c has
 * the details.
 */
#ifndef NET_FABRIC_OFI_ADDRESS_H
#define NET_FABRIC_OFI_ADDRESS_H

#include "net/fabric/fabric.h"
#include "net/fabric/ip.h"

/* An address as the provider has it. */
struct ofi_address {
	uint8_t bytes[FAB_URI_MAX / 2];
	size_t len;
};

/* Write an address as a URI with hexadecimal digits, and parse such a URI. */
int ofi_address_uri(const char *provider, const struct ofi_address *address, char *buf,
		    size_t size);
int ofi_address_parse(const char *uri, struct ofi_address *ret_address);

/* Limits how often a descriptor is polled that seldom has anything, because each poll is a system
 * call. */
struct rare_poll {
	uint64_t next_ns;
	bool slept; /* the event source sets this when the loop is about to sleep */
};

static inline bool
rare_poll_due(struct rare_poll *p, struct xs *xs)
{
	enum { RARE_POLL_NS = 200000 };

	if (!p->slept && xs_now_ns(xs) < p->next_ns)
		return false;
	*p = (struct rare_poll){.next_ns = xs_now_ns(xs) + RARE_POLL_NS};
	return true;
}

/* Tells the address to everyone who connects to a TCP port. */
struct ofi_publisher {
	struct xs *xs; /* NULL: not open */
	struct xs_source src;
	struct rare_poll pace;
	struct ofi_address address;
};
/* Listen on a TCP port that tells peers the fabric address. -DER_BUSY: the port is in use. */
int ofi_publisher_open(struct ofi_publisher *p, struct xs *xs, union ip_addr *at,
		       const struct ofi_address *address);
void ofi_publisher_close(struct ofi_publisher *p);

/* Ask the publisher at `to` for its address. *fd holds the connection between calls, and is -1 when
 * there is none. -DER_AGAIN: call again. -DER_UNREACH: nobody is there. */
int ofi_address_lookup(const union ip_addr *from, const union ip_addr *to, int *fd,
		       struct ofi_address *ret_address);

#endif

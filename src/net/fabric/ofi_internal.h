/* The parts of the fabric on libfabric (fabric_ofi.c) among themselves. */
#ifndef NET_FABRIC_OFI_INTERNAL_H
#define NET_FABRIC_OFI_INTERNAL_H

#include <rdma/fabric.h>

#include "net/fabric/fabric.h"
#include "net/fabric/ofi_address.h"

/* --- ofi_provider.c --- */

struct ofi_lib {
	int (*getinfo)(uint32_t version, const char *node, const char *service, uint64_t flags,
		       const struct fi_info *hints, struct fi_info **info);
	void (*freeinfo)(struct fi_info *info);
	struct fi_info *(*dupinfo)(const struct fi_info *info);
	int (*fabric)(struct fi_fabric_attr *attr, struct fid_fabric **fabric, void *context);
	uint32_t (*version)(void);
	const char *(*strerror)(int errnum);
};

struct ofi_net {
	struct net
	    net; /* its provider is the name that users know, in every version of libfabric */
	struct ofi_lib lib;
	struct fi_info *info;
	struct fid_fabric *fabric;
	union ip_addr addr; /* of the interface */
	bool ip;          /* an endpoint's address is an IP address and a TCP port of our choice */
	bool sockets;     /* it uses TCP sockets, and its addresses are those they listen on */
	bool sleep_trick; /* the first item of the list at the top of fabric_ofi.c */
	uint64_t exposed_flags; /* for the registration of memory that peers reach */
	bool cxi;               /* Slingshot */
	bool pins;              /* as in struct fab_ep */
};

int ofi_err(ssize_t rc);
/* Log what failed; returns ofi_err(). */
int ofi_failed(const struct ofi_net *net, const char *what, ssize_t rc);

/* --- ofi_cxi.c --- */

/* Set the authorisation key in info. text is as in net_conf.auth_key. */
int ofi_cxi_key_set(struct fi_info *info, const char *text);
/* Configure a cxi domain. Call it before the domain has an endpoint or a registration. */
int ofi_cxi_domain_set(const struct ofi_net *net, struct fid_domain *domain);
/* Return how many receive buffers an endpoint posts. */
uint32_t ofi_cxi_rx_nr(const struct fi_info *info, bool serves);

/* --- fabric_ofi.c --- */

int ofi_ep_open(struct net *net, const struct fab_ep_conf *conf, struct fab_ep **ret_ep);

#endif

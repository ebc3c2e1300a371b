/*
 * What the files of the libfabric transport share. ofi_provider.c loads the library and chooses a
 * provider, ofi_cxi.c adds what Slingshot needs, and fabric_ofi.c has the endpoints.
 */
#ifndef NET_FABRIC_OFI_INTERNAL_H
#define NET_FABRIC_OFI_INTERNAL_H

#include <rdma/fabric.h>

#include "net/fabric/cxi_key.h"
#include "net/fabric/fabric.h"
#include "net/fabric/ofi_address.h"

/* --- ofi_provider.c --- */

/* The functions of libfabric, which is loaded at run time. */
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
	/* Its `provider` is the name that users know, whatever the version of libfabric calls
	 * it. */
	struct net
	    net; /* its provider is the name that users know, in every version of libfabric */
	struct ofi_lib lib;
	struct fi_info *info;
	struct fid_fabric *fabric;
	union ip_addr addr; /* of the interface */
	bool ip;          /* an endpoint's address is an IP address and a TCP port of our choice */
	bool sockets;     /* it uses TCP sockets, and its addresses are those they listen on */
	bool sleep_trick; /* it needs the first workaround listed at the top of fabric_ofi.c */
	uint64_t exposed_flags; /* for the registration of memory that peers reach */
	bool cxi;               /* Slingshot */
	struct cxi_keys cxi_keys;
	bool pins; /* as in struct fab_ep */
};

int ofi_err(ssize_t rc);
/* Log what failed; returns ofi_err(). */
int ofi_failed(const struct ofi_net *net, const char *what, ssize_t rc);

/* --- ofi_cxi.c --- */

/* Check the library, and choose the keys. Call it before the process's first fi_getinfo(). */
int ofi_cxi_prepare(struct ofi_net *net, const struct net_conf *conf, const char *adapter);
/* Ask for the protocol and the keys. Returns libfabric's code. */
int ofi_cxi_hints_set(const struct ofi_net *net, struct fi_info *hints);
/* Let an endpoint accept all VNIs of a range, before it is enabled. The caller frees *ret_handles,
 * which stays NULL without a range. */
int ofi_cxi_range_insert(const struct ofi_net *net, struct fid_av *av, fi_addr_t **ret_handles);
/* Append the VNI to an endpoint's address, because the address is unique only within its VNI. */
void ofi_cxi_address_complete(const struct ofi_net *net, struct ofi_address *address);
/* Insert such an address into an address vector that has a range. */
int ofi_cxi_address_insert(const struct ofi_net *net, struct fid_av *av, const fi_addr_t *handles,
			   const struct ofi_address *address, fi_addr_t *ret_addr);
/* Configure a cxi domain. Call it before the domain has an endpoint or a registration. */
int ofi_cxi_domain_set(const struct ofi_net *net, struct fid_domain *domain);
/* Return how many receive buffers an endpoint posts. */
uint32_t ofi_cxi_rx_nr(const struct fi_info *info, bool serves);

/* --- fabric_ofi.c --- */

int ofi_ep_open(struct net *net, const struct fab_ep_conf *conf, struct fab_ep **ret_ep);

#endif

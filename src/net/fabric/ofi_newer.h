/*
 * The parts of libfabric's interface that Slingshot needs, and that the headers of 1.17 lack. The
 * library is loaded at run time, and its newer versions only append members to its structures. Use
 * these definitions only if the loaded version has OFI_NEWER_API.
 */
#ifndef NET_FABRIC_OFI_NEWER_H
#define NET_FABRIC_OFI_NEWER_H

#include <stddef.h>
#include <stdint.h>

#include <rdma/fi_domain.h>

#define OFI_NEWER_API FI_VERSION(1, 21)
static constexpr uint32_t OFI_PROTO_CXI_RNR = 29;
static constexpr size_t OFI_AV_AUTH_KEY = SIZE_MAX;  /* as auth_key_size */
static constexpr uint64_t OFI_AUTH_KEY = 1ull << 57; /* a flag of fi_av_insert() */

struct ofi_domain_attr {
	uint8_t older[offsetof(struct fi_domain_attr, tclass)];
	uint32_t tclass;
	size_t max_ep_auth_key;
};

struct ofi_av_ops {
	uint8_t older[offsetof(struct fi_ops_av, av_set)];
	void (*av_set)(void);
	int (*insert_auth_key)(struct fid_av *av, const void *auth_key, size_t auth_key_size,
			       fi_addr_t *fi_addr, uint64_t flags);
};

struct ofi_cq_err_entry {
	struct fi_cq_err_entry entry;
	fi_addr_t src_addr; /* room for that member */
};

#endif

/*
 * A stand-in for libfabric with the provider cxi. It moves no data. It has that provider's
 * defaults, reads its environment once, records what it is asked for, and enforces the provider's
 * rules on keys, protocols and versions of the interface. A program that includes
 * this file is linked with --wrap=dlopen and exports its symbols.
 */
#ifndef NET_FABRIC_TEST_CXI_PROVIDER_H
#define NET_FABRIC_TEST_CXI_PROVIDER_H

#include <assert.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>

#include "base/mem.h"
#include "net/fabric/cxi_key.h"
#include "net/fabric/ofi_newer.h"

#define EXPORTED __attribute__((visibility("default")))

struct settings {
	bool key_cache, optimized_mrs, match_events;
};

enum {
	DEFAULT_SERVICE = 1,
	SITE_SERVICE =
	    4, /* has the VNIs from SITE_VNI on. Lower ids have the others, and jobs any. */
	SITE_VNI = 64512,
	EAGER_MAX = 16384,
	RENDEZVOUS_MAX = 256,
	FAILED_MAX = 1024,
};

static struct provider {
	uint32_t version;
	bool has_no_commands;
	bool initialized;
	struct settings defaults, of_domain;
	struct settings in_force; /* when the last endpoint was made */
	struct cxi_key key;
	bool caches_registrations;
	uint32_t api_version, protocol, default_service;
	size_t key_max;       /* 0: the domain has one key, and the address vector none */
	uint16_t vnis[65536]; /* of the address vector, by handle */
	uint32_t vni_nr;
	bool enabled;
	uint16_t sent_vni;
	/* No receiver takes a message. Its send fails, or else waits for ever. */
	void *failed[FAILED_MAX];
	uint32_t failed_nr, rendezvous_nr;
	size_t cq_size;
	uint32_t posted_nr, open_nr;
	bool mr_bound, mr_enabled, cannot_pin;
} provider;

static bool
variable_is(const char *name, const char *value)
{
	const char *given = getenv(name);

	return given != NULL && strcmp(given, value) == 0;
}

static void
provider_init(void)
{
	if (provider.initialized)
		return;
	provider.initialized = true;
	provider.defaults = (struct settings){
	    .key_cache = !variable_is("FI_CXI_PROV_KEY_CACHE", "0"),
	    .optimized_mrs = !variable_is("FI_CXI_OPTIMIZED_MRS", "0"),
	    .match_events = variable_is("FI_CXI_MR_MATCH_EVENTS", "1"),
	};
	provider.caches_registrations = !variable_is("FI_MR_CACHE_MONITOR", "disabled");
	provider.default_service = DEFAULT_SERVICE;
	if (variable_is("SLINGSHOT_DEVICES", "cxi1") && getenv("SLINGSHOT_VNIS") != NULL)
		provider.default_service = strtoul(getenv("SLINGSHOT_SVC_IDS") ?: "1", NULL, 10);
}

static bool
service_allows(uint32_t svc_id, uint16_t vni)
{
	const bool is_of_job = svc_id > SITE_SERVICE;

	return vni != 0 && (is_of_job || (svc_id == SITE_SERVICE) == (vni >= SITE_VNI));
}

/* --- all objects --- */

static int
domain_control(int command, void *arg)
{
	switch (provider.has_no_commands ? 0 : (uint32_t)command) {
	case 0xf3340003:
		provider.of_domain.match_events = *(bool *)arg;
		return 0;
	case 0xf3340005:
		provider.of_domain.optimized_mrs = *(bool *)arg;
		return 0;
	case 0xf3340007:
		provider.of_domain.key_cache = *(bool *)arg;
		return 0;
	default:
		return -FI_EINVAL;
	}
}

static int
object_control(struct fid *fid, int command, void *arg)
{
	if (fid->fclass == FI_CLASS_DOMAIN)
		return domain_control(command, arg);
	if (fid->fclass == FI_CLASS_MR && command == FI_ENABLE)
		provider.mr_enabled = provider.mr_bound;
	if (fid->fclass == FI_CLASS_EP && command == FI_ENABLE) {
		for (uint32_t i = 0; i < provider.vni_nr; i++)
			if (!service_allows(provider.key.svc_id, provider.vnis[i]))
				return -FI_EINVAL;
		provider.enabled = true;
		return provider.key_max != 0 && provider.vni_nr == 0 ? -FI_EINVAL : 0;
	}
	return command == FI_ENABLE || command == FI_GETWAIT ? 0 : -FI_ENOSYS;
}

static int
object_bind(struct fid *fid, struct fid *to, uint64_t flags)
{
	provider.mr_bound = fid->fclass == FI_CLASS_MR && to->fclass == FI_CLASS_EP;
	return 0;
}

static int
object_close(struct fid *fid)
{
	provider.open_nr--;
	free(fid);
	return 0;
}

static void *
object_new(size_t bytes, size_t class)
{
	static struct fi_ops ops = {
	    .close = object_close, .bind = object_bind, .control = object_control};
	struct fid *fid = calloc(1, bytes);

	assert(fid != NULL);
	*fid = (struct fid){.fclass = class, .ops = &ops};
	provider.open_nr++;
	return fid;
}

/* --- each kind --- */

static ssize_t
ep_recv(struct fid_ep *ep, void *buf, size_t len, void *desc, fi_addr_t from, void *context)
{
	provider.posted_nr++;
	return 0;
}

static ssize_t
ep_send(struct fid_ep *ep, const void *buf, size_t len, void *desc, fi_addr_t to, void *context)
{
	provider.sent_vni = provider.key_max != 0 ? (uint16_t)to : provider.key.vni;
	if (provider.protocol != OFI_PROTO_CXI_RNR && len > EAGER_MAX)
		return provider.rendezvous_nr++ < RENDEZVOUS_MAX ? 0 : -FI_EAGAIN;
	assert(provider.failed_nr < FAILED_MAX);
	provider.failed[provider.failed_nr++] = context;
	return 0;
}

static int
ep_getname(fid_t fid, void *address, size_t *len)
{
	*len = 8; /* the same in every VNI */
	memset(address, 1, *len);
	return 0;
}

static int
ep_open(struct fid_domain *domain, struct fi_info *info, struct fid_ep **ep, void *context)
{
	static struct fi_ops_msg msg = {.recv = ep_recv, .send = ep_send};
	static struct fi_ops_cm cm = {.getname = ep_getname};

	*ep = object_new(sizeof(**ep), FI_CLASS_EP);
	(*ep)->msg = &msg;
	(*ep)->cm = &cm;
	provider.in_force = provider.of_domain;
	provider.posted_nr = 0;
	return 0;
}

static ssize_t
cq_read(struct fid_cq *cq, void *entries, size_t nr)
{
	return provider.failed_nr > 0 ? -FI_EAVAIL : -FI_EAGAIN;
}

static ssize_t
cq_readerr(struct fid_cq *cq, struct fi_cq_err_entry *entry, uint64_t flags)
{
	*entry = (struct fi_cq_err_entry){.op_context = provider.failed[--provider.failed_nr],
					  .err = FI_EIO};
	if (FI_VERSION_GE(provider.api_version, FI_VERSION(1, 20))) /* src_addr */
		memset((uint8_t *)&entry->err_data_size + sizeof(size_t), 0xff, sizeof(fi_addr_t));
	return 1;
}

static int
cq_open(struct fid_domain *domain, struct fi_cq_attr *attr, struct fid_cq **cq, void *context)
{
	static struct fi_ops_cq ops = {.read = cq_read, .readerr = cq_readerr};

	provider.cq_size = attr->size != 0 ? attr->size : 131072;
	*cq = object_new(sizeof(**cq), FI_CLASS_CQ);
	(*cq)->ops = &ops;
	return 0;
}

/* An endpoint accepts only the keys that its address vector has when it is enabled. Handles are
 * opaque, so they do not begin at 0 here. */
static int
av_insert_key(struct fid_av *av, const void *bytes, size_t len, fi_addr_t *handle, uint64_t flags)
{
	const struct cxi_key *key = bytes;

	assert(!provider.enabled);
	if (len != sizeof(*key) || flags != 0 || !service_allows(key->svc_id, key->vni))
		return -FI_EINVAL;
	if (provider.vni_nr >= provider.key_max)
		return -FI_ENOSPC;
	*handle = 7 + provider.vni_nr;
	provider.vnis[provider.vni_nr++] = key->vni;
	return 0;
}

/* The result stands for the peer's VNI. */
static int
av_insert(struct fid_av *av, const void *address, size_t nr, fi_addr_t *addr, uint64_t flags,
	  void *context)
{
	if (flags != (provider.key_max != 0 ? OFI_AUTH_KEY : 0) ||
	    (flags != 0 && *addr - 7 >= provider.vni_nr))
		return -FI_EINVAL;
	*addr = flags != 0 ? provider.vnis[*addr - 7] : 0;
	return 1;
}

static int
av_remove(struct fid_av *av, fi_addr_t *addr, size_t nr, uint64_t flags)
{
	return 0;
}

static int
av_open(struct fid_domain *domain, struct fi_av_attr *attr, struct fid_av **av, void *context)
{
	static union {
		struct fi_ops_av ops;
		struct ofi_av_ops newer;
	} all = {.ops = {.insert = av_insert, .remove = av_remove}};

	all.newer.insert_auth_key = av_insert_key;
	provider.vni_nr = 0;
	provider.enabled = false;
	*av = object_new(sizeof(**av), FI_CLASS_AV);
	(*av)->ops = &all.ops;
	return 0;
}

static int
mr_open(struct fid *domain, const void *buf, size_t len, uint64_t access, uint64_t offset,
	uint64_t key, uint64_t flags, struct fid_mr **mr, void *context)
{
	if (provider.cannot_pin)
		return -FI_EFAULT;
	provider.mr_bound = provider.mr_enabled = false;
	*mr = object_new(sizeof(**mr), FI_CLASS_MR);
	return 0;
}

static int
domain_open(struct fid_fabric *fabric, struct fi_info *info, struct fid_domain **domain,
	    void *context)
{
	static struct fi_ops_domain ops = {
	    .av_open = av_open, .cq_open = cq_open, .endpoint = ep_open};
	static struct fi_ops_mr mr = {.reg = mr_open};

	provider.key = (struct cxi_key){0};
	if (info->domain_attr->auth_key_size == 8)
		memcpy(&provider.key, info->domain_attr->auth_key, 8);
	provider.key_max = 0;
	if (info->domain_attr->auth_key_size == OFI_AV_AUTH_KEY) {
		provider.key.svc_id = provider.default_service;
		provider.key_max =
		    ((struct ofi_domain_attr *)info->domain_attr)->max_ep_auth_key ?: 1;
	}
	provider.protocol = info->ep_attr->protocol;
	provider.of_domain = provider.defaults;
	*domain = object_new(sizeof(**domain), FI_CLASS_DOMAIN);
	(*domain)->ops = &ops;
	(*domain)->mr = &mr;
	return 0;
}

/* --- the library --- */

struct whole_info {
	struct fi_info info;
	struct fi_tx_attr tx;
	struct fi_rx_attr rx;
	struct fi_ep_attr ep;
	union {
		struct fi_domain_attr domain;
		struct ofi_domain_attr newer;
	};
	struct fi_fabric_attr fabric;
};

EXPORTED struct fi_info *
fi_dupinfo(const struct fi_info *info)
{
	struct whole_info *w = calloc(1, sizeof(*w));

	assert(w != NULL);
	if (info != NULL) {
		*w = *(const struct whole_info *)info;
		w->domain.name = strdup(w->domain.name);
		w->fabric.prov_name = strdup(w->fabric.prov_name);
		if (w->domain.auth_key != NULL)
			w->domain.auth_key = mem_dup(w->domain.auth_key, w->domain.auth_key_size);
	}
	w->info.tx_attr = &w->tx;
	w->info.rx_attr = &w->rx;
	w->info.ep_attr = &w->ep;
	w->info.domain_attr = &w->domain;
	w->info.fabric_attr = &w->fabric;
	return &w->info;
}

EXPORTED void
fi_freeinfo(struct fi_info *info)
{
	free(info->domain_attr->name);
	free(info->domain_attr->auth_key);
	free(info->fabric_attr->prov_name);
	free(info);
}

EXPORTED int
fi_getinfo(uint32_t version, const char *node, const char *service, uint64_t flags,
	   const struct fi_info *hints, struct fi_info **info)
{
	const int modes = FI_MR_PROV_KEY | FI_MR_ALLOCATED | FI_MR_ENDPOINT;
	const struct cxi_key *key = (struct cxi_key *)hints->domain_attr->auth_key;

	provider_init();
	assert(node == NULL);
	if (version > provider.version)
		return -FI_ENOSYS;
	if ((hints->domain_attr->mr_mode & modes) != modes || hints->ep_attr->type != FI_EP_RDM)
		return -FI_ENODATA;
	if (hints->domain_attr->auth_key_size == OFI_AV_AUTH_KEY
		? key != NULL || FI_VERSION_LT(version, FI_VERSION(1, 20))
		: key != NULL && !service_allows(key->svc_id, key->vni))
		return -FI_ENODATA;
	provider.api_version = version;
	*info = fi_dupinfo(hints);
	(*info)->domain_attr->mr_mode = modes;
	(*info)->rx_attr->size = 1024;
	return 0;
}

EXPORTED int
fi_fabric(struct fi_fabric_attr *attr, struct fid_fabric **fabric, void *context)
{
	static struct fi_ops_fabric ops = {.domain = domain_open};

	*fabric = object_new(sizeof(**fabric), FI_CLASS_FABRIC);
	(*fabric)->ops = &ops;
	return 0;
}

EXPORTED uint32_t
fi_version(void)
{
	return provider.version;
}

EXPORTED const char *
fi_strerror(int errnum)
{
	return strerror(errnum);
}

void *real_dlopen(const char *name, int flags) __asm__("__real_dlopen");
void *own_dlopen(const char *name, int flags) __asm__("__wrap_dlopen");

void *
own_dlopen(const char *name, int flags)
{
	return real_dlopen(strcmp(name, "libfabric.so.1") == 0 ? NULL : name, flags);
}

#endif

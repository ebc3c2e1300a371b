/*
 * A stand-in for libfabric with the provider cxi. It moves no data. It has that provider's
 * defaults, reads its environment once, and records what it is asked for. A program that includes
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

#define EXPORTED __attribute__((visibility("default")))

struct settings {
	bool key_cache, optimized_mrs, match_events, hybrid;
};

static struct provider {
	uint32_t version;
	bool has_no_commands;
	bool initialized;
	struct settings defaults, of_domain;
	struct settings in_force; /* when the last endpoint was made */
	struct cxi_key key;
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
	    .hybrid = variable_is("FI_CXI_RX_MATCH_MODE", "hybrid"),
	};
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
	case 0xf334000a:
		provider.of_domain.hybrid = strcmp(arg, "hybrid") == 0;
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

static int
ep_getname(fid_t fid, void *address, size_t *len)
{
	*len = 4;
	memset(address, 1, *len);
	return 0;
}

static int
ep_open(struct fid_domain *domain, struct fi_info *info, struct fid_ep **ep, void *context)
{
	static struct fi_ops_msg msg = {.recv = ep_recv};
	static struct fi_ops_cm cm = {.getname = ep_getname};

	*ep = object_new(sizeof(**ep), FI_CLASS_EP);
	(*ep)->msg = &msg;
	(*ep)->cm = &cm;
	provider.in_force = provider.of_domain;
	provider.posted_nr = 0;
	return 0;
}

static int
cq_open(struct fid_domain *domain, struct fi_cq_attr *attr, struct fid_cq **cq, void *context)
{
	provider.cq_size = attr->size != 0 ? attr->size : 131072;
	*cq = object_new(sizeof(**cq), FI_CLASS_CQ);
	return 0;
}

static int
av_open(struct fid_domain *domain, struct fi_av_attr *attr, struct fid_av **av, void *context)
{
	*av = object_new(sizeof(**av), FI_CLASS_AV);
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
	struct fi_domain_attr domain;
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

	provider_init();
	assert(node == NULL);
	if (version > provider.version)
		return -FI_ENOSYS;
	if ((hints->domain_attr->mr_mode & modes) != modes || hints->ep_attr->type != FI_EP_RDM)
		return -FI_ENODATA;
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

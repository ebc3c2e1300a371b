/*
 * Opens a network through libfabric. It loads the library, finds the name that this version of it
 * has for the provider, and chooses the domain that belongs to an interface.
 *
 * libfabric is loaded when the first network is opened, not when the program starts: on Debian 12
 * loading it costs 0.2 s (a library it depends on calibrates a clock) and its first call another
 * 0.08 s, which programs that never use a network should not pay.
 */
#define LOG_FACILITY "net"

#include <dlfcn.h>
#include <errno.h>
#include <net/if.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <rdma/fi_errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/fabric/fabric_internal.h"
#include "net/fabric/ofi_internal.h"
#include "net/fabric/ofi_newer.h"
#include "net/rpc/rpc.h"

enum { DOMAIN_LEN = 64 };

/* The cache of the provider verbs keeps a closed registration open to peers. This flag bypasses it.
 * It is in no public header, but is the same from libfabric 1.11 to 2.x. */
#define OFI_MR_NOCACHE (1ull << 60)

/* --- the library --- */

static int
lib_load(struct ofi_lib *lib)
{
	const struct {
		const char *name;
		void **fn;
	} syms[] = {
	    {"fi_getinfo", (void **)&lib->getinfo}, {"fi_freeinfo", (void **)&lib->freeinfo},
	    {"fi_dupinfo", (void **)&lib->dupinfo}, {"fi_fabric", (void **)&lib->fabric},
	    {"fi_version", (void **)&lib->version}, {"fi_strerror", (void **)&lib->strerror},
	};
	void *handle = dlopen("libfabric.so.1", RTLD_NOW | RTLD_LOCAL);
	size_t i;

	if (handle == NULL) {
		log_err("cannot load libfabric (%s); install it with 'apt install libfabric1' or "
			"'dnf install libfabric'",
			dlerror());
		return -DER_NOSYS;
	}
	/* Stays loaded for the life of the process: it cannot be unloaded safely. */
	for (i = 0; i < countof(syms); i++) {
		*syms[i].fn = dlsym(handle, syms[i].name);
		if (*syms[i].fn == NULL) {
			log_err("libfabric lacks %s", syms[i].name);
			return -DER_NOSYS;
		}
	}
	return 0;
}

int
ofi_err(ssize_t rc)
{
	switch (-rc) {
	case 0:
		return 0;
	case FI_EAGAIN:
		return -DER_AGAIN;
	case FI_ENOMEM:
		return -DER_NOMEM;
	case FI_EINVAL:
		return -DER_INVAL;
	case FI_ECANCELED:
	case FI_ECONNREFUSED:
	case FI_ECONNRESET:
	case FI_ECONNABORTED:
	case FI_ENOTCONN:
	case FI_EHOSTUNREACH:
	case FI_ENETUNREACH:
	case FI_ETIMEDOUT:
	case FI_ESHUTDOWN:
	case FI_EIO: /* an adapter has given up on a transfer */
	case EPIPE:
		return -DER_UNREACH;
	case FI_EADDRINUSE:
		return -DER_BUSY;
	case FI_EMFILE:
		return err_from_errno(EMFILE); /* which names the limit */
	case FI_ENODATA:
		return -DER_NONEXIST;
	default:
		return -DER_HG;
	}
}

int
ofi_failed(const struct ofi_net *net, const char *what, ssize_t rc)
{
	if (rc == -FI_EIO && errno == EMFILE) /* the providers for TCP report it in this way */
		rc = -FI_EMFILE;
	log_err("%s: %s (%zd)", what, net->lib.strerror((int)-rc), rc);
	return ofi_err(rc);
}

/* --- providers --- */

static bool
starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* Return the name that the loaded version of libfabric has for the provider. */
static const char *
library_name(const struct ofi_net *net)
{
	const char *name = net->net.provider;
	bool renamed = FI_VERSION_GE(net->lib.version(), FI_VERSION(1, 18));

	if (renamed && strcmp(name, "net") == 0)
		return "tcp";
	if (strcmp(name, "net;ofi_rxm") == 0) /* over "net" of libfabric 1.17, RxM never sleeps */
		return "tcp;ofi_rxm";
	if (strcmp(name, "verbs") == 0)
		return "verbs;ofi_rxm";
	return starts_with(name, "ucx+") ? "ucx" : name;
}

/* Make the settings that providers take only from the environment. Variables that the user has set
 * stay as they are. The settings come too late if the program has used libfabric before, as
 * MPI_Init() does. */
static void
environment_set(const char *name)
{
	/* Newer releases give each endpoint 1,024 buffers of this size, by default 16 MiB in all.
	 * Messages arrive in our own buffers. */
	if (strcmp(name, "net") == 0)
		setenv("FI_TCP_MAX_RX_SIZE", "128", 0);
	if (starts_with(name, "ucx+"))
		setenv("UCX_TLS", name + strlen("ucx+"), 0);
}

/* --- domains --- */

/* Ask libfabric for a provider, and store its description in net->info. The provider is chosen by a
 * source address (node), or by the name of a domain. Returns libfabric's error code. */
static int
info_get(struct ofi_net *net, const char *node, const char *domain)
{
	uint32_t known = MIN(FI_VERSION(1, 17), FI_VERSION(FI_MAJOR_VERSION, FI_MINOR_VERSION));
	struct fi_info *hints = net->lib.dupinfo(NULL);
	int rc;

	if (hints == NULL)
		return -FI_ENOMEM;
	hints->caps = FI_MSG | FI_RMA | FI_SEND | FI_RECV | FI_READ | FI_WRITE | FI_REMOTE_READ |
		      FI_REMOTE_WRITE;
	hints->mode = FI_CONTEXT | FI_CONTEXT2;
	hints->ep_attr->type = FI_EP_RDM;
	if (node != NULL)
		hints->addr_format =
		    net->addr.sa.sa_family == AF_INET ? FI_SOCKADDR_IN : FI_SOCKADDR_IN6;
	hints->domain_attr->threading = FI_THREAD_DOMAIN;
	hints->domain_attr->data_progress = FI_PROGRESS_MANUAL;
	hints->domain_attr->control_progress = FI_PROGRESS_MANUAL;
	hints->domain_attr->av_type = FI_AV_TABLE;
	hints->domain_attr->mr_mode =
	    FI_MR_LOCAL | FI_MR_VIRT_ADDR | FI_MR_ALLOCATED | FI_MR_PROV_KEY | FI_MR_ENDPOINT;
	hints->fabric_attr->prov_name = strdup(library_name(net));
	if (domain != NULL)
		hints->domain_attr->name = strdup(domain);
	rc = net->cxi ? ofi_cxi_hints_set(net, hints) : 0;
	if (rc == 0)
		rc = net->lib.getinfo(net->cxi ? OFI_NEWER_API : MIN(known, net->lib.version()),
				      node, NULL, node != NULL ? FI_SOURCE : 0, hints, &net->info);
	net->lib.freeinfo(hints);
	return rc;
}

/* Fill in net->info for the interface. A provider with IP addresses finds the domain itself. The
 * other providers name their domain after the adapter. */
static int
info_choose(struct ofi_net *net, const struct net_conf *conf, const char *interface)
{
	const char *domain = conf->domain;
	char ip[INET6_ADDRSTRLEN], adapter[DOMAIN_LEN];
	/* cxi would read the start of an IP address as the number of an adapter. */
	int rc = net->cxi ? -FI_ENODATA : info_get(net, ip_host_text(&net->addr, ip), domain);

	if (domain == NULL && net_adapter_of("/sys", interface, adapter, sizeof(adapter)))
		domain = adapter;
	if (net->cxi && domain != NULL) {
		int err = ofi_cxi_prepare(net, conf, domain);

		if (err != 0)
			return err;
	}
	if (rc != 0 && !net->ip && domain != NULL)
		rc = info_get(net, NULL, domain);
	if (rc != 0 && net->cxi_keys.nr > 0)
		log_err(
		    "libfabric has no provider cxi for adapter %s with service %u and %u VNIs "
		    "from %u on: %s; check 'fi_info -p cxi' and 'cxi_service list', or name this "
		    "node's service in D_PROVIDER_AUTH_KEY",
		    domain, net->cxi_keys.first.svc_id, net->cxi_keys.nr, net->cxi_keys.first.vni,
		    net->lib.strerror(-rc));
	else if (rc != 0)
		log_err(
		    "libfabric has no provider %s for interface %s (domain %s): %s; 'fi_info -l' "
		    "lists those that it has",
		    library_name(net), interface, domain != NULL ? domain : "any",
		    net->lib.strerror(-rc));
	return ofi_err(rc);
}

/* --- the network --- */

static void
ofi_net_close(struct net *base)
{
	struct ofi_net *net = container_of(base, struct ofi_net, net);

	if (net->fabric != NULL)
		fi_close(&net->fabric->fid);
	if (net->info != NULL)
		net->lib.freeinfo(net->info);
	free(net);
}

static const struct net_ops ofi_net_ops = {
    .close = ofi_net_close,
    .ep_open = ofi_ep_open,
};

static int
net_setup(struct ofi_net *net, const struct net_conf *conf, const char *provider)
{
	char interface[IF_NAMESIZE];
	int rc;

	if (strlen(provider) >= sizeof(net->net.provider))
		return -DER_INVAL;
	strcpy(net->net.provider, provider);
	environment_set(provider);
	rc = ip_choose(conf->interface, conf->toward, &net->addr, interface);
	if (rc == 0)
		rc = lib_load(&net->lib);
	if (rc != 0)
		return rc;
	net->ip = strcmp(provider, "net") == 0;
	net->cxi = strcmp(provider, "cxi") == 0;
	net->sockets = starts_with(provider, "net");
	net->sleep_trick = strcmp(library_name(net), "net") == 0;
	/* Only with these providers does an adapter serve the reads of peers. The others copy in
	 * software, from whatever is at that address. */
	net->pins = net->cxi || strcmp(library_name(net), "verbs;ofi_rxm") == 0;
	if (strcmp(library_name(net), "verbs;ofi_rxm") == 0)
		net->exposed_flags = OFI_MR_NOCACHE;
	rc = info_choose(net, conf, interface);
	if (rc != 0)
		return rc;
	rc = net->lib.fabric(net->info->fabric_attr, &net->fabric, NULL);
	return rc != 0 ? ofi_failed(net, "fi_fabric", rc) : 0;
}

int
net_open_ofi(const struct net_conf *conf, const char *provider, struct net **ret_net)
{
	struct ofi_net *net = mem_new(struct ofi_net);
	int rc;

	if (net == NULL)
		return -DER_NOMEM;
	net->net.ops = &ofi_net_ops;
	rc = net_setup(net, conf, provider);
	if (rc != 0) {
		ofi_net_close(&net->net);
		return rc;
	}
	*ret_net = &net->net;
	return 0;
}

/*
 * Opens a verbs network. It loads the RDMA libraries, and finds the adapter of an interface.
 *
 * librdmacm opens each adapter once for the life of a program, so the child of a fork would share
 * its parent's context. It is therefore used only to exchange the parameters of connections. All
 * queues and registrations belong to a context that this file opens, and a child opens its own.
 */
#define LOG_FACILITY "net"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <net/if.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/time_units.h"
#include "net/fabric/fabric_internal.h"
#include "net/fabric/verbs/verbs_internal.h"
#include "net/rpc/rpc.h"

int
verbs_failed(const struct verbs_net *net, const char *what)
{
	int err = errno;

	if (err == ENOMEM && net->lock_max != UINT64_MAX)
		log_every(1000, LOG_LVL_ERR,
			  "cannot %s: this process may lock only %" PRIu64 " KiB of memory; raise "
			  "the limit with 'ulimit -l unlimited', or with LimitMEMLOCK=infinity in "
			  "a systemd unit",
			  what, net->lock_max >> 10);
	else if (err != EMFILE) /* err_from_errno() names that limit */
		log_every(1000, LOG_LVL_ERR, "cannot %s: %s", what, strerror(err));
	return err == ENOMEM || err == EMFILE ? err_from_errno(err) : -DER_HG;
}

/* The interception libraries keep the descriptors of libdaos out of a program's way, but do not see
 * those of the adapter being made. They do see a dup(). */
void
verbs_fd_adopt(int *fd)
{
	int copy = dup(*fd);

	if (copy < 0)
		return;
	(void)fcntl(copy, F_SETFD, FD_CLOEXEC);
	close(*fd);
	*fd = copy;
}

/* --- the libraries --- */

#define SYMBOL(prefix, name) {#prefix #name, (void **)&lib->name},

static int
lib_load(struct verbs_lib *lib)
{
	const struct {
		const char *name;
		void **fn;
	} symbols[] = {VERBS_FUNCTIONS(SYMBOL)};
	/* This also loads libibverbs. Both stay loaded. */
	void *handle = dlopen("librdmacm.so.1", RTLD_NOW | RTLD_LOCAL);
	enum { KERNEL_COPIES_AT_FORK = 2 }; /* IBV_FORK_UNNEEDED, which older headers lack */
	int (*fork_status)(void);

	if (handle == NULL) {
		log_err("provider verbs needs rdma-core (%s); install it with 'apt install "
			"librdmacm1 ibverbs-providers' or 'dnf install librdmacm'",
			dlerror());
		return -DER_NOSYS;
	}
	for (size_t i = 0; i < countof(symbols); i++) {
		*symbols[i].fn = dlsym(handle, symbols[i].name);
		if (*symbols[i].fn == NULL) {
			log_err("librdmacm lacks %s; install rdma-core 28 or later",
				symbols[i].name);
			return -DER_NOSYS;
		}
	}
	/* Before Linux 5.12, a parent that writes to a registered page after a fork gets a copy
	 * that the adapter does not know, unless the page was kept from the child. */
	*(void **)&fork_status = dlsym(handle, "ibv_is_fork_initialized");
	if ((fork_status == NULL || fork_status() != KERNEL_COPIES_AT_FORK) &&
	    lib->fork_init() != 0)
		log_warn("another library has used RDMA already; if this program forks, start it "
			 "with RDMAV_FORK_SAFE=1");
	return 0;
}

/* --- the adapter --- */

int
verbs_port_open(struct verbs_net *net, struct verbs_port *port)
{
	union ip_addr addr = net->addr;

	port->channel = net->lib.create_event_channel();
	if (port->channel == NULL)
		return -errno;
	verbs_fd_adopt(&port->channel->fd);
	if (fcntl(port->channel->fd, F_SETFL, O_NONBLOCK) != 0 ||
	    net->lib.create_id(port->channel, &port->id, NULL, RDMA_PS_TCP) != 0 ||
	    net->lib.bind_addr(port->id, &addr.sa) != 0)
		return -errno;
	return port->id->verbs != NULL ? 0 : -ENODEV;
}

void
verbs_port_close(struct verbs_net *net, struct verbs_port *port)
{
	if (port->id != NULL)
		net->lib.destroy_id(port->id);
	if (port->channel != NULL)
		net->lib.destroy_event_channel(port->channel);
}

/* Open the adapter behind the interface. The anchor is an identifier that stays bound to the
 * network's address. While it is, librdmacm makes no call on its own context, not in a child
 * either. */
static int
adapter_open(struct verbs_net *net, const char *interface, const char *domain)
{
	int err = -verbs_port_open(net, &net->anchor);
	struct ibv_device *device;

	if (err == EMFILE)
		return err_from_errno(err);
	if (err != 0) {
		log_err(
		    "provider verbs finds no RDMA adapter behind interface %s (%s); 'rdma link' "
		    "lists the adapters, and 'modprobe rdma_ucm' loads the driver that programs "
		    "need",
		    interface, strerror(err));
		return -DER_NONEXIST;
	}
	device = net->anchor.id->verbs->device;
	if (domain != NULL && strcmp(domain, device->name) != 0) {
		log_err(
		    "interface %s belongs to adapter %s, not to %s; correct or unset the domain",
		    interface, device->name, domain);
		return -DER_NONEXIST;
	}
	net->context = net->lib.open_device(device);
	if (net->context == NULL)
		return verbs_failed(net, "open the RDMA adapter");
	verbs_fd_adopt(&net->context->cmd_fd);
	verbs_fd_adopt(&net->context->async_fd);
	if (fcntl(net->context->async_fd, F_SETFL, O_NONBLOCK) != 0)
		return verbs_failed(net, "read the events of the RDMA adapter");
	errno = net->lib.query_device(net->context, &net->device);
	if (errno != 0)
		return verbs_failed(net, "query the RDMA adapter");
	return device->transport_type == IBV_TRANSPORT_IB && net->device.max_srq > 0
		   ? 0
		   : -DER_NOTSUPPORTED;
}

/* --- the network --- */

static int
tos_choose(struct verbs_net *net)
{
	const char *text = getenv("DAOS_VERBS_TOS");
	unsigned long tos;
	char *end;

	net->tos = -1;
	if (text == NULL || *text == '\0')
		return 0;
	tos = strtoul(text, &end, 10);
	if (*end != '\0' || tos > UINT8_MAX) {
		log_err("DAOS_VERBS_TOS is '%s'; it must be a number from 0 to 255", text);
		return -DER_INVAL;
	}
	net->tos = (int)tos;
	return 0;
}

static void
verbs_net_close(struct net *base)
{
	struct verbs_net *net = container_of(base, struct verbs_net, net);

	if (!verbs_inherited(net)) {
		if (net->context != NULL)
			net->lib.close_device(net->context);
		verbs_port_close(net, &net->anchor);
	}
	free(net);
}

static const struct net_ops verbs_net_ops = {
    .close = verbs_net_close,
    .ep_open = verbs_ep_open,
};

int
net_open_verbs(const struct net_conf *conf, const char *provider, struct net **ret_net)
{
	struct verbs_net *net = mem_new(struct verbs_net);
	char interface[IF_NAMESIZE];
	int rc;

	if (net == NULL)
		return -DER_NOMEM;
	net->net.ops = &verbs_net_ops;
	snprintf(net->net.provider, sizeof(net->net.provider), "%s", provider);
	net->fork_gen = fork_gen();
	net->served_max = conf->conn_max == NET_CONN_AUTO ? VERBS_SERVED_AUTO : conf->conn_max;
	net->idle_ns = (conf->conn_idle_ms != 0 ? conf->conn_idle_ms : VERBS_IDLE_MS) * MS_NS;
	net->conn_max = conf->conn_max == NET_CONN_AUTO ? VERBS_CONNS_AUTO : conf->conn_max;
	net->lock_max = verbs_lock_limit();
	rc = ip_choose(conf->interface, conf->toward, &net->addr, interface);
	if (rc == 0)
		rc = tos_choose(net);
	if (rc == 0)
		rc = lib_load(&net->lib);
	if (rc == 0)
		rc = adapter_open(net, interface, conf->domain);
	if (rc != 0) {
		verbs_net_close(&net->net);
		return rc;
	}
	*ret_net = &net->net;
	return 0;
}

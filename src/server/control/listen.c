/* The network of a starting server: see listen.h. */
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/err.h"
#include "net/rpc/rpc.h"
#include "runtime/xs.h"
#include "server/control/listen.h"

/* --- the management API --- */

/* Numeric, so that they can be compared and printed. */
struct addresses {
	char texts[LISTENERS_MAX][INET6_ADDRSTRLEN];
	uint32_t nr;
};

static void
address_add(struct addresses *all, const struct sockaddr *addr)
{
	bool v6 = addr->sa_family == AF_INET6;
	char *text = all->texts[all->nr];

	if (all->nr == LISTENERS_MAX ||
	    (v6 && IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)addr)->sin6_addr)) ||
	    getnameinfo(addr, v6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in), text,
			INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) != 0)
		return;
	for (uint32_t i = 0; i < all->nr; i++)
		if (strcmp(all->texts[i], text) == 0)
			return;
	all->nr++;
}

/* IPv4 first. name NULL: the loopback addresses. */
static void
addresses_add_interface(struct addresses *all, const char *name)
{
	static const int families[] = {AF_INET, AF_INET6};
	struct ifaddrs *ifs;

	if (getifaddrs(&ifs) != 0)
		return;
	for (size_t f = 0; f < 2; f++)
		for (const struct ifaddrs *i = ifs; i != NULL; i = i->ifa_next)
			if (i->ifa_addr != NULL && i->ifa_addr->sa_family == families[f] &&
			    (name != NULL ? strcmp(i->ifa_name, name) == 0
					  : host_addr_is_loopback(i->ifa_addr)))
				address_add(all, i->ifa_addr);
	freeifaddrs(ifs);
}

/* Debian resolves a machine's own name to 127.0.1.1, which no interface lists. */
static void
addresses_add_own_name(struct addresses *all)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
	char own[HOST_NAME_LEN] = "";

	gethostname(own, sizeof(own) - 1);
	if (getaddrinfo(own, NULL, &hints, &found) != 0)
		return;
	for (const struct addrinfo *ai = found; ai != NULL; ai = ai->ai_next)
		if (host_addr_is_loopback(ai->ai_addr))
			address_add(all, ai->ai_addr);
	freeaddrinfo(found);
}

/* A socket, or -errno. */
static int
listen_at(const char *address, uint16_t port)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST}, *ai;
	char service[8];
	int one = 1, fd, en;

	snprintf(service, sizeof(service), "%u", port);
	if (getaddrinfo(address, service, &hints, &ai) != 0)
		return -EINVAL;
	fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) != 0 ||
	    bind(fd, ai->ai_addr, ai->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0) {
		en = errno;
		if (fd >= 0)
			close(fd);
		fd = -en;
	}
	freeaddrinfo(ai);
	return fd;
}

/* "lo, eth0": those with an IP address. */
static const char *
interface_names(char names[CONF_ERR_LEN])
{
	struct if_nameindex *ifs = if_nameindex();

	names[0] = '\0';
	for (const struct if_nameindex *i = ifs; i != NULL && i->if_name != NULL; i++) {
		struct addresses some = {.nr = 0};
		size_t len = strlen(names);

		addresses_add_interface(&some, i->if_name);
		if (some.nr > 0)
			snprintf(names + len, CONF_ERR_LEN - len, "%s%s", len > 0 ? ", " : "",
				 i->if_name);
	}
	if (ifs != NULL)
		if_freenameindex(ifs);
	return names;
}

static int
no_address(const struct server_conf *conf, const char *key, const char *name,
	   char err[CONF_ERR_LEN])
{
	char names[CONF_ERR_LEN];

	return conf_bad(err, conf->file, key,
			"no interface '%.32s' is up with an IP address; this machine has: %s", name,
			interface_names(names));
}

int
listeners_open(const struct server_conf *conf, struct listeners *ret, char err[CONF_ERR_LEN])
{
	struct addresses all = {.nr = 0};

	addresses_add_interface(&all, conf->control_iface);
	if (all.nr == 0)
		return no_address(conf, "control_iface",
				  conf->control_iface != NULL ? conf->control_iface : "lo", err);
	addresses_add_interface(&all, NULL);
	addresses_add_own_name(&all);
	ret->nr = 0;
	for (uint32_t i = 0; i < all.nr; i++) {
		int fd = listen_at(all.texts[i], *conf->port);

		if (fd >= 0) {
			ret->fds[ret->nr++] = fd;
		} else if (i > 0) {
			conf_warn(conf->file, "port", "cannot listen on %s port %u: %s",
				  all.texts[i], *conf->port, strerror(-fd));
		} else {
			conf_bad(err, conf->file, "port", "cannot listen on %s port %u: %s%s",
				 all.texts[i], *conf->port, strerror(-fd),
				 fd == -EADDRINUSE
				     ? "; stop the other server, or choose another port"
				     : "");
			return -DER_BUSY;
		}
	}
	host_join(all.texts[0], *conf->port, ret->control_addr);
	return 0;
}

/* --- engines --- */

struct trial {
	struct rpc_ep_conf ep; /* its port is the one that failed */
	uint32_t nr;
};

static int co_fn
ports_try(void *arg)
{
	struct trial *t = arg;

	for (uint32_t i = 0; i < t->nr; i++, t->ep.port++) {
		struct rpc_ep *ep;
		int rc = rpc_ep_open(&t->ep, &ep);

		if (rc != 0)
			return rc;
		rpc_ep_close(ep);
	}
	return 0;
}

static int
net_refused(const struct server_conf *conf, uint32_t idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	struct addresses some = {.nr = 0};
	char key[64];

	snprintf(key, sizeof(key), "engines[%u].fabric_iface", idx);
	addresses_add_interface(&some, e->fabric_iface);
	if (e->fabric_iface != NULL && some.nr == 0)
		return no_address(conf, key, e->fabric_iface, err);
	snprintf(key, sizeof(key), "engines[%u].provider", idx);
	return conf_bad(
	    err, conf->file, e->provider == conf->provider ? "provider" : key,
	    "'%.64s' is not available on interface '%.32s'; ofi+tcp works on any that is "
	    "up, and 'daos_server network scan' lists the others",
	    e->provider != NULL ? e->provider : "ofi+tcp",
	    e->fabric_iface != NULL ? e->fabric_iface : "(default)");
}

int
listen_try_engine(const struct server_conf *conf, uint32_t idx, char err[CONF_ERR_LEN])
{
	const struct conf_engine *e = &conf->engines[idx];
	struct net_conf nc = server_conf_net(e);
	struct trial t = {.ep = {.port = *e->fabric_iface_port}, .nr = *e->targets + 1};
	struct env env;
	char key[64];
	int rc;

	if (net_open_fabric(&nc, &t.ep.net) != 0)
		return net_refused(conf, idx, err);
	env_init_real(&env);
	rc = xs_create(&(struct xs_conf){.name = "trial", .env = &env, .cpu = -1}, &t.ep.xs);
	if (rc == 0) {
		rc = xs_call(t.ep.xs, ports_try, &t);
		xs_destroy(t.ep.xs);
	}
	net_close(t.ep.net);
	if (rc == 0)
		return 0;
	snprintf(key, sizeof(key), "engines[%u].fabric_iface_port", idx);
	conf_bad(err, conf->file, key, "cannot listen on port %u: %s; the engine needs %u to %u",
		 t.ep.port, rc == -DER_BUSY ? "it is in use" : err_text(rc), *e->fabric_iface_port,
		 *e->fabric_iface_port + *e->targets);
	return rc;
}

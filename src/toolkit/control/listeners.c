/* Listening TCP sockets on the addresses of an interface: see listeners.h. */
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <daos_errno.h>

#include "toolkit/control/listeners.h"

/* A set of addresses. They are numeric, so that they can be compared and printed. */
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

/* Add the addresses of an interface, those of IPv4 first. If name is NULL, it adds the loopback
 * addresses. */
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

/* Add the loopback addresses that this machine's name resolves to. Debian resolves it to 127.0.1.1,
 * which no interface lists. */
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

/* Return a socket that listens on the address, or a negative errno value. */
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

/* List the interfaces that have an IP address, as in "lo, eth0". */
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

int
listeners_check_interface(const struct conf_file *file, const char *key, const char *name,
			  char err[CONF_ERR_LEN])
{
	struct addresses some = {.nr = 0};
	char names[CONF_ERR_LEN];

	addresses_add_interface(&some, name);
	if (some.nr > 0)
		return 0;
	return conf_bad(err, file, key,
			"no interface '%.32s' is up with an IP address; this machine has: %s",
			name != NULL ? name : "lo", interface_names(names));
}

int
listeners_open(const struct listeners_conf *conf, struct listeners *ret, char err[CONF_ERR_LEN])
{
	struct addresses all = {.nr = 0};
	int rc = listeners_check_interface(conf->file, conf->iface_key, conf->iface, err);

	if (rc != 0)
		return rc;
	addresses_add_interface(&all, conf->iface);
	addresses_add_interface(&all, NULL);
	addresses_add_own_name(&all);
	ret->nr = 0;
	for (uint32_t i = 0; i < all.nr; i++) {
		int fd = listen_at(all.texts[i], conf->port);

		if (fd >= 0) {
			ret->fds[ret->nr++] = fd;
		} else if (i > 0) {
			conf_warn(conf->file, conf->port_key, "cannot listen on %s port %u: %s",
				  all.texts[i], conf->port, strerror(-fd));
		} else {
			conf_bad(
			    err, conf->file, conf->port_key, "cannot listen on %s port %u: %s%s",
			    all.texts[i], conf->port, strerror(-fd),
			    fd == -EADDRINUSE ? "; stop the other server, or choose another port"
					      : "");
			return -DER_BUSY;
		}
	}
	host_join(all.texts[0], conf->port, ret->control_addr);
	return 0;
}

/* IP addresses, see ip.h. */
#define LOG_FACILITY "net"

#include <arpa/inet.h>
#include <errno.h>
#include <glob.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <daos_errno.h>

#include "base/cleanup.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/log.h"
#include "net/fabric/carrier.h"
#include "net/fabric/ip.h"
#include "net/rpc/rpc.h"

bool
ip_same_host(const union ip_addr *a, const union ip_addr *b)
{
	if (a->sa.sa_family != b->sa.sa_family)
		return false;
	if (a->sa.sa_family == AF_INET6)
		return IN6_ARE_ADDR_EQUAL(&a->v6.sin6_addr, &b->v6.sin6_addr);
	return a->v4.sin_addr.s_addr == b->v4.sin_addr.s_addr;
}

bool
ip_same(const union ip_addr *a, const union ip_addr *b)
{
	return ip_same_host(a, b) && ip_port(a) == ip_port(b);
}

uint64_t
ip_hash(const union ip_addr *addr)
{
	if (addr->sa.sa_family == AF_INET6)
		return hash_bytes(&addr->v6.sin6_addr, sizeof(addr->v6.sin6_addr), ip_port(addr));
	return hash_u64((uint64_t)addr->v4.sin_addr.s_addr << 16 | ip_port(addr));
}

/* --- interfaces --- */

bool
ip_toward(const union ip_addr *to, union ip_addr *ret_addr)
{
	CLEANUP(close_fdp)
	int fd = socket(to->sa.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof(*ret_addr);

	if (fd < 0 || connect(fd, &to->sa, ip_len(to)) != 0 ||
	    getsockname(fd, &ret_addr->sa, &len) != 0)
		return false;
	ip_set_port(ret_addr, 0);
	return true;
}

/* A link-local address means nothing to other hosts. */
static bool
address_of(const struct ifaddrs *ifa, union ip_addr *ret_addr)
{
	if (ifa->ifa_addr == NULL || (ifa->ifa_flags & IFF_UP) == 0)
		return false;
	*ret_addr = (union ip_addr){.sa.sa_family = ifa->ifa_addr->sa_family};
	if (ret_addr->sa.sa_family != AF_INET && ret_addr->sa.sa_family != AF_INET6)
		return false;
	memcpy(ret_addr, ifa->ifa_addr, ip_len(ret_addr));
	return ret_addr->sa.sa_family == AF_INET || !IN6_IS_ADDR_LINKLOCAL(&ret_addr->v6.sin6_addr);
}

bool
net_interface_usable(const char *interface)
{
	struct ifaddrs *all;
	union ip_addr addr;
	bool found = false;

	if (getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *ifa = all; ifa != NULL && !found; ifa = ifa->ifa_next)
		found = strcmp(interface, ifa->ifa_name) == 0 && address_of(ifa, &addr);
	freeifaddrs(all);
	return found;
}

bool
net_link_is_up(const char *interface)
{
	CLEANUP(close_fdp)
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ifreq req = {0};

	snprintf(req.ifr_name, sizeof(req.ifr_name), "%s", interface);
	return fd < 0 || (ioctl(fd, SIOCGIFFLAGS, &req) == 0 &&
			  (req.ifr_flags & IFF_RUNNING) != 0 && net_interface_usable(interface));
}

int
ip_choose(const char *interface, const char *toward, union ip_addr *ret_addr, char *ret_interface)
{
	union ip_addr to, routed = {.sa.sa_family = AF_UNSPEC}, addr;
	int family = AF_UNSPEC, best = 0;
	struct ifaddrs *all;

	if (interface != NULL && strchr(interface, ',') != NULL) {
		log_err("one interface is used, not several: %s", interface);
		return -DER_INVAL;
	}
	if (toward != NULL && ip_parse_uri(toward, &to) == 0) {
		family = to.sa.sa_family;
		(void)ip_toward(&to, &routed);
	}
	if (getifaddrs(&all) != 0)
		return err_from_errno(errno);
	for (const struct ifaddrs *ifa = all; ifa != NULL; ifa = ifa->ifa_next) {
		int merit;

		if (!address_of(ifa, &addr) ||
		    (family != AF_UNSPEC && addr.sa.sa_family != family) ||
		    (interface != NULL && strcmp(interface, ifa->ifa_name) != 0))
			continue;
		merit = 1 + 4 * ip_same_host(&addr, &routed) +
			2 * !(ifa->ifa_flags & IFF_LOOPBACK) + (addr.sa.sa_family == AF_INET);
		if (merit <= best)
			continue;
		best = merit;
		*ret_addr = addr;
		if (ret_interface != NULL)
			snprintf(ret_interface, IF_NAMESIZE, "%s", ifa->ifa_name);
	}
	freeifaddrs(all);
	if (best > 0)
		return 0;
	log_err("no %s address on interface %s",
		family == AF_UNSPEC ? "IP"
		: family == AF_INET ? "IPv4"
				    : "IPv6",
		interface != NULL ? interface : "(any)");
	return -DER_NONEXIST;
}

/* --- text --- */

int
ip_parse(const char *text, union ip_addr *ret_addr)
{
	const char *colon = strrchr(text, ':');
	bool v6 = text[0] == '[';
	char ip[INET6_ADDRSTRLEN];
	unsigned long port;
	size_t len;
	char *end;

	if (colon == NULL || colon[1] < '0' || colon[1] > '9' || (v6 && colon[-1] != ']'))
		return -DER_INVAL;
	len = (size_t)(colon - text) - 2 * v6;
	port = strtoul(colon + 1, &end, 10);
	if (len >= sizeof(ip) || *end != 0 || port == 0 || port > UINT16_MAX)
		return -DER_INVAL;
	memcpy(ip, text + v6, len);
	ip[len] = 0;
	memset(ret_addr, 0, sizeof(*ret_addr));
	ret_addr->sa.sa_family = v6 ? AF_INET6 : AF_INET;
	ip_set_port(ret_addr, (uint16_t)port);
	return inet_pton(ret_addr->sa.sa_family, ip,
			 v6 ? (void *)&ret_addr->v6.sin6_addr : &ret_addr->v4.sin_addr) == 1
		   ? 0
		   : -DER_INVAL;
}

int
ip_parse_uri(const char *uri, union ip_addr *ret_addr)
{
	const char *text = strstr(uri, "://");

	return text != NULL ? ip_parse(text + 3, ret_addr) : -DER_INVAL;
}

const char *
ip_host_text(const union ip_addr *addr, char text[INET6_ADDRSTRLEN])
{
	if (addr->sa.sa_family == AF_INET6)
		return inet_ntop(AF_INET6, &addr->v6.sin6_addr, text, INET6_ADDRSTRLEN);
	return inet_ntop(AF_INET, &addr->v4.sin_addr, text, INET6_ADDRSTRLEN);
}

int
ip_uri(const char *provider, const union ip_addr *addr, char *buf, size_t size)
{
	bool v6 = addr->sa.sa_family == AF_INET6;
	char ip[INET6_ADDRSTRLEN];
	int n = snprintf(buf, size, "ofi+%s://%s%s%s:%u", provider, v6 ? "[" : "",
			 ip_host_text(addr, ip), v6 ? "]" : "", ip_port(addr));

	return n > 0 && (size_t)n < size ? 0 : -DER_OVERFLOW;
}

/* --- probing --- */

int
ip_probe(const union ip_addr *addr, int *fd)
{
	socklen_t len = sizeof(int);
	struct pollfd pfd;
	int err = 0;

	if (*fd < 0) {
		*fd = socket(addr->sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
		if (*fd < 0)
			return 0;
		if (connect(*fd, &addr->sa, ip_len(addr)) != 0)
			err = errno;
		if (err == EINPROGRESS)
			return -DER_AGAIN;
	} else {
		pfd = (struct pollfd){.fd = *fd, .events = POLLOUT};
		if (poll(&pfd, 1, 0) == 0)
			return -DER_AGAIN;
		(void)getsockopt(*fd, SOL_SOCKET, SO_ERROR, &err, &len);
	}
	close(*fd);
	*fd = -1;
	return err == ECONNREFUSED ? -DER_UNREACH : 0;
}

bool
net_adapter_of(const char *sysfs, const char *interface, char *name, size_t size)
{
	static const char *const classes[] = {"cxi", "infiniband"};
	bool found = false;

	for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]) && !found; i++) {
		char pattern[512];
		glob_t g;

		snprintf(pattern, sizeof(pattern), "%s/class/net/%s/device/%s/*", sysfs, interface,
			 classes[i]);
		found = glob(pattern, 0, NULL, &g) == 0;
		if (found)
			snprintf(name, size, "%s", strrchr(g.gl_pathv[0], '/') + 1);
		globfree(&g);
	}
	return found;
}

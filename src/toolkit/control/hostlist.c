/* Expanding, splitting and comparing the names of servers (hostlist.h). */
#include <arpa/inet.h>
#include <ctype.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include <daos_errno.h>

#include "toolkit/control/hostlist.h"

/* --- lists --- */

struct hosts {
	char **v;
	uint32_t nr;
};

static int hosts_add_range(struct hosts *h, const char *item, size_t len, const char *open);

/* Add the host that consists of a prefix, a number and a suffix. The suffix may have further
 * ranges. */
static int
hosts_add(struct hosts *h, const char *prefix, size_t prefix_len, const char *number,
	  const char *suffix, size_t suffix_len)
{
	char name[HOST_TEXT_LEN], **more;
	int len = snprintf(name, sizeof(name), "%.*s%s%.*s", (int)prefix_len, prefix, number,
			   (int)suffix_len, suffix);

	if (h->nr == HOSTS_MAX || len == 0 || len >= (int)sizeof(name))
		return -DER_INVAL;
	if (memchr(suffix, '[', suffix_len) != NULL)
		return hosts_add_range(h, name, len, strchr(name, '['));
	more = realloc(h->v, (h->nr + 1) * sizeof(*more));
	if (more == NULL)
		return -DER_NOMEM;
	h->v = more;
	h->v[h->nr] = strdup(name);
	if (h->v[h->nr] == NULL)
		return -DER_NOMEM;
	h->nr++;
	return 0;
}

/* Add the hosts of an item such as prefix[1-3,7]suffix. Leading zeros of a range's first number
 * give the width. */
static int
hosts_add_range(struct hosts *h, const char *item, size_t len, const char *open)
{
	const char *close = memchr(open, ']', item + len - open);
	const char *p = open + 1;
	int rc = 0;

	if (close == NULL)
		return -DER_INVAL;
	while (rc == 0 && p <= close) {
		char *end;
		char number[32];
		unsigned long a, b;
		int digits;

		if (!isdigit((unsigned char)*p))
			return -DER_INVAL;
		a = strtoul(p, &end, 10);
		digits = end - p;
		b = a;
		if (*end == '-') {
			p = end + 1;
			if (!isdigit((unsigned char)*p))
				return -DER_INVAL;
			b = strtoul(p, &end, 10);
		}
		if ((*end != ',' && end != close) || b < a || b - a >= HOSTS_MAX || digits > 9)
			return -DER_INVAL;
		for (; rc == 0 && a <= b; a++) {
			snprintf(number, sizeof(number), "%0*lu", digits, a);
			rc = hosts_add(h, item, open - item, number, close + 1,
				       item + len - close - 1);
		}
		p = end + 1;
	}
	return rc;
}

static bool
is_bracketed_ipv6(const char *item)
{
	return item[0] == '[' && item[strcspn(item, ":]")] == ':';
}

int
hosts_expand(const char *list, char ***ret_hosts, uint32_t *ret_nr)
{
	struct hosts h = {0};
	const char *p = list;
	int rc = 0;

	while (rc == 0) {
		const char *open = NULL;
		size_t len = 0;
		int depth = 0;

		for (; p[len] != '\0' && (p[len] != ',' || depth > 0); len++) {
			if (p[len] == '[' && open == NULL)
				open = p + len;
			depth += (p[len] == '[') - (p[len] == ']');
		}
		if (open != NULL && !is_bracketed_ipv6(p))
			rc = hosts_add_range(&h, p, len, open);
		else
			rc = hosts_add(&h, p, len, "", "", 0);
		if (p[len] == '\0')
			break;
		p += len + 1;
	}
	if (rc != 0) {
		hosts_free(h.v, h.nr);
		return rc;
	}
	*ret_hosts = h.v;
	*ret_nr = h.nr;
	return 0;
}

void
hosts_free(char **hosts, uint32_t nr)
{
	uint32_t i;

	for (i = 0; i < nr; i++)
		free(hosts[i]);
	free(hosts);
}

/* --- one host --- */

bool
host_split(const char *text, char name[HOST_NAME_LEN], uint16_t *port)
{
	const char *colon = strchr(text, ':'), *rest;
	unsigned long number;
	size_t len;
	char *end;

	if (text[0] == '[') {
		len = strcspn(++text, "]");
		if (text[len] != ']')
			return false;
		rest = text + len + 1;
	} else {
		/* Two colons make an IPv6 address, which takes a port only in brackets. */
		len = colon != NULL && strchr(colon + 1, ':') == NULL ? (size_t)(colon - text)
								      : strlen(text);
		rest = text + len;
	}
	if (len == 0 || len >= HOST_NAME_LEN || strcspn(text, " \t/@?#") < len)
		return false;
	memcpy(name, text, len);
	name[len] = '\0';
	if (rest[0] == '\0')
		return true;
	if (rest[0] != ':' || !isdigit((unsigned char)rest[1]))
		return false;
	number = strtoul(rest + 1, &end, 10);
	if (*end != '\0' || number == 0 || number > UINT16_MAX)
		return false;
	*port = (uint16_t)number;
	return true;
}

void
host_join(const char *name, uint16_t port, char text[HOST_TEXT_LEN])
{
	if (strchr(name, ':') != NULL)
		snprintf(text, HOST_TEXT_LEN, "[%s]:%u", name, port);
	else
		snprintf(text, HOST_TEXT_LEN, "%s:%u", name, port);
}

/* --- addresses --- */

static struct addrinfo *
resolve(const char *name)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *all = NULL;

	return getaddrinfo(name, NULL, &hints, &all) == 0 ? all : NULL;
}

static void
resolved_free(struct addrinfo *all)
{
	if (all != NULL)
		freeaddrinfo(all);
}

static bool
addr_equal(const struct sockaddr *a, const struct sockaddr *b)
{
	if (a == NULL || b == NULL || a->sa_family != b->sa_family)
		return false;
	if (a->sa_family == AF_INET)
		return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
		       ((const struct sockaddr_in *)b)->sin_addr.s_addr;
	return a->sa_family == AF_INET6 &&
	       IN6_ARE_ADDR_EQUAL(&((const struct sockaddr_in6 *)a)->sin6_addr,
				  &((const struct sockaddr_in6 *)b)->sin6_addr);
}

bool
host_addr_is_loopback(const struct sockaddr *addr)
{
	if (addr->sa_family == AF_INET)
		return ntohl(((const struct sockaddr_in *)addr)->sin_addr.s_addr) >> 24 == 127;
	return addr->sa_family == AF_INET6 &&
	       IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)addr)->sin6_addr);
}

/* Does `name` mean this machine? On node1.site, "node1" does, but "node1.other" does not. */
static bool
is_own_name(const char *name)
{
	char own[HOST_NAME_LEN] = "";
	size_t own_len, len = strlen(name);

	gethostname(own, sizeof(own) - 1);
	own_len = strlen(own);
	return strcasecmp(name, "localhost") == 0 ||
	       (len <= own_len && strncasecmp(name, own, len) == 0 &&
		(own[len] == '\0' || own[len] == '.'));
}

bool
host_is_local(const char *name)
{
	struct ifaddrs *ifs = NULL;
	struct addrinfo *all;
	bool found = false;

	if (is_own_name(name))
		return true;
	all = resolve(name);
	if (getifaddrs(&ifs) != 0)
		ifs = NULL;
	for (const struct addrinfo *ai = all; ai != NULL && !found; ai = ai->ai_next) {
		found = host_addr_is_loopback(ai->ai_addr);
		for (const struct ifaddrs *i = ifs; i != NULL && !found; i = i->ifa_next)
			found = addr_equal(ai->ai_addr, i->ifa_addr);
	}
	freeifaddrs(ifs);
	resolved_free(all);
	return found;
}

bool
hosts_same(const char *name, const char *other)
{
	struct addrinfo *these, *those;
	bool found = false;

	if (strcasecmp(name, other) == 0)
		return true;
	these = resolve(name);
	those = resolve(other);
	for (const struct addrinfo *a = these; a != NULL && !found; a = a->ai_next)
		for (const struct addrinfo *b = those; b != NULL && !found; b = b->ai_next)
			found = addr_equal(a->ai_addr, b->ai_addr);
	resolved_free(these);
	resolved_free(those);
	return found || (host_is_local(name) && host_is_local(other));
}

static bool
source_toward(const struct addrinfo *to, struct sockaddr_storage *ret_source)
{
	int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof(*ret_source);
	bool found;

	if (fd < 0)
		return false;
	found = connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
		getsockname(fd, (struct sockaddr *)ret_source, &len) == 0;
	close(fd);
	return found;
}

bool
host_interface_toward(const char *name, char *iface)
{
	struct addrinfo *all = resolve(name);
	struct ifaddrs *ifs = NULL;
	bool found = false;

	if (getifaddrs(&ifs) != 0)
		ifs = NULL;
	for (const struct addrinfo *ai = all; ai != NULL && !found; ai = ai->ai_next) {
		struct sockaddr_storage source = {0};

		if (host_addr_is_loopback(ai->ai_addr) || !source_toward(ai, &source))
			continue;
		for (const struct ifaddrs *i = ifs; i != NULL && !found; i = i->ifa_next) {
			found = addr_equal((struct sockaddr *)&source, i->ifa_addr);
			snprintf(iface, IF_NAMESIZE, "%s", i->ifa_name);
		}
	}
	freeifaddrs(ifs);
	resolved_free(all);
	return found;
}

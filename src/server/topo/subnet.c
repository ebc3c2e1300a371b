/*
 * Detects interfaces that share a subnet without the settings for that, and advises commands
 * (subnet.h).
 *
 * Linux answers ARP for any of its addresses on every interface, and routes by the destination
 * alone. One link then carries everything, and RDMA connections reach the wrong adapter. Binding
 * sockets to their device would not help, because the replies would still arrive on another.
 */
#include "server/topo/subnet.h"

#include <net/if.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/cleanup.h"
#include "base/os/text_file.h"
#include "net/rpc/rpc.h"

static size_t
host_len(const union ip_addr *addr)
{
	return addr->sa.sa_family == AF_INET6 ? sizeof(struct in6_addr) : sizeof(struct in_addr);
}

static uint8_t *
host_bytes(const void *sockaddr, int family)
{
	return (uint8_t *)sockaddr + (family == AF_INET6 ? offsetof(union ip_addr, v6.sin6_addr)
							 : offsetof(union ip_addr, v4.sin_addr));
}

bool
subnet_contains(const struct ifaddrs *ifa, const union ip_addr *addr)
{
	int family = addr->sa.sa_family;

	if (ifa->ifa_addr == NULL || ifa->ifa_netmask == NULL || ifa->ifa_addr->sa_family != family)
		return false;
	for (size_t i = 0; i < host_len(addr); i++)
		if ((host_bytes(ifa->ifa_addr, family)[i] ^ host_bytes(addr, family)[i]) &
		    host_bytes(ifa->ifa_netmask, family)[i])
			return false;
	return true;
}

/* --- the kernel's settings --- */

static long
setting_of(const char *interface, const char *name)
{
	char text[128];

	text_file_value(text, sizeof(text), "", "/proc/sys/net/ipv4/conf/%s/%s", interface, name);
	return strtol(text, NULL, 10);
}

static long
setting_in_effect(const char *interface, const char *name)
{
	long own = setting_of(interface, name), all = setting_of("all", name);

	return MAX(own, all);
}

static bool
answers_for_others(const char *interface)
{
	long ignore = setting_in_effect(interface, "arp_ignore");

	return (ignore == 0 || ignore == 3) && setting_in_effect(interface, "arp_filter") == 0;
}

struct route_msg {
	struct nlmsghdr head;
	struct rtmsg route;
	uint8_t attrs[1024];
};

static void
attr_add(struct route_msg *msg, unsigned short type, const union ip_addr *addr)
{
	struct rtattr attr = {.rta_len = RTA_LENGTH(host_len(addr)), .rta_type = type};
	uint8_t *end = (uint8_t *)msg + msg->head.nlmsg_len;

	memcpy(end, &attr, sizeof(attr));
	memcpy(end + sizeof(attr), host_bytes(addr, addr->sa.sa_family), host_len(addr));
	msg->head.nlmsg_len += attr.rta_len;
}

/* The index of the interface that the route takes; 0 unless it leads to another host. */
static unsigned
route_interface(const union ip_addr *from, const union ip_addr *to)
{
	CLEANUP(close_fdp)
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
	struct route_msg msg = {
	    .head = {NLMSG_LENGTH(sizeof(struct rtmsg)), RTM_GETROUTE, NLM_F_REQUEST},
	    .route = {from->sa.sa_family, 8 * host_len(to), 8 * host_len(from)},
	};
	ssize_t len;

	attr_add(&msg, RTA_SRC, from);
	attr_add(&msg, RTA_DST, to);
	if (fd < 0 || send(fd, &msg, msg.head.nlmsg_len, 0) < 0)
		return 0;
	len =
	    recv(fd, &msg, sizeof(msg), MSG_DONTWAIT) - (ssize_t)offsetof(struct route_msg, attrs);
	if (msg.head.nlmsg_type != RTM_NEWROUTE || msg.route.rtm_type != RTN_UNICAST)
		return 0;
	for (struct rtattr *a = (struct rtattr *)msg.attrs; RTA_OK(a, len); a = RTA_NEXT(a, len))
		if (a->rta_type == RTA_OIF)
			return *(unsigned *)RTA_DATA(a);
	return 0;
}

/* Tell whether traffic from this address leaves by another interface. It looks up the route to a
 * nearby address of the subnet that is not this machine's. */
static bool
leaves_elsewhere(const struct ifaddrs *ifa, const union ip_addr *own)
{
	for (unsigned bits = 1; bits <= UINT8_MAX; bits++) {
		union ip_addr peer = *own;
		unsigned index;

		host_bytes(&peer, peer.sa.sa_family)[host_len(&peer) - 1] ^= bits;
		index = subnet_contains(ifa, &peer) ? route_interface(own, &peer) : 0;
		if (index != 0)
			return index != if_nametoindex(ifa->ifa_name);
	}
	return false;
}

/* --- advice --- */

static const char *
subnet_text(const struct ifaddrs *ifa, const union ip_addr *own, char text[SUBNET_TEXT_LEN])
{
	const uint8_t *mask = host_bytes(ifa->ifa_netmask, own->sa.sa_family);
	char net[INET6_ADDRSTRLEN];
	union ip_addr subnet = *own;
	unsigned bit_nr = 0;

	for (size_t i = 0; i < host_len(own); i++) {
		host_bytes(&subnet, own->sa.sa_family)[i] &= mask[i];
		bit_nr += __builtin_popcount(mask[i]);
	}
	snprintf(text, SUBNET_TEXT_LEN, "%s/%u", ip_host_text(&subnet, net), bit_nr);
	return text;
}

void
subnet_of(const char *interface, char address[INET6_ADDRSTRLEN], char subnet[SUBNET_TEXT_LEN])
{
	struct ifaddrs *all;
	union ip_addr own;

	address[0] = subnet[0] = '\0';
	if (ip_choose(interface, NULL, &own, NULL) != 0 || getifaddrs(&all) != 0)
		return;
	ip_host_text(&own, address);
	for (const struct ifaddrs *ifa = all; ifa != NULL && subnet[0] == '\0'; ifa = ifa->ifa_next)
		if (strcmp(ifa->ifa_name, interface) == 0 && subnet_contains(ifa, &own))
			subnet_text(ifa, &own, subnet);
	freeifaddrs(all);
}

static void
rule_describe(const struct ifaddrs *ifa, const union ip_addr *own, char *text, size_t size)
{
	enum { FIRST_TABLE = 1000 };
	unsigned table = FIRST_TABLE + if_nametoindex(ifa->ifa_name);
	char host[INET6_ADDRSTRLEN], net[SUBNET_TEXT_LEN];

	snprintf(text, size, "; ip route add %s dev %s table %u; ip%s rule add from %s table %u",
		 subnet_text(ifa, own, net), ifa->ifa_name, table,
		 own->sa.sa_family == AF_INET6 ? " -6" : "", ip_host_text(own, host), table);
}

static bool
address_check(const struct ifaddrs *all, const struct ifaddrs *ifa, const union ip_addr *own,
	      char advice[SUBNET_ADVICE_LEN])
{
	char commands[SUBNET_ADVICE_LEN] = "";
	const char *sibling = NULL;
	bool arp_wrong = false;

	for (const struct ifaddrs *o = all; o != NULL; o = o->ifa_next) {
		if ((o->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP ||
		    !subnet_contains(o, own) ||
		    if_nametoindex(o->ifa_name) == if_nametoindex(ifa->ifa_name))
			continue;
		sibling = o->ifa_name;
		arp_wrong |= answers_for_others(sibling);
	}
	if (sibling == NULL)
		return false;
	if (own->sa.sa_family == AF_INET &&
	    (arp_wrong || setting_in_effect(ifa->ifa_name, "rp_filter") == 1))
		snprintf(commands, sizeof(commands),
			 "; sysctl -w net.ipv4.conf.all.arp_ignore=2 net.ipv4.conf.all.rp_filter=2 "
			 "net.ipv4.conf.all.accept_local=1");
	if (leaves_elsewhere(ifa, own))
		rule_describe(ifa, own, commands + strlen(commands),
			      sizeof(commands) - strlen(commands));
	snprintf(advice, SUBNET_ADVICE_LEN,
		 "%s shares its subnet with %s, and its traffic may take the wrong link or be "
		 "dropped; run '%s'",
		 ifa->ifa_name, sibling, commands + strlen("; "));
	return commands[0] != '\0';
}

bool
subnet_is_misconfigured(const char *interface, char advice[SUBNET_ADVICE_LEN])
{
	struct ifaddrs *all;
	union ip_addr own;
	bool wrong = false;

	if (!net_interface_usable(interface) || ip_choose(interface, NULL, &own, NULL) != 0 ||
	    getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *ifa = all; ifa != NULL && !wrong; ifa = ifa->ifa_next)
		if (strcmp(ifa->ifa_name, interface) == 0 && subnet_contains(ifa, &own))
			wrong = address_check(all, ifa, &own, advice);
	freeifaddrs(all);
	return wrong;
}

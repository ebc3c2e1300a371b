/*
 * Detects network interfaces that share a subnet without the kernel settings for that. By default,
 * Linux then sends their traffic over the wrong link.
 */
#ifndef SERVER_TOPO_SUBNET_H
#define SERVER_TOPO_SUBNET_H

#include <ifaddrs.h>

#include "net/fabric/ip.h"

enum { SUBNET_ADVICE_LEN = 400, SUBNET_TEXT_LEN = INET6_ADDRSTRLEN + 4 };

/* Get the address that an engine would use on the interface, and its subnet as in "10.0.0.0/24".
 * Both are "" if there is none. */
void subnet_of(const char *interface, char address[INET6_ADDRSTRLEN], char subnet[SUBNET_TEXT_LEN]);
bool subnet_contains(const struct ifaddrs *ifa, const union ip_addr *addr);
/* Tells whether traffic for the interface's address may take another interface of this machine.
 * advice then has a sentence with the commands that correct it. Sends nothing. */
bool subnet_is_misconfigured(const char *interface, char advice[SUBNET_ADVICE_LEN]);

#endif

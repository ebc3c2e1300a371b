/* The state of a network interface's link. */
#ifndef NET_FABRIC_CARRIER_H
#define NET_FABRIC_CARRIER_H

/* Ask the kernel whether the interface is up, plugged in and has an address. */
bool net_link_is_up(const char *interface);

#endif

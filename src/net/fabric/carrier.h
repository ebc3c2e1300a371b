/* The state of a network interface's link. */
#ifndef NET_FABRIC_CARRIER_H
#define NET_FABRIC_CARRIER_H

#include <stdbool.h>

/* False if it is down, unplugged or gone, or has no address. It asks the kernel. */
bool net_link_is_up(const char *interface);

#endif

/* The state of a network interface's link. */
#ifndef NET_FABRIC_CARRIER_H
#define NET_FABRIC_CARRIER_H

#include <stdbool.h>

/* False if it is down, unplugged or gone; true if the kernel cannot be asked. */
bool net_has_carrier(const char *interface);

#endif

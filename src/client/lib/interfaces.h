/*
 * Using all network interfaces of a node. dfuse needs that, because it serves the whole node from
 * one process.
 */
#ifndef CLIENT_LIB_INTERFACES_H
#define CLIENT_LIB_INTERFACES_H

#include <stdint.h>

struct dc_network {
	uint32_t interface_nr;
	uint32_t thread_max; /* the most threads that fit into the limit on locked memory */
};

/* Make new threads take the node's interfaces in turn, unless the environment names one. Call it
 * once, outside a coroutine. The process must not use libdaos in a child afterwards. */
__attribute__((visibility("default"))) struct dc_network dc_use_all_interfaces(void);

#endif

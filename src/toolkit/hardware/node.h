/* Descriptions of this machine for the report of a benchmark, as JSON objects. */
#ifndef TOOLKIT_HARDWARE_NODE_H
#define TOOLKIT_HARDWARE_NODE_H

#include <jansson.h>
#include <stdint.h>

/* Returns "name", "release", "kernel", "architecture", "processor", "processors" (that this process
 * may use) and "memory_bytes". */
json_t *hardware_node(void);
/* Returns "interface", "mtu" and "nominal_bytes_per_second". An unknown number is 0. */
json_t *hardware_interface(const char *name);
/* Returns the model of a block device, or of the one that holds a directory; "" if it is unknown.
 */
json_t *hardware_drive_model(const char *path);

#endif

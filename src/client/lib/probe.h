/* A round trip to one endpoint of an engine: for `daos health net-test`, exported by libdaos. */
#ifndef CLIENT_LIB_PROBE_H
#define CLIENT_LIB_PROBE_H

#include <daos_types.h>

enum { ECHO_MAX_BYTES = 48 * 1024 };

/* Send len bytes and check that they come back. Tag 0 is the rank's own endpoint, and tags from 1
 * on are those of its targets. */
__attribute__((visibility("default"))) int dc_net_echo(const struct daos_rank_uri *rank,
						       uint32_t tag, const void *buf, size_t len);

#endif

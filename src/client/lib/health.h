/* The health of the system: for `daos health check`, exported by libdaos. */
#ifndef CLIENT_LIB_HEALTH_H
#define CLIENT_LIB_HEALTH_H

#include "proto/health_defs.h"

/*
 * Fetch the system's health report. The caller frees *ret_reply with
 * protobuf_c_message_free_unpacked().
 */
__attribute__((visibility("default"))) int dc_mgmt_health(const char *sys,
							  Health__Reply **ret_reply);

#endif

/*
 * Reads what an engine's storage holds of the management service, for a recovery: its identity, its
 * replica, and its copy of the service's state. Any thread may call this.
 */
#ifndef SERVER_CONTROL_HOLDING_H
#define SERVER_CONTROL_HOLDING_H

#include "server/control/config/server_conf.h"
#include "server/mgmt/recovery/image.h"

/* Read the holding of one engine. This takes no lock and changes nothing, so the engine may be
 * running. The images in the result include their encoded state. Returns NULL without memory. If
 * the result's status is -DER_BAD_CERT, `why` says what is wrong with the master key. */
Rec__Holding *holding_read(struct arena *a, const struct server_conf *conf, uint32_t engine,
			   char why[CONF_ERR_LEN]);

#endif

/* What the storage of this server's engines holds of the management service. For any thread. */
#ifndef SERVER_CONTROL_HOLDING_H
#define SERVER_CONTROL_HOLDING_H

#include "server/control/config/server_conf.h"
#include "server/mgmt/recovery/image.h"

/* Read it without a change and without a lock, so the engine may be running. The images have their
 * state. NULL: no memory. With the status -DER_BAD_CERT, why says what is wrong with the key. */
Rec__Holding *holding_read(struct arena *a, const struct server_conf *conf, uint32_t engine,
			   char why[CONF_ERR_LEN]);

#endif

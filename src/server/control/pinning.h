/* Which core each target of an engine runs on. */
#ifndef SERVER_CONTROL_PINNING_H
#define SERVER_CONTROL_PINNING_H

#include "server/control/config/server_conf.h"

/* Set the cores of the engines with pinned_numa_node. What this machine cannot do gives warnings.
 */
void pinning_plan(struct server_conf *conf);

#endif

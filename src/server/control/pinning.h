/* Plans which CPU core each target of an engine runs on. */
#ifndef SERVER_CONTROL_PINNING_H
#define SERVER_CONTROL_PINNING_H

#include "server/control/config/server_conf.h"

/* Choose the cores of each engine that has the setting pinned_numa_node. A setting that this
 * machine cannot fulfil gives a warning. */
void pinning_plan(struct server_conf *conf);

#endif

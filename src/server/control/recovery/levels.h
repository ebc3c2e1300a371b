/*
 * Refuses a rolling restart into this release while the system or a pool is below feature level 10.
 * The dmg of an earlier release does not check that itself.
 */
#ifndef SERVER_CONTROL_LEVELS_H
#define SERVER_CONTROL_LEVELS_H

#include "server/control/config/server_conf.h"

/* Before a rolling restart, the running daos_server runs the newly installed program to check it.
 * If this process is such a check, refuse a system or a pool below level 10, as far as this
 * server's storage shows the levels. */
int levels_check_restart(const struct server_conf *conf, char err[CONF_ERR_LEN]);

#endif

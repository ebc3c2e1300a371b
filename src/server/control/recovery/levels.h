/* The check of the levels that the dmg of an earlier release lacks. */
#ifndef SERVER_CONTROL_LEVELS_H
#define SERVER_CONTROL_LEVELS_H

#include "server/control/config/server_conf.h"

/* A running daos_server checks the installed program before a rolling restart. If that is the
 * caller, refuse a system or a pool below level 10, as far as this server's storage shows it. */
int levels_check_restart(const struct server_conf *conf, char err[CONF_ERR_LEN]);

#endif

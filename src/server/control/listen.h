/*
 * Opens the listening sockets of daos_server's management API, and checks before the engines start
 * that they can open their ports.
 */
#ifndef SERVER_CONTROL_LISTEN_H
#define SERVER_CONTROL_LISTEN_H

#include "toolkit/control/listeners.h"
#include "server/control/config/server_conf.h"

/* Listen on loopback, and on control_iface. If the server has certificates, control_iface defaults
 * to the interface that leads to the access points. Only a failure of the first address is an
 * error. */
int listen_for_api(struct server_conf *conf, struct listeners *ret, char err[CONF_ERR_LEN]);

/* Check that an engine could open its provider, interface and ports. Do not call this in a
 * coroutine. */
int listen_try_engine(const struct server_conf *conf, uint32_t idx, char err[CONF_ERR_LEN]);
/* Adds a warning for each engine's interface that shares a subnet without the settings for that. */
void listen_check_subnets(const struct server_conf *conf);

#endif

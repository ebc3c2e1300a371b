/*
 * The servers that the first server has met in its system. They are in a file outside the storage,
 * so that a first server that has lost all of its storage still knows whom to ask. The file is
 * NAME-OF-THE-CONFIGURATION.servers, in $STATE_DIRECTORY or else beside the configuration. It has
 * one address a line.
 */
#ifndef SERVER_CONTROL_MET_H
#define SERVER_CONTROL_MET_H

#include <limits.h>
#include <jansson.h>

#include "server/control/config/server_conf.h"

enum { MET_MAX = 8 };

/* Return an array of addresses, which is empty if there is no such file. */
json_t *met_read(const struct server_conf *conf);
/* Store the addresses of the other servers. An empty array removes the file. A failure is
 * logged. */
void met_write(const struct server_conf *conf, const json_t *addrs);

/* Return the path of a file that lies beside the record, and has this suffix instead of ".servers".
 * False: there is no such place. */
bool met_path(const struct server_conf *conf, const char *suffix, char path[PATH_MAX]);

#endif

/*
 * The tables of the subcommands of daos_server for this machine's drives. They need no running
 * server.
 */
#ifndef SERVER_CONTROL_STORAGE_COMMANDS_H
#define SERVER_CONTROL_STORAGE_COMMANDS_H

#include "toolkit/cmdline/cli.h"

extern const struct cli_cmd storage_config_cmds[], storage_nvme_cmds[], storage_scm_cmds[];

#endif

/* The table of the subcommands of `daos_server ms`: status, recover and restore. */
#ifndef SERVER_CONTROL_RECOVERY_COMMANDS_H
#define SERVER_CONTROL_RECOVERY_COMMANDS_H

#include "toolkit/cmdline/cli.h"

extern const struct cli_cmd recovery_cmds[];

#endif

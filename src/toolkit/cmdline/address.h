/*
 * Commands accept a path or a daos:// address in place of a pool and a container. address.c
 * converts those, with the two functions of the parser at the end. Each function returns 0 or the
 * result of cli_fail().
 */
#ifndef TOOLKIT_CMDLINE_ADDRESS_H
#define TOOLKIT_CMDLINE_ADDRESS_H

#include "toolkit/cmdline/cli.h"

enum { ADDRESS_NAME_LEN = 128 };
/* The pool and container that an address names. cont is empty for a pool's address. */
struct cli_address {
	char pool[ADDRESS_NAME_LEN], cont[ADDRESS_NAME_LEN];
	bool is_below_top;
};

/* Turn the paths and daos:// addresses among the positionals into what the command takes. The
 * positionals may then point into *names. */
int address_take(struct cli *cli, const struct cli_cmd *cmd, struct cli_address *names);
/* Refuse a path inside a container, where a command means all of it. */
int address_fail_below_top(struct cli *cli, const char *path);

/* Make the first positional the value of an option. */
int cli_arg_to_option(struct cli *cli, const struct cli_opt *opt);
/* Replace the first positional with one or two. */
int cli_arg_replace(struct cli *cli, const char *first, const char *second);

#endif

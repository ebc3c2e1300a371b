/* The commands that the mover carries out: their options, and how their results are printed. */
#ifndef CLI_DAOS_MOVER_CMD_H
#define CLI_DAOS_MOVER_CMD_H

#include "mover/mover.h"

#define REMOTE_OPTS                                                                                \
	{"rsh", 0, "COMMAND", "the remote shell for HOST:daos://... (default: ssh)", false},       \
	{                                                                                          \
		"remote-program", 0, "COMMAND", "what it runs there (default: daos_remote)", false \
	}

/* --- mover_ui.c. A process runs one command. --- */

struct ui *ui_of(struct cli *cli);
struct cli *cli_of(struct ui *ui);

/* --- mover_options.c --- */

/* Fill the mover's options from the command line. Call mover_end() in every case. */
int mover_begin(struct cli *cli, struct mover *ret);
/* Hand the response to -j, release the rest, and return rc. A signal that the mover has put off
 * ends the process here. */
int mover_end(struct mover *mover, int rc);

/* --- mover_results.c --- */

int run_fs_copy(struct cli *cli); /* also restore */
int run_fs_diff(struct cli *cli);
int run_fs_backup(struct cli *cli);
int run_fs_list_backups(struct cli *cli);
int run_clone(struct cli *cli);
int run_pool_move(struct cli *cli);

#endif

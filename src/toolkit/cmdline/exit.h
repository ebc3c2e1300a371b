/* Ending a command that cannot return to cli_main(). */
#ifndef TOOLKIT_CMDLINE_EXIT_H
#define TOOLKIT_CMDLINE_EXIT_H

struct cli;

/* Prints the response and the error as cli_main() would, and ends the process without cleaning up.
 * No other thread may use cli meanwhile. */
_Noreturn void cli_exit(struct cli *cli);

#endif

/* daos container bench. */
#ifndef CLI_DAOS_BENCH_COMMAND_H
#define CLI_DAOS_BENCH_COMMAND_H

#include "toolkit/cmdline/cli.h"

extern const struct cli_opt cont_bench_opts[];
int run_cont_bench(struct cli *cli);

#endif

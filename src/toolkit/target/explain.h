/* Adding the cause and the remedy to the commonest errors of the `daos` command. */
#ifndef TOOLKIT_TARGET_EXPLAIN_H
#define TOOLKIT_TARGET_EXPLAIN_H

#include "toolkit/target/target.h"

/* Call it before the command. libdaos then hands over its reason for a refused class, instead of
 * logging it. */
void explain_begin(void);
/* Notes the container that the command has tried to open, for an error about a missing permission.
 */
void explain_target(const struct target *t, bool write);
/* The function `end` of struct cli_tool. */
void explain_end(struct cli *cli, const char *command, int der);

/* Each extends the error that was just reported, and returns its status. */
int explain_pool(struct cli *cli, int der, const char *pool, bool write);
int explain_cont(struct cli *cli, int der, const struct target *t);
int explain_snapshots(struct cli *cli, int der, const struct target *t);
/* For a path of this machine that has given the errno `en`. */
int explain_path(struct cli *cli, int en, const char *path);
/* Likewise for a path inside a container. */
int explain_inner_path(struct cli *cli, int en, const struct target *t);

#endif

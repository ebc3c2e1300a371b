#ifndef CLI_DAOS_REDUNDANCY_NOTICE_H
#define CLI_DAOS_REDUNDANCY_NOTICE_H

#include "cli/daos/daos_cmd.h"

/* Tell the user if a new container has less redundancy than its pool allows, or more than the pool
 * or the management service can give. `created` is the result of `container query`; with -j, the
 * notices go into it. `named` is set if the user has set rd_fac. */
void redundancy_notice(struct cli *cli, const struct target *t, json_t *created, bool named);

/* Remove rd_fac from the properties of set-prop. It cannot be changed, so any other value than the
 * present one is an error. */
int rd_fac_take(struct cli *cli, const struct target *t, daos_prop_t *prop);

#endif

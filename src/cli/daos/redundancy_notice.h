#ifndef CLI_DAOS_REDUNDANCY_NOTICE_H
#define CLI_DAOS_REDUNDANCY_NOTICE_H

#include "cli/daos/daos_cmd.h"

/* Say so if a new container has less redundancy than its pool allows, or more than the pool or the
 * management service can give. `created` is the result of `container query`; with -j, the notices
 * go into it. named: the user has set rd_fac. */
void redundancy_notice(struct cli *cli, const struct target *t, json_t *created, bool named);

/* Take rd_fac out of a list for set-prop. Another value than the present one is an error. */
int rd_fac_take(struct cli *cli, const struct target *t, daos_prop_t *prop);

#endif

#ifndef CLI_DMG_DEFAULT_REDUNDANCY_H
#define CLI_DMG_DEFAULT_REDUNDANCY_H

#include "cli/dmg/dmg.h"

/* The default redundancy (rd_fac) of the pools that dmg creates. */
/* Add DAOS_DEFAULT_RD_FAC to a request for a pool, unless the request names an rd_fac. */
int default_redundancy_ask(struct cli *cli, json_t *req, bool *ret_is_default);
/* Say which rd_fac the new pool has got, what that leaves usable, and how to decline it. */
void default_redundancy_print(FILE *out, const json_t *rep);

#endif

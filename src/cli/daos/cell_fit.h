#ifndef CLI_DAOS_CELL_FIT_H
#define CLI_DAOS_CELL_FIT_H

#include <daos.h>
#include <daos_fs.h>

/* Fitting the erasure code's cell size of a new container to its chunk size. */
struct cli;

/* Add a smaller ec_cell_sz to a new container's properties, with a warning, if they name none and
 * its chunks are shorter than a stripe. *prop may be NULL. */
int cell_fit(struct cli *cli, daos_handle_t poh, const dfs_attr_t *attr, daos_prop_t **prop);

#endif

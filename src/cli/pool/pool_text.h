/* What dmg and daos both say about pools: the same text of the same JSON. */
#ifndef CLI_POOL_TEXT_H
#define CLI_POOL_TEXT_H

#include <jansson.h>

#include "toolkit/cmdline/cli.h"

/* The JSON object of a pool query, as text. */
void pool_query_print(struct cli *cli, const json_t *pool, bool show_enabled);
/* The array of pools of a pool list, as a table; brief: without space. */
void pool_list_print(struct cli *cli, const json_t *pools, bool brief, bool verbose);
/* The line of a pool's "rebuild". */
void pool_rebuild_print(FILE *out, const json_t *rebuild);
/* infos: [{target_state, space: [{total, free, media_type}]}] */
void pool_targets_print(struct cli *cli, const json_t *infos);
/* Say what placement by racks costs a new pool, if it has that. */
void pool_racks_print(FILE *out, const json_t *racks);

#endif

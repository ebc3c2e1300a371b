/*
 * Listing the destroyed containers that a pool still keeps, as tables and as JSON. `daos`, `dmg`
 * and `daos_server` share this.
 */
#ifndef TOOLKIT_REPORTS_UNDELETE_H
#define TOOLKIT_REPORTS_UNDELETE_H

#include "toolkit/cmdline/cli.h"
#include "proto/undelete.pb-c.h"

typedef int (*kept_page_fn)(void *arg, Undelete__ListReq *req, Undelete__ListRep **ret_rep);

/* Fetches all destroyed containers, or all protected ones, as a JSON array. name "" means any. */
int kept_fetch(kept_page_fn fetch, void *arg, const char *name, bool protected_ones,
	       json_t **ret_list);
/* Adds their sizes from a report of usage (toolkit/reports/quota.h), which may be NULL. */
void kept_sizes_add(json_t *list, const json_t *report);
/* Prints the table, and responds with the list. */
void kept_show(struct cli *cli, const char *pool, json_t *list);
/* Explains an error of an undelete or a purge. Returns NULL for any other error. */
const char *kept_error_text(int rc);

#endif

/* The checker's report on links to containers. */
#ifndef CLIENT_DFS_CHECK_LINKS_H
#define CLIENT_DFS_CHECK_LINKS_H

#include "client/dfs/find/find.h"

/* Print a finding if the walk has found a link whose own directory has entries. */
void link_report(const char *title, const struct dfs_found *f);

#endif

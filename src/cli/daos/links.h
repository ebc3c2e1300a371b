/* Paths at and through links to containers. A command reaches the place that a mount shows. */
#ifndef CLI_DAOS_LINKS_H
#define CLI_DAOS_LINKS_H

#include "cli/daos/daos_cmd.h"

bool path_is_url(const char *path);
/* Resolve a path as duns_resolve_path() does, but pass over a link in whose place a mount shows the
 * directory's own files. EREMOTE: the link is in a snapshot, and would lead to the present. */
int path_to_container(const char *path, struct duns_attr_t *attr);
/* Follow the links on a path in the container of t, which is not connected yet, and change both.
 * flags: 0, or O_NOFOLLOW for a symbolic link at the end. It reports its errors. */
int links_follow(struct cli *cli, struct target *t, char path[PATH_MAX], int flags);
/* Do the same for t->rel_path, which was resolved from text. It may end at a link to a container of
 * any type. */
int links_follow_rel_path(struct cli *cli, struct target *t, const char *text);
/* Report the errno value of a repair, or the link behind which its path was not found. */
int links_repair_fail(struct cli *cli, const struct fs_target *f, int err, const char *verb);

int run_fs_fix_link(struct cli *cli);

#endif

/* Paths at and through links to containers. A command reaches the place that a mount shows. */
#ifndef CLI_DAOS_LINKS_H
#define CLI_DAOS_LINKS_H

#include "cli/daos/daos_cmd.h"
#include "client/duns/place.h"

bool path_is_url(const char *path);
/* Do what duns_place_find() does, but pass over a link in whose place a mount shows the directory's
 * own files. */
int path_to_place(const char *path, struct duns_attr_t *attr, struct duns_place *ret_place);
/* The same for a command that does not use the snapshot, and also for a daos:// path. EREMOTE: the
 * path is a link in a snapshot, and would lead to the present. EXDEV: it is below .snapshots. */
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

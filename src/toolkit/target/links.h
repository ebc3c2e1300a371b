/*
 * Resolving paths that end at or lead through a link to a container. A command reaches the same
 * place that a mount shows there.
 */
#ifndef TOOLKIT_TARGET_LINKS_H
#define TOOLKIT_TARGET_LINKS_H

#include "toolkit/target/target.h"
#include "client/duns/place.h"

bool path_is_url(const char *path);
/* Do what duns_place_find() does, but ignore a link for which a mount shows the directory's own
 * files. */
int path_to_place(const char *path, struct duns_attr_t *attr, struct duns_place *ret_place);
/* The same for a command that does not use the snapshot, and also for a daos:// path. EREMOTE: the
 * path is a link in a snapshot, and would lead to the present. EXDEV: it is below .snapshots. */
int path_to_container(const char *path, struct duns_attr_t *attr);
/* Follow the links on a path in the container of t, which is not connected yet. It changes both t
 * and path to where they lead. flags is 0, or O_NOFOLLOW for a symbolic link at the end. It reports
 * its errors. */
int links_follow(struct cli *cli, struct target *t, char path[PATH_MAX], int flags);
/* Do the same for t->rel_path, which was resolved from text. It may end at a link to a container of
 * any type. */
int links_follow_rel_path(struct cli *cli, struct target *t, const char *text);
/* Resolve the directory that contains `top`, and append the last name of `top`. */
int entry_resolve(const char *top, struct duns_attr_t *outer, char path[PATH_MAX]);
struct dfs_link_path;
/* Fail with a text that names the link and its container, and ends with `why`. */
int link_refuse(struct cli *cli, int der, const struct dfs_link_path *found, const char *why);

/*
 * As duns_resolve_path(), which knows only the latest state. This also takes paths below
 * .snapshots/NAME, in the mount of a snapshot, and of the form daos://POOL/CONTAINER@SNAPSHOT.
 */
int place_resolve(const char *path, struct duns_attr_t *attr, struct snapshot_id *ret_snap);
/* What an error of place_resolve() means. */
const char *place_error_text(int rc);
/* Make the mount that path leads through look it up again. path may be NULL. */
void mount_look_again(const char *path);

#endif

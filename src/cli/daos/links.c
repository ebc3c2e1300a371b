/* Following links to containers (links.h), and the command daos filesystem fix-link. */
#include "cli/daos/links.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/dfs_ext.h"
#include "client/dfs/names/cont_link.h"

#define URL_PREFIX    "daos://"
#define HIDDEN_SUFFIX ".hidden"

enum { LINKS_MAX = 40, NAMES_PER_READ = 64 };

bool
path_is_url(const char *path)
{
	return strncasecmp(path, URL_PREFIX, strlen(URL_PREFIX)) == 0;
}

/* --- paths in containers --- */

static void
names_set(struct target *t, const char *pool, const char *cont)
{
	snprintf(t->pool, sizeof(t->pool), "%s", pool);
	snprintf(t->cont, sizeof(t->cont), "%s", cont);
}

/* Mount a container for reading, without a message. */
static int
mount_quietly(const char *sys, struct fs_target *f)
{
	struct target *t = &f->t;
	int rc = daos_pool_connect(t->pool, sys, DAOS_PC_RO, &t->poh, NULL, NULL);

	t->connected = rc == 0;
	if (rc == 0)
		rc = daos_cont_open(t->poh, t->cont, DAOS_COO_RO, &t->coh, NULL, NULL);
	t->opened = rc == 0;
	if (rc != 0)
		return daos_der2errno(rc);
	rc = target_is_snapshot(t)
		 ? dfs_mount_snap(t->poh, t->coh, O_RDONLY, t->snap.epoch, t->snap.name, &f->dfs)
		 : dfs_mount_as_made(t->poh, t->coh, O_RDONLY, &f->dfs);
	if (rc == 0)
		dfs_check_permissions(f->dfs);
	return rc;
}

/* Does ".." lead above the directory where the path begins? */
static bool
leads_up(const char *path)
{
	int depth = 0;

	while (depth >= 0 && *(path += strspn(path, "/")) != '\0') {
		const size_t len = strcspn(path, "/");

		depth += len > 2 || strspn(path, ".") < len ? 1 : 1 - (int)len;
		path += len;
	}
	return depth < 0;
}

static bool
is_root(const char *path)
{
	return path[strspn(path, "/")] == '\0';
}

static int
link_refuse(struct cli *cli, int der, const struct dfs_link_path *found, const char *why)
{
	return cli_fail(cli, der, "%s links to the container " URL_PREFIX "%s/%s, %s", found->path,
			found->link.pool, found->link.cont, why);
}

/* A container of another type than POSIX has a file as its link. */
static void
file_link_follow(dfs_t *dfs, struct target *t, char path[PATH_MAX], int flags)
{
	char text[DUNS_MAX_XATTR_LEN];
	daos_size_t len = sizeof(text);
	struct duns_attr_t attr = {0};
	dfs_obj_t *obj;
	mode_t mode;

	if (dfs_lookup(dfs, path, O_PATH | flags, &obj, &mode, NULL) != 0)
		return;
	if (S_ISREG(mode) && dfs_getxattr(dfs, obj, DUNS_XATTR_NAME, text, &len) == 0 &&
	    duns_parse_attr(text, len, &attr) == 0) {
		names_set(t, attr.da_pool, attr.da_cont);
		snprintf(path, PATH_MAX, "/");
	}
	dfs_release(obj);
}

/* The command meets any other error of the path again, and reports it in its own words. */
static int
follow(struct cli *cli, struct target *t, char path[PATH_MAX], int flags, bool any_type)
{
	struct dfs_link_path found = {0};

	if (t->ignores_links || is_root(path))
		return 0;
	for (int nr = 0; nr <= LINKS_MAX; nr++) {
		struct fs_target f = {.t.snap = t->snap};
		int mount_rc, rc;

		names_set(&f.t, t->pool, t->cont);
		mount_rc = mount_quietly(cli_value(cli, "sys-name"), &f);
		rc = mount_rc != 0 ? mount_rc : dfs_cont_link_find(f.dfs, path, flags, &found);
		if (rc == ENODATA && any_type && !target_is_snapshot(t))
			file_link_follow(f.dfs, t, path, flags);
		fs_target_close(&f);
		if (nr > 0 && mount_rc == ENOENT)
			return link_refuse(cli, -DER_NONEXIST, &found,
					   "which does not exist; remove the link with rmdir");
		if (nr > 0 && mount_rc == EPERM)
			return link_refuse(cli, -DER_NO_PERM, &found,
					   "whose ACL does not let you read it");
		if (rc != 0)
			return rc == ETIMEDOUT
				   ? cli_fail_der(cli, -DER_TIMEDOUT, "failed to look up %s", path)
				   : 0;
		if (target_is_snapshot(t))
			return link_refuse(
			    cli, -DER_INVAL, &found,
			    "which is not part of the snapshot; name a snapshot of that container");
		if (leads_up(found.rest))
			return link_refuse(
			    cli, -DER_INVAL, &found,
			    "and \"..\" leaves it again; give the path without that");
		names_set(t, found.link.pool, found.link.cont);
		snprintf(path, PATH_MAX, "%s", is_root(found.rest) ? "/" : found.rest);
	}
	return cli_fail_errno(cli, ELOOP, "%s", found.path);
}

int
links_follow(struct cli *cli, struct target *t, char path[PATH_MAX], int flags)
{
	return follow(cli, t, path, flags, false);
}

int
links_follow_rel_path(struct cli *cli, struct target *t, const char *text)
{
	char path[PATH_MAX];
	int rc;

	if (!(path_is_url(text) || target_is_snapshot(t)) || t->rel_path == NULL)
		return 0;
	if (snprintf(path, sizeof(path), "%s", t->rel_path) >= (int)sizeof(path))
		return cli_fail_errno(cli, ENAMETOOLONG, "%s", text);
	rc = follow(cli, t, path, t->path_flags, true);
	free(t->rel_path);
	t->rel_path = NULL;
	if (rc == 0 && !is_root(path) && (t->rel_path = strdup(path)) == NULL)
		return cli_fail_errno(cli, ENOMEM, "%s", text);
	return rc;
}

int
links_repair_fail(struct cli *cli, const struct fs_target *f, int err, const char *verb)
{
	struct dfs_link_path found;

	if (err != ENOENT || dfs_cont_link_find(f->dfs, f->path, O_NOFOLLOW, &found) != 0)
		return fs_target_fail(cli, f, err, verb);
	return link_refuse(cli, -DER_NONEXIST, &found,
			   "and a repair follows no links; give the path in that container");
}

/* --- paths in mounts --- */

static const char *
rel_path_of(const struct duns_attr_t *attr)
{
	return attr->da_rel_path != NULL ? attr->da_rel_path : "";
}

/* Resolve the directory that contains `top`, and append the last name of `top`. */
static int
entry_resolve(const char *top, struct duns_attr_t *outer, char path[PATH_MAX])
{
	const char *parent;
	int rc;

	snprintf(path, PATH_MAX, "%s", top);
	parent = dirname(path);
	if (strlen(top) <= 1 || !paths_share_mount(parent, top))
		return ENODATA;
	rc = path_to_container(parent, outer);
	if (rc == 0 &&
	    snprintf(path, PATH_MAX, "%s%s", rel_path_of(outer), strrchr(top, '/')) >= PATH_MAX)
		rc = ENAMETOOLONG;
	duns_destroy_attr(outer);
	return rc;
}

int
path_to_place(const char *path, struct duns_attr_t *attr, struct duns_place *ret_place)
{
	struct duns_attr_t outer = {0};
	struct dfs_link_path found;
	struct fs_target f = {0};
	int rc = duns_place_find(path, attr, ret_place);

	if (rc != 0 || ret_place->epoch != 0 || attr->da_type != DAOS_PROP_CO_LAYOUT_POSIX ||
	    entry_resolve(ret_place->link, &outer, f.path) != 0)
		return rc;
	names_set(&f.t, outer.da_pool, outer.da_cont);
	if (mount_quietly(NULL, &f) == 0 &&
	    dfs_cont_link_find(f.dfs, f.path, 0, &found) == ENODATA) {
		if (asprintf(&outer.da_rel_path, "%s%s", f.path, rel_path_of(attr)) < 0)
			rc = ENOMEM;
		duns_destroy_attr(attr);
		if (rc == 0)
			*attr = outer;
	}
	fs_target_close(&f);
	return rc;
}

int
path_to_container(const char *path, struct duns_attr_t *attr)
{
	struct duns_place place;
	int rc;

	if (path_is_url(path))
		return duns_resolve_path(path, attr);
	rc = path_to_place(path, attr, &place);
	if (rc != 0 || !(place.is_old_link || place.in_list))
		return rc;
	duns_destroy_attr(attr);
	return place.is_old_link ? EREMOTE : EXDEV;
}

/* --- fix-link --- */

static int
entries_move(dfs_t *dfs, dfs_obj_t *from, dfs_obj_t *to, uint64_t *moved_nr)
{
	struct dirent names[NAMES_PER_READ];
	daos_anchor_t anchor = {0};
	int rc = 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		uint32_t nr = NAMES_PER_READ;

		rc = dfs_readdir(dfs, from, &anchor, &nr, names);
		for (uint32_t i = 0; rc == 0 && i < nr; i++) {
			rc = dfs_move_exclusive(dfs, from, names[i].d_name, to, names[i].d_name);
			*moved_nr += rc == 0;
		}
	}
	return rc;
}

/* Only the link's owner can enter the new directory, so it shows nobody more than the link did.
 * It may exist, because the command was interrupted. */
static int
sibling_open(struct fs_target *f, dfs_obj_t *link, dfs_obj_t **ret_dir)
{
	char sibling[DFS_MAX_NAME + sizeof(HIDDEN_SUFFIX)];
	struct stat of_link, st;
	dfs_obj_t *parent;
	const char *name;
	int rc = fs_target_parent(f, &parent, &name);

	if (rc != 0)
		return rc;
	snprintf(sibling, sizeof(sibling), "%s" HIDDEN_SUFFIX, name);
	dfs_stat_known(link, &of_link);
	rc = dfs_open(f->dfs, parent, sibling, S_IFDIR | 0700, O_RDWR | O_CREAT | O_EXCL, 0, 0,
		      NULL, ret_dir);
	if (rc == 0 && geteuid() == 0) {
		rc = dfs_osetattr(f->dfs, *ret_dir, &of_link, DFS_SET_ATTR_UID | DFS_SET_ATTR_GID);
	} else if (rc == EEXIST) {
		rc = dfs_lookup_rel(f->dfs, parent, sibling, O_RDWR | O_NOFOLLOW, ret_dir, NULL,
				    &st);
		if (rc == 0 &&
		    (!S_ISDIR(st.st_mode) ||
		     (st.st_uid != of_link.st_uid && st.st_uid != geteuid()) ||
		     dfs_cont_link_read(*ret_dir, &(struct dfs_cont_link){0}) != ENODATA))
			rc = EEXIST;
	}
	dfs_release(parent);
	return rc;
}

static int
link_fix(struct cli *cli, struct fs_target *f, dfs_obj_t *dir)
{
	struct dfs_cont_link link;
	dfs_obj_t *sibling = NULL;
	uint64_t moved_nr = 0;
	int rc = dfs_cont_link_read(dir, &link);
	const bool unlinks = rc == ENODATA;

	if (unlinks && !link.has_entries)
		return cli_fail(cli, -DER_INVAL,
				"%s is no link to a container; give a path that `daos filesystem "
				"check` reports",
				f->path);
	if (unlinks)
		rc = dfs_removexattr(f->dfs, dir, DUNS_XATTR_NAME);
	else if (rc == 0 && link.has_entries && (rc = sibling_open(f, dir, &sibling)) == 0)
		rc = entries_move(f->dfs, dir, sibling, &moved_nr);
	if (sibling != NULL)
		dfs_release(sibling);
	if (rc == EEXIST)
		return cli_fail(cli, -DER_EXIST,
				"%s" HIDDEN_SUFFIX
				" is in the way; rename it, and run the command again",
				f->path);
	if (rc != 0)
		return cli_fail_errno(cli, rc, "failed to repair the link %s", f->path);
	if (unlinks)
		fprintf(cli_out(cli), "%s is an ordinary directory now\n", f->path);
	else if (moved_nr == 0)
		fprintf(cli_out(cli), "%s hides no files\n", f->path);
	else
		fprintf(cli_out(cli), "Moved %" PRIu64 " %s to %s" HIDDEN_SUFFIX "\n", moved_nr,
			moved_nr == 1 ? "entry" : "entries", f->path);
	cli_respond(cli,
		    json_pack("{s:I,s:b}", "moved", (json_int_t)moved_nr, "link_removed", unlinks));
	return 0;
}

/* In a mount the link leads away, so its parent names the container. */
static int
link_open(struct cli *cli, struct fs_target *f)
{
	const char *path = cli_value(cli, "path");
	struct duns_attr_t outer = {0};
	char real[PATH_MAX];

	if (path == NULL || cli_value(cli, "dfs-path") != NULL || path_real(path, real) != 0 ||
	    entry_resolve(real, &outer, f->path) != 0)
		return fs_target_open(cli, f, DAOS_COO_RW);
	names_set(&f->t, outer.da_pool, outer.da_cont);
	return fs_target_mount(cli, f, DAOS_COO_RW);
}

int
run_fs_fix_link(struct cli *cli)
{
	struct fs_target f = {.t.ignores_links = true};
	dfs_obj_t *dir = NULL;
	int rc = link_open(cli, &f);

	if (rc == 0) {
		rc = dfs_lookup(f.dfs, f.path, O_RDWR | O_PATH | O_NOFOLLOW, &dir, NULL, NULL);
		rc = rc == 0 ? link_fix(cli, &f, dir) : links_repair_fail(cli, &f, rc, "repair");
	}
	if (dir != NULL)
		dfs_release(dir);
	fs_target_close(&f);
	return rc;
}

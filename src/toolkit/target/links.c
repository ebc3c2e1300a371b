/* Following links to containers (links.h), and paths into snapshots. */
#include "toolkit/target/links.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include <daos/common.h>

#include "client/dfs/core/snapshots.h"
#include "client/dfs/dfs_ext.h"
#include "client/dfs/names/cont_link.h"

#define URL_PREFIX "daos://"

enum { LINKS_MAX = 40 };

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
		rc = daos_cont_open(t->poh, t->cont,
				    DAOS_COO_RO | (target_is_snapshot(t) ? COO_SNAPSHOTS : 0),
				    &t->coh, NULL, NULL);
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

int
link_refuse(struct cli *cli, int der, const struct dfs_link_path *found, const char *why)
{
	return cli_fail(cli, der, "%s links to the container " URL_PREFIX "%s/%s, %s", found->path,
			found->link.pool, found->link.cont, why);
}

/* If `path` is a file that links to a container, make `t` that container. A container of another
 * type than POSIX has a file as its link. */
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

/* Follow the links to other containers along `path`, and update `t` and `path`. It reports only
 * errors of the links and timeouts. The command meets any other error of the path again, and
 * reports it in its own words. */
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

/* --- paths in mounts --- */

static const char *
rel_path_of(const struct duns_attr_t *attr)
{
	return attr->da_rel_path != NULL ? attr->da_rel_path : "";
}

int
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

/* --- paths into snapshots --- */

static int
url_resolve(const char *url, struct duns_attr_t *attr, struct snapshot_id *snap)
{
	const char *cont = strchrnul(url + strlen(URL_PREFIX), '/'), *end, *mark;
	char plain[PATH_MAX];

	cont += strspn(cont, "/");
	end = strchrnul(cont, '/');
	mark = memchr(cont, DFS_SNAPSHOT_MARK, end - cont);
	if (mark == NULL)
		return duns_resolve_path(url, attr);
	if (mark + 1 == end)
		return EINVAL;
	if (snprintf(snap->name, sizeof(snap->name), "%.*s", (int)(end - mark - 1), mark + 1) >=
		(int)sizeof(snap->name) ||
	    snprintf(plain, sizeof(plain), "%.*s%s", (int)(mark - url), url, end) >=
		(int)sizeof(plain))
		return ENAMETOOLONG;
	return duns_resolve_path(plain, attr);
}

int
place_resolve(const char *path, struct duns_attr_t *attr, struct snapshot_id *ret_snap)
{
	struct duns_place place;
	int rc;

	*ret_snap = (struct snapshot_id){0};
	if (strncasecmp(path, URL_PREFIX, strlen(URL_PREFIX)) == 0)
		return url_resolve(path, attr, ret_snap);
	rc = path_to_place(path, attr, &place);
	ret_snap->epoch = place.epoch;
	return rc;
}

const char *
place_error_text(int rc)
{
	if (rc == ENODATA)
		return "not in a container; give a path in a mount, or daos://POOL/CONTAINER";
	if (rc == ESTALE)
		return "its full name leads elsewhere, after a rename or because of a mount; give "
		       "the "
		       "present path, or daos://POOL/CONTAINER/PATH";
	if (rc == EREMOTE)
		return "a link to a container, which is not part of the snapshot; name a snapshot "
		       "of that container";
	return rc == EXDEV ? "a list of snapshots; name those in it, as in .snapshots/*"
			   : strerror(rc);
}

/*
 * Make the mount look `path` up again. It has cached the old state of that path, and our own lookup
 * of a path that did not exist has left a negative entry in the kernel.
 *
 * link() of a directory always fails, but it makes the kernel look the new name up.
 */
void
mount_look_again(const char *path)
{
	struct statx st;

	if (path != NULL && link("/", path) != 0)
		(void)statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &st);
}

/*
 * Finds the container, the snapshot and the directory that a path of the file system leads to.
 *
 * There are two sources. dfuse reports the container and the path of each of its directories in the
 * attribute PLACE_XATTR. On any file system, a "link" is a file or directory whose attribute
 * DUNS_XATTR_NAME names a container.
 *
 * If neither applies to the path itself, the search goes up through its parents. That is the case
 * for an ordinary file, a directory below .snapshots, and most paths outside dfuse. The search ends
 * at the root of the path's mount, because the directories above it belong to another file system.
 *
 * In the names below, the "list" is a .snapshots directory, which lists the snapshots. Asking it
 * for its container gives EXDEV. An "old link" is a link inside a snapshot, which is not followed.
 */
#include "client/duns/place.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#include "client/duns/snapshot.h"

struct search {
	struct duns_place *place;
	struct dfuse_place answer; /* its path is "" unless dfuse has named the container */
	/* A link has named the container, and dfuse has not. */
	bool by_link;
	char dir[PATH_MAX];  /* the directory that the search has reached */
	char rest[PATH_MAX]; /* the path from there to the file */
};

static int
link_read(const char *path, struct duns_attr_t *attr)
{
	char text[DUNS_MAX_XATTR_LEN];
	ssize_t n = getxattr(path, DUNS_XATTR_NAME, text, sizeof(text));

	if (n < 0)
		return errno == ENOTSUP ? ENODATA : errno == ERANGE ? EINVAL : errno;
	return duns_parse_attr(text, n, attr);
}

/* Does the path show a snapshot, and has the search not yet left it through .snapshots? */
static bool
is_in_snapshot(const struct search *s)
{
	return s->place->epoch != 0 && !s->place->in_list;
}

/* Take the container from dfuse or from a link at this path. Returns ENODATA if neither names
 * one. */
static int
container_ask(struct search *s, const char *path, struct duns_attr_t *attr)
{
	struct dfuse_place *a = &s->answer;
	const ssize_t len = getxattr(path, PLACE_XATTR, a, sizeof(*a) - 1);
	const bool answers = len > (ssize_t)offsetof(struct dfuse_place, path);
	const bool is_last = s->rest[0] == '\0';
	int rc = ENODATA;

	if (len < 0 && errno == ESTALE)
		return ESTALE;
	/* On dfuse, only the path's last component can count as a link. If dfuse has not followed a
	 * link in an earlier one, that is an ordinary directory. */
	if (!answers || (is_last && a->has_xattrs != 0))
		rc = link_read(path, attr);
	s->by_link = rc == 0 && (!answers || !is_in_snapshot(s));
	s->place->is_old_link |= rc == 0 && is_last && is_in_snapshot(s);
	if (s->by_link || !answers) {
		a->path[0] = '\0';
		return rc;
	}
	return duns_parse_attr(a->container, sizeof(a->container), attr);
}

/* Move the search to the parent directory. Returns false at the root of the mount. from_list says
 * that it leaves a .snapshots directory. ".snapshots/NAME" is then left out of s->rest, because it
 * is no part of the path in the container. */
static bool
ascend(struct search *s, bool from_list)
{
	char *name = strrchr(s->dir, '/'), parent[PATH_MAX];
	const char *below = from_list ? strchrnul(s->rest + 1, '/') : s->rest;
	const size_t name_len = from_list ? 0 : strlen(name);

	snprintf(parent, sizeof(parent), "%.*s", name == s->dir ? 1 : (int)(name - s->dir), s->dir);
	if (name[1] == '\0' || !paths_share_mount(s->dir, parent))
		return false;
	memmove(s->rest + name_len, below, strlen(below) + 1);
	memcpy(s->rest, name, name_len);
	memcpy(s->dir, parent, strlen(parent) + 1);
	return true;
}

/* Go up until a directory names the container. rc is the answer for s->dir. In a snapshot, only the
 * attribute of the mount's root counts. */
static int
search_upwards(struct search *s, int rc, struct duns_attr_t *attr)
{
	while (rc == ENODATA || (is_in_snapshot(s) && (rc != 0 || s->by_link) && rc != ESTALE)) {
		const bool is_list = rc == EXDEV && s->rest[0] != '\0';

		if (!ascend(s, is_list)) {
			s->place->is_old_link &= s->rest[0] != '\0';
			break;
		}
		s->place->in_list |= is_list;
		rc = container_ask(s, s->dir, attr);
	}
	return rc;
}

int
duns_place_find(const char *path, struct duns_attr_t *attr, struct duns_place *ret_place)
{
	struct search *s = calloc(1, sizeof(*s));
	int rc, real_rc;

	*ret_place = (struct duns_place){0};
	attr->da_rel_path = attr->da_sys = NULL;
	if (s == NULL)
		return ENOMEM;
	s->place = ret_place;
	(void)getxattr(path, SNAPSHOT_XATTR, &ret_place->epoch, sizeof(ret_place->epoch));
	rc = container_ask(s, path, attr);
	if (rc != 0 || s->by_link) {
		real_rc = path_real(path, s->dir);
		if (real_rc == 0)
			rc = search_upwards(s, rc, attr);
		else if (rc != 0 || is_in_snapshot(s))
			rc = real_rc;
		if (real_rc == 0 && rc == 0 && s->by_link)
			memcpy(ret_place->link, s->dir, strlen(s->dir) + 1);
	}
	if (rc == 0 && (s->answer.path[0] != '\0' || s->rest[0] != '\0') &&
	    asprintf(&attr->da_rel_path, "%s%s", s->answer.path, s->rest) < 0) {
		attr->da_rel_path = NULL;
		rc = ENOMEM;
	}
	free(s);
	return rc;
}

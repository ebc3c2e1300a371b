/*
 * The kernel checks the permissions from DIR/.snapshots/NAME downwards. It never sees the
 * directories that were above DIR in the snapshot, so dfuse applies Linux's rules to those.
 */
#include <endian.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "posix/fuse/callers/caller.h"
#include "posix/fuse/callers/idmap.h"
#include "posix/fuse/snapshots/internal.h"

enum { SEARCH_BY_ALL = S_IXUSR | S_IXGRP | S_IXOTH };

struct caller {
	fuse_req_t req;
	uid_t uid;
	bool unknown; /* its groups were needed, and cannot be known */
};

/* A caller whose groups are unknown is refused, because a group may have fewer rights than others.
 */
static bool
in_group(struct caller *c, gid_t gid)
{
	int member = caller_in_group(c->req, gid);

	c->unknown |= member < 0;
	return member == 1;
}

/* For a caller who is not the owner. The group bits of the mode are the mask. */
static bool
acl_lets_search(struct caller *c, const struct dfs_entry *e, const void *acl, size_t len)
{
	const struct posix_acl_xattr_header *head = acl;
	const struct posix_acl_xattr_entry *entries = (const void *)(head + 1);
	bool in_a_group = false, by_group = false;

	for (size_t i = 0; sizeof(*head) + (i + 1) * sizeof(*entries) <= len; i++) {
		bool grants =
		    (le16toh(entries[i].e_perm) & ACL_EXECUTE) != 0 && (e->mode & S_IXGRP) != 0;
		uint32_t tag = le16toh(entries[i].e_tag), id = le32toh(entries[i].e_id);

		if (tag == ACL_USER && id == c->uid)
			return grants;
		if ((tag == ACL_GROUP_OBJ || tag == ACL_GROUP) &&
		    in_group(c, tag == ACL_GROUP ? id : e->gid)) {
			in_a_group = true;
			by_group |= grants;
		}
	}
	return in_a_group ? by_group : (e->mode & S_IXOTH) != 0 && !c->unknown;
}

/* ENODATA: the directory has no ACL. */
static int
acl_permits(struct caller *c, dfs_obj_t *dir, const struct dfs_entry *e)
{
	daos_size_t len = XATTR_SIZE_MAX;
	void *acl = malloc(len);
	int rc = acl == NULL ? ENOMEM : dfs_getxattr(dir->dfs, dir, ACL_ACCESS, acl, &len);

	if (rc == 0 && !acl_lets_search(c, e, acl, len))
		rc = EACCES;
	free(acl);
	return rc;
}

static int
dir_permits(struct caller *c, dfs_obj_t *dir)
{
	struct dfs_known known;
	const struct dfs_entry *e = &known.e;
	int rc = ENODATA;

	dfs_obj_known(dir, &known);
	if (e->uid == c->uid)
		return (e->mode & S_IXUSR) != 0 ? 0 : EACCES;
	if ((e->flags & E_XATTRS) != 0 && (e->mode & S_IRWXG) != 0)
		rc = acl_permits(c, dir, e);
	if (rc != ENODATA)
		return rc;
	if ((e->mode & SEARCH_BY_ALL) == SEARCH_BY_ALL)
		return 0;
	if (in_group(c, e->gid))
		return (e->mode & S_IXGRP) != 0 ? 0 : EACCES;
	return (e->mode & S_IXOTH) != 0 && !c->unknown ? 0 : EACCES;
}

/* Does the path lead to a directory that admits the same groups as dir did, and no others? */
static bool
is_unchanged(dfs_obj_t *dir, struct volume *base, const char *path)
{
	struct dfs_known then, now;
	dfs_obj_t *present;

	if (dfs_lookup(base->dfs, path, O_RDONLY | O_NOFOLLOW, &present, NULL, NULL) != 0)
		return false;
	dfs_obj_known(dir, &then);
	dfs_obj_known(present, &now);
	dfs_release(present);
	return ((then.e.flags | now.e.flags) & E_XATTRS) == 0 && (then.e.mode & S_IXGRP) != 0 &&
	       then.e.mode == now.e.mode && then.e.uid == now.e.uid && then.e.gid == now.e.gid;
}

/* The kernel has let the caller through the present directories. That decides for one whose groups
 * are unknown, unless a directory has changed since. It does not for a stranger, whose bind may
 * begin below them, and who could hide its groups on purpose. */
int
ancestors_permit(fuse_req_t req, dfs_obj_t *dir, struct volume *base, const char *path)
{
	const uid_t uid = caller_of(req).uid;
	char above[PATH_MAX];
	char name[DFS_MAX_NAME + 1];
	dfs_obj_t *at = dir;
	int rc = 0;

	if (uid == 0)
		return 0;
	snprintf(above, sizeof(above), "/%s", path);
	while (rc == 0 && !same_oid(at->oid, dir->dfs->root_oid)) {
		struct caller c = {.req = req, .uid = uid};
		dfs_obj_t *parent;

		rc = dfs_obj_parent(at, &parent, name);
		if (rc != 0)
			break;
		if (at != dir)
			dfs_release(at);
		at = parent;
		rc = dir_permits(&c, at);
		above[MAX(strrchr(above, '/') - above, 1)] = '\0';
		if (rc == EACCES && c.unknown && !caller_is_stranger(req) &&
		    is_unchanged(at, base, above))
			rc = 0;
	}
	if (at != dir)
		dfs_release(at);
	return rc;
}

/* The owner, mode, times and extended attributes of a copy. */
#include <errno.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mover/remote/remote.h"
#include "mover/s3/s3.h"
#include "client/dfs/core/idmap.h"
#include "client/s3_wire/text.h"

enum { GROUPS_MAX = 1024 };

/* What a file system or a user's rights rule out, unlike a failure. */
static bool
is_refusal(int err)
{
	return err == ENOTSUP || err == EPERM || err == ENOSYS || err == EINVAL || err == E2BIG ||
	       err == ERANGE;
}

/* group_member() needs more stack than a coroutine has. */
static bool
in_group(gid_t gid)
{
	gid_t groups[GROUPS_MAX];

	for (int i = getgroups(GROUPS_MAX, groups); i > 0; i--)
		if (groups[i - 1] == gid)
			return true;
	return false;
}

/* In another system the child's user counts, and ids keep their numbers. */
static void
remote_owner_fit(const struct wire_hello *user, struct stat *st)
{
	bool is_member = user->uid == 0 || st->st_gid == user->gid;

	for (uint32_t i = 0; i < user->group_nr; i++)
		is_member |= user->groups[i] == st->st_gid;
	if (user->uid != 0 && st->st_uid != user->uid) {
		st->st_uid = user->uid;
		st->st_mode &= ~S_ISUID;
	}
	if (!is_member) {
		st->st_gid = user->gid;
		st->st_mode &= ~S_ISGID;
	}
}

/* As with cp -p: only root gives files away, to owners that its user namespace maps, and set-id
 * bits stay only with their id. */
struct stat
attrs_wanted(const struct copy *c, const struct stat *src)
{
	struct stat st = *src;

	if (copy_moves(c))
		return st;
	if (c->dst_fs->remote != NULL) {
		const struct wire_hello *account = remote_hello(c->dst_fs->remote);

		remote_owner_fit(account, &st);
		if (copy_backs_up(c) && account->uid != 0) /* or it could not restore the file */
			st.st_mode |= S_ISDIR(st.st_mode) ? S_IRUSR | S_IXUSR : S_IRUSR;
		return st;
	}
	if (geteuid() == 0 ? !dfs_id_is_mapped(ID_USER, st.st_uid) : st.st_uid != geteuid()) {
		st.st_uid = geteuid();
		st.st_mode &= ~S_ISUID;
	}
	if (!dfs_id_is_mapped(ID_GROUP, st.st_gid) ||
	    (geteuid() != 0 && st.st_gid != getegid() && !in_group(st.st_gid))) {
		st.st_gid = getegid();
		st.st_mode &= ~S_ISGID;
	}
	return st;
}

bool
attrs_differ(const struct copy *c, const struct stat *src, const struct stat *now)
{
	struct stat st = attrs_wanted(c, src);

	return st.st_mode != now->st_mode || st.st_uid != now->st_uid || st.st_gid != now->st_gid;
}

/* Others describe the file's place in its own file system, such as its stripes or its label. */
bool
xattr_travels(const char *name)
{
	static const char *const local[] = {"security.selinux", "trusted.lov",  "trusted.lma",
					    "trusted.lmv",      "trusted.link", "trusted.som"};

	for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++)
		if (strcmp(name, local[i]) == 0)
			return false;
	return starts_with(name, "user.") || starts_with(name, "trusted.") ||
	       starts_with(name, "security.") || starts_with(name, "system.posix_acl_") ||
	       strchr(name, '.') == NULL;
}

/* A restore in place gives back what there was, also a link together with the files beneath it. */
static bool
source_drops(const struct attr_pair *p, const char *name)
{
	return !copy_is_in_place(p->copy) && link_would_hide(p->src, name);
}

static int
xattrs_copy(const struct attr_pair *p, size_t names_len)
{
	char *names = malloc(names_len + XATTR_SIZE_MAX), *value;
	int rc;

	if (names == NULL)
		return ENOMEM;
	value = names + names_len;
	rc = p->src->fs->ops->list_xattr(p->src, names, &names_len);
	for (char *name = names; rc == 0 && name < names + names_len; name += strlen(name) + 1) {
		size_t size = XATTR_SIZE_MAX;

		if (!(copy_moves(p->copy) || xattr_travels(name)) || source_drops(p, name))
			continue;
		if (strcmp(name, "security.capability") == 0 &&
		    privileges_are_withheld(p->copy, p->src->fs, p->record)) {
			copy_notice(p->copy, p->dir, p->name,
				    "the copy gets no capabilities" SET_ID_ADVICE);
			continue;
		}
		if (link_would_hide(p->dst, name) && !link_would_hide(p->src, name)) {
			copy_notice(p->copy, p->dir, p->name,
				    "the link is not copied, because it would hide the files that "
				    "the destination has there");
			continue;
		}
		rc = p->src->fs->ops->get_xattr(p->src, name, value, &size);
		if (rc != 0) {
			rc = rc == ENODATA ? 0 : rc;
			continue;
		}
		rc = p->dst->fs->ops->set_xattr(p->dst, name, value, size);
		if (is_refusal(rc) && strcmp(name, ETAG_XATTR) == 0) {
			rc = 0; /* the next copy compares the data instead */
		} else if (is_refusal(rc)) {
			copy_unsupported(p->copy, p->dir, p->name,
					 starts_with(name, "system.")
					     ? "keep its ACL"
					     : "keep an extended attribute",
					 rc);
			rc = 0;
		}
	}
	free(names);
	return rc;
}

/* Remove the extended attributes that only the copy has. */
static int
xattrs_prune(const struct attr_pair *p)
{
	const struct fs_ops *ops = p->dst->fs->ops;
	size_t len = 0;
	char *names;
	int rc = ops->list_xattr(p->dst, NULL, &len);

	if (rc != 0 || len == 0)
		return rc == ENOTSUP ? 0 : rc;
	names = malloc(len);
	rc = names == NULL ? ENOMEM : ops->list_xattr(p->dst, names, &len);
	for (char *name = names; rc == 0 && name < names + len; name += strlen(name) + 1) {
		size_t size = 0;

		if ((copy_moves(p->copy) || xattr_travels(name)) &&
		    (p->src->fs->ops->get_xattr(p->src, name, NULL, &size) == ENODATA ||
		     source_drops(p, name)))
			rc = ops->set_xattr(p->dst, name, NULL, 0);
		if (is_refusal(rc) && starts_with(name, "security."))
			rc = 0; /* a label of the destination's own */
	}
	free(names);
	return rc;
}

/* A FIFO, a socket or a device can have an ACL, and its copy may have inherited one. */
static int
special_xattrs_copy(const struct attr_pair *p)
{
	struct fs_node src = {0}, dst = {0};
	struct attr_pair nodes = *p;
	size_t names_len = 0;
	int rc = p->dir->src.fs->ops->open(&p->dir->src, p->name, O_PATH, &src);

	nodes.src = &src;
	nodes.dst = &dst;
	if (rc == 0)
		rc = p->dst->fs->ops->open(p->dst, p->special, O_PATH, &dst);
	if (rc == 0 && (rc = src.fs->ops->list_xattr(&src, NULL, &names_len)) == ENOTSUP)
		rc = 0;
	if (rc == 0 && p->copy->mode != COPY_PLAIN)
		rc = xattrs_prune(&nodes);
	if (rc == 0 && names_len > 0)
		rc = xattrs_copy(&nodes, names_len);
	fs_close(&src);
	fs_close(&dst);
	return rc;
}

static int
attrs_set(const struct attr_pair *p, struct stat *st, int what)
{
	const struct fs_ops *ops = p->dst->fs->ops;
	int rc = ops->set_attr(p->dst, p->special, st, what);

	if (!is_refusal(rc))
		return rc;
	copy_unsupported(p->copy, p->dir, p->name, "keep its owner, mode and times", rc);
	st->st_mode &= ~(S_ISUID | S_ISGID);
	if (what & FS_OWNER) /* the rest may be possible */
		ops->set_attr(p->dst, p->special, st, what & ~FS_OWNER);
	return 0;
}

int
attrs_copy(const struct attr_pair *p)
{
	struct stat st = attrs_wanted(p->copy, p->st);
	int what = FS_OWNER | FS_TIMES | (S_ISLNK(st.st_mode) ? 0 : FS_MODE);
	size_t names_len = 0;
	int rc;

	if (p->dst->fs->s3 != NULL)
		return s3_attrs_set(p);
	if (p->special == NULL && fs_is_protected(p->dst, NULL) &&
	    attrs_compare(p->copy, p->st, p->src, p->dst) == 0)
		return 0;
	rc = p->special != NULL ? 0 : p->src->fs->ops->list_xattr(p->src, NULL, &names_len);
	if (rc == ENOTSUP || rc == EBADF) /* EBADF: an unreadable directory, already reported */
		rc = 0;
	if (p->special != NULL && (!S_ISLNK(st.st_mode) || copy_moves(p->copy)))
		rc = special_xattrs_copy(p);
	if (rc == 0 && p->copy->mode != COPY_PLAIN && p->special == NULL)
		rc = xattrs_prune(p);
	/* A change of owner drops capabilities, and the mode may forbid setting attributes. */
	if (rc == 0 && names_len > 0) {
		what &= ~FS_OWNER;
		rc = attrs_set(p, &st, FS_OWNER);
		if (rc == 0)
			rc = xattrs_copy(p, names_len);
	}
	return rc != 0 ? rc : attrs_set(p, &st, what);
}
